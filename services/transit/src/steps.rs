//! Translates a coordinator's steps into ledger operations, and the engine's responses into outcomes.
//!
//! Each step is a single operation, so it is atomic. It is also fenced: it names the state of the link to the
//! other cluster that it relies on, and the engine rejects it if the link has changed. A delayed step
//! therefore cannot act on information that a restore or repair has superseded.

use crate::{Amount, Entry, Link, Position, Remittance, Token, derived_id};
use exchange_messages::batch::{Action, Operation, Partner, Rebook, RefusalDetail};
use exchange_messages::event::RejectReason;
use exchange_messages::terms::{AmountRule, HoldAction, TransferMode};
use exchange_messages::{
    AccountName, AttachmentKind, ClOrdId, CurrencyCode, CurrencyId, Money, ParticipantId, batch,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::AttachmentBuffer;
use zerocopy::{IntoBytes, TryFromBytes};

/// The maximum number of steps in one request.
pub const MAX_STEPS: usize = 250;

/// Steps for one cluster. Each is executed or rejected by itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = LinkSteps)]
pub struct Steps {
    /// The steps.
    #[schema(min_items = 1, max_items = 250)]
    pub steps: Vec<Instruction>,
}

/// A step, and the condition under which it is executed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = LinkInstruction)]
pub struct Instruction {
    /// The other cluster.
    pub cluster: String,
    /// The event there on which the step depends. During a repair: the history of this cluster. For `link`:
    /// the present link.
    pub relies_on: Link,
    /// What to do.
    pub step: Step,
}

/// What a coordinator or a repair does in a cluster. The last four need a running repair.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
#[schema(as = LinkStep)]
pub enum Step {
    /// Replaces the link.
    Link {
        /// The id of this request.
        #[serde(with = "crate::id_text")]
        #[schema(value_type = String)]
        id: ClOrdId,
        /// The new link.
        next: Link,
    },
    /// Credits a transfer from the other cluster.
    Credit {
        /// The id of the credit.
        #[serde(with = "crate::id_text")]
        #[schema(value_type = String)]
        id: ClOrdId,
        /// The amount.
        #[schema(value_type = String)]
        amount: Amount,
        /// As listed.
        #[schema(value_type = String)]
        request: Remittance,
    },
    /// Makes sure that no credit with this id is executed from now on, and reports whether one was.
    Cancel {
        /// The id of the credit.
        #[serde(with = "crate::id_text")]
        #[schema(value_type = String)]
        id: ClOrdId,
    },
    /// Posts a transfer to the other cluster.
    Post {
        /// The id of its credit.
        #[serde(with = "crate::id_text")]
        #[schema(value_type = String)]
        id: ClOrdId,
    },
    /// Voids it.
    Void {
        /// The id of its credit.
        #[serde(with = "crate::id_text")]
        #[schema(value_type = String)]
        id: ClOrdId,
        /// Why the other cluster has rejected it.
        refusal: Option<String>,
    },
    /// Books the client's original request again, under the client's participant and id.
    Rebook {
        /// As its credit has carried it.
        #[schema(value_type = String)]
        request: Remittance,
    },
    /// Books a transfer to the other cluster that settles a credit there.
    Debit {
        /// The id of the transfer.
        #[serde(with = "crate::id_text")]
        #[schema(value_type = String)]
        id: ClOrdId,
        /// The participant in whose name it is booked.
        participant: u32,
        /// The debit account.
        #[serde(with = "crate::name_text")]
        #[schema(value_type = String)]
        account: AccountName,
        /// The amount.
        #[schema(value_type = String)]
        amount: Amount,
        /// As the credit has carried it.
        #[schema(value_type = String)]
        request: Remittance,
    },
    /// Opens an account whose opening was lost.
    Open {
        /// Its owner.
        participant: u32,
        /// Its name.
        #[serde(with = "crate::name_text")]
        #[schema(value_type = String)]
        account: AccountName,
    },
    /// Returns a posted transfer to its debit account.
    Return {
        /// The id of this request.
        #[serde(with = "crate::id_text")]
        #[schema(value_type = String)]
        id: ClOrdId,
        /// The amount.
        #[schema(value_type = String)]
        amount: Amount,
        /// As listed.
        #[schema(value_type = String)]
        request: Remittance,
    },
}

/// The answers to steps, in their order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = LinkStepResults)]
pub struct StepResults {
    /// One for each step.
    pub results: Vec<StepResult>,
}

/// The answer to a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = LinkStepResult)]
pub struct StepResult {
    /// What has happened.
    pub outcome: Outcome,
    /// The event that says so. Null if the web node has answered by itself.
    pub position: Option<Position>,
}

/// What has become of a step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = LinkOutcome)]
pub enum Outcome {
    /// It was executed, now or before.
    Done,
    /// It was rejected for this reason, and repeating it does not help.
    Refused(String),
    /// Its id was used for something else, or by a rejection.
    IdTaken,
    /// To `cancel`: the credit was not executed, and never will be. With the reason, if it was rejected
    /// before.
    Cancelled(Option<String>),
    /// To `cancel`: this was executed under the id.
    Executed(Box<Entry>),
    /// To `post` and `void`: the transfer is not open.
    Finished,
    /// The link is in another state than `relies_on`. Nothing was done.
    LinkChanged,
    /// It is not known, or cannot be done now, for this reason. Repeat it.
    Later(String),
}

/// The cluster state that a web node needs to translate a step into a ledger operation.
pub trait Ledger {
    /// The participant under which the coordinators act.
    fn coordinators(&self) -> ParticipantId;
    /// The id of this cluster's current history, which changes with every failover or restore.
    fn history(&self) -> Token;
    /// Whether the engines accept a transfer's client reference as a string, in addition to its fixed 16-byte
    /// form.
    fn has_text_references(&self) -> bool {
        false
    }
    /// Looks up a currency's id and number of decimal places.
    fn currency(&self, code: CurrencyCode) -> Option<(CurrencyId, u8)>;
    /// Looks up an open transfer by transit account and credit id. Returns its participant, that
    /// participant's id for it, and the event at which it was sent.
    fn open_transfer(&self, via: AccountName, credit_id: ClOrdId) -> Option<(ParticipantId, ClOrdId, u64)>;
}

/// The engine's rejection of an operation.
pub type Refusal = (RejectReason, Option<RefusalDetail>);

/// What the log records about the request that consumed an idempotency key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UsedId {
    /// The rejection reason, if that request was rejected.
    pub refusal: Option<RejectReason>,
    /// The fingerprint of that request's operation. `None` if it predates rules version 6.
    pub fingerprint: Option<u64>,
    /// The resulting credit or return, if the request that consumed the key was a transfer out of the transit
    /// account.
    pub entry: Option<Entry>,
}

