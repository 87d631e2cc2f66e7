//! Executes [drafts](exchange_messages::drafts).

use super::Refusal;
use crate::exchange::{CommandContext, Exchange};
use exchange_messages::command::ExecuteDraft;
use exchange_messages::drafts::{self, RefusedSymbol};
use exchange_messages::event::{AdministrationRefused, RejectReason};
use exchange_messages::operators::NamedInstrument;
use exchange_messages::{Command, CommandKind, Symbol, market};

impl Exchange {
    /// A rejection has the kind of the draft's commands and names the contract, unless the draft itself is at fault.
    pub(crate) fn execute_draft(&mut self, command: &ExecuteDraft, context: &mut CommandContext<'_>) {
        match self.try_draft(command, context) {
            Ok(()) => {
                self.drafts.0.remove(&command.draft);
                self.announce_executed(command, command.act, context);
            }
            Err(Refusal { reason, symbol }) => {
                let kind = if symbol.is_empty() { CommandKind::ExecuteDraft as u8 } else { command.purpose };
                context.events.announce(&AdministrationRefused { kind, reason, reserved: [0; 6] });
                context.events.add_to_last(&RefusedSymbol(symbol));
            }
        }
    }

    fn try_draft(&mut self, draft: &ExecuteDraft, context: &mut CommandContext<'_>) -> Result<(), Refusal> {
        let of_draft = |reason| Refusal { reason, symbol: Symbol::default() };
        let bytes =
            self.drafts.get(draft.draft).ok_or_else(|| of_draft(RejectReason::UnknownOrder))?.to_vec();
        let commands = drafts::commands(&bytes).ok_or_else(|| of_draft(RejectReason::OutOfRange))?;
        let (mut listings, mut settlements) = (Vec::new(), Vec::new());
        for &(command, attached) in &commands {
            // The supervisors have judged the operators' permissions by these fields alone.
            let is_declared = command.kind() as u8 == draft.purpose
                && command.act() == Some(draft.act)
                && (draft.has_fees != 0 || !market::has_fees(attached));
            if let Some(reason) = self.misnamed_in(attached) {
                let symbol = attached.value().map(|NamedInstrument { symbol, .. }| symbol);
                return Err(Refusal { reason, symbol: symbol.unwrap_or_default() });
            }
            match command {
                Command::ListContract(body) if is_declared => listings.push((body, attached)),
                Command::SettleContract(body) if is_declared => settlements.push((body, attached)),
                Command::Clarify(body) if is_declared && commands.len() == 1 => {
                    let symbol = self.symbol_of(body.instrument);
                    return self
                        .clarify(body, attached, context)
                        .map_err(|reason| Refusal { reason, symbol });
                }
                _ => return Err(of_draft(RejectReason::OutOfRange)),
            }
        }
        self.list_contracts(&listings, context)?;
        self.settle_contracts(&settlements, context)
    }
}
