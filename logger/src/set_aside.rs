//! Preserves committed records that a new history has dropped, by copying them to a separate journal before
//! they are truncated.

use anyhow::Context;
use journal::{Expected, Journal, Options};
use std::fs::File;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

/// The subdirectory of the logger's directory that holds the copies.
const FOLDER: &str = "set-aside";
/// A marker file in `FOLDER`, created when the cluster has lost committed frames without an operator's
/// consent. The logger raises an alarm until an operator deletes the file.
const LOST: &str = "LOST";
const SEGMENT_LEN: u64 = 4 << 20;

/// Why committed records are being removed from a journal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Overruled {
    /// An operator has accepted the loss, or the records are events derived from frames that were already
    /// removed.
    Knowingly,
    /// The cluster has continued without the records and is unaware of the loss.
    Unnoticed,
}

/// Returns the path of the marker file that exists while this logger holds acknowledged frames that the
/// cluster has lost.
pub(crate) fn loss_marker(data: &Path) -> PathBuf {
    data.join(FOLDER).join(LOST)
}

/// Copies the records after sequence number `after` to a new journal under `set-aside/`. The copy is durable
/// when this returns.
pub(crate) fn copy(journal: &mut Journal, after: u64, overruled: Overruled) -> anyhow::Result<()> {
    journal.write_staged();
    let (from, last) = (journal.dir(), journal.next() - 1);
    let (data, name) = from.parent().zip(from.file_name()).context("a journal lies in a node's directory")?;
    let name = format!("{}-{}-{last}", name.to_string_lossy(), after + 1);
    let numbered = (2..).map(|number| format!("{name}.{number}"));
    let mut places = std::iter::once(name.clone()).chain(numbered).map(|name| data.join(FOLDER).join(name));
    let to = places.find(|path| !path.exists()).context("the numbers have no end")?;
    let write = || {
        let found = journal::scan(from, Expected::default(), after + 1, &mut |_| ControlFlow::Break(()))?;
        let options = Options {
            cluster: found.cluster,
            stream: found.stream,
            segment_len: SEGMENT_LEN,
            create: true,
            power_cut: false,
        };
        std::fs::create_dir_all(&to)?;
        let open = || Journal::open(&to, &options, &mut |_| {}).map(|(copy, _)| copy);
        drop(open()?);
        journal::begin_behind(
            &to,
            &options,
            journal.position_of(after).context("its beginning is archived")?,
        )?;
        let mut copy = open()?;
        while copy.next() <= last {
            copy.append(journal.get(copy.next()).context("a record is missing")?)?;
        }
        copy.sync_now()?;
        if overruled == Overruled::Unnoticed {
            let note = format!(
                "{} has acknowledged frames that the cluster has lost. Delete this file once they are dealt with.\n",
                to.display()
            );
            std::fs::write(loss_marker(data), note)?;
        }
        for folder in [&data.join(FOLDER), data] {
            File::open(folder)?.sync_all()?;
        }
        anyhow::Ok(())
    };
    write().with_context(|| {
        format!("cannot set committed records aside in {}, so none is removed", to.display())
    })?;
    let (from, kept) = (after + 1, to.display());
    match overruled {
        Overruled::Unnoticed => {
            tracing::error!(
                from,
                to = last,
                "the history lacks these committed records: they are kept in {kept}"
            );
        }
        Overruled::Knowingly => {
            tracing::info!(from, to = last, "these records were given up: they are kept in {kept}");
        }
    }
    Ok(())
}
