//! Subscriptions to trading phase changes, made with a TradingSessionStatusRequest (g) in FIX or a
//! PhaseSubscription in the binary protocol.

use crate::fix::requests::{InstrumentFilter, ReferenceDataRequest, SubscriptionType, Topic};
use exchange_messages::{ClOrdId, InstrumentId};
use std::collections::BTreeMap;

/// Maps each client and instrument (or [`InstrumentId::ALL`]) to the TradSesReqID (335) that updates echo. A
/// client has at most one entry per instrument, which bounds the size.
#[derive(Clone, Debug, Default)]
pub(crate) struct PhaseSubscriptions {
    by_client: BTreeMap<usize, BTreeMap<InstrumentId, ClOrdId>>,
}

impl PhaseSubscriptions {
    /// Adds or removes subscriptions, if the request is about trading phases.
    pub(crate) fn handle_request(&mut self, client: usize, request: &ReferenceDataRequest) {
        let Topic::Phase(subscription) = request.topic else { return };
        let instrument = match request.instruments {
            InstrumentFilter::All => InstrumentId::ALL,
            InstrumentFilter::One(instrument) => instrument,
            InstrumentFilter::Unknown(_) | InstrumentFilter::Unsupported => return,
        };
        match subscription {
            SubscriptionType::Snapshot => {}
            SubscriptionType::Subscribe => {
                self.by_client.entry(client).or_default().insert(instrument, request.id);
            }
            // Unsubscribing from all instruments also removes the subscriptions to individual ones.
            SubscriptionType::Unsubscribe if instrument == InstrumentId::ALL => self.remove_client(client),
            SubscriptionType::Unsubscribe => {
                if let Some(subscriptions) = self.by_client.get_mut(&client) {
                    subscriptions.remove(&instrument);
                }
            }
        }
    }

    /// Subscribes the client to all instruments, without a request id, or unsubscribes it.
    pub(crate) fn set_for_all(&mut self, client: usize, subscribes: bool) {
        self.remove_client(client);
        if subscribes {
            self.by_client.insert(client, [(InstrumentId::ALL, ClOrdId::default())].into());
        }
    }

    pub(crate) fn remove_client(&mut self, client: usize) {
        self.by_client.remove(&client);
    }

    /// Ends the subscriptions to an instrument that no longer exists.
    pub(crate) fn remove_instrument(&mut self, instrument: InstrumentId) {
        self.by_client.values_mut().for_each(|subscriptions| _ = subscriptions.remove(&instrument));
    }

    /// Returns the clients subscribed to `instrument`, each with its request id. A subscription to that
    /// specific instrument takes precedence over one to all instruments.
    pub(crate) fn subscribers(&self, instrument: InstrumentId) -> Vec<(usize, ClOrdId)> {
        let subscribers = self.by_client.iter().filter_map(|(client, subscriptions)| {
            let request = subscriptions.get(&instrument).or_else(|| subscriptions.get(&InstrumentId::ALL))?;
            Some((*client, *request))
        });
        subscribers.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(
        subscriptions: &mut PhaseSubscriptions,
        client: usize,
        instruments: InstrumentFilter,
        subscription: SubscriptionType,
        id: &str,
    ) {
        let (id, topic) = (ClOrdId::new(id.as_bytes()).expect("short"), Topic::Phase(subscription));
        subscriptions.handle_request(
            client,
            &ReferenceDataRequest { id, topic, instruments, wants_full_terms: false },
        );
    }

    fn subscribers(subscriptions: &PhaseSubscriptions, instrument: u32) -> Vec<(usize, String)> {
        let subscribers = subscriptions.subscribers(InstrumentId(instrument));
        subscribers.into_iter().map(|(client, request)| (client, request.to_string())).collect()
    }

    #[test]
    fn a_client_is_told_once_under_its_nearest_request_until_it_unsubscribes_or_is_gone() {
        use SubscriptionType::{Snapshot, Subscribe, Unsubscribe};
        let mut subscriptions = PhaseSubscriptions::default();
        let one = InstrumentFilter::One(InstrumentId(1));
        request(&mut subscriptions, 7, one, Snapshot, "once");
        assert_eq!(subscribers(&subscriptions, 1), []);
        request(&mut subscriptions, 7, InstrumentFilter::All, Subscribe, "all");
        request(&mut subscriptions, 7, one, Subscribe, "one");
        request(&mut subscriptions, 8, one, Subscribe, "mine");
        assert_eq!(subscribers(&subscriptions, 1), [(7, "one".to_owned()), (8, "mine".to_owned())]);
        assert_eq!(subscribers(&subscriptions, 2), [(7, "all".to_owned())]);
        request(&mut subscriptions, 7, one, Unsubscribe, "x");
        assert_eq!(subscribers(&subscriptions, 1), [(7, "all".to_owned()), (8, "mine".to_owned())]);
        request(&mut subscriptions, 7, InstrumentFilter::All, Unsubscribe, "x");
        subscriptions.remove_client(8);
        assert_eq!(subscribers(&subscriptions, 1), []);
    }
}
