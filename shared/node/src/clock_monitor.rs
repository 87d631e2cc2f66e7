//! Compares a node's clock with those of the loggers' hosts, and reports the result.

use crate::clock::{RESTART_AFTER_STEP, SystemClock};
use crate::health::Health;
use crate::{Configuration, NodeEntry};
use cluster::clocks::CLOCK_TOLERANCE;
use cluster::{ClockOffset, HostClocks, Role};
use wire::Nanos;

/// A gateway reports itself as not ready if its clock is off by more than this. At twice this skew it would
/// start to reject Logons.
const GATEWAY_TOLERANCE: Nanos = Nanos(60 * Nanos::SECOND.0);

/// What is wrong with a clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ClockFault {
    /// No majority of the loggers' hosts agrees on the time, and this node's time is unconfirmed.
    NoMajority,
    /// This host's system clock differs from the time on which a majority of the loggers' hosts agree.
    Differs,
    /// The system's clock was stepped, and no other host confirms that.
    Stepped,
}

/// Tracks this host's clock against the clocks of the loggers' hosts.
#[derive(Debug)]
pub(crate) struct ClockMonitor {
    pub(crate) clocks: HostClocks,
    system: Box<dyn SystemClock + Send>,
    role: Role,
    /// The last reported fault, and whether it prevents the node from working.
    reported: (Option<ClockFault>, bool),
}

impl ClockMonitor {
    pub(crate) fn new(
        configuration: &Configuration,
        node: &NodeEntry,
        system: Box<dyn SystemClock + Send>,
    ) -> Self {
        let local =
            configuration.nodes_of(Role::Logger).filter(|logger| configuration.share_host(node, logger));
        let (local, timing) = (local.map(|logger| logger.id).collect(), configuration.timing);
        let clocks = HostClocks::new(configuration.voters(), local, timing.present(), timing.lead);
        Self { clocks, system, role: node.role, reported: (None, false) }
    }

    /// Converts `now` from the process clock to the system clock.
    pub(crate) fn system_time(&self, now: Nanos) -> Nanos {
        self.system.step().add_to(now)
    }

    /// Re-evaluates the clocks after new readings. Reports any change in the fault, and restarts the process
    /// after a large confirmed step.
    pub(crate) fn update(&mut self, now: Nanos, health: Option<&Health>) {
        self.clocks.update(now, self.system.step());
        let clocks = &self.clocks;
        if clocks.adopted().size() > RESTART_AFTER_STEP {
            self.system.restart_process();
        }
        if let Some(health) = health {
            health.set_clock(clocks.system_offset(), clocks.pending_step());
        }
        let is_large = |offset: ClockOffset| offset.size() > CLOCK_TOLERANCE;
        let fault = match clocks.system_offset() {
            Some(offset) if is_large(offset) => Some(ClockFault::Differs),
            None if clocks.hears_majority() && !clocks.is_confirmed() => Some(ClockFault::NoMajority),
            _ => is_large(clocks.pending_step()).then_some(ClockFault::Stepped),
        };
        let cannot_work = match self.role {
            Role::Sequencer => !clocks.is_confirmed(),
            Role::Gateway => clocks.majority().is_some_and(|majority| majority.size() > GATEWAY_TOLERANCE),
            _ => false,
        };
        if self.reported != (fault, cannot_work) {
            let text = fault.map(|fault| self.describe(fault));
            match &text {
                Some(text) => tracing::warn!("{text}"),
                None if self.reported.0.is_some() => {
                    tracing::info!("the clock of this host agrees with the others again");
                }
                None => {}
            }
            self.reported = (fault, cannot_work);
            if let Some(health) = health {
                health.set_problem("clock", text.filter(|_| cannot_work));
            }
        }
    }

    fn describe(&self, fault: ClockFault) -> String {
        match fault {
            ClockFault::NoMajority => {
                "the clocks of the loggers' hosts agree on no time: correct them".to_owned()
            }
            ClockFault::Differs => format!(
                "the clock of this host is {} the majority of the loggers' hosts: correct it",
                self.clocks.system_offset().unwrap_or_default().to_string().replace("ahead", "ahead of")
            ),
            ClockFault::Stepped => format!(
                "the clock of this host was set {}, and no other host confirms that. This process keeps its own time: restart it if the \
                 new time is right",
                self.clocks.pending_step().to_string().replace("behind", "back")
            ),
        }
    }
}
