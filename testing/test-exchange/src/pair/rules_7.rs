//! Commands and attachments of rules 7: proposals, customers' terms and limits, minimum values, and debts.

use super::generator::act;
use super::{Draw, Generator, OwnedCommand};
use exchange_messages::command::{SetCustomerLimits, SetCustomerTerms, SetMarket};
use exchange_messages::customers::{CustomerTerms, FIRST_CREATED};
use exchange_messages::market::MinimumValue;
use exchange_messages::operators::{FirstFree, KeepHalts, UnlessDebt};
use exchange_messages::terms::{RiskLimits, SelfTrade};
use exchange_messages::{InstrumentId, Money, ParticipantId, Qty};
use wire::Nanos;
use wire::command::{Propose, WithdrawProposal};
use wire::operators::Approval;

/// So few that proposals, approvals and withdrawals meet.
const PROPOSALS: u64 = 12;

impl Generator {
    pub(super) fn of_rules_7(&mut self, d: &mut Draw) -> OwnedCommand {
        let (id, proposed, act) = (d.below(PROPOSALS), d.weighed(&[(8, 0x46), (1, 0x4C)]), act());
        match d.below(8) {
            0 | 1 => OwnedCommand::extra(&Propose { id, until: Nanos(self.now + 1_000), proposed, act }),
            2 => OwnedCommand::extra(&WithdrawProposal { id, proposed, act }),
            3..6 => {
                let mut share = || d.weighed(&[(4, 0), (1, 1), (1, 2), (1, 4)]);
                let (accounts, holdings, open_orders, holds, keys) =
                    (share(), share(), share(), share(), share());
                let terms = CustomerTerms {
                    accounts,
                    holdings,
                    open_orders,
                    holds,
                    keys,
                    self_trade: d.of(SelfTrade::ALL),
                };
                let participant = ParticipantId(d.of(&[0, 0, 1, FIRST_CREATED, FIRST_CREATED + 1]));
                OwnedCommand::extra(&SetCustomerTerms { participant, terms, act })
            }
            6 => {
                let (order_qty, open_orders) = (Qty(d.of(&[0, 100])), d.of(&[0, 0, 3]));
                let limits = RiskLimits {
                    order_qty,
                    open_orders,
                    order_value: Money(d.of(&[0, 0, 0, -1])),
                    ..RiskLimits::default()
                };
                let instrument = if d.one_in(3) { InstrumentId::ALL } else { self.any_instrument(d) };
                OwnedCommand::extra(&SetCustomerLimits { instrument, limits, act })
            }
            _ => {
                let value = Money(d.weighed(&[(4, 0), (2, 20_000), (1, 2_000_000), (1, -5)]));
                OwnedCommand::extra(&SetMarket { instrument: self.any_instrument(d), act })
                    .with(&MinimumValue(value))
            }
        }
    }
}

/// What an operator's command may have attached. Most kinds ignore most of it.
pub(super) fn with_conditions(command: OwnedCommand, d: &mut Draw) -> OwnedCommand {
    match d.below(8) {
        0 => command.with(&Approval { id: d.below(PROPOSALS), by: act().by }),
        1 | 2 => command.with(&UnlessDebt(1)),
        3 => command.with(&FirstFree(1)),
        4 => command.with(&KeepHalts(1)),
        _ => command,
    }
}
