//! Quarantined commands: they made an engine panic, and are skipped with a rejection.

use crate::exchange::{CommandContext, Exchange};
use crate::sequenced::Sequenced;
use crate::sessions::Owner;
use crate::sessions::rejections::sender_of;
use app::EventSink;
use exchange_messages::event::{AdministrationRefused, EpochStarted, GatewayOpened, RejectReason};
use exchange_messages::keys::Agent;
use exchange_messages::{Command, ExchangeRules};
use wire::Attachments;

const REASON: RejectReason = RejectReason::Quarantined;

impl Exchange {
    /// Rejects a quarantined command without executing it. For a client request, only session state is read
    /// and changed. Timers do not fire either, so orders that are due expire with the next command.
    pub(crate) fn skip_command(
        &mut self,
        input: &Sequenced<'_>,
        attachments: Attachments<'_>,
        events: &mut EventSink,
    ) {
        let attached = if self.rules.has_attachments() { attachments } else { Attachments::NONE };
        let from = input.sender();
        let rejected =
            AdministrationRefused { kind: input.command.kind() as u8, reason: REASON, reserved: [0; 6] };
        if let Some((session, client_seq)) = sender_of(&input.command) {
            let sender = attached.value().map_or(session, |Agent(agent)| agent);
            // Record the MsgSeqNum, so that the skipped request does not look like a sequence gap.
            self.sessions.accept_message(sender, from, client_seq);
            return self.reject_unread(&input.command, sender, REASON, attached, events);
        }
        match input.command {
            // The skipped logon or logout has no effect: the gateway that owns the session, if any, keeps it
            // until a later logon takes it over.
            Command::SessionLogon(asked) => self.sessions.report(events, asked.session, &rejected),
            Command::SessionLogout(asked) => self.sessions.report(events, asked.session, &rejected),
            // Emit `GatewayOpened` and `EpochStarted` even for a quarantined command, because gateways and
            // other readers of the event stream depend on them.
            Command::GatewayOpen(_) => {
                let Owner { gateway, incarnation } = from;
                events.announce(&GatewayOpened { gateway, reserved: [0; 2], incarnation });
            }
            Command::EpochStart(start) => {
                self.epoch = input.at.epoch;
                self.ledger.begin_history(input.at.chain);
                let (sequencer, adopted) = (start.sequencer, start.adopted);
                events.announce(&EpochStarted { sequencer, adopted, reserved: [0; 5] });
            }
            Command::LedgerBatch(batch) => {
                self.execute_batch(
                    batch,
                    true,
                    &mut CommandContext { attachments, ..CommandContext::new(input, events) },
                );
            }
            Command::MassQuote(quote) => {
                self.mass_quote(
                    quote,
                    Some(REASON),
                    &mut CommandContext { attachments, ..CommandContext::new(input, events) },
                );
            }
            Command::Tick(_)
            | Command::EpochOpen(_)
            | Command::Snapshot(_)
            | Command::Quarantine(_)
            | Command::GatewayPresence(_)
            | Command::BeginNumbers(_)
            | Command::SessionMark(_) => {}
            _ => events.announce(&rejected),
        }
    }
}
