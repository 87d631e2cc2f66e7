//! The operations of one request to the ledger, encoded, and divided into chains.

use sbe::ledger::{EncodedLedgerBatch, LedgerBatch, Operation};
use sbe::{MAX_MESSAGE_LEN, Message};
use wire::batch::{self, MAX_OPERATIONS, MAX_OPERATIONS_LEN};

/// The message that carries operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    Fields,
    Encoded,
}

/// The size of some operations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Size {
    pub(crate) operations: usize,
    /// Their bytes in the message, and in the log.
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

/// Operations on the ledger, which are executed in their order. There can be any number: they travel in as many batches as they need.
///
/// Collect them from [`Operation`]s, or from operations as the log has them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operations {
    pub(crate) form: Form,
    pub(crate) bytes: Vec<u8>,
    pub(crate) chains: Vec<Size>,
    /// The last operation is linked to one that is missing.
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

    /// Operations that also keep their order if the exchange is too busy for some: once one is turned away, the later ones are too, so
    /// that all can be sent again. Gateways take them from rules 7 on.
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

    /// Adds the operation that `write` appends. It returns its length in the log.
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

    /// Why they cannot be sent, if so.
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

impl<'a> FromIterator<batch::Operation<'a>> for Operations {
    fn from_iter<I: IntoIterator<Item = batch::Operation<'a>>>(operations: I) -> Self {
        Self::encoded(operations.into_iter(), batch::Operation::write)
    }
}

impl Form {
    /// The message with these operations.
    pub(crate) fn message(self, token: u64, count: usize, operations: &[u8]) -> Vec<u8> {
        let mut message = Vec::with_capacity(operations.len() + 32);
        match self {
            Self::Fields => LedgerBatch::encode_entries(&mut message, token, count, operations),
            Self::Encoded => EncodedLedgerBatch { token, operations: operations.into() }.encode(&mut message),
        }
        message
    }
}
