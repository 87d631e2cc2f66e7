//! Executes the ledger writes of one HTTP request in order, and builds a response for each.
//!
//! Writes are queued and sent together, so that a batch does not need a round trip per write. The queue is
//! flushed early if a write reuses a queued id, or refers to a request that this node has not seen yet. After
//! a retryable failure or an unknown outcome, no further writes are sent, because they may depend on the
//! failed one.

use super::answers::{TransferView, WalletAccount};
use super::executed::{Executed, ExecutedGroup, OpenedAccount};
use super::lookup::find_transfer;
use super::position::catch_up;
use super::requests::Request;
use super::submit::{Checker, Fault, Order, submit};
use super::{clusters, expired, find_own_account, prepare, problems, repeats};
use crate::answered::AnsweredOrders;
use crate::api::guard::Trader;
use crate::api::json;
use crate::api::problem::{Code, Problem};
use crate::app::App;
use crate::router::{LedgerReport, LedgerResult, OwnedOperation, fits_batch};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use exchange_messages::batch::{Action, MAX_OPERATIONS_LEN};
use exchange_messages::event::RejectReason;
use exchange_messages::{AccountName, ClOrdId};
use hashbrown::HashSet;
use rustc_hash::FxSeededState;
use smallvec::SmallVec;
use std::slice;
use wire::Nanos;

/// A batch stops sending further writes after this long, so that its response does not wait for one timeout
/// after another.
const SEND_WITHIN: Nanos = Nanos(5 * Nanos::SECOND.0);

/// The unit of atomicity: a single request or a group.
pub(super) enum Write {
    Single(Request),
    Group(Vec<Request>),
}

impl Write {
    pub(super) fn requests(&self) -> &[Request] {
        match self {
            Self::Single(request) => slice::from_ref(request),
            Self::Group(requests) => requests,
        }
    }

    /// Converts a fault into an error. For a group, the error names the operation at fault.
    fn problem(&self, fault: Fault) -> Problem {
        match (self, fault.place) {
            (Self::Group(_), Some(place)) => fault.problem.in_operation(place + 1),
            _ => fault.problem,
        }
    }
}

/// The response to a write that this attempt or an earlier one has executed.
pub(in crate::api) enum Answer {
    Opened(OpenedAccount),
    Executed(Executed),
    Group(ExecutedGroup),
}

impl Answer {
    pub(super) fn status(&self) -> StatusCode {
        match self {
            Self::Opened(opened) if !opened.repeated => StatusCode::CREATED,
            Self::Executed(executed) if executed.status == "pending" => StatusCode::ACCEPTED,
            _ => StatusCode::OK,
        }
    }
}

impl IntoResponse for Answer {
    fn into_response(self) -> Response {
        let body = match &self {
            Self::Opened(opened) => json(opened),
            Self::Executed(executed) => json(executed),
            Self::Group(group) => json(group),
        };
        (self.status(), body).into_response()
    }
}

/// Executes one write.
pub(super) async fn execute_one(app: &App, trader: Trader, write: Write) -> Result<Answer, Problem> {
    execute_in_order(app, trader, &[Ok(write)]).await.pop().expect("one answer for each write")
}

/// Executes writes in order. An entry that failed to parse is skipped, and its error becomes its result.
pub(super) async fn execute_in_order(
    app: &App,
    trader: Trader,
    writes: &[Result<Write, Problem>],
) -> Vec<Result<Answer, Problem>> {
    let answers = writes.iter().map(|write| write.as_ref().err().cloned().map(Err)).collect();
    let (queued, operations) = (Vec::with_capacity(writes.len()), Vec::with_capacity(writes.len()));
    // Clients choose the ids, so use a secret seed to resist hash flooding.
    let seed = FxSeededState::with_seed(app.state().wallet.transfers.seed() as usize);
    let ids = HashSet::with_capacity_and_hasher(writes.len(), seed);
    let mut run =
        Run { app, trader, answers, queued, operations, ids, has_caught_up: false, is_stopped: false };
    let until = app.clock.now().saturating_add(SEND_WITHIN);
    for (place, write) in writes.iter().enumerate().take_while(|_| app.clock.now() < until) {
        if let Ok(write) = write
            && !run.is_stopped
        {
            run.add(place, write).await;
        }
    }
    run.flush().await;
    run.answers.into_iter().map(|answer| answer.unwrap_or_else(|| Err(not_sent()))).collect()
}

fn not_sent() -> Problem {
    let detail =
        "a request before it in the batch was rejected, or has taken too long; this one was not sent";
    Problem::new(StatusCode::SERVICE_UNAVAILABLE, Code::ExchangeUnreachable, detail)
        .with_retry_after(Nanos::SECOND)
}

