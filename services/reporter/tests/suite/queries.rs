//! Runs the queries of `docs/report-kit`. The tests are skipped, with a message, where
//! DuckDB or PostgreSQL is not installed (`.ci/install-tools` installs both).

use crate::history::ExchangeHistory;
use exchange_messages::command::{
    BustTrade, CorrectTrade, DefineCurrency, DefineInstrument, MoveMoney, MoveShares, NewOrder, SetPhase,
};
use exchange_messages::terms::{Checks, InstrumentTerms, OrderType, Phase, Side, Terms};
use exchange_messages::{
    AccountId, CurrencyCode, CurrencyId, InstrumentId, Money, Price, Qty, Symbol, TradeId,
};
use follower::View as _;
use node::configuration::Destination;
use reporter::contracts::{ContractChange, PaidTrade};
use reporter::parts::Task;
use reporter::records::{AttributedOrder, Balance, OpenOrder, Position, Transfer};
use reporter::table::schema;
use reporter::{Reporter, Settings, Store, end_of_day};
use serde_json::{Value, json};
use std::io::Write as _;
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use test_exchange::pair::OwnedCommand;
use test_exchange::support::{ALICE, BOB, cancel, order, with_terms};
use test_support::skip::{has, needs};
use wire::operators::OperatorAction;
use wire::{Event, SessionId};

const DOCUMENT: &str = include_str!("../../../../docs/reference/reports.md");
const CAROL: SessionId = SessionId(3);

/// Runs queries in the current directory and prints the rows of each.
const ASK: &str = "
import decimal, duckdb, json, sys
def text(value):
    return f'{value:f}' if isinstance(value, decimal.Decimal) else str(value)
database = duckdb.connect()
answers = []
for query in json.load(sys.stdin):
    answer = database.execute(query)
    answers.append(answer.fetchall() if answer.description else [])
print(json.dumps(answers, default=text))
";

/// The query of `docs/report-kit` with this name.
pub(crate) fn query(name: &str) -> &'static str {
    let file = format!(
        "../../docs/report-kit/{}.sql",
        name.replace("a participant's", "participant").replace(' ', "-")
    );
    std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(file)).expect(name).leak()
}

/// The Python that has DuckDB. Skips the test if there is none.
pub(crate) fn python() -> Option<PathBuf> {
    has(needs::DUCKDB, "python3", &["-c", "import duckdb"]).then(|| "python3".into())
}

pub(crate) fn ask(python: &Path, directory: &Path, queries: &[String]) -> Vec<Value> {
    let mut process = Command::new(python)
        .args(["-c", ASK])
        .current_dir(directory)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    process.stdin.take().unwrap().write_all(json!(queries).to_string().as_bytes()).unwrap();
    let output = process.wait_with_output().unwrap();
    assert!(output.status.success(), "DuckDB refuses a query");
    serde_json::from_slice(&output.stdout).unwrap()
}

/// Some columns of an answer as text, without zeros at the end of decimals.
pub(crate) fn columns(answer: &Value, columns: &[usize]) -> Vec<Vec<String>> {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let short = |value: &Value| match text(value) {
        number if number.contains('.') && number.ends_with('0') => {
            number.trim_end_matches('0').trim_end_matches('.').to_owned()
        }
        other => other,
    };
    let rows = answer.as_array().unwrap().iter();
    rows.map(|row| columns.iter().map(|column| short(&row[*column])).collect()).collect()
}

/// An order for instrument I1 from the owner of this account.
fn of(account: u32, order: NewOrder) -> OwnedCommand {
    NewOrder { account: AccountId(account), ..order }.into()
}

/// A trading day that is small enough to be checked by hand. Fees: 0.1003 % for the maker, 0.2507 % for the
/// taker.
fn scenario() -> Vec<OwnedCommand> {
    let act = OperatorAction::default();
    vec![
        of(1, order(ALICE, "s1", Side::Sell, 100, 1_000)),
        of(3, order(BOB, "b1", Side::Buy, 60, 1_000)),
        of(4, order(CAROL, "b2", Side::Buy, 40, 1_005)),
        of(1, order(ALICE, "b3", Side::Buy, 50, 990)),
        of(3, order(BOB, "s2", Side::Sell, 20, 990)),
        BustTrade { trade: TradeId(3), act }.into(),
        CorrectTrade { trade: TradeId(2), price: Price(995), qty: Qty(40), act }.into(),
        of(4, order(CAROL, "b4", Side::Buy, 10, 980)),
        cancel(CAROL, "c4", "b4", Side::Buy).into(),
        of(4, order(CAROL, "x1", Side::Sell, 10, 1_001)),
        of(3, order(BOB, "b5", Side::Buy, 10, 990)),
    ]
}