impl Outcome {
    /// A rejection for this reason.
    #[must_use]
    pub fn refused(reason: RejectReason) -> Self {
        Self::Refused(name_of(reason))
    }
}

fn name_of(reason: RejectReason) -> String {
    format!("{reason:?}")
}

/// The numeric code of the `RejectReason` called `name`, or 0 if there is none.
fn reason_named(name: &str) -> u8 {
    let is_named =
        |number: &u8| RejectReason::try_read_from_bytes(&[*number]).is_ok_and(|it| name_of(it) == name);
    (1..=u8::MAX).find(is_named).unwrap_or(0)
}

fn encode(action: Action<'_>, attachments: &AttachmentBuffer) -> Vec<u8> {
    let mut bytes = Vec::new();
    Operation::new(action, attachments.get()).write(&mut bytes);
    bytes
}

impl Instruction {
    /// The local transit account that represents the other cluster.
    #[must_use]
    pub fn via(&self) -> Option<AccountName> {
        AccountName::of_cluster(&self.cluster).ok()
    }

    /// Encodes the step as one ledger operation.
    ///
    /// # Errors
    /// Returns the step's outcome if it can be decided without asking the engine.
    pub fn operation(&self, ledger: &impl Ledger) -> Result<Vec<u8>, Outcome> {
        let via = self.via().ok_or_else(|| Outcome::refused(RejectReason::UnknownAccount))?;
        let relies_on = self.relies_on.into();
        let is_forwarded = matches!(&self.step, Step::Credit { request, .. } if request.id.is_forwarded());
        let mut attached =
            AttachmentBuffer::of(&Partner { via, relies_on, is_forwarded: is_forwarded.into() });
        if let Step::Credit { request, .. }
        | Step::Return { request, .. }
        | Step::Rebook { request }
        | Step::Debit { request, .. } = &self.step
            && let Some(text) = request.reference_text().filter(|_| ledger.has_text_references())
        {
            attached.add_bytes(AttachmentKind::Reference, text);
        }
        let rebook = |participant| Rebook { participant, amount: Money(0) };
        let money = |request: &Remittance, amount: Amount| {
            let known = ledger.currency(request.currency);
            let (currency, decimals) =
                known.ok_or_else(|| Outcome::refused(RejectReason::UnknownCurrency))?;
            let units = amount.units(decimals).ok_or_else(|| Outcome::refused(RejectReason::OffLot))?;
            Ok((currency, units))
        };
        Ok(match &self.step {
            &Step::Link { id, next } => {
                let link = batch::Link { id, via, expected: relies_on, next: next.into() };
                encode(Action::Link(&link), &AttachmentBuffer::default())
            }
            Step::Credit { id, amount, request } | Step::Return { id, amount, request } => {
                let is_return = matches!(self.step, Step::Return { .. });
                let (currency, amount) = money(request, *amount)?;
                if request.is_whole() {
                    attached.add_bytes(AttachmentKind::Carried, &request.carried(is_return));
                }
                if is_return {
                    attached.add(&rebook(ledger.coordinators()));
                }
                let transfer = batch::Transfer {
                    id: *id,
                    debit: via,
                    credit: if is_return { request.from_account } else { request.to_account },
                    amount,
                    currency,
                    code: request.code,
                    mode: TransferMode::Immediate,
                    rule: AmountRule::Exact,
                    reserved: [0; 2],
                    timeout: 0,
                    reference: request.reference,
                };
                encode(Action::Transfer(&transfer), &attached)
            }
            // Cancel a credit by consuming its idempotency key. The request voids a hold with the request's
            // own id, which cannot exist, so the engine always rejects it and the rejection uses up the key.
            &Step::Cancel { id } => {
                let (amount, action) = (Money(0), HoldAction::Void);
                encode(
                    Action::Resolve(&batch::Resolve { id, hold: id, amount, action, reserved: [0; 7] }),
                    &attached,
                )
            }
            Step::Post { id } | Step::Void { id, .. } => {
                let (participant, sent, seq) = ledger.open_transfer(via, *id).ok_or(Outcome::Finished)?;
                let (action, reason) = match &self.step {
                    Step::Void { refusal, .. } => {
                        (HoldAction::Void, refusal.as_deref().map_or(0, reason_named))
                    }
                    _ => (HoldAction::Post, 0),
                };
                // Derive the request id from the history and the transfer's event number. A restored cluster
                // rejects a delayed post of a transfer that it has lost, and that rejection must not consume
                // the id needed to post the transfer after a repair rebooks it.
                let id = derived_id(&[
                    b"resolve",
                    IntoBytes::as_bytes(id),
                    ledger.history().0.as_bytes(),
                    seq.as_bytes(),
                ]);
                let resolve = batch::ResolveSent { id, participant, sent, action, reason, reserved: [0; 2] };
                encode(Action::ResolveSent(&resolve), &attached)
            }
            Step::Rebook { request } => {
                let original =
                    request.original().ok_or_else(|| Outcome::refused(RejectReason::OutOfRange))?;
                let (known, _) = money(request, request.amount)?;
                let moved = request.origin.map_or(Money(0), |origin| origin.amount);
                let (currency, amount) = match original.action {
                    Action::Transfer(body) if body.rule == AmountRule::UpToAvailable => {
                        (body.currency, moved)
                    }
                    Action::Transfer(&batch::Transfer { currency, .. })
                    | Action::Legs(&batch::Legs { currency, .. })
                    | Action::Remit(&batch::Remit { currency, .. }) => (currency, Money(0)),
                    _ => return Err(Outcome::refused(RejectReason::OutOfRange)),
                };
                if currency != known {
                    return Err(Outcome::refused(RejectReason::UnknownCurrency));
                }
                attached.add(&Rebook { participant: request.client().0, amount });
                use AttachmentKind::{Legs, Metadata, Reverses, ValueDate};
                for kind in [Legs, Metadata, ValueDate, Reverses] {
                    attached.add_bytes(kind, original.attachments.get(kind).unwrap_or_default());
                }
                encode(original.action, &attached)
            }
            &Step::Debit { id, participant, account: debit, amount, ref request } => {
                let (currency, amount) = money(request, amount)?;
                attached.add(&rebook(ParticipantId(participant)));
                attached.add_bytes(AttachmentKind::Carried, &request.carried(false));
                let Remittance { to_account: credit, code, reference, .. } = *request;
                let remit = batch::Remit {
                    id,
                    debit,
                    via,
                    credit,
                    amount,
                    currency,
                    code,
                    reserved: [0; 4],
                    reference,
                };
                encode(Action::Remit(&remit), &attached)
            }
            &Step::Open { participant, account: name } => {
                attached.add(&rebook(ParticipantId(participant)));
                let id =
                    derived_id(&[b"open", IntoBytes::as_bytes(&name), self.relies_on.repair.0.as_bytes()]);
                encode(Action::Open(&batch::Open { name, id }), &attached)
            }
        })
    }

