//! API keys, and sessions that act for others (docs/reference/binary-protocol.md, "Acting for others").

use super::{Books, Op, chain, end, hold, open, pay, status};
use exchange::Exchange;
use exchange_messages::attachment::{CancelAfter, KillSwitch, NamedOrder, OwnSwitch};
use exchange_messages::batch::RefusalDetail;
use exchange_messages::command::{AssignSession, CreateKey, NewOrder, RevokeKey, SetTrading, TrustSession};
use exchange_messages::event::RejectReason;
use exchange_messages::keys::{ActsFor, Agent, KeyId, LogonToken, Scopes, TokenHash};
use exchange_messages::terms::{AccountStatus, HoldAction, MassScope, Side, Trading, Transfer};
use exchange_messages::{OrderId, ParticipantId};
use test_exchange::support::{
    ALICE, BANK, BOB, CAROL, GATEWAY, HOUSE, INCARNATION, LIMITS, OwnedEvent, SAVINGS, SentEvent, VAULT,
    accepted, act, book, cancel, for_account, lines, logon, mass_cancel, mass_status, order, reason,
};
use wire::command::Tick;
use wire::{AttachmentBuffer, Attachments, CommandBody, Frame, Nanos, SessionId};

/// A web node. It has no participant.
pub(super) const WEB: SessionId = SessionId(4);

fn token(text: &str) -> TokenHash {
    TokenHash::of_token(text.as_bytes())
}

fn bid(owner: SessionId, id: &str) -> NewOrder {
    for_account(SAVINGS, order(owner, id, Side::Buy, 10, 100))
}

pub(super) fn for_key(key: SessionId, operation: Op) -> Op {
    operation.with(&ActsFor { key, is_over_quota: 0 })
}

impl Books {
    /// [`WEB`] is trusted and logged on, and [`HOUSE`] has money to trade.
    pub(super) fn with_web_node() -> Self {
        let mut books = Self::new();
        books.0.money(SAVINGS, Transfer::Deposit, 1_000_000_000);
        books.admit_web_node();
        books
    }

    pub(super) fn admit_web_node(&mut self) {
        self.admit_agent(WEB);
    }

    pub(super) fn admit_agent(&mut self, session: SessionId) {
        self.trust(session, token("web"));
        self.log_on(session, "web");
    }

    fn operate<B: CommandBody>(&mut self, body: &B) -> Vec<SentEvent> {
        let frame = self.stamp(body, Attachments::NONE);
        self.0.apply(&frame)
    }

    fn trust(&mut self, session: SessionId, token: TokenHash) {
        let events = self.operate(&TrustSession { session, reserved: [0; 4], token, act: act() });
        assert_eq!(lines(&events), ["SessionAssigned"]);
    }

    fn log_on(&mut self, session: SessionId, text: &str) {
        self.0.send_with(&logon(session), &LogonToken(token(text)));
    }

    fn try_create(
        &mut self,
        participant: ParticipantId,
        text: &str,
        (scopes, expires): (Scopes, Nanos),
    ) -> Result<SessionId, RejectReason> {
        let command =
            CreateKey { participant, scopes, reserved: [0; 3], expires, token: token(text), act: act() };
        match self.operate(&command)[0].body {
            OwnedEvent::SessionAssigned(body) => Ok(body.session),
            OwnedEvent::AdministrationRefused(body) => Err(body.reason),
            ref other => panic!("{other:?}"),
        }
    }

    pub(super) fn create(&mut self, text: &str, scopes: Scopes) -> SessionId {
        self.try_create(HOUSE, text, (scopes, Nanos(0))).unwrap()
    }

    /// Who gets each event of the last command.
    fn recipients(&self) -> Vec<SessionId> {
        self.0.replica.events().map(|event| wire::event::addressee(event).0).collect()
    }

