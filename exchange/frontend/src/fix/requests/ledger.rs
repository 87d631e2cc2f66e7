//! Parses ledger requests: OpenAccountRequest (UA), TransferRequest (UT), ResolveHoldRequest (UR),
//! TransferLegsRequest (UL) and LedgerBatchRequest (UB).
//!
//! Each request's id is an idempotency key, so a client that is unsure of the outcome can safely resend it.
//! Amounts are converted exactly and never rounded.

use super::{RejectedQuery, Rejection, read_id, read_key};
use crate::exchange::reference_data::{Currency, Instruments};
use exchange_messages::batch::{Action, Leg, Legs, MAX_BATCH_LEGS, Operation, Operations, POSTS_PAY_OUT};
use exchange_messages::command::{
    LedgerBatch, OpenAccount, ResolveHold, ResolveSent, SendMoney, TransferLegs, TransferMoney,
};
use exchange_messages::terms::{AmountRule, HoldAction, TransferMode};
use exchange_messages::{AccountName, AttachmentKind, ClOrdId, CurrencyId, Money, ParticipantId};
use fix::decimal::DecimalError;
use fix::{FieldError, Message, amount, session, tags};
use wire::text::Printable;
use wire::{AttachmentBuffer, SessionId};
use zerocopy::IntoBytes;

/// BusinessRejectReason (380): other.
const OTHER: u64 = 0;
/// BusinessRejectReason (380): unsupported message type.
const UNSUPPORTED: u64 = 3;

/// A ledger batch. Its operations are stored in the request's attachments.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct BatchRequest {
    pub(crate) command: LedgerBatch,
    /// The id by which a rejection refers to the batch.
    id: ClOrdId,
    pub(crate) operations: u32,
    only_ends_holds: bool,
    /// Whether every post in the batch was marked with [`POSTS_PAY_OUT`].
    pub(crate) posts_pay_outs: bool,
}

impl BatchRequest {
    /// Attaches the operations. Any id lookup results supplied by the client are discarded, because only the
    /// gateway's index is trusted.
    pub(crate) fn attach(
        command: LedgerBatch,
        id: ClOrdId,
        operations: Operations<'_>,
        attached: &mut AttachmentBuffer,
    ) -> Self {
        let mut request = Self { command, id, operations: 0, only_ends_holds: true, posts_pay_outs: true };
        attached.add_with(AttachmentKind::Operations, |to| {
            for Operation { action, attachments, is_linked, begins_request, .. } in operations.iter() {
                request.operations += 1;
                request.only_ends_holds &= matches!(action, Action::Resolve(_) | Action::ResolveSent(_));
                let unmarked;
                let action = match action {
                    // The mark must not reach the engine, which compares a retry with all bytes of the original.
                    Action::Resolve(resolve) if resolve.reserved == POSTS_PAY_OUT => {
                        unmarked = exchange_messages::batch::Resolve { reserved: [0; 7], ..*resolve };
                        Action::Resolve(&unmarked)
                    }
                    Action::Resolve(resolve) => {
                        request.posts_pay_outs &= resolve.action == HoldAction::Void;
                        action
                    }
                    _ => action,
                };
                Operation { is_linked, begins_request, ..Operation::new(action, attachments) }.write(to);
            }
        });
        operations.in_order().iter().for_each(|in_order| attached.add(in_order));
        request
    }
}

/// A request to the ledger.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum LedgerRequest {
    Open(OpenAccount),
    Transfer(TransferMoney),
    Resolve(ResolveHold),
    Legs(TransferLegs),
    Send(SendMoney),
    ResolveSent(ResolveSent),
    Batch(BatchRequest),
}

impl LedgerRequest {
    /// LedgerReqID (5001).
    pub(crate) fn id(&self) -> ClOrdId {
        match self {
            Self::Open(OpenAccount { request: id, .. })
            | Self::Transfer(TransferMoney { id, .. })
            | Self::Resolve(ResolveHold { id, .. })
            | Self::Legs(TransferLegs { id, .. })
            | Self::Send(SendMoney { id, .. })
            | Self::ResolveSent(ResolveSent { id, .. })
            | Self::Batch(BatchRequest { id, .. }) => *id,
        }
    }

    pub(crate) fn session(&self) -> SessionId {
        match self {
            Self::Open(request) => request.session,
            Self::Transfer(transfer) => transfer.session,
            Self::Resolve(request) => request.session,
            Self::Legs(transfer) => transfer.session,
            Self::Send(transfer) => transfer.session,
            Self::ResolveSent(request) => request.session,
            Self::Batch(batch) => batch.command.session,
        }
    }

