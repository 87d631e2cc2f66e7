//! The in-memory part of the transfer index.

/// The number of leading hash bits that select a bucket. A million entries then average 64 per bucket.
const BUCKET_BITS: u32 = 14;

/// The hash of an id, and the number of its posting.
pub(super) type Entry = (u64, u64);

/// Index entries in unsorted hash buckets. An insert writes a single cache line, whereas a tree with a
/// million entries would read seven.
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

    /// Prefetches the memory that inserting these hashes will write to.
    pub(super) fn prefetch(&self, hashes: &[u64]) {
        hashes.iter().for_each(|hash| memory::prefetch(&self.buckets, bucket_of(*hash)));
        for bucket in hashes.iter().filter_map(|hash| self.buckets.get(bucket_of(*hash))) {
            memory::prefetch(bucket, bucket.len());
        }
    }

    /// The record numbers of the postings indexed under this hash.
    pub(super) fn numbers(&self, hash: u64) -> impl Iterator<Item = u64> {
        let bucket = self.buckets.get(bucket_of(hash)).into_iter().flatten();
        bucket.filter(move |(found, _)| *found == hash).map(|(_, number)| *number)
    }

    /// All entries, sorted by hash.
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
