//! Ledger batches (docs/reference/ledger.md, sections 8 and 9): examples, and properties that hold whatever the single operations do.

use exchange::{Exchange, Limits};
use exchange_messages::batch::*;
use exchange_messages::command::{
    DefineCurrency, LedgerBatch, MoveAccount, MoveMoney, SetAccountStatus, SetLedgerRights, TransferLegs,
};
use exchange_messages::extension::LedgerIdCheck;
use exchange_messages::strings::AddString;
use exchange_messages::terms::{AccountStatus, AmountRule, HoldAction, Overdraft, TransferLeg, TransferMode};
use exchange_messages::{AccountId, AttachmentKind, ClOrdId, CurrencyCode, CurrencyId, Money, ParticipantId};
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use test_exchange::support::{
    self, ALICE, BANK, BOB, CAROL, EUR, GATEWAY, HOUSE, INCARNATION, LIMITS, Log, OwnedEvent, SentEvent,
    TestVenue, account_name, act, cl_ord_id, funds, lines, venue_with_limits,
};
use wire::attachment::Attachment;
use wire::command::Tick;
use wire::{
    AttachmentBuffer, Attachments, CommandBody, Frame, MAX_FRAME_LEN, Nanos, Outbound, Seq, SessionId, frame,
};
use zerocopy::IntoBytes;

const USD: CurrencyId = CurrencyId(2);

/// An operation that owns its bytes.
#[derive(Clone, Debug)]
struct Op {
    kind: ActionKind,
    body: Vec<u8>,
    attached: AttachmentBuffer,
    is_linked: bool,
    begins_request: bool,
}

impl Op {
    fn new<B: ActionBody>(body: &B) -> Self {
        Self {
            kind: B::ACTION,
            body: body.as_bytes().to_vec(),
            attached: AttachmentBuffer::default(),
            is_linked: false,
            begins_request: false,
        }
    }

    fn with(mut self, value: &impl Attachment) -> Self {
        self.attached.add(value);
        self
    }

    fn get(&self) -> Operation<'_> {
        let action = Action::read(self.kind as u8, &self.body).unwrap();
        Operation {
            is_linked: self.is_linked,
            begins_request: self.begins_request,
            ..Operation::new(action, self.attached.get())
        }
    }
}

fn chain(operations: impl IntoIterator<Item = Op>) -> Vec<Op> {
    let mut chain: Vec<Op> = operations.into_iter().map(|op| Op { is_linked: true, ..op }).collect();
    chain.last_mut().unwrap().is_linked = false;
    chain
}

fn open(id: &str, name: &str) -> Op {
    Op::new(&Open { name: account_name(name), id: cl_ord_id(id) })
}

fn terms(id: &str, debit: &str, credit: &str, amount: i128) -> Transfer {
    Transfer {
        id: cl_ord_id(id),
        debit: account_name(debit),
        credit: account_name(credit),
        amount: Money(amount),
        currency: EUR,
        code: 0,
        mode: TransferMode::Immediate,
        rule: AmountRule::Exact,
        reserved: [0; 2],
        timeout: 0,
        reference: [0; 16],
    }
}

fn pay(id: &str, debit: &str, credit: &str, amount: i128) -> Op {
    Op::new(&terms(id, debit, credit, amount))
}

fn hold(id: &str, debit: &str, credit: &str, amount: i128) -> Op {
    Op::new(&Transfer { mode: TransferMode::Hold, ..terms(id, debit, credit, amount) })
}

fn end(id: &str, hold: &str, action: HoldAction) -> Op {
    Op::new(&Resolve { id: cl_ord_id(id), hold: cl_ord_id(hold), amount: Money(0), action, reserved: [0; 7] })
}

fn split(id: &str, currency: CurrencyId, legs: &[(&str, i128)]) -> Op {
    let mut op = Op::new(&Legs { id: cl_ord_id(id), currency, code: 0, reference: [0; 16] });
    let legs: Vec<Leg> = legs
        .iter()
        .map(|(name, amount)| Leg { account: account_name(name), amount: Money(*amount) })
        .collect();
    op.attached.add_bytes(AttachmentKind::Legs, legs.as_bytes());
    op
}

fn status(id: &str, account: &str, status: AccountStatus) -> Op {
    Op::new(&SetStatus { id: cl_ord_id(id), account: account_name(account), status })
}

fn bounds(id: &str, account: &str, lowest: Money, highest: Money) -> Op {
    Op::new(&SetBounds { id: cl_ord_id(id), account: account_name(account), currency: EUR, lowest, highest })
}

