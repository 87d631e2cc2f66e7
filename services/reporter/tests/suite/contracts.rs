//! Contracts in the reports: their terms, what their fills and settlements pay, and their pools.

use crate::history::ExchangeHistory;
use crate::queries::{ask, columns, python, query, write};
use exchange_messages::attachment::KeepPhases;
use exchange_messages::command::{EndContract, EndDay, ListContract, NewOrder, RaiseLimit, SettleContract};
use exchange_messages::contracts::ReduceOnly;
use exchange_messages::market::Fees;
use exchange_messages::terms::{EngineLimit, Side};
use exchange_messages::{
    AccountId, AttachmentKind, CommandKind, CurrencyId, InstrumentId, Price, Qty, Symbol,
};
use follower::View as _;
use persist::Reader;
use reporter::parts::StoreProgress;
use reporter::{Reporter, Settings};
use serde_json::json;
use test_exchange::support::{ALICE, BOB, act, order, with_terms};
use wire::{AttachmentBuffer, Attachments, Event, Nanos};
use zerocopy::IntoBytes;

const QUESTION: &str = "Will it rain in Zürich?";
const RAIN: InstrumentId = InstrumentId::of_contract(u16::MAX, 1);

/// Account 1 buys 10 at 0.60 and sells 4 at 0.70 on the first day. On the second, the contract is settled at 1, and removed.
fn history() -> ExchangeHistory {
    let (mut history, act, none) = (ExchangeHistory::new(), act(), Attachments::NONE);
    let raise = RaiseLimit { limit: EngineLimit::Instruments, reserved: [0; 3], value: 100, act };
    history.execute_with(CommandKind::RaiseLimit as u8, raise.as_bytes(), none);
    let listing = ListContract {
        symbol: Symbol::new(b"RAIN").unwrap(),
        currency: CurrencyId(1),
        price_decimals: 2,
        quantity_decimals: 0,
        tick: Price(1),
        lot: Qty(1),
        cap: Price(100),
        expiry: Nanos(1 << 62),
        act,
    };
    let mut attached = AttachmentBuffer::default();
    attached.add_bytes(AttachmentKind::Description, QUESTION.as_bytes());
    attached.add_bytes(AttachmentKind::FeeSchedule, Fees { maker: 0, taker: 10_000 }.as_bytes());
    history.execute_with(CommandKind::ListContract as u8, listing.as_bytes(), attached.get());
    for (session, account, id, side, qty, price) in [
        (ALICE, 1, "a1", Side::Buy, 10, 60),
        (BOB, 3, "b1", Side::Sell, 10, 60),
        (ALICE, 1, "reducing", Side::Sell, 10, 90),
        (ALICE, 1, "a2", Side::Sell, 4, 70),
        (BOB, 3, "b2", Side::Buy, 4, 70),
    ] {
        let order = NewOrder { account: AccountId(account), ..order(session, id, side, qty, price) };
        let order = with_terms(order, |terms| terms.instrument = RAIN);
        let attached =
            if id == "reducing" { AttachmentBuffer::of(&ReduceOnly(1)) } else { Default::default() };
        history.execute_with(CommandKind::NewOrder as u8, order.as_bytes(), attached.get());
    }
    (0..2).for_each(|_| history.pause());
    let end = EndContract { instrument: RAIN, at: Nanos(0), act };
    history.execute_with(CommandKind::EndContract as u8, end.as_bytes(), none);
    let settle = SettleContract { instrument: RAIN, price: Price(100), act };
    history.execute_with(CommandKind::SettleContract as u8, settle.as_bytes(), none);
    for _ in 0..2 {
        let keep_phases = AttachmentBuffer::of(&KeepPhases(1));
        history.execute_with(CommandKind::EndDay as u8, EndDay { act }.as_bytes(), keep_phases.get());
        (0..3).for_each(|_| history.pause());
    }
    history
}

