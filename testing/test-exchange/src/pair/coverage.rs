//! Which commands, events and reasons a run has had, so that a test can require all of them.

use crate::support::{OwnedEvent, OwnedExtension, SentEvent};
use exchange_messages::batch::{ActionKind, Operations};
use exchange_messages::contracts::ContractState;
use exchange_messages::event::{CancelReason, Liquidity, RejectReason};
use exchange_messages::terms::Side;
use exchange_messages::{CommandKind, EventKind, ExchangeFrame};
use std::collections::BTreeMap;
use wire::{Frame, Rules};

/// The count of each kind of event, reason and liquidity role.
#[derive(Clone, Debug, Default)]
pub struct Coverage(BTreeMap<String, u64>);

/// A drop copy.
const COPY: &str = "copied";

/// Rules 2 were active in a part of the run.
const RULES_2: &str = "rules 2";

/// Rules 3 were active in a part of the run.
const RULES_3: &str = "rules 3";

/// Rules 4 were active in a part of the run.
const RULES_4: &str = "rules 4";

/// Rules 5 were active in a part of the run.
const RULES_5: &str = "rules 5";

/// All reasons for a rejection.
pub const REJECTS: [RejectReason; 44] = {
    use RejectReason::*;
    [
        UnknownInstrument,
        DuplicateClOrdId,
        ZeroQuantity,
        OffLot,
        QuantityTooLarge,
        PriceNotPositive,
        OffTick,
        PriceTooLarge,
        UnknownOrder,
        TooLate,
        OrderMismatch,
        QuantityBelowFilled,
        BookFull,
        NotLoggedOn,
        InstrumentRefused,
        UnsupportedOrder,
        NotInThisPhase,
        OutsideBands,
        OutsideCollar,
        WouldTake,
        StopPriceRefused,
        DisplayRefused,
        MinimumRefused,
        ExpiryRefused,
        UnknownAccount,
        AccountNotPermitted,
        ParticipantStopped,
        OrderQtyLimit,
        OrderValueLimit,
        PositionLimit,
        DayVolumeLimit,
        OpenOrdersLimit,
        InsufficientFunds,
        InsufficientShares,
        UnknownTrade,
        UnknownParticipant,
        UnknownCurrency,
        AlreadyDefined,
        OutOfRange,
        PhaseNotReachable,
        MarketNotClosed,
        NotVerified,
        NotPermitted,
        DropCopyOnly,
    ]
};

/// All reasons for a cancel.
pub const CANCELS: [CancelReason; 12] = {
    use CancelReason::*;
    [
        Requested,
        ImmediateRemainder,
        NoLiquidity,
        FillOrKill,
        MinimumQuantity,
        SelfTrade,
        Expired,
        AuctionRemainder,
        MassCancel,
        Operator,
        ParticipantStopped,
        ClientGone,
    ]
};

impl Coverage {
    fn add(&mut self, what: String) {
        *self.0.entry(what).or_default() += 1;
    }

    /// Counts a command, unless it was refused as administration, and the operations of a batch that were executed.
    pub fn note_command(&mut self, frame: &Frame<'_>, events: &[SentEvent]) {
        if !events.iter().any(|event| matches!(event.body, OwnedEvent::AdministrationRefused(_))) {
            self.add(format!("executed {}", frame.command().expect("it was executed").kind().name()));
        }
        for operation in Operations::of(frame.attachments()).into_iter().flat_map(Operations::iter) {
            let is_turned_down = |event: &SentEvent| match event.body {
                OwnedEvent::TransferRejected(b) => b.id == operation.id(),
                OwnedEvent::TransferRepeated(b) => b.id == operation.id(),
                _ => false,
            };
            if !events.iter().any(is_turned_down) {
                self.add(format!("executed operation {:?}", operation.action.kind()));
                let features = [
                    ("chain", operation.is_linked),
                    ("key", operation.acts_for().is_some()),
                    ("repair", operation.booked_for().is_some()),
                ];
                for (feature, _) in features.into_iter().filter(|(_, has)| *has) {
                    self.add(format!("operation of a {feature}"));
                }
            }
        }
        if events.iter().any(|event| event.agent.is_some() && matches!(event.body, OwnedEvent::Accepted(_))) {
            self.add("order from an agent".to_owned());
        }
        if events.windows(2).any(|pair| pair[0].outbound == pair[1].outbound) {
            self.add("compact event".to_owned());
        }
    }

