//! Validates the configured currencies, participants, accounts and sessions.

use super::calendar::schedule;
use super::instruments::{MAX_QUANTITY, quantity};
use super::market::{
    AccountEntry, CurrencyEntry, DropCopyEntry, LimitsEntry, MoneyDeposit, ParticipantEntry, PermissionEntry,
    SessionEntry, SessionLimits, ShareDeposit,
};
use crate::parse_scaled;
use crate::raw::{self, File};
use ::calendar::SessionSchedule;
use exchange_messages::customers::FIRST_CREATED;
use exchange_messages::terms::{CancelOnDisconnect, Checks, InstrumentTerms, MOST_DROP_COPIES, MassScope};
use exchange_messages::{
    AccountId, CurrencyCode, CurrencyId, InstrumentId, Money, ParticipantId, ParticipantName, Qty,
};
use node::ConfigurationError;
use node::configuration::{COMP_ID_RULE, is_comp_id};
use node::configuration::{SourceFile, ascii};
use std::collections::{BTreeMap, BTreeSet};
use toml::Spanned;
use wire::{Nanos, SessionId};

/// The maximum number of decimal places of a currency.
const MAX_DECIMALS: u8 = 18;
/// The maximum amount of money, in the currency's smallest unit. It keeps sums of amounts far from
/// overflowing an `i128`.
const MAX_AMOUNT: i128 = 1_000_000_000_000_000_000_000_000_000_000;

/// The maximum number of sessions that an engine supports. A `[[session]]` entry can define many sessions
/// through its `count` key. That key is checked against this limit before the sessions are generated, so that
/// a mistyped number cannot exhaust memory.
const MAX_SESSIONS: u32 = 1 << 20;

/// Checks that an id is unique and below the engine's limit.
fn check_id(ids: &mut BTreeSet<u32>, what: &str, id: u32, below: u32, limit: &str) -> Result<(), String> {
    if id == 0 || id >= below {
        let most = below.saturating_sub(1);
        return Err(format!("{what} id {id} must be between 1 and {most} ([engine] {limit})"));
    }
    if !ids.insert(id) {
        return Err(format!("{what} id {id} is taken"));
    }
    Ok(())
}

/// Validates the `[[currency]]` entries.
pub(super) fn currencies(
    source: &SourceFile<'_>,
    file: &File,
) -> Result<Vec<CurrencyEntry>, ConfigurationError> {
    let mut ids = BTreeSet::new();
    let mut codes = BTreeSet::new();
    let mut currencies = Vec::new();
    for entry in &file.currency {
        let raw = entry.get_ref();
        let reject = |reason: String| source.error_at(entry, reason);
        check_id(&mut ids, "currency", raw.id.into(), file.engine.currencies, "currencies")
            .map_err(reject)?;
        let code = ascii(&raw.code, CurrencyCode::new)
            .map_err(|error| reject(format!("currency \"{}\": the code {error}", raw.code)))?;
        if !codes.insert(code) {
            return Err(reject(format!("two currencies have the code \"{code}\"")));
        }
        if raw.decimals > MAX_DECIMALS {
            return Err(reject(format!("currency \"{code}\": decimals must not be above {MAX_DECIMALS}")));
        }
        currencies.push(CurrencyEntry { id: CurrencyId(raw.id), code, decimals: raw.decimals });
    }
    Ok(currencies)
}

/// Validates the `[[participant]]` entries.
pub(super) fn participants(
    source: &SourceFile<'_>,
    file: &File,
) -> Result<Vec<ParticipantEntry>, ConfigurationError> {
    let mut ids = BTreeSet::new();
    let mut names = BTreeSet::new();
    let mut participants = Vec::new();
    for entry in &file.participant {
        let raw = entry.get_ref();
        let reject = |reason: String| source.error_at(entry, reason);
        check_id(&mut ids, "participant", raw.id, file.engine.participants, "participants")
            .map_err(reject)?;
        let name = ascii(&raw.name, ParticipantName::new)
            .map_err(|error| reject(format!("participant {}: the name {error}", raw.id)))?;
        if !names.insert(name) {
            return Err(reject(format!("two participants are called \"{name}\"")));
        }
        participants.push(ParticipantEntry { id: ParticipantId(raw.id), name, verified: raw.verified });
    }
    Ok(participants)
}

