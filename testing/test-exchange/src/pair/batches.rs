//! Batches of the ledger: every kind of operation, chains, keys, details, and links to other clusters.

use super::keys::{any_agent, any_key, any_scopes};
use super::ledger::id_check;
use super::{Draw, Generator, OwnedCommand};
use crate::naive::Model;
use crate::support::cl_ord_id;
use exchange_messages::batch::{
    Action, ActionBody, AddKey, BatchWriter, CompactEvents, Describe, HistoryId, InOrder, Leg, Legs, Link,
    LinkState, NO_HIGHEST, NO_LOWEST, Operation, Partner, Rebook, RemoveKey, Reverses, SetBounds, SetStatus,
    ValueDate,
};
use exchange_messages::command::{LedgerBatch, TransferLegs};
use exchange_messages::keys::{ActsFor, KeyId};
use exchange_messages::terms::AccountStatus;
use exchange_messages::{AccountName, AttachmentKind, ClOrdId, Command, Money};
use wire::{AttachmentBuffer, Nanos, Outbound, Rules, SessionId};
use zerocopy::IntoBytes;

/// An operation that owns its bytes.
struct Draft {
    kind: u8,
    body: Vec<u8>,
    attached: AttachmentBuffer,
}

impl Draft {
    fn of<B: ActionBody>(body: &B) -> Self {
        Self { kind: B::KIND, body: body.as_bytes().to_vec(), attached: AttachmentBuffer::default() }
    }

    /// The operation that asks for the same as a command.
    fn of_command(command: &OwnedCommand) -> Self {
        let encoded = command.encoded();
        let command = encoded.command();
        if let Command::TransferLegs(legs) = command {
            return Self::of_legs(legs, 0, 0);
        }
        let action = Action::of_command(&command).expect("a request to the ledger");
        Self {
            kind: action.kind() as u8,
            body: action.bytes().to_vec(),
            attached: AttachmentBuffer::default(),
        }
    }

    /// `surplus` is added to the last leg.
    fn of_legs(command: &TransferLegs, code: u16, surplus: i128) -> Self {
        let mut legs: Vec<Leg> = command.legs().map(|(account, amount)| Leg { account, amount }).collect();
        legs.resize(legs.len().max(2), Leg::default());
        legs.last_mut().expect("there are two").amount.0 += surplus;
        let mut draft =
            Self::of(&Legs { id: command.id, currency: command.currency, code, reference: [0; 16] });
        draft.attached.add_bytes(AttachmentKind::Legs, legs.as_bytes());
        draft
    }

    fn action(&self) -> Action<'_> {
        Action::read(self.kind, &self.body).expect("it was written as one")
    }
}

impl Generator {
    pub(super) fn batch(&mut self, model: &Model, d: &mut Draw) -> OwnedCommand {
        let key = d.one_in(3).then(|| any_key(model, d));
        let session = if key.is_some() {
            any_agent(d)
        } else {
            SessionId(d.weighed(&[(9, 1), (9, 2), (9, 3), (1, 4)]))
        };
        let (count, links) = (1 + d.below(5), d.of(&[0, 0, 2, 3]));
        let mut writer = BatchWriter::default();
        for at in 1..=count {
            let d = &mut d.fork();
            let mut draft = self.operation(model, &mut d.fork(), key.unwrap_or(session));
            // Rarely the operations of a chain differ in their key.
            if let Some(key) = key.filter(|_| !d.one_in(40)) {
                draft.attached.add(&ActsFor { key, is_over_quota: d.one_in(40).into() });
            }
            writer.push(&Operation {
                is_linked: if at < count { d.below(3) < links } else { d.one_in(40) },
                begins_request: d.one_in(4),
                check: id_check(model, d),
                ..Operation::new(draft.action(), draft.attached.get())
            });
        }
        let operations = writer.operations().expect("the generator keeps the limits").bytes();
        let batch = OwnedCommand::extra(&LedgerBatch { session, client_seq: 5, token: 77 + d.below(2) });
        let mut batch = batch.with_bytes(AttachmentKind::Operations, operations);
        if self.latest >= Rules(7) && d.one_in(5) {
            batch = batch.with(&InOrder { places: d.of(&[0b11110, 0b11111, 0b01010]) });
        }
        if d.one_in(2) { batch.with(&CompactEvents { is_wanted: 1 }) } else { batch }
    }

