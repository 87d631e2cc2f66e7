//! What differs between the versions of the rules: one predicate for each behaviour. Old logs replay with their old events and
//! digests, so a predicate's version never changes once it is released. docs/reference/rules-versions.md describes the earlier behaviour.

use crate::Rules;

macro_rules! behaviours {
    ($($(#[$doc:meta])+ $name:ident since $first:expr;)+) => {
        impl Rules {
            $(
                $(#[$doc])+
                #[inline]
                #[must_use]
                pub const fn $name(self) -> bool {
                    self.0 >= $first
                }
            )+
        }
    };
}

impl Rules {
    /// The first version with [`Rules::allows_long_ids`], for messages that name it.
    pub const LONG_IDS_SINCE: Self = Self(3);
    /// The first version with [`Rules::quantities_have_decimals`], for messages that name it.
    pub const QUANTITY_DECIMALS_SINCE: Self = Self(3);
    /// The first version with [`Rules::has_attachments`], for messages that name it.
    pub const ATTACHMENTS_SINCE: Self = Self(6);
}

behaviours! {
    /// A command that activates an earlier version is rejected.
    cannot_be_lowered since 2;
    /// The engine reads a command's extension: it recognises a possible resend, and reports a rejection on behalf of the gateway.
    commands_have_extensions since 2;
    /// A cancel or replace finds an order by any ClOrdID that the order has had, not only by its current one.
    former_ids_find_the_order since 2;
    /// The rejection of a duplicate ClOrdID shows the order that has it.
    duplicates_show_the_order since 2;
    /// A replace to no more than the filled quantity ends the order instead of being rejected.
    replace_below_filled_ends_the_order since 2;
    /// A bust or correction changes the filled quantity of both orders, and refers to the execution that it changes.
    corrections_change_the_orders since 2;
    /// A session records when its FIX sequence numbers were last reset.
    sessions_record_their_reset since 2;
    /// The start of a trading day is an event.
    announces_trading_days since 2;
    /// The definitions in a snapshot include the rules, the participants and the instruments' settings.
    snapshots_define_settings since 2;

    /// The engine forgets the oldest ids when it runs short of room, and relies on the gateway's index for those.
    forgets_old_ids since 3;
    /// An id can have more than 20 characters.
    allows_long_ids since Self::LONG_IDS_SINCE.0;
    /// An instrument can be traded in fractions.
    quantities_have_decimals since Self::QUANTITY_DECIMALS_SINCE.0;
    /// One participant cannot take all the capacity for open orders.
    shares_order_capacity since 3;
    /// Clients open accounts, transfer money and place holds.
    has_ledger since 3;

    /// The engine's limits are part of the log and can be raised. Before, each engine took them from its configuration.
    limits_are_in_the_log since 4;
    /// The engine distrusts a gateway's answer about an id if the session has moved to another participant since.
    tracks_moved_sessions since 4;
    /// Money can be transferred to another cluster.
    has_cross_cluster_transfers since 4;

    /// Ids that begin with `~>` are reserved for money that follows a moved account.
    reserves_forwarded_ids since 5;

    /// Messages can have attachments, and an order's come back in its events.
    has_attachments since Self::ATTACHMENTS_SINCE.0;
    /// The running digest takes one hash for each event.
    has_short_digest since 6;
    /// Nodes fill up datagrams with zeros, which earlier releases cannot read.
    pads_datagrams since 6;
    /// Nodes of a thread send short datagrams as one, which earlier releases cannot read.
    bundles_datagrams since 6;
    /// With a key, the datagrams of streams are sealed by a cipher, which earlier releases lack.
    encrypts_streams since 6;
    /// In an auction a market order adds quantity at every price and names none, and the reference price is a candidate.
    market_orders_name_no_price since 6;
    /// A market buy needs the money that it costs, not that of its protection price.
    market_buys_pay_their_cost since 6;
    /// The calendar leaves a halted instrument halted, and a trading day can end while it is.
    halts_outlast_the_calendar since 6;
    /// A bust or correction restores the last price and the reference price.
    busts_restore_prices since 6;
    /// Fill or kill and a minimum quantity count the orders of others that stand before an own one at its price.
    counts_orders_before_an_own_one since 6;
    /// What a session was sent before its first logon is delivered then.
    delivers_before_first_logon since 6;
    /// The ledger takes batches, and its events say which request they answer, with its code and reference.
    has_ledger_batches since 6;
    /// Money that follows a moved account has an id that derives from its request, not from the position in the log.
    derives_forwarded_ids since 6;
    /// Clients cannot pay into a transit account, or take the name of one.
    protects_transit_accounts since 6;
    /// Up to 10,000 holds expire before one command, not 100.
    expires_holds_promptly since 6;
    /// An id or an account name can be any string of up to 128 bytes.
    allows_any_id since 6;
    /// Clients send mass quotes.
    has_quotes since 6;
    /// API keys are in the log, and sessions act for them and for each other.
    has_api_keys since 6;
    /// A client can list and cancel all orders of its participant, and stop its trading.
    has_participant_scope since 6;
    /// Accounts of the ledger can trade, and an instrument can have a base asset.
    has_assets since 6;
    /// Operators change ticks, lots and fees, delist instruments, and create participants and sessions.
    has_changing_markets since 6;
    /// A currency can have up to 18 decimals, not 12.
    allows_fine_currencies since 6;

    /// Commands that wait for a second operator are in the log, and events name who has approved them.
    has_proposals since 7;
    /// The engine can choose the number of a new currency or instrument.
    chooses_numbers since 7;
    /// Customers have shares of the tables, default limits, and cannot open the names of others.
    isolates_customers since 7;
    /// Holdings that nothing refers to are freed at the end of the day.
    frees_holdings since 7;
    /// Only valid keys count against a participant's limit.
    counts_valid_keys since 7;
    /// An instrument can have a minimum order value.
    has_minimum_values since 7;
    /// A correction cannot raise the quantity of a trade.
    corrections_never_raise_quantity since 7;
    /// A bust or correction reports the debts that it leaves, and can be made to depend on leaving none.
    reports_debts since 7;
    /// A participant's own requests also find its orders at sessions that were moved before rules 4.
    finds_all_orders_of_participant since 7;
    /// A gateway tells the engine the first answers of the ids that it may have forgotten.
    recalls_forgotten_ids since 7;
    /// An operation can ask to be turned away if the one before it was.
    keeps_order_of_operations since 7;
    /// An upper bound also counts the holds that are older than it.
    bounds_count_all_holds since 7;
    /// The event of a triggered stop has the balances of an opened account.
    triggers_report_balances since 7;
    /// A reference can be a text.
    has_text_references since 7;
    /// The refusal of a post or void whose hold is not open has the operation attached.
    names_unknown_holds since 7;
    /// Market buys that cannot pay count neither for an extension nor for the indicative price.
    leaves_out_unfunded_buys since 7;
    /// All entries of a mass quote have the corridors from before it.
    quotes_share_corridors since 7;
    /// Self-trade prevention acts before a price outside a corridor interrupts trading.
    prevents_self_trades_first since 7;
    /// Market-maker protection can count quantities, quotes can be pulled at a halt or a disconnect, and events say why.
    protects_quantities since 7;
    /// A cancel or status request finds a quote by the id of its entry.
    finds_quotes_by_entry since 7;
    /// A logon without a message number leaves the numbers of FIX as they are.
    keeps_fix_numbers since 7;
    /// A client can ask for the balances and positions of an account.
    reports_holdings since 7;
    /// An operator can change all phases without lifting halts.
    can_keep_halts since 7;
    /// ITCH shows the quantity of each trade of an auction.
    sizes_auction_trades since 7;
}
