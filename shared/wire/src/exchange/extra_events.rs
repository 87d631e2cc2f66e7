//! Typed views of the events added in rules version 6 and later.
//!
//! [`EventData`] is exhaustive and cannot gain variants, so new events are encoded as existing kinds plus an
//! attachment. For example, a new API key is a `SessionAssigned` and a fee tier change is a
//! `VerificationChanged`. The body is still accurate, so older programs can read it and ignore the
//! attachment.

use crate::attachment::UnfundedBuys;
use crate::batch::LedgerRights;
use crate::customers::SessionLogin;
use crate::event::{BandsChanged, LimitRaised, SessionAssigned, SessionNamed, VerificationChanged};
use crate::keys::{ApiKey, LogonToken, TokenHash, Trusted};
use crate::market::FeeTier;
use crate::operators::Debt;
use crate::{AttachmentKind, Attachments, Event, EventData, ExtraCommand, Qty};

/// An event that is encoded as an existing kind plus an attachment. The body of that existing kind identifies
/// the affected session, participant or instrument.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ExtraEvent<'a> {
    /// An API key was created or revoked. The body's `session` field is the key's id.
    KeyChanged(&'a SessionAssigned, ApiKey),
    /// The session may act for any API key when logged on with this token. [`TokenHash::NONE`] revokes that
    /// right.
    TrustChanged(&'a SessionAssigned, TokenHash),
    /// A session logged on with a different token than last time.
    LogonTokenChanged(&'a SessionAssigned, TokenHash),
    /// An operator has created a session, or changed how it logs on.
    LoginChanged(&'a SessionNamed, SessionLogin),
    /// A participant's fee tier, which applies in all instruments, changed.
    FeeTierChanged(&'a VerificationChanged, u8),
    /// A participant's ledger privileges changed.
    LedgerRightsChanged(&'a VerificationChanged, LedgerRights),
    /// An instrument's [terms](crate::market::MarketTerms) changed to the attached ones.
    MarketChanged(&'a BandsChanged),
    /// Updates the quantity of market buys that an instrument's auction would exclude for lack of funds.
    UnfundedBuysChanged(&'a BandsChanged, Qty),
    /// A bust or correction has left these balances below zero.
    DebtsReported(&'a LimitRaised, &'a [Debt]),
    /// Confirms that the enclosed command, which only changes settings, was executed.
    Executed(ExtraCommand<'a>),
}

impl<'a> ExtraEvent<'a> {
    /// Decodes the extra event carried by `data` and its attachments. Returns `None` for an ordinary event.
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
