//! Stops the transfers between two clusters, settles what one of them has lost, and lets them continue. All I/O is behind [`Clusters`].
//!
//! # Invariants
//! - While both links have this repair's number, only its own steps post, credit or void, and only in the histories that it has read.
//! - Each round derives its fixes from the books alone. So a repair can end anywhere, and the next one continues.
//! - The links get the positions of the last read, which has found nothing to fix. A cluster that loses a fix is stopped again.

use crate::book::{Book, Comparison, Difference, Fix, Key, describe};
use crate::comparison::{Clusters, Error, Named, Pair, in_one_history};
use crate::core::Action;
use futures_util::future::join_all;
use std::collections::BTreeMap;
use transit::{Amount, Instruction, Link, Listed, Outcome, Position, Remittance, Step, Token, derived_id};
use wire::{AccountName, ClOrdId, ParticipantId};

/// Requests that are fixed at the same time.
const AT_ONCE: usize = 32;
/// A request needs five rounds at most, but clients can repeat other lost ones meanwhile.
const MAX_ROUNDS: u64 = 50;

/// What a repair has done.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Repaired {
    /// The number of differences that it has found.
    pub found: usize,
    /// Those that remain: credits that do not say who has paid.
    pub remaining: Vec<Difference>,
}

/// How a lost debit is booked. Clients run during a repair, so the books are read again after each attempt.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Attempt {
    /// As the client's request, so that the client's retry is a repetition.
    #[default]
    Original,
    /// As a transfer under the id that it had.
    OwnId,
    /// Under an id of the repair, from the account that has sent it.
    RepairId,
    /// The same from the payer of forwarded money, whose request cannot be booked: the moved account has not received the money.
    RepairIdFromPayer,
}

struct Repair<'a, C> {
    pair: Pair<'a, C>,
    number: Token,
    round: u64,
}

/// Repairs the books of two clusters.
///
/// # Errors
/// It has not come to its end. Transfers between the two may stay stopped until a repair has.
pub async fn repair(clusters: &impl Clusters, sides: [&Named; 2]) -> Result<Repaired, Error> {
    in_one_history(async || {
        // The number after it is that of the finished repair, and must not be that of a new link.
        let number = Token(clusters.random() >> 1 | 1);
        Repair { pair: Pair::new(clusters, sides), number, round: 0 }.run().await
    })
    .await
}

