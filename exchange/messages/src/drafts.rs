//! Drafts: lists of operators' commands that one approval covers. Since rules version 11.
//!
//! An operator's command must fit a datagram. Anything longer, such as an event with 200 outcomes, is uploaded in parts
//! with `AddToDraft`, which has no effect and needs no approval. `ExecuteDraft` then names the draft by its hash, so its
//! signatures cover every byte, and executes all of its commands or none.

use crate::attachment::{AttachmentKind, attachments};
use crate::command::AddToDraft;
use crate::event::RejectReason;
use crate::{Command, Symbol};
use std::collections::BTreeMap;
use wire::attachment::{Attachment, Attachments};
use wire::{Nanos, OperatorName};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, Unaligned};

/// The most commands in a draft. They execute as one, so this bounds the pause for other clients.
pub const MAX_COMMANDS: usize = 1_000;
/// The largest draft in bytes.
pub const MAX_LEN: usize = 1 << 20;
/// The bytes that one operator's drafts may have together. Each counts as at least [`MIN_CHARGE`].
const MAX_LEN_OF_OPERATOR: usize = 16 << 20;
const MIN_CHARGE: usize = 4 << 10;
/// A draft outlives the longest wait for an approval, which is a day.
const KEPT_FOR: Nanos = Nanos(25 * 3_600 * Nanos::SECOND.0);

/// The BLAKE3 hash of a draft.
#[derive(
    Clone,
    Copy,
    Debug,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    FromBytes,
    IntoBytes,
    KnownLayout,
    Immutable,
    Unaligned,
)]
#[repr(transparent)]
pub struct DraftId([u8; 32]);

impl DraftId {
    /// The id of the draft with these bytes.
    #[must_use]
    pub fn of(bytes: &[u8]) -> Self {
        Self(blake3::hash(bytes).into())
    }
}

impl std::fmt::Display for DraftId {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&blake3::Hash::from(self.0).to_hex()[..16])
    }
}

attachments! {
    /// The contract of the command for which a draft was rejected.
    RefusedSymbol(Symbol);
}

/// Appends a command to a draft: its kind, then its body and its attachments, each after its length in 16 bits.
pub fn append(draft: &mut Vec<u8>, kind: u8, body: &[u8], attached: Attachments<'_>) {
    draft.push(kind);
    for bytes in [body, attached.bytes()] {
        draft.extend((bytes.len() as u16).to_le_bytes());
        draft.extend(bytes);
    }
}

/// The commands of a draft; `None` if it is malformed, empty or has too many.
#[must_use]
pub fn commands(mut draft: &[u8]) -> Option<Vec<(Command<'_>, Attachments<'_>)>> {
    fn field<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
        let length = u16::read_from_bytes(rest.split_off(..2)?).ok()?;
        rest.split_off(..usize::from(u16::from_le(length)))
    }
    let mut commands = Vec::new();
    while let Some(&kind) = draft.split_off_first() {
        commands
            .push((Command::read(kind, field(&mut draft)?).ok()?, Attachments::read(field(&mut draft)?)?));
    }
    (1..=MAX_COMMANDS).contains(&commands.len()).then_some(commands)
}

/// A draft, or its beginning.
#[derive(Clone, Debug)]
pub struct Draft {
    /// The operator whose share it uses.
    pub by: OperatorName,
    /// After this time, the next part of any draft deletes it.
    pub until: Nanos,
    /// The parts so far.
    pub bytes: Vec<u8>,
}

/// The drafts that have not been executed. The engine and the web nodes keep the same.
#[derive(Clone, Debug, Default)]
pub struct Drafts(pub BTreeMap<DraftId, Draft>);

