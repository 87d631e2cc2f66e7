//! The exchange as a state machine: its state, and the dispatch of each command to its handler.
//!
//! There are no background timers. Before each command, the exchange runs whatever is due by that command's
//! timestamp, such as order and hold expiry, so every replica does it at the same log position. If nothing is
//! due, a command without attachments tries the fast path in `fast_path` first. Everything else takes the
//! general path.

use crate::administration::proposals::Proposals;
use crate::auctions::general_halt::GeneralHalt;
use crate::auctions::phases::reject_command;
use crate::auctions::unfunded_buys::WatchedBuys;
use crate::contracts::ContractTimers;
use crate::contracts::orders::ReduceOnlyOrders;
use crate::contracts::questions::Questions;
use crate::fast_path::order_request;
use crate::instruments::{Instruments, MatchingTerms};
use crate::limits::{Limits, LimitsError, MAX_RESTING_ORDERS};
use crate::lookahead::Lookahead;
use crate::orders::cl_ord_ids::{ClOrdIdIndex, ClOrdIdState};
use crate::orders::echoes::EchoId;
use crate::orders::echoes::{Echoes, StringSource};
use crate::orders::eviction;
use crate::orders::open_orders::{OpenOrders, OrderRecord};
use crate::orders::pending_cancels::PendingCancels;
use crate::orders::recent_mass_cancels::RecentMassCancels;
use crate::orders::stop_index::StopIndex;
use crate::orders::trades::Trades;
use crate::orders::trailed_prices::TrailStart;
use crate::orders::{Addressee, LadderKind, Order, SessionOrders};
use crate::quotes::protection::Protections;
use crate::sequenced::Sequenced;
use crate::sessions::disconnects::Disconnects;
use crate::sessions::{Owner, Sessions, has_fix_number};
use app::EventSink;
use book::auction::MarketOrders;
use book::{LadderId, Room, Slot};
use cluster::closure::ClosureReason;
use collections::{Expiries, Expiry, Timer};
use exchange_messages::attachment::Renumber;
use exchange_messages::batch::RecalledId;
use exchange_messages::command::{
    OpenAccount, ResetSeqNums, ResolveHold, ResolveSent, SendMoney, SessionLogon, SessionLogout,
    TransferMoney,
};
use exchange_messages::drafts::Drafts;
use exchange_messages::event::{
    AdministrationRefused, EpochStarted, GatewayOpened, LimitRaised, RejectReason, RulesActivated,
    SessionClosed, SessionOpened,
};
use exchange_messages::extension::{ChangeIdCheck, IdCheck, LedgerIdCheck};
use exchange_messages::keys::Agent;
use exchange_messages::terms::EngineLimit;
use exchange_messages::{
    AttachmentKind, ClOrdId, Command, CommandExtension, CommandKind, ExchangeRules, InstrumentId, OrderId,
    Price, Qty,
};
use ledger::Ledger;
use wire::operators::{OperatorAction, Receipt};
use wire::{
    AttachmentBuffer, Attachments, Chain, CommandBody, Epoch, EventBody, Nanos, Rules, Seq, SessionId,
};

/// The latest rules version (docs/reference/rules-versions.md) that this build knows. It executes all older
/// ones too.
pub const RULES: Rules = exchange_schema::KNOWN_RULES;

/// The whole state of the exchange: a pure function of its [`Limits`] at the start and the executed commands.
///
/// A clone holds the same state, but not the preallocated memory.
#[derive(Clone, Debug)]
pub struct Exchange {
    pub(crate) limits: Limits,
    pub(crate) epoch: Epoch,
    /// The active rules version. Change it only with [`Exchange::set_rules`].
    pub(crate) rules: Rules,
    /// When the current trading day began. It is 0 until a day has ended under rules version 2 or later.
    pub(crate) day_began: Nanos,
    /// See [`crate::orders::age`].
    pub(crate) max_order_age: Nanos,
    pub(crate) instruments: Instruments,
    pub(crate) general_halt: GeneralHalt,
    pub(crate) questions: Questions,
    pub(crate) drafts: Drafts,
    pub(crate) sessions: Sessions,
    pub(crate) disconnects: Disconnects,
    pub(crate) ledger: Ledger,
    /// All open orders, each on one ladder of its instrument.
    pub(crate) orders: OpenOrders,
    /// An index of the open orders by session.
    pub(crate) session_orders: SessionOrders,
    /// The ClOrdIDs used today. A cancel request needs a slot here for its own ClOrdID, so before rules
    /// version 3 one slot stays free per open order. Since version 3, old ClOrdIDs are evicted instead, which
    /// guarantees a free slot for the next command.
    pub(crate) cl_ord_ids: ClOrdIdIndex,
    pub(crate) mass_cancels: RecentMassCancels,
    pub(crate) pending_cancels: PendingCancels,
    pub(crate) expiries: Expiries<Slot>,
    pub(crate) stop_index: StopIndex,
    pub(crate) reduce_only: ReduceOnlyOrders,
    pub(crate) contract_timers: ContractTimers,
    pub(crate) trades: Trades,
    pub(crate) echoes: Echoes,
    pub(crate) protections: Protections,
    pub(crate) proposals: Proposals,
    pub(crate) watched_buys: WatchedBuys,
    /// A lower bound on the next time at which an auction call ends automatically or must be rechecked. A
    /// value that is too early only causes a needless check. Not part of the replicated state.
    pub(crate) next_call_end: Nanos,
    pub(crate) scratch: Scratch,
    /// Whether a hash index may still be migrating entries to a larger table after a limit was raised. Not
    /// part of the replicated state.
    pub(crate) has_moving_entries: bool,
    /// Tracks prefetching for upcoming commands. Not part of the replicated state.
    pub(crate) lookahead: Lookahead,
    /// Set by tests to disable the fast path ([`crate::fast_path`]). Not part of the replicated state.
    pub(crate) is_general_only: bool,
    #[cfg(lockstep_planted)]
    pub(crate) misreading: crate::misreading::Misreading,
}

