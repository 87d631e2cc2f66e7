//! A client of the binary protocol beside the FIX load. It checks its answers itself: each transfer adds 1 to one account, so the balance
//! in its result counts the executed ones. A lost or repeated transfer shows in the next result, and a repeated order as a duplicate.

use crate::load::fix_addresses;
use anyhow::{Context, anyhow, bail, ensure};
use client::{
    Answer, CancelOrder, Client, Config, Error, Gateways, NewOrder, Operation, OrderTerms, Outcome,
    RejectCode,
};
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::event::RejectReason;
use exchange_messages::terms::Side;
use exchange_messages::{CurrencyId, Money};
use node::{Configuration, Shutdown};
use std::thread::JoinHandle;
use std::time::Duration;
use wire::Nanos;

const TRANSFERS_AT_ONCE: usize = 8;
const PAUSE: Duration = Duration::from_millis(5);
const ACCOUNT: &str = "binary-load";

/// What the client has executed.
#[derive(Clone, Copy, Debug, Default)]
pub struct BinaryCounts {
    /// Transfers.
    pub transfers: u64,
    /// Orders, each of which it has cancelled.
    pub orders: u64,
}

/// The client in a thread of its own, until it is finished or dropped.
pub(super) struct BinaryLoad {
    stop: Shutdown,
    thread: Option<JoinHandle<anyhow::Result<BinaryCounts>>>,
}

impl BinaryLoad {
    /// Logs on as `comp_id`. Each request must be answered within `patience`.
    pub(super) fn start(
        configuration: &Configuration,
        comp_id: &str,
        password: Option<&fix::Secret>,
        patience: Nanos,
    ) -> anyhow::Result<Self> {
        let session = configuration
            .venue()
            .sessions
            .iter()
            .find(|session| session.comp_id == comp_id)
            .context("no such session")?;
        let account =
            configuration.venue().accounts.iter().find(|account| account.participant == session.participant);
        let treasury = account.context("its participant has no account")?.id.to_string();
        let (stop, gateways, mut config) = (
            Shutdown::default(),
            Gateways::new(fix_addresses(configuration)).allow_unencrypted(),
            Config::new(comp_id),
        );
        config.password.extend(password.into_iter().flat_map(fix::Secret::expose));
        config.timeout = Duration::from_nanos(patience.0);
        let (runtime, stopped) =
            (tokio::runtime::Builder::new_current_thread().enable_all().build()?, stop.clone());
        let work = move || {
            runtime
                .block_on(async { run(Client::start(config, gateways, |_| {}), &treasury, &stopped).await })
        };
        Ok(Self {
            stop,
            thread: Some(std::thread::Builder::new().name("binary-load".to_owned()).spawn(work)?),
        })
    }

    /// Stops sending, waits for the answers, and logs out.
    pub(super) fn finish(mut self) -> anyhow::Result<BinaryCounts> {
        self.stop.request();
        let thread = self.thread.take().context("it has ended before")?;
        thread.join().map_err(|_| anyhow!("its thread has panicked"))?.context("the binary client has failed")
    }
}

impl Drop for BinaryLoad {
    fn drop(&mut self) {
        self.stop.request();
    }
}

/// `None` if the exchange was too busy, which says that nothing was done.
fn unless_busy<T>(answer: Result<T, Error>) -> anyhow::Result<Option<T>> {
    match answer {
        Err(Error::Refused { code: RejectCode::Busy, .. }) => Ok(None),
        answer => Ok(Some(answer?)),
    }
}

async fn run(client: Client, treasury: &str, stop: &Shutdown) -> anyhow::Result<BinaryCounts> {
    let definitions = client.reference_data().await?;
    let currency = definitions.currencies.first().context("there is no currency")?.currency;
    let instrument = definitions.instruments.first().context("there is no instrument")?;
    // So far below the market that it does not trade with the other clients.
    let bid = OrderTerms::limit(instrument.instrument, Side::Buy, instrument.tick, instrument.lot);
    let (mut counts, mut is_open) = (BinaryCounts::default(), false);
    for round in (0_u64..).take_while(|_| !stop.requested()) {
        if is_open {
            let transfers = transfer(&client, round, (treasury, currency), &mut counts.transfers);
            let (transferred, has_traded) = tokio::join!(transfers, place_and_cancel(&client, round, bid));
            transferred?;
            counts.orders += u64::from(has_traded?);
        } else {
            is_open = unless_busy(client.ledger([Operation::open("open", ACCOUNT)]).await.swap_remove(0))?
                .is_some();
        }
        tokio::time::sleep(PAUSE).await;
    }
    client.close().await;
    Ok(counts)
}

async fn transfer(
    client: &Client,
    round: u64,
    (treasury, currency): (&str, CurrencyId),
    executed: &mut u64,
) -> anyhow::Result<()> {
    let transfer = |at| Operation::transfer(format!("{round}-{at}"), treasury, ACCOUNT, Money(1), currency);
    for result in client.ledger((0..TRANSFERS_AT_ONCE).map(transfer)).await {
        let Some(result) = unless_busy(result)?.map(|result| result.first) else { continue };
        *executed += 1;
        let is_next = result.outcome == Outcome::Done && result.to_available == Money((*executed).into());
        ensure!(is_next, "transfer {executed} has the result {result:?}");
    }
    Ok(())
}

/// Returns whether the order was accepted.
async fn place_and_cancel(client: &Client, round: u64, terms: OrderTerms) -> anyhow::Result<bool> {
    let order = match unless_busy(client.request(NewOrder::new(format!("o-{round}"), terms)).await)? {
        None => return Ok(false),
        Some(Answer::Order(order)) => order,
        Some(other) => bail!("order {round} has the answer {other:?}"),
    };
    let (instrument, side, order_id) = (terms.instrument, terms.side, order.order_id);
    let cancel = CancelOrder {
        on_behalf_of: wire::SessionId(0),
        instrument,
        side,
        order_id,
        request_id: format!("c-{round}").into(),
        original_id: order.client_order_id,
    };
    match unless_busy(client.request(cancel).await)? {
        None | Some(Answer::Order(_)) => Ok(true),
        // A market order of the others has found nothing better.
        Some(Answer::Rejected(rejected)) if rejected.reason == RejectReason::TooLate => Ok(true),
        Some(other) => bail!("the cancel of order {round} has the answer {other:?}"),
    }
}
