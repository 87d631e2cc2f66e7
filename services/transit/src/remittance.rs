//! The original request of a cross-cluster transfer.
//!
//! The credit carries the request as an attachment, so it is also stored in the receiving cluster's log. If
//! the sending cluster later loses the debit, a repair can rebook it from that copy.

use crate::Amount;
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use exchange_messages::batch::{Action, ForwardStep, MAX_CARRIED_LEN, Operation, Operations, Origin, Rebook};
use exchange_messages::{AccountName, AttachmentKind, ClOrdId, CurrencyCode, Money, ParticipantId};
use serde::{Deserialize, Serialize};
use std::fmt;
use wire::{AttachmentBuffer, Attachments};
use zerocopy::{FromBytes, Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The idempotency key under which the receiving cluster credits a transfer sent by `cluster`. It depends
/// only on the arguments, so all coordinators derive the same key. The hash is cryptographic, so clients
/// cannot construct a collision.
#[must_use]
pub fn credit_id(cluster: &str, participant: ParticipantId, id: ClOrdId) -> ClOrdId {
    derived_id(&[&participant.0.to_le_bytes(), IntoBytes::as_bytes(&id), cluster.as_bytes()])
}

/// Derives a deterministic id by hashing `parts`.
#[must_use]
pub fn derived_id(parts: &[&[u8]]) -> ClOrdId {
    /// The number of hexadecimal digits that fit into an id.
    const DIGITS: usize = 38;
    let mut hasher = blake3::Hasher::new();
    parts.iter().for_each(|part| _ = hasher.update(part));
    ClOrdId::encode(&hasher.finalize().to_hex().as_bytes()[..DIGITS]).expect("as many digits as fit")
}

/// A transfer as the sending cluster has booked it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Remittance {
    /// The sending participant. For money forwarded from an account that moved to another cluster, this is
    /// that account's owner.
    pub participant: ParticipantId,
    /// The sending participant's id for the transfer.
    pub id: ClOrdId,
    /// The debit account. Empty if the web node that listed the transfer did not have the full request; see
    /// [`Self::is_whole`].
    pub from_account: AccountName,
    /// The credit account in the other cluster.
    pub to_account: AccountName,
    /// The amount.
    pub amount: Amount,
    /// The currency.
    pub currency: CurrencyCode,
    /// The numeric transfer code that the client supplied.
    pub code: u16,
    /// The client's reference.
    pub reference: [u8; 16],
    /// For money forwarded from an account that moved to another cluster, the request that credited that
    /// account.
    pub origin: Option<Origin>,
    /// The client's request, encoded as one ledger operation, so that a repair can book it again if the
    /// sending cluster loses it. Empty if the request cannot be rebooked by itself, or if the other fields
    /// already describe it fully.
    pub original: Vec<u8>,
}

/// The first byte of a credit's `Carried` attachment, the optional field in which the credit carries the
/// sending cluster's original request. The attachment is persisted in logs, so a new layout needs a new
/// value.
const CREDIT: u8 = 1;
/// The first byte of the `Carried` attachment when a repair returns money to the payer.
const RETURN: u8 = 2;

/// The fixed-size prefix of the `Carried` attachment. The client's original request follows it.
#[derive(Clone, Copy, FromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
struct Head {
    purpose: u8,
    participant: ParticipantId,
    id: ClOrdId,
    from_account: AccountName,
    to_account: AccountName,
    units: Money,
    decimals: u8,
    currency: CurrencyCode,
    code: u16,
    reference: [u8; 16],
    /// The encoded `Origin`, or zeros if the money was not forwarded.
    origin: [u8; size_of::<Origin>()],
}

impl Remittance {
    /// Fills in `origin` and `original` from the attachments (optional fields) of the `MoneySent` event from
    /// which this value was built, and returns it with `false`. If that event is a debit that a repair booked
    /// to settle a lost transfer, returns the lost transfer instead, with `true`.
    #[must_use]
    pub fn with_attachments(self, attachments: Attachments<'_>) -> (Self, bool) {
        let origin = attachments.value::<Origin>().filter(|origin| origin.step != ForwardStep::Sent);
        if let Some(settled) = Self::settled_by(attachments).filter(|_| origin.is_none()) {
            return (settled, true);
        }
        let original = attachments.get(AttachmentKind::Original).and_then(bookable).unwrap_or_default();
        (Self { origin, original, ..self }, false)
    }

