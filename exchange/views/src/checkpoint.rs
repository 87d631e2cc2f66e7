//! Serializes a web node's state for checkpoints. The history is not copied: a checkpoint records how
//! much of each log had been written.

use crate::history::{LogKey, Owner, RecordLog};
use crate::idempotency::KeyEncoding;
use crate::ledger::{Currency, Ledger};
use crate::state::{ExchangeState, ExecutedRequest};
use crate::wallet::{Accounts, Wallet};
use anyhow::{Context, ensure};
use exchange_messages::customers::FIRST_CREATED;
use exchange_messages::drafts::{Draft, DraftId};
use exchange_messages::{ExchangeRules, ParticipantId};
use persist::{Bytes, Malformed, Persist, Reader, persist};
use std::collections::{BTreeMap, BTreeSet};
use store::Checksums;
use wire::{Nanos, SessionId};
use zerocopy::{FromBytes, IntoBytes};

/// The checkpoint format version. Appending fields does not change it, so that checkpoints from earlier
/// releases stay readable.
pub(crate) const VERSION: u32 = 1;

persist!(Currency { code, decimals });

impl Persist for ExecutedRequest {
    fn save(&self, to: &mut Vec<u8>) {
        match *self {
            Self::Placed { order, terms, amount: None } => (1_u8, order, terms).save(to),
            Self::Placed { order, terms, amount: Some(amount) } => (5_u8, order, (terms, amount)).save(to),
            Self::Changed { order, before, after } => (2_u8, order, (before, after)).save(to),
            Self::Cancelled { order } => (3_u8, order).save(to),
            Self::CancelledAll { orders, only: None } => (4_u8, orders).save(to),
            Self::CancelledAll { orders, only: Some(only) } => (6_u8, orders, only).save(to),
        }
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let wrong = from.malformed();
        Ok(match from.read::<u8>()? {
            1 => Self::Placed { order: from.read()?, terms: from.read()?, amount: None },
            2 => Self::Changed { order: from.read()?, before: from.read()?, after: from.read()? },
            3 => Self::Cancelled { order: from.read()? },
            4 => Self::CancelledAll { orders: from.read()?, only: None },
            5 => Self::Placed { order: from.read()?, terms: from.read()?, amount: Some(from.read()?) },
            6 => Self::CancelledAll { orders: from.read()?, only: Some(from.read()?) },
            _ => return Err(wrong),
        })
    }
}

impl Persist for LogKey {
    fn save(&self, to: &mut Vec<u8>) {
        match *self {
            Self::Trades(instrument) => (1_u8, instrument).save(to),
            Self::Candles(instrument, resolution) => (2_u8, instrument, resolution).save(to),
            Self::Orders(Owner::Key(session)) => (3_u8, session).save(to),
            Self::Executions(Owner::Key(session)) => (4_u8, session).save(to),
            Self::Movements(participant) => (5_u8, participant).save(to),
            Self::ShortPostings(participant) => (6_u8, participant).save(to),
            Self::OrderUpdates(Owner::Key(session)) => (7_u8, session).save(to),
            Self::Postings(participant) => (8_u8, participant).save(to),
            Self::Details => 9_u8.save(to),
            Self::Audit => 10_u8.save(to),
            Self::OrderIds => 11_u8.save(to),
            Self::Orders(Owner::Participant(participant)) => (12_u8, participant).save(to),
            Self::Executions(Owner::Participant(participant)) => (13_u8, participant).save(to),
            Self::OrderUpdates(Owner::Participant(participant)) => (14_u8, participant).save(to),
            Self::FurtherEntries(participant) => (15_u8, participant).save(to),
            Self::AccountChanges(participant) => (16_u8, participant).save(to),
            Self::AccountMetadata(participant) => (17_u8, participant).save(to),
            Self::Positions(participant) => (18_u8, participant).save(to),
            Self::Journal => 19_u8.save(to),
            Self::DatedJournal => 20_u8.save(to),
            Self::ClosedPositions(participant) => (21_u8, participant).save(to),
        }
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let wrong = from.malformed();
        Ok(match from.read::<u8>()? {
            1 => Self::Trades(from.read()?),
            2 => Self::Candles(from.read()?, from.read()?),
            3 => Self::Orders(Owner::Key(from.read()?)),
            4 => Self::Executions(Owner::Key(from.read()?)),
            5 => Self::Movements(from.read()?),
            6 => Self::ShortPostings(from.read()?),
            7 => Self::OrderUpdates(Owner::Key(from.read()?)),
            8 => Self::Postings(from.read()?),
            9 => Self::Details,
            10 => Self::Audit,
            11 => Self::OrderIds,
            12 => Self::Orders(Owner::Participant(from.read()?)),
            13 => Self::Executions(Owner::Participant(from.read()?)),
            14 => Self::OrderUpdates(Owner::Participant(from.read()?)),
            15 => Self::FurtherEntries(from.read()?),
            16 => Self::AccountChanges(from.read()?),
            17 => Self::AccountMetadata(from.read()?),
            18 => Self::Positions(from.read()?),
            19 => Self::Journal,
            20 => Self::DatedJournal,
            21 => Self::ClosedPositions(from.read()?),
            _ => return Err(wrong),
        })
    }
}

