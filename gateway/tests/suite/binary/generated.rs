//! A client whose codec another project's tool has generated from the schema in the manual. It uses nothing of the crate `sbe`.

use super::start;
use crate::harness::Harness;
use gateway::ConnectionId;
use generated_codec::codec::message_header::MessageHeader;
use generated_codec::codec::types::{
    CancelWhen, ExecutionKind, Int128, OperationKind, OrderType, Outcome, SelfTrade, Side, TimeInForce,
};
use generated_codec::codec::{
    execution_report, ledger_batch, ledger_results, logon, new_order, synchronized,
};

/// The encoding type of SBE 1.0, little endian, in the Simple Open Framing Header.
const ENCODING: [u8; 2] = [0xEB, 0x50];
const NULL: u8 = u8::MAX;

/// Sends a message, and returns the header and the body of each answer.
fn ask(harness: &mut Harness, connection: ConnectionId, message: &[u8]) -> Vec<(MessageHeader, Vec<u8>)> {
    let length = u32::try_from(6 + message.len()).unwrap();
    harness.send_bytes(connection, &[&length.to_be_bytes()[..], &ENCODING, message].concat());
    harness.settle();
    let (mut bytes, mut answers) = (harness.take_bytes(connection), Vec::new());
    while let Some(&length) = bytes.first_chunk() {
        let frame: Vec<u8> = bytes.drain(..u32::from_be_bytes(length) as usize).collect();
        let (header, body) = MessageHeader::parse_prefix(&frame[6..]).unwrap();
        assert_eq!((&frame[4..6], header.schema_id.get()), (&ENCODING[..], logon::Logon::SCHEMA_ID));
        answers.push((*header, body.to_vec()));
    }
    answers
}

#[test]
fn a_generated_codec_trades_and_transfers_money() {
    let harness = &mut start();
    harness.log_on([2]);
    harness.order(2, "offer", 2, 4, "1.00");
    let connection = harness.open_binary_connection(0);
    let mut logon = logon::LogonBuilder::new();
    logon
        .heartbeat_seconds(30)
        .cancel_when(CancelWhen(NULL))
        .comp_id(b"CLIENT1")
        .unwrap()
        .password(b"")
        .unwrap();
    let answers = ask(harness, connection, &logon.finish_with_header());
    assert_eq!(answers.last().unwrap().0.template_id.get(), synchronized::Synchronized::TEMPLATE_ID);

    let mut order = new_order::NewOrderBuilder::new();
    order
        .instrument(1)
        .side(Side::BUY)
        .order_type(OrderType::LIMIT)
        .time_in_force(TimeInForce::DAY)
        .self_trade(SelfTrade(NULL));
    order.price(105).quantity(10).request_id(b"generated").unwrap();
    let [_, (header, body)] = &ask(harness, connection, &order.finish_with_header())[..] else { panic!() };
    let (fill, rest) = execution_report::parse_with_header(body, header).unwrap();
    assert_eq!(
        (fill.body.kind.0, fill.body.trade_price.get(), fill.body.trade_quantity.get()),
        (ExecutionKind::FILLED.0, 100, 4)
    );
    assert_eq!((fill.body.open_quantity.get(), fill.body.notional.low.get()), (6, 400));
    assert_eq!(fill.parse_client_order_id(rest).unwrap().0.as_str(), Some("generated"));
    harness.expect_later(2, "11=offer|150=F|32=4|31=1.00");

    let mut batch = ledger_batch::LedgerBatchBuilder::new();
    let operations = batch.token(7).operations(|operations| {
        for (id, amount) in [(b"paid", 25), (b"much", 1 << 60)] {
            operations.entry(|entry| {
                entry
                    .kind(OperationKind::TRANSFER)
                    .currency(1)
                    .amount(Int128 { low: amount.into(), high: 0.into() });
                entry
                    .legs(|_| {})
                    .unwrap()
                    .operation_id(id)
                    .unwrap()
                    .from_account(b"11")
                    .unwrap()
                    .to_account(b"21")
                    .unwrap();
                entry.target(b"").unwrap().metadata(b"").unwrap();
            });
        }
    });
    operations.unwrap();
    let [(header, body)] = &ask(harness, connection, &batch.finish_with_header())[..] else { panic!() };
    let (answer, rest) = ledger_results::parse_with_header(body, header).unwrap();
    let results = ledger_results::parse_results(rest).unwrap();
    let results: Vec<_> =
        results.iter().map(|result| (result.body.outcome.0, result.body.amount.low.get())).collect();
    assert_eq!(
        (answer.body.token.get(), results),
        (7, vec![(Outcome::DONE.0, 25), (Outcome::REJECTED.0, 0)])
    );
}
