//! The table of the attachments in the exchange's messages.

use wire::ClusterAttachmentKind;

/// The type tag of an attachment. Readers ignore kinds that they do not know.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum AttachmentKind {
    /// The cash [`Amount`](super::Amount) of an order that is sized by value.
    Amount = 0x01,
    /// Marks a sell order as a [`ShortSale`](super::ShortSale).
    ShortSale = 0x02,
    /// The FIX header fields that route reports back to the sender, as SOH-delimited `tag=value` pairs.
    FixRoute = 0x03,
    /// The fields to echo in FIX 4.2 execution reports, as SOH-delimited `tag=value` pairs.
    Fix42Fields = 0x04,
    /// The fields to echo in FIX 4.4 execution reports, as SOH-delimited `tag=value` pairs.
    Fix44Fields = 0x05,
    /// Marks a new order that failed gateway validation. Holds a
    /// [`RejectReason`](crate::event::RejectReason), followed by the fields for the FIX report.
    Refusal = 0x06,
    /// Marks a placeholder request that a gateway sends only to record in the log that it has rejected some
    /// FIX requests itself. The engine's response to the placeholder is not reported to the client.
    RefusedRequests = 0x07,
    /// [`QuoteId`](crate::quotes::QuoteId).
    QuoteId = 0x08,
    /// The full [strings](crate::strings) of ids and account names that do not fit in 20 bytes.
    Strings = 0x09,
    /// FIX rejections that a gateway sent without involving the engine. They are logged so that they can
    /// still be resent after the client fails over to another gateway.
    GatewayAnswers = 0x0A,
    /// [`FirstHolding`](crate::holdings::FirstHolding).
    FirstHolding = 0x0B,
    /// [`IdempotentCancel`](crate::attachment::IdempotentCancel).
    IdempotentCancel = 0x0C,
    /// [`StopLoss`](crate::stops::StopLoss).
    StopLoss = 0x0D,
    /// [`Trail`](crate::stops::Trail).
    Trail = 0x0E,
    /// [`TrailedStop`](crate::stops::TrailedStop).
    TrailedStop = 0x0F,
    /// [`Continued`](crate::stops::Continued).
    Continued = 0x10,
    /// [`ReduceOnly`](crate::contracts::ReduceOnly).
    ReduceOnly = 0x11,
    /// [`NamedOrder`](crate::attachment::NamedOrder).
    NamedOrder = 0x80,
    /// [`CancelAfter`](crate::attachment::CancelAfter).
    CancelAfter = 0x81,
    /// [`PriceControls`](crate::auction::PriceControls).
    PriceControls = 0x82,
    /// [`Call`](crate::auction::Call).
    Call = 0x83,
    /// [`LastPrice`](crate::attachment::LastPrice).
    LastPrice = 0x84,
    /// [`Operations`](crate::batch::Operations) of a `LedgerBatch`.
    Operations = 0x85,
    /// The [`Leg`](crate::batch::Leg)s of an operation.
    Legs = 0x86,
    /// Opaque client metadata for an account or a transfer, echoed in the operation's first event.
    Metadata = 0x87,
    /// [`ValueDate`](crate::batch::ValueDate).
    ValueDate = 0x88,
    /// [`Reverses`](crate::batch::Reverses).
    Reverses = 0x89,
    /// [`Partner`](crate::batch::Partner).
    Partner = 0x8A,
    /// On a cross-cluster credit, describes the originating request in the source cluster. Echoed in the
    /// operation's first event.
    Carried = 0x8B,
    /// [`Rebook`](crate::batch::Rebook).
    Rebook = 0x8C,
    /// [`Step`](crate::batch::Step).
    Step = 0x8D,
    /// [`Label`](crate::batch::Label).
    Label = 0x8E,
    /// [`Origin`](crate::batch::Origin).
    Origin = 0x8F,
    /// The request that led to a cross-cluster transfer, encoded as one batch operation. It accompanies an
    /// [`Origin`](crate::batch::Origin). If the source cluster loses that request, a repair can book it again
    /// from this copy. Omitted if the request cannot be booked again on its own.
    Original = 0x90,
    /// The kind and body of the operation that caused an `AccountStatusChanged` or, since rules version 7, an
    /// `UnknownHold` rejection. See [`Action::of_event`](crate::batch::Action::of_event).
    Change = 0x91,
    /// This cluster's [`HistoryId`](crate::batch::HistoryId), attached to the events of an operation that has
    /// a `Partner` attachment.
    HistoryId = 0x92,
    /// [`NamedAccount`](crate::batch::NamedAccount).
    NamedAccount = 0x93,
    /// [`MovementId`](crate::batch::MovementId).
    MovementId = 0x94,
    /// [`LedgerRights`](crate::batch::LedgerRights).
    LedgerRights = 0x95,
    /// The [`QuoteEntry`](crate::quotes::QuoteEntry)s of a `MassQuote`.
    QuoteEntries = 0x96,
    /// [`QuoteAnswer`](crate::quotes::QuoteAnswer).
    QuoteAnswer = 0x97,
    /// The [`RejectedEntry`](crate::quotes::RejectedEntry)s in the answer to a `MassQuote`.
    RejectedEntries = 0x98,
    /// [`Requoted`](crate::quotes::Requoted).
    Requoted = 0x99,
    /// [`Agent`](crate::keys::Agent).
    Agent = 0x9A,
    /// [`ActsFor`](crate::keys::ActsFor).
    ActsFor = 0x9B,
    /// [`ApiKey`](crate::keys::ApiKey).
    ApiKey = 0x9C,
    /// [`Trusted`](crate::keys::Trusted).
    Trusted = 0x9D,
    /// [`LogonToken`](crate::keys::LogonToken).
    LogonToken = 0x9E,
    /// [`OwnSwitch`](crate::attachment::OwnSwitch).
    OwnSwitch = 0x9F,
    /// [`Renumber`](crate::attachment::Renumber).
    Renumber = 0xA0,
    /// [`KillSwitch`](crate::attachment::KillSwitch).
    KillSwitch = 0xA1,
    /// [`BaseAsset`](crate::market::BaseAsset).
    BaseAsset = 0xA2,
    /// An instrument's [`TickBand`](crate::market::TickBand)s.
    TickTable = 0xA3,
    /// An instrument's [`Fees`](crate::market::Fees) for each tier, starting at tier 0.
    FeeSchedule = 0xA4,
    /// [`Lot`](crate::market::Lot).
    Lot = 0xA5,
    /// [`Delisted`](crate::market::Delisted).
    Delisted = 0xA6,
    /// [`PriceGrid`](crate::market::PriceGrid).
    PriceGrid = 0xA7,
    /// [`FeeTier`](crate::market::FeeTier).
    FeeTier = 0xA8,
    /// [`HouseFees`](crate::market::HouseFees).
    HouseFees = 0xA9,
    /// [`Balances`](crate::market::Balances).
    Balances = 0xAA,
    /// [`SessionLogin`](crate::customers::SessionLogin).
    SessionLogin = 0xAB,
    /// The cluster's [`ClusterAttachmentKind::Receipt`].
    Receipt = ClusterAttachmentKind::Receipt as u8,
    /// [`Custodian`](crate::batch::Custodian).
    Custodian = 0xAD,
    /// [`CompactEvents`](crate::batch::CompactEvents).
    CompactEvents = 0xAE,
    /// The [transfers](crate::event::compact::CompactTransfers) of a compact event.
    Transfers = 0xAF,
    /// The kind and body of an executed command that has no event kind of its own.
    Executed = 0xB0,
    /// The cluster's [`ClusterAttachmentKind::Instruction`].
    Instruction = ClusterAttachmentKind::Instruction as u8,
    /// The cluster's [`ClusterAttachmentKind::Approval`].
    Approval = ClusterAttachmentKind::Approval as u8,
    /// [`FirstFree`](crate::operators::FirstFree).
    FirstFree = 0xB3,
    /// [`MinimumValue`](crate::market::MinimumValue).
    MinimumValue = 0xB4,
    /// [`UnlessDebt`](crate::operators::UnlessDebt).
    UnlessDebt = 0xB5,
    /// The [`Debt`](crate::operators::Debt)s of a bust or correction.
    Debts = 0xB6,
    /// The [`RecalledId`](crate::batch::RecalledId)s of a `RecallIds`.
    RecalledIds = 0xB7,
    /// [`InOrder`](crate::batch::InOrder).
    InOrder = 0xB8,
    /// The client's reference string for a ledger operation. The operation's body holds only a 16-byte
    /// [hash](crate::batch::reference_of) of it. Echoed in the operation's events.
    Reference = 0xB9,
    /// [`UnfundedBuys`](crate::attachment::UnfundedBuys).
    UnfundedBuys = 0xBA,
    /// [`QuantityProtection`](crate::quotes::QuantityProtection).
    QuantityProtection = 0xBB,
    /// [`PullAtHalt`](crate::quotes::PullAtHalt).
    PullAtHalt = 0xBC,
    /// [`PullOnDisconnect`](crate::quotes::PullOnDisconnect).
    PullOnDisconnect = 0xBD,
    /// [`PullCause`](crate::quotes::PullCause).
    PullCause = 0xBE,
    /// [`NextHolding`](crate::holdings::NextHolding).
    NextHolding = 0xBF,
    /// The [`CashHolding`](crate::holdings::CashHolding)s of an account.
    CashHoldings = 0xC0,
    /// The [`ShareHolding`](crate::holdings::ShareHolding)s of an account.
    ShareHoldings = 0xC1,
    /// The cluster's [`ClusterAttachmentKind::Payload`].
    Payload = ClusterAttachmentKind::Payload as u8,
    /// [`KeepHalts`](crate::operators::KeepHalts).
    KeepHalts = 0xC3,
    /// [`FirstAttempt`](crate::attachment::FirstAttempt).
    FirstAttempt = 0xC4,
    /// [`Echo`](crate::operators::Echo).
    Echo = 0xC5,
    /// [`KeepPhases`](crate::attachment::KeepPhases).
    KeepPhases = 0xC6,
    /// [`ConfirmedReport`](crate::attachment::ConfirmedReport).
    ConfirmedReport = 0xC7,
    /// [`EndOfSlice`](crate::attachment::EndOfSlice).
    EndOfSlice = 0xC8,
    /// [`TooOld`](crate::attachment::TooOld).
    TooOld = 0xC9,
    /// The [`MovedStop`](crate::stops::MovedStop)s of a bust or correction.
    MovedStops = 0xCA,
    /// [`Contract`](crate::contracts::Contract).
    Contract = 0xCB,
    /// [`Text::Description`](crate::contracts::Text::Description).
    Description = 0xCC,
    /// [`PositionChange`](crate::contracts::PositionChange).
    PositionChange = 0xCD,
    /// [`PositionShrank`](crate::contracts::PositionShrank).
    PositionShrank = 0xCE,
    /// The [`ContractHolding`](crate::contracts::ContractHolding)s of an account.
    ContractHoldings = 0xCF,
    /// The cluster's [`ClusterAttachmentKind::OpenCluster`].
    OpenCluster = ClusterAttachmentKind::OpenCluster as u8,
    /// [`AllKeys`](crate::operators::AllKeys).
    AllKeys = 0xD1,
    /// [`Unchanged`](crate::operators::Unchanged).
    Unchanged = 0xD2,
    /// [`StopReached`](crate::attachment::StopReached).
    StopReached = 0xD3,
    /// [`NamedInstrument`](crate::operators::NamedInstrument).
    NamedInstrument = 0xD4,
    /// [`NamedCurrency`](crate::operators::NamedCurrency).
    NamedCurrency = 0xD5,
    /// [`ContractNotation`](crate::contracts::ContractNotation).
    ContractNotation = 0xD6,
    /// [`QuestionTerms`](crate::contracts::QuestionTerms).
    QuestionTerms = 0xD7,
    /// [`Announcement`](crate::contracts::Announcement).
    Announcement = 0xD8,
    /// [`WholeEvent`](crate::contracts::WholeEvent).
    WholeEvent = 0xD9,
    /// The [`FinalPrice`](crate::contracts::FinalPrice)s of an event's further outcomes.
    FinalPrices = 0xDA,
    /// [`NoneOfThese`](crate::contracts::NoneOfThese).
    NoneOfThese = 0xDB,
    /// [`Void`](crate::contracts::Void).
    Void = 0xDC,
    /// [`ResultStopped`](crate::contracts::ResultStopped).
    ResultStopped = 0xDD,
    /// [`Text::EventTitle`](crate::contracts::Text::EventTitle).
    EventTitle = 0xDE,
    /// [`Text::Rules`](crate::contracts::Text::Rules).
    QuestionRules = 0xDF,
    /// [`Text::Source`](crate::contracts::Text::Source).
    Source = 0xE0,
    /// [`Text::Category`](crate::contracts::Text::Category).
    Category = 0xE1,
    /// [`Text::Clarification`](crate::contracts::Text::Clarification).
    Clarification = 0xE2,
    /// The bytes that an `AddToDraft` adds.
    DraftPart = 0xE3,
    /// [`RefusedSymbol`](crate::drafts::RefusedSymbol).
    RefusedSymbol = 0xE4,
    /// [`CountsAt`](crate::batch::CountsAt).
    CountsAt = 0xE5,
    /// [`ClosedBefore`](crate::batch::ClosedBefore).
    ClosedBefore = 0xE6,
}

impl From<AttachmentKind> for u8 {
    #[inline]
    fn from(kind: AttachmentKind) -> Self {
        kind as Self
    }
}
