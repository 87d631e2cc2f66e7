//! The ledger's snapshot sections. Snapshot version 8 has accounts, balances, idempotency keys and open
//! holds. Version 9 adds cross-cluster transfers in flight, and version 10 adds accounts that have moved to
//! other clusters.

use super::CashRecord;
use crate::Ledger;
use crate::accounts::Cash;
use crate::{AccountTerms, FIRST_ACCOUNT, Hold, HoldKind, Outcome, UsedId};
use collections::Timer;
use collections::records;
use collections::sections::{Flag, SectionError, read_section, write_section};
use exchange_messages::batch::{ActionKind, Label, RefusalDetail};
use exchange_messages::event::RejectReason;
use exchange_messages::terms::{AccountStatus, Overdraft};
use exchange_messages::{AccountId, AccountName, ClOrdId, CurrencyId, Money, ParticipantId};
use std::io::{self, Read, Write};
use wire::{Nanos, Seq, SessionId};
use zerocopy::TryFromBytes;

records! {
    /// An account that was opened by name. The records are written in account id order without gaps, so the
    /// id is implicit.
    OpenedAccountRecord { participant: ParticipantId, name: AccountName, }
    AccountStatusRecord { account: AccountId, status: AccountStatus, overdraft: Overdraft, }
    EvictedRecord { last: Seq, }
    /// An idempotency key; the oldest is written first. `reason` is meaningful only if the request was
    /// rejected.
    UsedIdRecord { first: Seq, participant: ParticipantId, id: ClOrdId, fields: u64, amount: Money, kind: u8, rejected: Flag, reason: RejectReason, leg: u8, }
    /// An open hold. Sorted by the sequence number of the command that placed it.
    HoldRecord { first: Seq, session: SessionId, participant: ParticipantId, id: ClOrdId, fields: u64, debit: AccountId, credit: AccountId, currency: CurrencyId, amount: Money, expires: Nanos, }
    /// A moved account and the transit account of its new cluster. Sorted by account id.
    MovedAccountRecord { account: AccountId, via: AccountId, }
}

/// For a rejected request, `UsedIdRecord::amount` holds an account id in its low bits and the
/// [`RefusalDetail`] from this bit up.
const DETAIL_SHIFT: u32 = u32::BITS;

const DEFAULT_STATUS: (AccountStatus, Overdraft) = (AccountStatus::Open, Overdraft::Refused);

impl Ledger {
    pub(super) fn write_transfers(&self, to: &mut dyn Write) -> io::Result<()> {
        let accounts = &self.accounts.opened;
        write_section(
            to,
            accounts
                .iter()
                .map(|(_, name, terms)| OpenedAccountRecord { participant: terms.participant, name }),
        )?;
        write_section(
            to,
            accounts.all_balances().map(|(account, currency, Cash { available, withheld })| CashRecord {
                account,
                currency,
                available,
                withheld,
            }),
        )?;
        let trading = (0..FIRST_ACCOUNT.0).map(AccountId).zip(self.accounts.accounts.iter());
        let trading =
            trading.filter_map(|(account, found)| Some((account, (*found)?.status, (*found)?.overdraft)));
        let opened = accounts.iter().map(|(account, _, terms)| (account, terms.status, terms.overdraft));
        let changed =
            trading.chain(opened).filter(|(_, status, overdraft)| (*status, *overdraft) != DEFAULT_STATUS);
        write_section(
            to,
            changed.map(|(account, status, overdraft)| AccountStatusRecord { account, status, overdraft }),
        )?;
        write_section(to, std::iter::once(EvictedRecord { last: self.ids.evicted }))?;
        write_section(to, self.ids.iter().map(UsedIdRecord::from))?;
        self.write_holds(HoldKind::Transfer, to)
    }

    /// Writes the cross-cluster transfers in flight, in the same record format as holds.
    pub(super) fn write_sent_money(&self, to: &mut dyn Write) -> io::Result<()> {
        self.write_holds(HoldKind::Sent, to)
    }

    pub(super) fn write_moved_accounts(&self, to: &mut dyn Write) -> io::Result<()> {
        let moved = self.moved.iter();
        write_section(to, moved.map(|(account, via)| MovedAccountRecord { account: *account, via: *via }))
    }

    pub(super) fn read_moved_accounts(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        read_section(from, "moved accounts", |MovedAccountRecord { account, via }| {
            self.accounts.opened.terms(account)?;
            self.accounts.terms(via)?;
            self.moved.insert(account, via);
            Some(())
        })
    }

