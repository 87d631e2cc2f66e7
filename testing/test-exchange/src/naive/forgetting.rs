//! §9, client order ids: which of them are remembered under rules 3, and what the gateway's index adds.

use super::{ClOrdIdUse, Fault, Model};
use exchange_messages::ClOrdId;
use exchange_messages::event::OrderView;
use std::collections::BTreeMap;
use wire::SessionId;

/// What a session has used a client order id for.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Found {
    Unused,
    Unchecked,
    Order(OrderView),
    /// An order that has ended; how is forgotten.
    Ended(u64),
}

impl Model {
    /// How many orders can be open under rules 3.
    pub(super) fn most_open_orders(&self) -> usize {
        (self.limits.resting_orders as usize).min(self.limits.names as usize / 2)
    }

    /// The session uses a new client order id.
    pub(super) fn use_id(&mut self, session: SessionId, name: ClOrdId, used: ClOrdIdUse) {
        let (ClOrdIdUse::Open(order) | ClOrdIdUse::Closed(order, _) | ClOrdIdUse::Redirect(order)) = used;
        self.cl_ord_ids.insert((session, name), used);
        self.ids_by_age.push_back(((session, name), self.seq));
        self.index.insert((session, name), order);
    }

    /// Before a command: looks at the 8 oldest ids if too few places are free.
    pub(super) fn forget_ids(&mut self) {
        if self.rules < 3 || self.cl_ord_ids_left() >= self.most_open_orders() / 8 + 2 {
            return;
        }
        for _ in 0..self.ids_by_age.len().min(8) {
            let (name, used_at) = self.ids_by_age.pop_front().expect("there are so many");
            match self.cl_ord_ids[&name] {
                ClOrdIdUse::Open(_) => self.ids_by_age.push_back((name, used_at)),
                used => {
                    if let ClOrdIdUse::Redirect(order) = used {
                        self.orders_without_id.insert(order);
                    }
                    self.cl_ord_ids.remove(&name);
                    self.forgotten_up_to = self.forgotten_up_to.max(used_at);
                    self.has_forgotten = true;
                }
            }
        }
    }

    /// Nothing is forgotten yet.
    pub(super) fn begin_forgetting(&mut self) {
        (self.forgotten_up_to, self.has_forgotten) = (self.seq, false);
    }

    /// `known` is the order that the gateway's index has for it; 0 if there is none.
    pub(super) fn look_up(&self, session: SessionId, name: ClOrdId, known: u64) -> Found {
        let order = |id: u64| self.orders.iter().find(|order| order.id == id);
        if let Some(ClOrdIdUse::Open(id) | ClOrdIdUse::Closed(id, _) | ClOrdIdUse::Redirect(id)) =
            self.cl_ord_ids.get(&(session, name)).copied()
        {
            let view = order(id).map(|order| order.view()).or_else(|| self.closed_order(id));
            return view.map_or(Found::Ended(id), Found::Order);
        }
        if let Some(order) = order(known).filter(|order| order.session == session)
            && self.orders_without_id.contains(&known)
        {
            return Found::Order(order.view());
        }
        let checked = self.ids.map_or(0, |ids| { ids.own.checked }.0);
        if !self.has_forgotten || self.fault == Some(Fault::ForgottenIdsAreNew) {
            Found::Unused
        } else if checked < self.forgotten_up_to {
            Found::Unchecked
        } else if known == 0 {
            Found::Unused
        } else {
            Found::Ended(known)
        }
    }

    /// What a session has used the request's own id for.
    pub(super) fn look_up_own(&self, session: SessionId, name: ClOrdId) -> Found {
        self.look_up(session, name, self.ids.map_or(0, |ids| { ids.own.known }.0))
    }

    /// All ids of the day with their orders, as a gateway keeps them.
    pub fn index(&self) -> &BTreeMap<(SessionId, ClOrdId), u64> {
        &self.index
    }

    /// The number of the last command.
    pub fn last_command(&self) -> u64 {
        self.seq
    }

    /// The command up to which an index must be complete; `None` if no id is forgotten.
    pub fn forgotten(&self) -> Option<u64> {
        self.has_forgotten.then_some(self.forgotten_up_to)
    }
}
