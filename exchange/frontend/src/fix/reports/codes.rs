//! The FIX codes and texts for the exchange's values. Where versions differ, the codes are those of FIX 4.4;
//! `dialect` has the others.

use cluster::status::Overload;
use exchange_messages::event::{CancelReason, OrderStatus, RejectReason, ResponseTo};
use exchange_messages::terms::{MassScope, OrderType, Side, TimeInForce};

pub(super) use fix::reject_texts::reject_text;

pub(super) const fn side(side: Side) -> char {
    match side {
        Side::Buy => '1',
        Side::Sell => '2',
    }
}

/// Side (54) of a rejected order. The client's value is mapped to one that every client's dictionary has:
/// buy, sell or undisclosed.
pub(super) const fn rejected_side(sent: char) -> char {
    match sent {
        // 3 is buy minus.
        '1' | '3' => '1',
        // 4 is sell plus, 5 sell short, 6 sell short exempt.
        '2' | '4' | '5' | '6' => '2',
        _ => '7',
    }
}

pub(super) const fn order_type(order_type: OrderType) -> char {
    match order_type {
        OrderType::Market => '1',
        OrderType::Limit => '2',
        OrderType::Stop => '3',
        OrderType::StopLimit => '4',
    }
}

pub(super) const fn time_in_force(time_in_force: TimeInForce) -> char {
    match time_in_force {
        TimeInForce::Day => '0',
        TimeInForce::GoodTillCancel => '1',
        TimeInForce::AtTheOpen => '2',
        TimeInForce::ImmediateOrCancel => '3',
        TimeInForce::FillOrKill => '4',
        TimeInForce::GoodTillDate => '6',
        TimeInForce::AtTheClose => '7',
    }
}

pub(super) const fn status(status: OrderStatus) -> char {
    match status {
        OrderStatus::New => '0',
        OrderStatus::PartiallyFilled => '1',
        OrderStatus::Filled => '2',
        OrderStatus::Cancelled => '4',
        OrderStatus::Rejected => '8',
        OrderStatus::Expired => 'C',
    }
}

pub(super) const fn response_to(response_to: ResponseTo) -> char {
    match response_to {
        ResponseTo::Cancel => '1',
        ResponseTo::Replace => '2',
    }
}

/// Whether an order that left the book expired (150=C) or was cancelled (150=4).
pub(super) const fn is_expiry(reason: CancelReason) -> bool {
    match reason {
        CancelReason::Expired | CancelReason::AuctionRemainder => true,
        CancelReason::Requested
        | CancelReason::ImmediateRemainder
        | CancelReason::NoLiquidity
        | CancelReason::FillOrKill
        | CancelReason::MinimumQuantity
        | CancelReason::SelfTrade
        | CancelReason::MassCancel
        | CancelReason::Operator
        | CancelReason::ParticipantStopped
        | CancelReason::ClientGone => false,
    }
}

/// OrdRejReason (103), FIX 4.4.
pub(super) const fn ord_rej_reason(reason: RejectReason) -> u64 {
    match reason {
        RejectReason::BookFull
        | RejectReason::NotLoggedOn
        | RejectReason::ParticipantStopped
        | RejectReason::NotVerified
        | RejectReason::NotPermitted
        | RejectReason::DropCopyOnly
        | RejectReason::IdUnchecked
        | RejectReason::AccountStatus
        | RejectReason::AccountMoved => 0,
        RejectReason::UnknownInstrument => 1,
        RejectReason::NotInThisPhase => 2,
        RejectReason::TooLate => 4,
        RejectReason::QuantityTooLarge
        | RejectReason::PriceTooLarge
        | RejectReason::OrderQtyLimit
        | RejectReason::OrderValueLimit
        | RejectReason::PositionLimit
        | RejectReason::DayVolumeLimit
        | RejectReason::OpenOrdersLimit
        | RejectReason::InsufficientFunds
        | RejectReason::InsufficientShares => 3,
        RejectReason::UnknownOrder => 5,
        RejectReason::DuplicateClOrdId => 6,
        RejectReason::UnsupportedOrder => 11,
        RejectReason::ZeroQuantity
        | RejectReason::OffLot
        | RejectReason::DisplayRefused
        | RejectReason::MinimumRefused => 13,
        RejectReason::UnknownAccount | RejectReason::AccountNotPermitted => 15,
        RejectReason::PriceNotPositive
        | RejectReason::OffTick
        | RejectReason::OrderMismatch
        | RejectReason::QuantityBelowFilled
        | RejectReason::InstrumentRefused
        | RejectReason::OutsideBands
        | RejectReason::OutsideCollar
        | RejectReason::WouldTake
        | RejectReason::StopPriceRefused
        | RejectReason::ExpiryRefused
        | RejectReason::UnknownTrade
        | RejectReason::UnknownParticipant
        | RejectReason::UnknownCurrency
        | RejectReason::AlreadyDefined
        | RejectReason::OutOfRange
        | RejectReason::PhaseNotReachable
        | RejectReason::MarketNotClosed
        | RejectReason::IdReused
        | RejectReason::UnknownHold
        | RejectReason::AccountInUse
        | RejectReason::Unbalanced
        | RejectReason::Quarantined => 99,
    }
}