/// The progress of executing one HTTP request's writes.
struct Run<'a> {
    app: &'a App,
    trader: Trader,
    answers: Vec<Option<Result<Answer, Problem>>>,
    /// The writes for the next flush, each with its index in `answers`. `operations` holds their operations.
    queued: Vec<(usize, &'a Write)>,
    operations: Vec<OwnedOperation>,
    /// The ids of the queued operations.
    ids: HashSet<ClOrdId, FxSeededState>,
    /// Whether this node's state is known to include every write that any web node had acknowledged when this
    /// HTTP request began.
    has_caught_up: bool,
    /// Set once a write has failed in a way that the client must retry. Later writes may depend on it, so
    /// they are not sent.
    is_stopped: bool,
}

impl<'a> Run<'a> {
    async fn add(&mut self, place: usize, write: &'a Write) {
        let is_outdated = |chain: &Result<_, Fault>| {
            chain.as_ref().is_err_and(|fault| prepare::may_be_outdated(&fault.problem))
        };
        // Two operations with the same id cannot be in flight at once. If this write reuses the id of a
        // queued one, send the queue and wait for its results first.
        if write
            .requests()
            .iter()
            .any(|request| matches!(request, Request::Ready(operation) if self.ids.contains(&operation.id())))
        {
            self.flush().await;
        }
        let mut chain = self.chain(write);
        if is_outdated(&chain) {
            // This write refers to an earlier request, such as a hold, whose effect this node has not seen.
            // That request may still be in the queue, or may have gone through another web node. Send the
            // queue, catch up with the log and try again.
            self.flush().await;
            chain = self.catch_up().await.map_err(Fault::from).and_then(|()| self.chain(write));
        }
        match chain {
            _ if self.is_stopped => {}
            Ok(chain) => match self.respond_if_hold_resolved(write, &chain) {
                Some(answer) => self.answers[place] = Some(answer),
                None => {
                    self.queued.push((place, write));
                    self.ids.extend(chain.iter().map(OwnedOperation::id));
                    self.operations.extend(chain);
                }
            },
            Err(fault) if fault.problem.code == Code::HistoryRemoved => {
                self.flush().await;
                // Box the rare case, or its state would enlarge the future of every write.
                let retry = Box::pin(expired::answer_retry(self.app, self.trader, write)).await;
                self.set_answer(place, retry.unwrap_or_else(|| Err(write.problem(fault))));
            }
            Err(fault) => self.set_answer(place, Err(write.problem(fault))),
        }
    }

    fn set_answer(&mut self, place: usize, answer: Result<Answer, Problem>) {
        self.is_stopped |= answer.as_ref().is_err_and(|problem| matches!(problem.status, 429 | 503 | 504));
        self.answers[place] = Some(answer);
    }

    async fn catch_up(&mut self) -> Result<(), Problem> {
        if !self.has_caught_up || !AnsweredOrders::wait_until_reflected(self.app).await {
            catch_up(self.app, self.trader).await?;
            self.has_caught_up = true;
        }
        Ok(())
    }

    /// Builds a write's operations, linked into one atomic chain.
    fn chain(&self, write: &Write) -> Result<SmallVec<OwnedOperation, 1>, Fault> {
        let requests = write.requests();
        let mut chain = SmallVec::with_capacity(requests.len());
        for (place, request) in requests.iter().enumerate() {
            let operation = prepare::operation(self.app, self.trader, request, &chain)
                .map_err(|problem| Fault { place: Some(place), problem })?;
            chain.push(if place + 1 < requests.len() { operation.linked() } else { operation });
        }
        if chain.len() > 1 && !fits_batch(&chain) {
            let detail = format!(
                "the operations of a group take at most {MAX_OPERATIONS_LEN} bytes, a transfer 117 and its metadata: split it, or use legs"
            );
            return Err(Problem::rule("operations", Code::InvalidGroup, detail).into());
        }
        Ok(chain)
    }

    /// Handles a post or void that has no idempotency key and whose hold is already resolved. A hold is
    /// resolved only once, so the request counts as a retry if it asks for the same result, and fails
    /// otherwise. Returns `None` for any other write.
    fn respond_if_hold_resolved(
        &self,
        write: &Write,
        chain: &[OwnedOperation],
    ) -> Option<Result<Answer, Problem>> {
        let (Write::Single(Request::EndHold(end)), [operation]) = (write, chain) else { return None };
        let Action::Resolve(asked) = operation.get().action else { return None };
        match prepare::same_end(self.app, self.trader, asked) {
            _ if end.has_own_id => None,
            Ok(known) => {
                let mut report = LedgerReport::default();
                repeats::fill(self.app, &known?, &mut report);
                Some(Ok(Answer::Executed(Executed::of(
                    &self.app.state(),
                    write.requests()[0].shown_string(),
                    &report,
                ))))
            }
            Err(problem) => (problem.code == Code::HoldFinished).then_some(Err(problem)),
        }
    }

