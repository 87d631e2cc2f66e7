//! The snapshot sections for currencies, participants and configured accounts, and for holdings and positions.

use super::CashRecord;
use crate::Ledger;
use crate::accounts::positions::ListedContract;
use crate::accounts::{Account, Cash, Currency, Holding, HoldingRow, Participant};
use collections::records;
use collections::sections::{Flag, SectionError, read_record, read_section, write_section};
use exchange_messages::contracts::{
    Contract, ContractPosition, ContractState, MAX_DESCRIPTION_LEN, MAX_POSITION,
};
use exchange_messages::terms::{MAX_PRICE, Permission, RiskLimits, Trading, Verification};
use exchange_messages::{
    AccountId, CurrencyCode, CurrencyId, InstrumentId, Money, ParticipantId, Price, Qty,
};
use std::io::{self, Read, Write};
use wire::SessionId;
use zerocopy::IntoBytes;

records! {
    CurrencyRecord { currency: CurrencyId, decimals: u8, code: CurrencyCode, moved: Money, collected: Money, }
    ParticipantRecord { participant: ParticipantId, trading: Trading, }
    AccountRecord { account: AccountId, participant: ParticipantId, limits: RiskLimits, }
    HoldingRecord { account: AccountId, instrument: InstrumentId, position: i128, open_buys: Qty, open_sells: Qty, day_volume: u64, open_orders: u32, own_limits: Flag, limits: RiskLimits, }
    VerificationRecord { participant: ParticipantId, verification: Verification, }
    PermissionRecord { account: AccountId, instrument: InstrumentId, permission: Permission, }
    /// A participant whose own kill switch is on.
    StoppedRecord {
        participant: ParticipantId,
    }
    /// A header, followed by `length` bytes of description.
    ContractRecord { instrument: InstrumentId, contract: Contract, pool: Money, length: u16, }
    PositionRecord { instrument: InstrumentId, account: AccountId, position: ContractPosition, session: SessionId, }
}

impl Ledger {
    pub(super) fn write_accounts(&self, to: &mut dyn Write) -> io::Result<()> {
        let accounts = &self.accounts;
        write_section(
            to,
            accounts.currencies().map(|(currency, found)| {
                let Currency { decimals, code, moved, collected } = *found;
                CurrencyRecord { currency, decimals, code, moved, collected }
            }),
        )?;
        let participants = (0..).map(ParticipantId).zip(accounts.participants.iter());
        write_section(
            to,
            participants.filter_map(|(participant, found)| {
                found.map(|Participant { trading, .. }| ParticipantRecord { participant, trading })
            }),
        )?;
        let all = (0..).map(AccountId).zip(accounts.accounts.iter());
        write_section(
            to,
            all.filter_map(|(account, found)| {
                found.map(|Account { participant, limits, .. }| AccountRecord {
                    account,
                    participant,
                    limits,
                })
            }),
        )?;
        write_section(
            to,
            accounts.cash_balances().filter(|(_, _, cash)| *cash != Cash::default()).map(
                |(account, currency, Cash { available, withheld })| CashRecord {
                    account,
                    currency,
                    available,
                    withheld,
                },
            ),
        )
    }

    pub(super) fn read_accounts(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        let accounts = &mut self.accounts;
        read_section(from, "currencies", |CurrencyRecord { currency, decimals, code, moved, collected }| {
            *accounts.currencies.get_mut(usize::from(currency.0))? =
                Some(Currency { decimals, code, moved, collected });
            Some(())
        })?;
        read_section(from, "participants", |ParticipantRecord { participant, trading }| {
            *accounts.participants.get_mut(participant.0 as usize)? = Some(Participant::new(trading));
            accounts.participants.mark_used(participant.0);
            Some(())
        })?;
        read_section(from, "accounts", |AccountRecord { account, participant, limits }| {
            *accounts.accounts.get_mut(account.0 as usize)? = Some(Account::new(participant, limits));
            accounts.accounts.mark_used(account.0);
            Some(())
        })?;
        read_section(from, "cash", |CashRecord { account, currency, available, withheld }| {
            accounts.owner(account)?;
            accounts.currency(currency)?;
            accounts.cash[(account, currency)] = Cash { available, withheld };
            Some(())
        })
    }

    /// Writes the verifications and account-wide permissions that differ from the defaults, and all
    /// per-instrument permissions.
    pub(super) fn write_permissions(&self, to: &mut dyn Write) -> io::Result<()> {
        let accounts = &self.accounts;
        let participants = (0..).map(ParticipantId).zip(accounts.participants.iter());
        write_section(
            to,
            participants.filter_map(|(participant, found)| {
                let verification = found.map(|found| found.verification)?;
                (verification != Verification::Verified)
                    .then_some(VerificationRecord { participant, verification })
            }),
        )?;
        let of_all = (0..).map(AccountId).zip(accounts.accounts.iter()).filter_map(|(account, found)| {
            let permission = found.map(|found| found.permission)?;
            let instrument = InstrumentId::ALL;
            (permission != Permission::Trade).then_some(PermissionRecord { account, instrument, permission })
        });
        let own = accounts.rows.iter().filter_map(|row| {
            let HoldingRow { account, instrument, .. } = *row;
            row.permission.map(|permission| PermissionRecord { account, instrument, permission })
        });
        write_section(to, of_all.chain(own))
    }

