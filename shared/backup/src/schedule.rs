//! Takes the periodic backups configured by `[backup]`, on a background thread, and reports what their
//! destination holds.

use crate::earlier_log::EarlierLogSearch;
use crate::expectation::{Expectation, Vanished};
use crate::segments::{Damaged, OtherLog};
use anyhow::Context;
use cluster::Supervisor;
use node::configuration::BackupSchedule;
use node::metrics::Gauge;
use node::{Clock, Configuration, Started, health};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;
use wire::Nanos;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The delay before a failed backup is retried. It doubles after each failure, up to the backup interval.
const FIRST_RETRY: Nanos = Nanos(5 * Nanos::SECOND.0);
/// How often a supervisor that takes no backups looks for the first one at the destination.
const LOOK_INTERVAL: Nanos = Nanos(60 * Nanos::SECOND.0);
/// The backup thread's `nice` value, so that threads serving clients take priority.
const NICE: i32 = 10;

/// A supervisor's handle to its backup thread. Dropping it stops the thread once any backup in progress has
/// finished.
#[derive(Debug)]
pub struct Schedule {
    is_active: Arc<AtomicBool>,
    destination: String,
    /// Runs while the cluster is about to begin a new log.
    search: Option<EarlierLogSearch>,
    /// Whether the search has found a backup. The metric's thread reads it.
    is_new_log_held: Arc<AtomicBool>,
}

impl Schedule {
    /// Starts the backup thread, or returns `None` if no backups are configured.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn start(started: &Started) -> anyhow::Result<Option<Self>> {
        let Started { description: configuration, clock, metrics, .. } = started;
        let Some(schedule) = configuration.extensions.backup.clone() else { return Ok(None) };
        let [interval, completed, damaged, vanished] = [(); 4].map(|()| Gauge::default());
        interval.set(seconds(schedule.every));
        metrics.add("lockstep_backup_interval_seconds", "The time between two scheduled backups", interval);
        metrics.add(
            "lockstep_backup_completed_timestamp_seconds",
            "When the last complete backup of this supervisor began, in seconds since 1970; 0 before its first",
            completed.clone(),
        );
        metrics.add(
            "lockstep_backup_damaged",
            "1 if this supervisor's last backup found a segment missing or damaged",
            damaged.clone(),
        );
        metrics.add(
            "lockstep_backup_vanished",
            "1 if `backup.to` has held a backup, and held none at this supervisor's last attempt",
            vanished.clone(),
        );
        let [is_active, is_new_log_held, is_of_other_log] =
            [(); 3].map(|()| Arc::new(AtomicBool::new(false)));
        let signs = [Arc::clone(&is_new_log_held), Arc::clone(&is_of_other_log)];
        metrics.add_computed(
            "lockstep_backup_of_other_log",
            "1 if `backup.to` holds the backup of another log than the cluster's, or of any log while the loggers are empty",
            move || Some(f64::from(u8::from(signs.iter().any(|sign| sign.load(Ordering::Relaxed))))),
        );
        let destination = schedule.to.clone();
        let runner = Runner {
            configuration: configuration.clone(),
            expectation: Expectation::new(&configuration.data_of(&started.node), &schedule.to),
            schedule,
            clock: *clock,
            is_active: Arc::downgrade(&is_active),
            completed,
            damaged,
            vanished,
            is_of_other_log,
        };
        let spawned = std::thread::Builder::new()
            .name("backup".to_owned())
            .spawn(health::inherit(move || runner.run()));
        spawned.context("cannot start the thread for backups")?;
        Ok(Some(Self { is_active, destination, search: None, is_new_log_held }))
    }

    /// Returns whether the supervisor may begin a new log, and looks for the backup of an earlier log while
    /// it is about to. The result is false until that search has a verdict.
    ///
    /// # Errors
    /// The thread for the search cannot be started.
    pub fn poll_new_log(&mut self, now: Nanos, supervisor: &Supervisor) -> anyhow::Result<bool> {
        // The search continues while a logger is briefly silent, so that its timeout does not begin again.
        if !supervisor.awaits_cold_start() {
            self.search = None;
        } else if self.search.is_none() && supervisor.is_about_to_begin_log(now) {
            self.search = Some(EarlierLogSearch::start(&self.destination, now)?);
        }
        self.search.iter_mut().for_each(|search| search.poll(now));
        let search = self.search.as_ref();
        self.is_new_log_held.store(search.is_some_and(EarlierLogSearch::has_found_backup), Ordering::Relaxed);
        Ok(search.is_some_and(|search| search.allows_new_log(now)))
    }

    /// A message for operators, while the backup of an earlier log keeps the cluster from beginning a new one.
    #[must_use]
    pub fn problem(&self) -> Option<String> {
        self.search.as_ref()?.problem()
    }

    /// Sets whether this node is responsible for backups. On becoming responsible it takes one immediately,
    /// unless its own last backup is more recent than the interval.
    pub fn set_active(&self, is_active: bool) {
        self.is_active.store(is_active, Ordering::Relaxed);
    }
}