    /// What is refused of these operations.
    fn refusals(&mut self, session: SessionId, operations: &[Op]) -> Vec<Option<RefusalDetail>> {
        let detail = |event: &SentEvent| match event.body {
            OwnedEvent::TransferRejected(body) => Some(body.detail().expect("it is about the key")),
            _ => None,
        };
        self.send(session, operations).iter().map(detail).collect()
    }

    fn bids(&self) -> u32 {
        book(&self.0, Side::Buy).iter().map(|(.., orders)| orders).sum()
    }

    fn pass(&mut self, seconds: u64) {
        self.0.log.now.0 += seconds * Nanos::SECOND.0;
        self.0.send(&Tick {});
    }
}

#[test]
fn a_key_owns_its_orders_and_ids_whichever_agent_sends_them() {
    let mut books = Books::with_web_node();
    let (key, other_key, other_web) =
        (books.create("a", Scopes::ALL), books.create("b", Scopes::ALL), SessionId(5));
    assert!(key.is_key() && key.0 > LIMITS.sessions, "keys use up no sessions");
    books.trust(other_web, token("other"));
    books.log_on(other_web, "other");

    let events = books.0.send_with(&bid(key, "1"), &Agent(WEB));
    accepted(&events);
    assert_eq!((events[0].session, books.recipients()), (key, vec![WEB]));
    assert_eq!(reason(&books.0.send_with(&bid(key, "1"), &Agent(other_web))), RejectReason::DuplicateClOrdId);
    assert_eq!(books.recipients(), [other_web]);
    accepted(&books.0.send_with(&bid(other_key, "1"), &Agent(WEB)));

    let mut bytes = Vec::new();
    books.exchange().snapshot(&mut bytes).unwrap();
    assert_eq!(
        Exchange::new(LIMITS).unwrap().restore(&mut &bytes[..]).unwrap().digest(),
        books.exchange().digest()
    );

    books.0.send_with(&cancel(key, "2", "1", Side::Buy), &Agent(other_web));
    assert_eq!(books.bids(), 1);
    books.0.send_with(&mass_cancel(key, "3", MassScope::Session), &Agent(WEB));
    assert_eq!(books.bids(), 1, "two keys of a participant stay apart");
    books.0.audit();
}

#[test]
fn nothing_is_done_for_a_key_unless_agent_and_key_may() {
    type Spoil = fn(&mut Books, SessionId) -> (SessionId, SessionId);
    let cases: [(&str, Spoil); 9] = [
        ("an agent that is not trusted", |_, key| (ALICE, key)),
        ("another session with the trusted token", |books, key| (books.log_on(BOB, "web"), (BOB, key)).1),
        ("a logon with another token", |books, key| (books.log_on(WEB, "guess"), (WEB, key)).1),
        ("a logon without a token", |books, key| (books.0.send(&logon(WEB)), (WEB, key)).1),
        ("a trust that has ended", |books, key| (books.trust(WEB, TokenHash::NONE), (WEB, key)).1),
        ("a revoked key", |books, key| {
            (books.operate(&RevokeKey { key, reserved: [0; 4], act: act() }), (WEB, key)).1
        }),
        ("an expired key", |books, key| (books.pass(60), (WEB, key)).1),
        ("a key that only reads", |books, _| (WEB, books.create("reads", Scopes::READ))),
        ("a session of a member", |_, _| (WEB, ALICE)),
    ];
    for (name, spoil) in cases {
        let mut books = Books::with_web_node();
        let key = books.try_create(HOUSE, "key", (Scopes::ALL, Nanos(60 * Nanos::SECOND.0))).unwrap();
        accepted(&books.0.send_with(&bid(key, "1"), &Agent(WEB)));
        let (agent, owner) = spoil(&mut books, key);
        let before = books.visible();
        let events = books.0.send_with(&bid(owner, "2"), &Agent(agent));
        assert_eq!((reason(&events), events[0].session), (RejectReason::NotPermitted, agent), "{name}");
        books.0.send_with(&mass_cancel(owner, "3", MassScope::Session), &Agent(agent));
        let refusals = books.refusals(agent, &[for_key(owner, pay("t", "alice", "shop", 1))]);
        assert_eq!(refusals, [Some(RefusalDetail::KeyNotPermitted)], "{name}");
        assert_eq!((books.bids(), books.visible()), (1, before), "{name}");
    }
    let mut books = Books::with_web_node();
    let key = books.create("key", Scopes::ALL);
    assert_eq!(reason(&books.0.send(&bid(key, "1"))), RejectReason::NotLoggedOn, "a key needs an agent");
}

