//! Verifies that the wallet can credit the sellers before a checkout session is opened.
//!
//! The wallet exposes neither its currencies nor the accounts of other API keys. Each credit is therefore
//! probed with a hold that is voided immediately. A hold passes the same checks as the real transfer:
//! account, status, currency, and the clearing account's overdraft.

use super::App;
use super::flows::unanswered;
use crate::database::stories::{Fact, Note};
use crate::ids::uuid_of;
use crate::money::Currency;
use crate::pay_in::{Checkout, FailureCode, Input};
use crate::time::Time;
use crate::wallet::{HoldState, Transfer, WalletAnswer};
use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// How long successful checks are cached.
const VALID: Duration = Duration::from_secs(60);
/// The timeout of a probe hold, which releases it if the void request is lost.
const TIMEOUT: Duration = Duration::from_secs(2);

type Checked = (Time, BTreeSet<(String, Currency)>);

/// A cache of the accounts that recently passed the check, with the time at which it was last cleared.
#[derive(Debug, Default)]
pub struct CheckedSellers(Mutex<Checked>);

impl CheckedSellers {
    fn at(&self, now: Time) -> MutexGuard<'_, Checked> {
        let mut checked = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if now.since(checked.0) > VALID {
            *checked = (now, BTreeSet::new());
        }
        checked
    }
}

/// Checks that the wallet can credit each seller and commission account of the checkout, by placing and
/// voiding a hold. Returns `None` if checkout session `number` can be opened, and otherwise the state machine
/// input that rejects or delays it.
pub(super) async fn obstacle(app: &App, checkout: &Checkout, number: u32) -> Option<(Input, Note)> {
    let sellers =
        checkout.orders.iter().map(|order| (&order.seller, order.amount - order.commission_amount()));
    let commissions = checkout.orders.iter().filter_map(|order| order.commission.as_ref());
    let credits: Vec<_> = sellers.chain(commissions.map(|part| (&part.account, part.amount))).collect();
    for (account, amount) in credits {
        let (now, key) = (app.now(), (account.clone(), checkout.currency));
        if amount.is_zero() || app.checked_sellers.at(now).1.contains(&key) {
            continue;
        }
        let transfer = Transfer {
            transaction_id: uuid_of(&["check", &checkout.id, account, &now.to_string()]),
            from: app.clearing(),
            to: account.clone(),
            amount,
            currency: checkout.currency,
        };
        match app.wallet.hold(&transfer, Some(TIMEOUT)).await {
            WalletAnswer::Done => {
                app.checked_sellers.at(now).1.insert(key);
                app.wallet.end_hold(&transfer.transaction_id, HoldState::Released).await;
            }
            WalletAnswer::Refused(reason) => return Some(rejection(&transfer, &reason, number)),
            WalletAnswer::Unanswered { reason, wait } => {
                let note = unanswered(&reason);
                return Some((Input::Unanswered { reason, wait }, note));
            }
        }
    }
    None
}

fn rejection(transfer: &Transfer, reason: &str, number: u32) -> (Input, Note) {
    let Transfer { from, to, currency, .. } = transfer;
    let remedy = if reason.contains("insufficientFunds") {
        format!("an operator must let {from} go below zero (lockstep account NUMBER open --overdraft)")
    } else if reason.contains("unknownCurrency") {
        format!("an operator must add {currency} to the cluster")
    } else {
        format!("open the account {to}, or correct it")
    };
    let text = format!("the wallet cannot credit {to} in {currency} ({reason}): {remedy}");
    // Shops often open a seller's account concurrently with its first checkout, so retry once before failing.
    if number == 1 && reason.contains("unknownAccount") {
        return (Input::Unanswered { reason: text.clone(), wait: None }, Fact::Answer.note(text));
    }
    (Input::PageRefused(number, FailureCode::WalletRefused.because(&text)), Fact::Rejected.note(text))
}
