//! The binary protocol.

mod acting;
mod contracts;
mod details;
mod generated;
mod ids;
mod late_retries;
mod lean;
mod ledger;
mod markets;
mod orders;
mod quotes;
mod sessions;
mod stop_conditions;

use crate::harness::{Harness, HarnessConfig};
use exchange_messages::terms::Side;
use exchange_messages::{InstrumentId, Price, Qty};
use gateway::ConnectionId;
use sbe::orders::{ExecutionReport, NewOrder, OrderTerms};
use sbe::session::{Logon, Reject, Synchronized};
use sbe::{GatewayMessage, Message};

const ABC: InstrumentId = InstrumentId(1);

/// Two gateways. `CLIENT1` and `CLIENT2` belong to the participant with account 11, `CLIENT3` to the one with account 21.
fn start() -> Harness {
    start_with(HarnessConfig::default())
}

fn start_with(config: HarnessConfig) -> Harness {
    Harness::with(HarnessConfig { gateways: 2, ..config })
}

fn logon(comp_id: &str) -> Logon {
    Logon { heartbeat_seconds: 30, comp_id: comp_id.into(), ..Logon::default() }
}

fn order(id: &str, side: Side, quantity: u64, price: i64) -> NewOrder {
    NewOrder::new(id, OrderTerms::limit(ABC, side, Price(price), Qty(quantity)))
}

/// The client's end of a connection.
#[derive(Clone, Copy)]
struct Peer(ConnectionId);

impl Peer {
    /// Returns the answers to the Logon too.
    fn connect(harness: &mut Harness, gateway: usize, logon: &Logon) -> (Self, Vec<GatewayMessage>) {
        let peer = Self(harness.open_binary_connection(gateway));
        let answers = peer.ask(harness, logon);
        (peer, answers)
    }

    /// Returns the position for the next Logon too.
    #[track_caller]
    fn log_on(harness: &mut Harness, gateway: usize, comp_id: &str) -> (Self, u64) {
        let (peer, answers) = Self::connect(harness, gateway, &logon(comp_id));
        match answers[..] {
            [
                GatewayMessage::LogonAccepted(_),
                ..,
                GatewayMessage::Synchronized(Synchronized { last_report, .. }),
            ] => (peer, last_report),
            _ => panic!("{answers:?}"),
        }
    }

    fn send(self, harness: &mut Harness, message: &impl Message) {
        let mut bytes = Vec::new();
        message.encode(&mut bytes);
        harness.send_bytes(self.0, &bytes);
    }

    fn receive(self, harness: &mut Harness) -> Vec<GatewayMessage> {
        harness.settle();
        let (bytes, mut at, mut messages) = (harness.take_bytes(self.0), 0, Vec::new());
        while at < bytes.len() {
            let frame = sbe::scan(&bytes[at..]).unwrap().unwrap();
            at += frame.header.len;
            messages.push(GatewayMessage::decode(frame).unwrap());
        }
        messages
    }

    fn ask(self, harness: &mut Harness, message: &impl Message) -> Vec<GatewayMessage> {
        self.send(harness, message);
        self.receive(harness)
    }
}

#[track_caller]
fn executions(messages: Vec<GatewayMessage>) -> Vec<ExecutionReport> {
    let execution = |message| match message {
        GatewayMessage::ExecutionReport(report) => report,
        other => panic!("{other:?}"),
    };
    messages.into_iter().map(execution).collect()
}

#[track_caller]
fn reject(messages: &[GatewayMessage]) -> &Reject {
    let [GatewayMessage::Reject(reject)] = messages else { panic!("{messages:?}") };
    reject
}

#[track_caller]
fn logout_text(messages: &[GatewayMessage]) -> String {
    let [.., GatewayMessage::Logout(logout)] = messages else { panic!("{messages:?}") };
    logout.text.to_string()
}