/// Checks that a participant with this id is configured.
fn participant(participants: &[ParticipantEntry], id: u32) -> Result<ParticipantId, String> {
    let found = participants.iter().find(|entry| entry.id.0 == id);
    found.map(|entry| entry.id).ok_or_else(|| format!("no [[participant]] has the id {id}"))
}

/// Validates the `[[session]]` entries.
pub(super) fn sessions(
    source: &SourceFile<'_>,
    file: &File,
    participants: &[ParticipantEntry],
) -> Result<Vec<SessionEntry>, ConfigurationError> {
    let mut ids = BTreeSet::new();
    let mut names = BTreeSet::new();
    let mut sessions = Vec::new();
    for entry in &file.session {
        let raw = entry.get_ref();
        let reject = |reason: String| source.error_at(entry, reason);
        let participant = match raw.participant {
            None => ParticipantId(0),
            Some(id) => participant(participants, id)
                .map_err(|reason| reject(format!("session \"{}\": {reason}", raw.comp_id)))?,
        };
        let limits = limits(&file.fix, raw).map_err(reject)?;
        let cancel = cancel_on_disconnect(raw).map_err(reject)?;
        let schedule =
            schedule(file, raw).map_err(|reason| reject(format!("session \"{}\": {reason}", raw.comp_id)))?;
        for (id, comp_id) in session_ids(raw).map_err(reject)? {
            check_id(&mut ids, "session", id, file.engine.sessions, "sessions").map_err(reject)?;
            if !is_comp_id(&comp_id) {
                return Err(reject(format!("session \"{comp_id}\": {COMP_ID_RULE}")));
            }
            if !names.insert(comp_id.clone()) {
                return Err(reject(format!("two sessions have the CompID \"{comp_id}\"")));
            }
            let (id, version) = (SessionId(id), raw.version.into());
            sessions.push(SessionEntry {
                id,
                comp_id,
                version,
                participant,
                limits,
                cancel,
                copies: Vec::new(),
                schedule: schedule.clone(),
            });
        }
    }
    drop_copies(source, file, participants, &mut sessions)?;
    Ok(sessions)
}

/// The default limits and schedule from `[fix]`, which apply to sessions created at run time.
pub(super) fn created_sessions(file: &File) -> (SessionLimits, SessionSchedule) {
    let default_session: raw::Session =
        toml::from_str("id = 0\ncomp_id = \"\"").expect("a session with the keys that it must have");
    // The `[fix]` schedule may be invalid by itself if every configured session overrides it. Fall back to
    // the default in that case.
    let schedule = schedule(file, &default_session).unwrap_or_default();
    let limit = |value: u32| if value == 0 { u32::MAX } else { value };
    let (rate, in_flight) = (limit(file.fix.max_rate), limit(file.fix.max_in_flight));
    (SessionLimits { rate, hard_rate: limit(file.fix.hard_rate).max(rate), in_flight }, schedule)
}

/// Validates each session's `drop_copy` setting, and records in `sessions` whose execution reports that
/// session receives copies of.
fn drop_copies(
    source: &SourceFile<'_>,
    file: &File,
    participants: &[ParticipantEntry],
    sessions: &mut [SessionEntry],
) -> Result<(), ConfigurationError> {
    let mut readers: BTreeMap<(MassScope, u32), usize> = BTreeMap::new();
    for entry in &file.session {
        let raw = entry.get_ref();
        let Some(asked) = &raw.drop_copy else { continue };
        let reject =
            |reason: String| source.error_at(entry, format!("session \"{}\": {reason}", raw.comp_id));
        let copies = copied(asked, file, participants, sessions).map_err(reject)?;
        for (id, _) in session_ids(raw).map_err(reject)? {
            if copies.contains(&DropCopyEntry { scope: MassScope::Session, subject: id }) {
                return Err(reject("a session has no copies of its own reports".to_owned()));
            }
            for DropCopyEntry { scope, subject } in &copies {
                let count = readers.entry((*scope, *subject)).or_default();
                *count += 1;
                if *count > MOST_DROP_COPIES {
                    let reason =
                        format!("the same reports are copied to more than {MOST_DROP_COPIES} sessions");
                    return Err(reject(reason));
                }
            }
            if let Some(session) = sessions.iter_mut().find(|session| session.id.0 == id) {
                session.copies.clone_from(&copies);
            }
        }
    }
    Ok(())
}

