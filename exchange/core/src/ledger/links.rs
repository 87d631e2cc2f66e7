//! Transit accounts, and what this cluster relies on in the logs of others (docs/internals/ledger.md, section 9).

use super::answers::{Refusal, Request};
use crate::exchange::{CommandContext, Exchange};
use wire::batch::{HistoryId, LedgerRights, Link, LinkState, Partner, RefusalDetail};
use wire::event::RejectReason;
use wire::{AccountId, AccountName, Chain, ParticipantId};

impl Exchange {
    /// A sequencer has started, or rules were activated: what follows may differ from what followed here once before.
    pub(crate) fn begin_history(&mut self, chain: Chain) {
        if self.rules.has_ledger_batches() {
            self.ledger.settings.history = HistoryId { chain: chain.0 };
        }
    }

    pub(super) fn is_transit_account(&self, account: AccountId) -> bool {
        self.rules.protects_transit_accounts() && self.ledger.settings.transit.contains_key(&account)
    }

    /// Whether the name is kept for coordinators. A cluster without any leaves it to the first that asks, which is how they begin.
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

    /// A transit account of the sender, and its link.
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

    /// Whether the operation depends on the history to which this cluster is linked, or belongs to the running repair.
    pub(super) fn check_partner(&self, request: &Request<'_>) -> Result<(), Refusal> {
        let partner = request.operation.attachments.value::<Partner>();
        let is_repair = partner.is_some_and(|partner| partner.relies_on.is_in_repair());
        if request.rebook.is_some() && !is_repair {
            return Err(RejectReason::NotPermitted.into());
        }
        let Some(Partner { via, relies_on, .. }) = partner else { return Ok(()) };
        let (_, link) = self.find_link(&via, request)?;
        // A repair decides by what it has read here, which a restored cluster may not have.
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

    /// An operation that has passed [`Exchange::check_partner`] has used its id.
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
    ) -> Result<(), Refusal> {
        let (account, link) = self.find_link(&via, request)?;
        // While transfers run the event rises, and a repair could never stop them.
        let is_expected = if next.is_in_repair() { link.repair == expected.repair } else { link == expected };
        if !is_expected {
            return Err(RefusalDetail::LinkChanged.into());
        }
        self.ledger.settings.links.insert(account, next);
        self.answer_change(account, request, context);
        Ok(())
    }
}
