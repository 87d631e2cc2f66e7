//! Requests that halt, clarify, end and settle a contract, or all outcomes of an event.

use super::actions::{Action, Context, invalid, requests};
use super::contracts::{EXPIRY_TIME, in_item, time};
use super::effects::PreviewQuery;
use crate::api::Problem;
use crate::api::fields::Time;
use cluster::AdminCommand;
use exchange_control::contracts::{Invalid, Subject, Verdict};
use exchange_messages::command;
use exchange_messages::contracts::Text;
use exchange_messages::terms::Phase;
use serde_json::Value;
use wire::{AttachmentBuffer, Nanos};

/// Declares requests that name a contract or an event.
macro_rules! about_contract_or_event {
    ($($(#[$doc:meta])* $name:ident { $($own:tt)* })*) => {$(
        requests! {
            $(#[$doc])*
            pub(super) struct $name {
                /// The contract, unless `event` is given.
                symbol: Option<String>,
                /// The event, for all of its outcomes.
                event: Option<String>,
                $($own)*
            }
        }

        impl $name {
            fn subject(&self, context: &Context<'_>) -> Result<Subject, Problem> {
                context.subject(self.symbol.as_deref(), self.event.as_deref())
            }
        }
    )*};
}

about_contract_or_event! {
    /// Halts trading, and holds the payment of an announced result.
    HaltContract {}

    /// Ends a halt. An announced result starts its wait again.
    ResumeContract {}

    /// Adds a dated clarification to the rules. It cannot be changed.
    ClarifyContract {
        /// The clarification, in up to 2,000 bytes.
        text: String,
    }

    /// Stops trading for good and cancels the orders, or changes when that happens.
    EndContract {
        /// The new expiry, which must be in the future. Without it, trading stops now.
        #[schema(value_type = Option<Time>)]
        expiry_time: Option<Value>,
    }

    /// Announces the result after trading has ended. The positions are paid once the waiting time has passed. Until then,
    /// another result replaces this one and waits again. A repetition changes nothing.
    SettleContract {
        /// The final price of a contract, from 0 to the cap. One outcome of an event can settle alone only at 0.
        price: Option<String>,
        /// The outcome of the event that gets the cap. All others get 0.
        winner: Option<String>,
        /// In place of `winner`: final prices that sum to the cap. Other outcomes get 0.
        prices: Option<Vec<OutcomePrice>>,
        /// True lets the final prices of the event sum to less than the cap, as when no outcome has won.
        none_of_these: Option<bool>,
        /// True shows the result as void. It is paid at the stated prices all the same.
        void: Option<bool>,
    }

    /// Withdraws an announced result before it pays, with those of the other outcomes of its event. One operator is enough.
    StopResult {}
}

requests! {
    /// The final price of one outcome.
    pub(super) struct OutcomePrice {
        /// The outcome.
        symbol: String,
        /// Its final price.
        price: String,
    }

    /// Announces many results with one approval: all of them, or none.
    pub(super) struct SettleContracts {
        /// Up to 1,000 results, each of another contract or event.
        results: Vec<SettleContract>,
    }
}

impl Context<'_> {
    pub(super) fn subject(&self, symbol: Option<&str>, event: Option<&str>) -> Result<Subject, Problem> {
        let contracts = &self.state.ledger.contracts;
        match (symbol, event) {
            (Some(symbol), None) => {
                let listed = contracts.get(self.instrument(symbol)?.instrument);
                Ok(Subject::contract(
                    listed.ok_or_else(|| invalid("symbol", format!("{symbol:?} is not a contract")))?.known(),
                ))
            }
            (None, Some(event)) => {
                Ok(Subject::event(event, contracts.existing(0).map(|(_, listed)| listed.known()))?)
            }
            _ => Err(Problem::field("symbol", "give either symbol or event")),
        }
    }

    fn set_phase_of(&self, subject: &Subject, phase: Phase) -> AdminCommand {
        let body =
            |instrument| command::SetPhase { instrument, phase, reserved: [0; 3], act: self.attribution };
        subject.command(body, AttachmentBuffer::default())
    }
}

impl Action for HaltContract {
    const PATH: &str = "/admin/v1/contracts/halt";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        Ok(context.set_phase_of(&self.subject(context)?, Phase::Halted))
    }
}

impl Action for ResumeContract {
    const PATH: &str = "/admin/v1/contracts/resume";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        Ok(context.set_phase_of(&self.subject(context)?, Phase::Continuous))
    }
}

impl Action for ClarifyContract {
    const PATH: &str = "/admin/v1/contracts/clarify";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let (act, mut attached) = (context.attribution, AttachmentBuffer::default());
        Text::Clarification.attach(&self.text, &mut attached).map_err(Invalid::from)?;
        let command =
            self.subject(context)?.command(|instrument| command::Clarify { instrument, act }, attached);
        context.package("text", vec![command])
    }
}

impl Action for EndContract {
    const PATH: &str = "/admin/v1/contracts/end";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let subject = self.subject(context)?;
        let at = self.expiry_time.as_ref().map(|at| time(EXPIRY_TIME, at, context)).transpose()?;
        // The engine ends trading at once if the time has passed, and a mistyped year must not do that.
        if at.is_some_and(|at| at <= context.admin.app.clock.now()) {
            return Err(invalid(
                EXPIRY_TIME,
                "expiryTime must be in the future: leave it out to stop trading now",
            ));
        }
        let body = |instrument| command::EndContract {
            instrument,
            at: at.unwrap_or(Nanos(0)),
            act: context.attribution,
        };
        Ok(subject.command(body, AttachmentBuffer::default()))
    }
}

impl From<PreviewQuery> for SettleContract {
    fn from(PreviewQuery { symbol, event, price, winner, none_of_these, void }: PreviewQuery) -> Self {
        Self { symbol, event, price, winner, prices: None, none_of_these, void }
    }
}

impl SettleContract {
    pub(super) fn single(&self, context: &Context<'_>) -> Result<AdminCommand, Problem> {
        let verdict = Verdict {
            price: self.price.as_deref(),
            winner: self.winner.as_deref(),
            prices: self.prices.iter().flatten().map(|it| (&it.symbol[..], &it.price[..])).collect(),
            none_of_these: self.none_of_these == Some(true),
            is_void: self.void == Some(true),
        };
        Ok(self.subject(context)?.settlement(&verdict, context.attribution)?)
    }
}

impl Action for SettleContract {
    const PATH: &str = "/admin/v1/contracts/settle";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        context.package("prices", vec![self.single(context)?])
    }
}

impl Action for SettleContracts {
    const PATH: &str = "/admin/v1/contracts/settle/bulk";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let one = |(index, result): (usize, &SettleContract)| {
            result.single(context).map_err(in_item("results", index))
        };
        context.package("results", self.results.iter().enumerate().map(one).collect::<Result<_, _>>()?)
    }
}

impl Action for StopResult {
    const PATH: &str = "/admin/v1/contracts/stop";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let body = |instrument| command::StopResult { instrument, act: context.attribution };
        Ok(self.subject(context)?.command(body, AttachmentBuffer::default()))
    }
}