struct Runner {
    configuration: Configuration,
    schedule: BackupSchedule,
    clock: Clock,
    is_active: Weak<AtomicBool>,
    completed: Gauge,
    damaged: Gauge,
    vanished: Gauge,
    expectation: Expectation,
    is_of_other_log: Arc<AtomicBool>,
}

impl Runner {
    fn take(&self, turn: u64) -> anyhow::Result<crate::Taken> {
        self.expectation.check()?;
        let taken = crate::take(&self.configuration, &self.schedule.to, Some(turn))?;
        self.expectation.check().map(|()| taken)
    }

    fn run(&self) {
        node::process::lower_priority(NICE);
        let BackupSchedule { to, every } = &self.schedule;
        // `turn` selects which old segments to re-verify. Derive it from the clock, so that a supervisor that
        // takes over does not check the same segments again.
        let mut turn = self.clock.now().0 / every.0;
        let (mut due, mut look_at, mut retry) = (Nanos(0), Nanos(0), FIRST_RETRY);
        while let Some(is_active) =
            self.is_active.upgrade().map(|is_active| is_active.load(Ordering::Relaxed))
        {
            let now = self.clock.now();
            if !is_active && now >= due {
                self.damaged.set(0);
                self.vanished.set(0);
                self.is_of_other_log.store(false, Ordering::Relaxed);
            }
            // This supervisor may take the next backup, so it must know of those that others have taken.
            if !is_active && now >= look_at {
                look_at = now.saturating_add(LOOK_INTERVAL.min(*every));
                if !self.expectation.is_set() {
                    // Only the supervisor that takes the backups reports a broken destination.
                    let _ = self.expectation.check();
                }
            }
            if !is_active || now < due {
                std::thread::park_timeout(POLL_INTERVAL);
                continue;
            }
            let taken = self.take(turn);
            self.vanished.set(taken.as_ref().is_err_and(anyhow::Error::is::<Vanished>).into());
            match taken {
                Ok(taken) => {
                    self.damaged.set(taken.damage.is_some().into());
                    self.is_of_other_log.store(false, Ordering::Relaxed);
                    self.completed.set(seconds(now));
                    match &taken.damage {
                        Some(damage) => tracing::error!("{damage}"),
                        None => {
                            tracing::info!("{to} {taken}");
                            turn += 1;
                        }
                    }
                    (due, retry) = (now.saturating_add(*every), FIRST_RETRY);
                }
                Err(error) => {
                    if error.is::<Damaged>() {
                        self.damaged.set(1);
                    }
                    self.is_of_other_log.fetch_or(error.is::<OtherLog>(), Ordering::Relaxed);
                    tracing::error!("the scheduled backup has failed, and is tried again: {error:#}");
                    due = self.clock.now().saturating_add(retry.min(*every));
                    retry = Nanos(retry.0 * 2).min(*every);
                }
            }
        }
    }
}

fn seconds(time: Nanos) -> i64 {
    (time.0 / Nanos::SECOND.0).cast_signed()
}
