//! Converts binary-protocol messages into the same requests that the FIX codec produces. Business validation
//! is left to the engine. This module rejects what a command cannot represent, and fields that would
//! otherwise be silently ignored.

use super::details;
use crate::exchange::reference_data::DefaultAccounts;
use crate::fix::requests::{
    BatchRequest, DefinitionsRequest, LedgerRequest, MAX_CANCEL_AFTER_MS, QuoteRequest, Request,
};
use exchange_messages::attachment::{
    Amount, CancelAfter, FirstAttempt, IdempotentCancel, KillSwitch, NamedOrder, OwnSwitch,
};
use exchange_messages::attributes::{OrderAttributes, Purpose};
use exchange_messages::batch::{
    Action, BatchError, CompactEvents, Leg, MAX_BATCH_LEGS, MAX_METADATA_LEN, Operations, ValueDate,
};
use exchange_messages::command::{
    CancelOrder, LedgerBatch, MassCancel, MassQuote, MassStatusRequest, NewOrder, ReplaceOrder, StatusRequest,
};
use exchange_messages::holdings::FirstHolding;
use exchange_messages::keys::{ActsFor, Agent};
use exchange_messages::quotes::{
    EntryName, MAX_QUOTES, Protection, PullAtHalt, PullOnDisconnect, QuantityProtection, QuoteAction,
    QuoteEntry, QuoteSide,
};
use exchange_messages::strings::AddString;
use exchange_messages::terms::{
    AmountRule, CancelOnDisconnect, CancelWhen, HoldAction, MAX_QUANTITY_DECIMALS, MassScope, OrderType,
    PostOnly, SelfTrade, Side, Terms, TimeInForce, Trading, TransferMode,
};
use exchange_messages::{
    AccountId, AccountName, AttachmentKind, ClOrdId, InstrumentId, Money, OrderId, Price, Qty, batch,
};
use sbe::details::{DetailedOrder, DetailedReplace};
use sbe::ledger::{Operation, OperationKind};
use sbe::orders::{DatedRequest, OrderTerms};
use sbe::quotes::QuoteProtection;
use sbe::session::{Logon, RejectCode};
use sbe::{ClientMessage, Text};
use wire::{AttachmentBuffer, Nanos, Rules, SessionId};
use zerocopy::IntoBytes;

/// The `client_seq` of every binary request. The log tracks only FIX sequence numbers.
pub(crate) const CLIENT_SEQ: u32 = 0;

/// Why the gateway rejects a client's message instead of turning it into a command.
pub(crate) struct Invalid {
    pub(crate) code: RejectCode,
    pub(crate) text: String,
}

impl<T: Into<String>> From<T> for Invalid {
    fn from(text: T) -> Self {
        Self { code: RejectCode::Invalid, text: text.into() }
    }
}

/// Reads the requests of one session.
pub(crate) struct RequestReader<'a> {
    pub(crate) session: SessionId,
    /// The self-trade prevention mode for orders that do not specify one.
    pub(crate) self_trade: SelfTrade,
    /// Whether to ask the engine to report a ledger batch in compact events, which each hold several
    /// transfers.
    pub(crate) compact_events: bool,
    pub(crate) rules: Rules,
    pub(crate) accounts: &'a DefaultAccounts,
    /// Receives the command's attachments: the optional fields that follow its fixed-size body.
    pub(crate) attached: &'a mut AttachmentBuffer,
}

