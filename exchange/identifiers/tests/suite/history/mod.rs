//! Events of an exchange that has only orders and requests to the ledger, and the ids that are used after each.

use exchange_messages::command::CommandKind;
use exchange_messages::event::{
    Accepted, AccountOpened, CancelReason, Cancelled, DayEnded, Filled, HoldResolved, LegPosted, Liquidity,
    MoneyTransferred, OrderStatus, OrderView, RejectReason, Rejected, Replaced, SessionAssigned,
    TransferRejected, TransferRepeated,
};
use exchange_messages::terms::{HoldAction, Side, Terms, TransferMode};
use exchange_messages::*;
use identifiers::IdOwner;
use proptest::prelude::*;
use std::collections::BTreeMap;
use wire::event;
use wire::event::{CopyOf, EventBody, EventMetadata, PublishingEngine};
use wire::*;

const IDS: u8 = 40;

#[derive(Clone, Debug)]
pub(crate) enum Step {
    NewOrder {
        session: u8,
        id: u8,
    },
    /// The open order at this place is changed. `fills`: nothing of it is left.
    Replace {
        at: u8,
        id: u8,
        fills: bool,
    },
    Cancel {
        at: u8,
        id: u8,
    },
    MassCancel,
    Fill {
        at: u8,
    },
    EndDay,
    /// A session gets this participant, or none.
    Assign {
        session: u8,
        participant: u8,
    },
    /// A request to the ledger, which ends like this if its id is new.
    Request {
        session: u8,
        id: u8,
        outcome: Outcome,
    },
    /// New orders, or transfers, whose ids ascend from `first` in steps of `stride`.
    Count {
        session: u8,
        is_ledger: bool,
        first: u8,
        stride: u8,
        count: u8,
    },
    /// The time of a hold is over.
    ExpireHold,
    /// Events of other commands.
    Pass,
}

/// How a request to the ledger ends.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Outcome {
    AccountOpened,
    Transferred,
    ThreeLegs,
    HoldEnded,
    Refused,
    /// The id stays unused.
    NoRoom,
    /// The same.
    Unchecked,
}

fn outcome() -> impl Strategy<Value = Outcome> {
    prop::sample::select(vec![
        Outcome::AccountOpened,
        Outcome::Transferred,
        Outcome::ThreeLegs,
        Outcome::HoldEnded,
        Outcome::Refused,
        Outcome::NoRoom,
        Outcome::Unchecked,
    ])
}

pub(crate) fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        8 => (0_u8..2, 0..IDS).prop_map(|(session, id)| Step::NewOrder { session, id }),
        4 => (any::<u8>(), 0..IDS, any::<bool>()).prop_map(|(at, id, fills)| Step::Replace { at, id, fills }),
        3 => (any::<u8>(), 0..IDS).prop_map(|(at, id)| Step::Cancel { at, id }),
        3 => any::<u8>().prop_map(|at| Step::Fill { at }),
        1 => Just(Step::MassCancel),
        1 => Just(Step::EndDay),
        2 => (0_u8..2, 0_u8..4).prop_map(|(session, participant)| Step::Assign { session, participant }),
        8 => (0_u8..2, 0..IDS, outcome())
            .prop_map(|(session, id, outcome)| Step::Request { session, id, outcome }),
        5 => (0_u8..2, any::<bool>(), 0..IDS, 1_u8..3, 2_u8..12).prop_map(
            |(session, is_ledger, first, stride, count)| Step::Count { session, is_ledger, first, stride, count }
        ),
        1 => Just(Step::ExpireHold),
        1 => Just(Step::Pass),
    ]
}

fn id(number: u8) -> ClOrdId {
    ClOrdId::new(format!("id-{number}").as_bytes()).unwrap()
}

pub(crate) fn all_ids() -> impl Iterator<Item = (IdOwner, ClOrdId)> {
    let owners =
        (1..=3).flat_map(|n| [IdOwner::Session(SessionId(n)), IdOwner::Participant(ParticipantId(n))]);
    owners.flat_map(|owner| (0..IDS).map(move |number| (owner, id(number))))
}

#[derive(Default)]
pub(crate) struct History {
    pub(crate) events: Vec<Vec<u8>>,
    /// The command behind each used id.
    pub(crate) used: BTreeMap<(IdOwner, ClOrdId), Seq>,
    participants: BTreeMap<SessionId, ParticipantId>,
    open: Vec<(SessionId, OrderView)>,
    seq: Seq,
}

