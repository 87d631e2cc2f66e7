//! Builds operator commands from user input, for the console and the admin API. Callers resolve names to ids
//! themselves: the console from the configuration, and the API from the log.

use cluster::AdminCommand;
use exchange_messages::batch::MovementId;
use exchange_messages::command::{
    BustTrade, CorrectTrade, CreateKey, MassCancelFor, MoveMoney, MoveShares, RaiseLimit, RevokeKey,
    SetAccountStatus, SetFeeTier, SetMarket, SetPhase, SetReference, SetTrading, SetVerification,
    TrustSession,
};
use exchange_messages::keys::{Scopes, TokenHash};
use exchange_messages::market::{MAX_FEE_TIERS, MinimumValue};
use exchange_messages::operators::{AllKeys, UnlessDebt};
use exchange_messages::strings::AddString;
use exchange_messages::terms::{
    AccountStatus, Checks, EngineLimit, InstrumentTerms, MAX_PRICE, MassScope, Overdraft, Phase, Trading,
    Transfer, Verification,
};
use exchange_messages::{
    AccountId, ClOrdId, CurrencyId, InstrumentId, Money, ParticipantId, Price, Qty, TradeId,
};
use wire::operators::OperatorAction;
use wire::{AttachmentBuffer, Nanos, SessionId};

/// An input field that failed validation.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {reason}")]
pub struct InvalidField {
    /// The name of the invalid field.
    pub field: &'static str,
    reason: String,
}

type Checked<T = AdminCommand> = Result<T, InvalidField>;

fn require(is_valid: bool, field: &'static str, reason: impl Into<String>) -> Checked<()> {
    if is_valid { Ok(()) } else { Err(InvalidField { field, reason: reason.into() }) }
}

/// Parses a signed decimal string as an integer scaled by 10^`decimals`.
pub fn units<T: TryFrom<i128>>(field: &'static str, text: &str, decimals: u8) -> Checked<T> {
    let (sign, digits) = text.trim().strip_prefix('-').map_or((1, text.trim()), |digits| (-1, digits));
    let units =
        exchange_config::parse_scaled(digits, decimals).map_err(|reason| InvalidField { field, reason })?;
    T::try_from(sign * units).map_err(|_| InvalidField { field, reason: "it is out of range".to_owned() })
}

/// Parses a price with the instrument's decimals. It must be between 0 and `MAX_PRICE`, inclusive.
pub fn price(field: &'static str, text: &str, terms: &InstrumentTerms) -> Checked<Price> {
    let price = Price(units(field, text, terms.price_decimals)?);
    require(price >= Price(0), field, "it must not be below zero")?;
    require(price <= MAX_PRICE, field, "it is out of range: use fewer decimals for the instrument's prices")?;
    Ok(price)
}

/// Parses a quantity with the instrument's decimals.
pub fn quantity(field: &'static str, text: &str, terms: &InstrumentTerms) -> Checked<Qty> {
    units(field, text, terms.quantity_decimals()).map(Qty)
}

/// Parses a minimum order value, for [`set_market`].
pub fn minimum_value(field: &'static str, text: &str, decimals: u8) -> Checked<MinimumValue> {
    let value = units(field, text, decimals)?;
    require(value >= 0, field, "it must not be below zero")?;
    Ok(MinimumValue(Money(value)))
}

/// Attaches an idempotency key to a deposit or withdrawal.
pub fn attach_id(id: &str, to: &mut AttachmentBuffer) -> Checked<()> {
    let key = ClOrdId::key_of(id.as_bytes())
        .map_err(|error| InvalidField { field: "id", reason: format!("it {error}") })?;
    to.add(&MovementId { id: key });
    to.add_string(id.as_bytes());
    Ok(())
}

/// Deposits or withdraws money.
pub fn move_money(
    account: AccountId,
    direction: Transfer,
    amount: &str,
    currency: CurrencyId,
    decimals: u8,
    act: OperatorAction,
) -> Checked {
    let amount = Money(units("amount", amount, decimals)?);
    require(amount > Money(0), "amount", "it must be above zero")?;
    Ok(AdminCommand::of(&MoveMoney { account, currency, direction, reserved: 0, amount, act }))
}

/// Rejects `what`, such as limits, for an instrument whose orders are never checked against an account.
pub fn require_checks(field: &'static str, what: &str, terms: &InstrumentTerms) -> Checked<()> {
    let reason = format!("{what} have no effect in {}, which has checks = \"none\"", terms.symbol);
    require(terms.checks != Checks::None, field, reason)
}

/// Deposits or withdraws shares.
pub fn move_shares(
    account: AccountId,
    direction: Transfer,
    amount: &str,
    terms: &InstrumentTerms,
    act: OperatorAction,
) -> Checked {
    if direction == Transfer::Deposit {
        require_checks("asset", "shares", terms)?;
    }
    let (instrument, qty) = (terms.instrument, quantity("amount", amount, terms)?);
    Ok(AdminCommand::of(&MoveShares { account, instrument, direction, reserved: [0; 7], qty, act }))
}

/// Sets the price from which an instrument's collar and corridors are measured.
#[must_use]
pub fn set_reference(instrument: InstrumentId, price: Price, act: OperatorAction) -> AdminCommand {
    AdminCommand::of(&SetReference { instrument, reserved: [0; 4], price, act })
}

