//! Describes operator actions in plain language, with names and decimal amounts instead of ids and raw units.
//! The text appears in the audit trail, in approval requests and in the console.

use cluster::{OperatorRequest, SignedInstruction, control};
use decimals::amount::format as decimal;
use wire::batch::NamedAccount;
use wire::customers::{CustomerTerms, SessionLogin};
use wire::keys::{ApiKey, TokenHash};
use wire::market::{BaseAsset, Delisted, Fees, HouseFees, Lot, MinimumValue, TickBand};
use wire::operators::{Balance, Debt, KeepHalts, UnlessDebt};
use wire::terms::{
    AccountStatus, InstrumentTerms, MassScope, OperatorAction, Permission, Phase, RiskLimits, SelfTrade,
    Trading, Transfer, Verification,
};
use wire::{
    AccountId, AnyCommand, AttachmentKind, Attachments, Command, CurrencyCode, CurrencyId, Event, EventData,
    ExtraCommand, ExtraEvent, InstrumentId, Money, ParticipantId, Price, Qty, SessionId,
};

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
    fn traded_instrument(&self, trade: wire::TradeId) -> Option<InstrumentId>;
}

/// Describes the operator action that an event reports, or returns `None` if it reports none. The second
/// value identifies the operator, and is empty if the event's body does not.
#[must_use]
pub fn describe_event(event: &Event<'_>, names: &dyn Names) -> Option<(String, OperatorAction)> {
    let (say, unnamed) = (Phrases { names, attached: event.attachments() }, OperatorAction::default());
    if event.header().copied().is_some() {
        return None;
    }
    if let Some(extra) = event.extra() {
        return describe_extra(extra, &say);
    }
    Some(match event.data().ok()? {
        EventData::RulesActivated(body) => (format!("activate rules {}", { body.rules }), unnamed),
        EventData::CurrencyDefined(body) => (add_currency(body.code, body.decimals), unnamed),
        EventData::InstrumentDefined(body) => (say.list(&body.terms), unnamed),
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
        EventData::BandsChanged(body) => (say.reference(body.instrument, body.bands.reference), body.act),
        EventData::LeadChanged(body) => {
            (format!("set the lead market maker of {}", say.symbol(body.instrument)), body.act)
        }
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
            (say.status(body.account, body.status), body.act)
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
        EventData::LimitRaised(body) => {
            (format!("raise the limit {} to {}", body.limit.name(), { body.value }), body.act)
        }
        EventData::DayEnded(body) => ("end the trading day".to_owned(), body.act),
        _ => return None,
    })
}