impl History {
    fn report<B: EventBody>(&mut self, session: SessionId, body: &B) {
        let metadata = EventMetadata {
            outbound: Outbound(self.events.len() as u64 + 1),
            cause: Position { epoch: Epoch(1), seq: self.seq, chain: Chain(self.seq.0 * 3) },
            timestamp: Nanos(self.seq.0),
            session,
            report: ReportSeq(0),
        };
        let mut bytes = [0; MAX_FRAME_LEN];
        let length = event::write(&mut bytes, metadata, body);
        event::set_publisher(&mut bytes[..length], PublishingEngine::default());
        self.events.push(bytes[..length].to_vec());
    }

    /// Uses an id of an order, unless it is used.
    fn take(&mut self, session: SessionId, id: ClOrdId, order: OrderId) -> bool {
        let key = (IdOwner::Session(session), id);
        let is_free = !self.used.contains_key(&key);
        if is_free {
            self.used.insert(key, Seq(order.0));
        }
        is_free
    }

    fn new_order(&mut self, session: SessionId, cl_ord_id: ClOrdId) {
        let order = OrderView {
            order: OrderId(self.seq.0),
            terms: Terms::limit(InstrumentId(1), Side::Buy, Price(10), Qty(5)),
            status: OrderStatus::New,
            reserved: [0; 3],
            cum: Qty(0),
            leaves: Qty(5),
            notional: Notional(0),
            cl_ord_id,
            account: AccountId(0),
        };
        if self.take(session, cl_ord_id, order.order) {
            self.report(session, &Accepted { order });
            self.copy_last();
            self.open.push((session, order));
        } else {
            let (original, reason) = (OrderId(1), RejectReason::DuplicateClOrdId);
            self.report(session, &Rejected { order, original, reason, reserved: [0; 7] });
        }
    }

    fn request(&mut self, session: SessionId, id: ClOrdId, outcome: Outcome) {
        let kind = CommandKind::TransferMoney as u8;
        let refusal =
            |reason, first| TransferRejected { id, kind, reason, leg: 0, reserved: 0, first: Seq(first) };
        let Some(participant) = self.participants.get(&session).copied() else {
            return self.report(session, &refusal(RejectReason::UnknownParticipant, 0));
        };
        let owner = IdOwner::Participant(participant);
        if let Some(first) = self.used.get(&(owner, id)).copied() {
            return if first.0 % 2 == 0 {
                let repeated = TransferRepeated { id, kind, reserved: [0; 3], amount: Money(1), first };
                self.report(session, &repeated);
            } else {
                self.report(session, &refusal(RejectReason::InsufficientFunds, first.0));
            };
        }
        let (account, currency, money) = (AccountId(1), CurrencyId(1), Money(1));
        match outcome {
            Outcome::AccountOpened => {
                let name = AccountName::new(b"alice").unwrap();
                self.report(session, &AccountOpened { account, participant, name, request: id });
            }
            Outcome::Transferred => {
                let transferred = MoneyTransferred {
                    id,
                    debit: account,
                    credit: account,
                    currency,
                    code: 0,
                    mode: TransferMode::Hold,
                    reserved: [0; 3],
                    amount: money,
                    debit_available: money,
                    debit_withheld: money,
                    credit_available: money,
                    expires: Nanos(0),
                    reference: [0; 16],
                };
                self.report(session, &transferred);
            }
            Outcome::ThreeLegs => {
                for nth in 1..=3 {
                    let (available, withheld) = (money, money);
                    let leg = LegPosted {
                        id,
                        account,
                        currency,
                        nth,
                        total: 3,
                        amount: money,
                        available,
                        withheld,
                    };
                    self.report(session, &leg);
                }
            }
            Outcome::HoldEnded => self.end_hold(session, id, HoldAction::Void),
            Outcome::Refused => self.report(session, &refusal(RejectReason::InsufficientFunds, 0)),
            Outcome::NoRoom => return self.report(session, &refusal(RejectReason::BookFull, 0)),
            Outcome::Unchecked => return self.report(session, &refusal(RejectReason::IdUnchecked, 0)),
        }
        self.used.insert((owner, id), self.seq);
    }

    /// The hold has an id that no request has used.
    fn end_hold(&mut self, session: SessionId, request: ClOrdId, action: HoldAction) {
        let money = Money(1);
        let resolved = HoldResolved {
            id: request,
            hold: id(IDS - 1),
            debit: AccountId(1),
            credit: AccountId(2),
            currency: CurrencyId(1),
            action,
            reserved: [0; 5],
            posted: money,
            released: money,
            debit_available: money,
            debit_withheld: money,
            credit_available: money,
        };
        self.report(session, &resolved);
    }

