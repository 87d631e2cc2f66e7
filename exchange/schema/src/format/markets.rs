//! Formats the operator commands and attachments for customers, proposals and instrument parameters.

use super::{keys, shared};
use exchange_messages::command::{
    CreateCustomer, OpenAccountFor, SetCustomerLimits, SetCustomerTerms, SetFeeTier, SetMarket, SetSession,
    VoidHold,
};
use exchange_messages::contracts::ContractNotation;
use exchange_messages::customers::SessionLogin;
use exchange_messages::keys::TokenHash;
use exchange_messages::market::{
    Balances, BaseAsset, Delisted, FeeTier, Fees, HouseFees, Lot, MinimumValue, PriceGrid, TickBand,
};
use exchange_messages::operators::{
    AllKeys, Balance, Debt, FirstFree, KeepHalts, NamedCurrency, NamedInstrument, Unchanged, UnlessDebt,
};
use exchange_messages::{AttachmentKind, Command, CurrencyId};
use std::fmt;
use wire::Attachments;
use wire::command::{Propose, WithdrawProposal};
use wire::operators::{Approval, Receipt};

pub(super) fn command(f: &mut fmt::Formatter<'_>, command: &Command<'_>) -> fmt::Result {
    let act = match *command {
        Command::CreateCustomer(&CreateCustomer {
            name,
            account,
            verification,
            scopes,
            expires,
            token,
            act,
        }) => {
            write!(f, "create participant {name:?}, {verification:?}, with account {account:?}")?;
            if token != TokenHash::NONE {
                f.write_str(" and an API key: ")?;
                keys::terms(f, token, scopes, expires)?;
            }
            act
        }
        Command::OpenAccountFor(&OpenAccountFor { participant, account, act }) => {
            write!(f, "open account {account:?} for participant {participant}")?;
            act
        }
        Command::SetSession(&SetSession { participant, comp_id, login, act }) => {
            write!(f, "set session {comp_id:?} of participant {participant}")?;
            session_login(f, login)?;
            act
        }
        Command::SetMarket(&SetMarket { instrument, act }) => {
            write!(f, "set the terms of instrument {instrument}")?;
            act
        }
        Command::SetFeeTier(&SetFeeTier { participant, tier, act }) => {
            write!(f, "set fee tier {tier} for participant {participant}")?;
            act
        }
        Command::Propose(&Propose { id, proposed, act, .. }) => {
            write!(f, "propose instruction {id:016x}, a command of kind {proposed:#04x}")?;
            act
        }
        Command::WithdrawProposal(&WithdrawProposal { id, act, .. }) => {
            write!(f, "withdraw instruction {id:016x}")?;
            act
        }
        Command::SetCustomerTerms(&SetCustomerTerms { participant, terms, act }) => {
            write!(f, "set the terms of customer {participant}: {terms:?}")?;
            act
        }
        Command::SetCustomerLimits(&SetCustomerLimits { instrument, limits, act }) => {
            write!(f, "set the limits of customers in instrument {instrument}: {limits:?}")?;
            act
        }
        Command::VoidHold(&VoidHold { account, hold, act }) => {
            write!(f, "void hold {hold:?} on account {account:?}")?;
            act
        }
        other => return write!(f, "{other:?}"),
    };
    write!(f, "{}", shared::operator(act))
}

fn session_login(
    f: &mut fmt::Formatter<'_>,
    SessionLogin { version, password, account }: SessionLogin,
) -> fmt::Result {
    match password {
        TokenHash::NONE => f.write_str("; it cannot log on"),
        password => write!(f, "; {version:?}, password hash {password}, account {account}"),
    }
}

/// Writes the attachments about markets, customers and operator actions, each preceded by a semicolon.
pub(super) fn attachments(f: &mut fmt::Formatter<'_>, attached: Attachments<'_>) -> fmt::Result {
    if let Some(BaseAsset(base @ CurrencyId(1..))) = attached.value() {
        write!(f, "; base asset {base}")?;
    }
    for &TickBand { from, tick } in TickBand::all_of(attached) {
        write!(f, "; tick {tick} from {from}")?;
    }
    let tiers = Fees::all_of(attached);
    for (tier, &Fees { maker, taker }) in tiers.iter().enumerate() {
        write!(f, "; tier {tier} pays {maker} ppm as maker, {taker} as taker")?;
    }
    attached.value().map_or(Ok(()), |Lot(lot)| write!(f, "; lot {lot}"))?;
    attached
        .value()
        .map_or(Ok(()), |Delisted(is)| f.write_str(if is == 0 { "; listed" } else { "; delisted" }))?;
    attached.value().map_or(Ok(()), |PriceGrid(grid)| write!(f, "; all prices are multiples of {grid}"))?;
    attached.value().map_or(Ok(()), |FeeTier(tier)| write!(f, "; fee tier {tier}"))?;
    attached
        .value()
        .map_or(Ok(()), |HouseFees(_)| f.write_str("; the other side is the house account fees"))?;
    if let Some(Balances { quote: [available, withheld], base: [base_available, base_withheld] }) =
        attached.value()
    {
        write!(
            f,
            "; {available} available and {withheld} withheld, of the base asset {base_available} and {base_withheld}"
        )?;
    }
    attached.value().map_or(Ok(()), |login| session_login(f, login))?;
    attached.value().map_or(Ok(()), |MinimumValue(value)| write!(f, "; minimum order value {value}"))?;
    attached.value().map_or(Ok(()), |FirstFree(_)| f.write_str("; or the next free number"))?;
    attached.value().map_or(Ok(()), |UnlessDebt(_)| f.write_str("; unless it leaves a debt"))?;
    attached.value().map_or(Ok(()), |KeepHalts(_)| f.write_str("; halts are kept"))?;
    attached.value().map_or(Ok(()), |AllKeys(_)| f.write_str("; with all keys of its participant"))?;
    attached.value().map_or(Ok(()), |Unchanged(bits)| write!(f, "; unchanged {bits:#x}"))?;
    if let Some(NamedInstrument { instrument, symbol }) = attached.value() {
        write!(f, "; instrument {instrument} is {symbol}")?;
    }
    if let Some(NamedCurrency { currency, code }) = attached.value() {
        write!(f, "; currency {currency} is {code}")?;
    }
    if let Some(ContractNotation { symbol, .. }) = attached.value() {
        write!(f, "; contract {symbol}")?;
    }
    for &Debt { of: Balance { account, currency, instrument }, amount } in Debt::all_of(attached) {
        match currency {
            CurrencyId(0) => write!(f, "; account {account} owes {amount} of instrument {instrument}")?,
            _ => write!(f, "; account {account} owes {amount} of currency {currency}")?,
        }
    }
    if let Some([kind, body @ ..]) = attached.get(AttachmentKind::Executed)
        && let Ok(executed) = Command::read(*kind, body)
    {
        f.write_str("; the limit is unchanged, and this was executed: ")?;
        command(f, &executed)?;
    }
    attached.value().map_or(Ok(()), |Approval { by, .. }| write!(f, "; approved by {by:?}"))?;
    attached
        .value()
        .map_or(Ok(()), |Receipt { id, act }| write!(f, "; receipt {id:x}{}", shared::operator(act)))
}
