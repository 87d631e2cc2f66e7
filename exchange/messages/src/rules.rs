//! Feature gates: one predicate for each behaviour of the exchange that depends on the rules version.
//!
//! Replaying an old log must reproduce its original events and digests, so a predicate's version never changes once
//! released. `docs/reference/rules-versions.md` describes the earlier behaviour.

use wire::Rules;

macro_rules! behaviours {
    ($($(#[$doc:meta])+ $name:ident since $first:expr;)+) => {
        /// What the exchange does under a rules version.
        pub trait ExchangeRules {
            $(
                $(#[$doc])+
                #[must_use]
                fn $name(self) -> bool;
            )+
        }

        impl ExchangeRules for Rules {
            $(
                #[inline]
                fn $name(self) -> bool {
                    self.0 >= $first
                }
            )+
        }
    };
}

behaviours! {
    /// A command that activates an earlier version is rejected.
    cannot_be_lowered since 2;
    /// The engine reads the optional fields after a command's body (its extension). They can mark the command
    /// as a possible resend, or as having failed gateway validation, in which case the engine reports the
    /// rejection.
    commands_have_extensions since 2;
    /// A cancel or replace finds an order by any ClOrdID that the order has had, not only by its current one.
    former_ids_find_the_order since 2;
    /// A duplicate-ClOrdID rejection includes the state of the order that first used the id.
    duplicates_show_the_order since 2;
    /// A replace request whose new quantity is at or below the quantity already filled ends the order,
    /// instead of being rejected.
    replace_below_filled_ends_the_order since 2;
    /// Busting or correcting a trade updates the filled quantity of both of its orders, and the events
    /// identify the execution report that they amend.
    corrections_change_the_orders since 2;
    /// A session records when its FIX sequence numbers were last reset.
    sessions_record_their_reset since 2;
    /// The engine publishes an event when a trading day starts.
    announces_trading_days since 2;
    /// The reference data (definitions) stored in a snapshot also includes the rules version, the
    /// participants and the instruments' settings.
    snapshots_define_settings since 2;

    /// The engine evicts the oldest client ids when its table fills up, and relies on the gateway's index to
    /// detect duplicates of evicted ids.
    forgets_old_ids since 3;
    /// An id can have more than 20 characters.
    allows_long_ids since 3;
    /// An instrument can be traded in fractions.
    quantities_have_decimals since 3;
    /// One participant cannot take all the capacity for open orders.
    shares_order_capacity since 3;
    /// Clients open accounts, transfer money and place holds.
    has_ledger since 3;

    /// The engine's limits are part of the log and can be raised. Under earlier rules, each engine takes them
    /// from its configuration.
    limits_are_in_the_log since 4;
    /// The engine distrusts a gateway's duplicate-id check if the session has since been reassigned to
    /// another participant.
    tracks_moved_sessions since 4;

    /// Ids starting with `~>` are reserved for transfers that forward money to an account that moved to
    /// another cluster.
    reserves_forwarded_ids since 5;

    /// Messages can have attachments, and an order's attachments are echoed in its events.
    has_attachments since 6;
    /// When an auction chooses its price, a market order counts towards the quantity at every candidate
    /// price, but does not add a candidate price of its own. The reference price is also a candidate.
    market_orders_name_no_price since 6;
    /// A market buy needs funds only for its actual cost, not for its worst-case (protection) price.
    market_buys_pay_their_cost since 6;
    /// Scheduled phase changes do not lift a halt, and the trading day can end while an instrument is halted.
    halts_outlast_the_calendar since 6;
    /// A bust or correction restores the last price and the reference price.
    busts_restore_prices since 6;
    /// Applies when a fill-or-kill or minimum-quantity order with self-trade prevention reaches a price level
    /// at which its own participant has a resting order. Other participants' orders at that level count as
    /// available liquidity if they can trade, for example because they are queued ahead of that resting
    /// order.
    counts_orders_before_an_own_one since 6;
    /// Reports addressed to a session before its first logon are delivered at that logon.
    delivers_before_first_logon since 6;
    /// The ledger accepts batches, and its events identify the originating request and echo its code and
    /// reference.
    has_ledger_batches since 6;
    /// When money is forwarded to an account that has moved to another cluster, the forwarding transfer's id
    /// is derived from the originating request instead of the log position.
    derives_forwarded_ids since 6;
    /// Clients cannot pay into a cross-cluster transit account, or open an account under a name reserved for
    /// one.
    protects_transit_accounts since 6;
    /// The engine expires up to 10,000 holds before each command, instead of 100.
    expires_holds_promptly since 6;
    /// An id or an account name can be any string of up to 128 bytes.
    allows_any_id since 6;
    /// Clients send mass quotes.
    has_quotes since 6;
    /// API keys are stored in the log, and a session can act on behalf of a key or another session.
    has_api_keys since 6;
    /// A client can list and cancel its participant's orders across all sessions, and engage the
    /// participant's kill switch.
    has_participant_scope since 6;
    /// Accounts of the ledger can trade, and an instrument can have a base asset.
    has_assets since 6;
    /// Operators change ticks, lots and fees, delist instruments, and create participants and sessions.
    has_changing_markets since 6;
    /// A currency can have up to 18 decimals, not 12.
    allows_fine_currencies since 6;

    /// Commands awaiting a second operator's approval are stored in the log, and events identify the
    /// approver.
    has_proposals since 7;
    /// The engine can assign the id of a new currency or instrument.
    chooses_numbers since 7;
    /// Customers (participants created at run time) have capacity quotas and default risk limits, and cannot
    /// open accounts in another participant's namespace.
    isolates_customers since 7;
    /// Unused holdings (an account's per-instrument records) are freed at the end of the day.
    frees_holdings since 7;
    /// Revoked and expired API keys do not count towards a participant's key limit.
    counts_valid_keys since 7;
    /// An instrument can have a minimum order value.
    has_minimum_values since 7;
    /// A correction cannot raise the quantity of a trade.
    corrections_never_raise_quantity since 7;
    /// A bust or correction reports any negative balances it causes. The operator can ask for it to be
    /// rejected in that case.
    reports_debts since 7;
    /// A request that covers all of a participant's orders also finds those on sessions that were reassigned
    /// to another participant before rules version 4 was active.
    finds_all_orders_of_participant since 7;
    /// A client can flag a ledger operation so that it is rejected whenever the previous operation got a
    /// retryable rejection. The client can then retry both in their original order.
    keeps_order_of_operations since 7;
    /// A balance's upper bound also counts holds placed before the bound was set.
    bounds_count_all_holds since 7;
    /// A stop order's `Triggered` event includes the balances if the order is for a ledger account.
    triggers_report_balances since 7;
    /// A transfer's reference can be a string.
    has_text_references since 7;
    /// When a post or void is rejected because the hold is not open, the operation is attached to the
    /// rejection.
    names_unknown_holds since 7;
    /// Market buy orders that their account cannot pay for are ignored when deciding on an auction extension
    /// and computing the indicative price.
    leaves_out_unfunded_buys since 7;
    /// All entries of a mass quote are checked against the price corridors (volatility limits) that applied
    /// when the mass quote arrived, even if an earlier entry trades and moves the price.
    quotes_share_corridors since 7;
    /// If a match would be both a self-trade and outside a price corridor (a volatility limit), self-trade
    /// prevention is applied first, before trading is interrupted.
    prevents_self_trades_first since 7;
    /// Market-maker protection can limit the traded quantity. Quotes can be cancelled automatically on a halt
    /// or a disconnect. Events say why quotes were cancelled.
    protects_quantities since 7;
    /// A cancel or status request can identify a quote by its QuoteEntryID.
    finds_quotes_by_entry since 7;
    /// A logon without a MsgSeqNum (a binary-protocol logon) leaves the FIX sequence numbers unchanged.
    keeps_fix_numbers since 7;
    /// A client can ask for the balances and positions of an account.
    reports_holdings since 7;
    /// An operator can change the phase of all instruments without lifting halts.
    can_keep_halts since 7;
    /// The ITCH market data feed shows the quantity of each individual trade in an auction.
    sizes_auction_trades since 7;

    /// A retried request can state when it was first sent. It is rejected if a trading day has ended since
    /// then, because the engine can then no longer detect a duplicate.
    rejects_late_retries since 8;
    /// Customers cannot open the accounts of the payment service, `payments-*` and `clearing-*`.
    reserves_service_names since 8;
    /// A new account's name must not start or end with whitespace, or contain invisible characters.
    rejects_deceptive_names since 8;
    /// An API key needs the same scopes to post a hold as to place it.
    checks_scopes_of_posts since 8;
    /// Lowering a capacity limit recreates the state of an exchange that is still unused. The ledger's
    /// history id, by which other clusters identify this cluster's log, survives that step.
    lower_limits_keep_history since 8;
    /// When an operator rewinds the log's time with `ResetTime`, a session that has logged out still gets its
    /// cancel-on-disconnect grace period.
    disconnect_delays_outlast_resets since 8;

    /// In continuous trading, a stop order whose stop price the last trade has already reached is rejected,
    /// instead of being triggered at once.
    rejects_reached_stops since 9;
    /// A deposit or withdrawal of shares is idempotent if it carries an id.
    identifies_share_movements since 9;
    /// A holding is freed as soon as it is unused, not only at the end of the day.
    frees_holdings_at_once since 9;
    /// An order that would exceed a customer's quota of holdings is rejected with `PositionLimit`, because
    /// clients retry after `BookFull`.
    rejects_holdings_over_quota_finally since 9;
    /// The trading day can end while instruments are open.
    ends_days_while_open since 9;
    /// The engine remembers the most recent mass cancels that carry an idempotency key, and does not execute
    /// them twice.
    remembers_mass_cancels since 9;
    /// When a session's FIX sequence numbers are reset, the reports that its client has not confirmed are
    /// delivered again.
    repeats_unconfirmed_reports since 9;
    /// A large mass cancel makes its orders unable to trade at once, and reports them in slices.
    cancels_in_slices since 9;
    /// A limit order can have a stop-loss, and a stop order can trail the price.
    has_stop_conditions since 9;

    /// An operator can name the participants whose value dates count in past balances and reports.
    grants_value_dates since 10;
    /// A new order, or a replace that adds risk, is rejected if it has waited too long between its arrival at
    /// the gateway and its sequencing.
    rejects_old_orders since 10;
    /// After a bust or correction, a trailing stop follows only its starting price and the trades that still stand.
    busts_move_stops_back since 10;
    /// A replace of an order with a stop-loss, or of a trailing stop, keeps the terms that it does not name, and is
    /// rejected if it names one that would have no effect or would disable the stop.
    keeps_unnamed_terms since 10;
    /// An order is validated before the orders of an unfinished mass cancel that it would meet are reported.
    validates_before_reporting since 10;
    /// A stop-loss without a limit trades exactly as a plain stop does, and joins an auction as a market order.
    executes_stop_losses_as_stops since 10;
    /// The operators' kill switch, a delisting and the end of a day with open markets report their cancellations in
    /// slices.
    slices_all_cancels since 10;
    /// An order on the fast path that interrupts trading reports the auction's unfunded market buys at once, as the
    /// general path always has.
    checks_calls_on_fast_path since 10;
    /// Operators list contracts, which anyone may sell first and which end in a payment.
    has_contracts since 10;

    /// An account's open orders are cancelled when it is frozen or may only receive.
    restrictions_cancel_orders since 11;
    /// The engine records which API key has made another, and an operator's revocation covers the keys that a key
    /// has made.
    revokes_descendant_keys since 11;
    /// A halt of all instruments also halts those that are listed during it, and its end lifts no other halt.
    has_general_halts since 11;
    /// A market order in a contract without a collar trades only within a share of the cap.
    bounds_market_orders_in_contracts since 11;
    /// An operator's change of an account's status or of ledger rights can leave the rest as it is.
    keeps_unnamed_settings since 11;
    /// A stop-loss triggers in one event, and its order keeps its id, also in an auction.
    triggers_stop_losses_in_place since 11;
    /// The rejection of a stop says whether the last trade has reached it.
    marks_reached_stops since 11;
    /// A replace may repeat a condition that has triggered, and a trailing stop can be replaced without a last price.
    replaces_any_stop since 11;
    /// An operator's command is rejected if its instrument or currency has another name than the one that it carries.
    checks_names_of_objects since 11;
    /// A report about a contract carries its symbol, currency and decimals.
    reports_name_contracts since 11;
    /// The pages of an account's positions begin at a contract, not at a count that changes when a position closes.
    pages_positions_by_contract since 11;
    /// The ITCH feed gives every new instrument the lowest free locate code.
    has_low_locate_codes since 11;
    /// Web nodes keep a journal of all changes of balances, and delete the history files of release 0.6.0.
    has_journal_of_balances since 11;
    /// In the reports, the trades and orders of all contracts share one folder.
    contracts_share_a_folder since 11;
    /// A contract can have texts, an event, a start time and a result that waits, and its terms must fit its cap.
    has_questions since 11;
    /// An order in a contract can be sized by an amount, and its value is what it costs: nothing if it only closes.
    values_contract_orders_by_cost since 11;
    /// Mass quotes and their protection cover contracts.
    quotes_contracts since 11;
    /// Operators close the books. A value date is rejected if it would not count, and an event says when its dated
    /// money counts.
    closes_books since 11;
    /// Web nodes index postings by their metadata.
    indexes_metadata since 11;
}