/// Alice and Carol belong to one participant, Bob to another. `alice` has 1000; `shop` is her participant's too.
#[derive(Clone)]
struct Books(TestVenue);

impl Books {
    fn with(limits: Limits) -> Self {
        let mut venue = venue_with_limits(limits, funds);
        venue.send(&DefineCurrency {
            currency: USD,
            decimals: 18,
            reserved: [0; 5],
            code: CurrencyCode::new(b"USD").unwrap(),
        });
        let mut books = Self(venue);
        books.run(ALICE, &[open("o1", "alice"), open("o2", "shop")]);
        books.run(BOB, &[open("o1", "bob")]);
        books.deposit("alice", EUR, 1_000, None);
        books
    }

    fn new() -> Self {
        Self::with(LIMITS)
    }

    /// With the transit account `to-paris`, which Bob's participant owns.
    fn with_transit() -> Self {
        let mut books = Self::new();
        books.run(BOB, &[open("o2", "to-paris")]);
        books.set_status("to-paris", AccountStatus::Open, Overdraft::Allowed);
        books
    }

    fn exchange(&self) -> &Exchange {
        self.0.replica.machine()
    }

    fn stamp<B: CommandBody>(&mut self, body: &B, attached: Attachments<'_>) -> Vec<u8> {
        let mut bytes = [0; MAX_FRAME_LEN];
        let length =
            frame::write_body(&mut bytes, Log::origin(GATEWAY, INCARNATION), B::KIND, body.as_bytes());
        let mut bytes = bytes[..length].to_vec();
        frame::attach(&mut bytes, attached);
        self.0.log.stamp_frame(bytes)
    }

    /// The gateway's index finds no id.
    fn stamp_batch(&mut self, session: SessionId, operations: &[Op]) -> Vec<u8> {
        self.stamp_batch_with(session, operations, AttachmentBuffer::default())
    }

    fn stamp_batch_with(
        &mut self,
        session: SessionId,
        operations: &[Op],
        mut attached: AttachmentBuffer,
    ) -> Vec<u8> {
        let mut writer = BatchWriter::default();
        let check = LedgerIdCheck::unused_up_to(Seq(1 << 40));
        operations.iter().for_each(|op| writer.push(&Operation { check, ..op.get() }));
        writer.operations().unwrap();
        writer.attach_to(&mut attached);
        self.stamp(&LedgerBatch { session, client_seq: 5, token: 77 }, attached.get())
    }

    fn send(&mut self, session: SessionId, operations: &[Op]) -> Vec<SentEvent> {
        let frame = self.stamp_batch(session, operations);
        let events = self.0.apply(&frame);
        self.0.audit();
        events
    }

    /// The events as lines; a refusal with its detail.
    fn run(&mut self, session: SessionId, operations: &[Op]) -> Vec<String> {
        let events = self.send(session, operations);
        let detailed = |(event, line): (&SentEvent, String)| match event.body {
            OwnedEvent::TransferRejected(body) => {
                body.detail().map_or(line.clone(), |detail| format!("{line}, {detail:?}"))
            }
            _ => line,
        };
        events.iter().zip(lines(&events)).map(detailed).collect()
    }

    /// This attachment of each event of the last command.
    fn attached<T: Attachment>(&self) -> Vec<Option<T>> {
        let of = |bytes: &[u8]| {
            let mut bytes = bytes.to_vec();
            wire::event::set_publisher(&mut bytes, Default::default());
            wire::Event::read(&bytes).unwrap().attachments().value()
        };
        self.0.replica.events().map(of).collect()
    }

    fn account(&self, name: &str) -> AccountId {
        self.exchange().account(&account_name(name)).unwrap()
    }

    fn cash(&self, name: &str) -> (i128, i128) {
        self.0.cash(self.account(name))
    }

    fn deposit(&mut self, name: &str, currency: CurrencyId, amount: i128, id: Option<&str>) -> Vec<String> {
        let (direction, amount) = (exchange_messages::terms::Transfer::Deposit, Money(amount));
        let body = MoveMoney { account: AccountId(0), currency, direction, reserved: 0, amount, act: act() };
        let mut attached = AttachmentBuffer::of(&NamedAccount { name: account_name(name) });
        id.iter().for_each(|id| attached.add(&MovementId { id: cl_ord_id(id) }));
        let frame = self.0.log.stamp_with((GATEWAY, INCARNATION), &body, attached.get());
        lines(&self.0.apply(&frame))
    }

