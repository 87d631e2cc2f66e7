//! The outcome of a ledger operation.

use exchange_messages::batch::{HistoryId, RefusalDetail};
use exchange_messages::event::RejectReason;
use exchange_messages::{AccountId, CurrencyCode, Money};
use smallvec::SmallVec;
use wire::{Outbound, Seq};

/// The outcome of a request to the ledger.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LedgerOutcome {
    /// The engine executed or rejected the request.
    Reported(Box<LedgerReport>),
    /// A gateway rejected the request, so it never reached the sequencer.
    GatewayRejected {
        /// The gateway's text.
        reason: String,
        /// Whether a retry may succeed soon.
        retryable: bool,
    },
}

/// The engine's result for one ledger operation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct LedgerReport {
    /// The operation's last event.
    pub(crate) event: Outbound,
    /// The log position from which reads include the operation's effect.
    pub(crate) position: Outbound,
    pub(crate) result: LedgerResult,
    /// A more specific cause for a rejection.
    pub(crate) detail: Option<RefusalDetail>,
    /// The engine's hash of this request.
    pub(crate) fingerprint: Option<u64>,
    /// Identifies this cluster's log in the current epoch, so that the caller can later detect that a restore
    /// has undone this result. Present only if the operation names a partner cluster.
    pub(crate) history: Option<HistoryId>,
    /// For a retry, the command that first used this id, whether it was executed or rejected.
    pub(crate) first: Option<Seq>,
    /// The amount moved or put on hold. For a multi-leg transfer, the sum of the credits.
    pub(crate) amount: Option<Money>,
    /// The currency of the amount and the balances. The report for a retry omits it.
    pub(crate) currency: Option<CurrencyCode>,
    /// The resulting balances of the requester's own accounts.
    pub(crate) balances: SmallVec<ReportedBalance, 2>,
}

/// Whether the engine executed or rejected a ledger operation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum LedgerResult {
    #[default]
    Done,
    /// The operation is a retry of an executed one, and had no further effect.
    Repeated,
    Rejected {
        reason: RejectReason,
        leg: u8,
    },
}

/// A balance after an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReportedBalance {
    pub(crate) account: AccountId,
    pub(crate) available: Money,
    /// The reserved balance. Not reported for a transfer's credit account, where it does not change.
    pub(crate) withheld: Option<Money>,
}
