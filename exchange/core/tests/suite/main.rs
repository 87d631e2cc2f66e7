//! The integration tests of this crate, in one binary so that they are compiled and linked once.

#![allow(clippy::unwrap_used, reason = "a test that panics has failed")]

mod cancel_on_disconnect;
mod contracts_model;
#[path = "../../../../exchange/fix/tests/suite/support/corpus.rs"]
mod corpus;
mod drop_copies;
mod fuzz;
mod gateway_index;
mod ledger_batches;
mod ledger_model;
mod lobster;
mod model;
mod no_allocation;
mod quarantine;
mod quotes;
mod raised_limits;
mod replica;
mod rules_1;
mod rules_accounts;
mod rules_age;
mod rules_auction;
mod rules_continuous;
mod rules_contracts;
mod rules_day_end;
mod rules_fractions;
mod rules_ids;
mod rules_ledger;
mod rules_levels;
mod rules_orders;
mod rules_prices;
mod rules_restrictions;
mod rules_slices;
mod rules_status;
mod rules_stop_conditions;
mod rules_stop_loss_market;
mod rules_supervision;
mod sessions;
mod snapshot;