impl Persist for RecordLog {
    fn save(&self, to: &mut Vec<u8>) {
        (self.written, self.first).save(to);
        (self.recent.len() as u64).save(to);
        to.extend_from_slice(&self.recent);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let (written, first) = from.read()?;
        Ok(Self { written, first, recent: from.read::<Bytes>()?.0, checksums: Checksums::default() })
    }
}

impl Ledger {
    fn save(&self, to: &mut Vec<u8>) {
        self.currencies.save(to);
        self.owners.save(to);
        self.accounts.save(to);
        self.money.save(to);
        self.held.save(to);
        self.shares.save(to);
        self.corrected.save(to);
    }

    fn restore(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        *self = Self {
            currencies: from.read()?,
            owners: from.read()?,
            accounts: from.read()?,
            money: from.read()?,
            held: from.read()?,
            shares: from.read()?,
            corrected: from.read()?,
            ..Self::default()
        };
        self.by_owner = self.accounts.iter().map(|(account, owner)| (*owner, *account)).collect();
        self.sessions = self.owners.iter().map(|(session, owner)| (*owner, *session)).collect();
        Ok(())
    }
}

impl Wallet {
    fn save(&self, to: &mut Vec<u8>) {
        self.accounts.save(to);
        self.transfers.save(to);
        self.sent.save(to);
    }

    fn restore(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        self.accounts = Accounts::load(from)?;
        self.transfers.restore(from)?;
        self.sent.restore(from)
    }

    fn save_additions(&self, to: &mut Vec<u8>) {
        self.accounts.save_additions(to);
        self.holds.save(to);
        self.reversed.save(to);
        (self.is_partial, self.transfers.heads()).save(to);
    }

    fn restore_additions(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        self.accounts.restore_additions(from)?;
        (self.holds, self.reversed, self.is_partial) = from.read()?;
        self.transfers.check_files(&from.read::<Vec<_>>()?);
        Ok(())
    }
}

impl ExchangeState {
    /// Serializes the state. The result can differ between nodes, because it depends on whose history the
    /// node keeps.
    pub fn save(&self, to: &mut Vec<u8>) {
        self.save_without_additions(to);
        self.wallet.save_additions(to);
        self.history.tails.save(to);
        self.history.missing_until.save(to);
        self.wallet.sent.links.save(to);
        self.keyring.save(to);
        self.serves_customers.save(to);
        self.ledger.markets.save(to);
        self.ledger.by_owner.save(to);
        self.ledger.house.save(to);
        self.directory.save(to);
        self.wallet.custodians.save(to);
        self.wallet.long_names.save(to);
        (self.key_encoding == KeyEncoding::Any).save(to);
        self.own_tokens.iter().map(|(token, (session, _))| (token.0, *session)).collect::<Vec<_>>().save(to);
        self.directory.rules_7.save(to);
        self.history.checksums().save(to);
        self.wallet.transfers.checksums().save(to);
        let references = &self.wallet.references;
        references.save(to);
        (references.heads(), references.checksums()).save(to);
        self.amendments.save(to);
        self.sessions_with_orders.save(to);
        self.rules.0.save(to);
        self.wallet.repaired.save(to);
        self.day_began.save(to);
        self.last_restore.0.save(to);
        self.attributes.save(to);
        self.ledger.deposited_shares.save(to);
        self.ledger.turnover.save(to);
        self.wallet.value_dates.save(to);
        self.ledger.contracts.save(to);
        self.positions.save(to);
        // Release 0.6.0 rejects trailing bytes. Append this only under rules 11, after which no rollback is possible.
        if self.rules.has_journal_of_balances() {
            self.executed.earlier.save(to);
            self.journal.save(to);
            Bytes(self.books.as_bytes().to_vec()).save(to);
            self.wallet.metadata.save(to);
            self.ledger.contracts.save_questions(to);
            let draft = |(id, draft): (&DraftId, &Draft)| {
                (
                    Bytes([id.as_bytes(), IntoBytes::as_bytes(&draft.by)].concat()),
                    draft.until,
                    Bytes(draft.bytes.clone()),
                )
            };
            self.drafts.0.iter().map(draft).collect::<Vec<_>>().save(to);
        }
    }