/// Writes the reports of a history as the node does.
pub(crate) fn write(history: &ExchangeHistory, directory: &Path) {
    let store = Store::open(&Destination::Directory(directory.join("reports"))).unwrap();
    let settings = Settings { cluster: 7, open_orders: 1 << 10, trades: 1 << 10, rows: 400 };
    let mut reporter = Reporter::new(&settings, store.progress(7).unwrap());
    for bytes in &history.events {
        reporter.handle(&Event::read(bytes).unwrap()).unwrap();
        while let Some(task) = reporter.next_task() {
            match task {
                Task::Files(files) => store.write(files).unwrap(),
                Task::EndOfDay { day, upto } => {
                    let replica = &history.ends[&day.date];
                    assert!(replica.position().seq >= upto.seq);
                    store.write(&end_of_day::files(replica, reporter.record_builder(), *day, 7)).unwrap();
                }
            }
            reporter.complete_task();
        }
    }
}

#[test]
fn the_documented_queries_return_the_trades_and_orders() {
    let Some(python) = python() else { return };
    let mut history = ExchangeHistory::new();
    history.execute(scenario());
    history.pause();
    history.pause();
    let history = history.and_draw(20_261_220, 4_000, 9);
    let directory = tempfile::tempdir().unwrap();
    write(&history, directory.path());

    let set = |what: &str, value: &str| format!("SET VARIABLE {what} = {value}");
    let mut queries = vec![query("tables").to_owned(), query("settings").to_owned()];
    queries.extend([set("symbol", "'I1'"), set("participant", "3")]);
    let first = queries.len();
    queries.extend(
        ["trade history", "a participant's orders", "book at midnight"].map(|name| query(name).to_owned()),
    );
    queries.push(set("participant", "1"));
    queries.push(query("a participant's day").to_owned());
    let reconciled = queries.len();
    for day in history.ends.keys() {
        queries.push(set("day", &format!("DATE '{day}'")));
        queries.extend(
            ["reconcile positions", "reconcile money", "trial balance"].map(|name| query(name).to_owned()),
        );
    }
    let answers = ask(&python, directory.path(), &queries);

    assert_eq!(
        columns(&answers[first], &[1, 2, 3, 4, 5, 6]),
        [["1", "10", "60", "P2", "P1", "trade"], ["2", "9.95", "40", "P3", "P1", "correction"]],
        "the third was undone"
    );
    assert_eq!(
        columns(&answers[first + 1], &[3, 5, 6, 7, 8, 9, 10, 11]),
        [
            ["buy", "40", "10.05", "filled", "null", "40", "10", "1.0028"],
            ["buy", "10", "9.8", "cancelled", "requested", "0", "null", "0"],
            ["sell", "10", "10.01", "refused", "off tick", "0", "null", "0"],
        ]
    );
    assert_eq!(columns(&answers[first + 2], &[0, 1, 2, 3]), [["buy", "9.9", "40", "2"]]);
    let sums = columns(&answers[first + 4], &[0, 1, 2, 3, 4, 5]);
    assert_eq!(sums, [["I1", "null", "null", "100", "998", "1.0009"]]);

    assert!(history.ends.len() >= 3, "{:?}", history.ends.keys());
    for (day, answers) in history.ends.keys().zip(answers[reconciled..].chunks(4)) {
        let groups = columns(&answers[3], &[1, 2]);
        assert!(groups.iter().any(|row| row[0] == "bank" && row[1].starts_with('-')), "{day}: {groups:?}");
        let is_zero = |row: &Vec<String>| row[1].parse() == Ok(0.0);
        assert!(groups.iter().filter(|row| row[0] == "total").all(is_zero), "{day}: {groups:?}");
        assert_eq!(
            answers[1..3],
            [json!([]), json!([])],
            "{day}: the reports differ from what the engine holds"
        );
    }

    // The queries must detect errors: without the trades of one instrument, positions and money differ.
    let trades_of = |day| directory.path().join(format!("reports/trades/day={day}/symbol=I1"));
    std::fs::remove_dir_all(history.ends.keys().map(trades_of).find(|folder| folder.exists()).unwrap())
        .unwrap();
    let mut again = queries[..2].to_vec();
    again.extend(queries[queries.len() - 4..][..3].iter().cloned());
    let answers = ask(&python, directory.path(), &again);
    assert!(answers[3..].iter().all(|rows| !rows.as_array().unwrap().is_empty()), "{answers:?}");
}

