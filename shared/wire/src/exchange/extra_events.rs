//! The events of rules 6 and later, by their true names.
//!
//! [`EventData`] is exhaustive, so they travel as released kinds with an attachment: a new API key as a `SessionAssigned`, a fee tier as a
//! `VerificationChanged`. The body of such an event is true as well, and a released program reads only that.

use crate::attachment::UnfundedBuys;
use crate::batch::LedgerRights;
use crate::customers::SessionLogin;
use crate::event::{BandsChanged, LimitRaised, SessionAssigned, SessionNamed, VerificationChanged};
use crate::keys::{ApiKey, LogonToken, TokenHash, Trusted};
use crate::market::FeeTier;
use crate::operators::Debt;
use crate::{AttachmentKind, Attachments, Event, EventData, ExtraCommand, Qty};

/// What an event stands for, with the body that says to whom it has happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ExtraEvent<'a> {
    /// An API key was created or revoked. The session is its number.
    KeyChanged(&'a SessionAssigned, ApiKey),
    /// A session with this token may act for all API keys. [`TokenHash::NONE`] ends that.
    TrustChanged(&'a SessionAssigned, TokenHash),
    /// A session has logged on with another token than before.
    LogonTokenChanged(&'a SessionAssigned, TokenHash),
    /// An operator has created a session, or changed how it logs on.
    LoginChanged(&'a SessionNamed, SessionLogin),
    /// A participant has this tier in every fee schedule.
    FeeTierChanged(&'a VerificationChanged, u8),
    /// A participant has these rights in the ledger.
    LedgerRightsChanged(&'a VerificationChanged, LedgerRights),
    /// An instrument has the attached [terms](crate::market::MarketTerms).
    MarketChanged(&'a BandsChanged),
    /// An instrument's auction would leave out this quantity of market buys.
    UnfundedBuysChanged(&'a BandsChanged, Qty),
    /// A bust or correction has left these balances below zero.
    DebtsReported(&'a LimitRaised, &'a [Debt]),
    /// This command has changed settings only.
    Executed(ExtraCommand<'a>),
}

impl<'a> ExtraEvent<'a> {
    /// `None` for an event that is no more than its kind says.
    #[must_use]
    #[inline]
    pub fn of(data: &EventData<'a>, attached: Attachments<'a>) -> Option<Self> {
        match *data {
            EventData::SessionAssigned(body) => (attached.value().map(|key| Self::KeyChanged(body, key)))
                .or_else(|| attached.value().map(|Trusted(token)| Self::TrustChanged(body, token)))
                .or_else(|| attached.value().map(|LogonToken(token)| Self::LogonTokenChanged(body, token))),
            EventData::SessionNamed(body) => attached.value().map(|login| Self::LoginChanged(body, login)),
            EventData::VerificationChanged(body) => match attached.value() {
                Some(FeeTier(tier)) => Some(Self::FeeTierChanged(body, tier)),
                None => attached.value().map(|rights| Self::LedgerRightsChanged(body, rights)),
            },
            EventData::BandsChanged(body) => match attached.value() {
                Some(UnfundedBuys(qty)) => Some(Self::UnfundedBuysChanged(body, qty)),
                None => attached.get(AttachmentKind::Lot).map(|_| Self::MarketChanged(body)),
            },
            EventData::LimitRaised(body) => {
                match (attached.get(AttachmentKind::Executed), Debt::all_of(attached)) {
                    (Some([kind, command @ ..]), _) => {
                        ExtraCommand::read(*kind, command).ok().map(Self::Executed)
                    }
                    (_, []) => None,
                    (_, debts) => Some(Self::DebtsReported(body, debts)),
                }
            }
            _ => None,
        }
    }
}

impl<'a> Event<'a> {
    /// See [`ExtraEvent::of`].
    #[must_use]
    pub fn extra(&self) -> Option<ExtraEvent<'a>> {
        ExtraEvent::of(&self.data().ok()?, self.attachments())
    }
}