/// CxlRejReason (102), FIX 4.4.
pub(super) const fn cxl_rej_reason(reason: RejectReason) -> u64 {
    match reason {
        RejectReason::TooLate => 0,
        RejectReason::UnknownOrder => 1,
        RejectReason::BookFull
        | RejectReason::NotLoggedOn
        | RejectReason::NotInThisPhase
        | RejectReason::ParticipantStopped
        | RejectReason::NotVerified
        | RejectReason::NotPermitted
        | RejectReason::DropCopyOnly
        | RejectReason::IdUnchecked
        | RejectReason::AccountStatus
        | RejectReason::AccountMoved => 2,
        RejectReason::DuplicateClOrdId => 6,
        RejectReason::UnknownInstrument
        | RejectReason::ZeroQuantity
        | RejectReason::OffLot
        | RejectReason::QuantityTooLarge
        | RejectReason::PriceNotPositive
        | RejectReason::OffTick
        | RejectReason::PriceTooLarge
        | RejectReason::OrderMismatch
        | RejectReason::QuantityBelowFilled
        | RejectReason::InstrumentRefused
        | RejectReason::UnsupportedOrder
        | RejectReason::OutsideBands
        | RejectReason::OutsideCollar
        | RejectReason::WouldTake
        | RejectReason::StopPriceRefused
        | RejectReason::DisplayRefused
        | RejectReason::MinimumRefused
        | RejectReason::ExpiryRefused
        | RejectReason::UnknownAccount
        | RejectReason::AccountNotPermitted
        | RejectReason::OrderQtyLimit
        | RejectReason::OrderValueLimit
        | RejectReason::PositionLimit
        | RejectReason::DayVolumeLimit
        | RejectReason::OpenOrdersLimit
        | RejectReason::InsufficientFunds
        | RejectReason::InsufficientShares
        | RejectReason::UnknownTrade
        | RejectReason::UnknownParticipant
        | RejectReason::UnknownCurrency
        | RejectReason::AlreadyDefined
        | RejectReason::OutOfRange
        | RejectReason::PhaseNotReachable
        | RejectReason::MarketNotClosed
        | RejectReason::IdReused
        | RejectReason::UnknownHold
        | RejectReason::AccountInUse
        | RejectReason::Unbalanced
        | RejectReason::Quarantined => 99,
    }
}

/// MassCancelRejectReason (532), FIX 4.4. The standard's value 99 is never used: the field's type is a single
/// character, so FIX engines reject two digits.
pub(super) const fn mass_cancel_reject_reason(reason: RejectReason) -> u64 {
    match reason {
        RejectReason::UnknownInstrument => 1,
        _ => 0,
    }
}

/// MassCancelRequestType (530) and MassCancelResponse (531).
pub(super) const fn mass_scope(scope: MassScope) -> char {
    match scope {
        MassScope::Instrument => '1',
        MassScope::Session | MassScope::Account | MassScope::Participant | MassScope::Everything => '7',
    }
}

/// Text (58) of the rejection of a new order while the exchange is overloaded.
pub(crate) const fn overload_text(overload: Overload) -> &'static str {
    match overload {
        Overload::Leaderless => {
            "the exchange accepts no new orders: no sequencer leads; cancels are kept until one does, try again later"
        }
        Overload::Loggers => {
            "the exchange is too busy for new orders: its log is behind; cancels still work, try again later"
        }
        Overload::Engine => {
            "the exchange is too busy for new orders: its engine is behind; cancels still work, try again later"
        }
        Overload::Successor => {
            "the exchange is too busy for new orders: its second engine is behind; cancels still work, try again later"
        }
        Overload::Gateway => {
            "the exchange is too busy for new orders: this gateway has too many requests in flight; cancels still work, try again later"
        }
    }
}

/// Text (58) of a rejected order with CashOrderQty (152).
pub(super) fn amount_reject_text(reason: RejectReason) -> &'static str {
    match reason {
        RejectReason::ZeroQuantity => {
            "CashOrderQty(152) comes to less than one lot at the limit, or at the prices that the book has now"
        }
        RejectReason::UnsupportedOrder => {
            "the instructions do not go together; CashOrderQty(152) needs a limit, or a market order that trades at once"
        }
        RejectReason::NotInThisPhase => {
            "the instrument's phase does not allow it; a market order with CashOrderQty(152) needs continuous trading"
        }
        _ => reject_text(reason),
    }
}

/// Text (58) of an order that left the book; empty if the client asked for it.
pub(super) const fn cancel_text(reason: CancelReason) -> &'static str {
    match reason {
        CancelReason::Requested => "",
        CancelReason::ImmediateRemainder => "immediate or cancel: nothing more to match",
        CancelReason::NoLiquidity => "market order: no more counterparties",
        CancelReason::FillOrKill => "fill or kill: it could not be filled in whole",
        CancelReason::MinimumQuantity => "MinQty(110) could not be filled on entry",
        CancelReason::SelfTrade => "self-trade prevention: it would have met an order of its own participant",
        CancelReason::Expired => "expired",
        CancelReason::AuctionRemainder => "the auction that it was for left it unfilled",
        CancelReason::MassCancel => "mass cancel",
        CancelReason::Operator => "cancelled by the exchange",
        CancelReason::ClientGone => "cancel on disconnect: the client was gone",
        CancelReason::ParticipantStopped => "trading of this participant was stopped by the exchange",
    }
}
