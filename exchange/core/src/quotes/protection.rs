//! Market-maker protection. It counts the fills of a participant's quotes, and their quantity per instrument
//! or group. When a count reaches its limit within the time window, the affected quotes are queued to be
//! [pulled](crate::quotes::pulled_quotes).

use crate::exchange::Exchange;
use crate::orders::QuoteKey;
use exchange_messages::command::MassQuote;
use exchange_messages::quotes::{
    Protection, PullAtHalt, PullCause, PullOnDisconnect, PullReason, QuantityProtection, QuoteEntry,
};
use exchange_messages::terms::Side;
use exchange_messages::{ExchangeRules, InstrumentId, ParticipantId, Qty};
use std::collections::{BTreeMap, BTreeSet};
use wire::{Attachments, Nanos, SessionId};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// Identifies a market maker: `(participant, 0)`, or `(0, session)` for a session without a participant.
pub(crate) type MarketMaker = (ParticipantId, SessionId);

/// Identifies a quantity counter: `(maker, group, 0)` for a group of instruments, or `(maker, 0, instrument)`
/// for a single one.
pub(crate) type GroupKey = (MarketMaker, u16, InstrumentId);

/// Filled quantities are scaled to this many decimals, the most that any instrument can have, so that they
/// can be summed over a group of instruments with different decimals.
const COMMON_DECIMALS: u8 = 12;

/// The count of one market maker's fills.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ProtectionState {
    pub(crate) limit: Protection,
    pub(crate) window_began: Nanos,
    pub(crate) fills: u32,
    /// Whether the protection has tripped and the market maker has not yet reset it.
    pub(crate) is_suspended: bool,
}

/// A market maker's filled quantities in one protection group during the current window.
#[derive(Clone, Copy, Debug, Default, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub(crate) struct GroupState {
    limit: QuantityProtection,
    window_began: Nanos,
    bought: u128,
    sold: u128,
    is_suspended: bool,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Protections {
    pub(crate) makers: BTreeMap<MarketMaker, ProtectionState>,
    /// The group id of each protected instrument; 0 if the instrument is counted on its own.
    pub(crate) members: BTreeMap<(MarketMaker, InstrumentId), u16>,
    pub(crate) groups: BTreeMap<GroupKey, GroupState>,
    /// The sessions that want their quotes pulled at a halt. `on_disconnect` lists those that want it when
    /// their connection ends.
    pub(crate) at_halt: BTreeSet<SessionId>,
    pub(crate) on_disconnect: BTreeSet<SessionId>,
    /// The sessions whose protection has tripped. Their quotes are pulled once the incoming order finishes
    /// matching. Empty between commands.
    pub(crate) due: Vec<(SessionId, PullCause)>,
}

fn group_key(maker: MarketMaker, group: u16, instrument: InstrumentId) -> GroupKey {
    (maker, group, if group == 0 { instrument } else { InstrumentId(0) })
}

fn in_common_units(qty: Qty, decimals: u8) -> u128 {
    u128::from(qty.0) * 10_u128.pow(COMMON_DECIMALS.saturating_sub(decimals).into())
}

/// Whether `now` is inside the counting window that started at `began`. An operator can set the log's clock
/// back, so `now` may also lie before the window.
fn is_within(began: Nanos, window_ms: u32, now: Nanos) -> bool {
    (began..began.saturating_add(Nanos::from_millis(window_ms.into()))).contains(&now)
}

impl ProtectionState {
    /// Counts a fill. Returns true if this fill trips the protection.
    fn count(&mut self, now: Nanos) -> bool {
        if self.fills == 0 || !is_within(self.window_began, self.limit.window_ms, now) {
            (self.window_began, self.fills) = (now, 0);
        }
        self.fills = self.fills.saturating_add(1);
        self.fills >= self.limit.fills && !std::mem::replace(&mut self.is_suspended, true)
    }
}

impl GroupState {
    /// Adds a fill's quantity. If this fill trips the protection, returns which limit it reached.
    fn count(&mut self, side: Side, qty: u128, now: Nanos) -> Option<PullReason> {
        let Self { limit, window_began, mut bought, mut sold, is_suspended } = *self;
        if (bought, sold) == (0, 0) || !is_within(window_began, limit.window_ms, now) {
            (self.window_began, bought, sold) = (now, 0, 0);
        }
        let sum = if side == Side::Buy { &mut bought } else { &mut sold };
        *sum = sum.saturating_add(qty);
        (self.bought, self.sold) = (bought, sold);
        let reaches = |sum, most| most != Qty(0) && sum >= in_common_units(most, limit.decimals);
        let reason = match (
            reaches(bought.saturating_add(sold), limit.qty),
            reaches(bought.abs_diff(sold), limit.net_qty),
        ) {
            (true, _) => PullReason::Quantity,
            (_, true) => PullReason::NetQuantity,
            _ => return None,
        };
        self.is_suspended = true;
        (!is_suspended).then_some(reason)
    }
}

impl Protections {
    #[inline]
    pub(crate) fn has_due(&self) -> bool {
        !self.due.is_empty()
    }

    pub(crate) fn group_of(&self, maker: MarketMaker, instrument: InstrumentId) -> Option<GroupKey> {
        self.members.get(&(maker, instrument)).map(|group| group_key(maker, *group, instrument))
    }

