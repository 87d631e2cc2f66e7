//! Snapshot sections for the state of rules version 9, added in snapshot version 13.

use crate::administration::supervision::mass_cancelled;
use crate::exchange::Exchange;
use crate::orders::pending_cancels::{CancelResult, PendingCancel};
use crate::orders::stop_index::trigger_rank;
use collections::records;
use collections::sections::{SectionError, read_section, write_section};
use exchange_messages::event::{CancelReason, MassCancelled, MassCancelledFor};
use exchange_messages::terms::MassScope;
use exchange_messages::{OrderId, Price};
use std::collections::{BTreeMap, VecDeque};
use std::io::{self, Read, Write};
use wire::{AttachmentBuffer, Attachments, Nanos, ReportSeq, Seq, SessionId};

records! {
    ConfirmedRecord { session: SessionId, report: ReportSeq, }
    PendingCancelRecord { reason: CancelReason, last_slice: Seq, last_slice_at: Nanos, }
    TrailingStopRecord { order: OrderId, best: Price, }
    ClientResultRecord { session: SessionId, agent: SessionId, body: MassCancelled, }
}

impl Exchange {
    pub(super) fn write_rules_9(&self, to: &mut dyn Write) -> io::Result<()> {
        write_section(to, self.mass_cancels.iter())?;
        let confirmed = self.sessions.confirmed.iter();
        write_section(to, confirmed.map(|(&session, &report)| ConfirmedRecord { session, report }))?;
        write_section(
            to,
            self.stop_index.best_prices().map(|(order, best)| TrailingStopRecord { order, best }),
        )?;
        let (last_slice, last_slice_at) = self.pending_cancels.last_slice;
        let queue = self.pending_cancels.queue.iter();
        write_section(
            to,
            queue.clone().map(|pending| PendingCancelRecord {
                reason: pending.reason,
                last_slice,
                last_slice_at,
            }),
        )?;
        queue.into_iter().try_for_each(|pending| self.write_pending_cancel(pending, to))
    }

    /// Writes four sections: the orders, a client's result, an operator's result, and the result's attachments.
    fn write_pending_cancel(&self, pending: &PendingCancel, to: &mut dyn Write) -> io::Result<()> {
        write_section(
            to,
            pending.orders.iter().filter(|order| self.is_pending(order)).map(|(order, _)| *order),
        )?;
        let (of_client, of_operator) = match pending.result {
            CancelResult::None => (None, None),
            CancelResult::Client { session, agent, body } => {
                (Some(ClientResultRecord { session, agent: agent.unwrap_or_default(), body }), None)
            }
            CancelResult::Operator(body) => (None, Some(body)),
            // No operator's mass cancel has the reason `Expired`, which therefore identifies this record.
            CancelResult::DayEnd(act) => (None, Some(mass_cancelled(MassScope::Everything, 0, 0, act))),
        };
        write_section(to, of_client.into_iter())?;
        write_section(to, of_operator.into_iter())?;
        write_section(to, pending.attached.get().bytes().iter().copied())
    }

    fn read_pending_cancels(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        const SECTION: &str = "pending mass cancels";
        let mut reasons = Vec::new();
        read_section(from, SECTION, |PendingCancelRecord { reason, last_slice, last_slice_at }| {
            self.pending_cancels.last_slice = (last_slice, last_slice_at);
            reasons.push(reason);
            Some(())
        })?;
        if reasons.is_empty() {
            return Ok(());
        }
        let mut slots: Vec<_> = self.orders.records().map(|(slot, order)| (order.id(), slot)).collect();
        slots.sort_unstable();
        for reason in reasons {
            let (mut orders, mut result, mut bytes) = (VecDeque::new(), CancelResult::None, Vec::new());
            read_section(from, SECTION, |id: OrderId| {
                let (_, slot) = slots[slots.binary_search_by_key(&id, |(id, _)| *id).ok()?];
                orders.push_back((id, slot));
                (!self.pending_cancels.has(slot)).then(|| self.pending_cancels.mark(slot, reason))
            })?;
            read_section(from, SECTION, |ClientResultRecord { session, agent, body }| {
                result =
                    CancelResult::Client { session, agent: Some(agent).filter(|agent| agent.0 != 0), body };
                Some(())
            })?;
            read_section(from, SECTION, |body: MassCancelledFor| {
                let ends_day = reason == CancelReason::Expired;
                result = if ends_day { CancelResult::DayEnd(body.act) } else { CancelResult::Operator(body) };
                Some(())
            })?;
            read_section(from, SECTION, |byte: u8| {
                (bytes.len() < wire::MAX_MESSAGE_LEN).then(|| bytes.push(byte))
            })?;
            let mut attached = AttachmentBuffer::default();
            attached.set(Attachments::read(&bytes).ok_or(SectionError::Record { section: SECTION })?);
            self.pending_cancels.queue.push_back(PendingCancel { orders, reason, result, attached });
        }
        Ok(())
    }

    pub(super) fn read_rules_9(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        read_section(from, "mass cancels", |executed| {
            self.mass_cancels.insert(executed);
            Some(())
        })?;
        read_section(from, "confirmed reports", |ConfirmedRecord { session, report }| {
            self.sessions.get(session)?;
            self.sessions.confirmed.insert(session, report).is_none().then_some(())
        })?;
        self.read_stop_conditions(from)?;
        self.read_pending_cancels(from)
    }

    /// Rebuilds the index of stop-losses and trailing stops from the orders' attachments.
    fn read_stop_conditions(&mut self, from: &mut dyn Read) -> Result<(), SectionError> {
        let conditions =
            self.orders.records().map(|(slot, order)| (order.id(), slot, self.condition_of(slot)));
        let mut trailing = BTreeMap::new();
        for (order, slot, condition) in conditions.filter(|(.., it)| !it.is_none()).collect::<Vec<_>>() {
            if condition.trail.is_some() {
                trailing.insert(order, slot);
            } else {
                self.index_condition(slot);
            }
        }
        // Within a side, the records are in ascending order.
        let (mut latest, mut stops) = (BTreeMap::new(), Vec::new());
        read_section(from, "trailing stops", |TrailingStopRecord { order, best }| {
            let slot = trailing.remove(&order)?;
            let record = self.orders.record(slot);
            let earlier = latest.insert((record.instrument(), record.side()), order);
            (earlier < Some(order) && best > Price(0))
                .then(|| stops.push((trigger_rank(record.side(), best), slot, best)))
        })?;
        // In any other order, each stop could cost a sort of all the others.
        stops.sort_by_key(|(rank, ..)| *rank);
        let restored =
            stops.into_iter().try_for_each(|(_, slot, best)| self.restore_trailing_stop(slot, best));
        restored.ok_or(SectionError::Record { section: "trailing stops" })
    }
}
