//! Carries the ids of open orders out of the appended file of a trading day that has ended.
//!
//! Clients may count from the start again on each day, so each day has a file of its own. The ids that outlive
//! the day are hashed into sorted runs, and the file can then be deleted.

use crate::appended::{AppendedIds, Group};
use crate::block::MAX_BLOCK_LEN;
use crate::days::OpenOrders;
use crate::hash::{IdHasher, IdOwner, UsedId};
use crate::recent::SortedIds;
use crate::storage::IdFile;
use std::cmp::Reverse;
use std::io;
use std::sync::Arc;

/// A pass over one file, in steps.
pub(crate) struct CarryOver<F> {
    file: Arc<AppendedIds<F>>,
    /// The blocks that are not read yet. The next group is the last.
    unread: Vec<(IdOwner, Group)>,
    kept: Vec<UsedId>,
}

impl<F: IdFile> CarryOver<F> {
    pub(crate) fn new(file: Arc<AppendedIds<F>>) -> Self {
        let mut unread: Vec<_> = file.groups().collect();
        unread.sort_unstable_by_key(|(_, group)| Reverse(group[0].offset()));
        Self { file, unread, kept: Vec::new() }
    }

    pub(crate) fn file_number(&self) -> u32 {
        self.file.number()
    }

    pub(crate) fn is_done(&self) -> bool {
        self.unread.is_empty()
    }

    /// Continues the pass: reads about `ids` more ids from the file, and collects those that belong to
    /// `open_orders`. Returns them, sorted, once `table_ids` are collected or the file ends, and `None` while
    /// there is nothing to hand over. Blocks on disk I/O.
    pub(crate) fn step(
        &mut self,
        ids: usize,
        table_ids: usize,
        hasher: &IdHasher,
        open_orders: &OpenOrders,
    ) -> io::Result<Option<SortedIds>> {
        let (mut read, mut buffer) = (0, [0; MAX_BLOCK_LEN]);
        while read < ids
            && self.kept.len() < table_ids
            && let Some((owner, group)) = self.unread.last()
        {
            for block in group.iter() {
                let columns = self.file.read_block(block, &mut buffer, F::read)?;
                let live = columns.iter().filter(|id| open_orders.contains(id.command));
                self.kept.extend(live.map(|id| id.hashed(hasher, *owner)));
                read += block.ids();
            }
            self.unread.pop();
        }
        let is_due = self.kept.len() >= table_ids || self.is_done();
        Ok((is_due && !self.kept.is_empty()).then(|| {
            self.kept.sort_unstable();
            SortedIds::new(std::mem::take(&mut self.kept))
        }))
    }
}
