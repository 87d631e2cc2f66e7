//! The bodies of requests that change the ledger, for the OpenAPI description. `requests` reads them.

use super::answers::StatusName;
use crate::api::fields::Time;
use serde::Serialize;
use std::collections::BTreeMap;
use utoipa::openapi::{Content, Ref, RefOr, Response, ResponseBuilder};
use utoipa::{IntoResponses, ToSchema};

/// A new account.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewAccount {
    /// Its name: up to 128 bytes. Digits alone are no name.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "alice")]
    account: String,
    /// The client's name for the request. It is executed once.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: Option<String>,
    /// Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. Rules 6.
    metadata: Option<BTreeMap<String, String>>,
}

/// A transfer between two accounts.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct BalanceTransfer {
    /// The debit account. It belongs to the key's owner.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "alice")]
    from_account: String,
    /// The credit account.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "bob")]
    to_account: String,
    /// The cluster that has it, if that is another one.
    #[schema(pattern = "^[ -~]{1,20}$", example = "frankfurt")]
    to_cluster: Option<String>,
    /// How much, above zero.
    #[schema(pattern = r"^[0-9]{1,20}(\.[0-9]{1,18})?$", example = "12.50")]
    amount: String,
    /// Which money.
    #[schema(example = "USD")]
    currency: String,
    /// The client's name for the request: up to 128 bytes. It is executed once.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "01589980-2664-11ec-9621-0242ac130002")]
    transaction_id: String,
    /// Transfer what is available, if that is less. Not to another cluster.
    up_to_available: Option<bool>,
    /// A number for the client's own use.
    #[schema(maximum = 65535)]
    code: Option<u16>,
    /// For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes.
    #[schema(pattern = "^[^\\x00-\\x1f\\x7f-\\x9f]{1,128}$")]
    reference: Option<String>,
    /// Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. Rules 6.
    metadata: Option<BTreeMap<String, String>>,
    /// When it counts in the client's own books. Rules 6.
    #[schema(value_type = Option<Time>)]
    value_date: Option<u64>,
}

/// Money to reserve for a transfer.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewHold {
    /// The debit account. It belongs to the key's owner.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "alice")]
    from_account: String,
    /// The credit account.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "bob")]
    to_account: String,
    /// How much, above zero.
    #[schema(pattern = r"^[0-9]{1,20}(\.[0-9]{1,18})?$", example = "12.50")]
    amount: String,
    /// Which money.
    #[schema(example = "USD")]
    currency: String,
    /// The client's name for the request. It is executed once.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: String,
    /// Reserve what is available, if that is less.
    up_to_available: Option<bool>,
    /// A number for the client's own use.
    #[schema(maximum = 65535)]
    code: Option<u16>,
    /// For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes.
    #[schema(pattern = "^[^\\x00-\\x1f\\x7f-\\x9f]{1,128}$")]
    reference: Option<String>,
    /// Seconds after which the money is released; never without it.
    #[schema(minimum = 1)]
    timeout: Option<u32>,
    /// Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. Rules 6.
    metadata: Option<BTreeMap<String, String>>,
    /// When it counts in the client's own books. Rules 6.
    #[schema(value_type = Option<Time>)]
    value_date: Option<u64>,
}

/// A transfer between several accounts at once.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct LegsTransfer {
    /// What each account receives. The amounts add up to zero.
    #[schema(min_items = 2, max_items = 32)]
    legs: Vec<Leg>,
    /// Which money.
    #[schema(example = "USD")]
    currency: String,
    /// The client's name for the request. It is executed once.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: String,
    /// A number for the client's own use.
    #[schema(maximum = 65535)]
    code: Option<u16>,
    /// For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes.
    #[schema(pattern = "^[^\\x00-\\x1f\\x7f-\\x9f]{1,128}$")]
    reference: Option<String>,
    /// Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. Rules 6.
    metadata: Option<BTreeMap<String, String>>,
    /// When it counts in the client's own books. Rules 6.
    #[schema(value_type = Option<Time>)]
    value_date: Option<u64>,
}

/// One account's part.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Leg {
    /// The account. Those that pay belong to the key's owner.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    account: String,
    /// What it receives; below zero: what it pays.
    #[schema(pattern = r"^-?[0-9]{1,20}(\.[0-9]{1,18})?$", example = "-12.50")]
    amount: String,
}

/// How much of a hold is transferred.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PostHold {
    /// The amount; all of it without this field. The rest is released.
    #[schema(pattern = r"^[0-9]{1,20}(\.[0-9]{1,18})?$")]
    amount: Option<String>,
    /// The client's name for the request. It is executed once.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: Option<String>,
}

/// The release of a hold.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct VoidHold {
    /// The client's name for the request. It is executed once.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: Option<String>,
}

/// The hold that is posted.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PostOf {
    /// With `hold_id`: the client's name for this request. Without it: the id of the hold.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: Option<String>,
    /// The id of the hold.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    hold_id: Option<String>,
    /// The amount; all of it without this field. The rest is released.
    #[schema(pattern = r"^[0-9]{1,20}(\.[0-9]{1,18})?$")]
    amount: Option<String>,
}

/// The hold that is voided.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct VoidOf {
    /// With `hold_id`: the client's name for this request. Without it: the id of the hold.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: Option<String>,
    /// The id of the hold.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    hold_id: Option<String>,
}