    fn set_status(&mut self, name: &str, status: AccountStatus, overdraft: Overdraft) {
        let account = self.account(name);
        self.0.send(&SetAccountStatus { account, status, overdraft, reserved: [0; 2], act: act() });
    }

    fn grant(&mut self, participant: ParticipantId, bits: u8) {
        let body =
            SetLedgerRights { participant, rights: LedgerRights { bits }, reserved: [0; 3], act: act() };
        let frame = self.stamp(&body, Attachments::NONE);
        assert_eq!(lines(&self.0.apply(&frame)), ["VerificationChanged"]);
    }

    fn move_to_paris(&mut self, name: &str) -> Vec<SentEvent> {
        self.0.send(&MoveAccount { account: self.account(name), via: account_name("to-paris"), act: act() })
    }

    /// Replaces the link to Paris, and returns this cluster's history.
    fn link(&mut self, id: &str, expected: LinkState, next: LinkState) -> HistoryId {
        let link = Link { id: cl_ord_id(id), via: account_name("to-paris"), expected, next };
        assert_eq!(self.run(BOB, &[Op::new(&link)]), ["AccountStatusChanged"]);
        self.attached()[0].unwrap()
    }

    /// Everything that a client can see of the ledger.
    fn visible(&self) -> String {
        let exchange = self.exchange();
        let accounts: Vec<_> =
            exchange.opened_accounts().map(|found| (found, exchange.account_status(found.0))).collect();
        let mut holds: Vec<_> =
            exchange.holds().map(|hold| (hold.participant, hold.id, hold.amount)).collect();
        holds.sort_unstable();
        format!("{accounts:?} {:?} {holds:?}", exchange.cash_balances().collect::<Vec<_>>())
    }
}

fn forwarded(events: &[SentEvent]) -> Vec<(ClOrdId, i128)> {
    let sent = |event: &SentEvent| match event.body {
        OwnedEvent::MoneySent(body) => Some((body.id, { body.amount }.0)),
        _ => None,
    };
    events.iter().filter_map(sent).collect()
}

fn paris(history: u64, event: u64, repair: u64) -> LinkState {
    LinkState { history: HistoryId { chain: history }, event: Outbound(event), repair }
}

fn partner(relies_on: LinkState) -> Partner {
    Partner { via: account_name("to-paris"), relies_on, is_forwarded: 0 }
}

#[test]
fn a_chain_succeeds_or_fails_as_a_whole_and_its_neighbours_by_themselves() {
    let mut books = Books::new();
    let failing = chain([open("a", "new"), pay("b", "alice", "new", 600), pay("c", "alice", "bob", 600)]);
    let batch =
        [vec![pay("before", "alice", "bob", 1)], failing.clone(), vec![pay("after", "alice", "bob", 2)]]
            .concat();
    assert_eq!(
        books.run(ALICE, &batch),
        [
            "before Immediate: 1, 999 left",
            "a refused: InsufficientFunds, LinkedFailed",
            "b refused: InsufficientFunds, LinkedFailed",
            "c refused: InsufficientFunds (leg 1)",
            "after Immediate: 2, 997 left"
        ]
    );
    let steps =
        books.attached::<Step>().into_iter().flatten().map(|step| (step.number, step.back, step.token));
    assert_eq!(steps.collect::<Vec<_>>(), [(1, 0, 77), (2, 0, 77), (3, 1, 77), (4, 2, 77), (5, 0, 77)]);
    assert_eq!(books.exchange().account(&account_name("new")), None);
    // The refusal is final, with money too, and the ids are not free for a part of the chain.
    books.deposit("alice", EUR, 1_000, None);
    assert_eq!(books.run(CAROL, &failing)[2], "c refused as before: InsufficientFunds (leg 1)");
    assert_eq!(books.run(ALICE, &[open("a", "new")]), ["a refused as before: IdReused"]);
    let other = chain([open("d", "new"), pay("e", "alice", "new", 600)]);
    assert_eq!(books.run(ALICE, &other), ["new opened as 1048579", "e Immediate: 600, 1397 left"]);
    assert_eq!(books.run(ALICE, &other), ["d repeated: 0", "e repeated: 600"]);
    let longer = chain([open("d", "new"), pay("e", "alice", "new", 600), pay("f", "alice", "new", 1)]);
    assert_eq!(books.run(ALICE, &longer)[2], "f refused as before: IdReused, LinkedFailed");
    assert_eq!(books.run(ALICE, &[pay("f", "alice", "new", 1)]), ["f Immediate: 1, 1396 left"]);
}

