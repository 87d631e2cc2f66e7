//! Pays a contract's positions at its final price. Each position is paid from the pool on its own, so the work can stop
//! after any of them. It runs in slices, as [large mass cancels](crate::orders::pending_cancels) do, but leaves the fast
//! path on: the contract has no orders, and a payment only adds to an available balance.

use crate::auctions::calls::own_action;
use crate::exchange::{CommandContext, Exchange};
use exchange_messages::attachment::EndOfSlice;
use exchange_messages::contracts::{Contract, ContractState};
use exchange_messages::{AccountId, InstrumentId, Price};
use ledger::FIRST_ACCOUNT;
use wire::{AttachmentBuffer, Seq, SessionId};

impl Exchange {
    /// Executes a gateway's `NextSlice`.
    pub(crate) fn settle_next_slice(&mut self, after: Seq, context: &mut CommandContext<'_>) {
        if self.contract_timers.last_slice.0 == after {
            self.settle_slice(context);
        }
    }

    pub(super) fn settle_slice(&mut self, context: &mut CommandContext<'_>) {
        let (mut left, act) = (self.slice_len(), own_action("settlement"));
        while let Some(&id) = self.contract_timers.settling.first() {
            let contract = self.listed_contract(id);
            match self.ledger.accounts.contracts().first_holder(id) {
                None => self.change_contract(
                    id,
                    Contract { state: ContractState::Settled, ..contract },
                    act,
                    context,
                ),
                Some(_) if left == 0 => {
                    self.set_last_slice((context.seq, context.timestamp));
                    self.change_contract(id, contract, act, context);
                    return context.events.add_to_last(&EndOfSlice(1));
                }
                Some(account) => {
                    self.settle_position(id, account, contract.final_price, context);
                    left -= 1;
                }
            }
        }
        self.set_last_slice(Default::default());
    }

    fn settle_position(
        &mut self,
        id: InstrumentId,
        account: AccountId,
        price: Price,
        context: &mut CommandContext<'_>,
    ) {
        let market = self.instruments.existing(id).market;
        let (body, session) = self.ledger.accounts.settle_position(&market, account, price);
        let owner = self.ledger.trading_owner(account).unwrap_or_default();
        // The session may have been given to another participant since it traded.
        let session = if self.sessions.participant(session) == owner { session } else { SessionId(0) };
        let balances = (account >= FIRST_ACCOUNT).then(|| {
            AttachmentBuffer::of(&self.ledger.accounts.balances(account, (market.currency, market.base)))
        });
        self.sessions.report_settlement(
            context.events,
            session,
            owner,
            &body,
            balances.unwrap_or_default().get(),
        );
    }
}
