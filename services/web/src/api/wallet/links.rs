//! The endpoints for transfers between linked clusters. They are used by coordinators, the services that
//! carry such transfers, and by repairs, which reconcile two clusters after one was restored. The `transit`
//! crate defines the messages and their meaning.
//!
//! Results carry a log position together with a history id, which identifies this cluster's log in the
//! current epoch. A restored cluster always continues under a new id. A coordinator can thus detect that a
//! restore has undone something that it relied on.

use super::answers::is_owned;
use super::lookup::find_request;
use super::owner_of;
use super::position::wait_for_position;
use super::submit::submit;
use crate::api::errors;
use crate::api::fields::Fields;
use crate::api::guard::Trader;
use crate::api::problem::{Code, Problem};
use crate::api::query::{Query, query};
use crate::api::{history_unavailable, json};
use crate::app::App;
use crate::router::{LedgerReport, LedgerResult, OwnedOperation};
use axum::body::Bytes;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use exchange_messages::batch::Operations;
use exchange_messages::event::RejectReason;
use exchange_messages::terms::Overdraft;
use exchange_messages::{AccountId, AccountName, ClOrdId, CurrencyCode, CurrencyId, Money, ParticipantId};
use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};
use transit::{
    Amount, Entries, Entry, Instruction, Ledger, Listed, Listing, MAX_PARTNERS, MAX_STEPS, Outcome, PAGE_LEN,
    PartnerListing, Poll, Position, Remittance, StepResult, StepResults, Steps, Token, UsedId,
};
use views::ExchangeState;
use views::history::{LogKey, LogView};
use views::wallet::{DetailsLog, OpenTransfer, Posting, PostingKind, transit_postings_after};
use wire::Outbound;
use zerocopy::TryFromBytes;

/// The path of the endpoint at which a coordinator executes steps of cross-cluster transfers. It has the same
/// body size limit as the batch endpoint.
pub(in crate::api) const STEPS_PATH: &str = "/v1/wallet/links/steps";

/// A view of the state that is restricted to one participant's accounts.
struct ParticipantView<'a>(&'a ExchangeState, ParticipantId);

impl ParticipantView<'_> {
    /// The owner's account with this name.
    fn account(&self, name: AccountName) -> Option<AccountId> {
        let Self(state, owner) = *self;
        state.wallet.find(&state.ledger, name).filter(|account| is_owned(state, *account, owner))
    }

    fn position(&self) -> Position {
        self.0.wallet.sent.links.position(self.0.place.outbound)
    }
}

impl Ledger for ParticipantView<'_> {
    fn coordinators(&self) -> ParticipantId {
        self.1
    }

    fn history(&self) -> Token {
        self.position().history
    }

    fn has_text_references(&self) -> bool {
        true
    }

    fn currency(&self, code: CurrencyCode) -> Option<(CurrencyId, u8)> {
        self.0.ledger.find_currency(code.as_bytes()).map(|(id, currency)| (id, currency.decimals))
    }

    fn open_transfer(&self, via: AccountName, credit_id: ClOrdId) -> Option<(ParticipantId, ClOrdId, u64)> {
        let transfer = self.0.wallet.sent.find(credit_id).filter(|it| Some(it.via) == self.account(via))?;
        Some((transfer.participant, transfer.id, transfer.event.0))
    }
}

fn read_body<T: serde::de::DeserializeOwned>(body: &Bytes) -> Result<T, Problem> {
    // Parse generically first, so that a body that is not a JSON object gets the API's usual errors.
    Fields::of_body(body)?;
    serde_json::from_slice(body).map_err(|error| {
        Problem::new(StatusCode::UNPROCESSABLE_ENTITY, Code::InvalidField, error.to_string())
    })
}

fn name_of(state: &ExchangeState, account: AccountId) -> AccountName {
    let by_number = || AccountName::new(account.to_string().as_bytes()).expect("ten digits at most");
    state.wallet.accounts.name(account).unwrap_or_else(by_number)
}

fn money_of(state: &ExchangeState, currency: CurrencyId, units: Money) -> (Amount, CurrencyCode) {
    let known = state.ledger.currency(currency);
    known.map(|currency| (Amount::new(units, currency.decimals), currency.code)).unwrap_or_default()
}

/// Reconstructs a cross-cluster transfer request from the `Sent` posting that recorded it. Optional data such
/// as metadata is stored separately, and is not included.
fn remittance(state: &ExchangeState, sent: &Posting) -> Remittance {
    let (amount, currency) = money_of(state, sent.currency, sent.amount);
    Remittance {
        participant: sent.requester,
        id: sent.id,
        from_account: name_of(state, sent.account),
        to_account: sent.account_there().unwrap_or_default(),
        amount: -amount,
        currency,
        code: sent.code,
        reference: sent.reference,
        ..Remittance::default()
    }
}