#[test]
fn a_chain_without_an_end_or_with_an_id_twice_uses_no_id() {
    let mut books = Books::new();
    let open_end = Op { is_linked: true, ..pay("a", "alice", "bob", 1) };
    assert_eq!(books.run(ALICE, &[open_end]), ["a refused: OutOfRange, InvalidChain"]);
    let twice = chain([pay("a", "alice", "bob", 1), pay("a", "alice", "bob", 1)]);
    assert_eq!(books.run(ALICE, &twice)[0], "a refused: OutOfRange, InvalidChain");
    assert_eq!(books.run(ALICE, &[pay("a", "alice", "bob", 1)]), ["a Immediate: 1, 999 left"]);
}

#[test]
fn a_request_is_recognised_in_a_batch_and_as_a_command() {
    let mut books = Books::new();
    books.0.send(&support::transfer(ALICE, "t", "alice", "bob", 5));
    let legs =
        [("alice", -3), ("bob", 3)].map(|(name, amount)| TransferLeg { account: account_name(name), amount });
    books.0.send(&TransferLegs::new(ALICE, 5, cl_ord_id("l"), EUR, &legs).unwrap());
    let again = [pay("t", "alice", "bob", 5), split("l", EUR, &[("alice", -3), ("bob", 3)])];
    assert_eq!(books.run(ALICE, &again), ["t repeated: 5", "l repeated: 3"]);
    let dated = pay("t", "alice", "bob", 5).with(&ValueDate { at: Nanos(1) });
    assert_eq!(books.run(ALICE, &[dated]), ["t refused as before: IdReused"]);
}

#[test]
fn legs_have_the_range_of_other_amounts_and_add_up() {
    let mut books = Books::new();
    let large = 1 << 100;
    books.deposit("alice", USD, large, None);
    let all = split("a", USD, &[("alice", -large), ("bob", large - 1), ("shop", 1)]);
    assert_eq!(books.run(ALICE, &[all])[2], "a 3/3: +1");
    assert_eq!(books.run(ALICE, &[split("b", EUR, &[("alice", -1), ("bob", 2)])]), ["b refused: Unbalanced"]);
    let wrapping = split("c", EUR, &[("bob", i128::MIN), ("shop", i128::MIN)]);
    assert_eq!(books.run(ALICE, &[wrapping]), ["c refused: OutOfRange (leg 1)"]);
}

#[test]
fn a_credit_limit_needs_the_right_and_an_upper_bound_counts_holds() {
    let mut books = Books::new();
    let credit = |id| bounds(id, "shop", Money(-50), Money(100));
    assert_eq!(books.run(ALICE, &[credit("a")]), ["a refused: NotPermitted, NoCreditRight"]);
    books.grant(HOUSE, LedgerRights::CREDIT);
    assert_eq!(books.run(BOB, &[credit("b")]), ["b refused: AccountNotPermitted"]);
    assert_eq!(books.run(ALICE, &[credit("c")]), ["AccountStatusChanged"]);
    let batch = [
        pay("d", "shop", "bob", 51),
        pay("e", "shop", "bob", 50),
        hold("f", "alice", "shop", 140),
        pay("g", "alice", "shop", 11),
        end("h", "f", HoldAction::Post),
        pay("i", "alice", "shop", 10),
    ];
    let found = books.run(ALICE, &batch);
    assert_eq!(
        [&found[0], &found[3]],
        ["d refused: InsufficientFunds (leg 1)", "g refused: OutOfRange (leg 2), UpperBound"]
    );
    assert_eq!(books.cash("shop"), (100, 0));
}

#[test]
fn an_upper_bound_counts_the_holds_that_are_older_than_it() {
    let mut books = Books::new();
    books.run(ALICE, &[hold("a", "alice", "shop", 100), bounds("b", "shop", NO_LOWEST, Money(150))]);
    assert_eq!(
        books.run(ALICE, &[pay("c", "alice", "shop", 51)]),
        ["c refused: OutOfRange (leg 2), UpperBound"]
    );
    books.run(ALICE, &[pay("d", "alice", "shop", 50), end("e", "a", HoldAction::Post)]);
    assert_eq!(books.cash("shop"), (150, 0));
}