fn describe_extra(event: ExtraEvent<'_>, say: &Phrases<'_>) -> Option<(String, OperatorAction)> {
    let unnamed = OperatorAction::default();
    Some(match event {
        ExtraEvent::KeyChanged(body, key) => {
            (say.key(&format!("API key {}", { body.session }), body.participant, &key), unnamed)
        }
        ExtraEvent::TrustChanged(body, token) => (say.trust(body.session, token), unnamed),
        ExtraEvent::LoginChanged(body, how) => (login(&body.comp_id.to_string(), how), unnamed),
        ExtraEvent::FeeTierChanged(body, tier) => (say.tier(body.participant, tier), body.act),
        ExtraEvent::LedgerRightsChanged(body, rights) => {
            (format!("give {} {rights}", say.participant(body.participant)), body.act)
        }
        ExtraEvent::MarketChanged(body) => (say.market(body.instrument), body.act),
        ExtraEvent::DebtsReported(body, _) => (describe_debts(say.attached, say.names), body.act),
        ExtraEvent::Executed(command) => {
            let command = AnyCommand::Extra(command);
            (describe_command(&command, say.attached, say.names)?, command.act()?)
        }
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

/// Describes the command inside a proposal's attached instruction.
fn describe_proposed(attached: Attachments<'_>, names: &dyn Names) -> Option<String> {
    let signed: SignedInstruction = control::decode(attached.get(AttachmentKind::Instruction)?).ok()?;
    let OperatorRequest::Command(proposed) = signed.instruction().ok()?.request else { return None };
    let command = proposed.any_command().ok()?;
    describe_command(&command, proposed.parts().1, names).or_else(|| Some(command.name()))
}

/// Describes what a command would do. Returns `None` for commands that the admin API does not send.
#[must_use]
pub fn describe_command(
    command: &AnyCommand<'_>,
    attached: Attachments<'_>,
    names: &dyn Names,
) -> Option<String> {
    use AnyCommand::{Base, Extra};
    let say = Phrases { names, attached };
    Some(match *command {
        Base(Command::DefineCurrency(body)) => add_currency(body.code, body.decimals),
        Base(Command::DefineInstrument(body)) => say.list(&body.terms),
        Base(Command::SetPhase(body)) => say.phase(body.instrument, body.phase),
        Base(Command::MoveMoney(body)) => {
            say.movement(body.direction, &say.money(body.amount, body.currency), body.account)
        }
        Base(Command::MoveShares(body)) => {
            say.movement(body.direction, &say.shares(body.qty, body.instrument), body.account)
        }
        Base(Command::SetLimits(body)) => {
            say.limits(&say.account(body.account), body.instrument, &body.limits)
        }
        Base(Command::SetPermission(body)) => say.permission(body.account, body.instrument, body.permission),
        Base(Command::SetTrading(body)) => say.trading(body.participant, body.trading),
        Base(Command::SetVerification(body)) => say.verification(body.participant, body.verification),
        Base(Command::SetAccountStatus(body)) => {
            say.status(body.account, body.status)
                + if body.overdraft as u8 == 0 { "" } else { ", with overdraft" }
        }
        Base(Command::MassCancelFor(body)) => say.cancel(body.scope, body.subject),
        Base(Command::BustTrade(body)) => format!("bust trade {}{}", { body.trade }, say.condition()),
        Base(Command::CorrectTrade(body)) => {
            let traded =
                names.traded_instrument(body.trade).map(|id| say.traded(id, body.price, body.qty))?;
            format!("correct trade {} to {traded}{}", { body.trade }, say.condition())
        }
        Base(Command::RaiseLimit(body)) => {
            format!("raise the limit {} to {}", body.limit.name(), { body.value })
        }
        Extra(ExtraCommand::SetReference(body)) => say.reference(body.instrument, body.price),
        Extra(ExtraCommand::SetMarket(body)) => say.market(body.instrument),
        Extra(ExtraCommand::SetFeeTier(body)) => say.tier(body.participant, body.tier),
        Extra(ExtraCommand::CreateCustomer(body)) => {
            let key = if { body.token } == TokenHash::NONE {
                String::new()
            } else {
                format!(" and an API key that may {}", body.scopes)
            };
            format!("create a {} customer with {}{key}", word(body.verification), say.named(body.account))
        }
        Extra(ExtraCommand::OpenAccountFor(body)) => say.open(&say.named(body.account), body.participant),
        Extra(ExtraCommand::SetSession(body)) => {
            format!(
                "{}, for {}",
                login(&body.comp_id.to_string(), body.login),
                say.participant(body.participant)
            )
        }
        Extra(ExtraCommand::CreateKey(body)) => {
            let key = ApiKey { token: body.token, expires: body.expires, scopes: body.scopes, is_revoked: 0 };
            say.key("an API key", body.participant, &key)
        }
        Extra(ExtraCommand::RevokeKey(body)) => format!("revoke API key {}", { body.key }),
        Extra(ExtraCommand::TrustSession(body)) => say.trust(body.session, body.token),
        Extra(ExtraCommand::Propose(body)) => {
            format!("propose to {} ({:016x})", describe_proposed(attached, names)?, { body.id })
        }
        Extra(ExtraCommand::WithdrawProposal(body)) => format!("withdraw the proposal {:016x}", { body.id }),
        Extra(ExtraCommand::SetCustomerTerms(body)) => say.customer_terms(body.participant, body.terms),
        Extra(ExtraCommand::SetCustomerLimits(body)) => {
            say.limits("customers", body.instrument, &body.limits)
        }
        _ => return None,
    })
}

/// Converts an enum variant's name to lower-case words: `OpeningAuction` becomes "opening auction".
fn word(value: impl std::fmt::Debug) -> String {
    let spaced = format!("{value:?}").chars().fold(String::new(), |mut text, letter| {
        text.extend(letter.is_uppercase().then_some(' '));
        text.push(letter.to_ascii_lowercase());
        text
    });
    spaced.trim_start().to_owned()
}

fn add_currency(code: CurrencyCode, decimals: u8) -> String {
    format!("add the asset {code} with {decimals} decimals")
}

fn login(comp_id: &str, login: SessionLogin) -> String {
    format!(
        "{} session {comp_id}",
        if login.password == TokenHash::NONE { "disable" } else { "set the password of" }
    )
}

struct Phrases<'a> {
    names: &'a dyn Names,
    attached: Attachments<'a>,
}

impl Phrases<'_> {
    fn participant(&self, id: ParticipantId) -> String {
        self.names
            .participant(id)
            .map_or_else(|| format!("participant {id}"), |name| format!("{name} (participant {id})"))
    }

    fn named(&self, name: wire::AccountName) -> String {
        format!("account {}", self.attached.string_of(name.to_id()))
    }

    fn account(&self, id: AccountId) -> String {
        let by_number = || format!("account {}", self.names.account(id).unwrap_or_else(|| id.to_string()));
        self.attached.value().map_or_else(by_number, |NamedAccount { name }| self.named(name))
    }

    fn session(&self, id: SessionId) -> String {
        format!("session {}", self.names.session(id).unwrap_or_else(|| id.to_string()))
    }

    fn symbol(&self, id: InstrumentId) -> String {
        match self.names.instrument(id) {
            Some(terms) => terms.symbol.to_string(),
            None if id == InstrumentId::ALL => "all instruments".to_owned(),
            None => format!("instrument {id}"),
        }
    }

    fn code(&self, id: CurrencyId) -> String {
        self.names.currency(id).map_or_else(|| format!("currency {id}"), |(code, _)| code.to_string())
    }

    fn money(&self, amount: Money, id: CurrencyId) -> String {
        format!(
            "{} {}",
            decimal(amount.0, self.names.currency(id).map_or(0, |(_, decimals)| decimals)),
            self.code(id)
        )
    }

    fn price(&self, price: Price, id: InstrumentId) -> String {
        decimal(price.0, self.names.instrument(id).map_or(0, |terms| terms.price_decimals))
    }

    fn qty(&self, qty: Qty, id: InstrumentId) -> String {
        decimal(qty.0, self.names.instrument(id).map_or(0, |terms| terms.quantity_decimals()))
    }

    fn shares(&self, qty: Qty, id: InstrumentId) -> String {
        format!("{} {}", self.qty(qty, id), self.symbol(id))
    }

    fn traded(&self, id: InstrumentId, price: Price, qty: Qty) -> String {
        format!("{} at {}", self.shares(qty, id), self.price(price, id))
    }

    fn open(&self, account: &str, owner: ParticipantId) -> String {
        format!("open {account} for {}", self.participant(owner))
    }

    fn key(&self, name: &str, owner: ParticipantId, key: &ApiKey) -> String {
        match key.is_revoked {
            0 => format!("create {name} for {}, which may {}", self.participant(owner), key.scopes),
            _ => format!("revoke {name} of {}", self.participant(owner)),
        }
    }

    fn trust(&self, session: SessionId, token: TokenHash) -> String {
        format!(
            "let {} act for {} API keys",
            self.session(session),
            if token == TokenHash::NONE { "no" } else { "all" }
        )
    }

    fn phase(&self, id: InstrumentId, phase: Phase) -> String {
        let except = self.attached.value().map_or("", |KeepHalts(_)| ", unless halted");
        format!("set the phase of {} to {}{except}", self.symbol(id), word(phase))
    }

    fn reference(&self, id: InstrumentId, price: Price) -> String {
        format!(
            "set the price limits of {}, with the reference price {}",
            self.symbol(id),
            self.price(price, id)
        )
    }

    fn movement(&self, direction: Transfer, what: &str, account: AccountId) -> String {
        let account = self.account(account);
        match (direction, self.attached.value::<HouseFees>()) {
            (Transfer::Deposit, None) => format!("deposit {what} into {account}"),
            (Transfer::Withdrawal, None) => format!("withdraw {what} from {account}"),
            (Transfer::Deposit, Some(_)) => format!("pay {what} of the fees into {account}"),
            (Transfer::Withdrawal, Some(_)) => format!("pay {what} from {account} into the fees"),
        }
    }

    fn trading(&self, id: ParticipantId, trading: Trading) -> String {
        format!(
            "{} trading for {}",
            if trading == Trading::Stopped { "stop" } else { "allow" },
            self.participant(id)
        )
    }

    fn verification(&self, id: ParticipantId, verification: Verification) -> String {
        format!("set {} to {}", self.participant(id), word(verification))
    }

    fn tier(&self, id: ParticipantId, tier: u8) -> String {
        format!("put {} into fee tier {tier}", self.participant(id))
    }

    fn status(&self, id: AccountId, status: AccountStatus) -> String {
        format!("set {} to {}", self.account(id), word(status))
    }

    fn permission(&self, account: AccountId, id: InstrumentId, permission: Permission) -> String {
        format!(
            "set the permission of {} in {} to {}",
            self.account(account),
            self.symbol(id),
            word(permission)
        )
    }

    fn limits(&self, whose: &str, id: InstrumentId, limits: &RiskLimits) -> String {
        let RiskLimits { order_qty, order_value, position, day_volume, open_orders, .. } = *limits;
        let currency = self.names.instrument(id).map(|terms| terms.currency);
        let value = currency
            .map_or_else(|| format!("{order_value} units"), |currency| self.money(order_value, currency));
        let quantities = [("order quantity", order_qty), ("position", position), ("day volume", day_volume)];
        let mut parts: Vec<_> = quantities
            .iter()
            .filter(|(_, qty)| *qty != Qty(0))
            .map(|(name, qty)| format!("{name} {}", self.qty(*qty, id)))
            .collect();
        parts.extend((order_value != Money(0)).then(|| format!("order value {value}")));
        parts.extend((open_orders != 0).then(|| format!("{open_orders} open orders")));
        let parts = if parts.is_empty() { "none".to_owned() } else { parts.join(", ") };
        format!("set the limits of {whose} in {}: {parts}", self.symbol(id))
    }

    fn customer_terms(&self, id: ParticipantId, terms: CustomerTerms) -> String {
        let CustomerTerms { accounts, holdings, open_orders, holds, keys, self_trade } = terms;
        let shares = [
            (accounts, "accounts"),
            (holdings, "holdings"),
            (open_orders, "open orders"),
            (holds, "holds"),
            (keys, "keys"),
        ];
        let set =
            shares.into_iter().filter(|(most, _)| *most != 0).map(|(most, what)| format!("{most} {what}, "));
        let prevention =
            (self_trade != SelfTrade::Allow).then(|| format!("self-trade prevention {}, ", word(self_trade)));
        let whose = if id == ParticipantId(0) { "all customers".to_owned() } else { self.participant(id) };
        format!(
            "set the terms of {whose}: {}otherwise the defaults",
            set.chain(prevention).collect::<String>()
        )
    }

    fn condition(&self) -> &'static str {
        if self.attached.value::<UnlessDebt>().is_some() { ", unless that leaves a debt" } else { "" }
    }

    fn cancel(&self, scope: MassScope, subject: u32) -> String {
        let whose = match scope {
            MassScope::Session => self.session(SessionId(subject)),
            MassScope::Instrument => self.symbol(InstrumentId(subject)),
            MassScope::Account => self.account(AccountId(subject)),
            MassScope::Participant => self.participant(ParticipantId(subject)),
            MassScope::Everything => "all participants".to_owned(),
        };
        format!("cancel orders of {whose}")
    }

    fn list(&self, terms: &InstrumentTerms) -> String {
        let base = self.attached.value().map(|BaseAsset(base)| base).filter(|base| *base != CurrencyId(0));
        let what = base.map_or_else(|| "shares".to_owned(), |base| self.code(base));
        let paid = if { terms.currency } == CurrencyId(0) {
            String::new()
        } else {
            format!(" for {}", self.code(terms.currency))
        };
        let parts = self.terms(terms.price_decimals, terms.quantity_decimals());
        format!("list {}, {what}{paid}{}{}", terms.symbol, if parts.is_empty() { "" } else { ": " }, parts)
    }

    fn market(&self, id: InstrumentId) -> String {
        let decimals =
            self.names.instrument(id).map(|terms| (terms.price_decimals, terms.quantity_decimals()));
        let (price_decimals, qty_decimals) = decimals.unwrap_or_default();
        let currency = self.names.instrument(id).map(|terms| terms.currency).unwrap_or_default();
        let minimum = self
            .attached
            .value()
            .map(|MinimumValue(value)| format!("orders from {}", self.money(value, currency)));
        let parts = Some(self.terms(price_decimals, qty_decimals)).filter(|parts| !parts.is_empty());
        match (self.attached.value(), parts.into_iter().chain(minimum).collect::<Vec<_>>().join(", ")) {
            (Some(Delisted(1..)), _) => format!("delist {}", self.symbol(id)),
            (_, parts) if parts.is_empty() => format!("list {} again", self.symbol(id)),
            (_, parts) => format!("set the terms of {}: {parts}", self.symbol(id)),
        }
    }

    /// Describes the tick table, lot size and fee tiers in the attachments.
    fn terms(&self, price_decimals: u8, qty_decimals: u8) -> String {
        let price = |price: Price| decimal(price.0, price_decimals);
        let bands = TickBand::all_of(self.attached).iter();
        let ticks = bands.map(|&TickBand { from, tick }| match from {
            Price(0) => format!("tick {}", price(tick)),
            from => format!("tick {} from {}", price(tick), price(from)),
        });
        let lot = self.attached.value().map(|Lot(lot)| format!("lot {}", decimal(lot.0, qty_decimals)));
        let tiers = Fees::all_of(self.attached).iter().enumerate();
        let percent =
            |millionths: i32| decimal(millionths, 4).trim_end_matches('0').trim_end_matches('.').to_owned();
        let fees = tiers.map(|(tier, &Fees { maker, taker })| {
            format!("tier {tier} maker {} % taker {} %", percent(maker), percent(taker))
        });
        ticks.chain(lot).chain(fees).collect::<Vec<_>>().join(", ")
    }
}