/// Buffers reused across commands to avoid allocation. They are empty between commands.
#[derive(Clone, Debug, Default)]
pub(crate) struct Scratch {
    /// The quantity of an incoming order that is allocated to each resting order of a price level.
    pub(crate) allocations: Vec<(Slot, Qty)>,
    /// The orders that a mass command affects, sorted by order id.
    pub(crate) selected: Vec<(OrderId, Slot)>,
    /// The orders that may have to be cancelled at the close. Set only during a command that closes all
    /// instruments at once.
    pub(crate) closing: Option<Vec<crate::auctions::phase_ends::FoundOrder>>,
    /// The sessions and API keys whose orders a mass command searches.
    pub(crate) owners: Vec<SessionId>,
    /// The lowest and highest price allowed to trade (the corridor) in each instrument that the current mass
    /// quote has touched so far.
    pub(crate) corridors: Vec<(InstrumentId, (Price, Price))>,
    /// A buffer for assembling attachments.
    pub(crate) attached: AttachmentBuffer,
}

/// Whether the housekeeping that precedes every command (index migration, timers, ClOrdID eviction) still has
/// to run.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Upkeep {
    Due,
    Done,
}

/// Per-command data that is passed to every handler.
pub(crate) struct CommandContext<'e> {
    /// The command's sequence number. A new order takes it as its order id.
    pub(crate) seq: Seq,
    /// The sequencer's timestamp: the only clock of the exchange.
    pub(crate) timestamp: Nanos,
    /// The gateway instance that sent the command.
    pub(crate) sender: Owner,
    /// The result of looking up the request's ClOrdIDs in the gateway's on-disk index. All zeros if the
    /// gateway did no lookup, and before rules version 3.
    pub(crate) ids: ChangeIdCheck,
    pub(crate) events: &'e mut EventSink,
    /// The lowest and the highest price traded since stop orders were last checked.
    pub(crate) traded_range: Option<(Price, Price)>,
    /// The lowest and highest price at which the incoming order, and the stops it triggers, may trade. Fixed
    /// when matching begins.
    pub(crate) corridor: Option<(Price, Price)>,
    /// The log's hash chain at this command. It is the exchange's only source of randomness.
    pub(crate) chain: Chain,
    pub(crate) attachments: Attachments<'e>,
    /// Whether the request was older than the limit when it was sequenced.
    pub(crate) is_too_old: bool,
    /// Set by the check that rejects the request because the last trade has reached its stop price.
    pub(crate) has_reached_stop: std::cell::Cell<bool>,
}

impl<'e> CommandContext<'e> {
    pub(crate) fn new(input: &Sequenced<'_>, events: &'e mut EventSink) -> Self {
        Self {
            seq: input.at.seq,
            timestamp: input.timestamp,
            sender: input.sender(),
            ids: ChangeIdCheck::default(),
            events,
            traded_range: None,
            corridor: None,
            chain: input.at.chain,
            attachments: Attachments::NONE,
            is_too_old: false,
            has_reached_stop: false.into(),
        }
    }

    /// Whether the sequencer generated this command itself, as it does for the steps of the trading calendar.
    pub(crate) fn is_from_calendar(&self) -> bool {
        self.sender.incarnation.0 == 0 && self.sender.gateway != wire::OPERATORS
    }

    /// The gateway's index lookup for the request's own ClOrdID.
    pub(crate) fn own_id(&self) -> IdCheck {
        self.ids.own
    }

    /// The gateway's index lookup for the request's OrigClOrdID.
    pub(crate) fn original_id(&self) -> IdCheck {
        IdCheck { known: self.ids.original, ..self.ids.own }
    }
}

/// Whether the timers that are due finish as a step of their own, with its own check of the auctions, before this command
/// begins. That holds for the commands since rules 6, and old logs replay with the same events only if it stays so.
/// These commands have no extension, agent or age.
#[inline(always)]
fn follows_timers(command: &Command<'_>) -> bool {
    command.kind().since() >= Rules(6)
}

