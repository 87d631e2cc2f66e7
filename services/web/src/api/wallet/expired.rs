//! Answers the retry of a write that refers to a request whose postings retention has removed.
//!
//! A reversal is built from the original's postings, and a post with an amount needs its hold's currency.
//! Without them, the write cannot be sent again as it was, and the engine recognises a retry only by the hash
//! of the whole write. Nothing that is sent from here can be executed, because all its ids are already used.

use super::executed::{Executed, ExecutedGroup};
use super::lookup::find_transfer;
use super::requests::{self, Request};
use super::submit::{self, Checker, Order, submit};
use super::writes::{Answer, Write};
use super::{owner_of, prepare};
use crate::api::guard::Trader;
use crate::api::problem::{Code, Problem};
use crate::app::App;
use crate::router::{Currency, LedgerReport, LedgerResult, OwnedOperation};
use exchange_messages::batch::{Resolve, Reverses};
use exchange_messages::event::RejectReason;
use exchange_messages::terms::HoldAction;
use exchange_messages::{ClOrdId, CurrencyId, Money};
use std::collections::BTreeMap;

/// Returns the response to a retried write, or `None` if `write` is not known to be a retry.
pub(super) async fn answer_retry(
    app: &App,
    trader: Trader,
    write: &Write,
) -> Option<Result<Answer, Problem>> {
    let requests = write.requests();
    if !requests.iter().all(|request| is_used(app, trader, request)) {
        return None;
    }
    let has_reversal = requests.iter().any(|request| matches!(request, Request::Reverse(_)));
    let reports = if has_reversal {
        with_reversal(app, trader, requests).await
    } else {
        with_posts(app, trader, requests).await
    };
    Some(reports.transpose()?.map(|reports| {
        let state = app.state();
        let executed =
            |(request, report): (&Request, _)| Executed::of(&state, request.shown_string(), report);
        match write {
            Write::Single(request) => Answer::Executed(executed((request, &reports[0]))),
            Write::Group(_) => {
                Answer::Group(ExecutedGroup::of(requests.iter().zip(&reports).map(executed).collect()))
            }
        }
    }))
}

fn id_of(request: &Request) -> ClOrdId {
    match request {
        Request::EndHold(end) => end.id,
        _ => request.shown_id(),
    }
}

/// Whether the engine has seen the request's id. For a reversal, also whether it was executed.
fn is_used(app: &App, trader: Trader, request: &Request) -> bool {
    if let Request::Reverse(reversal) = request {
        let state = app.state();
        return state.wallet.reversed.contains(&(owner_of(&state, trader), reversal.original));
    }
    find_transfer(app, trader, id_of(request))
        .map_or_else(|problem| problem.code == Code::HistoryRemoved, |known| known.is_some())
}

/// The reports of a write whose reversal is known to have been executed. A group is atomic, so it was
/// executed too if one command used all its ids. The engine names that command when it rejects a reused id.
async fn with_reversal(
    app: &App,
    trader: Trader,
    requests: &[Request],
) -> Result<Option<Vec<LedgerReport>>, Problem> {
    if requests.len() > 1 {
        let probes: Vec<_> = requests.iter().map(probe).collect();
        let reports = submit(app, trader, &probes, Order::Independent).await;
        let commands = reports.into_iter().map(|report| Ok(report?.first));
        let commands = commands.collect::<Result<Vec<_>, Problem>>()?;
        if commands.iter().any(|command| command.is_none() || *command != commands[0]) {
            return Ok(None);
        }
    }
    let mut repeated = LedgerReport::default();
    (repeated.position, repeated.result) = (app.state().place.outbound, LedgerResult::Repeated);
    Ok(Some(vec![repeated; requests.len()]))
}

/// An operation under the request's id that the engine must reject.
fn probe(request: &Request) -> OwnedOperation {
    let id = id_of(request);
    match request {
        // A reversal's id is valid only for a transfer that names the original.
        Request::Reverse(reversal) => {
            let account = exchange_messages::AccountName::default();
            OwnedOperation::new(&exchange_messages::batch::Transfer {
                id,
                debit: account,
                credit: account,
                amount: Money(1),
                currency: CurrencyId(1),
                code: 0,
                mode: exchange_messages::terms::TransferMode::Immediate,
                rule: exchange_messages::terms::AmountRule::Exact,
                reserved: [0; 2],
                timeout: 0,
                reference: Default::default(),
            })
            .with(&Reverses { original: reversal.original })
        }
        _ => OwnedOperation::new(&Resolve {
            id,
            hold: id,
            amount: Money(0),
            action: HoldAction::Void,
            reserved: [0; 7],
        }),
    }
}

/// The reports of a write that posts parts of holds whose currency is no longer known. Only its decimals
/// matter, so send the write with each number of decimals in use until the engine recognises it.
async fn with_posts(
    app: &App,
    trader: Trader,
    requests: &[Request],
) -> Result<Option<Vec<LedgerReport>>, Problem> {
    let currencies: BTreeMap<_, _> = {
        let state = app.state();
        let defined = (1..=u8::MAX).filter_map(|id| submit::currency(&state, CurrencyId(id.into())));
        defined.map(|currency| (currency.decimals, currency)).collect()
    };
    for chain in currencies.into_values().filter_map(|currency| chain_in(app, trader, requests, currency)) {
        let reports = submit(app, trader, &chain, Order::Kept).await;
        let mut reports = reports.into_iter().collect::<Result<Vec<_>, _>>()?;
        let is_other = |report: &LedgerReport| {
            matches!(report.result, LedgerResult::Rejected { reason: RejectReason::IdReused, .. })
        };
        if !reports.iter().any(is_other) {
            let checker = Checker::after(app, trader, chain.iter().zip(&reports)).await;
            checker.check(&chain, &mut reports).map_err(|fault| fault.problem)?;
            return Ok(Some(reports));
        }
    }
    Ok(None)
}

/// The write's operations, assuming that every hold without postings was in `currency`.
fn chain_in(
    app: &App,
    trader: Trader,
    requests: &[Request],
    currency: Currency,
) -> Option<Vec<OwnedOperation>> {
    let mut chain = Vec::new();
    for request in requests {
        let operation = match (prepare::operation(app, trader, request, &chain), request) {
            (Err(problem), Request::EndHold(end)) if problem.code == Code::HistoryRemoved => {
                let amount = requests::amount(end.amount.as_ref()?, currency, false).ok()?;
                let post =
                    Resolve { id: end.id, hold: end.hold, amount, action: end.action, reserved: [0; 7] };
                OwnedOperation::new(&post).with_strings(&end.strings)
            }
            (operation, _) => operation.ok()?,
        };
        chain.push(if chain.len() + 1 < requests.len() { operation.linked() } else { operation });
    }
    Some(chain)
}
