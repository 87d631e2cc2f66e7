//! Drives the checkout, pay-out, dispute or debtor behind an operation that a restored database has forgotten.

use super::flows::{self, Flow};
use super::{App, pay_ins};
use crate::books::Cause;
use crate::database::{Connection, DatabaseError, checkouts, debtors};
use crate::dispute::Dispute;
use crate::dispute::debt::Debtor;
use crate::money::Currency;
use crate::pay_out::PayOut;
use crate::time::Time;
use std::sync::Arc;

/// Resumes the subject of `cause`, and performs its steps as far as [`crate::books::admit`] allows. The wallet
/// has a later operation of that subject, so whatever stopped or delayed it at the time of the backup has ended.
pub(crate) async fn replay(app: &Arc<App>, cause: &Cause, currency: Currency) -> Result<(), DatabaseError> {
    let id = cause.subject().to_owned();
    match cause {
        Cause::Release { order, .. } => replay_checkout(app, id, Some(order.clone())).await,
        Cause::Sale { .. }
        | Cause::HoldRelease { .. }
        | Cause::Refund { .. }
        | Cause::FailedRefund { .. }
        | Cause::RefundWithoutSeller { .. } => replay_checkout(app, id, None).await,
        Cause::PayOut { .. } | Cause::ReturnedPayOut { .. } => replay_flow(app, id, PayOut::resume).await,
        Cause::Dispute(_) => replay_flow(app, id, Dispute::resume).await,
        Cause::DebtCollection { .. } => {
            let account = app.database.run(move |connection| debtors::account_of(connection, &id)).await?;
            let Some(account) = account else { return Ok(()) };
            let resume = |debtor: &mut Debtor, now| {
                if debtor.is_in_debt() {
                    debtor.progress.resume(now);
                }
            };
            replay_flow(app, format!("{currency}/{account}"), resume).await
        }
        _ => Ok(()),
    }
}

/// `released` is the order whose held-back money the forgotten operation has released. Staff must have resent that
/// release, if the wallet had rejected it.
async fn replay_checkout(app: &Arc<App>, id: String, released: Option<String>) -> Result<(), DatabaseError> {
    let (wanted, clearing, now) = (id.clone(), app.clearing(), app.now());
    let resume = move |connection: &mut Connection| {
        let Some(before) = checkouts::load(connection, &wanted)? else { return Ok(()) };
        let mut after = before.clone();
        after.resume(now);
        for order in after.orders.iter_mut().filter(|order| Some(&order.id) == released.as_ref()) {
            order.refusal = None;
        }
        checkouts::store(connection, &before, &after, &clearing, now)
    };
    app.database.run(resume).await?;
    pay_ins::work(app, &id).await
}

async fn replay_flow<F: Flow>(app: &App, id: String, resume: fn(&mut F, Time)) -> Result<(), DatabaseError> {
    let (wanted, house, now) = (id.clone(), app.house(), app.now());
    let resume = move |connection: &mut Connection| {
        flows::apply(connection, &wanted, &house, now, |flow| resume(flow, now))
    };
    app.database.run(resume).await?;
    flows::work::<F>(app, &id).await
}
