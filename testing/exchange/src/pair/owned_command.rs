//! Commands as owned values.

use crate::support::Log;
use wire::attachment::{Amount, CancelAfter, NamedOrder, ShortSale};
use wire::auction::PriceControls;
use wire::command::*;
use wire::event::RejectReason;
use wire::extension::{
    ChangeIdCheck, Extended, GatewayRefusal, IdCheck, LedgerIdCheck, PossibleResend, Resent,
};
use wire::extra::{MassQuote, SetReference};
use wire::frame::{self, Origin};
use wire::quotes::QuoteEntry;
use wire::{
    AttachmentBuffer, ClOrdId, Command, ExtraCommandKind, Incarnation, MAX_FRAME_LEN, NodeId, RefusalText,
    SessionId,
};
use zerocopy::IntoBytes;

/// Possible resends.
pub type ResentOrder = Extended<NewOrder, PossibleResend>;
pub type ResentCancel = Extended<CancelOrder, PossibleResend>;
pub type ResentReplace = Extended<ReplaceOrder, PossibleResend>;
/// Requests that a gateway has found invalid.
pub type FaultyCancel = Extended<CancelOrder, GatewayRefusal>;
pub type FaultyReplace = Extended<ReplaceOrder, GatewayRefusal>;
/// Requests whose ids the gateway has looked up.
pub type CheckedOrder = Extended<NewOrder, IdCheck>;
pub type CheckedCancel = Extended<CancelOrder, ChangeIdCheck>;
pub type CheckedReplace = Extended<ReplaceOrder, ChangeIdCheck>;
pub type CheckedStatus = Extended<StatusRequest, IdCheck>;
pub type CheckedResentOrder = Extended<NewOrder, Resent<IdCheck>>;
pub type CheckedResentCancel = Extended<CancelOrder, Resent<ChangeIdCheck>>;
pub type CheckedResentReplace = Extended<ReplaceOrder, Resent<ChangeIdCheck>>;
/// Requests to the ledger whose id a gateway has looked up.
pub type CheckedOpenAccount = Extended<OpenAccount, LedgerIdCheck>;
pub type CheckedTransferMoney = Extended<TransferMoney, LedgerIdCheck>;
pub type CheckedResolveHold = Extended<ResolveHold, LedgerIdCheck>;
pub type CheckedTransferLegs = Extended<TransferLegs, LedgerIdCheck>;
pub type CheckedSendMoney = Extended<SendMoney, LedgerIdCheck>;
pub type CheckedResolveSent = Extended<ResolveSent, LedgerIdCheck>;

macro_rules! owned_command {
    ($($name:ident)*; $($extended:ident)*; $($attached:ident($body:ty, $attachment:ty))*) => {
        /// A command as an owned value.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum OwnedCommand { $($name($name),)* $($extended($extended),)* $($attached($body, $attachment),)* SetReference(SetReference), MassQuote(MassQuote, QuoteEntry) }

        $(impl From<$name> for OwnedCommand {
            fn from(body: $name) -> Self {
                Self::$name(body)
            }
        })*

        $(impl From<$extended> for OwnedCommand {
            fn from(body: $extended) -> Self {
                Self::$extended(body)
            }
        })*

        impl From<Command<'_>> for OwnedCommand {
            fn from(command: Command<'_>) -> Self {
                match command { $(Command::$name(body) => Self::$name(*body),)* }
            }
        }

        impl OwnedCommand {
            /// Encodes it as a frame without a sequence number, and returns the length.
            pub fn write(&self, to: &mut [u8; MAX_FRAME_LEN], origin: Origin) -> usize {
                match self {
                    $(Self::$name(body) => frame::write(to, origin, body),)*
                    $(Self::$extended(body) => frame::write(to, origin, body),)*
                    $(Self::$attached(body, attachment) => {
                        let length = frame::write(to, origin, body);
                        let mut bytes = to[..length].to_vec();
                        frame::attach(&mut bytes, AttachmentBuffer::of(attachment).get());
                        to[..bytes.len()].copy_from_slice(&bytes);
                        bytes.len()
                    })*
                    Self::SetReference(body) => frame::write_any(to, origin, ExtraCommandKind::SetReference as u8, body.as_bytes()),
                    Self::MassQuote(body, entry) => {
                        let length = frame::write_any(to, origin, ExtraCommandKind::MassQuote as u8, body.as_bytes());
                        let (mut bytes, mut attached) = (to[..length].to_vec(), AttachmentBuffer::default());
                        attached.add_bytes(wire::AttachmentKind::QuoteEntries, entry.as_bytes());
                        frame::attach(&mut bytes, attached.get());
                        to[..bytes.len()].copy_from_slice(&bytes);
                        bytes.len()
                    }
                }
            }

            /// The sequenced frame.
            pub fn stamp(&self, log: &mut Log, source: NodeId, incarnation: Incarnation) -> Vec<u8> {
                let mut bytes = [0; MAX_FRAME_LEN];
                let length = self.write(&mut bytes, Log::origin(source, incarnation));
                log.stamp_frame(bytes[..length].to_vec())
            }
        }
    };
}
owned_command! {
    EpochStart Tick RulesVersion EpochOpen Snapshot Quarantine GatewayPresence GatewayOpen SessionLogon SessionLogout SessionMark NewOrder CancelOrder ReplaceOrder
    MassCancel StatusRequest MassStatusRequest DefineInstrument SetPhase SetBands SetLead DefineCurrency DefineParticipant DefineAccount AssignSession
    MoveMoney MoveShares SetLimits SetTrading BustTrade CorrectTrade CancelFor MassCancelFor EndDay
    SetVerification SetPermission SetDropCopy BeginNumbers ResetSession NameSession
    OpenAccount TransferMoney ResolveHold TransferLegs SetAccountStatus SendMoney ResolveSent RaiseLimit MoveAccount;
    ResentOrder ResentCancel ResentReplace FaultyCancel FaultyReplace
    CheckedOrder CheckedCancel CheckedReplace CheckedStatus CheckedResentOrder CheckedResentCancel CheckedResentReplace
    CheckedOpenAccount CheckedTransferMoney CheckedResolveHold CheckedTransferLegs CheckedSendMoney CheckedResolveSent;
    ControlledBands(SetBands, PriceControls) OrderByAmount(NewOrder, Amount) ShortOrder(NewOrder, ShortSale)
    NumberedCancel(CancelOrder, NamedOrder) DeadMansSwitch(MassCancel, CancelAfter)
}

