//! A block of appended ids: up to 256 ascending ids of one owner.
//!
//! A block is stored in columns, one for each word of a [`Row`]. Neighbouring ids differ little in most words,
//! so a column holds only the differences from its smallest value:
//!
//! ```text
//!   smallest value u64 │ width u8, 0 to 8 │ for each id: its difference, in `width` bytes
//! ```
//!
//! A block is *dense* if its ids count up by one in decimal. Its first and last id then tell exactly which ids
//! it holds. Every other block has a Bloom filter, or else each new id in its range would need a read.

use crate::filter::BlockFilter;
use crate::hash::{IdHash, IdHasher, IdKind, IdOwner};
use crate::ordered::{AppendedId, OrderedId, ROW_WORDS, Row};
use crate::storage::damaged;
use std::io;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout};

pub(crate) const MAX_BLOCK_IDS: usize = 256;
const WORD_LEN: usize = size_of::<u64>();
/// The length of a block whose columns all have the full width.
pub(crate) const MAX_BLOCK_LEN: usize = ROW_WORDS * (WORD_LEN + 1 + MAX_BLOCK_IDS * WORD_LEN);

/// A block's entry in the directory of its chunk. The block's filter follows it.
#[derive(Clone, Copy, Debug, FromBytes, IntoBytes, KnownLayout, Immutable)]
#[repr(C)]
struct Entry {
    owner: u32,
    ids: u16,
    /// The length of the filter in bytes, or 0 for a dense block.
    filter_len: u16,
    /// The length of the columns in bytes.
    len: u32,
    /// CRC-32 of the columns.
    crc: u32,
    first: OrderedId,
    last: OrderedId,
}

/// What stays in memory of a block.
#[derive(Clone)]
pub(crate) struct Block {
    entry: Entry,
    /// Where the columns start in the file.
    offset: u64,
    filter: Option<BlockFilter>,
}

/// Whether these ascending ids count up by one in decimal.
fn is_dense(ids: &[AppendedId], first: OrderedId, last: OrderedId) -> bool {
    first.differing_suffix(last).is_some_and(|digits| {
        ids.iter().all(|appended| appended.id.ends_in_digits(digits))
            && last.decimal_suffix(digits) - first.decimal_suffix(digits) + 1 == ids.len() as u64
    })
}

/// Encodes one to [`MAX_BLOCK_IDS`] ascending ids. Appends their entry and filter to `directory`, and their
/// columns to `columns`.
pub(crate) fn encode(
    hasher: &IdHasher,
    owner: IdOwner,
    ids: &[AppendedId],
    directory: &mut Vec<u8>,
    columns: &mut Vec<u8>,
) {
    let start = columns.len();
    let mut words = [[0; MAX_BLOCK_IDS]; ROW_WORDS];
    for (at, id) in ids.iter().enumerate() {
        words.iter_mut().zip(id.to_row()).for_each(|(column, word)| column[at] = word);
    }
    for column in &words[..owner.kind().appended_words()] {
        encode_column(&column[..ids.len()], columns);
    }
    let (first, last) = (ids[0].id, ids[ids.len() - 1].id);
    let filter = (!is_dense(ids, first, last))
        .then(|| BlockFilter::new(owner.kind(), ids.iter().map(|id| id.hashed(hasher, owner).hash)));
    let filter = filter.as_ref().map_or(&[][..], BlockFilter::as_bytes);
    let entry = Entry {
        owner: owner.number(),
        ids: ids.len() as u16,
        filter_len: filter.len() as u16,
        len: (columns.len() - start) as u32,
        crc: crc32fast::hash(&columns[start..]),
        first,
        last,
    };
    directory.extend_from_slice(entry.as_bytes());
    directory.extend_from_slice(filter);
}

fn encode_column(values: &[u64], to: &mut Vec<u8>) {
    let (least, most) =
        values.iter().fold((u64::MAX, 0), |(least, most), value| (least.min(*value), most.max(*value)));
    let width = WORD_LEN - (most - least).leading_zeros() as usize / 8;
    to.extend_from_slice(&least.to_le_bytes());
    to.push(width as u8);
    if width > 0 {
        // Store whole words, each of which overwrites the zeros at the end of the one before. That is much
        // faster than copying a variable number of bytes.
        let start = to.len();
        to.resize(start + values.len() * width + WORD_LEN, 0);
        let bytes = &mut to[start..];
        for (at, value) in values.iter().enumerate() {
            bytes[at * width..][..WORD_LEN].copy_from_slice(&(value - least).to_le_bytes());
        }
        to.truncate(start + values.len() * width);
    }
}

