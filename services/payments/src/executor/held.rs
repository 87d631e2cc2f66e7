//! Decides how much of a payment is held back, and moves money between sellers, the marketplace and the
//! service's accounts. A split is one multi-leg transfer, so it is atomic.

use super::App;
use crate::database::{Connection, DatabaseError, ledger_entries, refunds};
use crate::money::{Amount, Currency};
use crate::pay_in::{Checkout, Held, Order};
use crate::policies::HoldBack;
use crate::time::Time;
use crate::wallet::{HttpWallet, LegsTransfer, NoAnswer, Transfer, WalletAnswer};
use std::collections::BTreeMap;
use std::time::Duration;

/// The account in which sellers' proceeds wait, as cover for chargebacks or at a shop's request.
pub const HELD: &str = "payments-held";

/// Sets each order's held-back amount. Called when the buyer's payment is accepted, before any transfer.
pub(super) fn hold_back(
    connection: &mut Connection,
    policy: HoldBack,
    checkout: &mut Checkout,
    now: Time,
) -> Result<(), DatabaseError> {
    let Checkout { orders, currency, .. } = checkout;
    // How much more each seller may receive immediately. The map is sorted, so concurrent transactions lock
    // sellers in the same order.
    let mut left: BTreeMap<String, Amount> =
        orders.iter().map(|order| (order.seller.clone(), Amount::ZERO)).collect();
    for (seller, left) in &mut left {
        ledger_entries::lock_sales(connection, seller)?;
        let (recent, _) =
            ledger_entries::recent_sales(connection, seller, *currency, now.before(policy.after))?;
        *left = (policy.above - recent).max(Amount::ZERO);
    }
    for order in orders.iter_mut().filter(|order| order.hold.is_none()) {
        let own = order.amount - order.commission_amount();
        let at_once = left.get(&order.seller).map_or(Amount::ZERO, |left| own.min(*left));
        if let Some(left) = left.get_mut(&order.seller) {
            *left = *left - at_once;
        }
        order.held = Some(Held { amount: own - at_once, until: now.after(policy.after), is_released: false });
    }
    Ok(())
}

/// The legs of a transfer that the wallet has already executed. After a database restore, the same transfer may be
/// planned with a different split, and the wallet's version is authoritative.
#[derive(Debug)]
pub(super) struct Executed(Vec<(String, Amount)>);

impl Executed {
    /// Returns `None` if the wallet has not executed the transfer.
    pub(super) async fn find(app: &App, transaction_id: &str) -> Result<Option<Self>, NoAnswer> {
        let known = app.wallet.find(transaction_id).await?.filter(|known| known.state.is_some());
        Ok(known.map(|known| Self(known.legs)))
    }

    /// The account that has received the money of a transfer between two accounts.
    pub(super) fn payee(&self) -> Option<&String> {
        self.0.iter().find(|(_, amount)| *amount > Amount::ZERO).map(|(account, _)| account)
    }

    /// The amount that `account` has paid or received.
    pub(super) fn part_of(&self, account: &str) -> Amount {
        self.0.iter().filter(|(name, _)| name == account).map(|(_, amount)| *amount).sum::<Amount>().abs()
    }
}

/// Places the hold of a [`marker`].
pub(crate) async fn place_marker(wallet: &HttpWallet, transfer: &Transfer) -> WalletAnswer {
    wallet.hold(transfer, Some(Duration::from_secs(1))).await
}

/// What the [marker](crate::pay_in::Release::marker_id) with this id reserves until it expires.
pub(crate) fn marker(transaction_id: String, clearing: String, currency: Currency) -> Transfer {
    Transfer {
        transaction_id,
        from: clearing,
        to: HELD.to_owned(),
        amount: Amount::from_minor(1, currency),
        currency,
    }
}

/// The held money that has funded a refund which became a debt, if the wallet has its transfers.
pub(super) async fn held_for_owed_refund(
    app: &App,
    checkout: &str,
    refund: &str,
) -> Result<Option<Amount>, NoAnswer> {
    for kind in ["refunded-held", "owed-refund"] {
        if let Some(executed) = Executed::find(app, &refunds::sent_entry_id(kind, checkout, refund)).await? {
            return Ok(Some(executed.part_of(HELD)));
        }
    }
    Ok(None)
}

/// Transfers money between a seller and the clearing account. The `commission` and `held` parts become
/// separate legs, and the seller's leg is the remainder.
pub(super) async fn move_money(
    app: &App,
    wallet: &HttpWallet,
    transfer: Transfer,
    order: Option<&Order>,
    commission: Amount,
    held: Amount,
) -> WalletAnswer {
    let marketplace = order.and_then(|order| order.commission.as_ref()).filter(|_| !commission.is_zero());
    if marketplace.is_none() && held.is_zero() {
        return wallet.transfer(&transfer).await;
    }
    let marketplace = marketplace.map_or("", |commission| commission.account.as_str()).to_owned();
    let commission = if marketplace.is_empty() { Amount::ZERO } else { commission };
    let Transfer { transaction_id, from, to, amount, currency } = transfer;
    // The marketplace and the held account receive their parts of a credit, and pay their parts of a refund.
    let own = amount - commission - held;
    let legs = if from == app.clearing() {
        vec![(from, -amount), (to, own), (marketplace, commission), (HELD.to_owned(), held)]
    } else {
        vec![(from, -own), (marketplace, -commission), (HELD.to_owned(), -held), (to, amount)]
    };
    wallet.transfer_legs(&LegsTransfer::new(transaction_id, legs, currency)).await
}
