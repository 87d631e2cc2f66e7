//! What a web node knows of a cluster, and what it answers. It keeps in memory what the real one reads from its files; the rest is
//! `transit`, as there.

use crate::cluster::{COORDINATORS, Cluster, DECIMALS, NAMES, OTHER_SHOP, Report, SHOP};
use exchange_messages::batch::{Action, Label, Operations, Rebook, Step};
use exchange_messages::event::{EventData, MoneySent, RejectReason};
use exchange_messages::terms::{HoldAction, TransferMode};
use exchange_messages::{
    AccountId, AccountName, ClOrdId, CurrencyCode, CurrencyId, ExchangeEvent, Money, ParticipantId, batch,
};
use std::collections::BTreeMap;
use test_exchange::support::EUR;
use transit::{
    Amount, Entries, Entry, Instruction, Ledger, Links, Listed, Listing, PartnerListing, Poll, Remittance,
    Shares, StepResult, Token, UsedId, credit_id,
};
use wire::{Event, Nanos, Outbound, Seq};

/// Small, so that books have several pages.
const ENTRIES_IN_A_PAGE: usize = 10;

#[derive(Clone, Debug)]
pub(crate) struct OpenTransfer {
    via: AccountName,
    hold: (ParticipantId, ClOrdId),
    pub(crate) listed: Listed,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct WebNode {
    cluster: &'static str,
    last: Outbound,
    pub(crate) links: Links,
    accounts: BTreeMap<AccountId, (AccountName, ParticipantId)>,
    /// By event.
    pub(crate) open: BTreeMap<u64, OpenTransfer>,
    /// The events of those, by the id of the credit and by that of the hold.
    by_credit_id: BTreeMap<ClOrdId, u64>,
    by_hold: BTreeMap<(ParticipantId, ClOrdId), u64>,
    entries: Vec<(u64, AccountName, Entry)>,
    pub(crate) used: BTreeMap<(ParticipantId, ClOrdId), (Seq, UsedId)>,
    /// For the checks: every change of a balance, with the reference of its request.
    pub(crate) changes: Vec<([u8; 16], AccountName, i128)>,
    pub(crate) deposited: i128,
    references: BTreeMap<(AccountId, ClOrdId), [u8; 16]>,
}

impl WebNode {
    pub(crate) fn new(cluster: &'static str) -> Self {
        Self { cluster, ..Self::default() }
    }

    pub(crate) fn has_history(&self) -> bool {
        self.history() != Token(0)
    }

    fn name(&self, account: AccountId) -> AccountName {
        self.accounts[&account].0
    }

    fn moved(&mut self, reference: [u8; 16], debit: AccountId, credit: AccountId, Money(amount): Money) {
        self.changes.extend([(reference, self.name(debit), -amount), (reference, self.name(credit), amount)]);
    }

    pub(crate) fn apply(&mut self, event: &Event<'_>) {
        self.links.apply(event);
        self.last = event.header().outbound;
        let (attachments, mut used) = (event.attachments(), UsedId::default());
        let mut uses_id = true;
        let id = match event.data().expect("the engine wrote it") {
            EventData::AccountOpened(body) => {
                self.accounts.insert(body.account, (body.name, body.participant));
                body.request
            }
            EventData::MoneyTransferred(body) if body.mode == TransferMode::Hold => {
                self.references.insert((body.debit, body.id), body.reference);
                body.id
            }
            EventData::MoneyTransferred(body) => {
                self.moved(body.reference, body.debit, body.credit, body.amount);
                let debit = self.name(body.debit);
                if debit.cluster().is_some() {
                    let amount = Amount::new(body.amount, DECIMALS);
                    let entry =
                        Entry::paid(body.id, self.name(body.credit), amount, "EUR".to_owned(), attachments);
                    self.entries.push((self.last.0, debit, entry.clone()));
                    used.entry = Some(entry);
                }
                body.id
            }
            EventData::LegPosted(body) => {
                let reference = attachments.value::<Label>().unwrap_or_default().reference;
                self.changes.push((reference, self.name(body.account), body.amount.0));
                body.id
            }
            EventData::MoneySent(body) => {
                self.add_open(body, event);
                body.id
            }
            EventData::HoldResolved(body) => {
                let reference = self.references[&(body.debit, body.hold)];
                self.moved(reference, body.debit, body.credit, body.posted);
                let event = self.by_hold.remove(&(self.accounts[&{ body.debit }].1, body.hold));
                if let Some(OpenTransfer { via, listed, .. }) =
                    event.and_then(|event| self.open.remove(&event))
                {
                    self.by_credit_id.remove(&listed.credit_id);
                    let entry = Entry::posted(listed.credit_id, listed.amount, listed.request);
                    self.entries.extend((body.action == HoldAction::Post).then_some((
                        self.last.0,
                        via,
                        entry,
                    )));
                }
                body.id
            }
            EventData::SentResolved(body) => body.id,
            EventData::TransferRejected(body) => {
                use RejectReason::{BookFull, IdUnchecked, ParticipantStopped};
                uses_id = { body.first }.0 == 0
                    && !matches!(body.reason, BookFull | IdUnchecked | ParticipantStopped);
                used.refusal = Some(body.reason);
                body.id
            }
            EventData::AccountStatusChanged(_) => {
                Action::of_event(attachments).map(|it| it.id()).unwrap_or_default()
            }
            EventData::MoneyMoved(body) => return self.deposited += body.amount.0,
            _ => return,
        };
        let step = attachments.value::<Step>();
        let sender =
            [SHOP, COORDINATORS, OTHER_SHOP].into_iter().find(|(it, _)| *it == { event.header().session });
        if let Some((_, sender)) = sender.filter(|_| step.map_or(uses_id, |step| step.has(Step::USES_ID))) {
            let participant = attachments.value::<Rebook>().map_or(sender, |rebook| rebook.participant);
            let used = UsedId { fingerprint: step.map(|step| step.fingerprint), ..used };
            self.used.entry((participant, id)).or_insert((event.header().cause_seq, used));
        }
    }