    pub(crate) fn apply(&mut self, step: &Step) {
        self.seq = Seq(self.seq.0 + 1);
        let at = |at: &u8| usize::from(*at) % self.open.len().max(1);
        match step {
            Step::NewOrder { session, id: number } => {
                self.new_order(SessionId(u32::from(*session) + 1), id(*number));
            }
            Step::Replace { at: place, id: number, fills } => {
                let at = at(place);
                let Some(&(session, before)) = self.open.get(at) else { return };
                if !self.take(session, id(*number), before.order) {
                    return;
                }
                let leaves = if *fills { Qty(0) } else { Qty(5) };
                let order = OrderView { cl_ord_id: id(*number), leaves, ..before };
                self.report(session, &Replaced { order, orig_cl_ord_id: before.cl_ord_id, reserved: [0; 4] });
                if *fills {
                    self.open.remove(at);
                } else {
                    self.open[at].1 = order;
                }
            }
            Step::Cancel { at: place, id: number } => {
                let at = at(place);
                let Some(&(session, order)) = self.open.get(at) else { return };
                if self.take(session, id(*number), order.order) {
                    self.open.remove(at);
                    let (request, reason) = (id(*number), CancelReason::Requested);
                    self.report(session, &Cancelled { order, request, reason, reserved: [0; 3] });
                }
            }
            Step::MassCancel => {
                for (session, order) in std::mem::take(&mut self.open) {
                    let (request, reason) = (id(IDS - 1), CancelReason::MassCancel);
                    self.report(session, &Cancelled { order, request, reason, reserved: [0; 3] });
                }
            }
            Step::Fill { at: place } => {
                let at = at(place);
                let Some(&(session, before)) = self.open.get(at) else { return };
                for leaves in [2, 0] {
                    let filled = Filled {
                        order: OrderView { leaves: Qty(leaves), ..before },
                        last_price: Price(10),
                        last_qty: Qty(2),
                        trade: TradeId(1),
                        contra: OrderId(0),
                        fee: Money(0),
                        liquidity: Liquidity::Maker,
                        reserved: [0; 7],
                    };
                    self.report(session, &filled);
                }
                self.open.remove(at);
            }
            Step::EndDay => {
                let is_open = |order: &Seq| self.open.iter().any(|(_, open)| open.order.0 == order.0);
                self.used.retain(|(owner, _), command| {
                    matches!(owner, IdOwner::Participant(_)) || is_open(command)
                });
                self.report(SessionId(0), &DayEnded { act: Default::default() });
            }
            Step::Assign { session, participant } => {
                let (session, participant) =
                    (SessionId(u32::from(*session) + 1), ParticipantId(u32::from(*participant)));
                if participant == ParticipantId(0) {
                    self.participants.remove(&session);
                } else {
                    self.participants.insert(session, participant);
                }
                self.report(SessionId(0), &SessionAssigned { session, participant });
            }
            Step::Request { session, id: number, outcome } => {
                self.request(SessionId(u32::from(*session) + 1), id(*number), *outcome);
            }
            &Step::Count { session, is_ledger, first, stride, count } => {
                for id in (first..IDS).step_by(stride.into()).take(count.into()) {
                    let transfer = Step::Request { session, id, outcome: Outcome::Transferred };
                    self.apply(&if is_ledger { transfer } else { Step::NewOrder { session, id } });
                }
            }
            Step::ExpireHold => self.end_hold(SessionId(1), ClOrdId::default(), HoldAction::Expire),
            Step::Pass => {
                let body = exchange_messages::event::TradingDayBegan { since: Nanos(1) };
                self.report(SessionId(0), &body);
            }
        }
    }

    /// Enters an order that stays open, unless its id is used.
    pub(crate) fn enter(&mut self, session: SessionId, id: ClOrdId) {
        self.seq = Seq(self.seq.0 + 1);
        self.new_order(session, id);
    }

    /// Transfers money, unless the id is used.
    pub(crate) fn transfer(&mut self, session: SessionId, id: ClOrdId) {
        self.seq = Seq(self.seq.0 + 1);
        self.request(session, id, Outcome::Transferred);
    }

    /// Session 3 gets copies.
    fn copy_last(&mut self) {
        let mut bytes = self.events.last().unwrap().clone();
        let session = Event::read(&bytes).unwrap().header().session;
        bytes[8..16].copy_from_slice(&(self.events.len() as u64 + 1).to_le_bytes());
        bytes[52..56].copy_from_slice(&3_u32.to_le_bytes());
        event::mark_copy(&mut bytes, CopyOf::new(1, session));
        event::set_publisher(&mut bytes, PublishingEngine::default());
        self.events.push(bytes);
    }
}
