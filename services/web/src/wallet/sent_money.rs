//! Money for other clusters that is neither posted nor voided. Coordinators read it here and carry it on; see
//! `docs/SITES.md`.

use persist::{Malformed, Reader, persist, write_all};
use std::collections::BTreeMap;
use wire::event::MoneySent;
use wire::{AccountId, AccountName, ClOrdId, CurrencyId, Money, Nanos, Outbound, ParticipantId};
use zerocopy::IntoBytes;

/// Money that is on its way to another cluster.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OpenTransfer {
    pub(crate) at: Nanos,
    pub(crate) event: Outbound,
    /// The participant that has sent it, and its id for the transfer.
    pub(crate) participant: ParticipantId,
    pub(crate) id: ClOrdId,
    /// The account that stands for the other cluster here.
    pub(crate) via: AccountId,
    /// The account that receives the money there.
    pub(crate) credit: AccountName,
    pub(crate) currency: CurrencyId,
    pub(crate) amount: Money,
    /// The id of the credit there, and of the post here.
    pub(crate) credit_id: ClOrdId,
}

persist!(OpenTransfer { at, event, participant, id, via, credit, currency, amount, credit_id });

/// All such money, by the event with which it was sent.
#[derive(Clone, Debug, Default)]
pub(crate) struct SentMoney {
    cluster: String,
    open: BTreeMap<Outbound, OpenTransfer>,
    by_id: BTreeMap<(ParticipantId, ClOrdId), Outbound>,
    by_credit_id: BTreeMap<ClOrdId, Outbound>,
}

/// The id under which the other cluster credits a transfer. It depends on nothing else, so all coordinators use the same one.
/// Clients cannot find two transfers that share one.
fn credit_id(cluster: &str, participant: ParticipantId, id: ClOrdId) -> ClOrdId {
    /// Hexadecimal digits that fit into an id.
    const DIGITS: usize = 38;
    let mut hasher = blake3::Hasher::new();
    hasher.update(&participant.0.to_le_bytes()).update(IntoBytes::as_bytes(&id)).update(cluster.as_bytes());
    let digits = hasher.finalize().to_hex();
    ClOrdId::encode(&digits.as_bytes()[..DIGITS]).expect("as many digits as fit")
}

impl SentMoney {
    /// Sets the name of this cluster.
    pub(super) fn set_cluster(&mut self, name: &str) {
        self.cluster = name.to_owned();
    }

    /// The name of this cluster.
    pub(crate) fn cluster(&self) -> &str {
        &self.cluster
    }

    pub(super) fn add(&mut self, at: Nanos, event: Outbound, sent: &MoneySent) {
        let (participant, id, via) = (sent.participant, sent.id, sent.via);
        let credit_id = credit_id(&self.cluster, participant, id);
        let (credit, currency, amount) = (sent.credit, sent.currency, sent.amount);
        self.insert(OpenTransfer { at, event, participant, id, via, credit, currency, amount, credit_id });
    }

    /// A hold has ended. Returns the transfer if its money was for another cluster.
    pub(super) fn remove(&mut self, participant: ParticipantId, id: ClOrdId) -> Option<OpenTransfer> {
        let transfer = self.open.remove(&self.by_id.remove(&(participant, id))?)?;
        self.by_credit_id.remove(&transfer.credit_id);
        Some(transfer)
    }

    pub(crate) fn save(&self, to: &mut Vec<u8>) {
        write_all(to, self.open.values());
    }

    /// Reads what [`SentMoney::save`] has written. The name of the cluster stays.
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
    }

    /// What was sent behind an event, the oldest first.
    pub(crate) fn behind(&self, after: Outbound) -> impl Iterator<Item = &OpenTransfer> {
        self.open.range(Outbound(after.0.saturating_add(1))..).map(|(_, transfer)| transfer)
    }

    /// The transfer with this id of its credit.
    pub(crate) fn find(&self, credit_id: ClOrdId) -> Option<&OpenTransfer> {
        self.open.get(self.by_credit_id.get(&credit_id)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(text: &str) -> ClOrdId {
        ClOrdId::encode(text.as_bytes()).expect("short")
    }

    #[test]
    fn the_id_of_a_credit_depends_on_cluster_participant_and_id() {
        let of = |cluster, participant, text| credit_id(cluster, ParticipantId(participant), id(text));
        let first = of("london", 1, "t-1");
        assert_eq!(first.text().as_str().len(), 38);
        assert_eq!(first, of("london", 1, "t-1"));
        let others = [of("paris", 1, "t-1"), of("london", 2, "t-1"), of("london", 1, "t-2")];
        assert!(!others.contains(&first));
    }
}