    /// Sends the queued writes and records their responses.
    async fn flush(&mut self) {
        let (queued, operations) = (std::mem::take(&mut self.queued), std::mem::take(&mut self.operations));
        self.ids.clear();
        let results = submit(self.app, self.trader, &operations, Order::Kept).await;
        let reported = operations.iter().zip(&results);
        let reported: Vec<_> =
            reported.filter_map(|(sent, result)| Some((sent, result.as_ref().ok()?))).collect();
        let checker = Checker::after(self.app, self.trader, reported).await;
        let (mut results, mut operations, mut reports) = (results.into_iter(), &operations[..], Vec::new());
        for (place, write) in queued {
            let chain = operations.split_off(..write.requests().len()).expect("one for each request");
            let mut failure = None;
            reports.clear();
            for result in results.by_ref().take(chain.len()) {
                match result {
                    Ok(report) => reports.push(report),
                    Err(problem) => _ = failure.get_or_insert(problem),
                }
            }
            let answer = failure.map_or_else(|| self.answer(&checker, write, chain, &mut reports), Err);
            self.set_answer(place, answer);
        }
    }

    fn answer(
        &self,
        checker: &Checker<'_>,
        write: &Write,
        chain: &[OwnedOperation],
        reports: &mut [LedgerReport],
    ) -> Result<Answer, Problem> {
        let (position, result) = (reports[0].position, reports[0].result);
        let checked = checker.check(chain, reports).map_err(|fault| write.problem(fault));
        let request = match write {
            Write::Single(request) => request,
            Write::Group(requests) => {
                checked?;
                let state = self.app.state();
                let executed =
                    |(request, report): (&Request, _)| Executed::of(&state, request.shown_string(), report);
                return Ok(Answer::Group(ExecutedGroup::of(
                    requests.iter().zip(&*reports).map(executed).collect(),
                )));
            }
        };
        let (id, checked) = (request.shown_id(), checked.map(|()| &reports[0]));
        let executed = |report: &_| Executed::of(&self.app.state(), request.shown_string(), report);
        let executed = match (chain[0].get().action, checked) {
            (Action::Open(open), checked) => {
                let seq = checked.as_ref().map_or(position, |report| report.position).0;
                let account = self.opened(checker, open.name, checked.err())?;
                return Ok(Answer::Opened(OpenedAccount {
                    account,
                    seq,
                    repeated: result != LedgerResult::Done,
                }));
            }
            (Action::Resolve(asked), Err(problem)) if problem.code == Code::HoldFinished => {
                checker.require_events()?;
                prepare::check_not_overtaken(self.app, self.trader, asked)?;
                // The engine gives the same rejection for a hold that never existed and one that is already
                // resolved. This lookup is made only for its error, which tells the two apart.
                prepare::same_end(self.app, self.trader, asked)?;
                return self.respond_if_hold_resolved(write, chain).unwrap_or(Err(problem));
            }
            (Action::Remit(_), checked) => {
                let executed = executed(checked?);
                let transfer = if executed.repeated { self.status_of_earlier_transfer(id)? } else { None };
                executed.sent(transfer)
            }
            (Action::ResolveSent(_), checked) => executed(&clusters::resolved(checked.cloned())?),
            (_, checked) => executed(checked?),
        };
        Ok(Answer::Executed(executed))
    }

    /// The account to return for an open request. If the caller already owns an account of that name, that
    /// counts as success.
    fn opened(
        &self,
        checker: &Checker<'_>,
        name: AccountName,
        rejection: Option<Problem>,
    ) -> Result<WalletAccount, Problem> {
        let is_taken = |problem: &Problem| matches!(problem.code, Code::AccountExists | Code::ReservedName);
        if let Some(problem) = rejection.as_ref().filter(|problem| !is_taken(problem)) {
            return Err(problem.clone());
        }
        let state = self.app.state();
        if let Ok(account) = find_own_account(&state, self.trader, name) {
            return Ok(WalletAccount::of(&state, account));
        }
        drop(state);
        let then = "the account was opened: ask for it later";
        checker.require_events().map_err(|problem| match rejection {
            Some(_) => problem,
            None => Problem::not_current(&self.app.progress, self.app.clock.now(), then),
        })?;
        Err(rejection.unwrap_or_else(|| problems::of(RejectReason::AlreadyDefined).of("account")))
    }

    /// The current status of an earlier cross-cluster transfer, if its event has reached this node.
    fn status_of_earlier_transfer(&self, id: ClOrdId) -> Result<Option<TransferView>, Problem> {
        let known = find_transfer(self.app, self.trader, id)?;
        let state = self.app.state();
        Ok(known.and_then(|known| TransferView::of(&state, &known.postings, known.end.as_ref())))
    }
}
