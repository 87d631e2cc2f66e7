//! Disputes (chargebacks): the buyer's bank reclaims a payment. The sellers bear the cost, and are repaid if
//! the dispute is won.
//!
//! Like `pay_in`, this is a state machine without I/O. It only mirrors the provider's money movements:
//! evidence is submitted, and the dispute decided, at the provider.
//!
//! ```text
//!   the provider withdraws the money ──▶ whose sale was it? ──▶ each seller pays its part and of the fee
//!                                                                 │ what a seller lacks is a debt
//!   each later transaction: they get their share of what returns ◀┘
//! ```
//!
//! # Invariants
//! - The provider's withdrawal is charged to the sellers exactly once. A shortfall becomes a debt.
//! - A withdrawal for an unknown payment is dead-lettered for an operator, never dropped.
//! - Money that comes back goes to whoever bore its loss. A payer who lost the same money twice, by a refund
//!   and by the dispute, is repaid before the others (`returns`). If the payer's debt was written off, the
//!   marketplace bore the loss and is repaid before the payer (`shortfalls`).

pub mod debt;
mod holds;
mod parts;
mod returns;
pub mod shortfalls;

pub use parts::{Cost, Part, PartState, divide};

use crate::money::{Amount, Currency};
use crate::progress::Progress;
use crate::time::Time;
use std::collections::BTreeMap;
use std::time::Duration;

/// The interval for polling an open dispute, in case its webhook is lost.
const POLL: Duration = Duration::from_secs(24 * 3600);
/// If a dispute names a payment that the database does not have, the search for it is repeated at this
/// interval, up to `SEARCHES` times. The provider's report of the payment may arrive after the dispute.
const SEARCH: Duration = Duration::from_secs(3600);
const SEARCHES: u32 = 24;

/// The status of a dispute. It usually advances in declaration order, but an appeal moves it backwards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DisputeStatus {
    /// The buyer's bank has opened an inquiry. No money has moved.
    Inquiry,
    /// The inquiry ended without a dispute.
    InquiryClosed,
    /// The seller can send evidence.
    EvidenceDue,
    /// The bank is reviewing the evidence.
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

    /// Whether the dispute still awaits a decision.
    #[must_use]
    pub fn is_open(self) -> bool {
        matches!(self, Self::Inquiry | Self::EvidenceDue | Self::UnderReview)
    }
}

/// A movement of the provider's balance for a dispute. The first one is the withdrawal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// The transaction's amount, without fees, in the currency of our balance at the provider. `None` if it
    /// was stored before version 6 of the database schema.
    pub in_balance: Option<(Amount, Currency)>,
    /// How much of the disputed amount the provider has returned in total, up to and including this
    /// transaction. Negative if the provider has withdrawn more money instead. If the transactions mix
    /// currencies, this is `None` until staff enter the amount.
    pub returned: Option<Amount>,
    /// How much of the dispute fee the provider has returned in total, up to and including this transaction.
    pub returned_fee: Amount,
}

/// A chargeback: a payment that the buyer's bank reclaims.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dispute {
    /// The provider's id of the dispute.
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
    /// The order to which staff have assigned the dispute, if any. That order then bears the dispute instead
    /// of all the checkout's orders.
    pub order: Option<String>,
    /// The dispute's status at the provider.
    pub status: DisputeStatus,
    /// The provider's reason code for the buyer's claim.
    pub reason: String,
    /// The deadline for submitting evidence.
    pub evidence_due: Option<Time>,
    /// The shares of the accounts that bear the dispute.
    pub parts: Vec<Part>,
    /// Whether an operator has decided that the disputed payment belongs to another program that shares our
    /// provider account. The service then ignores the dispute.
    pub is_foreign: bool,
    /// The number of unsuccessful searches for the disputed payment.
    pub searches: u32,
    /// When to poll the provider next, or to search for the payment again.
    pub next_poll: Option<Time>,
    /// When the provider opened the dispute.
    pub created_at: Time,
    /// The due time, backoff and dead-letter state.
    pub progress: Progress,
}

/// The next step that the executor must perform for a dispute. An index refers to the dispute's `parts`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Find the sellers of the payment.
    Locate,
    /// Debit the account's available balance, up to its share.
    Take(usize),
    /// Book the fee, and book any shortfall as a debt.
    Settle(usize),
    /// Prepare to split money that the provider returns. For each part (one account's share of the dispute),
    /// find out how much of it the account had also refunded to the buyer, and what the wallet has already
    /// repaid to it.
    FindRefunded,
    /// Apply the provider's next transaction to this part, by repaying the account or adding to its debt.
    Adjust(usize),
    /// Poll the dispute's state at the provider.
    Ask,
}

