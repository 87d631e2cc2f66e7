//! LedgerBatchRequest (UB): operations on the ledger under rules 6. Each batch has a token that comes back in its reports, so a report
//! never answers another request with the same id.

use super::operation::OwnedOperation;
use super::report::LedgerReport;
use fix::Fields;
use fix::tags;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::sync::oneshot;
use wire::Nanos;
use wire::batch::{MAX_OPERATIONS, MAX_OPERATIONS_LEN};

/// Encoded operations.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Batch {
    bytes: Vec<u8>,
    /// The number of operations.
    pub(super) len: usize,
}

impl Batch {
    fn of(chain: &[OwnedOperation]) -> Self {
        let mut bytes = Vec::new();
        chain.iter().for_each(|operation| operation.get().write(&mut bytes));
        Self { bytes, len: chain.len() }
    }

    fn has_room_for(&self, more: &Self) -> bool {
        self.len + more.len <= MAX_OPERATIONS && self.bytes.len() + more.bytes.len() <= MAX_OPERATIONS_LEN
    }

    /// Packs operations in their order into few batches. A chain is never divided: one that is too large gets a batch of its own, which
    /// the gateway refuses.
    pub(super) fn pack(operations: &[OwnedOperation]) -> Vec<Self> {
        let mut batches: Vec<Self> = Vec::new();
        for chain in operations.split_inclusive(|operation| !operation.get().is_linked).map(Self::of) {
            match batches.last_mut().filter(|last| last.has_room_for(&chain)) {
                Some(last) => {
                    last.bytes.extend(chain.bytes);
                    last.len += chain.len;
                }
                None => batches.push(chain),
            }
        }
        batches
    }

    /// Writes the body of the message.
    pub(super) fn write(&self, token: u64, fields: &mut Fields<'_>) {
        fields.u64(tags::BATCH_ID, token);
        fields.u64(tags::RAW_DATA_LENGTH, self.bytes.len() as u64);
        // The writer's other functions would replace each SOH.
        fields.raw(&[format!("{}=", tags::RAW_DATA).as_bytes(), &self.bytes, b"\x01"].concat());
    }
}

/// Whether these operations fit into one batch.
pub(crate) fn fits_batch(chain: &[OwnedOperation]) -> bool {
    Batch::default().has_room_for(&Batch::of(chain))
}

/// What has become of a batch.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum BatchOutcome {
    /// One report for each operation.
    Reported(Vec<LedgerReport>),
    /// A gateway refused it, so it never reached the sequencer.
    GatewayRejected { reason: String, retryable: bool },
    /// The connection was lost. It may have been executed.
    Lost,
}

/// A batch, and where its outcome goes.
#[derive(Debug)]
pub(super) struct PendingBatch {
    pub(super) batch: Arc<Batch>,
    pub(super) outcome: oneshot::Sender<BatchOutcome>,
}

#[derive(Debug)]
struct SentBatch {
    pending: PendingBatch,
    /// MsgSeqNum (34).
    message: u64,
    reports: BTreeMap<u64, LedgerReport>,
}

/// The unanswered batches of a session, by token.
#[derive(Debug)]
pub(super) struct SentBatches {
    sent: BTreeMap<u64, SentBatch>,
    last_token: u64,
}

impl SentBatches {
    /// Tokens count from the present time, because reports for an earlier process with this session may still arrive.
    pub(super) fn new(now: Nanos) -> Self {
        Self { sent: BTreeMap::new(), last_token: now.0 }
    }

