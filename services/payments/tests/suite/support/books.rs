//! Statements in the layouts of banks and providers, and a database to reconcile them with.

use payments::database::migrations::migrate;
use payments::database::{Connection, Value};
use payments::money::{Amount, Currency};
use payments::reconciler;
use payments::reconciliation::{Class, Files, Outcome, Settings};
use payments::statement::{self, Spelling, Statement};
use payments::time::Time;
use std::io::Cursor;

/// 2026-03-31. All files are of that month.
pub(crate) const NOW: Time = Time(1_774_915_200_000);
pub(crate) const CLEARING: &str = "clearing-stripe";

pub(crate) fn statements(text: &str) -> Vec<Statement> {
    statement::read(&mut Cursor::new(text), Spelling::default())
        .unwrap_or_else(|error| panic!("{error}\n{text}"))
}

pub(crate) fn files<T: AsRef<str>>(texts: &[T]) -> Files {
    Files::new(texts.iter().flat_map(|text| statements(text.as_ref())).collect())
}

pub(crate) fn decimal(cents: i64) -> String {
    Amount::from_units(cents, 2).to_text(Currency::from_code("EUR").unwrap())
}

/// The classes of the mismatches that wait for people.
pub(crate) fn open_classes(outcome: &Outcome) -> Vec<Class> {
    let open = outcome.mismatches.iter().filter(|mismatch| mismatch.disposition.is_open());
    open.map(|mismatch| mismatch.class).collect()
}

/// A line of a bank: the day, cents, and the text. Debits are the bank's fees.
pub(crate) type BankLine = (u32, i64, String);

pub(crate) fn bank_line(day: u32, cents: i64, text: &str) -> BankLine {
    (day, cents, text.to_owned())
}

/// A statement of these days, whose lines have no id of their own.
pub(crate) fn mt940(number: &str, [first, last]: [u32; 2], opening: i64, lines: &[BankLine]) -> String {
    let mark = |cents: i64| if cents < 0 { 'D' } else { 'C' };
    let amount = |cents: i64| decimal(cents.abs()).replace('.', ",");
    let balance = |day: u32, cents: i64| format!("{}2603{day:02}EUR{}", mark(cents), amount(cents));
    let line = |(day, cents, text): &BankLine| {
        let code = if *cents < 0 { "CHG" } else { "TRF" };
        format!(":61:2603{day:02}{}{}N{code}NONREF//000000\n:86:{text}\n", mark(*cents), amount(*cents))
    };
    let closing = opening + lines.iter().map(|(_, cents, _)| cents).sum::<i64>();
    let (opening, closing) = (balance(first, opening), balance(last, closing));
    format!(
        ":20:X\n:25:1\n:28C:{number}\n:60F:{opening}\n{}:62F:{closing}\n-\n",
        lines.iter().map(line).collect::<String>()
    )
}

/// A file of one day that was made at `hour`. Status 1 is an update, 2 a deletion, 3 a correction.
pub(crate) fn bai2(status: u32, day: u32, hour: u32, opening: i64, lines: &[BankLine]) -> String {
    let line = |(_, cents, text): &BankLine| {
        format!("16,{},{},Z,,,{text}\n", if *cents < 0 { 698 } else { 165 }, cents.abs())
    };
    let closing = opening + lines.iter().map(|(_, cents, _)| cents).sum::<i64>();
    let total = opening + closing + lines.iter().map(|(_, cents, _)| cents.abs()).sum::<i64>();
    format!(
        "01,a,b,260331,{hour:02}00,1,,,2/\n02,b,a,{status},2603{day:02},,EUR/\n03,1,,010,{opening},,,015,{closing},,/\n{}49,{total},1/\n98,{total},1,1/\n99,{total},1,1/\n",
        lines.iter().map(line).collect::<String>()
    )
}

/// A balance transaction of Stripe, in euro cents.
#[derive(Clone, Debug, Default)]
pub(crate) struct Transaction {
    pub(crate) day: u32,
    pub(crate) category: &'static str,
    pub(crate) source: String,
    pub(crate) gross: i64,
    pub(crate) fee: i64,
    /// What the customer paid, if that was in dollars.
    pub(crate) dollars: Option<i64>,
    /// The id and the day of the automatic pay-out that contains it.
    pub(crate) pay_out: Option<(String, u32)>,
}

