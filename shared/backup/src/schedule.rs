//! Takes the periodic backups configured by `[backup]`, on a background thread, and reports how they end.
//!
//! The schedule only extends a backup that an operator has begun. A share that is not mounted looks like an empty
//! directory: a backup into it would succeed, on the local disk, and leave the real backup to grow old.

use crate::place;
use crate::segments::{Damaged, OtherLog};
use anyhow::Context;
use backon::{BackoffBuilder, ExponentialBuilder};
use node::configuration::BackupSchedule;
use node::metrics::Gauge;
use node::{Clock, Configuration, Started, health};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Arc, Weak};
use std::time::Duration;
use wire::Nanos;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// The delay before a failed backup is retried. It doubles after each failure, up to the backup interval.
const FIRST_RETRY: Duration = Duration::from_secs(5);
/// The backup thread's `nice` value, so that threads serving clients take priority.
const NICE: i32 = 10;

/// The scheduled destination holds no backup to extend. The destination comes last in the message, because
/// `lockstep status` truncates a long text.
#[derive(Debug, thiserror::Error)]
#[error(
    "backup.to holds no backup. Mount its storage. To begin a backup there, run this once: `lockstep backup --to {0}`"
)]
struct NoBackup(String);

/// A supervisor's handle to its backup thread. Dropping it stops the thread once any backup in progress has
/// finished.
#[derive(Debug)]
pub struct Schedule {
    is_active: Arc<AtomicBool>,
    outcomes: Receiver<Option<String>>,
}

impl Schedule {
    /// Starts the backup thread, or returns `None` if no backups are configured.
    ///
    /// # Errors
    /// The thread cannot be started.
    pub fn start(started: &Started) -> anyhow::Result<Option<Self>> {
        let Started { description: configuration, clock, metrics, .. } = started;
        let Some(schedule) = configuration.backup.clone() else { return Ok(None) };
        let [interval, completed, damaged, vanished, of_other_log] = [(); 5].map(|()| Gauge::default());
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
            "1 if `backup.to` held no backup at this supervisor's last attempt",
            vanished.clone(),
        );
        metrics.add(
            "lockstep_backup_of_other_log",
            "1 if `backup.to` holds the backup of another log than the cluster's",
            of_other_log.clone(),
        );
        let (is_active, (sender, outcomes)) = (Arc::new(AtomicBool::new(false)), mpsc::channel());
        let runner = Runner {
            configuration: configuration.clone(),
            schedule,
            clock: *clock,
            is_active: Arc::downgrade(&is_active),
            completed,
            damaged,
            vanished,
            of_other_log,
            outcomes: sender,
        };
        let spawned = std::thread::Builder::new()
            .name("backup".to_owned())
            .spawn(health::inherit(move || runner.run()));
        spawned.context("cannot start the thread for backups")?;
        Ok(Some(Self { is_active, outcomes }))
    }

    /// Returns news, if there is any: why the last backup has failed, or `None` if there is no failure to
    /// report any more.
    #[must_use]
    pub fn poll_outcome(&self) -> Option<Option<String>> {
        self.outcomes.try_iter().last()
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
    of_other_log: Gauge,
    outcomes: Sender<Option<String>>,
}

impl Runner {
    fn take(&self, turn: u64) -> anyhow::Result<crate::Taken> {
        let to = &self.schedule.to;
        anyhow::ensure!(!place::is_missing(to) && place::holds_log(to)?, NoBackup(to.clone()));
        crate::take(&self.configuration, to, Some(turn))
    }

    fn report(&self, failure: Option<String>) {
        // Sending fails only if the supervisor has ended.
        let _ = self.outcomes.send(failure);
    }

    fn run(&self) {
        node::process::lower_priority(NICE);
        let BackupSchedule { to, every } = &self.schedule;
        // `turn` selects which old segments to re-verify. Derive it from the clock, so that a supervisor that
        // takes over does not check the same segments again.
        let mut turn = self.clock.now().0 / every.0;
        let backoff = ExponentialBuilder::new().with_min_delay(FIRST_RETRY).without_max_times();
        let backoff = backoff.with_max_delay(Duration::from_nanos(every.0));
        let (mut due, mut pauses) = (Nanos(0), backoff.build());
        while let Some(is_active) =
            self.is_active.upgrade().map(|is_active| is_active.load(Ordering::Relaxed))
        {
            let now = self.clock.now();
            if !is_active && now >= due {
                self.damaged.set(0);
                self.vanished.set(0);
                self.of_other_log.set(0);
                self.report(None);
            }
            if !is_active || now < due {
                std::thread::park_timeout(POLL_INTERVAL);
                continue;
            }
            let taken = self.take(turn);
            self.vanished.set(taken.as_ref().is_err_and(anyhow::Error::is::<NoBackup>).into());
            self.report(
                taken.as_ref().map_or_else(|error| Some(format!("{error:#}")), |taken| taken.damage.clone()),
            );
            match taken {
                Ok(taken) => {
                    self.damaged.set(taken.damage.is_some().into());
                    self.of_other_log.set(0);
                    self.completed.set(seconds(now));
                    match &taken.damage {
                        Some(damage) => tracing::error!("{damage}"),
                        None => {
                            tracing::info!("{to} {taken}");
                            turn += 1;
                        }
                    }
                    (due, pauses) = (now.saturating_add(*every), backoff.build());
                }
                Err(error) => {
                    if error.is::<Damaged>() {
                        self.damaged.set(1);
                    }
                    if error.is::<OtherLog>() {
                        self.of_other_log.set(1);
                    }
                    tracing::error!("the scheduled backup has failed, and is tried again: {error:#}");
                    // Looking for the first backup costs little, and the operator should soon see the warning go.
                    if error.is::<NoBackup>() {
                        pauses = backoff.build();
                    }
                    let pause = pauses.next().map_or(*every, |pause| Nanos(pause.as_nanos() as u64));
                    due = self.clock.now().saturating_add(pause);
                }
            }
        }
    }
}

fn seconds(time: Nanos) -> i64 {
    (time.0 / Nanos::SECOND.0).cast_signed()
}
