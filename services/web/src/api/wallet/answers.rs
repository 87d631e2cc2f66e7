//! The JSON representation of ledger accounts, postings and transfers, for responses and channels.

use crate::api::account;
use crate::api::problem::Code;
use crate::app::App;
use crate::json::{amount, contract_symbol, millis};
use exchange_messages::batch::{ClosedBefore, CountsAt, RefusalDetail, Reverses, ValueDate};
use exchange_messages::event::RejectReason;
use exchange_messages::terms::{AccountStatus, Overdraft};
use exchange_messages::{AccountId, AttachmentKind, ClOrdId, CurrencyId, Money, ParticipantId};
use serde::Serialize;
use std::collections::BTreeMap;
use std::io;
use utoipa::ToSchema;
use views::ExchangeState;
use views::history::{AccountMovement, LogKey, MovementKind};
use views::wallet::{Details, DetailsLog, Entries, Funds, FurtherEntry, Posting, PostingKind};
use wire::Nanos;
use zerocopy::TryFromBytes;

/// What an account may do with its money.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum StatusName {
    /// Send and receive.
    Open,
    /// Only receive.
    ReceiveOnly,
    /// Neither send nor receive.
    Frozen,
    /// Permanently closed: neither send nor receive.
    Closed,
}

impl From<AccountStatus> for StatusName {
    fn from(status: AccountStatus) -> Self {
        match status {
            AccountStatus::Open => Self::Open,
            AccountStatus::ReceiveOnly => Self::ReceiveOnly,
            AccountStatus::Frozen => Self::Frozen,
            AccountStatus::Closed => Self::Closed,
        }
    }
}

/// Client-defined key-value pairs.
type Metadata = BTreeMap<String, String>;

/// Decodes metadata as a JSON map of strings. The engine treats metadata as opaque, so a FIX client may have
/// sent arbitrary bytes; those are returned in hexadecimal under the key `hex`.
pub(crate) fn metadata(bytes: &[u8]) -> Metadata {
    serde_json::from_slice(bytes).unwrap_or_else(|_| Metadata::from([("hex".to_owned(), hex::encode(bytes))]))
}

/// An account's money in one currency.
#[derive(Serialize, ToSchema)]
pub(crate) struct WalletBalance {
    /// The currency code.
    pub(crate) currency: String,
    /// The amount available to spend.
    #[schema(format = "decimal")]
    pub(crate) available: String,
    /// The amount reserved for open orders and holds.
    #[schema(format = "decimal")]
    pub(crate) withheld: String,
    /// Total debits; holds count once posted. Absent for a trading account, and while the web node lacks the
    /// history to compute the total.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = "decimal")]
    pub(crate) debits: Option<String>,
    /// Total credits. `credits` minus `debits` equals `available` plus `withheld`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = "decimal")]
    pub(crate) credits: Option<String>,
}

/// The limits that the owner has set for a balance.
#[derive(Serialize, ToSchema)]
pub(crate) struct BalanceLimits {
    /// The currency code.
    pub(crate) currency: String,
    /// The lowest available balance that a debit may leave.
    #[schema(format = "decimal")]
    pub(crate) min_balance: Option<String>,
    /// The highest total balance that a transfer may leave.
    #[schema(format = "decimal")]
    pub(crate) max_balance: Option<String>,
}

impl BalanceLimits {
    pub(crate) fn of(
        state: &ExchangeState,
        (currency, lowest, highest): (CurrencyId, Option<Money>, Option<Money>),
    ) -> Self {
        let money = |value| amount_of(state, currency, value);
        Self {
            currency: code(state, currency),
            min_balance: lowest.map(money),
            max_balance: highest.map(money),
        }
    }
}

/// An account of the ledger.
#[derive(Serialize, ToSchema)]
pub(crate) struct WalletAccount {
    /// The account's name.
    pub(crate) account: String,
    /// The account's number, as used by operators.
    pub(crate) number: u32,
    /// The account's current status.
    pub(crate) status: StatusName,
    /// Whether transfers may currently overdraw the account.
    pub(crate) overdraft: bool,
    /// The cluster to which the account has moved, if any. Money still reserved here is in flight to it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) moved_to: Option<String>,
    /// The balance in each currency that the account has ever held.
    pub(crate) balances: Vec<WalletBalance>,
    /// The current balance limits.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    pub(crate) limits: Vec<BalanceLimits>,
    /// The current metadata, set by the account's owner.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    pub(crate) metadata: Option<Metadata>,
}

