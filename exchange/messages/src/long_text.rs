//! Losslessly packs ids longer than 20 characters, such as UUIDs and ULIDs, into a 20-byte field.
//!
//! A *pattern* fixes a string's length and the alphabet at each position. A matching string is read as a
//! mixed-radix number: the first character is the most significant digit, and a digit's value is its index in
//! the alphabet. Patterns get disjoint numeric ranges, ordered by length and then by [`FORMS`], so no two
//! strings share a number. The number is stored big endian with the top bit set, which distinguishes it from
//! printable ASCII.

use std::fmt;
use std::ops::RangeInclusive;
use wire::text::{Printable, TextError, is_printable};

/// The size of an id field, in bytes.
const WIDTH: usize = 20;
/// The buffer size for the worst case: a corrupt id with every byte escaped as `\xNN`.
const CAPACITY: usize = 4 * WIDTH;

/// The range of string lengths that get packed. Shorter strings are stored verbatim.
const SHORTEST: usize = WIDTH + 1;
const LONGEST: usize = 45;

/// Describes the supported id formats, for error messages.
pub const LONG_IDS: &str = "any 23 characters, UUIDs with up to 4 more characters, ULIDs, KSUIDs, 26 letters and digits, 29 of one case, \
     38 hexadecimal or 45 decimal digits";

/// Why a text cannot be an id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LongTextError {
    /// The text is empty.
    #[error("is empty")]
    Empty,
    /// A character outside of printable ASCII.
    #[error("holds a character outside of printable ASCII")]
    NotPrintable,
    /// The string matches no pattern that fits in 20 bytes.
    #[error("has {have} characters, and 20 bytes cannot hold it; they hold {LONG_IDS}")]
    DoesNotFit {
        /// Length of the text.
        have: usize,
    },
}

impl From<TextError> for LongTextError {
    fn from(error: TextError) -> Self {
        match error {
            TextError::Empty => Self::Empty,
            TextError::NotPrintable => Self::NotPrintable,
            TextError::TooLong { have, .. } => Self::DoesNotFit { have },
        }
    }
}

/// The text of an id: printable ASCII, kept without allocation.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct LongText {
    bytes: [u8; CAPACITY],
    len: u8,
}

impl LongText {
    fn new(text: &[u8]) -> Self {
        let mut bytes = [0; CAPACITY];
        bytes[..text.len()].copy_from_slice(text);
        Self { bytes, len: text.len() as u8 }
    }

    /// Copies `bytes`, escaping non-printable ones.
    fn escaped(bytes: &[u8]) -> Self {
        let mut text = Self::default();
        for byte in Printable(bytes).bytes() {
            text.bytes[usize::from(text.len)] = byte;
            text.len += 1;
        }
        text
    }

    /// The characters.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes[..usize::from(self.len)]
    }

    /// The characters.
    #[must_use]
    pub fn as_str(&self) -> &str {
        std::str::from_utf8(self.as_bytes()).expect("only printable ASCII is kept")
    }
}

impl Default for LongText {
    fn default() -> Self {
        Self { bytes: [0; CAPACITY], len: 0 }
    }
}

impl fmt::Display for LongText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Debug for LongText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.as_str())
    }
}

/// Whether the field holds a packed long id rather than plain ASCII.
pub(crate) const fn is_encoded(bytes: &[u8; WIDTH]) -> bool {
    bytes[0] & 0x80 != 0
}

/// Decodes an id field to a string, escaping any corrupt bytes.
pub(crate) fn text_of(bytes: &[u8; WIDTH]) -> LongText {
    if let Some(text) = decode(bytes) {
        return text;
    }
    let end = bytes.iter().position(|byte| *byte == 0).unwrap_or(WIDTH);
    let short = &bytes[..end];
    if short.iter().all(|byte| is_printable(*byte)) { LongText::new(short) } else { LongText::escaped(short) }
}