/// An open cross-cluster transfer, copied from the state: its entry for the coordinator's listing and, if
/// this node has it, the `Sent` posting with the request reconstructed from that posting.
type Open = (Listed, Option<(Posting, Remittance)>);

fn open_of(state: &ExchangeState, transfer: &OpenTransfer) -> Open {
    let OpenTransfer { participant, id, credit: to_account, credit_id, event, .. } = *transfer;
    let (amount, currency) = money_of(state, transfer.currency, transfer.amount);
    let request = Remittance { participant, id, to_account, amount, currency, ..Remittance::default() };
    let posting =
        state.wallet.holds.find(participant, id).map(|posting| (*posting, remittance(state, posting)));
    (Listed { credit_id, seq: event.0, amount, request, is_repair: false }, posting)
}

/// Adds the full original request, whose details are read from the history, to a transfer that is being
/// listed for a coordinator. If this node lacks that history, the transfer is listed without those details,
/// so that it is not delayed.
fn with_request((listed, posting): Open, details: &DetailsLog) -> Listed {
    let whole = posting.and_then(|(posting, request)| {
        Some(request.with_attachments(details.read(&posting).ok()?.attachments()))
    });
    whole.map_or(listed.clone(), |(request, is_repair)| Listed { request, is_repair, ..listed })
}

/// Shows this cluster's position, its links to other clusters, and its open transfers to them.
#[utoipa::path(
    post, path = "/v1/wallet/links/poll", tag = "clusters", operation_id = "pollLinks", request_body = Poll,
    responses(
        (status = 200, description = "the links and open transfers, as of one log position", body = Listing),
        (status = 422, description = "a field is missing, unknown or invalid"),
        errors::CatchingUp,
    ),
)]
pub(in crate::api) async fn poll(
    State(app): State<Arc<App>>,
    trader: Trader,
    body: Bytes,
) -> Result<Response, Problem> {
    let Poll { partners: asked } = read_body(&body)?;
    let names: std::collections::BTreeSet<_> = asked.iter().map(|partner| &partner.cluster).collect();
    if asked.len() > MAX_PARTNERS || names.len() < asked.len() {
        return Err(Problem::rule(
            "partners",
            Code::InvalidField,
            format!("name at most {MAX_PARTNERS} clusters, each once"),
        ));
    }
    // This POST is really a read, so wait until the state reflects all earlier responses (read your writes).
    // A caller that is repairing a link must see the effects of the steps that it has just executed.
    crate::answered::AnsweredOrders::wait_until_reflected(&app).await;
    let (mut listing, pages, details) = {
        let state = app.state();
        let (owned, sent) = (ParticipantView(&state, owner_of(&state, trader)), &state.wallet.sent);
        let (mut partners, mut pages) = (Vec::new(), Vec::new());
        for partner in &asked {
            let has_position = partner.relies_on.is_some_and(|it| sent.links.has(it, state.place.outbound));
            let (mut listing, mut page) =
                (PartnerListing { has_position, ..PartnerListing::default() }, Vec::new());
            let name = AccountName::of_cluster(&partner.cluster).ok();
            if let Some((name, via)) = name.zip(name.and_then(|name| owned.account(name))) {
                let is_transit = state.wallet.accounts.status(via).1 == Overdraft::Allowed;
                listing.link = is_transit.then(|| sent.links.link(name));
                let mut shares = app.shares.lock().unwrap_or_else(PoisonError::into_inner);
                listing.share =
                    partner.coordinator.map(|id| shares.join(app.clock.now(), name, id)).unwrap_or_default();
                let open = partner.after.into_iter().flat_map(|after| sent.through(via, Outbound(after)));
                let own = open.filter(|transfer| listing.share.contains(transfer.event.0));
                // Fetch one more than a page, to detect whether more follow.
                page.extend(
                    own.take(PAGE_LEN + 1).map(|transfer| (transfer.event.0, open_of(&state, transfer))),
                );
            }
            listing.listed = partner.after.unwrap_or(0);
            partners.push(listing);
            pages.push(page);
        }
        let waiting = sent.transit_accounts().filter(|via| is_owned(&state, *via, owned.1));
        let waiting = waiting.filter_map(|via| state.wallet.accounts.name(via)?.cluster());
        let other_clusters = waiting.filter(|name| !names.contains(name)).collect();
        let listing = Listing {
            cluster: sent.cluster().to_owned(),
            position: owned.position(),
            partners,
            other_clusters,
        };
        (listing, pages, DetailsLog::of(&state.history))
    };
    for (partner, page) in listing.partners.iter_mut().zip(pages) {
        partner.fill(page, |open| Some(with_request(open, &details)));
    }
    Ok(json(&listing))
}