impl RequestReader<'_> {
    pub(crate) fn read(mut self, message: &ClientMessage) -> Result<Request, Invalid> {
        self.attached.clear();
        if let ClientMessage::DatedRequest(dated) = message {
            return self.dated(dated);
        }
        let owner = on_behalf_of(message);
        if owner != SessionId(0) && owner != self.session {
            self.attached.add(&Agent(self.session));
            self.session = owner;
        }
        let (session, client_seq) = (self.session, CLIENT_SEQ);
        Ok(match message {
            ClientMessage::NewOrder(order) => {
                self.new_order(order.terms, order.account, order.amount, &order.request_id)?
            }
            ClientMessage::DetailedOrder(DetailedOrder {
                terms,
                account,
                amount,
                short_sale,
                parties,
                request_id,
                ..
            }) => {
                details::attach(terms.side, *short_sale, parties, self.attached)?;
                self.new_order(*terms, *account, *amount, request_id)?
            }
            ClientMessage::CancelOrder(cancel) => Request::Cancel(CancelOrder {
                session,
                client_seq,
                instrument: cancel.instrument,
                side: cancel.side,
                reserved: [0; 3],
                cl_ord_id: self.id("requestId", &cancel.request_id)?,
                orig_cl_ord_id: self.original(cancel.order_id, &cancel.original_id)?,
            }),
            ClientMessage::ReplaceOrder(replace) => {
                self.replace(replace.terms, replace.order_id, &replace.original_id, &replace.request_id)?
            }
            ClientMessage::DetailedReplace(DetailedReplace {
                terms,
                order_id,
                short_sale,
                parties,
                request_id,
                original_id,
                ..
            }) => {
                details::attach(terms.side, *short_sale, parties, self.attached)?;
                self.replace(*terms, *order_id, original_id, request_id)?
            }
            ClientMessage::ConditionalOrder(order) => {
                let prices = [order.stop_loss_price, order.stop_loss_limit];
                let named =
                    details::condition_attributes(prices, [order.trail_ticks, order.trail_basis_points])?;
                self.attach(&named, &order.terms, Purpose::New).map_err(with_conditional_names)?;
                self.new_order(order.terms, order.account, Money(0), &order.request_id)?
            }
            ClientMessage::ConditionalReplace(replace) => {
                let prices = [replace.stop_loss_price, replace.stop_loss_limit];
                let named =
                    details::condition_attributes(prices, [replace.trail_ticks, replace.trail_basis_points])?;
                self.attach(&named, &replace.terms, Purpose::Replace).map_err(with_conditional_names)?;
                self.replace(replace.terms, replace.order_id, &replace.original_id, &replace.request_id)?
            }
            ClientMessage::AttributedOrder(order) => {
                details::attach(order.terms.side, order.short_sale, &order.parties, self.attached)?;
                self.attach(&details::listed_attributes(&order.attributes)?, &order.terms, Purpose::New)?;
                self.new_order(order.terms, order.account, order.amount, &order.request_id)?
            }
            ClientMessage::AttributedReplace(replace) => {
                let named = details::listed_attributes(&replace.attributes)?;
                details::attach(replace.terms.side, replace.short_sale, &replace.parties, self.attached)?;
                self.attach(&named, &replace.terms, Purpose::Replace)?;
                let mut request =
                    self.replace(replace.terms, replace.order_id, &replace.original_id, &replace.request_id)?;
                if let Request::Replace(command) = &mut request {
                    named.mark_unnamed(&mut command.terms);
                }
                request
            }
            ClientMessage::MassCancel(cancel) => {
                let (scope, (instrument, account)) = (cancel.scope, subject(cancel.scope, cancel.subject)?);
                match (cancel.delayed, cancel.delay_ms) {
                    (false, 0) => {}
                    (true, ..=MAX_CANCEL_AFTER_MS) if scope == MassScope::Session => self.attached.add(&CancelAfter(cancel.delay_ms)),
                    _ => return Err(format!("delayMs goes with delayed and the scope Session, and is at most {MAX_CANCEL_AFTER_MS}").into()),
                }
                match (cancel.own_switch, cancel.delayed) {
                    (false, _) => {}
                    (true, true) => self.attached.add(&OwnSwitch(1)),
                    (true, false) => return Err("ownSwitch goes with delayed".into()),
                }
                match (cancel.order_id, cancel.trading) {
                    (OrderId(0), None) => {}
                    _ if scope != MassScope::Participant => {
                        return Err("orderId and trading go with the scope Participant".into());
                    }
                    (OrderId(0), Some(trading)) => {
                        self.attached.add(&KillSwitch((trading == Trading::Stopped).into()));
                    }
                    (order, None) => self.attached.add(&NamedOrder(order)),
                    (_, Some(_)) => return Err("trading is for all orders: orderId must be 0".into()),
                }
                let cl_ord_id = self.id("requestId", &cancel.request_id)?;
                Request::MassCancel(MassCancel {
                    session,
                    client_seq,
                    scope,
                    reserved: [0; 3],
                    instrument,
                    account,
                    cl_ord_id,
                })
            }
            ClientMessage::IdempotentMassCancel(cancel) => {
                let instrument = cancel.instrument;
                self.attached.add(&IdempotentCancel(instrument));
                Request::MassCancel(MassCancel {
                    session,
                    client_seq,
                    scope: if instrument == InstrumentId(0) {
                        MassScope::Session
                    } else {
                        MassScope::Instrument
                    },
                    reserved: [0; 3],
                    instrument,
                    account: AccountId(0),
                    cl_ord_id: self.id("requestId", &cancel.request_id)?,
                })
            }
            ClientMessage::MassQuote(quote) if quote.action == QuoteAction::Protect => {
                return Err("the action Protect is that of a QuoteProtection: send that message".into());
            }
            ClientMessage::MassQuote(quote) => self.mass_quote(quote)?,
            ClientMessage::QuoteProtection(protection) => self.protection(protection)?,
            ClientMessage::AccountRequest(query) => {
                self.holdings(InstrumentId(0), query.account, query.first_entry, &query.request_id)?
            }
            ClientMessage::PositionsRequest(query) => {
                self.holdings(InstrumentId::ALL, query.account, query.first_entry, &query.request_id)?
            }
            ClientMessage::ContractsRequest(request) => {
                Request::Definitions(DefinitionsRequest::Contracts(request.first_instrument))
            }
            ClientMessage::QuestionsRequest(request) => {
                Request::Definitions(DefinitionsRequest::Questions(request.first_instrument))
            }
            ClientMessage::OrderStatusRequest(query) => Request::Status(StatusRequest {
                session,
                client_seq,
                instrument: InstrumentId::ALL,
                side: Side::Buy,
                reserved: [0; 3],
                cl_ord_id: self.id("originalId", &query.original_id)?,
                request: self.id("requestId", &query.request_id)?,
            }),
            ClientMessage::OpenOrdersRequest(query) => {
                let (scope, (instrument, account)) = (query.scope, subject(query.scope, query.subject)?);
                let request = self.id("requestId", &query.request_id)?;
                Request::MassStatus(MassStatusRequest {
                    session,
                    client_seq,
                    scope,
                    reserved: [0; 3],
                    instrument,
                    account,
                    request,
                })
            }
            ClientMessage::ReferenceDataRequest(request) => {
                Request::Definitions(DefinitionsRequest::Numbers(request.first_instrument))
            }
            ClientMessage::MarketsRequest(request) => {
                Request::Definitions(DefinitionsRequest::Markets(request.first_instrument))
            }
            ClientMessage::PhaseSubscription(request) => {
                Request::Definitions(DefinitionsRequest::Phases(request.subscribe))
            }
            ClientMessage::LedgerBatch(batch) => {
                self.batch(batch.token, &encode_operations(&batch.operations)?)?
            }
            ClientMessage::EncodedLedgerBatch(batch) => self.batch(batch.token, &batch.operations)?,
            _ => return Err("this message is not a request".into()),
        })
    }

    /// Builds a query for an account's holdings. The engine only echoes `instrument`, which tells any gateway the message
    /// to respond with: a PositionsReport for `ALL`, and otherwise an AccountReport.
    fn holdings(
        &mut self,
        instrument: InstrumentId,
        account: AccountId,
        first: u32,
        id: &Text,
    ) -> Result<Request, Invalid> {
        self.attached.add(&FirstHolding(first));
        Ok(Request::Holdings(MassStatusRequest {
            session: self.session,
            client_seq: CLIENT_SEQ,
            scope: MassScope::Account,
            reserved: [0; 3],
            instrument,
            account: self.account(account),
            request: self.id("requestId", id)?,
        }))
    }

    /// Checks and attaches the attributes that a request names.
    fn attach(
        &mut self,
        named: &OrderAttributes,
        terms: &OrderTerms,
        purpose: Purpose,
    ) -> Result<(), Invalid> {
        named
            .check(terms.order_type, purpose, self.rules, |attribute| attribute.name.to_owned())
            .map_err(|error| error.text)?;
        // A replace may repeat the stopPrice of the order's report, which moves nothing.
        if purpose == Purpose::New && named.trail().is_some() && terms.stop_price != Price(0) {
            return Err("stopPrice must be 0 for a trailing stop".into());
        }
        named.attach(self.attached);
        Ok(())
    }

    fn dated(&mut self, dated: &DatedRequest) -> Result<Request, Invalid> {
        let request = RequestReader { attached: self.attached, ..*self }.read(&enclosed_request(dated)?)?;
        self.attached.add(&FirstAttempt(dated.first_attempt));
        Ok(request)
    }

    #[inline(always)]
    fn new_order(
        &mut self,
        terms: OrderTerms,
        account: AccountId,
        amount: Money,
        id: &Text,
    ) -> Result<Request, Invalid> {
        let terms = self.terms(terms)?;
        if amount != Money(0) {
            if amount < Money(0) || { terms.qty } != Qty(0) {
                return Err("amount must be above 0, and goes with a quantity of 0".into());
            }
            self.attached.add(&Amount(amount));
        }
        let (session, account, cl_ord_id) = (self.session, self.account(account), self.id("requestId", id)?);
        Ok(Request::New(NewOrder { session, client_seq: CLIENT_SEQ, terms, cl_ord_id, account }))
    }

    #[inline(always)]
    fn replace(
        &mut self,
        terms: OrderTerms,
        order: OrderId,
        original: &Text,
        id: &Text,
    ) -> Result<Request, Invalid> {
        Ok(Request::Replace(ReplaceOrder {
            session: self.session,
            client_seq: CLIENT_SEQ,
            terms: self.terms(terms)?,
            cl_ord_id: self.id("requestId", id)?,
            orig_cl_ord_id: self.original(order, original)?,
        }))
    }

    /// Converts an order's terms, rejecting values that its type does not use. The engine would ignore them,
    /// and the order would not behave as the client expects.
    fn terms(&self, terms: OrderTerms) -> Result<Terms, Invalid> {
        let has_limit = matches!(terms.order_type, OrderType::Limit | OrderType::StopLimit);
        let has_stop = matches!(terms.order_type, OrderType::Stop | OrderType::StopLimit);
        if !has_limit && terms.price != Price(0) {
            Err("price must be 0 unless the orderType is Limit or StopLimit".into())
        } else if !has_stop && terms.stop_price != Price(0) {
            Err("stopPrice must be 0 unless the orderType is Stop or StopLimit".into())
        } else if terms.time_in_force != TimeInForce::GoodTillDate && terms.expire_time != Nanos(0) {
            Err("expireTime must be 0 unless the timeInForce is GoodTillDate".into())
        } else {
            Ok(terms.to_terms(self.self_trade))
        }
    }

    /// Returns the client order id of the order that a cancel or replace refers to. If the request also gives
    /// the exchange's order id, that is attached to the command and the client order id may be empty.
    fn original(&mut self, order: OrderId, text: &Text) -> Result<ClOrdId, Invalid> {
        if order == OrderId(0) {
            return self.id("originalId", text);
        }
        self.attached.add(&NamedOrder(order));
        self.id("originalId", if text.is_empty() { b"NONE" } else { text })
    }

    /// Converts an id to its fixed-size key. If the key is a hash, also attaches the full string.
    #[inline]
    fn id(&mut self, field: &str, text: &[u8]) -> Result<ClOrdId, Invalid> {
        let key = id(field, text)?;
        if key.is_hashed() {
            self.attached.add_string(text);
        }
        Ok(key)
    }

    fn account(&self, named: AccountId) -> AccountId {
        if named == AccountId(0) { self.accounts.get(self.session) } else { named }
    }

    fn mass_quote(&mut self, message: &sbe::quotes::MassQuote) -> Result<Request, Invalid> {
        if message.quotes.len() > MAX_QUOTES {
            let text = format!(
                "the message has {} entries, and {MAX_QUOTES} is the limit: split it",
                message.quotes.len()
            );
            return Err(Invalid { code: RejectCode::TooLong, text });
        }
        if message.protection_fills != 0 && message.protection_window_ms == 0 {
            return Err("protectionFills needs a protectionWindowMs above 0".into());
        }
        let quotes = message.action == QuoteAction::Quote;
        let entry = |quote: &sbe::quotes::Quote| {
            let id = if quotes { short_id("entryId", &quote.entry_id)? } else { ClOrdId::default() };
            Ok(QuoteEntry {
                name: EntryName { set: ClOrdId::default(), id, instrument: quote.instrument },
                bid: QuoteSide { price: quote.bid_price, qty: quote.bid_quantity },
                offer: QuoteSide { price: quote.offer_price, qty: quote.offer_quantity },
                refusal: 0,
            })
        };
        let entries = message.quotes.iter().map(entry).collect::<Result<Vec<_>, Invalid>>()?;
        let command = MassQuote {
            session: self.session,
            client_seq: CLIENT_SEQ,
            id: short_id("requestId", &message.request_id)?,
            account: self.account(message.account),
            protection: Protection {
                fills: message.protection_fills,
                window_ms: message.protection_window_ms,
            },
            action: message.action,
            self_trade: message.self_trade.unwrap_or(self.self_trade),
            post_only: if message.post_only { PostOnly::Yes } else { PostOnly::No },
            resets_protection: message.reset_protection,
            is_quiet: false,
            reserved: [0; 3],
        };
        Ok(Request::Quote(QuoteRequest::attach(command, &entries, self.attached)))
    }

    fn protection(&mut self, message: &QuoteProtection) -> Result<Request, Invalid> {
        let QuoteProtection {
            group_number: group,
            window_ms,
            quantity_decimals: decimals,
            quantity: qty,
            net_quantity: net_qty,
            ..
        } = *message;
        if window_ms == 0 && (group, qty, net_qty) != (0, Qty(0), Qty(0)) {
            return Err("groupNumber, quantity and netQuantity need a windowMs above 0".into());
        } else if window_ms != 0 && message.instruments.is_empty() {
            return Err("instruments is empty: name those that the limits are for".into());
        } else if decimals > MAX_QUANTITY_DECIMALS {
            return Err(format!("quantityDecimals is at most {MAX_QUANTITY_DECIMALS}").into());
        } else if window_ms != 0 {
            self.attached.add(&QuantityProtection { group, window_ms, decimals, qty, net_qty });
        }
        message.pull_at_halt.into_iter().for_each(|pulls| self.attached.add(&PullAtHalt(pulls.into())));
        message
            .pull_on_disconnect
            .into_iter()
            .for_each(|pulls| self.attached.add(&PullOnDisconnect(pulls.into())));
        let quotes = message
            .instruments
            .iter()
            .map(|named| sbe::quotes::Quote { instrument: named.instrument, ..Default::default() });
        self.mass_quote(&sbe::quotes::MassQuote {
            action: QuoteAction::Protect,
            reset_protection: message.reset_protection,
            ..sbe::quotes::MassQuote::new(message.request_id.clone(), quotes.collect())
        })
    }

    fn batch(&mut self, token: u64, operations: &[u8]) -> Result<Request, Invalid> {
        if token == 0 {
            return Err("token must be above 0".into());
        }
        let operations = Operations::read(operations).map_err(|error| match error {
            BatchError::Size if !operations.is_empty() => Invalid {
                code: RejectCode::TooLong,
                text: format!("{error}, a transfer 117 and its metadata: split it"),
            },
            _ => error.to_string().into(),
        })?;
        let command = LedgerBatch { session: self.session, client_seq: CLIENT_SEQ, token };
        let request = BatchRequest::attach(command, ClOrdId::default(), operations, self.attached);
        if self.compact_events && request.operations > 1 {
            self.attached.add(&CompactEvents { is_wanted: 1 });
        }
        Ok(Request::Ledger(LedgerRequest::Batch(request)))
    }
}