/// A 192-bit unsigned integer, least significant word first.
type Number = [u64; 3];

const fn multiply_add(number: Number, factor: u64, more: u64) -> Number {
    let mut result = [0; 3];
    let (mut carry, mut at) = (more as u128, 0);
    while at < 3 {
        carry += number[at] as u128 * factor as u128;
        result[at] = carry as u64;
        carry >>= 64;
        at += 1;
    }
    assert!(carry == 0, "no text has such a number");
    result
}

const fn add(number: Number, other: Number) -> Number {
    let mut result = [0; 3];
    let (mut carry, mut at) = (0, 0);
    while at < 3 {
        carry += number[at] as u128 + other[at] as u128;
        result[at] = carry as u64;
        carry >>= 64;
        at += 1;
    }
    result
}

/// Returns `number - other`. Requires `other <= number`.
fn subtract(number: Number, other: Number) -> Number {
    let (low, borrow) = number[0].overflowing_sub(other[0]);
    let (middle, first) = number[1].overflowing_sub(other[1]);
    let (middle, second) = middle.overflowing_sub(u64::from(borrow));
    [low, middle, number[2] - other[2] - u64::from(first || second)]
}

fn divide(number: Number, by: u64) -> (Number, u64) {
    let (mut result, mut rest) = (number, 0);
    for word in result.iter_mut().rev() {
        let value = u128::from(rest) << 64 | u128::from(*word);
        *word = (value / u128::from(by)) as u64;
        rest = (value % u128::from(by)) as u64;
    }
    (result, rest)
}

/// The set of characters allowed at one position in a string.
#[derive(Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
enum Alphabet {
    Hyphen,
    Octal,
    Digits,
    HexLower,
    HexUpper,
    HexMixed,
    Time,
    Base32Lower,
    Base32Upper,
    Lower,
    Upper,
    Base62,
    Base64,
    Word,
    Printable,
}

/// The characters of each alphabet, indexed by `Alphabet as usize`.
const ALPHABETS: [&[u8]; 15] = [
    b"-",
    b"01234567",
    b"0123456789",
    b"0123456789abcdef",
    b"0123456789ABCDEF",
    b"0123456789ABCDEFabcdef",
    b"0123456789 -:._/+TZ",
    b"0123456789abcdefghjkmnpqrstvwxyz",
    b"0123456789ABCDEFGHJKMNPQRSTVWXYZ",
    b"0123456789abcdefghijklmnopqrstuvwxyz-_",
    b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ-_",
    b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz",
    b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz-_",
    b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz-_.:/+=#",
    b" !\"#$%&'()*+,-./0123456789:;<=>?@ABCDEFGHIJKLMNOPQRSTUVWXYZ[\\]^_`abcdefghijklmnopqrstuvwxyz{|}~",
];

/// The sentinel in `VALUES` for a character that is not in the alphabet.
const NONE: u8 = u8::MAX;

/// Maps an alphabet and an ASCII character to the character's digit value.
static VALUES: [[u8; 128]; ALPHABETS.len()] = {
    let mut values = [[NONE; 128]; ALPHABETS.len()];
    let mut alphabet = 0;
    while alphabet < ALPHABETS.len() {
        let mut at = 0;
        while at < ALPHABETS[alphabet].len() {
            values[alphabet][ALPHABETS[alphabet][at] as usize] = at as u8;
            at += 1;
        }
        alphabet += 1;
    }
    values
};

/// The main part of an id, excluding any prefix or suffix.
#[derive(Clone, Copy)]
enum Core {
    /// Characters of one alphabet.
    Run(Alphabet),
    /// A UUID with hyphens.
    Uuid(Alphabet),
    /// A ULID. Its first character is below 8, since it has 128 bits.
    Ulid(Alphabet),
}