#[test]
fn an_owner_cannot_lift_what_an_operator_has_set() {
    let mut books = Books::new();
    books.run(ALICE, &[status("a", "alice", AccountStatus::Frozen)]);
    assert_eq!(books.run(ALICE, &[pay("b", "alice", "bob", 1)]), ["b refused: AccountStatus (leg 1)"]);
    assert_eq!(books.run(ALICE, &[status("c", "alice", AccountStatus::Closed)]), ["c refused: AccountInUse"]);
    books.set_status("alice", AccountStatus::Frozen, Overdraft::Refused);
    assert_eq!(
        books.run(ALICE, &[status("d", "alice", AccountStatus::Open)]),
        ["d refused: AccountStatus, SetByOperator"]
    );
    books.set_status("alice", AccountStatus::Open, Overdraft::Refused);
    books.run(ALICE, &chain([pay("e", "alice", "bob", 1_000), status("f", "alice", AccountStatus::Closed)]));
    assert_eq!(books.run(ALICE, &[status("g", "alice", AccountStatus::Open)]), ["g refused: AccountStatus"]);
}

#[test]
fn a_reversal_happens_once_and_can_be_tried_again() {
    let mut books = Books::new();
    let original = cl_ord_id("sale");
    let id = ClOrdId::of_reversal(original);
    let plain = Op::new(&Transfer { id, ..terms("-", "shop", "alice", 7) });
    let reversal = [plain.clone().with(&Reverses { original })];
    assert_eq!(
        books.run(ALICE, &[plain]),
        [format!("{id} refused: OutOfRange")],
        "the id is not for other transfers"
    );
    assert_eq!(books.run(ALICE, &reversal), [format!("{id} refused: InsufficientFunds (leg 1)")]);
    books.run(ALICE, &[pay("sale", "alice", "shop", 14)]);
    assert_eq!(books.run(ALICE, &reversal), [format!("{id} Immediate: 7, 7 left")]);
    assert_eq!(books.run(ALICE, &reversal), [format!("{id} repeated: 7")]);
}

#[test]
fn thousands_of_holds_expire_at_once_in_their_order_and_keep_their_references() {
    let mut books = Books::new();
    books.deposit("alice", EUR, 2_000, None);
    let held = |code: u16| {
        let (mode, id) = (TransferMode::Hold, format!("h{code}"));
        Op::new(&Transfer { mode, timeout: 1, code, reference: [7; 16], ..terms(&id, "alice", "bob", 1) })
    };
    for batch in (1..=3_000).map(held).collect::<Vec<_>>().chunks(60) {
        books.send(ALICE, batch);
    }
    books.0.log.now.0 += 2 * Nanos::SECOND.0;
    books.0.send(&Tick {});
    assert!(
        books.attached().into_iter().eq((1..=3_000).map(|code| Some(Label { code, reference: [7; 16] })))
    );
    assert_eq!(books.cash("alice"), (3_000, 0));
}

#[test]
fn a_deposit_with_an_id_happens_once() {
    let mut books = Books::new();
    assert_eq!(books.deposit("nobody", EUR, 5, Some("d")), ["refused: UnknownAccount"]);
    assert_eq!(books.deposit("bob", EUR, 5, Some("d")), ["MoneyMoved"]);
    assert_eq!(books.deposit("bob", EUR, 5, Some("d")), ["refused: DuplicateClOrdId"]);
    assert_eq!(books.deposit("bob", EUR, 6, Some("d")), ["refused: IdReused"]);
    assert_eq!(books.cash("bob"), (5, 0));
}

#[test]
fn clients_neither_pay_into_a_transit_account_nor_take_its_name() {
    let mut books = Books::with_transit();
    let batch = [
        pay("a", "alice", "to-paris", 1),
        hold("b", "alice", "to-paris", 1),
        split("c", EUR, &[("alice", -1), ("to-paris", 1)]),
    ];
    for line in books.run(ALICE, &batch) {
        assert!(line.ends_with("AccountNotPermitted (leg 2), TransitAccount"), "{line}");
    }
    assert_eq!(books.run(ALICE, &[open("d", "to-rome")]), ["d refused: AlreadyDefined, ReservedName"]);
    assert_eq!(books.run(BOB, &[open("d", "to-rome")]), ["to-rome opened as 1048580"]);
    let mut first = Books::new();
    first.grant(BANK, LedgerRights::COORDINATE);
    assert_eq!(first.run(ALICE, &[open("d", "to-rome")]), ["d refused: AlreadyDefined, ReservedName"]);
}

