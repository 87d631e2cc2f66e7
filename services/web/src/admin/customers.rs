//! Requests about participants, their accounts, sessions and API keys.

use super::actions::{Action, Context, choice, invalid, quantity, requests, text, units};
use crate::api::fields::Fields;
use crate::api::{Problem, keys};
use cluster::AdminCommand;
use exchange_config::{ExchangeConfiguration as _, NamedLimits};
use exchange_control::commands;
use exchange_messages::command::{CreateCustomer, OpenAccountFor, SetLimits, SetPermission, SetSession};
use exchange_messages::customers::{FIRST_CREATED, FixVersion, SessionLogin};
use exchange_messages::keys::{Scopes, TokenHash};
use exchange_messages::strings::AddString;
use exchange_messages::terms::RiskLimits;
use exchange_messages::{AccountId, AccountName, CompId, InstrumentId, Money, ParticipantName, terms};
use serde_json::Value;
use views::directory::CUSTOMERS;
use wire::{AttachmentBuffer, Nanos, SessionId};

choice!(
    /// Whether a participant's identity is verified. Only a verified one trades and pays; `suspended` also cancels its orders.
    Verification for terms::Verification { Pending, Verified, Suspended }
);
choice!(
    /// The exchange's kill switch for a participant.
    Trading for terms::Trading { Allowed, Stopped }
);
choice!(
    /// What an account may do in an instrument.
    Permission for terms::Permission { Trade, CloseOnly, Nothing }
);
choice!(
    /// What an account may do with its money. `closed` is for good.
    AccountStatus for terms::AccountStatus { Open, ReceiveOnly, Frozen, Closed }
);

requests! {
    /// Creates a participant with its first account and, optionally, an API key. The key's token is returned
    /// in `secret`.
    pub(super) struct NewCustomer {
        /// The account's name, such as your customer id: up to 128 bytes. Names are unique, so a retry
        /// creates nothing. Avoid personal data, because the log keeps the name permanently.
        account: String,
        /// A name of up to 16 characters of ASCII for reports.
        name: Option<String>,
        /// The verification status. Default: `pending`.
        verification: Option<Verification>,
        /// The API key's scopes: read, trade, transfer, withdraw, manage, keys. If omitted, no key is
        /// created.
        scopes: Option<Vec<String>>,
        /// When the key expires.
        #[schema(value_type = Option<crate::api::fields::Time>)]
        expire_time: Option<Value>,
    }

    /// Sets whether a participant is verified.
    pub(super) struct Verify {
        /// The participant.
        participant: u32,
        /// The new verification status.
        verification: Verification,
    }

    /// Stops a participant, which cancels its orders, or allows it to trade again.
    pub(super) struct ChangeTrading {
        /// The participant.
        participant: u32,
        /// Whether trading is allowed or stopped.
        trading: Trading,
    }

    /// Sets the tier of a participant's new orders in every fee schedule.
    pub(super) struct ChangeFeeTier {
        /// The participant.
        participant: u32,
        /// The fee tier, from 0 to 15.
        tier: u8,
    }

    /// Opens a further account for a participant.
    pub(super) struct NewAccount {
        /// The owning participant's number.
        participant: u32,
        /// The account's name: up to 128 bytes, unique in the exchange.
        account: String,
    }

    /// Sets what an account may do with its money. Its open orders are cancelled if it may no longer pay.
    pub(super) struct ChangeStatus {
        /// The account's name or number.
        account: String,
        /// Its new status.
        status: AccountStatus,
        /// Whether transfers may overdraw the account. Default: unchanged.
        overdraft: Option<bool>,
    }

    /// Changes an account's risk limits in one instrument. An omitted limit stays, and 0 removes one. Accounts that
    /// the owner opens afterwards cannot trade until they have limits too.
    pub(super) struct ChangeLimits {
        /// The account's name or number.
        pub(super) account: String,
        /// The instrument. Without it only `openOrders` can be set, for each instrument without limits of its own.
        pub(super) symbol: Option<String>,
        /// The largest quantity of an order.
        pub(super) order_quantity: Option<String>,
        /// The largest value of an order.
        pub(super) order_value: Option<String>,
        /// The maximum position, counting open orders.
        pub(super) position: Option<String>,
        /// The maximum daily volume, counting open orders.
        pub(super) day_volume: Option<String>,
        /// The maximum number of open orders.
        pub(super) open_orders: Option<u32>,
    }

    /// Sets what an account may do in an instrument.
    pub(super) struct ChangePermission {
        /// The account's name or number.
        account: String,
        /// The instrument. Default: every instrument without its own permission.
        symbol: Option<String>,
        /// The new trading permission.
        permission: Permission,
    }

    /// Creates an API key and returns its token in `secret`.
    pub(super) struct AddKey {
        /// The owning participant's number.
        participant: u32,
        /// The key's permissions: read, trade, transfer, withdraw, manage, keys.
        scopes: Vec<String>,
        /// When the key expires.
        #[schema(value_type = Option<crate::api::fields::Time>)]
        expire_time: Option<Value>,
    }

    /// Revokes an API key for good, with the keys that it has made. Open orders stay.
    pub(super) struct RemoveKey {
        /// The key's id.
        key: String,
        /// True revokes all keys of its participant. Use this for a leaked key that was in use before rules version 11,
        /// since the keys that it made then are not known.
        all: Option<bool>,
    }

    /// Creates a session for FIX and the binary protocol, and returns its password in `secret`. If the
    /// session was already created this way, resets its password and logs its client out.
    pub(super) struct ChangeSession {
        /// The owning participant's number.
        participant: u32,
        /// Its CompID: up to 32 characters.
        comp_id: String,
        /// "4.4", which is the default, or "4.2".
        fix_version: Option<String>,
        /// True removes the session's password, which prevents logons.
        disabled: Option<bool>,
    }

    /// Lets this web node serve the API keys of the log. It is needed once for each web node.
    pub(super) struct TrustNode {}
}