impl Core {
    /// The alphabet allowed at index `at` of the id's main part (not counting any prefix).
    const fn alphabet(self, at: u8) -> Alphabet {
        match self {
            Self::Uuid(_) if matches!(at, 8 | 13 | 18 | 23) => Alphabet::Hyphen,
            Self::Ulid(_) if at == 0 => Alphabet::Octal,
            Self::Run(alphabet) | Self::Uuid(alphabet) | Self::Ulid(alphabet) => alphabet,
        }
    }
}

/// An id format: a core with an optional prefix or suffix.
#[derive(Clone, Copy)]
struct Form {
    core: Core,
    /// The length of the id's main part, without prefix or suffix; 0 if it varies.
    core_len: u8,
    /// The minimum and maximum length of the whole string.
    lens: (u8, u8),
    /// The alphabet of the prefix or suffix.
    affix: Alphabet,
    /// The minimum and maximum prefix length.
    heads: (u8, u8),
    /// The maximum suffix length. A string cannot have both a prefix and a suffix.
    tails: u8,
}

const fn run(alphabet: Alphabet, shortest: u8, longest: u8) -> Form {
    let (core, affix) = (Core::Run(alphabet), alphabet);
    Form { core, core_len: 0, lens: (shortest, longest), affix, heads: (0, 0), tails: 0 }
}

/// Builds a format with a fixed-length core, and either a prefix whose length is within `heads` or a suffix
/// of up to `tails` characters.
const fn with_affixes(
    core: Core,
    core_len: u8,
    affix: Alphabet,
    heads: RangeInclusive<u8>,
    tails: u8,
) -> Form {
    let heads = (*heads.start(), *heads.end());
    let most = if heads.1 > tails { heads.1 } else { tails };
    Form { core, core_len, lens: (core_len + heads.0, core_len + most), affix, heads, tails }
}

/// Whether an id made of a prefix of `head` Base64 characters and `core` hexadecimal digits can be packed
/// into 152 bits. Always true for an id without a prefix.
const fn has_room(head: u8, core: u8) -> bool {
    head == 0 || 6 * head as u32 + 4 * core as u32 <= 152
}

/// The supported id formats. A string uses the first that matches. Ids in logs and snapshots depend on this
/// table, so never edit or reorder entries; only append formats for longer strings.
const FORMS: [Form; 17] = [
    with_affixes(Core::Uuid(Alphabet::HexLower), 36, Alphabet::Word, 0..=4, 4),
    with_affixes(Core::Uuid(Alphabet::HexUpper), 36, Alphabet::Word, 0..=4, 4),
    run(Alphabet::Printable, 21, 23),
    run(Alphabet::Word, 24, 25),
    run(Alphabet::Base64, 26, 26),
    run(Alphabet::Upper, 27, 29),
    run(Alphabet::Lower, 27, 29),
    // KSUIDs (27 Base62 characters). Those generated up to the year 2051 begin with a decimal digit.
    with_affixes(Core::Run(Alphabet::Base62), 26, Alphabet::Digits, 1..=1, 0),
    run(Alphabet::Time, 24, 36),
    run(Alphabet::Digits, 37, 45),
    run(Alphabet::HexLower, 30, 38),
    run(Alphabet::HexUpper, 30, 38),
    run(Alphabet::HexMixed, 27, 34),
    with_affixes(Core::Ulid(Alphabet::Base32Upper), 26, Alphabet::Base64, 1..=4, 0),
    with_affixes(Core::Ulid(Alphabet::Base32Lower), 26, Alphabet::Base64, 1..=4, 0),
    with_affixes(Core::Run(Alphabet::HexLower), 32, Alphabet::Word, 0..=0, 4),
    // A broker or application prefix followed by hexadecimal digits.
    Form {
        core: Core::Run(Alphabet::HexLower),
        core_len: 0,
        lens: (27, 37),
        affix: Alphabet::Base64,
        heads: (1, 10),
        tails: 0,
    },
];

