//! Candles equal a naive recomputation from all trades, for every resolution.

use exchange_messages::calendar::Date;
use exchange_messages::{InstrumentId, Price, Qty};
use market::{Candle, Candles, ClosedCandle, Resolution};
use proptest::prelude::*;
use wire::Nanos;

const ONE: InstrumentId = InstrumentId(7);

/// A text that is equal for two points in time exactly if they belong to the same candle.
fn interval_of(resolution: Resolution, at: Nanos) -> String {
    let seconds = at.0 / 1_000_000_000;
    let date = Date::of(at);
    match resolution {
        Resolution::Second => format!("{seconds}"),
        Resolution::Minute => format!("{}", seconds / 60),
        Resolution::FiveMinutes => format!("{}", seconds / 300),
        Resolution::Hour => format!("{}", seconds / 3600),
        Resolution::Day => date.to_string(),
        // 1969-12-29 was a Monday.
        Resolution::Week => format!("{}", (seconds / 86_400 + 3) / 7),
        Resolution::Month => format!("{}-{}", date.year, date.month),
    }
}

proptest! {
    #[test]
    fn candles_equal_a_recomputation_from_all_trades(
        steps in prop::collection::vec((0..8_u32, 1..200_i64, 1..50_u64), 1..300), room in 1..40_usize,
    ) {
        let mut at = 1_700_000_000_000_000_000_u64;
        let trades: Vec<(Nanos, i64, u64)> = steps
            .into_iter()
            .map(|(step, price, qty)| {
                // From a tenth of a second to some weeks.
                at += 100_000_000 * 10_u64.pow(step);
                (Nanos(at), price, qty)
            })
            .collect();
        let (mut candles, mut closed) = (Candles::new(room), Vec::new());
        for (at, price, qty) in &trades {
            candles.note(ONE, *at, Price(*price), Qty(*qty), &mut |candle| closed.push(candle));
        }
        for resolution in Resolution::ALL {
            let of = |closed: &&ClosedCandle| closed.resolution == resolution && closed.instrument == ONE;
            let kept = candles.of(ONE, resolution);
            prop_assert!(kept.len() <= room);
            let all: Vec<Candle> = closed.iter().filter(of).map(|closed| closed.candle).chain(kept.copied()).collect();
            let naive = trades.chunk_by(|one, other| interval_of(resolution, one.0) == interval_of(resolution, other.0));
            let naive: Vec<_> = naive
                .map(|chunk| Candle {
                    begin: resolution.begin(chunk[0].0),
                    open: Price(chunk[0].1),
                    high: Price(chunk.iter().map(|trade| trade.1).max().unwrap()),
                    low: Price(chunk.iter().map(|trade| trade.1).min().unwrap()),
                    close: Price(chunk[chunk.len() - 1].1),
                    volume: Qty(chunk.iter().map(|trade| trade.2).sum()),
                    trades: chunk.len() as u64,
                })
                .collect();
            prop_assert_eq!(all, naive);
        }
    }

    #[test]
    fn a_candle_begins_within_itself_and_no_later(seconds in 0..16_000_000_000_u64) {
        let at = Nanos(seconds * 1_000_000_000);
        for resolution in Resolution::ALL {
            let begin = resolution.begin(at);
            prop_assert!(begin <= at && resolution.begin(begin) == begin);
            prop_assert_eq!(interval_of(resolution, begin), interval_of(resolution, at));
            prop_assert!(begin.0 == 0 || interval_of(resolution, Nanos(begin.0 - 1)) != interval_of(resolution, at));
        }
    }
}

#[test]
fn resolutions_are_parsed_from_their_names() {
    for resolution in Resolution::ALL {
        assert_eq!(resolution.name().parse(), Ok(resolution));
    }
    assert!("2m".parse::<Resolution>().unwrap_err().contains("1s, 1m, 5m, 1h, 1d, 1w, 1M"));
}

#[test]
fn a_volume_beyond_64_bits_is_marked_and_stops_nothing() {
    let (mut candles, instrument) = (market::Candles::new(1), exchange_messages::InstrumentId(1));
    for _ in 0..3 {
        candles.note(
            instrument,
            wire::Nanos(0),
            exchange_messages::Price(1),
            exchange_messages::Qty(1 << 63),
            &mut |_| {},
        );
    }
    let volumes: Vec<_> = candles.of(instrument, Resolution::ALL[0]).map(|candle| candle.volume.0).collect();
    assert_eq!(volumes, [u64::MAX]);
}
