//! Sequences the application's agenda (its scheduled and configuration commands), and checks operator
//! commands against the active rules version.

use super::{SequencerNode, SequencerState};
use app::OwnCommand;
use bus::Transport;
use cluster::OperatorCommand;
use wire::{ClusterCommand, Nanos};

impl<T: Transport> SequencerNode<T> {
    /// Sequences the application's scheduled commands (such as phase changes) that are due, each timestamped
    /// with its scheduled time.
    pub(super) fn stamp_steps(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let (time, mut work) = (self.time(now), 0);
        while matches!(&self.state, SequencerState::Leader(leader) if leader.sequencer.time_limit() <= time)
            && self.capacity() > 0
            && let SequencerState::Leader(leader) = &mut self.state
            && leader.is_open_stamped
        {
            let step = self.committed_state.agenda.poll_step(time);
            leader.sequencer.set_time_limit(self.committed_state.agenda.barrier());
            let Some((at, command)) = step else { break };
            work += self.stamp_all(self.clock_step.subtract_from(at), &[command])?;
        }
        Ok(work)
    }

    /// Sequences the commands that the application wants logged at no fixed time, such as configuration
    /// changes, as far as the limit on uncommitted frames allows.
    pub(super) fn stamp_agenda(&mut self, now: Nanos) -> anyhow::Result<usize> {
        let (time, limit, mut work) = (self.time(now), self.max_uncommitted(), 0);
        while matches!(&self.state, SequencerState::Leader(leader) if leader.is_open_stamped)
            && let Some(commands) =
                self.committed_state.agenda.poll_commands(time, self.following.uncommitted(), limit)
        {
            work += self.stamp_all(now, &commands)?;
        }
        Ok(work)
    }

    pub(super) fn stamp_all(&mut self, now: Nanos, commands: &[OwnCommand]) -> anyhow::Result<usize> {
        for command in commands {
            self.stamp_own(|sequencer, out| sequencer.stamp_encoded(now, command, out))?;
        }
        Ok(commands.len())
    }

    /// Handles an operator's `ResetTime`. The application's schedule resumes with its first command after the
    /// current time. This also requests a snapshot, because snapshots record time resets, and programs that
    /// search the log by time need to know about them.
    pub(super) fn handle_time_reset(&mut self, now: Nanos) {
        let time = self.time(now);
        let SequencerState::Leader(leader) = &mut self.state else { return };
        self.committed_state.agenda.handle_time_reset(time);
        leader.sequencer.set_time_limit(self.committed_state.agenda.barrier());
        leader.snapshots.request();
        tracing::warn!("an operator has taken the time of the log back to the present");
    }

    /// Whether the active rules version allows this operator command. Sequencing a newer command would stop
    /// any engine that still runs an older release. If the command activates newer rules, this also updates
    /// the leader's rules version.
    pub(super) fn is_supported_by_engines(&mut self, order: &OperatorCommand) -> bool {
        let SequencerState::Leader(leader) = &mut self.state else { return false };
        let Some(since) = self.settings.schema.required_rules(&order.command) else { return true };
        if since > leader.rules {
            tracing::error!(
                number = order.number,
                kind = order.command.name(self.settings.schema),
                "an operator has sent a command that needs rules version {since}: it is skipped. Activate them first: lockstep rules {since}"
            );
            return false;
        }
        if let Ok((ClusterCommand::RulesVersion(body), _)) = order.command.cluster_command()
            && { body.rules } > leader.rules
        {
            leader.rules = body.rules;
            self.committed_state.agenda.handle_rules(body.rules);
        }
        true
    }
}