/// A `Form` narrowed to specific prefix, core and suffix lengths.
#[derive(Clone, Copy)]
struct Pattern {
    core: Core,
    affix: Alphabet,
    /// The prefix length. The core occupies `head..core_end`.
    head: u8,
    core_end: u8,
    len: u8,
    /// The start of the numeric range assigned to this pattern.
    start: Number,
}

impl Pattern {
    /// The alphabet allowed at index `at` of the string.
    const fn alphabet(&self, at: usize) -> Alphabet {
        let at = at as u8;
        if at < self.head || at >= self.core_end { self.affix } else { self.core.alphabet(at - self.head) }
    }

    fn holds(&self, text: &[u8]) -> bool {
        text.iter().enumerate().all(|(at, byte)| {
            VALUES[self.alphabet(at) as usize].get(usize::from(*byte)).is_some_and(|value| *value != NONE)
        })
    }

    /// The number of strings that match this pattern.
    const fn count(&self) -> Number {
        let (mut count, mut at) = ([1, 0, 0], 0);
        while at < self.len as usize {
            count = multiply_add(count, ALPHABETS[self.alphabet(at) as usize].len() as u64, 0);
            at += 1;
        }
        count
    }
}

/// All patterns, by length and form.
struct Patterns {
    all: [Pattern; Self::MOST],
    /// For each string length from [`SHORTEST`] up, the index of its first pattern in `all`. The last entry
    /// is the total pattern count.
    first: [u8; LONGEST - SHORTEST + 2],
    /// The exclusive end of the last pattern's numeric range.
    end: Number,
}

impl Patterns {
    const MOST: usize = 200;

    const fn new() -> Self {
        let none = Pattern {
            core: Core::Run(Alphabet::Digits),
            affix: Alphabet::Digits,
            head: 0,
            core_end: 0,
            len: 0,
            start: [0; 3],
        };
        let mut patterns = Self { all: [none; Self::MOST], first: [0; LONGEST - SHORTEST + 2], end: [0; 3] };
        let (mut used, mut len) = (0, SHORTEST as u8);
        while len <= LONGEST as u8 {
            patterns.first[len as usize - SHORTEST] = used as u8;
            let mut at = 0;
            while at < FORMS.len() {
                let form = FORMS[at];
                let has_len = form.lens.0 <= len && len <= form.lens.1;
                // Enumerate by prefix length, then by suffix length.
                let mut head = form.heads.0;
                while has_len && head <= form.heads.1 {
                    let mut tail = 0;
                    while tail <= form.tails && head + tail <= len {
                        let core = len - head - tail;
                        let fits = (head == 0 || tail == 0)
                            && (form.core_len == core || form.core_len == 0 && has_room(head, core));
                        if fits {
                            let (core, affix, core_end) = (form.core, form.affix, head + core);
                            let pattern = Pattern { core, affix, head, core_end, len, start: patterns.end };
                            patterns.end = add(patterns.end, pattern.count());
                            patterns.all[used] = pattern;
                            used += 1;
                        }
                        tail += 1;
                    }
                    head += 1;
                }
                at += 1;
            }
            len += 1;
        }
        patterns.first[LONGEST - SHORTEST + 1] = used as u8;
        assert!(patterns.end[2] < 1 << 31, "the highest of 160 bits marks an encoded text");
        patterns
    }

    /// Returns the first pattern that matches `text`.
    fn find(&self, text: &[u8]) -> Option<&Pattern> {
        let length = text.len().checked_sub(SHORTEST)?;
        let (first, end) = (*self.first.get(length)?, *self.first.get(length + 1)?);
        self.all[usize::from(first)..usize::from(end)].iter().find(|pattern| pattern.holds(text))
    }

    /// Returns the pattern whose range contains `number`.
    fn find_number(&self, number: &Number) -> Option<&Pattern> {
        let order = |one: &Number, other: &Number| one.iter().rev().cmp(other.iter().rev());
        let used = usize::from(self.first[LONGEST - SHORTEST + 1]);
        let behind = self.all[..used].partition_point(|pattern| order(&pattern.start, number).is_le());
        self.all[..behind].last().filter(|_| order(number, &self.end).is_lt())
    }
}

