//! Requests to the ledger: the legs of a transfer, the accounts that stand for other clusters, and what a gateway knows of
//! a request's id.

use crate::command::TransferLegs;
use crate::event::{HoldResolved, RejectReason};
use crate::terms::{MAX_LEGS, TransferLeg};
use crate::{AccountName, ClOrdId, CurrencyId, LongTextError, Money, Seq, SessionId};
use std::io::Write as _;
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

impl TransferLegs {
    /// A transfer with these legs, in their order; `None` if they are not 2 to [`MAX_LEGS`], or do not add up to
    /// zero.
    #[must_use]
    pub fn new(
        session: SessionId,
        client_seq: u32,
        id: ClOrdId,
        currency: CurrencyId,
        legs: &[TransferLeg],
    ) -> Option<Self> {
        let sum: i128 = legs.iter().map(|leg| i128::from(leg.amount)).sum();
        if !(2..=MAX_LEGS).contains(&legs.len()) || sum != 0 {
            return None;
        }
        let (mut accounts, mut amounts) = ([AccountName::default(); MAX_LEGS], [0; MAX_LEGS - 1]);
        accounts.iter_mut().zip(legs).for_each(|(account, leg)| *account = leg.account);
        amounts.iter_mut().zip(&legs[..legs.len() - 1]).for_each(|(amount, leg)| *amount = leg.amount);
        let count = u8::try_from(legs.len()).ok()?;
        Some(Self { session, client_seq, id, currency, count, reserved: 0, accounts, amounts })
    }

    /// The accounts, and what each receives; below zero: what it pays.
    pub fn legs(&self) -> impl ExactSizeIterator<Item = (AccountName, Money)> {
        let (accounts, amounts) = (self.accounts, self.amounts);
        let count = usize::from(self.count).min(MAX_LEGS);
        let sum: i128 = amounts.iter().take(count.saturating_sub(1)).copied().map(i128::from).sum();
        (0..count).map(move |at| {
            let amount = if at + 1 == count { -sum } else { i128::from(amounts[at]) };
            (accounts[at], Money(amount))
        })
    }
}

/// What the name of an account begins with that stands for another cluster.
const CLUSTER_ACCOUNT: &str = "to-";

impl AccountName {
    /// The account that stands for the cluster of this name in every other one.
    ///
    /// # Errors
    /// The name is empty, too long or not printable.
    pub fn of_cluster(cluster: &str) -> Result<Self, LongTextError> {
        if cluster.is_empty() {
            return Err(LongTextError::Empty);
        }
        Self::encode(format!("{CLUSTER_ACCOUNT}{cluster}").as_bytes())
    }

    /// The cluster that the account of this name stands for.
    #[must_use]
    pub fn cluster(&self) -> Option<String> {
        let text = self.text();
        text.as_str().strip_prefix(CLUSTER_ACCOUNT).filter(|name| !name.is_empty()).map(str::to_owned)
    }
}

/// What the ids begin with under which an exchange itself sends money to another cluster. Clients cannot use them.
const FORWARDED: &[u8] = b"~>";

impl ClOrdId {
    /// The id under which the money of a moved account follows it: the command that has credited the account, and a number for each such
    /// credit of one command. `None` for a command that no log reaches.
    #[must_use]
    pub fn of_forwarded(credited_by: Seq, nth: u8) -> Option<Self> {
        let mut text = [0; Self::MAX];
        let mut rest = &mut text[..];
        rest.write_all(FORWARDED).and_then(|()| write!(rest, "{:x}", credited_by.0)).ok()?;
        if nth > 0 {
            write!(rest, ".{nth:x}").ok()?;
        }
        let unused = rest.len();
        Self::new(&text[..Self::MAX - unused]).ok()
    }

    /// Whether an exchange has sent the money by itself, since its account has moved.
    #[must_use]
    pub fn is_forwarded(&self) -> bool {
        IntoBytes::as_bytes(self).starts_with(FORWARDED)
    }
}

impl HoldResolved {
    /// Why another cluster has refused the money that was sent there, if it has said so. Rules 4.
    #[must_use]
    pub fn refusal(&self) -> Option<RejectReason> {
        RejectReason::try_read_from_bytes(&self.reserved[..1]).ok()
    }
}

/// What a gateway's index of used ids says of the id of a request to the ledger: the number of the first command
/// with this id, or the number of a command up to which there is none. It is so short that it fits behind every
/// request.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct LedgerIdCheck {
    /// The number, and [`USED`] for that of the first command with this id.
    state: u64,
}

/// The highest bit. Numbers of commands are lower.
const USED: u64 = 1 << 63;

impl LedgerIdCheck {
    /// No command up to this one has the id.
    #[must_use]
    pub const fn unused_up_to(checked: Seq) -> Self {
        Self { state: checked.0 & !USED }
    }

    /// This command was the first with the id.
    #[must_use]
    pub const fn first_used_by(first: Seq) -> Self {
        Self { state: first.0 | USED }
    }

    /// The first command with the id, if the index has one.
    #[must_use]
    pub const fn first(self) -> Option<Seq> {
        if self.state & USED == 0 { None } else { Some(Seq(self.state & !USED)) }
    }

    /// Up to this command, the answer is complete.
    #[must_use]
    pub const fn checked(self) -> Seq {
        Seq(self.state & !USED)
    }
}