    /// Whether the request only posts or voids holds, including those of cross-cluster transfers. Like
    /// cancels, such requests are admitted under overload.
    pub(crate) fn ends_hold(&self) -> bool {
        matches!(
            self,
            Self::Resolve(_) | Self::ResolveSent(_) | Self::Batch(BatchRequest { only_ends_holds: true, .. })
        )
    }
}

/// Parses a ledger request whose id has already been read, so that any rejection can refer to it.
struct RequestReader<'m> {
    message: &'m Message<'m>,
    instruments: &'m Instruments,
    id: ClOrdId,
}

pub(super) fn read(
    message: &Message<'_>,
    session: SessionId,
    client_seq: u32,
    instruments: &Instruments,
    attached: &mut AttachmentBuffer,
) -> Result<LedgerRequest, Rejection> {
    if message.msg_type() == b"UB" {
        let token = message.u64(tags::BATCH_ID)?;
        let id = ClOrdId::new(message.required(tags::BATCH_ID)?).ok().filter(|_| token > 0);
        let id = id.ok_or_else(|| session::out_of_range(message, tags::BATCH_ID))?;
        let reader = RequestReader { message, instruments, id };
        return reader.batch(
            LedgerBatch { session, client_seq, token },
            message.required(tags::RAW_DATA)?,
            attached,
        );
    }
    let reader = RequestReader { message, instruments, id: read_id(message, tags::LEDGER_REQ_ID)? };
    match message.msg_type() {
        b"UA" => {
            let name = reader.account_name(tags::LEDGER_ACCOUNT)?;
            Ok(LedgerRequest::Open(OpenAccount { session, client_seq, name, request: reader.id }))
        }
        b"UT" if message.get(tags::TO_CLUSTER).is_some() => {
            reader.send(session, client_seq).map(LedgerRequest::Send)
        }
        b"UT" => reader.transfer(session, client_seq).map(LedgerRequest::Transfer),
        b"UR" if message.get(tags::SENT_BY).is_some() => {
            reader.resolve_sent(session, client_seq).map(LedgerRequest::ResolveSent)
        }
        b"UR" => reader.resolve(session, client_seq).map(LedgerRequest::Resolve),
        b"UL" => reader.legs(session, client_seq, attached),
        _ => Err(Rejection::Unsupported),
    }
}