/// Resolves a `drop_copy` setting into the participants, accounts and sessions whose execution reports are to
/// be copied. Fails if the list is empty, or if an item is unknown or repeated.
fn copied(
    asked: &raw::DropCopy,
    file: &File,
    participants: &[ParticipantEntry],
    sessions: &[SessionEntry],
) -> Result<Vec<DropCopyEntry>, String> {
    let mut copies = Vec::new();
    for id in &asked.participants {
        // Customers are not in the file. The exchange rejects one that it does not know.
        let subject = if *id >= FIRST_CREATED { *id } else { participant(participants, *id)?.0 };
        copies.push(DropCopyEntry { scope: MassScope::Participant, subject });
    }
    for id in &asked.accounts {
        let there = file.account.iter().any(|account| account.get_ref().id == *id);
        there.then_some(()).ok_or_else(|| format!("no [[account]] has the id {id}"))?;
        copies.push(DropCopyEntry { scope: MassScope::Account, subject: *id });
    }
    for comp_id in &asked.sessions {
        let found = sessions.iter().find(|session| session.comp_id == *comp_id);
        let subject = found.ok_or_else(|| format!("no session has the CompID \"{comp_id}\""))?.id.0;
        copies.push(DropCopyEntry { scope: MassScope::Session, subject });
    }
    let mut seen = BTreeSet::new();
    if copies.is_empty() || !copies.iter().all(|copied| seen.insert((copied.scope, copied.subject))) {
        return Err("drop_copy must name participants, accounts or sessions, each once".to_owned());
    }
    Ok(copies)
}

/// Expands an entry into the ids and CompIDs of its sessions. An entry with `count` defines several.
fn session_ids(raw: &raw::Session) -> Result<Vec<(u32, String)>, String> {
    let Some(count) = raw.count else { return Ok(vec![(raw.id, raw.comp_id.clone())]) };
    if count == 0 || raw.comp_id.matches('#').count() != 1 {
        let reason = "count must be above 0, and # stand once in comp_id, for the number of each session";
        return Err(format!("session \"{}\": {reason}", raw.comp_id));
    }
    let last = raw.id.saturating_add(count);
    if last > MAX_SESSIONS {
        let reason =
            format!("with count = {count} the ids would be out of range: keep them below {MAX_SESSIONS}");
        return Err(format!("session \"{}\": {reason}", raw.comp_id));
    }
    Ok((raw.id..last).map(|id| (id, raw.comp_id.replace('#', &id.to_string()))).collect())
}

/// Validates a session's cancel-on-disconnect policy and grace period.
fn cancel_on_disconnect(raw: &raw::Session) -> Result<CancelOnDisconnect, String> {
    let after = raw.cancel_after.map_or(Nanos(0), |after| after.0);
    let most = Nanos::from_millis(CancelOnDisconnect::MOST_AFTER_MS.into());
    let after_ms = after.0 / Nanos::MILLI.0;
    match u32::try_from(after_ms) {
        Ok(after_ms) if after <= most && after == Nanos::from_millis(after_ms.into()) => {
            Ok(CancelOnDisconnect { when: raw.cancel_when.into(), reserved: 0, after_ms })
        }
        _ => {
            let reason = "cancel_after must be a number of milliseconds, and at most 60s";
            Err(format!("session \"{}\": {reason}", raw.comp_id))
        }
    }
}

/// The limits of a session: its own, or those of `[fix]`.
fn limits(fix: &raw::Fix, raw: &raw::Session) -> Result<SessionLimits, String> {
    // 0 stands for no limit.
    let limit = |own: Option<u32>, of_all: u32| match own.unwrap_or(of_all) {
        0 => u32::MAX,
        limit => limit,
    };
    let limits = SessionLimits {
        rate: limit(raw.max_rate, fix.max_rate),
        hard_rate: limit(raw.hard_rate, fix.hard_rate),
        in_flight: limit(raw.max_in_flight, fix.max_in_flight),
    };
    if limits.hard_rate < limits.rate {
        return Err(format!(
            "session \"{}\": hard_rate ({}) must not be below max_rate ({})",
            raw.comp_id, limits.hard_rate, limits.rate
        ));
    }
    Ok(limits)
}

