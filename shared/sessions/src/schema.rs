//! Validates and formats a service's messages for sequencers, supervisors and `log dump`.

use crate::Service;
use crate::protocol::{self, COMMAND_KIND, Head, Kind};
use cluster::Schema;
use std::fmt;
use wire::{ClusterCommandKind, Event, Frame, FrameError, Rules};

/// The schema of a service.
#[must_use]
pub fn schema_of<S: Service>() -> &'static dyn Schema {
    const {
        assert!(S::VERSION > 0, "versions begin at 1");
        &ServiceSchema { name: S::NAME, version: S::VERSION, accepts_while_closed: S::accepts_while_closed }
    }
}

#[derive(Debug)]
struct ServiceSchema {
    name: &'static str,
    version: u8,
    accepts_while_closed: fn(&[u8]) -> bool,
}

impl Schema for ServiceSchema {
    fn name(&self) -> Option<&'static str> {
        Some(self.name)
    }

    fn newest_rules(&self) -> Rules {
        Rules(self.version.into())
    }

    fn check_request(&self, frame: &Frame<'_>) -> Result<Option<usize>, FrameError> {
        match frame.header().kind {
            COMMAND_KIND => protocol::read_command(frame).map(|_| Some(1)),
            kind => Ok((kind == ClusterCommandKind::GatewayOpen as u8).then_some(1)),
        }
    }

    fn accepts_while_closed(&self, request: &[u8]) -> bool {
        (self.accepts_while_closed)(request)
    }

    fn describe_command(&self, to: &mut fmt::Formatter<'_>, frame: &Frame<'_>) -> fmt::Result {
        match frame.cluster_command() {
            Ok(command) => {
                cluster::text::cluster_command(to, &command)?;
                write!(to, "{}", cluster::text::opening(frame.attachments()))
            }
            Err(_) => describe(to, protocol::read_command(frame), protocol::caller_in(frame.parts().1)),
        }
    }

    fn describe_event(&self, to: &mut fmt::Formatter<'_>, event: &Event<'_>) -> fmt::Result {
        let message = protocol::read_event(event).map(|(body, payload)| (body.head, payload));
        describe(to, message, protocol::caller_in(event.attachments()))
    }
}

fn describe(
    to: &mut fmt::Formatter<'_>,
    message: Result<(Head, &[u8]), FrameError>,
    caller: &[u8],
) -> fmt::Result {
    let (head, payload) = match message {
        Ok(message) => message,
        Err(error) => return write!(to, "unreadable: {error}"),
    };
    write!(to, "{}", format!("{:?}", head.kind).to_lowercase())?;
    if head.number > 0 {
        write!(to, " {}", head.number)?;
    }
    if head.session > 0 {
        write!(to, ", session {}", head.session)?;
    }
    if !caller.is_empty() {
        write!(to, ", caller {}", caller.escape_ascii())?;
    }
    if !payload.is_empty() && head.kind != Kind::Open {
        write!(to, ": \"{}\"", payload.escape_ascii())?;
    }
    Ok(())
}
