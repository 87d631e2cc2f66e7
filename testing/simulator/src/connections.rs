//! The connections between clients and gateways. Bytes arrive in order, each after a delay of its own.

use crate::history::Verdict;
use crate::simulation::{PAUSE, RETRY, SimEvent, Simulation};
use crate::trace;
use crate::workload::Workload;
use crate::workload::{ClientAction, Connection};
use cluster::Role;
use std::collections::VecDeque;
use wire::Nanos;

/// What a client does on a connection, as its gateway receives it.
pub(crate) enum ClientInput {
    Connected,
    Bytes(Vec<u8>),
    Closed,
}

/// An open connection. It ends with the gateway's process, which the token names.
pub(crate) struct ClientConnection {
    pub(crate) gateway: usize,
    pub(crate) token: u64,
    to_gateway: VecDeque<ClientInput>,
    to_client: VecDeque<Option<Vec<u8>>>,
    /// When the last bytes arrive at the gateway and at the client: later ones do not overtake them.
    last_arrival: [Nanos; 2],
}

impl<W: Workload> Simulation<W> {
    /// Runs a client at this time, unless it runs earlier anyway.
    pub fn schedule_client(&mut self, client: usize, when: Nanos) {
        if when < self.client_next[client] {
            self.client_next[client] = when;
            self.schedule(when, SimEvent::RunClient(client));
        }
    }

    pub(crate) fn run_client(&mut self, client: usize) -> Verdict {
        if self.client_next[client] != self.now {
            return Ok(());
        }
        self.client_next[client] = Nanos(u64::MAX);
        trace::set_context(self.now, "client");
        let gateways: Vec<_> = self
            .hosts
            .iter()
            .filter(|host| host.role == Role::Gateway)
            .map(|host| host.process.as_ref().map(|_| host.token))
            .collect();
        let mut actions = Vec::new();
        self.clients.run(client, self.now, &gateways, &self.checker, &mut actions)?;
        for action in actions {
            match action {
                ClientAction::Connect(connection, nth) => {
                    let Some(gateway) = self.nth(Role::Gateway, nth) else { continue };
                    let token = self.hosts[gateway].token;
                    let link = ClientConnection {
                        gateway,
                        token,
                        to_gateway: VecDeque::new(),
                        to_client: VecDeque::new(),
                        last_arrival: [Nanos(0); 2],
                    };
                    self.connections.insert(connection, link);
                    self.send_to_gateway(connection, ClientInput::Connected);
                }
                ClientAction::Send(connection, bytes) => {
                    self.send_to_gateway(connection, ClientInput::Bytes(bytes));
                }
                ClientAction::Disconnect(connection) => self.send_to_gateway(connection, ClientInput::Closed),
            }
        }
        let next = self.clients.next_deadline(client, self.now).max(self.now.saturating_add(RETRY));
        self.schedule_client(client, next);
        Ok(())
    }

    fn arrival_time(&mut self, connection: Connection, direction: usize) -> Option<Nanos> {
        let takes = Nanos(20_000 + self.random.tailed(Nanos::from_micros(20)).0);
        let link = self.connections.get_mut(&connection)?;
        link.last_arrival[direction] = Nanos(link.last_arrival[direction].0.max(self.now.0 + takes.0) + 1);
        Some(link.last_arrival[direction])
    }

    pub(crate) fn send_to_gateway(&mut self, connection: Connection, input: ClientInput) {
        let Some(when) = self.arrival_time(connection, 0) else { return };
        if let Some(link) = self.connections.get_mut(&connection) {
            link.to_gateway.push_back(input);
            self.schedule(when, SimEvent::GatewayInput(connection));
        }
    }

    /// `None` closes the connection.
    pub(crate) fn send_to_client(&mut self, connection: Connection, bytes: Option<Vec<u8>>) {
        let Some(when) = self.arrival_time(connection, 1) else { return };
        if let Some(link) = self.connections.get_mut(&connection) {
            link.to_client.push_back(bytes);
            self.schedule(when, SimEvent::ClientInput(connection));
        }
    }

    /// Ends every connection. Bytes in flight are lost.
    pub(crate) fn close_all_connections(&mut self) {
        for connection in std::mem::take(&mut self.connections).into_keys() {
            self.clients.handle_closed(connection, self.now);
        }
    }

    pub(crate) fn deliver_to_gateway(&mut self, connection: Connection) {
        let Some(link) = self.connections.get_mut(&connection) else { return };
        let Some(input) = link.to_gateway.pop_front() else { return };
        let (at, token) = (link.gateway, link.token);
        if matches!(input, ClientInput::Closed) {
            self.connections.remove(&connection);
        }
        if self.hosts[at].process.is_some() && self.hosts[at].token == token {
            self.hosts[at].inbox.push_back((connection, input));
            self.wake(at, 0, PAUSE);
        }
    }

    pub(crate) fn deliver_to_client(&mut self, connection: Connection) -> Verdict {
        let link = self.connections.get_mut(&connection);
        let Some(bytes) = link.and_then(|link| link.to_client.pop_front()) else { return Ok(()) };
        let Some(client) = self.clients.client_of(connection) else { return Ok(()) };
        match bytes {
            Some(bytes) => self.clients.handle_bytes(connection, self.now, &bytes)?,
            None => {
                self.clients.handle_closed(connection, self.now);
                self.connections.remove(&connection);
            }
        }
        self.schedule_client(client, Nanos(self.now.0 + 1));
        Ok(())
    }
}
