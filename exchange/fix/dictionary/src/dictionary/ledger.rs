//! The ledger's messages and fields, shared by all FIX versions. The standard has no messages for transfers
//! between accounts, so these use its user-defined ranges: message types starting with U, and tags from 5000.

use super::{Format, Group, MessageRule};
use crate::tags;
use crate::tags::msg_type;

/// A request to open an account.
pub(super) const OPEN_ACCOUNT: MessageRule = MessageRule {
    ignored: &[&[tags::TRANSACT_TIME]],
    ..MessageRule::new(msg_type::OPEN_ACCOUNT_REQUEST, &[tags::LEDGER_REQ_ID, tags::LEDGER_ACCOUNT], &[])
};

/// A request for a transfer, a hold or a cross-cluster transfer.
pub(super) const TRANSFER: MessageRule = MessageRule {
    ignored: &[&[tags::TRANSACT_TIME]],
    ..MessageRule::new(
        msg_type::TRANSFER_REQUEST,
        &[
            tags::LEDGER_REQ_ID,
            tags::DEBIT_ACCOUNT,
            tags::CREDIT_ACCOUNT,
            tags::TRANSFER_AMOUNT,
            tags::CURRENCY,
        ],
        &[
            tags::TRANSFER_MODE,
            tags::HOLD_TIMEOUT,
            tags::AMOUNT_RULE,
            tags::TRANSFER_CODE,
            tags::TRANSFER_REFERENCE,
            tags::TO_CLUSTER,
        ],
    )
};

/// A request to post or void a hold or a cross-cluster transfer.
pub(super) const RESOLVE_HOLD: MessageRule = MessageRule {
    ignored: &[&[tags::TRANSACT_TIME]],
    ..MessageRule::new(
        msg_type::RESOLVE_HOLD_REQUEST,
        &[tags::LEDGER_REQ_ID, tags::HOLD_ID, tags::HOLD_ACTION],
        &[tags::TRANSFER_AMOUNT, tags::CURRENCY, tags::SENT_BY, tags::LEDGER_REJ_REASON],
    )
};

/// A request to transfer money between several accounts.
pub(super) const TRANSFER_LEGS: MessageRule = MessageRule {
    ignored: &[&[tags::TRANSACT_TIME]],
    groups: &[Group {
        count: tags::NO_LEDGER_LEGS,
        first: tags::LEDGER_ACCOUNT,
        others: &[tags::LEG_AMOUNT],
        groups: &[],
    }],
    ..MessageRule::new(
        msg_type::TRANSFER_LEGS_REQUEST,
        &[tags::LEDGER_REQ_ID, tags::CURRENCY],
        &[tags::TRANSFER_CODE, tags::TRANSFER_REFERENCE],
    )
};

/// A batch of ledger operations, carried in RawData(96) in the log's binary encoding.
pub(super) const LEDGER_BATCH: MessageRule = MessageRule {
    ignored: &[&[tags::TRANSACT_TIME]],
    ..MessageRule::new(
        msg_type::LEDGER_BATCH_REQUEST,
        &[tags::BATCH_ID, tags::RAW_DATA_LENGTH, tags::RAW_DATA],
        &[],
    )
};

/// The outcome of a request to the ledger.
pub(super) const LEDGER_REPORT: MessageRule = MessageRule::new(
    msg_type::LEDGER_REPORT,
    &[tags::EXEC_ID, tags::LEDGER_RESULT, tags::TRANSACT_TIME],
    &[
        tags::LEDGER_REQ_ID,
        tags::REF_MSG_TYPE,
        tags::FIRST_REQUEST,
        tags::LEDGER_ACCOUNT,
        tags::ACCOUNT_NUMBER,
        tags::HOLD_ID,
        tags::HOLD_ACTION,
        tags::SENT_BY,
        tags::DEBIT_NUMBER,
        tags::CREDIT_NUMBER,
        tags::CURRENCY,
        tags::TRANSFER_AMOUNT,
        tags::RELEASED_AMOUNT,
        tags::TRANSFER_UNITS,
        tags::TRANSFER_MODE,
        tags::EXPIRE_TIME,
        tags::AVAILABLE_BALANCE,
        tags::WITHHELD_BALANCE,
        tags::TRANSFER_CODE,
        tags::TRANSFER_REFERENCE,
        tags::LEG_NUMBER,
        tags::LEG_COUNT,
        tags::LEDGER_REJ_REASON,
        tags::LEDGER_REJ_DETAIL,
        tags::BATCH_ID,
        tags::OPERATION_NUMBER,
        tags::LOG_POSITION,
        tags::REQUEST_HASH,
        tags::CREDIT_AVAILABLE,
        tags::HISTORY_ID,
        tags::TEXT,
    ],
);

/// The format of a ledger field, or `None` for any other tag.
pub(super) fn format(tag: u32) -> Option<Format> {
    Some(match tag {
        tags::LEDGER_REQ_ID
        | tags::LEDGER_ACCOUNT
        | tags::DEBIT_ACCOUNT
        | tags::CREDIT_ACCOUNT
        | tags::TRANSFER_REFERENCE
        | tags::HOLD_ID
        | tags::BATCH_ID
        | tags::REQUEST_HASH
        | tags::HISTORY_ID
        | tags::TO_CLUSTER => Format::Text,
        tags::TRANSFER_AMOUNT
        | tags::LEG_AMOUNT
        | tags::RELEASED_AMOUNT
        | tags::AVAILABLE_BALANCE
        | tags::CREDIT_AVAILABLE
        | tags::WITHHELD_BALANCE => Format::Decimal,
        tags::TRANSFER_MODE | tags::AMOUNT_RULE => Format::OneOf("12"),
        tags::HOLD_ACTION => Format::OneOf("123"),
        tags::LEDGER_RESULT => Format::OneOf("018"),
        tags::HOLD_TIMEOUT
        | tags::TRANSFER_CODE
        | tags::NO_LEDGER_LEGS
        | tags::ACCOUNT_NUMBER
        | tags::DEBIT_NUMBER
        | tags::CREDIT_NUMBER
        | tags::LEG_NUMBER
        | tags::LEG_COUNT
        | tags::LEDGER_REJ_REASON
        | tags::FIRST_REQUEST
        | tags::OPERATION_NUMBER
        | tags::LOG_POSITION
        | tags::LEDGER_REJ_DETAIL
        | tags::SENT_BY => Format::Count,
        tags::TRANSFER_UNITS => Format::Int,
        _ => return None,
    })
}
