//! Containers that grow in small steps, so that no command waits while all their entries move.

pub(crate) mod block_queue;
pub(crate) mod index;
pub(crate) mod registry;
