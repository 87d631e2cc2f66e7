//! Executes the steps of checkouts: checkout sessions, credits and refunds.

use super::events::replay_refunds;
use super::flows::unanswered;
use super::held::{Executed, held_for_owed_refund, hold_back, marker, move_money, place_marker};
use super::leases::LEASE;
use super::steps::{self, Next, Turn};
use super::{App, HELD, provider_calls, seller_checks};
use crate::books::{Cause, Effect, Operation};
use crate::database::stories::{self, Fact, Note};
use crate::database::{Connection, DatabaseError, checkouts};
use crate::money::Amount;
use crate::pay_in::{Action, Checkout, FailureCode, Input, Order, Refund, RefundState, Release};
use crate::shop_webhooks::events;
use crate::time::Time;
use crate::wallet::{HttpWallet, NoAnswer, OperationKind, Transfer, WalletAnswer};
use std::sync::Arc;

/// Applies the last response to a checkout, plans the next action, persists the new state, and queues the
/// shop's webhooks.
fn advance(
    connection: &mut Connection,
    app: &App,
    id: &str,
    mut turn: Turn<Input>,
) -> Result<Next<(Checkout, Action)>, DatabaseError> {
    let (provider, clearing, now) = (&*app.provider, &app.clearing(), turn.now);
    let (input, note) = turn.answered.take().unzip();
    if let Some(note) = note {
        stories::record(connection, id, now, &note)?;
    }
    let Some(before) = checkouts::load(connection, id)? else { return Ok(Next::Nothing) };
    let mut checkout = before.clone();
    let is_overtaken = matches!(&input, Some(Input::Session(report)) if before.is_overtaken(report));
    if let Some(input) = input {
        checkout.handle(now, input);
    }
    if is_overtaken {
        // This response is for an earlier checkout session, and another worker is already opening a newer
        // one. Store the response, but leave the planning and the lease to that worker.
        checkouts::store(connection, &before, &checkout, clearing, now)?;
        events::publish(connection, &before, &checkout, now)?;
        return Ok(Next::Nothing);
    }
    replay_refunds(connection, provider, &mut checkout, now)?;
    let mut unplanned = checkout.refunds.clone();
    let mut action = checkout.plan_around(now, &turn.waiting);
    // Stored webhooks about unknown refunds can be applied only once every order has its final state.
    // Planning may have just brought that about, so try them again.
    if action.is_none() && replay_refunds(connection, provider, &mut checkout, now)? {
        unplanned.clone_from(&checkout.refunds);
        action = checkout.plan_around(now, &turn.waiting);
    }
    let effect = action.as_ref().map(|action| effect_of(&checkout, action)).unwrap_or_default();
    if effect == Effect::Provider && !turn.admits(&effect) {
        // Planning counts the request as sent.
        for (refund, unplanned) in checkout.refunds.iter_mut().zip(unplanned) {
            refund.sending = unplanned.sending;
        }
    }
    if let Some(policy) = app.policies.pay_out.as_ref().and_then(|policy| policy.hold_back)
        && before.accepted.is_none()
        && checkout.accepted.is_some()
    {
        hold_back(connection, policy, &mut checkout, now)?;
    }
    checkouts::store(connection, &before, &checkout, clearing, now)?;
    events::publish(connection, &before, &checkout, now)?;
    let until = if action.is_some() || turn.waiting.reason.is_some() { now.after(LEASE) } else { Time(0) };
    checkouts::lease(connection, id, until)?;
    if let Some(reason) = checkout.stopped.as_ref().filter(|_| before.stopped.is_none()) {
        tracing::error!(checkout = id, "a payment is stopped: {reason}");
    }
    if let Some(reason) = checkout.refused_release().filter(|_| before.refused_release().is_none()) {
        tracing::error!(checkout = id, "{reason}");
    }
    let is_fault = |code| matches!(code, FailureCode::ProviderRefused | FailureCode::WalletRefused);
    if let Some(failure) =
        checkout.failure.as_ref().filter(|failure| before.failure.is_none() && is_fault(failure.code))
    {
        tracing::warn!(checkout = id, "a payment has failed: {}", failure.reason);
    }
    let Some(action) = action else { return Ok(Next::Nothing) };
    if !turn.admits(&effect) {
        return Ok(Next::Admit(effect));
    }
    stories::record(connection, id, now, &describe(&action))?;
    Ok(Next::Perform((checkout, action), effect))
}

