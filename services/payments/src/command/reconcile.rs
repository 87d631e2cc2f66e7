//! The `payments reconcile` command, which compares statements with the ledger.

use super::EXIT_OPEN;
use crate::configuration::Configuration;
use crate::database::Database;
use crate::people::{now, open};
use crate::reconciliation::{
    self, DEFAULT_GRACE_DAYS, Files, History, Outcome, Settings, ledger_file, report,
};
use crate::statement::text::{Source, open_file};
use crate::statement::{self, Spelling, SpellingArgs, Statement, StatementError};
use crate::{reconciler, service};
use anyhow::Context;
use clap::{Args, ValueEnum};
use std::io::{BufWriter, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

/// How far past the current time `--fetch` reads, in case the provider's clock is ahead.
const CLOCK_DIFFERENCE: Duration = Duration::from_secs(300);

#[derive(Debug, Args)]
pub(super) struct ReconcileArgs {
    /// Statements: camt.053, MT940, BAI2, Stripe's itemized balance transactions, Adyen's settlement details.
    #[arg(required_unless_present = "fetch", value_name = "FILE")]
    files: Vec<PathBuf>,
    /// The service's configuration. Its database serves as the ledger and stores the findings. Corrections
    /// are sent to the wallet.
    #[arg(long, value_name = "FILE", conflicts_with = "ledger")]
    config: Option<PathBuf>,
    /// The ledger as CSV with the columns id, kind, amount, currency, date, references and fee. Without it
    /// the files are only checked.
    #[arg(long, value_name = "FILE")]
    ledger: Option<PathBuf>,
    /// Fetch the provider's balance transactions since the last fetch, and reconcile them with the service's
    /// database (--config, by default payments.toml).
    #[arg(long, conflicts_with = "ledger")]
    fetch: bool,
    /// Days within which a payment should appear in a statement, and a pay-out should reach the bank.
    #[arg(long, default_value_t = DEFAULT_GRACE_DAYS, value_parser = clap::value_parser!(i32).range(0..=365))]
    days: i32,
    #[command(flatten)]
    spelling: SpellingArgs,
    /// How the result is printed.
    #[arg(long, value_enum, default_value = "text")]
    output: Output,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Output {
    Text,
    Json,
    Csv,
}

fn read_file<T>(
    path: &Path,
    options: &SpellingArgs,
    read: fn(&mut dyn Source, Spelling) -> Result<T, StatementError>,
) -> anyhow::Result<T> {
    let result = open_file(path).and_then(|mut source| read(&mut *source, options.of(path)));
    result.with_context(|| path.display().to_string())
}

pub(super) fn run(args: &ReconcileArgs) -> anyhow::Result<ExitCode> {
    let mut statements = Vec::new();
    for path in &args.files {
        statements.extend(read_file(path, &args.spelling, statement::read)?);
    }
    let outcome = match (&args.config, &args.ledger) {
        (config, _) if args.fetch => {
            fetch(config.as_deref().unwrap_or(Path::new("payments.toml")), statements, args.days)?
        }
        (Some(config), _) => {
            let (mut connection, clearing) = open(config)?;
            let settings = reconciler::settings(clearing, args.days);
            reconciler::reconcile(&mut connection, &Files::new(statements), None, &settings, now())?
        }
        (None, Some(path)) => {
            let entries = read_file(path, &args.spelling, ledger_file::read)?;
            let settings = Settings { grace_days: args.days, ..Settings::default() };
            reconciliation::reconcile(&entries, &Files::new(statements), History::default(), &settings).0
        }
        (None, None) => reconciliation::check_files(&Files::new(statements)),
    };
    print(&outcome, args.output)?;
    Ok(if outcome.is_explained() { ExitCode::SUCCESS } else { ExitCode::from(EXIT_OPEN) })
}

fn fetch(config: &Path, statements: Vec<Statement>, grace_days: i32) -> anyhow::Result<Outcome> {
    let (settings, secrets) = Configuration::load(config)?;
    let app = service::connect(
        &settings,
        &secrets,
        Database::open(&settings.database)?,
        crate::people::system_time(),
    )?;
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().context("cannot start threads")?;
    let until = app.now().after(CLOCK_DIFFERENCE);
    Ok(runtime.block_on(reconciler::fetch(&app, &settings.database, statements, until, grace_days))?)
}

fn print(outcome: &Outcome, format: Output) -> anyhow::Result<()> {
    let out = &mut BufWriter::new(std::io::stdout().lock());
    let written = match format {
        Output::Text => report::text(outcome, out),
        Output::Json => report::json(outcome, out),
        Output::Csv => report::csv(&outcome.mismatches, out),
    };
    match written.and_then(|()| out.flush()) {
        // A broken pipe, as with `| head`, is not an error.
        Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(error).context("cannot write the result"),
        _ => Ok(()),
    }
}