    /// The kinds of commands and operations of which the run has executed none.
    pub fn missing_commands(&self) -> Vec<String> {
        // An audit note changes no state, so there is nothing to compare.
        let kinds = CommandKind::ALL.iter().filter(|kind| **kind != CommandKind::AuditNote);
        let kinds = kinds.map(|kind| format!("executed {kind:?}"));
        let operations = ActionKind::ALL.iter().map(|kind| format!("executed operation {kind:?}"));
        kinds.chain(operations).filter(|what| self.count(what) == 0).collect()
    }

    pub fn note(&mut self, event: &OwnedEvent, is_copy: bool) {
        if is_copy {
            return self.add(COPY.to_owned());
        }
        self.add(event.name().to_owned());
        match event {
            OwnedEvent::RulesActivated(b) if { b.rules } >= Rules(2) => {
                self.add(RULES_2.to_owned());
                if { b.rules } >= Rules(3) {
                    self.add(RULES_3.to_owned());
                }
                if { b.rules } >= Rules(4) {
                    self.add(RULES_4.to_owned());
                }
                if { b.rules } >= Rules(5) {
                    self.add(RULES_5.to_owned());
                }
            }
            OwnedEvent::TransferRejected(b) => {
                let again = if { b.first }.0 == 0 { "" } else { " again" };
                self.add(format!("request {:#x}{again}: {:?}", b.kind, b.reason));
                b.detail().into_iter().for_each(|detail| self.add(format!("detail: {detail:?}")));
            }
            OwnedEvent::PhaseChanged(b) if b.act.by.as_bytes() == b"exchange" => {
                self.add(format!("{}", b.act.why));
            }
            OwnedEvent::HoldResolved(b) => self.add(format!("hold ended: {:?}", b.action)),
            OwnedEvent::Rejected(b) => self.add(format!("new order: {:?}", b.reason)),
            OwnedEvent::CancelRejected(b) => self.add(format!("{:?}: {:?}", b.response_to, b.reason)),
            OwnedEvent::MassCancelRejected(b) => self.add(format!("mass cancel: {:?}", b.reason)),
            OwnedEvent::StatusRejected(b) => self.add(format!("status: {:?}", b.reason)),
            OwnedEvent::MassStatusRejected(b) => self.add(format!("mass status: {:?}", b.reason)),
            OwnedEvent::AdministrationRefused(b) => {
                self.add(format!("command {:#x}: {:?}", b.kind, b.reason));
            }
            OwnedEvent::Cancelled(b) => self.add(format!("cancelled: {:?}", b.reason)),
            OwnedEvent::Replaced(b) if b.is_trigger() => self.add("stop-loss triggered".to_owned()),
            OwnedEvent::Accepted(b) if b.order.predecessor().is_some() => {
                self.add("stop-loss continued".to_owned());
            }
            OwnedEvent::Restated(b) if { b.order.order }.is_quote() => self.add("quote reduced".to_owned()),
            OwnedEvent::MassCancelled(b) if { b.request }.is_empty() => self.add("quotes pulled".to_owned()),
            OwnedEvent::Filled(b) => {
                self.add(format!("filled: {:?}", b.liquidity));
                let features = [
                    ("rebate", { b.fee }.0 < 0),
                    ("base asset", super::markets::WITH_BASE.contains(&{ b.order.terms.instrument })),
                    ("opened account", { b.order.account }.0 >= 1 << 20),
                ];
                for (feature, _) in features.into_iter().filter(|(_, has)| *has) {
                    self.add(format!("filled with {feature}"));
                }
            }
            _ => {}
        }
    }