    /// Serializes the first part of a checkpoint, which is all that older checkpoints contain. (The history
    /// files of those checkpoints store ledger postings in an older, shorter record format.)
    pub(crate) fn save_without_additions(&self, to: &mut Vec<u8>) {
        self.traders.save(to);
        self.participants.save(to);
        self.market.save(to);
        self.orders.save(to);
        self.ledger.save(to);
        self.wallet.save(to);
        self.place.save(to);
        self.executed.current.save(to);
        self.history.logs.save(to);
        self.corrections.save(to);
        (self.next_key_encoding != KeyEncoding::Printable, self.key_encoding != KeyEncoding::Printable)
            .save(to);
        self.wallet.accounts.moved.save(to);
        self.history.time.save(to);
        self.history.resets.save(to);
        self.updates_after.save(to);
        self.calls.0.save(to);
        self.market_buys.0.save(to);
    }

    /// Whether the restored checkpoint has the full history of every API key in this node's key file. `saved`
    /// lists the tokens and sessions that the file had when the checkpoint was written. A key added since
    /// then is covered only if no other session, such as another web node's, logs on with its token.
    fn has_past_of_own_tokens(&self, saved: &[([u8; 32], SessionId)]) -> bool {
        let saved: BTreeSet<_> = saved.iter().collect();
        self.own_tokens.iter().all(|(token, &(session, _))| {
            saved.contains(&(token.0, session))
                || self.keyring.logons_with(*token).all(|other| other == session)
        })
    }

    /// Marks the history logs that this node keeps but the checkpoint does not cover, so that they are
    /// rebuilt in the background. A log can be missing because an earlier release wrote the checkpoint
    /// (`is_released`), or because its participant had no API key at the time.
    fn mark_lacking(&mut self, is_released: bool, new_participants: &BTreeSet<ParticipantId>) {
        let is_new = |owner: &ParticipantId| !self.serves_customers && new_participants.contains(owner);
        let lacks = |owner: &ParticipantId| self.keeps_past_of(*owner) && (is_released || is_new(owner));
        let (ledger, mut logs) = (&self.ledger, Vec::new());
        for &(owner, session) in ledger.sessions.iter().filter(|(owner, _)| lacks(owner)) {
            let may_have_traded =
                || owner.0 < FIRST_CREATED || ledger.trading_accounts(owner).next().is_some();
            if self.sessions_with_orders.as_ref().map_or_else(may_have_traded, |used| used.contains(&session))
            {
                logs.extend([LogKey::Orders, LogKey::Executions].map(|log| log(Owner::Participant(owner))));
                let has_contracts = !ledger.contracts.all().is_empty();
                logs.extend(has_contracts.then_some(LogKey::Positions(owner)));
                logs.extend(
                    (has_contracts && self.rules.has_questions()).then_some(LogKey::ClosedPositions(owner)),
                );
            }
        }
        let accounts = ledger.money.keys().map(|key| key.0).chain(ledger.shares.keys().map(|key| key.0));
        for owner in accounts.filter_map(|account| self.wallet.owner_of(ledger, account)).filter(lacks) {
            logs.push(LogKey::FurtherEntries(owner));
            logs.extend(is_new(&owner).then_some(LogKey::Movements(owner)));
        }
        for owner in self.owners_without_account_changes() {
            logs.extend([LogKey::AccountChanges(owner), LogKey::AccountMetadata(owner)]);
        }
        logs.into_iter().for_each(|key| self.history.begin_late(key, self.place.outbound));
        if is_released && self.history.logs.keys().any(|key| matches!(key, LogKey::Postings(_))) {
            self.wallet.references.begin_late();
        }
    }