#[test]
fn a_key_needs_an_owner_a_scope_a_future_and_a_token_of_its_own() {
    let mut books = Books::with_web_node();
    let key = books.create("taken", Scopes::READ);
    books.operate(&RevokeKey { key, reserved: [0; 4], act: act() });
    let cases = [
        (HOUSE, "taken", Scopes::READ, 0, RejectReason::AlreadyDefined),
        (ParticipantId(7), "new", Scopes::READ, 0, RejectReason::UnknownParticipant),
        (HOUSE, "new", Scopes(0), 0, RejectReason::OutOfRange),
        (HOUSE, "new", Scopes(128), 0, RejectReason::OutOfRange),
        (HOUSE, "new", Scopes::READ, 1, RejectReason::OutOfRange),
    ];
    for (participant, text, scopes, expires, reason) in cases {
        assert_eq!(books.try_create(participant, text, (scopes, Nanos(expires))), Err(reason));
    }
}

#[test]
fn one_batch_serves_many_keys_each_within_its_scopes() {
    use RefusalDetail::{InvalidChain, KeyNotPermitted, LinkedFailed, OverQuota};
    let mut books = Books::with_web_node();
    let inside = books.create("inside", Scopes::TRANSFER);
    let outside = books.create("outside", Scopes::TRANSFER.with(Scopes::WITHDRAW));
    let bank = books.try_create(BANK, "bank", (Scopes::ALL, Nanos(0))).unwrap();
    let operations = [
        for_key(inside, pay("1", "alice", "shop", 100)),
        for_key(inside, pay("2", "alice", "bob", 10)),
        for_key(inside, hold("2", "alice", "bob", 10)),
        for_key(outside, pay("2", "alice", "bob", 10)),
        for_key(bank, pay("1", "bob", "alice", 3)),
        for_key(outside, status("3", "shop", AccountStatus::Frozen)),
        pay("4", "alice", "shop", 1).with(&ActsFor { key: inside, is_over_quota: 1 }),
    ];
    let not_permitted = Some(KeyNotPermitted);
    let expected = [None, not_permitted, not_permitted, None, None, not_permitted, Some(OverQuota)];
    assert_eq!(books.refusals(WEB, &operations), expected);
    assert_eq!(books.recipients(), [WEB; 7]);
    assert_eq!(["alice", "shop", "bob"].map(|name| books.cash(name)), [(893, 0), (100, 0), (7, 0)]);
    let repeated = books.send(ALICE, &[pay("1", "alice", "shop", 100)]);
    assert!(matches!(repeated[0].body, OwnedEvent::TransferRepeated(_)), "ids belong to the participant");

    let joined =
        chain([for_key(outside, pay("5", "alice", "bob", 1)), for_key(bank, pay("6", "bob", "alice", 1))]);
    assert_eq!(books.refusals(WEB, &joined), [Some(InvalidChain); 2]);
    let last_report = |books: &Books| books.exchange().session(WEB).unwrap().last_report.0;
    let (before, undone) = (last_report(&books), [open("5", "new"), pay("6", "alice", "bob", 1)]);
    assert_eq!(
        books.refusals(WEB, &chain(undone.map(|op| for_key(inside, op)))),
        [Some(LinkedFailed), not_permitted]
    );
    assert_eq!(last_report(&books), before + 2);
}