/// The API key or session on whose behalf an order request is sent, or 0 if there is none.
#[inline]
pub(crate) fn on_behalf_of(message: &ClientMessage) -> SessionId {
    match message {
        ClientMessage::NewOrder(request) => request.on_behalf_of,
        ClientMessage::DetailedOrder(request) => request.on_behalf_of,
        ClientMessage::ConditionalOrder(request) => request.on_behalf_of,
        ClientMessage::ConditionalReplace(request) => request.on_behalf_of,
        ClientMessage::DetailedReplace(request) => request.on_behalf_of,
        ClientMessage::AttributedOrder(request) => request.on_behalf_of,
        ClientMessage::AttributedReplace(request) => request.on_behalf_of,
        ClientMessage::CancelOrder(request) => request.on_behalf_of,
        ClientMessage::ReplaceOrder(request) => request.on_behalf_of,
        ClientMessage::MassCancel(request) => request.on_behalf_of,
        ClientMessage::IdempotentMassCancel(request) => request.on_behalf_of,
        ClientMessage::OrderStatusRequest(request) => request.on_behalf_of,
        ClientMessage::OpenOrdersRequest(request) => request.on_behalf_of,
        ClientMessage::DatedRequest(dated) => {
            enclosed_request(dated).as_ref().map_or(SessionId(0), on_behalf_of)
        }
        _ => SessionId(0),
    }
}

