//! Answers a client's query for an account's balances and positions; see [`exchange_messages::holdings`].

use crate::exchange::{CommandContext, Exchange};
use exchange_messages::command::MassStatusRequest;
use exchange_messages::contracts::{ContractHolding, ContractState};
use exchange_messages::event::{MassStatusRejected, RejectReason};
use exchange_messages::holdings::{CashHolding, FirstHolding, MAX_HOLDINGS, NextHolding, ShareHolding};
use exchange_messages::{AccountId, AttachmentKind, ExchangeRules, InstrumentId, Money, Qty};
use wire::AttachmentBuffer;
use zerocopy::IntoBytes;

/// The length of a page for an account with contracts, whose positions take more than three times the space.
const MAX_HOLDINGS_WITH_CONTRACTS: usize = 30;

impl Exchange {
    #[cold]
    pub(crate) fn report_holdings(
        &mut self,
        command: &MassStatusRequest,
        FirstHolding(first): FirstHolding,
        context: &mut CommandContext<'_>,
    ) {
        let MassStatusRequest { session, client_seq, scope, instrument, account, request, .. } = *command;
        let mut attached = AttachmentBuffer::default();
        attached.set(context.attachments.returned());
        let is_logged_on = self.sessions.accept_message(session, context.sender, client_seq);
        let reason = match self.ledger.trading_owner(account) {
            _ if !is_logged_on => RejectReason::NotLoggedOn,
            None => RejectReason::UnknownAccount,
            Some(owner) if owner != self.sessions.participant(session) => RejectReason::AccountNotPermitted,
            Some(_) => {
                if instrument == InstrumentId::ALL && self.rules.pages_positions_by_contract() {
                    self.attach_positions(account, InstrumentId(first), &mut attached);
                } else {
                    self.attach_holdings(account, first as usize, &mut attached);
                }
                RejectReason::UnknownOrder
            }
        };
        let body = MassStatusRejected { request, instrument, scope, reason, reserved: [0; 2] };
        self.sessions.report_with(context.events, session, &body, attached.get());
    }

    fn contract_holding(&self, account: AccountId, instrument: InstrumentId) -> Option<ContractHolding> {
        let position = Some(self.position(account, instrument)).filter(|position| position.size != 0)?;
        let (contract, found) =
            (self.ledger.accounts.contracts().get(instrument)?, self.instruments.get(instrument)?);
        let price = if contract.state >= ContractState::Settling { contract.final_price } else { found.last };
        Some(ContractHolding {
            instrument,
            position,
            price,
            unrealized: position.unrealized(price, found.market.scale),
        })
    }

    fn share_holding(&self, account: AccountId, instrument: InstrumentId) -> Option<ShareHolding> {
        let held = self.ledger.accounts.holding(self.ledger.accounts.find_holding(account, instrument)?);
        let (position, open_buys, open_sells) = (held.position, held.open_buys, held.open_sells);
        let holding = ShareHolding { instrument, position, open_buys, open_sells };
        ((position, open_buys, open_sells) != (0, Qty(0), Qty(0))).then_some(holding)
    }

    /// Attaches one page of the account's positions in contracts, from the contract `first` on.
    fn attach_positions(&self, account: AccountId, first: InstrumentId, to: &mut AttachmentBuffer) {
        let contracts = self.instruments.numbers().filter(|id| id.is_contract() && *id >= first);
        let mut positions = contracts.filter_map(|id| self.contract_holding(account, id));
        let page: Vec<_> = positions.by_ref().take(MAX_HOLDINGS_WITH_CONTRACTS).collect();
        to.add_bytes(AttachmentKind::ContractHoldings, page.as_bytes());
        to.add(&NextHolding(positions.next().map_or(0, |next| next.instrument.0)));
    }

    /// Attaches one page of the account's holdings, starting at index `first`. Balances come before
    /// positions, and all-zero entries are omitted.
    fn attach_holdings(&self, account: AccountId, first: usize, to: &mut AttachmentBuffer) {
        let cash = self.ledger.accounts.currencies().filter_map(|(currency, _)| {
            let cash = self.ledger.accounts.cash(account, currency);
            let (available, withheld) = (cash.available, cash.withheld);
            ([available, withheld] != [Money(0); 2]).then_some(CashHolding { currency, available, withheld })
        });
        let shares =
            self.instruments.numbers().filter_map(|instrument| self.share_holding(account, instrument));
        let (cash, shares): (Vec<_>, Vec<_>) = (cash.collect(), shares.collect());
        let has_contracts = shares.last().is_some_and(|last| last.instrument.is_contract());
        let end = first + if has_contracts { MAX_HOLDINGS_WITH_CONTRACTS } else { MAX_HOLDINGS };
        let page = |before: usize, len: usize| {
            first.saturating_sub(before).min(len)..end.saturating_sub(before).min(len)
        };
        to.add_bytes(AttachmentKind::CashHoldings, cash[page(0, cash.len())].as_bytes());
        let listed = &shares[page(cash.len(), shares.len())];
        to.add_bytes(AttachmentKind::ShareHoldings, listed.as_bytes());
        let positions: Vec<_> =
            listed.iter().filter_map(|held| self.contract_holding(account, held.instrument)).collect();
        to.add_bytes(AttachmentKind::ContractHoldings, positions.as_bytes());
        let next = Some(end).filter(|end| *end < cash.len() + shares.len());
        to.add(&NextHolding(next.and_then(|next| next.try_into().ok()).unwrap_or(0)));
    }
}