/// The clone is the cluster after it has lost what the original has done.
#[test]
fn forwarded_money_has_the_same_id_after_a_loss_and_other_money_another_one() {
    let mut books = Books::with_transit();
    books.deposit("shop", EUR, 9, None);
    let mut restored = books.clone();
    restored.0.send(&Tick {});
    let mut all = Vec::new();
    for books in [&mut books, &mut restored] {
        let mut ids = forwarded(&books.move_to_paris("shop"));
        ids.extend(forwarded(
            &books.send(ALICE, &[pay("a", "alice", "shop", 9), hold("b", "alice", "shop", 9)]),
        ));
        let post = format!("post-{}", all.len());
        ids.extend(forwarded(&books.send(ALICE, &[end(&post, "b", HoldAction::Post)])));
        books.deposit("shop", EUR, 9, Some("a"));
        ids.extend(forwarded(&support::sent_events(&books.0.replica)));
        all.push(ids);
    }
    assert_eq!(all[0], all[1]);
    assert_eq!(all[0].iter().collect::<std::collections::BTreeSet<_>>().len(), 4);
}

#[test]
fn a_move_that_sends_nothing_does_not_change_the_id_of_the_next_one() {
    let mut books = Books::with_transit();
    books.run(ALICE, &[pay("in", "alice", "shop", 9), pay("out", "shop", "alice", 9)]);
    // The other cluster never learns of the first move, so no repair restores it.
    let mut restored = books.clone();
    assert_eq!(forwarded(&books.move_to_paris("shop")), []);
    books.set_status("shop", AccountStatus::Open, Overdraft::Refused);
    let [sent, sent_again] = [&mut books, &mut restored].map(|books| {
        books.deposit("shop", EUR, 9, None);
        forwarded(&books.move_to_paris("shop"))
    });
    assert_eq!((sent.len(), sent), (1, sent_again));
}

#[test]
fn forwarded_money_carries_its_request_for_a_repair_unless_another_cluster_will_repeat_it() {
    let mut books = Books::with_transit();
    books.move_to_paris("shop");
    books.link("l", LinkState::default(), paris(5, 10, 0));
    let mut carries_request = |session, operation| {
        assert_eq!(forwarded(&books.send(session, &[operation])).len(), 1);
        let mut bytes = books.0.replica.events().last().unwrap().to_vec();
        wire::event::set_publisher(&mut bytes, Default::default());
        wire::Event::read(&bytes).unwrap().attachments().get(AttachmentKind::Original).is_some()
    };
    assert!(carries_request(ALICE, pay("a", "alice", "shop", 9)));
    assert!(!carries_request(BOB, pay("b", "to-paris", "shop", 9).with(&partner(paris(5, 10, 0)))));
}

#[test]
fn an_operation_with_a_partner_passes_only_the_link_that_it_names() {
    let mut books = Books::with_transit();
    let credit = |id, relies_on| [pay(id, "to-paris", "alice", 1).with(&partner(relies_on))];
    let refused = ["a refused: IdUnchecked, LinkChanged"];
    assert_eq!(books.run(BOB, &credit("a", paris(0, 0, 0))), refused, "not linked");
    let own = books.link("l1", LinkState::default(), paris(5, 10, 0));
    assert_eq!(books.run(BOB, &credit("a", paris(6, 10, 0))), refused, "another history");
    assert_eq!(books.run(ALICE, &credit("a", paris(5, 10, 0))), ["a refused: AccountNotPermitted"]);
    assert_eq!(books.run(BOB, &credit("b", paris(5, 20, 0))), ["b Immediate: 1, -1 left"]);
    let stale = Link {
        id: cl_ord_id("a"),
        via: account_name("to-paris"),
        expected: paris(5, 10, 0),
        next: paris(6, 1, 0),
    };
    assert_eq!(books.run(BOB, &[Op::new(&stale)]), refused, "the credit relies on more");
    books.link("l2", paris(0, 0, 0), paris(5, 20, 7));
    assert_eq!(books.run(BOB, &credit("a", paris(5, 20, 0))), refused, "stopped");
    assert_eq!(
        books.run(BOB, &credit("a", paris(5, 20, 7))),
        refused,
        "a repair names this cluster's history"
    );
    assert_eq!(books.run(BOB, &credit("c", paris(own.chain, 0, 7))), ["c Immediate: 1, -2 left"]);
    books.link("l3", paris(5, 20, 7), paris(5, 30, 8));
    assert_eq!(books.run(BOB, &credit("a", paris(5, 20, 0))), refused, "from before the repair");
    assert_eq!(books.run(BOB, &credit("a", paris(5, 30, 8))), ["a Immediate: 1, -3 left"]);
}

