//! Encodes the operations of one ledger request, and records the size of each chain of linked operations. A
//! chain executes atomically, so a request may be split into batches only between chains.

use exchange_messages::batch;
use exchange_messages::batch::{MAX_OPERATIONS, MAX_OPERATIONS_LEN};
use sbe::ledger::{EncodedLedgerBatch, LedgerBatch, Operation};
use sbe::{MAX_MESSAGE_LEN, Message};

/// Which message carries the operations: `LedgerBatch` (SBE fields) or `EncodedLedgerBatch` (log encoding).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    Fields,
    Encoded,
}

/// The count and encoded size of a group of operations, for checking the batch limits.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Size {
    pub(crate) operations: usize,
    /// The operations' length in bytes as sent to the gateway. `log_bytes` is their length as stored in the
    /// log, which has a separate limit.
    pub(crate) bytes: usize,
    log_bytes: usize,
}

impl Size {
    pub(crate) fn plus(self, more: Self) -> Self {
        Self {
            operations: self.operations + more.operations,
            bytes: self.bytes + more.bytes,
            log_bytes: self.log_bytes + more.log_bytes,
        }
    }

    pub(crate) fn fits_batch(self) -> bool {
        const HEADERS: usize = 64;
        self.operations <= MAX_OPERATIONS
            && self.log_bytes <= MAX_OPERATIONS_LEN
            && self.bytes <= MAX_MESSAGE_LEN - HEADERS
    }
}

/// A list of ledger operations that are executed in order. The list can have any length, because the client
/// splits it into as many batches as needed.
///
/// Collect it from [`Operation`]s, or from `exchange_messages::batch::Operation`s, which use the log's encoding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operations {
    pub(crate) form: Form,
    pub(crate) bytes: Vec<u8>,
    pub(crate) chains: Vec<Size>,
    /// Whether the last operation has the linked flag, which leaves its chain unterminated.
    pub(crate) is_open: bool,
}

impl Operations {
    fn new(form: Form, count: usize) -> Self {
        const USUAL_LEN: usize = 128;
        Self {
            form,
            bytes: Vec::with_capacity(count * USUAL_LEN),
            chains: Vec::with_capacity(count),
            is_open: false,
        }
    }

    /// Collects operations that stay in order even under overload. Once the exchange rejects one as
    /// retryable, it rejects all later ones too, so that the caller can resend them in order.
    ///
    /// Web nodes use this method. It takes operations in the log's encoding, which is not public.
    #[doc(hidden)]
    pub fn in_order<'a>(operations: impl IntoIterator<Item = batch::Operation<'a>>) -> Self {
        let first_begins = |(at, operation)| batch::Operation { begins_request: at == 0, ..operation };
        Self::encoded(operations.into_iter().enumerate().map(first_begins), batch::Operation::write_in_order)
    }

    fn encoded<'a>(
        operations: impl Iterator<Item = batch::Operation<'a>>,
        write: impl Fn(&batch::Operation<'a>, &mut Vec<u8>),
    ) -> Self {
        let mut all = Self::new(Form::Encoded, operations.size_hint().0);
        for operation in operations {
            all.push(operation.is_linked, |to| {
                let before = to.len();
                write(&operation, to);
                to.len() - before
            });
        }
        all
    }

    /// Adds one operation. `write` appends its bytes and returns its length in the log's encoding.
    #[inline]
    fn push(&mut self, is_linked: bool, write: impl FnOnce(&mut Vec<u8>) -> usize) {
        let before = self.bytes.len();
        let log_bytes = write(&mut self.bytes);
        let size = Size { operations: 1, bytes: self.bytes.len() - before, log_bytes };
        match self.chains.last_mut().filter(|_| self.is_open) {
            Some(chain) => *chain = chain.plus(size),
            None => self.chains.push(size),
        }
        self.is_open = is_linked;
    }

    pub(crate) fn len(&self) -> usize {
        self.chains.iter().map(|chain| chain.operations).sum()
    }

    /// Returns an error message if a chain is unterminated or too large for a batch.
    pub(crate) fn problem(&self) -> Option<String> {
        if self.is_open {
            return Some("the last operation is linked, but none follows it".to_owned());
        }
        let at = self.chains.iter().position(|chain| !chain.fits_batch())?;
        let first: usize = self.chains[..at].iter().map(|chain| chain.operations).sum();
        Some(format!(
            "the chain that begins with operation {} is too large: it may have {MAX_OPERATIONS} operations and {MAX_OPERATIONS_LEN} bytes, \
             a transfer 117 and its metadata",
            first + 1
        ))
    }
}

impl FromIterator<Operation> for Operations {
    fn from_iter<I: IntoIterator<Item = Operation>>(operations: I) -> Self {
        let operations = operations.into_iter();
        let mut all = Self::new(Form::Fields, operations.size_hint().0);
        for operation in operations {
            all.push(operation.linked, |to| {
                operation.encode_entry(to);
                operation.log_len()
            });
        }
        all
    }
}

#[doc(hidden)]
impl<'a> FromIterator<batch::Operation<'a>> for Operations {
    fn from_iter<I: IntoIterator<Item = batch::Operation<'a>>>(operations: I) -> Self {
        Self::encoded(operations.into_iter(), batch::Operation::write)
    }
}

impl Form {
    /// Builds the batch message for `count` operations that are already encoded in this form.
    pub(crate) fn message(self, token: u64, count: usize, operations: &[u8]) -> Vec<u8> {
        let mut message = Vec::with_capacity(operations.len() + 32);
        match self {
            Self::Fields => LedgerBatch::encode_entries(&mut message, token, count, operations),
            Self::Encoded => EncodedLedgerBatch { token, operations: operations.into() }.encode(&mut message),
        }
        message
    }
}
