//! The snapshot sections for the ledger's settings, added in snapshot version 11.

use crate::Ledger;
use crate::limits::MAX_MONEY;
use crate::{Bounds, Hold, HoldKind};
use collections::records;
use collections::sections::{Flag, SectionError, read_record, read_section, write_section};
use exchange_messages::batch::{Label, LedgerRights, LinkState, NO_LOWEST};
use exchange_messages::{AccountId, ClOrdId, CurrencyId, Money, ParticipantId};
use std::io::{self, Read, Write};
use wire::Nanos;
use zerocopy::IntoBytes;

records! {
    /// A balance's bounds. `Bounds::incoming` is not stored, because it is recomputed from the holds.
    BoundsRecord { account: AccountId, currency: CurrencyId, lowest: Money, highest: Money, }
    /// Extra fields of a hold, written only if any differs from its default. Sorted by participant and id.
    HoldDetailsRecord { participant: ParticipantId, id: ClOrdId, number: u8, label: Label, is_bounded: Flag, }
    RightsRecord { participant: ParticipantId, rights: LedgerRights, }
    LinkRecord { via: AccountId, link: LinkState, }
    MovesRecord { account: AccountId, currency: CurrencyId, moves: u32, }
    RebookedRecord { participant: ParticipantId, id: ClOrdId, amount: Money, }
    /// A header, followed by a string of `length` bytes.
    StringRecord { participant: ParticipantId, length: u8, }
    MovementRecord { id: ClOrdId, fields: u64, }
}

impl Ledger {
    pub(super) fn write_settings(&self, to: &mut dyn Write) -> io::Result<()> {
        let settings = &self.settings;
        to.write_all(settings.history.as_bytes())?;
        let bounds = settings.bounds.iter();
        write_section(
            to,
            bounds.map(|(&(account, currency), &Bounds { lowest, highest, .. })| BoundsRecord {
                account,
                currency,
                lowest,
                highest,
            }),
        )?;
        let has_details =
            |hold: &&Hold| hold.number != 0 || hold.label != Label::default() || hold.is_bounded;
        let mut holds: Vec<&Hold> = self.holds.iter().filter(has_details).collect();
        holds.sort_unstable_by_key(|hold| (hold.participant, hold.id));
        write_section(
            to,
            holds.into_iter().map(|&Hold { participant, id, number, label, is_bounded, .. }| {
                HoldDetailsRecord { participant, id, number, label, is_bounded: is_bounded.into() }
            }),
        )?;
        write_section(to, settings.restricted_by_owner.iter().copied())?;
        write_section(
            to,
            settings.rights.iter().map(|(&participant, &rights)| RightsRecord { participant, rights }),
        )?;
        write_section(to, settings.links.iter().map(|(&via, &link)| LinkRecord { via, link }))?;
        write_section(
            to,
            settings.moves.iter().map(|(&(account, currency), &moves)| MovesRecord {
                account,
                currency,
                moves,
            }),
        )?;
        let rebooked = settings.rebooked.iter();
        write_section(
            to,
            rebooked.map(|(&(participant, id), &amount)| RebookedRecord { participant, id, amount }),
        )?;
        write_section(to, settings.movements.iter().map(|(&id, &fields)| MovementRecord { id, fields }))?;
        to.write_all(&(self.strings.kept.len() as u64).to_le_bytes())?;
        self.strings.kept.iter().try_for_each(|(&(participant, _), string)| {
            to.write_all(StringRecord { participant, length: string.len() as u8 }.as_bytes())?;
            to.write_all(string.as_bytes())
        })
    }

    pub(super) fn read_settings(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        self.settings.history = read_record(from, "history")?;
        read_section(from, "bounds", |BoundsRecord { account, currency, lowest, highest }| {
            self.accounts.opened.cash(account, currency)?;
            (lowest == NO_LOWEST || (-MAX_MONEY.0..=MAX_MONEY.0).contains(&lowest.0)).then_some(())?;
            self.settings.bounds.insert((account, currency), Bounds { lowest, highest, incoming: Money(0) });
            Some(())
        })?;
        read_section(
            from,
            "details of holds",
            |HoldDetailsRecord { participant, id, number, label, is_bounded }| {
                let mut kinds = [HoldKind::Transfer, HoldKind::Sent].into_iter();
                let at = kinds.find_map(|kind| self.find_hold(participant, &id, kind, Nanos(0)))?;
                let expires = self.holds.expires(self.holds.get(at));
                let hold = self.remove_hold(at);
                self.add_hold(Hold { number, label, is_bounded: is_bounded == Flag::Yes, ..hold }, expires);
                Some(())
            },
        )?;
        let settings = &mut self.settings;
        read_section(from, "restricted accounts", |account| {
            settings.restricted_by_owner.insert(account).then_some(())
        })?;
        let once = |before: bool| (!before).then_some(());
        read_section(from, "rights", |RightsRecord { participant, rights }| {
            once(settings.rights.insert(participant, rights).is_some())
        })?;
        read_section(from, "links", |LinkRecord { via, link }| {
            once(settings.links.insert(via, link).is_some())
        })?;
        read_section(from, "moves", |MovesRecord { account, currency, moves }| {
            once(settings.moves.insert((account, currency), moves).is_some())
        })?;
        read_section(from, "rebooked money", |RebookedRecord { participant, id, amount }| {
            once(amount <= Money(0) || settings.rebooked.insert((participant, id), amount).is_some())
        })?;
        read_section(from, "movements", |MovementRecord { id, fields }| {
            once(settings.movements.insert(id, fields).is_some())
        })?;
        let (section, mut buffer) = ("strings", [0; 1 << u8::BITS]);
        for _ in 0..read_record::<u64>(from, section)? {
            let StringRecord { participant, length } = read_record(from, section)?;
            let bytes = &mut buffer[..length.into()];
            from.read_exact(bytes)?;
            let key = ClOrdId::key_of(bytes)
                .ok()
                .map(|key| (participant, key))
                .filter(|key| self.has_string_key(*key));
            let (key, string) =
                key.zip(std::str::from_utf8(bytes).ok()).ok_or(SectionError::Record { section })?;
            self.strings.kept.insert(key, string.into());
        }
        Ok(())
    }
}
