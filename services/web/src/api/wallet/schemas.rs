//! The bodies of requests that change the ledger. Each declaration gives both the parser and the OpenAPI schema, and
//! `requests` turns the result into an operation.

use super::answers::StatusName;
use crate::api::body::{Field, body};
use crate::api::fields::{Fields, Time};
use crate::api::problem::Problem;
use exchange_messages::batch::MAX_BATCH_LEGS;
use serde::Serialize;
use smol_str::SmolStr;
use std::collections::BTreeMap;
use std::num::NonZeroU32;
use utoipa::ToSchema;

/// The request's own id. It may also come from a header, so [`PartlyParsed`](super::requests::PartlyParsed) reads it first.
#[derive(Serialize)]
pub(super) struct OwnId;

impl Field for OwnId {
    fn read(_: &mut Fields, _: &'static str) -> Result<Option<Self>, Problem> {
        Ok(Some(Self))
    }
}

/// A value date.
#[derive(Serialize)]
pub(super) struct ValueDate {
    #[serde(skip)]
    pub(super) when: exchange_control::books::When,
}

impl Field for ValueDate {
    fn read(fields: &mut Fields, name: &'static str) -> Result<Option<Self>, Problem> {
        Ok(fields.when(name)?.map(|when| Self { when }))
    }
}

impl Field for StatusName {
    fn read(fields: &mut Fields, name: &'static str) -> Result<Option<Self>, Problem> {
        use StatusName::{Closed, Frozen, Open, ReceiveOnly};
        fields.word(
            name,
            &[("open", Open), ("receive_only", ReceiveOnly), ("frozen", Frozen), ("closed", Closed)],
        )
    }
}

impl Field for Vec<Leg> {
    fn read(fields: &mut Fields, name: &'static str) -> Result<Option<Self>, Problem> {
        fields
            .objects(name, &(2..=MAX_BATCH_LEGS))?
            .into_iter()
            .map(Leg::read)
            .collect::<Result<_, _>>()
            .map(Some)
    }
}

body! {
    /// A new account.
    NewAccount {
        /// The account's name: up to 128 bytes, and not only digits.
        #[schema(value_type = String, pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "alice")]
        account: SmolStr,
        /// The request's id, used as its idempotency key.
        #[schema(value_type = Option<String>, pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
        transaction_id: OwnId,
        /// Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
        metadata: Option<BTreeMap<String, String>>,
    }
}

body! {
    /// A transfer between two accounts.
    BalanceTransfer {
        /// The debit account. It belongs to the key's owner.
        #[schema(value_type = String, pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "alice")]
        from_account: SmolStr,
        /// The credit account.
        #[schema(value_type = String, pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "bob")]
        to_account: SmolStr,
        /// The cluster of `to_account`, for a cross-cluster transfer.
        #[schema(pattern = "^[ -~]{1,20}$", example = "frankfurt")]
        to_cluster: Option<String>,
        /// The amount, as a positive decimal string.
        #[schema(value_type = String, format = "decimal", pattern = r"^[0-9]{1,20}(\.[0-9]{1,18})?$", example = "12.50")]
        amount: SmolStr,
        /// The currency code.
        #[schema(value_type = String, example = "USD")]
        currency: SmolStr,
        /// The request's id, used as its idempotency key: up to 128 bytes.
        #[schema(value_type = String, pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "01589980-2664-11ec-9621-0242ac130002")]
        transaction_id: OwnId,
        /// Transfer the available funds if they are less than `amount`. Not supported across clusters.
        up_to_available: Option<bool>,
        /// A number for the client's own use.
        #[schema(maximum = 65535)]
        code: Option<u16>,
        /// A client-defined reference: a UUID, 32 hexadecimal digits, or any text up to 128 bytes.
        #[schema(pattern = "^[^\\x00-\\x1f\\x7f-\\x9f]{1,128}$")]
        reference: Option<String>,
        /// Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
        metadata: Option<BTreeMap<String, String>>,
        /// The value date for the client's accounting, in Unix milliseconds or ISO 8601.
        #[schema(value_type = Option<Time>)]
        value_date: Option<ValueDate>,
    }
}

