//! The statement of an account, read from the ledger of both databases.

use crate::support;
use payments::account_statement::output::Format;
use payments::database::account_statements::{self, Export, Parameters, StatementError};
use payments::database::migrations::{migrate, migrate_to};
use payments::database::{Connection, Value};
use payments::time::Time;
use serde_json::json;

const DAY_MS: i64 = 86_400_000;
/// 2026-12-01.
const DECEMBER: i64 = 1_796_083_200_000;
const NOW: Time = Time(DECEMBER + 20 * DAY_MS);

fn with_databases(test: impl Fn(&mut Connection)) {
    test(&mut Connection::open(":memory:").unwrap());
    if let Some(server) = support::Server::start() {
        test(&mut Connection::open(&server.address()).unwrap());
    }
}

/// Adds an entry of checkout `c-1` with the columns of schema 4. `row`: id, debit, credit, amount and currency.
fn add(connection: &mut Connection, row: &str, confirmed_at: Option<i64>) {
    let mut values: Vec<Value> = row.split(' ').map(Value::from).collect();
    values.push(confirmed_at.map(Time).into());
    connection
        .execute(
            "INSERT INTO ledger_entry (entry_id, debit_account, credit_account, amount, currency, confirmed_at, transaction_id, checkout_id, reason,
             booked_at) VALUES ($1, $2, $3, $4, $5, $6, $6, 'c-1', '=why', '2020-01-01T00:00:00.000Z')",
            &values,
        )
        .unwrap();
}

#[test]
fn pages_and_the_export_have_each_entry_of_the_period_once() {
    with_databases(|connection| {
        migrate(connection).unwrap();
        add(connection, "order/before clearing-x alice 100.00 EUR", Some(DECEMBER - 1));
        add(connection, "booking/finer alice payments-fees 0.005 EUR", Some(DECEMBER - 2));
        add(connection, "order/later clearing-x alice 7.00 EUR", Some(DECEMBER + 21 * DAY_MS));
        add(connection, "order/unconfirmed clearing-x alice 7.00 EUR", None);
        add(connection, "order/of-bob clearing-x bob 7.00 EUR", Some(DECEMBER));
        add(connection, "order/yen clearing-x alice 700 JPY", Some(DECEMBER));
        let add_many = |connection: &mut Connection| {
            for i in 0..2400 {
                let row = if i % 4 == 0 {
                    "pay-out/p-# alice clearing-x 1.00 EUR"
                } else {
                    "order/o-# clearing-x alice 0.50 EUR"
                };
                // The first millisecond has more entries than a page.
                let at = DECEMBER + if i < 1200 { 0 } else { i / 3 };
                add(connection, &row.replace('#', &i.to_string()), Some(at));
            }
            connection.batch("UPDATE ledger_entry SET transaction_id = entry_id")
        };
        connection.transaction(add_many).unwrap();

        let mut parameters =
            Parameters { currency: "eur".to_owned(), limit: "250".to_owned(), ..Parameters::default() };
        let mut lines = Vec::new();
        loop {
            let page = account_statements::page(connection, "alice", &parameters, NOW).unwrap();
            let json = page.to_json();
            assert_eq!([&json["opening"]["balance"], &json["closing"]["balance"]], ["99.995", "399.995"]);
            assert_eq!(json["totals"], json!({"sale": "900.00", "pay_out": "-600.00"}));
            lines.extend(page.lines);
            let Some(next) = json["next"].as_str() else { break };
            parameters.after = next.to_owned();
        }
        assert_eq!(lines.len(), 2400);
        assert!(lines.windows(2).all(|pair| pair[0].after.balance + pair[1].amount == pair[1].after.balance));

        let request = account_statements::request(connection, "alice", &parameters, NOW).unwrap();
        let mut export = Export::new(request, Format::Csv);
        let parts: Vec<_> = std::iter::from_fn(|| export.next_part(connection).unwrap()).collect();
        let text = String::from_utf8(parts.concat()).unwrap();
        assert!(parts.len() > 3 && text.contains(",pay_out,p-0,c-1,'=why,-1.00,"));
        assert_eq!(text.lines().count(), 2403);
        assert!(text.ends_with("2026-12-21T23:59:59.999Z,closing_balance,,,,,399.995,0.00,0.00,EUR,\n"));

        let euro = || Parameters { currency: "EUR".to_owned(), ..Parameters::default() };
        for (wrong, expected) in [
            (Parameters::default(), "currency: name one of EUR, JPY"),
            (Parameters { currency: "EURO".to_owned(), ..euro() }, "currency: "),
            (Parameters { limit: "1001".to_owned(), ..euro() }, "limit: "),
            (Parameters { after: "1".to_owned(), ..euro() }, "after: "),
        ] {
            let error = account_statements::page(connection, "alice", &wrong, NOW).unwrap_err();
            assert!(
                matches!(error, StatementError::Invalid(_)) && error.to_string().starts_with(expected),
                "{error}"
            );
        }
    });
}

