//! Attachments for ledger operations, their events, and operators' ledger commands.

use super::Origin;
use crate::event::TransferRejected;
use crate::{AccountName, AttachmentKind, ClOrdId, Money, ParticipantId};
use wire::attachment::Attachment;
use wire::{Nanos, Outbound};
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
    /// Identifies a cluster's log during one epoch, so that another cluster can notice when that log has been
    /// replaced. A cluster that is restored from a backup always continues under a new id.
    ///
    /// The id is the chain hash of the epoch's `EpochStart` frame. If rules version 6 was activated during
    /// the epoch, it is the chain hash of that `RulesVersion` frame instead.
    HistoryId {
        /// The chain hash; 0 for none.
        chain: u64,
    }

    /// The position in another cluster's log that this cluster's ledger depends on. Used to detect that the
    /// other cluster has lost history.
    LinkState {
        /// The id of the other cluster's log; 0 while the two clusters are not linked.
        history: HistoryId,
        /// The other cluster's latest event that this cluster depends on.
        event: Outbound,
        /// A fencing token for cross-cluster repairs. During a repair it is a random odd number. In normal
        /// operation it is even: 0 at first, then the last repair's number plus one, so that requests from
        /// before that repair are rejected.
        repair: u64,
    }

    /// Declares that an operation depends on an event in another cluster. Echoed in the operation's events.
    ///
    /// The `repair` number in `relies_on` must equal the one in the [`LinkState`] that this cluster stores.
    /// So must the `history` id, except during a cross-cluster repair, when it must be this cluster's own
    /// history id. On a mismatch, the operation is rejected without consuming its idempotency key.
    Partner {
        /// The other cluster's transit account, which the sender must own.
        via: AccountName,
        /// The position in the other cluster's log that the operation depends on, and the sender's fencing
        /// token for cross-cluster repairs.
        relies_on: LinkState,
        /// 1 if the money is being forwarded to a moved account, otherwise 0.
        is_forwarded: u8,
    }

    /// Used when this cluster has lost a request whose effect another cluster has already booked. It lets the
    /// repair book the request again on behalf of the original participant, bypassing the checks of account
    /// status and funds. The operation must also have a [`Partner`] attachment with the current repair's
    /// fencing token. Echoed in the operation's events.
    Rebook {
        /// The participant whose idempotency key the operation consumes.
        participant: ParticipantId,
        /// For an `UpToAvailable` transfer, the amount originally moved; otherwise 0.
        amount: Money,
    }

    /// The date or time at which a transfer takes effect in the client's books. Echoed in the transfer's
    /// events.
    ValueDate {
        /// The value date. It does not affect the order of execution.
        at: Nanos,
    }

    /// When the money of an operation with a [`ValueDate`] counts in the books. It is attached to the operation's first
    /// event. Since rules version 11.
    CountsAt {
        /// The value date; the start of the open period if that is later; or [`CountsAt::LOG_TIME`].
        at: Nanos,
    }

    /// Attached to the post of a hold while the [books](crate::books) have a closed period. If the hold's value date
    /// lies in that period, the post counts at its end.
    ClosedBefore {
        /// The start of the open period.
        at: Nanos,
    }

    /// Marks a transfer as the reversal of an earlier one by the same participant. The reversal's id comes
    /// from [`ClOrdId::of_reversal`]. Echoed in its events.
    Reverses {
        /// The id of the original.
        original: ClOrdId,
    }

    /// Correlates a response event with the ledger operation or standalone ledger command that produced it.
    Step {
        /// The request hash that the engine uses to recognise retries; see
        /// [`Fingerprints`](super::Fingerprints).
        fingerprint: u64,
        /// The batch's `token`. It is 0 for a standalone command, and in reports to sessions other than the
        /// sender.
        token: u64,
        /// The operation's 1-based index in the batch.
        number: u8,
        /// A bit set of [`Step::USES_ID`] and [`Step::OWN_CREDIT`].
        flags: u8,
        /// This event's number minus the number of the first event produced by the same chain of atomically
        /// linked operations.
        back: u16,
    }

    /// Carries the request's code and reference on events whose bodies lack them (`LegPosted` and
    /// `HoldResolved`). Omitted if both are zero.
    Label {
        /// A client-defined code, echoed in events.
        code: u16,
        /// An opaque client reference, echoed in events.
        reference: [u8; 16],
    }

    /// Identifies the account of a `MoveMoney`, `SetAccountStatus` or `MoveAccount` by name instead of
    /// numeric id.
    NamedAccount {
        /// The name.
        name: AccountName,
    }

    /// The idempotency key of an operator's `MoveMoney`. Echoed in the resulting event.
    MovementId {
        /// The id.
        id: ClOrdId,
    }

    /// Attached to a `MoneyTransferred` or `HoldResolved` when the requesting participant does not own the
    /// debit account.
    Custodian {
        /// The requesting participant, whose idempotency key the request consumes.
        participant: ParticipantId,
    }

    /// Asks the engine to respond to a `LedgerBatch` with [compact events](crate::event::compact) where
    /// possible.
    CompactEvents {
        /// Always 1.
        is_wanted: u8,
    }

    /// Marks the operations of a `LedgerBatch` that must not overtake their predecessor. Since rules
    /// version 7.
    ///
    /// If the previous operation got a retryable rejection, the marked operation is rejected too, so that the
    /// client can retry both in order. This does not apply to an operation that begins a new client request.
    /// For the first operation of a batch, the previous operation is the last one of the same session's
    /// previous batch, whose `token` is one lower.
    InOrder {
        /// One bit per operation; bit 0 is the first.
        places: u128,
    }

    /// The ledger privileges that an operator has granted a participant. Attached to the
    /// `VerificationChanged` that `SetLedgerRights` produces.
    LedgerRights {
        /// A bit set of [`LedgerRights::CREDIT`], [`LedgerRights::COORDINATE`], [`LedgerRights::CUSTODY`] and
        /// [`LedgerRights::VALUE_DATES`].
        bits: u8,
    }
}

