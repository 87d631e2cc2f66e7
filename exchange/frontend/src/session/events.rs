//! Applies committed events to the sessions.
//!
//! Events update the gateway's view of the exchange, such as reference data and session ownership. Events
//! addressed to a session that this gateway owns also become reports. Only committed events arrive here, so a
//! sequencer failover cannot undo a reported result.

use crate::binary::reports::markets;
use crate::exchange::beginning::{RestoredState, apply_definition};
use crate::exchange::reference_data::{DefaultAccounts, Instruments};
use crate::fix::reports::{self, ReportContext};
use crate::session::{ClientSessions, Out, SessionsConfig};
use archive::FetchedReports;
use cluster::GatewayInstance;
use exchange_config::Definitions;
use exchange_messages::auction::Call;
use exchange_messages::contracts::ContractState;
use exchange_messages::event::compact;
use exchange_messages::{EventData, EventKind, ExchangeEvent, InstrumentId};
use frontend::Superseded;
use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;
use wire::operators::OperatorAction;
use wire::{Event, FrameError, Nanos, NodeId, Outbound, ReportSeq, Rules, Seq, SessionId};

/// What a gateway knows of the exchange.
#[derive(Default)]
pub(super) struct ExchangeView {
    pub(super) instruments: Instruments,
    pub(super) accounts: DefaultAccounts,
    pub(super) definitions: Definitions,
    /// Each session's CompID, for use in drop copies.
    pub(super) comp_ids: HashMap<SessionId, String, FxBuildHasher>,
    /// The market's time zone, if it has a calendar.
    pub(super) zone: Option<calendar::Zone>,
    /// The start of the current trading day; 0 if unknown.
    pub(super) day_began: Nanos,
    /// The engine is known to remember the ids of all requests since this time. Older ids may have been
    /// cleared by an end of day.
    pub(super) ids_known_since: Nanos,
    /// The number of the last event handled.
    pub(super) last_event: Outbound,
    /// Whether the exchange has confirmed the `GatewayOpen` command that this gateway sends on each start.
    /// Clients cannot log on until then.
    pub(super) is_open: bool,
    /// Whether the engines have diverged. New orders and replaces are rejected meanwhile.
    pub(super) is_halted: bool,
    /// Set while the cluster waits for an operator to open it.
    pub(super) closure: Option<cluster::Closure>,
}

impl ExchangeView {
    fn context(&self) -> ReportContext<'_> {
        ReportContext { instruments: &self.instruments, comp_ids: &self.comp_ids, zone: self.zone.as_ref() }
    }
}

impl ClientSessions {
    // -- this gateway's instance ----------------------------------------------------------------------------

    /// Initializes the sessions from a snapshot, instead of replaying the frames and events before it.
    ///
    /// # Errors
    /// As for [`frontend::CommandSender::handle_committed`].
    pub(crate) fn initialize_from_snapshot(&mut self, known: RestoredState) -> Result<(), Superseded> {
        let RestoredState {
            at,
            outbound,
            last_command: last,
            instruments,
            accounts,
            definitions,
            timestamp: stamp,
            ..
        } = known;
        (self.exchange.last_event, self.exchange.instruments, self.exchange.accounts) =
            (outbound, instruments, accounts);
        self.used_ids.set_known_owners(at.seq);
        for session in self.exchange.accounts.created.keys().copied().collect::<Vec<_>>() {
            self.handle_created(stamp, session);
        }
        (self.exchange.definitions, self.exchange.day_began) =
            (definitions, self.exchange.instruments.day_began);
        // Under rules version 1, a snapshot does not record when the last day ended. Assume the worst case:
        // that it ended just before the snapshot.
        self.exchange.ids_known_since =
            if self.exchange.day_began == Nanos(0) { stamp } else { self.exchange.day_began };
        let Some(last) = last else { return Ok(()) };
        self.commands.handle_committed(last)?;
        // Each incarnation (start) of a gateway sends `GatewayOpen` as its first command. If the snapshot
        // covers any command of the current incarnation, that one has committed too.
        self.handle_gateway_opened(GatewayInstance {
            incarnation: last.incarnation,
            ..self.commands.instance
        });
        Ok(())
    }

    /// Starts over after this gateway has fallen further behind than any log retains. Logs all clients out
    /// and discards the view of the exchange. The delivery watermarks are in the log, so clients can resume
    /// their sessions at any gateway.
    pub(crate) fn restart(&mut self, now: Nanos, config: &SessionsConfig, out: Out<'_>) {
        self.handle_shutdown(now, out);
        let former = std::mem::replace(self, Self::new(config));
        // Keep the connections that have not logged on yet, since they do not depend on the discarded state.
        self.logons = former.logons;
        (self.shed, self.own_reports) = (former.shed, former.own_reports);
        self.recent_events.capacity = former.recent_events.capacity;
        self.used_ids = former.used_ids;
        self.used_ids.set_known_owners(Seq(0));
    }

