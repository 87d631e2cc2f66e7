//! Opens an account on the cluster of `lockstep up`, and pays 25 USD into it. The ids are fixed, so a second run moves nothing.

#![expect(clippy::print_stdout, reason = "an example prints its result")]

use lockstep_client::{Client, Config, Gateways, Money, Operation};
use std::error::Error;

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let gateway = std::env::args().nth(1).unwrap_or_else(|| "127.0.0.1:9878".to_owned());
    let client = Client::start(Config::new("CLIENT1"), Gateways::new([gateway]), |_| {});
    let currencies = client.reference_data().await?.currencies;
    let usd = currencies.iter().find(|found| *found.code == *b"USD").ok_or("there is no USD")?;

    let amount = Money(25 * 10_i128.pow(usd.decimals.into()));
    let operations = [
        Operation::open("open-1", "carol"),
        Operation::transfer("pay-1", "1", "carol", amount, usd.currency),
    ];
    for result in client.ledger(operations).await {
        println!("{:?}", result?.first.outcome);
    }
    client.close().await;
    Ok(())
}