/// A dispute as reported by the provider.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DisputeReport {
    /// The provider's id of the dispute.
    pub id: String,
    /// The provider's id of the payment.
    pub payment: String,
    /// The amount of the provider's first withdrawal, or the disputed amount if nothing has been withdrawn
    /// yet.
    pub amount: Amount,
    /// The currency.
    pub currency: Currency,
    /// The fee, if the money was withdrawn.
    pub fee: Option<Amount>,
    /// Whether the provider gave a fee that cannot be read. It counts as zero until staff have booked it.
    pub has_unreadable_fee: bool,
    /// The provider's transactions, the oldest first.
    pub transactions: Vec<Transaction>,
    /// The dispute's status.
    pub status: DisputeStatus,
    /// The provider's reason code for the buyer's claim.
    pub reason: String,
    /// The deadline for submitting evidence.
    pub evidence_due: Option<Time>,
    /// When it was opened.
    pub created_at: Time,
}

/// A response or event that drives the dispute state machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input {
    /// The provider reported the dispute in a webhook or a list. Such reports can arrive out of order.
    Report(DisputeReport),
    /// The provider has answered [`Action::Ask`] with its current object. The time is the dispute's
    /// `next_poll` when it was asked.
    Current(DisputeReport, Option<Time>),
    /// The payment was found. Carries its checkout id and, if the money has been withdrawn, the parts that
    /// bear the dispute.
    Located(String, Vec<Part>),
    /// No payment with this id is known.
    NotLocated,
    /// The account of the part at this index was debited by this amount.
    Taken(usize, Amount),
    /// For the part at this index, the fee has been booked, and so has the debt for anything that its account
    /// could not pay.
    Settled(usize),
    /// The values for [`Part::refunded`] and [`Part::transferred`], each in the order of the parts.
    Refunded(Vec<Amount>, Vec<BTreeMap<u32, Amount>>),
    /// The wallet has applied one of the provider's transactions to one account's share of the dispute.
    /// Carries the index into `parts`, then the index into `transactions`.
    Adjusted(usize, u32),
    /// The wallet permanently rejected a transfer for the part at this index, for this reason.
    TransferRefused(usize, String),
    /// The provider permanently rejected a request, or the wallet has already executed a transfer with the
    /// same id but different amounts.
    Refused(String),
    /// The request got no response, or a retryable error.
    Unanswered {
        /// A description of the failure.
        reason: String,
        /// The minimum delay before a retry.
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
        new.handle(now, Input::Current(report, new.next_poll));
        new
    }

    /// How much of the amount and the fee the provider has returned. `None` until a transaction after the
    /// initial withdrawal has a known amount.
    #[must_use]
    pub fn returned(&self) -> Option<Cost> {
        let mut later = self.transactions.iter().skip(1).rev();
        later.find_map(|last| Some(Cost { amount: last.returned?, fee: last.returned_fee }))
    }

    /// Whether staff must enter the returned amount, because the provider's transactions mix currencies.
    #[must_use]
    pub fn needs_returned_amount(&self) -> bool {
        self.transactions.iter().any(|transaction| transaction.returned.is_none())
    }

    /// Records the total that the provider has returned, as entered by staff, and resumes the dispute.
    pub fn set_returned(&mut self, amount: Amount, now: Time) {
        for transaction in &mut self.transactions {
            transaction.returned.get_or_insert(amount);
        }
        self.resume(now);
    }

    /// Returns the next action. The caller must persist the dispute before performing it.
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
            // The first search does not wait for `next_poll`.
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
        // Each account's share of the dispute includes the fee, which is known only once the provider has
        // withdrawn the money. If the payment was located before that, locate it again to compute the shares.
        if self.fee.is_some() && self.parts.is_empty() && !self.amount.is_zero() {
            return Some(Action::Locate);
        }
        // Book each of the provider's transactions for all parts before the next one. After a database restore,
        // the steps that the wallet has already executed then come before those that must wait.
        let steps = (0..self.parts.len()).filter_map(|index| self.next_step(index));
        if let Some((_, action)) = steps.min_by_key(|(transaction, _)| *transaction) {
            return Some(action);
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
            // Stop polling a closed dispute, unless reconciliation has requested a poll through `ask_again`.
            self.next_poll = self.next_poll.filter(|at| *at <= now);
            return self.next_poll.map(|_| Action::Ask);
        }
        is_due.then_some(Action::Ask)
    }

    /// The next step of the part at `index`, with the index of the provider's transaction that it books.
    fn next_step(&self, index: usize) -> Option<(u32, Action)> {
        let part = &self.parts[index];
        match part.state {
            PartState::Due => Some((0, Action::Take(index))),
            PartState::Taken => Some((0, Action::Settle(index))),
            PartState::Settled | PartState::GivenBack => {
                self.transactions.get(part.applied as usize)?.returned?;
                // Returned money is split according to what each account had also refunded. Read the refunds
                // at the first return and no earlier, because a pending refund often fails after the dispute
                // opens.
                let is_first_return = part.applied == 1 && part.refunded.is_none();
                Some((
                    part.applied,
                    if is_first_return { Action::FindRefunded } else { Action::Adjust(index) },
                ))
            }
        }
    }

    /// Applies a response or an event. Inputs may be duplicated, delayed or reordered.
    pub fn handle(&mut self, now: Time, input: Input) {
        if let Input::Unanswered { reason, wait } = input {
            return self.progress.retry_later(&self.id, now, &reason, wait);
        }
        self.progress.go_on(now);
        let mut advance = |index: usize, from: PartState, to: PartState, taken: Option<Amount>| {
            if let Some(part) = self.parts.get_mut(index).filter(|part| part.state == from) {
                part.state = to;
                part.taken = taken.unwrap_or(part.taken);
                part.confirm_hold();
            }
        };
        match input {
            Input::Report(report) => {
                // A report that changes the state may be older than what is stored, so the provider is asked.
                if (report.status, report.evidence_due) != (self.status, self.evidence_due) {
                    self.next_poll = Some(now);
                }
                self.handle_report(report.status >= self.status, report);
            }
            Input::Current(report, asked_for) => {
                // If a webhook has arrived during the request, the answer may be older, so ask once more.
                if self.next_poll == asked_for {
                    self.next_poll = Some(now.after(POLL));
                }
                self.handle_report(true, report);
            }
            Input::Located(checkout, parts) => {
                self.checkout = Some(checkout);
                if self.parts.is_empty() {
                    self.parts = parts;
                }
                self.next_poll.get_or_insert(now);
            }
            Input::NotLocated => {
                self.searches += 1;
                self.next_poll = Some(now.after(SEARCH));
            }
            Input::Taken(index, amount) => {
                advance(index, PartState::Due, PartState::Taken, Some(amount));
            }
            Input::Settled(index) => advance(index, PartState::Taken, PartState::Settled, None),
            Input::Refunded(amounts, transferred) => {
                for ((part, amount), transferred) in self.parts.iter_mut().zip(amounts).zip(transferred) {
                    // Set these values only once, before any returned money has been applied to this part.
                    // They determine how that money is split, and the split must not change after transfers
                    // were based on it.
                    if part.applied <= 1 && part.refunded.is_none() {
                        (part.refunded, part.transferred) = (Some(amount), transferred);
                    }
                }
            }
            Input::Adjusted(index, position) => {
                if self.parts.get(index).is_some_and(|part| part.applied == position) {
                    let is_back = position > 0 && self.cost(index, position + 1).amount.is_zero();
                    let part = &mut self.parts[index];
                    part.applied += 1;
                    part.confirm_hold();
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

    fn handle_report(&mut self, takes_status: bool, report: DisputeReport) {
        if takes_status {
            self.status = report.status;
            self.evidence_due = report.evidence_due;
            self.reason = report.reason;
        }
        // Keep the amount and fee of the initial withdrawal. A later report may show the fee as returned.
        if self.fee.is_none() {
            (self.amount, self.fee) = (report.amount, report.fee);
        }
        let known = self.transactions.len();
        self.transactions.extend(report.transactions.into_iter().skip(known));
    }

    /// Schedules an immediate poll, because the provider's files show something that our records lack.
    pub fn ask_again(&mut self, now: Time) {
        self.next_poll = Some(now);
        if self.progress.stopped.is_none() {
            self.progress.due = Some(now);
        }
    }

    /// Marks the dispute as belonging to another program that shares our provider account, at an operator's
    /// request. Returns `false` if the payment is one of ours.
    pub fn give_up(&mut self, now: Time) -> bool {
        self.is_foreign = self.checkout.is_none();
        if self.is_foreign {
            self.resume(now);
        }
        self.is_foreign
    }

    /// Resumes the dispute at an operator's request, and restarts the search for its payment if needed.
    pub fn resume(&mut self, now: Time) {
        self.progress.resume(now);
        self.searches = 0;
    }
}
