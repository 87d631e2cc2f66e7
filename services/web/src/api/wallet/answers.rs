//! The ledger in answers and channels.

use crate::api::account::{self, Balance};
use crate::api::problem::Code;
use crate::json::{amount, millis};
use crate::state::ExchangeState;
use crate::wallet::{Posting, PostingKind};
use serde::Serialize;
use utoipa::ToSchema;
use wire::event::RejectReason;
use wire::terms::{AccountStatus, Overdraft};
use wire::{AccountId, ClOrdId, CurrencyId, Money, Nanos, ParticipantId};
use zerocopy::TryFromBytes;

/// A request that was executed, now or before.
#[derive(Serialize, ToSchema)]
pub(crate) struct Executed {
    /// `success`; for another cluster also `pending`, and `failed` if it has refused the money. A refusal here has another HTTP
    /// status, and a `code`.
    #[serde(rename = "Status")]
    pub(crate) status: &'static str,
    /// The id of the request.
    #[serde(rename = "Transaction_id")]
    pub(crate) transaction_id: String,
    /// Why it has failed.
    #[serde(rename = "Detail", skip_serializing_if = "Option::is_none")]
    pub(crate) detail: Option<String>,
}

impl Executed {
    pub(super) fn new(id: ClOrdId) -> Self {
        Self { status: "success", transaction_id: id.to_string(), detail: None }
    }

    /// Money for another cluster, as it stands.
    pub(super) fn sent(id: ClOrdId, transfer: &TransferView) -> Self {
        let status = match transfer.status {
            TransferStatus::Pending => "pending",
            TransferStatus::Failed => "failed",
            _ => "success",
        };
        Self { status, detail: transfer.detail.clone(), ..Self::new(id) }
    }
}

/// What an account may do with its money.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum StatusName {
    /// Send and receive.
    Open,
    /// Only receive.
    ReceiveOnly,
    /// Neither.
    Frozen,
    /// Neither, for good.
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

/// An account of the ledger.
#[derive(Serialize, ToSchema)]
pub(crate) struct WalletAccount {
    /// Its name.
    pub(crate) account: String,
    /// Its number, by which operators know it.
    pub(crate) number: u32,
    /// What it may do with its money, at present.
    pub(crate) status: StatusName,
    /// Whether transfers may take it below zero, at present.
    pub(crate) overdraft: bool,
    /// The cluster where it is now, if it has moved. What is withheld here is on its way there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) moved_to: Option<String>,
    /// Its money, by currency. There is no entry for a currency that it never had.
    pub(crate) balances: Vec<Balance>,
}

impl WalletAccount {
    /// An account as it stands.
    pub(super) fn of(state: &ExchangeState, account: AccountId) -> Self {
        let balances = if state.wallet.accounts.owner_of(account).is_some() {
            let funds = state.wallet.accounts.funds(account);
            funds.into_iter().map(|(id, funds)| balance(state, id, funds.available, funds.withheld)).collect()
        } else {
            account::of_account(state, account).balances
        };
        Self::with_balances(state, account, balances)
    }

    /// An account with the balances after these postings.
    pub(super) fn after(state: &ExchangeState, account: AccountId, postings: &[Posting]) -> Self {
        let of = |posting: &Posting| balance(state, posting.currency, posting.available, posting.withheld);
        Self::with_balances(state, account, postings.iter().map(of).collect())
    }

    fn with_balances(state: &ExchangeState, account: AccountId, balances: Vec<Balance>) -> Self {
        let (status, overdraft) = state.wallet.accounts.status(account);
        Self {
            account: state.wallet.name(account),
            number: account.0,
            status: status.into(),
            overdraft: overdraft == Overdraft::Allowed,
            moved_to: state.wallet.accounts.moved_to(account),
            balances,
        }
    }
}