/// Decodes the request within a `DatedRequest`. It cannot be another `DatedRequest`, which bounds the
/// nesting.
fn enclosed_request(dated: &DatedRequest) -> Result<ClientMessage, Invalid> {
    use ClientMessage::{
        AttributedOrder, AttributedReplace, CancelOrder, ConditionalOrder, ConditionalReplace, DetailedOrder,
        DetailedReplace, IdempotentMassCancel, MassCancel, NewOrder, ReplaceOrder,
    };
    let bytes = &*dated.encoded_request;
    let frame = sbe::scan(bytes).map_err(|error| format!("encodedRequest: {error}"))?;
    let frame = frame
        .filter(|frame| frame.header.len == bytes.len())
        .ok_or("encodedRequest must be exactly one message")?;
    match ClientMessage::decode(frame).map_err(|error| format!("encodedRequest: {error}"))? {
        request @ (NewOrder(_)
        | DetailedOrder(_)
        | CancelOrder(_)
        | ReplaceOrder(_)
        | DetailedReplace(_)
        | ConditionalOrder(_)
        | ConditionalReplace(_)
        | AttributedOrder(_)
        | AttributedReplace(_)
        | MassCancel(_)
        | IdempotentMassCancel(_)) => Ok(request),
        _ => Err("encodedRequest must be an order, a cancel, a replace or a mass cancel".into()),
    }
}