#[test]
fn the_trial_balance_has_the_groups_of_the_command() {
    let Some(python) = python() else { return };
    let queries = [
        "SET VARIABLE day = 1",
        "CREATE MACRO precise(value, exact, name) AS value",
        "CREATE MACRO files(path) AS TABLE SELECT 1 AS day, 'USD' AS currency, 'bank' AS account, -1006 AS balance, '' AS exact",
        "CREATE TABLE balances AS SELECT 1 AS day, 'USD' AS currency, 1 AS available, 0 AS withheld, '' AS exact, range AS account, \
         if(range < 6, [NULL, 'ann', 'users:a', 'users:b', 'clearing-x:1', 'to-paris'][range + 1], range || ':x') AS account_name \
         FROM range(1006)",
        query("trial balance"),
    ];
    let answers = ask(&python, Path::new("."), &queries.map(str::to_owned));
    let groups = columns(&answers[4], &[1, 2]).into_iter().map(|row| row.join(" "));
    assert_eq!(
        groups.filter(|row| !row.starts_with(|c: char| c.is_ascii_digit())).collect::<Vec<_>>(),
        [
            "bank -1006",
            "clearing-x:1 1",
            "groups left out 3",
            "numbered accounts 1",
            "other accounts 1",
            "to-paris 1",
            "users:* 2",
            "total 0"
        ]
    );
}

#[test]
fn a_day_has_the_same_trades_for_readers_in_every_time_zone() {
    let Some(python) = python() else { return };
    let history = ExchangeHistory::draw(20_261_221, 10_000, 9);
    let directory = tempfile::tempdir().unwrap();
    write(&history, directory.path());
    let trade_history = query("trade history").trim_end().trim_end_matches(';');
    let read_in = |zone: &str| {
        let mut queries = vec![format!("SET TimeZone = '{zone}'"), query("tables").to_owned()];
        queries.push("SET VARIABLE symbol = 'I1'".to_owned());
        queries.push(query("trades for postgresql").replace("getvariable('day')", "DATE '2026-12-20'"));
        let (first, days) = (queries.len(), history.ends.keys());
        for day in days {
            queries.push(format!("SET VARIABLE day = DATE '{day}'"));
            queries.push(format!("SELECT trade, price, quantity FROM ({trade_history}) ORDER BY trade"));
            queries.push("SELECT count(*) FROM trades WHERE time::DATE = getvariable('day')".to_owned());
        }
        let answers = ask(&python, directory.path(), &queries);
        let (message, by_time): (Vec<_>, Vec<_>) =
            answers[first..].chunks(3).map(|answers| (answers[1].clone(), answers[2].clone())).unzip();
        (message, by_time, std::fs::read_to_string(directory.path().join("trades.csv")).unwrap())
    };
    let (message, by_time, file) = read_in("UTC");
    assert!(message.iter().map(|rows| rows.as_array().unwrap().len()).sum::<usize>() > 50, "{message:?}");
    // Earlier trades can be corrected on that day.
    let mut matched = file.lines().skip(1).filter(|line| line.contains(",trade,"));
    assert!(file.lines().count() > 10 && matched.all(|line| line.contains(",2026-12-20 ")), "{file}");
    for zone in ["Asia/Tokyo", "America/New_York", "Australia/Sydney"] {
        let (there, by_local_time, file_there) = read_in(zone);
        assert_eq!(there, message, "{zone}");
        assert_eq!(file_there, file, "{zone}");
        assert_ne!(by_local_time, by_time, "{zone}: there are trades that are of another day there");
    }
}

