//! Takes what a restored database has forgotten from the causes that the wallet has stored. This covers what
//! the provider's records cannot explain: the decisions of staff, the releases of holds, the loans of a repair,
//! and the bookings of reconciliations.

use super::Cause;
use super::cause::{DisputeCause, Extent};
use super::difference::Difference;
use crate::bookings::Author;
use crate::database::stories::{self, Fact};
use crate::database::{
    Connection, DatabaseError, advances, bookings, checkouts, debtors, disputes, ledger_entries,
    wallet_operations,
};
use crate::dispute::Dispute;
use crate::executor::flows::story_of;
use crate::money::Amount;
use crate::pay_in::{Order, OrderStatus, Release};
use crate::shop_webhooks::events;
use crate::time::Time;
use crate::wallet::Transfer;

/// Each rejection of a release needs an operator to resend it, so there are never this many.
const MOST_REFUSALS: u32 = 1000;

/// What an adoption needs beside the operation.
#[derive(Clone, Debug)]
pub(super) struct Context {
    /// Who has confirmed the repair.
    pub(super) author: Author,
    pub(super) clearing: String,
    pub(super) keeps_commission: bool,
    pub(super) now: Time,
}

/// Stores the decision behind a forgotten operation, if it has one and the database allows it. The operation
/// is booked as soon as the executor has replayed it. Idempotent.
pub(super) fn adopt(
    connection: &mut Connection,
    forgotten: &Difference,
    context: &Context,
) -> Result<(), DatabaseError> {
    let at = forgotten.recorded.executed_at;
    let is_booked = ledger_entries::has_transfer(connection, &forgotten.recorded.operation.id)?;
    match (&forgotten.recorded.operation.cause, forgotten.movement.to_plain()) {
        _ if is_booked => Ok(()),
        (Cause::Dispute(part), _) => dispute(connection, part, context),
        (Cause::WriteOff { debtor }, Some(transfer)) => write_off(connection, debtor, &transfer, context),
        (Cause::HoldRelease { checkout, order, release: name, extent }, Some(transfer)) => {
            let (name, amount, is_final) = (name.clone(), transfer.amount, *extent == Extent::Rest);
            let mut attempts = (0..MOST_REFUSALS).map(|refusals| Release {
                name: name.clone(),
                amount,
                is_final,
                is_done: true,
                refusals,
                recipient: Some(transfer.to.clone()),
                ..Release::default()
            });
            let executed = attempts.find(|attempt| attempt.transaction_id(order) == transfer.transaction_id);
            executed.map_or(Ok(()), |executed| release(connection, [checkout, order], executed, context))
        }
        (Cause::EndOfHold { checkout, order, release: name }, _) => {
            let marked = Release {
                name: name.clone(),
                is_final: true,
                is_done: true,
                is_marked: true,
                ..Release::default()
            };
            release(connection, [checkout, order], marked, context)?;
            // Until the shop has sent the checkout again, the marker stays forgotten.
            let stored = checkouts::load(connection, checkout)?;
            if stored.and_then(|mut stored| stored.hold_mut(order)?.release(name).cloned()).is_none() {
                return Ok(());
            }
            wallet_operations::accept_marker(connection, &forgotten.recorded.operation, context.now)
        }
        (Cause::Shortfall { .. }, Some(loan)) => debtors::book_loan(connection, &loan, at),
        (Cause::ManualBooking { mismatch, class, reverses }, Some(transfer)) => {
            let reason = "taken from the wallet after the database was restored".to_owned();
            let author = Author { name: context.author.name.clone(), reason };
            bookings::recover(connection, [mismatch, class], transfer, reverses.clone(), author, at)
        }
        (Cause::Reconciliation, Some(transfer)) => advances::add(connection, &transfer, at),
        _ => Ok(()),
    }
}

fn release(
    connection: &mut Connection,
    [checkout, order]: [&str; 2],
    mut executed: Release,
    context: &Context,
) -> Result<(), DatabaseError> {
    let Some(before) = checkouts::load(connection, checkout)? else { return Ok(()) };
    let mut after = before.clone();
    let is_it = |candidate: &&mut Order| candidate.id == order && candidate.status == OrderStatus::Success;
    let Some(order) = after.orders.iter_mut().find(is_it) else { return Ok(()) };
    executed.recipient = executed.recipient.filter(|recipient| *recipient != order.seller);
    let Some(hold) = order.hold_for_redirection() else { return Ok(()) };
    // A marker says only that the release was requested. If the database has the release, it knows more.
    if executed.is_marked && hold.release(&executed.name).is_some() {
        return Ok(());
    }
    hold.confirm(executed);
    after.wake(context.now);
    checkouts::store(connection, &before, &after, &context.clearing, context.now)?;
    events::publish(connection, &before, &after, context.now)
}

fn write_off(
    connection: &mut Connection,
    debtor: &str,
    transfer: &Transfer,
    context: &Context,
) -> Result<(), DatabaseError> {
    let Some(account) = debtors::account_of(connection, debtor)? else { return Ok(()) };
    let Some(mut before) = debtors::load(connection, &account, transfer.currency)? else { return Ok(()) };
    // A request in the backup is the one that the wallet has executed since, and still has its author.
    let reason = || {
        format!(
            "written off before the database was restored, and taken from the wallet by {}",
            context.author.name
        )
    };
    let reason = before.write_off.take().map_or_else(reason, |(_, reason)| reason);
    before.write_off = Some((transfer.amount, reason));
    let mut after = before.clone();
    after.apply_write_off();
    // The id covers the sum of all write-offs. If it differs, the debt is not the one that was written off.
    if after.write_off_id() != transfer.transaction_id {
        return Ok(());
    }
    debtors::store(connection, &before, &after, context.now)
}

fn dispute(
    connection: &mut Connection,
    cause: &DisputeCause,
    context: &Context,
) -> Result<(), DatabaseError> {
    let Some(before) = disputes::load(connection, &cause.dispute)? else { return Ok(()) };
    let (mut after, now) = (before.clone(), context.now);
    let returned = cause.returned.as_deref().and_then(|text| Amount::parse(text).ok());
    let transaction =
        cause.transaction.parse().ok().and_then(|index: usize| after.transactions.get_mut(index));
    if let Some(transaction) = transaction {
        transaction.returned = transaction.returned.or(returned);
    }
    let last = after.parts.last().map(|part| part.assignment);
    if let Some(last) = last.filter(|last| *last < cause.assignment()) {
        let order = cause.assigned_order.as_deref().unwrap_or(&cause.order);
        // An assignment that changed nothing has left no transfer, but the ids of later ones count it.
        for _ in last + 1..cause.assignment() {
            after.assign(order, after.payers().cloned().collect(), now);
        }
        let Some((_, parts)) =
            disputes::locate(connection, &after, Some(order), context.keeps_commission, now)?
        else {
            return Ok(());
        };
        let recorded = disputes::recorded_parts(connection, &after, cause.assignment())?;
        after.assign(order, recorded.unwrap_or(parts), now);
        let Author { name, reason } = &context.author;
        let note = format!("{name} takes its assignment to the order {order} from the wallet: {reason}");
        stories::record(connection, &story_of::<Dispute>(&after.id), now, &Fact::Operator.note(note))?;
    }
    disputes::store(connection, &before, &after, &context.clearing, now)
}
