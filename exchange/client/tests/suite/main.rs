//! The session against a gateway that each test scripts. The simulator and `scripts/chaos` run it against real ones.

#![allow(clippy::unwrap_used, reason = "a test that panics has failed")]

use client::sbe::ledger::{LedgerBatch, LedgerResults};
use client::sbe::session::{Heartbeat, LogonAccepted, Reject, Synchronized};
use client::sbe::{self, ClientMessage, Message};
use client::*;
use exchange_messages::terms::Side;
use exchange_messages::{AccountId, CurrencyId, InstrumentId, Money, Price, Qty};
use wire::{Nanos, Outbound, Seq};

const SECOND: u64 = Nanos::SECOND.0;

struct Script {
    session: Session<u32>,
    now: Nanos,
}

impl Script {
    fn new() -> Self {
        let mut script = Self { session: Session::new(Config::new("CLIENT"), 100), now: Nanos(SECOND) };
        script.reconnect(true);
        script
    }

    fn reconnect(&mut self, complete: bool) {
        self.session.disconnected("lost");
        self.session.connected(self.now);
        assert!(
            matches!(self.sent()[..], [ClientMessage::Logon(_)]),
            "nothing is sent before the missed reports are there"
        );
        self.receive(&LogonAccepted { last_report: 0 });
        self.receive(&Synchronized { last_report: 2, complete });
    }

    fn sent(&mut self) -> Vec<ClientMessage> {
        let (bytes, mut at, mut messages) = (self.session.transmit(self.now).to_vec(), 0, Vec::new());
        self.session.transmitted(bytes.len());
        while let Some(frame) = sbe::scan(&bytes[at..]).unwrap() {
            at += frame.header.len;
            messages.push(ClientMessage::decode(frame).unwrap());
        }
        messages
    }

    fn batches(&mut self) -> Vec<LedgerBatch> {
        let batch = |message| {
            if let ClientMessage::LedgerBatch(batch) = message { batch } else { panic!("{message:?}") }
        };
        self.sent().into_iter().map(batch).collect()
    }

    fn receive(&mut self, message: &impl Message) {
        let mut bytes = Vec::new();
        message.encode(&mut bytes);
        self.session.handle_bytes(self.now, &bytes);
    }

    /// Executes a batch. Each result has the amount of its operation.
    fn execute(&mut self, batch: &LedgerBatch) {
        let results = (1..)
            .zip(&batch.operations)
            .map(|(number, operation)| result(number, operation.amount))
            .collect();
        self.receive(&LedgerResults { report: 9, token: batch.token, transact_time: self.now, results });
    }

    /// Requests chains of so many transfers. Their amounts count from 1,000 times the ticket.
    fn transfer(&mut self, ticket: u32, chains: usize, chain_len: usize) {
        let transfer = |at: usize| {
            let amount = Money(i128::from(ticket) * 1_000 + at as i128);
            Operation {
                linked: !(at + 1).is_multiple_of(chain_len),
                ..Operation::transfer(amount.to_string(), "a", "b", amount, CurrencyId(1))
            }
        };
        self.session.ledger(self.now, (0..chains * chain_len).map(transfer).collect(), ticket);
    }

    fn order(&mut self, ticket: u32) {
        let terms = OrderTerms::limit(InstrumentId(1), Side::Buy, Price(1), Qty(1));
        self.session.request(self.now, NewOrder::new(ticket.to_string(), terms).into(), ticket);
    }

    fn pass(&mut self, nanos: u64) {
        self.now.0 += nanos;
        self.session.handle_timeout(self.now);
    }

    /// The tickets that have their answer, each with the amounts of its results or with its errors.
    fn answers(&mut self) -> Vec<(u32, Vec<Result<i128, Error>>)> {
        let answer = |output| match output {
            Output::Results(ticket, results) => {
                Some((ticket, results.into_iter().map(|result| Ok(result?.first.amount.0)).collect()))
            }
            Output::Answer(ticket, answer) => Some((ticket, vec![answer.map(|_| 0)])),
            Output::Report(_) => None,
        };
        std::iter::from_fn(|| self.session.poll()).filter_map(answer).collect()
    }
}

