//! API errors (RFC 9457), each with a machine-readable code and a human-readable explanation.

use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use exchange_messages::strings::MAX_ID_LEN;
use follower::Progress;
use http_common::problem::ProblemDetails;
use serde::Serialize;
use utoipa::ToSchema;
use wire::Nanos;

/// The limits of the Retry-After time while a node is catching up.
const RETRY_AFTER_RANGE: [Nanos; 2] = [Nanos::SECOND, Nanos(60 * Nanos::SECOND.0)];

/// A machine-readable error code. Existing codes keep their meaning; new codes may be added.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Code {
    // -- the request
    /// The request is not valid HTTP, or its body is not a JSON object.
    MalformedRequest,
    /// A field or parameter is missing.
    MissingField,
    /// A field or parameter is given twice.
    RepeatedField,
    /// There is no such field or parameter.
    UnknownField,
    /// A value has the wrong type or form, or is out of its range.
    InvalidField,
    /// A timestamp is implausible, or a period ends before it begins.
    InvalidTime,
    /// There is no such endpoint.
    NotFound,
    /// The endpoint does not support this method.
    MethodNotAllowed,
    /// The request did not arrive in time.
    RequestTimeout,
    /// The body is too long.
    BodyTooLarge,
    /// The URL or the headers are too long.
    #[expect(dead_code, reason = "the HTTP server sends it; it is listed for the description of the API")]
    HeadTooLarge,
    // -- the key
    /// No valid token came with the request.
    Unauthorized,
    /// The IP address or API key has exceeded its rate limit.
    TooManyRequests,
    /// A request with this Idempotency-Key is in progress.
    RequestInProgress,
    /// The Idempotency-Key was used for another request.
    IdempotencyKeyReused,
    /// The trading day of the first attempt is over. This attempt did nothing, and the outcome of earlier ones is unknown.
    TradingDayEnded,
    // -- the exchange
    /// The web node's state is not current. Nothing was done.
    NotCurrent,
    /// The exchange cannot be reached. Nothing was done.
    ExchangeUnreachable,
    /// The exchange takes no new orders at the moment.
    ExchangeBusy,
    /// The order waited too long in the exchange, and did not execute. Check its price before you send it again.
    OrderTooOld,
    /// The request timed out, and may or may not have been executed.
    OutcomeUnknown,
    /// The web node cannot read its history.
    HistoryUnavailable,
    /// The requested history is past the retention period.
    HistoryRemoved,
    /// The log position belongs to history that was lost in a restore.
    HistoryLost,
    /// The request has nothing to act on.
    NothingToDo,
    // -- instruments and orders
    /// The symbol is not traded here.
    UnknownSymbol,
    /// This key has no such order.
    UnknownOrder,
    /// The order is filled, cancelled or expired.
    OrderFinished,
    /// Another request changed the order in the meantime.
    OrderChanged,
    /// This combination of order type, time in force and instructions is not supported.
    UnsupportedOrder,
    /// The instrument's trading phase does not accept the order.
    TradingPhase,
    /// The quantity is zero.
    ZeroQuantity,
    /// The quantity is not a multiple of the lot.
    OffLot,
    /// The quantity is above the exchange's limit.
    QuantityTooLarge,
    /// The new quantity is not above what is filled.
    QuantityBelowFilled,
    /// The price is not above zero.
    PriceNotPositive,
    /// The price is not a multiple of the tick.
    OffTick,
    /// The price is above the exchange's limit.
    PriceTooLarge,
    /// The price lies outside of the instrument's bands.
    OutsideBands,
    /// The price lies too far from the market.
    OutsideCollar,
    /// The post-only order would match on entry.
    WouldMatch,
    /// The stop price is not valid.
    InvalidStopPrice,
    /// The last trade has already reached the stop price, so the order would trigger at once.
    StopPriceReached,
    /// The displayed quantity is not valid.
    InvalidDisplayQuantity,
    // -- the account
    /// The account has insufficient funds.
    InsufficientFunds,
    /// The account has insufficient shares.
    InsufficientShares,
    /// The quantity is above the account's limit.
    OrderQuantityLimit,
    /// The order's value is above the account's limit, or below the instrument's minimum.
    OrderValueLimit,
    /// The position could go above the account's limit.
    PositionLimit,
    /// The day's volume could go above the account's limit.
    DayVolumeLimit,
    /// The account has reached its limit of open orders.
    OpenOrdersLimit,
    /// The key's owner lacks permission for this request.
    NotPermitted,
    /// The participant is not verified.
    NotVerified,
    /// Trading of the participant was stopped.
    TradingStopped,
    // -- the ledger
    /// There is no such account, or it is not this key's.
    UnknownAccount,
    /// The name of the account is taken.
    AccountExists,
    /// An account is frozen or closed, or may only receive.
    AccountStatus,
    /// The account has moved to the cluster named in `detail` and in the account's `moved_to`.
    AccountMoved,
    /// There is no such currency.
    UnknownCurrency,
    /// No money can be sent to this cluster.
    UnknownCluster,
    /// The amount has more decimals than its currency.
    TooManyDecimals,
    /// The amounts do not add up to zero, or an account is named twice.
    Unbalanced,
    /// This key's owner has sent no request with this id.
    UnknownTransfer,
    /// The hold was already posted, voided or expired, or never existed.
    HoldFinished,
    /// The id was used for another request.
    TransactionIdReused,
    /// The account has money or open holds, so it cannot be closed.
    AccountInUse,
    /// The credit account would exceed its `max_balance`.
    MaxBalanceExceeded,
    /// The `value_date` lies in a closed period of the books.
    BooksClosed,
    /// An operator has not allowed this key's owner to set credit limits.
    CreditNotPermitted,
    /// An operator has set the account's status, and only an operator changes it.
    StatusSetByOperator,
    /// The credit account is the transit account of another cluster.
    TransitAccount,
    /// The name is reserved for the account of another cluster.
    ReservedName,
    /// The link to the other cluster is not in the state that the request expects.
    LinkChanged,
    /// The group is too large, repeats an id, or contains an operation that groups do not allow.
    InvalidGroup,
    /// Another operation of the group was rejected.
    GroupFailed,
    /// The request has moved no money that a reversal could move back.
    NotReversible,
    /// The transfer was reversed by another request.
    AlreadyReversed,
    /// The exchange rejected the request for another reason, given in `detail`.
    Rejected,
}

