//! Rewrites hints such as "see `lockstep status`" so that they name the program that the operator is running.
//!
//! A service that a user builds on Lockstep offers the console's commands under its own program name. Many
//! hints are constant strings in the sans-I/O state machines, which do not know that name. The name is
//! therefore substituted on output, in help, errors, health problems and log lines. A service's replies and
//! publications, and dumps of the replicated log, are never rewritten.

use std::sync::OnceLock;

static NAME: OnceLock<&str> = OnceLock::new();

/// Declares that the running program offers the console's commands itself, so that hints in messages name it
/// instead of `lockstep`.
pub fn use_this_program() {
    NAME.get_or_init(crate::args::program_name);
}

/// Replaces `lockstep` with the running program's name in each command that `message` suggests, if
/// `use_this_program` was called. A command is recognised by a preceding backtick or colon.
#[must_use]
pub fn apply(message: String) -> String {
    match NAME.get() {
        Some(name) => rename(&message, name),
        None => message,
    }
}

fn rename(message: &str, name: &str) -> String {
    message.replace("`lockstep ", &format!("`{name} ")).replace(": lockstep ", &format!(": {name} "))
}

#[cfg(test)]
mod tests {
    #[test]
    fn commands_are_renamed_and_paths_and_metrics_are_not() {
        assert_eq!(
            super::rename(
                "see `lockstep disk`, /var/lib/lockstep or `lockstep_up`; run: lockstep recover",
                "kv"
            ),
            "see `kv disk`, /var/lib/lockstep or `lockstep_up`; run: kv recover"
        );
    }
}