/// A reversal. Without `code` or `reference` it has that of the original.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewReversal {
    /// A number for the client's own use.
    #[schema(maximum = 65535)]
    code: Option<u16>,
    /// For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes.
    #[schema(pattern = "^[^\\x00-\\x1f\\x7f-\\x9f]{1,128}$")]
    reference: Option<String>,
    /// Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. Rules 6.
    metadata: Option<BTreeMap<String, String>>,
    /// When it counts in the client's own books. Rules 6.
    #[schema(value_type = Option<Time>)]
    value_date: Option<u64>,
}

/// The transfer that is reversed.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ReversalOf {
    /// The id of the original.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: String,
    /// A number for the client's own use.
    #[schema(maximum = 65535)]
    code: Option<u16>,
    /// For the client's own use: a UUID or 32 hexadecimal digits, or from rules 7 any text of up to 128 bytes.
    #[schema(pattern = "^[^\\x00-\\x1f\\x7f-\\x9f]{1,128}$")]
    reference: Option<String>,
    /// Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased. Rules 6.
    metadata: Option<BTreeMap<String, String>>,
    /// When it counts in the client's own books. Rules 6.
    #[schema(value_type = Option<Time>)]
    value_date: Option<u64>,
}

/// A new status.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewStatus {
    /// What it may do from now on. `closed` is final.
    status: StatusName,
    /// The client's name for the request. It is executed once.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: Option<String>,
}

/// An account and its new status.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct StatusOf {
    /// The account. It belongs to the key's owner.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "alice")]
    account: String,
    /// What it may do from now on. `closed` is final.
    status: StatusName,
    /// The client's name for the request. It is executed once.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: Option<String>,
}

/// New limits of a balance.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewLimits {
    /// The currency whose limits are replaced.
    #[schema(example = "USD")]
    currency: String,
    /// No payment takes the available balance below this; below zero it is a credit limit. Zero without this field.
    #[schema(pattern = r"^-?[0-9]{1,20}(\.[0-9]{1,18})?$", example = "-500")]
    min_balance: Option<String>,
    /// No transfer takes the balance above this, holds in both directions included. No limit without this field.
    #[schema(pattern = r"^-?[0-9]{1,20}(\.[0-9]{1,18})?$", example = "10000")]
    max_balance: Option<String>,
    /// The client's name for the request. It is executed once.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: Option<String>,
}

/// An account and its new limits.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct LimitsOf {
    /// The account. It belongs to the key's owner.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "alice")]
    account: String,
    /// The currency whose limits are replaced.
    #[schema(example = "USD")]
    currency: String,
    /// No payment takes the available balance below this; below zero it is a credit limit. Zero without this field.
    #[schema(pattern = r"^-?[0-9]{1,20}(\.[0-9]{1,18})?$", example = "-500")]
    min_balance: Option<String>,
    /// No transfer takes the balance above this, holds in both directions included. No limit without this field.
    #[schema(pattern = r"^-?[0-9]{1,20}(\.[0-9]{1,18})?$", example = "10000")]
    max_balance: Option<String>,
    /// The client's name for the request. It is executed once.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: Option<String>,
}

/// Metadata that replaces all earlier metadata.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewMetadata {
    /// Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased.
    metadata: BTreeMap<String, String>,
    /// The client's name for the request. It is executed once.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: Option<String>,
}

/// An account and its new metadata.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct MetadataOf {
    /// The account. It belongs to the key's owner.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "alice")]
    account: String,
    /// Strings for the client's own use, up to 1,024 bytes as JSON. They stay in the log and cannot be erased.
    metadata: BTreeMap<String, String>,
    /// The client's name for the request. It is executed once.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: Option<String>,
}

/// Operations that are executed all or not at all.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Group {
    /// In this order. Each sees the effects of those before it.
    #[schema(min_items = 1, max_items = 128)]
    operations: Vec<GroupOperation>,
}

/// One operation: exactly one of its fields is there.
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
    /// They are executed in this order, each by itself.
    #[schema(min_items = 1, max_items = 1000)]
    requests: Vec<BulkRequest>,
}

/// One request: exactly one of its fields is there.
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
    /// Execute operations all or not at all.
    group: Option<Group>,
    /// For coordinators: post money that has arrived in another cluster.
    post_sent: Option<PostSentOf>,
}

/// The money that has arrived.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PostSentOf {
    /// Of `GET /v1/wallet/sent`.
    credit_id: String,
}

/// The errors that any request which changes the ledger can get.
pub(crate) struct WriteErrors;

impl IntoResponses for WriteErrors {
    fn responses() -> BTreeMap<String, RefOr<Response>> {
        let errors = [
            (400, "malformed"),
            (401, "without a valid key"),
            (403, "a debit account, or one that is changed, is not this key's, or the key may not do it"),
            (408, "the body did not arrive in time"),
            (409, "a request with this id is in progress, or the state does not allow it"),
            (413, "the body is too long"),
            (422, "rejected by the rules, or the id was used for another request"),
            (429, "too many requests: see Retry-After"),
            (
                503,
                "the exchange cannot be reached, or this node is catching up with it: retry with the same id",
            ),
            (504, "timed out with an unknown outcome: retry with the same id"),
        ];
        let response = |(status, description): (u16, &str)| {
            let content = Content::new(Some(Ref::from_schema_name("Problem")));
            let response =
                ResponseBuilder::new().description(description).content("application/problem+json", content);
            (status.to_string(), response.into())
        };
        errors.into_iter().map(response).collect()
    }
}
