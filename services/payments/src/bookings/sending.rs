//! Executes, in the wallet, the ledger entries that do not belong to a checkout: manual bookings,
//! reconciliation corrections and debts.

use super::Booking;
use crate::database::{Connection, Database, DatabaseError, bookings, statements};
use crate::executor::CONVERSIONS;
use crate::time::Time;
use crate::wallet::{Transfer, Wallet, WalletAnswer};

/// What the wallet has done with a transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The money has moved.
    Done,
    /// The wallet rejected the transfer, and no money moved.
    Rejected {
        /// The wallet's reason.
        reason: String,
        /// Whether a retry cannot succeed, usually because the rejection consumed the transfer id.
        is_final: bool,
    },
}

/// Whether the transfer uses the currency conversion account (`payments-fx`) although another exchange
/// participant owns that account. The ownership of the service's other accounts is checked at startup, but
/// this one is checked then only in a new installation.
async fn uses_foreign_account(wallet: &dyn Wallet, transfer: &Transfer) -> Result<bool, String> {
    if transfer.from != CONVERSIONS && transfer.to != CONVERSIONS {
        return Ok(false);
    }
    match wallet.open_account(CONVERSIONS).await {
        WalletAnswer::Unanswered { reason, .. } => Err(reason),
        answer => Ok(answer.is_name_taken()),
    }
}

async fn ask(wallet: &dyn Wallet, transfer: &Transfer) -> Result<Outcome, String> {
    let is_foreign = uses_foreign_account(wallet, transfer).await?;
    let answer = if is_foreign {
        WalletAnswer::Refused(format!(
            "{CONVERSIONS} belongs to another participant: book to another account"
        ))
    } else {
        wallet.transfer(transfer).await
    };
    let reason = match answer {
        WalletAnswer::Done => return Ok(Outcome::Done),
        WalletAnswer::Unanswered { reason, .. } => return Err(reason),
        WalletAnswer::Refused(reason) => reason,
    };
    // Look the transfer up before trusting the rejection. An earlier attempt may have succeeded with its
    // response lost, and our API key may have lost a permission since.
    let known = wallet.find(&transfer.transaction_id).await.map_err(|answer| answer.reason)?;
    let legs = [(transfer.from.clone(), -transfer.amount), (transfer.to.clone(), transfer.amount)];
    Ok(match known {
        Some(known) if known.state.is_some() && known.legs == legs => Outcome::Done,
        known => {
            Outcome::Rejected { reason: reason.trim().to_owned(), is_final: is_foreign || known.is_some() }
        }
    })
}

/// Sends one transfer and stores the outcome. The inner result is `Err` if the wallet did not respond.
async fn send(
    database: &Database,
    wallet: &dyn Wallet,
    transfer: Transfer,
    now: impl Fn() -> Time,
) -> Result<Result<(), String>, DatabaseError> {
    let outcome = match ask(wallet, &transfer).await {
        Ok(outcome) => outcome,
        Err(reason) => return Ok(Err(format!("{}: {reason}", transfer.transaction_id))),
    };
    if let Outcome::Rejected { reason, .. } = &outcome {
        tracing::warn!(transaction_id = transfer.transaction_id, "the wallet rejects a booking: {reason}");
    }
    let now = now();
    let store = move |connection: &mut Connection| bookings::finish(connection, &transfer, &outcome, now);
    database.run(store).await.map(Ok)
}

/// Sends a new booking immediately, so that its author sees the outcome, and returns the updated booking. If
/// the wallet does not respond, the booking stays pending and the service retries it.
///
/// # Errors
/// A database operation failed.
pub async fn send_now(
    database: &Database,
    wallet: &dyn Wallet,
    booking: Booking,
    now: impl Fn() -> Time,
) -> Result<Booking, DatabaseError> {
    if booking.status != super::BookingStatus::Pending
        || send(database, wallet, booking.transfer.clone(), now).await?.is_err()
    {
        return Ok(booking);
    }
    database.run(move |connection| Ok(bookings::load(connection, booking.id())?.unwrap_or(booking))).await
}

/// Sends the oldest entries that the wallet has not confirmed. A rejected one does not hold up the others.
///
/// # Errors
/// The wallet or the database does not answer.
pub async fn send_open(
    database: &Database,
    wallet: &dyn Wallet,
    now: impl Fn() -> Time,
) -> Result<(), String> {
    let open = database.run(statements::open_postings).await.map_err(|error| error.to_string())?;
    for transfer in open {
        send(database, wallet, transfer, &now).await.map_err(|error| error.to_string())??;
    }
    Ok(())
}