impl RequestReader<'_> {
    fn rejected(&self, reason: u64, text: String) -> Rejection {
        Rejection::Query(RejectedQuery { request: self.id, reason, text })
    }

    fn account_name(&self, tag: u32) -> Result<AccountName, Rejection> {
        self.name_of(tag, self.message.required(tag)?)
    }

    fn name_of(&self, tag: u32, value: &[u8]) -> Result<AccountName, Rejection> {
        read_key(self.message, tag, value).map(|key| zerocopy::transmute!(key))
    }

    fn transfer(&self, session: SessionId, client_seq: u32) -> Result<TransferMoney, Rejection> {
        let message = self.message;
        let (currency, known) = self.currency()?;
        let mode = match message.optional(tags::TRANSFER_MODE, |message, tag| message.char(tag))? {
            Some('2') => TransferMode::Hold,
            _ => TransferMode::Immediate,
        };
        let rule = match message.optional(tags::AMOUNT_RULE, |message, tag| message.char(tag))? {
            Some('2') => AmountRule::UpToAvailable,
            _ => AmountRule::Exact,
        };
        let timeout = self.number(tags::HOLD_TIMEOUT)?;
        if timeout > 0 && mode == TransferMode::Immediate {
            let text = "HoldTimeout(5007) is allowed with TransferMode(5006)=2 only";
            return Err(self.rejected(OTHER, text.to_owned()));
        }
        Ok(TransferMoney {
            session,
            client_seq,
            id: self.id,
            debit: self.account_name(tags::DEBIT_ACCOUNT)?,
            credit: self.account_name(tags::CREDIT_ACCOUNT)?,
            amount: self.amount(known)?,
            currency,
            code: self.number(tags::TRANSFER_CODE)?,
            mode,
            rule,
            reserved: [0; 2],
            timeout,
            reference: self.reference()?,
        })
    }

    /// Parses a cross-cluster transfer: a TransferRequest with ToCluster (5027).
    fn send(&self, session: SessionId, client_seq: u32) -> Result<SendMoney, Rejection> {
        let message = self.message;
        let misplaced = [tags::TRANSFER_MODE, tags::HOLD_TIMEOUT, tags::AMOUNT_RULE];
        if let Some(tag) = misplaced.into_iter().find(|tag| message.get(*tag).is_some()) {
            let name = tags::name(tag).unwrap_or_default();
            return Err(self.rejected(OTHER, format!("{name}({tag}) is not allowed with ToCluster(5027)")));
        }
        let (currency, known) = self.currency()?;
        let cluster = String::from_utf8_lossy(message.required(tags::TO_CLUSTER)?);
        let via = AccountName::of_cluster(&cluster)
            .map_err(|error| self.rejected(OTHER, format!("ToCluster(5027)={cluster} {error}")))?;
        Ok(SendMoney {
            session,
            client_seq,
            id: self.id,
            debit: self.account_name(tags::DEBIT_ACCOUNT)?,
            via,
            credit: self.account_name(tags::CREDIT_ACCOUNT)?,
            amount: self.amount(known)?,
            currency,
            code: self.number(tags::TRANSFER_CODE)?,
            reserved: [0; 4],
            reference: self.reference()?,
        })
    }

    /// Parses the post or void of a cross-cluster transfer: a ResolveHoldRequest with SentBy (5028).
    fn resolve_sent(&self, session: SessionId, client_seq: u32) -> Result<ResolveSent, Rejection> {
        let message = self.message;
        if message.get(tags::TRANSFER_AMOUNT).is_some() {
            let text =
                "TransferAmount(5005) is not allowed with SentBy(5028): all of the money is posted, or none";
            return Err(self.rejected(OTHER, text.to_owned()));
        }
        let action = self.action()?;
        let reason: u8 = self.number(tags::LEDGER_REJ_REASON)?;
        if reason != 0 && action == HoldAction::Post {
            let text = "LedgerRejReason(5024) is allowed with HoldAction(5012)=2 only";
            return Err(self.rejected(OTHER, text.to_owned()));
        }
        let sent = read_id(message, tags::HOLD_ID)?;
        let participant = ParticipantId(self.number(tags::SENT_BY)?);
        Ok(ResolveSent {
            session,
            client_seq,
            id: self.id,
            participant,
            sent,
            action,
            reason,
            reserved: [0; 2],
        })
    }

    /// HoldAction (5012).
    fn action(&self) -> Result<HoldAction, Rejection> {
        match self.message.char(tags::HOLD_ACTION)? {
            '1' => Ok(HoldAction::Post),
            '2' => Ok(HoldAction::Void),
            _ => Err(session::out_of_range(self.message, tags::HOLD_ACTION).into()),
        }
    }

    fn resolve(&self, session: SessionId, client_seq: u32) -> Result<ResolveHold, Rejection> {
        let message = self.message;
        let action = self.action()?;
        let amount = match (message.get(tags::TRANSFER_AMOUNT), action) {
            (None, _) => Money(0),
            (Some(_), HoldAction::Post) => self.amount(self.currency()?.1)?,
            (Some(_), _) => {
                let text =
                    "TransferAmount(5005) is allowed with HoldAction(5012)=1 only: a void releases all";
                return Err(self.rejected(OTHER, text.to_owned()));
            }
        };
        let hold = read_id(message, tags::HOLD_ID)?;
        Ok(ResolveHold { session, client_seq, id: self.id, hold, amount, action, reserved: [0; 7] })
    }

    fn batch(
        &self,
        command: LedgerBatch,
        bytes: &[u8],
        attached: &mut AttachmentBuffer,
    ) -> Result<LedgerRequest, Rejection> {
        let operations = Operations::read(bytes)
            .map_err(|error| self.rejected(UNSUPPORTED, format!("RawData(96): {error}")))?;
        Ok(LedgerRequest::Batch(BatchRequest::attach(command, self.id, operations, attached)))
    }

    /// Parses a multi-leg transfer. If it does not fit into a `TransferLegs` command, it is sent as a batch
    /// of one operation.
    fn legs(
        &self,
        session: SessionId,
        client_seq: u32,
        attached: &mut AttachmentBuffer,
    ) -> Result<LedgerRequest, Rejection> {
        let (message, id) = (self.message, self.id);
        message.required(tags::NO_LEDGER_LEGS)?;
        let (currency, known) = self.currency()?;
        // Dictionary validation ensures that each entry of the legs group starts with its account, so an
        // amount belongs to the most recent leg.
        let mut legs = Vec::<Leg>::new();
        for (tag, value) in message.fields() {
            match (tag, legs.last_mut()) {
                (tags::LEDGER_ACCOUNT, _) => {
                    legs.push(Leg { account: self.name_of(tag, value)?, amount: Money(0) });
                }
                (tags::LEG_AMOUNT, Some(leg)) => {
                    leg.amount = Money(self.parse_amount(tag, value, known)?);
                }
                _ => {}
            }
        }
        if !(2..=MAX_BATCH_LEGS).contains(&legs.len()) {
            return Err(self.rejected(OTHER, format!("NoLedgerLegs(5013) must be 2 to {MAX_BATCH_LEGS}")));
        }
        if let Some(at) = legs.iter().position(|leg| { leg.amount } == Money(0)) {
            let text = format!("LegAmount(5014) is missing or zero in leg {}", at + 1);
            return Err(self.rejected(OTHER, text));
        }
        if legs.iter().try_fold(0_i128, |sum, leg| sum.checked_add({ leg.amount }.0)) != Some(0) {
            let text = "LegAmount(5014): the amounts of all legs must add up to zero";
            return Err(self.rejected(OTHER, text.to_owned()));
        }
        let body =
            Legs { id, currency, code: self.number(tags::TRANSFER_CODE)?, reference: self.reference()? };
        let mut details = AttachmentBuffer::default();
        details.add_bytes(AttachmentKind::Legs, legs.as_bytes());
        let operation = Operation::new(Action::Legs(&body), details.get());
        if let Some(command) = operation.as_legs_command() {
            return Ok(LedgerRequest::Legs(TransferLegs { session, client_seq, ..command }));
        }
        let mut bytes = Vec::new();
        operation.write(&mut bytes);
        self.batch(LedgerBatch { session, client_seq, token: 0 }, &bytes, attached)
    }

    /// Currency (15).
    fn currency(&self) -> Result<(CurrencyId, Currency), Rejection> {
        let code = self.message.required(tags::CURRENCY)?;
        self.instruments.find_currency(code).ok_or_else(|| {
            self.rejected(OTHER, format!("Currency(15)={} is not known here", Printable(code)))
        })
    }

    /// TransferAmount (5005).
    fn amount(&self, currency: Currency) -> Result<Money, Rejection> {
        let tag = tags::TRANSFER_AMOUNT;
        match self.parse_amount(tag, self.message.required(tag)?, currency)? {
            amount if amount > 0 => Ok(Money(amount)),
            _ => Err(self.rejected(OTHER, "TransferAmount(5005) must be above zero".to_owned())),
        }
    }

    /// Parses an amount in `currency`. Excess decimal places are rejected, never rounded.
    fn parse_amount(&self, tag: u32, text: &[u8], currency: Currency) -> Result<i128, Rejection> {
        let Currency { code, decimals } = currency;
        amount::parse(text, decimals).map_err(|error| match error {
            DecimalError::Junk => session::out_of_range(self.message, tag).into(),
            DecimalError::Overflow => self.rejected(OTHER, too_large(tag)),
            DecimalError::TooManyDecimals => {
                let (name, text) = (tags::name(tag).unwrap_or_default(), Printable(text));
                let text = format!("{name}({tag})={text} has more than the {decimals} decimals of {code}");
                self.rejected(OTHER, text)
            }
        })
    }

    /// Parses an optional integer field. An absent field yields 0.
    fn number<T: TryFrom<u64> + Default>(&self, tag: u32) -> Result<T, FieldError> {
        let number = self.message.optional(tag, |message, tag| message.u64(tag))?;
        number.map_or_else(
            || Ok(T::default()),
            |number| T::try_from(number).map_err(|_| session::out_of_range(self.message, tag)),
        )
    }

    /// TransferReference (5010): 16 bytes as a UUID or in hexadecimal digits.
    fn reference(&self) -> Result<[u8; 16], Rejection> {
        let Some(text) = self.message.get(tags::TRANSFER_REFERENCE) else { return Ok([0; 16]) };
        let digits: String =
            text.iter().map(|byte| char::from(*byte)).filter(|digit| *digit != '-').collect();
        hex::FromHex::from_hex(&digits).map_err(|_| {
            let text = "TransferReference(5010) must be a UUID, or 32 hexadecimal digits";
            self.rejected(OTHER, text.to_owned())
        })
    }
}

fn too_large(tag: u32) -> String {
    format!("{}({tag}) is too large", tags::name(tag).unwrap_or_default())
}