impl<C: Clusters> Repair<'_, C> {
    async fn run(mut self) -> Result<Repaired, Error> {
        for side in 0..2 {
            self.link(side).await?;
        }
        // Most of the reading is done while transfers still run.
        self.pair.read_entries().await?;
        let stopped = [self.stop(0).await?, self.stop(1).await?];
        let (mut attempts, mut found) = (BTreeMap::<(usize, Key), Attempt>::new(), None);
        loop {
            self.pair.read_open().await?;
            self.pair.read_entries().await?;
            found.get_or_insert_with(|| {
                let differences = self.differences();
                differences.iter().for_each(|difference| self.pair.clusters.report(difference.to_string()));
                differences.len()
            });
            let of_side = |side: usize| {
                self.pair.books[side].fixes().into_iter().map(move |(key, fix)| ((side, key), fix))
            };
            let fixes: Vec<_> = (0..2).flat_map(of_side).collect();
            let Some(((side, _), first)) = fixes.first() else { break };
            self.round += 1;
            if self.round > MAX_ROUNDS {
                return Err(self.rejected(*side, format!("{first:?}"), "it has no effect"));
            }
            for chunk in fixes.chunks(AT_ONCE) {
                let fix = |(at, fix)| self.fix(at, fix, attempts.get(&at).copied().unwrap_or_default());
                let results = join_all(chunk.iter().map(|(at, it)| fix((*at, it)))).await;
                for ((at, _), next) in chunk.iter().zip(results) {
                    attempts.insert(*at, next?);
                }
            }
        }
        let positions = [self.pair.position(0), self.pair.position(1)];
        for (side, expected) in stopped.into_iter().enumerate() {
            let next = Link { position: positions[1 - side], repair: Token(self.number.0 + 1) };
            self.replace_link(side, expected, next).await?;
        }
        Ok(Repaired { found: found.unwrap_or(0), remaining: self.differences() })
    }

    fn differences(&self) -> Vec<Difference> {
        let mut result = Comparison::default();
        self.pair.books.iter().for_each(|book: &Book| book.compare(&book.unsettled(), &mut result));
        result.differences
    }

    fn name(&self, side: usize) -> String {
        self.pair.sides[side].name.clone()
    }

    fn rejected(&self, side: usize, what: String, reason: &str) -> Error {
        Error::Rejected { cluster: self.name(side), what, reason: reason.to_owned() }
    }

    /// The present link of a side.
    async fn link(&self, side: usize) -> Result<Link, Error> {
        let link = self.pair.poll(side, None, None).await?.link;
        if self.pair.position(side).history == Token(0) {
            return Err(Error::OldRules(self.name(side)));
        }
        link.ok_or_else(|| Error::NoTransitAccount { cluster: self.name(side), other: self.name(1 - side) })
    }

    async fn stop(&self, side: usize) -> Result<Link, Error> {
        let expected = self.link(side).await?;
        let next = Link { repair: self.number, ..expected };
        self.replace_link(side, expected, next).await.map(|()| next)
    }

    async fn replace_link(&self, side: usize, relies_on: Link, next: Link) -> Result<(), Error> {
        let id = derived_id(&[b"repair", &next.repair.0.to_le_bytes()]);
        match self.send(side, relies_on, Step::Link { id, next }).await? {
            Outcome::Done => Ok(()),
            other => Err(self.rejected(side, "the change of the link".to_owned(), &reason_of(other))),
        }
    }

    async fn send(&self, side: usize, relies_on: Link, step: Step) -> Result<Outcome, Error> {
        let action = Action::Step(Instruction { cluster: self.name(1 - side), relies_on, step });
        match self.pair.execute(side, &action).await? {
            Outcome::LinkChanged => Err(Error::TakenOver),
            outcome => Ok(outcome),
        }
    }

    async fn step(&self, side: usize, step: Step) -> Result<Outcome, Error> {
        let position = Position { seq: 0, ..self.pair.position(side) };
        self.send(side, Link { position, repair: self.number }, step).await
    }

    /// Bytes that no other step of any repair has.
    fn unique(&self, purpose: &str, (id, digest): Key) -> Vec<u8> {
        let (number, round) = (self.number.0.to_le_bytes(), self.round.to_le_bytes());
        [purpose.as_bytes(), id.text().as_bytes(), &digest, &number, &round].concat()
    }

    fn report(&self, side: usize, amount: Amount, request: &Remittance, what: &str) {
        let (from, to) = (self.name(side), self.name(1 - side));
        self.pair.clusters.report(format!("{from} to {to}: {} {what}", describe(amount, request)));
    }

    /// Executes a fix for a transfer from this side. Returns how its debit is booked next, if it still lacks one.
    async fn fix(&self, (side, key): (usize, Key), fix: &Fix, attempt: Attempt) -> Result<Attempt, Error> {
        let other_id = derived_id(&[&self.unique("credit", key)]);
        match fix {
            Fix::Post(transfer) => self.end(side, transfer, Step::Post { id: transfer.credit_id }).await?,
            Fix::Void(transfer) => {
                self.end(side, transfer, Step::Void { id: transfer.credit_id, refusal: None }).await?;
            }
            Fix::Carry(transfer @ Listed { request, amount, credit_id: id, .. }) => {
                if let Some(refusal) = self.credit(side, other_id, *amount, request).await? {
                    self.end(side, transfer, Step::Void { id: *id, refusal: Some(refusal.clone()) }).await?;
                    self.report(
                        side,
                        *amount,
                        request,
                        &format!("was rejected there ({refusal}), and is voided"),
                    );
                }
            }
            Fix::Credit { request, amount, is_id_free } => {
                let id = if *is_id_free { key.0 } else { other_id };
                if let Some(refusal) = self.credit(side, id, *amount, request).await? {
                    let id = derived_id(&[&self.unique("return", key)]);
                    match self
                        .step(side, Step::Return { id, amount: *amount, request: request.clone() })
                        .await?
                    {
                        Outcome::Done => {}
                        other => {
                            return Err(self.rejected(
                                side,
                                format!("the return of {}", describe(*amount, request)),
                                &reason_of(other),
                            ));
                        }
                    }
                    let what = format!(
                        "was rejected there ({refusal}), and is returned to {}",
                        request.from_account
                    );
                    self.report(side, *amount, request, &what);
                }
            }
            Fix::Debit { request, amount } => {
                return self.debit((side, key), *amount, request, attempt).await;
            }
        }
        Ok(attempt)
    }

    /// Posts or voids an open transfer.
    async fn end(&self, side: usize, transfer: &Listed, step: Step) -> Result<(), Error> {
        match self.step(side, step).await? {
            Outcome::Done | Outcome::Finished => Ok(()),
            other => {
                let what = format!("the post or void of {}", describe(transfer.amount, &transfer.request));
                Err(self.rejected(side, what, &reason_of(other)))
            }
        }
    }

    /// Credits a transfer from this side in the other cluster. Returns the reason if that credit is rejected for good.
    async fn credit(
        &self,
        side: usize,
        id: ClOrdId,
        amount: Amount,
        request: &Remittance,
    ) -> Result<Option<String>, Error> {
        let outcome = match self.step(1 - side, Step::Credit { id, amount, request: request.clone() }).await?
        {
            Outcome::Refused(refusal) => match self.step(1 - side, Step::Cancel { id }).await? {
                Outcome::Cancelled(known) => return Ok(known.or(Some(refusal))),
                Outcome::IdTaken => return Ok(Some(refusal)),
                other => other,
            },
            other => other,
        };
        match outcome {
            Outcome::Done | Outcome::Executed(_) => self.report(side, amount, request, "was credited"),
            other => {
                return Err(self.rejected(
                    1 - side,
                    format!("the credit of {}", describe(amount, request)),
                    &reason_of(other),
                ));
            }
        }
        Ok(None)
    }

    async fn debit(
        &self,
        (side, key): (usize, Key),
        amount: Amount,
        request: &Remittance,
        attempt: Attempt,
    ) -> Result<Attempt, Error> {
        let (sender, payer) =
            ((request.participant, request.from_account), (request.client().0, request.payer()));
        if attempt == Attempt::Original && request.original().is_some() {
            let rebook = Step::Rebook { request: request.clone() };
            let outcome = self.with_accounts(side, &[sender, payer], rebook).await?;
            if outcome == Outcome::Done {
                self.report(side, amount, request, "is booked under the client's id");
            }
            return Ok(if outcome == Outcome::IdTaken { Attempt::RepairIdFromPayer } else { Attempt::OwnId });
        }
        let repair_id = ClOrdId::of_repair(&self.unique("debit", key));
        let (id, (participant, account), next) = match attempt {
            Attempt::Original | Attempt::OwnId => (request.id, sender, Attempt::RepairId),
            Attempt::RepairId => (repair_id, sender, attempt),
            Attempt::RepairIdFromPayer => (repair_id, payer, attempt),
        };
        let mut reason = String::new();
        // The name of an account whose opening was lost may belong to another participant by now.
        for account in [account, self.substitute(participant)] {
            let debit =
                Step::Debit { id, participant: participant.0, account, amount, request: request.clone() };
            match self.with_accounts(side, &[(participant, account)], debit).await? {
                Outcome::Done => self.report(
                    side,
                    amount,
                    request,
                    &format!("was debited from {account} under the id {id}"),
                ),
                Outcome::IdTaken => {}
                other => {
                    reason = reason_of(other);
                    continue;
                }
            }
            return Ok(next);
        }
        Err(self.rejected(side, format!("the debit of {}", describe(amount, request)), &reason))
    }

    /// An account for the debts of a participant that has no other one for them.
    fn substitute(&self, participant: ParticipantId) -> AccountName {
        let digits = derived_id(&[&self.number.0.to_le_bytes(), &participant.0.to_le_bytes()]).text();
        AccountName::new(&[b"repair-", &digits.as_bytes()[..12]].concat()).expect("19 printable characters")
    }

    /// Executes a step, after opening these accounts if it lacks one.
    async fn with_accounts(
        &self,
        side: usize,
        accounts: &[(ParticipantId, AccountName)],
        step: Step,
    ) -> Result<Outcome, Error> {
        let outcome = self.step(side, step.clone()).await?;
        if outcome != Outcome::refused(wire::event::RejectReason::UnknownAccount) {
            return Ok(outcome);
        }
        for &(ParticipantId(participant), account) in accounts {
            // It may exist. If it cannot be opened, the step says so.
            self.step(side, Step::Open { participant, account }).await?;
        }
        self.step(side, step).await
    }
}

fn reason_of(outcome: Outcome) -> String {
    match outcome {
        Outcome::Refused(reason) => reason,
        other => format!("{other:?}"),
    }
}