pub(crate) fn transaction(
    day: u32,
    category: &'static str,
    source: &str,
    gross: i64,
    fee: i64,
) -> Transaction {
    Transaction { day, category, source: source.to_owned(), gross, fee, ..Transaction::default() }
}

/// An itemized report that names each object by its source alone.
pub(crate) fn stripe(transactions: &[Transaction]) -> String {
    let mut text = "balance_transaction_id,created,currency,gross,fee,net,reporting_category,source_id,customer_facing_amount,\
                    customer_facing_currency,automatic_payout_id,automatic_payout_effective_at\n"
        .to_owned();
    for Transaction { day, category, source, gross, fee, dollars, pay_out } in transactions {
        let facing = dollars.map_or(",".to_owned(), |cents| format!("{},usd", decimal(cents)));
        let pay_out =
            pay_out.as_ref().map_or(",".to_owned(), |(id, day)| format!("{id},2026-03-{day:02} 00:00:00"));
        let amounts = [*gross, *fee, gross - fee].map(decimal).join(",");
        text += &format!(
            "txn_{category}_{source},2026-03-{day:02} 10:00:00,eur,{amounts},{category},{source},{facing},{pay_out}\n"
        );
    }
    text
}

/// The report "Payouts", whose amounts are positive.
pub(crate) fn stripe_pay_outs(pay_outs: &[Transaction]) -> String {
    let row = |Transaction { day, source, gross, .. }: &Transaction| {
        let amount = decimal(-gross);
        format!(
            "{source},2026-03-{day:02} 00:00:00,eur,{amount},0.00,{amount},payout,txn_payout_{source},paid\n"
        )
    };
    let header = "payout_id,effective_at,currency,gross,fee,net,reporting_category,balance_transaction_id,payout_status\n";
    header.to_owned() + &pay_outs.iter().map(row).collect::<String>()
}

/// A batch of Adyen on the day of its number. Each row has a type, a reference, net cents and a fee.
pub(crate) fn adyen(account: &str, batch: u32, rows: &[(&str, String, i64, i64)]) -> String {
    let mut text = "Merchant Account,Psp Reference,Merchant Reference,Creation Date,Type,Modification Reference,Net Currency,\
                    Net Debit (NC),Net Credit (NC),Commission (NC),Batch Number\n"
        .to_owned();
    for (kind, reference, net, fee) in rows {
        let (ids, modification) = match *kind {
            "Settled" => (format!("P{reference},{reference}"), ""),
            _ => (",".to_owned(), reference.as_str()),
        };
        let amounts = [(-net).max(0), *net.max(&0), *fee].map(decimal).join(",");
        text += &format!(
            "{account},{ids},2026-03-{batch:02} 10:00:00,{kind},{modification},EUR,{amounts},{batch}\n"
        );
    }
    text
}

/// The service's database, without the service.
pub(crate) struct Books {
    pub(crate) connection: Connection,
}

/// Runs a test with the address of a new database of each kind.
pub(crate) fn with_each_database(test: impl Fn(&str)) {
    let directory = tempfile::tempdir().unwrap();
    test(directory.path().join("payments.db").to_str().unwrap());
    if let Some(server) = super::Server::start() {
        test(&server.address());
    }
}

pub(crate) fn settings() -> Settings {
    reconciler::settings(CLEARING.to_owned(), 5)
}

impl Books {
    pub(crate) fn open(address: &str) -> Self {
        let mut connection = Connection::open(address).unwrap();
        migrate(&mut connection).unwrap();
        Self { connection }
    }

    pub(crate) fn in_memory() -> Self {
        Self::open(":memory:")
    }

