//! The database: the same behaviour in SQLite and PostgreSQL.

use crate::support;
use payments::database::checkouts::{self, Details};
use payments::database::migrations::{MIGRATIONS, migrate};
use payments::database::reconciliations::expected;
use payments::database::stories::{self, KnownAnswer};
use payments::database::{Connection, Database, DatabaseError, Value};
use payments::dispute::Transaction;
use payments::money::{Amount, Currency};
use payments::pay_in::{
    Action, Checkout, Input, Order, RefundReport, RefundState, SessionReport, SessionState,
};
use payments::reconciliation::EntryState;
use payments::shop_webhooks::events;
use payments::time::Time;
use std::time::Duration;

const NOW: Time = Time(1_798_104_600_123);

/// Runs a test with a new database of each kind.
fn with_databases(test: impl Fn(&str)) {
    let directory = tempfile::tempdir().unwrap();
    test(directory.path().join("payments.db").to_str().unwrap());
    if let Some(server) = support::Server::start() {
        test(&server.address());
    }
}

fn checkout(id: &str) -> Checkout {
    let eur = Currency::from_code("EUR").unwrap();
    let order = |name: &str, cents| {
        Order::new(format!("{id}-{name}"), name.to_owned(), Amount::from_minor(cents, eur))
    };
    let orders = vec![order("alice", 1250), order("bob", 5)];
    Checkout::new(id.to_owned(), eur, orders, NOW, NOW.after(Duration::from_secs(3600)))
}

fn details() -> Details {
    Details {
        buyer_info: "{}".to_owned(),
        seller_info: "null".to_owned(),
        credit_card_info: "\"tok_1\"".to_owned(),
        buyer_account: String::new(),
        provider: "sandbox".to_owned(),
        request_digest: "digest".to_owned(),
    }
}

fn open(address: &str) -> Connection {
    let mut connection = Connection::open(address).unwrap();
    migrate(&mut connection).unwrap();
    connection
}