impl WalletAccount {
    /// An account with its current balances.
    pub(crate) fn of(state: &ExchangeState, account: AccountId) -> Self {
        let balances = if state.wallet.accounts.owner_of(account).is_some() {
            let funds = state.wallet.accounts.funds(account);
            funds.into_iter().map(|(id, funds)| balance(state, id, funds)).collect()
        } else {
            let without_totals = |account::Balance { currency, available, withheld }| WalletBalance {
                currency,
                available,
                withheld,
                debits: None,
                credits: None,
            };
            account::of_account(state, account).balances.into_iter().map(without_totals).collect()
        };
        Self::with_balances(state, account, balances)
    }

    /// An account with the balances after these postings.
    pub(super) fn after(state: &ExchangeState, account: AccountId, postings: &[Posting]) -> Self {
        let of = |posting: &Posting| balance(state, posting.currency, posting.funds());
        Self::with_balances(state, account, postings.iter().map(of).collect())
    }

    fn with_balances(state: &ExchangeState, account: AccountId, balances: Vec<WalletBalance>) -> Self {
        let bounds = |bounds| BalanceLimits::of(state, bounds);
        let (status, overdraft) = state.wallet.accounts.status(account);
        Self {
            account: state.wallet.name(account),
            number: account.0,
            status: status.into(),
            overdraft: overdraft == Overdraft::Allowed,
            moved_to: state.wallet.accounts.moved_to(account),
            balances,
            limits: state.wallet.accounts.bounds(account).map(bounds).collect(),
            metadata: state.wallet.accounts.metadata(account).map(metadata),
        }
    }
}

fn balance(state: &ExchangeState, currency: CurrencyId, funds: Funds) -> WalletBalance {
    let money = |value: Money| amount_of(state, currency, value);
    let total =
        |total: u128| i128::try_from(total).ok().filter(|_| !state.wallet.is_partial).map(Money).map(money);
    WalletBalance {
        currency: code(state, currency),
        available: money(funds.available),
        withheld: money(funds.withheld),
        debits: total(funds.debits()),
        credits: total(funds.credits),
    }
}

pub(super) fn code(state: &ExchangeState, currency: CurrencyId) -> String {
    state.ledger.currency(currency).map_or_else(String::new, |currency| currency.code.to_string())
}

pub(super) fn amount_of(state: &ExchangeState, currency: CurrencyId, value: Money) -> String {
    amount(value.0, state.ledger.currency(currency).map_or(0, |currency| currency.decimals))
}

/// Accounts, the newest first.
#[derive(Serialize, ToSchema)]
pub(crate) struct WalletAccounts {
    /// The accounts.
    pub(crate) accounts: Vec<WalletAccount>,
    /// The next page's cursor: pass it as `before`. Null on the last page.
    pub(crate) next: Option<String>,
}

/// Why a balance has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum PostingType {
    /// An operator paid money in.
    Deposit,
    /// An operator paid money out.
    Withdrawal,
    /// Money was transferred.
    Transfer,
    /// Money was reserved for a transfer.
    Hold,
    /// Reserved money was transferred.
    Post,
    /// Reserved money was released on request.
    Void,
    /// The hold expired and its money was released.
    Expire,
    /// Money was reserved for an account of another cluster.
    Send,
    /// Paid or received in a trade.
    Trade,
    /// A trading fee, or a rebate if the amount is positive.
    Fee,
    /// The exchange has busted or corrected a trade.
    Correction,
    /// Paid for a position in a contract at its final price.
    Settlement,
}

/// A request's metadata, value date and links to reversals.
#[derive(Default, Serialize, ToSchema)]
pub(crate) struct Annotations {
    /// Client-defined key-value pairs, visible only to the participant that sent the request.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<BTreeMap<String, String>>)]
    pub(crate) metadata: Option<Metadata>,
    /// The value date for the client's accounting, in Unix milliseconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) value_date: Option<u64>,
    /// Present if the books were closed at `value_date`: the start of the open period, at which the money counts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) counts_at: Option<u64>,
    /// Id of the transfer that this one reverses.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) reverses: Option<String>,
    /// Id of the transfer that has reversed this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) reversed_by: Option<String>,
}

impl Annotations {
    fn of(state: &ExchangeState, posting: &Posting) -> Self {
        Self { reversed_by: state.wallet.reversal_of(posting).and_then(text), ..Self::default() }
    }

