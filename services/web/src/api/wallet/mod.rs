//! The ledger over HTTP: accounts, transfers, holds and their past.
//!
//! | file | job |
//! |---|---|
//! | `singles`, `groups`, `bulk` | the endpoints that change the ledger: one request, several as a whole, many each by itself |
//! | `requests`, `schemas` | read and describe their bodies |
//! | `writes`, `prepare`, `submit` | execute requests in their order; turn them into operations; send those |
//! | `repeats` | compares a request with the first one that had its id |
//! | `executed`, `problems` | the answers to requests, and refusals by the ledger |
//! | `answers` | accounts, postings and transfers in JSON |
//! | `reads`, `lookup` | accounts and their past; requests by their ids |
//! | `position` | how recent a read must be |
//! | `clusters`, `links` | transfers between clusters: without a link; behind the fence, and their repair |

pub(crate) mod answers;
pub(super) mod bulk;
pub(super) mod clusters;
mod executed;
pub(super) mod groups;
pub(super) mod links;
mod lookup;
pub(crate) mod position;
mod prepare;
pub(crate) mod problems;
pub(super) mod reads;
mod repeats;
pub(crate) mod requests;
mod schemas;
pub(super) mod singles;
pub(super) mod submit;
mod writes;

use super::guard::Trader;
use super::problem::Problem;
use crate::state::ExchangeState;
use answers::is_owned;
use wire::{AccountId, AccountName, ParticipantId};

/// The participant that owns a key.
fn owner_of(state: &ExchangeState, trader: Trader) -> ParticipantId {
    state.ledger.participant_of(trader.session).unwrap_or_default()
}

/// The account with this name, if it belongs to the key's owner.
fn find_own_account(state: &ExchangeState, trader: Trader, name: AccountName) -> Result<AccountId, Problem> {
    let account = state.wallet.find(&state.ledger, name);
    let own = account.filter(|account| is_owned(state, *account, owner_of(state, trader)));
    own.ok_or_else(problems::unknown_account)
}