    /// A market maker's protection groups. A group is yielded once per member instrument.
    fn groups_of(&self, maker: MarketMaker) -> impl Iterator<Item = GroupKey> {
        let members = self.members.range((maker, InstrumentId(0))..=(maker, InstrumentId::ALL));
        members.map(move |((_, instrument), group)| group_key(maker, *group, *instrument))
    }

    /// Sets or removes an instrument's quantity limits. Restating the limits does not reset the counters.
    fn set_limits(&mut self, maker: MarketMaker, instrument: InstrumentId, limit: QuantityProtection) {
        let (before, key) = (self.group_of(maker, instrument), group_key(maker, limit.group, instrument));
        let has_limit = (limit.qty, limit.net_qty) != (Qty(0), Qty(0));
        if has_limit {
            self.members.insert((maker, instrument), limit.group);
            self.groups.entry(key).or_default().limit = limit;
        } else {
            self.members.remove(&(maker, instrument));
        }
        if let Some(left) = before.filter(|before| *before != key || !has_limit)
            && self.groups_of(maker).all(|other| other != left)
        {
            self.groups.remove(&left);
        }
    }

    /// Forgets the instruments for which `exists` does not hold, and the groups that are left empty.
    pub(crate) fn retain(&mut self, exists: impl Fn(InstrumentId) -> bool) {
        self.members.retain(|(_, id), _| exists(*id));
        let used: BTreeSet<_> =
            self.members.iter().map(|(&(maker, id), group)| group_key(maker, *group, id)).collect();
        self.groups.retain(|key, _| used.contains(key));
    }

    fn reset_group(&mut self, key: GroupKey) {
        if let Some(state) = self.groups.get_mut(&key) {
            *state = GroupState { limit: state.limit, ..GroupState::default() };
        }
    }
}

impl Exchange {
    pub(crate) fn market_maker(&self, session: SessionId) -> MarketMaker {
        match self.sessions.participant(session) {
            ParticipantId(0) => (ParticipantId(0), session),
            participant => (participant, SessionId(0)),
        }
    }

    /// Whether the fill count limit has tripped, which blocks the session's quotes in all instruments.
    pub(crate) fn is_suspended(&self, session: SessionId) -> bool {
        self.protections.makers.get(&self.market_maker(session)).is_some_and(|state| state.is_suspended)
    }

    /// Whether a tripped fill count or quantity limit blocks the session's quotes in this instrument.
    pub(crate) fn is_suspended_in(&self, session: SessionId, instrument: InstrumentId) -> bool {
        let group = self.protections.group_of(self.market_maker(session), instrument);
        self.is_suspended(session)
            || group.and_then(|key| self.protections.groups.get(&key)).is_some_and(|state| state.is_suspended)
    }

    /// Applies the protection settings of a mass quote. Restating a limit does not reset its counter, so a
    /// client can include its limits in every mass quote.
    pub(crate) fn set_protection(
        &mut self,
        command: &MassQuote,
        entries: &[QuoteEntry],
        attached: Attachments<'_>,
    ) {
        let (session, maker) = (command.session, self.market_maker(command.session));
        let Self { protections, instruments, rules, .. } = self;
        let state = protections.makers.entry(maker).or_default();
        if command.protection.window_ms != 0 {
            state.limit = command.protection;
        }
        if command.resets_protection {
            *state = ProtectionState { limit: state.limit, ..ProtectionState::default() };
        }
        if !rules.protects_quantities() {
            return;
        }
        let named = entries.iter().map(|entry| entry.name.instrument);
        if let Some(limit) = attached.value() {
            let known = named.clone().filter(|id| {
                (!id.is_contract() || rules.quotes_contracts()) && instruments.get(*id).is_some()
            });
            known.for_each(|id| protections.set_limits(maker, id, limit));
        }
        if command.resets_protection {
            let groups: Vec<_> = if entries.is_empty() {
                protections.groups_of(maker).collect()
            } else {
                named.filter_map(|id| protections.group_of(maker, id)).collect()
            };
            groups.into_iter().for_each(|key| protections.reset_group(key));
        }
        for (sessions, setting) in [
            (&mut protections.at_halt, attached.value().map(|PullAtHalt(pulls)| pulls)),
            (&mut protections.on_disconnect, attached.value().map(|PullOnDisconnect(pulls)| pulls)),
        ] {
            match setting {
                None => {}
                Some(0) => _ = sessions.remove(&session),
                Some(_) => _ = sessions.insert(session),
            }
        }
    }

    #[inline(never)]
    pub(crate) fn count_quote_fill(&mut self, (session, instrument, side): QuoteKey, qty: Qty, now: Nanos) {
        let maker = self.market_maker(session);
        let Self { protections, instruments, .. } = self;
        if protections.makers.get_mut(&maker).is_some_and(|state| state.limit.fills != 0 && state.count(now))
        {
            protections.due.push((session, PullCause { reason: PullReason::Fills, group: 0, instrument }));
        }
        let Some(key @ (_, group, _)) = protections.group_of(maker, instrument) else { return };
        let qty = in_common_units(qty, instruments.existing(instrument).terms.quantity_decimals());
        if let Some(reason) = protections.groups.get_mut(&key).and_then(|state| state.count(side, qty, now)) {
            protections.due.push((session, PullCause { reason, group, instrument }));
        }
    }
}
