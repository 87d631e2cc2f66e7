//! Builds operators' commands about contracts and events, for the console and the administration API alike.

use crate::commands;
use cluster::AdminCommand;
use decimals::amount::format as decimal;
use exchange_messages::command::{AddToDraft, ExecuteDraft, ListContract, SettleContract};
use exchange_messages::contracts::{
    Announcement, Contract, ContractState, FinalPrice, ListingError, NoneOfThese, QuestionTerms, Text, Void,
    WholeEvent,
};
use exchange_messages::drafts::{self, DraftId};
use exchange_messages::terms::InstrumentTerms;
use exchange_messages::{AttachmentKind, ExchangeRules, InstrumentId, Price, Qty, Symbol, market};
use exchange_schema::{ExchangeAdminCommand, ExchangeSchema};
use wire::operators::OperatorAction;
use wire::{AttachmentBuffer, Nanos, Rules};
use zerocopy::IntoBytes;

/// The longest command that still fits a datagram with its receipt, names and approval.
pub const ROOM: usize = 800;
/// The same for a command that waits for its approval in the log, inside a proposal.
pub const ROOM_IN_PROPOSAL: usize = 400;
/// The bytes of a draft in one `AddToDraft`.
const PART_LEN: usize = 640;

/// Input that cannot become a command. The field has the name that the administration API gives it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{field} {problem}")]
pub struct Invalid {
    /// The field at fault.
    pub field: &'static str,
    /// What is required of it.
    pub problem: String,
}

fn invalid(field: &'static str, problem: impl Into<String>) -> Invalid {
    Invalid { field, problem: problem.into() }
}

impl From<ListingError> for Invalid {
    fn from(error: ListingError) -> Self {
        invalid(error.field, error.problem)
    }
}

/// What a listing says beside its prices, quantities and fees.
#[derive(Clone, Copy, Debug, Default)]
pub struct Question<'a> {
    /// The question, or the name of the outcome.
    pub description: &'a str,
    /// What decides the result.
    pub rules: Option<&'a str>,
    /// Where the result is published.
    pub source: Option<&'a str>,
    /// Its category in the catalogue.
    pub category: Option<&'a str>,
    /// The event of which it is an outcome.
    pub event: Option<Symbol>,
    /// The title, if this listing founds the event.
    pub title: Option<&'a str>,
    /// When trading starts, if not at once.
    pub start: Option<Nanos>,
    /// The time from the result to its payment, if not the default.
    pub wait: Option<Nanos>,
    /// The largest position of a customer.
    pub position_limit: Option<Qty>,
}

impl Question<'_> {
    /// The listing of this question. `attached` has its fees and minimum value, and `rules` are the cluster's.
    ///
    /// # Errors
    /// The first invalid field.
    pub fn listing(
        &self,
        command: &ListContract,
        mut attached: AttachmentBuffer,
        now: Nanos,
        rules: Rules,
    ) -> Result<AdminCommand, Invalid> {
        command.check(self.description, now)?;
        let texts = [
            (Text::Description, Some(self.description)),
            (Text::EventTitle, self.title),
            (Text::Rules, self.rules),
            (Text::Source, self.source),
            (Text::Category, self.category),
        ];
        for (kind, text) in texts {
            text.map_or(Ok(()), |text| kind.attach(text, &mut attached))?;
        }
        if self.start.is_some_and(|start| start <= now) {
            return Err(invalid("start", "must be in the future: leave it out to start now"));
        }
        let terms = QuestionTerms {
            event: self.event.unwrap_or_default(),
            start: self.start.unwrap_or(Nanos(0)),
            wait: self.wait.unwrap_or(if rules.has_questions() {
                QuestionTerms::DEFAULT_WAIT
            } else {
                Nanos(0)
            }),
            position_limit: self.position_limit.unwrap_or(Qty(0)),
        };
        if terms != QuestionTerms::default() {
            attached.add(&terms);
        }
        command.check_question(attached.get())?;
        Ok(AdminCommand::of(command).with(attached.get()))
    }
}

/// What an operator's tool knows of a contract.
#[derive(Clone, Copy, Debug)]
pub struct KnownContract {
    /// Its instrument.
    pub terms: InstrumentTerms,
    /// Its cap and state.
    pub contract: Contract,
    /// Its event and waiting time.
    pub question: QuestionTerms,
    /// Its result while that waits, and afterwards if it is void.
    pub result: Option<Announcement>,
}

