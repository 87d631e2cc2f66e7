//! A reader's request that a publisher multicast its stream. On the wire it is a MoldUDP64 request packet for
//! no messages, which is never a valid retransmit request.

use crate::mold::{self, HEADER_LEN};
use crate::session::{SESSION_LEN, Session};

/// A request for the multicast of a stream. It expires, so the reader repeats it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MulticastRequest {
    /// The first message that the reader lacks, if it wants earlier messages too.
    pub resend_from: Option<u64>,
}

impl MulticastRequest {
    pub(crate) fn to_bytes(self, session: &[u8; SESSION_LEN]) -> [u8; HEADER_LEN] {
        mold::header(session, self.resend_from.unwrap_or(0), 0)
    }

    /// Parses a request to the publisher of the session `own`. A request from another session of the same
    /// stream counts too, so that a failover does not interrupt the multicast. Only its number is ignored.
    pub(crate) fn parse(bytes: &[u8], own: &[u8; SESSION_LEN]) -> Option<Self> {
        let (session, first, 0) = mold::peek(bytes).filter(|_| bytes.len() == HEADER_LEN)? else {
            return None;
        };
        let (theirs, ours) = (Session::parse(session).ok()?, Session::parse(own).ok()?);
        let is_of_stream = (theirs.tag(), theirs.stream()) == (ours.tag(), ours.stream());
        is_of_stream.then_some(Self { resend_from: (theirs == ours && first > 0).then_some(first) })
    }

    /// Combines this request with an earlier one that is still to be served.
    pub(crate) fn and(self, earlier: Option<Self>) -> Self {
        let earlier = earlier.and_then(|earlier| earlier.resend_from);
        Self { resend_from: self.resend_from.into_iter().chain(earlier).min() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_counts_in_every_session_of_its_stream_and_its_number_only_in_its_own() {
        let bytes = MulticastRequest { resend_from: Some(7) }.to_bytes(b"DEME000002");
        let parsed = |own| MulticastRequest::parse(&bytes, own).map(|request| request.resend_from);
        assert_eq!(parsed(b"DEME000002"), Some(Some(7)));
        assert_eq!(parsed(b"DEME000001"), Some(None));
        assert_eq!((parsed(b"DEMS000002"), parsed(b"XYZE000002")), (None, None));
        assert_eq!(MulticastRequest::parse(&mold::header(b"DEME000002", 7, 1), b"DEME000002"), None);
    }
}
