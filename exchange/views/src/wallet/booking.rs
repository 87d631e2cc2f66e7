//! Turns committed ledger events into postings.
//!
//! Each side of a transfer is appended to the log of that account's owner, with the resulting balance that
//! the engine reported. A request that consumes its id is also recorded in the requester's log and indexed,
//! even if it was rejected, so that lookups and retries can find its outcome.

use super::details::{self, DetailsRange};
use super::{IdKind, Posting, PostingKind, Wallet, postings};
use crate::history::{History, LogKey};
use crate::ledger::Ledger;
use exchange_messages::batch::{Action, Custodian, Label, LedgerRights, MovementId, Rebook, Reverses, Step};
use exchange_messages::event::compact::CompactTransfers;
use exchange_messages::event::{
    EventData, HoldResolved, LegPosted, MoneyMoved, MoneySent, MoneyTransferred, RejectReason,
    TransferRejected,
};
use exchange_messages::strings::AttachedStrings;
use exchange_messages::terms::{HoldAction, Transfer, TransferMode};
use exchange_messages::{AccountId, ClOrdId, CurrencyId, ExchangeRules, Money, ParticipantId};
use persist::Bytes;
use wire::Attachments;
use wire::event::{Event, EventHeader};

/// State carried over from a request's first event to its later ones.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LastRequest {
    pub(super) details: DetailsRange,
    /// The participant and id that were last entered into the index.
    indexed: (ParticipantId, ClOrdId),
}

/// A posting's location: the log's owner and the record number.
type Place = (ParticipantId, u64);

/// Writes the postings of one event into the logs of the accounts' owners.
pub(super) struct Booking<'a> {
    wallet: &'a mut Wallet,
    ledger: &'a Ledger,
    history: &'a mut History,
    attachments: Attachments<'a>,
    step: Option<Step>,
    /// The participant that the request counts as coming from. Request ids are unique per participant.
    requester: Option<ParticipantId>,
    blank: Posting,
    /// Set if the event is a compact one, which reports several transfers at once. `ledger` has already
    /// applied all of them, so its balances can be ahead of the transfer being booked.
    compact: Option<CompactTransfers<'a>>,
}

impl<'a> Booking<'a> {
    /// Books an event, which must not be a drop copy.
    pub(super) fn apply(
        wallet: &'a mut Wallet,
        ledger: &'a Ledger,
        history: &'a mut History,
        event: &Event<'a>,
        data: &EventData<'_>,
    ) {
        let (header, attachments) = (event.header(), event.attachments());
        if let EventData::LedgerRightsChanged(body, rights) = data {
            if rights.has(LedgerRights::CUSTODY) {
                wallet.custodians.insert(body.participant);
            } else {
                wallet.custodians.remove(&{ body.participant });
            }
        }
        let step = attachments.value::<Step>();
        let rebooked = attachments.value::<Rebook>().map(|rebook| rebook.participant);
        let requester = rebooked.or_else(|| ledger.participant_of(header.session));
        let blank = Posting {
            fingerprint: step.map_or(0, |step| step.fingerprint),
            ..Posting::blank(header.timestamp, wallet.positions.of_event(event, data))
        };
        wallet.value_date = wallet.value_dates.tracker.apply(event, data, requester);
        let mut booking =
            Self { wallet, ledger, history, attachments, step, requester, blank, compact: None };
        if let Some(id) = booking.book(data) {
            booking.executed(id);
        }
    }

    /// Books a compact event, which reports several transfers at once.
    pub(super) fn apply_transfers(
        wallet: &'a mut Wallet,
        ledger: &'a Ledger,
        history: &'a mut History,
        header: &EventHeader,
        transfers: CompactTransfers<'a>,
    ) {
        let (attachments, requester) = (Attachments::NONE, ledger.participant_of(header.session));
        wallet.transfers.prefetch(requester.unwrap_or_default(), transfers.ids());
        let blank = Posting::blank(header.timestamp, header.outbound);
        let mut booking = Self {
            wallet,
            ledger,
            history,
            attachments,
            step: None,
            requester,
            blank,
            compact: Some(transfers),
        };
        for (body, _) in transfers.iter() {
            [body.debit, body.credit]
                .into_iter()
                .for_each(|account| booking.wallet.accounts.prefetch(account));
        }
        for (body, step) in transfers.iter() {
            (booking.step, booking.blank.fingerprint) = (Some(step), step.fingerprint);
            booking.money_transferred(&body);
            booking.executed(body.id);
        }
    }

