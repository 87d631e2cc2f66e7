//! Prints a journal, one line for each command or event.

use cluster::{Schema, text};
use journal::{Expected, JournalError, Stream, scan};
use std::io::{self, Write};
use std::ops::ControlFlow;
use std::path::Path;
use wire::Seq;

/// Why a dump ended early. The printed lines are valid.
#[derive(Debug, thiserror::Error)]
pub enum DumpError {
    /// The rest of the journal cannot be read.
    #[error(transparent)]
    Journal(#[from] JournalError),
    /// The lines cannot be written.
    #[error("cannot write the dump: {0}")]
    Output(#[from] io::Error),
}

/// A summary of the printed lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DumpSummary {
    /// Whether the journal holds frames or events.
    pub stream: Stream,
    /// The number of lines printed, one per command or event.
    pub lines: u64,
    /// Bytes of an incomplete record at the end of the journal; 0 if the dump ended before it.
    pub torn_bytes: u64,
    /// If the requested range starts before the first live segment, the last sequence number that was
    /// omitted.
    pub left_out_upto: Option<u64>,
}

/// Prints the records `from` to `to` (inclusive; 0 and `u64::MAX` for all) after checking each.
///
/// Segments before the one that holds `from` are not read.
pub fn dump(
    schema: &dyn Schema,
    dir: &Path,
    from: u64,
    to: u64,
    out: &mut impl Write,
) -> Result<DumpSummary, DumpError> {
    let synced = journal::read_watermark(dir);
    let (mut lines, mut reached, mut failed) = (0, false, None);
    let scanned = scan(dir, Expected::default(), from, &mut |seen| {
        let number = seen.position.seq.0;
        let wanted = match seen.header.stream {
            _ if number < from => Vec::new(),
            Stream::Frames => text::frame_lines(schema, seen.message, Seq(from)..=Seq(to)),
            Stream::Events if number > to => Vec::new(),
            Stream::Events => vec![text::event_line(schema, seen.message)],
        };
        for mut line in wanted {
            line.push('\n');
            if let Err(error) = out.write_all(line.as_bytes()) {
                failed = Some(error);
                return ControlFlow::Break(());
            }
            lines += 1;
        }
        reached = number >= to;
        if reached { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })?;
    if let Some(error) = failed {
        return Err(error.into());
    }
    out.flush()?;
    if !reached {
        scanned.judge(synced, false)?;
    }
    let left_out_upto = Some(scanned.before.seq.0.min(to)).filter(|before| *before >= from.max(1));
    Ok(DumpSummary { stream: scanned.stream, lines, torn_bytes: scanned.torn_bytes(), left_out_upto })
}
