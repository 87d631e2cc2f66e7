//! Identifies a gateway incarnation, and encodes it in the name of its MoldUDP64 session with the sequencer.

use wire::{Incarnation, NodeId};

/// One incarnation of a gateway; each restart begins a new one. Each incarnation numbers its own commands,
/// and the sequencer preserves that order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct GatewayInstance {
    /// The gateway.
    pub gateway: NodeId,
    /// Its incarnation.
    pub incarnation: Incarnation,
}

/// The exclusive upper bound on incarnations, which take four of the six base-36 digits in a MoldUDP64
/// session name.
pub const INCARNATION_LIMIT: u32 = 36 * 36 * 36 * 36;
/// The exclusive upper bound on node ids, which take two of the six base-36 digits in a MoldUDP64 session
/// name.
pub const NODE_LIMIT: u16 = 36 * 36;

const _: () = assert!(NODE_LIMIT as u64 * INCARNATION_LIMIT as u64 == 36u64.pow(6));

impl GatewayInstance {
    /// Encodes the instance for a MoldUDP64 session name: two base-36 digits for the node, then four for the
    /// incarnation. Returns `None` if either is out of range.
    #[must_use]
    pub fn session_number(self) -> Option<u32> {
        let fits = self.gateway.0 < NODE_LIMIT && self.incarnation.0 < INCARNATION_LIMIT;
        fits.then(|| u32::from(self.gateway.0) * INCARNATION_LIMIT + self.incarnation.0)
    }

    /// Decodes the result of `session_number`. Returns `None` if the node id is out of range.
    #[must_use]
    pub fn from_session_number(number: u32) -> Option<Self> {
        let gateway = u16::try_from(number / INCARNATION_LIMIT).ok().filter(|node| *node < NODE_LIMIT)?;
        Some(Self { gateway: NodeId(gateway), incarnation: Incarnation(number % INCARNATION_LIMIT) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_number_identifies_the_gateway_instance() {
        for instance in [(1, 1), (1295, INCARNATION_LIMIT - 1), (0, 0)] {
            let instance =
                GatewayInstance { gateway: NodeId(instance.0), incarnation: Incarnation(instance.1) };
            assert_eq!(
                GatewayInstance::from_session_number(instance.session_number().unwrap()),
                Some(instance)
            );
        }
    }

    #[test]
    fn a_node_or_incarnation_out_of_range_has_no_number() {
        assert_eq!(
            GatewayInstance { gateway: NodeId(NODE_LIMIT), incarnation: Incarnation(1) }.session_number(),
            None
        );
        assert_eq!(
            GatewayInstance { gateway: NodeId(1), incarnation: Incarnation(INCARNATION_LIMIT) }
                .session_number(),
            None
        );
        assert_eq!(GatewayInstance::from_session_number(u32::MAX), None);
    }
}
