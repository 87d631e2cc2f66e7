//! An independent FIX engine (the crate `hotfix`) trades on a cluster, logs out, and receives the missed reports after its next logon.

use crate::support::Cluster;
use hotfix::application::{InboundDecision, OutboundDecision};
use hotfix::config::SessionConfig;
use hotfix::initiator::Initiator;
use hotfix::message::{OutboundMessage, Part, Timestamp};
use hotfix::session::Status;
use hotfix::store::FileStore;
use hotfix::{Application, Message, fix44};
use launcher::LocalPlan;
use std::net::SocketAddrV4;
use std::path::Path;
use test_support::wait::PATIENCE;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

/// The messages that the client sends.
#[derive(Clone)]
enum ClientMessage {
    Order {
        name: &'static str,
        side: &'static str,
        qty: &'static str,
        price: &'static str,
    },
    Cancel {
        name: &'static str,
        orig: &'static str,
        side: &'static str,
    },
    Replace {
        name: &'static str,
        orig: &'static str,
        side: &'static str,
        qty: &'static str,
        price: &'static str,
    },
    /// Requests the status of an order.
    OrderStatus {
        name: &'static str,
        side: &'static str,
    },
    /// Requests the status of all open orders.
    AllOrderStatuses,
    TestRequest,
}

impl OutboundMessage for ClientMessage {
    fn write(&self, msg: &mut Message) {
        let (name, orig, side, terms) = match *self {
            ClientMessage::Order { name, side, qty, price } => (name, None, side, Some((qty, price))),
            ClientMessage::Cancel { name, orig, side } => (name, Some(orig), side, None),
            ClientMessage::Replace { name, orig, side, qty, price } => {
                (name, Some(orig), side, Some((qty, price)))
            }
            ClientMessage::OrderStatus { name, side } => {
                msg.set(fix44::CL_ORD_ID, name);
                msg.set(fix44::SYMBOL, "AMZN");
                return msg.set(fix44::SIDE, side);
            }
            ClientMessage::AllOrderStatuses => {
                msg.set(fix44::MASS_STATUS_REQ_ID, "everything");
                return msg.set(fix44::MASS_STATUS_REQ_TYPE, "7");
            }
            ClientMessage::TestRequest => return msg.set(fix44::TEST_REQ_ID, "anybody there?"),
        };
        msg.set(fix44::CL_ORD_ID, name);
        if let Some(orig) = orig {
            msg.set(fix44::ORIG_CL_ORD_ID, orig);
        }
        msg.set(fix44::SYMBOL, "AMZN");
        msg.set(fix44::SIDE, side);
        if let Some((qty, price)) = terms {
            msg.set(fix44::ORDER_QTY, qty);
            msg.set(fix44::ORD_TYPE, "2");
            msg.set(fix44::PRICE, price);
        }
        msg.set(fix44::TRANSACT_TIME, Timestamp::utc_now());
    }

    fn message_type(&self) -> &str {
        match self {
            ClientMessage::Order { .. } => "D",
            ClientMessage::Cancel { .. } => "F",
            ClientMessage::Replace { .. } => "G",
            ClientMessage::OrderStatus { .. } => "H",
            ClientMessage::AllOrderStatuses => "AF",
            ClientMessage::TestRequest => "1",
        }
    }
}

/// What the client receives.
enum ClientEvent {
    LoggedOn,
    LoggedOut(String),
    Report(Box<Message>),
}

struct EventSender(UnboundedSender<ClientEvent>);

#[async_trait::async_trait]
impl Application for EventSender {
    type Outbound = ClientMessage;

    async fn on_outbound_message(&self, _: &ClientMessage) -> OutboundDecision {
        OutboundDecision::Send
    }

    async fn on_inbound_message(&self, msg: &Message) -> InboundDecision {
        // An error means that the test is over.
        let _ = self.0.send(ClientEvent::Report(Box::new(msg.clone())));
        InboundDecision::Accept
    }

    async fn on_logout(&mut self, reason: &str) {
        let _ = self.0.send(ClientEvent::LoggedOut(reason.to_owned()));
    }

    async fn on_logon(&mut self) {
        let _ = self.0.send(ClientEvent::LoggedOn);
    }

    async fn on_state_change(&self, _: &Status, _: &Status) {}
}

struct Client {
    initiator: Initiator<ClientMessage>,
    events: UnboundedReceiver<ClientEvent>,
}

impl Client {
    /// Logs on for the first time.
    async fn log_on(address: SocketAddrV4, comp_id: &str, directory: &Path) -> Self {
        let mut client = Self::connect(address, comp_id, directory).await;
        assert!(matches!(client.next_event().await, ClientEvent::LoggedOn));
        client
    }

    /// Connects, and logs on with the sequence numbers that are stored in the directory.
    async fn connect(address: SocketAddrV4, comp_id: &str, directory: &Path) -> Self {
        let config = SessionConfig {
            begin_string: "FIX.4.4".to_owned(),
            sender_comp_id: comp_id.to_owned(),
            target_comp_id: "LOCKSTEP".to_owned(),
            data_dictionary_path: None,
            connection_host: address.ip().to_string(),
            connection_port: address.port(),
            tls_config: None,
            heartbeat_interval: 30,
            logon_timeout: 30,
            logout_timeout: 30,
            reconnect_interval: 1,
            reset_on_logon: false,
            schedule: None,
            validation: hotfix::config::ValidationConfig::default(),
        };
        let store = FileStore::new(directory, comp_id).unwrap();
        let (sender, events) = unbounded_channel();
        let initiator = Initiator::start(config, EventSender(sender), store).await.unwrap();
        Self { initiator, events }
    }

