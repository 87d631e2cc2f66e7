//! Describes operator actions in plain language, with names and decimal amounts instead of ids and raw units.
//! The text appears in the audit trail, in approval requests and in the console.

mod commands;
mod contracts;
mod naming;
mod phrases;

pub use commands::{describe_command, kind_of, kinds};
pub use contracts::explain_refusal;
pub use naming::{misnamed_object, with_names};

use exchange_messages::contracts::Contract;
use exchange_messages::operators::{Balance, Debt, Echo};
use exchange_messages::terms::InstrumentTerms;
use exchange_messages::{
    AccountId, AttachmentKind, Command, CurrencyCode, CurrencyId, EventData, ExchangeEvent, InstrumentId,
    Money, ParticipantId, Qty,
};
use phrases::{Phrases, add_currency, login};
use wire::operators::OperatorAction;
use wire::{Attachments, Event, SessionId};

/// Resolves the log's numeric ids for display. Where a lookup returns `None`, the raw number is shown.
pub trait Names {
    /// The code and the decimals of a currency.
    fn currency(&self, id: CurrencyId) -> Option<(CurrencyCode, u8)>;
    /// The terms of an instrument.
    fn instrument(&self, id: InstrumentId) -> Option<InstrumentTerms>;
    /// The name of a participant.
    fn participant(&self, id: ParticipantId) -> Option<String>;
    /// The name of an opened account.
    fn account(&self, id: AccountId) -> Option<String>;
    /// The CompID of a session.
    fn session(&self, id: SessionId) -> Option<String>;
    /// The instrument of a trade.
    fn traded_instrument(&self, trade: exchange_messages::TradeId) -> Option<InstrumentId>;
    /// The bytes of a draft that waits for its execution.
    fn draft(&self, id: exchange_messages::drafts::DraftId) -> Option<&[u8]>;
}