/// Corrects a trade, or busts it if `correction` is `None`. Without `allows_debt`, the engine rejects the
/// command if it would make a balance negative.
#[must_use]
pub fn change_trade(
    trade: TradeId,
    correction: Option<(Price, Qty)>,
    allows_debt: bool,
    act: OperatorAction,
) -> AdminCommand {
    let command = match correction {
        Some((price, qty)) => AdminCommand::of(&CorrectTrade { trade, price, qty, act }),
        None => AdminCommand::of(&BustTrade { trade, act }),
    };
    if allows_debt { command } else { command.with_value(&exchange_schema::ExchangeSchema, &UnlessDebt(1)) }
}

/// Sets the fee tier that applies to a participant's new orders.
pub fn set_fee_tier(participant: ParticipantId, tier: u8, act: OperatorAction) -> Checked {
    require(usize::from(tier) < MAX_FEE_TIERS, "tier", format!("it must be below {MAX_FEE_TIERS}"))?;
    Ok(AdminCommand::of(&SetFeeTier { participant, tier, act }))
}

/// Stops or resumes trading for a participant.
#[must_use]
pub fn set_trading(participant: ParticipantId, trading: Trading, act: OperatorAction) -> AdminCommand {
    AdminCommand::of(&SetTrading { participant, trading, reserved: [0; 3], act })
}

/// Sets the state of a participant's verification.
#[must_use]
pub fn set_verification(
    participant: ParticipantId,
    verification: Verification,
    act: OperatorAction,
) -> AdminCommand {
    AdminCommand::of(&SetVerification { participant, verification, reserved: [0; 3], act })
}

/// Sets an account's status (such as frozen or closed) and whether it may be overdrawn.
#[must_use]
pub fn set_account_status(
    account: AccountId,
    status: AccountStatus,
    overdraft: Overdraft,
    act: OperatorAction,
) -> AdminCommand {
    AdminCommand::of(&SetAccountStatus { account, status, overdraft, reserved: [0; 2], act })
}

/// Voids the hold with this id that a customer placed on its `account`.
pub fn void_hold(account: &str, hold: &str, act: OperatorAction) -> Checked {
    let invalid = |field, error: exchange_messages::strings::IdError| InvalidField {
        field,
        reason: format!("it {error}"),
    };
    let command = exchange_messages::command::VoidHold {
        account: exchange_messages::AccountName::key_of(account.as_bytes())
            .map_err(|error| invalid("account", error))?,
        hold: ClOrdId::key_of(hold.as_bytes()).map_err(|error| invalid("hold", error))?,
        act,
    };
    let mut strings = AttachmentBuffer::default();
    strings.add_string(account.as_bytes());
    strings.add_string(hold.as_bytes());
    Ok(AdminCommand::of(&command).with(strings.get()))
}

/// Sets the trading phase of one instrument, or of all with `InstrumentId::ALL`.
#[must_use]
pub fn set_phase(instrument: InstrumentId, phase: Phase, act: OperatorAction) -> AdminCommand {
    AdminCommand::of(&SetPhase { instrument, phase, reserved: [0; 3], act })
}

/// Changes the instrument parameters given in `terms`, such as ticks, lot size and fees.
#[must_use]
pub fn set_market(instrument: InstrumentId, terms: &AttachmentBuffer, act: OperatorAction) -> AdminCommand {
    AdminCommand::of(&SetMarket { instrument, act }).with(terms.get())
}

/// Cancels the orders of the session, account, participant or instrument whose id is `subject`.
#[must_use]
pub fn cancel_orders(scope: MassScope, subject: u32, act: OperatorAction) -> AdminCommand {
    AdminCommand::of(&MassCancelFor { scope, reserved: [0; 3], subject, act })
}

/// Raises one of the engines' capacity limits.
#[must_use]
pub fn raise_limit(limit: EngineLimit, value: u32, act: OperatorAction) -> AdminCommand {
    AdminCommand::of(&RaiseLimit { limit, reserved: [0; 3], value, act })
}

/// Creates an API key. It never expires if `expires` is 0.
#[must_use]
pub fn create_key(
    participant: ParticipantId,
    scopes: Scopes,
    expires: Nanos,
    token: TokenHash,
    act: OperatorAction,
) -> AdminCommand {
    AdminCommand::of(&CreateKey { participant, scopes, reserved: [0; 3], expires, token, act })
}

/// Revokes an API key and the keys that it has made, or with `is_for_all` every key of its participant.
#[must_use]
pub fn revoke_key(key: SessionId, is_for_all: bool, act: OperatorAction) -> AdminCommand {
    let command = AdminCommand::of(&RevokeKey { key, reserved: [0; 4], act });
    if is_for_all { command.with_value(&exchange_schema::ExchangeSchema, &AllKeys(1)) } else { command }
}

/// Lets a session with this token act for all API keys.
#[must_use]
pub fn trust_session(session: SessionId, token: TokenHash, act: OperatorAction) -> AdminCommand {
    AdminCommand::of(&TrustSession { session, reserved: [0; 4], token, act })
}
