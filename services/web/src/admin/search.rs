//! Finds participants by what an operator has typed into a search field.

use exchange_control::actions::Names;
use exchange_messages::{AccountId, AccountName, ParticipantId};
use views::ExchangeState;

/// A part of a participant's name, or the whole name or number of an account.
pub(super) struct NameSearch<'a> {
    text: &'a str,
    lower_case: String,
    /// The account that has exactly this name or number.
    pub(super) account: Option<AccountId>,
}

impl<'a> NameSearch<'a> {
    pub(super) fn new(state: &ExchangeState, text: &'a str) -> Self {
        let name = AccountName::key_of(text.as_bytes()).ok();
        let account = name.and_then(|name| state.wallet.find(&state.ledger, name));
        Self { text, lower_case: text.to_lowercase(), account }
    }

    /// Whether the text is a part of the participant's name, in any case. A participant without a name goes by
    /// that of its first account. Account names can differ in case alone, so that name is compared only if no
    /// account has exactly this one.
    pub(super) fn finds(&self, state: &ExchangeState, id: ParticipantId) -> bool {
        let text = self.text.as_bytes();
        let has_part = |name: &[u8]| name.windows(text.len()).any(|part| part.eq_ignore_ascii_case(text));
        text.is_empty()
            || state.directory.participants.get(&id).is_some_and(|found| has_part(found.name.as_bytes()))
            || self.account.is_none()
                && Names::participant(state, id).is_some_and(|name| self.is_whole(&name))
    }

    /// Whether the text is this whole name, in any case.
    pub(super) fn is_whole(&self, name: &str) -> bool {
        name.chars().flat_map(char::to_lowercase).eq(self.lower_case.chars())
    }
}