/// Validates the `[[account]]` entries.
pub(super) fn accounts(
    source: &SourceFile<'_>,
    file: &File,
    currencies: &[CurrencyEntry],
    participants: &[ParticipantEntry],
    instruments: &[InstrumentTerms],
) -> Result<Vec<AccountEntry>, ConfigurationError> {
    let known = References { source, currencies, instruments };
    let mut ids = BTreeSet::new();
    let mut accounts = Vec::new();
    for entry in &file.account {
        let raw = entry.get_ref();
        let reject = |reason: String| source.error_at(entry, reason);
        check_id(&mut ids, "account", raw.id, file.engine.accounts, "accounts").map_err(reject)?;
        let participant = participant(participants, raw.participant)
            .map_err(|reason| reject(format!("account {}: {reason}", raw.id)))?;
        let id = AccountId(raw.id);
        accounts.push(AccountEntry {
            id,
            participant,
            money: raw.money.iter().map(|entry| known.money(id, entry)).collect::<Result<_, _>>()?,
            shares: raw.shares.iter().map(|entry| known.shares(id, entry)).collect::<Result<_, _>>()?,
            limits: raw.limits.iter().map(|entry| known.limits(id, entry)).collect::<Result<_, _>>()?,
            permissions: raw
                .permissions
                .iter()
                .map(|entry| known.permitted(id, entry))
                .collect::<Result<_, _>>()?,
        });
        let made = &accounts[accounts.len() - 1];
        if let Some(at) = repeated(made.limits.iter().map(|limited| limited.instrument)) {
            return Err(
                source.error_at(&raw.limits[at], format!("account {id}: these limits are given twice"))
            );
        }
        if let Some(at) = repeated(made.permissions.iter().map(|permitted| permitted.instrument)) {
            let reason = format!("account {id}: this permission is given twice");
            return Err(source.error_at(&raw.permissions[at], reason));
        }
    }
    Ok(accounts)
}

/// The index of the first duplicate instrument.
fn repeated(instruments: impl Iterator<Item = InstrumentId>) -> Option<usize> {
    let mut seen = BTreeSet::new();
    instruments.enumerate().find(|(_, instrument)| !seen.insert(*instrument)).map(|(at, _)| at)
}

/// The currencies and instruments that an account can refer to.
struct References<'a> {
    source: &'a SourceFile<'a>,
    currencies: &'a [CurrencyEntry],
    instruments: &'a [InstrumentTerms],
}

