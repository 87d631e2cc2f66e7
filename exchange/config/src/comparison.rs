//! Compares the configuration file with the reference data in the log, and finds contradictions, differences
//! and new entries.
//!
//! A sequencer runs this comparison whenever it becomes leader, and sequences nothing in the meantime.
//! Entries are therefore looked up in indexes: a linear search for each one would stall a large market.

use crate::{AccountEntry, CurrencyEntry, Definitions, FoundingCommand, SessionEntry, Venue};
use exchange_messages::command::NameSession;
use exchange_messages::market::MarketTerms;
use exchange_messages::terms::{EngineLimit, InstrumentTerms, Permission, Purpose, RiskLimits};
use exchange_messages::{AccountId, CompId, CurrencyId, InstrumentId, ParticipantId};
use std::collections::BTreeMap;
use std::fmt;
use wire::SessionId;

/// An entry of the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Entry {
    /// `[[currency]]`
    Currency(CurrencyId),
    /// `[[participant]]`
    Participant(ParticipantId),
    /// `[[account]]`
    Account(AccountId),
    /// `[[session]]`
    Session(SessionId),
    /// `[[instrument]]`
    Instrument(InstrumentId),
    /// `[engine]`
    Engine,
}

/// A configuration entry that disagrees with the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contradiction {
    /// The entry.
    pub entry: Entry,
    /// A label that identifies the entry in the file, such as `[[session]] "CLIENT1"`.
    pub name: String,
    /// A message that gives the configured value and the log's value.
    pub what: String,
    /// What the operator can do.
    pub remedy: String,
}

impl fmt::Display for Contradiction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}. {}", self.name, self.what, self.remedy)
    }
}

/// A configuration entry that is not yet defined in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Addition {
    /// The entry.
    pub entry: Entry,
    /// A label that identifies the entry in the file.
    pub name: String,
    /// The commands that define the entry, including its initial money, shares, limits and permissions.
    pub commands: Vec<FoundingCommand>,
    /// The arguments of `lockstep define` that send these commands.
    pub define: String,
}

/// The result of comparing the configuration with the log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Comparison {
    /// Mismatches in values that can never change, so the file must be mistaken. A `[[session]]` with such a
    /// mismatch is not allowed to log on. For all other entries, the log's value applies.
    pub contradictions: Vec<Contradiction>,
    /// Mismatches in values that operators may change. The log's value applies until an operator brings the
    /// log and the file into line.
    pub differences: Vec<Contradiction>,
    /// New entries in dependency order: each refers only to entries in the log or earlier in this list.
    pub additions: Vec<Addition>,
    /// Commands that record a session's CompID in the log, for each session whose CompID the log lacks or
    /// that has been legitimately renamed. The log stores CompIDs since rules version 2.
    pub names: Vec<NameSession>,
}

impl Venue {
    /// Compares the configuration with what the log defines.
    #[must_use]
    pub fn compare(&self, log: &Definitions) -> Comparison {
        let mut found = Comparison::default();
        self.compare_engine_limits(log, &mut found);
        self.compare_currencies(log, &mut found);
        self.compare_participants(log, &mut found);
        self.compare_instruments(log, &mut found);
        self.compare_accounts(log, &mut found);
        for entry in &self.sessions {
            match self.contradiction(entry, log) {
                Some(contradiction) => found.contradictions.push(contradiction),
                None => {
                    found.additions.extend(assignment(entry, log));
                    found.names.extend(name_session(entry, log));
                }
            }
        }
        let mut commands: BTreeMap<Entry, Vec<FoundingCommand>> = BTreeMap::new();
        if !found.additions.is_empty() {
            for founding in self.founding() {
                commands.entry(founding.entry()).or_default().push(founding);
            }
        }
        for addition in &mut found.additions {
            addition.commands = commands.remove(&addition.entry).unwrap_or_default();
        }
        found
    }

