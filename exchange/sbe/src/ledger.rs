//! Batches of operations on the ledger, and their results.

use crate::member::{Member, write_group_header};
use crate::record::{Record, enums, records};
use crate::{Bytes, Message, Text, framing};
use exchange_messages::batch::{RefusalDetail, ValueDate};
use exchange_messages::event::RejectReason;
use exchange_messages::terms::HoldAction;
use exchange_messages::{AccountId, CurrencyId, Money, batch};
use wire::{Nanos, Outbound, Seq, SessionId};

enums! {
    /// What an [`Operation`] does.
    OperationKind {
        /// Opens the account `from_account`.
        Open = 1,
        /// Moves the amount.
        Transfer = 2,
        /// Withholds the amount, until it is posted or voided, or expires.
        Hold = 3,
        /// Moves the amount of the hold `target`, or all of it with an amount of 0, and releases the rest.
        Post = 4,
        /// Releases the hold `target`.
        Void = 5,
        /// Moves money between the accounts of its legs.
        Legs = 6,
        /// Sends the amount to an account in the cluster `target`.
        Send = 7,
    }

    /// The ledger's decision.
    Outcome {
        /// It was executed.
        Done = 1,
        /// It was executed before, and not again.
        Repeated = 2,
        /// It was not executed.
        Rejected = 3,
    }
}

records! {
    /// Operations on the ledger, executed in their order in one step. Each has its own id and result.
    #[derive(Default)]
    LedgerBatch = 20 {
        /// Comes back in the results. It is above 0, and should differ from all earlier ones of the session.
        token: u64,
        /// A field that its kind does not use is 0 or empty.
        operations: Vec<Operation>,
    }

    /// An operation on the ledger.
    Operation {
        /// What it does.
        kind: OperationKind,
        /// It succeeds or fails together with the next operation.
        linked: bool,
        /// Transfer, Hold: take what is available if that is less than the amount.
        up_to_available: bool,
        /// The number of the currency. Post and Void have that of their hold.
        currency: CurrencyId,
        /// A number of the client's own.
        code: u16,
        /// Hold: seconds after which it expires; 0 for never.
        timeout_seconds: u32,
        /// The time for which it counts in the client's books, in nanoseconds since 1970; 0 for none.
        value_date: Nanos,
        /// In the currency's smallest unit.
        amount: Money,
        /// Bytes of the client's own.
        reference: [u8; 16],
        /// The API key whose operation it is; 0 for the own session.
        on_behalf_of: SessionId,
        /// Legs: 2 to 32, whose amounts add up to zero.
        legs: Vec<Leg>,
        /// The participant uses an id once, for good. The same operation again gets the first outcome.
        operation_id: Text,
        /// The debit account, or the one to open.
        from_account: Text,
        /// The credit account.
        to_account: Text,
        /// Post, Void: the id of the hold. Send: the name of the cluster.
        target: Text,
        /// Up to 1,024 bytes. Web nodes show a JSON object of strings.
        metadata: Bytes,
    }

    /// One account of a transfer between several.
    Leg {
        /// What the account receives; below zero: what it pays.
        leg_amount: Money,
        /// Its name.
        leg_account: Text,
    }

    /// The same as a LedgerBatch, with operations as the log has them (docs/internals/wire.md). These include
    /// status, bounds, reversals, and what coordinators need.
    EncodedLedgerBatch = 21 {
        /// As in a LedgerBatch.
        token: u64,
        /// One after the other.
        operations: Bytes,
    }

    /// Results of a batch, in the order of its operations. They may be spread over several messages.
    #[derive(Default)]
    LedgerResults = 40 {
        /// The number of the last report in this message.
        report: u64,
        /// The token of the batch.
        token: u64,
        /// Nanoseconds since 1970.
        transact_time: Nanos,
        /// One for each operation, or for each leg of an executed one.
        results: Vec<LedgerResult>,
    }

    /// The result of an operation, or of one of its legs.
    #[derive(Copy)]
    LedgerResult {
        /// The place of the operation in its batch, from 1.
        number: u8,
        /// The ledger's decision.
        outcome: Outcome,
        /// Why it was rejected.
        reason: Option<RejectReason>,
        /// What the reason does not say.
        detail: Option<RefusalDetail>,
        /// The leg of this result, or the one at fault, from 1. In a transfer the payer is 1 and the
        /// receiver 2. Otherwise 0.
        leg: u8,
        /// How many results of this operation follow.
        remaining: u8,
        /// `available` and `withheld` are given.
        has_balance: bool,
        /// `to_available` is given: the receiver is the client's own account, and was paid.
        has_to_balance: bool,
        /// The currency of the amounts; 0 unless money was moved or reserved now.
        currency: CurrencyId,
        /// The number of the debit account, of that of the leg, or of the one that was opened or changed.
        account: AccountId,
        /// The number of the credit account.
        to_account: AccountId,
        /// The number of the event in the log.
        event: Outbound,
        /// The position from which reads show the effect; seq over HTTP.
        position: Outbound,
        /// The number of the earlier command with this id; 0 if there is none.
        first_request: Seq,
        /// The hash by which the engine recognises the operation.
        request_hash: u64,
        /// For coordinators: the history of this cluster. Otherwise 0.
        history: u64,
        /// What was moved or reserved, now or by the earlier command. For a leg: what its account has
        /// received.
        amount: Money,
        /// What is available to `account` afterwards.
        available: Money,
        /// What is reserved from `account` afterwards.
        withheld: Money,
        /// What is available to `to_account` afterwards.
        to_available: Money,
    }

    /// A hold has ended without an operation of this session: it has expired, or another cluster has taken or
    /// rejected the money.
    HoldEnded = 41 {
        /// The number of the report in the session.
        report: u64,
        /// The number of the event in the log.
        event: Outbound,
        /// Nanoseconds since 1970.
        transact_time: Nanos,
        /// How it has ended.
        action: HoldAction,
        /// Why the other cluster has rejected the money.
        reason: Option<RejectReason>,
        /// The currency of the amounts.
        currency: CurrencyId,
        /// What was moved.
        posted: Money,
        /// What is available again.
        released: Money,
        /// The id of the Hold or Send.
        operation_id: Text,
    }
}

