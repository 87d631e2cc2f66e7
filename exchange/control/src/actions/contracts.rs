//! The phrases for the commands, events and rejections of contracts.

use super::describe_command;
use super::phrases::{Phrases, visible};
use cluster::text::Utc;
use decimals::amount::format as decimal;
use exchange_messages::contracts::{
    Announcement, ContractState, FinalPrice, NoneOfThese, QuestionTerms, ResultStopped, Text, Void,
    WholeEvent,
};
use exchange_messages::drafts::{self, DraftId, RefusedSymbol};
use exchange_messages::event::{AdministrationRefused, ContractChanged, RejectReason};
use exchange_messages::terms::InstrumentTerms;
use exchange_messages::{AttachmentKind, CommandKind, InstrumentId, Price, Qty};
use wire::{Attachments, Nanos};

impl Phrases<'_> {
    /// The contract, or its whole event if the command is about that.
    pub(super) fn contract_or_event(&self, id: InstrumentId) -> String {
        self.attached
            .value()
            .map_or_else(|| self.symbol(id), |WholeEvent(event)| format!("the event {event}"))
    }

    pub(super) fn list_contract(&self, terms: &InstrumentTerms, cap: Price, expiry: Nanos) -> String {
        let QuestionTerms { event, start, wait, position_limit } = self.attached.value().unwrap_or_default();
        let quantity = |Qty(units)| decimal(units, terms.quantity_decimals());
        let text = |label, kind: Text| {
            Some(kind.of(self.attached))
                .filter(|text| !text.is_empty())
                .map(|text| format!("{label}\"{}\"", visible(text)))
        };
        let details = [
            (start != Nanos(0)).then(|| format!("from {}", Utc(start))),
            (wait != Nanos(0))
                .then(|| format!("paid {} s after its result", wait.0.div_ceil(Nanos::SECOND.0))),
            (position_limit != Qty(0)).then(|| format!("positions up to {}", quantity(position_limit))),
            (!event.is_empty()).then(|| format!("an outcome of {event}")),
            text("titled ", Text::EventTitle),
            text("", Text::Description),
            text("category ", Text::Category),
            text("source ", Text::Source),
            text("rules ", Text::Rules),
        ];
        format!(
            "list the contract {}, which pays up to {} {} and trades until {}: tick {}, lot {}, {}",
            terms.symbol,
            decimal(cap.0, terms.price_decimals),
            self.code(terms.currency),
            Utc(expiry),
            decimal({ terms.tick }.0, terms.price_decimals),
            quantity(terms.lot),
            self.fee_tiers().chain(details.into_iter().flatten()).collect::<Vec<_>>().join(", ")
        )
    }

    pub(super) fn end_contract(&self, id: InstrumentId, at: Nanos) -> String {
        match at {
            Nanos(0) => format!("end trading in {} for good", self.contract_or_event(id)),
            at => format!("let {} trade until {}", self.contract_or_event(id), Utc(at)),
        }
    }

    fn final_price(&self, id: InstrumentId, price: Price) -> String {
        // Without the instrument's decimals, an approver could take 100 hundredths for a price of 100.
        let unit = if self.names.instrument(id).is_none() { " of the smallest price unit" } else { "" };
        format!("{}{unit}", self.price(price, id))
    }

    pub(super) fn settle_contract(&self, id: InstrumentId, price: Price) -> String {
        let is_void = self.attached.value::<Void>().is_some()
            || self.attached.value().is_some_and(|it: Announcement| it.is_void != 0);
        let verb = if is_void { "void" } else { "settle" };
        let Some(WholeEvent(event)) = self.attached.value() else {
            return format!("{verb} {} at {}", self.symbol(id), self.final_price(id, price));
        };
        let further = self
            .attached
            .list::<FinalPrice>(AttachmentKind::FinalPrices)
            .iter()
            .map(|it| (it.symbol.to_string(), it.price));
        let paying =
            std::iter::once((self.symbol(id), price)).chain(further).filter(|(_, price)| *price != Price(0));
        let paying: Vec<_> =
            paying.map(|(symbol, price)| format!("{symbol} at {}, ", self.final_price(id, price))).collect();
        let others = if paying.is_empty() { "all" } else { "all other" };
        let none = self.attached.value().map_or("", |NoneOfThese(_)| " (none of these)");
        format!("{verb} the event {event}: {}{others} outcomes at 0{none}", paying.concat())
    }

    pub(super) fn clarify(&self, id: InstrumentId) -> String {
        format!(
            "clarify {}: \"{}\"",
            self.contract_or_event(id),
            visible(Text::Clarification.of(self.attached))
        )
    }

    /// All commands of a draft, if it is known.
    pub(super) fn execute_draft(&self, id: DraftId) -> String {
        let Some(commands) = self.names.draft(id).and_then(drafts::commands) else {
            return format!("execute the draft {id}");
        };
        // A draft within a draft is rejected, and must not recurse here.
        let plain = commands.iter().filter(|(command, _)| {
            command.kind() != CommandKind::ExecuteDraft && command.kind() != CommandKind::Propose
        });
        plain
            .filter_map(|(command, attached)| describe_command(command, *attached, self.names))
            .collect::<Vec<_>>()
            .join("; ")
    }

    /// Describes the changes that the event which confirms an operator's command does not: those that the engine makes by
    /// itself, and the time of a payment.
    pub(super) fn contract_changed(&self, changed: &ContractChanged) -> Option<String> {
        let ContractChanged { instrument: id, contract, .. } = *changed;
        match (contract.state, self.attached.value::<Announcement>()) {
            _ if !Text::Clarification.of(self.attached).is_empty() => Some(self.clarify(id)),
            _ if self.attached.value::<ResultStopped>().is_some() => None,
            (ContractState::Ended, Some(result)) => {
                let when = result
                    .payment_time()
                    .map_or_else(|| "once its halt has ended".to_owned(), |at| format!("at {}", Utc(at)));
                Some(format!("{} pays {} {when}", self.symbol(id), self.final_price(id, result.price)))
            }
            (ContractState::Ended, None) => Some(self.end_contract(id, Nanos(0))),
            (ContractState::Settled, _) => Some(self.settle_contract(id, contract.final_price)),
            _ => None,
        }
    }
}

