//! Events as owned values.

use wire::event::{self, EventMetadata};
use wire::extension::{EndedOrder, ExecutionChange, OrderState};
use wire::{
    AccountName, EventData, EventExtension, MAX_FRAME_LEN, Outbound, RefusalText, ReportSeq, SessionId,
};

macro_rules! owned_event {
    ($($name:ident)*) => {
        /// The body of an event as an owned value.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum OwnedEvent { $($name(event::$name),)* }

        impl From<EventData<'_>> for OwnedEvent {
            fn from(data: EventData<'_>) -> Self {
                match data { $(EventData::$name(body) => Self::$name(*body),)* }
            }
        }

        $(impl From<event::$name> for OwnedEvent {
            fn from(body: event::$name) -> Self {
                Self::$name(body)
            }
        })*

        impl OwnedEvent {
            /// Encodes it as an event without a sender, and returns the length.
            pub fn write(&self, to: &mut [u8; MAX_FRAME_LEN], metadata: EventMetadata) -> usize {
                match self { $(Self::$name(body) => event::write(to, metadata, body),)* }
            }

            pub fn kind(&self) -> wire::EventKind {
                match self { $(Self::$name(_) => wire::EventKind::$name,)* }
            }
        }
    };
}
owned_event! {
    EpochStarted RulesActivated GatewayOpened SessionOpened SessionClosed SessionNumbers Accepted Rejected Filled Cancelled
    Replaced CancelRejected Triggered Restated StatusReported DoneReported StatusRejected MassStatusReported
    TradeBusted TradeCorrected MassCancelled MassCancelRejected MassStatusRejected
    InstrumentDefined AdministrationRefused PhaseChanged BandsChanged LeadChanged CurrencyDefined
    ParticipantDefined AccountDefined SessionAssigned MoneyMoved SharesMoved LimitsChanged TradingChanged
    VerificationChanged PermissionChanged DropCopyChanged MassCancelledFor DayEnded AuctionUncrossed
    SessionReset SessionNamed TradingDayBegan
    AccountOpened MoneyTransferred HoldResolved LegPosted TransferRejected TransferRepeated AccountStatusChanged
    MoneySent SentResolved LimitRaised AccountMoved
}

/// The extension of an event as an owned value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OwnedExtension {
    PossibleResend,
    Order(OrderState),
    Text(RefusalText),
    Execution(ExecutionChange),
    Ended(EndedOrder),
    MovedTo(AccountName),
}

impl From<EventExtension<'_>> for OwnedExtension {
    fn from(extension: EventExtension<'_>) -> Self {
        match extension {
            EventExtension::PossibleResend => Self::PossibleResend,
            EventExtension::Order(order) => Self::Order(*order),
            EventExtension::Text(text) => Self::Text(*text),
            EventExtension::Execution(change) => Self::Execution(*change),
            EventExtension::Ended(ended) => Self::Ended(*ended),
            EventExtension::MovedTo(cluster) => Self::MovedTo(*cluster),
        }
    }
}

/// One event of the engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SentEvent {
    pub outbound: Outbound,
    pub session: SessionId,
    pub report: ReportSeq,
    pub body: OwnedEvent,
    /// For a drop copy: the original event, and its session.
    pub copy: Option<(Outbound, SessionId)>,
    /// The session that has sent the request for its owner, and gets this answer.
    pub agent: Option<SessionId>,
    pub more: Option<OwnedExtension>,
}