    /// When a repair books a debit or returns money to a payer, it attaches the transfer that this settles.
    /// Reads that transfer from `attachments`, or returns `None` if they are not from such an operation.
    #[must_use]
    pub fn settled_by(attachments: Attachments<'_>) -> Option<Self> {
        // Any client can add a `Carried` attachment, so trust it only if there is also a `Rebook` attachment,
        // which only a repair can add.
        attachments.value::<Rebook>()?;
        attachments.get(AttachmentKind::Carried).and_then(Self::read).map(|(settled, _)| settled)
    }

    /// The client's reference string, if the original request has one that matches `reference`.
    pub(crate) fn reference_text(&self) -> Option<&[u8]> {
        let text = self.original()?.attachments.get(AttachmentKind::Reference)?;
        (exchange_messages::batch::reference_of(str::from_utf8(text).ok()?) == self.reference).then_some(text)
    }

    /// Whether the full request is known. If only the payee and amount are, the credit is sent without the
    /// request attached.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        !self.from_account.is_empty()
    }

    /// The client's request.
    #[must_use]
    pub fn original(&self) -> Option<Operation<'_>> {
        Operations::read(&self.original).ok()?.iter().next()
    }

    /// The paying participant (0 for an operator) and its id for the request.
    #[must_use]
    pub fn client(&self) -> (ParticipantId, ClOrdId) {
        self.origin.map_or((self.participant, self.id), |origin| (origin.participant, origin.request))
    }

    /// The account that the client's request debits, or the one with the largest debit if there are several.
    /// Falls back to `from_account` without the original request.
    #[must_use]
    pub fn payer(&self) -> AccountName {
        self.original().as_ref().and_then(payer_of).unwrap_or(self.from_account)
    }

    /// A hash that is the same for every execution of one request.
    ///
    /// Some requests can move a different amount when re-executed after data loss: moving an account,
    /// resolving a hold, or transferring the available balance. Their digest excludes the amount. A repair
    /// therefore recognises both executions as the same request, and settles only the difference.
    #[must_use]
    pub fn digest(&self) -> [u8; 16] {
        let mut head = self.head(CREDIT);
        if let Some(origin) = self.origin {
            head.origin = zerocopy::transmute!(Origin { amount: Money(0), ..origin });
            let is_exact = matches!(origin.step, ForwardStep::Transfer | ForwardStep::Deposit);
            if !is_exact || !self.original.is_empty() {
                (head.units, head.decimals) = (Money(0), 0);
            }
        }
        let hash = blake3::Hasher::new().update(head.as_bytes()).update(&self.original).finalize();
        *hash.as_bytes().first_chunk().expect("a hash has 32 bytes")
    }

    fn head(&self, purpose: u8) -> Head {
        let Self { participant, id, from_account, to_account, amount, currency, code, reference, .. } = *self;
        let origin = self.origin.map_or([0; size_of::<Origin>()], |origin| zerocopy::transmute!(origin));
        let (units, decimals) = (Money(amount.units), amount.decimals);
        Head {
            purpose,
            participant,
            id,
            from_account,
            to_account,
            units,
            decimals,
            currency,
            code,
            reference,
            origin,
        }
    }

    /// Encodes this request as a `Carried` attachment.
    pub(crate) fn carried(&self, is_return: bool) -> Vec<u8> {
        [self.head(if is_return { RETURN } else { CREDIT }).as_bytes(), &self.original].concat()
    }

    /// Decodes a `Carried` attachment. The flag is true for a return to the payer and false for a credit.
    pub(crate) fn read(bytes: &[u8]) -> Option<(Self, bool)> {
        let (head, original) = Head::read_from_prefix(bytes).ok()?;
        let Head { purpose, participant, id, from_account, to_account, currency, code, reference, .. } = head;
        let request = Self {
            participant,
            id,
            from_account,
            to_account,
            amount: Amount::new(head.units, head.decimals),
            currency,
            code,
            reference,
            origin: Origin::try_read_from_bytes(&head.origin).ok(),
            original: original.to_vec(),
        };
        let is_valid = matches!(purpose, CREDIT | RETURN) && bytes.len() <= MAX_CARRIED_LEN;
        is_valid.then_some((request, purpose == RETURN))
    }
}

