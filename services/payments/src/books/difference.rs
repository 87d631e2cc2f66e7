//! A lost or forgotten operation, with the details that staff and a repair need.

use super::Cause;
use super::check::{in_database, look_up};
use crate::database::mismatches::{self, RestoreMismatch};
use crate::database::wallet_operations::{self as operations, Recorded, State};
use crate::database::{Connection, DatabaseError, bookings, checkouts, debtors, ledger_entries, pay_outs};
use crate::executor::{App, is_own_account, marker};
use crate::ids::uuid_of;
use crate::money::Amount;
use crate::wallet::{LegsTransfer, Lookup, OperationKind};
use std::fmt;

/// An operation that only one of the two stores has.
#[derive(Clone, Debug)]
pub(super) struct Difference {
    pub(super) recorded: Recorded,
    /// What the operation moves or reserves.
    pub(super) movement: LegsTransfer,
    /// The seller's account, if the operation concerns one.
    pub(super) seller: Option<String>,
    /// The mismatch for which staff have already booked a lost operation by hand.
    pub(super) booked_by_hand: Option<String>,
}

impl Difference {
    pub(super) fn is_lost(&self) -> bool {
        self.recorded.state == State::Lost
    }

    /// What tells the operation from all others.
    pub(super) fn key(&self) -> (&str, OperationKind) {
        (&self.recorded.operation.id, self.recorded.operation.kind)
    }

    /// Stores a mismatch for the difference, because a repair cannot resolve it for this `reason`. Returns `false`
    /// if another process has resolved it since it was listed.
    pub(super) async fn hand_over(&self, app: &App, reason: &str) -> Result<bool, String> {
        let (difference, explanation, now) = (self.clone(), format!("{self}: {reason}"), app.now());
        in_database(app, move |connection| {
            let Self { recorded, movement, .. } = &difference;
            let stored = operations::lock(connection, &recorded.operation)?;
            let Some(recorded) = stored.filter(|stored| stored.state == recorded.state) else {
                return Ok(false);
            };
            let amount = Some(movement.total());
            let new_id = || uuid_of(&["restore", &explanation, &now.to_string()]);
            let id = recorded.mismatch.clone().unwrap_or_else(new_id);
            let mismatch = RestoreMismatch {
                id: &id,
                reference: &recorded.operation.id,
                at: recorded.executed_at,
                currency: movement.currency,
                amounts: if difference.is_lost() { [amount, None] } else { [None, amount] },
                explanation,
            };
            mismatches::raise_after_restore(connection, &mismatch, now)?;
            operations::hand_over(connection, &recorded.operation, movement, &id).map(|()| true)
        })
        .await
    }
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { recorded, movement, seller, .. } = self;
        let store = if self.is_lost() { "the wallet has lost" } else { "the database lacks" };
        write!(f, "{store} {}", recorded.operation.cause.describe(recorded.operation.kind))?;
        if let Some(seller) = seller {
            write!(f, " (seller {seller})")?;
        }
        let accounts = |is_debit: bool| {
            let legs = movement.legs.iter().filter(|(_, amount)| amount.is_negative() == is_debit);
            legs.map(|(account, _)| account.as_str()).collect::<Vec<_>>().join(" and ")
        };
        let (currency, at) = (movement.currency, recorded.executed_at);
        let amount = movement.total().to_text(currency);
        write!(f, ", {amount} {currency} from {} to {} at {at}", accounts(true), accounts(false))
    }
}

/// What the database says that an operation has moved.
fn booked_movement(
    connection: &mut Connection,
    recorded: &Recorded,
    clearing: &str,
) -> Result<Option<LegsTransfer>, DatabaseError> {
    let id = &recorded.operation.id;
    let pay_out = match &recorded.operation.cause {
        Cause::PayOut { pay_out } if recorded.operation.kind != OperationKind::Transfer => pay_out,
        Cause::EndOfHold { checkout, .. } => {
            return Ok(checkouts::currency_of(connection, checkout)?.map(|currency| {
                LegsTransfer::new(
                    id.clone(),
                    marker(id.clone(), clearing.to_owned(), currency).legs().into(),
                    currency,
                )
            }));
        }
        _ => return ledger_entries::movement(connection, id),
    };
    Ok(pay_outs::load(connection, pay_out)?.map(|pay_out| {
        let legs = vec![(pay_out.account, -pay_out.amount), (clearing.to_owned(), pay_out.amount)];
        LegsTransfer::new(id.clone(), legs, pay_out.currency)
    }))
}

fn seller_of(
    connection: &mut Connection,
    cause: &Cause,
    legs: &[(String, Amount)],
) -> Result<Option<String>, DatabaseError> {
    let known = match cause {
        Cause::WriteOff { debtor } | Cause::ReversedWriteOff { debtor } => {
            debtors::account_of(connection, debtor)?
        }
        Cause::Sale { order, .. } | Cause::Refund { order, .. } | Cause::FailedRefund { order, .. } => {
            checkouts::seller_of(connection, order)?
        }
        Cause::Dispute(part) => checkouts::seller_of(connection, &part.order)?,
        _ => None,
    };
    Ok(known.or_else(|| {
        legs.iter().map(|(account, _)| account).find(|account| !is_own_account(account)).cloned()
    }))
}

async fn difference_of(app: &App, recorded: Recorded) -> Result<Difference, String> {
    let id = recorded.operation.id.clone();
    let mut movement = recorded.movement.clone();
    if movement.is_none()
        && recorded.state == State::Forgotten
        && let Lookup::Known(known) = look_up(app, &id).await?
    {
        movement = known.currency.map(|currency| LegsTransfer::new(id.clone(), known.legs, currency));
    }
    let clearing = app.clearing();
    let complete = move |connection: &mut Connection| {
        let booked = booked_movement(connection, &recorded, &clearing)?;
        let Some(movement) = movement.or(booked) else { return Ok(None) };
        let seller = seller_of(connection, &recorded.operation.cause, &movement.legs)?;
        let booked_by_hand = bookings::mismatch_booked_for(connection, &recorded.operation.id)?;
        Ok(Some(Difference { recorded, movement, seller, booked_by_hand }))
    };
    let unknown = || {
        format!(
            "neither the wallet nor the database says what {id} has moved: ask a web node that keeps older postings"
        )
    };
    in_database(app, complete).await?.ok_or_else(unknown)
}

/// The operations in one state, lost or forgotten, in their original order.
pub(super) async fn in_state(app: &App, state: State) -> Result<Vec<Difference>, String> {
    let mut found = Vec::new();
    for recorded in in_database(app, move |connection| operations::in_state(connection, state)).await? {
        found.push(difference_of(app, recorded).await?);
    }
    Ok(found)
}

/// All differences that the last check has found: first the lost operations, then the forgotten ones.
pub(super) async fn list(app: &App) -> Result<Vec<Difference>, String> {
    Ok([in_state(app, State::Lost).await?, in_state(app, State::Forgotten).await?].concat())
}
