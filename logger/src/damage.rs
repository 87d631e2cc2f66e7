//! Opens a logger's journals. Damaged segments are set aside if other loggers have the same records.
//!
//! A logger that has lost acknowledged frames must end its incarnation: it would promise a candidate a shorter log than it
//! had acknowledged. The end is on the disk before a segment is moved. The logger goes on as a learner, which neither
//! promises nor acknowledges, and fetches the log from where its own now ends (`docs/PROTOCOL.md`).

use crate::promise_store::{IncarnationEnd, PromiseStore, end_incarnation};
use anyhow::Context;
use journal::{Damage, Journal, JournalError, Opened, Options, Progress, SetAside, Stream};
use std::path::Path;

/// One damage can hide another. A disk with more than this many is broken.
const MAX_DAMAGES: usize = 8;

/// Opens a journal. `others` is the number of other loggers in the cluster.
///
/// # Errors
/// Those of [`Journal::open`]. Damage is one only without other loggers; then nothing is moved.
pub fn open_journal(
    dir: &Path,
    options: &Options,
    others: usize,
    promise_store: &mut impl PromiseStore,
    progress: &mut dyn FnMut(Progress),
) -> anyhow::Result<(Journal, Opened)> {
    for _ in 0..MAX_DAMAGES {
        let error = match Journal::open(dir, options, progress) {
            Ok(opened) => return Ok(opened),
            Err(error) => error,
        };
        let Some(damage) = Damage::of(dir, options, &error)? else { return Err(error.into()) };
        if others == 0 {
            return Err(anyhow::Error::new(error).context(RESTORE_FROM_BACKUP));
        }
        // Events are never acknowledged, so their loss does not end the incarnation.
        if options.stream == Stream::Frames {
            end_incarnation(promise_store, IncarnationEnd::Damage)
                .context("cannot store the end of this logger's incarnation")?;
        }
        report(options.stream, &error, &damage.set_aside(dir)?);
    }
    anyhow::bail!("{} is damaged in more than {MAX_DAMAGES} places: replace the disk", dir.display());
}

/// What the operator of a single logger can do about damage.
const RESTORE_FROM_BACKUP: &str = "this is the cluster's only logger, so no other one holds what is damaged here: restore the directory from a \
                     backup that `lockstep log verify` finds whole. (To begin anew without its history, set the node's whole \
                     directory aside.) Nothing was changed";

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
