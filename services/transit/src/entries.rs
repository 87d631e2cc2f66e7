//! The posts, credits and returns of a transit account. Coordinators read them to reconcile two clusters.

use crate::{Amount, Position, Remittance};
use exchange_messages::{AccountName, AttachmentKind, ClOrdId};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use wire::Attachments;

/// A page of the entries of a transit account.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = TransitEntries)]
pub struct Entries {
    /// The position as of which they were read.
    pub position: Position,
    /// The oldest first. There may be none although more follow.
    pub entries: Vec<Entry>,
    /// `after` of the next page.
    pub listed: u64,
    /// Whether more follow.
    pub has_more: bool,
}

/// How money has passed a transit account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = TransitEntryKind)]
pub enum EntryKind {
    /// A transfer to the other cluster was posted.
    Posted,
    /// A transfer from the other cluster was credited.
    Credited,
    /// A repair has returned a posted transfer to its payer.
    Returned,
}

/// Money that has passed a transit account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = TransitEntry)]
pub struct Entry {
    /// The kind of the entry.
    pub kind: EntryKind,
    /// The id of the credit.
    #[serde(with = "crate::id_text")]
    #[schema(value_type = String)]
    pub credit_id: ClOrdId,
    /// The credit account.
    #[serde(with = "crate::name_text")]
    #[schema(value_type = String)]
    pub to_account: AccountName,
    /// The amount.
    #[schema(format = "decimal", value_type = String)]
    pub amount: Amount,
    /// The currency.
    pub currency: String,
    /// The request. Null for a credit from before the clusters were linked.
    #[schema(value_type = Option<String>)]
    pub request: Option<Remittance>,
}

impl Entry {
    /// The entry for posting `amount` of an outgoing transfer.
    #[must_use]
    pub fn posted(credit_id: ClOrdId, amount: Amount, request: Remittance) -> Self {
        let (to_account, currency) = (request.to_account, request.currency.to_string());
        Self { kind: EntryKind::Posted, credit_id, to_account, amount, currency, request: Some(request) }
    }

    /// Builds the entry for a payment out of a transit account, the account that represents another cluster.
    /// The event's optional fields (`attachments`) tell whether the payment credits an incoming transfer or
    /// returns an outgoing one to its payer.
    #[must_use]
    pub fn paid(
        credit_id: ClOrdId,
        to_account: AccountName,
        amount: Amount,
        currency: String,
        attachments: Attachments<'_>,
    ) -> Self {
        let carried = attachments.get(AttachmentKind::Carried).and_then(Remittance::read);
        let is_return = carried.as_ref().is_some_and(|(_, is_return)| *is_return);
        let kind = if is_return { EntryKind::Returned } else { EntryKind::Credited };
        Self { kind, credit_id, to_account, amount, currency, request: carried.map(|(request, _)| request) }
    }

    /// Whether this entry is the credit of `amount` for `request`. Payee, amount and currency must match. The
    /// requests' digests are compared too, but only if the entry carries a request and `request` is complete.
    #[must_use]
    pub fn is_credit_of(&self, request: &Remittance, amount: Amount) -> bool {
        (self.kind, self.to_account, self.amount) == (EntryKind::Credited, request.to_account, amount)
            && self.currency.as_bytes() == request.currency.as_bytes()
            && self
                .request
                .as_ref()
                .is_none_or(|carried| !request.is_whole() || carried.digest() == request.digest())
    }
}
