//! The founding commands, which initialize a new exchange by defining the configured currencies,
//! participants, accounts, sessions and instruments in the log.

use crate::{Entry, Venue};
use exchange_messages::command::{
    AssignSession, DefineAccount, DefineCurrency, DefineInstrument, DefineParticipant, MoveMoney, MoveShares,
    RaiseLimit, SetDropCopy, SetLimits, SetPermission, SetVerification,
};
use exchange_messages::terms::{DropCopy, EngineLimit, Transfer, Verification};
use wire::frame::{self, Origin};
use wire::operators::OperatorAction;
use wire::{AttachmentBuffer, MAX_FRAME_LEN, OperatorName, ReasonText};

/// One of the commands that initialize a new exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FoundingCommand {
    /// Defines a currency.
    Currency(DefineCurrency),
    /// Defines a participant.
    Participant(DefineParticipant),
    /// Defines an account.
    Account(DefineAccount),
    /// Assigns a session to a participant.
    Session(AssignSession),
    /// Defines an instrument.
    Instrument(DefineInstrument),
    /// Deposits an account's opening cash balance.
    Money(MoveMoney),
    /// Deposits an account's opening share position.
    Shares(MoveShares),
    /// Sets an account's risk limits.
    Limits(SetLimits),
    /// Marks a participant as pending verification, so that it cannot trade yet.
    Verification(SetVerification),
    /// Sets an account's trading permission.
    Permission(SetPermission),
    /// Subscribes a session to drop copies.
    DropCopy(SetDropCopy),
}

impl FoundingCommand {
    /// The configuration entry that this command was generated from.
    #[must_use]
    pub fn entry(&self) -> Entry {
        match self {
            Self::Currency(body) => Entry::Currency(body.currency),
            Self::Participant(body) => Entry::Participant(body.participant),
            Self::Verification(body) => Entry::Participant(body.participant),
            Self::Account(body) => Entry::Account(body.account),
            Self::Money(body) => Entry::Account(body.account),
            Self::Shares(body) => Entry::Account(body.account),
            Self::Limits(body) => Entry::Account(body.account),
            Self::Permission(body) => Entry::Account(body.account),
            Self::Session(body) => Entry::Session(body.session),
            Self::DropCopy(body) => Entry::Session(body.session),
            Self::Instrument(body) => Entry::Instrument({ body.terms }.instrument),
        }
    }

    /// Encodes the command into `to` as an unsequenced frame and returns its length.
    pub fn write(&self, to: &mut [u8; MAX_FRAME_LEN], origin: Origin) -> usize {
        match self {
            Self::Currency(body) => frame::write(to, origin, body),
            Self::Participant(body) => frame::write(to, origin, body),
            Self::Account(body) => frame::write(to, origin, body),
            Self::Session(body) => frame::write(to, origin, body),
            Self::Instrument(body) => frame::write(to, origin, body),
            Self::Money(body) => frame::write(to, origin, body),
            Self::Shares(body) => frame::write(to, origin, body),
            Self::Limits(body) => frame::write(to, origin, body),
            Self::Verification(body) => frame::write(to, origin, body),
            Self::Permission(body) => frame::write(to, origin, body),
            Self::DropCopy(body) => frame::write(to, origin, body),
        }
    }
}

/// The operator name and reason recorded in founding commands.
fn founding_act() -> OperatorAction {
    OperatorAction {
        by: OperatorName::new(b"founding").expect("eight printable characters"),
        why: ReasonText::new(b"cluster description").expect("nineteen printable characters"),
    }
}

impl Venue {
    /// The commands that set a new exchange's limits. Since rules version 4 they precede the other founding
    /// commands.
    #[must_use]
    pub fn founding_limits(&self) -> [RaiseLimit; 9] {
        EngineLimit::ALL.map(|limit| RaiseLimit {
            limit,
            reserved: [0; 3],
            value: self.engine.get(limit),
            act: founding_act(),
        })
    }

