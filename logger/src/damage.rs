//! Opens a logger's journals, and deals with their damage (`docs/internals/protocol.md`).
//!
//! Damage between intact records is repaired from other copies, and the logger takes no part until then: it keeps its incarnation, and
//! never shows a shorter log than it has acknowledged. If the damage may include the end, or no copy is intact, the incarnation ends,
//! on the disk first, and the damaged segment and all later ones are set aside.

use crate::promise_store::{IncarnationEnd, PromiseStore, end_incarnation};
use anyhow::Context;
use cluster::planted::{Fault, planted};
use journal::{Damage, Expected, Journal, JournalError, Opened, Options, Progress, SetAside, Stream};
use std::ops::ControlFlow;
use std::path::Path;

/// One damage can hide another. A disk with more than this many is broken.
const MAX_DAMAGES: usize = 8;

/// A journal is opened at most so often: once more after each repaired segment.
const MAX_OPENINGS: usize = 10_000;

/// Opens a journal. `others` is the number of other loggers in the cluster. `repair` returns whether it has repaired a segment.
///
/// # Errors
/// Those of [`Journal::open`]. Damage is one only without other loggers; then nothing is moved.
pub fn open_journal(
    dir: &Path,
    options: &Options,
    others: usize,
    repair: &mut dyn FnMut(Damage, &JournalError) -> anyhow::Result<bool>,
    promise_store: &mut impl PromiseStore,
    progress: &mut dyn FnMut(Progress),
) -> anyhow::Result<(Journal, Opened)> {
    let mut aside = Vec::new();
    for _ in 0..MAX_OPENINGS {
        let error = match Journal::open(dir, options, progress) {
            Ok((mut journal, opened)) => {
                if let Some(last) = aside.last().filter(|_| options.stream == Stream::Frames) {
                    take_back(&mut journal, options, last)?;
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
    anyhow::bail!("{} is damaged in more than {MAX_OPENINGS} places: replace the disk", dir.display());
}

/// What has become of damage that a starting logger found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resolution {
    /// The journal is whole again.
    Repaired,
    /// The caller must cut the journal before the damage.
    GivenUp,
}

/// Repairs damage, or else ends the incarnation, before the log may be cut.
///
/// # Errors
/// Those of `repair`, after which nothing is changed; or the end of the incarnation cannot be stored.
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
    // Events are never acknowledged, so their loss does not end the incarnation.
    if stream == Stream::Frames {
        end_incarnation(promise_store, IncarnationEnd::Damage)
            .context("cannot store the end of this logger's incarnation")?;
    }
    Ok(Resolution::GivenUp)
}

/// Appends the frames that stand before the damage in a segment that was set aside. If a majority is damaged, they may be the last copy.
fn take_back(log: &mut Journal, options: &Options, aside: &SetAside) -> Result<(), JournalError> {
    let expected = Expected { cluster: Some(options.cluster), stream: Some(options.stream) };
    // The scan ends at the damage, in one way or another.
    let _ = journal::scan(&aside.into, expected, log.next(), &mut |seen| match log.append(seen.message) {
        Ok(()) => ControlFlow::Continue(()),
        Err(_) => ControlFlow::Break(()),
    });
    log.sync_now().map(drop)
}

/// What the operator of a single logger can do about damage.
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