#[test]
fn a_checkout_is_loaded_as_it_was_stored_at_every_step() {
    with_databases(|address| {
        let mut connection = open(address);
        let mut present = checkout("c-1");
        assert!(checkouts::create(&mut connection, &present, &details()).unwrap());
        assert!(!checkouts::create(&mut connection, &present, &details()).unwrap());
        let mut step = |present: &mut Checkout, change: &dyn Fn(&mut Checkout)| {
            let before = present.clone();
            change(present);
            checkouts::store(&mut connection, &before, present, "clearing-sandbox", NOW).unwrap();
            assert_eq!(checkouts::load(&mut connection, "c-1").unwrap().as_ref(), Some(&*present));
        };
        step(&mut present, &|checkout| drop(checkout.plan(NOW)));
        let report = |state| SessionReport {
            token: "cs_1".to_owned(),
            number: Some(1),
            state,
            url: Some("https://provider/1".to_owned()),
            payment: Some("pi_1".to_owned()),
            is_own: true,
            amount: Some((Amount::parse("12.55").unwrap(), Currency::from_code("EUR").unwrap())),
        };
        step(&mut present, &|checkout| checkout.handle(NOW, Input::Session(report(SessionState::Open))));
        step(&mut present, &|checkout| {
            checkout.handle(NOW, Input::Unanswered { reason: "timeout".to_owned(), wait: None });
        });
        step(&mut present, &|checkout| checkout.handle(NOW, Input::Session(report(SessionState::Paid))));
        step(&mut present, &|checkout| drop(checkout.plan(NOW)));
        step(&mut present, &|checkout| {
            let Some(Action::Credit { order, transaction_id, .. }) = checkout.plan(NOW) else {
                panic!("a seller gets money")
            };
            checkout.handle(NOW, Input::CreditRefused { order, transaction_id, reason: "closed".to_owned() });
        });
        step(&mut present, &|checkout| checkout.resume(NOW));
        step(&mut present, &|checkout| {
            checkout.handle(NOW, Input::Credited { order: "c-1-alice".to_owned(), held_before: None });
        });
        let second =
            SessionReport { token: "cs_2".to_owned(), number: Some(2), ..report(SessionState::Paid) };
        step(&mut present, &|checkout| checkout.handle(NOW, Input::Session(second.clone())));
        step(&mut present, &|checkout| drop(checkout.plan(NOW)));
        let refund = RefundReport {
            token: "re_1".to_owned(),
            payment: "pi_1".to_owned(),
            reference: Some("c-1/refund/page-2/0".to_owned()),
            order: None,
            amount: None,
            failure: None,
            created_at: NOW,
            state: RefundState::Done,
        };
        step(&mut present, &|checkout| checkout.handle(NOW, Input::Refund(refund.clone())));
        assert_eq!(present.refunds[0].state, RefundState::Done);
        step(&mut present, &|checkout| {
            drop(checkout.request_refund("r-1", "c-1-alice", None, NOW).cloned().unwrap());
        });
        step(&mut present, &|checkout| checkout.handle(NOW, Input::DebitRefused(2, "no funds".to_owned())));

        // The ledger has an entry for each seller; the first one is confirmed.
        let rows = connection
            .query("SELECT credit_account, amount, confirmed_at IS NULL AS is_open FROM ledger_entry ORDER BY credit_account", &[])
            .unwrap();
        let rows: Vec<(String, String, bool)> = rows
            .iter()
            .map(|row| {
                (row.get("credit_account").unwrap(), row.get("amount").unwrap(), row.get("is_open").unwrap())
            })
            .collect();
        assert_eq!(rows, [("alice".into(), "12.50".into(), false), ("bob".into(), "0.05".into(), true)]);
        for id in ["c-1", "c-1-bob", "cs_1", "pi_1"] {
            assert_eq!(checkouts::find(&mut connection, id).unwrap().as_deref(), Some("c-1"), "{id}");
        }

        // What a settlement file must contain.
        let entries = expected::entries(&mut connection, Time(0)).unwrap();
        let states: Vec<_> = entries.iter().map(|entry| (entry.id.as_str(), entry.state)).collect();
        assert_eq!(
            states,
            [
                ("c-1/1", EntryState::Booked),
                ("c-1/2", EntryState::Booked),
                ("c-1/refund/1", EntryState::Booked),
                ("c-1/refund/1/returned", EntryState::Pending)
            ]
        );
        assert_eq!(entries[2].amount, Amount::parse("-12.55").unwrap());
    });
}

