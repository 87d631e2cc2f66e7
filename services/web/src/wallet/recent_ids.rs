//! The entries of the index of transfers that are still in memory.

/// The first so many bits of a hash choose its bucket. A million entries then fill each with 64.
const BUCKET_BITS: u32 = 14;

/// The hash of an id, and the number of its posting.
pub(super) type Entry = (u64, u64);

/// Entries in buckets, unsorted within each. Adding one writes a single cache line, where a tree of a million reads seven.
#[derive(Clone, Debug, Default)]
pub(super) struct RecentIds {
    /// Empty until the first entry.
    buckets: Vec<Vec<Entry>>,
    len: usize,
}

fn bucket_of(hash: u64) -> usize {
    (hash >> (u64::BITS - BUCKET_BITS)) as usize
}

impl RecentIds {
    pub(super) fn len(&self) -> usize {
        self.len
    }

    pub(super) fn insert(&mut self, entry: Entry) {
        self.buckets.resize_with(1 << BUCKET_BITS, Vec::new);
        self.buckets[bucket_of(entry.0)].push(entry);
        self.len += 1;
    }

    /// Starts to load the memory that entries with these hashes are written to.
    pub(super) fn prefetch(&self, hashes: &[u64]) {
        hashes.iter().for_each(|hash| memory::prefetch(&self.buckets, bucket_of(*hash)));
        for bucket in hashes.iter().filter_map(|hash| self.buckets.get(bucket_of(*hash))) {
            memory::prefetch(bucket, bucket.len());
        }
    }

    /// The postings with this hash.
    pub(super) fn numbers(&self, hash: u64) -> impl Iterator<Item = u64> {
        let bucket = self.buckets.get(bucket_of(hash)).into_iter().flatten();
        bucket.filter(move |(found, _)| *found == hash).map(|(_, number)| *number)
    }

    /// All entries, from the lowest hash on.
    pub(super) fn sorted(&self) -> impl Iterator<Item = Entry> {
        self.buckets.iter().flat_map(|bucket| {
            let mut entries = bucket.clone();
            entries.sort_unstable();
            entries
        })
    }
}

impl FromIterator<Entry> for RecentIds {
    fn from_iter<I: IntoIterator<Item = Entry>>(entries: I) -> Self {
        let mut all = Self::default();
        entries.into_iter().for_each(|entry| all.insert(entry));
        all
    }
}