#[test]
fn sessions_of_a_participant_with_the_same_token_act_for_each_other() {
    let mut books = Books::with_web_node();
    accepted(&books.0.send(&bid(CAROL, "earlier")));
    [ALICE, CAROL, BOB].into_iter().for_each(|session| books.log_on(session, "desk"));
    accepted(&books.0.send_with(&bid(ALICE, "1"), &Agent(CAROL)));
    assert_eq!(reason(&books.0.send(&bid(ALICE, "1"))), RejectReason::DuplicateClOrdId);
    assert_eq!(reason(&books.0.send_with(&bid(ALICE, "2"), &Agent(BOB))), RejectReason::NotPermitted);
    books.0.send(&mass_cancel(BOB, "3", MassScope::Session));
    assert_eq!(books.bids(), 2);
    books.0.send(&mass_cancel(ALICE, "3", MassScope::Session));
    assert_eq!(books.bids(), 0);
    books.log_on(CAROL, "another desk");
    assert_eq!(reason(&books.0.send_with(&bid(ALICE, "4"), &Agent(CAROL))), RejectReason::NotPermitted);
}

#[test]
fn an_agent_turns_off_only_its_own_switch_and_that_of_the_key() {
    let mut books = Books::with_web_node();
    let (key, other_web) = (books.create("key", Scopes::TRADE), SessionId(5));
    books.trust(other_web, token("other"));
    books.log_on(other_web, "other");
    for (is_own, bids) in [(false, 1), (true, 0)] {
        books.0.send_with(&bid(key, "1"), &Agent(WEB));
        for (agent, ms) in [(WEB, 1_000), (other_web, 0)] {
            let mut attached = AttachmentBuffer::of(&CancelAfter(ms));
            attached.add(&Agent(agent));
            is_own.then(|| attached.add(&OwnSwitch(1)));
            let switch = mass_cancel(key, "switch", MassScope::Session);
            let frame = books.0.log.stamp_with((GATEWAY, INCARNATION), &switch, attached.get());
            books.0.apply(&frame);
        }
        books.pass(2);
        assert_eq!(books.bids(), bids);
    }
}

#[test]
fn the_agent_gets_the_rejection_of_a_quarantined_request() {
    let mut books = Books::with_web_node();
    let (key, attached) = (books.create("key", Scopes::TRADE), AttachmentBuffer::of(&Agent(WEB)));
    let frame = books.0.log.stamp_with((GATEWAY, INCARNATION), &bid(key, "1"), attached.get());
    books.0.replica.skip(&Frame::read(&frame).unwrap()).unwrap();
    assert_eq!(books.recipients(), [WEB]);
}

/// [`HOUSE`] has a bid of a key and one of [`ALICE`], and [`BOB`] has one for another participant. Returns the key and the orders.
fn with_three_bids() -> (Books, SessionId, [OrderId; 3]) {
    let mut books = Books::with_web_node();
    let key = books.create("a", Scopes::ALL);
    books.0.money(VAULT, Transfer::Deposit, 1_000_000_000);
    let of_key = accepted(&books.0.send_with(&bid(key, "key"), &Agent(WEB)));
    let of_alice = accepted(&books.0.send(&bid(ALICE, "alice")));
    let of_bob = accepted(&books.0.send(&for_account(VAULT, order(BOB, "bob", Side::Buy, 10, 100))));
    (books, key, [of_key, of_alice, of_bob])
}