    fn add_open(&mut self, sent: &MoneySent, event: &Event<'_>) {
        let MoneySent { participant, id, credit: to_account, code, reference, .. } = *sent;
        let (amount, currency) =
            (Amount::new(sent.amount, DECIMALS), CurrencyCode::new(b"EUR").expect("short"));
        let from_account = self.name(sent.debit);
        let request = Remittance {
            participant,
            id,
            from_account,
            to_account,
            amount,
            currency,
            code,
            reference,
            ..Remittance::default()
        };
        let (request, is_repair) = request.with_attachments(event.attachments());
        let (credit_id, seq) = (credit_id(self.cluster, participant, id), self.last.0);
        let listed = Listed { credit_id, seq, amount, request, is_repair };
        self.open.insert(seq, OpenTransfer { via: self.name(sent.via), hold: (participant, id), listed });
        self.by_credit_id.insert(credit_id, seq);
        self.by_hold.insert((participant, id), seq);
        self.references.insert((sent.debit, id), reference);
    }

    pub(crate) fn poll(&self, now: Nanos, shares: &mut Shares, poll: &Poll) -> Listing {
        let partners = poll.partners.iter().map(|partner| {
            let via = AccountName::of_cluster(&partner.cluster).expect("short");
            let mut listing = PartnerListing {
                link: (partner.cluster != self.cluster && NAMES.contains(&&*partner.cluster))
                    .then(|| self.links.link(via)),
                has_position: partner.relies_on.is_some_and(|position| self.links.has(position, self.last)),
                share: partner.coordinator.map(|id| shares.join(now, via, id)).unwrap_or_default(),
                ..PartnerListing::default()
            };
            if let Some(after) = partner.after {
                listing.listed = after;
                let open = self.open.range(after + 1..).filter(|(_, open)| open.via == via);
                listing.fill(open.map(|(seq, open)| (*seq, open)), |open| Some(open.listed.clone()));
            }
            listing
        });
        let (cluster, position) = (self.cluster.to_owned(), self.links.position(self.last));
        Listing { cluster, position, partners: partners.collect(), other_clusters: Vec::new() }
    }

    pub(crate) fn entries(&self, cluster: &str, after: u64) -> Entries {
        let via = AccountName::of_cluster(cluster).expect("short");
        let later = &self.entries[self.entries.partition_point(|(seq, ..)| *seq <= after)..];
        let page = &later[..later.len().min(ENTRIES_IN_A_PAGE)];
        Entries {
            position: self.links.position(self.last),
            entries: page.iter().filter(|(_, of, _)| *of == via).map(|(.., entry)| entry.clone()).collect(),
            listed: page.last().map_or(after, |(seq, ..)| *seq),
            has_more: page.len() < later.len(),
        }
    }
}

impl Ledger for WebNode {
    fn coordinators(&self) -> ParticipantId {
        COORDINATORS.1
    }

    fn history(&self) -> Token {
        self.links.position(self.last).history
    }

    fn currency(&self, _: CurrencyCode) -> Option<(CurrencyId, u8)> {
        Some((EUR, DECIMALS))
    }

    fn open_transfer(&self, via: AccountName, credit_id: ClOrdId) -> Option<(ParticipantId, ClOrdId, u64)> {
        self.open
            .get(self.by_credit_id.get(&credit_id)?)
            .filter(|open| open.via == via)
            .map(|open| (open.hold.0, open.hold.1, open.listed.seq))
    }
}

impl Cluster {
    /// Executes a step. `stale`: a web node that is behind, or of a lost history, makes it into an operation.
    pub(crate) fn step(
        &mut self,
        instruction: &Instruction,
        is_fenced: bool,
        stale: Option<&WebNode>,
    ) -> StepResult {
        let bytes = match instruction.operation(stale.unwrap_or(&self.node)) {
            Ok(bytes) => bytes,
            Err(outcome) => return StepResult { outcome, position: None },
        };
        let operation = Operations::read(&bytes).expect("well-formed").iter().next().expect("there is one");
        let Report { refusal, position, .. } = match operation.action {
            _ if is_fenced => self.request(COORDINATORS, &bytes),
            Action::Transfer(credit) => {
                let is_forwarded = matches!(&instruction.step, transit::Step::Credit { request, .. } if request.id.is_forwarded());
                self.request_alone(
                    COORDINATORS,
                    Action::Transfer(&batch::Transfer { code: is_forwarded.into(), ..*credit }),
                )
            }
            action => self.request_alone(COORDINATORS, action),
        };
        let outcome = instruction.outcome(refusal).unwrap_or_else(|| {
            let used =
                self.node.used.get(&(operation.booked_for().unwrap_or(COORDINATORS.1), operation.id()));
            let (reason, _) = refusal.expect("what is executed has an outcome");
            instruction.outcome_of_used(&operation, reason, used.map(|(_, used)| used.clone()))
        });
        StepResult { outcome, position: is_fenced.then_some(position) }
    }
}
