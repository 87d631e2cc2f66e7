//! Commands of the finance team.

use super::{ConfigArgs, EXIT_OPEN, print};
use crate::account_statement::output::Format;
use crate::bookings::{Author, Booking, BookingError, BookingStatus, Draft, sending};
use crate::configuration::Configuration;
use crate::database::account_statements::{self, Export, Parameters};
use crate::database::{Connection, Database, DatabaseError, bookings};
use crate::decisions::{self, DisputeDecision, ReleaseRequest};
use crate::executor::App;
use crate::people::{self, open};
use crate::{books, exports, service};
use anyhow::{Context, bail};
use clap::{Args, Subcommand};
use std::path::Path;
use std::process::ExitCode;
use std::sync::Arc;
use tokio::runtime::Runtime;

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Lists the differences that need manual reconciliation, as CSV.
    Mismatches(ConfigArgs),
    /// Books a transfer that explains a mismatch, and closes the mismatch.
    Book(BookArgs),
    /// Closes a mismatch that needs no transfer.
    Close {
        /// The id of the mismatch, from `mismatches`.
        mismatch: String,
        #[command(flatten)]
        decision: DecisionArgs,
    },
    /// Lists manual bookings as CSV, the newest first.
    Bookings(ConfigArgs),
    /// Books the opposite of a manual booking, and opens its mismatch again.
    ReverseBooking {
        /// The id of the booking, from `bookings`.
        booking: String,
        #[command(flatten)]
        decision: DecisionArgs,
    },
    /// Assigns a dispute to one order of its checkout, or records how much of the disputed amount the
    /// provider has returned.
    Dispute(DisputeArgs),
    /// Lists the money in payments-held by order, as CSV.
    Held(ConfigArgs),
    /// Releases an order's held money to its seller, or to another account if the seller cannot receive it.
    Release(ReleaseArgs),
    /// Writes off a debt at the expense of payments-fees, after collecting the account's current balance.
    WriteOff(WriteOffArgs),
    /// Prints the statement of an account: its sales, commissions, refunds, disputes, pay-outs and bookings
    /// in a period.
    Statement(StatementArgs),
    /// Compares the payment database with the wallet: each transfer must be in both, and each balance must be
    /// the sum of its postings. The exit status is 1 if they differ.
    Compare(ConfigArgs),
    /// Lists what the wallet or the payment database has lost in a restore, and repairs it with --confirm. It
    /// can be interrupted and repeated. The exit status is 1 while money waits.
    Repair(RepairArgs),
}

#[derive(Debug, Args)]
pub(super) struct RepairArgs {
    #[command(flatten)]
    config: ConfigArgs,
    /// Carry the repair out. Without this, it is only shown.
    #[arg(long, requires_all = ["by", "why"])]
    confirm: bool,
    /// Who has decided it.
    #[arg(long, value_name = "NAME", requires = "confirm")]
    by: Option<String>,
    /// The reason.
    #[arg(long, value_name = "REASON", requires = "confirm")]
    why: Option<String>,
}

#[derive(Debug, Args)]
#[group(id = "finance_decision")]
pub(super) struct DecisionArgs {
    #[command(flatten)]
    config: ConfigArgs,
    /// Who has decided it.
    #[arg(long, value_name = "NAME")]
    by: String,
    /// The reason. For a booking, it appears on the statements of both accounts.
    #[arg(long, value_name = "REASON")]
    why: String,
}

#[derive(Debug, Args)]
pub(super) struct BookArgs {
    /// The id of the mismatch, from `mismatches`.
    mismatch: String,
    /// The debit account. If the provider or bank has more money than the ledger says, its account is the
    /// default.
    #[arg(long, value_name = "ACCOUNT")]
    from: Option<String>,
    /// The credit account. If the provider or bank has less money than the ledger says, its account is the
    /// default.
    #[arg(long, value_name = "ACCOUNT")]
    to: Option<String>,
    /// The amount, in the currency of the mismatch. The default is the difference.
    #[arg(long)]
    amount: Option<String>,
    #[command(flatten)]
    decision: DecisionArgs,
}

