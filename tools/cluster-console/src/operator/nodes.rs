//! `lockstep promote`, `drain` and `return`, which control which nodes are active.

use super::{ClusterArgs, Identity, InstructionClient};
use cluster::status::Detail;
use cluster::{EngineMode, NodeOperation, OperatorRequest, Role, SignedInstruction};
use node::Dialect;
use std::io::Write;
use watch::monitor::ClusterMonitor;
use wire::NodeId;

/// The options of these commands.
#[derive(Clone, Debug, clap::Args)]
pub struct NodeCommandArgs {
    /// The node's name.
    #[arg(value_name = "NODE")]
    node: String,
    #[command(flatten)]
    identity: Identity,
    #[command(flatten)]
    target: ClusterArgs,
}

/// The commands about a node.
#[derive(clap::Subcommand)]
pub enum NodeCommand {
    /// Makes this sequencer the leader, or this engine the hot one.
    Promote(NodeCommandArgs),
    /// Moves the work of this node to another one, and waits until it has none. Then it can be stopped
    /// without an interruption.
    Drain(NodeCommandArgs),
    /// Lets a drained node work again, or a removed one vote again.
    Return(NodeCommandArgs),
}

impl NodeCommand {
    /// Asks for a confirmation, sends the instruction, and waits for its effect.
    pub fn run(&self, dialect: Dialect) -> anyhow::Result<()> {
        let (Self::Promote(args) | Self::Drain(args) | Self::Return(args)) = self;
        let mut client = InstructionClient::open(dialect, &args.target)?;
        let node = client.configuration().node(&args.node)?.id;
        let staffing = match self {
            Self::Promote(_) => NodeOperation::Promote(node),
            Self::Drain(_) => NodeOperation::Drain(node),
            Self::Return(_) => NodeOperation::Return(node),
        };
        let mut out = launcher::stdout();
        writeln!(out, "{}", in_words(staffing, &client.monitor))?;
        args.identity.confirm("Do it?")?;
        let Some(signed) = args.identity.sign(&mut client.monitor, OperatorRequest::Node(staffing))? else {
            return Ok(());
        };
        submit(&mut client, staffing, &signed, &mut out)
    }
}

/// Describes the effect of a node operation, for the confirmation prompt.
pub fn in_words(staffing: NodeOperation, monitor: &ClusterMonitor) -> String {
    let name = monitor.name(staffing.node());
    match staffing {
        NodeOperation::Promote(_) => {
            format!("{name} takes over the work of its role. Clients wait for some milliseconds.")
        }
        NodeOperation::Drain(_) => format!(
            "{name} gives its work to another node, and gets none as long as another one can do it. Clients of a gateway are logged out, and log on elsewhere."
        ),
        NodeOperation::Remove(_) => {
            format!("{name} loses its vote, and the others form majorities without it.")
        }
        NodeOperation::Return(_) => format!("{name} works again like any other node of its role."),
    }
}

/// Sends the instruction, and waits for its effect.
pub fn submit(
    client: &mut InstructionClient,
    staffing: NodeOperation,
    signed: &SignedInstruction,
    out: &mut impl Write,
) -> anyhow::Result<()> {
    client.send(signed)?;
    let node = staffing.node();
    let name = client.monitor.name(node);
    match staffing {
        NodeOperation::Promote(_) => {
            while client.monitor.board.status(node).is_none() || !is_working(&client.monitor, node) {
                client.receive(
                    &format!(
                        "{name} to take over: the promotion stays in effect for a minute; is the node up, and ready?"
                    ),
                    &mut |_| {},
                )?;
            }
            writeln!(out, "{name} has taken over.")?;
        }
        NodeOperation::Drain(_) => {
            while is_working(&client.monitor, node) {
                client.receive(
                    &format!("{name} to hand over its work. The drain stays in effect, and needs another node that is ready"),
                    &mut |_| {},
                )?;
            }
            writeln!(
                out,
                "{name} has no work: it can be stopped. It stays drained until `{} return {name}`.",
                crate::program_name()
            )?;
        }
        NodeOperation::Remove(_) => {
            let has_left = |voters: &node::Voters| voters.removed.contains(&node) && !voters.contains(node);
            while !client.monitor.board.voters().is_some_and(has_left) {
                let waiting_for = format!(
                    "{name} to lose its vote, which it does as soon as a majority of the others runs"
                );
                client.receive(&waiting_for, &mut |_| {})?;
            }
            writeln!(out, "{name} does not vote any more.")?;
        }
        NodeOperation::Return(_) => writeln!(out, "{name} works again as soon as it is needed.")?,
    }
    Ok(())
}

/// Whether a node's last status shows it as active: a sequencer that leads, a hot engine, or a gateway with
/// sessions. Other roles always count as active.
fn is_working(monitor: &ClusterMonitor, node: NodeId) -> bool {
    match monitor.board.status(node).map(|status| &status.detail) {
        Some(Detail::Sequencer { leads, .. }) => *leads,
        Some(Detail::Engine { mode, .. }) => *mode == EngineMode::Hot,
        Some(Detail::Gateway { sessions, .. }) => *sessions > 0,
        Some(_) => true,
        // Assume that a node that has not reported may be active. A gateway is the exception, since one that
        // is down has no sessions.
        None => monitor.configuration.node_by_id(node).is_some_and(|entry| entry.role != Role::Gateway),
    }
}
