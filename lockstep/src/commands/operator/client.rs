//! Sends commands to the exchange, and shows their results.

use super::listed::Listed;
use super::{ApproveArgs, Identity, InstructionClient, checks, describe};
use cluster::{AdminCommand, OperatorRequest, SignedInstruction};
use exchange_config::ExchangeConfiguration as _;
use exchange_messages::contracts::ContractState;
use exchange_messages::event::CancelReason;
use exchange_messages::{Command, CommandKind, EventData, ExchangeEvent, ExchangeFrame};
use exchange_schema::ExchangeAdminCommand;
use node::Configuration;
use std::io::Write;
use wire::operators::Receipt;
use wire::{Event, Frame, Rules};

/// The exchange-specific extensions of `InstructionClient`.
pub(super) trait ExchangeClient {
    /// Adds the instruments, contracts and currencies that were listed at run time to the loaded configuration. Returns
    /// false if no logger responds.
    fn add_listed(&mut self) -> bool;

    /// The cluster's active rules version, or `None` until the hot engine has reported it.
    fn active_rules(&self) -> Option<Rules>;

    /// Waits for [`Self::active_rules`].
    fn wait_for_rules(&mut self) -> anyhow::Result<Rules>;

    /// Sends a command, and shows its result.
    fn send_command(&mut self, signed: &SignedInstruction, out: &mut impl Write) -> anyhow::Result<()>;
}

impl ExchangeClient for InstructionClient {
    fn add_listed(&mut self) -> bool {
        Listed::add_to(&mut self.monitor.configuration).is_ok()
    }

    fn active_rules(&self) -> Option<Rules> {
        super::limits::hot_engine(&self.monitor.board, self.configuration())?.active_rules
    }

    fn wait_for_rules(&mut self) -> anyhow::Result<Rules> {
        loop {
            match self.active_rules() {
                Some(rules) => return Ok(rules),
                None => self.receive("the hot engine to say which rules are active", &mut |_| {})?,
            }
        }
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
        // A contract is settled with the last slice of its positions.
        if let Command::SettleContract(&asked) = Frame::read(&executed.frame)?.command()? {
            let state_in = |event: &Event<'_>| match event.data() {
                Ok(EventData::ContractChanged(body)) if { body.instrument } == { asked.instrument } => {
                    Some(body.contract.state)
                }
                _ => None,
            };
            // A rejection or a repetition announces no state, and has nothing to wait for.
            let last =
                executed.events.iter().rev().find_map(|bytes| state_in(&Event::read_verified(bytes).ok()?));
            if last == Some(ContractState::Settling) {
                self.add_later_events(
                    &mut executed,
                    |_| false,
                    |event| state_in(event) == Some(ContractState::Settled),
                )?;
            }
        }
        // The engine chooses a contract's id, so only this event tells the symbol of the events that follow it.
        for event in executed.events.iter().filter_map(|bytes| Event::read_verified(bytes).ok()) {
            if let Ok(EventData::InstrumentDefined(body)) = event.data()
                && { body.terms.instrument }.is_contract()
            {
                self.monitor.configuration.venue_mut().instruments.push(body.terms);
            }
        }
        describe::result(&executed.frame, &executed.events, self.configuration(), out)?;
        if let OperatorRequest::Command(command) = signed.instruction()?.request {
            self.wait_until_open(&command, out)?;
        }
        Ok(())
    }
}

/// Attaches a receipt with the operator's name and reason if the command's body has no field for them, for the audit
/// trail. A command handed over to a second operator always gets a receipt, so that it can carry the approval.
pub(super) fn with_operator(command: AdminCommand, identity: &Identity) -> anyhow::Result<AdminCommand> {
    use exchange_messages::CommandKind::{CreateKey, RevokeKey, TrustSession};
    if command.opening().is_some() {
        // It names its operator, and has no event of its own that could return a receipt.
        return Ok(command);
    }
    // Commands about API keys always get a receipt. Their bodies name the operator, but the events that
    // they produce do not.
    let is_about_keys = [CreateKey as u8, RevokeKey as u8, TrustSession as u8].contains(&command.kind);
    if command.command()?.act().is_some() && !is_about_keys && identity.hand_over.is_none() {
        return Ok(command);
    }
    Ok(command
        .with_value(&exchange_schema::ExchangeSchema, &Receipt { id: rand::random(), act: identity.act() }))
}

/// `lockstep approve`.
pub(crate) fn approve(args: &ApproveArgs) -> anyhow::Result<()> {
    args.run(exchange_config::DIALECT, describe_proposal, |client, order, signed| {
        let mut out = launcher::stdout();
        if is_about_contract(order.kind) || describe::misnamed(order, client.configuration()).is_some() {
            client.add_listed();
        }
        checks::check(std::slice::from_ref(order), client, &mut out)?;
        client.send_command(signed, &mut out)
    })
}

fn is_about_contract(kind: u8) -> bool {
    use CommandKind::{Clarify, EndContract, ExecuteDraft, ListContract, SettleContract};
    matches!(
        CommandKind::of(kind),
        Some(ListContract | EndContract | SettleContract | Clarify | ExecuteDraft)
    )
}

/// Describes a command to the operator who is to approve it. Symbols and a contract's question come from the log, so that
/// the approver need not take the proposer's word for them.
fn describe_proposal(order: &AdminCommand, configuration: &Configuration) -> anyhow::Result<String> {
    if !is_about_contract(order.kind) && describe::misnamed(order, configuration).is_none() {
        return describe::command(order, configuration);
    }
    let mut configuration = configuration.clone();
    let listed = Listed::add_to(&mut configuration)?;
    let orders = match order.command()? {
        Command::ExecuteDraft(body) => lockstep::at::draft_at_loggers(&configuration.path, body.draft)?,
        _ => vec![order.clone()],
    };
    let describe = |order: &AdminCommand| {
        if let Some(change) = describe::misnamed(order, &configuration) {
            anyhow::bail!("{change}, so this cannot be approved: ask for the command again");
        }
        Ok(listed.explain(order)?.replace('\n', "\n  ") + &describe::command(order, &configuration)?)
    };
    Ok(orders.iter().map(describe).collect::<anyhow::Result<Vec<_>>>()?.join("\n  "))
}
