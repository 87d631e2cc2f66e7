//! `lockstep order`: enters, cancels and shows the orders of a session.

use super::{SessionArgs, new_id, units, words};
use anyhow::{Context, bail};
use client::sbe::session::Instrument;
use client::{
    Answer, AttributeValue, AttributedOrder, CancelOrder, Client, ExecutionReport, NewOrder,
    OpenOrdersRequest, OrderStatusRequest, OrderTerms, ReferenceData, attributes,
};
use exchange_messages::contracts::{ReduceOnly, rejection_text};
use exchange_messages::event::RejectReason;
use exchange_messages::terms::{MassScope, OrderType, Side, TimeInForce};
use exchange_messages::{AccountId, Price, Qty};
use fix::amount;
use serde_json::Value;
use wire::AttachmentBuffer;

/// The options of the command.
#[derive(clap::Args)]
pub(crate) struct OrderArgs {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    session: SessionArgs,
}

#[derive(clap::Subcommand)]
enum Action {
    /// Enters an order to buy, and shows its status.
    Buy(Entry),
    /// Enters an order to sell, and shows its status.
    Sell(Entry),
    /// Cancels an order.
    Cancel {
        /// The id with which it was entered.
        order: String,
    },
    /// Shows an order of the day.
    Status {
        /// The id with which it was entered.
        order: String,
    },
    /// Shows the open orders.
    List,
}

#[derive(clap::Args)]
struct Entry {
    /// The instrument.
    symbol: String,
    /// How much.
    quantity: String,
    /// The limit price. Omit it for a market order.
    price: Option<String>,
    /// The time in force.
    #[arg(long, value_enum, default_value = "day")]
    time_in_force: Lifetime,
    /// Reject the order if it would trade immediately.
    #[arg(long)]
    post_only: bool,
    /// Only reduce the account's position in a contract. Such an order needs no money.
    #[arg(long)]
    reduce_only: bool,
    /// The number of the account. Default: the participant's first one.
    #[arg(long, default_value_t = 0, hide_default_value = true)]
    account: u32,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum Lifetime {
    /// Until the end of the trading day.
    Day,
    /// Good till cancel.
    Gtc,
    /// Immediate or cancel.
    Ioc,
    /// Fill or kill.
    Fok,
}

impl Entry {
    fn order(&self, id: &str, side: Side, definitions: &ReferenceData) -> anyhow::Result<NewOrder> {
        let instrument =
            definitions.instruments.iter().rfind(|found| *found.symbol == *self.symbol.as_bytes());
        let instrument = instrument.with_context(|| format!("{} is not traded here", self.symbol))?;
        let price =
            self.price.as_ref().map(|price| units("price", price, instrument.price_decimals)).transpose()?;
        let quantity = Qty(units("quantity", &self.quantity, instrument.quantity_decimals)?);
        let terms = OrderTerms {
            order_type: if price.is_some() { OrderType::Limit } else { OrderType::Market },
            time_in_force: match self.time_in_force {
                Lifetime::Day => TimeInForce::Day,
                Lifetime::Gtc => TimeInForce::GoodTillCancel,
                Lifetime::Ioc => TimeInForce::ImmediateOrCancel,
                Lifetime::Fok => TimeInForce::FillOrKill,
            },
            post_only: self.post_only,
            ..OrderTerms::limit(instrument.instrument, side, Price(price.unwrap_or(0)), quantity)
        };
        Ok(NewOrder { account: AccountId(self.account), ..NewOrder::new(id, terms) })
    }