    /// Reports the instruments whose bands or corridors differ from the log. `log` must be built from events, since a
    /// sequencer's definitions lack the corridors.
    pub fn compare_protection<'a>(
        &'a self,
        log: &'a Definitions,
    ) -> impl Iterator<Item = Contradiction> + 'a {
        self.instruments.iter().filter_map(|terms| {
            let (id, symbol) = (terms.instrument, terms.symbol);
            (log.protection(id)? != self.protection_over(terms, log)).then(|| Contradiction {
                entry: Entry::Instrument(id),
                name: format!("[[instrument]] \"{symbol}\""),
                what: "its bands, corridors or lead market maker differ from the log".to_owned(),
                remedy: format!(
                    "The log's value applies. To have the exchange follow the file: lockstep bands {symbol}"
                ),
            })
        })
    }

    /// Reports the sessions whose drop copies have other sources in the log. `log` must be built from events.
    pub fn compare_drop_copies<'a>(
        &'a self,
        log: &'a Definitions,
    ) -> impl Iterator<Item = Contradiction> + 'a {
        let differs = |entry: &&SessionEntry| {
            let logged: Vec<_> = log.copies_to(entry.id).collect();
            log.comp_ids.contains_key(&entry.id)
                && (logged.len() != entry.copies.len()
                    || !logged.iter().all(|source| entry.copies.contains(source)))
        };
        self.sessions.iter().filter(differs).map(|entry| Contradiction {
            entry: Entry::Session(entry.id),
            name: format!("[[session]] \"{}\"", entry.comp_id),
            what: "its drop_copy differs from the log".to_owned(),
            remedy: format!(
                "The log's value applies. To have the exchange follow the file: lockstep define --session {}",
                entry.comp_id
            ),
        })
    }

    /// Reports limits that are higher in the file than in the log, because editing the file does not raise
    /// them in a running exchange. A lower value in the file is just the initial limit and is not reported.
    fn compare_engine_limits(&self, log: &Definitions, found: &mut Comparison) {
        for limit in EngineLimit::ALL {
            let (name, configured) = (limit.name(), self.engine.get(limit));
            if let Some(known) = log.engine_limits.get(&(limit as u8)).filter(|known| **known < configured) {
                found.differences.push(Contradiction {
                    entry: Entry::Engine,
                    name: "[engine]".to_owned(),
                    what: format!("{name} = {configured}, but the exchange's limit is {known}"),
                    remedy: format!("To raise it: lockstep raise-limit {name} {configured}"),
                });
            }
        }
    }

    fn compare_currencies(&self, log: &Definitions, found: &mut Comparison) {
        let by_code = lowest_ids(&log.currencies, |(code, _)| *code);
        for entry in &self.currencies {
            let (id, name) = (entry.id, format!("[[currency]] \"{}\"", entry.code));
            let contradiction = |what: String, remedy: String| Contradiction {
                entry: Entry::Currency(id),
                name: name.clone(),
                what,
                remedy,
            };
            let elsewhere = by_code.get(&entry.code);
            let new = "A currency never changes: restore this value, and give a new currency an id and a code of its own";
            match (log.currencies.get(&id), elsewhere) {
                (_, Some(other)) if *other != id => found.contradictions.push(contradiction(
                    format!("id = {id}, but in the log it is currency {other}"),
                    format!("Write id = {other}"),
                )),
                (Some((code, _)), _) if *code != entry.code => found
                    .contradictions
                    .push(contradiction(format!("currency {id} is \"{code}\" in the log"), new.to_owned())),
                (Some((_, decimals)), _) if *decimals != entry.decimals => {
                    found.contradictions.push(contradiction(
                        format!("decimals = {}, but in the log they are {decimals}", entry.decimals),
                        new.to_owned(),
                    ));
                }
                (Some(_), _) => {}
                (None, _) => found.additions.push(addition(
                    Entry::Currency(id),
                    name,
                    format!("--currency {}", entry.code),
                )),
            }
        }
    }

    fn compare_participants(&self, log: &Definitions, found: &mut Comparison) {
        let by_name = lowest_ids(&log.participants, |name| *name);
        for entry in &self.participants {
            let (id, name) = (entry.id, format!("[[participant]] \"{}\"", entry.name));
            let contradiction = |what: String, remedy: String| Contradiction {
                entry: Entry::Participant(id),
                name: name.clone(),
                what,
                remedy,
            };
            let elsewhere = by_name.get(&Some(entry.name));
            match (log.participants.get(&id), elsewhere) {
                (None, Some(other)) | (Some(Some(_)), Some(other)) if *other != id => {
                    found.contradictions.push(contradiction(
                        format!("id = {id}, but in the log it is participant {other}"),
                        format!("Write id = {other}"),
                    ));
                }
                (Some(Some(known)), _) if *known != entry.name => found.differences.push(contradiction(
                    format!("participant {id} is called \"{known}\" in the log"),
                    "Reports still use that name. If this is another participant, give it an id of its own"
                        .to_owned(),
                )),
                (Some(_), _) => {}
                (None, _) => found.additions.push(addition(
                    Entry::Participant(id),
                    name,
                    format!("--participant {id}"),
                )),
            }
        }
    }

    fn compare_instruments(&self, log: &Definitions, found: &mut Comparison) {
        // Use the log's currency codes for both sides of the comparison. A currency that has a different id
        // in the file is reported separately.
        let code = |id: CurrencyId, log: &Definitions| match log.currencies.get(&id) {
            Some((code, _)) => code.to_string(),
            None => id.to_string(),
        };
        let by_symbol = lowest_ids(&log.instruments, |known| known.symbol);
        for terms in &self.instruments {
            let (id, symbol) = (terms.instrument, terms.symbol);
            let name = format!("[[instrument]] \"{symbol}\"");
            let contradiction = |what: String, remedy: String| Contradiction {
                entry: Entry::Instrument(id),
                name: name.clone(),
                what,
                remedy,
            };
            if let Some(other) = by_symbol.get(&symbol).filter(|other| **other != id) {
                found.contradictions.push(contradiction(
                    format!("id = {id}, but in the log it is instrument {other}"),
                    format!("Write id = {other}"),
                ));
                continue;
            }
            let Some(known) = log.instruments.get(&id) else {
                let wrong = self.wrong_currency(terms.currency, log);
                match wrong {
                    Some(what) => {
                        found.contradictions.push(contradiction(what, "Fix that currency first".to_owned()));
                    }
                    None => found.additions.push(addition(
                        Entry::Instrument(id),
                        name,
                        format!("--instrument {symbol}"),
                    )),
                }
                continue;
            };
            if let Some((key, configured, defined)) = changed_term(terms, known, |id| code(id, log)) {
                let remedy = "An instrument's definition never changes: restore this value, and give a new instrument an id and a symbol of its own";
                found.contradictions.push(contradiction(
                    format!("{key} = {configured}, but in the log it is {defined}"),
                    remedy.to_owned(),
                ));
                continue;
            }
            let configured = self.market_terms(terms);
            // An instrument's extended terms, such as its tick table and fee tiers, travel in attachments
            // (optional extra fields) of a command. A sequencer does not see those for commands after its
            // snapshot. If the file has extended terms and `log` has none, skip the comparison.
            let has_default_terms = !self.markets.contains_key(&id);
            let Some(defined) =
                log.markets.get(&id).copied().or_else(|| has_default_terms.then(|| MarketTerms::of(known)))
            else {
                continue;
            };
            if configured.base != defined.base {
                let remedy =
                    "A base asset never changes: give a new instrument an id and a symbol of its own";
                found
                    .contradictions
                    .push(contradiction("base differs from the log".to_owned(), remedy.to_owned()));
            } else if let Some(what) = changed_market(
                &self.market_over(terms, log).unwrap_or(configured),
                &defined,
                terms.quantity_decimals(),
            ) {
                let remedy = format!(
                    "The log's value applies. To have the exchange follow the file: lockstep market {symbol}"
                );
                found.differences.push(contradiction(what, remedy));
            }
        }
    }

    fn compare_accounts(&self, log: &Definitions, found: &mut Comparison) {
        for entry in &self.accounts {
            let (id, name) = (entry.id, format!("[[account]] {}", entry.id));
            let contradiction = |what: String, remedy: String| Contradiction {
                entry: Entry::Account(id),
                name: name.clone(),
                what,
                remedy,
            };
            match log.accounts.get(&id) {
                Some(owner) if *owner != entry.participant => found.contradictions.push(contradiction(
                    format!("participant = {}, but in the log it belongs to participant {owner}", entry.participant),
                    format!("An account never changes hands: write participant = {owner}, and give a new account an id of its own"),
                )),
                Some(_) => {
                    if let Some(what) = self.changed_rights(entry, log) {
                        let remedy = format!(
                            "The log's value applies. To have the exchange follow the file: lockstep limits {id}"
                        );
                        found.differences.push(contradiction(what, remedy));
                    }
                }
                None => match self.wrong_reference(entry, log) {
                    Some(what) => found.contradictions.push(contradiction(what, "Fix that entry first".to_owned())),
                    None => found.additions.push(addition(Entry::Account(id), name, format!("--account {id}"))),
                },
            }
        }
    }

    /// Returns the contradiction if the configured session cannot be the session with the same id in the log.
    /// If such a session were admitted, its client would trade for another participant and receive that
    /// participant's reports.
    #[must_use]
    pub fn contradiction(&self, entry: &SessionEntry, log: &Definitions) -> Option<Contradiction> {
        let SessionEntry { id, comp_id, participant, .. } = entry;
        let contradiction = |what: String, remedy: String| {
            let name = format!("[[session]] \"{comp_id}\"");
            Some(Contradiction { entry: Entry::Session(*id), name, what, remedy })
        };
        if let Some(known) = log.by_comp_id.get(comp_id).filter(|known| *known != id) {
            return contradiction(
                format!("id = {id}, but in the log it is session {known}"),
                format!("Write id = {known}"),
            );
        }
        let owner = log.sessions.get(id).copied().unwrap_or_default();
        let was = log.comp_ids.get(id).filter(|known| *known != comp_id);
        let own_id = || match self.probable_id(entry, log) {
            None => "Give it an id that no session had before".to_owned(),
            Some(own) => format!("Write id = {own}, or an id that no session had before"),
        };
        if owner != *participant && owner != ParticipantId(0) {
            let configured = match participant {
                ParticipantId(0) => "it has no participant".to_owned(),
                participant => format!("participant = {participant}"),
            };
            return contradiction(
                format!(
                    "id = {id} and {configured}, but in the log session {id} belongs to participant {owner}"
                ),
                format!(
                    "{}; if the session is to change hands: lockstep define --session {comp_id}",
                    own_id()
                ),
            );
        }
        // A different CompID in the log counts as a legitimate rename if the session belongs to a participant
        // and no session in the file still uses the old CompID.
        let is_renamed = owner != ParticipantId(0)
            && was.is_some_and(|was| self.sessions.iter().all(|other| other.comp_id != *was));
        match was {
            Some(was) if !is_renamed => {
                contradiction(format!("id = {id}, but in the log session {id} is \"{was}\""), own_id())
            }
            _ => None,
        }
    }

    /// For a `[[session]]` whose id contradicts the log, suggests the id that the operator probably meant.
    /// That is the lowest session id that the log assigns to the same participant but the file does not.
    fn probable_id(&self, entry: &SessionEntry, log: &Definitions) -> Option<SessionId> {
        let theirs = log.sessions.iter().filter(|(_, owner)| **owner == entry.participant).map(|(id, _)| *id);
        let is_free = |id: &SessionId| {
            let there = self.sessions.iter().find(|other| other.id == *id);
            there.is_none_or(|there| there.participant != entry.participant)
        };
        theirs.filter(is_free).min()
    }

    /// Checks whether a new account refers to a currency or instrument whose id means something else in the
    /// log. The account would then be funded in the wrong asset.
    fn wrong_reference(&self, account: &AccountEntry, log: &Definitions) -> Option<String> {
        let money = account.money.iter().find_map(|deposit| self.wrong_currency(deposit.currency, log));
        let shares = account.shares.iter().map(|deposit| deposit.instrument);
        let limited = account.limits.iter().map(|limited| limited.instrument);
        let permitted = account.permissions.iter().map(|permitted| permitted.instrument);
        let mut named = shares.chain(limited).chain(permitted).filter(|id| *id != InstrumentId::ALL);
        money.or_else(|| {
            named.find_map(|id| {
                let configured = self.instruments.iter().find(|terms| { terms.instrument } == id)?;
                let known = log.instruments.get(&id)?;
                let same = { known.symbol } == { configured.symbol };
                (!same).then(|| format!("instrument {id} is \"{}\" in the log", { known.symbol }))
            })
        })
    }

    fn wrong_currency(&self, id: CurrencyId, log: &Definitions) -> Option<String> {
        let configured: &CurrencyEntry = self.currencies.iter().find(|entry| entry.id == id)?;
        let (code, decimals) = log.currencies.get(&id)?;
        let same = (*code, *decimals) == (configured.code, configured.decimals);
        (!same).then(|| format!("currency {id} is \"{code}\" with {decimals} decimals in the log"))
    }

    /// Describes the first of an account's limits or permissions that differs from the log. Those that `log`
    /// does not contain are skipped.
    fn changed_rights(&self, entry: &AccountEntry, log: &Definitions) -> Option<String> {
        let symbol = |id: InstrumentId| {
            let found = self.instruments.iter().find(|terms| { terms.instrument } == id);
            found.map_or_else(|| "all instruments".to_owned(), |terms| { terms.symbol }.to_string())
        };
        let limits = entry.limits.iter().find_map(|limited| {
            let known: RiskLimits = log.limits.get(&(entry.id, limited.instrument)).copied()?;
            (known != limited.limits.over(Some(known)))
                .then(|| format!("its limits for {} differ from the log", symbol(limited.instrument)))
        });
        limits.or_else(|| {
            entry.permissions.iter().find_map(|permitted| {
                let known: Permission = log.permissions.get(&(entry.id, permitted.instrument)).copied()?;
                (known != permitted.permission).then(|| {
                    format!("its permission for {} differs from the log", symbol(permitted.instrument))
                })
            })
        })
    }
}

