//! Rules that the model can break on purpose: the comparison must notice each.

/// A rule that the model can break.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The newer of two orders at one price is filled first.
    NewestFirst,
    /// A trade has the incoming order's price.
    TradeAtTakerPrice,
    /// A replaced order always keeps its priority.
    ReplaceKeepsPriority,
    /// Pro rata shares are not rounded down to a lot.
    ProRataIgnoresLot,
    /// The lead market maker has no privilege.
    LeadShareIgnored,
    /// An auction takes the lowest possible price.
    AuctionAtLowestPrice,
    /// After an auction, an iceberg shows only the rest of its displayed quantity.
    AuctionIcebergNotReplenished,
    /// A fee is rounded up.
    FeeRoundedUp,
    /// A cancelled buy does not release its money.
    WithheldNotReleased,
    /// Trades do not count as day volume.
    DayVolumeNotCounted,
    /// A stop is not triggered by a trade at exactly its price.
    StopTriggersBeyondPrice,
    /// Stops are triggered in the order of their numbers.
    StopsByNumber,
    /// A replenished iceberg keeps its priority.
    IcebergKeepsPriority,
    /// Self-trade prevention by decrement does nothing.
    DecrementIgnored,
    /// An order expires one nanosecond late.
    ExpiryOffByOne,
    /// Fill or kill ignores hidden quantity.
    FillOrKillIgnoresHidden,
    /// The minimum quantity counts again after a replace.
    MinimumAfterReplace,
    /// The protection price of a market order ignores the collar.
    ProtectionWithoutCollar,
    /// ClOrdIDs stay used after the end of the day.
    ClOrdIdsNeverFreed,
    /// A bust does not return the fees.
    BustKeepsFee,
    /// A mass cancel begins with the newest order.
    MassCancelBackwards,
    /// Orders for the closing auction stay in the book when it is halted.
    HaltedCloseOrdersStay,
    /// The kill switch does not stop new orders and replaces.
    KillSwitchIgnored,
    /// The position limit ignores open orders.
    PositionLimitIgnoresOpenOrders,
    /// A status request by an earlier ClOrdID finds no order.
    StatusByEarlierIdFails,
    /// An account that may only close its position can open one on the other side.
    CloseOnlyOpensOtherSide,
    /// A participant that is not verified can replace its orders.
    VerificationIgnored,
    /// Cancel on disconnect comes one nanosecond late.
    DisconnectCancelsLate,
    /// A session with several subscriptions for one report receives several copies.
    DuplicateDropCopies,
    /// A bust does not change the filled quantity of the orders.
    BustKeepsOrderFilled,
    /// A request by an earlier ClOrdID finds no order.
    RequestByEarlierIdFails,
    /// A resent request is treated as a duplicate.
    ResendTreatedAsNew,
    /// A client can reset its numbers more than once a day.
    NumbersResetTooOften,
    /// A forgotten ClOrdID can be used again, although the gateway's index has it.
    ForgottenIdsAreNew,
    /// A participant can use all the room for open orders.
    OneTakesAllRoom,
    /// A request to the ledger that is sent again is executed again.
    RepeatedRequestExecuted,
    /// A hold that is posted in part moves all of its money.
    PartialPostMovesAll,
    /// A hold expires a tenth of a second late.
    HoldExpiresLate,
    /// An account can close with money, shares, orders or holds.
    AccountInUseCloses,
    /// Any participant can post or void money for another cluster.
    AnyoneEndsSentMoney,
    /// What a moved account has and receives stays there.
    MovedAccountKeepsMoney,
    /// The protection price of a market order is a candidate for the auction price.
    ProtectionIsALimit,
    /// Each triggered stop has a corridor around the price that the one before has left.
    CorridorFollowsTheStops,
    /// The calendar's next step ends a halt.
    CalendarLiftsHalts,
    /// A busted price stays the last and the reference price.
    BustedPriceStays,
    /// A price need not fit the tick of its band.
    TickTableIgnored,
    /// Every participant pays the fees of tier 0.
    FeeTierIgnored,
    /// A maker's rebate can exceed the taker's fee.
    RebateAboveTakerFee,
    /// A sell does not withhold its base asset.
    BaseAssetNotWithheld,
    /// A revoked key can still be used.
    RevokedKeyActs,
    /// What a chain has moved before its failure stays moved.
    FailedChainKeepsMoney,
    /// The upper bound of a balance does not count the holds for it.
    UpperBoundIgnoresHolds,
    /// A contract's fee is charged on the price, even where that is the greater margin.
    FeeOnThePrice,
    /// Closing a part of a position rounds its share of the cost up.
    CostRoundedUp,
    /// A position that shrinks loses its oldest reduce-only orders first.
    OldestReduceOnlyCancelled,
    /// The symbol of a removed contract is not reserved.
    SymbolFreeAtOnce,
}