#[test]
fn a_removed_contract_stays_in_the_reports_and_each_of_its_days_balances() {
    let Some(python) = python() else { return };
    let directory = tempfile::tempdir().unwrap();
    write(&history(), directory.path());
    let mut queries = [
        query("tables"),
        "SELECT state, final_price, pool, description FROM files('contracts/*/*.parquet') ORDER BY log_event",
        "SELECT buyer_amount, buyer_realized, seller_amount, seller_realized, buyer_fee + seller_fee, pool FROM trades ORDER BY trade",
        "SELECT account, symbol, amount, realized, pool FROM transfers WHERE contract = 'RAIN' ORDER BY log_event, currency NULLS FIRST",
        "SELECT position, entry_price FROM positions WHERE symbol = 'RAIN' ORDER BY account",
        "SELECT reason FROM orders WHERE reduce_only",
    ]
    .map(str::to_owned)
    .to_vec();
    for day in [19, 20] {
        queries.push(format!("SET VARIABLE day = DATE '2026-12-{day}'"));
        queries.extend(
            ["reconcile positions", "reconcile money", "trial balance"].map(|name| query(name).to_owned()),
        );
    }
    let answers = ask(&python, directory.path(), &queries);
    assert_eq!(
        columns(&answers[1], &[0, 1, 2, 3]),
        [
            ["trading", "null", "0", QUESTION],
            ["ended", "null", "6", QUESTION],
            ["settling", "1", "6", QUESTION],
            ["settled", "1", "0", QUESTION]
        ]
    );
    assert_eq!(
        columns(&answers[2], &[0, 1, 2, 3, 4, 5]),
        [["-6", "0", "-4", "0", "0.04", "10"], ["1.2", "-0.4", "2.8", "0.4", "0.012", "6"]]
    );
    assert_eq!(
        columns(&answers[3], &[0, 1, 2, 3, 4]),
        [
            ["1", "RAIN", "-6", "null", "null"],
            ["1", "null", "6", "2.4", "0"],
            ["3", "RAIN", "6", "null", "null"],
            ["3", "null", "0", "-2.4", "0"]
        ]
    );
    assert_eq!(columns(&answers[4], &[0, 1]), [["6", "0.6"], ["-6", "0.6"]]);
    assert_eq!(answers[5], json!([["position shrank"]]));
    for (answers, pools) in answers[6..].chunks(4).zip([vec!["6"], vec![]]) {
        assert_eq!(answers[1..3], [json!([]), json!([])], "the reports differ from what the engine holds");
        let groups = columns(&answers[3], &[1, 2]);
        let of =
            |group: &str| groups.iter().filter(|row| row[0] == group).map(|row| &*row[1]).collect::<Vec<_>>();
        assert_eq!(of("pools"), pools);
        assert!(!of("total").is_empty() && of("total").iter().all(|total| *total == "0"), "{groups:?}");
    }
}

#[test]
fn contracts_share_one_folder() {
    let directory = tempfile::tempdir().unwrap();
    write(&history(), directory.path());
    let folders = std::fs::read_dir(directory.path().join("reports/trades/day=2026-12-19")).unwrap();
    assert_eq!(folders.map(|folder| folder.unwrap().file_name()).collect::<Vec<_>>(), ["symbol=_contracts"]);
}

#[test]
fn a_reporter_that_is_restored_after_every_event_writes_the_same_files() {
    let settings = Settings { cluster: 7, open_orders: 1 << 10, trades: 1 << 10, rows: 1_000 };
    let (history, mut written) = (history(), [Vec::new(), Vec::new()]);
    for (is_restored, written) in [false, true].into_iter().zip(&mut written) {
        let (mut reporter, mut progress) =
            (Reporter::new(&settings, StoreProgress::default()), StoreProgress::default());
        let store = reporter::Store::of(std::sync::Arc::new(object_store::memory::InMemory::new())).unwrap();
        for bytes in &history.events {
            reporter.handle(&Event::read(bytes).unwrap()).unwrap();
            while let Some(task) = reporter.next_task() {
                if let reporter::parts::Task::Files(files) = task {
                    store.write(files).unwrap();
                    progress = store.progress(7).unwrap();
                    written.extend(files.iter().cloned());
                }
                reporter.complete_task();
            }
            if is_restored {
                let mut state = Vec::new();
                reporter.save(&mut state);
                reporter = Reporter::new(&settings, progress);
                reporter.restore(&mut Reader::new(&state)).unwrap();
            }
        }
    }
    assert_eq!(written[0].iter().filter(|file| file.path.starts_with("contracts/")).count(), 2);
    assert_eq!(written[0], written[1]);
}