fn balance(state: &ExchangeState, currency: CurrencyId, available: Money, withheld: Money) -> Balance {
    let money = |value: Money| amount_of(state, currency, value);
    Balance { currency: code(state, currency), available: money(available), withheld: money(withheld) }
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
    /// Where the next page begins (`before`); absent on the last one.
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
    /// Money was withheld for a transfer.
    Hold,
    /// Withheld money was transferred.
    Post,
    /// Withheld money was released on request.
    Void,
    /// Withheld money was released since the hold's time was over.
    Expire,
    /// Money was withheld for an account of another cluster.
    Send,
}

/// A change of an account's balance.
#[derive(Serialize, ToSchema)]
pub(crate) struct PostingView {
    /// The position in the log: the number of the event.
    pub(crate) seq: u64,
    /// When, in milliseconds since the Unix epoch.
    pub(crate) time: u64,
    /// The account.
    pub(crate) account: String,
    /// Why.
    #[serde(rename = "type")]
    pub(crate) kind: PostingType,
    /// Which money.
    pub(crate) currency: String,
    /// What the account has received; below zero: what it has paid, or what was withheld.
    pub(crate) amount: String,
    /// What can be spent afterwards.
    pub(crate) available: String,
    /// What is withheld afterwards.
    pub(crate) withheld: String,
    /// The account on the other side, if there is one. Of type `send`: the one in the other cluster.
    pub(crate) other_account: Option<String>,
    /// Id of the request, if there was one.
    pub(crate) transaction_id: Option<String>,
    /// Id of the hold that ended.
    pub(crate) hold_id: Option<String>,
    /// The caller's own number.
    pub(crate) code: Option<u16>,
    /// The caller's own bytes.
    pub(crate) reference: Option<String>,
    /// The cluster that is to receive the money, if it is another one.
    pub(crate) to_cluster: Option<String>,
}

impl PostingView {
    /// The columns of a table.
    pub(super) const COLUMNS: [&str; 14] = [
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
    ];

    /// `None` for a record that changes no account of its log's owner.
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
            PostingKind::ForeignLeg | PostingKind::Refused => return None,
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
            available: money(posting.available),
            withheld: money(posting.withheld),
            other_account: posting
                .account_there()
                .map(|name| name.to_string())
                .or_else(|| (other != AccountId(0)).then(|| state.wallet.name(other))),
            transaction_id: text(posting.id),
            hold_id: hold_id(posting),
            code: own_code(posting),
            reference: own_reference(posting),
            to_cluster: cluster_of(state, posting),
        })
    }
}

fn text(id: ClOrdId) -> Option<String> {
    (!id.is_empty()).then(|| id.to_string())
}

fn hold_id(posting: &Posting) -> Option<String> {
    if posting.kind == PostingKind::Sent { None } else { text(posting.hold) }
}

/// The cluster that receives the money of a posting.
fn cluster_of(state: &ExchangeState, posting: &Posting) -> Option<String> {
    posting.account_there().and_then(|_| state.wallet.accounts.name(posting.other)?.cluster())
}

fn own_code(posting: &Posting) -> Option<u16> {
    Some(posting.code).filter(|code| *code != 0)
}

fn own_reference(posting: &Posting) -> Option<String> {
    (posting.reference != [0; 16]).then(|| format!("{:032x}", u128::from_be_bytes(posting.reference)))
}

/// Changes of balances.
#[derive(Serialize, ToSchema)]
pub(crate) struct Postings {
    /// The changes.
    pub(crate) postings: Vec<PostingView>,
    /// Where the next page begins; absent on the last one.
    pub(crate) next: Option<String>,
    /// The cluster where the account is now, if it has moved. Its later changes are there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) moved_to: Option<String>,
}

/// What became of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum TransferStatus {
    /// The money was transferred.
    Done,
    /// The money is withheld.
    Held,
    /// It was withheld, and then transferred, as far as `posted` says.
    Posted,
    /// It was withheld, and released on request.
    Voided,
    /// It was withheld, and released since its time was over.
    Expired,
    /// The request was refused for good, for the reason in `detail`.
    Refused,
    /// The money is on its way to another cluster.
    Pending,
    /// It has arrived there.
    Success,
    /// The other cluster has refused it, for the reason in `detail`, and it was released.
    Failed,
}

