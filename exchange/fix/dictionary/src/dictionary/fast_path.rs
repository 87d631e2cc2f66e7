//! Fast-path validation for messages without repeating groups, which are the vast majority. It makes one pass
//! over the fields, using tag bitsets built at compile time.
//!
//! It can only accept a message. Anything else falls back to the full check, which decides and reports the
//! error.

use super::{Dictionary, FIX42, FIX44, Format, HOPS, MessageRule, REQUIRED_HEADER};
use crate::message::Message;
use crate::tags;

/// An upper bound on the standard tags of the supported FIX versions.
const STANDARD_TAGS: u32 = 1024;
/// The start of the user-defined range that holds the ledger's tags.
const LEDGER_TAGS: u32 = 5000;
const WORDS: usize = STANDARD_TAGS as usize / 64 + 1;

/// A bitset that covers the standard tags and the ledger's tags.
#[derive(Clone, Copy)]
struct Tags([u64; WORDS]);

impl Tags {
    const NONE: Self = Self([0; WORDS]);

    /// The word index and bit mask for `tag`, or `None` if the set cannot represent it.
    #[inline(always)]
    const fn place(tag: u32) -> Option<(usize, u64)> {
        if tag < STANDARD_TAGS {
            Some((tag as usize / 64, 1 << (tag % 64)))
        } else if tag.wrapping_sub(LEDGER_TAGS) < 64 {
            Some((WORDS - 1, 1 << (tag - LEDGER_TAGS)))
        } else {
            None
        }
    }

    /// Adds the tags that the set can represent. Returns false if any was skipped.
    const fn add(&mut self, tags: &[u32]) -> bool {
        let (mut at, mut has_all) = (0, true);
        while at < tags.len() {
            match Self::place(tags[at]) {
                Some((word, bit)) => self.0[word] |= bit,
                None => has_all = false,
            }
            at += 1;
        }
        has_all
    }

    const fn remove(&mut self, tag: u32) {
        if let Some((word, bit)) = Self::place(tag) {
            self.0[word] &= !bit;
        }
    }
}

/// The tags that a message type allows in its header, body and trailer, excluding repeating groups, and those
/// that it requires.
#[derive(Clone, Copy)]
pub(super) struct FastPathFields {
    parts: [Tags; 3],
    required: Tags,
}

const _: () = assert!(!tags::is_header(0) && !tags::is_trailer(0), "an invalid tag is in no part");

static OF_FIX42: [FastPathFields; FIX42.heard.len()] = FastPathFields::of_all(FIX42.heard);
static OF_FIX44: [FastPathFields; FIX44.heard.len()] = FastPathFields::of_all(FIX44.heard);

