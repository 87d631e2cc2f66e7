//! What is attached to operations, to their events, and to operators' commands about the ledger.

use super::Origin;
use crate::attachment::Attachment;
use crate::event::TransferRejected;
use crate::{AccountName, AttachmentKind, Attachments, ClOrdId, Money, Nanos, Outbound, ParticipantId};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

macro_rules! layouts {
    ($($(#[$doc:meta])* $name:ident { $($(#[$field_doc:meta])* $field:ident: $type:ty,)* })*) => {
        $(
            $(#[$doc])*
            #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
            #[repr(C, packed)]
            pub struct $name { $($(#[$field_doc])* pub $field: $type,)* }
        )*
    };
}

layouts! {
    /// The events of a cluster from one start of a sequencer to the next: the chain of the `EpochStart`, or of the `RulesVersion` that
    /// activated rules 6 if that came later. A cluster that is restored continues with another one.
    HistoryId {
        /// The chain; 0 for none.
        chain: u64,
    }

    /// What a cluster relies on in the log of another one.
    LinkState {
        /// The other cluster's history; 0 while the two are not linked.
        history: HistoryId,
        /// The last event of that history on which something here depends.
        event: Outbound,
        /// Odd while a repair runs: its random number. Even while transfers run: 0, or one more than that of the last repair, so that
        /// requests from before it no longer pass.
        repair: u64,
    }

    /// An operation depends on an event of another cluster. It is refused, and uses no id, unless history and repair are those of the
    /// [`LinkState`]; during a repair the history must be this cluster's own. Comes back in its events.
    Partner {
        /// The transit account of that cluster, which the sender owns.
        via: AccountName,
        /// The position there, and the repair that sends the operation.
        relies_on: LinkState,
        /// 1 if the money follows an account that has moved, else 0.
        is_forwarded: u8,
    }

    /// A repair books a lost request again in the name of its participant, whatever status and funds are. Needs a [`Partner`] with the
    /// running repair. Comes back in its events.
    Rebook {
        /// The participant whose id the operation uses.
        participant: ParticipantId,
        /// What a transfer of at most the available money had moved; else 0.
        amount: Money,
    }

    /// The day or moment for which a transfer counts in the caller's books. Comes back in its events.
    ValueDate {
        /// It changes nothing in the order of the log.
        at: Nanos,
    }

    /// A transfer takes back an earlier one of its participant. Its id is [`ClOrdId::of_reversal`]. Comes back in its events.
    Reverses {
        /// The id of the original.
        original: ClOrdId,
    }

    /// Attached to the events with which an operation, or a command to the ledger, is answered.
    Step {
        /// By which the engine recognises the request; see [`Fingerprints`](super::Fingerprints).
        fingerprint: u64,
        /// The `token` of the batch; 0 for another command, and in a report to another session.
        token: u64,
        /// The operation's place in the batch, from 1.
        number: u8,
        /// [`Step::USES_ID`] and [`Step::OWN_CREDIT`].
        flags: u8,
        /// Distance to the first event of the chain.
        back: u16,
    }

    /// The code and reference of the request, in events whose body has none: legs, and the end of a hold. Left out if both are zero.
    Label {
        /// A number of the caller's own.
        code: u16,
        /// Bytes of the caller's own.
        reference: [u8; 16],
    }

    /// An operator's `MoveMoney`, `SetAccountStatus` or `MoveAccount` names its account so, and not by number.
    NamedAccount {
        /// The name.
        name: AccountName,
    }

    /// An operator's `MoveMoney` is executed once under this id. Comes back in its event.
    MovementId {
        /// The id.
        id: ClOrdId,
    }

    /// In a `MoneyTransferred` or `HoldResolved` whose paying account is not that of the participant that has asked for it.
    Custodian {
        /// The one that has asked, and whose id it uses.
        participant: ParticipantId,
    }

    /// A `LedgerBatch` is answered with [compact events](crate::event::compact) where that is possible.
    CompactEvents {
        /// Always 1.
        is_wanted: u8,
    }

    /// The operations of a `LedgerBatch` that keep their order: unless such an operation begins a request, it is turned away if the one
    /// before it was. Before the first one stands the last of the session's batch whose token is one less. Rules 7.
    InOrder {
        /// A bit for each, the lowest for the first one.
        places: u128,
    }

    /// What an operator allows a participant. Attached to the `VerificationChanged` that `SetLedgerRights` causes.
    LedgerRights {
        /// [`LedgerRights::CREDIT`], [`LedgerRights::COORDINATE`] and [`LedgerRights::CUSTODY`].
        bits: u8,
    }
}

macro_rules! attached {
    ($($name:ident)*) => {
        $(impl Attachment for $name {
            const KIND: AttachmentKind = AttachmentKind::$name;
        })*
    };
}
attached!(HistoryId Partner Rebook ValueDate Reverses Step Label NamedAccount MovementId LedgerRights Origin Custodian CompactEvents InOrder);

impl InOrder {
    /// Whether the operation at this place, from 0, is turned away after the one before it.
    #[must_use]
    pub const fn follows(self, place: u8, operation: &super::Operation<'_>) -> bool {
        self.places >> place & 1 != 0 && !operation.begins_request
    }
}

impl LinkState {
    /// Whether a repair has stopped transfers.
    #[must_use]
    pub const fn is_in_repair(self) -> bool {
        self.repair % 2 == 1
    }
}

impl Step {
    /// The request has used its id for the first time, for good.
    pub const USES_ID: u8 = 1;
    /// The account that receives belongs to the sender, who may see its balance.
    pub const OWN_CREDIT: u8 = 2;

    /// Whether it has this flag.
    #[must_use]
    pub const fn has(self, flag: u8) -> bool {
        self.flags & flag != 0
    }

    /// The position of everything that the chain has done: its first event. `event` is the one with this attachment.
    #[must_use]
    pub const fn position(self, event: Outbound) -> Outbound {
        Outbound(event.0.saturating_sub(self.back as u64))
    }

    /// As the only attachment of an event.
    #[inline]
    #[must_use]
    pub const fn encoded(self) -> EncodedStep {
        EncodedStep(Self::KIND as u8, size_of::<Self>() as u16, self)
    }
}

/// A [`Step`] with its kind and length.
#[derive(Clone, Copy, Debug, IntoBytes, Immutable)]
#[repr(C, packed)]
pub struct EncodedStep(u8, u16, Step);

impl EncodedStep {
    /// The attachments that consist of it.
    #[inline]
    #[must_use]
    pub fn attachments(&self) -> Attachments<'_> {
        Attachments::read(self.as_bytes()).expect("a kind, a length and a value")
    }
}

impl LedgerRights {
    /// It may give its accounts credit limits.
    pub const CREDIT: u8 = 1;
    /// It may open accounts whose names begin with `to-`.
    pub const COORDINATE: u8 = 2;
    /// It may pay from the accounts of other participants, as the payment service does for pay-outs, refunds and disputes.
    pub const CUSTODY: u8 = 4;
    /// All rights with their names.
    pub const NAMED: [(&str, u8); 3] =
        [("credit", Self::CREDIT), ("coordinate", Self::COORDINATE), ("custody", Self::CUSTODY)];

    /// Whether it has this right.
    #[must_use]
    pub const fn has(self, right: u8) -> bool {
        self.bits & right != 0
    }
}

/// Why the ledger has refused a request, where the released reason does not say it. Each names the reason that it comes with.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[non_exhaustive]
#[repr(u8)]
pub enum RefusalDetail {
    /// Another operation of the chain was refused; with that one's reason.
    LinkedFailed = 1,
    /// The batch ends with a linked operation, or the chain has an id twice, or an operation that cannot be linked; `OutOfRange`.
    InvalidChain = 2,
    /// The balance would rise above its upper bound; `OutOfRange`.
    UpperBound = 3,
    /// An operator has not allowed the participant credit limits; `NotPermitted`.
    NoCreditRight = 4,
    /// An operator has set the status, and only an operator changes it; `AccountStatus`.
    SetByOperator = 5,
    /// Only its owner pays into a transit account; `AccountNotPermitted`.
    TransitAccount = 6,
    /// The name is kept for a transit account, another participant or the operators; `AlreadyDefined`.
    ReservedName = 7,
    /// The link to the other cluster is in another state than the operation names; `IdUnchecked`.
    LinkChanged = 8,
    /// The API key is unknown, revoked or expired, lacks the scope, or the session may not act for it; `NotPermitted`.
    KeyNotPermitted = 9,
    /// The key's participant has sent too much, or the operation is [`InOrder`] behind one that was turned away; `BookFull`. The operation may be accepted later.
    OverQuota = 10,
}

impl TransferRejected {
    /// What the reason does not say. Rules 6.
    #[must_use]
    pub fn detail(&self) -> Option<RefusalDetail> {
        RefusalDetail::try_read_from_bytes(&[self.reserved]).ok()
    }
}

impl std::fmt::Display for LedgerRights {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let names: Vec<_> =
            Self::NAMED.into_iter().filter(|(_, right)| self.has(*right)).map(|(name, _)| name).collect();
        match names[..] {
            [] => f.write_str("no ledger rights"),
            [only] => write!(f, "the ledger right {only}"),
            _ => write!(f, "the ledger rights {}", names.join(" and ")),
        }
    }
}
