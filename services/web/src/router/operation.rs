//! An owned ledger operation, with builder methods for its attachments: optional typed fields, such as
//! metadata, that follow the fixed-size body.

use exchange_messages::batch::{
    Action, ActionBody, ActionKind, MAX_OPERATIONS, MAX_OPERATIONS_LEN, Operation, Transfer, operation_len,
};
use exchange_messages::strings::{AddString, AttachedStrings};
use exchange_messages::{AttachmentKind, ClOrdId, CurrencyCode, CurrencyId};
use smallvec::SmallVec;
use wire::AttachmentBuffer;
use wire::attachment::Attachment;

/// A currency's id, code and decimals, as needed to parse and encode amounts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Currency {
    pub(crate) id: CurrencyId,
    pub(crate) code: CurrencyCode,
    pub(crate) decimals: u8,
}

/// An operation with its attachments.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OwnedOperation {
    kind: ActionKind,
    body: SmallVec<u8, { size_of::<Transfer>() }>,
    attachments: AttachmentBuffer,
    is_linked: bool,
}

impl OwnedOperation {
    /// An operation that is not linked and has no attachments.
    pub(crate) fn new<B: ActionBody>(body: &B) -> Self {
        let body = SmallVec::from(body.as_bytes());
        Self { kind: B::ACTION, body, attachments: AttachmentBuffer::default(), is_linked: false }
    }

    /// A copy of an operation.
    pub(crate) fn of(operation: &Operation<'_>) -> Self {
        let mut attachments = AttachmentBuffer::default();
        attachments.set(operation.attachments);
        let (kind, body) = (operation.action.kind(), SmallVec::from(operation.action.bytes()));
        Self { kind, body, attachments, is_linked: operation.is_linked }
    }

    /// Adds an attachment. The operation must not have one of that kind yet.
    #[must_use]
    pub(crate) fn with<T: Attachment>(mut self, value: &T) -> Self {
        self.attachments.add(value);
        self
    }

    /// Adds an attachment of up to 65,535 raw bytes. An empty value is omitted.
    #[must_use]
    pub(crate) fn with_bytes(mut self, kind: AttachmentKind, value: &[u8]) -> Self {
        self.attachments.add_bytes(kind, value);
        self
    }

    /// Attaches the full text of each long id or account name that the operation refers to by hash. The texts
    /// are taken from `strings`, and unused ones are left out; see [`Operation::strings`].
    #[must_use]
    pub(crate) fn with_strings(mut self, strings: &AttachmentBuffer) -> Self {
        if !strings.get().is_empty() {
            let mut all = self.clone();
            strings.get().strings().for_each(|string| _ = all.attachments.add_string(string.as_bytes()));
            all.get().strings().for_each(|string| _ = self.attachments.add_string(string.as_bytes()));
        }
        self
    }

    /// Links the operation to the next one, so that they succeed or fail together.
    #[must_use]
    pub(crate) fn linked(self) -> Self {
        Self { is_linked: true, ..self }
    }

    /// The id of the request.
    pub(crate) fn id(&self) -> ClOrdId {
        self.get().id()
    }

    /// A borrowed view of the operation.
    pub(crate) fn get(&self) -> Operation<'_> {
        let action = Action::read(self.kind as u8, &self.body).expect("these are the bytes of a body");
        Operation { is_linked: self.is_linked, ..Operation::new(action, self.attachments.get()) }
    }
}

/// Whether these operations fit into one batch.
pub(crate) fn fits_batch(chain: &[OwnedOperation]) -> bool {
    let len = |operation: &OwnedOperation| {
        operation_len(operation.body.len(), []) + operation.attachments.get().bytes().len()
    };
    chain.len() <= MAX_OPERATIONS && chain.iter().map(len).sum::<usize>() <= MAX_OPERATIONS_LEN
}