impl FastPathFields {
    /// Returns the precomputed tag sets for the dictionary's rule at index `rule`. Only `FIX42` and `FIX44`
    /// have them.
    pub(super) fn find(dictionary: &Dictionary, rule: usize) -> Option<&'static Self> {
        if std::ptr::eq(dictionary, &FIX44) {
            OF_FIX44.get(rule)
        } else if std::ptr::eq(dictionary, &FIX42) {
            OF_FIX42.get(rule)
        } else {
            None
        }
    }

    const fn of_all<const N: usize>(rules: &[MessageRule]) -> [Self; N] {
        let (mut header, mut trailer, mut tag) = (Tags::NONE, Tags::NONE, 0);
        while tag < STANDARD_TAGS {
            if tags::is_header(tag) {
                header.add(&[tag]);
            } else if tags::is_trailer(tag) {
                trailer.add(&[tag]);
            }
            tag += 1;
        }
        let mut all = [Self { parts: [header, Tags::NONE, trailer], required: Tags::NONE }; N];
        let mut at = 0;
        while at < N {
            all[at].add(&rules[at]);
            at += 1;
        }
        all
    }

    const fn add(&mut self, rule: &MessageRule) {
        assert!(self.required.add(rule.required) && self.required.add(&REQUIRED_HEADER));
        let [header, body, trailer] = &mut self.parts;
        body.add(rule.required);
        body.add(rule.optional);
        let mut at = 0;
        while at < rule.ignored.len() {
            body.add(rule.ignored[at]);
            at += 1;
        }
        at = 0;
        while at < rule.groups.len() {
            body.remove(rule.groups[at].count);
            at += 1;
        }
        at = 0;
        while at < WORDS {
            body.0[at] &= !(header.0[at] | trailer.0[at]);
            at += 1;
        }
        header.remove(HOPS.count);
    }

    /// Returns bitmasks of the tags below 64 that the body allows and that the message requires, or `None` if
    /// it also requires a higher tag. See [`Dictionary::low_tags_of`].
    #[inline]
    pub(super) fn low_tags(&self) -> Option<(u64, u64)> {
        let [required, others @ ..] = &self.required.0;
        (others.iter().fold(0, |all, word| all | word) == 0).then_some((self.parts[1].0[0], *required))
    }

    /// Whether the message passes fast-path validation. False means that the full check must decide.
    pub(super) fn accept(&self, dictionary: &Dictionary, message: &Message<'_>) -> bool {
        let (mut seen, mut part) = (Tags::NONE, 0);
        for (tag, value) in message.fields() {
            let Some((word, bit)) = Tags::place(tag) else { return false };
            loop {
                match self.parts.get(part) {
                    Some(tags) if tags.0[word] & bit != 0 => break,
                    Some(_) => part += 1,
                    None => return false,
                }
            }
            if seen.0[word] & bit != 0 || value.is_empty() {
                return false;
            }
            seen.0[word] |= bit;
            let is_valid = match dictionary.formats.get(tag as usize) {
                Some(Format::Text) => true,
                Some(format) => format.check(value).is_ok(),
                None => dictionary.check_format(tag, value).is_ok(),
            };
            if !is_valid {
                return false;
            }
        }
        self.required.0.iter().zip(seen.0).fold(0, |missing, (required, seen)| missing | required & !seen)
            == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::FieldTable;
    use rand::rngs::SmallRng;
    use rand::seq::IndexedRandom;
    use rand::{RngExt, SeedableRng};

    fn valid_value(format: Option<Format>) -> &'static str {
        match format {
            Some(Format::Bool) => "Y",
            Some(Format::Timestamp) => "20260102-03:04:05",
            Some(Format::Date) => "20260102",
            Some(Format::OneOf(choice) | Format::SomeOf(choice)) => &choice[..1],
            Some(Format::WordOf(words)) => words.split(' ').next().unwrap(),
            _ => "1",
        }
    }

    /// Generates a valid message of this type, then applies up to two random mutations.
    fn message(dictionary: &Dictionary, rule: &MessageRule, random: &mut SmallRng) -> String {
        let mut all = vec![8, 9, 35];
        all.extend(REQUIRED_HEADER.iter().chain(rule.required));
        let optional = rule.ignored.iter().copied().flatten().chain(rule.optional);
        all.extend(optional.filter(|_| random.random_ratio(1, 20)));
        all.push(10);
        let field = |tag| (tag, if tag == 35 { rule.msg_type } else { valid_value(dictionary.format(tag)) });
        let mut fields: Vec<_> = all.iter().copied().map(field).collect();
        for _ in 0..random.random_range(0..3) {
            let [one, other] = [(); 2].map(|()| random.random_range(3..fields.len()));
            let group = rule.groups.choose(random).unwrap_or(&HOPS);
            match random.random_range(0..7) {
                0 => _ = fields.remove(one),
                1 => fields.swap(one, other),
                2 => fields.insert(one, fields[other]),
                3 => fields[one].1 = ["", "x", "-", "1.5"].choose(random).unwrap(),
                4 => fields.insert(one, field(random.random_range(0..1_100))),
                5 => fields.insert(one, field(random.random_range(4_990..5_070))),
                _ => {
                    fields
                        .insert(one, field(*[group.count, group.first, HOPS.count].choose(random).unwrap()));
                }
            }
        }
        fields.iter().map(|(tag, value)| format!("{tag}={value}\x01")).collect()
    }

    #[test]
    fn what_is_accepted_passes_the_full_check_and_most_valid_messages_are() {
        let (mut random, mut table) = (SmallRng::seed_from_u64(1), FieldTable::new());
        for dictionary in [&FIX42, &FIX44] {
            // Skip message types that require a repeating group, since they never take the fast path.
            let is_plain =
                |rule: &MessageRule| rule.groups.iter().all(|group| !rule.required.contains(&group.count));
            for (at, rule) in dictionary.heard.iter().enumerate().filter(|(_, rule)| is_plain(rule)) {
                let plain = FastPathFields::find(dictionary, at).unwrap();
                let (mut valid, mut accepted) = (0, 0);
                for _ in 0..3_000 {
                    let text = message(dictionary, rule, &mut random);
                    let message = table.parse(text.as_bytes());
                    let found = dictionary.check_fully(&message, Some(rule));
                    valid += u32::from(found.is_ok());
                    if plain.accept(dictionary, &message) {
                        accepted += 1;
                        assert_eq!(found, Ok(()), "{message:?}");
                    }
                }
                assert!(valid > 500 && accepted * 10 > valid * 8, "{}: {accepted} of {valid}", rule.msg_type);
            }
        }
    }
}
