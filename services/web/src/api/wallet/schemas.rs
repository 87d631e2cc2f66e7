//! The bodies of requests that change the ledger, for the OpenAPI description. `requests` reads them.

use super::answers::StatusName;
use crate::api::fields::Time;
use serde::Serialize;
use std::collections::BTreeMap;
use utoipa::ToSchema;

/// A new account.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewAccount {
    /// The account's name: up to 128 bytes, and not only digits.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "alice")]
    account: String,
    /// The request's id, used as its idempotency key.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: Option<String>,
    /// Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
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
    /// The cluster of `to_account`, for a cross-cluster transfer.
    #[schema(pattern = "^[ -~]{1,20}$", example = "frankfurt")]
    to_cluster: Option<String>,
    /// The amount, as a positive decimal string.
    #[schema(format = "decimal", pattern = r"^[0-9]{1,20}(\.[0-9]{1,18})?$", example = "12.50")]
    amount: String,
    /// The currency code.
    #[schema(example = "USD")]
    currency: String,
    /// The request's id, used as its idempotency key: up to 128 bytes.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "01589980-2664-11ec-9621-0242ac130002")]
    transaction_id: String,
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
    /// The amount, as a positive decimal string.
    #[schema(format = "decimal", pattern = r"^[0-9]{1,20}(\.[0-9]{1,18})?$", example = "12.50")]
    amount: String,
    /// The currency code.
    #[schema(example = "USD")]
    currency: String,
    /// The request's id, used as its idempotency key.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: String,
    /// Reserve the available funds if they are less than `amount`.
    up_to_available: Option<bool>,
    /// A number for the client's own use.
    #[schema(maximum = 65535)]
    code: Option<u16>,
    /// A client-defined reference: a UUID, 32 hexadecimal digits, or any text up to 128 bytes.
    #[schema(pattern = "^[^\\x00-\\x1f\\x7f-\\x9f]{1,128}$")]
    reference: Option<String>,
    /// Seconds until the hold expires and its money is released. Default: no expiry.
    #[schema(minimum = 1)]
    timeout: Option<u32>,
    /// Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
    metadata: Option<BTreeMap<String, String>>,
    /// The value date for the client's accounting, in Unix milliseconds or ISO 8601.
    #[schema(value_type = Option<Time>)]
    value_date: Option<u64>,
}

/// An atomic transfer between several accounts.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct LegsTransfer {
    /// The debits and credits, which must sum to zero.
    #[schema(min_items = 2, max_items = 32)]
    legs: Vec<Leg>,
    /// The currency code.
    #[schema(example = "USD")]
    currency: String,
    /// The request's id, used as its idempotency key.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: String,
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
    value_date: Option<u64>,
}

/// One debit or credit of a multi-leg transfer.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Leg {
    /// The account. A debited account must belong to the key's owner.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    account: String,
    /// The amount: positive for a credit, negative for a debit.
    #[schema(format = "decimal", pattern = r"^-?[0-9]{1,20}(\.[0-9]{1,18})?$", example = "-12.50")]
    amount: String,
}

/// How much of a hold is transferred.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PostHold {
    /// The amount to post; the rest is released. Default: the full hold.
    #[schema(format = "decimal", pattern = r"^[0-9]{1,20}(\.[0-9]{1,18})?$")]
    amount: Option<String>,
    /// The request's id, used as its idempotency key.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: Option<String>,
}

/// The release of a hold.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct VoidHold {
    /// The request's id, used as its idempotency key.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: Option<String>,
}

/// The hold that is posted.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PostOf {
    /// The request's idempotency key if `hold_id` is given; otherwise the hold's id.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: Option<String>,
    /// The id of the hold.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    hold_id: Option<String>,
    /// The amount to post; the rest is released. Default: the full hold.
    #[schema(format = "decimal", pattern = r"^[0-9]{1,20}(\.[0-9]{1,18})?$")]
    amount: Option<String>,
}

/// The hold that is voided.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct VoidOf {
    /// The request's idempotency key if `hold_id` is given; otherwise the hold's id.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: Option<String>,
    /// The id of the hold.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    hold_id: Option<String>,
}

/// A reversal. `code` and `reference` default to those of the original transfer.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewReversal {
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
    value_date: Option<u64>,
}

/// The transfer that is reversed.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct ReversalOf {
    /// The id of the transfer to reverse.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: String,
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
    value_date: Option<u64>,
}

/// A new status.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewStatus {
    /// The account's new status. `closed` is final.
    status: StatusName,
    /// The request's id, used as its idempotency key.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: String,
}

/// An account and its new status.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct StatusOf {
    /// The account. It belongs to the key's owner.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$", example = "alice")]
    account: String,
    /// The account's new status. `closed` is final.
    status: StatusName,
    /// The request's id, used as its idempotency key.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: String,
}

/// New limits of a balance.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewLimits {
    /// The currency whose limits are replaced.
    #[schema(example = "USD")]
    currency: String,
    /// The lowest available balance that a debit may leave. A negative value is a credit limit. Default:
    /// zero.
    #[schema(format = "decimal", pattern = r"^-?[0-9]{1,20}(\.[0-9]{1,18})?$", example = "-500")]
    min_balance: Option<String>,
    /// The highest balance that a transfer may leave, counting incoming and outgoing holds. Default: no
    /// limit.
    #[schema(format = "decimal", pattern = r"^-?[0-9]{1,20}(\.[0-9]{1,18})?$", example = "10000")]
    max_balance: Option<String>,
    /// The request's id, used as its idempotency key.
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
    /// The lowest available balance that a debit may leave. A negative value is a credit limit. Default:
    /// zero.
    #[schema(format = "decimal", pattern = r"^-?[0-9]{1,20}(\.[0-9]{1,18})?$", example = "-500")]
    min_balance: Option<String>,
    /// The highest balance that a transfer may leave, counting incoming and outgoing holds. Default: no
    /// limit.
    #[schema(format = "decimal", pattern = r"^-?[0-9]{1,20}(\.[0-9]{1,18})?$", example = "10000")]
    max_balance: Option<String>,
    /// The request's id, used as its idempotency key.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: Option<String>,
}

/// Metadata that replaces all earlier metadata.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewMetadata {
    /// Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
    metadata: BTreeMap<String, String>,
    /// The request's id, used as its idempotency key.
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
    /// Client-defined key-value pairs, up to 1,024 bytes as JSON. They cannot be erased from the log.
    metadata: BTreeMap<String, String>,
    /// The request's id, used as its idempotency key.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]{1,128}$")]
    transaction_id: Option<String>,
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

/// A cross-cluster transfer that the destination has credited.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct PostSentOf {
    /// The transfer's `credit_id` from `GET /v1/wallet/sent`.
    credit_id: String,
}