impl OwnedCommand {
    /// The same request as a possible resend; other commands are unchanged.
    pub fn resent(self) -> Self {
        let extension = PossibleResend::Yes;
        match self {
            Self::NewOrder(body) => Extended { body, extension }.into(),
            Self::CancelOrder(body) => Extended { body, extension }.into(),
            Self::ReplaceOrder(body) => Extended { body, extension }.into(),
            other => other,
        }
    }

    /// The session and the ids that the request names: its own and that of the order to change. `None` if a gateway looks none up.
    pub fn named_ids(&self) -> Option<(SessionId, ClOrdId, ClOrdId)> {
        let none = ClOrdId::default();
        match self {
            Self::NewOrder(c) => Some((c.session, c.cl_ord_id, none)),
            Self::ResentOrder(c) => Some((c.body.session, c.body.cl_ord_id, none)),
            Self::CancelOrder(c) => Some((c.session, c.cl_ord_id, c.orig_cl_ord_id)),
            Self::ResentCancel(c) => Some((c.body.session, c.body.cl_ord_id, c.body.orig_cl_ord_id)),
            Self::ReplaceOrder(c) => Some((c.session, c.cl_ord_id, c.orig_cl_ord_id)),
            Self::ResentReplace(c) => Some((c.body.session, c.body.cl_ord_id, c.body.orig_cl_ord_id)),
            Self::StatusRequest(c) => Some((c.session, c.cl_ord_id, none)),
            _ => None,
        }
    }

    /// The same request with what a gateway has found about its ids; other commands are unchanged.
    pub fn checked(self, ids: ChangeIdCheck) -> Self {
        let extension = ids.own;
        match self {
            Self::NewOrder(body) => Extended { body, extension }.into(),
            Self::StatusRequest(body) => Extended { body, extension }.into(),
            Self::CancelOrder(body) => Extended { body, extension: ids }.into(),
            Self::ReplaceOrder(body) => Extended { body, extension: ids }.into(),
            Self::ResentOrder(Extended { body, extension: possible_resend }) => {
                Extended { body, extension: Resent { check: ids.own, possible_resend } }.into()
            }
            Self::ResentCancel(Extended { body, extension: possible_resend }) => {
                Extended { body, extension: Resent { check: ids, possible_resend } }.into()
            }
            Self::ResentReplace(Extended { body, extension: possible_resend }) => {
                Extended { body, extension: Resent { check: ids, possible_resend } }.into()
            }
            other => other,
        }
    }

    /// The same request as a gateway forwards it that has found it invalid; other commands are unchanged.
    pub fn refused(self, reason: RejectReason) -> Self {
        let text = RefusalText::new(b"it is not what it should be").expect("short");
        let extension = GatewayRefusal { reason, reserved: [0; 3], text };
        match self {
            Self::CancelOrder(body) => Extended { body, extension }.into(),
            Self::ReplaceOrder(body) => Extended { body, extension }.into(),
            other => other,
        }
    }
}
