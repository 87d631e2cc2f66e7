//! Customers cannot take each other's names or room (docs/reference/matching.md, section 16).

use super::keys::{WEB, for_key};
use super::{Books, Op, forwarded, hold, open};
use exchange::Limits;
use exchange_messages::batch::{AddKey, LedgerRights, Open, RemoveKey};
use exchange_messages::command::{
    CreateCustomer, MoveShares, NewOrder, OpenAccountFor, RevokeKey, SetCustomerLimits, SetCustomerTerms,
    VoidHold,
};
use exchange_messages::customers::{CustomerTerms, FIRST_CREATED};
use exchange_messages::event::RejectReason;
use exchange_messages::keys::{Agent, Scopes, TokenHash};
use exchange_messages::market::MinimumValue;
use exchange_messages::strings::AddString;
use exchange_messages::terms::{
    AccountStatus, Overdraft, Phase, RiskLimits, SelfTrade, Side, Transfer, Verification,
};
use exchange_messages::{AccountId, AccountName, ClOrdId, InstrumentId, Money, ParticipantId, Qty};
use test_exchange::support::{
    ACME, ALICE, BANK, BOB, EUR, LIMITS, OwnedEvent, account_name, act, cancel, cl_ord_id, funds, lines,
    order, venue_under,
};
use wire::command::RulesVersion;
use wire::{AttachmentBuffer, Attachments, Nanos, Rules, SessionId};

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Customer {
    pub(super) participant: ParticipantId,
    pub(super) account: AccountId,
    pub(super) key: SessionId,
}

impl Books {
    pub(super) fn sign_up(&mut self, name: &str) -> Result<Customer, RejectReason> {
        let token = TokenHash::of_token(format!("{name} {:?}", self.0.replica.position()).as_bytes());
        let (account, verification, scopes) = (account_name(name), Verification::Verified, Scopes::ALL);
        let body = CreateCustomer {
            name: Default::default(),
            account,
            verification,
            scopes,
            expires: Nanos(0),
            token,
            act: act(),
        };
        let found = self.instruct(&body, Attachments::NONE).iter().find_map(|event| match event.body {
            OwnedEvent::SessionAssigned(body) => Some(Ok((body.participant, body.session))),
            OwnedEvent::AdministrationRefused(body) => Some(Err(body.reason)),
            _ => None,
        });
        let (participant, key) = found.unwrap()?;
        self.deposit(name, EUR, 100_000_000, None);
        Ok(Customer { participant, account: self.account(name), key })
    }

    fn request(&mut self, customer: Customer, operation: Op) -> String {
        self.run(WEB, &[for_key(customer.key, operation)]).remove(0)
    }

    fn can_open(&mut self, customer: Customer, name: &str) -> bool {
        let id = format!("o{}", self.0.replica.position().seq.0);
        let mut open =
            Op::new(&Open { name: AccountName::key_of(name.as_bytes()).unwrap(), id: cl_ord_id(&id) });
        open.attached.add_string(name.as_bytes());
        self.request(customer, open).contains("opened")
    }

    fn void_hold(&mut self, account: &str, hold: ClOrdId) -> String {
        let command = VoidHold { account: account_name(account), hold, act: act() };
        lines(&self.instruct(&command, Attachments::NONE)).remove(0)
    }

    fn trade(&mut self, customer: Customer, id: &str, side: Side, qty: u64) -> Vec<String> {
        let order = NewOrder { account: customer.account, ..order(customer.key, id, side, qty, 100) };
        lines(&self.0.send_with(&order, &Agent(WEB)))
    }

    pub(super) fn set_terms(&mut self, participant: ParticipantId, terms: CustomerTerms) {
        self.instruct(&SetCustomerTerms { participant, terms, act: act() }, Attachments::NONE);
    }

    fn give_shares(&mut self, account: AccountId, qty: u64) {
        self.0.shares(account, Transfer::Deposit, qty);
    }
}

fn with_two_customers() -> (Books, [Customer; 2]) {
    let mut books = Books::with_web_node();
    let customers = ["users:4711", "users:17"].map(|name| books.sign_up(name).unwrap());
    (books, customers)
}

