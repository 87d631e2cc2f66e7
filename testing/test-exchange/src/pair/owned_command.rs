//! Commands as owned values.

use super::Encoded;
use crate::support::Log;
use exchange_messages::command::*;
use exchange_messages::event::RejectReason;
use exchange_messages::extension::{
    ChangeIdCheck, Extended, GatewayRefusal, IdCheck, LedgerIdCheck, PossibleResend, Resent,
};
use exchange_messages::keys::Agent;
use exchange_messages::{ClOrdId, Command, RefusalText};
use wire::attachment::Attachment;
use wire::command::*;
use wire::{
    AttachmentBuffer, Attachments, CommandBody, Incarnation, MAX_FRAME_LEN, NodeId, SessionId, frame,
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
    ($($name:ident)*; $($extended:ident)*) => {
        /// A command as an owned value.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[allow(clippy::large_enum_variant, reason = "tests copy commands, so none is boxed")]
        pub enum OwnedCommand { $($name($name),)* $($extended($extended),)* Encoded(Encoded) }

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
                match command {
                    $(Command::$name(body) => Self::$name(*body),)*
                    other => Self::Encoded(Encoded::new(other.kind() as u8, other.body_bytes(), Attachments::NONE)),
                }
            }
        }

        impl OwnedCommand {
            pub fn encoded(&self) -> Encoded {
                match self {
                    $(Self::$name(body) => Encoded::new(<$name>::KIND, body.as_bytes(), Attachments::NONE),)*
                    $(Self::$extended(body) => Encoded::new(<$extended>::KIND, body.as_bytes(), Attachments::NONE),)*
                    Self::Encoded(encoded) => *encoded,
                }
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
    CheckedOpenAccount CheckedTransferMoney CheckedResolveHold CheckedTransferLegs CheckedSendMoney CheckedResolveSent
}

impl OwnedCommand {
    /// A command that has no variant of its own.
    pub fn extra<B: CommandBody>(body: &B) -> Self {
        Self::Encoded(Encoded::new(B::KIND, body.as_bytes(), Attachments::NONE))
    }

    /// The same command with one more attachment.
    pub fn with<A: Attachment>(self, value: &A) -> Self {
        self.with_bytes(A::KIND, value.as_bytes())
    }

    pub fn with_bytes(self, kind: impl Into<u8>, value: &[u8]) -> Self {
        let (before, mut attached) = (self.encoded(), AttachmentBuffer::default());
        attached.set(before.attached());
        attached.add_bytes(kind, value);
        Self::Encoded(Encoded::new(before.kind(), before.body(), attached.get()))
    }

    /// The sequenced frame.
    pub fn stamp(&self, log: &mut Log, source: NodeId, incarnation: Incarnation) -> Vec<u8> {
        log.stamp_frame(self.unsequenced(source, incarnation))
    }

    /// The sequenced frame of a request that arrived at its gateway `age` ago.
    pub fn stamp_aged(
        &self,
        log: &mut Log,
        source: NodeId,
        incarnation: Incarnation,
        age: wire::Nanos,
    ) -> Vec<u8> {
        let mut bytes = self.unsequenced(source, incarnation);
        wire::arrival::write(&mut bytes, |_| log.now.since(age));
        log.stamp_frame(bytes)
    }

    fn unsequenced(&self, source: NodeId, incarnation: Incarnation) -> Vec<u8> {
        let (encoded, mut bytes) = (self.encoded(), [0; MAX_FRAME_LEN]);
        let length =
            frame::write_body(&mut bytes, Log::origin(source, incarnation), encoded.kind(), encoded.body());
        let mut bytes = bytes[..length].to_vec();
        frame::attach(&mut bytes, encoded.attached());
        bytes
    }

    /// The session or key whose request this is, if an agent could send it.
    pub fn owner(&self) -> Option<SessionId> {
        let encoded = self.encoded();
        match encoded.command() {
            Command::NewOrder(c) => Some(c.session),
            Command::CancelOrder(c) => Some(c.session),
            Command::ReplaceOrder(c) => Some(c.session),
            Command::MassCancel(c) => Some(c.session),
            Command::StatusRequest(c) => Some(c.session),
            Command::MassStatusRequest(c) => Some(c.session),
            Command::OpenAccount(c) => Some(c.session),
            Command::TransferMoney(c) => Some(c.session),
            Command::ResolveHold(c) => Some(c.session),
            Command::TransferLegs(c) => Some(c.session),
            Command::SendMoney(c) => Some(c.session),
            Command::ResolveSent(c) => Some(c.session),
            _ => None,
        }
    }

    /// The session over which this request comes.
    pub fn sender(&self) -> Option<SessionId> {
        let encoded = self.encoded();
        match encoded.command() {
            Command::MassQuote(c) => Some(c.session),
            Command::LedgerBatch(c) => Some(c.session),
            _ => encoded.attached().value().map(|Agent(agent)| agent).or(self.owner()),
        }
    }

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