    fn handle_gateway_opened(&mut self, instance: GatewayInstance) {
        if instance == self.commands.instance && self.has_incarnation() {
            self.exchange.is_open = true;
            tracing::info!(incarnation = %instance.incarnation, "the exchange has opened this gateway's incarnation");
            // Warn about misconfigured sessions now, without waiting for their clients to connect.
            self.clients.indexes().for_each(|index| _ = self.contradicts_log(index));
        }
    }

    // -- events ---------------------------------------------------------------------------------------------

    /// Handles the next event whose originating command has committed. The resulting reports are sent by the
    /// next call to [`ClientSessions::handle_time`].
    ///
    /// # Errors
    /// The event cannot be decoded.
    pub fn handle_event(&mut self, now: Nanos, event: &Event<'_>) -> Result<(), FrameError> {
        let header = event.header();
        self.exchange.last_event = header.outbound;
        self.used_ids.handle_event(event)?;
        self.note_slice(now, event);
        let index = self.clients.by_session.get(&header.recipient()).copied();
        if let Some(index) = index {
            let core = &mut self.clients[index].core;
            core.delivery.note_event(event.cause().seq, header.report);
            if core.ownership.is_owned {
                core.latest_cached.skip(header.report);
            } else {
                self.recent_events.push(&mut core.latest_cached, event);
            }
        }
        // Fast path: most events only report on orders and transfers of other gateways' clients, and need not
        // be decoded.
        let is_only_report = header.kind == compact::KIND
            || matches!(
                EventKind::of(header.kind),
                Some(
                    EventKind::Accepted
                        | EventKind::Filled
                        | EventKind::Cancelled
                        | EventKind::Replaced
                        | EventKind::MoneyTransferred
                )
            );
        if is_only_report && index.is_none_or(|index| !self.clients[index].core.ownership.is_owned) {
            return Ok(());
        }
        if !is_only_report {
            self.handle_change(now, event, index)?;
        }
        let Some(index) = index else { return Ok(()) };
        let context = self.exchange.context();
        let missing = self.clients[index].handle_event(now, event, context)?;
        self.work.missing_events.extend(missing.map(|reports| (reports, header.outbound)));
        self.enforce_report_limit(now, index);
        self.reject_unknown_poss_dups(now, index);
        self.work.enqueue(index);
        Ok(())
    }

    /// Signals that the current burst of events has been handled.
    pub(crate) fn end_events(&mut self) {
        self.used_ids.end_events();
    }

    /// The active rules version, according to the events handled so far.
    pub(crate) fn rules(&self) -> Rules {
        self.exchange.instruments.rules
    }

    /// Applies an event that may change reference data or session state. `index` identifies the recipient's
    /// session, if any.
    #[inline(never)]
    fn handle_change(
        &mut self,
        now: Nanos,
        event: &Event<'_>,
        index: Option<usize>,
    ) -> Result<(), FrameError> {
        let (header, Some(data)) = (*event.header(), event.known_data()?) else { return Ok(()) };
        apply_definition(
            &data,
            event.attachments(),
            &mut self.exchange.instruments,
            &mut self.exchange.accounts,
        );
        self.exchange.definitions.handle_attached(&data, event.attachments());
        match data {
            EventData::GatewayOpened(opened) => self.handle_gateway_opened(GatewayInstance {
                gateway: opened.gateway,
                incarnation: opened.incarnation,
            }),
            EventData::PhaseChanged(changed) => {
                self.report_phase(now, changed.instrument, event.attachments().value());
            }
            EventData::ContractChanged(changed) => {
                self.exchange.instruments.change_contract(changed, event.attachments());
                if changed.contract.state == ContractState::Removed {
                    self.subscriptions.remove_instrument(changed.instrument);
                }
            }
            EventData::SessionNamed(named) | EventData::LoginChanged(named, _) => {
                self.handle_created(now, named.session);
            }
            EventData::DayEnded(_) => self.exchange.day_began = header.timestamp,
            _ => {}
        }
        self.exchange.day_began = self.exchange.day_began.max(self.exchange.instruments.day_began);
        self.exchange.ids_known_since = self.exchange.ids_known_since.max(self.exchange.day_began);
        let Some(index) = index else { return Ok(()) };
        match data {
            EventData::SessionNumbers(numbers) => {
                self.clients[index].core.ownership.handle_numbers(header.report, numbers);
            }
            EventData::SessionOpened(opened) => {
                let owner = GatewayInstance { gateway: opened.gateway, incarnation: opened.incarnation };
                self.handle_session_opened(now, index, owner, header.report);
                self.clients[index].core.ownership.handle_opened(owner);
            }
            EventData::SessionReset(reset) => self.handle_session_reset(now, index, &reset.act),
            EventData::SessionClosed(closed) => {
                self.clients[index].core.ownership.handle_closed(closed.gateway);
            }
            EventData::MassStatusReported(reported) if reported.nth == 1 => {
                self.quotas.handle_order_list(now, index, reported.total);
                self.customers.handle_order_list(
                    now,
                    self.exchange.accounts.participant(header.session),
                    reported.total,
                );
            }
            _ => {}
        }
        Ok(())
    }