#[test]
fn a_customer_cannot_open_the_name_of_the_next_one_or_one_below_another() {
    let (mut books, [anna, ben]) = with_two_customers();
    books.instruct(
        &OpenAccountFor { participant: BANK, account: account_name("bank:fees"), act: act() },
        Attachments::NONE,
    );
    for name in ["users:4712", "users:17:savings", "users:4712:savings", "bank:other", "alice:savings"] {
        assert!(!books.can_open(anna, name), "{name}");
    }
    for name in ["users:4711:savings", "savings", "savings:2027", "users"] {
        assert!(books.can_open(anna, name), "{name}");
    }
    assert!(!books.can_open(anna, "users:4712"), "the account `users` gives no right to it");
    assert!(!books.can_open(ben, "savings:2028") && books.can_open(ben, "users:17:savings"));
    assert!(books.run(ALICE, &[open("o9", "users:9")])[0].contains("opened"), "a configured participant");
    books.assert_survives_a_snapshot();
}

#[test]
fn a_name_that_another_owns_is_no_repeated_sign_up() {
    let (mut books, [anna, _]) = with_two_customers();
    assert!(books.can_open(anna, "ben"));
    assert_eq!(books.sign_up("users:4711"), Err(RejectReason::AlreadyDefined));
    assert_eq!([books.sign_up("ben"), books.sign_up("alice")], [Err(RejectReason::AccountNotPermitted); 2]);
}

#[test]
fn a_customer_gets_its_share_of_each_table_until_an_operator_raises_it() {
    let (mut books, [anna, ben]) = with_two_customers();
    books.set_terms(
        ParticipantId(0),
        CustomerTerms { accounts: 2, open_orders: 1, holds: 1, keys: 1, ..CustomerTerms::UNSET },
    );
    let mut round = 0;
    let mut take_one_of_each = |books: &mut Books, customer: Customer, name: &str| {
        round += 1;
        let token = TokenHash::of_token(format!("key {round}").as_bytes());
        let key = Op::new(&AddKey {
            id: cl_ord_id(&format!("k{round}")),
            scopes: Scopes::READ,
            expires: Nanos(0),
            token,
        });
        [
            books.can_open(customer, &format!("{name}:{round}")),
            books.trade(customer, &format!("b{round}"), Side::Buy, 10)[0].contains("accepted"),
            !books.request(customer, hold(&format!("h{round}"), name, "bob", 1)).contains("refused"),
            !books.request(customer, key).contains("refused"),
        ]
    };
    assert_eq!(take_one_of_each(&mut books, anna, "users:4711"), [true, true, true, false]);
    assert_eq!(take_one_of_each(&mut books, anna, "users:4711"), [false; 4]);
    assert_eq!(take_one_of_each(&mut books, ben, "users:17"), [true, true, true, false]);
    books.set_terms(anna.participant, CustomerTerms::INITIAL);
    assert_eq!(take_one_of_each(&mut books, anna, "users:4711"), [true; 4]);
    assert_eq!(take_one_of_each(&mut books, ben, "users:17"), [false; 4]);
    books.assert_survives_a_snapshot();
}

#[test]
fn an_operator_revokes_the_keys_that_a_key_has_made_or_all_of_its_participant() {
    let (mut books, [anna, _]) = with_two_customers();
    let keys_in = |events: &[test_exchange::support::SentEvent]| -> Vec<_> {
        let key = |body: &OwnedEvent| {
            if let OwnedEvent::SessionAssigned(body) = body { Some(body.session) } else { None }
        };
        events.iter().filter_map(|event| key(&event.body)).collect()
    };
    let mut make = |maker, name: &str| {
        let token = TokenHash::of_token(name.as_bytes());
        let add = AddKey { id: cl_ord_id(name), scopes: Scopes::ALL, expires: Nanos(0), token };
        keys_in(&books.send(WEB, &[for_key(maker, Op::new(&add))]))[0]
    };
    let (leaked, sibling) = (make(anna.key, "leaked"), make(anna.key, "sibling"));
    let child = make(leaked, "child");
    let grandchild = make(child, "grandchild");
    books.assert_survives_a_snapshot();
    let revoke = |key| RevokeKey { key, reserved: [0; 4], act: act() };
    assert_eq!(keys_in(&books.instruct(&revoke(leaked), Attachments::NONE)), [child, grandchild, leaked]);
    let all = AttachmentBuffer::of(&exchange_messages::operators::AllKeys(1));
    assert_eq!(keys_in(&books.instruct(&revoke(sibling), all.get())), [anna.key, sibling]);
}

#[test]
fn revoked_keys_count_against_no_limit() {
    let (mut books, [anna, _]) = with_two_customers();
    for round in 0..1_100 {
        let token = TokenHash::of_token(format!("key {round}").as_bytes());
        let add =
            AddKey { id: cl_ord_id(&format!("a{round}")), scopes: Scopes::READ, expires: Nanos(0), token };
        let events = books.send(WEB, &[for_key(anna.key, Op::new(&add))]);
        let OwnedEvent::SessionAssigned(created) = events.last().unwrap().body else {
            panic!("{round}: {events:?}")
        };
        books
            .request(anna, Op::new(&RemoveKey { id: cl_ord_id(&format!("r{round}")), key: created.session }));
    }
    books.assert_survives_a_snapshot();
}

