//! The ledger's HTTP API: accounts, transfers, holds and their history.
//!
//! A write is parsed, turned into engine operations and sent to a gateway. The engine checks balances and
//! deduplicates by `transaction_id`, so a client can safely retry at any web node. Reads are served from this
//! node's state and history files.
//!
//! | file | job |
//! |---|---|
//! | `singles`, `groups`, `bulk` | the write endpoints: single requests, atomic groups and batches |
//! | `schemas`, `requests` | declare the request bodies, and turn them into operations |
//! | `writes`, `prepare`, `submit` | run requests in order; turn them into operations; send those |
//! | `repeats` | compares a retry with the original request |
//! | `executed`, `problems` | success and error responses to writes |
//! | `answers` | accounts, postings and transfers in JSON |
//! | `reads`, `lookup`, `holds` | the read endpoints; lookup of requests by id; lists of open holds |
//! | `import_check` | what an import must know before it sends anything |
//! | `position` | read consistency |
//! | `clusters`, `links` | cross-cluster transfers: between unlinked clusters; fenced by a link, with repairs |

pub(crate) mod answers;
pub(super) mod bulk;
pub(super) mod clusters;
mod executed;
mod expired;
pub(super) mod groups;
pub(crate) mod holds;
pub(super) mod import_check;
pub(super) mod links;
mod lookup;
mod metadata;
pub(crate) mod position;
mod prepare;
pub(crate) mod probes;
pub(crate) mod problems;
pub(crate) mod reads;
mod repeats;
pub(crate) mod requests;
mod schemas;
pub(super) mod singles;
pub(super) mod submit;
pub(super) mod sums;
mod writes;

use super::guard::Trader;
use super::problem::Problem;
use answers::is_owned;
use exchange_messages::{AccountId, AccountName, ParticipantId};
use views::ExchangeState;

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
