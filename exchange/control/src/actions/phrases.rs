//! The phrases that the descriptions of commands and events share.

use super::Names;
use cluster::text::Utc;
use decimals::amount::format as decimal;
use exchange_messages::auction::{Corridor, PriceControls};
use exchange_messages::batch::LedgerRights;
use exchange_messages::batch::{MovementId, NamedAccount};
use exchange_messages::customers::{CustomerTerms, SessionLogin};
use exchange_messages::keys::{ApiKey, TokenHash};
use exchange_messages::market::{BaseAsset, Delisted, Fees, HouseFees, Lot, MinimumValue, TickBand};
use exchange_messages::operators::{KeepHalts, Unchanged, UnlessDebt};
use exchange_messages::strings::AttachedStrings;
use exchange_messages::terms::{
    AccountStatus, Bands, InstrumentTerms, LeadMarketMaker, MassScope, Overdraft, Permission, Phase,
    RiskLimits, SelfTrade, Trading, Transfer, Verification,
};
use exchange_messages::{
    AccountId, ClOrdId, CurrencyCode, CurrencyId, InstrumentId, Money, ParticipantId, Price, Qty,
};
use wire::{Attachments, Nanos, SessionId};

/// Escapes invisible characters, with which a customer's name could disguise the text around it.
pub(super) fn visible(text: &str) -> String {
    let show = |letter: char| {
        if exchange_messages::strings::is_hidden(letter) {
            letter.escape_unicode().to_string()
        } else {
            letter.to_string()
        }
    };
    text.chars().map(show).collect()
}

/// Describes a pair of fees, which are given in millionths.
fn fees(maker: i64, taker: i64) -> String {
    let percent = |fee: i64| decimal(fee, 4).trim_end_matches('0').trim_end_matches('.').to_owned();
    format!("maker {} % taker {} %", percent(maker), percent(taker))
}

/// Describes a key's expiry as a suffix, which is empty if the key never expires.
pub(super) fn until(expires: Nanos) -> String {
    if expires == Nanos(0) { String::new() } else { format!(" until {}", Utc(expires)) }
}

/// Converts an enum variant's name to lower-case words: `OpeningAuction` becomes "opening auction".
pub(super) fn word(value: impl std::fmt::Debug) -> String {
    let spaced = format!("{value:?}").chars().fold(String::new(), |mut text, letter| {
        text.extend(letter.is_uppercase().then_some(' '));
        text.push(letter.to_ascii_lowercase());
        text
    });
    spaced.trim_start().to_owned()
}

pub(super) fn add_currency(code: CurrencyCode, decimals: u8) -> String {
    format!("add the asset {code} with {decimals} decimals")
}

pub(super) fn login(comp_id: &str, login: SessionLogin) -> String {
    format!(
        "{} session {comp_id}",
        if login.password == TokenHash::NONE { "disable" } else { "set the password of" }
    )
}

pub(super) struct Phrases<'a> {
    pub(super) names: &'a dyn Names,
    pub(super) attached: Attachments<'a>,
}