    /// An operation of this session or key.
    fn operation(&mut self, model: &Model, d: &mut Draw, owner: SessionId) -> Draft {
        let participant = model.participant_of(owner);
        self.sender = Some(owner);
        let for_keys = if owner.is_key() { 8 } else { 1 };
        let mut draft =
            match d.weighed(&[(50, 0), (40, 1), (6, 2), (12, 3), (4, 4), (for_keys, 5), (3, 6), (4, 7)]) {
                0 => Draft::of_command(&self.transfer(model, d).into()),
                1 => Draft::of_command(&self.request(model, d)),
                2 => Draft::of_legs(&self.legs(model, d), d.of(&[0, 7]), d.weighed(&[(8, 0), (1, 1)])),
                3 => self.managing(model, d, participant),
                4 => self.link(model, d, participant),
                5 if d.one_in(3) => Draft::of(&RemoveKey { id: self.request_id(d), key: any_key(model, d) }),
                5 => {
                    let (id, scopes, expires) = (self.request_id(d), any_scopes(d), self.any_expiry(d));
                    Draft::of(&AddKey { id, scopes, expires, token: self.new_token(d) })
                }
                6 => self.reversal(model, d),
                _ => self.with_partner(model, d, participant),
            };
        self.sender = None;
        if d.one_in(12) {
            draft.attached.add_bytes(AttachmentKind::Metadata, d.of(&[b"{}", b"[]"]));
        }
        if matches!(draft.action(), Action::Transfer(_)) && d.one_in(20) {
            draft.attached.add(&ValueDate { at: Nanos(d.of(&[1, 2, 3, ValueDate::LIMIT.0])) });
        }
        draft
    }

    fn managing(&mut self, model: &Model, d: &mut Draw, participant: u32) -> Draft {
        let owner = if d.one_in(20) { 0 } else { participant };
        let (id, account) = (self.request_id(d), self.account_name(model, d, owner));
        match d.weighed(&[(4, 0), (6, 1), (1, 2)]) {
            0 => {
                use AccountStatus::{Closed, Frozen, Open, ReceiveOnly};
                let status = d.weighed(&[(12, Open), (2, ReceiveOnly), (2, Frozen), (1, Closed)]);
                Draft::of(&SetStatus { id, account, status })
            }
            1 => {
                let lowest = d.weighed(&[
                    (6, NO_LOWEST),
                    (3, Money(-80_000)),
                    (2, Money(4_000)),
                    (1, Money(1 << 101)),
                ]);
                let highest = d.weighed(&[
                    (4, NO_HIGHEST),
                    (3, Money(30_000)),
                    (3, Money(150_000)),
                    (2, Money(1_000_000)),
                    (1, Money(0)),
                ]);
                Draft::of(&SetBounds { id, account, currency: self.any_currency(d), lowest, highest })
            }
            _ => Draft::of(&Describe { id, account }),
        }
    }

    /// The engine checks a reversal like any transfer, so it need not be the reverse of its original.
    fn reversal(&mut self, model: &Model, d: &mut Draw) -> Draft {
        let original = cl_ord_id(&format!("t{}", self.asked.saturating_sub(d.below(8)) / 4));
        let mut transfer = self.transfer(model, d);
        if !d.one_in(12) {
            transfer.id = ClOrdId::of_reversal(original);
        }
        let mut draft = Draft::of_command(&transfer.into());
        draft.attached.add(&Reverses { original });
        draft
    }

    /// Mostly a transit account of the participant, and its link.
    fn any_link(&mut self, model: &Model, d: &mut Draw, participant: u32) -> (AccountName, LinkState) {
        let mut own = model.transit_accounts();
        own.retain(|(_, owner, _)| *owner == participant);
        if own.is_empty() || d.one_in(12) {
            return (self.account_name(model, d, 0), LinkState::default());
        }
        let (via, _, link) = d.of(&own);
        (via, if d.one_in(12) { LinkState { repair: link.repair + 2, ..link } } else { link })
    }

    /// Links a cluster, or begins or ends a repair.
    fn link(&mut self, model: &Model, d: &mut Draw, participant: u32) -> Draft {
        let (via, expected) = self.any_link(model, d, participant);
        let (history, event) = (HistoryId { chain: 1 + d.below(2) }, Outbound(d.below(9)));
        let next = LinkState { history, event, repair: expected.repair + d.below(2) };
        Draft::of(&Link { id: self.request_id(d), via, expected, next })
    }

    /// A credit from another cluster, or what a repair books.
    fn with_partner(&mut self, model: &Model, d: &mut Draw, participant: u32) -> Draft {
        let (via, mut relies_on) = self.any_link(model, d, participant);
        relies_on.event = Outbound(d.below(20));
        if relies_on.is_in_repair() && !d.one_in(12) {
            relies_on.history = HistoryId { chain: model.history() };
        }
        let is_rebooked = if relies_on.is_in_repair() { d.one_in(2) } else { d.one_in(20) };
        let booked_for = self.any_participant(d);
        self.sender = if is_rebooked { Some(SessionId(booked_for.0)) } else { self.sender };
        let mut transfer = self.transfer(model, d);
        let mut draft = if is_rebooked {
            let other = if d.one_in(2) { self.opening(d) } else { self.sending(model, d) };
            let mut draft = Draft::of_command(&if d.one_in(2) { other } else { transfer.into() });
            draft.attached.add(&Rebook { participant: booked_for, amount: Money(d.of(&[0, 777])) });
            draft
        } else {
            transfer.debit = via;
            Draft::of_command(&transfer.into())
        };
        draft.attached.add(&Partner { via, relies_on, is_forwarded: d.one_in(4).into() });
        draft
    }
}
