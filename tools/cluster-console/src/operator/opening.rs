//! The steps of `lockstep open` that every application shares.

use super::InstructionClient;
use anyhow::ensure;
use cluster::status::Detail;
use cluster::{AdminCommand, Closure};
use std::io::Write;

impl InstructionClient {
    /// Waits for the leader's report, and shows whether the cluster is closed. Returns the closure if it is.
    pub fn show_closure(&mut self, out: &mut impl Write) -> anyhow::Result<Option<Closure>> {
        // A leader reports only committed closures, and may not have committed the frame that begins this one yet.
        let leading = self.wait_for_leader(true)?;
        let start = leading.parent.seq.next();
        // The leader reports a closure in a separate message after each status. Wait for a second status, so that
        // the message which followed the first has arrived too.
        let mut first_report = None;
        loop {
            self.receive("the status of the leading sequencer", &mut |_| {})?;
            let board = &self.monitor.board;
            let reported_at = board.leader().filter(|leader| {
                matches!(leader.detail, Detail::Sequencer { committed, .. } if committed >= start)
                    && leader.epoch >= leading.epoch
                    && board.supplement(leader.node).is_some()
            });
            if reported_at.is_some_and(|leader| *first_report.get_or_insert(leader.at) != leader.at) {
                break;
            }
        }
        let closure = self.monitor.board.closure();
        match closure {
            Some(closure) => writeln!(out, "The cluster is {closure}.")?,
            None => writeln!(out, "The cluster is open already.")?,
        }
        Ok(closure)
    }

    /// If `command`, which has committed, opens the cluster, waits until the leader and the gateways have followed it.
    pub fn wait_until_open(&mut self, command: &AdminCommand, out: &mut impl Write) -> anyhow::Result<()> {
        let Some(opening) = command.opening() else { return Ok(()) };
        while self.monitor.board.is_closed_anywhere(opening.closed_in) {
            self.receive("all nodes to report that the cluster is open", &mut |_| {})?;
        }
        ensure!(
            self.monitor.board.closure().is_none(),
            "the cluster has closed again since this instruction was signed, and stays closed: run `{} open` again",
            crate::program_name()
        );
        Ok(writeln!(out, "The cluster is open.")?)
    }
}