/// Validates a new account's name. Returns its fixed-size key, and the attachment that carries the full
/// string.
fn new_name(name: &str) -> Result<(AccountName, AttachmentBuffer), Problem> {
    let key = AccountName::key_of(name.as_bytes())
        .map_err(|error| Problem::field("account", format!("account {error}")))?;
    if name.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err(invalid(
            "account",
            "digits alone are the number of an account: add a prefix, as in \"users:4711\"",
        ));
    }
    let mut attached = AttachmentBuffer::default();
    attached.add_string(name.as_bytes());
    Ok((key, attached))
}

fn expiry(context: &Context<'_>, given: Option<Value>) -> Result<Nanos, Problem> {
    let text = given.map(|given| given.as_str().map_or_else(|| given.to_string(), str::to_owned));
    let Some(text) = text else { return Ok(Nanos(0)) };
    let expires =
        Fields::of_query(None)?.with("expireTime", text)?.time("expireTime", &context.state.books)?;
    expires
        .filter(|at| *at > context.admin.app.clock.now())
        .ok_or_else(|| invalid("expireTime", "expireTime must be in the future"))
}

impl Action for NewCustomer {
    const PATH: &str = "/admin/v1/participants";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let (account, attached) = new_name(&self.account)?;
        let scopes = self.scopes.as_deref().map(keys::scopes).transpose()?;
        let body = CreateCustomer {
            name: self
                .name
                .map(|name| text("name", &name, ParticipantName::new))
                .transpose()?
                .unwrap_or_default(),
            account,
            verification: self.verification.unwrap_or(Verification::Pending).into(),
            scopes: scopes.unwrap_or(Scopes(0)),
            expires: expiry(context, self.expire_time)?,
            token: scopes.map_or(TokenHash::NONE, |_| context.new_secret()),
            act: context.attribution,
        };
        Ok(AdminCommand::of(&body).with(attached.get()))
    }
}

impl Action for Verify {
    const PATH: &str = "/admin/v1/participants/verification";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let (participant, verification) = (context.participant(self.participant)?, self.verification.into());
        Ok(commands::set_verification(participant, verification, context.attribution))
    }
}

impl Action for ChangeTrading {
    const PATH: &str = "/admin/v1/participants/trading";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let (participant, trading) = (context.participant(self.participant)?, self.trading.into());
        Ok(commands::set_trading(participant, trading, context.attribution))
    }
}

impl Action for ChangeFeeTier {
    const PATH: &str = "/admin/v1/participants/feeTier";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        Ok(commands::set_fee_tier(context.participant(self.participant)?, self.tier, context.attribution)?)
    }
}

impl Action for NewAccount {
    const PATH: &str = "/admin/v1/accounts";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let (participant, (account, attached)) =
            (context.participant(self.participant)?, new_name(&self.account)?);
        Ok(AdminCommand::of(&OpenAccountFor { participant, account, act: context.attribution })
            .with(attached.get()))
    }
}

impl Action for ChangeStatus {
    const PATH: &str = "/admin/v1/accounts/status";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let account = context.account(&self.account)?;
        let overdraft = match self.overdraft {
            None => context.state.wallet.accounts.status(account).1,
            Some(true) => terms::Overdraft::Allowed,
            Some(false) => terms::Overdraft::Refused,
        };
        Ok(commands::set_account_status(account, self.status.into(), overdraft, context.attribution))
    }
}

