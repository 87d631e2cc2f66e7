//! `lockstep import`: brings accounts and their dated history from CSV files into the ledger, through a web node.
//!
//! A rejection uses up a transfer's id for good. The import therefore first predicts the outcome of every row, and
//! sends nothing unless all would be accepted. It keeps no state of its own: a repeated run asks the ledger which
//! rows it already has.
//!
//! | file | job |
//! |---|---|
//! | `files` | reads the rows, as spreadsheets save them |
//! | `plan` | decides, without I/O, what must be sent and what would be rejected |
//! | `web_node` | looks up ids and accounts, and sends batches with retries |
//! | `encryption` | requires TLS beyond loopback, and chooses the authority |
//! | `messages` | the JSON of those requests and answers |

mod encryption;
mod files;
mod messages;
mod plan;
mod web_node;

use anyhow::{bail, ensure};
use files::{Currencies, Files, Problems};
use fix::amount::format;
use plan::Plan;
use statements::statement::SpellingArgs;
use std::collections::BTreeMap;
use std::io::Write;
use std::path::PathBuf;
use web_node::WebNode;

/// The options of the command.
#[derive(Clone, clap::Args)]
#[command(group = clap::ArgGroup::new("files").required(true).multiple(true))]
pub struct ImportArgs {
    /// The accounts to open: the column account, and optionally metadata, currency, min_balance and max_balance.
    #[arg(long, value_name = "FILE", group = "files")]
    accounts: Option<PathBuf>,
    /// The transfers: the columns transaction_id, value_date, from_account, to_account, amount and currency, and
    /// optionally code, reference and metadata.
    #[arg(long, value_name = "FILE", group = "files")]
    transfers: Option<PathBuf>,
    /// The web node's URL.
    #[arg(long, env = "API", value_name = "URL", hide_env_values = true)]
    url: String,
    /// The token of an API key with the scopes read and transfer, and manage for limits. Prefer the variable, since
    /// other users can see a command line.
    #[arg(long, env = "TOKEN", hide_env_values = true)]
    token: String,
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
        let files = Files::read(self, &currencies, node.now(), &mut problems)?;
        problems.check()?;
        let mut plan = Plan::new(&files, &currencies, &terms);
        let ids: Vec<_> = files.transfers.iter().map(|row| row.id()).collect();
        node.find_transfers(&ids, &mut |found| plan.handle_transfer(&found, &mut problems))?;
        let names = files.account_names();
        let requests = plan.finish(&node.find_accounts(&names)?, &mut problems)?;
        problems.check()?;
        write_sums(out, &files, &currencies)?;
        let (opened, limits, transfers) =
            (requests.opens.len(), requests.limits.len(), requests.transfers.len());
        let known = files.transfers.len() - transfers;
        writeln!(
            out,
            "to send: {opened} accounts, {limits} limits, {transfers} transfers; {known} transfers were imported before"
        )?;
        let others = requests.beyond_files(&files);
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
        if self.dry_run {
            return Ok(writeln!(out, "no row would be rejected; nothing was sent")?);
        }
        node.warn_of_rate_limit(opened + limits + transfers);
        node.send("accounts", requests.opens.iter().map(|row| (row.line, messages::open(row))))?;
        node.send(
            "limits",
            requests.limits.iter().map(|limits| (limits.row.line, messages::limits(limits))),
        )?;
        node.send("transfers", requests.transfers.iter().map(|row| (row.line, messages::transfer(row))))?;
        let differences = requests.differences(&node.find_accounts(&names)?, &currencies)?;
        if let Some(first) = differences.first() {
            bail!(
                "every row was accepted, but {} balances are not those that the files lead to. The first is {first}. If \
                 others have used these accounts meanwhile, repeat the command, which compares each row with the ledger",
                differences.len()
            );
        }
        let agreement = || format!("all {} balances agree with the files", requests.balance_count());
        Ok(writeln!(out, "imported: {}", others.unwrap_or_else(agreement))?)
    }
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
