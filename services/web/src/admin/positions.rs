//! The open positions in contracts, for operators.

use super::Admin;
use crate::api::positions::ContractPositions;
use crate::api::query::{Limit, Query, query};
use crate::api::{Problem, instrument, json};
use crate::contracts::ContractPosition;
use axum::extract::State;
use axum::response::Response;
use exchange_messages::{AccountId, InstrumentId, ParticipantId};
use std::sync::Arc;
use views::history::MAX_SEARCHED;

pub(super) const PATH: &str = "/admin/v1/contracts/positions";

query! {
    PositionsQuery {
        /// only those in this contract
        symbol: Option<String>,
        /// only those of this participant, by its number
        participant: Option<u64>,
        /// the maximum number of results
        limit: Limit,
        /// the previous page's `next` cursor
        after: Option<String>,
    }
}

pub(super) async fn list(
    State(admin): State<Arc<Admin>>,
    Query(PositionsQuery { symbol, participant, limit, after }): Query<PositionsQuery>,
) -> Result<Response, Problem> {
    let participant = participant.map(|number| ParticipantId(u32::try_from(number).unwrap_or(u32::MAX)));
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
            if is_asked && records.len() == limit.get() || searched == MAX_SEARCHED {
                next = Some(format!("{owner}-{account}-{id}"));
                break;
            }
            records.extend(is_asked.then(|| state.valued(record)));
        }
    }
    let positions = admin.app.show(&records, ContractPosition::of).into_iter().flatten().collect();
    Ok(json(&ContractPositions { positions, next }))
}
