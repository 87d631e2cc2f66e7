//! Executes, in the wallet, the ledger entries that do not belong to a checkout: manual bookings,
//! reconciliation corrections and debts.

use super::Booking;
use crate::books::{self, Cause, Operation};
use crate::database::statements::{self, OpenPosting};
use crate::database::{Connection, DatabaseError, advances, bookings, wallet_operations};
use crate::executor::{App, CONVERSIONS};
use crate::wallet::{HttpWallet, Transfer, WalletAnswer};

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
async fn uses_foreign_account(wallet: &HttpWallet, transfer: &Transfer) -> Result<bool, String> {
    if transfer.from != CONVERSIONS && transfer.to != CONVERSIONS {
        return Ok(false);
    }
    match wallet.open_account(CONVERSIONS).await {
        WalletAnswer::Unanswered { reason, .. } => Err(reason),
        answer => Ok(answer.is_name_taken()),
    }
}

async fn ask(wallet: &HttpWallet, transfer: &Transfer) -> Result<Outcome, String> {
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
    Ok(match known {
        Some(known) if known.state.is_some() && known.legs == transfer.legs() => Outcome::Done,
        known => {
            Outcome::Rejected { reason: reason.trim().to_owned(), is_final: is_foreign || known.is_some() }
        }
    })
}

/// Sends one transfer and stores the outcome. The inner result is `Err` if the wallet did not respond.
async fn send(
    app: &App,
    OpenPosting { transfer, cause }: OpenPosting,
) -> Result<Result<(), String>, DatabaseError> {
    let (wallet, now) = (app.wallet_for(&cause), app.now());
    let operation = Operation::transfer(transfer.transaction_id.clone(), cause);
    let planned = operation.clone();
    app.database.run(move |connection| wallet_operations::plan(connection, &planned, now)).await?;
    let outcome = match ask(&wallet, &transfer).await {
        Ok(outcome) => outcome,
        Err(reason) => return Ok(Err(format!("{}: {reason}", transfer.transaction_id))),
    };
    if let Outcome::Rejected { reason, .. } = &outcome {
        tracing::warn!(transaction_id = transfer.transaction_id, "the wallet rejects a booking: {reason}");
    }
    let now = app.now();
    let store = move |connection: &mut Connection| {
        bookings::finish(connection, &transfer, &outcome, now)?;
        wallet_operations::answer(connection, &operation, now)
    };
    app.database.run(store).await.map(Ok)
}

/// Sends a new booking immediately, so that its author sees the outcome, and returns the updated booking. If
/// the wallet does not respond, the booking stays pending and the service retries it.
pub(crate) async fn send_now(app: &App, booking: Booking) -> Result<Booking, DatabaseError> {
    if booking.status != super::BookingStatus::Pending {
        return Ok(booking);
    }
    let id = booking.id().to_owned();
    let cause = app.database.run(move |connection| bookings::cause_of(connection, &id)).await?;
    if send(app, OpenPosting { transfer: booking.transfer.clone(), cause }).await?.is_err() {
        return Ok(booking);
    }
    app.database.run(move |connection| Ok(bookings::load(connection, booking.id())?.unwrap_or(booking))).await
}

/// Pays a reconciliation's entry from what was booked before a restore, if anything was. Returns whether the
/// entry has been replaced by its rest.
async fn use_advance(app: &App, transfer: &Transfer) -> Result<bool, String> {
    let wanted = transfer.clone();
    let look = move |connection: &mut Connection| {
        Ok::<_, DatabaseError>((
            advances::has_id(connection, &wanted.transaction_id)?,
            advances::covers(connection, &wanted)?,
        ))
    };
    let (is_in_advance, is_covered) = app.database.run(look).await.map_err(|error| error.to_string())?;
    // An entry that the wallet has executed under its own id only needs to be confirmed.
    let is_unsent = async || app.wallet.find(&transfer.transaction_id).await.map(|known| known.is_none());
    if !(is_in_advance || is_covered && is_unsent().await.map_err(|answer| answer.reason)?) {
        return Ok(false);
    }
    let (transfer, now) = (transfer.clone(), app.now());
    let used = app.database.run(move |connection| advances::use_up(connection, &transfer, now)).await;
    used.map(|()| true).map_err(|error| error.to_string())
}

/// Sends the entries that the wallet has not confirmed, the oldest first. A rejected one does not hold up the
/// others. Returns how many it has looked at.
pub(crate) async fn send_open(app: &App) -> Result<usize, String> {
    let open = async |do_books_agree| {
        let open = app.database.run(move |connection| statements::open_postings(connection, do_books_agree));
        open.await.map_err(|error| error.to_string())
    };
    if open(true).await?.is_empty() {
        return Ok(0);
    }
    let postings = open(books::differences(app).await?.is_empty()).await?;
    let count = postings.len();
    for posting in postings {
        if posting.cause != Cause::Reconciliation || !use_advance(app, &posting.transfer).await? {
            send(app, posting).await.map_err(|error| error.to_string())??;
        }
    }
    Ok(count)
}
