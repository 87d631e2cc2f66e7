//! Binds the ids in an operator's command to the names that the operator has typed.
//!
//! The log gives out the ids of contracts, and of whatever else is listed at run time. After a restore or an accepted
//! loss, it gives the same id to another object. A command that was composed or proposed before must not act on that.

use super::Names;
use cluster::AdminCommand;
use exchange_messages::operators::{NamedCurrency, NamedInstrument};
use exchange_messages::terms::MassScope;
use exchange_messages::{Command, CurrencyId, InstrumentId};
use exchange_schema::{ExchangeAdminCommand, ExchangeSchema};

fn instrument_of(command: &Command<'_>) -> Option<InstrumentId> {
    Some(match command {
        Command::SetPhase(body) => body.instrument,
        Command::SetBands(body) => body.instrument,
        Command::SetLead(body) => body.instrument,
        Command::SetReference(body) => body.instrument,
        Command::SetMarket(body) => body.instrument,
        Command::MoveShares(body) => body.instrument,
        Command::SetLimits(body) => body.instrument,
        Command::SetPermission(body) => body.instrument,
        Command::SetCustomerLimits(body) => body.instrument,
        Command::EndContract(body) => body.instrument,
        Command::SettleContract(body) => body.instrument,
        Command::StopResult(body) => body.instrument,
        Command::Clarify(body) => body.instrument,
        Command::MassCancelFor(body) if body.scope == MassScope::Instrument => InstrumentId(body.subject),
        _ => return None,
    })
}

fn currency_of(command: &Command<'_>) -> Option<CurrencyId> {
    Some(match command {
        Command::MoveMoney(body) => body.currency,
        Command::ListContract(body) => body.currency,
        Command::DefineInstrument(body) => body.terms.currency,
        _ => return None,
    })
}

/// Attaches the names of the command's instrument and currency. `names` must be those in which their ids were found.
#[must_use]
pub fn with_names(mut order: AdminCommand, names: &dyn Names) -> AdminCommand {
    let Ok((instrument, currency)) = order.command().map(|it| (instrument_of(&it), currency_of(&it))) else {
        return order;
    };
    if let Some(terms) = instrument.and_then(|id| names.instrument(id)) {
        let named = NamedInstrument { instrument: terms.instrument, symbol: terms.symbol };
        order = order.with_value(&ExchangeSchema, &named);
    }
    if let Some((currency, (code, _))) = currency.and_then(|id| Some((id, names.currency(id)?))) {
        order = order.with_value(&ExchangeSchema, &NamedCurrency { currency, code });
    }
    order
}

/// Says which object of the command `names` lacks or knows by another name, if there is one.
#[must_use]
pub fn misnamed_object(order: &AdminCommand, names: &dyn Names) -> Option<String> {
    if let Some(NamedInstrument { instrument, symbol }) = order.attachments().value()
        && names.instrument(instrument).map(|terms| terms.symbol) != Some(symbol)
    {
        return Some(format!("the instrument {instrument} is not {symbol} any more"));
    }
    let NamedCurrency { currency, code } = order.attachments().value()?;
    (names.currency(currency).map(|(code, _)| code) != Some(code))
        .then(|| format!("the currency {currency} is not {code} any more"))
}
