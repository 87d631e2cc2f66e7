//! Links to other clusters (docs/internals/ledger.md, section 9).
//!
//! A transit account represents another cluster. Its *link* records that cluster's history id and the last
//! event there that this cluster's books depend on. A cluster that is restored continues under a new history
//! id. Cross-cluster operations that do not match the link are rejected, so lost history cannot go unnoticed.

use super::responses::{Rejection, Request};
use crate::exchange::{CommandContext, Exchange};
use wire::batch::{HistoryId, LedgerRights, Link, LinkState, Partner, RefusalDetail};
use wire::event::RejectReason;
use wire::{AccountId, AccountName, Chain, ParticipantId};

impl Exchange {
    /// Starts a new history id at an epoch start or a rules activation. If the cluster was restored, the log
    /// from here on may differ from the one that other clusters saw.
    pub(crate) fn begin_history(&mut self, chain: Chain) {
        if self.rules.has_ledger_batches() {
            self.ledger.settings.history = HistoryId { chain: chain.0 };
        }
    }

    pub(super) fn is_transit_account(&self, account: AccountId) -> bool {
        self.rules.protects_transit_accounts() && self.ledger.settings.transit.contains_key(&account)
    }

    /// Whether this is a transit account name that only coordinators may open, and `participant` is not one.
    /// While a cluster has no coordinator, anyone may open such a name, which is how the first coordinator is
    /// set up.
    pub(crate) fn is_reserved_name(&self, name: &AccountName, participant: ParticipantId) -> bool {
        let settings = &self.ledger.settings;
        let appointed = settings.rights.iter().filter(|(_, rights)| rights.has(LedgerRights::COORDINATE));
        let mut coordinators =
            appointed.map(|(participant, _)| participant).chain(settings.transit.values()).peekable();
        self.rules.protects_transit_accounts()
            && coordinators.peek().is_some()
            && coordinators.all(|coordinator| *coordinator != participant)
            && name.cluster().is_some()
    }

    /// Finds a transit account that the sender owns, and returns it with its link state.
    fn find_link(
        &self,
        via: &AccountName,
        request: &Request<'_>,
    ) -> Result<(AccountId, LinkState), RejectReason> {
        let settings = &self.ledger.settings;
        let account = self.find_account(via).ok_or(RejectReason::UnknownAccount)?;
        if settings.transit.get(&account) != Some(&request.sender.participant) {
            return Err(RejectReason::AccountNotPermitted);
        }
        Ok((account, settings.links.get(&account).copied().unwrap_or_default()))
    }

    /// Checks that a cross-cluster operation is based on the linked history of the other cluster, or belongs
    /// to the repair in progress.
    pub(super) fn check_partner(&self, request: &Request<'_>) -> Result<(), Rejection> {
        let partner = request.operation.attachments.value::<Partner>();
        let is_repair = partner.is_some_and(|partner| partner.relies_on.is_in_repair());
        if request.rebook.is_some() && !is_repair {
            return Err(RejectReason::NotPermitted.into());
        }
        let Some(Partner { via, relies_on, .. }) = partner else { return Ok(()) };
        let (_, link) = self.find_link(&via, request)?;
        // A repair step is based on what the coordinator read from this cluster, so it must match our own
        // history. A restore could have lost that data.
        let history = if is_repair { self.ledger.settings.history } else { link.history };
        if relies_on.repair != link.repair || relies_on.history != history || history == HistoryId::default()
        {
            return Err(RefusalDetail::LinkChanged.into());
        }
        self.accounts
            .participant(request.participant)
            .map(|_| ())
            .ok_or(RejectReason::UnknownParticipant.into())
    }

    /// Advances the link to the remote event that an operation depends on. Called once the operation has
    /// passed [`Exchange::check_partner`] and consumed its idempotency key.
    pub(super) fn rely_on(&mut self, &Partner { via, relies_on, .. }: &Partner) {
        let link = self.find_account(&via).and_then(|via| self.ledger.settings.links.get_mut(&via));
        if let Some(link) = link.filter(|link| !link.is_in_repair()) {
            link.event = { link.event }.max(relies_on.event);
        }
    }

    pub(super) fn replace_link(
        &mut self,
        &Link { via, expected, next, .. }: &Link,
        request: &Request<'_>,
        context: &mut CommandContext<'_>,
    ) -> Result<(), Rejection> {
        let (account, link) = self.find_link(&via, request)?;
        // To start a repair, compare only the repair number. Live transfers keep advancing `link.event`, so a
        // full compare-and-swap might never succeed.
        let is_expected = if next.is_in_repair() { link.repair == expected.repair } else { link == expected };
        if !is_expected {
            return Err(RefusalDetail::LinkChanged.into());
        }
        self.ledger.settings.links.insert(account, next);
        self.respond_to_change(account, request, context);
        Ok(())
    }
}