/// Indexes the log's entries by name. If several entries share a name, the lowest id wins.
fn lowest_ids<I: Copy, E, N: Ord>(entries: &BTreeMap<I, E>, name: impl Fn(&E) -> N) -> BTreeMap<N, I> {
    let mut ids = BTreeMap::new();
    for (id, entry) in entries {
        ids.entry(name(entry)).or_insert(*id);
    }
    ids
}

/// Returns an addition if the file assigns the session to a participant and the log does not yet.
fn assignment(entry: &SessionEntry, log: &Definitions) -> Option<Addition> {
    let is_new = !log.sessions.contains_key(&entry.id) && entry.participant != ParticipantId(0);
    let name = format!("[[session]] \"{}\"", entry.comp_id);
    is_new.then(|| addition(Entry::Session(entry.id), name, format!("--session {}", entry.comp_id)))
}

/// The command that sets the session's CompID in the log, if the log does not hold it.
fn name_session(entry: &SessionEntry, log: &Definitions) -> Option<NameSession> {
    let is_known = log.comp_ids.get(&entry.id).is_some_and(|known| *known == entry.comp_id);
    let comp_id = CompId::new(entry.comp_id.as_bytes()).expect("validated: a CompID of 1 to 32 characters");
    (!is_known).then_some(NameSession { session: entry.id, comp_id })
}

