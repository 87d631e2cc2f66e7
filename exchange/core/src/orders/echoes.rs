//! Reference-counted storage for orders' attachments, which are echoed in every event about the order. A
//! trade holds references too, so that a bust can echo them after the orders have ended.

use exchange_messages::strings::{AddString, AttachedStrings};
use exchange_messages::{AttachmentKind, ClOrdId};
use wire::attachment::Attachment;
use wire::{AttachmentBuffer, Attachments};

/// A handle to the stored attachments of one order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct EchoId(u32);

impl EchoId {
    pub(crate) const NONE: Self = Self(u32::MAX);
}

#[derive(Clone, Debug, Default)]
struct Echo {
    attachments: AttachmentBuffer,
    /// The reference count: the order, plus each trade that refers to this entry.
    users: u32,
}

/// The pool of stored attachments. A freed entry keeps its buffer for reuse.
#[derive(Clone, Debug, Default)]
pub(crate) struct Echoes {
    entries: Vec<Echo>,
    free: Vec<EchoId>,
    scratch: AttachmentBuffer,
}

/// Where to find the full string of a hashed id.
#[derive(Clone, Copy, Debug)]
pub(crate) enum StringSource<'a> {
    Command(Attachments<'a>),
    Order(EchoId),
}

impl Echoes {
    /// Stores those attachments of a request that events must echo. The caller owns one reference.
    #[inline]
    pub(crate) fn insert(&mut self, attachments: Attachments<'_>) -> EchoId {
        if attachments.is_empty() { EchoId::NONE } else { self.keep(attachments.returned()) }
    }

    /// Stores all the given attachments. The caller owns one reference.
    #[inline(never)]
    pub(crate) fn keep(&mut self, attachments: Attachments<'_>) -> EchoId {
        if attachments.is_empty() {
            return EchoId::NONE;
        }
        let id = self.free.pop().unwrap_or_else(|| {
            self.entries.push(Echo::default());
            EchoId(u32::try_from(self.entries.len() - 1).expect("orders and trades are counted in 32 bits"))
        });
        let echo = &mut self.entries[id.0 as usize];
        echo.attachments.set(attachments);
        echo.users = 1;
        id
    }

    /// Returns a handle to the stored attachments `id`, extended with the full strings of any `keys` that are
    /// hashes of longer ids. The strings are taken from `source`. The caller must release the returned
    /// reference.
    #[inline]
    pub(crate) fn with_strings<const N: usize>(
        &mut self,
        id: EchoId,
        keys: [ClOrdId; N],
        source: StringSource<'_>,
    ) -> EchoId {
        if keys.iter().any(|key| key.is_hashed()) {
            return self.copy_with_strings(id, &keys, source);
        }
        self.share(id);
        id
    }

    #[inline(never)]
    fn copy_with_strings(&mut self, id: EchoId, keys: &[ClOrdId], source: StringSource<'_>) -> EchoId {
        let mut all = std::mem::take(&mut self.scratch);
        all.set(self.get(id));
        let source = match source {
            StringSource::Command(attached) => attached,
            StringSource::Order(other) => self.get(other),
        };
        keys.iter()
            .filter_map(|key| source.attached_string(*key))
            .for_each(|string| _ = all.add_string(string.as_bytes()));
        let id = self.keep(all.get());
        self.scratch = all;
        id
    }

    /// Stores a copy of the attachments `id` with `value` added. The caller owns one reference.
    pub(crate) fn with_value(&mut self, id: EchoId, value: &impl Attachment) -> EchoId {
        let mut all = std::mem::take(&mut self.scratch);
        all.set(self.get(id));
        all.add(value);
        let id = self.keep(all.get());
        self.scratch = all;
        id
    }

    /// The attachments `id` with `value` added, for one event. Unlike [`Echoes::with_value`], it stores nothing.
    #[inline]
    pub(crate) fn lend_with(&mut self, id: EchoId, value: &impl Attachment) -> Attachments<'_> {
        match self.entries.get(id.0 as usize) {
            Some(echo) => self.scratch.set(echo.attachments.get()),
            None => self.scratch.clear(),
        }
        self.scratch.add(value);
        self.scratch.get()
    }

    /// Stores a copy of the attachments `id` that lacks these kinds. The caller owns one reference.
    pub(crate) fn without<const N: usize>(&mut self, id: EchoId, kinds: [AttachmentKind; N]) -> EchoId {
        let mut rest = AttachmentBuffer::default();
        rest.set(self.get(id));
        kinds.into_iter().for_each(|kind| rest.remove(kind));
        self.keep(rest.get())
    }

    /// Exchanges the caller's reference to the attachments `id` for one to a copy that has `value`, in place of
    /// any earlier value of its kind.
    pub(crate) fn replace_value<T: Attachment>(&mut self, id: EchoId, value: &T) -> EchoId {
        let mut all = std::mem::take(&mut self.scratch);
        all.set(self.get(id));
        if all.get().get(T::KIND).is_some() {
            all.replace(value);
        } else {
            all.add(value);
        }
        let copy = self.keep(all.get());
        self.scratch = all;
        self.release(id);
        copy
    }

    #[inline]
    pub(crate) fn get(&self, id: EchoId) -> Attachments<'_> {
        self.entries.get(id.0 as usize).map_or(Attachments::NONE, |echo| echo.attachments.get())
    }

    pub(crate) fn is_in_use(&self) -> bool {
        self.free.len() < self.entries.len()
    }

    /// Increments the reference count.
    #[inline]
    pub(crate) fn share(&mut self, id: EchoId) {
        if let Some(echo) = self.entries.get_mut(id.0 as usize) {
            echo.users += 1;
        }
    }

    /// Decrements the reference count, and frees the entry at zero.
    #[inline]
    pub(crate) fn release(&mut self, id: EchoId) {
        if let Some(echo) = self.entries.get_mut(id.0 as usize) {
            echo.users -= 1;
            if echo.users == 0 {
                self.free.push(id);
            }
        }
    }

    /// Whether the reference counts match exactly the references in `users`.
    pub(crate) fn has_users(&self, users: impl Iterator<Item = EchoId>) -> bool {
        let mut counts = vec![0; self.entries.len()];
        users.filter(|id| *id != EchoId::NONE).for_each(|id| counts[id.0 as usize] += 1);
        self.entries.iter().map(|echo| echo.users).eq(counts)
    }
}