#[test]
fn what_a_repair_books_is_not_executed_or_forwarded_again() {
    let mut books = Books::with_transit();
    books.move_to_paris("shop");
    let [(lost, _)] = forwarded(&books.clone().send(ALICE, &[pay("b", "alice", "shop", 30)]))[..] else {
        panic!()
    };
    let rebook = Rebook { participant: HOUSE, amount: Money(0) };
    let original = pay("a", "alice", "shop", 1_500);
    assert_eq!(
        books.run(BOB, &[original.clone().with(&rebook)]),
        ["a refused: NotPermitted"],
        "no repair runs"
    );
    let own = books.link("l", LinkState::default(), paris(0, 0, 7));
    let repair = partner(paris(own.chain, 0, 7));
    assert_eq!(forwarded(&books.send(BOB, &[original.clone().with(&rebook).with(&repair)])).len(), 1);
    assert_eq!(books.run(ALICE, &[original]), ["a repeated: 1500"]);
    assert_eq!(books.cash("alice"), (-500, 0));
    let (shop, via) = (account_name("shop"), account_name("to-paris"));
    let remit = Remit {
        id: lost,
        debit: shop,
        via,
        credit: shop,
        amount: Money(30),
        currency: EUR,
        code: 0,
        reserved: [0; 4],
        reference: [0; 16],
    };
    books.send(BOB, &[Op::new(&remit).with(&rebook).with(&repair)]);
    books.deposit("alice", EUR, 1_000, None);
    assert_eq!(books.run(ALICE, &[pay("b", "alice", "shop", 30)]), ["b Immediate: 30, 470 left"]);
    assert_eq!(books.cash("shop"), (0, 1_530));
}

#[test]
fn a_quarantined_batch_is_refused_and_uses_no_id() {
    let mut books = Books::new();
    let batch = [pay("a", "alice", "bob", 1), open("b", "new")];
    let frame = books.stamp_batch(ALICE, &batch);
    books.0.replica.skip(&Frame::read(&frame).unwrap()).unwrap();
    assert_eq!(
        lines(&support::sent_events(&books.0.replica)),
        ["a refused: Quarantined", "b refused: Quarantined"]
    );
    assert_eq!(books.run(ALICE, &batch)[0], "a Immediate: 1, 999 left");
}

/// Draws operations that mostly succeed.
struct Draws {
    random: SmallRng,
    asked: u32,
}

impl Draws {
    fn next(&mut self, books: &Books) -> Op {
        self.asked += 1;
        let (id, random) = (&format!("r{}", self.asked), &mut self.random);
        let own = books.exchange().opened_accounts().filter(|found| found.2 == HOUSE);
        let mut names: Vec<String> = own.map(|found| found.1.to_string()).collect();
        names.extend(["alice", "alice", "1"].map(str::to_owned));
        let [one, other, third] = [(); 3].map(|()| names.choose(random).unwrap().as_str());
        let (currency, amount) =
            (*[EUR, USD, CurrencyId(3)].choose(random).unwrap(), random.random_range(1..40));
        let holds: Vec<_> = books.exchange().holds().map(|hold| hold.id.to_string()).collect();
        match random.random_range(0..20) {
            0 => open(id, &format!("w{}", random.random_range(0..40))),
            1..=3 => Op::new(&Transfer { currency, ..terms(id, one, other, amount) }),
            4..=8 => Op::new(&Transfer { currency, ..terms(id, "alice", one, amount) }),
            9..=11 => {
                let (mode, timeout) = (TransferMode::Hold, random.random_range(0..2));
                Op::new(&Transfer { currency, mode, timeout, code: 3, ..terms(id, "alice", one, amount) })
            }
            12..=14 => end(
                id,
                holds.choose(random).map_or("none", String::as_str),
                *[HoldAction::Post, HoldAction::Void].choose(random).unwrap(),
            ),
            15 => split(id, currency, &[("alice", -2 * amount), (other, amount), (third, amount)]),
            16 if one != "alice" => status(
                id,
                one,
                *[AccountStatus::Open, AccountStatus::Open, AccountStatus::Frozen].choose(random).unwrap(),
            ),
            17 if one != "alice" => bounds(id, one, Money(amount - 30), Money(amount * 20)),
            _ => bounds(id, one, NO_LOWEST, NO_HIGHEST),
        }
    }
}

