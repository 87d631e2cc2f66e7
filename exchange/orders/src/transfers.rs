//! Recovers the client-supplied details of a transfer (code, reference, value date, metadata) for each ledger
//! event.
//!
//! Events do not always repeat them. Only the first leg of a multi-leg transfer carries the value date and
//! metadata, and the post of a hold carries at most the hold's code and reference.

use exchange_messages::batch::{ClosedBefore, CountsAt, Label, MovementId, Rebook, Reverses, ValueDate};
use exchange_messages::terms::TransferMode;
use exchange_messages::{AccountId, AttachmentKind, ClOrdId, EventData, ExchangeEvent, ParticipantId};
use persist::{Bytes, Malformed, Persist, Reader, persist};
use std::collections::BTreeMap;
use wire::{Attachments, Event, Nanos};

/// The optional parts of a request that moves money.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TransferDetails {
    /// The client's code.
    pub code: Option<u16>,
    /// The client's reference.
    pub reference: Option<u128>,
    /// The effective time of the transfer in the client's books.
    pub value_date: Option<Nanos>,
    /// When a transfer with a value date counts, as in [`CountsAt`]. Events before rules version 11 do not say.
    pub counts_at: Option<Nanos>,
    /// For a reversal, the id of the original transfer.
    pub reverses: Option<ClOrdId>,
    /// The client's metadata: any bytes, and a JSON object if the request came over HTTP.
    pub metadata: Option<Bytes>,
    /// Set if the original request was lost and a repair of the ledger has booked it again. Names the
    /// participant that sent the original request and owns its id.
    pub rebooked_for: Option<ParticipantId>,
    /// The id of an operator's deposit or withdrawal.
    pub movement_id: Option<ClOrdId>,
    /// The reference's original string, if the client supplied it as a string.
    pub reference_string: Option<Bytes>,
}

/// The first byte of a saved `TransferDetails` that has a `reference_string`. One that has none starts with
/// the `Option` tag of `code`, which is 0 or 1, so the two formats can be told apart.
const WITH_TEXT: u8 = 2;
/// Precedes `counts_at`, which comes before all other fields.
const WITH_COUNTS_AT: u8 = 3;

impl Persist for TransferDetails {
    fn save(&self, to: &mut Vec<u8>) {
        self.counts_at.iter().for_each(|at| (WITH_COUNTS_AT, *at).save(to));
        if let Some(text) = &self.reference_string {
            WITH_TEXT.save(to);
            text.save(to);
        }
        (self.code, self.reference, self.value_date).save(to);
        self.reverses.save(to);
        self.metadata.save(to);
        (self.rebooked_for, self.movement_id).save(to);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let (reference_string, code) = match from.take(1)? {
            [WITH_COUNTS_AT] => {
                let counts_at = Some(from.read()?);
                return Ok(Self { counts_at, ..from.read()? });
            }
            [WITH_TEXT] => (Some(from.read()?), from.read()?),
            has_code => (None, Reader::new(has_code).read::<bool>()?.then(|| from.read()).transpose()?),
        };
        let (reference, value_date, reverses) = from.read()?;
        let (metadata, rebooked_for, movement_id) = from.read()?;
        Ok(Self {
            code,
            reference,
            value_date,
            counts_at: None,
            reverses,
            metadata,
            rebooked_for,
            movement_id,
            reference_string,
        })
    }
}

impl TransferDetails {
    fn read(attached: Attachments<'_>, label: Option<Label>) -> Self {
        let Label { code, reference } = label.or_else(|| attached.value()).unwrap_or_default();
        Self {
            code: Some(code).filter(|code| *code != 0),
            reference: Some(u128::from_be_bytes(reference)).filter(|reference| *reference != 0),
            value_date: attached.value().map(|ValueDate { at }| at),
            counts_at: attached.value().map(|CountsAt { at }| at),
            reverses: attached.value().map(|Reverses { original }| original),
            metadata: attached.get(AttachmentKind::Metadata).map(|bytes| Bytes(bytes.to_vec())),
            rebooked_for: attached.value().map(|Rebook { participant, .. }| participant),
            movement_id: attached.value().map(|MovementId { id }| id),
            reference_string: attached.get(AttachmentKind::Reference).map(|text| Bytes(text.to_vec())),
        }
    }

    /// The reference as the HTTP API shows it: its text, or 32 hexadecimal digits.
    #[must_use]
    pub fn reference_text(&self) -> Option<String> {
        let text =
            self.reference_string.as_ref().map(|Bytes(text)| String::from_utf8_lossy(text).into_owned());
        text.or_else(|| self.reference.map(|reference| format!("{reference:032x}")))
    }
}

/// Keeps the details of each hold until it is resolved, and of a multi-leg transfer until its last leg.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TransferTracker {
    /// The details of open holds, keyed by debit account and hold id. Holds without details are omitted.
    holds: BTreeMap<(AccountId, ClOrdId), TransferDetails>,
    legs: TransferDetails,
}

impl TransferTracker {
    /// Applies the next event and returns the details of the transfer that it reports. The caller must skip
    /// drop copies.
    ///
    /// The post of a hold inherits the hold's details, except that its own metadata takes precedence. If the
    /// tracker never saw the hold, only the event's own details are returned.
    pub fn apply(&mut self, event: &Event<'_>) -> TransferDetails {
        let attached = event.attachments();
        match event.data() {
            Ok(EventData::MoneyMoved(_)) => TransferDetails::read(attached, None),
            Ok(EventData::MoneyTransferred(body)) => {
                let details = TransferDetails::read(
                    attached,
                    Some(Label { code: body.code, reference: body.reference }),
                );
                if body.mode == TransferMode::Hold {
                    self.open_hold((body.debit, body.id), &details);
                }
                details
            }
            Ok(EventData::MoneySent(body)) => {
                let details = TransferDetails::read(
                    attached,
                    Some(Label { code: body.code, reference: body.reference }),
                );
                self.open_hold((body.debit, body.id), &details);
                details
            }
            Ok(EventData::HoldResolved(body)) => {
                let own = TransferDetails::read(attached, None);
                match self.holds.remove(&(body.debit, body.hold)) {
                    Some(hold) => {
                        let is_closed =
                            |at: &Nanos| hold.counts_at.or(hold.value_date).is_some_and(|date| date < *at);
                        let moved = attached.value().map(|ClosedBefore { at }| at).filter(is_closed);
                        let (metadata, counts_at) =
                            (own.metadata.or(hold.metadata), moved.or(hold.counts_at));
                        TransferDetails { metadata, counts_at, ..hold }
                    }
                    None => own,
                }
            }
            Ok(EventData::LegPosted(body)) => {
                if body.nth == 1 {
                    self.legs = TransferDetails::read(attached, None);
                }
                if body.nth == body.total { std::mem::take(&mut self.legs) } else { self.legs.clone() }
            }
            _ => TransferDetails::default(),
        }
    }

    fn open_hold(&mut self, key: (AccountId, ClOrdId), details: &TransferDetails) {
        if *details != TransferDetails::default() {
            self.holds.insert(key, details.clone());
        }
    }
}

persist!(TransferTracker { holds, legs });