impl Exchange {
    /// Creates an empty exchange and preallocates its memory. Before rules version 4, every engine and every
    /// replay must use the same limits.
    pub fn new(limits: Limits) -> Result<Self, LimitsError> {
        limits.check()?;
        // Price levels are mostly adjacent, so budget one page per four levels, plus one per ladder in use.
        let pages = limits.levels / 4 + limits.instruments * 2;
        let room = Room { orders: limits.resting_orders, levels: limits.levels, pages };
        Ok(Self {
            limits,
            epoch: Epoch(0),
            rules: Rules(0),
            day_began: Nanos(0),
            max_order_age: crate::orders::age::UNLIMITED,
            instruments: Instruments::new(limits.instruments),
            general_halt: GeneralHalt::default(),
            questions: Questions::default(),
            drafts: Drafts::default(),
            sessions: Sessions::new(limits.sessions),
            disconnects: Disconnects::new(limits.sessions),
            ledger: Ledger::new(&limits.of_ledger()),
            orders: OpenOrders::new(room),
            session_orders: SessionOrders::new(&limits),
            cl_ord_ids: ClOrdIdIndex::new(limits.names, eviction::reserve(limits.most_open_orders())),
            mass_cancels: RecentMassCancels::default(),
            pending_cancels: PendingCancels::default(),
            expiries: Expiries::new(limits.resting_orders, MAX_RESTING_ORDERS),
            stop_index: StopIndex::default(),
            reduce_only: ReduceOnlyOrders::new(),
            contract_timers: ContractTimers::new(),
            trades: Trades::new(limits.trades),
            echoes: Echoes::default(),
            protections: Protections::default(),
            proposals: Proposals::new(),
            watched_buys: WatchedBuys::default(),
            next_call_end: Nanos(u64::MAX),
            scratch: Scratch {
                allocations: Vec::with_capacity(1024),
                selected: Vec::with_capacity(1024),
                owners: Vec::with_capacity(1024),
                ..Scratch::default()
            },
            has_moving_entries: false,
            lookahead: Lookahead::default(),
            is_general_only: false,
            #[cfg(lockstep_planted)]
            misreading: crate::misreading::Misreading::default(),
        })
    }

    pub(crate) fn set_rules(&mut self, rules: Rules) {
        self.rules = rules;
        self.ledger.set_rules(rules);
    }

    /// Touches all allocated memory, so that no command waits for a page fault. Takes as long as clearing it.
    pub fn prefault(&mut self) {
        self.cl_ord_ids.prefault();
        self.trades.prefault();
        self.orders.prefault(&OrderRecord::plain(&Order::filler()));
    }

    /// Sends a response that does not concern an open order, echoing the request's attachments.
    #[inline(never)]
    pub(crate) fn report<B: EventBody>(
        &mut self,
        context: &mut CommandContext<'_>,
        session: SessionId,
        body: &B,
    ) {
        self.sessions.report_with(context.events, session, body, context.attachments.returned());
    }

    /// Sends an event about an order to the order's session, echoing the order's attachments.
    #[inline]
    pub(crate) fn report_order<B: EventBody>(
        &mut self,
        context: &mut CommandContext<'_>,
        Addressee { session, echo }: Addressee,
        body: &B,
    ) {
        self.sessions.report_with(context.events, session, body, self.echoes.get(echo));
    }

    /// Sends an event about an order to the order's session, when the event also contains client ids (`keys`)
    /// from the current command. An id too long for its field is stored as a hash, so its full string is
    /// attached to the event too.
    pub(crate) fn report_order_with<B: EventBody, const N: usize>(
        &mut self,
        context: &mut CommandContext<'_>,
        Addressee { session, echo }: Addressee,
        keys: [ClOrdId; N],
        body: &B,
    ) {
        let echo = self.echoes.with_strings(echo, keys, StringSource::Command(context.attachments));
        self.report_order(context, Addressee { session, echo }, body);
        self.echoes.release(echo);
    }

    /// Where an order rests: its ladder (a side of the book, a side's stop orders, or the auction queue) and
    /// the sort key of its level on that ladder.
    #[inline(always)]
    pub(crate) fn place(&self, order: &Order, market: &MatchingTerms) -> (LadderId, i64) {
        let side = order.side();
        match order.ladder {
            LadderKind::Book if order.is_unpriced() && self.rules.market_orders_name_no_price() => {
                (market.at_close(), MarketOrders::key(side))
            }
            LadderKind::Book => (market.book(side), market.key(order.limit)),
            LadderKind::Stop => (market.stops(side), market.key(order.terms().stop_price)),
            LadderKind::AtClose => (market.at_close(), 0),
        }
    }

    /// Moves an open order to the ladder `to`, at the back of the queue for its price level.
    pub(crate) fn move_order(&mut self, slot: Slot, to: LadderKind, market: &MatchingTerms) {
        self.orders.leave(slot);
        self.orders.change(slot, |order| order.ladder = to);
        let (ladder, key) = self.place(&self.orders.order(slot), market);
        self.orders.join(slot, ladder, key);
        if ladder == market.at_close() {
            self.watch_market_buys(market.id);
        }
    }

    /// Puts an order on its ladder, at the back of the queue for its price level.
    pub(crate) fn rest_order(&mut self, order: &Order, market: &MatchingTerms) {
        let slot = self.insert_order(order, market);
        self.cl_ord_ids.set_state(order.cl_ord_id_ref, ClOrdIdState::Open(slot));
        if order.echo != EchoId::NONE {
            self.index_condition(slot);
            if order.is_reduce_only() {
                self.reduce_only.insert((order.position_key(), order.id()), slot);
            }
        }
    }