impl Block {
    /// Takes the next entry from `directory`. It describes the columns at `offset` of the file.
    pub(crate) fn read(kind: IdKind, directory: &mut &[u8], offset: u64) -> io::Result<(IdOwner, Self)> {
        let invalid = || damaged("the entry of a block is invalid");
        let (entry, rest) = Entry::read_from_prefix(directory).map_err(|_| invalid())?;
        let (filter, rest) = rest.split_at_checked(entry.filter_len.into()).ok_or_else(invalid)?;
        *directory = rest;
        let filter = match filter {
            [] => None,
            bytes => Some(BlockFilter::from_bytes(bytes).ok_or_else(invalid)?),
        };
        let block = Self { entry, offset, filter };
        let is_valid = (1..=MAX_BLOCK_IDS).contains(&block.ids())
            && block.len() <= MAX_BLOCK_LEN
            && entry.first <= entry.last;
        if is_valid { Ok((kind.owner(entry.owner), block)) } else { Err(invalid()) }
    }

    pub(crate) fn ids(&self) -> usize {
        self.entry.ids.into()
    }

    pub(crate) fn offset(&self) -> u64 {
        self.offset
    }

    /// The length of the columns in bytes.
    pub(crate) fn len(&self) -> usize {
        self.entry.len as usize
    }

    pub(crate) fn first(&self) -> OrderedId {
        self.entry.first
    }

    pub(crate) fn last(&self) -> OrderedId {
        self.entry.last
    }

    /// The bytes of memory that this value and its filter take.
    pub(crate) fn memory(&self) -> usize {
        size_of::<Self>() + usize::from(self.entry.filter_len)
    }

    /// Returns `false` if the block certainly lacks this id. Only a filter can be mistaken about `true`. `hash`
    /// is called only if there is a filter to ask.
    #[inline]
    pub(crate) fn may_contain(&self, id: OrderedId, hash: impl FnOnce() -> IdHash) -> bool {
        let Entry { first, last, .. } = self.entry;
        (first..=last).contains(&id)
            && match &self.filter {
                Some(filter) => filter.may_contain(hash()),
                None => first.differing_suffix(last).is_none_or(|digits| id.ends_in_digits(digits)),
            }
    }

    /// Verifies the bytes that were read for this block.
    pub(crate) fn decode<'a>(&self, kind: IdKind, mut bytes: &'a [u8]) -> io::Result<Columns<'a>> {
        let invalid = || damaged("a block is damaged");
        if crc32fast::hash(bytes) != self.entry.crc {
            return Err(invalid());
        }
        let mut columns = [Column::default(); ROW_WORDS];
        for column in &mut columns[..kind.appended_words()] {
            let (&[least @ .., width], rest) =
                bytes.split_first_chunk::<{ WORD_LEN + 1 }>().ok_or_else(invalid)?;
            let width = Some(usize::from(width)).filter(|width| *width <= WORD_LEN).ok_or_else(invalid)?;
            let (differences, rest) = rest.split_at_checked(self.ids() * width).ok_or_else(invalid)?;
            (*column, bytes) = (Column { least: u64::from_le_bytes(least), width, differences }, rest);
        }
        Ok(Columns { columns, ids: self.ids() })
    }
}

#[derive(Clone, Copy, Default)]
struct Column<'a> {
    least: u64,
    width: usize,
    differences: &'a [u8],
}

impl Column<'_> {
    fn get(&self, at: usize) -> u64 {
        let bytes = &self.differences[at * self.width..][..self.width];
        self.least.wrapping_add(bytes.iter().rev().fold(0, |value, byte| value << 8 | u64::from(*byte)))
    }
}

/// The verified contents of a block.
pub(crate) struct Columns<'a> {
    columns: [Column<'a>; ROW_WORDS],
    ids: usize,
}