#[test]
fn entries_of_schema_4_are_on_the_statement_of_their_seller() {
    with_databases(|connection| {
        migrate_to(connection, 4).unwrap();
        connection
            .batch(
                "INSERT INTO payment_event VALUES ('c-1', '', '', '', 'x', NULL, true, 'EUR', '', '', 1, false, 0, NULL, NULL, '', '', NULL);
                 INSERT INTO payment_order (payment_order_id, checkout_id, position, buyer_account, seller_account, amount, currency,
                     payment_order_status, ledger_updated, wallet_updated, refused_credits)
                 VALUES ('o-1', 'c-1', 0, '', 'alice', '100.00', 'EUR', 'SUCCESS', true, true, 0),
                     ('o-2', 'c-1', 1, '', 'bob', '9.00', 'EUR', 'SUCCESS', true, true, 0);
                 INSERT INTO refund VALUES ('c-1', 1, 'r-1', 'o-1', true, 1, '20.00', 'DONE', false, 0, NULL, '', '', '', NULL, NULL);
                 INSERT INTO dispute VALUES ('dp_1', 'pi_1', 'c-1', '80.00', 'EUR', '15.00', 'LOST', '', NULL, false, 0, NULL, '', 0, NULL, NULL, '');
                 INSERT INTO dispute_part VALUES ('dp_1', 0, 'o-1', 'alice', '80.00', '15.00', 'SETTLED', '0.00', 0)",
            )
            .unwrap();
        for (at, row) in [
            (1, "commission/o-1 clearing-x market 10.00 EUR"),
            (1, "held/o-1 clearing-x payments-held 90.00 EUR"),
            (2, "held/o-2 clearing-x payments-held 9.00 EUR"),
            (3, "refunded-held/c-1/r-1 payments-held clearing-x 18.00 EUR"),
            (3, "refunded-commission/c-1/r-1 market clearing-x 2.00 EUR"),
            (4, "dispute/dp_1/o-1/settle/0 payments-debts clearing-x 95.00 EUR"),
            (4, "dispute/dp_1/o-1/settle/1 clearing-x payments-fees 15.00 EUR"),
        ] {
            add(connection, row, Some(DECEMBER + at));
        }
        migrate(connection).unwrap();
        let page =
            account_statements::page(connection, "alice", &Parameters::default(), NOW).unwrap().to_json();
        assert_eq!(page["closing"], json!({"balance": "0.00", "held": "72.00", "debt": "95.00"}));
        let totals = json!({"sale": "100.00", "commission": "-8.00", "held": "-90.00", "refund": "-20.00", "released": "18.00",
            "dispute": "-80.00", "fee": "-15.00", "debt": "95.00"});
        assert_eq!(page["totals"], totals);
        assert_eq!(page["lines"].as_array().unwrap().len(), 9);
    });
}