body! {
    /// Money to reserve for a transfer.
    NewHold {
        /// The debit account. It belongs to the key's owner.
        #[schema(value_type = String, pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "alice")]
        from_account: SmolStr,
        /// The credit account.
        #[schema(value_type = String, pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "bob")]
        to_account: SmolStr,
        /// The amount, as a positive decimal string.
        #[schema(value_type = String, format = "decimal", pattern = r"^[0-9]{1,20}(\.[0-9]{1,18})?$", example = "12.50")]
        amount: SmolStr,
        /// The currency code.
        #[schema(value_type = String, example = "USD")]
        currency: SmolStr,
        /// The request's id, used as its idempotency key.
        #[schema(value_type = String, pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
        transaction_id: OwnId,
        /// Reserve the available funds if they are less than `amount`.
        up_to_available: Option<bool>,
        /// A number for the client's own use.
        #[schema(maximum = 65535)]
        code: Option<u16>,
        /// A client-defined reference: a UUID, 32 hexadecimal digits, or any text up to 128 bytes.
        #[schema(pattern = "^[^\\x00-\\x1f\\x7f-\\x9f]{1,128}$")]
        reference: Option<String>,
        /// Seconds until the hold expires and its money is released. Default: no expiry.
        #[schema(value_type = Option<u32>, minimum = 1)]
        timeout: Option<NonZeroU32>,
        /// Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
        metadata: Option<BTreeMap<String, String>>,
        /// The value date for the client's accounting, in Unix milliseconds or ISO 8601.
        #[schema(value_type = Option<Time>)]
        value_date: Option<ValueDate>,
    }
}

body! {
    /// An atomic transfer between several accounts.
    LegsTransfer {
        /// The debits and credits, which must sum to zero.
        #[schema(min_items = 2, max_items = 32)]
        legs: Vec<Leg>,
        /// The currency code.
        #[schema(value_type = String, example = "USD")]
        currency: SmolStr,
        /// The request's id, used as its idempotency key.
        #[schema(value_type = String, pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
        transaction_id: OwnId,
        /// A number for the client's own use.
        #[schema(maximum = 65535)]
        code: Option<u16>,
        /// A client-defined reference: a UUID, 32 hexadecimal digits, or any text up to 128 bytes.
        #[schema(pattern = "^[^\\x00-\\x1f\\x7f-\\x9f]{1,128}$")]
        reference: Option<String>,
        /// Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
        metadata: Option<BTreeMap<String, String>>,
        /// The value date for the client's accounting, in Unix milliseconds or ISO 8601.
        #[schema(value_type = Option<Time>)]
        value_date: Option<ValueDate>,
    }
}

body! {
    /// One debit or credit of a multi-leg transfer.
    Leg {
        /// The account. A debited account must belong to the key's owner.
        #[schema(value_type = String, pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
        account: SmolStr,
        /// The amount: positive for a credit, negative for a debit.
        #[schema(value_type = String, format = "decimal", pattern = r"^-?[0-9]{1,20}(\.[0-9]{1,18})?$", example = "-12.50")]
        amount: SmolStr,
    }
}

body! {
    /// The hold that is posted.
    PostOf {
        /// The id of the hold.
        #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
        hold_id: Option<String>,
    }
    /// How much of a hold is transferred.
    PostHold {
        /// The request's id, used as its idempotency key. In a batch or group without `hold_id`, it is the hold's id.
        #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
        transaction_id: Option<String>,
        /// The amount to post; the rest is released. Default: the full hold.
        #[schema(format = "decimal", pattern = r"^[0-9]{1,20}(\.[0-9]{1,18})?$")]
        amount: Option<String>,
    }
}

body! {
    /// The hold that is voided.
    VoidOf {
        /// The id of the hold.
        #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
        hold_id: Option<String>,
    }
    /// The release of a hold.
    VoidHold {
        /// The request's id, used as its idempotency key. In a batch or group without `hold_id`, it is the hold's id.
        #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
        transaction_id: Option<String>,
    }
}

body! {
    /// The transfer that is reversed.
    ReversalOf {
        /// The id of the transfer to reverse.
        #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
        transaction_id: String,
    }
    /// A reversal. `code` and `reference` default to those of the original transfer.
    NewReversal {
        /// A number for the client's own use.
        #[schema(maximum = 65535)]
        code: Option<u16>,
        /// A client-defined reference: a UUID, 32 hexadecimal digits, or any text up to 128 bytes.
        #[schema(pattern = "^[^\\x00-\\x1f\\x7f-\\x9f]{1,128}$")]
        reference: Option<String>,
        /// Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
        metadata: Option<BTreeMap<String, String>>,
        /// The value date for the client's accounting, in Unix milliseconds or ISO 8601.
        #[schema(value_type = Option<Time>)]
        value_date: Option<ValueDate>,
    }
}

