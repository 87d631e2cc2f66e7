//! Decides what of a payment is held back, and moves money between sellers, the marketplace and the accounts of the service.

use super::App;
use crate::database::{Connection, DatabaseError, ledger_entries};
use crate::money::Amount;
use crate::pay_in::{Checkout, Held, Order};
use crate::policies::HoldBack;
use crate::time::Time;
use crate::wallet::{LegsTransfer, NoAnswer, Transfer, WalletAnswer};
use std::collections::BTreeMap;

/// The account for money that sellers get later.
pub const HELD: &str = "payments-held";

/// Sets what each seller gets later. The buyer's money has just been accepted, and nothing is transferred yet.
pub(super) fn hold_back(
    connection: &mut Connection,
    policy: HoldBack,
    checkout: &mut Checkout,
    now: Time,
) -> Result<(), DatabaseError> {
    let Checkout { orders, currency, .. } = checkout;
    // What each seller may still have at once, in the order in which transactions wait for each other.
    let mut left: BTreeMap<String, Amount> =
        orders.iter().map(|order| (order.seller.clone(), Amount::ZERO)).collect();
    for (seller, left) in &mut left {
        ledger_entries::lock_sales(connection, seller)?;
        let (recent, _) =
            ledger_entries::recent_sales(connection, seller, *currency, now.before(policy.after))?;
        *left = (policy.above - recent).max(Amount::ZERO);
    }
    for order in orders {
        let own = order.amount - order.commission_amount();
        let at_once = left.get(&order.seller).map_or(Amount::ZERO, |left| own.min(*left));
        if let Some(left) = left.get_mut(&order.seller) {
            *left = *left - at_once;
        }
        order.held = Some(Held { amount: own - at_once, until: now.after(policy.after), is_released: false });
    }
    Ok(())
}

/// What the wallet holds back of a transfer that it has carried out. `None` if it does not know the transfer. An older backup
/// of the database may have been restored: then the same transfer could be planned with other parts.
pub(super) async fn held_before(app: &App, transaction_id: &str) -> Result<Option<Amount>, NoAnswer> {
    let known = app.wallet.find(transaction_id).await?.filter(|known| known.state.is_some());
    let part = |(account, amount): &(String, Amount)| if account == HELD { *amount } else { Amount::ZERO };
    Ok(known.map(|known| known.legs.iter().map(part).sum()))
}

/// Transfers money between a seller and the clearing account: all of it, or what is left beside the marketplace's part and
/// what is held back.
pub(super) async fn move_money(
    app: &App,
    transfer: Transfer,
    order: Option<&Order>,
    commission: Amount,
    held: Amount,
) -> WalletAnswer {
    let marketplace = order.and_then(|order| order.commission.as_ref()).filter(|_| !commission.is_zero());
    if marketplace.is_none() && held.is_zero() {
        return app.wallet.transfer(&transfer).await;
    }
    let marketplace = marketplace.map_or("", |commission| commission.account.as_str()).to_owned();
    let commission = if marketplace.is_empty() { Amount::ZERO } else { commission };
    let Transfer { transaction_id, from, to, amount, currency } = transfer;
    // Of a credit the others receive a part, of a refund they pay one.
    let own = amount - commission - held;
    let legs = if from == app.clearing() {
        vec![(from, -amount), (to, own), (marketplace, commission), (HELD.to_owned(), held)]
    } else {
        vec![(from, -own), (marketplace, -commission), (HELD.to_owned(), -held), (to, amount)]
    };
    app.wallet.transfer_legs(&LegsTransfer::new(transaction_id, legs, currency)).await
}
