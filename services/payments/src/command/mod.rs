//! The commands of the binary.

mod check;
mod finance;
mod reconcile;
mod sandbox;

use crate::configuration::Configuration;
use crate::exposure;
use crate::people;
use crate::people::money_out::{self, Verification};
use crate::staff::access::{self, Role};
use crate::verification::Level;
use anyhow::Context;
use clap::{Args, Parser, Subcommand, ValueEnum};
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Payments: money in and out through payment providers, and every cent explained.
#[derive(Debug, Parser)]
#[command(version)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Compares provider and bank statements with the ledger. The exit status is 1 if something needs manual
    /// review, and 2 if a file is rejected.
    Reconcile(reconcile::ReconcileArgs),
    /// Runs the service until it is stopped.
    Serve(ConfigArgs),
    /// Lists what would keep the service from starting, and changes nothing. The exit status is 1 if there is
    /// something, and 2 if a file cannot be read.
    Check(ConfigArgs),
    /// Lists payments, the newest first.
    List {
        #[command(flatten)]
        config: ConfigArgs,
        /// Only those that wait for an operator.
        #[arg(long)]
        stopped: bool,
        /// The maximum number of results.
        #[arg(long, default_value_t = 100)]
        limit: u32,
    },
    /// Shows the history of a payment: by the id of the checkout or order, or by an id of the provider.
    Show(PaymentArgs),
    /// Resumes stopped payments. The provider is asked before anything is sent again.
    Resend(DecisionArgs),
    /// Abandons payments, and refunds what no seller has received.
    GiveUp(DecisionArgs),
    /// Lists disputes that are not decided, the newest first.
    Disputes {
        #[command(flatten)]
        config: ConfigArgs,
        /// Decided ones too.
        #[arg(long)]
        all: bool,
        /// The maximum number of results.
        #[arg(long, default_value_t = 100)]
        limit: u32,
    },
    /// Lists accounts that owe money after disputes and refunds, the oldest debts first.
    Debtors(ConfigArgs),
    /// Sets the verification level of an account's owner, which determines what the account may do.
    Verify(VerifyArgs),
    #[command(flatten)]
    Finance(finance::Command),
    /// Prints the entry of the secrets file that lets a member of staff log in to the pages.
    Credential(CredentialArgs),
    /// Simulates the payment provider and the wallet, so that you can test without real money.
    Sandbox(sandbox::SandboxArgs),
}

#[derive(Debug, Args)]
struct ConfigArgs {
    /// The service's configuration.
    #[arg(long, value_name = "FILE", default_value = "payments.toml")]
    config: PathBuf,
}

#[derive(Debug, Args)]
struct PaymentArgs {
    #[command(flatten)]
    config: ConfigArgs,
    /// The id of the payment.
    id: String,
    /// Your name, which is recorded in the payment's history.
    #[arg(long, default_value = "an operator")]
    by: String,
    /// Why, for the payment's history.
    #[arg(long, default_value = "")]
    why: String,
}

#[derive(Debug, Args)]
struct DecisionArgs {
    #[command(flatten)]
    config: ConfigArgs,
    /// The ids of payments, pay-outs and disputes.
    #[arg(required = true, value_name = "ID")]
    ids: Vec<String>,
    /// Your name, which is recorded in each payment's history.
    #[arg(long, default_value = "an operator")]
    by: String,
    /// Why, for the payments' histories.
    #[arg(long, default_value = "")]
    why: String,
}

#[derive(Debug, Args)]
struct CredentialArgs {
    /// The name, which is recorded with each action.
    name: String,
    /// What the member may do: support reads and resends, finance also abandons payments, closes mismatches
    /// and exports, an operator does everything.
    #[arg(long, value_enum, default_value = "support")]
    role: Role,
    /// Read a password from standard input, one line, instead of making a random one.
    #[arg(long)]
    password: bool,
}