#[inline]
fn id(field: &str, text: &[u8]) -> Result<ClOrdId, Invalid> {
    ClOrdId::key_of(text).map_err(|error| format!("{field} {error}").into())
}

/// Encodes an id that must fit into its fixed-size key. A mass quote has too many ids to attach their full
/// strings.
fn short_id(field: &str, text: &[u8]) -> Result<ClOrdId, Invalid> {
    ClOrdId::encode(text).map_err(|error| format!("{field} {error}").into())
}

#[inline]
fn name(field: &str, text: &[u8]) -> Result<AccountName, Invalid> {
    AccountName::key_of(text).map_err(|error| format!("{field} {error}").into())
}

fn subject(scope: MassScope, subject: u32) -> Result<(InstrumentId, AccountId), Invalid> {
    match (scope, subject) {
        (MassScope::Session | MassScope::Participant, 0) => Ok((InstrumentId(0), AccountId(0))),
        (MassScope::Instrument, _) => Ok((InstrumentId(subject), AccountId(0))),
        (MassScope::Account, _) => Ok((InstrumentId(0), AccountId(subject))),
        _ => Err("scope must be Instrument or Account, or Session or Participant with a subject of 0".into()),
    }
}

/// Encodes ledger operations in the log's format.
fn encode_operations(operations: &[Operation]) -> Result<Vec<u8>, Invalid> {
    let (mut bytes, mut details) =
        (Vec::with_capacity(batch::MAX_OPERATIONS_LEN), AttachmentBuffer::default());
    for (number, operation) in (1..).zip(operations) {
        encode_operation(operation, &mut details, &mut bytes).map_err(|Invalid { code, text }| Invalid {
            code,
            text: format!("operation {number}: {text}"),
        })?;
    }
    Ok(bytes)
}