/// Executes steps of transfers between clusters, and of repairs.
#[utoipa::path(
    post, path = STEPS_PATH, tag = "clusters", operation_id = "executeLinkSteps", request_body = Steps,
    responses(
        (status = 200, description = "each step has its own result", body = StepResults),
        (status = 422, description = "a field is missing, unknown or invalid, or there are more steps than the key may send in a second"),
        (status = 503, description = "this node is catching up with the exchange; nothing was done"),
    ),
)]
pub(in crate::api) async fn steps(
    State(app): State<Arc<App>>,
    trader: Trader,
    body: Bytes,
) -> Result<Response, Problem> {
    let Steps { steps } = read_body(&body)?;
    let most = MAX_STEPS.min(app.settings().max_key_rate as usize);
    if !(1..=most).contains(&steps.len()) {
        return Err(Problem::rule("steps", Code::InvalidField, format!("send 1 to {most} steps at once")));
    }
    // Charge each step to the rate limit, less one, because the HTTP request itself was charged on arrival.
    trader.count(&app, steps.len() as u32 - 1)?;
    let prepared: Vec<_> = {
        let state = app.state();
        let owned = ParticipantView(&state, owner_of(&state, trader));
        steps.iter().map(|step| step.operation(&owned).and_then(|bytes| operation_of(&bytes))).collect()
    };
    let operations: Vec<_> = prepared.iter().flatten().cloned().collect();
    let mut reports = submit(&app, trader, &operations, super::submit::Order::Independent).await.into_iter();
    let (mut results, mut late) = (Vec::with_capacity(steps.len()), None);
    for (step, operation) in steps.iter().zip(prepared) {
        let result = match operation {
            Err(outcome) => Ok(StepResult { outcome, position: None }),
            Ok(operation) => match reports.next().expect("one result for each operation") {
                Ok(report) => result_of(&app, trader, step, &operation, &report, &mut late).await,
                Err(problem) => Err(problem),
            },
        };
        results.push(result.unwrap_or_else(|problem| StepResult {
            outcome: Outcome::Later(problem.detail),
            position: None,
        }));
    }
    Ok(json(&StepResults { results }))
}

fn operation_of(bytes: &[u8]) -> Result<OwnedOperation, Outcome> {
    let operation = Operations::read(bytes).ok().and_then(|operations| operations.iter().next());
    operation.as_ref().map(OwnedOperation::of).ok_or_else(|| Outcome::refused(RejectReason::OutOfRange))
}

/// Converts the gateway's report on one coordinator step into the step's result. Some rejections can be
/// interpreted only by looking up the request that first used the step's id, for which this node must wait
/// for the report's event. If that wait times out, the error is stored in `late`, so that the request's
/// remaining steps fail at once instead of each waiting again.
async fn result_of(
    app: &App,
    trader: Trader,
    step: &Instruction,
    operation: &OwnedOperation,
    report: &LedgerReport,
    late: &mut Option<Problem>,
) -> Result<StepResult, Problem> {
    let position =
        report.history.map(|history| Position { history: Token(history.chain), seq: report.event.0 });
    let rejection =
        if let LedgerResult::Rejected { reason, .. } = report.result { Some(reason) } else { None };
    let outcome = step.outcome(rejection.map(|reason| (reason, report.detail)));
    if let (None, Some(reason)) = (&outcome, rejection) {
        if late.is_none() {
            *late = wait_for_position(app, report.event).await.err();
        }
        late.clone().map_or(Ok(()), Err)?;
        let (operation, owner) = (operation.get(), owner_of(&app.state(), trader));
        let used = used_id(app, operation.booked_for().unwrap_or(owner), operation.id(), step.via())?;
        // Trust the lookup of the id only if this node's log contains the event that the gateway reported.
        // Just after a restore of the cluster, this node's state may still reflect events that the restore
        // discarded.
        let state = app.state();
        if position.is_some_and(|position| state.wallet.sent.links.has(position, state.place.outbound)) {
            return Ok(StepResult { outcome: step.outcome_of_used(&operation, reason, used), position });
        }
    }
    let outcome = outcome
        .unwrap_or_else(|| Outcome::Later("this web node is not in the history of the answer".to_owned()));
    Ok(StepResult { outcome, position })
}