    /// Loads a checkpoint into `self`, which must not have applied any event.
    ///
    /// # Errors
    /// The checkpoint is malformed, or lacks data that the API keys need and a rebuild cannot supply. After
    /// an error, `self` must be discarded.
    pub fn restore(&mut self, from: &mut Reader<'_>) -> anyhow::Result<()> {
        let traders: BTreeSet<SessionId> = from.read()?;
        let participants: BTreeSet<ParticipantId> = from.read()?;
        ensure!(
            self.traders.is_empty() || !traders.is_empty(),
            "there were no API keys, so it does not have the ledger"
        );
        let (new_traders, new_participants) = (&self.traders - &traders, &self.participants - &participants);
        // Keep recording history for the checkpoint's sessions and participants even if their API keys have
        // left the key file, since they may get a new key.
        self.traders.extend(traders);
        self.participants.extend(participants);
        self.sessions_with_orders = None;
        self.market.restore(from)?;
        self.orders.restore(from)?;
        self.ledger.restore(from)?;
        self.wallet.restore(from)?;
        self.place = from.read()?;
        self.executed.current = from.read()?;
        self.history.logs = from.read()?;
        self.corrections = from.read()?;
        let (allows_long_ids, has_long_ids) = from.read()?;
        // Old checkpoints lack the rules version. Their books know whether version 6 is active, which allows any id.
        let allows_any_id = self.market.books().market_orders_name_no_price();
        self.next_key_encoding = KeyEncoding::best(allows_long_ids, allows_any_id);
        let mut has_any_ids = false;
        // Checkpoints from earlier releases end before one of the following sections.
        if !from.is_empty() {
            self.wallet.accounts.moved = from.read()?;
        }
        if !from.is_empty() {
            (self.history.time, self.history.resets) = from.read()?;
        }
        self.updates_after = self.place.outbound;
        if !from.is_empty() {
            (self.updates_after, self.calls.0, self.market_buys.0) = from.read()?;
        }
        let has_short_postings = from.is_empty();
        let (mut of_logs, mut of_index, mut is_released) = (BTreeMap::new(), Vec::new(), true);
        let needs_customers = std::mem::take(&mut self.serves_customers);
        if has_short_postings {
            self.wallet.transfers.check_files(&[]);
            self.history.missing_until = self.place.outbound;
        } else {
            self.wallet.restore_additions(from)?;
            (self.history.tails, self.history.missing_until) = from.read()?;
            self.wallet.sent.links = from.read()?;
            (self.keyring, self.serves_customers) = from.read()?;
            (self.ledger.markets, self.ledger.by_owner) = from.read()?;
            (self.ledger.house, self.directory) = from.read()?;
            (self.wallet.custodians, self.wallet.long_names, has_any_ids) = from.read()?;
            let has_all = self.has_past_of_own_tokens(&from.read::<Vec<_>>()?);
            ensure!(has_all, "it does not have what a new API key did at other web nodes");
            if !from.is_empty() {
                self.directory.rules_7 = from.read()?;
                (of_logs, of_index) = from.read()?;
                self.wallet.references.restore(from)?;
                let (heads, checksums): (Vec<_>, Vec<_>) = from.read()?;
                self.wallet.references.check_files(&heads);
                self.wallet.references.set_checksums(&checksums);
                (self.amendments, self.sessions_with_orders, self.rules.0) = from.read()?;
                self.wallet.repaired = from.read()?;
                is_released = false;
            }
        }
        self.key_encoding = KeyEncoding::best(has_long_ids, has_any_ids);
        // If the checkpoint does not record when the trading day began, use the time of its history instead.
        // The oldest checkpoints lack that too, so use the maximum time; the next event lowers `day_began` to
        // its own timestamp.
        let stand_in = if self.history.time == Nanos(0) { Nanos(u64::MAX) } else { self.history.time };
        self.day_began = if from.is_empty() { stand_in } else { from.read()? };
        if !from.is_empty() {
            self.last_restore.0 = from.read()?;
        }
        if from.is_empty() {
            // Releases up to 0.4.0 did not record deposits of shares, so the positions are the opening balance.
            for ((_, instrument), position) in &self.ledger.shares {
                *self.ledger.deposited_shares.entry(*instrument).or_default() += position;
            }
        } else {
            (self.attributes, self.ledger.deposited_shares, self.ledger.turnover) = from.read()?;
        }
        if !from.is_empty() {
            (self.wallet.value_dates, self.ledger.contracts, self.positions) = from.read()?;
        }
        if !from.is_empty() {
            (self.executed.earlier, self.journal) = from.read()?;
            let Bytes(books) = from.read()?;
            self.books = FromBytes::read_from_bytes(&books).map_err(|_| from.malformed())?;
            self.wallet.metadata = from.read()?;
            self.ledger.contracts.restore_questions(from)?;
            for (Bytes(names), until, Bytes(bytes)) in from.read::<Vec<_>>()? {
                let (id, by) = DraftId::read_from_prefix(&names).map_err(|_| from.malformed())?;
                let by = FromBytes::read_from_bytes(by).map_err(|_| from.malformed())?;
                self.drafts.0.insert(id, Draft { by, until, bytes });
            }
        }
        ensure!(self.serves_customers || !needs_customers, "it does not have the past of all API keys");
        let is_unused =
            |session| self.sessions_with_orders.as_ref().is_some_and(|used| !used.contains(session));
        ensure!(
            new_traders.iter().all(is_unused),
            "a new API key has a session whose earlier orders it does not have"
        );
        from.finish()?;
        self.history.set_checksums(&of_logs);
        self.wallet.transfers.set_checksums(&of_index);
        self.history.leave_out_missing(self.place.outbound);
        if has_short_postings {
            self.wallet.upgrade(&mut self.history).context("its postings cannot be converted")?;
        }
        self.mark_lacking(is_released, &new_participants);
        // Where a symbol was reused, the newer instrument comes later and replaces the older one.
        self.symbols
            .extend(self.orders.instruments().map(|known| (known.terms.symbol, known.terms.instrument)));
        for order in self.orders.open() {
            self.by_session.insert((order.session, order.view.order));
        }
        self.recompute_reservations();
        Ok(())
    }
}