    fn add(&mut self, details: &Details, is_requester: bool) {
        let attachments = details.attachments();
        self.metadata = attachments
            .get(AttachmentKind::Metadata)
            .filter(|_| is_requester)
            .map(metadata)
            .or(self.metadata.take());
        self.value_date = attachments.value().map(|ValueDate { at }| millis(at)).or(self.value_date);
        let counts_at = attachments.value().map(|CountsAt { at }| at).filter(|at| *at != CountsAt::LOG_TIME);
        let earliest = counts_at.or(attachments.value().map(|ClosedBefore { at }| at)).map(millis);
        self.counts_at =
            self.counts_at.max(earliest.filter(|at| self.value_date.is_some_and(|date| date < *at)));
        self.reverses = attachments.value().and_then(|Reverses { original }| text(original));
        self.reverses.iter_mut().for_each(|id| details.expand(id));
    }
}

/// Converts postings to their API representation, skipping those that change no balance. Their details, such
/// as metadata and long ids, are read from a separate history log. The caller must not hold the state lock.
///
/// # Errors
/// The node lacks the details, or their file cannot be read.
pub(crate) fn posting_views(app: &App, postings: &[Posting]) -> io::Result<Vec<PostingView>> {
    let log = DetailsLog::of(&app.state().history);
    let details = postings.iter().map(|posting| log.read(posting)).collect::<io::Result<Vec<_>>>()?;
    let of_holds =
        postings.iter().map(|posting| details_of_hold(app, &log, posting)).collect::<io::Result<Vec<_>>>()?;
    let view = |((posting, details), of_hold): &((&Posting, Details), Option<Details>),
                state: &ExchangeState| {
        let mut view = PostingView::of(posting, state).filter(|_| posting.changes_account())?;
        let keys = [&mut view.transaction_id, &mut view.hold_id, &mut view.other_account];
        keys.into_iter().flatten().for_each(|key| details.expand(key));
        let is_requester = is_owned(state, posting.account, posting.requester);
        for details in of_hold.iter().chain([details]) {
            view.annotations.add(details, is_requester);
            view.reference = details.reference().map(str::to_owned).or(view.reference);
        }
        Some(view)
    };
    let all: Vec<_> = postings.iter().zip(details).zip(of_holds).collect();
    Ok(app.show(&all, view).into_iter().flatten().collect())
}

/// Converts a statement's entries to their API representation, in log order. The caller must not hold the
/// state lock.
pub(crate) fn entry_views(app: &App, entries: &Entries) -> io::Result<Vec<PostingView>> {
    let mut views = posting_views(app, &entries.postings)?;
    views.extend(app.show(&entries.further, PostingView::of_further));
    views.sort_by_key(|view| view.seq);
    Ok(views)
}

/// If the posting `end` records the post, void or expiry of a hold, reads the details (metadata, reference
/// and so on) that were stored with that hold.
pub(super) fn details_of_hold(app: &App, details: &DetailsLog, end: &Posting) -> io::Result<Option<Details>> {
    let is_end = matches!(end.kind, PostingKind::Post | PostingKind::Void | PostingKind::Expire);
    let Some(number) = { end.held }.checked_sub(1).filter(|_| is_end) else { return Ok(None) };
    let log = app.state().history.log::<Posting>(LogKey::Postings(end.requester));
    log.unless_removed(number)?.map(|hold| details.read(&hold)).transpose()
}

/// A change of an account's balance.
#[derive(Serialize, ToSchema)]
pub(crate) struct PostingView {
    /// The position in the log. All postings of a transfer or a group have the same one.
    pub(crate) seq: u64,
    /// The posting time, in Unix milliseconds.
    pub(crate) time: u64,
    /// The account.
    pub(crate) account: String,
    /// The reason for the balance change.
    #[serde(rename = "type")]
    pub(crate) kind: PostingType,
    /// The currency code.
    pub(crate) currency: String,
    /// The amount: positive for a credit, negative for a debit or reservation.
    #[schema(format = "decimal")]
    pub(crate) amount: String,
    /// The available balance after this posting. Absent for deposits, withdrawals and trades of numbered accounts.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = "decimal")]
    pub(crate) available: Option<String>,
    /// The reserved balance after this posting. Absent for deposits, withdrawals and trades of numbered accounts.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = "decimal")]
    pub(crate) withheld: Option<String>,
    /// The total balance after this posting. Present only where `available` is absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(format = "decimal")]
    pub(crate) balance: Option<String>,
    /// The counterparty account, if any. For type `send`, it is in the other cluster.
    pub(crate) other_account: Option<String>,
    /// Id of the request, if there was one.
    pub(crate) transaction_id: Option<String>,
    /// Id of the hold that ended.
    pub(crate) hold_id: Option<String>,
    /// A client-defined numeric code.
    pub(crate) code: Option<u16>,
    /// The client-defined reference, as text or in hexadecimal.
    pub(crate) reference: Option<String>,
    /// The destination cluster of a cross-cluster transfer.
    pub(crate) to_cluster: Option<String>,
    /// The id of the trade that caused this posting.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) trade_id: Option<String>,
    /// The contract of a settlement.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) symbol: Option<String>,
    #[serde(flatten)]
    pub(crate) annotations: Annotations,
}