#[derive(Debug, Args)]
struct VerifyArgs {
    #[command(flatten)]
    config: ConfigArgs,
    /// The account.
    account: String,
    /// The verification level.
    #[arg(long, value_enum)]
    level: LevelArg,
    /// Who has decided it. The exchange's log keeps 16 characters.
    #[arg(long, value_name = "NAME")]
    by: String,
    /// The reason. The exchange's log keeps 32 characters.
    #[arg(long, value_name = "TEXT")]
    why: String,
    /// The account owner's own trading participant, if there is one.
    #[arg(long, value_name = "NUMBER")]
    participant: Option<u32>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum LevelArg {
    Unverified,
    Basic,
    Full,
    Rejected,
}

impl From<LevelArg> for Level {
    fn from(level: LevelArg) -> Self {
        match level {
            LevelArg::Unverified => Self::Unverified,
            LevelArg::Basic => Self::Basic,
            LevelArg::Full => Self::Full,
            LevelArg::Rejected => Self::Rejected,
        }
    }
}

/// The exit status when differences or settings need manual review.
const EXIT_OPEN: u8 = 1;
/// The exit status when a command could not be carried out.
const EXIT_FAILED: u8 = 2;

/// Runs the command of these arguments.
pub fn run(arguments: Arguments) -> ExitCode {
    // Any command may create the database file, so make new files private to their owner before running one.
    node::args::keep_new_files_private();
    let result = match arguments.command {
        Command::Reconcile(args) => reconcile::run(&args),
        Command::Serve(ConfigArgs { config }) => serve(&config),
        Command::Check(args) => check::run(&args.config),
        Command::List { config, stopped, limit } => people::list(&config.config, stopped, limit),
        Command::Show(args) => people::show(&args.config.config, &args.id),
        Command::Resend(args) => people::resume(&args.config.config, &args.ids, &args.by, &args.why, false),
        Command::GiveUp(args) => people::resume(&args.config.config, &args.ids, &args.by, &args.why, true),
        Command::Disputes { config, all, limit } => money_out::disputes(&config.config, all, limit),
        Command::Debtors(args) => money_out::debtors(&args.config),
        Command::Verify(args) => {
            let VerifyArgs { config, account, level, by, why, participant } = &args;
            let wanted = Verification { account, level: (*level).into(), by, why, participant: *participant };
            money_out::verify(&config.config, &wanted)
        }
        Command::Finance(command) => finance::run(command),
        Command::Credential(args) => credential(&args),
        Command::Sandbox(args) => sandbox::run(args),
    };
    match result {
        Ok(code) => code,
        Err(error) => {
            let _ = writeln!(std::io::stderr(), "{error:#}");
            ExitCode::from(EXIT_FAILED)
        }
    }
}

fn credential(args: &CredentialArgs) -> anyhow::Result<ExitCode> {
    let password = if args.password {
        let mut line = String::new();
        std::io::stdin().read_line(&mut line).context("cannot read a password from standard input")?;
        line.trim_start_matches('\u{feff}').trim_end_matches(['\n', '\r']).to_owned()
    } else {
        let password = access::random_password();
        writeln!(std::io::stderr(), "{} logs in with {password}", args.name)?;
        password
    };
    let line = access::line(&args.name, args.role, &password).map_err(|reason| anyhow::anyhow!(reason))?;
    print(line.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

fn serve(config: &Path) -> anyhow::Result<ExitCode> {
    node::logs::to_stderr();
    let (settings, secrets) = Configuration::read(config)?;
    exposure::reject(&exposure::in_service(config, &settings, &secrets))?;
    node::Clock::start().restart_after_step().context("cannot start the thread that watches the clock")?;
    let ended =
        crate::service::run(&settings, &secrets, people::system_time(), &node::args::become_service()?);
    // `exit` also flushes the remaining log lines.
    let status = node::exit(Ok(()));
    ended.map(|()| status)
}

/// Writes to standard output. A broken pipe, as with `| head`, is not an error.
pub(crate) fn print(bytes: &[u8]) -> anyhow::Result<()> {
    let mut output = std::io::stdout().lock();
    match output.write_all(bytes).and_then(|()| output.flush()) {
        Err(error) if error.kind() != ErrorKind::BrokenPipe => Err(error).context("cannot write the result"),
        _ => Ok(()),
    }
}