    /// Writes an event's postings. Returns the id of an executed request that may still need a record in the
    /// requester's log.
    fn book(&mut self, data: &EventData<'_>) -> Option<ClOrdId> {
        match *data {
            EventData::AccountOpened(body) => {
                self.wallet.accounts.open(body);
                if let Some(name) = self.attachments.attached_string(body.name.to_id()) {
                    self.wallet.long_names.insert(body.account, Bytes(name.into()));
                }
                self.wallet.accounts.describe(body.account, self.attachments);
                return Some(body.request);
            }
            EventData::AccountStatusChanged(body) => {
                self.wallet.accounts.change(body, self.attachments);
                return Action::of_event(self.attachments).map(|action| action.id());
            }
            EventData::MoneyTransferred(body) => {
                self.money_transferred(body);
                return Some(body.id);
            }
            EventData::MoneySent(body) => self.money_sent(body),
            EventData::SentResolved(body) => return Some(body.id),
            EventData::AccountMoved(body) => self.wallet.accounts.move_away(body),
            EventData::MoneyMoved(body) => self.money_moved(body),
            EventData::HoldResolved(body) => self.hold_resolved(body),
            EventData::LegPosted(body) => self.leg_posted(body),
            EventData::TransferRejected(body) => self.transfer_rejected(body),
            EventData::RulesActivated(body) if { body.rules }.indexes_metadata() => {
                self.wallet.metadata.begin(self.blank.event);
            }
            _ => {}
        }
        None
    }

    /// Stores a request's optional data, such as metadata, in the details log. Returns a template posting
    /// with the fields that all of the request's postings share.
    fn begin(&mut self, requester: Option<ParticipantId>) -> Posting {
        let requester = requester.unwrap_or_default();
        let details = details::store(self.history, self.attachments);
        self.wallet.last_request.details = details;
        self.wallet.metadata.handle_request(self.attachments);
        Posting { requester, details, ..self.blank }
    }

    fn owner_of(&self, account: AccountId) -> Option<ParticipantId> {
        self.wallet.owner_of(self.ledger, account)
    }

    fn push(&mut self, owner: ParticipantId, posting: Posting) -> Place {
        let number = self.history.end(LogKey::Postings(owner));
        let (previous, nth) = self.wallet.accounts.post(&posting, number);
        let posting = Posting { previous, nth, ..posting };
        self.wallet.append(self.history, owner, number, posting);
        self.wallet.index_metadata(owner, number, &posting);
        if let Some(date) = self.wallet.value_date {
            self.wallet.value_dates.add(self.history, number, &posting, date);
        }
        if !self.wallet.changed.contains(&owner) {
            self.wallet.changed.push(owner);
        }
        (owner, number)
    }

    /// Writes a posting into the log of the account's owner.
    fn push_to_owner(&mut self, posting: Posting) -> Option<Place> {
        Some(self.push(self.owner_of(posting.account)?, posting))
    }

    fn custodian(&self) -> Option<ParticipantId> {
        self.attachments.value::<Custodian>().map(|custodian| custodian.participant)
    }

    /// Writes the debit posting to the log of the account's owner. If the request came from a custodian, a
    /// participant that may pay from others' accounts, also writes a copy to the custodian's log. Returns the
    /// location under which to index the request.
    fn push_debit(&mut self, posting: Posting) -> Option<Place> {
        let place = self.push_to_owner(posting);
        let copy = Posting { detail: postings::CUSTODY, ..posting };
        self.custodian().map(|custodian| self.push(custodian, copy)).or(place)
    }

    fn remember(&mut self, place: Option<Place>, kind: IdKind, id: ClOrdId) {
        let Some((owner, number)) = place else { return };
        self.wallet.transfers.insert(owner, kind, id, number);
        if kind == IdKind::Request {
            self.wallet.last_request.indexed = (owner, id);
        }
    }

    /// Writes an `Executed` record for a request that left no posting in the requester's log, so that its id
    /// and fingerprint can still be looked up.
    fn executed(&mut self, id: ClOrdId) {
        let uses_id = self.step.is_some_and(|step| step.has(Step::USES_ID));
        let Some(requester) = self.requester.filter(|_| uses_id) else { return };
        if self.wallet.last_request.indexed != (requester, id) {
            let posting = Posting { kind: PostingKind::Executed, id, requester, ..self.blank };
            let place = self.push(requester, posting);
            self.remember(Some(place), IdKind::Request, id);
        }
    }

    fn mark_reversed(&mut self, requester: ParticipantId) {
        if let Some(Reverses { original }) = self.attachments.value() {
            self.wallet.reversed.insert((requester, original));
        }
    }

