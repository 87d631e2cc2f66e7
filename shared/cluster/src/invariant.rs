//! The assertion with which a node checks its own protocol state, in every build.

/// Panics if the condition is false, so that a node whose state is impossible stops before it acts on it.
///
/// The condition must follow from the node's own code, whatever clients, the network or a disk supply. Do not
/// use this macro while executing a replicated command, where it would stop all replicas at once.
///
/// The check is disabled while a test has [injected a protocol bug](crate::planted). Such a test must show
/// that the simulator or the model checker detects the resulting damage. If the node panicked first, the test
/// could not reveal a checker that misses the bug.
#[macro_export]
macro_rules! invariant {
    ($holds:expr, $($message:tt)+) => {
        if !$crate::planted::is_any_planted() {
            assert!($holds, $($message)+);
        }
    };
}