/// An error response in the problem details format of RFC 9457.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) struct Problem {
    /// The HTTP status.
    pub(crate) status: u16,
    /// The machine-readable error code.
    pub(crate) code: Code,
    /// What is wrong, and what to do about it.
    pub(crate) detail: String,
    /// The field, parameter or header that caused the error, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) field: Option<&'static str>,
    /// The position of the failed operation in its group, starting at 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    operation: Option<u8>,
    /// In the administration API, why the exchange rejected a command, such as `insufficientFunds`.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<Box<str>>,
    /// The seconds to wait before retrying.
    #[serde(skip)]
    retry_after: Option<u64>,
}

impl Problem {
    /// The error for a string that is not a valid id or account name.
    pub(crate) fn of_id(field: &'static str, text: &str) -> Self {
        let detail = format!("{field} has 1 to {MAX_ID_LEN} bytes, and no control characters");
        // The length limit is in bytes, but the OpenAPI schema can only state it in characters. A string that
        // satisfies the schema is not malformed, so if it has too many bytes it gets 422 instead of 400.
        let is_as_described =
            (1..=MAX_ID_LEN).contains(&text.chars().count()) && !text.contains(char::is_control);
        if is_as_described {
            Self::rule(field, Code::InvalidField, detail)
        } else {
            Self::field(field, detail)
        }
    }

    /// A problem with this status.
    pub(crate) fn new(status: StatusCode, code: Code, detail: impl Into<String>) -> Self {
        Self {
            status: status.as_u16(),
            code,
            detail: detail.into(),
            field: None,
            operation: None,
            reason: None,
            retry_after: None,
        }
    }

    /// A 400 error for a malformed field.
    pub(crate) fn field(field: &'static str, detail: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, Code::InvalidField, detail).of(field)
    }

    /// A 422 error for a well-formed field whose value is not allowed.
    pub(crate) fn rule(field: &'static str, code: Code, detail: impl Into<String>) -> Self {
        Self::new(StatusCode::UNPROCESSABLE_ENTITY, code, detail).of(field)
    }

    /// The resource does not exist.
    pub(crate) fn not_found(code: Code, detail: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, code, detail)
    }

    /// A 503 error for a node whose state is stale. `then` tells the client what became of the request.
    pub(crate) fn not_current(progress: &Progress, now: Nanos, then: &str) -> Self {
        let [soonest, latest] = RETRY_AFTER_RANGE;
        let wait = progress.time_to_catch_up(now).unwrap_or(soonest).clamp(soonest, latest);
        let event = progress.position().outbound;
        let detail = format!(
            "this web node does not have the present state of the exchange, only that of event {event}: {then}"
        );
        Self::new(StatusCode::SERVICE_UNAVAILABLE, Code::NotCurrent, detail).with_retry_after(wait)
    }

    /// The value of the Retry-After header, in seconds.
    pub(crate) fn retry_after(&self) -> Option<u64> {
        self.retry_after
    }

    /// Adds the field at fault.
    pub(crate) fn of(self, field: &'static str) -> Self {
        Self { field: Some(field), ..self }
    }

    /// Adds the 1-based index of the group's operation that is at fault.
    pub(crate) fn in_operation(self, number: usize) -> Self {
        let detail = format!("operation {number}: {}", self.detail);
        Self { operation: u8::try_from(number).ok(), detail, ..self }
    }

    /// Adds the engine's reason, for scripts that tell one rejected command from another.
    pub(crate) fn with_reason(self, reason: exchange_messages::event::RejectReason) -> Self {
        let mut name = format!("{reason:?}");
        name[..1].make_ascii_lowercase();
        Self { reason: Some(name.into()), ..self }
    }

    /// Replaces the human-readable detail.
    pub(crate) fn saying(self, detail: impl Into<String>) -> Self {
        Self { detail: detail.into(), ..self }
    }

    /// Replaces the error code with a more specific one.
    pub(crate) fn coded(self, code: Code) -> Self {
        Self { code, ..self }
    }

    /// Adds the time after which a retry may succeed.
    pub(crate) fn with_retry_after(self, after: Nanos) -> Self {
        Self { retry_after: Some(after.0.div_ceil(Nanos::SECOND.0).max(1)), ..self }
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let Self { status, code, ref detail, field, operation, ref reason, retry_after } = self;
        let mut response = ProblemDetails { status, code, detail, field, retry_after }.into_response();
        if operation.is_some() || reason.is_some() {
            *response.body_mut() = serde_json::to_vec(&self).expect("numbers and strings").into();
        }
        response
    }
}
