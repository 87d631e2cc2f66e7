//! Pays a contract's positions at its final price. Each position is paid from the pool on its own, so the work can stop
//! after any of them. It runs in slices, as [large mass cancels](crate::orders::pending_cancels) do, but leaves the fast
//! path on: the contract has no orders, and a payment only adds to an available balance.

use crate::auctions::calls::own_action;
use crate::exchange::{CommandContext, Exchange};
use crate::ledger::FIRST_ACCOUNT;
use crate::orders::mass_cancel::OrderScope;
use wire::attachment::EndOfSlice;
use wire::contracts::{Contract, ContractState, PositionSettled};
use wire::event::RejectReason;
use wire::extra::SettleContract;
use wire::{AccountId, AttachmentBuffer, InstrumentId, Price, Seq, SessionId};

impl Exchange {
    pub(crate) fn settle_contract(
        &mut self,
        &SettleContract { instrument: id, price, act }: &SettleContract,
        context: &mut CommandContext<'_>,
    ) -> Result<(), RejectReason> {
        let contract = self.accounts.contracts.get(id).ok_or(RejectReason::UnknownInstrument)?;
        match contract.state {
            ContractState::Trading => return Err(RejectReason::MarketNotClosed),
            _ if !(Price(0)..=contract.cap).contains(&price) => return Err(RejectReason::OutOfRange),
            ContractState::Ended => {}
            _ if price == { contract.final_price } => return Ok(()),
            _ => return Err(RejectReason::AlreadyDefined),
        }
        self.report_pending_in(OrderScope::Instrument(id), context);
        let is_first = self.contract_timers.settling.is_empty();
        self.change_contract(
            id,
            Contract { final_price: price, state: ContractState::Settling, ..contract },
            act,
            context,
        );
        if is_first {
            self.settle_slice(context);
        }
        Ok(())
    }

    /// Executes a gateway's `NextSlice`.
    pub(crate) fn settle_next_slice(&mut self, after: Seq, context: &mut CommandContext<'_>) {
        if self.contract_timers.last_slice.0 == after {
            self.settle_slice(context);
        }
    }

    pub(super) fn settle_slice(&mut self, context: &mut CommandContext<'_>) {
        let (mut left, act) = (self.slice_len(), own_action("settlement"));
        while let Some(&id) = self.contract_timers.settling.first() {
            let contract = self.accounts.contracts.existing(id).contract;
            let next = self
                .accounts
                .contracts
                .positions
                .range((id, AccountId(0))..=(id, AccountId(u32::MAX)))
                .next();
            match next.map(|((_, account), _)| *account) {
                None => self.change_contract(
                    id,
                    Contract { state: ContractState::Settled, ..contract },
                    act,
                    context,
                ),
                Some(_) if left == 0 => {
                    self.contract_timers.set_last_slice((context.seq, context.timestamp));
                    self.change_contract(id, contract, act, context);
                    return context.events.add_to_last(&EndOfSlice(1));
                }
                Some(account) => {
                    self.settle_position(id, account, contract.final_price, context);
                    left -= 1;
                }
            }
        }
        self.contract_timers.set_last_slice(Default::default());
    }

    fn settle_position(
        &mut self,
        id: InstrumentId,
        account: AccountId,
        price: Price,
        context: &mut CommandContext<'_>,
    ) {
        let market = self.instruments.existing(id).market;
        let accounts = &mut self.accounts;
        let (position, session) =
            accounts.contracts.positions.remove(&(id, account)).expect("the caller has found it");
        let (paid, realized) =
            (position.equity(price, market.scale), position.unrealized(price, market.scale));
        let pool = &mut accounts.contracts.existing(id).pool;
        pool.0 -= paid.0;
        let body = PositionSettled {
            account,
            instrument: id,
            size: position.size,
            price,
            paid,
            realized,
            pool: *pool,
        };
        accounts.cash_mut(account, market.currency).available.0 += paid.0;
        let holding = accounts.find_holding(account, id).expect("a position keeps its holding");
        accounts.rows[holding.number() as usize].holding.position = 0;
        accounts.maybe_unused.push(holding);

        let owner = self.trading_owner(account).unwrap_or_default();
        // The session may have been given to another participant since it traded.
        let session = if self.sessions.participant(session) == owner { session } else { SessionId(0) };
        let balances =
            (account >= FIRST_ACCOUNT).then(|| AttachmentBuffer::of(&self.balances(account, &market)));
        self.sessions.report_settlement(
            context.events,
            session,
            owner,
            &body,
            balances.unwrap_or_default().get(),
        );
    }
}
