//! Whether transfers between two clusters may run.
//!
//! Each cluster's link names the last position of the other one on which its own log depends. The engine executes a step only if it names
//! the link's history and repair. So after a failover or a restore nothing moves until the link has the new history, and a coordinator
//! gives it that only if the new history contains the old position.

use transit::{Link, Position, Token};

/// What a cluster has last reported about another one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct View {
    /// Its own position.
    pub(crate) position: Position,
    /// `None` without a transit account.
    pub(crate) link: Option<Link>,
    /// The position on which the other one relied when it was asked, and whether it has that.
    pub(crate) checked: Option<(Position, bool)>,
}

/// Why transfers between two clusters are stopped. The number is the cluster's place in the pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// It lacks a position on which the other one relies.
    Lost(usize),
    /// It has no transit account for the other one any more.
    NoTransitAccount(usize),
    /// A repair is running, or has not ended in both.
    Repair,
}

impl Stop {
    /// The cause and the remedy, given the names of the pair.
    #[must_use]
    pub fn describe(self, clusters @ [first, second]: &[String; 2]) -> String {
        let cause = match self {
            Self::Lost(side) => format!(
                "{} has lost history on which {} relies, or its web node is behind;",
                clusters[side],
                clusters[1 - side]
            ),
            Self::NoTransitAccount(side) => format!(
                "{} has no account to-{} that may go below zero; open it, then",
                clusters[side],
                clusters[1 - side]
            ),
            Self::Repair => "a repair has not finished in both; unless it is still running,".to_owned(),
        };
        format!(
            "transfers between {first} and {second} are stopped: {cause} run `lockstep coordinate --repair`"
        )
    }
}

/// The state of two clusters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum PairState {
    /// One of them has not answered.
    #[default]
    Unknown,
    /// They have never been linked, and cannot be: one is below rules 6, or has no transit account.
    Unfenced,
    /// The link of one side has to get the other one's present history.
    Linking {
        side: usize,
        expected: Link,
        next: Link,
    },
    /// Transfers run, in these histories.
    Fenced {
        histories: [Token; 2],
        repair: Token,
    },
    Stopped(Stop),
}

impl PairState {
    pub(crate) fn of(views: [View; 2]) -> Self {
        let links = views.map(|view| view.link.unwrap_or_default());
        let lacks_history = |side: &usize| views[*side].position.history == Token(0);
        if let Some(side) = (0..2).find(|side| lacks_history(side) || views[*side].link.is_none()) {
            return match links == [Link::default(); 2] {
                true => Self::Unfenced,
                false if lacks_history(&side) => Self::Stopped(Stop::Lost(side)),
                false => Self::Stopped(Stop::NoTransitAccount(side)),
            };
        }
        let mut state =
            Self::Fenced { histories: views.map(|view| view.position.history), repair: links[0].repair };
        for (side, expected) in links.into_iter().enumerate() {
            let (relied_on, other) = (expected.position, views[1 - side]);
            let seq = match other.checked {
                _ if relied_on.history == other.position.history => continue,
                // Transfers from before the link may depend on anything up to now.
                _ if relied_on.history == Token(0) => other.position.seq,
                Some((checked, true)) if checked == relied_on => relied_on.seq,
                Some((checked, false)) if checked == relied_on => return Self::Stopped(Stop::Lost(1 - side)),
                _ => {
                    state = Self::Unknown;
                    continue;
                }
            };
            if state != Self::Unknown {
                let next = Link { position: Position { seq, ..other.position }, ..expected };
                state = Self::Linking { side, expected, next };
            }
        }
        let is_repairing = links[0].repair != links[1].repair || links[0].is_under_repair();
        if is_repairing { Self::Stopped(Stop::Repair) } else { state }
    }

    /// Whether transfers are carried.
    pub(crate) const fn is_running(self) -> bool {
        matches!(self, Self::Unfenced | Self::Fenced { .. })
    }
}