/// Describes the operator action that an event reports, or returns `None` if it reports none. The second
/// value holds the operator's name and reason, and is empty if the event's body has no such field.
#[must_use]
pub fn describe_event(event: &Event<'_>, names: &dyn Names) -> Option<(String, OperatorAction)> {
    let (say, unnamed) = (Phrases { names, attached: event.attachments() }, OperatorAction::default());
    if event.header().copied().is_some() {
        return None;
    }
    Some(match event.data().ok()? {
        EventData::ContractChanged(body) => (say.contract_changed(body)?, body.act),
        EventData::RulesActivated(body) => (format!("activate rules {}", { body.rules }), unnamed),
        EventData::CurrencyDefined(body) => (add_currency(body.code, body.decimals), unnamed),
        EventData::InstrumentDefined(body) => match say.attached.value() {
            Some(Contract { cap, expiry, .. }) => (say.list_contract(&body.terms, cap, expiry), unnamed),
            None => (say.list(&body.terms), unnamed),
        },
        EventData::ParticipantDefined(body) => {
            (format!("create {}", say.participant(body.participant)), unnamed)
        }
        EventData::AccountDefined(body) => (say.open(&say.account(body.account), body.participant), unnamed),
        EventData::AccountOpened(body) if body.request.is_empty() => {
            (say.open(&say.named(body.name), body.participant), unnamed)
        }
        EventData::PhaseChanged(body) if body.phase != body.before => {
            (say.phase(body.instrument, body.phase), body.act)
        }
        EventData::BandsChanged(body) => (say.bands(body.instrument, body.bands), body.act),
        EventData::LeadChanged(body) => (say.lead(body.instrument, body.lead), body.act),
        EventData::MoneyMoved(body) => {
            (say.movement(body.direction, &say.money(body.amount, body.currency), body.account), body.act)
        }
        EventData::SharesMoved(body) => {
            (say.movement(body.direction, &say.shares(body.qty, body.instrument), body.account), body.act)
        }
        EventData::LimitsChanged(body) => {
            (say.limits(&say.account(body.account), body.instrument, &body.limits), body.act)
        }
        EventData::PermissionChanged(body) => {
            (say.permission(body.account, body.instrument, body.permission), body.act)
        }
        EventData::TradingChanged(body) => (say.trading(body.participant, body.trading), body.act),
        EventData::VerificationChanged(body) => {
            (say.verification(body.participant, body.verification), body.act)
        }
        EventData::AccountStatusChanged(body) if !body.act.by.is_empty() => {
            (say.status(body.account, body.status, body.overdraft), body.act)
        }
        EventData::AccountMoved(body) => {
            (format!("move {} to another cluster", say.account(body.account)), body.act)
        }
        EventData::MassCancelledFor(body) => {
            (format!("{}: {} cancelled", say.cancel(body.scope, body.subject), { body.count }), body.act)
        }
        EventData::TradeBusted(body) => {
            let traded = say.traded(body.trade.instrument, body.trade.price, body.trade.qty);
            (format!("bust trade {} of {traded}", { body.trade.trade }), body.act)
        }
        EventData::TradeCorrected(body) => {
            let traded = say.traded(body.trade.instrument, body.trade.price, body.trade.qty);
            (format!("correct trade {} to {traded}", { body.trade.trade }), body.act)
        }
        EventData::DropCopyChanged(body) => {
            (format!("change the drop copies of {}", say.session(body.session)), body.act)
        }
        EventData::SessionReset(body) if !body.act.by.is_empty() => {
            (format!("reset the numbers of {}", say.session(body.session)), body.act)
        }
        // When an operator's command produces no event of its own, the engine emits a no-op `LimitRaised`
        // with a copy of the command attached (`Echo`). Describe that command instead of the limit.
        EventData::LimitRaised(body) if say.attached.get(AttachmentKind::Echo).is_some() => {
            let Echo { command, attached } = Echo::of(say.attached)?;
            (describe_command(&command, attached, names)?, body.act)
        }
        EventData::LimitRaised(body) => {
            (format!("raise the limit {} to {}", body.limit.name(), { body.value }), body.act)
        }
        EventData::KeyChanged(body, key) => {
            (say.key(&format!("API key {}", { body.session }), body.participant, key), unnamed)
        }
        EventData::TrustChanged(body, &token) => (say.trust(body.session, token), unnamed),
        EventData::LoginChanged(body, &how) => (login(&body.comp_id.to_string(), how), unnamed),
        EventData::FeeTierChanged(body, tier) => (say.tier(body.participant, tier), body.act),
        EventData::LedgerRightsChanged(body, rights) => {
            (format!("give {} {rights}", say.participant(body.participant)), body.act)
        }
        EventData::MarketChanged(body) => (say.market(body.instrument), body.act),
        EventData::DebtsReported(body, _) => (describe_debts(say.attached, say.names), body.act),
        // The events before this one have described these commands, with the attachments that it lacks.
        EventData::Executed(_, Command::ListContract(_) | Command::Clarify(_) | Command::ExecuteDraft(_)) => {
            return None;
        }
        EventData::Executed(_, command @ (Command::EndContract(_) | Command::SettleContract(_)))
            if let Some(echo) = Echo::of(say.attached) =>
        {
            (describe_command(&command, echo.attached, names)?, command.act()?)
        }
        EventData::Executed(_, command) => {
            (describe_command(&command, say.attached, say.names)?, command.act()?)
        }
        EventData::DayEnded(body) => ("end the trading day".to_owned(), body.act),
        _ => return None,
    })
}

/// Describes the debts in the attachments, for example "account users:7 owes 0.1 BTC".
#[must_use]
pub fn describe_debts(attached: Attachments<'_>, names: &dyn Names) -> String {
    let say = Phrases { names, attached };
    let debt = |&Debt { of: Balance { account, currency, instrument }, amount }: &Debt| {
        let owed = match currency {
            CurrencyId(0) => say.shares(Qty(u64::try_from(amount).unwrap_or(u64::MAX)), instrument),
            currency => say.money(Money(amount), currency),
        };
        format!("{} owes {owed}", say.account(account))
    };
    Debt::all_of(attached).iter().map(debt).collect::<Vec<_>>().join(", ")
}
