//! The results of operators' recent commands, as this node has read them from the events.
//!
//! The supervisors execute each instruction only once, so a retried request causes no new event. Keeping the
//! results lets any web node give a retry the same response as the original request.

use exchange_messages::AttachmentKind;
use std::collections::{BTreeMap, VecDeque};
use tokio::sync::watch;
use wire::operators::Receipt;
use wire::{Attachments, OperatorName};

/// How many results are kept. Older ones are in the audit trail.
const MAX_KEPT: usize = 20_000;

/// Identifies a command by the id and operator in its receipt, the tag that the engine copies from a command
/// to its result. Operators choose the ids, so without the name one operator's result could be mistaken for
/// another's.
type Key = (u64, OperatorName);

#[derive(Debug)]
struct Entry<T> {
    result: T,
    /// The signed instruction, if the command was a proposal that the engine accepted.
    proposed: Option<Vec<u8>>,
}

#[derive(Debug)]
struct Table<T> {
    entries: BTreeMap<Key, Entry<T>>,
    oldest_first: VecDeque<Key>,
}

/// The results of recent operator commands, keyed by receipt: the tag that links a command to its result
/// event.
#[derive(Debug)]
pub(super) struct RecentResults<T>(watch::Sender<Table<T>>);

impl<T> Default for RecentResults<T> {
    fn default() -> Self {
        Self(watch::channel(Table { entries: BTreeMap::new(), oldest_first: VecDeque::new() }).0)
    }
}

fn key_of(receipt: Receipt) -> Key {
    (receipt.id, receipt.act.by)
}

impl<T: Clone> RecentResults<T> {
    /// Stores a result under the receipt in an event's attachments. Returns `None` if they have no receipt.
    pub(super) fn insert(&self, attached: Attachments<'_>, result: T) -> Option<()> {
        let key = key_of(attached.value()?);
        let proposed = attached.get(AttachmentKind::Instruction).map(<[u8]>::to_vec);
        self.0.send_modify(|table| {
            if table.entries.insert(key, Entry { result, proposed }).is_none() {
                table.oldest_first.push_back(key);
            }
            if table.entries.len() > MAX_KEPT
                && let Some(oldest) = table.oldest_first.pop_front()
            {
                table.entries.remove(&oldest);
            }
        });
        Some(())
    }

    /// The result of the command with this receipt, if it is known.
    pub(super) fn get(&self, receipt: Receipt) -> Option<T> {
        self.0.borrow().entries.get(&key_of(receipt)).map(|entry| entry.result.clone())
    }

    /// Waits until the result of the command with this receipt is known.
    pub(super) async fn wait_for(&self, receipt: Receipt) -> Option<T> {
        let mut changes = self.0.subscribe();
        loop {
            if let Some(result) = self.get(receipt) {
                return Some(result);
            }
            changes.changed().await.ok()?;
        }
    }

    /// The signed instruction with this id, if it was recently proposed for a second operator's approval. The
    /// proposal is a command of its own, stored under the bitwise complement of the instruction's id: see
    /// [`cluster::SignedInstruction::proposal`].
    pub(super) fn proposed(&self, id: u64) -> Option<Vec<u8>> {
        let table = self.0.borrow();
        let from_id = table.entries.range((!id, OperatorName::default())..);
        from_id.take_while(|(key, _)| key.0 == !id).find_map(|(_, entry)| entry.proposed.clone())
    }
}
