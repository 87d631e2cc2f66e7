//! Bits that change in the loggers' logs, and their repair by the cores of the binaries.

use crate::catch_up::SEGMENT;
use crate::disk::StoredLog;
use crate::history::{Verdict, Violation, broken};
use crate::random::Random;
use crate::simulation::{SimEvent, Simulation};
use crate::trace;
use crate::workload::Workload;
use journal::Stream;
use journal::repair::{DamagedRange, RecordSource, Records, RepairError, intact_messages};
use logger::{Resolution, resolve_damage};
use std::cell::RefCell;
use std::ops::RangeInclusive;
use std::rc::Rc;
use wire::{Nanos, Seq};

/// A logger asks the others again after this time.
const RETRY: Nanos = Nanos::from_millis(25);

/// The log of another logger; `None` if that cannot be asked.
struct OtherLog(Option<Rc<RefCell<StoredLog>>>);

impl RecordSource for OtherLog {
    fn fetch(&mut self, _: Stream, numbers: RangeInclusive<u64>) -> Option<Records> {
        Some(salvage(&self.0.as_ref()?.borrow(), numbers))
    }
}

/// The records among these numbers that pass their checksum.
fn salvage(log: &StoredLog, numbers: RangeInclusive<u64>) -> Records {
    let mut bytes = Vec::new();
    for at in numbers.clone().map(|number| number as usize - 1).take_while(|at| *at < log.written().len()) {
        bytes.extend_from_slice(log.damaged.get(&at).copied().unwrap_or(&log.written()[at]));
        bytes.resize(bytes.len().next_multiple_of(8), 0);
    }
    let wanted = intact_messages(&bytes).filter(|(number, _)| numbers.contains(number));
    wanted.map(|(number, record)| (number, record.into())).collect()
}

/// The index at which the segment with index `at` begins. A segment never begins within a frame.
fn segment_start(log: &StoredLog, at: usize) -> usize {
    log.extent_of(at / SEGMENT as usize * SEGMENT as usize).start
}

fn flip(log: &mut StoredLog, at: usize, random: &mut Random) {
    let mut bytes = log.written()[at].to_vec();
    let bit = random.index(8 * bytes.len());
    bytes[bit / 8] ^= 1 << (bit % 8);
    let bytes = &*bytes.leak();
    log.damaged.extend(log.extent_of(at).map(|at| (at, bytes)));
}

impl<W: Workload> Simulation<W> {
    fn log_of(&self, logger: usize) -> Option<Rc<RefCell<StoredLog>>> {
        self.disks[logger].as_ref().map(|disk| Rc::clone(&disk.frames))
    }

    /// Damages a committed frame in a full segment of each logger, if another one has it intact on its disk.
    pub(crate) fn rot_every_log(&mut self, choice: u64, found_at: Nanos) {
        if self.hosts.iter().any(|host| host.unmounted.is_some()) {
            return;
        }
        let (mut random, mut damaged) = (Random::new(choice), 0);
        let logs: Vec<_> = self.loggers().into_iter().filter_map(|at| Some((at, self.log_of(at)?))).collect();
        // Often all take the same segment, and as many as may the same frame.
        let common = random.per_mille(300).then(|| random.next());
        for (logger, log) in &logs {
            let safe = (log.borrow().synced() as u64).min(self.checker.last().seq.0);
            let sealed = segment_start(&log.borrow(), safe.saturating_sub(1) as usize) as u64;
            let is_committed = |seq| log.borrow().position_of(seq) == self.checker.position_at(seq);
            if sealed == 0 || !is_committed(Seq(sealed + 1)) {
                continue;
            }
            let has_copy = |at: &usize| {
                logs.iter().filter(|(other, _)| other != logger).any(|(_, other)| {
                    let other = other.borrow();
                    *at < other.synced()
                        && !other.damaged.contains_key(at)
                        && other.written()[*at] == log.borrow().written()[*at]
                })
            };
            let first = common.unwrap_or_else(|| random.next()) % sealed;
            let chosen = (first as usize..sealed as usize).find(has_copy);
            if let Some(at) = chosen {
                flip(&mut log.borrow_mut(), at, &mut random);
                trace::log(format_args!("a bit changes in frame {} of {}", at + 1, self.hosts[*logger].name));
                self.schedule(found_at, SimEvent::Scrub(*logger));
                damaged += 1;
            }
        }
        if damaged == logs.len() {
            trace::count("bit rot in every log");
        }
    }

