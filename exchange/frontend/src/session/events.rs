//! What the committed log tells the sessions: which commands are committed, and the events, which become
//! reports.

use crate::binary::reports::markets;
use crate::exchange::beginning::{RestoredState, apply_definition};
use crate::exchange::reference_data::{DefaultAccounts, Instruments};
use crate::fix::reports::{self, ReportContext};
use crate::session::{ClientSessions, Out, SessionsConfig};
use archive::FetchedReports;
use cluster::GatewayInstance;
use frontend::Superseded;
use hashbrown::HashMap;
use node::configuration::Definitions;
use rustc_hash::FxBuildHasher;
use wire::auction::Call;
use wire::command::OperatorAction;
use wire::event::compact;
use wire::{
    Event, EventData, EventKind, FrameError, InstrumentId, Nanos, NodeId, Outbound, ReportSeq, Rules, Seq,
    SessionId,
};

/// What a gateway knows of the exchange.
#[derive(Default)]
pub(super) struct ExchangeView {
    pub(super) instruments: Instruments,
    pub(super) accounts: DefaultAccounts,
    pub(super) definitions: Definitions,
    /// CompIDs by session, for copies of reports.
    pub(super) comp_ids: HashMap<SessionId, String, FxBuildHasher>,
    /// Start of the present trading day; 0 if it is not known.
    pub(super) day_began: Nanos,
    /// The engine has the ids of all requests since then.
    pub(super) ids_known_since: Nanos,
    /// The last event that was taken.
    pub(super) last_event: Outbound,
    /// The `GatewayOpen` of this incarnation has come back from the exchange.
    pub(super) is_open: bool,
    /// Engines differ: new orders and replaces are refused.
    pub(super) is_halted: bool,
}

impl ExchangeView {
    fn context(&self) -> ReportContext<'_> {
        ReportContext { instruments: &self.instruments, comp_ids: &self.comp_ids }
    }
}

impl ClientSessions {
    // -- this gateway's instance ----------------------------------------------------------------------------

    /// Begins with what a snapshot tells of the log, instead of all frames and events before it.
    ///
    /// # Errors
    /// As for [`frontend::CommandSender::handle_committed`].
    pub(crate) fn begin_with(&mut self, known: RestoredState) -> Result<(), Superseded> {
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
        // Under rules 1 the snapshot does not tell when a day ended: that may have been just before it.
        self.exchange.ids_known_since =
            if self.exchange.day_began == Nanos(0) { stamp } else { self.exchange.day_began };
        let Some(last) = last else { return Ok(()) };
        self.commands.handle_committed(last)?;
        // The first command of an incarnation opens it.
        self.handle_gateway_opened(GatewayInstance {
            incarnation: last.incarnation,
            ..self.commands.instance
        });
        Ok(())
    }

    /// Begins again after this gateway was away for longer than every log reaches: logs all clients out, and
    /// forgets what it knew of the exchange. The log has the delivery marks, so their next Logon continues
    /// the sessions, through this gateway or another one.
    pub(crate) fn restart(&mut self, now: Nanos, config: &SessionsConfig, out: Out<'_>) {
        self.handle_shutdown(now, out);
        let former = std::mem::replace(self, Self::new(config));
        // Connections that have not logged on do not depend on the exchange yet.
        self.logons = former.logons;
        (self.shed, self.own_reports) = (former.shed, former.own_reports);
        self.used_ids = former.used_ids;
        self.used_ids.set_known_owners(Seq(0));
    }

    fn handle_gateway_opened(&mut self, instance: GatewayInstance) {
        if instance == self.commands.instance && self.has_incarnation() {
            self.exchange.is_open = true;
            tracing::info!(incarnation = %instance.incarnation, "the exchange has opened this gateway's incarnation");
            // Sessions that contradict the log are logged now, and not only when their clients come.
            self.clients.indexes().for_each(|index| _ = self.contradicts_log(index));
        }
    }

    // -- events ---------------------------------------------------------------------------------------------

    /// Takes the next event whose cause is committed. Reports are sent with the next
    /// [`ClientSessions::handle_time`].
    ///
    /// # Errors
    /// The event cannot be read.
    pub fn handle_event(&mut self, now: Nanos, event: &Event<'_>) -> Result<(), FrameError> {
        let header = event.header();
        self.exchange.last_event = header.outbound;
        self.used_ids.handle_event(event)?;
        let index = self.clients.by_session.get(&header.recipient()).copied();
        if let Some(index) = index {
            self.clients[index].core.delivery.note_event(event.cause().seq, header.report);
        }
        // Most events are about the orders and transfers of other gateways' clients.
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
        self.refuse_unknown_poss_dups(now, index);
        self.work.enqueue(index);
        Ok(())
    }

    /// The events that have arrived are all handled.
    pub(crate) fn end_events(&mut self) {
        self.used_ids.end_events();
    }

    /// The active rules, as far as the events tell.
    pub(crate) fn rules(&self) -> Rules {
        self.exchange.instruments.rules
    }

    /// Takes an event that may change what the gateway knows. `index` is that of its recipient.
    #[inline(never)]
    fn handle_change(
        &mut self,
        now: Nanos,
        event: &Event<'_>,
        index: Option<usize>,
    ) -> Result<(), FrameError> {
        let (header, data) = (*event.header(), event.data()?);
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
            EventData::SessionNamed(named) => self.handle_created(now, named.session),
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

    /// Takes a message of the control group.
    pub(crate) fn handle_control(&mut self, now: Nanos, from: NodeId, message: &cluster::Message) {
        self.used_ids.handle_control(now, from, message);
    }

    /// Takes events that were fetched for a client.
    ///
    /// # Errors
    /// An event cannot be read.
    pub fn handle_fetched(&mut self, now: Nanos, fetched: &FetchedReports) -> Result<(), FrameError> {
        let Some(&index) = self.clients.by_session.get(&fetched.wanted.session) else { return Ok(()) };
        let context = self.exchange.context();
        let missing = self.clients[index].handle_fetched(now, &fetched.wanted, &fetched.events, context)?;
        self.work.missing_events.extend(missing.map(|reports| (reports, self.exchange.last_event)));
        self.enforce_report_limit(now, index);
        self.refuse_unknown_poss_dups(now, index);
        self.work.enqueue(index);
        Ok(())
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

    /// A session was logged on through a gateway. If it was this one, the client's Logon is answered.
    fn handle_session_opened(&mut self, now: Nanos, index: usize, owner: GatewayInstance, report: ReportSeq) {
        let client = &mut self.clients[index];
        if owner == self.commands.instance {
            // This holds even if the client is gone already: no other gateway numbers its messages from here
            // on.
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

    /// Both numbers of a session begin at 1 with its next Logon. A client that is logged on uses the former
    /// numbers, so it is logged out.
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
