//! `lockstep import`: brings accounts and their dated history from CSV files into the ledger, through a web node.
//!
//! A rejection uses up a transfer's id for good. The import therefore first predicts the outcome of every row, and
//! sends nothing unless all would be accepted. It keeps no state of its own: a repeated run asks the ledger which
//! rows it already has.
//!
//! | file | job |
//! |---|---|
//! | `files` | reads the rows, as spreadsheets save them |
//! | `rows` | what the files describe; joins the legs of a transfer |
//! | `plan`, `accounts` | decide, without I/O, what must be sent and what would be rejected |
//! | `web_node` | looks up ids and accounts, and sends batches with retries |
//! | `operator` | opens the accounts of other participants through the administration API |
//! | `encryption` | requires TLS beyond loopback, and chooses the authority |
//! | `messages` | the JSON of those requests and answers |

mod accounts;
mod encryption;
mod files;
mod messages;
mod operator;
mod plan;
mod rows;
mod web_node;

use accounts::Accounts;
use anyhow::{bail, ensure};
use exchange_control::books::Zone;
use files::{Currencies, Files, Problems};
use fix::amount::format;
use operator::Operator;
use plan::{Plan, Requests};
use statements::statement::SpellingArgs;
use std::collections::BTreeMap;
use std::io::Write;
use std::path::PathBuf;
use web_node::WebNode;

/// The options of the command.
#[derive(Clone, clap::Args)]
#[command(group = clap::ArgGroup::new("files").required(true).multiple(true))]
pub struct ImportArgs {
    /// The accounts to open: the column account, and optionally participant, status, metadata, currency,
    /// min_balance and max_balance.
    #[arg(long, value_name = "FILE", group = "files")]
    accounts: Option<PathBuf>,
    /// The transfers: the columns transaction_id, value_date, from_account, to_account, amount and currency, and
    /// optionally code, reference, metadata, hold and reverses. Rows with one account and the same id are the legs of
    /// one transfer.
    #[arg(long, value_name = "FILE", group = "files")]
    transfers: Option<PathBuf>,
    /// The expected closing balances: the columns account, currency and balance. Nothing is sent unless all agree.
    #[arg(long, value_name = "FILE", group = "files")]
    balances: Option<PathBuf>,
    /// The web node's URL.
    #[arg(long, env = "API", value_name = "URL", hide_env_values = true)]
    url: String,
    /// The token of an API key with the scopes read and transfer, manage for limits and statuses, and
    /// withdraw for the accounts of others. Prefer the variable, since
    /// other users can see a command line.
    #[arg(long, env = "TOKEN", hide_env_values = true)]
    token: String,
    #[command(flatten)]
    operator: operator::OperatorArgs,
    #[command(flatten)]
    encryption: encryption::EncryptionArgs,
    /// Check the files against the ledger, and send nothing.
    #[arg(long)]
    dry_run: bool,
    /// Import into accounts that have money from transfers that are not in these files, as after an earlier year's import.
    #[arg(long)]
    add_to_balances: bool,
    #[command(flatten)]
    spelling: SpellingArgs,
}

/// Tells the user how the work is going, without mixing that into the result.
fn note(text: &str) {
    // A closed terminal is no reason to stop an import.
    let _ = writeln!(std::io::stderr(), "{}", crate::statement::escape(text));
}

