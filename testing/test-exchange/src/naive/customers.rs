//! §10 under rules 6: participants, accounts and sessions that operators create while the exchange runs.

use super::Model;
use super::keys::Key;
use exchange_messages::command::{CreateCustomer, OpenAccountFor, RaiseLimit, SetSession};
use exchange_messages::event::{AccountOpened, ParticipantDefined, RejectReason, SessionNamed};
use exchange_messages::keys::TokenHash;
use exchange_messages::terms::{EngineLimit, Verification};
use exchange_messages::{AccountName, ClOrdId, CompId, ParticipantId, ParticipantName};
use wire::SessionId;
use wire::operators::OperatorAction;

/// The number after the highest one in use, and at least 100,000.
fn next_number<'a>(used: impl Iterator<Item = &'a u32>) -> u32 {
    used.map(|number| number + 1).fold(100_000, u32::max)
}

impl Model {
    /// Raises a limit so that this number is below half of it.
    fn make_room(&mut self, limit: EngineLimit, number: u32, act: OperatorAction) {
        let value = (2 * (number + 1)).next_power_of_two();
        if value > self.limits.get(limit) {
            self.raise_limit(&RaiseLimit { limit, reserved: [0; 3], value, act }).expect("it is higher");
        }
    }

    fn check_account_for(&self, participant: u32, name: &AccountName) -> Result<(), RejectReason> {
        let taken = self.opened_accounts().into_iter().find(|(_, other, _)| other == name && self.rules >= 7);
        if let Some((account, _, owner)) = taken {
            let is_new = !self.participants.contains_key(&participant);
            if owner.0 != participant && !(is_new && self.rules_7.customers.get(&owner.0) == Some(&account)) {
                return Err(RejectReason::AccountNotPermitted);
            }
        }
        self.check_unused_name(name)?;
        if self.is_deceptive_name(name) {
            return Err(RejectReason::OutOfRange);
        }
        let is_sign_up = !self.participants.contains_key(&participant);
        if self.is_reserved_name(name, participant) || is_sign_up && self.is_service_name(name) {
            return Err(RejectReason::NotPermitted);
        }
        if self.has_place(participant) { Ok(()) } else { Err(RejectReason::BookFull) }
    }

    fn open_for(&mut self, participant: ParticipantId, name: AccountName, is_first: bool) {
        let account = self.add_account(name, participant.0);
        if self.rules >= 7 {
            self.rules_7.given_names.push((name, if is_first { 0 } else { participant.0 }));
            self.rules_7.customers.extend(is_first.then_some((participant.0, account)));
        }
        self.announce(AccountOpened { account, participant, name, request: ClOrdId::default() });
    }

    pub(super) fn create_customer(&mut self, c: &CreateCustomer) -> Result<(), RejectReason> {
        let (number, name) = (next_number(self.participants.keys()), c.name);
        let key = (c.token != TokenHash::NONE).then(|| Key::new(number, c.scopes, c.expires, c.token));
        if !name.is_empty() && ParticipantName::new(name.as_bytes()) != Ok(name) {
            return Err(RejectReason::OutOfRange);
        }
        self.check_account_for(number, &c.account)?;
        key.iter().try_for_each(|key| self.check_key(key))?;
        let participant = ParticipantId(number);
        self.make_room(EngineLimit::Participants, number, c.act);
        if self.rules >= 7 {
            self.make_room(EngineLimit::Holdings, 4 * (number - 99_999), c.act);
        }
        self.participants.insert(number, false);
        self.announce(ParticipantDefined { participant, reserved: [0; 4], name });
        if c.verification != Verification::Verified {
            self.unverified.insert(number, c.verification);
            self.announce_participant(participant, c.act)?;
        }
        self.open_for(participant, c.account, true);
        key.into_iter().for_each(|key| self.add_key(key));
        Ok(())
    }

    pub(super) fn open_account_for(&mut self, c: &OpenAccountFor) -> Result<(), RejectReason> {
        if !self.participants.contains_key(&{ c.participant }.0) {
            return Err(RejectReason::UnknownParticipant);
        }
        self.check_account_for({ c.participant }.0, &c.account)?;
        self.open_for(c.participant, c.account, false);
        Ok(())
    }

    pub(super) fn set_session(&mut self, c: &SetSession) -> Result<(), RejectReason> {
        let (participant, comp_id, version) = ({ c.participant }.0, c.comp_id, c.login.version);
        if CompId::new(comp_id.as_bytes()) != Ok(comp_id) {
            return Err(RejectReason::OutOfRange);
        }
        if !self.participants.contains_key(&participant) {
            return Err(RejectReason::UnknownParticipant);
        }
        let named = self.comp_ids.iter().find(|(_, name)| **name == comp_id).map(|(number, _)| *number);
        let number = match named {
            Some(number) => {
                let is_same = self.participant_of(SessionId(number)) == participant
                    && self.created_sessions.get(&number) == Some(&version);
                is_same.then_some(number).ok_or(RejectReason::AlreadyDefined)?
            }
            None => {
                let used = self.participants_of.keys().chain(self.comp_ids.keys());
                let number = next_number(used.chain(self.logged_on_once.iter()));
                self.make_room(EngineLimit::Sessions, number, c.act);
                self.participants_of.insert(number, participant);
                self.comp_ids.insert(number, comp_id);
                self.created_sessions.insert(number, version);
                self.announce_session(SessionId(number));
                number
            }
        };
        self.announce(SessionNamed { session: SessionId(number), comp_id });
        Ok(())
    }
}
