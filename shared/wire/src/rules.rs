//! Feature gates: one predicate for each behaviour of the cluster that depends on the rules version. An application
//! adds its own.
//!
//! Operators activate a rules version through the log, so all replicas switch at the same command. Replaying
//! an old log must reproduce its original events and digests, so a predicate's version never changes once
//! released. `docs/reference/rules-versions.md` describes the earlier behaviour.

use crate::Rules;

macro_rules! behaviours {
    ($($(#[$doc:meta])+ $name:ident since $first:expr;)+) => {
        impl Rules {
            $(
                $(#[$doc])+
                #[inline]
                #[must_use]
                pub const fn $name(self) -> bool {
                    self.0 >= $first
                }
            )+
        }
    };
}

impl Rules {
    /// The oldest rules version under which clients are served: that of the previous release.
    pub const FLOOR: Self = Self(10);

    /// Whether clients are served under these rules. Below the [floor](Self::FLOOR), a cluster only replays its log and
    /// takes operators' commands.
    #[inline]
    #[must_use]
    pub const fn serves_clients(self) -> bool {
        self.0 >= Self::FLOOR.0
    }
}

behaviours! {
    /// Updating the engine's running digest takes only one hash computation per event.
    has_short_digest since 6;
    /// A copy of each operator command is attached to one of its events, and supervisors record operations on
    /// nodes (such as a drain) in the log.
    audits_operators since 8;
    /// Supervisors record in the log when an operator is added to the configuration, changed or removed.
    audits_operator_changes since 9;
    /// Journals leave out the zeros of messages.
    packs_messages since 9;
    /// Gateways and loggers can take events from the engine of their own process, and journals store events
    /// without the name and term of that engine.
    has_local_events since 10;
    /// The supervisors reserve the next epoch for a standby, with a record that earlier releases cannot read.
    reserves_epochs since 10;
    /// By default, as many commands may be uncommitted as the longer rings of this release hold.
    has_deep_window since 11;
    /// A message that needs several datagrams is packed before it is fragmented.
    packs_fragments since 11;
    /// The seal of a new segment hashes its packed records, and not the unpacked messages.
    seals_packed_records since 11;
    /// The supervisors accept several operators' commands with one record, which earlier releases cannot read, and
    /// without waiting for the commit of the previous datagram's.
    pipelines_instructions since 11;
}