    /// Stores an order and queues it at the back of its price level. Unlike [`Exchange::rest_order`], it
    /// leaves the caller to mark the order's ClOrdID as open.
    pub(crate) fn insert_order(&mut self, order: &Order, market: &MatchingTerms) -> Slot {
        let (id, at, (ladder, key)) = (order.id(), order.terms().expire, self.place(order, market));
        let slot = self.orders.insert(order);
        self.orders.prefetch_vacant();
        self.session_orders.insert(slot, &mut self.orders);
        self.orders.join(slot, ladder, key);
        if ladder == market.at_close() {
            self.watch_market_buys(market.id);
        }
        if at != Nanos(0) {
            let expiry = Expiry { at, order: id, slot };
            let orders = &mut self.orders;
            self.expiries.insert(expiry, |slot, timer| orders.set_timer(slot, timer));
        }
        slot
    }

    /// Takes an open order off its ladder and out of the order store.
    pub(crate) fn remove_order(&mut self, slot: Slot) -> Order {
        self.discard_order(slot);
        self.orders.order(slot)
    }

    /// Removes an open order like `remove_order`, without returning a copy.
    #[inline(always)]
    pub(crate) fn discard_order(&mut self, slot: Slot) {
        self.cancel_triggers(slot);
        self.session_orders.remove(slot, &mut self.orders);
        self.orders.remove(slot);
    }

    /// Cancels the order's expiry timer and its stop condition, if it has them, and takes a reduce-only order out of its
    /// index. Must be called before the order is removed.
    #[inline(always)]
    pub(crate) fn cancel_triggers(&mut self, slot: Slot) {
        if self.orders.record(slot).echo != EchoId::NONE {
            if !self.stop_index.is_empty() {
                self.unindex_condition(slot);
            }
            self.unindex_reduce_only(slot);
        }
        let timer = self.orders.timer(slot);
        if timer != Timer::NONE {
            let orders = &mut self.orders;
            self.expiries.remove(timer, |slot, timer| orders.set_timer(slot, timer));
        }
    }

    /// Logs a session on. The last logon wins, so that a client can reconnect through another gateway. A
    /// logon for an unknown session is rejected.
    fn log_on(&mut self, command: &SessionLogon, context: &mut CommandContext<'_>) {
        let (session, owner) = (command.session, context.sender);
        // The gateway will reject a logon whose MsgSeqNum is too low, so such a logon must not clear a
        // pending cancel on disconnect.
        let too_low = command.reset == ResetSeqNums::No
            && has_fix_number(command, self.rules)
            && self.sessions.get(session).is_some_and(|known| command.client_seq < known.next_client_seq);
        if command.reset == ResetSeqNums::Yes && context.attachments.value::<Renumber>().is_some() {
            self.sessions.renumber(session);
        }
        if self.sessions.log_on(command, owner, self.rules, context.timestamp, context.events) {
            self.disconnects.log_on(session, command.cancel, !too_low);
            let body = SessionOpened {
                gateway: owner.gateway,
                reset: command.reset,
                reserved: 0,
                incarnation: owner.incarnation,
            };
            self.report(context, session, &body);
            self.show_token(session, context);
        } else {
            let body = AdministrationRefused {
                kind: CommandKind::SessionLogon as u8,
                reason: RejectReason::NotLoggedOn,
                reserved: [0; 6],
            };
            self.report(context, session, &body);
        }
    }

    /// Logs a session out, but only if the sending gateway instance owns it. `SessionClosed` is reported
    /// either way, and means that the session has ended *at that gateway*.
    fn log_out(&mut self, command: &SessionLogout, context: &mut CommandContext<'_>) {
        let (session, sender) = (command.session, context.sender);
        let was_owner = self.sessions.log_out(session, sender, command.client_seq);
        let body = SessionClosed { gateway: sender.gateway, reason: command.reason, reserved: [0; 5] };
        self.report(context, session, &body);
        if was_owner {
            self.end_connection(session, command.reason, context);
        }
    }

    /// Whether housekeeping must run before the next command: a hash index is still being resized, or a timer
    /// is due (see [`Exchange::end_due`]). Pending mass cancels count too, because the fast path ignores them.
    #[inline(always)]
    fn is_any_due(&self, now: Nanos) -> bool {
        self.has_moving_entries
            || !self.pending_cancels.is_empty()
            || self.expiries.next().is_some_and(|next| next.at <= now)
            || self.ledger.has_expired_holds(now)
            || self.disconnects.is_any_due(now)
            || self.next_call_end <= now
            || self.contract_timers.next <= now
    }

    /// Fires the timers that are due by the command's timestamp: order expiry, hold expiry, cancel on
    /// disconnect, the next slice of a mass cancel, the end of auction calls, and the timers of contracts.
    #[inline(always)]
    fn end_due(&mut self, context: &mut CommandContext<'_>) {
        let now = context.timestamp;
        if self.expiries.next().is_some_and(|next| next.at <= now) {
            self.expire_orders(context);
        }
        if self.ledger.has_expired_holds(now) {
            self.expire_holds(context);
        }
        self.cancel_disconnected(context);
        if !self.pending_cancels.is_empty() {
            self.report_overdue_slice(context);
        }
        if self.next_call_end <= now {
            self.end_due_calls(context);
        }
        if self.contract_timers.next <= now {
            self.end_due_contracts(context);
        }
    }