    /// Damages the last frame of a logger, if it has one.
    pub(crate) fn rot_end(&mut self, logger: usize) -> bool {
        let Some(log) = self.log_of(logger) else { return false };
        let mut log = log.borrow_mut();
        let Some(last) = log.written().len().checked_sub(1).filter(|last| *last < log.synced()) else {
            return false;
        };
        flip(&mut log, last, &mut Random::new(self.now.0));
        true
    }

    /// Repairs the first damaged frame of a logger from those that it reaches.
    fn repair_first(
        &self,
        logger: usize,
        log: &RefCell<StoredLog>,
        at: usize,
    ) -> Result<Result<(), RepairError>, Violation> {
        let reaches = |other: usize| {
            let network = self.network.borrow();
            let is_waiting = self.hosts[other].is_repairing
                && !network.is_cut(logger, other)
                && !network.is_cut(other, logger);
            is_waiting || self.is_served_by(other, logger)
        };
        let others = self.loggers().into_iter().filter(|other| *other != logger);
        let mut sources: Vec<_> = others
            .map(|other| {
                Box::new(OtherLog(self.log_of(other).filter(|_| reaches(other)))) as Box<dyn RecordSource>
            })
            .collect();
        let first = segment_start(&log.borrow(), at) as u64 + 1;
        let (range, own) = {
            let log = log.borrow();
            let later = (at..log.written().len()).find(|later| !log.damaged.contains_key(later));
            let last = log.extent_of(later.unwrap_or(at)).end as u64;
            let (before, end) = (log.position_of(Seq(first - 1)), later.and(log.position_of(Seq(last))));
            (
                DamagedRange { stream: Stream::Frames, first, last, before, end, hash: None },
                salvage(&log, first..=last),
            )
        };
        let records = match range.rebuild(&own, &mut sources) {
            Ok((_, records)) => records,
            Err(error) => return Ok(Err(error)),
        };
        let mut log = log.borrow_mut();
        let indexes = first as usize - 1..range.last as usize;
        if !records
            .iter()
            .map(|record| &**record)
            .eq(log.records(indexes.clone()).iter().map(|record| &**record))
        {
            return Err(broken(
                "repair",
                format_args!("{} was repaired with other frames", self.hosts[logger].name),
            ));
        }
        log.damaged.retain(|at, _| !indexes.contains(at));
        Ok(Ok(()))
    }

    /// What a logger does about damage before its node opens. False if it has to wait for other loggers.
    pub(crate) fn open_damaged_log(&mut self, logger: usize) -> Result<bool, Violation> {
        let Some(disk) = &self.disks[logger] else { return Ok(true) };
        let (log, mut promise_store) = (Rc::clone(&disk.frames), disk.promise_store());
        while let Some(at) = {
            let log = log.borrow();
            log.first_damaged()
        } {
            let mut violation = None;
            let repair = || match self.repair_first(logger, &log, at).map_err(|found| violation = Some(found))
            {
                Ok(Err(error @ RepairError::NoCopy { is_final: false, .. })) => Err(error.into()),
                repaired => Ok(matches!(repaired, Ok(Ok(())))),
            };
            let resolution = resolve_damage(Stream::Frames, repair, &mut promise_store);
            violation.map_or(Ok(()), Err)?;
            match resolution {
                Ok(Resolution::Repaired) => trace::count("log repaired at the start"),
                Ok(Resolution::GivenUp) => {
                    trace::count("log given up from its damage on");
                    trace::log(format_args!("gives up its log from frame {} on", at + 1));
                    log.borrow_mut().truncate(at);
                }
                Err(_) => {
                    trace::count("logger waited for a repair");
                    self.hosts[logger].is_repairing = true;
                    let starts = self.hosts[logger].starts;
                    self.schedule(self.now.saturating_add(RETRY), SimEvent::StartProcess(logger, starts));
                    return Ok(false);
                }
            }
        }
        self.hosts[logger].is_repairing = false;
        Ok(true)
    }

    /// The scrubber of a running logger repairs damage, and tries until none is left.
    pub(crate) fn scrub(&mut self, logger: usize) -> Verdict {
        let Some(log) = self.log_of(logger) else { return Ok(()) };
        let Some(at) = log.borrow().first_damaged() else { return Ok(()) };
        if self.hosts[logger].process.is_some() && self.repair_first(logger, &log, at)?.is_ok() {
            trace::count("log repaired by the scrubber");
        }
        self.schedule(self.now.saturating_add(RETRY), SimEvent::Scrub(logger));
        Ok(())
    }
}