#[derive(Debug, Args)]
pub(super) struct DisputeArgs {
    /// The id of the dispute, from `disputes`.
    dispute: String,
    /// The order whose seller pays. The other sellers get back what they have paid.
    #[arg(long, value_name = "ID", required_unless_present = "returned", conflicts_with = "returned")]
    order: Option<String>,
    /// The total that the provider has returned, in the payment's currency. Use it if the provider's
    /// transactions are in several currencies.
    #[arg(long, value_name = "AMOUNT")]
    returned: Option<String>,
    #[command(flatten)]
    decision: DecisionArgs,
}

#[derive(Debug, Args)]
pub(super) struct ReleaseArgs {
    /// The id of the order, from `held`.
    order: String,
    /// The amount. The default is the rest.
    #[arg(long)]
    amount: Option<String>,
    /// The account that gets the money. It is allowed once the wallet has rejected a release to the seller.
    #[arg(long, value_name = "ACCOUNT")]
    to: Option<String>,
    #[command(flatten)]
    decision: DecisionArgs,
}

#[derive(Debug, Args)]
pub(super) struct WriteOffArgs {
    /// The account, from `debtors`.
    account: String,
    /// The currency, if the account has debts in several.
    #[arg(long, value_name = "CODE")]
    currency: Option<String>,
    /// The amount. The default is the whole debt.
    #[arg(long)]
    amount: Option<String>,
    #[command(flatten)]
    decision: DecisionArgs,
}

#[derive(Debug, Args)]
pub(super) struct StatementArgs {
    #[command(flatten)]
    config: ConfigArgs,
    /// The account.
    account: String,
    /// The currency, if the account has used several.
    #[arg(long, value_name = "CODE")]
    currency: Option<String>,
    /// The first day (UTC), such as 2026-12-01. The default is the first day of the month of --until.
    #[arg(long, value_name = "DAY")]
    from: Option<String>,
    /// The last day. The default is today.
    #[arg(long, value_name = "DAY")]
    until: Option<String>,
    /// How the statement is printed.
    #[arg(long, value_enum, default_value = "text")]
    output: Format,
}

pub(super) fn run(command: Command) -> anyhow::Result<ExitCode> {
    match command {
        Command::Mismatches(args) => export(&mut open(&args.config)?.0, exports::mismatches()),
        Command::Bookings(args) => export(&mut open(&args.config)?.0, exports::bookings()),
        Command::Book(BookArgs { mismatch, from, to, amount, decision }) => {
            book(&decision, move |connection, author, clearing| {
                bookings::book(
                    connection,
                    &mismatch,
                    Draft { from, to, amount },
                    author,
                    clearing,
                    people::now(),
                )
            })
        }
        Command::ReverseBooking { booking, decision } => book(&decision, move |connection, author, _| {
            bookings::reverse(connection, &booking, author, people::now())
        }),
        Command::Close { mismatch, decision } => close(&mismatch, &decision),
        Command::Dispute(args) => dispute(args),
        Command::Held(args) => export(&mut open(&args.config)?.0, exports::held()),
        Command::Release(args) => release(&args),
        Command::WriteOff(args) => write_off(&args),
        Command::Statement(args) => statement(args),
        Command::Compare(args) => compare(&args.config),
        Command::Repair(args) => repair(args),
    }
}

fn export(
    connection: &mut Connection,
    mut next_part: impl FnMut(&mut Connection) -> Result<Option<Vec<u8>>, DatabaseError>,
) -> anyhow::Result<ExitCode> {
    while let Some(part) = next_part(connection)? {
        print(&part)?;
    }
    Ok(ExitCode::SUCCESS)
}

fn statement(args: StatementArgs) -> anyhow::Result<ExitCode> {
    let (mut connection, _) = open(&args.config.config)?;
    let [currency, from, until] = [args.currency, args.from, args.until].map(Option::unwrap_or_default);
    let parameters = Parameters { currency, from, until, ..Parameters::default() };
    let request = account_statements::request(&mut connection, &args.account, &parameters, people::now())?;
    let mut parts = Export::new(request, args.output);
    export(&mut connection, |connection| parts.next_part(connection))
}

fn close(mismatch: &str, decision: &DecisionArgs) -> anyhow::Result<ExitCode> {
    let author = Author::new(&decision.by, &decision.why)?;
    let (mut connection, _) = open(&decision.config.config)?;
    connection.transaction(|connection| bookings::close(connection, mismatch, &author, people::now()))?;
    print(b"the mismatch is closed\n")?;
    Ok(ExitCode::SUCCESS)
}