impl Phrases<'_> {
    pub(super) fn participant(&self, id: ParticipantId) -> String {
        self.names.participant(id).map_or_else(
            || format!("participant {id}"),
            |name| format!("{} (participant {id})", visible(&name)),
        )
    }

    pub(super) fn named(&self, name: exchange_messages::AccountName) -> String {
        format!("account {}", self.string(name.to_id()))
    }

    /// The full id or name behind a 20-byte key, with invisible characters escaped. The key of a long string
    /// is a hash, so the string itself comes from the attachments.
    pub(super) fn string(&self, key: ClOrdId) -> String {
        visible(&self.attached.string_of(key).to_string())
    }

    pub(super) fn account(&self, id: AccountId) -> String {
        let by_number = || {
            format!(
                "account {}",
                self.names.account(id).map_or_else(|| id.to_string(), |name| visible(&name))
            )
        };
        self.attached.value().map_or_else(by_number, |NamedAccount { name }| self.named(name))
    }

    pub(super) fn session(&self, id: SessionId) -> String {
        format!("session {}", self.names.session(id).unwrap_or_else(|| id.to_string()))
    }

    pub(super) fn symbol(&self, id: InstrumentId) -> String {
        match self.names.instrument(id) {
            Some(terms) => terms.symbol.to_string(),
            None if id == InstrumentId::ALL => "all instruments".to_owned(),
            None => format!("instrument {id}"),
        }
    }

    pub(super) fn code(&self, id: CurrencyId) -> String {
        self.names.currency(id).map_or_else(|| format!("currency {id}"), |(code, _)| code.to_string())
    }

    pub(super) fn money(&self, amount: Money, id: CurrencyId) -> String {
        format!(
            "{} {}",
            decimal(amount.0, self.names.currency(id).map_or(0, |(_, decimals)| decimals)),
            self.code(id)
        )
    }

    pub(super) fn price(&self, price: Price, id: InstrumentId) -> String {
        decimal(price.0, self.names.instrument(id).map_or(0, |terms| terms.price_decimals))
    }

    fn qty(&self, qty: Qty, id: InstrumentId) -> String {
        decimal(qty.0, self.names.instrument(id).map_or(0, |terms| terms.quantity_decimals()))
    }

    pub(super) fn shares(&self, qty: Qty, id: InstrumentId) -> String {
        format!("{} {}", self.qty(qty, id), self.symbol(id))
    }

    pub(super) fn traded(&self, id: InstrumentId, price: Price, qty: Qty) -> String {
        format!("{} at {}", self.shares(qty, id), self.price(price, id))
    }

    pub(super) fn open(&self, account: &str, owner: ParticipantId) -> String {
        format!("open {account} for {}", self.participant(owner))
    }

    pub(super) fn key(&self, name: &str, owner: ParticipantId, key: &ApiKey) -> String {
        match key.is_revoked {
            0 => format!(
                "create {name} for {}, which may {}{}",
                self.participant(owner),
                key.scopes,
                until(key.expires)
            ),
            _ => format!("revoke {name} of {}", self.participant(owner)),
        }
    }

    pub(super) fn trust(&self, session: SessionId, token: TokenHash) -> String {
        format!(
            "let {} act for {} API keys",
            self.session(session),
            if token == TokenHash::NONE { "no" } else { "all" }
        )
    }

    pub(super) fn phase(&self, id: InstrumentId, phase: Phase) -> String {
        let except = self.attached.value().map_or("", |KeepHalts(_)| ", unless halted");
        format!("set the phase of {} to {}{except}", self.contract_or_event(id), word(phase))
    }

    pub(super) fn reference(&self, id: InstrumentId, price: Price) -> String {
        format!(
            "set the reference price of {} to {}{}",
            self.symbol(id),
            self.price(price, id),
            self.controls()
        )
    }

    pub(super) fn bands(&self, id: InstrumentId, Bands { low, high, collar, reference }: Bands) -> String {
        let [low, high, collar, reference] = [low, high, collar, reference]
            .map(|price| if price == Price(0) { "none".to_owned() } else { self.price(price, id) });
        let limits = format!("low {low}, high {high}, collar {collar}, reference price {reference}");
        format!("set the price limits of {}: {limits}{}", self.symbol(id), self.controls())
    }

    /// Describes the attached price corridors as a suffix, which is empty if there are none.
    fn controls(&self) -> String {
        let Some(controls) = self.attached.value::<PriceControls>() else { return String::new() };
        let corridors = [controls.static_corridor, controls.dynamic_corridor, controls.auction_corridor];
        let [fixed, dynamic, auction] = corridors.map(|Corridor(hundredths)| match hundredths {
            0 => "none".to_owned(),
            _ => format!("{} %", decimal(hundredths, 2)),
        });
        let PriceControls { extensions, interruption_ms, extension_ms, random_end_ms, .. } = controls;
        format!(
            ", static corridor {fixed}, dynamic corridor {dynamic}, auction corridor {auction}, interruption \
             {interruption_ms} ms, {extensions} extensions of {extension_ms} ms, random end {random_end_ms} ms"
        )
    }

    pub(super) fn lead(&self, id: InstrumentId, lead: LeadMarketMaker) -> String {
        format!("set the lead market maker of {} to {}", self.symbol(id), self.leader(lead))
    }

    fn leader(&self, LeadMarketMaker { participant, share, .. }: LeadMarketMaker) -> String {
        match participant {
            ParticipantId(0) => "nobody".to_owned(),
            _ => format!("{} with {share} % of the fills", self.participant(participant)),
        }
    }

    pub(super) fn movement(&self, direction: Transfer, what: &str, account: AccountId) -> String {
        let account = self.account(account);
        let id = self
            .attached
            .value()
            .map_or_else(String::new, |MovementId { id }| format!(", id {}", self.string(id)));
        match (direction, self.attached.value::<HouseFees>()) {
            (Transfer::Deposit, None) => format!("deposit {what} into {account}{id}"),
            (Transfer::Withdrawal, None) => format!("withdraw {what} from {account}{id}"),
            (Transfer::Deposit, Some(_)) => format!("pay {what} of the fees into {account}{id}"),
            (Transfer::Withdrawal, Some(_)) => format!("pay {what} from {account} into the fees{id}"),
        }
    }

    pub(super) fn trading(&self, id: ParticipantId, trading: Trading) -> String {
        format!(
            "{} trading for {}",
            if trading == Trading::Stopped { "stop" } else { "allow" },
            self.participant(id)
        )
    }

    pub(super) fn verification(&self, id: ParticipantId, verification: Verification) -> String {
        format!("set {} to {}", self.participant(id), word(verification))
    }

    pub(super) fn tier(&self, id: ParticipantId, tier: u8) -> String {
        format!("put {} into fee tier {tier}", self.participant(id))
    }

    pub(super) fn status(&self, id: AccountId, status: AccountStatus, overdraft: Overdraft) -> String {
        let overdraft = match (self.attached.value(), overdraft) {
            (Some(Unchanged(1..)), _) => "",
            (_, Overdraft::Allowed) => ", with overdraft",
            (_, Overdraft::Refused) => ", without overdraft",
        };
        format!("set {} to {}{overdraft}", self.account(id), word(status))
    }

    pub(super) fn ledger_rights(&self, id: ParticipantId, granted: LedgerRights) -> String {
        let participant = self.participant(id);
        let Some(Unchanged(kept)) = self.attached.value() else {
            return format!("give {participant} {granted}");
        };
        let revoked = LedgerRights { bits: LedgerRights::ALL & !kept & !granted.bits };
        match (granted.bits, revoked.bits) {
            (_, 0) => format!("give {participant} {granted}"),
            (0, _) => format!("take {revoked} from {participant}"),
            _ => format!("give {participant} {granted}, and take {revoked}"),
        }
    }

    pub(super) fn permission(&self, account: AccountId, id: InstrumentId, permission: Permission) -> String {
        format!(
            "set the permission of {} in {} to {}",
            self.account(account),
            self.symbol(id),
            word(permission)
        )
    }

    pub(super) fn limits(&self, whose: &str, id: InstrumentId, limits: &RiskLimits) -> String {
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

    pub(super) fn customer_terms(&self, id: ParticipantId, terms: CustomerTerms) -> String {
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

    pub(super) fn condition(&self) -> &'static str {
        if self.attached.value::<UnlessDebt>().is_some() { ", unless that leaves a debt" } else { "" }
    }

    pub(super) fn cancel(&self, scope: MassScope, subject: u32) -> String {
        format!("cancel orders of {}", self.scope(scope, subject))
    }

    pub(super) fn scope(&self, scope: MassScope, subject: u32) -> String {
        match scope {
            MassScope::Session => self.session(SessionId(subject)),
            MassScope::Instrument => self.symbol(InstrumentId(subject)),
            MassScope::Account => self.account(AccountId(subject)),
            MassScope::Participant => self.participant(ParticipantId(subject)),
            MassScope::Everything => "all participants".to_owned(),
        }
    }

    pub(super) fn list(&self, terms: &InstrumentTerms) -> String {
        let base = self.attached.value().map(|BaseAsset(base)| base).filter(|base| *base != CurrencyId(0));
        let what = base.map_or_else(|| "shares".to_owned(), |base| self.code(base));
        let paid = if { terms.currency } == CurrencyId(0) {
            String::new()
        } else {
            format!(" for {}", self.code(terms.currency))
        };
        let InstrumentTerms { maker_fee, taker_fee, lead, .. } = *terms;
        let parts = [
            Some(self.terms(terms.price_decimals, terms.quantity_decimals()))
                .filter(|parts| !parts.is_empty()),
            ((maker_fee, taker_fee) != (0, 0))
                .then(|| format!("fees {}", fees(maker_fee.into(), taker_fee.into()))),
            (lead != LeadMarketMaker::default()).then(|| format!("lead market maker {}", self.leader(lead))),
        ];
        let parts = parts.into_iter().flatten().collect::<Vec<_>>().join(", ");
        format!("list {}, {what}{paid}{}{}", terms.symbol, if parts.is_empty() { "" } else { ": " }, parts)
    }

    pub(super) fn market(&self, id: InstrumentId) -> String {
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
        ticks.chain(lot).chain(self.fee_tiers()).collect::<Vec<_>>().join(", ")
    }

    /// Describes each tier of the attached fee schedule.
    pub(super) fn fee_tiers(&self) -> impl Iterator<Item = String> {
        let tiers = Fees::all_of(self.attached).iter().enumerate();
        tiers
            .map(|(tier, &Fees { maker, taker })| format!("tier {tier} {}", fees(maker.into(), taker.into())))
    }
}