/// A PostgreSQL server for one test.
struct Server {
    programs: PathBuf,
    home: tempfile::TempDir,
    process: Child,
}

/// PostgreSQL does not run as root, so it gets this user.
const NOBODY: u32 = 65_534;

/// A command that runs as another user if the test runs as root.
fn unprivileged(program: &Path) -> Command {
    let mut command = Command::new(program);
    if std::fs::metadata("/proc/self").unwrap().uid() == 0 {
        command.uid(NOBODY).gid(NOBODY);
    }
    command.stdout(Stdio::null()).stderr(Stdio::null());
    command
}

impl Server {
    /// Starts the server. Skips the test if PostgreSQL is not installed.
    fn start() -> Option<Self> {
        let programs = test_support::postgresql::programs()?;
        let home = tempfile::tempdir().unwrap();
        if std::fs::metadata("/proc/self").unwrap().uid() == 0 {
            std::os::unix::fs::chown(home.path(), Some(NOBODY), Some(NOBODY)).unwrap();
        }
        let data = home.path().join("data");
        let made = unprivileged(&programs.join("initdb"))
            .args(["--username=postgres", "--auth=trust", "--no-sync", "-D"])
            .arg(&data)
            .current_dir(home.path())
            .status()
            .unwrap();
        assert!(made.success(), "initdb fails");
        // It listens on a Unix socket only.
        let process = unprivileged(&programs.join("postgres"))
            // A killed server would leave its files in /dev/shm.
            .args(["-c", "dynamic_shared_memory_type=mmap"])
            .args(["-c", "listen_addresses=", "-k"])
            .arg(home.path())
            .arg("-D")
            .arg(&data)
            .current_dir(home.path())
            .spawn()
            .unwrap();
        let server = Self { programs, home, process };
        test_support::wait::until("PostgreSQL starts", || {
            server.ask(server.home.path(), "SELECT 1").status.success()
        });
        Some(server)
    }

