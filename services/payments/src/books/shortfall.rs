//! Lends an account what it lacks for a lost operation, because its owner has spent that money since the restore.
//!
//! The loan is a transfer from the account of debts. It is sent without a record in the database, so the next check
//! finds it as a forgotten operation, and the repair then books it together with the debt. An interrupted repair
//! therefore cannot leave a loan without its debt.

use super::Cause;
use super::check::{in_database, look_up};
use super::difference::Difference;
use crate::database::ledger_entries;
use crate::executor::{App, DEBTS};
use crate::ids::uuid_of;
use crate::money::Amount;
use crate::wallet::{Lookup, Transfer, WalletAnswer};

/// An operation needs another loan only after another restore, or if its seller spends the first one at once.
const MAX_LOANS: u32 = 100;

/// What an account lacks for its leg of an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Shortfall {
    pub(super) account: String,
    pub(super) amount: Amount,
}

/// Sends the loan, unless the wallet rejects it. The lost operation then lacks its funds as before.
///
/// # Errors
/// The wallet does not answer.
pub(super) async fn lend(app: &App, lost: &Difference, shortfall: &Shortfall) -> Result<(), String> {
    let (operation, Shortfall { account, amount }) = (&lost.recorded.operation.id, shortfall);
    for number in 0..MAX_LOANS {
        let id = uuid_of(&["shortfall", operation, account, &number.to_string()]);
        let wanted = id.clone();
        let is_booked = in_database(app, move |connection| ledger_entries::has_transfer(connection, &wanted));
        if is_booked.await? || look_up(app, &id).await? != Lookup::Unknown {
            continue;
        }
        let (from, to, currency) = (DEBTS.to_owned(), account.clone(), lost.movement.currency);
        let loan = Transfer { transaction_id: id, from, to, amount: *amount, currency };
        let wallet = app.wallet_for(&Cause::Shortfall { operation: operation.clone() });
        match wallet.transfer(&loan).await {
            WalletAnswer::Done => break,
            WalletAnswer::Refused(reason) => {
                tracing::warn!(account, "the wallet rejects a loan from {DEBTS}: {reason}");
                break;
            }
            WalletAnswer::Unanswered { reason, .. } => {
                return Err(format!("the wallet does not answer: {reason}"));
            }
        }
    }
    Ok(())
}