body! {
    /// An account and its new status.
    StatusOf {
        /// The account. It belongs to the key's owner.
        #[schema(value_type = String, pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "alice")]
        account: SmolStr,
    }
    /// A new status.
    NewStatus {
        /// The account's new status. `closed` is final.
        status: StatusName,
        /// The request's id, used as its idempotency key.
        #[schema(value_type = String, pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
        transaction_id: OwnId,
    }
}

body! {
    /// An account and its new limits.
    LimitsOf {
        /// The account. It belongs to the key's owner.
        #[schema(value_type = String, pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "alice")]
        account: SmolStr,
    }
    /// New limits of a balance.
    NewLimits {
        /// The currency whose limits are replaced.
        #[schema(value_type = String, example = "USD")]
        currency: SmolStr,
        /// The lowest available balance that a debit may leave. A negative value is a credit limit. Default:
        /// zero.
        #[schema(format = "decimal", pattern = r"^-?[0-9]{1,20}(\.[0-9]{1,18})?$", example = "-500")]
        min_balance: Option<String>,
        /// The highest balance that a transfer may leave, counting incoming and outgoing holds. Default: no
        /// limit.
        #[schema(format = "decimal", pattern = r"^-?[0-9]{1,20}(\.[0-9]{1,18})?$", example = "10000")]
        max_balance: Option<String>,
        /// The request's id, used as its idempotency key.
        #[schema(value_type = Option<String>, pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
        transaction_id: OwnId,
    }
}

body! {
    /// An account and its new metadata.
    MetadataOf {
        /// The account. It belongs to the key's owner.
        #[schema(value_type = String, pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "alice")]
        account: SmolStr,
    }
    /// Metadata that replaces all earlier metadata.
    NewMetadata {
        /// Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
        metadata: BTreeMap<String, String>,
        /// The request's id, used as its idempotency key.
        #[schema(value_type = Option<String>, pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
        transaction_id: OwnId,
    }
}

body! {
    /// A cross-cluster transfer that the destination has credited.
    PostSentOf {
        /// The transfer's `credit_id` from `GET /v1/wallet/sent`.
        credit_id: String,
    }
}

/// Operations that are executed atomically.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Group {
    /// The operations, in execution order. Each sees the effects of those before it.
    #[schema(min_items = 1, max_items = 128)]
    operations: Vec<GroupOperation>,
}

/// One operation in a group. Set exactly one field.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct GroupOperation {
    /// Open an account.
    open: Option<NewAccount>,
    /// Transfer money between two accounts.
    transfer: Option<BalanceTransfer>,
    /// Transfer money between several accounts at once.
    legs: Option<LegsTransfer>,
    /// Reserve money for a transfer.
    hold: Option<NewHold>,
    /// Transfer reserved money, or a part of it.
    post: Option<PostOf>,
    /// Release reserved money.
    void: Option<VoidOf>,
    /// Reverse a transfer.
    reverse: Option<ReversalOf>,
    /// Freeze, reopen or close an account.
    status: Option<StatusOf>,
    /// Replace the limits of a balance.
    limits: Option<LimitsOf>,
    /// Replace the metadata of an account.
    metadata: Option<MetadataOf>,
}

/// Requests to the ledger.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Bulk {
    /// The requests, in execution order. Each succeeds or fails independently.
    #[schema(min_items = 1, max_items = 1000)]
    requests: Vec<BulkRequest>,
}

/// One request in a batch. Set exactly one field.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct BulkRequest {
    /// Open an account.
    open: Option<NewAccount>,
    /// Transfer money between two accounts.
    transfer: Option<BalanceTransfer>,
    /// Transfer money between several accounts at once.
    legs: Option<LegsTransfer>,
    /// Reserve money for a transfer.
    hold: Option<NewHold>,
    /// Transfer reserved money, or a part of it.
    post: Option<PostOf>,
    /// Release reserved money.
    void: Option<VoidOf>,
    /// Reverse a transfer.
    reverse: Option<ReversalOf>,
    /// Freeze, reopen or close an account.
    status: Option<StatusOf>,
    /// Replace the limits of a balance.
    limits: Option<LimitsOf>,
    /// Replace the metadata of an account.
    metadata: Option<MetadataOf>,
    /// Execute operations atomically.
    group: Option<Group>,
    /// For coordinators: post money that has arrived in another cluster.
    post_sent: Option<PostSentOf>,
}