fn result(number: u8, amount: Money) -> LedgerResult {
    LedgerResult {
        number,
        outcome: Outcome::Done,
        reason: None,
        detail: None,
        leg: 0,
        remaining: 0,
        has_balance: false,
        has_to_balance: false,
        currency: CurrencyId(1),
        account: AccountId(1),
        to_account: AccountId(2),
        event: Outbound(1),
        position: Outbound(1),
        first_request: Seq(0),
        request_hash: 0,
        history: 0,
        amount,
        available: Money(0),
        withheld: Money(0),
        to_available: Money(0),
    }
}

fn busy(message_number: u64) -> Reject {
    Reject { message_number, rejected_template: 20, code: RejectCode::Busy, text: "busy".into() }
}

#[test]
fn requests_share_batches_no_chain_is_divided_and_each_gets_its_own_results() {
    let mut script = Script::new();
    let requests = [(1, 3, 1), (2, 100, 1), (3, 4, 30), (4, 1, 2)];
    requests.into_iter().for_each(|(ticket, chains, chain_len)| script.transfer(ticket, chains, chain_len));
    let batches = script.batches();
    assert_eq!(batches.iter().map(|batch| batch.operations.len()).collect::<Vec<_>>(), [65, 38, 60, 62]);
    assert!(batches.iter().all(|batch| !batch.operations.last().unwrap().linked));
    batches.iter().for_each(|batch| script.execute(batch));
    let own = |(ticket, chains, chain_len): (u32, usize, usize)| {
        (ticket, (i128::from(ticket) * 1_000..).take(chains * chain_len).map(Ok).collect())
    };
    assert_eq!(script.answers(), requests.map(own));
}

#[test]
fn single_requests_wait_for_each_other_only_while_several_batches_are_unanswered() {
    let mut script = Script::new();
    let mut sent = Vec::new();
    for ticket in 1..=20 {
        script.transfer(ticket, 1, 1);
        sent.extend(script.batches());
    }
    assert_eq!(sent.len(), 4);
    script.execute(&sent[0]);
    assert_eq!(script.batches()[0].operations.len(), 16);
}

#[test]
fn an_open_link_is_never_joined_to_the_next_request() {
    let mut script = Script::new();
    script.session.ledger(
        script.now,
        [Operation { linked: true, ..Operation::open("a", "alice") }].into_iter().collect(),
        1,
    );
    script.transfer(2, 1, 70);
    assert_eq!(script.sent(), []);
    let refused = script
        .answers()
        .into_iter()
        .map(|(_, mut results)| results.pop().unwrap().unwrap_err().to_string())
        .collect::<Vec<_>>();
    assert!(
        refused[0].contains("linked, but none follows") && refused[1].contains("too large"),
        "{refused:?}"
    );
}

#[test]
fn what_was_not_executed_is_sent_again_in_its_order() {
    let mut script = Script::new();
    script.transfer(1, 1, 1);
    script.order(2);
    script.transfer(3, 1, 1);
    let sent = script.sent();
    let ClientMessage::LedgerBatch(first) = &sent[0] else { panic!("{sent:?}") };
    script.session.disconnected("lost");
    script.session.connected(script.now);
    script.sent();
    script.execute(first);
    script.receive(&Synchronized { last_report: 12, complete: true });
    assert_eq!((script.sent(), script.answers()), (sent[1..].to_vec(), vec![(1, vec![Ok(1_000)])]));
    script.receive(&busy(3));
    assert!(
        matches!(&script.answers()[..], [(3, results)] if matches!(results[..], [Err(Error::Refused { .. })]))
    );
}

#[test]
fn without_all_reports_an_order_is_not_sent_again_and_a_refusal_proves_nothing() {
    let mut script = Script::new();
    script.order(1);
    script.transfer(2, 1, 1);
    script.sent();
    script.reconnect(false);
    assert_eq!(script.batches().len(), 1);
    script.receive(&busy(2));
    assert_eq!(script.answers(), [(1, vec![Err(Error::Unknown)]), (2, vec![Err(Error::Unknown)])]);
}

