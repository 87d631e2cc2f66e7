//! Translates the actions of coordinators and repairs into web node requests (docs/reference/wallet.md), and
//! interprets the responses. Steps are batched where possible. An inconclusive response is always reported as
//! unanswered, so that the step is retried.

use crate::core::{Action, Answer, Request};
use crate::http::{HttpRequest, Response, WebNodes};
use crate::unfenced;
use futures_util::future::join_all;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use transit::{Instruction, Listing, MAX_STEPS, Poll, Step, StepResult, StepResults};
use wire::Nanos;

/// Groups requests into non-empty batches that can each be sent as one HTTP request.
pub(crate) fn batches(requests: impl Iterator<Item = Request>) -> Vec<Vec<Request>> {
    let (mut batches, mut open) = (Vec::new(), BTreeMap::<_, Vec<Request>>::new());
    for request in requests {
        let is_fenced = match &request.action {
            Action::Step(_) => true,
            Action::Unfenced(Instruction { step: Step::Credit { .. } | Step::Post { .. }, .. }) => false,
            _ => {
                batches.push(vec![request]);
                continue;
            }
        };
        let batch = open.entry((request.cluster, is_fenced)).or_default();
        if batch.len() == MAX_STEPS {
            batches.push(std::mem::take(batch));
        }
        batch.push(request);
    }
    batches.extend(open.into_values());
    batches
}

/// Sends one batch formed by `batches` and returns a response for each action, in order.
pub(crate) async fn ask_all(web_nodes: &WebNodes, actions: &[&Action]) -> Vec<Answer> {
    let instructions = actions.iter().filter_map(|action| match action {
        Action::Step(instruction) | Action::Unfenced(instruction) => Some(instruction),
        Action::Poll(_) | Action::Entries { .. } => None,
    });
    let instructions: Vec<_> = instructions.collect();
    let together = match actions {
        [Action::Step(_), _, ..] => send_steps(web_nodes, &instructions).await,
        [Action::Unfenced(_), _, ..] => send_bulk(web_nodes, &instructions).await,
        _ => Ok(None),
    };
    match together {
        Ok(Some(answers)) => answers,
        Ok(None) => join_all(actions.iter().map(|action| ask(web_nodes, action))).await,
        Err(unanswered) => vec![unanswered; actions.len()],
    }
}

/// Sends one action.
pub(crate) async fn ask(web_nodes: &WebNodes, action: &Action) -> Answer {
    let answer = match action {
        Action::Poll(poll) => send_poll(web_nodes, poll).await,
        Action::Step(instruction) => {
            let answers = send_steps(web_nodes, &[instruction]).await;
            answers.map(|answers| {
                answers
                    .into_iter()
                    .flatten()
                    .next()
                    .unwrap_or_else(|| Answer::none("a web node returns no result"))
            })
        }
        Action::Unfenced(instruction) => match unfenced::request(instruction) {
            Some(request) => {
                send(web_nodes, &request).await.map(|response| unfenced_answer(instruction, &response))
            }
            None => Err(Answer::none("the name of a cluster is too long for a transit account")),
        },
        Action::Entries { cluster, after } => {
            let query = utf8_percent_encode(cluster, NON_ALPHANUMERIC);
            let path = format!("/v1/wallet/links/entries?cluster={query}&after={after}");
            let response = send(web_nodes, &HttpRequest { method: "GET", path, body: Value::Null }).await;
            response.and_then(read).map(Answer::Entries)
        }
    };
    answer.unwrap_or_else(|unanswered| unanswered)
}

async fn send(web_nodes: &WebNodes, request: &HttpRequest) -> Result<Response, Answer> {
    web_nodes.send(request).await.map_err(Answer::none)
}

fn post(path: &str, body: &impl Serialize) -> HttpRequest {
    HttpRequest { method: "POST", path: path.to_owned(), body: json!(body) }
}

fn unanswered(response: &Response) -> Answer {
    let wait = Nanos(response.retry_after.unwrap_or(0).saturating_mul(Nanos::SECOND.0));
    Answer::Unanswered { wait, problem: response.problem() }
}