    /// Executes one command and writes its events into `events`. `extension` and `attachments` are what
    /// follows the command's body in its frame. The command must not activate rules above [`RULES`].
    #[inline(always)]
    pub fn execute(
        &mut self,
        input: &Sequenced<'_>,
        extension: Option<CommandExtension<'_>>,
        attachments: Attachments<'_>,
        events: &mut EventSink,
    ) {
        let own_id = match extension {
            Some(CommandExtension::Checked { ids, possible_resend: false }) => Some(ids.own),
            None if !follows_timers(&input.command) => Some(IdCheck::default()),
            _ => None,
        };
        match own_id.filter(|_| self.uses_fast_path() && !self.is_any_due(input.timestamp)) {
            Some(own_id) if attachments.is_empty() => {
                self.evict_cl_ord_ids();
                if self.execute_fast::<false>(input, own_id, events).is_none() {
                    self.execute_for_any(input, extension, attachments, own_id, events);
                }
            }
            Some(own_id)
                if attachments.only::<Agent>().is_some() && order_request(&input.command).is_some() =>
            {
                self.evict_cl_ord_ids();
                self.execute_for_any(input, extension, attachments, own_id, events);
            }
            _ => self.execute_general(input, extension, attachments, events, Upkeep::Due, false),
        }
        self.free_noted_holdings();
        crate::audit::after_command(self, input);
    }

    /// Tries the fast path for API keys, customers and opened accounts, and then takes the general path. It is not
    /// inlined, so that members' commands do not pay for it.
    #[inline(never)]
    fn execute_for_any(
        &mut self,
        input: &Sequenced<'_>,
        extension: Option<CommandExtension<'_>>,
        attachments: Attachments<'_>,
        own_id: IdCheck,
        events: &mut EventSink,
    ) {
        let agent = attachments.only().filter(|_| self.rules.has_attachments()).map(|Agent(agent)| agent);
        if self.execute_fast_for(agent, input, own_id, events).is_none() {
            self.execute_general(input, extension, attachments, events, Upkeep::Done, false);
        }
    }

    /// Like [`Exchange::execute`], for a command that waited too long before it was sequenced; see
    /// [`crate::orders::age`].
    #[cold]
    pub(crate) fn execute_too_old(
        &mut self,
        input: &Sequenced<'_>,
        extension: Option<CommandExtension<'_>>,
        attachments: Attachments<'_>,
        events: &mut EventSink,
    ) {
        self.execute_general(input, extension, attachments, events, Upkeep::Due, true);
        self.free_noted_holdings();
        crate::audit::after_command(self, input);
    }

    /// Runs the housekeeping that precedes every command.
    #[inline(always)]
    fn run_upkeep(&mut self, context: &mut CommandContext<'_>) {
        if self.has_moving_entries {
            self.move_index_entries();
        }
        self.end_due(context);
        self.free_noted_holdings();
        self.evict_cl_ord_ids();
    }

    /// Executes a command on the general path, which handles everything that the fast path does not.
    #[inline(never)]
    fn execute_general(
        &mut self,
        input: &Sequenced<'_>,
        extension: Option<CommandExtension<'_>>,
        attachments: Attachments<'_>,
        events: &mut EventSink,
        upkeep: Upkeep,
        is_too_old: bool,
    ) {
        if follows_timers(&input.command) {
            return self.execute_after_timers(input, attachments, events);
        }
        let extension = extension.filter(|_| self.rules.commands_have_extensions());
        let ids = extension.and_then(|extension| extension.ids()).filter(|_| self.rules.forgets_old_ids());
        let context = &mut CommandContext {
            ids: ids.unwrap_or_default(),
            is_too_old,
            ..CommandContext::new(input, events)
        };
        if upkeep == Upkeep::Due {
            self.run_upkeep(context);
        }
        if self.rules.has_attachments() {
            context.attachments = attachments;
        }
        let (rejected, ledger_id) = match extension {
            Some(CommandExtension::Refused(text)) => (Some(text), None),
            Some(CommandExtension::LedgerId(check)) => (None, Some(check)),
            _ => (None, None),
        };
        let agent = context.attachments.value();
        let is_refused = agent.is_some_and(|Agent(agent)| !self.begin_acting(agent, &input.command, context));
        // Nothing else reads the agent, and a customer's usual order has no other attachment. Without any, it skips
        // all further searches for them.
        if context.attachments.only::<Agent>().is_some() && order_request(&input.command).is_some() {
            context.attachments = Attachments::NONE;
        }
        let is_answered = is_refused
            || context
                .attachments
                .value()
                .is_some_and(|first| self.reject_late_retry(first, &input.command, context))
            || extension.is_some_and(|extension| extension.is_possible_resend())
                && self.respond_to_possible_resend(&input.command, context);
        match input.command {
            _ if is_answered => {}
            Command::NewOrder(command) => self.new_order(command, context),
            Command::CancelOrder(command) => self.cancel_order(command, rejected, context),
            Command::ReplaceOrder(command) => self.replace_order(command, rejected, context),
            _ => self.execute_other(input, ledger_id, context),
        }
        self.sessions.act_for(None);
        self.check_changed_calls(context);
    }

