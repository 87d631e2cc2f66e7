//! Shared handling of admin requests that change state. Each request becomes one command in the log.

use super::Admin;
use super::operator::Operator;
use super::submit::{Outcome, Stage};
use crate::api::fields::Fields;
use crate::api::{Code, Problem, json};
use axum::body::Bytes;
use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use cluster::AdminCommand;
use exchange_control::actions::with_names;
use exchange_control::commands::InvalidField;
pub(super) use exchange_control::commands::{price, quantity, units};
use exchange_control::contracts;
use exchange_messages::ExchangeRules;
use exchange_messages::keys::TokenHash;
use exchange_messages::terms::InstrumentTerms;
use exchange_messages::{AccountId, AccountName, CurrencyId, InstrumentId, ParticipantId};
use serde::de::DeserializeOwned;
use std::sync::Arc;
use utoipa::ToSchema;
use views::ExchangeState;
use wire::operators::OperatorAction;
use wire::{ReasonText, TextError};

/// The body of a request, without its `reason`. The doc comment of the type describes the endpoint.
pub(super) trait Action: DeserializeOwned + ToSchema + Send + 'static {
    const PATH: &str;

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem>;
}

/// The context for turning a request into a command.
pub(super) struct Context<'a> {
    pub(super) admin: &'a Admin,
    pub(super) state: &'a ExchangeState,
    pub(super) attribution: OperatorAction,
    secret: Option<String>,
    /// The parts of the draft that the command executes, if it does.
    parts: Vec<AdminCommand>,
}

pub(super) async fn perform<A: Action>(
    State(admin): State<Arc<Admin>>,
    operator: Operator,
    body: Bytes,
) -> Result<Response, Problem> {
    let mut fields = Fields::of_body(&body)?;
    let why = text("reason", &Fields::required("reason", fields.text("reason")?)?, ReasonText::new)?;
    let (action, attribution) = (fields.into_struct::<A>()?, OperatorAction { by: operator.name, why });
    let (command, secret, parts) = {
        let state = admin.app.state();
        let mut context = Context::new(&admin, &state, attribution);
        (action.command(&mut context)?, context.secret, context.parts)
    };
    let mut unsigned_parts = Vec::new();
    if !parts.is_empty() {
        // An operator who may not execute the draft learns that before its parts use up her share.
        operator.suffices_for(&admin, &cluster::OperatorRequest::Command(command.clone()))?;
    }
    for part in parts {
        unsigned_parts.extend(admin.execute(&operator, part, attribution).await?.unsigned);
    }
    let mut outcome = admin.execute(&operator, command, attribution).await?;
    (outcome.secret, outcome.unsigned_parts) = (secret, unsigned_parts);
    Ok(respond(&outcome))
}

pub(super) fn respond(outcome: &Outcome) -> Response {
    let is_open = matches!(outcome.status, Stage::NeedsApproval | Stage::NeedsSignature | Stage::Accepted);
    (if is_open { StatusCode::ACCEPTED } else { StatusCode::OK }, json(outcome)).into_response()
}

/// Parses a field into one of the log's fixed-size string types.
pub(super) fn text<T>(
    field: &'static str,
    text: &str,
    new: fn(&[u8]) -> Result<T, TextError>,
) -> Result<T, Problem> {
    new(text.trim().as_bytes()).map_err(|error| Problem::field(field, format!("{field} {error}")))
}

pub(super) fn invalid(field: &'static str, detail: impl Into<String>) -> Problem {
    Problem::rule(field, Code::InvalidField, detail)
}

impl From<InvalidField> for Problem {
    fn from(error: InvalidField) -> Self {
        invalid(error.field, error.to_string())
    }
}

impl<'a> Context<'a> {
    pub(super) const fn new(admin: &'a Admin, state: &'a ExchangeState, attribution: OperatorAction) -> Self {
        Self { admin, state, attribution, secret: None, parts: Vec::new() }
    }