impl PostingView {
    /// The columns of the CSV format.
    pub(super) const COLUMNS: [&str; 20] = [
        "seq",
        "time",
        "account",
        "type",
        "currency",
        "amount",
        "available",
        "withheld",
        "other_account",
        "transaction_id",
        "hold_id",
        "code",
        "reference",
        "to_cluster",
        "value_date",
        "reverses",
        "reversed_by",
        "metadata",
        "trade_id",
        "balance_change",
    ];

    /// The posting as a row of the CSV format. Its `balance_change` is the change of the available and the
    /// reserved money together, so that the column sums to the balance.
    pub(super) fn csv_row(&self) -> impl Serialize {
        #[derive(Serialize)]
        struct Row<'a> {
            #[serde(flatten)]
            posting: &'a PostingView,
            balance_change: &'a str,
        }
        use PostingType::{Expire, Hold, Send, Void};
        let is_reservation = matches!(self.kind, Hold | Void | Expire | Send);
        Row { posting: self, balance_change: if is_reservation { "0" } else { &self.amount } }
    }

    fn of_further(&FurtherEntry { event, movement }: &FurtherEntry, state: &ExchangeState) -> Self {
        let AccountMovement { at, account, currency, kind, amount, balance, trade, .. } = movement;
        Self {
            seq: event.0,
            time: millis(at),
            account: state.wallet.name(account),
            kind: match kind {
                MovementKind::Deposit => PostingType::Deposit,
                MovementKind::Withdrawal => PostingType::Withdrawal,
                MovementKind::Trade => PostingType::Trade,
                MovementKind::Fee => PostingType::Fee,
                MovementKind::Correction => PostingType::Correction,
                MovementKind::Transfer => PostingType::Transfer,
                MovementKind::Settlement => PostingType::Settlement,
            },
            currency: code(state, currency),
            amount: amount_of(state, currency, Money(amount)),
            available: None,
            withheld: None,
            balance: Some(amount_of(state, currency, Money(balance))),
            other_account: None,
            transaction_id: None,
            hold_id: None,
            code: None,
            reference: None,
            to_cluster: None,
            trade_id: (trade.0 != 0).then(|| trade.to_string()),
            symbol: contract_symbol(state, movement.settled),
            annotations: Annotations::default(),
        }
    }

    /// Converts a posting to its API representation. A participant's postings also include records that
    /// change none of its balances, such as rejections; for those, returns `None`.
    pub(crate) fn of(posting: &Posting, state: &ExchangeState) -> Option<Self> {
        let kind = match posting.kind {
            PostingKind::Deposit => PostingType::Deposit,
            PostingKind::Withdrawal => PostingType::Withdrawal,
            PostingKind::Transfer | PostingKind::Leg => PostingType::Transfer,
            PostingKind::Hold => PostingType::Hold,
            PostingKind::Post => PostingType::Post,
            PostingKind::Void => PostingType::Void,
            PostingKind::Expire => PostingType::Expire,
            PostingKind::Sent => PostingType::Send,
            PostingKind::Trade => PostingType::Trade,
            PostingKind::Fee => PostingType::Fee,
            PostingKind::Correction => PostingType::Correction,
            PostingKind::Settlement => PostingType::Settlement,
            PostingKind::ForeignLeg | PostingKind::Rejected | PostingKind::Executed => return None,
        };
        let (currency, other) = (posting.currency, posting.other);
        let money = |value: Money| amount_of(state, currency, value);
        Some(Self {
            seq: { posting.event }.0,
            time: millis(posting.at),
            account: state.wallet.name(posting.account),
            kind,
            currency: code(state, currency),
            amount: money(posting.amount),
            available: Some(money(posting.available)),
            withheld: Some(money(posting.withheld)),
            balance: None,
            other_account: posting
                .account_there()
                .map(|name| name.to_string())
                .or_else(|| (other != AccountId(0)).then(|| state.wallet.name(other))),
            transaction_id: text(posting.id),
            hold_id: hold_id(posting),
            code: own_code(posting),
            reference: own_reference(posting),
            to_cluster: cluster_of(state, posting),
            trade_id: posting.trade().map(|trade| trade.to_string()),
            symbol: contract_symbol(state, posting.settled()),
            annotations: Annotations::of(state, posting),
        })
    }
}

