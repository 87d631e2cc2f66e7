//! The bounds of an exploration.

/// The bounds of an exploration. It covers everything within them, and says nothing about what lies beyond.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Bounds {
    /// Loggers of the cluster.
    pub loggers: u16,
    /// Hosts of sequencers. Each epoch has a process of its own, and a deposed one stays active, so this only
    /// names them.
    pub sequencers: u16,
    /// Epochs that may be granted, the first one included.
    pub epochs: u32,
    /// Clients' commands that may be stamped.
    pub commands: u8,
    /// Restarts of loggers. Log and promise are kept.
    pub crashes: u8,
    /// Loggers that lose their disk and return with an empty log and another incarnation.
    pub losses: u8,
    /// Loggers whose votes an operator takes. They may be promoted again.
    pub removals: u8,
    /// Frames that are found damaged when a logger starts. It takes no part until it has repaired the frame or has given up its
    /// incarnation, which is a loss.
    pub damages: u8,
    /// How often the holder of the best log times out while it is fetched.
    pub silences: u8,
    /// Whether a log is fetched frame by frame, so that its holder can time out in between.
    pub piecemeal: bool,
    /// Whether a new candidate may hold no history. Otherwise it holds all released frames.
    pub fresh: bool,
    /// Whether an observer moves from epoch to epoch and receives messages late.
    pub observer: bool,
    /// Whether the exploration begins before the first epoch. Otherwise it begins when epoch 1 is open on all
    /// loggers.
    pub from_nothing: bool,
    /// Whether any epoch may be granted as a cold start, for which all loggers must respond.
    pub recold: bool,
    /// Whether the next epoch may be reserved. Its holder may then start it at any time.
    pub reserved: bool,
    /// Whether a new candidate may also hold the previous leader's uncommitted frames.
    pub tails: bool,
    /// Whether states that differ only in the numbers of loggers are distinct. They are if a holder may time
    /// out, or a voter may be removed.
    pub named: bool,
}

impl Default for Bounds {
    fn default() -> Self {
        Self {
            loggers: 3,
            sequencers: 2,
            epochs: 3,
            commands: 1,
            crashes: 0,
            losses: 0,
            removals: 0,
            damages: 0,
            silences: 0,
            piecemeal: false,
            fresh: false,
            observer: false,
            from_nothing: false,
            recold: false,
            reserved: false,
            tails: false,
            named: false,
        }
    }
}

impl Bounds {
    /// Checks that the protocol gives guarantees within these bounds.
    ///
    /// # Errors
    /// The bound that is too large or too small.
    pub fn validated(self) -> Result<Self, &'static str> {
        if !(1..=7).contains(&self.loggers) {
            return Err("loggers: 1 to 7");
        }
        if self.sequencers == 0 || self.epochs == 0 {
            return Err("at least one sequencer and one epoch");
        }
        if u16::from(self.losses) > (self.loggers - 1) / 2 {
            return Err(
                "losses: a minority of the loggers; beyond it acknowledged frames may be lost, as documented",
            );
        }
        Ok(self)
    }
}