/// Returns the name of a field that is set although this kind of operation does not use it.
fn unused_field(operation: &Operation) -> Option<&'static str> {
    use OperationKind::{Hold, Legs, Open, Post, Send, Transfer, Void};
    let kind = operation.kind;
    let (is_between_two, moves_money) =
        (matches!(kind, Transfer | Hold | Send), matches!(kind, Transfer | Hold | Send | Legs));
    let fields = [
        ("upToAvailable", operation.up_to_available && !matches!(kind, Transfer | Hold)),
        ("code", operation.code != 0 && !moves_money),
        ("timeoutSeconds", operation.timeout_seconds != 0 && kind != Hold),
        ("valueDate", operation.value_date != Nanos(0) && !moves_money),
        ("amount", operation.amount != Money(0) && !is_between_two && kind != Post),
        ("reference", !moves_money && operation.reference != [0; 16]),
        ("legs", !operation.legs.is_empty() && kind != Legs),
        ("fromAccount", !is_between_two && kind != Open && !operation.from_account.is_empty()),
        ("toAccount", !is_between_two && !operation.to_account.is_empty()),
        ("target", !operation.target.is_empty() && !matches!(kind, Post | Void | Send)),
    ];
    fields.into_iter().find_map(|(name, is_unused)| is_unused.then_some(name))
}

