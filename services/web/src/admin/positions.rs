//! The open positions in contracts, for operators.

use super::Admin;
use crate::api::fields::Fields;
use crate::api::positions::ContractPositions;
use crate::api::{PageSize, Problem, instrument, json};
use crate::contracts::ContractPosition;
use axum::extract::{RawQuery, State};
use axum::response::Response;
use exchange_messages::{AccountId, InstrumentId, ParticipantId};
use std::sync::Arc;
use views::history::MAX_SEARCHED;

pub(super) const PATH: &str = "/admin/v1/contracts/positions";

pub(super) async fn list(
    State(admin): State<Arc<Admin>>,
    RawQuery(query): RawQuery,
) -> Result<Response, Problem> {
    let mut fields = Fields::of_query(query.as_deref())?;
    let (symbol, participant) = (fields.text("symbol")?, fields.id("participant")?);
    let participant = participant.map(|number| ParticipantId(u32::try_from(number).unwrap_or(u32::MAX)));
    let (limit, after) = (PageSize::limit(&mut fields)?, fields.text("after")?);
    fields.finish()?;
    // A cursor names the first position of its page.
    let numbers = after.map(|after| after.split('-').map(str::parse).collect::<Result<Vec<u32>, _>>());
    let first = match numbers.as_ref().map(Result::as_deref) {
        None => (participant.unwrap_or_default(), Default::default()),
        Some(Ok(&[owner, account, instrument])) => {
            (ParticipantId(owner), (AccountId(account), InstrumentId(instrument)))
        }
        Some(_) => return Err(Problem::field("after", "after must be the `next` of the previous page")),
    };
    let (mut records, mut next) = (Vec::new(), None);
    {
        let state = admin.app.state();
        let wanted = symbol
            .map(|symbol| instrument(&state, &symbol).map(|found| found.terms.instrument))
            .transpose()?;
        let all = state
            .positions
            .range(first..)
            .take_while(|((owner, _), _)| participant.is_none_or(|only| only == *owner));
        for (searched, (&(owner, (account, id)), record)) in (0..).zip(all) {
            let is_asked = wanted.is_none_or(|wanted| wanted == id);
            if is_asked && records.len() == limit || searched == MAX_SEARCHED {
                next = Some(format!("{owner}-{account}-{id}"));
                break;
            }
            records.extend(is_asked.then(|| state.valued(record)));
        }
    }
    let positions = admin.app.show(&records, ContractPosition::of).into_iter().flatten().collect();
    Ok(json(&ContractPositions { positions, next }))
}