#[test]
fn money_that_leaves_is_loaded_as_it_was_stored_at_every_step() {
    use payments::database::{account_checks, debtors, disputes, ledger_entries, pay_outs};
    use payments::dispute::{Dispute, DisputeReport, DisputeStatus, Input as News};
    use payments::pay_out::{Input as Answer, PayOut, PayOutReport, ProviderState};
    use payments::verification::{Check, Level, Limits};
    use payments::wallet::HoldState;
    let eur = Currency::from_code("EUR").unwrap();
    let amount = |text: &str| Amount::parse(text).unwrap();
    with_databases(|address| {
        let mut connection = open(address);
        let mut present = PayOut::new("p-1".into(), "alice".into(), amount("5"), eur, "ba_1".into(), NOW);
        assert!(pay_outs::create(&mut connection, &present).unwrap());
        assert!(!pay_outs::create(&mut connection, &present).unwrap());
        let report = PayOutReport {
            id: "p-1".to_owned(),
            account: "alice".to_owned(),
            token: "po_1".to_owned(),
            state: ProviderState::Paid,
            reason: None,
            amount: amount("5"),
            currency: eur,
            reversed: Amount::ZERO,
            destination: "ba_1".to_owned(),
            created_at: NOW,
        };
        let failed =
            PayOutReport { state: ProviderState::Failed, reason: Some("closed".into()), ..report.clone() };
        for input in [
            Answer::Hold(HoldState::Held, NOW),
            Answer::Unknown,
            Answer::Unanswered { reason: "timeout".to_owned(), wait: None },
            Answer::Report(report),
            Answer::Hold(HoldState::Posted, NOW),
            Answer::Report(failed),
            Answer::WalletRefused("frozen".to_owned()),
            Answer::Returned,
        ] {
            let before = present.clone();
            present.handle(NOW, input);
            present.plan(NOW);
            pay_outs::store(&mut connection, &before, &present, "clearing-sandbox", NOW).unwrap();
            assert_eq!(pay_outs::load(&mut connection, "p-1").unwrap().as_ref(), Some(&present));
        }
        assert!(!pay_outs::must_wait(&mut connection, &present).unwrap());
        assert_eq!(pay_outs::find(&mut connection, "po_1").unwrap(), Some(present));

        // A dispute of a payment with two sellers: what they lack is their debt, once.
        let mut paid = checkout("c-1");
        assert!(checkouts::create(&mut connection, &paid, &details()).unwrap());
        let before = paid.clone();
        let report = SessionReport {
            token: "cs_1".to_owned(),
            number: Some(1),
            state: SessionState::Paid,
            url: None,
            payment: Some("pi_1".to_owned()),
            is_own: true,
            amount: Some((amount("12.55"), eur)),
        };
        paid.handle(NOW, Input::Session(report));
        paid.plan(NOW);
        checkouts::store(&mut connection, &before, &paid, "clearing-sandbox", NOW).unwrap();
        let report = DisputeReport {
            has_unreadable_fee: false,
            id: "dp_1".to_owned(),
            payment: "pi_1".to_owned(),
            amount: amount("12.55"),
            currency: eur,
            fee: Some(amount("15")),
            transactions: vec![Transaction {
                in_balance: Some((amount("-12.55"), eur)),
                returned: Some(Amount::ZERO),
                returned_fee: Amount::ZERO,
            }],
            status: DisputeStatus::EvidenceDue,
            reason: "fraudulent".to_owned(),
            evidence_due: Some(NOW),
            created_at: NOW,
        };
        let mut present = Dispute::new(report, NOW);
        assert!(disputes::create(&mut connection, &present).unwrap());
        let created = disputes::load(&mut connection, "dp_1").unwrap().unwrap();
        disputes::store(&mut connection, &created, &present, "clearing-sandbox", NOW).unwrap();
        let (located, parts) =
            disputes::locate(&mut connection, &present, None, false, NOW).unwrap().unwrap();
        assert_eq!((located.as_str(), parts.len()), ("c-1", 2));
        for input in [
            News::Located(located, parts),
            News::Taken(0, amount("20")),
            News::Taken(1, Amount::ZERO),
            News::TransferRefused(1, "no".to_owned()),
            News::Settled(0),
            News::Settled(1),
            News::Settled(1),
        ] {
            let before = present.clone();
            present.handle(NOW, input);
            disputes::store(&mut connection, &before, &present, "clearing-sandbox", NOW).unwrap();
            assert_eq!(disputes::load(&mut connection, "dp_1").unwrap().as_ref(), Some(&present));
        }
        let debts = debtors::list(&mut connection).unwrap();
        assert_eq!(debts.iter().map(|debt| debt.owed).sum::<Amount>(), amount("7.55"));
        assert!(disputes::is_disputed(&mut connection, "c-1").unwrap());
        assert_eq!(disputes::list(&mut connection, true, 9).unwrap().len(), 1);
        let alice = debtors::load(&mut connection, "alice", eur).unwrap().unwrap();
        let mut paid_back = alice.clone();
        paid_back.handle(NOW, payments::dispute::debt::Input::Collected(alice.collections, alice.owed));
        debtors::store(&mut connection, &alice, &paid_back, NOW).unwrap();
        assert_eq!(debtors::load(&mut connection, "alice", eur).unwrap(), Some(paid_back));

        // What came from buyers, less what went back to them.
        let mut recent = |since| ledger_entries::recent_sales(&mut connection, "bob", eur, since).unwrap().0;
        assert_eq!((recent(Time(0)), recent(NOW)), (amount("0.05"), Amount::ZERO));
        let entries = expected::entries(&mut connection, Time(0)).unwrap();
        let ids: Vec<&str> = entries.iter().map(|entry| entry.id.as_str()).collect();
        assert_eq!(
            ids,
            ["c-1/1", "pay-out/p-1", "returned-pay-out/p-1", "dispute/dp_1", "reversed-dispute/dp_1"]
        );
        // The wallet has refused a transfer of each, and no operator has looked at it.
        let backlog = checkouts::backlog(&mut connection, NOW).unwrap();
        assert_eq!((backlog.stopped, backlog.evidence_due), (2, 1));

        let limits = Limits { unverified: amount("12.50"), basic: amount("100") };
        let mut refusal = |more: &str| {
            account_checks::rejection(&mut connection, &limits, &[("alice", amount(more))], eur).unwrap()
        };
        assert_eq!(refusal("0"), None);
        assert!(
            refusal("0.01").is_some_and(|(account, why)| account == "alice" && why.contains("12.50 EUR"))
        );
        let check = Check {
            level: Level::Basic,
            changed_at: NOW,
            changed_by: "anna".to_owned(),
            reason: "name seen".to_owned(),
        };
        account_checks::change(&mut connection, "alice", &check).unwrap();
        assert_eq!(account_checks::load(&mut connection, "alice").unwrap(), Some(check.clone()));
        assert_eq!(account_checks::changes(&mut connection, "alice").unwrap(), [check]);
    });
}

