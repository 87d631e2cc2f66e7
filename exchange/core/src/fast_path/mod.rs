//! The fast path for the most common commands: limit orders in prefunded instruments, without
//! attachments, and their cancels, replaces and fills. It needs far fewer instructions
//! than the general path, which passes intermediate results through many layers (see the decisions in
//! `lib.rs`).
//!
//! The fast path never rejects a request. Each function only reads until it knows that the general path would
//! accept the request, and otherwise returns `None` with nothing changed. Both paths produce the same events
//! and state, and the tests compare each with the naive reference model.
//!
//! Each function is compiled twice. Without `ANY`, it serves only configured sessions and accounts within the initial
//! limits. With `ANY`, it also serves API keys, customers and accounts opened by name. Those need further lookups and
//! longer events, which the others should not pay for.

mod changes;
mod fill;
mod new_order;

use crate::exchange::{CommandContext, Exchange};
use crate::instruments::Instrument;
use crate::orders::checks;
use crate::sequenced::Sequenced;
use crate::sessions::Sessions;
use app::EventSink;
use exchange_messages::extension::IdCheck;
use exchange_messages::keys::Scopes;
use exchange_messages::terms::{MAX_PRICE, MAX_QTY, OrderType, Phase, Terms, TimeInForce};
use exchange_messages::{AccountId, Command, CurrencyId, ExchangeRules, InstrumentId, Price, Qty};
use ledger::{Accounts, FIRST_ACCOUNT, Market, require};
use wire::{EventBody, SessionId};

impl Exchange {
    /// Like [`Exchange::execute_fast`] with `ANY`, for a command whose only attachment, if any, names its `agent`.
    #[inline(always)]
    pub(crate) fn execute_fast_for(
        &mut self,
        agent: Option<SessionId>,
        input: &Sequenced<'_>,
        check: IdCheck,
        events: &mut EventSink,
    ) -> Option<()> {
        let (session, instrument) = order_request(&input.command)?;
        require!(!instrument.is_contract());
        if let Some(agent) = agent {
            self.sessions.requester::<true>(agent, input.sender())?;
            require!(!self.sessions.copies.has_any(agent));
            require!(self.sessions.keys.scopes(agent, session, input.timestamp).includes(Scopes::TRADE));
            self.sessions.act_for(Some((session, agent)));
        }
        let done = self.execute_fast::<true>(input, check, events);
        self.sessions.act_for(None);
        done.map(|()| self.check_changed_calls(&mut CommandContext::new(input, events)))
    }

    /// Tries to execute a command on the fast path, and returns `None` if it cannot. The command must have no
    /// attachments, and the gateway must not have rejected it or flagged it as a possible resend.
    #[inline(always)]
    pub(crate) fn execute_fast<const ANY: bool>(
        &mut self,
        input: &Sequenced<'_>,
        check: IdCheck,
        events: &mut EventSink,
    ) -> Option<()> {
        match input.command {
            Command::NewOrder(order) => self.enter_fast::<ANY>(order, input, check, events),
            Command::CancelOrder(cancel) => self.cancel_fast::<ANY>(cancel, input, check, events),
            Command::ReplaceOrder(replace) => self.replace_fast::<ANY>(replace, input, check, events),
            _ => None,
        }
    }

    /// Whether the fast path is enabled. It implements the behaviour shared by rules versions 3 and later.
    /// Test builds with planted faults disable it, because those faults are in the general path.
    #[inline(always)]
    pub(crate) fn uses_fast_path(&self) -> bool {
        self.rules.forgets_old_ids() && !self.is_general_only && !cfg!(lockstep_planted)
    }

    /// Disables the fast path, so that tests can compare it with the general path.
    #[doc(hidden)]
    pub fn use_general_path_only(&mut self) {
        self.is_general_only = true;
    }

    /// Returns the instrument and the price in ticks, provided that the instrument is in continuous trading,
    /// checks funds, and accepts these [plain](is_plain) terms.
    #[inline(always)]
    fn allowed_terms(&self, terms: &Terms) -> Option<(&Instrument, i64)> {
        let instrument = self.instruments.near(terms.instrument)?;
        let (market, price, qty) = (&instrument.market, terms.price, terms.qty);
        require!(market.phase == Phase::Continuous && market.is_funded());
        require!((Qty(1)..=MAX_QTY).contains(&qty) && (market.lot == 1 || qty.0.is_multiple_of(market.lot)));
        require!((Price(1)..=MAX_PRICE).contains(&price));
        let key = market.key(price);
        require!(market.price(key) == price);
        require!(!market.has_further_checks || self.check_further_terms(terms, None).is_ok());
        require!(checks::check_bands_of(instrument, terms.side, price, instrument.reference).is_ok());
        Some((instrument, key))
    }
}

/// The session and the instrument of a new order, cancel or replace.
#[inline(always)]
pub(crate) fn order_request(command: &Command<'_>) -> Option<(SessionId, InstrumentId)> {
    match *command {
        Command::NewOrder(order) => Some((order.session, order.terms.instrument)),
        Command::CancelOrder(cancel) => Some((cancel.session, cancel.instrument)),
        Command::ReplaceOrder(replace) => Some((replace.session, replace.terms.instrument)),
        _ => None,
    }
}

/// Addresses the order report that was just emitted to the agent, if there is one, and attaches an opened account's
/// balances. Then sends drop copies. `B` must be the report's body type. The general path uses [`Exchange::report_change`].
#[inline(always)]
fn finish_report<const ANY: bool, B: EventBody>(
    (session, account): (SessionId, AccountId),
    currencies: (CurrencyId, CurrencyId),
    accounts: &Accounts,
    sessions: &mut Sessions,
    events: &mut EventSink,
) {
    if ANY && let Some(agent) = sessions.agent_of(session) {
        crate::sink::mark_last_for(events, agent);
    }
    if ANY && account >= FIRST_ACCOUNT {
        events.attach_single::<B>(accounts.balances(account, currencies));
    }
    sessions.copy_last(events, session);
}

/// Whether these are the normalized terms of a limit order that shows all of its quantity, and has no minimum
/// and no expiry.
#[inline(always)]
fn is_plain(terms: &Terms) -> bool {
    let unused =
        { terms.stop_price }.0.cast_unsigned() | { terms.display }.0 | { terms.min_qty }.0 | { terms.expire }
            .0;
    unused == 0 && terms.order_type == OrderType::Limit && terms.reserved == [0; 3]
}

#[inline(always)]
fn stays(terms: &Terms) -> bool {
    matches!(terms.time_in_force, TimeInForce::Day | TimeInForce::GoodTillCancel)
}