fn payer_of(operation: &Operation<'_>) -> Option<AccountName> {
    match operation.action {
        Action::Transfer(body) => Some(body.debit),
        Action::Remit(body) => Some(body.debit),
        _ => operation.legs().iter().min_by_key(|leg| leg.amount).map(|leg| leg.account),
    }
}

/// Re-encodes a client's operation for rebooking, without the parts that vary between executions: the
/// gateway's id check and the coordinators' attachments. Returns `None` if the operation need not or cannot
/// be carried.
fn bookable(original: &[u8]) -> Option<Vec<u8>> {
    use AttachmentKind::{Legs, Metadata, Reference, Reverses, ValueDate};
    let operation = Operations::read(original).ok()?.iter().next()?;
    let mut attachments = AttachmentBuffer::default();
    for kind in [Legs, Metadata, ValueDate, Reverses, Reference] {
        attachments.add_bytes(kind, operation.attachments.get(kind).unwrap_or_default());
    }
    let is_plain_remit = matches!(operation.action, Action::Remit(_)) && attachments.get().is_empty();
    // If the payer is a transit account, the operation credited money that arrived from a third cluster.
    // Exclude it: only a repair between this cluster and that one may rebook it, because only that repair
    // knows whether the matching debit exists.
    let is_credit = payer_of(&operation)?.cluster().is_some();
    let mut bytes = Vec::new();
    Operation::new(operation.action, attachments.get()).write(&mut bytes);
    (!is_plain_remit && !is_credit && size_of::<Head>() + bytes.len() <= MAX_CARRIED_LEN).then_some(bytes)
}

/// Shows the payer, the payee and the client's request id.
impl fmt::Display for Remittance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ((participant, id), payer, receiver) = (self.client(), self.payer(), self.to_account);
        let request = format_args!("id {id} of participant {participant}");
        match self.origin.map(|origin| origin.step) {
            Some(ForwardStep::Move) => write!(f, "of {receiver} (the account has moved)"),
            Some(ForwardStep::Deposit) => write!(f, "for {receiver} (deposit {id})"),
            Some(_) if self.original.is_empty() => write!(f, "forwarded to {receiver} ({request})"),
            _ => write!(f, "from {payer} to {receiver} ({request})"),
        }
    }
}

impl From<Remittance> for String {
    fn from(request: Remittance) -> Self {
        BASE64_STANDARD.encode(request.carried(false))
    }
}

impl TryFrom<String> for Remittance {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let read = BASE64_STANDARD.decode(text).ok().and_then(|bytes| Self::read(&bytes));
        read.map(|(request, _)| request).ok_or("request must be that of a listed transfer, unchanged")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn id(text: &str) -> ClOrdId {
        ClOrdId::encode(text.as_bytes()).expect("short")
    }

    #[test]
    fn the_id_of_a_credit_depends_on_cluster_participant_and_id() {
        let of = |cluster, participant, text| credit_id(cluster, ParticipantId(participant), id(text));
        let first = of("london", 1, "t-1");
        // The derivation must not change, or transfers open during an upgrade would get new credit ids.
        let released = blake3::hash(b"\x01\0\0\0t-1\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0london").to_hex();
        assert_eq!(first.text().as_str(), &released[..38]);
        let others = [of("paris", 1, "t-1"), of("london", 2, "t-1"), of("london", 1, "t-2")];
        assert!(!others.contains(&first));
    }

    #[test]
    fn only_a_repair_can_say_that_a_debit_stands_for_another_transfer() {
        let of =
            |units| Remittance { id: id("t"), amount: Amount::new(Money(units), 0), ..Remittance::default() };
        let mut attachments = AttachmentBuffer::default();
        attachments.add_bytes(AttachmentKind::Carried, &of(1_000_000).carried(false));
        assert_eq!(of(1).with_attachments(attachments.get()), (of(1), false));
        attachments.add(&Rebook::default());
        assert_eq!(of(1).with_attachments(attachments.get()), (of(1_000_000), true));
    }

    proptest! {
        #[test]
        fn any_bytes_are_read_or_rejected(purpose in 0u8..4, rest in prop::collection::vec(any::<u8>(), 0..400)) {
            if let Some((request, _)) = Remittance::read(&[&[purpose], &rest[..]].concat()) {
                let _ = (request.to_string(), request.amount.to_string(), request.digest());
                prop_assert_eq!(Remittance::try_from(String::from(request.clone())), Ok(request));
            }
        }
    }
}
