//! Text (58) of the exchange's rejections. The gateway writes it, and web nodes read the reason back from it.

use exchange_messages::event::RejectReason;
use zerocopy::TryFromBytes;

/// Text (58) of a rejection by the engine.
#[must_use]
pub const fn reject_text(reason: RejectReason) -> &'static str {
    match reason {
        RejectReason::UnknownInstrument => "unknown symbol",
        RejectReason::DuplicateClOrdId => "ClOrdID(11) was used before in this session",
        RejectReason::ZeroQuantity => "OrderQty(38) must not be zero",
        RejectReason::OffLot => "OrderQty(38) is not a multiple of the lot size",
        RejectReason::QuantityTooLarge => "OrderQty(38) is above the limit",
        RejectReason::PriceNotPositive => "Price(44) must be above zero",
        RejectReason::OffTick => "Price(44) is not a multiple of the tick size",
        RejectReason::PriceTooLarge => "Price(44) is above the limit",
        RejectReason::UnknownOrder => "OrigClOrdID(41) names no order of this session",
        RejectReason::TooLate => "the order is already filled or cancelled",
        RejectReason::OrderMismatch => {
            "Symbol(55), Side(54), OrdType(40) or TimeInForce(59) differ from the order's"
        }
        RejectReason::QuantityBelowFilled => "OrderQty(38) is not above what is already filled",
        RejectReason::BookFull => "the exchange has no capacity for another order",
        RejectReason::NotLoggedOn => "the session is not logged on through this gateway",
        RejectReason::InstrumentRefused => "the instrument was refused",
        RejectReason::UnsupportedOrder => {
            "OrdType(40), TimeInForce(59), ExecInst(18), MinQty(110) or MaxFloor(111) do not go together"
        }
        RejectReason::NotInThisPhase => "the instrument's trading phase does not allow it",
        RejectReason::OutsideBands => "Price(44) is outside of the instrument's price bands",
        RejectReason::OutsideCollar => "Price(44) is too far from the reference price",
        RejectReason::WouldTake => "post only: it would match on entry",
        RejectReason::StopPriceRefused => {
            "StopPx(99) must be above zero, a multiple of the tick size, within the limit, and not reached by the last trade"
        }
        RejectReason::DisplayRefused => {
            "MaxFloor(111) must be a multiple of the lot size and not above OrderQty(38)"
        }
        RejectReason::MinimumRefused => {
            "MinQty(110) must be a multiple of the lot size and not above OrderQty(38)"
        }
        RejectReason::ExpiryRefused => "ExpireTime(126) or ExpireDate(432) is not in the future",
        RejectReason::UnknownAccount => "Account(1) names no account, and the session has none of its own",
        RejectReason::AccountNotPermitted => "Account(1) is not of the session's participant",
        RejectReason::ParticipantStopped => "trading of this participant was stopped by the exchange",
        RejectReason::OrderQtyLimit => "OrderQty(38) is above the account's limit",
        RejectReason::OrderValueLimit => {
            "the order's value is above the account's limit, or below the instrument's minimum"
        }
        RejectReason::PositionLimit => "the position could go above the account's limit",
        RejectReason::DayVolumeLimit => "the day's volume could go above the account's limit",
        RejectReason::OpenOrdersLimit => "the account has as many open orders as it may have",
        RejectReason::InsufficientFunds => "the account has insufficient funds",
        RejectReason::InsufficientShares => "the account has insufficient shares",
        RejectReason::UnknownTrade => "unknown trade",
        RejectReason::UnknownParticipant => "unknown participant",
        RejectReason::UnknownCurrency => "unknown currency",
        RejectReason::AlreadyDefined => "the number or the name is taken",
        RejectReason::OutOfRange => "a number is out of its range",
        RejectReason::PhaseNotReachable => "the instrument cannot go into that phase from the present one",
        RejectReason::MarketNotClosed => "not every instrument is closed",
        RejectReason::NotVerified => "this participant is not verified, or not any more; ask the exchange",
        RejectReason::NotPermitted => {
            "the account may not trade this instrument, or may only close its position; ask the exchange"
        }
        RejectReason::DropCopyOnly => "this session gets drop copies: it cannot enter orders",
        RejectReason::IdUnchecked => {
            "the exchange could not compare ClOrdID(11) with the oldest ones of the day: send the request again"
        }
        RejectReason::IdReused => "the id was used for another request",
        RejectReason::AccountStatus => "the account is frozen, closed, or may only receive",
        RejectReason::AccountMoved => "the account is in another cluster now",
        RejectReason::UnknownHold => "there is no open hold with this id",
        RejectReason::AccountInUse => "the account still has money, holds or open orders",
        RejectReason::Unbalanced => "the legs do not add up to zero, or name an account twice",
        RejectReason::Quarantined => "the exchange could not execute this request and has skipped it",
    }
}

/// Recovers the engine's rejection reason from a report's Text (58). Returns `None` for any other text.
#[must_use]
pub fn reject_reason(text: &str) -> Option<RejectReason> {
    let all = (0..=u8::MAX).filter_map(|code| RejectReason::try_read_from_bytes(&[code]).ok());
    // Allow a suffix, because the text for a duplicate id also names the existing order.
    all.into_iter().find(|reason| {
        text.strip_prefix(reject_text(*reason)).is_some_and(|rest| rest.is_empty() || rest.starts_with(": "))
    })
}
