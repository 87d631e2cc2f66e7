//! Catches a state machine's panic during command execution.

use cluster::quarantine::MAX_PANIC_MESSAGE_BYTES;
use std::panic::{AssertUnwindSafe, catch_unwind};

#[cfg(not(panic = "unwind"))]
compile_error!("an engine that aborts where it panics cannot record what made it panic");

/// Runs `work` and turns a panic into an error with the truncated panic message. After a panic, any state
/// that `work` modified must be discarded.
pub fn catch_panic<T>(work: impl FnOnce() -> T) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(work)).map_err(|panic| {
        let message = panic.downcast_ref::<String>().map(String::as_str);
        let message =
            message.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("a panic without a message");
        let end =
            (0..=message.len().min(MAX_PANIC_MESSAGE_BYTES)).rev().find(|end| message.is_char_boundary(*end));
        message[..end.unwrap_or_default()].to_owned()
    })
}