static PATTERNS: Patterns = Patterns::new();

/// XORs all other bytes of a packed id into its last byte, so that the last byte varies between ids. Without
/// this, UUIDs that end in a constant machine id would hash poorly, because the hash used for id lookups
/// takes some of its bits from the last byte alone. This function is its own inverse.
fn mix(bytes: &mut [u8; WIDTH]) {
    let others = bytes[..WIDTH - 1].iter().fold(0, |mixed, byte| mixed ^ byte);
    bytes[WIDTH - 1] ^= others;
}

/// Encodes a text of more than 20 characters.
pub(crate) fn encode(text: &[u8]) -> Result<[u8; WIDTH], LongTextError> {
    if !text.iter().all(|byte| is_printable(*byte)) {
        return Err(LongTextError::NotPrintable);
    }
    let pattern = PATTERNS.find(text).ok_or(LongTextError::DoesNotFit { have: text.len() })?;
    let mut number = [0; 3];
    // Accumulate digits in a `u64`, and fold them into the 192-bit number only when it would overflow.
    let (mut digits, mut scale) = (0, 1);
    for (at, byte) in text.iter().enumerate() {
        let alphabet = pattern.alphabet(at) as usize;
        let radix = ALPHABETS[alphabet].len() as u64;
        if scale > u64::MAX / radix {
            number = multiply_add(number, scale, digits);
            (digits, scale) = (0, 1);
        }
        digits = digits * radix + u64::from(VALUES[alphabet][usize::from(*byte)]);
        scale *= radix;
    }
    number = add(multiply_add(number, scale, digits), pattern.start);
    let mut bytes = [0; WIDTH];
    bytes[..4].copy_from_slice(&(number[2] as u32 | 1 << 31).to_be_bytes());
    bytes[4..12].copy_from_slice(&number[1].to_be_bytes());
    bytes[12..].copy_from_slice(&number[0].to_be_bytes());
    mix(&mut bytes);
    Ok(bytes)
}

/// Unpacks a long id. Returns `None` if `bytes` is not a valid packed id.
pub(crate) fn decode(bytes: &[u8; WIDTH]) -> Option<LongText> {
    if !is_encoded(bytes) {
        return None;
    }
    let mut bytes = *bytes;
    mix(&mut bytes);
    let high = u32::from_be_bytes(bytes[..4].try_into().ok()?) & !(1 << 31);
    let middle = u64::from_be_bytes(bytes[4..12].try_into().ok()?);
    let low = u64::from_be_bytes(bytes[12..].try_into().ok()?);
    let number = [low, middle, u64::from(high)];
    let pattern = PATTERNS.find_number(&number)?;
    let mut number = subtract(number, pattern.start);
    let mut text = LongText { len: pattern.len, ..LongText::default() };
    let mut end = usize::from(pattern.len);
    while end > 0 {
        // Take as many trailing digits as fit in a `u64`, so that one wide division yields them all.
        let (mut scale, mut begin) = (1_u64, end);
        while begin > 0 {
            let radix = ALPHABETS[pattern.alphabet(begin - 1) as usize].len() as u64;
            let Some(larger) = scale.checked_mul(radix) else { break };
            (scale, begin) = (larger, begin - 1);
        }
        let (rest, mut digits) = divide(number, scale);
        number = rest;
        for at in (begin..end).rev() {
            let alphabet = ALPHABETS[pattern.alphabet(at) as usize];
            text.bytes[at] = alphabet[(digits % alphabet.len() as u64) as usize];
            digits /= alphabet.len() as u64;
        }
        end = begin;
    }
    // Reject non-canonical encodings: a string may match several patterns, but only the first encodes it.
    let first = PATTERNS.find(text.as_bytes())?;
    (first.start == pattern.start).then_some(text)
}
