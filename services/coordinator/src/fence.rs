//! Decides whether transfers between two clusters may run. Without this fence, a cluster restored from a
//! backup could lose one half of a transfer unnoticed.
//!
//! Each cluster stores a *link*: the latest position in the other cluster that its own log depends on. A
//! position includes a *history* id, which changes with every failover or restore. The engine executes a step
//! only if it names the link's history and repair number, so transfers pause until the link is updated to the
//! new history. A coordinator makes that update only if the new history still contains the old position.
//! Otherwise a repair is needed.

use transit::{Link, Position, Token};

/// What one cluster reported in its last poll response about its relation to a partner cluster. The two views
/// of a pair decide whether its transfers may run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct View {
    /// The reporting cluster's own position.
    pub(crate) position: Position,
    /// The reporting cluster's link to its partner, or `None` if it has no transit account for that partner.
    pub(crate) link: Option<Link>,
    /// The position in the reporting cluster's log that the partner depended on when the poll was sent, and
    /// whether that log still contains the position.
    pub(crate) checked: Option<(Position, bool)>,
}

/// Why transfers between two clusters are stopped. A variant's value is the affected cluster's index in the
/// pair.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The cluster's log lacks a position that its partner depends on.
    Lost(usize),
    /// The cluster no longer has a transit account for its partner.
    NoTransitAccount(usize),
    /// A repair is running, or has not completed in both clusters.
    Repair,
}

impl Stop {
    /// Explains the cause and the remedy to an operator, using the two clusters' names.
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

/// The fencing state of a pair of clusters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum PairState {
    /// A response from at least one cluster is still needed.
    #[default]
    Unknown,
    /// Transfers run without fencing. The clusters have never been linked and cannot be, because one is below
    /// rules version 6 or has no transit account.
    Unfenced,
    /// Transfers are paused because the link in cluster `side` (its record of the partner's log position)
    /// does not name the partner's current history id, as after a failover. The link must first be changed
    /// from `expected` to `next`.
    Linking {
        side: usize,
        expected: Link,
        next: Link,
    },
    /// Each cluster has recorded the other's current history id, so transfers run. Every step carries a
    /// history id and the number of the last repair as fencing tokens.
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
                // This cluster has never recorded a position of its partner. Transfers that ran without
                // fencing until now may depend on any of the partner's events, so record the partner's
                // current position.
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

    /// Whether transfers may run in this state.
    pub(crate) const fn is_running(self) -> bool {
        matches!(self, Self::Unfenced | Self::Fenced { .. })
    }
}