    /// Enters an order and returns its status after any immediate fills. If the id was already used, the error
    /// names the earlier order.
    async fn enter(&self, client: &Client, order: NewOrder) -> anyhow::Result<Vec<ExecutionReport>> {
        let (id, NewOrder { terms, account, .. }) = (order.request_id.to_string(), order.clone());
        let (answer, attached) = if self.reduce_only {
            let attributes = vec![AttributeValue::new(attributes::REDUCE_ONLY, 1)];
            let order = AttributedOrder { account, ..AttributedOrder::new(id.as_str(), terms, attributes) };
            (client.request(order).await?, AttachmentBuffer::of(&ReduceOnly(1)))
        } else {
            (client.request(order).await?, AttachmentBuffer::default())
        };
        if let Answer::Rejected(rejected) = &answer
            && let Some(text) = rejection_text(terms.instrument, rejected.reason, attached.get())
        {
            bail!("rejected: {}: {text}", words(rejected.reason));
        }
        let accepted = orders(answer)?;
        Ok(status(client, &id).await.unwrap_or(accepted))
    }
}

impl OrderArgs {
    pub(crate) fn run(&self) -> anyhow::Result<()> {
        self.session.run(async |client, id| {
            let definitions = client.reference_data().await?;
            let orders = match &self.action {
                Action::Buy(entry) => entry.enter(client, entry.order(id, Side::Buy, &definitions)?).await?,
                Action::Sell(entry) => {
                    entry.enter(client, entry.order(id, Side::Sell, &definitions)?).await?
                }
                Action::Status { order } => status(client, order).await?,
                Action::Cancel { order } => {
                    let known = status(client, order).await?.swap_remove(0);
                    let (instrument, side, order_id) =
                        (known.terms.instrument, known.terms.side, known.order_id);
                    orders(
                        client
                            .request(CancelOrder {
                                on_behalf_of: wire::SessionId(0),
                                instrument,
                                side,
                                order_id,
                                request_id: id.into(),
                                original_id: known.client_order_id,
                            })
                            .await?,
                    )?
                }
                Action::List => orders(
                    client
                        .request(OpenOrdersRequest {
                            on_behalf_of: wire::SessionId(0),
                            scope: MassScope::Session,
                            subject: 0,
                            request_id: id.into(),
                        })
                        .await?,
                )?,
            };
            orders.iter().try_for_each(|order| {
                let instrument =
                    definitions.instruments.iter().find(|found| found.instrument == order.terms.instrument);
                self.session.print(&fields(order, instrument.context("the order's instrument is not known")?))
            })
        })
    }
}

async fn status(client: &Client, order: &str) -> anyhow::Result<Vec<ExecutionReport>> {
    orders(
        client
            .request(OrderStatusRequest {
                on_behalf_of: wire::SessionId(0),
                request_id: new_id().into(),
                original_id: order.into(),
            })
            .await?,
    )
}

fn orders(answer: Answer) -> anyhow::Result<Vec<ExecutionReport>> {
    match answer {
        Answer::Order(order) => Ok(vec![order]),
        Answer::OpenOrders(orders) => Ok(orders),
        Answer::Rejected(rejected) if rejected.reason == RejectReason::DuplicateClOrdId => {
            let (id, order) = (rejected.request_id, rejected.order_id);
            bail!(
                "nothing was done now: order {order} has used the id {id} before. `lockstep order status {id}` shows it"
            )
        }
        Answer::Rejected(rejected) => bail!("rejected: {}", words(rejected.reason)),
        other => bail!("the gateway has answered with {other:?}"),
    }
}

fn fields(order: &ExecutionReport, instrument: &Instrument) -> [(&'static str, Value); 9] {
    let quantity = |quantity: Qty| Value::from(amount::format(quantity.0, instrument.quantity_decimals));
    let (terms, filled) = (order.terms, order.filled_quantity);
    let mut average = Vec::new();
    fix::decimal::write_average(
        &mut average,
        order.notional.0,
        filled.0,
        instrument.price_decimals,
        instrument.price_decimals + 2,
    );
    [
        ("id", order.client_order_id.to_string().into()),
        ("order", order.order_id.0.into()),
        ("status", words(order.status).into()),
        ("side", words(terms.side).into()),
        ("symbol", instrument.symbol.to_string().into()),
        (
            "price",
            (terms.price != Price(0))
                .then(|| amount::format(terms.price.0, instrument.price_decimals))
                .into(),
        ),
        ("open", quantity(order.open_quantity)),
        ("filled", quantity(filled)),
        ("average", (filled > Qty(0)).then(|| String::from_utf8_lossy(&average).into_owned()).into()),
    ]
}
