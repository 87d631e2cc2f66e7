//! The messages of the lean load in the binary protocol.

use super::{Connection, Reported, Step};
use crate::messages::{ClientOrderIds, RequestId};
use anyhow::{Context, bail, ensure};
use client::sbe::session::{Logon, ReferenceDataRequest};
use client::sbe::{self, GatewayMessage, Message};
use client::{CancelOrder, ExecutionKind, NewOrder, OrderTerms};
use exchange_messages::terms::{Side, TimeInForce};
use exchange_messages::{AccountId, OrderId, Price, Qty};
use launcher::Instrument;

/// The message number of request 0. The Logon and the request for reference data come before it.
const FIRST_REQUEST: u64 = 3;

/// What the requests of a session have in common.
pub(super) struct Terms {
    offer: OrderTerms,
    tick: i64,
    account: AccountId,
}

pub(super) fn log_on(
    connection: &mut Connection,
    client: &str,
    instrument: &Instrument,
    account: AccountId,
) -> anyhow::Result<Terms> {
    Logon { heartbeat_seconds: 120, comp_id: client.into(), ..Logon::default() }
        .encode(&mut connection.output);
    ReferenceDataRequest::default().encode(&mut connection.output);
    connection.flush()?;
    loop {
        let Some(frame) = sbe::scan(&connection.input[..connection.filled])? else {
            ensure!(connection.read()? > 0, "the gateway does not answer");
            continue;
        };
        let (len, message) = (frame.header.len, GatewayMessage::decode(frame)?);
        connection.input.copy_within(len..connection.filled, 0);
        connection.filled -= len;
        match message {
            GatewayMessage::Logout(logout) => bail!("{}", logout.text),
            GatewayMessage::ReferenceData(data) => {
                let found =
                    data.instruments.iter().find(|found| *found.symbol == *instrument.symbol.as_bytes());
                let id = found.with_context(|| format!("{} is not traded", instrument.symbol))?.instrument;
                let price = Price(instrument.start_price.unwrap_or(10_000 * instrument.tick));
                let offer = OrderTerms::limit(id, Side::Sell, price, Qty(100 * instrument.lot));
                return Ok(Terms { offer, tick: instrument.tick, account });
            }
            _ => {}
        }
    }
}

impl Terms {
    pub(super) fn write(&self, step: Step, id: RequestId, ids: &ClientOrderIds, to: &mut Vec<u8>) {
        let (request_id, bid) =
            (sbe::Text::from(ids.cl_ord_id(id).as_bytes()), OrderTerms { side: Side::Buy, ..self.offer });
        let terms = match step {
            Step::Bid(below) => {
                OrderTerms { price: Price(bid.price.0 - i64::from(below) * self.tick), ..bid }
            }
            Step::Offer => self.offer,
            Step::Purchase => OrderTerms { time_in_force: TimeInForce::ImmediateOrCancel, ..bid },
            Step::Cancel(order) => {
                let (instrument, original_id) = (bid.instrument, ids.cl_ord_id(order).as_bytes().into());
                return CancelOrder {
                    on_behalf_of: wire::SessionId(0),
                    instrument,
                    side: Side::Buy,
                    order_id: OrderId(0),
                    request_id,
                    original_id,
                }
                .encode(to);
            }
        };
        NewOrder { account: self.account, ..NewOrder::new(request_id, terms) }.encode(to);
    }
}

/// The length of the first message, and what it reports; `None` if it is not complete.
pub(super) fn read(bytes: &[u8], ids: &ClientOrderIds) -> anyhow::Result<Option<(usize, Reported)>> {
    let Some(frame) = sbe::scan(bytes)? else { return Ok(None) };
    let refused = |request| Reported { request, is_fill: false, is_refusal: true };
    let reported = match GatewayMessage::decode(frame)? {
        GatewayMessage::ExecutionReport(report) => Reported {
            request: ids.find(&report.request_id),
            is_fill: report.kind == ExecutionKind::Filled,
            is_refusal: false,
        },
        GatewayMessage::RequestRejected(report) => refused(ids.find(&report.request_id)),
        GatewayMessage::Reject(reject) => {
            refused(u32::try_from(reject.message_number - FIRST_REQUEST).ok().map(RequestId))
        }
        GatewayMessage::Logout(logout) => bail!("the gateway has ended the session: {}", logout.text),
        _ => refused(None),
    };
    Ok(Some((frame.header.len, reported)))
}