fn text(id: ClOrdId) -> Option<String> {
    (!id.is_empty()).then(|| id.to_string())
}

fn hold_id(posting: &Posting) -> Option<String> {
    if posting.kind == PostingKind::Sent { None } else { text(posting.hold) }
}

/// The destination cluster, if the posting is a cross-cluster transfer.
fn cluster_of(state: &ExchangeState, posting: &Posting) -> Option<String> {
    posting.account_there().and_then(|_| state.wallet.accounts.name(posting.other)?.cluster())
}

fn own_code(posting: &Posting) -> Option<u16> {
    Some(posting.code).filter(|code| *code != 0)
}

fn own_reference(posting: &Posting) -> Option<String> {
    (posting.reference != [0; 16]).then(|| hex::encode(posting.reference))
}

/// Changes of balances.
#[derive(Serialize, ToSchema)]
pub(crate) struct Postings {
    /// The changes.
    pub(crate) postings: Vec<PostingView>,
    /// The next page's cursor. Null on the last page.
    pub(crate) next: Option<String>,
    /// A token to send with a later `after`, to detect whether a restore has undone these postings. Absent in
    /// a single account's history.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) history: Option<String>,
    /// The cluster to which the account has moved, if any. Later postings are in that cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) moved_to: Option<String>,
}

/// The request's status.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum TransferStatus {
    /// The money was transferred, or the account was opened or changed.
    Done,
    /// The money is reserved.
    Held,
    /// The hold was posted for the amount in `posted`.
    Posted,
    /// The hold was voided and its money released.
    Voided,
    /// The hold expired and its money was released.
    Expired,
    /// The request was permanently rejected, for the reason in `detail`.
    Refused,
    /// The money is in flight to another cluster.
    Pending,
    /// The money has arrived in the other cluster.
    Success,
    /// The other cluster rejected the transfer, for the reason in `detail`. The money was released.
    Failed,
}

/// One account's part of a transfer.
#[derive(Serialize, ToSchema)]
pub(crate) struct LegView {
    /// The account.
    pub(crate) account: String,
    /// The amount: positive for a credit, negative for a debit.
    #[schema(format = "decimal")]
    pub(crate) amount: String,
    /// The account's cluster, if different from this one.
    pub(crate) cluster: Option<String>,
}

/// A transfer.
#[derive(Serialize, ToSchema)]
pub(crate) struct TransferView {
    /// The transfer's id.
    pub(crate) transaction_id: String,
    /// The request's status.
    pub(crate) status: TransferStatus,
    /// When the transfer was requested, in Unix milliseconds.
    pub(crate) time: u64,
    /// The transfer's log position (event sequence number).
    pub(crate) seq: u64,
    /// The currency code.
    pub(crate) currency: Option<String>,
    /// The transfer's legs. With two legs, the debit comes first.
    pub(crate) legs: Vec<LegView>,
    /// How much of a hold was transferred.
    pub(crate) posted: Option<String>,
    /// When a hold expires, in milliseconds since the Unix epoch.
    pub(crate) expires: Option<u64>,
    /// Id of the hold that this request has ended.
    pub(crate) hold_id: Option<String>,
    /// Id of the request that has posted or voided this hold.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) resolved_by: Option<String>,
    /// A client-defined numeric code.
    pub(crate) code: Option<u16>,
    /// The client-defined reference, as text or in hexadecimal.
    pub(crate) reference: Option<String>,
    /// The machine-readable reason for a rejection by this cluster or the destination cluster.
    pub(crate) refusal: Option<Code>,
    /// The human-readable reason for a rejection.
    pub(crate) detail: Option<String>,
    #[serde(flatten)]
    pub(crate) annotations: Annotations,
}

/// Open holds, the newest first.
#[derive(Serialize, ToSchema)]
pub(crate) struct Holds {
    /// The holds.
    pub(crate) holds: Vec<TransferView>,
    /// The next page's cursor: pass it as `before`. Null on the last page.
    pub(crate) next: Option<String>,
}