#[test]
fn one_customer_cannot_fill_the_holdings_and_unused_ones_are_free_the_next_day() {
    let (mut books, [anna, ben]) = with_two_customers();
    // The day's volume keeps a holding, which a round trip against Ben leaves without shares.
    books.give_shares(ben.account, 10);
    let take = |books: &mut Books, number: u32| {
        let (name, id) = (format!("users:4711:{number}"), format!("b{number}"));
        assert!(books.can_open(anna, &name));
        books.deposit(&name, EUR, 1_000_000, None);
        let anna = Customer { account: books.account(&name), ..anna };
        let is_accepted = books.trade(anna, &id, Side::Buy, 10)[0].contains("accepted");
        if is_accepted {
            books.trade(ben, &format!("s{number}"), Side::Sell, 10);
            books.trade(anna, &format!("s{number}"), Side::Sell, 10);
            books.trade(ben, &id, Side::Buy, 10);
        }
        is_accepted
    };
    let taken = (0..LIMITS.holdings).take_while(|number| take(&mut books, *number)).count();
    assert_eq!(taken as u32, LIMITS.holdings / 2);
    assert_eq!(books.trade(ben, "b", Side::Buy, 10), ["b accepted"]);

    books.give_shares(books.account("users:4711:3"), 10);
    books.0.limits(ben.account, |limits| limits.order_qty = Qty(20));
    books.0.phase(Phase::Closed);
    books.0.end_day();
    books.0.audit();
    books.assert_survives_a_snapshot();
    books.0.go_through(&[Phase::PreOpen, Phase::Continuous]);
    assert_eq!(books.0.position(books.account("users:4711:3")), 10);
    let again = (100..100 + LIMITS.holdings).take_while(|number| take(&mut books, *number)).count();
    assert_eq!(again, taken - 1, "one has shares");
    assert_eq!(books.trade(ben, "large", Side::Buy, 30), ["large refused: OrderQtyLimit"]);
}

#[test]
fn a_holding_is_freed_when_its_last_order_ends_and_a_used_up_quota_is_a_final_rejection() {
    let (mut books, [anna, _]) = with_two_customers();
    books.set_terms(anna.participant, CustomerTerms { holdings: 1, ..CustomerTerms::UNSET });
    assert!(books.can_open(anna, "users:4711:other"));
    books.deposit("users:4711:other", EUR, 1_000_000, None);
    let other = Customer { account: books.account("users:4711:other"), ..anna };
    assert_eq!(books.trade(anna, "a", Side::Buy, 10), ["a accepted"]);
    assert_eq!(books.trade(other, "b", Side::Buy, 10), ["b refused: PositionLimit"]);
    books.0.send_with(&cancel(anna.key, "c", "a", Side::Buy), &Agent(WEB));
    books.assert_survives_a_snapshot();
    assert_eq!(books.trade(other, "b", Side::Buy, 10), ["b accepted"]);
}

#[test]
fn the_holdings_grow_with_the_customers() {
    let mut books = Books::with(Limits { holdings: 2, ..LIMITS });
    for number in 0..20 {
        let account = books.sign_up(&format!("users:{number}")).unwrap().account;
        let (direction, qty) = (Transfer::Deposit, Qty(10));
        books.0.send(&MoveShares { account, instrument: ACME, direction, reserved: [0; 7], qty, act: act() });
        assert_eq!(books.0.position(account), 10);
    }
}

#[test]
fn customers_have_the_default_limits_and_self_trade_prevention_and_others_do_not() {
    let (mut books, [anna, _]) = with_two_customers();
    let limits = RiskLimits { order_qty: Qty(20), ..RiskLimits::default() };
    books.instruct(
        &SetCustomerLimits { instrument: InstrumentId::ALL, limits, act: act() },
        Attachments::NONE,
    );
    books.set_terms(
        ParticipantId(0),
        CustomerTerms { self_trade: SelfTrade::CancelNewest, ..CustomerTerms::UNSET },
    );
    books.give_shares(anna.account, 100);
    assert!(books.trade(anna, "large", Side::Buy, 30)[0].contains("refused"));
    assert_eq!(books.trade(anna, "b", Side::Buy, 20), ["b accepted"]);
    assert!(books.trade(anna, "s", Side::Sell, 20).iter().all(|line| !line.contains("filled")));
    let of_house =
        NewOrder { account: test_exchange::support::SAVINGS, ..order(ALICE, "h", Side::Buy, 30, 100) };
    assert_eq!(books.0.run(&of_house), ["h accepted"]);
    books.0.limits(anna.account, |limits| limits.order_qty = Qty(30));
    assert_eq!(books.trade(anna, "own", Side::Buy, 30), ["own accepted"]);
    books.assert_survives_a_snapshot();
}

