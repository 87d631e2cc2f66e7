//! Commands: the inputs of the exchange.
//!
//! [`Command`] has the exchange's own commands and the [cluster's](wire::command), so that one `match` covers
//! everything in the log.

mod fields;
mod table;

pub use fields::*;
pub use table::*;

use crate::extension::{self, CommandExtension};
use wire::{Frame, FrameError, Rules};

const _: () = assert!(CommandKind::EndDay as u8 == wire::command::END_OF_PERIOD_KIND);

impl CommandKind {
    /// Whether a gateway may send this command.
    #[must_use]
    pub const fn from_gateway(self) -> bool {
        (self as u8) >= 0x10 && (self as u8) < 0x40
    }

    /// Whether operators issue this command, or supervisors on their behalf.
    #[must_use]
    pub const fn from_operator(self) -> bool {
        match self {
            Self::RulesVersion => true,
            Self::SetMaxOrderAge => false,
            _ => (self as u8) >= 0x40,
        }
    }
}

impl Command<'_> {
    /// The rules version that introduced this command.
    #[inline]
    #[must_use]
    pub const fn since(&self) -> Rules {
        match self {
            Self::AuditNote(note) => note.since(),
            _ => self.kind().since(),
        }
    }
}

/// Reads a frame of the exchange's log.
pub trait ExchangeFrame<'a> {
    /// The command, read in place. For a shared frame, this is an error: read its [`Frame::commands`].
    fn command(&self) -> Result<Command<'a>, FrameError>;

    /// The optional extra fields that follow the command's body, if there are any.
    #[must_use]
    fn extension(&self) -> Option<CommandExtension<'a>>;
}

impl<'a> ExchangeFrame<'a> for Frame<'a> {
    #[inline(always)]
    fn command(&self) -> Result<Command<'a>, FrameError> {
        let (kind, body) = (self.header().kind, self.parts().0);
        if let Some(request) = extension::usual_request(kind, body) {
            return Ok(request);
        }
        Command::read(kind, body)
    }

    #[inline]
    fn extension(&self) -> Option<CommandExtension<'a>> {
        CommandExtension::read(self.header().kind, self.parts().0)
    }
}