    fn ask(&self, directory: &Path, script: &str) -> Output {
        let mut process = Command::new(self.programs.join("psql"))
            .args(["-v", "ON_ERROR_STOP=1", "-qtA", "-U", "postgres", "-h"])
            .arg(self.home.path())
            .current_dir(directory)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        process.stdin.take().unwrap().write_all(script.as_bytes()).unwrap();
        process.wait_with_output().unwrap()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let mut stop = unprivileged(&self.programs.join("pg_ctl"));
        let _ = stop.args(["stop", "-m", "immediate", "-D"]).arg(self.home.path().join("data")).status();
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn a_day_imported_into_postgresql_repeatedly_is_there_once() {
    let (Some(python), Some(server)) = (python(), Server::start()) else { return };
    let mut history = ExchangeHistory::new();
    history.execute(scenario());
    // Until the day is over, so that its files are written.
    (0..8).for_each(|_| history.pause());
    let history = history.and_draw(1, 20, 1);
    let directory = tempfile::tempdir().unwrap();
    write(&history, directory.path());
    let day = format!("SET VARIABLE day = DATE '{}'", history.ends.keys().next().unwrap());
    let sums = "SELECT count(*), sum(value)::TEXT, sum(buyer_fee + seller_fee)::TEXT FROM ";
    let queries = [
        format!("{}{day}", query("tables")),
        query("trades for postgresql").to_owned(),
        format!("{sums} 'reports/trades/*/*/*.parquet' WHERE day = getvariable('day')"),
    ];
    let answers = ask(&python, directory.path(), &queries);
    let [count, value, fees] = [0, 1, 2].map(|column| answers[2][0][column].to_string().replace('"', ""));
    assert!(count.parse::<u32>().unwrap() > 3, "{count}");
    for _ in 0..2 {
        let taken = server.ask(directory.path(), query("trades into postgresql"));
        assert!(taken.status.success(), "{taken:?}");
        let message = server.ask(directory.path(), &format!("{sums} trades"));
        assert_eq!(String::from_utf8_lossy(&message.stdout).trim(), format!("{count}|{value}|{fees}"));
    }
    let stands =
        server.ask(directory.path(), "SELECT what FROM trades_as_they_stand WHERE trade <= 3 ORDER BY trade");
    assert_eq!(String::from_utf8_lossy(&stands.stdout).trim(), "trade\ncorrection\nbust");
}

/// Writes the reports of a day with half a bitcoin traded, and with values that do not fit their columns. Returns the queries that
/// prepare DuckDB for that day.
fn day_of_fractions(directory: &Path) -> Vec<String> {
    let (act, currency, direction) =
        (OperatorAction::default(), CurrencyId(3), exchange_messages::terms::Transfer::Deposit);
    let instrument =
        |id, symbol: &[u8], price_decimals, quantity_decimals, checks, currency| -> OwnedCommand {
            let plain = InstrumentTerms::plain(
                InstrumentId(id),
                Symbol::new(symbol).unwrap(),
                price_decimals,
                Price(1),
                Qty(1),
            );
            DefineInstrument {
                terms: InstrumentTerms { checks, currency, ..plain }
                    .with_quantity_decimals(quantity_decimals),
            }
            .into()
        };
    let money = |account, currency, amount| -> OwnedCommand {
        MoveMoney {
            account: AccountId(account),
            currency,
            direction,
            reserved: 0,
            amount: Money(amount),
            act,
        }
        .into()
    };
    let for_instrument =
        |id, account, order| of(account, with_terms(order, |terms| terms.instrument = InstrumentId(id)));
    let mut history = ExchangeHistory::new();
    history.execute([
        DefineCurrency {
            currency,
            decimals: 10,
            reserved: [0; 5],
            code: CurrencyCode::new(b"USDT").unwrap(),
        }
        .into(),
        instrument(5, b"BTC-USD", 2, 8, Checks::Funds, currency),
        instrument(6, b"DUST", 9, 8, Checks::None, CurrencyId(0)),
        money(3, currency, 1_000_000_000_000_000),
        money(5, CurrencyId(2), 1 << 99),
        MoveShares {
            account: AccountId(1),
            instrument: InstrumentId(5),
            direction,
            reserved: [0; 7],
            qty: Qty(250_000_000),
            act,
        }
        .into(),
        for_instrument(5, 1, order(ALICE, "s1", Side::Sell, 75_000_001, 6_000_000)),
        for_instrument(5, 3, order(BOB, "b1", Side::Buy, 50_000_000, 6_000_000)),
        for_instrument(6, 1, order(ALICE, "s2", Side::Sell, 150_000_001, 2_000_000_001)),
        for_instrument(6, 3, order(BOB, "b2", Side::Buy, 150_000_001, 2_000_000_001)),
        for_instrument(1, 4, order(CAROL, "huge", Side::Buy, u64::MAX, 1_000)),
    ]);
    (0..3).for_each(|_| history.pause());
    history.execute([money(3, currency, 1)]);
    write(&history, directory);
    vec![query("tables").to_owned(), query("settings").to_owned()]
}

#[test]
fn the_documented_queries_have_fractions_and_name_what_does_not_fit() {
    let Some(python) = python() else { return };
    let directory = tempfile::tempdir().unwrap();
    let mut queries = day_of_fractions(directory.path());
    queries.extend(
        ["trade history", "book at midnight", "reconcile positions"].map(|name| query(name).to_owned()),
    );
    queries.push(
        "SELECT position, open_sells FROM positions WHERE symbol = 'BTC-USD' ORDER BY account".to_owned(),
    );
    queries.push("SELECT value FROM trades WHERE symbol = 'DUST'".to_owned());
    queries.push("SET VARIABLE participant = 2".to_owned());
    queries.extend(["a participant's orders", "a participant's day"].map(|name| query(name).to_owned()));
    let answers = ask(&python, directory.path(), &queries);
    assert_eq!(columns(&answers[6], &[0]), [["3.0000000215"]]);
    assert_eq!(columns(&answers[2], &[2, 3]), [["60000", "0.5"]]);
    assert_eq!(columns(&answers[3], &[0, 1, 2]), [["sell", "60000", "0.25000001"]]);
    assert_eq!(answers[4], json!([]));
    assert_eq!(columns(&answers[5], &[0, 1]), [["2", "0.25000001"], ["0.5", "0"]]);
    assert_eq!(
        columns(&answers[8], &[5, 9, 10]),
        [["0.5", "0.5", "60000"], ["1.50000001", "1.50000001", "2.000000001"]]
    );
    assert_eq!(columns(&answers[9], &[0, 1, 2])[0], ["BTC-USD", "0.5", "30000"]);

    queries.truncate(2);
    queries.push(query("values that do not fit").to_owned());
    let value = r#"{"value":"3.00000002150000001"}"#;
    assert_eq!(
        columns(&ask(&python, directory.path(), &queries)[2], &[0, 2]),
        [
            ["balances", r#"{"available":"6338253001141147007483531026.88"}"#],
            ["orders", value],
            ["orders", value],
            ["orders", r#"{"quantity":"18446744073709551615"}"#],
            ["trades", value],
            ["transfers", r#"{"amount":"6338253001141147007483516026.88"}"#],
        ]
    );
}

#[test]
fn postgresql_gets_fractions_and_every_digit_of_a_value() {
    let (Some(python), Some(server)) = (python(), Server::start()) else { return };
    let directory = tempfile::tempdir().unwrap();
    let mut queries = day_of_fractions(directory.path());
    queries.push(query("trades for postgresql").to_owned());
    ask(&python, directory.path(), &queries);
    // The second time the table has whole numbers in smallest units, which the documented steps must correct.
    let whole =
        "DROP VIEW trades_as_they_stand; ALTER TABLE trades ALTER quantity TYPE BIGINT USING quantity * 1e8;
        CREATE VIEW trades_as_they_stand AS SELECT * FROM trades;";
    for before in [String::new(), format!("{whole}{}", query("quantities with decimals in postgresql"))] {
        let taken = server.ask(directory.path(), &format!("{before}{}", query("trades into postgresql")));
        assert!(taken.status.success(), "{taken:?}");
        let rows = server.ask(
            directory.path(),
            "SELECT trim_scale(quantity), trim_scale(value) FROM trades ORDER BY trade",
        );
        assert_eq!(String::from_utf8_lossy(&rows.stdout), "0.5|30000\n1.50000001|3.00000002150000001\n");
    }
}

#[test]
fn a_market_order_in_a_call_is_in_the_book_at_midnight_without_a_price() {
    let Some(python) = python() else { return };
    let (instrument, act) = (InstrumentId(1), OperatorAction::default());
    let mut history = ExchangeHistory::new();
    history.execute(
        [Phase::Halted, Phase::OpeningAuction]
            .map(|phase| SetPhase { instrument, phase, reserved: [0; 3], act }.into()),
    );
    let at_market = |terms: &mut Terms| (terms.order_type, terms.price) = (OrderType::Market, Price(0));
    history.execute([
        of(1, order(ALICE, "b1", Side::Buy, 10, 990)),
        of(3, with_terms(order(BOB, "b2", Side::Buy, 20, 0), at_market)),
    ]);
    (0..3).for_each(|_| history.pause());
    history.execute([cancel(ALICE, "c1", "b1", Side::Buy).into()]);
    let directory = tempfile::tempdir().unwrap();
    write(&history, directory.path());
    let queries = ["SELECT before, \"limit\", open FROM 'reports/books/*/*.parquet' WHERE queue = 'book' ORDER BY before".to_owned()];
    assert_eq!(
        columns(&ask(&python, directory.path(), &queries)[0], &[0, 1, 2]),
        [["0", "null", "20"], ["1", "9.9", "10"]]
    );
}

#[test]
fn the_document_names_every_column() {
    let tables = [
        schema::<PaidTrade>(),
        schema::<ContractChange>(),
        schema::<AttributedOrder>(),
        schema::<Transfer>(),
        schema::<Balance>(),
        schema::<Position>(),
        schema::<OpenOrder>(),
    ];
    for heading in tables.iter().flatten() {
        let name = heading.name.trim_start_matches("buyer_").trim_start_matches("seller_");
        assert!(DOCUMENT.contains(&format!("`{name}`")), "{} is not explained", heading.name);
    }
    assert!(DOCUMENT.contains("`log_sequence`"));
}