impl ChangeLimits {
    /// The instrument, and the limits in its units. The omitted ones are those in force: the first that one of
    /// `accounts` has for the instrument or for all.
    pub(super) fn limits(
        &self,
        accounts: &[AccountId],
        context: &Context<'_>,
    ) -> Result<(InstrumentId, RiskLimits), Problem> {
        let terms = self.symbol.as_deref().map(|symbol| context.instrument(symbol)).transpose()?;
        terms.iter().try_for_each(|terms| commands::require_checks("symbol", "limits", terms))?;
        let needs_symbol =
            |field| invalid(field, format!("{field} needs a symbol, since instruments have different units"));
        let qty = |field, given: &Option<String>| {
            let parse = |given: &str| {
                quantity(field, given, &terms.ok_or_else(|| needs_symbol(field))?).map_err(Problem::from)
            };
            given.as_deref().map(parse).transpose()
        };
        let value = |given: &str| {
            let terms = terms.ok_or_else(|| needs_symbol("orderValue"))?;
            units("orderValue", given, context.state.ledger.money_decimals(&terms))
                .map(Money)
                .map_err(Problem::from)
        };
        let named = NamedLimits {
            order_qty: qty("orderQuantity", &self.order_quantity)?,
            order_value: self.order_value.as_deref().map(value).transpose()?,
            position: qty("position", &self.position)?,
            day_volume: qty("dayVolume", &self.day_volume)?,
            open_orders: self.open_orders,
        };
        let instrument = terms.map_or(InstrumentId::ALL, |terms| terms.instrument);
        let before = accounts
            .iter()
            .flat_map(|&account| [(account, instrument), (account, InstrumentId::ALL)])
            .filter_map(|key| Some(context.state.directory.rights.get(&key)?.limits))
            .find(|limits| *limits != RiskLimits::default());
        Ok((instrument, named.over(before)))
    }
}

impl Action for ChangeLimits {
    const PATH: &str = "/admin/v1/accounts/limits";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let account = context.account(&self.account)?;
        let is_customer = context
            .state
            .wallet
            .owner_of(&context.state.ledger, account)
            .is_some_and(|owner| owner.0 >= FIRST_CREATED);
        let (instrument, limits) =
            self.limits(&[account, if is_customer { CUSTOMERS } else { account }], context)?;
        Ok(AdminCommand::of(&SetLimits { account, instrument, limits, act: context.attribution }))
    }
}

impl Action for ChangePermission {
    const PATH: &str = "/admin/v1/accounts/permission";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let (account, instrument) =
            (context.account(&self.account)?, context.instrument_or_all(self.symbol.as_deref())?);
        let permission = self.permission.into();
        Ok(AdminCommand::of(&SetPermission {
            account,
            instrument,
            permission,
            reserved: [0; 7],
            act: context.attribution,
        }))
    }
}

impl Action for AddKey {
    const PATH: &str = "/admin/v1/keys";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let (participant, scopes) = (context.participant(self.participant)?, keys::scopes(&self.scopes)?);
        let (expires, token) = (expiry(context, self.expire_time)?, context.new_secret());
        Ok(commands::create_key(participant, scopes, expires, token, context.attribution))
    }
}

impl Action for RemoveKey {
    const PATH: &str = "/admin/v1/keys/revoke";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let key = self
            .key
            .trim()
            .parse()
            .ok()
            .map(SessionId)
            .filter(|key| context.state.keyring.key(*key).is_some());
        let key = key.ok_or_else(|| {
            invalid("key", "there is no such key. One in a web node's file is removed from that file")
        })?;
        Ok(commands::revoke_key(key, self.all == Some(true), context.attribution))
    }
}

impl Action for ChangeSession {
    const PATH: &str = "/admin/v1/sessions";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let comp_id = text("compId", &self.comp_id, CompId::new)?;
        let is_configured = context
            .admin
            .app
            .configuration
            .venue()
            .sessions
            .iter()
            .any(|entry| entry.comp_id.as_bytes() == comp_id.as_bytes());
        if is_configured || comp_id.as_bytes().contains(&b' ') {
            return Err(invalid("compId", "compId must have no spaces, and be that of no [[session]]"));
        }
        let known = context
            .state
            .directory
            .sessions
            .values()
            .find(|(known, _)| *known == comp_id)
            .and_then(|(_, login)| *login);
        let version = match self.fix_version.as_deref() {
            None => known.map_or(FixVersion::Fix44, |login| login.version),
            Some("4.4") => FixVersion::Fix44,
            Some("4.2") => FixVersion::Fix42,
            Some(_) => return Err(Problem::field("fixVersion", "fixVersion must be \"4.4\" or \"4.2\"")),
        };
        let password = if self.disabled == Some(true) { TokenHash::NONE } else { context.new_secret() };
        let participant = context.participant(self.participant)?;
        let login = SessionLogin {
            version,
            password,
            account: context.state.default_account(participant).unwrap_or_default(),
        };
        Ok(AdminCommand::of(&SetSession { participant, comp_id, login, act: context.attribution }))
    }
}

impl Action for TrustNode {
    const PATH: &str = "/admin/v1/trust";

    fn command(self, context: &mut Context<'_>) -> Result<AdminCommand, Problem> {
        let super::TrustedSession { session, token } = context.admin.own_session;
        Ok(commands::trust_session(session, token, context.attribution))
    }
}