    /// Returns the one command that executes all of these. `field` is blamed if they are too many.
    pub(super) fn package(
        &mut self,
        field: &'static str,
        commands: Vec<AdminCommand>,
    ) -> Result<AdminCommand, Problem> {
        let room = match self.state.rules.has_questions() {
            // Earlier rules have no drafts, so the supervisors decide whether a single command fits.
            false => usize::MAX,
            true if self.admin.operators.current().two.is_empty() => contracts::ROOM,
            true => contracts::ROOM_IN_PROPOSAL,
        };
        let is_single = matches!(&commands[..], [single] if single.body.len() <= room);
        let named = commands
            .into_iter()
            .map(|command| if is_single { command } else { with_names(command, self.state) });
        let contracts::Package { parts, last } =
            contracts::Package::of(field, &named.collect::<Vec<_>>(), room, self.attribution)?;
        self.parts = parts;
        Ok(last)
    }

    /// Generates a token and returns its hash. The token itself appears only in the response.
    pub(super) fn new_secret(&mut self) -> TokenHash {
        TokenHash::of_token(self.secret.insert(crate::api::keys::new_token()).as_bytes())
    }

    pub(super) fn instrument(&self, symbol: &str) -> Result<InstrumentTerms, Problem> {
        let unknown = || Problem::rule("symbol", Code::UnknownSymbol, format!("{symbol:?} is not listed"));
        self.state.instrument(symbol).map(|found| found.terms).ok_or_else(unknown)
    }

    /// The instrument with this symbol, or `InstrumentId::ALL` if no symbol is given.
    pub(super) fn instrument_or_all(&self, symbol: Option<&str>) -> Result<InstrumentId, Problem> {
        symbol.map_or(Ok(InstrumentId::ALL), |symbol| Ok(self.instrument(symbol)?.instrument))
    }

    /// The id and the decimals of an asset.
    pub(super) fn asset(&self, field: &'static str, code: &str) -> Result<(CurrencyId, u8), Problem> {
        let unknown = || {
            Problem::rule(field, Code::UnknownCurrency, format!("there is no asset {code:?}: add it first"))
        };
        self.state
            .ledger
            .find_currency(code)
            .map(|(id, currency)| (id, currency.decimals))
            .ok_or_else(unknown)
    }

    pub(super) fn participant(&self, number: u32) -> Result<ParticipantId, Problem> {
        let known =
            Some(ParticipantId(number)).filter(|id| self.state.directory.participants.contains_key(id));
        known.ok_or_else(|| invalid("participant", format!("there is no participant {number}")))
    }

    /// An account, by its name or number.
    pub(super) fn account(&self, name: &str) -> Result<AccountId, Problem> {
        let found = AccountName::key_of(name.as_bytes())
            .ok()
            .and_then(|name| self.state.wallet.find(&self.state.ledger, name));
        found.ok_or_else(|| Problem::rule("account", Code::UnknownAccount, "there is no such account"))
    }
}

/// Defines the API counterpart of a wire enum, with conversions in both directions.
macro_rules! choice {
    ($(#[$doc:meta])* $name:ident for $of:ty { $($variant:ident),* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, serde::Serialize, serde::Deserialize, utoipa::ToSchema)]
        #[serde(rename_all = "camelCase")]
        pub(super) enum $name { $($variant),* }

        impl From<$name> for $of {
            fn from(value: $name) -> Self {
                match value { $($name::$variant => Self::$variant),* }
            }
        }

        impl From<$of> for $name {
            fn from(value: $of) -> Self {
                match value { $(<$of>::$variant => Self::$variant),* }
            }
        }
    };
}

/// Adds the derives and attributes that all request bodies share.
macro_rules! requests {
    ($($request:item)*) => {$(
        #[derive(serde::Deserialize, utoipa::ToSchema)]
        #[serde(rename_all = "camelCase", deny_unknown_fields)]
        $request
    )*};
}

pub(super) use {choice, requests};