    /// Completes the timers that are due, and then executes a command for which [`follows_timers`] holds.
    #[inline(never)]
    fn execute_after_timers(
        &mut self,
        input: &Sequenced<'_>,
        attachments: Attachments<'_>,
        events: &mut EventSink,
    ) {
        // `ResetTime` takes effect even if its four-eyes approval, checked later, was withdrawn in the
        // meantime: the sequencer has already turned its clock back, and the exchange must follow.
        if let Command::ResetTime(_) = input.command {
            self.reset_time(input.timestamp);
        }
        let timers = &mut CommandContext::new(input, events);
        self.run_upkeep(timers);
        self.check_changed_calls(timers);
        self.free_noted_holdings();
        let context = &mut CommandContext { attachments, ..CommandContext::new(input, events) };
        self.execute_other(input, None, context);
        self.check_changed_calls(context);
    }

    /// Executes any command other than a new order, cancel or replace. Those three are the most frequent, so
    /// this function is not inlined, to keep their machine code compact.
    #[inline(never)]
    fn execute_other(
        &mut self,
        input: &Sequenced<'_>,
        ledger_id: Option<LedgerIdCheck>,
        context: &mut CommandContext<'_>,
    ) {
        let kind = input.command.kind();
        // A log has no rules before its first activation. The commands of rules 6 check the rules themselves.
        let oldest = if follows_timers(&input.command) { Rules(6) } else { Rules(1) };
        match input.command {
            _ if input.command.since() > self.rules.max(oldest) => {
                reject_command(kind, RejectReason::OutOfRange, context);
            }
            _ if !self.take_approval(context) => reject_command(kind, RejectReason::TooLate, context),
            _ if let Some(reason) = self.misnamed_object(context) => reject_command(kind, reason, context),
            Command::NewOrder(_) | Command::CancelOrder(_) | Command::ReplaceOrder(_) => {
                unreachable!("the caller executes what is about one order")
            }
            Command::MassCancel(command) => self.mass_cancel(command, context),
            Command::StatusRequest(command) => self.report_status(command, context),
            Command::MassStatusRequest(command) => self.report_mass_status(command, context),
            Command::Tick(_) | Command::EpochOpen(_) | Command::Snapshot(_) | Command::Quarantine(_) => {}
            Command::SessionLogon(command) => self.log_on(command, context),
            Command::SessionLogout(command) => self.log_out(command, context),
            Command::SessionMark(command) => {
                let confirmed =
                    context.attachments.value().filter(|_| self.rules.repeats_unconfirmed_reports());
                self.sessions.mark(command, confirmed, context.sender);
            }
            Command::GatewayOpen(_) => {
                let Owner { gateway, incarnation } = context.sender;
                context.events.announce(&GatewayOpened { gateway, reserved: [0; 2], incarnation });
                self.lose_earlier_incarnations(context);
            }
            Command::GatewayPresence(presence) => self.set_gateway_presence(presence, context),
            Command::EpochStart(start) => {
                self.epoch = input.at.epoch;
                if self.rules.has_questions() && ClosureReason::of_epoch(start).is_some() {
                    self.questions.closed_at = Some(input.timestamp);
                }
                self.cl_ord_ids.seed(start.nonce ^ start.cluster);
                self.ledger.set_seed(start.nonce ^ start.cluster);
                self.ledger.begin_history(context.chain);
                context.events.announce(&EpochStarted {
                    sequencer: start.sequencer,
                    adopted: start.adopted,
                    reserved: [0; 5],
                });
            }
            // Reject a downgrade: earlier rules versions cannot represent the state that later ones create.
            Command::RulesVersion(version)
                if self.rules.cannot_be_lowered() && { version.rules } < self.rules =>
            {
                reject_command(kind, RejectReason::OutOfRange, context);
            }
            Command::RulesVersion(version) => {
                if { version.rules }.forgets_old_ids() && !self.rules.forgets_old_ids() {
                    self.begin_eviction(context.seq);
                }
                if { version.rules }.quantities_have_decimals() && !self.rules.quantities_have_decimals() {
                    self.instruments.begin_quantity_decimals();
                }
                let before = self.rules;
                self.set_rules(version.rules);
                self.derive_notations();
                if self.rules.market_orders_name_no_price() && !before.market_orders_name_no_price() {
                    self.separate_market_orders();
                    self.begin_price_states();
                    self.ledger.find_limited_participants();
                }
                if self.rules.restrictions_cancel_orders() && !before.restrictions_cancel_orders() {
                    self.cancel_orders_of_restricted_accounts(context);
                }
                self.ledger.begin_history(context.chain);
                context.events.announce(&RulesActivated { rules: version.rules, reserved: [0; 4] });
                if self.rules.isolates_customers() && !before.isolates_customers() {
                    self.find_customers(context);
                    self.instruments.numbers().for_each(|id| self.watch_market_buys(id));
                }
                if self.rules.busts_move_stops_back() && !before.busts_move_stops_back() {
                    // Earlier snapshots do not say where the stops began, so they keep what they have reached.
                    self.stop_index.change_starts(|_, _, best| Some(TrailStart::new(best, self.trades.last)));
                }
                if self.rules.frees_holdings_at_once() {
                    self.free_unused_holdings();
                }
            }
            Command::DefineInstrument(command) => self.define_instrument(command, context),
            Command::SetPhase(command) => self.set_phase(command, context),
            Command::SetBands(command) => self.set_bands(command, context),
            Command::SetLead(command) => self.set_lead(command, context),
            Command::DefineCurrency(command) => self.define_currency(command, context),
            Command::DefineParticipant(command) => self.define_participant(command, context),
            Command::DefineAccount(command) => self.define_account(command, context),
            Command::AssignSession(command) => self.assign_session(command, context),
            Command::MoveMoney(command) => self.move_money(command, context),
            Command::MoveShares(command) => self.move_shares(command, context),
            Command::SetLimits(command) => self.set_limits(command, context),
            Command::SetTrading(command) => self.set_trading(command, context),
            Command::BustTrade(command) => self.bust_trade(command, context),
            Command::CorrectTrade(command) => self.correct_trade(command, context),
            Command::CancelFor(command) => self.cancel_for(command, context),
            Command::MassCancelFor(command) => return self.mass_cancel_for(command, context),
            Command::EndDay(command) => self.end_day(command, context),
            Command::SetVerification(command) => self.set_verification(command, context),
            Command::SetPermission(command) => self.set_permission(command, context),
            Command::SetDropCopy(command) => self.set_drop_copy(command, context),
            Command::BeginNumbers(command) => self.begin_numbers(command, context),
            Command::ResetSession(command) => self.reset_session(command, context),
            Command::NameSession(command) => self.name_session(command, context),
            Command::OpenAccount(&OpenAccount { session, client_seq, .. })
            | Command::TransferMoney(&TransferMoney { session, client_seq, .. })
            | Command::ResolveHold(&ResolveHold { session, client_seq, .. })
            | Command::SendMoney(&SendMoney { session, client_seq, .. })
            | Command::ResolveSent(&ResolveSent { session, client_seq, .. }) => {
                self.execute_ledger_command(session, client_seq, &input.command, ledger_id, context);
            }
            Command::TransferLegs(command) => self.execute_legs_command(command, ledger_id, context),
            Command::SetAccountStatus(command) => self.set_account_status(command, context),
            Command::RaiseLimit(command) => self.raise_limit(command, context),
            Command::MoveAccount(command) => self.move_account(command, context),
            Command::Propose(body) => {
                self.execute_settings(body, body.act, context, |exchange, body| {
                    exchange.propose(body, input.timestamp)
                });
            }
            Command::WithdrawProposal(body) => {
                self.execute_settings(body, body.act, context, Self::withdraw_proposal);
            }
            Command::SetCustomerTerms(body) => {
                self.execute_settings(body, body.act, context, |exchange, body| {
                    exchange.ledger.set_customer_terms(body)
                });
            }
            Command::SetCustomerLimits(body) => {
                self.execute_settings(body, body.act, context, Self::set_customer_limits);
            }
            Command::SetReference(command) => self.set_reference(command, context),
            Command::SetLedgerRights(command) => self.set_ledger_rights(command, context),
            Command::AuditNote(note) => self.announce_executed(note, note.act, context),
            Command::VoidHold(command) => self.void_hold(command, context),
            Command::CreateKey(command) => self.create_key(command, context),
            Command::RevokeKey(command) => self.revoke_key(command, context),
            Command::TrustSession(command) => self.trust_session(command, context),
            Command::CreateCustomer(command) => self.create_customer(command, context),
            Command::OpenAccountFor(command) => self.open_account_for(command, context),
            Command::SetSession(command) => self.set_session(command, context),
            Command::SetFeeTier(command) => self.set_fee_tier(command, context),
            Command::SetMarket(command) => self.set_market(command, context),
            Command::ListContract(body) => {
                let done = self.list_contracts(&[(body, context.attachments)], context);
                self.confirm(body, body.act, done.map_err(|refusal| refusal.reason), context);
            }
            Command::EndContract(body) => {
                let done = self.end_contract(body, context);
                self.confirm(body, body.act, done, context);
            }
            Command::SettleContract(body) => {
                let done = self.settle_contracts(&[(body, context.attachments)], context);
                self.confirm(body, body.act, done.map_err(|refusal| refusal.reason), context);
            }
            Command::CloseBooks(body) => {
                let done = self.ledger.books.apply(&Command::CloseBooks(body), context.timestamp);
                self.confirm(body, body.act, done, context);
            }
            Command::ReopenBooks(body) => {
                let done = self.ledger.books.apply(&Command::ReopenBooks(body), context.timestamp);
                self.confirm(body, body.act, done, context);
            }
            Command::SetBooksZone(body) => {
                let done = self.ledger.books.apply(&Command::SetBooksZone(body), context.timestamp);
                self.confirm(body, body.act, done, context);
            }
            Command::StopResult(body) => {
                let done = self.stop_result(body, context);
                self.confirm(body, body.act, done, context);
            }
            Command::Clarify(body) => {
                let done = self.clarify(body, context.attachments, context);
                self.confirm(body, body.act, done, context);
            }
            Command::AddToDraft(body) => {
                let done = self.drafts.add(body, context.attachments, context.timestamp);
                self.confirm(body, body.act, done, context);
            }
            Command::ExecuteDraft(body) => self.execute_draft(body, context),
            Command::NextSlice(body) => {
                self.report_next_slice(body.after, context);
                self.settle_next_slice(body.after, context);
            }
            Command::SetMaxOrderAge(body) => self.max_order_age = body.limit,
            Command::RecallIds(_) => self.ledger.recall(RecalledId::all_of(context.attachments)),
            // If the active rules version has no ledger batches, the command is ignored. No rejection is
            // needed, because gateways send no batches under such a version.
            Command::LedgerBatch(batch) if self.rules.has_ledger_batches() => {
                self.execute_batch(batch, false, context);
            }
            Command::MassQuote(quote) if self.rules.has_quotes() => {
                self.mass_quote(quote, None, context);
            }
            // The caller has already reset the time.
            Command::LedgerBatch(_) | Command::MassQuote(_) | Command::ResetTime(_) => {}
        }
        self.attribute_command(input.command, context);
    }

