//! What has grown more than the work explains.
//!
//! The first half of the time is for what fills up and then stays: rings, resend stores, the engines' table of ClOrdIDs, the first
//! snapshots. So the last row is compared with the one in the middle.

use super::usage::ProcessUsage;
use super::{Row, mib};
use serde_json::{Value, json};
use std::fmt;

/// A gateway's index takes 1.5 bytes for each client order id, and allocates its filters for some more. While files are merged, up to half of
/// the ids are in two filters.
const BYTES_OF_AN_ID: u64 = 2;
/// What may be added to the memory without a reason: allocators return memory late.
const MEMORY_SHARE: u64 = 50;
const MEMORY_ROOM: u64 = 4 << 20;
/// Descriptors and threads that come and go: of a snapshot that is written, of a client that asks for metrics.
const DESCRIPTOR_ROOM: u64 = 8;
const THREAD_ROOM: u64 = 3;
/// Files may grow by so many percent of what `lockstep disk` predicts, and by the segments that are allocated in full.
const FILES_PERCENT: u64 = 125;
const SEGMENT_ROOM: u64 = 4 * (64 << 20);
const OTHER_ROOM: u64 = 32 << 20;
const MINUTES_OF_A_DAY: u64 = 24 * 60;
/// The fewest rows that can be judged.
const MIN_ROWS: usize = 4;

/// What grew, and by how much, between the middle and the end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Growth {
    process: String,
    /// The resource, as a column of the table.
    what: &'static str,
    from: u64,
    to: u64,
    /// The highest value that the work explains.
    explained: u64,
}

/// The verdict over all rows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Verdict {
    /// The minutes that are compared; `None`: there are too few rows.
    between: Option<(u64, u64)>,
    pub(super) grown: Vec<Growth>,
}

impl Verdict {
    pub(super) fn of(rows: &[Row]) -> Self {
        let Some((middle, last)) =
            rows.get(rows.len() / 2).zip(rows.last()).filter(|_| rows.len() >= MIN_ROWS)
        else {
            return Self::default();
        };
        let minutes = last.minute - middle.minute;
        let ids_until =
            |minute| -> u64 { rows.iter().filter(|row| row.minute <= minute).map(|row| row.requests).sum() };
        let all_ids = ids_until(last.minute);
        let ids = all_ids - ids_until(middle.minute) + all_ids / 2;
        let grown = last.processes.iter().flat_map(|to| {
            let from = middle.processes.iter().find(|from| from.name == to.name);
            from.into_iter().flat_map(move |from| compare(from, to, minutes, ids))
        });
        Self { between: Some((middle.minute, last.minute)), grown: grown.collect() }
    }

    pub(super) fn document(&self) -> Value {
        let growth = |growth: &Growth| {
            let Growth { process, what, from, to, explained } = growth;
            json!({ "process": process, "what": what, "from": from, "to": to, "explained": explained })
        };
        json!({
            "compared_minutes": self.between.map(|(from, to)| [from, to]),
            "grown": self.grown.iter().map(growth).collect::<Vec<_>>(),
        })
    }
}

