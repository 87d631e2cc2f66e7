//! A command of any kind with any attachments, as a value that can be copied.

use exchange_messages::batch::Operations;
use exchange_messages::{AttachmentKind, Command};
use wire::{Attachments, MAX_FRAME_LEN};

/// Enough for the body and the attachments of every generated command.
const CAPACITY: usize = MAX_FRAME_LEN + 1_024;

#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Encoded {
    kind: u8,
    body_len: usize,
    len: usize,
    bytes: [u8; CAPACITY],
}

impl Encoded {
    /// `body` includes the extension.
    pub fn new(kind: u8, body: &[u8], attached: Attachments<'_>) -> Self {
        let (body_len, len) = (body.len(), body.len() + attached.bytes().len());
        let mut bytes = [0; CAPACITY];
        bytes[..body_len].copy_from_slice(body);
        bytes[body_len..len].copy_from_slice(attached.bytes());
        Self { kind, body_len, len, bytes }
    }

    pub fn kind(&self) -> u8 {
        self.kind
    }

    pub fn body(&self) -> &[u8] {
        &self.bytes[..self.body_len]
    }

    pub fn attached(&self) -> Attachments<'_> {
        Attachments::read(&self.bytes[self.body_len..self.len]).expect("they were read before")
    }

    pub fn command(&self) -> Command<'_> {
        Command::read(self.kind, self.body()).expect("the tests write valid commands")
    }
}

impl std::fmt::Debug for Encoded {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}", self.command())?;
        for (kind, value) in
            self.attached().iter().filter(|(kind, _)| *kind != AttachmentKind::Operations as u8)
        {
            write!(f, " with {kind:#x}: {value:?}")?;
        }
        let operations = Operations::of(self.attached()).into_iter().flat_map(Operations::iter);
        operations.into_iter().try_for_each(|operation| write!(f, "\n  {operation:?}"))
    }
}
