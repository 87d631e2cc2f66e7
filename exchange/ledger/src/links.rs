//! Links to other clusters (docs/reference/ledger.md, section 9).
//!
//! A transit account represents another cluster. Its *link* records that cluster's history id and the last
//! event there that this cluster's books depend on. A cluster that is restored continues under a new history
//! id. Cross-cluster operations that do not match the link are rejected, so lost history cannot go unnoticed.

use super::responses::{Rejection, Request};
use crate::{Context, Ledger, Parties};
use exchange_messages::batch::{HistoryId, LedgerRights, Link, LinkState, Partner, RefusalDetail};
use exchange_messages::event::RejectReason;
use exchange_messages::{AccountId, AccountName, ExchangeRules, ParticipantId};
use wire::Chain;

impl Ledger {
    /// Gives this cluster a new history id, taken from the log's hash chain, when an epoch starts or a rules
    /// version is activated. The id lets other clusters notice a restore from backup, after which this log
    /// may differ from the one that they saw.
    pub fn begin_history(&mut self, chain: Chain) {
        if self.rules.has_ledger_batches() {
            self.settings.history = HistoryId { chain: chain.0 };
        }
    }

    #[inline]
    pub(super) fn is_transit_account(&self, account: AccountId) -> bool {
        self.rules.protects_transit_accounts() && self.settings.transit.contains_key(&account)
    }

    /// Whether `participant` is barred from opening this name because it denotes a transit account (one that
    /// represents another cluster). Only coordinators, which carry money between clusters, may open those.
    /// While a cluster has no coordinator, anyone may, which is how the first coordinator is set up.
    pub(crate) fn is_reserved_name(&self, name: &AccountName, participant: ParticipantId) -> bool {
        let settings = &self.settings;
        let appointed = settings.rights.iter().filter(|(_, rights)| rights.has(LedgerRights::COORDINATE));
        let mut coordinators =
            appointed.map(|(participant, _)| participant).chain(settings.transit.values()).peekable();
        self.rules.protects_transit_accounts()
            && coordinators.peek().is_some()
            && coordinators.all(|coordinator| *coordinator != participant)
            && name.cluster().is_some()
    }

    /// Finds the transit account `via`, which represents another cluster and must belong to the sender.
    /// Returns it with its link state: which point in that cluster's history our books depend on.
    fn find_link(
        &self,
        via: &AccountName,
        request: &Request<'_>,
    ) -> Result<(AccountId, LinkState), RejectReason> {
        let settings = &self.settings;
        let account = self.find_account(via).ok_or(RejectReason::UnknownAccount)?;
        if settings.transit.get(&account) != Some(&request.sender.participant) {
            return Err(RejectReason::AccountNotPermitted);
        }
        Ok((account, settings.links.get(&account).copied().unwrap_or_default()))
    }

    /// Checks that a cross-cluster operation names the history id that we have on record for the other
    /// cluster. A mismatch can mean that one cluster was restored from a backup. While the two clusters'
    /// books are being repaired, only operations of that repair pass.
    pub(super) fn check_partner(&self, request: &Request<'_>) -> Result<(), Rejection> {
        let partner = request.operation.attachments.value::<Partner>();
        let is_repair = partner.is_some_and(|partner| partner.relies_on.is_in_repair());
        if request.rebook.is_some() && !is_repair {
            return Err(RejectReason::NotPermitted.into());
        }
        let Some(Partner { via, relies_on, .. }) = partner else { return Ok(()) };
        let (_, link) = self.find_link(&via, request)?;
        // An ordinary operation relies on the other cluster's history. A repair operation relies on what the
        // coordinator read from this cluster, so it must name our own history id instead: a restore since
        // that read could have lost the data.
        let history = if is_repair { self.settings.history } else { link.history };
        if relies_on.repair != link.repair || relies_on.history != history || history == HistoryId::default()
        {
            return Err(RefusalDetail::LinkChanged.into());
        }
        self.accounts
            .participant(request.participant)
            .map(|_| ())
            .ok_or(RejectReason::UnknownParticipant.into())
    }

    /// Records that this cluster's books depend on the other cluster's events up to the one that the
    /// operation names. Called once the operation has passed [`Ledger::check_partner`] and consumed its
    /// idempotency key.
    pub(super) fn rely_on(&mut self, &Partner { via, relies_on, .. }: &Partner) {
        let link = self.find_account(&via).and_then(|via| self.settings.links.get_mut(&via));
        if let Some(link) = link.filter(|link| !link.is_in_repair()) {
            link.event = { link.event }.max(relies_on.event);
        }
    }

    pub(super) fn replace_link(
        &mut self,
        &Link { via, expected, next, .. }: &Link,
        request: &Request<'_>,
        context: &mut Context<'_, impl Parties>,
    ) -> Result<(), Rejection> {
        let (account, link) = self.find_link(&via, request)?;
        // The link state is replaced by compare-and-swap. When the new state starts a repair, compare only
        // the repair number: live transfers keep advancing `link.event`, so a full comparison might never
        // succeed.
        let is_expected = if next.is_in_repair() { link.repair == expected.repair } else { link == expected };
        if !is_expected {
            return Err(RefusalDetail::LinkChanged.into());
        }
        self.settings.links.insert(account, next);
        self.respond_to_change(account, request, context);
        Ok(())
    }
}