impl Columns<'_> {
    fn get(&self, at: usize) -> AppendedId {
        let row: Row = self.columns.each_ref().map(|column| column.get(at));
        AppendedId::from_row(row)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = AppendedId> {
        (0..self.ids).map(|at| self.get(at))
    }

    pub(crate) fn find(&self, id: OrderedId) -> Option<AppendedId> {
        let (mut first, mut last) = (0, self.ids - 1);
        while first < last {
            let at = first.midpoint(last);
            if id <= self.get(at).id { last = at } else { first = at + 1 }
        }
        Some(self.get(last)).filter(|found| found.id == id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::answer::StoredAnswer;
    use exchange_messages::{ClOrdId, ParticipantId};
    use proptest::prelude::*;
    use wire::Seq;

    const HASHER: IdHasher = IdHasher { seeds: [1, 2] };
    const OWNER: IdOwner = IdOwner::Participant(ParticipantId(9));

    fn ordered(text: &str) -> OrderedId {
        OrderedId::new(ClOrdId::new(text.as_bytes()).unwrap())
    }

    fn encoded(ids: &[AppendedId]) -> (Block, Vec<u8>) {
        let (mut directory, mut columns) = (Vec::new(), Vec::new());
        encode(&HASHER, OWNER, ids, &mut directory, &mut columns);
        let (owner, block) = Block::read(IdKind::Ledger, &mut &directory[..], 0).unwrap();
        assert_eq!((owner, block.len()), (OWNER, columns.len()));
        (block, columns)
    }

    fn block_of(texts: impl IntoIterator<Item = String>) -> Block {
        let entry = |id| AppendedId { id, command: Seq(1), answer: StoredAnswer::default() };
        encoded(&texts.into_iter().map(|text| entry(ordered(&text))).collect::<Vec<_>>()).0
    }

    fn may_contain(block: &Block, id: OrderedId) -> bool {
        block.may_contain(id, || HASHER.hash(OWNER, id.to_id()))
    }

    #[test]
    fn a_dense_block_has_no_filter_and_knows_its_ids_exactly() {
        let block = block_of((19_900..20_156).map(|number| format!("order-{number}")));
        assert!(block.filter.is_none());
        for number in 19_000..21_000 {
            let is_held = (19_900..20_156).contains(&number);
            assert_eq!(may_contain(&block, ordered(&format!("order-{number}"))), is_held);
            assert!(!may_contain(&block, ordered(&format!("order-{}z", number / 10))));
        }
    }

    #[test]
    fn every_other_block_has_a_filter_that_rules_out_most_ids_in_its_range() {
        for texts in [&["10", "12"][..], &["9", "10"], &["a", "b"], &["18", "1a", "20"]] {
            assert!(block_of(texts.iter().map(ToString::to_string)).filter.is_some(), "{texts:?}");
        }
        let block = block_of((0..256).map(|number| (100_000 + 100 * number).to_string()));
        let others = (100_000..125_500).filter(|number| number % 100 != 0);
        let mistaken = others.filter(|number| may_contain(&block, ordered(&number.to_string()))).count();
        assert!(mistaken < 25, "{mistaken} of 25,245");
    }

    proptest! {
        #[test]
        fn a_block_is_read_as_it_was_written_and_damage_is_noticed(
            rows in prop::collection::btree_map("[0-9]{1,3}|[ -~]{1,20}", any::<[u64; 4]>(), 1..=MAX_BLOCK_IDS),
            shift in 0..64,
            place in any::<prop::sample::Index>(),
        ) {
            let entry = |(text, words): (&String, &[u64; 4])| {
                let [command, answer @ ..] = words.map(|word| word >> shift);
                AppendedId { id: ordered(text), command: Seq(command), answer: StoredAnswer(answer) }
            };
            let mut ids: Vec<_> = rows.iter().map(entry).collect();
            ids.sort_by_key(|appended| appended.id);
            let (block, mut bytes) = encoded(&ids);
            let columns = block.decode(IdKind::Ledger, &bytes).unwrap();
            prop_assert!(columns.iter().eq(ids.iter().copied()));
            for appended in &ids {
                prop_assert!(may_contain(&block, appended.id));
                prop_assert_eq!(columns.find(appended.id), Some(*appended));
            }
            prop_assert_eq!(columns.find(OrderedId::default()), None);
            *place.get_mut(&mut bytes) ^= 1;
            prop_assert!(block.decode(IdKind::Ledger, &bytes).is_err());
        }

        #[test]
        fn any_bytes_with_a_correct_checksum_are_rejected_or_give_the_stated_number_of_ids(
            bytes in prop::collection::vec(0_u8..10, 0..200),
            ids in 1_u16..4,
        ) {
            let mut block = block_of(["a".to_owned()]);
            (block.entry.ids, block.entry.crc) = (ids, crc32fast::hash(&bytes));
            match block.decode(IdKind::Order, &bytes) {
                Ok(columns) => {
                    let hashed: Vec<_> = columns.iter().map(|id| id.hashed(&HASHER, OWNER)).collect();
                    prop_assert_eq!(hashed.len(), usize::from(ids));
                }
                Err(error) => prop_assert_eq!(error.kind(), io::ErrorKind::InvalidData),
            }
        }
    }
}
