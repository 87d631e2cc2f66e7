//! Helpers for ledger requests: transfer legs, transit account names, and the gateway's idempotency-key
//! lookup result.

use crate::command::TransferLegs;
use crate::event::{HoldResolved, RejectReason};
use crate::terms::{MAX_LEGS, TransferLeg};
use crate::{AccountName, ClOrdId, CurrencyId, LongTextError, Money};
use std::io::Write as _;
use wire::{Seq, SessionId};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

impl TransferLegs {
    /// Builds a multi-leg transfer, keeping the order of `legs`. Returns `None` unless there are 2 to
    /// [`MAX_LEGS`] legs that sum to zero.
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

    /// Iterates over each leg's account and amount, including the implied last amount. Debits are negative.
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

/// The name prefix of transit accounts, each of which represents another cluster.
const CLUSTER_ACCOUNT: &str = "to-";

impl AccountName {
    /// The name of the transit account that represents `cluster` in other clusters.
    ///
    /// # Errors
    /// The name is empty, too long or not printable.
    pub fn of_cluster(cluster: &str) -> Result<Self, LongTextError> {
        if cluster.is_empty() {
            return Err(LongTextError::Empty);
        }
        Self::encode(format!("{CLUSTER_ACCOUNT}{cluster}").as_bytes())
    }

    /// If this is a transit account's name, returns the cluster that it represents.
    #[must_use]
    pub fn cluster(&self) -> Option<String> {
        let text = self.text();
        text.as_str().strip_prefix(CLUSTER_ACCOUNT).filter(|name| !name.is_empty()).map(str::to_owned)
    }
}

/// The prefix of ids that the exchange generates when it forwards money to another cluster. Clients cannot
/// use it.
const FORWARDED: &[u8] = b"~>";

impl ClOrdId {
    /// When an account that has moved to another cluster is credited here, the exchange forwards the money
    /// with a transfer of its own. This builds that transfer's id from the crediting command's sequence
    /// number and the credit's index within that command. Returns `None` only for an unrealistically large
    /// sequence number.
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

    /// Whether the id has the reserved prefix `~>`, which marks transfers that forward money to an account
    /// that has moved to another cluster. The derived ids of reversals and cross-cluster repairs have the
    /// same prefix.
    #[must_use]
    pub fn is_forwarded(&self) -> bool {
        IntoBytes::as_bytes(self).starts_with(FORWARDED)
    }
}

impl HoldResolved {
    /// The destination cluster's reason for rejecting a cross-cluster transfer, if it gave one. Since rules
    /// version 4.
    #[must_use]
    pub fn refusal(&self) -> Option<RejectReason> {
        RejectReason::try_read_from_bytes(&self.reserved[..1]).ok()
    }
}

/// The result of looking up a ledger request's idempotency key in the gateway's index. It is either the
/// sequence number of the key's first use, or a sequence number up to which the key is unused. It is packed
/// into 8 bytes so that it fits in a frame after any request.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, Hash, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned,
)]
#[repr(C, packed)]
pub struct LedgerIdCheck {
    /// A sequence number, with the [`USED`] bit set if that command first used the key.
    state: u64,
}

/// Flags the key as used. Sequence numbers never reach this bit.
const USED: u64 = 1 << 63;

impl LedgerIdCheck {
    /// Reports that no command up to `checked` used the key.
    #[must_use]
    pub const fn unused_up_to(checked: Seq) -> Self {
        Self { state: checked.0 & !USED }
    }

    /// Reports that command `first` was the first to use the key.
    #[must_use]
    pub const fn first_used_by(first: Seq) -> Self {
        Self { state: first.0 | USED }
    }

    /// The sequence number of the command that first used the idempotency key, or `None` if the gateway found
    /// no earlier use.
    #[must_use]
    pub const fn first(self) -> Option<Seq> {
        if self.state & USED == 0 { None } else { Some(Seq(self.state & !USED)) }
    }

    /// The sequence number up to which the lookup result is known to be complete.
    #[must_use]
    pub const fn checked(self) -> Seq {
        Seq(self.state & !USED)
    }
}
