//! The parameters of a search by metadata, and the check of a posting against them.

use super::answers::details_of_hold;
use crate::api::problem::{Code, Problem};
use crate::api::query::query;
use crate::app::App;
use exchange_messages::{AttachmentKind, ParticipantId};
use std::cell::OnceCell;
use std::io;
use views::wallet::{Details, DetailsLog, MetadataEntry, Posting};

query! {
    MetadataQuery {
        /// only those whose metadata has this key, with the value `metadata_value`
        metadata_key: Option<String>,
        /// the exact value of `metadata_key`
        metadata_value: Option<String>,
    }
}

impl MetadataQuery {
    pub(super) fn entry(self) -> Result<Option<MetadataEntry>, Problem> {
        let missing =
            |name| Err(Problem::rule(name, Code::InvalidField, "give both metadata_key and metadata_value"));
        match (self.metadata_key, self.metadata_value) {
            (Some(key), Some(value)) => Ok(Some(MetadataEntry { key, value })),
            (None, None) => Ok(None),
            (None, Some(_)) => missing("metadata_key"),
            (Some(_), None) => missing("metadata_value"),
        }
    }
}

/// Selects the postings in which their owner sees an entry of metadata.
pub(super) struct Filter<'a> {
    app: &'a App,
    owner: ParticipantId,
    entry: MetadataEntry,
    details: DetailsLog,
    failure: OnceCell<io::Error>,
}

impl<'a> Filter<'a> {
    /// The caller must not hold the state lock.
    pub(super) fn new(app: &'a App, owner: ParticipantId, entry: MetadataEntry) -> Self {
        Self { app, owner, entry, details: DetailsLog::of(&app.state().history), failure: OnceCell::new() }
    }

    /// A posting whose details cannot be read does not match, and makes [`Self::finish`] fail.
    pub(super) fn matches(&self, posting: &Posting) -> bool {
        // The metadata of a payment from somebody else is hidden, so a search must not reveal it either.
        self.owner == { posting.requester }
            && self
                .has_entry(posting)
                .map_err(|error| self.failure.set(error))
                .is_ok_and(|has_entry| has_entry)
    }

    fn has_entry(&self, posting: &Posting) -> io::Result<bool> {
        let check = |details: Details| {
            details.attachments().get(AttachmentKind::Metadata).map(|metadata| self.entry.is_in(metadata))
        };
        match check(self.details.read(posting)?) {
            Some(has_entry) => Ok(has_entry),
            None => Ok(details_of_hold(self.app, &self.details, posting)?.and_then(check) == Some(true)),
        }
    }

    pub(super) fn finish(self) -> io::Result<()> {
        self.failure.into_inner().map_or(Ok(()), Err)
    }
}