/// What an operator's command is about.
#[derive(Clone, Debug)]
pub struct Subject {
    /// The contract that the command names.
    pub named: KnownContract,
    /// All outcomes if the command is about the whole event, and otherwise none.
    outcomes: Vec<KnownContract>,
}

/// A result as an operator states it.
#[derive(Clone, Debug, Default)]
pub struct Verdict<'a> {
    /// The final price of a single contract.
    pub price: Option<&'a str>,
    /// The outcome of an event that gets the cap.
    pub winner: Option<&'a str>,
    /// The symbols and final prices of an event's outcomes.
    pub prices: Vec<(&'a str, &'a str)>,
    /// Whether the final prices of an event may sum to less than the cap.
    pub none_of_these: bool,
    /// Whether the result is shown as void.
    pub is_void: bool,
}

impl Subject {
    /// One contract.
    #[must_use]
    pub const fn contract(named: KnownContract) -> Self {
        Self { named, outcomes: Vec::new() }
    }

    /// A whole event, from those of `contracts` that are its outcomes.
    ///
    /// # Errors
    /// It has no outcomes.
    pub fn event(symbol: &str, contracts: impl Iterator<Item = KnownContract>) -> Result<Self, Invalid> {
        let is_outcome = |known: &KnownContract| {
            !symbol.is_empty()
                && known.question.event.as_bytes() == symbol.as_bytes()
                && known.contract.state != ContractState::Removed
        };
        let outcomes: Vec<_> = contracts.filter(is_outcome).collect();
        // The outcome that is furthest from its removal, so that a command which waits for its approval still finds it.
        let named = outcomes.iter().min_by_key(|known| known.contract.state).copied();
        let named = named.ok_or_else(|| {
            invalid("event", format!("{symbol:?} is no event, or was settled on an earlier day"))
        })?;
        Ok(Self { named, outcomes })
    }

    /// Builds a command about the subject. `body` gets the id of the contract to name.
    pub fn command<B: wire::CommandBody>(
        &self,
        body: impl FnOnce(InstrumentId) -> B,
        mut attached: AttachmentBuffer,
    ) -> AdminCommand {
        if !self.outcomes.is_empty() {
            attached.add(&WholeEvent(self.named.question.event));
        }
        AdminCommand::of(&body(self.named.terms.instrument)).with(attached.get())
    }

    /// The command that announces a result.
    ///
    /// # Errors
    /// The verdict does not fit the subject, or a price is invalid.
    pub fn settlement(&self, verdict: &Verdict<'_>, act: OperatorAction) -> Result<AdminCommand, Invalid> {
        let mut attached = AttachmentBuffer::default();
        if verdict.is_void {
            attached.add(&Void(1));
        }
        let price = if self.outcomes.is_empty() {
            self.single_price(verdict)?
        } else {
            let mut prices = self.event_prices(verdict)?;
            let own = prices
                .extract_if(.., |it| it.symbol == self.named.terms.symbol)
                .next()
                .map_or(Price(0), |it| it.price);
            attached.add_bytes(AttachmentKind::FinalPrices, prices.as_bytes());
            if verdict.none_of_these {
                attached.add(&NoneOfThese(1));
            }
            own
        };
        Ok(self.command(|instrument| SettleContract { instrument, price, act }, attached))
    }

    fn price(&self, field: &'static str, text: &str) -> Result<Price, Invalid> {
        let (cap, decimals) = (self.named.contract.cap, self.named.terms.price_decimals);
        let price = commands::units(field, text, decimals)
            .ok()
            .map(Price)
            .filter(|price| (Price(0)..=cap).contains(price));
        price.ok_or_else(|| {
            invalid(
                field,
                format!(
                    "must be from 0 to the cap, {}, with at most {decimals} decimals",
                    decimal(cap.0, decimals)
                ),
            )
        })
    }

    fn single_price(&self, verdict: &Verdict<'_>) -> Result<Price, Invalid> {
        let of_events = [
            ("winner", verdict.winner.is_some()),
            ("prices", !verdict.prices.is_empty()),
            ("noneOfThese", verdict.none_of_these),
        ];
        if let Some((field, _)) = of_events.into_iter().find(|(_, is_given)| *is_given) {
            return Err(invalid(field, "is for a whole event: name the event in place of the symbol"));
        }
        let price = self.price("price", verdict.price.ok_or_else(|| invalid("price", "is required"))?)?;
        let event = self.named.question.event;
        if !event.is_empty() && price != Price(0) {
            return Err(invalid(
                "price",
                format!("must be 0 for one outcome alone: settle the whole event {event} to name its winner"),
            ));
        }
        Ok(price)
    }