fn addition(entry: Entry, name: String, define: String) -> Addition {
    Addition { entry, name, commands: Vec::new(), define }
}

/// Compares an instrument's immutable terms in the file and in the log. Returns the first that differs, as
/// its configuration key, the file's value and the log's value.
fn changed_term(
    configured: &InstrumentTerms,
    defined: &InstrumentTerms,
    code: impl Fn(CurrencyId) -> String,
) -> Option<(&'static str, String, String)> {
    let values = |terms: &InstrumentTerms| {
        [
            ("symbol", { terms.symbol }.to_string()),
            ("price_decimals", terms.price_decimals.to_string()),
            ("quantity_decimals", terms.quantity_decimals().to_string()),
            ("currency", code(terms.currency)),
            ("checks", kebab_case(terms.checks)),
            ("algorithm", kebab_case(terms.algorithm)),
            ("test", (terms.purpose == Purpose::Testing).to_string()),
        ]
    };
    let mut both = values(configured).into_iter().zip(values(defined));
    both.find(|(one, other)| one != other).map(|((key, one), (_, other))| (key, one, other))
}

/// Compares the terms of an instrument that operators can change (ticks, lot size and fees) in the file and
/// in the log, and describes the first difference.
fn changed_market(configured: &MarketTerms, defined: &MarketTerms, decimals: u8) -> Option<String> {
    let values = |market: &MarketTerms| {
        [
            ("tick", market.tick_at(exchange_messages::Price(0)).to_string()),
            ("lot", quantity(market.lot.0, decimals)),
            ("maker_fee_ppm", { market.fees(0).maker }.to_string()),
            ("taker_fee_ppm", { market.fees(0).taker }.to_string()),
        ]
    };
    match values(configured).into_iter().zip(values(defined)).find(|(one, other)| one != other) {
        Some(((key, one), (_, other))) => Some(format!("{key} = {one}, but in the log it is {other}")),
        None if configured.ticks() != defined.ticks() => Some("ticks differ from the log".to_owned()),
        None if configured.fee_tiers() != defined.fee_tiers() => {
            Some("fee_tiers differ from the log".to_owned())
        }
        None => None,
    }
}

/// Formats a quantity as it is written in the configuration file.
pub(crate) fn quantity(units: u64, decimals: u8) -> String {
    let mut text = Vec::new();
    decimals::decimal::write_scaled(&mut text, units, decimals);
    String::from_utf8_lossy(&text).into_owned()
}

/// A value as the file spells it: `pro-rata` for `ProRata`.
fn kebab_case(value: impl fmt::Debug) -> String {
    let mut word = String::new();
    for letter in format!("{value:?}").chars() {
        if letter.is_ascii_uppercase() && !word.is_empty() {
            word.push('-');
        }
        word.push(letter.to_ascii_lowercase());
    }
    word
}
