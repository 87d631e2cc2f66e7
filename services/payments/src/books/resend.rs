//! Sends an operation again that a restored wallet has lost.

use super::Cause;
use super::check::{look_up, shows};
use super::difference::Difference;
use super::shortfall::Shortfall;
use crate::executor::{App, is_own_account, place_marker};
use crate::money::{Amount, Currency};
use crate::wallet::{HoldState, Lookup, OperationKind, WalletAnswer, available_balance};
use serde_json::Value;

/// Why a lost operation cannot be sent again now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// A seller or the marketplace has spent the money, and nothing else is in the way.
    Spent(Shortfall),
    /// Staff can correct this.
    Correctable(String),
    /// The operation's id is consumed.
    Final(String),
}

impl Obstacle {
    /// The reason and the remedy, for a mismatch.
    pub(super) fn advice(&self, currency: Currency) -> String {
        let reason = match self {
            Self::Spent(Shortfall { account, amount }) => {
                &format!("{account} lacks {} {currency}, even after a loan", amount.to_text(currency))
            }
            Self::Correctable(reason) => reason,
            Self::Final(reason) => {
                return format!("it cannot be sent again, because {reason}. Book it by hand");
            }
        };
        format!("it cannot be sent again, because {reason}. Correct that and repeat the repair")
    }
}

/// Why the wallet would reject a leg for the account `name`, judging by the account's JSON.
fn obstacle_in(name: &str, account: &Value, change: Amount, currency: Currency) -> Option<Obstacle> {
    let status = account["status"].as_str().unwrap_or("open");
    if status != "open" && (change.is_negative() || status != "receive_only") {
        return Some(Obstacle::Correctable(format!("{name} is {status}")));
    }
    let limits = account["limits"].as_array().into_iter().flatten();
    let limits = limits.into_iter().find(|limits| limits["currency"] == currency.code());
    let limit = |name: &str| Amount::parse_truncated(limits?[name].as_str()?).ok();
    let available = available_balance(account, currency)?;
    let lowest = limit("min_balance").or((account["overdraft"] != true).then_some(Amount::ZERO));
    let excess = match change.is_negative() {
        true => lowest? - (available + change),
        false => available + change - limit("max_balance")?,
    };
    if excess <= Amount::ZERO {
        return None;
    }
    Some(if change.is_negative() && !is_own_account(name) {
        Obstacle::Spent(Shortfall { account: name.to_owned(), amount: excess })
    } else {
        Obstacle::Correctable(format!(
            "{name} has {} {currency}, which does not allow it",
            available.to_text(currency)
        ))
    })
}

/// Opens the operation's accounts if the wallet has lost them too, and checks that each can take its leg. A
/// rejection would consume the operation's id, and the operation could then never be sent again.
async fn obstacle(app: &App, lost: &Difference) -> Result<Option<Obstacle>, String> {
    let mut shortfall = None;
    for (name, change) in &lost.movement.legs {
        let look = async || app.wallet.account(name).await.map_err(|answer| answer.reason);
        let mut account = look().await?;
        if account.is_none() {
            match app.wallet.open_account(name).await {
                WalletAnswer::Done => account = look().await?,
                WalletAnswer::Unanswered { reason, .. } => return Err(reason),
                // The account belongs to another participant, so the service can credit it, but not read it.
                answer if answer.is_name_taken() && !change.is_negative() => {}
                WalletAnswer::Refused(reason) => {
                    return Ok(Some(Obstacle::Correctable(format!("{name} cannot be used ({reason})"))));
                }
            }
        }
        match account.and_then(|account| obstacle_in(name, &account, *change, lost.movement.currency)) {
            Some(spent @ Obstacle::Spent(_)) => shortfall = Some(spent),
            Some(other) => return Ok(Some(other)),
            None => {}
        }
    }
    Ok(shortfall)
}

/// Sends a lost operation under its id, unless the wallet has it again. Returns why that is not possible now.
///
/// # Errors
/// The wallet does not answer.
pub(super) async fn resend(app: &App, lost: &Difference) -> Result<Option<Obstacle>, String> {
    let (operation, movement) = (&lost.recorded.operation, &lost.movement);
    match look_up(app, &operation.id).await? {
        Lookup::Known(known) if shows(&known, operation.kind) => return Ok(None),
        Lookup::Known(known) if known.state == Some(HoldState::Held) => {}
        Lookup::Unknown if operation.kind.ends_hold() => {
            return Ok(Some(Obstacle::Correctable("its hold is missing".to_owned())));
        }
        Lookup::Unknown => {
            if let Some(obstacle) = obstacle(app, lost).await? {
                return Ok(Some(obstacle));
            }
        }
        Lookup::Known(_) | Lookup::Removed => {
            return Ok(Some(Obstacle::Final("the wallet has used its id otherwise".to_owned())));
        }
    }
    let wallet = app.wallet_for(&operation.cause).dated(lost.recorded.executed_at);
    let answer = match (operation.kind, movement.to_plain()) {
        (OperationKind::Post, _) => wallet.end_hold(&operation.id, HoldState::Posted).await,
        (OperationKind::Void, _) => wallet.end_hold(&operation.id, HoldState::Released).await,
        (OperationKind::Hold, Some(transfer)) if matches!(operation.cause, Cause::EndOfHold { .. }) => {
            place_marker(&wallet, &transfer).await
        }
        (OperationKind::Hold, Some(transfer)) => wallet.hold(&transfer, None).await,
        (OperationKind::Transfer, Some(transfer)) => wallet.transfer(&transfer).await,
        (OperationKind::Hold | OperationKind::Transfer, None) => wallet.transfer_legs(movement).await,
    };
    match answer {
        WalletAnswer::Done => Ok(None),
        WalletAnswer::Refused(reason) => {
            Ok(Some(Obstacle::Final(format!("the wallet rejects it ({reason})"))))
        }
        WalletAnswer::Unanswered { reason, .. } => Err(format!("the wallet does not answer: {reason}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_leg_is_checked_against_the_status_the_balance_and_the_limits() {
        let euro = Currency::from_code("EUR").unwrap();
        let limits = json!([{"currency": "EUR", "min_balance": "-5", "max_balance": "20"}]);
        for (field, value, change, is_possible) in [
            ("status", json!("open"), "-10", true),
            ("status", json!("open"), "-10.01", false),
            ("overdraft", json!(true), "-1000", true),
            ("status", json!("receive_only"), "1", true),
            ("status", json!("receive_only"), "-1", false),
            ("status", json!("frozen"), "1", false),
            ("limits", limits.clone(), "-15", true),
            ("limits", limits.clone(), "-16", false),
            ("limits", limits, "11", false),
        ] {
            let mut account = json!({"balances": [{"currency": "EUR", "available": "10.00"}]});
            account[field] = value;
            let obstacle = obstacle_in("alice", &account, Amount::parse(change).unwrap(), euro);
            assert_eq!(obstacle.is_none(), is_possible, "{account} {change}: {obstacle:?}");
        }
        let account = json!({"balances": [{"currency": "EUR", "available": "10.00"}]});
        let [debit, amount] = ["-25", "15"].map(|text| Amount::parse(text).unwrap());
        let spent = Obstacle::Spent(Shortfall { account: "alice".to_owned(), amount });
        assert_eq!(obstacle_in("alice", &account, debit, euro), Some(spent));
        assert!(matches!(
            obstacle_in("payments-held", &account, debit, euro),
            Some(Obstacle::Correctable(_))
        ));
    }
}
