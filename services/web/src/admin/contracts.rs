//! Requests that list contracts and events.

use super::actions::{Action, Context, invalid, price, quantity, requests, text};
use super::market::{attach_fees, attach_minimum, check_terms, decimals};
use crate::api::Problem;
use crate::api::fields::{Fields, Time};
use crate::listing::FeeTier;
use cluster::AdminCommand;
use exchange_control::contracts::{Invalid, Question};
use exchange_messages::terms::InstrumentTerms;
use exchange_messages::{InstrumentId, Price, Qty, Symbol, command};
use serde_json::Value;
use wire::{AttachmentBuffer, Nanos};

pub(super) const EXPIRY_TIME: &str = "expiryTime";

/// Declares a request with its own fields, followed by the terms that every listing has.
macro_rules! listing {
    ($(#[$doc:meta])* $name:ident { $($own:tt)* }) => {
        requests! {
            $(#[$doc])*
            pub(super) struct $name {
                $($own)*
                /// What decides the result, in up to 7,000 bytes. They never change, but can be clarified.
                rules: Option<String>,
                /// Where the result is published.
                source: Option<String>,
                /// The category in the catalogue.
                category: Option<String>,
                /// The asset in which it is paid.
                currency: String,
                /// The highest final price, such as "1".
                cap: String,
                /// The tick size, such as "0.01". Without `priceDecimals`, prices have as many decimal places as this value is
                /// written with.
                tick: String,
                /// When trading starts. Default: at once.
                #[schema(value_type = Option<Time>)]
                start_time: Option<Value>,
                /// When trading stops.
                #[schema(value_type = Time)]
                expiry_time: Value,
                /// The time from the announcement of the result to its payment, in which the result can be stopped. It never
                /// changes. Default: 3600, or that of the event.
                wait_seconds: Option<u32>,
                /// The largest position of a customer, long or short. It can only tighten the customers' general limit.
                position_limit: Option<String>,
                /// The lot size: order quantities must be multiples of it. Without `quantityDecimals`, quantities have as many
                /// decimal places as this value is written with. Default: "1".
                lot: Option<String>,
                /// The decimal places of prices. Extra places allow a final price between two ticks.
                price_decimals: Option<u8>,
                /// The decimal places of quantities.
                quantity_decimals: Option<u8>,
                /// The fee rates by tier, charged on the lesser of the price and the cap less the price. Default: no fees.
                fee_tiers: Option<Vec<FeeTier>>,
                /// The least that an order may cost, unless it closes a position.
                minimum_value: Option<String>,
            }
        }

        impl $name {
            /// The texts of the catalogue, for a question with this description.
            fn question<'a>(&'a self, description: &'a str) -> Question<'a> {
                let [rules, source, category] = [&self.rules, &self.source, &self.category].map(Option::as_deref);
                Question { description, rules, source, category, ..Question::default() }
            }

            /// Lists one question under the request's terms.
            fn listing(&self, symbol: &str, question: Question<'_>, context: &Context<'_>) -> Result<AdminCommand, Problem> {
                let (symbol, lot) = (text("symbol", symbol, Symbol::new)?, self.lot.as_deref().unwrap_or("1"));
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
                    expiry: time(EXPIRY_TIME, &self.expiry_time, context)?,
                    act: context.attribution,
                };
                let question = Question {
                    start: self.start_time.as_ref().map(|start| time("startTime", start, context)).transpose()?,
                    wait: self.wait_seconds.map(|seconds| Nanos(u64::from(seconds) * Nanos::SECOND.0)).or(question.wait),
                    position_limit: self.position_limit.as_ref().map(|limit| quantity("positionLimit", limit, &units)).transpose()?,
                    ..question
                };
                checked_listing(&command, &question, (self.minimum_value.as_deref(), self.fee_tiers.as_ref()), context)
            }
        }
    };
}

listing! {
    /// Lists a contract, which anyone may sell first and which ends in a payment between 0 and its cap.
    ListContract {
        /// Its symbol, of up to 16 characters.
        symbol: String,
        /// The question, or the name of the outcome, in one line. It never changes.
        description: String,
        /// An event that still trades, to which this adds an outcome. It needs the event's currency, cap and price decimals.
        event: Option<String>,
    }
}

listing! {
    /// Lists an event: contracts of which at most one wins. All of them open, or none.
    ListEvent {
        /// Its symbol, of up to 16 characters.
        event: String,
        /// The question, in one line. It never changes.
        title: String,
        /// Up to 1,000 possible answers. Each becomes a contract with a pool of its own.
        outcomes: Vec<EventOutcome>,
    }
}

requests! {
    /// A possible answer of an event.
    pub(super) struct EventOutcome {
        /// The symbol of its contract.
        symbol: String,
        /// Its name, in one line.
        description: String,
    }

    /// Lists many contracts with one approval: all of them, or none.
    pub(super) struct ListContracts {
        /// Up to 1,000 contracts.
        contracts: Vec<ListContract>,
    }
}

impl From<Invalid> for Problem {
    fn from(Invalid { field, problem }: Invalid) -> Self {
        let field = match field {
            "expiry" => EXPIRY_TIME,
            "start" => "startTime",
            "wait" => "waitSeconds",
            same => same,
        };
        invalid(field, format!("{field} {problem}"))
    }
}

pub(super) fn time(field: &'static str, given: &Value, context: &Context<'_>) -> Result<Nanos, Problem> {
    let text = given.as_str().map_or_else(|| given.to_string(), str::to_owned);
    Fields::required(field, Fields::default().with(field, text)?.time(field, &context.state.books)?)
}

/// Names the item of a list in its error.
pub(super) fn in_item(list: &str, index: usize) -> impl FnOnce(Problem) -> Problem {
    move |problem| {
        let detail = format!("{list}[{index}]: {}", problem.detail);
        problem.saying(detail)
    }
}

fn checked_listing(
    command: &command::ListContract,
    question: &Question<'_>,
    (minimum_value, fee_tiers): (Option<&str>, Option<&Vec<FeeTier>>),
    context: &Context<'_>,
) -> Result<AdminCommand, Problem> {
    let (app, terms, mut attached) =
        (&context.admin.app, command.terms(InstrumentId(0)), AttachmentBuffer::default());
    command.check(question.description, app.clock.now()).map_err(Invalid::from)?;
    exchange_config::check_listing(&app.configuration, &terms, ("cap", command.cap))
        .map_err(|reason| invalid("symbol", reason))?;
    attach_minimum(minimum_value, &terms, context, &mut attached)?;
    fee_tiers.iter().try_for_each(|tiers| attach_fees(tiers, &mut attached))?;
    check_terms(&terms, &attached)?;
    Ok(question.listing(command, attached, app.clock.now(), context.state.rules)?)
}

impl ListContract {
    fn single(&self, context: &Context<'_>) -> Result<AdminCommand, Problem> {
        let joined = self.event.as_deref().map(|event| context.subject(None, Some(event))).transpose()?;
        let joined = joined.map(|subject| subject.named.question);
        let (event, wait) = joined.map(|theirs| (theirs.event, theirs.wait)).unzip();
        self.listing(&self.symbol, Question { event, wait, ..self.question(&self.description) }, context)
    }
}

impl Action for ListContract {
    const PATH: &str = "/admin/v1/contracts";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        context.package("rules", vec![self.single(context)?])
    }
}

impl Action for ListContracts {
    const PATH: &str = "/admin/v1/contracts/bulk";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let one = |(index, contract): (usize, &ListContract)| {
            contract.single(context).map_err(in_item("contracts", index))
        };
        context.package("contracts", self.contracts.iter().enumerate().map(one).collect::<Result<_, _>>()?)
    }
}

impl Action for ListEvent {
    const PATH: &str = "/admin/v1/contracts/events";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let event = Some(text("event", &self.event, Symbol::new)?);
        let one = |(index, EventOutcome { symbol, description }): (usize, &EventOutcome)| {
            // The first outcome founds the event, and carries the texts of all.
            let question = match index {
                0 => Question { event, title: Some(&self.title), ..self.question(description) },
                _ => Question { event, description, ..Question::default() },
            };
            self.listing(symbol, question, context).map_err(|problem| match problem.field {
                Some("symbol" | "description") => in_item("outcomes", index)(problem),
                _ => problem,
            })
        };
        context.package("outcomes", self.outcomes.iter().enumerate().map(one).collect::<Result<_, _>>()?)
    }
}