    /// The attachments of a founding command (since rules version 6): an instrument's price controls and
    /// extended market terms, if it has any.
    #[must_use]
    pub fn founding_attachments(&self, command: &FoundingCommand) -> AttachmentBuffer {
        let FoundingCommand::Instrument(body) = command else { return AttachmentBuffer::default() };
        let id = body.terms.instrument;
        let mut attached = self.price_controls.get(&id).map(AttachmentBuffer::of).unwrap_or_default();
        self.markets.get(&id).into_iter().for_each(|market| market.write(&mut attached));
        attached
    }

    /// The commands that initialize the exchange, in dependency order.
    #[must_use]
    pub fn founding(&self) -> Vec<FoundingCommand> {
        self.founding_by(founding_act())
    }

    /// Like [`Venue::founding`], but attributes the commands to the given operator and reason.
    #[must_use]
    pub fn founding_by(&self, act: OperatorAction) -> Vec<FoundingCommand> {
        let currencies = self.currencies.iter().map(|entry| {
            FoundingCommand::Currency(DefineCurrency {
                currency: entry.id,
                decimals: entry.decimals,
                reserved: [0; 5],
                code: entry.code,
            })
        });
        let participants = self.participants.iter().map(|entry| {
            FoundingCommand::Participant(DefineParticipant {
                participant: entry.id,
                reserved: [0; 4],
                name: entry.name,
            })
        });
        let accounts = self.accounts.iter().map(|entry| {
            FoundingCommand::Account(DefineAccount { account: entry.id, participant: entry.participant })
        });
        let sessions = self.sessions.iter().filter(|entry| entry.participant.0 != 0).map(|entry| {
            FoundingCommand::Session(AssignSession { session: entry.id, participant: entry.participant })
        });
        let instruments = self
            .instruments
            .iter()
            .map(|terms| FoundingCommand::Instrument(DefineInstrument { terms: *terms }));
        let money = self.accounts.iter().flat_map(|account| {
            account.money.iter().map(|deposit| {
                FoundingCommand::Money(MoveMoney {
                    account: account.id,
                    currency: deposit.currency,
                    direction: Transfer::Deposit,
                    reserved: 0,
                    amount: deposit.amount,
                    act,
                })
            })
        });
        let shares = self.accounts.iter().flat_map(|account| {
            account.shares.iter().map(|deposit| {
                FoundingCommand::Shares(MoveShares {
                    account: account.id,
                    instrument: deposit.instrument,
                    direction: Transfer::Deposit,
                    reserved: [0; 7],
                    qty: deposit.qty,
                    act,
                })
            })
        });
        let limits = self.accounts.iter().flat_map(|account| {
            account.limits.iter().map(|limited| {
                FoundingCommand::Limits(SetLimits {
                    account: account.id,
                    instrument: limited.instrument,
                    limits: limited.limits.over(None),
                    act,
                })
            })
        });
        let verifications = self.participants.iter().filter(|entry| !entry.verified).map(|entry| {
            FoundingCommand::Verification(SetVerification {
                participant: entry.id,
                verification: Verification::Pending,
                reserved: [0; 3],
                act,
            })
        });
        let permissions = self.accounts.iter().flat_map(|account| {
            account.permissions.iter().map(|permitted| {
                FoundingCommand::Permission(SetPermission {
                    account: account.id,
                    instrument: permitted.instrument,
                    permission: permitted.permission,
                    reserved: [0; 7],
                    act,
                })
            })
        });
        let copies = self.sessions.iter().flat_map(|session| {
            session.copies.iter().map(|copied| {
                FoundingCommand::DropCopy(SetDropCopy {
                    session: session.id,
                    scope: copied.scope,
                    copies: DropCopy::Given,
                    reserved: [0; 2],
                    subject: copied.subject,
                    act,
                })
            })
        });
        currencies
            .chain(participants)
            .chain(accounts)
            .chain(sessions)
            .chain(instruments)
            .chain(money)
            .chain(shares)
            .chain(limits)
            .chain(verifications)
            .chain(permissions)
            .chain(copies)
            .collect()
    }
}