#[test]
fn a_checkout_belongs_to_one_process_until_its_lease_ends() {
    with_databases(|address| {
        let mut connection = open(address);
        for id in ["c-1", "c-2", "c-3"] {
            assert!(checkouts::create(&mut connection, &checkout(id), &details()).unwrap());
        }
        let lease = Duration::from_secs(30);
        let mut claim =
            |now: Time, most| checkouts::claim(&mut connection, now, lease, most, Time(0)).unwrap().len();
        assert_eq!((claim(Time(NOW.0 - 1), 9), claim(NOW, 2), claim(NOW, 9), claim(NOW, 9)), (0, 2, 1, 0));
        assert_eq!(claim(NOW.after(lease), 9), 3);
    });
}

#[test]
fn callers_that_share_a_url_claim_only_their_own_webhooks() {
    with_databases(|address| {
        let mut connection = open(address);
        let (callers, url) = (["books", "toys"], "https://shop.example/hook");
        for caller in callers {
            let sql =
                "INSERT INTO shop_event (event_id, checkout_id, kind, content, created_at, is_new, caller)
                       VALUES ($1, 'c-1', 'refund.done', '{}', $2, $3, $1)";
            connection.execute(sql, &[caller.into(), NOW.into(), true.into()]).unwrap();
        }
        let endpoints = callers.map(|caller| (caller.to_owned(), url.to_owned()));
        events::plan_deliveries(&mut connection, &endpoints, NOW).unwrap();
        for caller in callers {
            let due = events::claim(&mut connection, caller, url, NOW, Duration::from_secs(60), 9).unwrap();
            assert_eq!(due.iter().map(|delivery| delivery.event.as_str()).collect::<Vec<_>>(), [caller]);
        }
    });
}

#[test]
fn webhooks_and_answers_are_kept_once() {
    with_databases(|address| {
        let mut connection = open(address);
        let mut keep =
            |now| stories::keep_webhook(&mut connection, "sandbox", "evt_1", Some("c-1"), "{}", now).unwrap();
        assert_eq!((keep(NOW), keep(NOW)), (true, false));
        assert_eq!(stories::open_webhooks(&mut connection, "c-1").unwrap().len(), 1);
        stories::finish_webhook(&mut connection, "evt_1", NOW).unwrap();
        assert_eq!(stories::open_webhooks(&mut connection, "c-1").unwrap().len(), 0);

        let answer = KnownAnswer { request_digest: "d".to_owned(), status: 201, body: "{}".to_owned() };
        stories::keep_answer(&mut connection, "shop", "key", &answer, NOW).unwrap();
        assert_eq!(stories::answer_of(&mut connection, "shop", "key").unwrap(), Some(answer));
        assert_eq!(stories::answer_of(&mut connection, "other", "key").unwrap(), None);
        let day = Duration::from_secs(86_400);
        assert_eq!(stories::evict_responses(&mut connection, NOW.after(day), day).unwrap(), 0);
        assert_eq!(stories::evict_responses(&mut connection, NOW.after(day * 2), day).unwrap(), 1);
    });
}