    /// A repair reconciles two clusters after one was restored, and may settle an earlier cross-cluster
    /// transfer with a new debit or refund under a different id. If this event is such a debit or refund,
    /// records the outcome of the earlier transfer.
    fn mark_repaired(&mut self, id: ClOrdId, amount: Money, has_arrived: bool) {
        if let Some(settled) =
            transit::Remittance::settled_by(self.attachments).filter(|settled| settled.id != id)
        {
            self.wallet
                .repaired
                .insert((settled.participant, settled.id), (settled.to_account, amount, has_arrived));
        }
    }

    fn money_moved(&mut self, body: &MoneyMoved) {
        // Skip configured accounts, whose deposits and withdrawals go to a separate log.
        let Some(owner) = self.wallet.accounts.owner_of(body.account) else { return };
        let (kind, sign) = match body.direction {
            Transfer::Deposit => (PostingKind::Deposit, 1),
            Transfer::Withdrawal => (PostingKind::Withdrawal, -1),
        };
        let posting = Posting {
            account: body.account,
            currency: body.currency,
            kind,
            id: self.attachments.value::<MovementId>().unwrap_or_default().id,
            amount: Money(sign * { body.amount }.0),
            available: body.available,
            withheld: body.withheld,
            ..self.begin(Some(owner))
        };
        self.push(owner, posting);
    }

    fn money_transferred(&mut self, body: &MoneyTransferred) {
        let is_hold = body.mode == TransferMode::Hold;
        let (debit, credit, amount) = (body.debit, body.credit, body.amount);
        let posting = Posting {
            account: debit,
            other: credit,
            currency: body.currency,
            kind: if is_hold { PostingKind::Hold } else { PostingKind::Transfer },
            id: body.id,
            code: body.code,
            reference: body.reference,
            expires: body.expires,
            amount: Money(-amount.0),
            available: body.debit_available,
            withheld: body.debit_withheld,
            ..self.begin(self.custodian().or_else(|| self.owner_of(debit)))
        };
        if is_hold {
            self.wallet.metadata.handle_hold(&posting);
        }
        let place = self.push_debit(posting);
        self.remember(place, IdKind::Request, body.id);
        self.mark_reversed(posting.requester);
        self.mark_repaired(body.id, amount, false);
        if !is_hold {
            self.credit(posting, amount, body.credit_available);
        }
    }

    fn money_sent(&mut self, body: &MoneySent) {
        let posting = Posting {
            account: body.debit,
            other: body.via,
            currency: body.currency,
            kind: PostingKind::Sent,
            id: body.id,
            hold: postings::as_id(body.credit),
            code: body.code,
            reference: body.reference,
            amount: Money(-{ body.amount }.0),
            available: body.debit_available,
            withheld: body.debit_withheld,
            ..self.begin(self.owner_of(body.debit))
        };
        self.wallet.metadata.handle_hold(&posting);
        let place = self.push_to_owner(posting);
        self.remember(place, IdKind::Request, body.id);
        self.mark_repaired(body.id, body.amount, true);
    }

    /// Writes the credit posting that matches a debit posting.
    fn credit(&mut self, debit: Posting, amount: Money, available: Money) -> Option<Place> {
        let (account, other) = (debit.other, debit.account);
        let withheld = self.withheld(account, debit.currency, available);
        self.push_to_owner(Posting { account, other, amount, available, withheld, ..debit })
    }

    /// The reserved balance of a credited account. It must be derived, because events report only that
    /// account's available balance.
    fn withheld(&self, account: AccountId, currency: CurrencyId, available: Money) -> Money {
        let Some(total) = self.ledger.money.get(&(account, currency)) else {
            return self.wallet.accounts.withheld(account, currency);
        };
        let transfers = self.compact.iter().flat_map(|transfers| transfers.iter().map(|(body, _)| body));
        let after = |body: MoneyTransferred| {
            let sides = [(body.debit, body.debit_available), (body.credit, body.credit_available)];
            sides
                .into_iter()
                .find(|(side, _)| (*side, body.currency) == (account, currency))
                .map(|(_, available)| available)
        };
        Money(total - transfers.filter_map(after).last().unwrap_or(available).0)
    }