/// The field at fault and the explanation, if the reason of a rejection has a narrower meaning for contracts or the
/// books. `attached` are the rejection's attachments.
#[must_use]
pub fn explain_refusal(
    refused: &AdministrationRefused,
    attached: Attachments<'_>,
) -> Option<(&'static str, String)> {
    use CommandKind::{
        AddToDraft, Clarify, EndContract, ExecuteDraft, ListContract, SetBands, SetMarket, SetReference,
        SettleContract, StopResult,
    };
    use RejectReason as R;
    let (field, text) = match (CommandKind::of(refused.kind)?, refused.reason) {
        (ListContract, R::AlreadyDefined) => {
            ("symbol", "the symbol is in use, or a contract had it within the last 30 days: choose another")
        }
        (ListContract, R::OutOfRange) => ("expiryTime", "the expiry has passed meanwhile"),
        (ListContract, R::BookFull) => (
            "symbol",
            "there is no capacity for another instrument: raise the limit `instruments`. Settled contracts free theirs when the day ends",
        ),
        (ListContract, R::DuplicateClOrdId) => {
            ("event", "another event has this symbol: choose another, or add outcomes to it")
        }
        (ListContract, R::UnknownInstrument) => ("event", "there is no such event"),
        (ListContract, R::TooLate) if attached.value::<wire::operators::Approval>().is_none() => {
            ("event", "the event has ended, and takes no further outcomes")
        }
        (ListContract, R::OrderMismatch) => {
            ("event", "all outcomes of an event need the same currency, cap, price decimals and waiting time")
        }
        (EndContract, R::TooLate) => ("expiryTime", "the contract has ended, and cannot trade again"),
        (SettleContract, R::MarketNotClosed) => {
            ("symbol", "the contract still trades: end it first, or wait for its expiry")
        }
        (SettleContract, R::AlreadyDefined) => {
            ("price", "the contract has another final price, which is already being paid")
        }
        (SettleContract, R::Unbalanced) => (
            "price",
            "an outcome alone can settle only at 0, and only while another can still win: settle the whole event",
        ),
        (SettleContract, R::DuplicateClOrdId) => {
            ("symbol", "the list names this contract or its event twice")
        }
        (CommandKind::CloseBooks, R::OutOfRange) => ("before", "only the past can be closed"),
        (CommandKind::CloseBooks, R::TooLate) => {
            ("before", "the books are closed beyond this time already: reopen them to go back")
        }
        (CommandKind::ReopenBooks, R::TooLate) => ("start", "the books are open at this time already"),
        (StopResult | Clarify, R::TooLate) => ("symbol", "the payments have begun"),
        (EndContract | SettleContract | StopResult | Clarify, R::UnknownInstrument) => {
            ("symbol", "the contract was settled on an earlier day, or lost with a history that was given up")
        }
        (SetMarket, R::PriceTooLarge) => {
            ("ticks", "each tick must divide the contract's cap, and it and its band must lie below the cap")
        }
        (SetMarket, R::OffLot) => {
            ("lot", "the contract has positions or orders, so a new lot must divide the present one")
        }
        (SetReference, R::PriceTooLarge) => ("price", "the price must be below the contract's cap"),
        (SetBands, R::PriceTooLarge) => {
            ("high", "the bands, the collar and the reference price must fit the contract's cap")
        }
        (AddToDraft, R::BookFull) => (
            "contracts",
            "16 MiB of your long commands wait for approval or were rejected: each is kept for 25 hours",
        ),
        (AddToDraft | ExecuteDraft, R::UnknownOrder) => {
            ("contracts", "its parts are missing, or it was executed before: look at the audit trail")
        }
        _ => return None,
    };
    let symbol = attached.value().map(|RefusedSymbol(symbol)| symbol).filter(|symbol| !symbol.is_empty());
    Some((field, symbol.map_or_else(|| text.to_owned(), |symbol| format!("{symbol}: {text}"))))
}