    fn write_holds(&self, kind: HoldKind, to: &mut dyn Write) -> io::Result<()> {
        let mut holds: Vec<&Hold> = self.holds.iter().filter(|hold| hold.kind == kind).collect();
        // One command can create several holds, for example by forwarding money for several accounts, so
        // break ties by participant and id.
        holds.sort_unstable_by_key(|hold| (hold.first, hold.participant, hold.id));
        write_section(
            to,
            holds.into_iter().map(|hold| {
                let Hold { amount, first, fields, session, participant, id, debit, credit, currency, .. } =
                    *hold;
                let expires = self.holds.expires(hold);
                HoldRecord {
                    first,
                    session,
                    participant,
                    id,
                    fields,
                    debit,
                    credit,
                    currency,
                    amount,
                    expires,
                }
            }),
        )
    }

    /// Restores the ledger. Configured accounts and their balances must already have been restored.
    pub(super) fn read_transfers(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        read_section(from, "opened accounts", |OpenedAccountRecord { participant, name }| {
            self.accounts.participant(participant)?;
            if self.find_opened(&name).is_some() {
                return None;
            }
            self.open_named(name, participant);
            Some(())
        })?;
        read_section(
            from,
            "opened accounts' cash",
            |CashRecord { account, currency, available, withheld }| {
                self.accounts.opened.terms(account)?;
                self.accounts.currency(currency)?;
                *self.accounts.opened.cash_mut(account, currency) = Cash { available, withheld };
                Some(())
            },
        )?;
        read_section(from, "account status", |AccountStatusRecord { account, status, overdraft }| {
            let AccountTerms { participant, .. } = self.accounts.terms(account)?;
            self.change_account_terms(account, AccountTerms { participant, status, overdraft });
            Some(())
        })?;
        read_section(from, "forgotten ids", |EvictedRecord { last }| {
            self.ids.evicted = last;
            Some(())
        })?;
        read_section(from, "used ids", |record: UsedIdRecord| {
            let used = record.used_id()?;
            let is_new = self.find_id(used.participant, &used.id).is_none();
            (is_new && !self.ids.is_full()).then(|| self.use_id(used))
        })?;
        self.read_holds(from, "holds", HoldKind::Transfer)
    }

    pub(super) fn read_sent_money(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        self.read_holds(from, "sent money", HoldKind::Sent)
    }

    fn read_holds(
        &mut self,
        from: &mut dyn Read,
        section: &'static str,
        kind: HoldKind,
    ) -> Result<(), SectionError> {
        read_section(from, section, |record: HoldRecord| {
            let HoldRecord {
                first, session, participant, id, fields, debit, credit, currency, amount, ..
            } = record;
            let exists = |account| self.accounts.terms(account).is_some();
            if !exists(debit) || !exists(credit) || self.accounts.currency(currency).is_none() {
                return None;
            }
            self.accounts.participant(participant)?;
            let is_known = [HoldKind::Transfer, HoldKind::Sent]
                .into_iter()
                .any(|kind| self.find_hold(participant, &id, kind, Nanos(0)).is_some());
            if is_known {
                return None;
            }
            let timer = Timer::NONE;
            let hold = Hold {
                amount,
                first,
                fields,
                session,
                participant,
                id,
                debit,
                credit,
                currency,
                timer,
                kind,
                number: 0,
                label: Label::default(),
                is_bounded: false,
            };
            self.add_hold(hold, record.expires);
            Some(())
        })
    }
}

impl From<&UsedId> for UsedIdRecord {
    fn from(used: &UsedId) -> Self {
        let UsedId { amount, first, fields, participant, id, kind, outcome } = *used;
        let (rejected, reason, leg, detail) = match outcome {
            Outcome::Executed => (Flag::No, RejectReason::UnknownAccount, 0, None),
            Outcome::Rejected { reason, leg, detail } => (Flag::Yes, reason, leg, detail),
        };
        let amount = Money(amount.0 | detail.map_or(0, |detail| i128::from(detail as u8) << DETAIL_SHIFT));
        Self { first, participant, id, fields, amount, kind: kind as u8, rejected, reason, leg }
    }
}

impl UsedIdRecord {
    fn used_id(self) -> Option<UsedId> {
        let Self { first, participant, id, fields, amount, kind, rejected, reason, leg } = self;
        let (amount, outcome) = match rejected {
            Flag::No => (amount, Outcome::Executed),
            Flag::Yes => {
                let detail = RefusalDetail::try_read_from_bytes(&[(amount.0 >> DETAIL_SHIFT) as u8]).ok();
                (Money(amount.0 & i128::from(u32::MAX)), Outcome::Rejected { reason, leg, detail })
            }
        };
        Some(UsedId { amount, first, fields, participant, id, kind: ActionKind::of(kind)?, outcome })
    }
}