    async fn send(&self, message: ClientMessage) {
        self.initiator.send(message).await.unwrap();
    }

    async fn next_event(&mut self) -> ClientEvent {
        let events = tokio::time::timeout(PATIENCE, self.events.recv()).await;
        events.expect("the exchange answers in time").expect("the session lives")
    }

    /// Checks the next report, as `ExecType OrdStatus ClOrdID OrigClOrdID LastQty LastPx CumQty LeavesQty PossDupFlag`, with `-` for a
    /// missing field.
    async fn expect_report(&mut self, line: &str) {
        let report = match self.next_event().await {
            ClientEvent::Report(report) => report,
            ClientEvent::LoggedOn => panic!("logged on again instead of {line}"),
            ClientEvent::LoggedOut(why) => panic!("logged out instead of {line}: {why}"),
        };
        let body = [
            fix44::EXEC_TYPE,
            fix44::ORD_STATUS,
            fix44::CL_ORD_ID,
            fix44::ORIG_CL_ORD_ID,
            fix44::LAST_QTY,
            fix44::LAST_PX,
            fix44::CUM_QTY,
            fix44::LEAVES_QTY,
        ];
        let mut words: Vec<&str> =
            body.iter().map(|field| report.get::<&str>(field).unwrap_or("-")).collect();
        words.push(report.header().get::<&str>(fix44::POSS_DUP_FLAG).unwrap_or("-"));
        assert_eq!(words.join(" "), line);
    }

    /// The sequence number that it expects next from the exchange.
    async fn next_expected_number(&self) -> u64 {
        self.initiator.session_handle().get_session_info().await.unwrap().next_target_seq_number
    }

    async fn log_out(mut self) {
        self.initiator.clone().shutdown(false).await.unwrap();
        while !matches!(self.next_event().await, ClientEvent::LoggedOut(_)) {}
    }
}

#[test]
fn an_independent_client_trades_and_receives_missed_reports_after_its_next_logon() {
    let cluster = Cluster::start(&LocalPlan::default());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(trade(cluster.fix_addresses()[0]));
    drop(runtime);
    cluster.stop();
}

async fn trade(address: SocketAddrV4) {
    let directory = tempfile::tempdir().unwrap();
    let mut one = Client::log_on(address, "CLIENT1", directory.path()).await;
    let mut other = Client::log_on(address, "CLIENT2", directory.path()).await;

    // Order, acknowledgement, fill on both sides.
    one.send(ClientMessage::Order { name: "sell", side: "2", qty: "10", price: "200.00" }).await;
    one.expect_report("0 0 sell - - - 0 10 -").await;
    other.send(ClientMessage::Order { name: "buy", side: "1", qty: "4", price: "201.00" }).await;
    other.expect_report("0 0 buy - - - 0 4 -").await;
    other.expect_report("F 2 buy - 4 200.0000 4 0 -").await;
    one.expect_report("F 1 sell - 4 200.0000 4 6 -").await;

    // Replace, cancel, and a cancel that comes too late.
    one.send(ClientMessage::Replace { name: "less", orig: "sell", side: "2", qty: "8", price: "199.50" })
        .await;
    one.expect_report("5 1 less sell - - 4 4 -").await;
    other.send(ClientMessage::Order { name: "rest", side: "1", qty: "7", price: "100.00" }).await;
    other.expect_report("0 0 rest - - - 0 7 -").await;
    other.send(ClientMessage::Cancel { name: "away", orig: "rest", side: "1" }).await;
    other.expect_report("4 4 away rest - - 0 0 -").await;
    other.send(ClientMessage::Cancel { name: "late", orig: "rest", side: "1" }).await;
    other.expect_report("- 4 late rest - - - - -").await;

    // It requests the status of an open, a finished and an unknown order, and of all open ones.
    one.send(ClientMessage::OrderStatus { name: "less", side: "2" }).await;
    one.expect_report("I 1 less - - - 4 4 -").await;
    one.send(ClientMessage::AllOrderStatuses).await;
    one.expect_report("I 1 less - - - 4 4 -").await;
    other.send(ClientMessage::OrderStatus { name: "buy", side: "1" }).await;
    other.expect_report("I 2 buy - - - 4 0 -").await;
    other.send(ClientMessage::OrderStatus { name: "never", side: "1" }).await;
    other.expect_report("I 8 never - - - 0 0 -").await;
    other.send(ClientMessage::AllOrderStatuses).await;
    other.expect_report("I 8 - - - - 0 0 -").await;

    // A test request is answered, which is one more message of the exchange.
    let before = one.next_expected_number().await;
    one.send(ClientMessage::TestRequest).await;
    let answered = async {
        while one.next_expected_number().await == before {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(PATIENCE, answered).await.expect("a test request is answered");
    assert_eq!(one.next_expected_number().await, before + 1);

    // It logs out, its order is filled, and it logs on again with its sequence numbers.
    one.log_out().await;
    other.send(ClientMessage::Order { name: "meets", side: "1", qty: "3", price: "199.50" }).await;
    other.expect_report("0 0 meets - - - 0 3 -").await;
    other.expect_report("F 2 meets - 3 199.5000 3 0 -").await;
    // The missed report follows the Logon as a new message.
    let mut back = Client::log_on(address, "CLIENT1", directory.path()).await;
    back.expect_report("F 1 less - 3 199.5000 7 1 -").await;
    back.send(ClientMessage::Cancel { name: "done", orig: "less", side: "2" }).await;
    back.expect_report("4 4 done less - - 7 0 -").await;
    back.log_out().await;
    other.log_out().await;
}