fn compare(from: &ProcessUsage, to: &ProcessUsage, minutes: u64, ids: u64) -> Vec<Growth> {
    let index = if to.has_gateway { ids * BYTES_OF_AN_ID } else { 0 };
    let predicted = (u128::from(from.per_day) * u128::from(minutes * FILES_PERCENT)
        / u128::from(100 * MINUTES_OF_A_DAY)) as u64;
    let written = |usage: &ProcessUsage| usage.files + usage.archived;
    let rows = [
        ("memory", from.memory, to.memory, from.memory + from.memory / MEMORY_SHARE + MEMORY_ROOM + index),
        ("descriptors", from.descriptors, to.descriptors, from.descriptors + DESCRIPTOR_ROOM),
        ("threads", from.threads, to.threads, from.threads + THREAD_ROOM),
        (
            "files",
            written(from),
            written(to),
            written(from) + predicted + SEGMENT_ROOM * from.loggers + OTHER_ROOM,
        ),
    ];
    rows.into_iter()
        .filter(|(_, _, now, explained)| now > explained)
        .map(|(what, before, now, explained)| Growth {
            process: to.name.clone(),
            what,
            from: before,
            to: now,
            explained,
        })
        .collect()
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some((from, to)) = self.between else {
            return write!(f, "too short for a verdict: it needs {MIN_ROWS} rows (--minutes, --every)");
        };
        if self.grown.is_empty() {
            return write!(f, "from minute {from} to {to} nothing has grown unexpectedly");
        }
        write!(f, "from minute {from} to {to} these have grown unexpectedly:")?;
        for Growth { process, what, from, to, explained } in &self.grown {
            let value = |value: u64| match *what {
                "memory" | "files" => format!("{:.1} MiB", mib(value)),
                _ => value.to_string(),
            };
            write!(
                f,
                "\n  {process}: {what} from {} to {}, where at most {} are explained",
                value(*from),
                value(*to),
                value(*explained)
            )?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A row of one process that was started with these values.
    fn row(minute: u64, change: impl Fn(&mut ProcessUsage)) -> Row {
        let mut process = ProcessUsage {
            name: "host-1".to_owned(),
            memory: 100 << 20,
            resident: 150 << 20,
            descriptors: 40,
            threads: 10,
            files: 1 << 30,
            ..ProcessUsage::default()
        };
        change(&mut process);
        Row {
            minute,
            processes: vec![process],
            throughput: 1e4,
            requests: 3_000_000,
            latency: [100.0, 200.0],
        }
    }

    fn verdict(change: impl Fn(&mut ProcessUsage, u64)) -> Verdict {
        let rows: Vec<_> = (1..=6).map(|nth| row(5 * nth, |process| change(process, nth))).collect();
        Verdict::of(&rows)
    }

    fn grown(verdict: &Verdict) -> Vec<&str> {
        verdict.grown.iter().map(|growth| growth.what).collect()
    }

    #[test]
    fn a_cluster_that_stays_as_it_is_grows_nowhere() {
        let steady = verdict(|_, _| {});
        assert_eq!((steady.between, grown(&steady)), (Some((20, 30)), vec![]));
        assert!(steady.to_string().contains("nothing has grown"), "{steady}");
        assert_eq!(Verdict::of(&[]), Verdict::default());
        assert!(Verdict::of(&[row(5, |_| {})]).to_string().contains("too short"));
    }

    #[test]
    fn what_grows_until_the_end_is_named_with_its_process() {
        let leaking = verdict(|process, nth| {
            process.memory += nth * (10 << 20);
            process.descriptors += 5 * nth;
            process.threads += 2 * nth;
        });
        assert_eq!(grown(&leaking), ["memory", "descriptors", "threads"]);
        let text = leaking.to_string();
        assert!(text.contains("host-1: memory from 140.0 MiB to 160.0 MiB"), "{text}");
        let once = verdict(|process, nth| process.memory += if nth > 2 { 500 << 20 } else { 0 });
        assert_eq!(grown(&once), [""; 0], "what fills up in the first half is no leak");
    }

    #[test]
    fn the_index_of_a_gateway_may_grow_with_the_ids_and_files_as_predicted() {
        // 6 million ids since the middle, and half of 18 million that are merged, explain 30 MB.
        let with_index = |has_gateway| {
            verdict(move |process, nth| {
                process.has_gateway = has_gateway;
                process.memory += nth * (8 << 20);
            })
        };
        assert_eq!((grown(&with_index(true)), grown(&with_index(false))), (vec![], vec!["memory"]));
        let writing = |predicted: u64| {
            verdict(move |process, nth| {
                process.archived = nth * (100 << 20);
                process.per_day = predicted * (20 << 20) * MINUTES_OF_A_DAY;
            })
        };
        assert_eq!((grown(&writing(1)), grown(&writing(0))), (vec![], vec!["files"]));
    }
}