    /// Maps the engine's response to an outcome. Returns `None` if the outcome depends on which request
    /// consumed the operation's id; the caller then looks that up and calls [`Self::outcome_of_used`].
    #[must_use]
    pub fn outcome(&self, refusal: Option<Refusal>) -> Option<Outcome> {
        use RejectReason as R;
        let Some((reason, detail)) = refusal else { return Some(Outcome::Done) };
        match (&self.step, reason) {
            _ if detail == Some(RefusalDetail::LinkChanged) => Some(Outcome::LinkChanged),
            (_, R::IdUnchecked | R::NotLoggedOn | R::NotVerified | R::ParticipantStopped) => {
                Some(Outcome::Later(name_of(reason)))
            }
            (Step::Post { .. } | Step::Void { .. }, R::UnknownHold | R::IdReused | R::DuplicateClOrdId) => {
                Some(Outcome::Finished)
            }
            (Step::Cancel { .. }, R::UnknownHold) => Some(Outcome::Cancelled(None)),
            (Step::Cancel { .. }, R::IdReused) | (_, R::DuplicateClOrdId) => None,
            (Step::Rebook { .. } | Step::Debit { .. }, R::IdReused) => Some(Outcome::IdTaken),
            (Step::Rebook { .. } | Step::Debit { .. }, _) => None,
            _ => Some(Outcome::refused(reason)),
        }
    }