    /// Checkout `c-N`, paid at its first page with payment `pi_N` and charge `ch_N`.
    pub(crate) fn sell(&mut self, n: usize, day: u32, cents: i64, currency: &str) {
        let (at, amount) = (format!("2026-03-{day:02}T09:00:00.000Z"), decimal(cents));
        self.run(&format!(
            "INSERT INTO payment_event (checkout_id, buyer_info, seller_info, credit_card_info, provider, is_payment_done, currency, created_at,
              pay_until, wants_page, failures, leased_until, request_digest)
              VALUES ('c-{n}', '{{}}', '{{}}', '{{}}', 'stripe', TRUE, '{currency}', '{at}', '{at}', FALSE, 0, '{at}', '');
             INSERT INTO payment_order (payment_order_id, checkout_id, position, buyer_account, seller_account, amount, currency,
              payment_order_status, ledger_updated, wallet_updated, refused_credits)
              VALUES ('o-{n}', 'c-{n}', 0, '', 'alice', '{amount}', '{currency}', 'SUCCESS', TRUE, TRUE, 0);
             INSERT INTO hosted_session (checkout_id, session_number, session_state, is_unknown, provider_token, requested_at, polls, provider_payment)
              VALUES ('c-{n}', 1, 'PAID', FALSE, 'cs_{n}', '{at}', 0, 'pi_{n}')"
        ));
        let event = format!(
            r#"{{"type": "charge.succeeded", "data": {{"object": {{"id": "ch_{n}", "payment_intent": "pi_{n}"}}}}}}"#
        );
        payments::charges::keep(&mut self.connection, "stripe", &event, NOW).unwrap();
    }

    /// A refund of checkout `c-N` that the provider has made.
    pub(crate) fn refund(&mut self, n: usize, number: u32, day: u32, cents: i64, token: &str) {
        let (at, amount) = (format!("2026-03-{day:02}T09:00:00.000Z"), decimal(cents));
        self.run(&format!(
            "INSERT INTO refund (checkout_id, refund_number, refund_name, is_debited, session_number, amount, refund_state, is_unknown,
             failed_attempts, provider_token, next_poll, created_at, reason)
             VALUES ('c-{n}', {number}, 'r-{number}', TRUE, 1, '{amount}', 'DONE', FALSE, 0, '{token}', '{at}', '{at}', '')"
        ));
    }

    pub(crate) fn run(&mut self, sql: &str) {
        self.connection.batch(sql).unwrap_or_else(|error| panic!("{error}: {sql}"));
    }

    /// The first column of each row.
    pub(crate) fn column(&mut self, sql: &'static str, parameters: &[Value]) -> Vec<String> {
        self.connection.column(sql, parameters).unwrap()
    }

    /// Reconciles these files at once, and checks that the outcome has the mismatches that the database has.
    pub(crate) fn read<T: AsRef<str>>(&mut self, texts: &[T]) -> Outcome {
        let outcome =
            reconciler::reconcile(&mut self.connection, &files(texts), None, &settings(), NOW).unwrap();
        let open = outcome.mismatches.iter().filter(|mismatch| mismatch.disposition.is_open());
        let mut ids: Vec<String> = open.map(|mismatch| mismatch.id()).collect();
        ids.sort();
        assert_eq!(ids, self.open_mismatches(), "{outcome:#?}");
        outcome
    }

    pub(crate) fn open_mismatches(&mut self) -> Vec<String> {
        let mut ids = self.column("SELECT mismatch_id FROM mismatch WHERE closed_at IS NULL", &[]);
        ids.sort();
        ids
    }

    /// The cents that postings have added to an account.
    pub(crate) fn posted(&mut self, account: &str, currency: &str) -> i64 {
        let mut sum = |sql| {
            let amounts = self.column(sql, &[account.into(), currency.into()]);
            amounts.iter().map(|amount| Amount::parse(amount).unwrap().to_units(2).unwrap()).sum::<i64>()
        };
        sum("SELECT amount FROM ledger_entry WHERE credit_account = $1 AND currency = $2")
            - sum("SELECT amount FROM ledger_entry WHERE debit_account = $1 AND currency = $2")
    }

    pub(crate) fn fees(&mut self) -> i64 {
        -self.posted("payments-fees", "EUR")
    }

    pub(crate) fn at_bank(&mut self) -> i64 {
        -self.posted("payments-bank", "EUR")
    }
}