#[test]
fn an_order_below_the_minimum_value_is_rejected() {
    let (mut books, [anna, _]) = with_two_customers();
    // 20 shares at 1.00, in ten-thousandths of a euro.
    books.change(ACME, &AttachmentBuffer::of(&MinimumValue(Money(200_000))));
    assert_eq!(books.trade(anna, "small", Side::Buy, 10), ["small refused: OrderValueLimit"]);
    assert_eq!(books.trade(anna, "enough", Side::Buy, 20), ["enough accepted"]);
    books.assert_survives_a_snapshot();
}

#[test]
fn customers_of_rules_6_are_isolated_from_rules_7_on_and_keep_what_they_have() {
    let mut books = Books(venue_under(Rules(6), LIMITS, funds));
    books.admit_web_node();
    let anna = books.sign_up("users:4711").unwrap();
    assert_eq!(anna.participant, ParticipantId(FIRST_CREATED));
    assert!(
        (0..1_001).all(|number| books.can_open(anna, &format!("own-{number}")))
            && books.can_open(anna, "users:1")
    );
    books.0.send(&RulesVersion { rules: Rules(7), reserved: [0; 4] });
    assert!(!books.can_open(anna, "users:2") && books.can_open(anna, "users:4711:more"));
    books.assert_survives_a_snapshot();
}

#[test]
fn a_customer_cannot_open_a_name_of_the_payment_service_or_one_with_invisible_characters() {
    let (mut books, [anna, _]) = with_two_customers();
    let long = format!("clearing-{}", "x".repeat(60));
    for name in ["payments-held", &long, " bob", "bob ", "bob\u{a0}", "b\u{200b}ob", "\u{202e}bob"] {
        assert!(!books.can_open(anna, name), "{name:?}");
    }
    for name in ["payments", "my-payments-held", "Müller & Söhne"] {
        assert!(books.can_open(anna, name), "{name}");
    }
    assert_eq!(books.sign_up("payments-fees"), Err(RejectReason::NotPermitted));
    assert_eq!(books.sign_up("bob "), Err(RejectReason::OutOfRange));
    assert!(books.run(ALICE, &[open("o9", "payments-held")])[0].contains("opened"));
    books.grant(anna.participant, LedgerRights::CUSTODY);
    assert!(books.can_open(anna, &long));
}

#[test]
fn rules_7_accept_the_names_that_rules_8_reject() {
    let mut books = Books(venue_under(Rules(7), LIMITS, funds));
    books.admit_web_node();
    let anna = books.sign_up("payments-fees").unwrap();
    assert!(books.can_open(anna, "payments-held") && books.can_open(anna, "bob "));
}

#[test]
fn an_operator_voids_a_customers_hold_but_no_services_and_none_in_transit() {
    let (mut books, [anna, _]) = with_two_customers();
    let id = cl_ord_id("h");
    books.grant(BANK, LedgerRights::CUSTODY);
    books.run(BOB, &[hold("h", "users:4711", "bob", 20), open("o2", "to-paris")]);
    books.run(ALICE, &[hold("h", "alice", "bob", 5)]);
    books.request(anna, hold("h", "users:4711", "shop", 1));
    assert_eq!(books.void_hold("users:4711", id), "h Void: 0 moved, 1 released");
    assert_eq!(books.void_hold("users:4711", id), "refused: UnknownHold");
    assert_eq!(books.cash("users:4711").1, 20, "the custodian's hold stays");
    assert_eq!(books.void_hold("alice", id), "refused: NotPermitted");
    books.set_status("shop", AccountStatus::Closed, Overdraft::Refused);
    assert_eq!(books.exchange().account_status(books.account("shop")).unwrap().0, AccountStatus::Closed);

    books.set_status("to-paris", AccountStatus::Open, Overdraft::Allowed);
    let (sent, _) = forwarded(&books.move_to_paris("users:17"))[0];
    assert_eq!(books.void_hold("users:17", sent), "refused: UnknownHold");
    books.assert_survives_a_snapshot();
}