fn dispute(DisputeArgs { dispute, order, returned, decision }: DisputeArgs) -> anyhow::Result<ExitCode> {
    let (author, config) = (Author::new(&decision.by, &decision.why)?, &decision.config.config);
    let wanted =
        order.map_or_else(|| DisputeDecision::Returned(returned.unwrap_or_default()), DisputeDecision::Order);
    let keeps_commission = Configuration::load(config)?.0.policies()?.keeps_commission();
    let (mut connection, clearing) = open(config)?;
    connection.transaction(|connection| {
        decisions::dispute(connection, &dispute, &wanted, &author, &clearing, keeps_commission, people::now())
    })?;
    print(b"it is stored, and the service moves the money\n")?;
    Ok(ExitCode::SUCCESS)
}

fn release(ReleaseArgs { order, amount, to, decision }: &ReleaseArgs) -> anyhow::Result<ExitCode> {
    let author = Author::new(&decision.by, &decision.why)?;
    let wanted = ReleaseRequest { order, amount: amount.as_deref(), recipient: to.as_deref() };
    let (mut connection, clearing) = open(&decision.config.config)?;
    connection.transaction(|connection| {
        decisions::release(connection, wanted, &author, &clearing, people::now())
    })?;
    print(b"it is stored, and the service moves the money\n")?;
    Ok(ExitCode::SUCCESS)
}

fn write_off(
    WriteOffArgs { account, currency, amount, decision }: &WriteOffArgs,
) -> anyhow::Result<ExitCode> {
    let (author, wanted) =
        (Author::new(&decision.by, &decision.why)?, [currency.as_deref(), amount.as_deref()]);
    let (mut connection, _) = open(&decision.config.config)?;
    let amount = connection.transaction(|connection| {
        decisions::write_off(connection, account, wanted, &author, people::now())
    })?;
    print(format!("it is stored, and the service writes off {amount} of {account}\n").as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

/// Creates the clients and the runtime for a command that calls the wallet.
fn connect(config: &Path) -> anyhow::Result<(Arc<App>, Runtime)> {
    let (settings, secrets) = Configuration::load(config)?;
    let app =
        service::connect(&settings, &secrets, Database::open(&settings.database)?, people::system_time())?;
    Ok((app, Runtime::new().context("cannot start threads")?))
}

/// Stores the booking that `add` makes, sends it to the wallet, and reports the outcome.
fn book(
    decision: &DecisionArgs,
    add: impl FnOnce(&mut Connection, Author, &str) -> Result<Booking, BookingError> + Send + 'static,
) -> anyhow::Result<ExitCode> {
    let author = Author::new(&decision.by, &decision.why)?;
    let (app, runtime) = connect(&decision.config.config)?;
    let clearing = app.clearing();
    let booking = runtime.block_on(app.database.run(move |connection| add(connection, author, &clearing)))?;
    let booking = runtime.block_on(sending::send_now(&app, booking))?;
    if booking.status == BookingStatus::Rejected {
        bail!("{}", booking.outcome());
    }
    print(format!("booking {}: {}\n", booking.id(), booking.outcome()).as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

fn compare(config: &Path) -> anyhow::Result<ExitCode> {
    let (app, runtime) = connect(config)?;
    let compared = ::progress::show("comparing", "postings", &mut std::io::sink(), |_| {
        runtime.block_on(books::compare(&app))
    });
    let summary = compared.map_err(|reason| anyhow::anyhow!(reason))?;
    let mut text: String = summary.differences.iter().map(|difference| format!("{difference}\n")).collect();
    text += &format!("{} postings compared, {} differences\n", summary.postings, summary.differences.len());
    print(text.as_bytes())?;
    Ok(if summary.differences.is_empty() { ExitCode::SUCCESS } else { ExitCode::from(EXIT_OPEN) })
}

fn repair(RepairArgs { config, by, why, .. }: RepairArgs) -> anyhow::Result<ExitCode> {
    let author = by.zip(why).map(|(by, why)| Author::new(&by, &why)).transpose()?;
    let (settings, secrets) = Configuration::load(&config.config)?;
    // A report that cannot be printed is no reason to interrupt a repair.
    let mut out = |line: String| drop(print((line + "\n").as_bytes()));
    let do_agree = books::repair::run(&settings, &secrets, people::system_time(), author, &mut out)?;
    Ok(if do_agree { ExitCode::SUCCESS } else { ExitCode::from(EXIT_OPEN) })
}
