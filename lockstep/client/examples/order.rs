//! Bids 223 for 10 AMZN on the cluster of `lockstep up`. The argument is the address of a gateway.

#![expect(clippy::print_stdout, reason = "an example prints its result")]

use lockstep_client::{Answer, Client, Config, Gateways, NewOrder, OrderTerms, Price, Qty, Side};
use std::error::Error;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let gateway = std::env::args().nth(1).unwrap_or_else(|| "127.0.0.1:9878".to_owned());
    // Fills arrive as reports.
    let client =
        Client::start(Config::new("CLIENT1"), Gateways::new([gateway]), |report| println!("{report:?}"));
    let instruments = client.reference_data().await?.instruments;
    let amzn = instruments.iter().find(|found| *found.symbol == *b"AMZN").ok_or("AMZN is not listed")?;

    let price = Price(223 * 10_i64.pow(amzn.price_decimals.into()));
    let order = NewOrder::new("bid-1", OrderTerms::limit(amzn.instrument, Side::Buy, price, Qty(10)));
    match client.request(order).await? {
        Answer::Order(order) => println!("accepted as order {}", order.order_id),
        other => println!("{other:?}"),
    }
    client.close().await;
    Ok(())
}