fn encode_operation(
    operation: &Operation,
    details: &mut AttachmentBuffer,
    to: &mut Vec<u8>,
) -> Result<(), Invalid> {
    let Operation { kind, currency, code, amount, reference, .. } = *operation;
    if let Some(field) = unused_field(operation) {
        return Err(format!("{field} is not allowed with the kind {kind:?}").into());
    }
    attach_details(operation, details)?;
    let mut write = |action: Action<'_>| {
        batch::Operation { is_linked: operation.linked, ..batch::Operation::new(action, details.get()) }
            .write(to);
    };
    let (debit, credit) =
        (|| name("fromAccount", &operation.from_account), || name("toAccount", &operation.to_account));
    let hold = || id("target", &operation.target);
    let id = id("operationId", &operation.operation_id)?;
    match kind {
        OperationKind::Open => write(Action::Open(&batch::Open { name: debit()?, id })),
        OperationKind::Transfer | OperationKind::Hold => write(Action::Transfer(&batch::Transfer {
            id,
            debit: debit()?,
            credit: credit()?,
            amount,
            currency,
            code,
            mode: if kind == OperationKind::Hold { TransferMode::Hold } else { TransferMode::Immediate },
            rule: if operation.up_to_available { AmountRule::UpToAvailable } else { AmountRule::Exact },
            reserved: [0; 2],
            timeout: operation.timeout_seconds,
            reference,
        })),
        OperationKind::Post | OperationKind::Void => {
            let action = if kind == OperationKind::Post { HoldAction::Post } else { HoldAction::Void };
            write(Action::Resolve(&batch::Resolve { id, hold: hold()?, amount, action, reserved: [0; 7] }));
        }
        OperationKind::Legs => write(Action::Legs(&batch::Legs { id, currency, code, reference })),
        OperationKind::Send => {
            let via = AccountName::of_cluster(&operation.target.to_string())
                .map_err(|error| format!("target {error}"))?;
            let (debit, credit) = (debit()?, credit()?);
            write(Action::Remit(&batch::Remit {
                id,
                debit,
                via,
                credit,
                amount,
                currency,
                code,
                reserved: [0; 4],
                reference,
            }));
        }
        _ => return Err(format!("the kind {kind:?} is not supported").into()),
    }
    Ok(())
}

