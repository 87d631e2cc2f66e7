//! The assertion with which a node checks its own protocol state, in every build.

/// Panics if the condition is false, so that a node whose state is impossible stops before it acts on it.
///
/// The condition must follow from the node's own code, whatever clients, the network or a disk supply. Do not
/// use this macro while executing a replicated command, where it would stop all replicas at once.
///
/// The check is off while a [fault is planted](crate::planted). Such a run must show that the simulator or
/// the model checker finds the resulting damage, and an earlier panic would hide a blind checker.
#[macro_export]
macro_rules! invariant {
    ($holds:expr, $($message:tt)+) => {
        if !$crate::planted::is_any_planted() {
            assert!($holds, $($message)+);
        }
    };
}