    /// Counts what an event shows of contracts. Each name begins with `contract`.
    pub fn note_contracts(&mut self, event: &SentEvent) {
        let mut add = |has: bool, what: &str| has.then(|| self.add(format!("contract {what}")));
        match (&event.body, event.more) {
            (OwnedEvent::PositionSettled(_), _) if event.copy.is_some() => add(true, "settlement copied"),
            _ if event.copy.is_some() => None,
            (OwnedEvent::InstrumentDefined(b), Some(_)) => {
                add({ b.terms.instrument }.0 >> 16 > 1, "in a used slot")
            }
            (OwnedEvent::ContractChanged(b), Some(OwnedExtension::Announced(result))) => {
                match b.contract.state {
                    ContractState::Ended if result.payment_time().is_none() => add(true, "result held"),
                    ContractState::Ended => add(true, &format!("result announced by {}", b.act.by)),
                    state => add(true, &format!("void and {}", state.name())),
                }
            }
            (OwnedEvent::ContractChanged(_), Some(_)) => add(true, "slice used up"),
            (OwnedEvent::ContractChanged(b), None) => {
                add(true, &format!("{} by {}", b.contract.state.name(), b.act.by))
            }
            (OwnedEvent::PositionSettled(b), _) => {
                add(event.session.0 == 0, "settlement without a session");
                add({ b.account }.0 >= 1 << 20, "settlement of an opened account")
            }
            (OwnedEvent::Filled(b), Some(OwnedExtension::Position(change))) => {
                let sign = if b.order.terms.side == Side::Buy { 1 } else { -1 };
                let after = i128::from(change.position.size) * sign;
                add(true, &format!("fill of a {:?} order", b.order.terms.order_type));
                add(after == 0, "fill that closes");
                add(after > 0 && after < i128::from({ b.last_qty }.0), "fill that changes sides");
                add(
                    change.position.cost.checked_rem(after).is_some_and(|rest| rest != 0),
                    "fill with an uneven cost",
                );
                add({ b.fee }.0 < 0, "fill with a rebate");
                add({ b.order.account }.0 >= 1 << 20, "fill of an opened account")
            }
            (OwnedEvent::Cancelled(_), Some(OwnedExtension::PositionShrank)) => add(true, "position shrank"),
            (OwnedEvent::Cancelled(b), _) => {
                add({ b.order.terms.instrument }.is_contract(), &format!("cancel, {:?}", b.reason))
            }
            (OwnedEvent::Replaced(b), _) => add({ b.order.terms.instrument }.is_contract(), "replace"),
            (OwnedEvent::Rejected(b), _) => {
                add({ b.order.terms.instrument }.is_contract(), &format!("order, {:?}", b.reason))
            }
            (OwnedEvent::CancelRejected(b), _) => {
                add({ b.instrument }.is_contract(), &format!("{:?}, {:?}", b.response_to, b.reason))
            }
            _ => None,
        };
    }

    pub fn count(&self, what: &str) -> u64 {
        self.0.get(what).copied().unwrap_or(0)
    }

    /// Everything that can occur and did not.
    pub fn missing(&self) -> Vec<String> {
        let mut missing = Vec::new();
        missing.extend(Some(COPY.to_owned()).filter(|what| !self.0.contains_key(what)));
        let rules_2 = self.0.contains_key(RULES_2);
        let newest = (2..)
            .zip([RULES_2, RULES_3, RULES_4, RULES_5])
            .filter(|(_, key)| self.0.contains_key(*key))
            .last();
        let newest = Rules(newest.map_or(1, |(version, _)| version));
        let kinds = EventKind::ALL.iter().filter(|kind| kind.since() <= newest);
        let kinds = kinds.map(|kind| format!("{kind:?}"));
        let cancels = CANCELS.iter().map(|reason| format!("cancelled: {reason:?}"));
        let roles = [Liquidity::Maker, Liquidity::Taker, Liquidity::Auction];
        let roles = roles.iter().map(|role| format!("filled: {role:?}"));
        missing.extend(kinds.chain(cancels).chain(roles).filter(|what| !self.0.contains_key(what)));
        let events: Vec<&str> =
            self.0.keys().filter_map(|what| what.rsplit_once(": ")).map(|(_, r)| r).collect();
        // Rules 2 do not have this reason.
        let rejects =
            REJECTS.iter().filter(|reason| !rules_2 || **reason != RejectReason::QuantityBelowFilled);
        let rejects = rejects.map(|reason| format!("{reason:?}"));
        missing.extend(rejects.filter(|reason| !events.contains(&reason.as_str())));
        missing
    }

    /// Adds the counts of another run.
    pub fn merge(&mut self, other: &Self) {
        for (what, count) in &other.0 {
            *self.0.entry(what.clone()).or_default() += count;
        }
    }
}

impl std::fmt::Display for Coverage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.iter().try_for_each(|(what, count)| writeln!(f, "{count:>9}  {what}"))
    }
}