impl Operation {
    /// Creates an operation with this kind and id. All other fields are zero or empty.
    #[inline]
    pub fn new(kind: OperationKind, id: impl Into<Text>) -> Self {
        Self {
            kind,
            linked: false,
            up_to_available: false,
            currency: CurrencyId(0),
            code: 0,
            timeout_seconds: 0,
            value_date: Nanos(0),
            amount: Money(0),
            reference: [0; 16],
            on_behalf_of: SessionId(0),
            legs: Vec::new(),
            operation_id: id.into(),
            from_account: Text::default(),
            to_account: Text::default(),
            target: Text::default(),
            metadata: Bytes::default(),
        }
    }

    /// Opens an account.
    pub fn open(id: impl Into<Text>, account: impl Into<Text>) -> Self {
        Self { from_account: account.into(), ..Self::new(OperationKind::Open, id) }
    }

    /// Moves money from one account to another.
    #[inline]
    pub fn transfer(
        id: impl Into<Text>,
        from: impl Into<Text>,
        to: impl Into<Text>,
        amount: Money,
        currency: CurrencyId,
    ) -> Self {
        Self {
            from_account: from.into(),
            to_account: to.into(),
            amount,
            currency,
            ..Self::new(OperationKind::Transfer, id)
        }
    }

    /// The operation's length in the log's encoding. The total for a batch must not exceed
    /// [`batch::MAX_OPERATIONS_LEN`].
    #[inline]
    #[must_use]
    pub fn log_len(&self) -> usize {
        let body = match self.kind {
            OperationKind::Open => size_of::<batch::Open>(),
            OperationKind::Transfer | OperationKind::Hold => size_of::<batch::Transfer>(),
            OperationKind::Post | OperationKind::Void => size_of::<batch::Resolve>(),
            OperationKind::Legs => size_of::<batch::Legs>(),
            OperationKind::Send => size_of::<batch::Remit>(),
        };
        let value_date = if self.value_date == Nanos(0) { 0 } else { size_of::<ValueDate>() };
        let key =
            if self.on_behalf_of == SessionId(0) { 0 } else { size_of::<exchange_messages::keys::ActsFor>() };
        let attached = |string: &Text| {
            if exchange_messages::strings::is_attached(string) { 1 + string.len() } else { 0 }
        };
        let has_name = self.kind == OperationKind::Open && self.from_account != self.operation_id;
        let strings = attached(&self.operation_id) + if has_name { attached(&self.from_account) } else { 0 };
        batch::operation_len(
            body,
            [strings, self.legs.len() * size_of::<batch::Leg>(), self.metadata.len(), value_date, key],
        )
    }

    /// Appends this operation as a group entry, to be passed to [`LedgerBatch::encode_entries`].
    #[inline]
    pub fn encode_entry(&self, to: &mut Vec<u8>) {
        self.write_record(to);
    }
}

impl LedgerBatch {
    /// Appends a batch of `count` operations that [`Operation::encode_entry`] has written.
    pub fn encode_entries(to: &mut Vec<u8>, token: u64, count: usize, entries: &[u8]) {
        framing::write(to, Self::TEMPLATE, <Self as Record>::BLOCK_LEN, |to| {
            token.write(to);
            write_group_header::<Operation>(to, count);
            to.extend_from_slice(entries);
        });
    }
}