#[test]
fn a_request_whose_time_is_over_says_whether_it_was_sent_and_is_not_sent_later() {
    let mut script = Script::new();
    script.order(1);
    script.sent();
    script.session.disconnected("the host is down");
    script.order(2);
    script.pass(10 * SECOND);
    assert_eq!(
        script.answers(),
        [(1, vec![Err(Error::Unknown)]), (2, vec![Err(Error::NotSent("the host is down".into()))])]
    );
    script.reconnect(true);
    assert_eq!((script.sent(), script.session.pending()), (vec![], 0));
}

#[test]
fn a_gateway_is_given_up_if_it_is_silent_or_answers_nothing_but_heartbeats() {
    for (answers_probes, millis) in [(false, 1_000), (true, 3_000)] {
        let mut script = Script::new();
        script.order(1);
        script.sent();
        while !script.session.is_closing() {
            script.pass(script.session.next_deadline().unwrap().since(script.now).0);
            if answers_probes && script.sent() == [ClientMessage::Heartbeat(Heartbeat { reply: true })] {
                script.receive(&Heartbeat { reply: false });
            }
        }
        assert_eq!(script.now, Nanos(SECOND + millis * Nanos::MILLI.0));
    }
}

#[test]
fn a_notice_comes_once_with_its_report_and_a_first_logon_has_no_gap() {
    let mut script = Script { session: Session::new(Config::new("CLIENT"), 100), now: Nanos(SECOND) };
    script.reconnect(false);
    let notice = ProtectionNotice {
        report: 3,
        reason: None,
        group_number: 0,
        instrument: exchange_messages::InstrumentId(1),
    };
    script.receive(&notice);
    script.reconnect(true);
    let report = QuoteReport {
        report: 3,
        event: wire::Outbound(9),
        transact_time: script.now,
        status: exchange_messages::quotes::QuoteStatus::Pulled,
        reason: None,
        cancelled: 1,
        rejected: Vec::new(),
        request_id: "".into(),
    };
    script.receive(&notice);
    script.receive(&report);
    let reports: Vec<_> = std::iter::from_fn(|| script.session.poll()).collect();
    assert_eq!(reports, [Report::Protection(notice), Report::Quotes(report)].map(Output::Report));
}

#[test]
fn positions_answer_their_request_and_a_settlement_is_a_numbered_report() {
    let mut script = Script::new();
    let request = PositionsRequest { request_id: "p".into(), ..PositionsRequest::default() };
    script.session.request(script.now, request.clone().into(), 1);
    script.session.request(script.now, Request::Contracts(Default::default()), 2);
    assert_eq!(script.sent()[0], ClientMessage::PositionsRequest(request));
    let (event, transact_time) = (Outbound(7), script.now);
    let positions = PositionsReport {
        report: 3,
        event,
        transact_time,
        next_entry: 0,
        positions: Vec::new(),
        request_id: "p".into(),
    };
    let contracts = sbe::contracts::Contracts { message_number: 3, ..Default::default() };
    let settlement = Settlement {
        report: 4,
        event,
        transact_time,
        copy_of: wire::SessionId(0),
        account: AccountId(1),
        instrument: InstrumentId::of_contract(9, 1),
        quantity: -2,
        final_price: Price(0),
        paid: Money(200),
        realized: Money(80),
    };
    script.receive(&positions);
    script.receive(&contracts);
    script.receive(&settlement);
    let expected = [
        Output::Answer(1, Ok(Answer::Positions(positions))),
        Output::Answer(2, Ok(Answer::Contracts(contracts))),
        Output::Report(Report::Settlement(settlement)),
    ];
    assert_eq!(std::iter::from_fn(|| script.session.poll()).collect::<Vec<_>>(), expected);
    assert_eq!(script.session.last_report(), 4);
}
