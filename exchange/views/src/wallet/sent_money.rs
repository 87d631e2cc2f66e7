//! The outgoing cross-cluster transfers in flight, and the links to other clusters. Coordinators poll this
//! state for work; see `docs/guides/several-clusters.md`.

use exchange_messages::event::{EventData, MoneySent};
use exchange_messages::{AccountId, AccountName, ClOrdId, CurrencyId, Money, ParticipantId};
use persist::{Malformed, Reader, persist, write_all};
use std::collections::{BTreeMap, BTreeSet};
use transit::{Links, credit_id};
use wire::event::Event;
use wire::{Nanos, Outbound};

/// A cross-cluster transfer that has not been posted or voided yet.
#[derive(Clone, Copy, Debug)]
pub struct OpenTransfer {
    /// The log time at which it was sent.
    pub at: Nanos,
    /// The event that reported it.
    pub event: Outbound,
    /// The sending participant. `id` is its id for the transfer.
    pub participant: ParticipantId,
    /// The sender's id for the transfer.
    pub id: ClOrdId,
    /// The local transit account for the destination cluster.
    pub via: AccountId,
    /// The credit account in the destination cluster.
    pub credit: AccountName,
    /// The currency of `amount`.
    pub currency: CurrencyId,
    /// The amount that is on hold for it.
    pub amount: Money,
    /// The idempotency key for both the credit in the destination cluster and the post in this one.
    pub credit_id: ClOrdId,
}

persist!(OpenTransfer { at, event, participant, id, via, credit, currency, amount, credit_id });

/// All outgoing cross-cluster transfers in flight, ordered by the event that sent them.
#[derive(Clone, Debug, Default)]
pub struct SentMoney {
    cluster: String,
    open: BTreeMap<Outbound, OpenTransfer>,
    by_id: BTreeMap<(ParticipantId, ClOrdId), Outbound>,
    by_credit_id: BTreeMap<ClOrdId, Outbound>,
    /// An index by transit account, so that listing one cluster's transfers does not scan another's backlog.
    by_via: BTreeSet<(AccountId, Outbound)>,
    /// The links to other clusters. They are saved separately from [`SentMoney::save`], because older
    /// checkpoints do not have them.
    pub links: Links,
}

impl SentMoney {
    /// Sets the name of this cluster.
    pub(super) fn set_cluster(&mut self, name: &str) {
        self.cluster = name.to_owned();
    }

    /// The name of this cluster.
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// Applies the next event, which must not be a drop copy.
    pub(super) fn apply(&mut self, event: &Event<'_>, data: &EventData<'_>) {
        self.links.apply(event);
        if let EventData::MoneySent(body) = data {
            self.add(event.header().timestamp, event.header().outbound, body);
        }
    }

    fn add(&mut self, at: Nanos, event: Outbound, sent: &MoneySent) {
        let (participant, id, via) = (sent.participant, sent.id, sent.via);
        let credit_id = credit_id(&self.cluster, participant, id);
        let (credit, currency, amount) = (sent.credit, sent.currency, sent.amount);
        self.insert(OpenTransfer { at, event, participant, id, via, credit, currency, amount, credit_id });
    }

    /// Removes and returns the cross-cluster transfer for a resolved hold. Returns `None` for an ordinary
    /// hold.
    pub(super) fn remove(&mut self, participant: ParticipantId, id: ClOrdId) -> Option<OpenTransfer> {
        let transfer = self.open.remove(&self.by_id.remove(&(participant, id))?)?;
        self.by_credit_id.remove(&transfer.credit_id);
        self.by_via.remove(&(transfer.via, transfer.event));
        Some(transfer)
    }

    pub(crate) fn save(&self, to: &mut Vec<u8>) {
        write_all(to, self.open.values());
    }

    /// Loads what [`SentMoney::save`] has written, leaving the cluster's name unchanged.
    pub(crate) fn restore(&mut self, from: &mut Reader<'_>) -> Result<(), Malformed> {
        for _ in 0..from.count()? {
            self.insert(from.read()?);
        }
        Ok(())
    }

    fn insert(&mut self, transfer: OpenTransfer) {
        let OpenTransfer { event, participant, id, credit_id, .. } = transfer;
        self.open.insert(event, transfer);
        self.by_id.insert((participant, id), event);
        self.by_credit_id.insert(credit_id, event);
        self.by_via.insert((transfer.via, event));
    }

    /// The open transfers sent after event `after`, oldest first.
    pub fn sent_after(&self, after: Outbound) -> impl Iterator<Item = &OpenTransfer> {
        self.open.range(Outbound(after.0.saturating_add(1))..).map(|(_, transfer)| transfer)
    }

    /// The open transfers through one transit account that were sent after event `after`, oldest first.
    pub fn through(&self, via: AccountId, after: Outbound) -> impl Iterator<Item = &OpenTransfer> {
        let events =
            self.by_via.range((via, Outbound(after.0.saturating_add(1)))..=(via, Outbound(u64::MAX)));
        events.filter_map(|(_, event)| self.open.get(event))
    }

    /// The transit accounts that have open transfers.
    pub fn transit_accounts(&self) -> impl Iterator<Item = AccountId> {
        let next =
            |via: &AccountId| self.by_via.range((*via, Outbound(u64::MAX))..).next().map(|(via, _)| *via);
        std::iter::successors(self.by_via.first().map(|(via, _)| *via), next)
    }

    /// The open transfer with this `credit_id`.
    pub fn find(&self, credit_id: ClOrdId) -> Option<&OpenTransfer> {
        self.open.get(self.by_credit_id.get(&credit_id)?)
    }
}
