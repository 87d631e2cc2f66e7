//! Candles are found in memory and in files, and repeated events write none twice.

use exchange_messages::{InstrumentId, Price, Qty};
use market::{Candle, CandleStore, Candles, Resolution};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::path::Path;
use wire::Nanos;

const ONE: InstrumentId = InstrumentId(7);
const OTHER: InstrumentId = InstrumentId(8);

/// A trade of one of two instruments: time, price, quantity.
type Trade = (InstrumentId, Nanos, Price, Qty);

fn trades(seed: u64) -> Vec<Trade> {
    let mut random = SmallRng::seed_from_u64(seed);
    let mut at = 1_700_000_000_000_000_000_u64;
    let mut trade = || {
        at += random.random_range(0..5_000_000_000_u64);
        let instrument = if random.random_range(0..4) == 0 { OTHER } else { ONE };
        (instrument, Nanos(at), Price(random.random_range(1..1_000)), Qty(random.random_range(1..50)))
    };
    (0..5_000).map(|_| trade()).collect()
}

fn apply(dir: &Path, trades: &[Trade]) -> (Candles, CandleStore) {
    let (mut recent, mut store) = (Candles::new(10), CandleStore::open(dir).unwrap());
    for (instrument, at, price, qty) in trades {
        recent.note(*instrument, *at, *price, *qty, &mut |closed| store.keep(closed).unwrap());
    }
    (recent, store)
}

/// All candles of an instrument, kept in memory.
fn naive(trades: &[Trade], instrument: InstrumentId, resolution: Resolution) -> Vec<Candle> {
    let mut all = Candles::new(trades.len());
    let mine = trades.iter().filter(|trade| trade.0 == instrument);
    mine.for_each(|(instrument, at, price, qty)| {
        all.note(*instrument, *at, *price, *qty, &mut |_| panic!("there is room"));
    });
    all.of(instrument, resolution).copied().collect()
}

fn compare(recent: &Candles, store: &CandleStore, trades: &[Trade]) {
    for instrument in [ONE, OTHER] {
        for resolution in Resolution::ALL {
            let all = naive(trades, instrument, resolution);
            let read = |within, most| store.read(recent, instrument, resolution, &within, most).unwrap();
            assert_eq!(read(Nanos(0)..Nanos(u64::MAX), usize::MAX), all, "{resolution}");
            let (from, until) = (all[all.len() / 5].begin, all[all.len() * 4 / 5].begin);
            let within: Vec<_> =
                all.iter().filter(|candle| (from..until).contains(&candle.begin)).copied().collect();
            assert_eq!(read(from..until, usize::MAX), within, "{resolution}");
            let last = &within[within.len().saturating_sub(30)..];
            assert_eq!(read(from..until, 30), last, "{resolution}");
        }
    }
}

#[test]
fn old_candles_are_read_from_files_and_recent_ones_from_memory() {
    let dir = tempfile::tempdir().unwrap();
    let trades = trades(1);
    for _ in 0..2 {
        let (recent, store) = apply(dir.path(), &trades);
        compare(&recent, &store, &trades);
    }
    let length = std::fs::metadata(dir.path().join("7.1s")).unwrap().len();
    let all = naive(&trades, ONE, Resolution::Second).len() as u64;
    assert!(length > 56 * (all - 100) && length <= 56 * all, "{length} bytes for {all} candles");
}

#[test]
fn candles_of_an_abandoned_history_are_replaced() {
    let dir = tempfile::tempdir().unwrap();
    let (given_up, mut real) = (trades(2), trades(3));
    real[..2_000].copy_from_slice(&given_up[..2_000]);
    real.sort_by_key(|trade| trade.1);
    apply(dir.path(), &given_up);
    let (recent, store) = apply(dir.path(), &real);
    compare(&recent, &store, &real);
}