macro_rules! attached {
    ($($name:ident)*) => {
        $(impl Attachment for $name {
            const KIND: u8 = AttachmentKind::$name as u8;
        })*
    };
}
attached!(HistoryId Partner Rebook ValueDate CountsAt ClosedBefore Reverses Step Label NamedAccount MovementId LedgerRights Origin Custodian CompactEvents InOrder);

impl ValueDate {
    /// 2100-01-01, the first date that is rejected as a mistake. The limit is fixed, so that a retry gets the same answer.
    pub const LIMIT: Nanos = Nanos(4_102_444_800 * Nanos::SECOND.0);
}

impl CountsAt {
    /// The value date does not count, because its sender lacks the right.
    pub const LOG_TIME: Nanos = Nanos(u64::MAX);
}

impl InOrder {
    /// Whether the operation at 0-based index `place` must be rejected if its predecessor got a retryable
    /// rejection.
    #[must_use]
    pub const fn follows(self, place: u8, operation: &super::Operation<'_>) -> bool {
        self.places >> place & 1 != 0 && !operation.begins_request
    }
}

impl LinkState {
    /// Whether a cross-cluster repair is running, which suspends transfers over this link.
    #[must_use]
    pub const fn is_in_repair(self) -> bool {
        self.repair % 2 == 1
    }
}

impl Step {
    /// Flag: this request was the first to use its idempotency key, and has permanently consumed it.
    pub const USES_ID: u8 = 1;
    /// Flag: the sender owns the credit account and may therefore see its balance.
    pub const OWN_CREDIT: u8 = 2;

    /// Whether `flag` is set.
    #[must_use]
    pub const fn has(self, flag: u8) -> bool {
        self.flags & flag != 0
    }

