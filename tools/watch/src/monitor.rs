//! Connects an external program, such as the operator console, to a cluster's control group and status
//! reports.

use crate::board::StatusBoard;
use anyhow::Context;
use bus::DatagramSocket;
use cluster::Message;
use node::{Clock, Configuration, ControlGroup, MulticastSender};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::time::Duration;
use wire::{Nanos, NodeId};

/// Pause after each poll.
const POLL_PAUSE: Duration = Duration::from_millis(10);
/// The sender id in a console's control messages. No real node has id 0.
const CONSOLE: NodeId = NodeId(0);

/// Receives what a cluster reports, and can send control messages to it.
pub struct ClusterMonitor {
    /// The configuration of the cluster.
    pub configuration: Configuration,
    /// The status of its nodes.
    pub board: StatusBoard,
    control: ControlGroup,
    interface: Option<Ipv4Addr>,
    clock: Clock,
}

impl ClusterMonitor {
    /// Joins the cluster's control and status groups on `interface`, or by default on the interface derived
    /// from the configuration.
    pub fn open(configuration: Configuration, interface: Option<Ipv4Addr>) -> anyhow::Result<Self> {
        let control = open_control_group(&configuration, interface)?;
        let board = StatusBoard::open(&configuration, interface)?;
        Ok(Self { configuration, board, control, interface, clock: Clock::start() })
    }

    /// Processes pending messages, then sleeps briefly. Calls `on_message` with each control message and its
    /// sender.
    pub fn poll(&mut self, on_message: &mut dyn FnMut(NodeId, Message)) -> anyhow::Result<()> {
        self.receive(on_message)?;
        std::thread::park_timeout(POLL_PAUSE);
        Ok(())
    }

    /// Like [`Self::poll`], but without the pause.
    ///
    /// # Errors
    /// A socket has failed.
    pub fn receive(&mut self, on_message: &mut dyn FnMut(NodeId, Message)) -> anyhow::Result<()> {
        let now = self.now();
        self.control.poll(now, on_message)?;
        self.board.poll(now)?;
        Ok(())
    }

    /// Sends a control message. It may be lost.
    pub fn send(&mut self, message: Message) {
        self.control.send(message);
    }

    /// The interface address that was passed to `open`, if any.
    #[must_use]
    pub fn interface(&self) -> Option<Ipv4Addr> {
        self.interface
    }

    /// The time.
    #[must_use]
    pub fn now(&self) -> Nanos {
        self.clock.now()
    }

    /// The name of a node.
    #[must_use]
    pub fn name(&self, node: NodeId) -> String {
        self.board.name(node)
    }
}

/// Joins the cluster's control group as a console on `interface`, or by default on the interface derived from
/// the configuration.
pub fn open_control_group(
    configuration: &Configuration,
    interface: Option<Ipv4Addr>,
) -> anyhow::Result<ControlGroup> {
    let options = configuration.console_options(interface);
    let group = configuration.streams.control;
    let receiver = DatagramSocket::join(group, &options).context("cannot join the control group")?;
    let socket = DatagramSocket::bind(SocketAddrV4::new(options.interface, 0), &options)
        .context("cannot open a socket to send to the control group")?;
    let sender = MulticastSender::new(socket, SocketAddr::V4(group));
    Ok(ControlGroup::new(configuration.cluster_id(), CONSOLE, receiver, sender, configuration.timing.lead))
}