/// Drives one checkout until it has no action due.
pub(super) async fn work(app: &Arc<App>, id: &str) -> Result<(), DatabaseError> {
    let (shared, own_id) = (Arc::clone(app), id.to_owned());
    let step = move |connection: &mut Connection, turn| advance(connection, &shared, &own_id, turn);
    let perform = |(checkout, action): (Checkout, Action), effect| async move {
        carry_out(app, &app.wallet_of(&effect), &checkout, &action).await
    };
    steps::run(app, (checkouts::LEASE, id), step, perform).await
}

/// What an action does with money.
fn effect_of(of: &Checkout, action: &Action) -> Effect {
    let checkout = of.id.clone();
    let refund = |number: &u32| {
        let refund = refund_of(of, *number);
        refund
            .map(|refund| (refund.order.clone().unwrap_or_default(), refund.name.clone()))
            .unwrap_or_default()
    };
    let (id, cause) = match action {
        Action::Credit { order, transaction_id, .. } => {
            let cause = Cause::Sale { checkout, order: order.clone() };
            return Effect::Credit(Operation::transfer(transaction_id.clone(), cause));
        }
        Action::Release { order, transaction_id, .. } => {
            (transaction_id, Cause::Release { checkout, order: order.clone() })
        }
        Action::ReleaseHold { order, release, .. } => {
            let cause = Cause::of_release(checkout, order.clone(), release);
            return Effect::Wallet(Operation::transfer(release.transaction_id(order), cause));
        }
        Action::MarkRelease { order, release } => {
            let cause = Cause::EndOfHold { checkout, order: order.clone(), release: release.name.clone() };
            return Effect::Wallet(Operation {
                id: release.marker_id(order),
                kind: OperationKind::Hold,
                cause,
            });
        }
        Action::Debit { number, transaction_id, .. } => {
            let (order, refund) = refund(number);
            (transaction_id, Cause::Refund { checkout, order, refund })
        }
        Action::Repay { number, transaction_id, .. } => {
            let (order, refund) = refund(number);
            (transaction_id, Cause::FailedRefund { checkout, order, refund })
        }
        Action::SendRefund { .. } => return Effect::Provider,
        Action::OpenSession { .. }
        | Action::AskSession { .. }
        | Action::ExpireSession { .. }
        | Action::FindRefund { .. } => {
            return Effect::None;
        }
    };
    Effect::Wallet(Operation::transfer(id.clone(), cause))
}

/// Describes an action for the payment's history.
fn describe(action: &Action) -> Note {
    let text = match action {
        Action::OpenSession { number, .. } => format!("open page {number}"),
        Action::AskSession { number, token } => format!("what is the state of page {number}? ({token})"),
        Action::ExpireSession { number, token } => format!("close page {number} ({token})"),
        Action::Credit { order, seller, transaction_id, .. } => {
            format!("transfer the money of {order} to {seller} ({transaction_id})")
        }
        Action::Release { order, seller, transaction_id, .. } => {
            format!("transfer what was held back of {order} to {seller} ({transaction_id})")
        }
        Action::ReleaseHold { order, seller, release } => {
            format!(
                "transfer the release {} of {order} to {} ({})",
                release.name,
                release.recipient.as_ref().unwrap_or(seller),
                release.transaction_id(order)
            )
        }
        Action::MarkRelease { order, release } => {
            format!("record that the hold of {order} has ended ({})", release.marker_id(order))
        }
        Action::Debit { number, seller, transaction_id, .. } => {
            format!("take the money for refund {number} from {seller} ({transaction_id})")
        }
        Action::Repay { number, seller, transaction_id, .. } => {
            format!("return the money of refund {number} to {seller} ({transaction_id})")
        }
        Action::FindRefund { number, .. } => format!("does the provider know refund {number}?"),
        Action::SendRefund { number, payment, .. } => format!("refund {number} of {payment}"),
    };
    let (fact, refund) = match action {
        Action::OpenSession { .. } | Action::AskSession { .. } | Action::ExpireSession { .. } => {
            (Fact::AskedProvider, None)
        }
        Action::Credit { .. }
        | Action::Release { .. }
        | Action::ReleaseHold { .. }
        | Action::MarkRelease { .. } => (Fact::AskedWallet, None),
        Action::Debit { number, .. } | Action::Repay { number, .. } => (Fact::AskedWallet, Some(*number)),
        Action::FindRefund { number, .. } | Action::SendRefund { number, .. } => {
            (Fact::AskedProvider, Some(*number))
        }
    };
    Note { refund, ..fact.note(text) }
}

