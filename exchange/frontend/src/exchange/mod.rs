//! What a gateway knows of the exchange.

pub(crate) mod beginning;
pub(crate) mod confirmation;
pub(crate) mod reference_data;
pub(crate) mod used_ids;