#[test]
fn work_in_progress_of_schema_4_is_neither_repeated_nor_settled_without_a_person() {
    with_databases(|address| {
        let mut connection = Connection::open(address).unwrap();
        payments::database::migrations::migrate_to(&mut connection, 4).unwrap();
        for (id, state, stopped) in [("sent", "REQUESTED", "NULL"), ("failed", "FAILED", "'resend'")] {
            let rows = format!(
                "INSERT INTO payment_event (checkout_id, buyer_info, seller_info, credit_card_info, provider, is_payment_done, currency, created_at,
                 pay_until, accepted_session, wants_page, failures, stopped, leased_until, request_digest)
                 VALUES ('{id}', '', '', '', 'p', TRUE, 'EUR', '{NOW}', '{NOW}', 1, FALSE, 0, {stopped}, '{NOW}', '');
                 INSERT INTO payment_order (payment_order_id, checkout_id, position, buyer_account, seller_account, amount, currency,
                 payment_order_status, ledger_updated, wallet_updated, refused_credits)
                 VALUES ('{id}', '{id}', 0, '', 'alice', '10.00', 'EUR', 'SUCCESS', TRUE, TRUE, 0);
                 INSERT INTO hosted_session (checkout_id, session_number, session_state, is_unknown, requested_at, polls, provider_payment)
                 VALUES ('{id}', 1, 'PAID', FALSE, '{NOW}', 0, 'pi_{id}');
                 INSERT INTO refund (checkout_id, refund_number, refund_name, payment_order_id, is_debited, session_number, amount, refund_state,
                 is_unknown, failed_attempts, next_poll, created_at, reason) VALUES ('{id}', 1, 'r', '{id}', TRUE, 1, '4.00', '{state}', FALSE, 1, '{NOW}', '{NOW}', '');
                 INSERT INTO attempt (checkout_id, happened_at, kind, content) VALUES ('{id}', '{NOW}', 'request', 'refund 1')"
            );
            connection.batch(&rows).unwrap();
        }
        migrate(&mut connection).unwrap();

        // The request of the old program may be in flight under another idempotency key.
        let mut sent = checkouts::load(&mut connection, "sent").unwrap().unwrap();
        for (now, is_sent) in [(NOW, false), (NOW.after(Duration::from_secs(3600)), true)] {
            let Some(Action::FindRefund { reference, .. }) = sent.plan(now) else {
                panic!("the provider is asked")
            };
            assert_eq!(reference, "sent/refund/r/1");
            sent.handle(now, Input::NoRefund(1));
            assert_eq!(matches!(sent.plan(now), Some(Action::SendRefund { .. })), is_sent);
        }
        let mut failed = checkouts::load(&mut connection, "failed").unwrap().unwrap();
        assert_eq!(failed.plan(NOW), None);
        failed.resume(NOW);
        assert!(matches!(failed.plan(NOW), Some(Action::Repay { .. })));
    });
}

#[test]
fn disputes_of_schema_5_are_neither_returned_twice_nor_forgotten() {
    with_databases(|address| {
        let mut connection = Connection::open(address).unwrap();
        payments::database::migrations::migrate_to(&mut connection, 5).unwrap();
        let cases = [
            ("open", "NULL", "SETTLED", None),
            ("won", "'15.00'", "GIVEN_BACK", None),
            ("half", "'0.00'", "SETTLED", Some("10")),
        ];
        for (id, returned_fee, state, _) in cases {
            let status = if id == "open" { "LOST" } else { "WON" };
            let rows = format!(
                "INSERT INTO dispute (dispute_id, provider_payment, checkout_id, amount, currency, fee, returned_fee, dispute_status, reason, searches,
                 created_at, failures, leased_until, is_foreign) VALUES ('{id}', 'pi', 'c', '10.00', 'EUR', '15.00', {returned_fee}, '{status}', '', 0,
                 '{NOW}', 0, '{NOW}', FALSE);
                 INSERT INTO dispute_part (dispute_id, position, payment_order_id, account, amount, fee, part_state, taken, refusals, is_commission)
                 VALUES ('{id}', 0, 'o', 'alice', '10.00', '15.00', '{state}', '25.00', 0, FALSE)"
            );
            connection.batch(&rows).unwrap();
        }
        migrate(&mut connection).unwrap();
        for (id, _, _, due) in cases {
            let mut dispute = payments::database::disputes::load(&mut connection, id).unwrap().unwrap();
            let returns = dispute.plan(NOW).map(|_| dispute.next_change(0).total());
            assert_eq!(returns, due.map(|due| Amount::parse(due).unwrap()), "{id}");
            assert!(
                due.is_none() || dispute.parts[0].next_step() == "give-back",
                "the wallet may know the transfer by this id"
            );
        }
    });
}

