//! The fast path for the most common commands: limit orders from configured accounts in prefunded
//! instruments, without attachments, and their cancels, replaces and fills. It needs far fewer instructions
//! than the general path, which passes intermediate results through many layers (see the decisions in
//! `lib.rs`).
//!
//! The fast path never rejects a request. Each function only reads until it knows that the general path would
//! accept the request, and otherwise returns `None` with nothing changed. Both paths produce the same events
//! and state, and the tests compare each with the naive reference model.

mod changes;
mod fill;
mod new_order;

use crate::exchange::Exchange;
use crate::instruments::Instrument;
use crate::orders::checks;
use crate::sequenced::Sequenced;
use app::EventSink;
use exchange_messages::extension::IdCheck;
use exchange_messages::terms::{MAX_PRICE, MAX_QTY, OrderType, Phase, Terms, TimeInForce};
use exchange_messages::{Command, ExchangeRules, Price, Qty};
use ledger::{Market, require};

impl Exchange {
    /// Tries to execute a command on the fast path, and returns false if it needs the general path. The
    /// command must have no attachments, and the gateway must not have rejected it or flagged it as a
    /// possible resend.
    #[inline(always)]
    pub(crate) fn execute_fast(
        &mut self,
        input: &Sequenced<'_>,
        check: IdCheck,
        events: &mut EventSink,
    ) -> bool {
        let done = match input.command {
            Command::NewOrder(order) => self.enter_fast(order, input, check, events),
            Command::CancelOrder(cancel) => self.cancel_fast(cancel, input, check, events),
            Command::ReplaceOrder(replace) => self.replace_fast(replace, input, check, events),
            _ => None,
        };
        done.is_some()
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
