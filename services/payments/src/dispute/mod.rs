//! Disputes (chargebacks): a buyer's bank takes money back, and the sellers pay until the dispute is won.
//!
//! This is a core, as `pay_in` is. The provider decides the dispute; evidence is sent at the provider's own pages.
//!
//! ```text
//!   the provider withdraws the money ──▶ whose sale was it? ──▶ each seller pays its part and of the fee
//!                                                                 │ what a seller lacks is a debt
//!   each later transaction: they get their share of what returns ◀┘
//! ```
//!
//! # Invariants
//! - What the provider has withdrawn is taken from the sellers once, also if they have less.
//! - A dispute whose payment is unknown is stopped for an operator, never dropped.

pub mod debt;
mod parts;

pub use parts::{Cost, Part, PartState, divide};

use crate::money::{Amount, Currency};
use crate::progress::Progress;
use crate::time::Time;
use std::time::Duration;

/// How often an open dispute is asked for, in case its webhook is lost.
const POLL: Duration = Duration::from_secs(24 * 3600);
/// How often its payment is looked for, and how many times. The report of a payment may come later than its dispute.
const SEARCH: Duration = Duration::from_secs(3600);
const SEARCHES: u32 = 24;

/// The state of a dispute, in the order in which they can follow each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DisputeStatus {
    /// The buyer's bank asks. No money has moved.
    Inquiry,
    /// The inquiry ended without a dispute.
    InquiryClosed,
    /// The seller can send evidence.
    EvidenceDue,
    /// The bank decides.
    UnderReview,
    /// The buyer keeps the money.
    Lost,
    /// The seller gets the money back.
    Won,
}

impl DisputeStatus {
    /// All states with their names in the database and the API.
    pub const NAMES: [(Self, &'static str); 6] = [
        (Self::Inquiry, "INQUIRY"),
        (Self::InquiryClosed, "INQUIRY_CLOSED"),
        (Self::EvidenceDue, "EVIDENCE_DUE"),
        (Self::UnderReview, "UNDER_REVIEW"),
        (Self::Lost, "LOST"),
        (Self::Won, "WON"),
    ];

    /// Whether the provider may still change it.
    #[must_use]
    pub fn is_open(self) -> bool {
        matches!(self, Self::Inquiry | Self::EvidenceDue | Self::UnderReview)
    }
}

/// A movement of the provider's balance for a dispute. The first one is the withdrawal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// Its amount in the currency of the balance, without fees. `None` before schema 6.
    pub in_balance: Option<(Amount, Currency)>,
    /// What has come back of the disputed amount with it and the earlier ones. Below zero if more was withdrawn. `None` if
    /// they have several currencies, until a person says how much it is.
    pub returned: Option<Amount>,
    /// The same for the fee.
    pub returned_fee: Amount,
}

/// Money that a buyer's bank takes back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dispute {
    /// The provider's id.
    pub id: String,
    /// The provider's id of the payment.
    pub payment: String,
    /// The checkout, once it is found.
    pub checkout: Option<String>,
    /// The disputed amount.
    pub amount: Amount,
    /// The currency.
    pub currency: Currency,
    /// The provider's fee; `None` until the provider has withdrawn the money.
    pub fee: Option<Amount>,
    /// The provider's transactions, the oldest first.
    pub transactions: Vec<Transaction>,
    /// The order to which staff have assigned it.
    pub order: Option<String>,
    /// Its state.
    pub status: DisputeStatus,
    /// What the buyer says, in the provider's words.
    pub reason: String,
    /// Until when evidence can be sent.
    pub evidence_due: Option<Time>,
    /// Who pays.
    pub parts: Vec<Part>,
    /// An operator has found that the payment belongs to another program.
    pub is_foreign: bool,
    /// How often its payment was looked for.
    pub searches: u32,
    /// When the provider is asked for it, or its payment is looked for.
    pub next_poll: Option<Time>,
    /// When the provider has opened it.
    pub created_at: Time,
    /// When it goes on.
    pub progress: Progress,
}

/// What to do next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Find the sellers of the payment.
    Locate,
    /// Take what a seller has, up to its part.
    Take(usize),
    /// Book what is missing as a debt, and the fee.
    Settle(usize),
    /// Follow the provider's next transaction: give back, or add a debt.
    Adjust(usize),
    /// Ask the provider for its state.
    Ask,
}