    fn hold_resolved(&mut self, body: &HoldResolved) {
        let (posted, released) = (body.posted, body.released);
        let (kind, amount) = match body.action {
            HoldAction::Post => (PostingKind::Post, Money(-posted.0)),
            HoldAction::Void => (PostingKind::Void, released),
            HoldAction::Expire => (PostingKind::Expire, released),
        };
        // The code and reference are normally copied from the hold by `holds.close` below. Those in the event
        // are the fallback if this node lacks the hold; see `Wallet::is_partial`.
        let Label { code, reference } = self.attachments.value().unwrap_or_default();
        let posting = Posting {
            account: body.debit,
            other: body.credit,
            currency: body.currency,
            kind,
            id: body.id,
            hold: body.hold,
            reason: body.refusal().map_or(0, |reason| reason as u8),
            code,
            reference,
            amount,
            available: body.debit_available,
            withheld: body.debit_withheld,
            ..self.begin(self.custodian().or_else(|| self.owner_of(body.debit)))
        };
        if let Some(hold) = self.wallet.holds.find(posting.requester, body.hold) {
            self.wallet.metadata.handle_end(hold);
        }
        let posting = self.wallet.holds.close(posting);
        let place = self.push_debit(posting);
        self.remember(place, IdKind::Resolution, body.hold);
        if let Some(sent) = place.and_then(|(owner, _)| self.wallet.sent.remove(owner, body.hold)) {
            if kind == PostingKind::Post {
                // This posts a cross-cluster transfer, crediting the transit account that stands for the
                // other cluster. Record that credit under `credit_id`, the id that the other cluster uses for
                // its side, so that the two postings can be matched.
                let posting = Posting { id: sent.credit_id, ..posting };
                let place = self.credit(posting, posted, body.credit_available);
                self.remember(place, IdKind::Request, sent.credit_id);
            }
            return;
        }
        if !{ body.id }.is_empty() {
            self.remember(place, IdKind::Request, body.id);
        }
        if kind == PostingKind::Post {
            self.credit(posting, posted, body.credit_available);
        }
    }

    fn leg_posted(&mut self, body: &LegPosted) {
        let owner = self.owner_of(body.account);
        let requester = self.requester.or(owner).unwrap_or_default();
        if body.nth == 1 {
            self.begin(Some(requester));
            self.mark_reversed(requester);
        }
        let Label { code, reference } = self.attachments.value().unwrap_or_default();
        let posting = Posting {
            account: body.account,
            currency: body.currency,
            kind: PostingKind::Leg,
            leg: body.nth,
            legs: body.total,
            id: body.id,
            code,
            reference,
            amount: body.amount,
            available: body.available,
            withheld: body.withheld,
            requester,
            details: self.wallet.last_request.details,
            ..self.blank
        };
        let mut place = self.push_to_owner(posting);
        // Copy another participant's leg to the requester's log, without its balances, so that this log has
        // the whole transfer.
        if owner != Some(requester) {
            let (available, withheld) = (Money(0), Money(0));
            let posting = Posting { kind: PostingKind::ForeignLeg, available, withheld, ..posting };
            place = Some(self.push(requester, posting));
        }
        if body.nth == 1 {
            self.remember(place, IdKind::Request, body.id);
        }
    }

    /// Records a final rejection, which consumes the request's id. Retryable rejections leave no record.
    fn transfer_rejected(&mut self, body: &TransferRejected) {
        let uses_id = self.step.map_or_else(|| is_final(body), |step| step.has(Step::USES_ID));
        let Some(requester) = self.requester.filter(|_| uses_id) else { return };
        // Release 0.1 did not record which leg caused a rejection. Omit the leg for events in the format of
        // that release, which have no `Step` attachment. Replaying those events then yields the same bytes as
        // converting that release's postings.
        let leg = if self.step.is_some() { body.leg } else { 0 };
        let (id, reason, detail) =
            (body.id, body.reason as u8, body.detail().map_or(0, |detail| detail as u8));
        // For a rejected post or void, record which hold it named. The exception is a void that names its own
        // id as the hold: it is sent only to use up that id, and refers to no real hold.
        let hold = match Action::of_event(self.attachments) {
            Some(Action::Resolve(asked)) if asked.hold != id => asked.hold,
            _ => ClOrdId::default(),
        };
        let posting = Posting {
            kind: PostingKind::Rejected,
            id,
            hold,
            reason,
            leg,
            detail,
            ..self.begin(Some(requester))
        };
        let place = self.push(requester, posting);
        self.remember(Some(place), IdKind::Request, id);
    }
}

/// Whether a rejection under rules versions 3 to 5 consumed a previously unused id.
fn is_final(rejection: &TransferRejected) -> bool {
    let is_passing = matches!(
        rejection.reason,
        RejectReason::BookFull
            | RejectReason::DropCopyOnly
            | RejectReason::DuplicateClOrdId
            | RejectReason::IdReused
            | RejectReason::IdUnchecked
            | RejectReason::NotLoggedOn
            | RejectReason::NotVerified
            | RejectReason::ParticipantStopped
            | RejectReason::Quarantined
            | RejectReason::UnknownParticipant
    );
    // A linearizable read sends a request that is always rejected, just to learn the log's position. Such
    // probes have a reserved id prefix, and are not recorded.
    let is_probe = zerocopy::IntoBytes::as_bytes(&{ rejection.id }).starts_with(b"~>X");
    !is_passing && !is_probe && { rejection.first }.0 == 0
}