/// Converts the wallet's response into an input and a note for the payment's history.
fn answer_of(answer: WalletAnswer, done: Input, rejected: impl FnOnce(String) -> Input) -> (Input, Note) {
    match answer {
        WalletAnswer::Done => (done, Fact::Done.note("the wallet has done it")),
        WalletAnswer::Refused(reason) => {
            let note = Fact::Rejected.note(format!("the wallet refuses: {reason}"));
            (rejected(reason), note)
        }
        WalletAnswer::Unanswered { reason, wait } => {
            let note = unanswered(&reason);
            (Input::Unanswered { reason, wait }, note)
        }
    }
}

/// The wallet transfer for `action`, or `None` if the action goes to the provider.
fn transfer_of(app: &App, checkout: &Checkout, action: &Action) -> Option<Transfer> {
    let (from, to, amount, transaction_id) = match action {
        Action::Debit { seller, amount, transaction_id, .. } => {
            (seller.clone(), app.clearing(), amount, transaction_id)
        }
        Action::Credit { seller, amount, transaction_id, .. }
        | Action::Repay { seller, amount, transaction_id, .. } => {
            (app.clearing(), seller.clone(), amount, transaction_id)
        }
        Action::Release { seller, amount, transaction_id, .. } => {
            (HELD.to_owned(), seller.clone(), amount, transaction_id)
        }
        Action::ReleaseHold { order, seller, release } => {
            let recipient = release.recipient.as_ref().unwrap_or(seller).clone();
            (HELD.to_owned(), recipient, &release.amount, &release.transaction_id(order))
        }
        _ => return None,
    };
    let (transaction_id, currency) = (transaction_id.clone(), checkout.currency);
    Some(Transfer { transaction_id, from, to, amount: *amount, currency })
}

async fn move_in_wallet(
    app: &App,
    wallet: &HttpWallet,
    checkout: &Checkout,
    action: &Action,
    transfer: Transfer,
) -> (Input, Note) {
    let (order, commission, held) = match action {
        Action::Debit { number, .. } | Action::Repay { number, .. } => {
            let refund = refund_of(checkout, *number);
            let order = refund.and_then(|refund| checkout.order(refund.order.as_deref()?));
            let parts =
                refund.map_or((Amount::ZERO, Amount::ZERO), |refund| (refund.commission, refund.held));
            (order, parts.0, parts.1)
        }
        Action::Credit { order, .. } => {
            let order = checkout.order(order);
            let commission = order.map_or(Amount::ZERO, Order::commission_amount);
            (order, commission, order.map_or(Amount::ZERO, Order::held_amount))
        }
        _ => (None, Amount::ZERO, Amount::ZERO),
    };
    let holds_back = app.policies.pay_out.as_ref().is_some_and(|policy| policy.hold_back.is_some());
    // After a database restore, the wallet may already have executed this transfer with a different held-back
    // amount, so look it up first.
    let known = if holds_back || !matches!(action, Action::Credit { .. }) || !held.is_zero() {
        Executed::find(app, &transfer.transaction_id).await
    } else {
        Ok(None)
    };
    let (answer, executed) = match known {
        Ok(None) => (move_money(app, wallet, transfer, order, commission, held).await, None),
        Ok(executed) => (WalletAnswer::Done, executed),
        Err(NoAnswer { reason, wait }) => (WalletAnswer::Unanswered { reason, wait }, None),
    };
    let held_before = executed.as_ref().map(|executed| executed.part_of(HELD));
    match action {
        Action::Credit { order, transaction_id, .. } => {
            let (order, transaction_id) = (order.clone(), transaction_id.clone());
            let done = Input::Credited { order: order.clone(), held_before };
            answer_of(answer, done, |reason| Input::CreditRefused { order, transaction_id, reason })
        }
        Action::Release { order, .. } => {
            let done = Input::Released { order: order.clone() };
            answer_of(answer, done, |reason| Input::ReleaseRefused { order: order.clone(), reason })
        }
        Action::ReleaseHold { order, seller, release } => {
            let amount = held_before.unwrap_or(release.amount);
            // A restored database may have forgotten that staff redirected this attempt.
            let recipient = executed.as_ref().map_or(release.recipient.as_ref(), Executed::payee);
            let recipient = recipient.filter(|account| *account != seller).cloned();
            let done = Input::HoldReleased {
                order: order.clone(),
                release: Release { amount, recipient, is_done: true, ..release.clone() },
            };
            answer_of(answer, done, |reason| Input::HoldReleaseRefused {
                order: order.clone(),
                name: release.name.clone(),
                reason,
            })
        }
        Action::Debit { number, .. } => debit_answer(app, checkout, *number, answer, executed).await,
        Action::Repay { number, .. } => {
            answer_of(answer, Input::Repaid(*number), |_| Input::RepaymentRefused(*number))
        }
        _ => {
            let reason = "it is nothing for the wallet".to_owned();
            (Input::Unanswered { reason: reason.clone(), wait: None }, Fact::Answer.note(reason))
        }
    }
}

