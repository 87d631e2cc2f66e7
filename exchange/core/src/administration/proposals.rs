//! Four-eyes approval: commands that wait for a second operator. Since rules version 7.
//!
//! Supervisors verify the signatures, and events carry the proposed instruction to the web nodes. The engine
//! only decides whether an approval or a withdrawal came first.

use crate::exchange::{CommandContext, Exchange};
use exchange_messages::ExchangeRules;
use exchange_messages::event::RejectReason;
use std::collections::BTreeMap;
use wire::command::{Propose, WithdrawProposal};
use wire::operators::Approval;
use wire::{Nanos, OperatorName};

/// The maximum number of open proposals per operator and command kind. Counting per kind means that a backlog
/// of deposits cannot block a halt.
const MAX_OPEN: usize = 1_000;
/// How long to keep a proposal after it expires. Supervisors judge expiry by their own clocks, which may lag
/// the log's timestamps.
const KEPT_AFTER_EXPIRY: Nanos = Nanos(3_600 * Nanos::SECOND.0);

#[derive(Clone, Copy, Debug)]
pub(crate) struct Proposal {
    pub(crate) until: Nanos,
    pub(crate) by: OperatorName,
    pub(crate) kind: u8,
    pub(crate) is_withdrawn: bool,
}

/// The proposals that have not been approved, including withdrawn ones, by instruction id.
pub(crate) type Proposals = BTreeMap<u64, Proposal>;

impl Exchange {
    pub(crate) fn propose(&mut self, command: &Propose, now: Nanos) -> Result<(), RejectReason> {
        let Propose { id, until, proposed: kind, act } = *command;
        self.proposals.retain(|_, known| known.until.saturating_add(KEPT_AFTER_EXPIRY) >= now);
        let counts = |known: &&Proposal| {
            (known.by, known.kind) == (act.by, kind) && !known.is_withdrawn && known.until >= now
        };
        if self.proposals.contains_key(&id) {
            return Err(RejectReason::AlreadyDefined);
        }
        if self.proposals.values().filter(counts).count() >= MAX_OPEN {
            return Err(RejectReason::BookFull);
        }
        self.proposals.insert(id, Proposal { until, by: act.by, kind, is_withdrawn: false });
        Ok(())
    }

    pub(crate) fn withdraw_proposal(&mut self, command: &WithdrawProposal) -> Result<(), RejectReason> {
        let found = self.proposals.get_mut(&{ command.id });
        let open = found.filter(|found| found.kind == command.proposed && !found.is_withdrawn);
        open.ok_or(RejectReason::TooLate)?.is_withdrawn = true;
        Ok(())
    }

    /// If the command carries a second operator's approval (four-eyes rule), removes the proposal that it
    /// approves. Returns false if the proposal was withdrawn first, in which case the command must be
    /// rejected.
    pub(crate) fn take_approval(&mut self, context: &CommandContext<'_>) -> bool {
        let Some(Approval { id, .. }) = self.approval(context) else { return true };
        let is_withdrawn = self.proposals.get(&id).is_some_and(|found| found.is_withdrawn);
        if !is_withdrawn {
            self.proposals.remove(&id);
        }
        !is_withdrawn
    }

    pub(crate) fn approval(&self, context: &CommandContext<'_>) -> Option<Approval> {
        let counts = context.sender.gateway == wire::OPERATORS && self.rules.has_proposals();
        counts.then(|| context.attachments.value()).flatten()
    }
}