    /// Decides the outcome of a rejected operation. `used` is the request, if any, that had consumed the
    /// operation's id as of the rejection.
    #[must_use]
    pub fn outcome_of_used(
        &self,
        operation: &Operation<'_>,
        reason: RejectReason,
        used: Option<UsedId>,
    ) -> Outcome {
        let Some(UsedId { refusal, fingerprint, entry }) = used else { return Outcome::refused(reason) };
        let is_same = fingerprint.is_none_or(|known| known == operation.fingerprint());
        match (&self.step, refusal, entry) {
            (Step::Cancel { .. }, Some(reason), _) => {
                Outcome::Cancelled((reason != RejectReason::UnknownHold).then(|| name_of(reason)))
            }
            (Step::Cancel { .. }, None, Some(entry)) => Outcome::Executed(Box::new(entry)),
            (Step::Cancel { .. }, ..) => Outcome::IdTaken,
            // The credit is done if its id was consumed by an identical request. A request from before rules
            // version 6 has no fingerprint to compare, so the next arm reports the credit as rejected. The
            // coordinator then sends a cancel, whose response describes the executed credit for the
            // coordinator to compare.
            (Step::Credit { .. }, None, _) if fingerprint.is_some() && is_same => Outcome::Done,
            (Step::Credit { .. }, ..) => Outcome::refused(refusal.unwrap_or(RejectReason::IdReused)),
            (_, None, _) if is_same => Outcome::Done,
            _ => Outcome::IdTaken,
        }
    }
}