/// Converts the wallet's response to a refund's debit. The parts that held money and the commission have funded depend on
/// earlier releases and refunds, which a restored database may have forgotten, so the wallet's amounts count.
async fn debit_answer(
    app: &App,
    checkout: &Checkout,
    number: u32,
    mut answer: WalletAnswer,
    executed: Option<Executed>,
) -> (Input, Note) {
    let refund = refund_of(checkout, number);
    let order = refund.and_then(|refund| checkout.order(refund.order.as_deref()?));
    let mut held = executed.as_ref().map(|executed| executed.part_of(HELD));
    let may_be_held = order.is_some_and(|order| order.hold.is_some() || order.held.is_some());
    if let (Some(refund), WalletAnswer::Refused(_)) = (refund.filter(|_| may_be_held), &answer) {
        match held_for_owed_refund(app, &checkout.id, &refund.name).await {
            Ok(recorded) => held = recorded,
            Err(NoAnswer { reason, wait }) => answer = WalletAnswer::Unanswered { reason, wait },
        }
    }
    // If the marketplace is also the seller, the legs do not tell its two parts apart.
    let marketplace =
        order.and_then(|order| order.commission.as_ref().filter(|it| it.account != order.seller));
    let commission = executed.zip(marketplace).map(|(executed, it)| executed.part_of(&it.account));
    let (input, note) =
        answer_of(answer, Input::Debited(number), |reason| Input::DebitRefused(number, reason));
    match held {
        Some(held) => (Input::DebitRecorded { number, held, commission, answer: Box::new(input) }, note),
        None => (input, note),
    }
}

/// Checks whether the wallet already has a repayment for this refund. If so, the refund failed before a
/// database restore and must not be resent, because the seller has been repaid.
async fn has_ended(app: &App, checkout: &Checkout, number: u32) -> Option<(Input, Note)> {
    let is_to_be_sent = |refund: &&Refund| refund.state == RefundState::Requested && refund.failure.is_none();
    let refund = refund_of(checkout, number).filter(is_to_be_sent).filter(|refund| refund.order.is_some())?;
    match app.wallet.find(&refund.repayment_id(&checkout.id)).await {
        Ok(known) => known.map(|_| {
            let reason = "it failed before the database was restored".to_owned();
            (Input::RefundRefused(number, reason.clone()), Fact::Rejected.note(reason))
        }),
        Err(NoAnswer { reason, wait }) => {
            let note = unanswered(&reason);
            Some((Input::Unanswered { reason, wait }, note))
        }
    }
}

fn refund_of(checkout: &Checkout, number: u32) -> Option<&Refund> {
    checkout.refunds.iter().find(|refund| refund.number == number)
}

async fn carry_out(app: &App, wallet: &HttpWallet, checkout: &Checkout, action: &Action) -> (Input, Note) {
    if let Some(transfer) = transfer_of(app, checkout, action) {
        return move_in_wallet(app, wallet, checkout, action, transfer).await;
    }
    let obstacle = match action {
        Action::MarkRelease { order, release } => {
            let marker = marker(release.marker_id(order), app.clearing(), checkout.currency);
            let marked = Input::ReleaseMarked { order: order.clone(), name: release.name.clone() };
            // A marker only matters after a restore, so its rejection is no reason to stop the checkout.
            return answer_of(place_marker(wallet, &marker).await, marked.clone(), |_| marked);
        }
        Action::OpenSession { number, .. } => seller_checks::obstacle(app, checkout, *number).await,
        Action::FindRefund { number, .. } => has_ended(app, checkout, *number).await,
        _ => None,
    };
    if let Some(answer) = obstacle {
        return answer;
    }
    let read = |reply: &_| app.provider.answer(&checkout.id, action, reply);
    let unanswered = |reason| Input::Unanswered { reason, wait: None };
    provider_calls::ask(app, app.provider.request(checkout, action), read, unanswered).await
}