    /// For an operator's command, attaches its `Receipt` (which identifies the operator's request) and a copy
    /// of the command to the last event that it produced, because the audit trail is built from events alone.
    #[inline(always)]
    pub(crate) fn attribute_command(&self, command: Command<'_>, context: &mut CommandContext<'_>) {
        if context.sender.gateway == wire::OPERATORS {
            self.attribute_to_operator(command, context);
        }
    }

    #[cold]
    fn attribute_to_operator(&self, command: Command<'_>, context: &mut CommandContext<'_>) {
        if !command.kind().from_operator() || !self.rules.audits_operators() {
            self.return_receipt(context);
            return;
        }
        let last = context.events.last().map(|last| wire::Event::read_verified(context.events.bytes(last)));
        if !matches!(last, Some(Ok(event)) if event.attachments().get(AttachmentKind::Echo).is_none()) {
            // The command produced no event that can carry the audit data, so emit a no-op `LimitRaised` for
            // that purpose. A new kind of event would stop already released programs that follow the event
            // stream. Commands that define reference data have no operator field, so only their receipt names
            // the operator.
            self.announce_unchanged_limit(command.act().unwrap_or_default(), context);
        }
        // An event has limited space for attachments. Add the receipt first, so that the copy of the command
        // (`Echo`) cannot crowd it out.
        self.return_receipt(context);
        let echo = exchange_messages::operators::Echo { command, attached: context.attachments };
        context.events.change_last(|attached| echo.add_to(attached));
    }