impl References<'_> {
    fn currency(&self, code: &str) -> Result<&CurrencyEntry, String> {
        let found = self.currencies.iter().find(|currency| currency.code.as_bytes() == code.as_bytes());
        found.ok_or_else(|| format!("no [[currency]] has the code \"{code}\""))
    }

    fn instrument(&self, symbol: &str) -> Result<&InstrumentTerms, String> {
        let found = self.instruments.iter().find(|terms| { terms.symbol }.as_bytes() == symbol.as_bytes());
        found.ok_or_else(|| format!("no [[instrument]] has the symbol \"{symbol}\""))
    }

    /// The instrument that an account's `key` names, if its orders are checked against accounts at all.
    fn checked_instrument(&self, symbol: &str, key: &str) -> Result<&InstrumentTerms, String> {
        let terms = self.instrument(symbol)?;
        if terms.checks == Checks::None {
            return Err(format!(
                "{key} have no effect in {symbol}, which has checks = \"none\": remove them"
            ));
        }
        Ok(terms)
    }

    fn money(
        &self,
        account: AccountId,
        entry: &Spanned<raw::MoneyDeposit>,
    ) -> Result<MoneyDeposit, ConfigurationError> {
        let raw = entry.get_ref();
        let deposit = || -> Result<MoneyDeposit, String> {
            let currency = self.currency(&raw.currency)?;
            let amount = amount("amount", &raw.amount, currency.decimals)?;
            Ok(MoneyDeposit { currency: currency.id, amount })
        };
        deposit().map_err(|reason| self.source.error_at(entry, format!("account {account}: {reason}")))
    }

    fn shares(
        &self,
        account: AccountId,
        entry: &Spanned<raw::ShareDeposit>,
    ) -> Result<ShareDeposit, ConfigurationError> {
        let raw = entry.get_ref();
        let deposit = || -> Result<ShareDeposit, String> {
            let terms = self.checked_instrument(&raw.symbol, "shares")?;
            let qty = quantity("qty", &raw.qty, terms.quantity_decimals())?;
            if qty == Qty(0) {
                return Err(format!("qty must be between 1 and {MAX_QUANTITY}"));
            }
            Ok(ShareDeposit { instrument: terms.instrument, qty })
        };
        deposit().map_err(|reason| self.source.error_at(entry, format!("account {account}: {reason}")))
    }

    fn limits(
        &self,
        account: AccountId,
        entry: &Spanned<raw::Limits>,
    ) -> Result<LimitsEntry, ConfigurationError> {
        let raw = entry.get_ref();
        let limited = || -> Result<LimitsEntry, String> {
            let terms =
                raw.symbol.as_deref().map(|symbol| self.checked_instrument(symbol, "limits")).transpose()?;
            // Instruments can differ in their quantity decimals, so a limit for all instruments is given as
            // an integer in each one's smallest unit.
            let decimals = terms.map_or(0, InstrumentTerms::quantity_decimals);
            let limit = |name, given: &Option<raw::Quantity>| {
                given.as_ref().map(|given| quantity(name, given, decimals)).transpose()
            };
            let order_value = match raw.order_value.as_deref() {
                None => None,
                Some("0") => Some(Money(0)),
                Some(text) => Some(amount("order_value", text, self.decimals_of_value(raw, terms)?)?),
            };
            Ok(LimitsEntry {
                instrument: terms.map_or(InstrumentId::ALL, |terms| terms.instrument),
                limits: crate::NamedLimits {
                    order_qty: limit("order_qty", &raw.order_qty)?,
                    order_value,
                    position: limit("position", &raw.position)?,
                    day_volume: limit("day_volume", &raw.day_volume)?,
                    open_orders: raw.open_orders,
                },
            })
        };
        limited().map_err(|reason| self.source.error_at(entry, format!("account {account}: {reason}")))
    }

    fn permitted(
        &self,
        account: AccountId,
        entry: &Spanned<raw::Permitted>,
    ) -> Result<PermissionEntry, ConfigurationError> {
        let raw = entry.get_ref();
        let terms = raw.symbol.as_deref().map(|symbol| self.instrument(symbol)).transpose();
        let terms =
            terms.map_err(|reason| self.source.error_at(entry, format!("account {account}: {reason}")))?;
        let instrument = terms.map_or(InstrumentId::ALL, |terms| terms.instrument);
        Ok(PermissionEntry { instrument, permission: raw.may.into() })
    }

    /// The decimals of `order_value`: those of the instrument's currency, or of its price if it has no
    /// currency. Limits for all instruments must name a currency.
    fn decimals_of_value(&self, raw: &raw::Limits, terms: Option<&InstrumentTerms>) -> Result<u8, String> {
        match (&raw.currency, terms) {
            (Some(code), None) => Ok(self.currency(code)?.decimals),
            (Some(_), Some(_)) => {
                Err("limits of one symbol are in that symbol's currency: name none".to_owned())
            }
            (None, None) => Err("order_value for all symbols needs a currency = \"CODE\"".to_owned()),
            (None, Some(terms)) => {
                let currency = self.currencies.iter().find(|currency| currency.id == { terms.currency });
                Ok(currency.map_or(terms.value_decimals(), |currency| currency.decimals))
            }
        }
    }
}

fn amount(name: &str, text: &str, decimals: u8) -> Result<Money, String> {
    let amount = parse_scaled(text, decimals).map_err(|reason| format!("{name}: {reason}"))?;
    if !(1..=MAX_AMOUNT).contains(&amount) {
        return Err(format!("{name} must be between 1 and {MAX_AMOUNT} of the smallest unit"));
    }
    Ok(Money(amount))
}