#[test]
fn any_session_or_key_lists_and_cancels_the_orders_of_its_participant_and_of_no_other() {
    let (mut books, key, [of_key, _, of_bob]) = with_three_bids();
    let both = ["1 of 2: key is New", "2 of 2: alice is New"];
    assert_eq!(books.0.run(&mass_status(ALICE, MassScope::Participant)), both);
    assert_eq!(books.recipients(), [ALICE, ALICE]);
    assert_eq!(lines(&books.0.send_with(&mass_status(key, MassScope::Participant), &Agent(WEB))), both);
    assert_eq!(books.recipients(), [WEB, WEB]);

    let all = mass_cancel(ALICE, "x", MassScope::Participant);
    assert_eq!(lines(&books.0.send_with(&all, &NamedOrder(of_bob))), ["x refused: UnknownOrder"]);
    assert_eq!(lines(&books.0.send_with(&all, &CancelAfter(1_000))), ["x refused: UnsupportedOrder"]);
    books.operate(&RevokeKey { key, reserved: [0; 4], act: act() });
    let events = books.0.send_with(&all, &NamedOrder(of_key));
    assert_eq!(lines(&events), ["key Cancelled: MassCancel", "x: 1 cancelled"]);
    assert_eq!(events[0].session, key);

    // The order stays one of HOUSE, whose money it withholds.
    books.0.send(&AssignSession { session: ALICE, participant: BANK });
    assert_eq!(books.0.run(&mass_status(ALICE, MassScope::Participant)), ["1 of 1: bob is New"]);
    let other = books.create("b", Scopes::ALL);
    let events = books.0.send_with(&mass_cancel(other, "y", MassScope::Participant), &Agent(WEB));
    assert_eq!(lines(&events), ["alice Cancelled: MassCancel", "y: 1 cancelled"]);
    assert_eq!(
        books.0.run(&mass_cancel(WEB, "z", MassScope::Participant)),
        ["z refused: UnknownParticipant"]
    );
    assert_eq!(books.bids(), 1);
    books.0.audit();
}

#[test]
fn a_participants_own_kill_switch_lasts_and_does_not_undo_an_operators() {
    let (mut books, key, _) = with_three_bids();
    let turn = |books: &mut Books, is_on: bool| {
        lines(&books.0.send_with(&mass_cancel(ALICE, "x", MassScope::Participant), &KillSwitch(is_on.into())))
    };
    let refusal = |books: &mut Books| reason(&books.0.send_with(&bid(key, "new"), &Agent(WEB)));
    let set = |trading| SetTrading { participant: HOUSE, trading, reserved: [0; 3], act: act() };
    assert_eq!(turn(&mut books, false), ["x: 0 cancelled"]);
    assert_eq!(turn(&mut books, true).last().unwrap(), "x: 2 cancelled");
    assert_eq!(books.bids(), 1);
    books.restore(LIMITS);
    books.0.send(&set(Trading::Allowed));
    assert_eq!(refusal(&mut books), RejectReason::ParticipantStopped);
    assert_eq!(books.refusals(ALICE, &[open("wallet", "still-possible")]), [None]);
    books.0.send(&set(Trading::Stopped));
    turn(&mut books, false);
    assert_eq!(refusal(&mut books), RejectReason::ParticipantStopped);
    books.0.send(&set(Trading::Allowed));
    accepted(&books.0.send_with(&bid(key, "last"), &Agent(WEB)));
}

#[test]
fn posting_a_hold_to_another_participant_needs_the_scope_withdraw() {
    let mut books = Books::with_web_node();
    let (weak, strong) = (books.create("weak", Scopes::TRANSFER), books.create("strong", Scopes::ALL));
    books.run(
        ALICE,
        &[hold("h1", "alice", "bob", 1), hold("h2", "alice", "bob", 2), hold("h3", "alice", "shop", 4)],
    );
    let ends = [
        for_key(weak, end("e1", "h1", HoldAction::Post)),
        for_key(weak, end("e2", "h2", HoldAction::Void)),
        for_key(weak, end("e3", "h3", HoldAction::Post)),
        for_key(strong, end("e1", "h1", HoldAction::Post)),
    ];
    assert_eq!(books.refusals(WEB, &ends), [Some(RefusalDetail::KeyNotPermitted), None, None, None]);
    assert_eq!(books.cash("alice"), (995, 0));
}
