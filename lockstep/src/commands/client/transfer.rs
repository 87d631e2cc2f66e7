//! `lockstep transfer`: moves money between two accounts of the ledger.

use super::{SessionArgs, new_id, units, words};
use anyhow::{Context, bail};
use client::{Client, LedgerResult, Operation, OperationKind, Outcome};
use exchange_messages::Money;
use exchange_messages::event::RejectReason;
use fix::amount;

/// The options of the command.
#[derive(clap::Args)]
pub(crate) struct TransferArgs {
    /// The debit account: its name, or the number of a trading account.
    from: String,
    /// The credit account.
    to: String,
    /// How much, as in 12.50.
    amount: String,
    /// The currency's code.
    currency: String,
    /// Open the credit account for the session's participant, unless it exists.
    #[arg(long)]
    open: bool,
    /// The credit account is in this other cluster.
    #[arg(long, value_name = "NAME", conflicts_with = "open")]
    to_cluster: Option<String>,
    #[command(flatten)]
    session: SessionArgs,
}

impl TransferArgs {
    pub(crate) fn run(&self) -> anyhow::Result<()> {
        self.session.run(async |client, id| {
            let currencies = client.reference_data().await?.currencies;
            let currency = currencies.iter().find(|found| *found.code == *self.currency.as_bytes());
            let currency =
                currency.with_context(|| format!("the exchange has no currency {}", self.currency))?;
            let amount = Money(units("amount", &self.amount, currency.decimals)?);
            if self.open {
                let opened = execute(client, Operation::open(new_id(), self.to.as_str())).await?;
                if let Some(reason) = opened.reason.filter(|reason| *reason != RejectReason::AlreadyDefined) {
                    bail!("{} cannot be opened: {}", self.to, words(reason));
                }
            }
            let mut transfer =
                Operation::transfer(id, self.from.as_str(), self.to.as_str(), amount, currency.currency);
            if let Some(cluster) = &self.to_cluster {
                (transfer.kind, transfer.target) = (OperationKind::Send, cluster.as_str().into());
            }
            let result = execute(client, transfer).await?;
            if result.reason == Some(RejectReason::DuplicateClOrdId) {
                bail!(
                    "the id {id} was used long ago, by command {}, which may have been this transfer: nothing was done now. \
                     Do not send it under a new id before GET /v1/wallet/transfers/{id} has said what became of it",
                    result.first_request
                );
            }
            if let Some(reason) = result.reason {
                let account = [&self.from, &self.to]
                    .get(usize::from(result.leg).wrapping_sub(1))
                    .map(|account| format!(" ({account})"));
                bail!(
                    "rejected: {}{}",
                    result.detail.map_or_else(|| words(reason), words),
                    account.unwrap_or_default()
                );
            }
            let money = |money: Money| amount::format(money.0, currency.decimals);
            let is_pending = self.to_cluster.is_some() && result.outcome == Outcome::Done;
            self.session.print(&[
                ("id", id.into()),
                ("status", if is_pending { "pending".to_owned() } else { words(result.outcome) }.into()),
                ("amount", money(result.amount).into()),
                ("currency", self.currency.as_str().into()),
                ("available", result.has_balance.then(|| money(result.available)).into()),
                ("seq", result.position.0.into()),
            ])
        })
    }
}

async fn execute(client: &Client, operation: Operation) -> anyhow::Result<LedgerResult> {
    Ok(client.ledger([operation]).await.swap_remove(0)?.first)
}