/// One account's part of a transfer.
#[derive(Serialize, ToSchema)]
pub(crate) struct LegView {
    /// The account.
    pub(crate) account: String,
    /// What it receives; below zero: what it pays.
    pub(crate) amount: String,
    /// Its cluster, if that is another one.
    pub(crate) cluster: Option<String>,
}

/// A transfer.
#[derive(Serialize, ToSchema)]
pub(crate) struct TransferView {
    /// Its id.
    pub(crate) transaction_id: String,
    /// What became of it.
    pub(crate) status: TransferStatus,
    /// When it was requested, in milliseconds since the Unix epoch.
    pub(crate) time: u64,
    /// The position in the log: the number of the event.
    pub(crate) seq: u64,
    /// Which money.
    pub(crate) currency: Option<String>,
    /// The accounts, those that pay first if there are two.
    pub(crate) legs: Vec<LegView>,
    /// How much of a hold was transferred.
    pub(crate) posted: Option<String>,
    /// When a hold expires, in milliseconds since the Unix epoch.
    pub(crate) expires: Option<u64>,
    /// Id of the hold that this request has ended.
    pub(crate) hold_id: Option<String>,
    /// The caller's own number.
    pub(crate) code: Option<u16>,
    /// The caller's own bytes.
    pub(crate) reference: Option<String>,
    /// Why it was refused, here or by the other cluster, for programs.
    pub(crate) refusal: Option<Code>,
    /// The same for people.
    pub(crate) detail: Option<String>,
}

impl TransferView {
    /// A transfer by its postings, and the end of its hold if there is one.
    pub(super) fn of(state: &ExchangeState, postings: &[Posting], end: Option<&Posting>) -> Option<Self> {
        let first = postings.first()?;
        let (currency, expires) = (first.currency, first.expires);
        let leg = |account: AccountId, value: Money| LegView {
            account: state.wallet.name(account),
            amount: amount_of(state, currency, value),
            cluster: None,
        };
        let legs = match first.kind {
            PostingKind::Refused | PostingKind::Void => Vec::new(),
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
        let status = match (first.kind, end.map(|end| end.kind)) {
            (PostingKind::Refused, _) => TransferStatus::Refused,
            (PostingKind::Sent, None) => TransferStatus::Pending,
            (PostingKind::Sent, Some(PostingKind::Post)) => TransferStatus::Success,
            (PostingKind::Sent, Some(_)) => TransferStatus::Failed,
            (PostingKind::Hold, None) => TransferStatus::Held,
            (PostingKind::Hold, Some(PostingKind::Post)) => TransferStatus::Posted,
            (PostingKind::Hold, Some(PostingKind::Expire)) => TransferStatus::Expired,
            (PostingKind::Hold, Some(_)) => TransferStatus::Voided,
            _ => TransferStatus::Done,
        };
        let posted = end.filter(|end| end.kind == PostingKind::Post);
        let reason = end.map_or(first.reason, |end| end.reason);
        let problem = RejectReason::try_read_from_bytes(&[reason]).ok().map(|reason| match reason {
            RejectReason::UnknownHold => super::problems::cancelled(),
            reason => super::problems::of(reason),
        });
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
            code: own_code(first),
            reference: own_reference(first),
            refusal: problem.as_ref().map(|problem| problem.code),
            detail: problem.map(|problem| problem.detail),
        })
    }
}

/// Whether an account belongs to a participant.
pub(super) fn is_owned(state: &ExchangeState, account: AccountId, owner: ParticipantId) -> bool {
    owner != ParticipantId(0) && state.wallet.owner_of(&state.ledger, account) == Some(owner)
}
