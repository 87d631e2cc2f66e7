//! Remembers which loss `lockstep recover` has shown, because a run may accept only a loss that an earlier run
//! has shown. Otherwise, repeating one command line would accept the supervisors' loss and then, unseen, the
//! loggers'.
//!
//! The note is a file, since a cluster that needs a recovery may be unable to store anything. It is kept in the
//! data directory, which outlives a container, or else in the directory for temporary files.

use anyhow::Context;
use node::Configuration;
use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use wire::{Epoch, Seq};

/// A loss that an operator can accept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Loss {
    /// Identifies the incident, so that a note from an earlier one does not count.
    pub(super) incident: String,
    /// The end of the best surviving log, if the loss is that of loggers.
    pub(super) kept: (Epoch, Seq),
}

impl Loss {
    fn text(&self) -> String {
        format!("{} {} {}", self.kept.0.0, self.kept.1.0, self.incident)
    }

    fn parse(text: &str) -> Option<Self> {
        let mut words = text.splitn(3, ' ');
        let kept = (Epoch(words.next()?.parse().ok()?), Seq(words.next()?.parse().ok()?));
        Some(Self { kept, incident: words.next()?.to_owned() })
    }

    /// Whether `self` gives up nothing more than `shown`. A log can grow meanwhile, or a better one can return.
    fn is_within(&self, shown: &Self) -> bool {
        self.incident == shown.incident && self.kept >= shown.kept
    }
}

/// The places where the note may be, in order of preference.
pub(super) struct ShownLoss([PathBuf; 2]);

impl ShownLoss {
    pub(super) fn of(configuration: &Configuration) -> Self {
        let name = format!(".lockstep-shown-loss-{:016x}", configuration.cluster_id());
        Self([configuration.data.join(&name), std::env::temp_dir().join(name)])
    }

    /// Notes that `loss` has just been shown. Returns whether an earlier run had shown it.
    pub(super) fn record(&self, loss: &Loss) -> anyhow::Result<bool> {
        let mut earlier = self.0.iter().filter_map(|path| Loss::parse(&fs::read_to_string(path).ok()?));
        let was_shown = earlier.any(|shown| loss.is_within(&shown));
        self.clear();
        let [preferred, fallback] = &self.0;
        write(preferred, loss).or_else(|_| write(fallback, loss)).with_context(|| {
            let path = fallback.display();
            format!("cannot note in {path} which loss was shown: set TMPDIR to a writable directory; nothing was changed")
        })?;
        Ok(was_shown)
    }

    /// Removes the note, as far as this user may.
    pub(super) fn clear(&self) {
        self.0.iter().for_each(|path| _ = fs::remove_file(path));
    }
}

fn write(path: &Path, loss: &Loss) -> io::Result<()> {
    // Creating a new file never follows a link that another user has placed in a shared directory.
    let mut file = File::create_new(path)?;
    // The next run may be another user's.
    file.set_permissions(Permissions::from_mode(0o644))?;
    file.write_all(loss.text().as_bytes()).inspect_err(|_| _ = fs::remove_file(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_loss_that_was_shown_last_or_a_smaller_one_counts_as_shown() {
        let directory = tempfile::tempdir().unwrap();
        let shown = ShownLoss(["no data directory/note", "note"].map(|name| directory.path().join(name)));
        let record = |incident: &str, epoch, seq| {
            shown.record(&Loss { incident: incident.to_owned(), kept: (Epoch(epoch), Seq(seq)) }).unwrap()
        };
        assert!(!record("of supervisors", 0, 0) && record("of supervisors", 0, 0));
        assert!(!record("of loggers", 2, 50), "another decision");
        assert!(record("of loggers", 2, 51) && record("of loggers", 3, 40), "a better log has returned");
        assert!(!record("of loggers", 2, 51), "the better log is gone again");
        shown.clear();
        assert!(!record("of loggers", 2, 51));
    }
}