    /// Passes a cluster control message to the used-id index and the cache of recent events.
    pub(crate) fn handle_control(&mut self, now: Nanos, from: NodeId, message: &cluster::Message) {
        if let cluster::Message::Disputes(disputes) = message {
            self.recent_events.handle_disputes(disputes);
        }
        self.used_ids.handle_control(now, from, message);
    }

    /// Handles events that were fetched from the log for a client.
    ///
    /// # Errors
    /// An event cannot be decoded.
    pub fn handle_fetched(&mut self, now: Nanos, fetched: &FetchedReports) -> Result<(), FrameError> {
        let Some(&index) = self.clients.by_session.get(&fetched.wanted.session) else { return Ok(()) };
        let context = self.exchange.context();
        let missing = self.clients[index].handle_fetched(now, &fetched.wanted, &fetched.events, context)?;
        self.work.missing_events.extend(missing.map(|reports| (reports, self.exchange.last_event)));
        self.enforce_report_limit(now, index);
        self.reject_unknown_poss_dups(now, index);
        self.work.enqueue(index);
        Ok(())
    }

    /// Continues with reports that were held back. A client gets one chunk in each duty cycle, so that the
    /// gateway learns in between whether its socket is full.
    pub(super) fn report_waiting(&mut self, now: Nanos, out: Out<'_>) -> usize {
        let ready = std::mem::take(&mut self.work.waiting_events);
        for &index in &ready {
            let client = &mut self.clients[index];
            if let Err(error) = client.report_waiting(now, self.exchange.context()) {
                tracing::error!(client = client.core.comp_id, %error, "an event cannot be reported");
                client.announce_lost(now, 1);
            }
            self.enforce_report_limit(now, index);
            self.reject_unknown_poss_dups(now, index);
            self.process_outputs(now, index, out);
        }
        ready.len()
    }

    /// Reports the new trading phase of an instrument to its subscribers.
    fn report_phase(&mut self, now: Nanos, instrument: InstrumentId, call: Option<Call>) {
        let Some(instrument) = self.exchange.instruments.get(instrument) else { return };
        for (index, request) in self.subscriptions.subscribers(instrument.id) {
            let client = &mut self.clients[index];
            match &mut client.binary.connection {
                Some(connection) => markets::report_phase(connection, now, instrument, call),
                None => reports::report_phase(
                    &mut client.fix.session,
                    now,
                    request,
                    instrument,
                    true,
                    call.map(|call| call.reason),
                ),
            }
            self.work.enqueue(index);
        }
    }

    // -- the sessions' owners -------------------------------------------------------------------------------

    /// Handles a committed logon through the gateway `owner`. If that is this gateway, accepts the client's
    /// Logon. Otherwise gives up the session and logs out the local client.
    fn handle_session_opened(&mut self, now: Nanos, index: usize, owner: GatewayInstance, report: ReportSeq) {
        let client = &mut self.clients[index];
        if owner == self.commands.instance {
            // Take ownership even if the client has already disconnected: from this point in the log, no
            // other gateway assigns the session's sequence numbers.
            client.take_ownership(report);
            if client.fix.has_questions() {
                self.work.poss_dups.insert(index);
            }
            client.core.ownership.logons_in_flight = client.core.ownership.logons_in_flight.saturating_sub(1);
            if client.core.ownership.logons_in_flight == 0
                && client.core.ownership.queued_logon.is_none()
                && client.core.ownership.logon_requested_at.take().is_some()
            {
                client.accept_logon(now, report);
                self.work.enqueue(index);
            }
        } else if client.core.ownership.is_owned {
            client.release_ownership();
            tracing::warn!(client = client.core.comp_id, gateway = %owner.gateway, "the session was taken over through another gateway");
            client.logout(now, format_args!("logged on through another gateway"));
            self.work.enqueue(index);
        }
    }

    /// Handles a reset, after which both sequence numbers restart at 1 with the next Logon. A client that is
    /// logged on still uses the old numbers, so it is logged out.
    fn handle_session_reset(&mut self, now: Nanos, index: usize, act: &OperatorAction) {
        let client = &mut self.clients[index];
        client.handle_reset();
        if !client.is_logged_on() {
            return;
        }
        let (by, why) = (act.by, act.why);
        let text = if by.is_empty() {
            "a new session day has begun through another gateway".to_owned()
        } else {
            format!("the exchange has reset the numbers of this session ({by}: {why})")
        };
        tracing::warn!(client = client.core.comp_id, text, "logging the client out");
        let remedy = if client.is_binary() { "log on again" } else { "log on with MsgSeqNum(34)=1" };
        client.logout(now, format_args!("{text}: {remedy}"));
        self.work.enqueue(index);
    }
}
