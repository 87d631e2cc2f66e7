//! `lockstep --help`, `--version` and `completions`. Clap cannot list subcommands under several headings, so
//! this module renders the list itself.

use clap::Command;
use std::fmt::Write as _;
use std::io::Write as _;
use std::sync::LazyLock;

const INTRODUCTION: &str = "\
Lockstep is a fault-tolerant exchange, ledger and payment service on one replicated log.

Start with `lockstep up` in an empty folder: it runs an exchange on this machine and shows what to try next.
`lockstep COMMAND --help` explains a command.";

/// The headings and commands of `--help`, in display order. Commands that are not compiled in are skipped.
const GROUPS: [(&str, &[&str]); 6] = [
    ("Get started", &["up", "init", "demo", "order", "transfer", "balance", "completions"]),
    (
        "Run",
        &[
            "node",
            "found",
            "add-hosts",
            "remove-host",
            "payments",
            "coordinate",
            "relay",
            "promote",
            "drain",
            "return",
            "certificates",
            "credential",
            "operator",
        ],
    ),
    (
        "Operate the market",
        &[
            "halt",
            "phase",
            "end-day",
            "cancel",
            "bust",
            "correct",
            "import",
            "books",
            "deposit",
            "withdraw",
            "participant",
            "account",
            "confirm-account",
            "move-account",
            "void-hold",
            "ledger-rights",
            "reset-session",
            "create-key",
            "revoke-key",
            "trust",
            "define",
            "bands",
            "reference",
            "market",
            "contract",
            "fee-tier",
            "pay-fees",
            "limits",
            "raise-limit",
            "rules",
            "approve",
        ],
    ),
    (
        "Recover",
        &["recover", "reset-time", "backup", "restore", "open", "quarantine", "snapshot", "copy-ids"],
    ),
    (
        "Inspect",
        &[
            "status",
            "health",
            "events",
            "check",
            "calendar",
            "gateway",
            "hops",
            "disk",
            "wal",
            "log",
            "at",
            "statement",
            "trial-balance",
            "journal",
        ],
    ),
    ("Test and measure", &["load", "chaos", "bench", "replay", "checker"]),
];

static VERSION: LazyLock<String> = LazyLock::new(|| {
    let (version, commit) = (env!("CARGO_PKG_VERSION"), env!("LOCKSTEP_COMMIT"));
    format!("{version} (commit {commit}, rules {})", exchange_schema::KNOWN_RULES)
});

/// Adds the introduction, the grouped commands and the version to the program's arguments.
pub(crate) fn describe(program: Command) -> Command {
    let mut template = format!("{INTRODUCTION}\n\n{{usage-heading}} {{usage}}\n");
    for (heading, names) in GROUPS {
        let _ = writeln!(template, "\n{heading}:");
        for command in names.iter().filter_map(|name| program.find_subcommand(name)) {
            let about = command.get_about().map(ToString::to_string).unwrap_or_default();
            let first_sentence = about.split(". ").next().unwrap_or_default();
            let _ = writeln!(template, "  {:<16}{first_sentence}", command.get_name());
        }
    }
    program.version(VERSION.as_str()).help_template(template + "\nOptions:\n{options}")
}

pub(crate) fn completions(shell: clap_complete::Shell, mut program: Command) -> anyhow::Result<()> {
    // Generate into a buffer, because the generator would panic if standard output were closed.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut program, "lockstep", &mut script);
    Ok(launcher::stdout().write_all(&script)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory as _;

    #[test]
    fn the_help_lists_each_command_once() {
        let mut program = describe(crate::Arguments::command());
        let help = program.render_long_help().to_string();
        assert!(help.starts_with("Lockstep is "), "{help}");
        for command in program.get_subcommands().filter(|command| command.get_name() != "help") {
            let listed = help.matches(&format!("\n  {} ", command.get_name())).count();
            assert_eq!(listed, usize::from(!command.is_hide_set()), "{}", command.get_name());
        }
    }
}