    /// Returns the number of the first event produced by this operation's chain of atomically linked
    /// operations. That number identifies the whole chain in the event stream. `event` is the number of the
    /// event that carries this attachment.
    #[must_use]
    pub const fn position(self, event: Outbound) -> Outbound {
        Outbound(event.0.saturating_sub(self.back as u64))
    }
}

impl LedgerRights {
    /// The participant may set credit limits on its accounts.
    pub const CREDIT: u8 = 1;
    /// The participant may open transit accounts, whose names start with `to-`.
    pub const COORDINATE: u8 = 2;
    /// The participant may debit other participants' accounts, as the payment service does for pay-outs,
    /// refunds and disputes.
    pub const CUSTODY: u8 = 4;
    /// The value dates of the participant's transfers count in balances and reports by value date. Since rules
    /// version 10.
    pub const VALUE_DATES: u8 = 8;
    /// All rights.
    pub const ALL: u8 = Self::CREDIT | Self::COORDINATE | Self::CUSTODY | Self::VALUE_DATES;
    /// The rights of rules version 6 with their names.
    pub const NAMED: [(&str, u8); 3] =
        [("credit", Self::CREDIT), ("coordinate", Self::COORDINATE), ("custody", Self::CUSTODY)];

    /// Whether `right` is granted.
    #[must_use]
    pub const fn has(self, right: u8) -> bool {
        self.bits & right != 0
    }
}

/// Refines a ledger rejection for which the released `RejectReason` values are too coarse. Each variant lists
/// the reason that accompanies it.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[non_exhaustive]
#[repr(u8)]
pub enum RefusalDetail {
    /// Another operation in the linked chain failed. Sent with that operation's reason.
    LinkedFailed = 1,
    /// A chain of atomically linked operations is invalid: its last operation is flagged as linked to a next
    /// one, it repeats an id, or it contains an operation that cannot be linked. Sent with `OutOfRange`.
    InvalidChain = 2,
    /// The balance would exceed its upper bound. Sent with `OutOfRange`.
    UpperBound = 3,
    /// The participant lacks the right to set credit limits. Sent with `NotPermitted`.
    NoCreditRight = 4,
    /// An operator set the account's status, so only an operator can change it. Sent with `AccountStatus`.
    SetByOperator = 5,
    /// Only a transit account's owner may pay into it. Sent with `AccountNotPermitted`.
    TransitAccount = 6,
    /// The account name is reserved for a transit account, another participant or the operators. Sent with
    /// `AlreadyDefined`.
    ReservedName = 7,
    /// The link to the other cluster is not in the state that the operation expects. Sent with `IdUnchecked`.
    LinkChanged = 8,
    /// The API key is unknown, revoked or expired, lacks the scope, or may not be used by this session. Sent
    /// with `NotPermitted`.
    KeyNotPermitted = 9,
    /// Either the participant that owns the API key exceeded its quota, or the operation is [`InOrder`] and
    /// its predecessor got a retryable rejection. Sent with `BookFull`. A retry may succeed.
    OverQuota = 10,
    /// The value date lies in a closed period. Sent with `NotPermitted`. The id stays unused.
    BooksClosed = 11,
    /// The value date is in the year 2100 or later. Sent with `OutOfRange`. The id stays unused.
    DateTooLate = 12,
}

impl TransferRejected {
    /// The detail that refines `reason`, if any. Since rules version 6.
    #[must_use]
    pub fn detail(&self) -> Option<RefusalDetail> {
        RefusalDetail::try_read_from_bytes(&[self.reserved]).ok()
    }
}

impl std::fmt::Display for LedgerRights {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let all = Self::NAMED.into_iter().chain([("value-dates", Self::VALUE_DATES)]);
        let names: Vec<_> = all.filter(|(_, right)| self.has(*right)).map(|(name, _)| name).collect();
        match names[..] {
            [] => f.write_str("no ledger rights"),
            [only] => write!(f, "the ledger right {only}"),
            _ => write!(f, "the ledger rights {}", names.join(" and ")),
        }
    }
}
