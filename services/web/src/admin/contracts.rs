//! Requests that list, end and settle contracts.

use super::actions::{Action, Context, invalid, price, quantity, requests, text};
use super::market::{attach_fees, attach_minimum, check_terms, decimals};
use crate::api::Problem;
use crate::api::fields::{Fields, Time};
use crate::json::Decimals;
use crate::listing::FeeTier;
use cluster::AdminCommand;
use exchange_messages::event::RejectReason;
use exchange_messages::terms::InstrumentTerms;
use exchange_messages::{AttachmentKind, CommandKind, InstrumentId, Price, Qty, Symbol, command};
use serde_json::Value;
use views::contracts::ListedContract;
use wire::{AttachmentBuffer, Nanos};

const EXPIRY_TIME: &str = "expiryTime";

requests! {
    /// Lists a contract, which anyone may sell first and which ends in a payment between 0 and its cap.
    pub(super) struct ListContract {
        /// Its symbol, of up to 16 characters.
        symbol: String,
        /// What it pays for, in one line. It never changes.
        description: String,
        /// The asset in which it is paid.
        currency: String,
        /// The highest final price, such as "1".
        cap: String,
        /// The tick size, such as "0.01". Without `priceDecimals`, prices have as many decimal places as this value is
        /// written with.
        tick: String,
        /// When trading stops.
        #[schema(value_type = Time)]
        expiry_time: Value,
        /// The lot size: order quantities must be multiples of it. Without `quantityDecimals`, quantities have as many
        /// decimal places as this value is written with. Default: "1".
        lot: Option<String>,
        /// The decimal places of prices. Extra places allow a final price between two ticks.
        price_decimals: Option<u8>,
        /// The decimal places of quantities.
        quantity_decimals: Option<u8>,
        /// The fee rates by tier, charged on the lesser of the price and the cap less the price. Default: no fees.
        fee_tiers: Option<Vec<FeeTier>>,
        /// The lowest value of an order.
        minimum_value: Option<String>,
    }

    /// Stops trading in a contract for good and cancels its orders, or changes when that happens.
    pub(super) struct EndContract {
        /// The contract.
        symbol: String,
        /// The new expiry, which must be in the future. Without it, trading stops now.
        #[schema(value_type = Option<Time>)]
        expiry_time: Option<Value>,
    }

    /// Names the final price of a contract that has ended, and pays its positions. A repetition changes nothing.
    pub(super) struct SettleContract {
        /// The contract.
        symbol: String,
        /// The final price, from 0 to the cap.
        price: String,
    }
}

fn expiry(given: &Value) -> Result<Nanos, Problem> {
    let text = given.as_str().map_or_else(|| given.to_string(), str::to_owned);
    Fields::required(EXPIRY_TIME, Fields::default().with(EXPIRY_TIME, text)?.time(EXPIRY_TIME)?)
}

impl Context<'_> {
    fn contract(&self, symbol: &str) -> Result<&ListedContract, Problem> {
        let listed = self.state.ledger.contracts.get(self.instrument(symbol)?.instrument);
        listed.ok_or_else(|| invalid("symbol", format!("{symbol:?} is not a contract")))
    }
}

impl Action for ListContract {
    const PATH: &str = "/admin/v1/contracts";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let (symbol, lot) = (text("symbol", &self.symbol, Symbol::new)?, self.lot.as_deref().unwrap_or("1"));
        let (price_decimals, quantity_decimals) = decimals(
            context,
            ("currency", &self.currency),
            [(&self.tick, self.price_decimals), (lot, self.quantity_decimals)],
        )?;
        let units = InstrumentTerms::plain(InstrumentId(0), symbol, price_decimals, Price(1), Qty(1))
            .with_quantity_decimals(quantity_decimals);
        let command = command::ListContract {
            symbol,
            currency: context.asset("currency", &self.currency)?.0,
            price_decimals,
            quantity_decimals,
            tick: price("tick", &self.tick, &units)?,
            lot: quantity("lot", lot, &units)?,
            cap: price("cap", &self.cap, &units)?,
            expiry: expiry(&self.expiry_time)?,
            act: context.attribution,
        };
        command.check(&self.description, context.admin.app.clock.now()).map_err(|error| {
            let field = if error.field == "expiry" { EXPIRY_TIME } else { error.field };
            invalid(field, format!("{field} {}", error.problem))
        })?;
        let (terms, mut attached) = (command.terms(InstrumentId(0)), AttachmentBuffer::default());
        exchange_config::check_listing(&context.admin.app.configuration, &terms, ("cap", command.cap))
            .map_err(|reason| invalid("symbol", reason))?;
        attached.add_bytes(AttachmentKind::Description, self.description.as_bytes());
        attach_minimum(self.minimum_value.as_deref(), &terms, context, &mut attached)?;
        self.fee_tiers.iter().try_for_each(|tiers| attach_fees(tiers, &mut attached))?;
        check_terms(&terms, &attached)?;
        Ok(AdminCommand::of(&command).with(attached.get()))
    }
}

impl Action for EndContract {
    const PATH: &str = "/admin/v1/contracts/end";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let instrument = context.contract(&self.symbol)?.terms.instrument;
        let at = self.expiry_time.as_ref().map(expiry).transpose()?;
        // The engine ends trading at once if the time has passed, and a mistyped year must not do that.
        if at.is_some_and(|at| at <= context.admin.app.clock.now()) {
            return Err(invalid(
                EXPIRY_TIME,
                "expiryTime must be in the future: leave it out to stop trading now",
            ));
        }
        Ok(AdminCommand::of(&command::EndContract {
            instrument,
            at: at.unwrap_or(Nanos(0)),
            act: context.attribution,
        }))
    }
}

impl Action for SettleContract {
    const PATH: &str = "/admin/v1/contracts/settle";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let ListedContract { terms, contract, .. } = context.contract(&self.symbol)?;
        let price = price("price", &self.price, terms)?;
        if price > { contract.cap } {
            let cap = Decimals::of(terms).price_text(contract.cap);
            return Err(invalid("price", format!("price must not be above the cap, {cap}")));
        }
        Ok(AdminCommand::of(&command::SettleContract {
            instrument: terms.instrument,
            price,
            act: context.attribution,
        }))
    }
}

/// The field at fault and the explanation, if the engine has rejected one of these commands.
pub(super) fn explain_rejection(kind: u8, reason: RejectReason) -> Option<(&'static str, &'static str)> {
    use CommandKind::{EndContract, ListContract, SettleContract};
    use RejectReason as R;
    Some(match (CommandKind::of(kind)?, reason) {
        (ListContract, R::AlreadyDefined) => {
            ("symbol", "the symbol is in use, or its contract was removed less than 30 days ago")
        }
        (ListContract, R::OutOfRange) => (EXPIRY_TIME, "the expiry has passed meanwhile"),
        (EndContract, R::TooLate) => (EXPIRY_TIME, "the contract has ended, and cannot trade again"),
        (SettleContract, R::MarketNotClosed) => {
            ("symbol", "the contract still trades: end it first, or wait for its expiry")
        }
        (SettleContract, R::AlreadyDefined) => ("price", "the contract has another final price already"),
        (EndContract | SettleContract, R::UnknownInstrument) => {
            ("symbol", "the contract was settled and removed")
        }
        _ => return None,
    })
}