impl Drafts {
    /// Executes an `AddToDraft`. A repetition changes nothing but the expiry.
    ///
    /// # Errors
    /// An earlier part is missing, or the draft or its operator's share is full. Nothing has changed then.
    pub fn add(
        &mut self,
        command: &AddToDraft,
        attached: Attachments<'_>,
        now: Nanos,
    ) -> Result<(), RejectReason> {
        let (id, by, offset) = (command.draft, command.act.by, command.offset as usize);
        let part = attached.get(AttachmentKind::DraftPart).ok_or(RejectReason::OutOfRange)?;
        let kept = || self.0.iter().filter(|(_, draft)| draft.until >= now);
        let had = kept().find(|(other, _)| **other == id).map_or(0, |(_, draft)| draft.bytes.len());
        let others = kept().filter(|(other, draft)| **other != id && draft.by == by);
        let used: usize = others.map(|(_, draft)| draft.bytes.len().max(MIN_CHARGE)).sum();
        let end = offset + part.len();
        if offset > had {
            return Err(RejectReason::UnknownOrder);
        } else if end > MAX_LEN || used + end.max(had) > MAX_LEN_OF_OPERATOR {
            return Err(RejectReason::BookFull);
        }
        self.0.retain(|_, draft| draft.until >= now);
        let mut bytes = self.0.remove(&id).map_or_else(Vec::new, |draft| draft.bytes);
        if !bytes[offset..].starts_with(part) {
            bytes.splice(offset.., part.iter().copied());
        }
        self.0.insert(id, Draft { by, until: now.saturating_add(KEPT_FOR), bytes });
        Ok(())
    }

    /// The bytes of a draft, if it is complete.
    #[must_use]
    pub fn get(&self, id: DraftId) -> Option<&[u8]> {
        self.0.get(&id).map(|draft| &draft.bytes[..]).filter(|bytes| DraftId::of(bytes) == id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::StopResult;
    use proptest::prelude::*;
    use wire::AttachmentBuffer;

    fn add(
        drafts: &mut Drafts,
        draft: DraftId,
        offset: usize,
        part: &[u8],
        now: Nanos,
    ) -> Result<(), RejectReason> {
        let mut attached = AttachmentBuffer::default();
        attached.add_bytes(AttachmentKind::DraftPart, part);
        let command = AddToDraft { draft, offset: offset as u32, purpose: 0, act: Default::default() };
        drafts.add(&command, attached.get(), now)
    }

    #[test]
    fn a_draft_is_complete_only_with_exactly_its_bytes() {
        let (mut drafts, id, now) = (Drafts::default(), DraftId::of(b"abcdef"), Nanos(1));
        assert_eq!(add(&mut drafts, id, 3, b"def", now), Err(RejectReason::UnknownOrder));
        for (offset, part, is_complete) in
            [(0, "abc", false), (3, "dex", false), (3, "def", true), (0, "abc", true), (6, "g", false)]
        {
            assert_eq!(add(&mut drafts, id, offset, part.as_bytes(), now), Ok(()));
            assert_eq!(drafts.get(id).is_some(), is_complete, "{part}");
        }
    }

    #[test]
    fn an_operators_share_is_free_again_a_day_later() {
        let (mut drafts, id) = (Drafts::default(), |nth: usize| DraftId::of(nth.as_bytes()));
        let full = (0..).find(|nth| add(&mut drafts, id(*nth), 0, b"x", Nanos(0)).is_err());
        assert_eq!(full, Some(MAX_LEN_OF_OPERATOR / MIN_CHARGE));
        assert_eq!(add(&mut drafts, id(0), 0, b"x", Nanos(KEPT_FOR.0 + 1)), Ok(()));
        assert_eq!(drafts.0.len(), 1);
    }

    proptest! {
        #[test]
        fn damaged_drafts_are_read_without_a_panic(at in 0_usize..300, byte: u8, length in 0_usize..300) {
            let (mut draft, stop) = (Vec::new(), StopResult { instrument: Default::default(), act: Default::default() });
            (0..2).for_each(|_| append(&mut draft, crate::CommandKind::StopResult as u8, stop.as_bytes(), Attachments::NONE));
            prop_assert_eq!(commands(&draft).map(|all| all.len()), Some(2));
            draft.truncate(length);
            draft.get_mut(at).into_iter().for_each(|known| *known = byte);
            prop_assert!(commands(&draft).is_none_or(|all| all.len() <= 2));
        }
    }
}