    fn event_prices(&self, verdict: &Verdict<'_>) -> Result<Vec<FinalPrice>, Invalid> {
        let (cap, decimals) = (self.named.contract.cap, self.named.terms.price_decimals);
        let outcome = |field, symbol: &str| {
            let found = self
                .outcomes
                .iter()
                .map(|known| known.terms.symbol)
                .find(|known| known.as_bytes() == symbol.as_bytes());
            found.ok_or_else(|| {
                invalid(
                    field,
                    format!("names {symbol:?}, which is no outcome of {}", self.named.question.event),
                )
            })
        };
        let mut prices = Vec::<FinalPrice>::new();
        match verdict {
            Verdict { price: Some(_), .. } => {
                return Err(invalid("price", "is for one contract: give an event its winner or prices"));
            }
            Verdict { winner: Some(winner), prices, none_of_these: false, .. } if prices.is_empty() => {
                return Ok(vec![FinalPrice { symbol: outcome("winner", winner)?, price: cap }]);
            }
            Verdict { winner: Some(_), .. } => {
                return Err(invalid("winner", "gets the whole cap, so it must stand alone"));
            }
            Verdict { prices, none_of_these: false, .. } if prices.is_empty() => {
                return Err(invalid(
                    "winner",
                    "is required, unless you give prices or say that none of these has won",
                ));
            }
            _ => {}
        }
        for (symbol, price) in &verdict.prices {
            let symbol = outcome("prices", symbol)?;
            if prices.iter().any(|earlier| earlier.symbol == symbol) {
                return Err(invalid("prices", format!("names {symbol} twice")));
            }
            prices.push(FinalPrice { symbol, price: self.price("prices", price)? });
        }
        let sum: i128 = prices.iter().map(|it| i128::from(it.price.0)).sum();
        if sum > cap.0.into() || sum < cap.0.into() && !verdict.none_of_these {
            let (sum, cap) = (decimal(sum, decimals), decimal(cap.0, decimals));
            return Err(invalid(
                "prices",
                format!("sum to {sum}, and must sum to the cap, {cap}, or to less if none of these has won"),
            ));
        }
        Ok(prices)
    }
}

/// Commands that one approval covers.
#[derive(Clone, Debug)]
pub struct Package {
    /// The parts of the draft, if one is needed. They have no effect, and are sent first.
    pub parts: Vec<AdminCommand>,
    /// The command that takes effect, and that a second operator approves.
    pub last: AdminCommand,
}

impl Package {
    /// Leaves a single command as it is if it has at most `room` bytes, and makes a draft otherwise. The commands are of one
    /// kind, and carry their [names](crate::actions::with_names).
    ///
    /// # Errors
    /// There are no commands, or too many for a draft. `field` is then blamed.
    pub fn of(
        field: &'static str,
        commands: &[AdminCommand],
        room: usize,
        act: OperatorAction,
    ) -> Result<Self, Invalid> {
        let purpose = match commands {
            [] => return Err(invalid(field, "must not be empty")),
            [single] if single.body.len() <= room => {
                return Ok(Self { parts: Vec::new(), last: single.clone() });
            }
            [first, ..] => first.kind,
        };
        let (mut bytes, has_fees) =
            (Vec::new(), commands.iter().any(|command| market::has_fees(command.attachments())));
        for command in commands {
            let (body, attached) = command.parts(&ExchangeSchema);
            drafts::append(&mut bytes, command.kind, body, attached);
        }
        if commands.len() > drafts::MAX_COMMANDS || bytes.len() > drafts::MAX_LEN {
            return Err(invalid(field, "may have at most 1,000 contracts and 1 MiB: divide them"));
        }
        let draft = DraftId::of(&bytes);
        let part = |(nth, part): (usize, &[u8])| {
            let mut attached = AttachmentBuffer::default();
            attached.add_bytes(AttachmentKind::DraftPart, part);
            AdminCommand::of(&AddToDraft { draft, offset: (nth * PART_LEN) as u32, purpose, act })
                .with(attached.get())
        };
        let last = AdminCommand::of(&ExecuteDraft { draft, purpose, has_fees: has_fees.into(), act });
        Ok(Self { parts: bytes.chunks(PART_LEN).enumerate().map(part).collect(), last })
    }
}
