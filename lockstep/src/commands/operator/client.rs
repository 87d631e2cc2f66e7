//! Sends commands to the exchange, and shows their results.

use super::{ApproveArgs, Identity, InstructionClient, checks, describe};
use cluster::{AdminCommand, SignedInstruction};
use node::Supplement;
use std::io::Write;
use wire::customers::Receipt;
use wire::event::CancelReason;
use wire::{Command, Event, EventData, Frame, Nanos, Rules};

/// How long to wait for the active rules version, which engines report about twice a second.
const RULES_TIMEOUT: Nanos = Nanos::SECOND;

/// The exchange-specific extensions of `InstructionClient`.
pub(super) trait ExchangeClient {
    /// Adds the instruments and currencies that were listed at run time to the loaded configuration. Returns
    /// false if no logger responds.
    fn add_listed(&mut self) -> bool;

    /// Attaches a receipt with the operator's name and reason if the command's body has no field for them,
    /// for the audit trail. A command handed over to a second operator always gets a receipt, so that it can
    /// carry the approval.
    fn with_operator(&mut self, command: AdminCommand, identity: &Identity) -> anyhow::Result<AdminCommand>;

    /// The hot engine's supplement (the extra status report with, for example, its rules version), or `None`
    /// until one has arrived.
    fn hot_supplement(&self) -> Option<&Supplement>;

    /// The cluster's active rules version, or `None` until the hot engine has reported it.
    fn active_rules(&self) -> Option<Rules>;

    /// Sends a command, and shows its result.
    fn send_command(&mut self, signed: &SignedInstruction, out: &mut impl Write) -> anyhow::Result<()>;
}

impl ExchangeClient for InstructionClient {
    fn add_listed(&mut self) -> bool {
        let log = crate::commands::configuration::definitions(self.configuration());
        log.map(|(log, _)| self.monitor.configuration.add_listed(&log)).is_ok()
    }

    fn with_operator(&mut self, command: AdminCommand, identity: &Identity) -> anyhow::Result<AdminCommand> {
        use wire::ExtraCommandKind::{CreateKey, RevokeKey, TrustSession};
        // Commands about API keys always get a receipt. Their bodies name the operator, but the events that
        // they produce do not.
        let is_about_keys = [CreateKey as u8, RevokeKey as u8, TrustSession as u8].contains(&command.kind);
        if command.any_command()?.act().is_some() && !is_about_keys && identity.hand_over.is_none() {
            return Ok(command);
        }
        let until = self.monitor.now().saturating_add(RULES_TIMEOUT);
        while self.active_rules().is_none() && self.monitor.now() < until {
            self.monitor.poll(&mut |_, _| {})?;
        }
        let receipt = Receipt { id: rand::random(), act: identity.act() };
        Ok(if self.active_rules().is_some_and(Rules::has_attachments) {
            command.with_value(&receipt)
        } else {
            command
        })
    }

    fn hot_supplement(&self) -> Option<&Supplement> {
        super::limits::hot_engine(&self.monitor.board, self.configuration())
    }

    fn active_rules(&self) -> Option<Rules> {
        self.hot_supplement()?.active_rules
    }

    fn send_command(&mut self, signed: &SignedInstruction, out: &mut impl Write) -> anyhow::Result<()> {
        let mut executed = self.execute(signed)?;
        // A large mass cancel is reported in slices, and its result comes with the last one.
        if let Ok(&Command::MassCancelFor(&asked)) = Frame::read(&executed.frame)?.command().as_ref() {
            let is_result = |event: &Event<'_>| match event.data() {
                Ok(EventData::MassCancelledFor(done)) => {
                    (done.scope, done.subject, done.act) == (asked.scope, asked.subject, asked.act)
                }
                _ => false,
            };
            let is_rejection =
                |event: &Event<'_>| matches!(event.data(), Ok(EventData::AdministrationRefused(_)));
            let mut events = executed.events.iter().filter_map(|bytes| Event::read_verified(bytes).ok());
            if !events.any(|event| is_result(&event) || is_rejection(&event)) {
                let is_cancellation = |event: &Event<'_>| matches!(event.data(), Ok(EventData::Cancelled(body)) if body.reason == CancelReason::Operator);
                self.add_later_events(&mut executed, is_cancellation, is_result)?;
            }
        }
        // The day ends with the last slice of its expired orders.
        if let Ok(Command::EndDay(_)) = Frame::read(&executed.frame)?.command() {
            let is_result = |event: &Event<'_>| {
                matches!(event.data(), Ok(EventData::DayEnded(_) | EventData::AdministrationRefused(_)))
            };
            if !executed
                .events
                .iter()
                .filter_map(|bytes| Event::read_verified(bytes).ok())
                .any(|event| is_result(&event))
            {
                self.add_later_events(&mut executed, |_| false, is_result)?;
            }
        }
        describe::result(&executed.frame, &executed.events, self.configuration(), out)
    }
}

/// `lockstep approve`.
pub(crate) fn approve(args: &ApproveArgs) -> anyhow::Result<()> {
    args.run(&exchange_schema::ExchangeSchema, describe::command, |client, order, signed| {
        let mut out = launcher::stdout();
        checks::check(std::slice::from_ref(order), client, &mut out)?;
        client.send_command(signed, &mut out)
    })
}