/// What a provider says of a dispute.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DisputeReport {
    /// The provider's id.
    pub id: String,
    /// The provider's id of the payment.
    pub payment: String,
    /// What the provider has withdrawn at first, or the disputed amount before that.
    pub amount: Amount,
    /// The currency.
    pub currency: Currency,
    /// The fee, if the money was withdrawn.
    pub fee: Option<Amount>,
    /// The provider's transactions, the oldest first.
    pub transactions: Vec<Transaction>,
    /// Its state.
    pub status: DisputeStatus,
    /// What the buyer says.
    pub reason: String,
    /// Until when evidence can be sent.
    pub evidence_due: Option<Time>,
    /// When it was opened.
    pub created_at: Time,
}

/// What happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The provider reports it: as an answer, or by a webhook in any order.
    Report(DisputeReport),
    /// The checkout, and who pays if the money was withdrawn.
    Located(String, Vec<Part>),
    /// No payment with this id is known.
    NotLocated,
    /// The seller of this part has paid so much.
    Taken(usize, Amount),
    /// The debt and the fee of this part are booked.
    Settled(usize),
    /// This part has followed the provider's transaction at this position.
    Adjusted(usize, u32),
    /// The wallet refuses a transfer of this part.
    TransferRefused(usize, String),
    /// The provider refuses something that it should do.
    Refused(String),
    /// There is no answer, or one that says to try again.
    Unanswered {
        /// What is known of it.
        reason: String,
        /// How long to wait at least.
        wait: Option<Duration>,
    },
}

impl Dispute {
    /// A dispute that the provider reports for the first time.
    #[must_use]
    pub fn new(report: DisputeReport, now: Time) -> Self {
        let mut new = Self {
            id: report.id.clone(),
            payment: report.payment.clone(),
            checkout: None,
            amount: report.amount,
            currency: report.currency,
            fee: None,
            transactions: Vec::new(),
            order: None,
            status: DisputeStatus::Inquiry,
            reason: String::new(),
            evidence_due: None,
            parts: Vec::new(),
            is_foreign: false,
            searches: 0,
            next_poll: Some(now.after(POLL)),
            created_at: report.created_at,
            progress: Progress::new(now),
        };
        new.handle(now, Input::Report(report));
        new
    }

    /// What the provider has returned of the amount and of the fee. `None` until that is known of a second transaction.
    #[must_use]
    pub fn returned(&self) -> Option<Cost> {
        let mut later = self.transactions.iter().skip(1).rev();
        later.find_map(|last| Some(Cost { amount: last.returned?, fee: last.returned_fee }))
    }

    /// Whether a person must say how much the provider has returned.
    #[must_use]
    pub fn needs_returned_amount(&self) -> bool {
        self.transactions.iter().any(|transaction| transaction.returned.is_none())
    }

    /// A person says how much the provider has returned in all.
    pub fn set_returned(&mut self, amount: Amount, now: Time) {
        for transaction in &mut self.transactions {
            transaction.returned.get_or_insert(amount);
        }
        self.resume(now);
    }

    /// Says what to do next. Store the state before you do it.
    pub fn plan(&mut self, now: Time) -> Option<Action> {
        if self.progress.is_waiting(now) {
            return None;
        }
        let action = self.next_action(now);
        if self.progress.stopped.is_none() {
            self.progress.due = if action.is_some() { Some(now) } else { self.next_poll };
        }
        action
    }