impl TransferView {
    /// Adds the request's metadata and reference, and expands hashed ids and account names to their full
    /// strings.
    pub(super) fn with_details(mut self, details: &Details) -> Self {
        self.annotations.add(details, true);
        self.reference = details.reference().map(str::to_owned).or(self.reference);
        let accounts = self.legs.iter_mut().map(|leg| &mut leg.account);
        accounts
            .chain(&mut self.hold_id)
            .chain([&mut self.transaction_id])
            .for_each(|key| details.expand(key));
        self
    }

    /// Builds a transfer from its postings. For a resolved hold, `end` is the posting of its post, void or
    /// expiry.
    pub(super) fn of(state: &ExchangeState, postings: &[Posting], end: Option<&Posting>) -> Option<Self> {
        let first = postings.first()?;
        let (currency, expires) = (first.currency, first.expires);
        let leg = |account: AccountId, value: Money| LegView {
            account: state.wallet.name(account),
            amount: amount_of(state, currency, value),
            cluster: None,
        };
        let legs = match first.kind {
            PostingKind::Rejected | PostingKind::Void | PostingKind::Executed => Vec::new(),
            PostingKind::Leg | PostingKind::ForeignLeg => {
                postings.iter().map(|posting| leg(posting.account, posting.amount)).collect()
            }
            _ => {
                let mut credit = leg(first.other, Money(-{ first.amount }.0));
                if let Some(there) = first.account_there() {
                    (credit.account, credit.cluster) = (there.to_string(), cluster_of(state, first));
                }
                vec![leg(first.account, first.amount), credit]
            }
        };
        let has_arrived = state.wallet.repair_of(first);
        let status = match (first.kind, end.map(|end| end.kind)) {
            _ if has_arrived == Some(true) => TransferStatus::Success,
            _ if has_arrived == Some(false) => TransferStatus::Failed,
            (PostingKind::Rejected, _) => TransferStatus::Refused,
            (PostingKind::Sent, None) => TransferStatus::Pending,
            (PostingKind::Sent, Some(PostingKind::Post)) => TransferStatus::Success,
            (PostingKind::Sent, Some(_)) => TransferStatus::Failed,
            (PostingKind::Hold, None) => TransferStatus::Held,
            (PostingKind::Hold, Some(PostingKind::Post)) => TransferStatus::Posted,
            (PostingKind::Hold, Some(PostingKind::Expire)) => TransferStatus::Expired,
            (PostingKind::Hold, Some(_)) => TransferStatus::Voided,
            _ => TransferStatus::Done,
        };
        let posted = end.filter(|end| end.kind == PostingKind::Post && has_arrived != Some(false));
        let reason = end.map_or(first.reason, |end| end.reason);
        // `LinkedFailed` means that another operation of the same atomic group was rejected. Ignore that
        // detail, to match the group's original response, which gave the reason of the operation at fault.
        let detail = first.rejection_detail().filter(|detail| *detail != RefusalDetail::LinkedFailed);
        let problem = match (has_arrived, RejectReason::try_read_from_bytes(&[reason]), detail) {
            (Some(false), ..) => Some(super::problems::returned()),
            (Some(true), ..) | (_, Err(_), _) => None,
            (_, Ok(reason), _) if first.kind == PostingKind::Sent => {
                Some(super::problems::of_other_cluster(reason))
            }
            (_, Ok(RejectReason::UnknownHold), None) => Some(super::problems::cancelled()),
            (_, Ok(reason), detail) => Some(super::problems::with_detail(reason, detail)),
        };
        Some(Self {
            transaction_id: { first.id }.to_string(),
            status,
            time: millis(first.at),
            seq: { first.event }.0,
            currency: (currency != CurrencyId(0)).then(|| code(state, currency)),
            legs,
            posted: posted.map(|end| amount_of(state, currency, Money(-{ end.amount }.0))),
            expires: (expires != Nanos(0)).then(|| millis(expires)),
            hold_id: hold_id(first),
            resolved_by: end.filter(|_| first.kind == PostingKind::Hold).and_then(|end| text(end.id)),
            code: own_code(first),
            reference: own_reference(first),
            refusal: problem.as_ref().map(|problem| problem.code),
            detail: problem.map(|problem| problem.detail),
            annotations: Annotations::of(state, first),
        })
    }
}

/// Whether an account belongs to a participant.
pub(super) fn is_owned(state: &ExchangeState, account: AccountId, owner: ParticipantId) -> bool {
    owner != ParticipantId(0) && state.wallet.owner_of(&state.ledger, account) == Some(owner)
}