    /// Sends a batch, unless its client has stopped waiting. `send` gets the token and returns the message's number.
    pub(super) fn send(&mut self, pending: PendingBatch, send: impl FnOnce(&Batch, u64) -> u64) {
        if !pending.outcome.is_closed() {
            self.last_token += 1;
            let message = send(&pending.batch, self.last_token);
            self.sent.insert(self.last_token, SentBatch { pending, message, reports: BTreeMap::new() });
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.sent.is_empty()
    }

    /// Forgets the oldest batches if their clients have stopped waiting.
    pub(super) fn forget_abandoned(&mut self) {
        while let Some(oldest) = self.sent.first_entry().filter(|sent| sent.get().pending.outcome.is_closed())
        {
            oldest.remove();
        }
    }

    /// Handles the report of the operation with this number, from 1.
    pub(super) fn handle_report(&mut self, token: u64, number: u64, report: LedgerReport) {
        let Some(sent) = self.sent.get_mut(&token) else { return };
        if (1..=sent.pending.batch.len as u64).contains(&number) {
            sent.reports.insert(number, report);
        }
        if sent.reports.len() == sent.pending.batch.len {
            let reports = std::mem::take(&mut sent.reports).into_values().collect();
            self.resolve(token, BatchOutcome::Reported(reports));
        }
    }

    /// The token of the batch in this message.
    pub(super) fn token_of(&self, message: u64) -> Option<u64> {
        self.sent.iter().find(|(_, sent)| sent.message == message).map(|(token, _)| *token)
    }

    pub(super) fn resolve(&mut self, token: u64, outcome: BatchOutcome) {
        if let Some(sent) = self.sent.remove(&token) {
            // The client may have disconnected meanwhile.
            let _ = sent.pending.outcome.send(outcome);
        }
    }

    /// The connection was lost.
    pub(super) fn lose_all(&mut self) {
        while let Some(&token) = self.sent.keys().next() {
            self.resolve(token, BatchOutcome::Lost);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::report::ReportReader;
    use super::super::report::tests::with_message;
    use super::*;
    use rand::rngs::SmallRng;
    use rand::{Rng, SeedableRng};
    use wire::batch::{Open, Operations};
    use wire::{AccountName, AttachmentKind, ClOrdId, Outbound};

    fn open(number: usize) -> OwnedOperation {
        let id = ClOrdId::new(number.to_string().as_bytes()).expect("short");
        OwnedOperation::new(&Open { name: AccountName::default(), id })
    }

    #[test]
    fn batches_are_full_keep_the_order_and_divide_no_chain() {
        for seed in 0..20 {
            let mut random = SmallRng::seed_from_u64(seed);
            let operation = |number: usize| {
                let metadata = vec![1; random.random_range(0..=seed as usize * 20)];
                let operation = open(number).with_bytes(AttachmentKind::Metadata, &metadata);
                if number % 10 != 9 && random.random() { operation.linked() } else { operation }
            };
            let operations: Vec<_> = (0..500).map(operation).collect();
            let batches = Batch::pack(&operations);
            let mut found = Vec::new();
            for (at, batch) in batches.iter().enumerate() {
                let read = Operations::read(&batch.bytes).expect("within the limits");
                assert_eq!(read.iter().last().map(|last| last.is_linked), Some(false));
                let first: Vec<_> = read.chains().take(1).flat_map(Operations::iter).collect();
                let first: Vec<_> = first.iter().map(OwnedOperation::of).collect();
                assert!(at == 0 || !batches[at - 1].has_room_for(&Batch::of(&first)));
                found.extend(read.iter().map(|operation| OwnedOperation::of(&operation)));
            }
            assert_eq!(found, operations);
        }
    }

    #[test]
    fn the_bytes_of_a_batch_pass_through_a_message() {
        let batch = Batch::of(&[open(1).with_bytes(AttachmentKind::Metadata, b"\x0110=000\x01")]);
        let mut bytes = b"8=FIX.4.4\x019=1\x0135=UB\x01".to_vec();
        batch.write(7, &mut Fields::new(&mut bytes));
        bytes.extend(b"10=000\x01");
        assert_eq!(fix::FieldTable::new().parse(&bytes).get(tags::RAW_DATA), Some(&batch.bytes[..]));
    }

    #[test]
    fn a_batch_is_answered_only_by_the_reports_with_its_token() {
        let report = |event: u64| {
            with_message(&format!("35=UX|17={event}|5015=0"), |message| ReportReader::default().read(message))
                .expect("complete")
        };
        let mut batches = SentBatches::new(Nanos(0));
        let send = |batches: &mut SentBatches| {
            let (outcome, answer) = oneshot::channel();
            let batch = Arc::new(Batch::of(&[open(1), open(2)]));
            batches.send(PendingBatch { batch, outcome }, |_, _| 0);
            (batches.last_token, answer)
        };
        let (lost, mut answer) = send(&mut batches);
        batches.handle_report(lost, 1, report(10));
        batches.lose_all();
        assert_eq!(answer.try_recv(), Ok(BatchOutcome::Lost));
        let (token, mut answer) = send(&mut batches);
        for (token, number, event) in [(token, 1, 20), (lost, 2, 11), (token, 3, 12)] {
            batches.handle_report(token, number, report(event));
            assert!(answer.try_recv().is_err());
        }
        batches.handle_report(token, 2, report(21));
        let Ok(BatchOutcome::Reported(reports)) = answer.try_recv() else { panic!("it is complete") };
        assert_eq!(
            reports.iter().map(|report| report.event).collect::<Vec<_>>(),
            [Outbound(20), Outbound(21)]
        );
        assert!(batches.is_empty());
    }
}
