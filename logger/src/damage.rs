//! Opens a logger's journals and recovers from damage (see `docs/internals/protocol.md`).
//!
//! A logger must never vote with a log that is shorter than what it has acknowledged. Damage between intact
//! records is repaired from other copies before the logger joins the cluster, so it keeps its incarnation
//! (its voting identity). If the damage may extend to the end of the log, or no intact copy exists, the
//! logger first durably ends its incarnation. It then sets aside the damaged segment and all later ones.

use crate::promise_store::{IncarnationEnd, PromiseStore, end_incarnation};
use anyhow::Context;
use cluster::planted::{Fault, planted};
use journal::{Damage, Expected, Journal, JournalError, Opened, Options, Progress, SetAside, Stream};
use std::ops::ControlFlow;
use std::path::Path;

/// Setting damaged segments aside can reveal more damage. After this many rounds, the disk is considered
/// broken.
const MAX_DAMAGES: usize = 8;

/// The maximum number of attempts to open a journal. Each repaired segment takes one more attempt.
const MAX_OPEN_ATTEMPTS: usize = 10_000;

/// Opens a journal, repairing or setting aside damaged segments. `others` is the number of other loggers in
/// the cluster. `repair` returns whether it has repaired a segment.
///
/// # Errors
/// See [`Journal::open`]. Unrepairable damage is an error if there are no other loggers; nothing is moved in
/// that case.
pub fn open_journal(
    dir: &Path,
    options: &Options,
    others: usize,
    repair: &mut dyn FnMut(Damage, &JournalError) -> anyhow::Result<bool>,
    promise_store: &mut impl PromiseStore,
    progress: &mut dyn FnMut(Progress),
) -> anyhow::Result<(Journal, Opened)> {
    let mut aside = Vec::new();
    for _ in 0..MAX_OPEN_ATTEMPTS {
        let error = match Journal::open(dir, options, progress) {
            Ok((mut journal, opened)) => {
                if let Some(last) = aside.last().filter(|_| options.stream == Stream::Frames) {
                    salvage_intact_frames(&mut journal, options, last)?;
                }
                return Ok((journal, opened));
            }
            Err(error) => error,
        };
        let Some(damage) = Damage::of(dir, options, &error)? else { return Err(error.into()) };
        let mut try_repair = || {
            if repair(damage, &error)? {
                return Ok(true);
            }
            let place = dir.display();
            anyhow::ensure!(
                aside.len() < MAX_DAMAGES,
                "{place} is damaged in more than {MAX_DAMAGES} places: replace the disk"
            );
            Ok(false)
        };
        if others == 0 {
            if try_repair()? {
                continue;
            }
            return Err(anyhow::Error::new(error).context(RESTORE_FROM_BACKUP));
        }
        if resolve_damage(options.stream, try_repair, promise_store)? == Resolution::Repaired {
            continue;
        }
        let moved = damage.set_aside(dir)?;
        report(options.stream, &error, &moved);
        aside.push(moved);
    }
    anyhow::bail!("{} is damaged in more than {MAX_OPEN_ATTEMPTS} places: replace the disk", dir.display());
}

/// How damage found at startup was resolved.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resolution {
    /// The damage was repaired without losing records.
    Repaired,
    /// The damage could not be repaired. The caller must truncate the journal before it.
    GivenUp,
}

/// Tries to repair a damaged journal. If the frame log cannot be repaired, the logger durably gives up its
/// incarnation (voting identity). The caller can then safely truncate the log, because the logger no longer
/// vouches for the frames that it acknowledged.
///
/// # Errors
/// `repair` fails, in which case nothing is changed, or the end of the incarnation cannot be stored.
pub fn resolve_damage(
    stream: Stream,
    repair: impl FnOnce() -> anyhow::Result<bool>,
    promise_store: &mut impl PromiseStore,
) -> anyhow::Result<Resolution> {
    if planted(Fault::DamageAsAbsent) {
        return Ok(Resolution::GivenUp);
    }
    if !planted(Fault::SkipRepair) && repair()? {
        return Ok(Resolution::Repaired);
    }
    // Only the loss of frames forces the logger to give up its incarnation (voting identity). It never
    // acknowledges events, so losing those breaks no promise.
    if stream == Stream::Frames {
        end_incarnation(promise_store, IncarnationEnd::Damage)
            .context("cannot store the end of this logger's incarnation")?;
    }
    Ok(Resolution::GivenUp)
}

/// After a damaged segment has been moved out of the log, copies its intact frames, up to the damage, back
/// into the log. If a majority of the loggers have damaged logs, these may be the only remaining copies.
fn salvage_intact_frames(log: &mut Journal, options: &Options, aside: &SetAside) -> Result<(), JournalError> {
    let expected = Expected { cluster: Some(options.cluster), stream: Some(options.stream) };
    // Ignore the result: the scan is expected to stop or fail when it reaches the damage.
    let _ = journal::scan(&aside.into, expected, log.next(), &mut |seen| match log.append(seen.message) {
        Ok(()) => ControlFlow::Continue(()),
        Err(_) => ControlFlow::Break(()),
    });
    log.sync_now().map(drop)
}

/// Advice for the operator when the cluster's only logger has a damaged journal.
const RESTORE_FROM_BACKUP: &str = "this is the cluster's only logger, so no other one holds what is damaged here: use `lockstep restore` with a backup, or put a whole copy \
     of the directory back. (To begin again without its history, set the node's whole directory aside.) Nothing was changed";

fn report(stream: Stream, error: &JournalError, aside: &SetAside) {
    let SetAside { into, files, kept } = aside;
    tracing::error!(
        journal = %stream,
        into = %into.display(),
        segments = files.len(),
        "damage: {error}; set aside, and fetched again from another logger from number {} on: {}",
        kept + 1,
        if files.is_empty() { "nothing was there".to_owned() } else { files.join(", ") },
    );
}