/// One ledger gets chains. The other gets the operations one by one, and only if all of them succeed; it is also restored from its
/// snapshot all the time. A refused chain that left anything behind would show, at once or in a later answer.
#[test]
fn a_chain_does_what_its_operations_do_one_by_one_or_nothing() {
    // So few places that they run out.
    let limits = Limits { names: 8, resting_orders: 4, ..LIMITS };
    let (mut executed, mut undone) = (0, 0);
    for seed in 0..30 {
        let mut chained = Books::with(limits);
        chained.grant(HOUSE, LedgerRights::CREDIT);
        chained.0.send(&DefineCurrency {
            currency: CurrencyId(3),
            decimals: 0,
            reserved: [0; 5],
            code: CurrencyCode::new(b"JPY").unwrap(),
        });
        for currency in [EUR, USD, CurrencyId(3)] {
            chained.deposit("alice", currency, 1 << 20, None);
        }
        let mut single = chained.clone();
        let mut operations = Draws { random: SmallRng::seed_from_u64(seed), asked: 0 };
        for round in 0..150 {
            // Both clocks stand still within a round, so that holds expire in both at the same moment.
            let now = Nanos(
                chained.0.log.now.0 / Nanos::SECOND.0 * Nanos::SECOND.0
                    + if round % 8 == 0 { 2 * Nanos::SECOND.0 } else { 0 },
            );
            (chained.0.log.now, single.0.log.now) = (now, now);
            for books in [&mut chained, &mut single] {
                books.0.send(&Tick {});
            }
            let mut tried = single.clone();
            let (mut drawn, mut expected) = (Vec::new(), Vec::new());
            for _ in 0..operations.random.random_range(1..7) {
                drawn.push(operations.next(&tried));
                expected.extend(tried.run(ALICE, &drawn[drawn.len() - 1..]));
            }
            let found = chained.run(ALICE, &chain(drawn));
            if let Some(at) = expected.iter().position(|line| line.contains("refused")) {
                assert!(found.iter().all(|line| line.contains("refused")), "seed {seed}: {found:?}");
                assert!(found.contains(&expected[at]), "seed {seed}: {found:?} for {expected:?}");
                undone += usize::from(at > 0);
            } else {
                assert_eq!(found, expected, "seed {seed}");
                (single, executed) = (tried, executed + 1);
            }
            assert_eq!(chained.visible(), single.visible(), "seed {seed}, round {round}");
            for books in [&mut chained, &mut single].into_iter().skip(round % 2) {
                books.restore(limits);
            }
        }
    }
    assert!(executed > 500 && undone > 500, "{executed} chains were executed, {undone} taken back");
}

impl Books {
    fn restore(&mut self, limits: Limits) {
        let (replica, mut written) = (&self.0.replica, Vec::new());
        replica.machine().snapshot(&mut written).unwrap();
        let restored = Exchange::new(limits).unwrap().restore(&mut written.as_slice()).unwrap();
        assert_eq!(restored.digest(), replica.machine().digest());
        let (position, digest, outbound) = (replica.position(), replica.digest(), replica.outbound());
        let checkpoint =
            app::ReplicaCheckpoint { position, digest, outbound, ledger: replica.stream_state().clone() };
        self.0.replica =
            exchange::Replica::restore(restored, exchange::EventSink::with_capacity(4), checkpoint);
    }
}

#[test]
fn the_strings_of_accounts_and_open_holds_survive_a_failed_chain_and_a_snapshot_and_no_others_stay() {
    let [account, undone, held] = ["Müller", "Möller", "Reservierung für Anna"];
    let key = |string: &str| ClOrdId::key_of(string.as_bytes()).unwrap().to_string();
    let with = |mut op: Op, string: &str| {
        op.attached.add_string(string.as_bytes());
        op
    };
    let mut books = Books::new();
    books.run(
        ALICE,
        &[with(open("o3", &key(account)), account), with(hold(&key(held), "alice", "shop", 10), held)],
    );
    let failing = [
        with(open("o4", &key(undone)), undone),
        end("void", &key(held), HoldAction::Void),
        pay("much", "alice", "shop", 9_999),
    ];
    books.run(ALICE, &chain(failing));
    let snapshot = |books: &Books| {
        let mut bytes = Vec::new();
        books.exchange().snapshot(&mut bytes).unwrap();
        bytes
    };
    let has = |bytes: &[u8]| {
        [account, undone, held]
            .map(|string| bytes.windows(string.len()).any(|found| found == string.as_bytes()))
    };
    let bytes = snapshot(&books);
    assert_eq!(has(&bytes), [true, false, true]);
    let restored = Exchange::new(LIMITS).unwrap().restore(&mut &bytes[..]).unwrap();
    assert_eq!(&*restored.account_string(account_name(&key(account))), account);
    books.run(ALICE, &[end("post", &key(held), HoldAction::Post)]);
    assert_eq!(has(books.0.replica.events().next().unwrap()), [false, false, true]);
    assert_eq!(has(&snapshot(&books)), [true, false, false]);
}

mod closing;
mod compact_events;
mod customers;
mod keys;
mod markets;
mod operators;
mod plain_path;
mod retries;