fn attach_details(operation: &Operation, details: &mut AttachmentBuffer) -> Result<(), Invalid> {
    details.clear();
    details.add_string(&operation.operation_id);
    if operation.kind == OperationKind::Open {
        details.add_string(&operation.from_account);
    }
    if operation.kind == OperationKind::Legs {
        if !(2..=MAX_BATCH_LEGS).contains(&operation.legs.len()) {
            return Err(format!("legs must have 2 to {MAX_BATCH_LEGS} entries").into());
        }
        let leg = |leg: &sbe::ledger::Leg| {
            Ok(Leg { account: name("legAccount", &leg.leg_account)?, amount: leg.leg_amount })
        };
        let legs = operation.legs.iter().map(leg).collect::<Result<Vec<_>, Invalid>>()?;
        details.add_bytes(AttachmentKind::Legs, legs.as_bytes());
    }
    match operation.metadata.len() {
        0 => {}
        1..=MAX_METADATA_LEN => details.add_bytes(AttachmentKind::Metadata, &operation.metadata),
        len => return Err(format!("metadata has {len} bytes, and {MAX_METADATA_LEN} is the limit").into()),
    }
    if operation.value_date != Nanos(0) {
        details.add(&ValueDate { at: operation.value_date });
    }
    if operation.on_behalf_of != SessionId(0) {
        details.add(&ActsFor { key: operation.on_behalf_of, is_over_quota: 0 });
    }
    Ok(())
}

/// Validates a Logon and returns the cancel-on-disconnect policy to apply.
pub(crate) fn read_logon(
    logon: &Logon,
    min_heartbeat_secs: u64,
    max_heartbeat_secs: u64,
    configured: CancelOnDisconnect,
) -> Result<CancelOnDisconnect, String> {
    if !(min_heartbeat_secs..=max_heartbeat_secs).contains(&logon.heartbeat_seconds.into()) {
        return Err(format!("heartbeatSeconds must be {min_heartbeat_secs} to {max_heartbeat_secs}"));
    }
    match (logon.cancel_when, logon.cancel_after_ms) {
        // Treat `Never` as unspecified and use the configured policy. `Never` is encoded as 0, which is also
        // what a client's generated SBE encoder sends for a field that was not set.
        (None, 0) | (Some(CancelWhen::Never), _) => Ok(configured),
        (Some(when), after_ms @ ..=CancelOnDisconnect::MOST_AFTER_MS) => {
            Ok(CancelOnDisconnect { when, reserved: 0, after_ms })
        }
        _ => Err(format!(
            "cancelAfterMs goes with cancelWhen, and is at most {}",
            CancelOnDisconnect::MOST_AFTER_MS
        )),
    }
}

/// `ConditionalOrder` and `ConditionalReplace` call the trailing distances `trailTicks` and `trailBasisPoints`.
fn with_conditional_names(mut error: Invalid) -> Invalid {
    error.text =
        error.text.replace("trailingTicks", "trailTicks").replace("trailingBasisPoints", "trailBasisPoints");
    error
}