impl ImportArgs {
    /// Runs the command.
    ///
    /// # Errors
    /// A file cannot be read, a row would be or was rejected, the web node does not answer, or a balance differs at
    /// the end.
    pub fn run(&self, out: &mut dyn Write) -> anyhow::Result<()> {
        let mut node = WebNode::new(&self.url, &self.token, &self.encryption)?;
        let terms = node.terms()?;
        ensure!(
            terms.counts_value_dates,
            "the value dates of this key's owner would not count, so nothing was sent. An operator allows them with \
             `lockstep ledger-rights {} --value-dates`, together with the rights that it has and --credit for negative balances",
            terms.participant
        );
        let currencies: Currencies =
            terms.currencies.iter().map(|it| (it.code.clone(), it.decimals)).collect();
        let mut problems = Problems::default();
        let zone = terms.time_zone.as_deref().map_or(Ok(Zone::UTC), Zone::named)?;
        note(&format!("dates and times without an offset are in {zone}"));
        let files = Files::read(self, &currencies, (node.now(), zone.rules()), &mut problems)?;
        problems.check()?;
        let mut plan = Plan::new(&files, &currencies, &terms);
        node.find_transfers(&plan.ids(), &mut |found| plan.handle_transfer(found, &mut problems))?;
        let names = files.account_names();
        let requests = plan.finish(&node.find_accounts(&names)?, &mut problems)?;
        problems.check()?;
        write_sums(out, &files, &currencies)?;
        let (opened, limits, transfers) = (
            requests.opens.len() + requests.foreign_opens.len(),
            requests.limits.len(),
            requests.transfers.len(),
        );
        let known = files.transfers.len() - transfers;
        writeln!(
            out,
            "to send: {opened} accounts, {limits} limits, {transfers} transfers; {known} transfers were imported before"
        )?;
        let statuses = requests.statuses.len() + requests.foreign_statuses.len();
        if statuses > 0 {
            writeln!(out, "to set afterwards: {statuses} statuses")?;
        }
        if self.balances.is_some() {
            writeln!(out, "the {} expected balances agree", files.balances.len())?;
        }
        let others = requests.accounts.beyond_files(&files.transfers);
        let others = others.first().map(|first| {
            format!(
                "{} balances include transfers that are not in the files. The first is {first}",
                others.len()
            )
        });
        if let Some(others) = others.as_ref().filter(|_| transfers > 0 && !self.add_to_balances) {
            bail!(
                "nothing was sent, because {others}. These rows may have been imported already, with ids that a spreadsheet has \
                 respelt since. If they are new, add --add-to-balances"
            );
        }
        let foreign = [&requests.foreign_opens[..], &requests.foreign_statuses].concat();
        let operator =
            (!foreign.is_empty()).then(|| Operator::new(&self.operator, &self.encryption)).transpose()?;
        operator.iter().try_for_each(|operator| operator.check_owners(&foreign))?;
        if self.dry_run {
            return Ok(writeln!(out, "no row would be rejected; nothing was sent")?);
        }
        node.warn_of_rate_limit(opened + limits + transfers);
        send(&requests, &mut node, operator.as_ref())?;
        let actual = Accounts::of(&node.find_accounts(&names)?, &currencies)?;
        let differences = requests.accounts.differences(&actual, &currencies)?;
        if let Some(first) = differences.first() {
            bail!(
                "every row was accepted, but {} balances are not those that the files lead to. The first is {first}. If \
                 others have used these accounts meanwhile, repeat the command, which compares each row with the ledger",
                differences.len()
            );
        }
        let agreement = || format!("all {} balances agree with the files", requests.accounts.balance_count());
        Ok(writeln!(out, "imported: {}", others.unwrap_or_else(agreement))?)
    }
}

/// Statuses come last, because a frozen or closed account could not take its history.
fn send(
    requests: &Requests<'_>,
    node: &mut WebNode,
    operator: Option<&std::sync::Arc<Operator>>,
) -> anyhow::Result<()> {
    operator.map_or(Ok(()), |operator| operator.open(&requests.foreign_opens))?;
    node.send("accounts", requests.opens.iter().map(|row| (row.line, messages::open(row))))?;
    node.send("limits", requests.limits.iter().map(|limits| (limits.row.line, messages::limits(limits))))?;
    node.send("transfers", requests.transfers.iter().map(|row| (row.line, messages::transfer(row))))?;
    let run = node.now();
    node.send("statuses", requests.statuses.iter().map(|row| (row.line, messages::status(row, run))))?;
    operator.map_or(Ok(()), |operator| operator.set_statuses(&requests.foreign_statuses))
}

/// Shows how the transfers were read, for comparison with the system that they come from.
fn write_sums(out: &mut dyn Write, files: &Files, currencies: &Currencies) -> std::io::Result<()> {
    let mut sums = BTreeMap::new();
    for row in &files.transfers {
        let (count, sum, _, last) =
            sums.entry(&row.currency).or_insert((0, 0_i128, row.value_date, row.value_date));
        (*count, *sum, *last) = (*count + 1, sum.saturating_add(row.amount), row.value_date);
    }
    for (currency, (count, sum, first, last)) in sums {
        writeln!(
            out,
            "{currency}: {count} transfers, sum {}, from {first} to {last}",
            format(sum, currencies[&**currency])
        )?;
    }
    Ok(())
}