#[test]
fn released_migrations_never_change_and_later_versions_are_refused() {
    // The digest of each released file. Add one for a new version; never change one.
    const RELEASED: [&str; 5] = [
        "225d72a5-1e0a-82be-b343-25844f106854",
        "28d4aa7e-daad-82da-916c-c1f711bf3d4b",
        "acb78f1b-8660-8644-9735-affb1a3b504d",
        "4d31e483-e513-8183-ba34-80632dbf15e3",
        "d2368352-2d0d-8510-95a3-6b08a7be22fe",
    ];
    let digests: Vec<String> =
        MIGRATIONS[..RELEASED.len()].iter().map(|sql| payments::ids::uuid_of(&[sql])).collect();
    assert_eq!(digests, RELEASED);
    with_databases(|address| {
        let mut connection = open(address);
        migrate(&mut connection).unwrap();
        connection
            .execute("INSERT INTO schema_version (version) VALUES ($1)", &[Value::Integer(99)])
            .unwrap();
        let error = migrate(&mut connection).expect_err("it is of a later release");
        assert!(matches!(error, DatabaseError::TooNew { found: 99, .. }), "{error}");
    });
}

#[test]
fn work_that_fails_is_undone_and_does_not_disturb_others() {
    with_databases(|address| {
        // Outside the runtime, since the client of PostgreSQL has one of its own.
        let database = Database::open(address).unwrap();
        let runtime = tokio::runtime::Runtime::new().unwrap();
        runtime.block_on(async {
            let add = |index: usize| {
                let database = database.clone();
                tokio::spawn(async move {
                    let work = move |connection: &mut Connection| {
                        let id = format!("evt_{index}");
                        stories::keep_webhook(connection, "sandbox", &id, None, "{}", NOW)?;
                        if index.is_multiple_of(3) {
                            Err(DatabaseError::Content("no".to_owned()))
                        } else {
                            Ok(())
                        }
                    };
                    database.run(work).await.is_ok()
                })
            };
            let tasks: Vec<_> = (0..200).map(add).collect();
            for (index, task) in tasks.into_iter().enumerate() {
                assert_eq!(task.await.unwrap(), index % 3 != 0);
            }
            let count = |connection: &mut Connection| connection.count("SELECT COUNT(*) FROM webhook", &[]);
            assert_eq!(database.run(count).await.unwrap(), 133);
        });
    });
}

#[test]
fn money_that_arrives_during_an_attempt_to_collect_a_debt_is_collected_at_once() {
    use payments::database::debtors;
    use payments::dispute::debt::Input::Empty;

    with_databases(|address| {
        let mut connection = Connection::open(address).unwrap();
        migrate(&mut connection).unwrap();
        let (eur, owed) = (Currency::from_code("EUR").unwrap(), Amount::parse("85").unwrap());
        let [paid_at, answered_at] = [1, 2].map(|seconds| NOW.after(Duration::from_secs(seconds)));
        for (account, is_paid) in [("alice", true), ("bob", false)] {
            debtors::add(&mut connection, account, eur, "dp_1", owed, NOW).unwrap();
            let planned = debtors::load(&mut connection, account, eur).unwrap().unwrap();
            if is_paid {
                debtors::wake(&mut connection, account, paid_at).unwrap();
            }
            let mut debtor = debtors::load(&mut connection, account, eur).unwrap().unwrap();
            debtor.finish_attempt(answered_at, planned.progress.due, Empty);
            assert_eq!(debtor.plan(answered_at).is_some(), is_paid);
        }
    });
}