fn read<T: serde::de::DeserializeOwned>(response: Response) -> Result<T, Answer> {
    if response.status != 200 {
        return Err(unanswered(&response));
    }
    serde_json::from_value(response.body)
        .map_err(|error| Answer::none(format!("a web node's answer cannot be read: {error}")))
}

async fn send_poll(web_nodes: &WebNodes, poll: &Poll) -> Result<Answer, Answer> {
    let listing = read_listing(send(web_nodes, &post("/v1/wallet/links/poll", poll)).await?)?;
    let unreadable: u64 = listing.partners.iter().map(|partner| partner.unreadable).sum();
    if unreadable > 0 {
        tracing::error!(
            cluster = listing.cluster,
            unreadable,
            "listed transfers cannot be read, and stay open: the web node still fetches its history, or is of a later release"
        );
    }
    Ok(Answer::Listing(listing))
}

/// Parses a poll response. A transfer that fails to parse is counted as unreadable and skipped, so that it
/// does not block the others.
fn read_listing(mut response: Response) -> Result<Listing, Answer> {
    let partners = response.body.get_mut("partners").and_then(Value::as_array_mut).into_iter().flatten();
    let take =
        |partner: &mut Value| partner.get_mut("sent").and_then(Value::as_array_mut).map(std::mem::take);
    let pages: Vec<_> = partners.map(take).map(Option::unwrap_or_default).collect();
    let mut listing: Listing = read(response)?;
    for (partner, page) in listing.partners.iter_mut().zip(pages) {
        let listed = page.len();
        partner.sent = page.into_iter().filter_map(|sent| serde_json::from_value(sent).ok()).collect();
        partner.unreadable += (listed - partner.sent.len()) as u64;
    }
    Ok(listing)
}

/// Sends fenced steps in one request. Returns `None` if they must be resent individually, as when the batch
/// is too large for the API key's rate limit.
async fn send_steps(web_nodes: &WebNodes, steps: &[&Instruction]) -> Result<Option<Vec<Answer>>, Answer> {
    let response = send(web_nodes, &post("/v1/wallet/links/steps", &json!({ "steps": steps }))).await?;
    if steps.len() > 1 && matches!(response.status, 413 | 422) {
        return Ok(None);
    }
    let StepResults { results } = read(response)?;
    Ok((results.len() == steps.len()).then(|| results.into_iter().map(Answer::Step).collect()))
}

async fn send_bulk(web_nodes: &WebNodes, steps: &[&Instruction]) -> Result<Option<Vec<Answer>>, Answer> {
    let Some(entries) = steps.iter().map(|step| unfenced::bulk_entry(step)).collect() else {
        return Ok(None);
    };
    let responses =
        unfenced::split_bulk(send(web_nodes, &unfenced::bulk_request(entries)).await?, steps.len());
    Ok(responses.map(|all| steps.iter().zip(&all).map(|(step, it)| unfenced_answer(step, it)).collect()))
}

fn unfenced_answer(instruction: &Instruction, response: &Response) -> Answer {
    let outcome = unfenced::outcome(instruction, response);
    outcome
        .map_or_else(|| unanswered(response), |outcome| Answer::Step(StepResult { outcome, position: None }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_messages::ClOrdId;
    use transit::{Amount, Listed, PartnerListing, Remittance};

    #[test]
    fn an_unreadable_transfer_hides_no_other() {
        let credit_id = ClOrdId::new(b"00ff").expect("short");
        let of = |seq| Listed {
            credit_id,
            seq,
            amount: Amount::default(),
            request: Remittance::default(),
            is_repair: false,
        };
        let partner =
            PartnerListing { sent: vec![of(1), of(2), of(3)], listed: 3, ..PartnerListing::default() };
        let mut body = json!(Listing { partners: vec![partner], ..Listing::default() });
        body["partners"][0]["sent"][1]["request"] = "of a later release".into();
        let listing = read_listing(Response { status: 200, retry_after: None, body }).expect("a listing");
        assert_eq!(
            (&listing.partners[0].sent[..], listing.partners[0].listed, listing.partners[0].unreadable),
            (&[of(1), of(3)][..], 3, 1)
        );
    }
}