fn used_id(
    app: &App,
    participant: ParticipantId,
    id: ClOrdId,
    via: Option<AccountName>,
) -> Result<Option<UsedId>, Problem> {
    let Some(known) = find_request(app, participant, id)? else { return Ok(None) };
    let Some(first) = known.postings.first() else { return Ok(None) };
    let (is_credit, details) = {
        let state = app.state();
        (
            is_immediate_debit(first) && Some(name_of(&state, first.account)) == via,
            DetailsLog::of(&state.history),
        )
    };
    let rejection = RejectReason::try_read_from_bytes(&[first.reason])
        .ok()
        .filter(|_| first.kind == PostingKind::Rejected);
    let entry = is_credit.then(|| paid_entry(app, first, &details)).transpose()?;
    Ok(Some(UsedId { refusal: rejection, fingerprint: known.fingerprint(), entry }))
}

/// Whether the posting is the debit side of an immediate transfer.
fn is_immediate_debit(posting: &Posting) -> bool {
    posting.kind == PostingKind::Transfer && { posting.amount } < Money(0)
}

fn paid_entry(app: &App, posting: &Posting, details: &DetailsLog) -> Result<Entry, Problem> {
    let details = details.read(posting).map_err(|error| history_unavailable(&error))?;
    let state = app.state();
    let (amount, currency) = money_of(&state, posting.currency, posting.amount);
    Ok(Entry::paid(
        posting.id,
        name_of(&state, posting.other),
        -amount,
        currency.to_string(),
        details.attachments(),
    ))
}

/// Builds the listing entry for an outgoing cross-cluster transfer that was posted to the transit account,
/// the local account that stands for the other cluster. Returns `None` if `post` resolved an ordinary hold
/// instead.
fn posted_entry(
    app: &App,
    post: &Posting,
    details: &DetailsLog,
    logs: &mut BTreeMap<ParticipantId, LogView<Posting>>,
) -> Result<Option<Entry>, Problem> {
    let unavailable = |error| history_unavailable(&error);
    let payer = post.requester;
    let log = logs.entry(payer).or_insert_with(|| app.state().history.log(LogKey::Postings(payer)));
    let sent = match { post.held }
        .checked_sub(1)
        .map(|number| log.unless_removed(number))
        .transpose()
        .map_err(unavailable)?
        .flatten()
    {
        Some(sent) => Some(sent),
        None => find_request(app, payer, post.hold)?.and_then(|known| known.postings.first().copied()),
    };
    let Some(sent) = sent.filter(|sent| sent.kind == PostingKind::Sent) else { return Ok(None) };
    let request = remittance(&app.state(), &sent);
    let amount = request.amount;
    let (request, _) = request.with_attachments(details.read(&sent).map_err(unavailable)?.attachments());
    Ok(Some(Entry::posted(post.id, amount, request)))
}

query! {
    EntriesQuery {
        /// the other cluster
        cluster: String,
        /// only those after this position of the log
        after: Option<Outbound>,
    }
}

/// Lists what the transit account of another cluster has posted, credited and returned.
#[utoipa::path(
    get, path = "/v1/wallet/links/entries", tag = "clusters", operation_id = "listTransitEntries",
    params(EntriesQuery),
    responses(
        (status = 200, description = "the oldest first; none if this key's owner has no such account", body = Entries),
        (status = 503, description = "this node is catching up with the exchange, or lacks history: see Retry-After"),
    ),
)]
pub(in crate::api) async fn entries(
    State(app): State<Arc<App>>,
    trader: Trader,
    Query(EntriesQuery { cluster, after }): Query<EntriesQuery>,
) -> Result<Response, Problem> {
    let after = after.map_or(0, |after| after.0);
    let (via, position, log, details) = {
        let state = app.state();
        let owned = ParticipantView(&state, owner_of(&state, trader));
        let Some(via) = AccountName::of_cluster(&cluster).ok().and_then(|name| owned.account(name)) else {
            return Ok(json(&Entries { position: owned.position(), listed: after, ..Entries::default() }));
        };
        (via, owned.position(), state.history.log(LogKey::Postings(owned.1)), DetailsLog::of(&state.history))
    };
    let page = transit_postings_after(&log, Outbound(after), PAGE_LEN)
        .map_err(|error| history_unavailable(&error))?;
    let (mut entries, mut logs) = (Vec::new(), BTreeMap::new());
    for posting in page.postings.iter().filter(|posting| { posting.account } == via) {
        if is_immediate_debit(posting) {
            entries.push(paid_entry(&app, posting, &details)?);
        } else if posting.kind == PostingKind::Post && { posting.amount } > Money(0) {
            entries.extend(posted_entry(&app, posting, &details, &mut logs)?);
        }
    }
    Ok(json(&Entries { position, entries, listed: page.last.0, has_more: page.has_more }))
}
