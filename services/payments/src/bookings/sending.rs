//! Executes, in the wallet, the ledger entries that do not belong to a checkout: manual bookings,
//! reconciliation corrections and debts.

use super::Booking;
use crate::books::{self, Cause, Operation};
use crate::database::statements::{self, OpenPosting};
use crate::database::wallet_operations::{self, Attempt};
use crate::database::{Connection, DatabaseError, advances, bookings, ledger_entries};
use crate::executor::{App, CONVERSIONS};
use crate::time::Time;
use crate::wallet::{HttpWallet, OperationKind, Transfer, WalletAnswer};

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

/// Decides whether an entry is still to be sent, and records the attempt in the same transaction. The caller has read the
/// entry earlier, and another instance may since have confirmed it or paid it from an advance.
fn claim(
    connection: &mut Connection,
    OpenPosting { transfer, cause }: &OpenPosting,
    is_in_wallet: bool,
    now: Time,
) -> Result<Option<Attempt>, DatabaseError> {
    let id = &transfer.transaction_id;
    let may_be_sent = |connection: &mut Connection| {
        Ok(is_in_wallet || wallet_operations::load(connection, id, OperationKind::Transfer)?.is_some())
    };
    let is_replaced =
        *cause == Cause::Reconciliation && advances::use_up(connection, transfer, may_be_sent, now)?;
    if is_replaced || !ledger_entries::is_open(connection, id)? {
        return Ok(None);
    }
    wallet_operations::plan(connection, &Operation::transfer(id.clone(), cause.clone()), now).map(Some)
}

/// Sends one transfer and stores the outcome. The inner result is `Err` if the wallet did not respond.
async fn send(app: &App, posting: OpenPosting) -> Result<Result<(), String>, DatabaseError> {
    let (wallet, transfer) = (app.wallet_for(&posting.cause), posting.transfer.clone());
    // Releases up to 0.4.0 recorded no attempts, so only the wallet knows whether one of them has sent the entry.
    let is_in_wallet = match posting.cause {
        Cause::Reconciliation => match app.wallet.find(&transfer.transaction_id).await {
            Ok(known) => known.is_some(),
            Err(answer) => return Ok(Err(answer.reason)),
        },
        _ => false,
    };
    let now = app.now();
    let claimed = app.database.run(move |connection| claim(connection, &posting, is_in_wallet, now)).await?;
    let Some(attempt) = claimed else { return Ok(Ok(())) };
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
        // `finish` is idempotent, so a stale outcome does no harm.
        wallet_operations::answer(connection, &attempt, now).map(drop)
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
        send(app, posting).await.map_err(|error| error.to_string())??;
    }
    Ok(count)
}