    fn next_action(&mut self, now: Time) -> Option<Action> {
        let is_due = self.next_poll.is_none_or(|at| at <= now);
        if self.is_foreign {
            self.next_poll = None;
            return None;
        }
        if self.checkout.is_none() {
            // The first search comes at once.
            if self.searches == 0 || (is_due && self.searches < SEARCHES) {
                return Some(Action::Locate);
            }
            if !is_due {
                return None;
            }
            self.next_poll = None;
            if self.fee.is_some() {
                self.progress.stop(format!(
                    "the provider has withdrawn money for the payment {}, which is not known here: if it belongs to another program, give the dispute up",
                    self.payment
                ));
            }
            return None;
        }
        // The fee is known only once the money was withdrawn.
        if self.fee.is_some() && self.parts.is_empty() && !self.amount.is_zero() {
            return Some(Action::Locate);
        }
        for (index, part) in self.parts.iter().enumerate() {
            let next = self.transactions.get(part.applied as usize);
            match part.state {
                PartState::Due => return Some(Action::Take(index)),
                PartState::Taken => return Some(Action::Settle(index)),
                _ if next.is_some_and(|next| next.returned.is_some()) => return Some(Action::Adjust(index)),
                PartState::Settled | PartState::GivenBack => {}
            }
        }
        if self.needs_returned_amount() {
            self.progress.stop(format!(
                "the provider's transactions have several currencies: look up how much of the disputed amount it has returned, then run `payments dispute {} --returned AMOUNT`",
                self.id
            ));
            return None;
        }
        let awaits_money = self.status == DisputeStatus::Won && self.transactions.len() == 1;
        if !self.status.is_open() && !awaits_money {
            // Nothing more happens, unless a file says so.
            self.next_poll = self.next_poll.filter(|at| *at <= now);
            return self.next_poll.map(|_| Action::Ask);
        }
        is_due.then_some(Action::Ask)
    }

    /// Takes an answer or an event. Both may come twice, late and in any order.
    pub fn handle(&mut self, now: Time, input: Input) {
        if let Input::Unanswered { reason, wait } = input {
            return self.progress.retry_later(&self.id, now, &reason, wait);
        }
        self.progress.go_on(now);
        let mut advance = |index: usize, from: PartState, to: PartState, taken: Option<Amount>| {
            if let Some(part) = self.parts.get_mut(index).filter(|part| part.state == from) {
                part.state = to;
                part.taken = taken.unwrap_or(part.taken);
            }
        };
        match input {
            Input::Report(report) => self.handle_report(now, report),
            Input::Located(checkout, parts) => {
                self.checkout = Some(checkout);
                if self.parts.is_empty() {
                    self.parts = parts;
                }
                self.next_poll = Some(now.after(POLL));
            }
            Input::NotLocated => {
                self.searches += 1;
                self.next_poll = Some(now.after(SEARCH));
            }
            Input::Taken(index, amount) => {
                advance(index, PartState::Due, PartState::Taken, Some(amount));
            }
            Input::Settled(index) => advance(index, PartState::Taken, PartState::Settled, None),
            Input::Adjusted(index, position) => {
                if self.parts.get(index).is_some_and(|part| part.applied == position) {
                    let is_back = position > 0 && self.cost(index, position + 1).amount.is_zero();
                    let part = &mut self.parts[index];
                    part.applied += 1;
                    part.state = if is_back { PartState::GivenBack } else { PartState::Settled };
                }
            }
            Input::TransferRefused(index, reason) => {
                if let Some(part) = self.parts.get_mut(index) {
                    part.refusals += 1;
                }
                self.progress.stop(reason);
            }
            Input::Refused(reason) => self.progress.stop(reason),
            Input::Unanswered { .. } => {}
        }
    }

    fn handle_report(&mut self, now: Time, report: DisputeReport) {
        // Webhooks come in any order: a state never goes back.
        if report.status >= self.status {
            self.status = report.status;
            self.evidence_due = report.evidence_due;
            self.reason = report.reason;
        }
        // The fee of the withdrawal counts: a later report may have it returned.
        if self.fee.is_none() {
            (self.amount, self.fee) = (report.amount, report.fee);
        }
        let known = self.transactions.len();
        self.transactions.extend(report.transactions.into_iter().skip(known));
        if self.checkout.is_some() {
            self.next_poll = Some(now.after(POLL));
        }
    }

    /// The provider's files show something that is not known here: it is asked at once.
    pub fn ask_again(&mut self, now: Time) {
        self.next_poll = Some(now);
        if self.progress.stopped.is_none() {
            self.progress.due = Some(now);
        }
    }

    /// An operator has found that the payment belongs to another program. `false` if it is known here.
    pub fn give_up(&mut self, now: Time) -> bool {
        self.is_foreign = self.checkout.is_none();
        if self.is_foreign {
            self.resume(now);
        }
        self.is_foreign
    }

    /// Goes on after an operator has looked at it.
    pub fn resume(&mut self, now: Time) {
        self.progress.resume(now);
        self.searches = 0;
    }
}