    pub(super) fn read_permissions(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        let accounts = &mut self.accounts;
        read_section(from, "verifications", |VerificationRecord { participant, verification }| {
            accounts.participant_mut(participant).ok()?.verification = verification;
            Some(())
        })?;
        read_section(from, "permissions", |PermissionRecord { account, instrument, permission }| {
            accounts.set_permission(account, instrument, permission).ok()
        })
    }

    pub(super) fn write_holdings(&self, to: &mut dyn Write) -> io::Result<()> {
        let accounts = &self.accounts;
        write_section(
            to,
            accounts.rows.iter().map(|row| {
                let Holding { position, open_buys, open_sells, day_volume, open_orders } = row.holding;
                let own_limits = accounts.own_limits(row);
                HoldingRecord {
                    account: row.account,
                    instrument: row.instrument,
                    position,
                    open_buys,
                    open_sells,
                    day_volume,
                    open_orders,
                    own_limits: own_limits.is_some().into(),
                    limits: own_limits.copied().unwrap_or_default(),
                }
            }),
        )
    }

    pub(super) fn read_holdings(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        read_section(from, "holdings", |record: HoldingRecord| {
            let id = self.accounts.restore_holding(record.account, record.instrument)?;
            let row: &mut HoldingRow = self.accounts.rows.get_mut(id.number() as usize)?;
            row.holding = Holding {
                position: record.position,
                open_buys: record.open_buys,
                open_sells: record.open_sells,
                day_volume: record.day_volume,
                open_orders: record.open_orders,
            };
            if record.own_limits == Flag::Yes {
                self.accounts.set_own_limits(id, record.limits);
            }
            Some(())
        })
    }

    pub(super) fn write_kill_switches(&self, to: &mut dyn Write) -> io::Result<()> {
        let participants = (0..).map(ParticipantId).zip(self.accounts.participants.iter());
        let stopped = participants.filter(|(_, found)| found.is_some_and(|found| found.has_stopped_itself));
        write_section(to, stopped.map(|(participant, _)| StoppedRecord { participant }))
    }

    pub(super) fn read_kill_switches(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        read_section(from, "kill switches", |StoppedRecord { participant }| {
            self.accounts.participant_mut(participant).ok()?.has_stopped_itself = true;
            Some(())
        })
    }

    pub(super) fn write_contracts(&self, to: &mut dyn Write) -> io::Result<()> {
        let contracts = &self.accounts.contracts;
        to.write_all(&(contracts.listed.len() as u64).to_le_bytes())?;
        for (&instrument, &ListedContract { contract, pool, ref description }) in &contracts.listed {
            to.write_all(
                ContractRecord { instrument, contract, pool, length: description.len() as u16 }.as_bytes(),
            )?;
            to.write_all(description.as_bytes())?;
        }
        write_section(
            to,
            contracts.positions.iter().map(|(&(instrument, account), &(position, session))| PositionRecord {
                instrument,
                account,
                position,
                session,
            }),
        )
    }

    pub(super) fn read_contracts(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        let section = "contracts";
        for _ in 0..read_record::<u64>(from, section)? {
            let record: ContractRecord = read_record(from, section)?;
            let mut description = vec![0; record.length.into()];
            from.read_exact(&mut description)?;
            self.restore_contract(record, description).ok_or(SectionError::Record { section })?;
        }
        read_section(from, "positions", |PositionRecord { instrument, account, position, session }| {
            self.accounts.contracts.get(instrument)?;
            self.trading_owner(account)?;
            let is_valid = (1..=MAX_POSITION.0).contains(&position.size.unsigned_abs());
            let earlier =
                self.accounts.contracts.positions.insert((instrument, account), (position, session));
            (is_valid && earlier.is_none()).then_some(())
        })
    }

    fn restore_contract(&mut self, record: ContractRecord, description: Vec<u8>) -> Option<()> {
        let ContractRecord { instrument, contract, pool, .. } = record;
        let is_valid = instrument.is_contract()
            && contract.state != ContractState::Removed
            && { contract.cap } <= MAX_PRICE
            && (Price(0)..=contract.cap).contains(&{ contract.final_price })
            && description.len() <= MAX_DESCRIPTION_LEN;
        let description = String::from_utf8(description).ok().filter(|_| is_valid)?.into();

        self.accounts
            .contracts
            .listed
            .insert(instrument, ListedContract { contract, pool, description })
            .is_none()
            .then_some(())
    }
}