    /// Copies an operator command's `Receipt` attachment and its four-eyes approval, if it has them, to the
    /// last event that the command produced.
    fn return_receipt(&self, context: &mut CommandContext<'_>) {
        if let Some(receipt) = context.attachments.value::<Receipt>().filter(|_| self.rules.has_attachments())
        {
            context.events.add_to_last(&receipt);
        }
        if let Some(approval) = self.approval(context) {
            context.events.add_to_last(&approval);
        }
    }

    /// Runs a settings command (rules version 7), then emits a generic acknowledgement or a rejection.
    fn execute_settings<B: CommandBody>(
        &mut self,
        command: &B,
        act: OperatorAction,
        context: &mut CommandContext<'_>,
        execute: impl FnOnce(&mut Self, &B) -> Result<(), RejectReason>,
    ) {
        let done = execute(self, command);
        self.confirm(command, act, done, context);
    }

    /// Emits the generic acknowledgement of an operator's command, or its rejection.
    fn confirm<B: CommandBody>(
        &self,
        command: &B,
        act: OperatorAction,
        done: Result<(), RejectReason>,
        context: &mut CommandContext<'_>,
    ) {
        match done {
            Ok(()) => self.announce_executed(command, act, context),
            Err(reason) => {
                context.events.announce(&AdministrationRefused { kind: B::KIND, reason, reserved: [0; 6] });
            }
        }
    }

    /// Emits an event whose only purpose is to carry attachments (optional tagged data after the event's
    /// body). It is a `LimitRaised` that repeats the current account limit, so readers that do not understand
    /// the attachments see no change.
    pub(crate) fn announce_unchanged_limit(&self, act: OperatorAction, context: &mut CommandContext<'_>) {
        let (limit, value) = (EngineLimit::Accounts, self.limits.accounts);
        context.events.announce(&LimitRaised { limit, reserved: [0; 3], value, act });
    }

    /// Acknowledges an operator's command with an event that embeds the command; see
    /// [`exchange_messages::EventData::Executed`]. For a proposal, the event also echoes the proposed instruction.
    pub(crate) fn announce_executed<B: CommandBody>(
        &self,
        command: &B,
        act: OperatorAction,
        context: &mut CommandContext<'_>,
    ) {
        self.announce_unchanged_limit(act, context);
        let instruction = context.attachments.get(AttachmentKind::Instruction).unwrap_or_default();
        context.events.change_last(|attached| {
            attached.add_bytes(AttachmentKind::Executed, &[&[B::KIND], command.as_bytes()].concat());
            attached.add_bytes(AttachmentKind::Instruction, instruction);
        });
    }
}
