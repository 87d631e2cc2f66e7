//! Sends ledger entries that belong to no checkout to the wallet: manual bookings, the corrections of reconciliations, and debts.

use super::Booking;
use crate::database::{Connection, Database, DatabaseError, bookings, statements};
use crate::time::Time;
use crate::wallet::{Transfer, Wallet, WalletAnswer};

/// What the wallet has done with a transfer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The money has moved.
    Done,
    /// It has not.
    Rejected {
        /// The wallet's reason.
        reason: String,
        /// The id is used up, so repeating the request cannot succeed.
        is_final: bool,
    },
}

async fn ask(wallet: &dyn Wallet, transfer: &Transfer) -> Result<Outcome, String> {
    let reason = match wallet.transfer(transfer).await {
        WalletAnswer::Done => return Ok(Outcome::Done),
        WalletAnswer::Unanswered { reason, .. } => return Err(reason),
        WalletAnswer::Refused(reason) => reason,
    };
    // An earlier attempt may have succeeded without its answer arriving, and the key may have lost a right since.
    let known = wallet.find(&transfer.transaction_id).await.map_err(|answer| answer.reason)?;
    let legs = [(transfer.from.clone(), -transfer.amount), (transfer.to.clone(), transfer.amount)];
    Ok(match known {
        Some(known) if known.state.is_some() && known.legs == legs => Outcome::Done,
        known => Outcome::Rejected { reason: reason.trim().to_owned(), is_final: known.is_some() },
    })
}

/// Sends one transfer and stores the outcome. `Err` inside if the wallet did not answer.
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

/// Sends a new booking at once, so that its author learns the outcome, and returns it as it stands then. Without an answer it
/// stays pending, and the service repeats it.
///
/// # Errors
/// The database has failed.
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
