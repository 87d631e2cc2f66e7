//! Events as owned values.

use exchange_messages::attachment::EndOfSlice;
use exchange_messages::contracts::{Contract, PositionChange, PositionShrank};
use exchange_messages::extension::{EndedOrder, ExecutionChange, OrderState};
use exchange_messages::{AccountName, EventData, EventExtension, ExchangeEvent, RefusalText};
use wire::event::{self, EventMetadata};
use wire::{Event, FrameError, MAX_FRAME_LEN, Outbound, ReportSeq, SessionId};

macro_rules! owned_event {
    ($($name:ident)*) => {
        /// The body of an event as an owned value.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum OwnedEvent { $($name(exchange_messages::event::$name),)* }

        impl From<EventData<'_>> for OwnedEvent {
            fn from(data: EventData<'_>) -> Self {
                match data { $(EventData::$name(body) => Self::$name(*body),)*
 decoded => panic!("{decoded:?} is not in its stored form"), }
            }
        }

        $(impl From<exchange_messages::event::$name> for OwnedEvent {
            fn from(body: exchange_messages::event::$name) -> Self {
                Self::$name(body)
            }
        })*

        impl OwnedEvent {
            pub fn of(event: &Event<'_>) -> Result<Self, FrameError> {
                event.stored().map(Self::from)
            }

            /// Encodes it as an event without a sender, and returns the length.
            pub fn write(&self, to: &mut [u8; MAX_FRAME_LEN], metadata: EventMetadata) -> usize {
                match self {
                    $(Self::$name(body) => event::write(to, metadata, body),)*
                }
            }

            /// The name of its kind.
            pub fn name(&self) -> &'static str {
                match self {
                    $(Self::$name(_) => stringify!($name),)*
                }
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
    ContractChanged PositionSettled
}

/// The extension of an event as an owned value. An event about a contract has an attachment in its place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OwnedExtension {
    PossibleResend,
    Order(OrderState),
    Text(RefusalText),
    Execution(ExecutionChange),
    Ended(EndedOrder),
    MovedTo(AccountName),
    Contract(Contract),
    Position(PositionChange),
    PositionShrank,
    /// Only for the slices of a settlement.
    EndOfSlice,
    Announced(exchange_messages::contracts::Announcement),
}

impl OwnedExtension {
    pub fn of(event: &Event<'_>) -> Option<Self> {
        let attached = event.attachments();
        (event.extension().map(Self::from))
            .or_else(|| attached.value().map(Self::Contract))
            .or_else(|| attached.value().map(Self::Position))
            .or_else(|| attached.value().map(|PositionShrank(_)| Self::PositionShrank))
            .or_else(|| {
                attached
                    .value()
                    .filter(|_| {
                        matches!(
                            event.stored(),
                            Ok(EventData::ContractChanged(_) | EventData::PositionSettled(_))
                        )
                    })
                    .map(|EndOfSlice(_)| Self::EndOfSlice)
            })
            .or_else(|| attached.value().map(Self::Announced))
    }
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
