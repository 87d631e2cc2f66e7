//! Pages of open holds, for their payers, their payees and operators.

use super::answers::{Holds, TransferView};
use super::position::with_position;
use super::reads::read_files;
use crate::api::problem::Problem;
use crate::api::query::Paging;
use crate::api::{history_unavailable, json};
use crate::app::App;
use axum::response::Response;
use exchange_messages::{AccountId, ParticipantId};
use std::io;
use std::sync::Arc;
use views::ExchangeState;
use views::history::{MAX_SEARCHED, MissingHistory};
use views::wallet::{DetailsLog, Posting, PostingKind};
use wire::Outbound;

/// Holds that were copied from the state, so that their details can be read from disk without its lock.
#[derive(Debug)]
pub(crate) struct HoldsPage {
    holds: Vec<Posting>,
    next: Option<u64>,
    details: DetailsLog,
    position: Outbound,
}

fn is_of_account(hold: &Posting, account: Option<AccountId>) -> bool {
    account.is_none_or(|account| [hold.account, hold.other].contains(&account))
}

impl HoldsPage {
    fn new(state: &ExchangeState, holds: Vec<Posting>, next: Option<u64>) -> Result<Self, Problem> {
        if state.wallet.is_partial {
            return Err(history_unavailable(&MissingHistory::error()));
        }
        Ok(Self { holds, next, details: DetailsLog::of(&state.history), position: state.place.outbound })
    }

    /// The holds that a participant has placed, optionally only those from or for one account.
    pub(super) fn placed_by(
        state: &ExchangeState,
        owner: ParticipantId,
        account: Option<AccountId>,
        paging: Paging,
    ) -> Result<Self, Problem> {
        let mut holds = Vec::new();
        for (searched, (number, hold)) in state.wallet.holds.before(owner, paging.before()).enumerate() {
            if holds.len() == paging.limit.get() || searched == MAX_SEARCHED {
                return Self::new(state, holds, Some(number + 1));
            }
            if hold.kind == PostingKind::Hold && is_of_account(hold, account) {
                holds.push(*hold);
            }
        }
        Self::new(state, holds, None)
    }

    /// A page of the open holds that would pay into `payee`, whoever placed them.
    pub(crate) fn towards(state: &ExchangeState, payee: AccountId, paging: Paging) -> Result<Self, Problem> {
        let (holds, next) = state.wallet.holds.towards(payee, Outbound(paging.before()), paging.limit.get());
        Self::new(state, holds, next.map(|next| next.0))
    }

    /// Keeps only the holds from or for `account`, if one is given.
    pub(super) fn of_account(mut self, account: Option<AccountId>) -> Self {
        self.holds.retain(|hold| is_of_account(hold, account));
        self
    }

    /// Builds the response. Metadata is private, so it is shown only for the holds that `reader` has placed.
    pub(crate) async fn respond(
        self,
        app: Arc<App>,
        reader: Option<ParticipantId>,
    ) -> Result<Response, Problem> {
        let Self { holds, next, details, position } = self;
        let holds = read_files(move || {
            let details = holds.iter().map(|hold| details.read(hold)).collect::<io::Result<Vec<_>>>()?;
            let all: Vec<_> = holds.into_iter().zip(details).collect();
            let views = app.show(&all, |(hold, details), state| {
                let mut view = TransferView::of(state, &[*hold], None)?.with_details(details);
                if reader != Some(hold.requester) {
                    view.annotations.metadata = None;
                }
                Some(view)
            });
            Ok(views.into_iter().flatten().collect())
        });
        let next = next.map(|next| next.to_string());
        Ok(with_position(json(&Holds { holds: holds.await?, next }), position))
    }
}