impl Fault {
    pub const ALL: [Self; 35] = [
        Self::NewestFirst,
        Self::TradeAtTakerPrice,
        Self::ReplaceKeepsPriority,
        Self::ProRataIgnoresLot,
        Self::LeadShareIgnored,
        Self::AuctionAtLowestPrice,
        Self::AuctionIcebergNotReplenished,
        Self::FeeRoundedUp,
        Self::WithheldNotReleased,
        Self::DayVolumeNotCounted,
        Self::StopTriggersBeyondPrice,
        Self::StopsByNumber,
        Self::IcebergKeepsPriority,
        Self::DecrementIgnored,
        Self::ExpiryOffByOne,
        Self::FillOrKillIgnoresHidden,
        Self::MinimumAfterReplace,
        Self::ProtectionWithoutCollar,
        Self::ClOrdIdsNeverFreed,
        Self::BustKeepsFee,
        Self::MassCancelBackwards,
        Self::HaltedCloseOrdersStay,
        Self::KillSwitchIgnored,
        Self::PositionLimitIgnoresOpenOrders,
        Self::StatusByEarlierIdFails,
        Self::CloseOnlyOpensOtherSide,
        Self::VerificationIgnored,
        Self::DisconnectCancelsLate,
        Self::DuplicateDropCopies,
        Self::BustKeepsOrderFilled,
        Self::RequestByEarlierIdFails,
        Self::ResendTreatedAsNew,
        Self::NumbersResetTooOften,
        Self::ForgottenIdsAreNew,
        Self::OneTakesAllRoom,
    ];

    /// Those of an orderly market, which rules 6 have.
    pub const PRICES: [Self; 4] = [
        Self::ProtectionIsALimit,
        Self::CorridorFollowsTheStops,
        Self::CalendarLiftsHalts,
        Self::BustedPriceStays,
    ];

    /// Those of markets that change, assets and keys, which rules 6 have.
    pub const MARKETS: [Self; 5] = [
        Self::TickTableIgnored,
        Self::FeeTierIgnored,
        Self::RebateAboveTakerFee,
        Self::BaseAssetNotWithheld,
        Self::RevokedKeyActs,
    ];

    /// Those of contracts.
    pub const CONTRACTS: [Self; 4] =
        [Self::FeeOnThePrice, Self::CostRoundedUp, Self::OldestReduceOnlyCancelled, Self::SymbolFreeAtOnce];

    /// Those of the ledger.
    pub const LEDGER: [Self; 8] = [
        Self::FailedChainKeepsMoney,
        Self::UpperBoundIgnoresHolds,
        Self::RepeatedRequestExecuted,
        Self::PartialPostMovesAll,
        Self::HoldExpiresLate,
        Self::AccountInUseCloses,
        Self::AnyoneEndsSentMoney,
        Self::MovedAccountKeepsMoney,
    ];

    /// Whether it breaks a rule that rules 3 have added.
    pub fn is_of_rules_3(self) -> bool {
        matches!(self, Self::ForgottenIdsAreNew | Self::OneTakesAllRoom)
    }
}
