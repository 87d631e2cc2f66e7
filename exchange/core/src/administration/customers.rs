//! Participants, accounts and sessions that operators create at runtime. The exchange assigns their ids and
//! raises its capacity limits as needed. Since rules version 6.

use crate::auctions::phases::reject_extra;
use crate::exchange::{CommandContext, Exchange};
use crate::ledger::strings;
use crate::limits::{MAX_HOLDINGS, MAX_PARTICIPANTS, MAX_SESSIONS};
use crate::sessions::keys::Key;
use wire::command::{EngineLimit, Verification};
use wire::customers::FIRST_CREATED;
use wire::event::{
    AccountOpened, ParticipantDefined, RejectReason, SessionAssigned, SessionNamed, VerificationChanged,
};
use wire::extra::{CreateCustomer, OpenAccountFor, SetSession};
use wire::keys::{ApiKey, TokenHash};
use wire::{
    AccountId, AccountName, AttachmentBuffer, Attachments, ClOrdId, CompId, ExtraCommandKind, ParticipantId,
    ParticipantName, SessionId,
};

/// The holdings limit is raised automatically to provide at least this many holdings per customer.
const HOLDINGS_PER_CUSTOMER: u32 = 4;

/// The id for the next participant or session created at runtime. `used` is one more than the highest id in
/// use. Fails if the id would reach `most`.
fn next_number(used: usize, most: u32) -> Result<u32, RejectReason> {
    let number = u32::try_from(used).unwrap_or(u32::MAX).max(FIRST_CREATED);
    if number < most { Ok(number) } else { Err(RejectReason::BookFull) }
}

impl Exchange {
    pub(crate) fn create_customer(&mut self, command: &CreateCustomer, context: &mut CommandContext<'_>) {
        let CreateCustomer { name, account, verification, scopes, expires, token, act } = *command;
        let key = (token != TokenHash::NONE).then_some(ApiKey { token, expires, scopes, is_revoked: 0 });
        let checked = next_number(self.accounts.participants.used(), MAX_PARTICIPANTS).and_then(|number| {
            if !name.is_empty() && ParticipantName::new(name.as_bytes()) != Ok(name) {
                return Err(RejectReason::OutOfRange);
            }
            // The new participant's id may still be beyond the tables' capacity, so check on behalf of
            // participant 0, which has no accounts either.
            self.check_account_for(ParticipantId(0), account, context)?;
            key.iter().try_for_each(|key| self.check_new_key(key, context.timestamp))?;
            Ok(ParticipantId(number))
        });
        let participant = match checked {
            Ok(participant) => participant,
            Err(reason) => return reject_extra(ExtraCommandKind::CreateCustomer, reason, context),
        };
        self.ensure_capacity_for(EngineLimit::Participants, participant.0, MAX_PARTICIPANTS, act, context);
        if self.rules.isolates_customers() {
            let needed = HOLDINGS_PER_CUSTOMER * (participant.0 - FIRST_CREATED + 1);
            self.ensure_capacity_for(EngineLimit::Holdings, needed, MAX_HOLDINGS, act, context);
        }
        self.accounts.define_participant(participant).expect("the number is free and below the limit");
        context.events.announce(&ParticipantDefined { participant, reserved: [0; 4], name });
        if verification != Verification::Verified {
            self.accounts.participant_mut(participant).expect("it is defined").verification = verification;
            context.events.announce(&VerificationChanged {
                participant,
                verification,
                reserved: [0; 3],
                act,
            });
        }
        let first = self.open_for(participant, account, context);
        if self.rules.isolates_customers() {
            self.make_customer(participant, first, account);
        }
        if let Some(state) = key {
            let key = self.add_key(Key { participant, state }).expect("it was checked");
            self.announce_key_state(key, context);
        }
    }

    pub(crate) fn open_account_for(&mut self, command: &OpenAccountFor, context: &mut CommandContext<'_>) {
        let OpenAccountFor { participant, account, .. } = *command;
        let known = self.accounts.participant(participant).ok_or(RejectReason::UnknownParticipant);
        match known.and_then(|_| self.check_account_for(participant, account, context)) {
            Ok(()) => _ = self.open_for(participant, account, context),
            Err(reason) => reject_extra(ExtraCommandKind::OpenAccountFor, reason, context),
        }
    }

    fn check_account_for(
        &self,
        participant: ParticipantId,
        name: AccountName,
        context: &CommandContext<'_>,
    ) -> Result<(), RejectReason> {
        if !self.rules.has_changing_markets() {
            return Err(RejectReason::OutOfRange);
        }
        let owner =
            self.find_opened(&name).and_then(|found| Some((found, self.accounts.terms(found)?.participant)));
        if let Some((found, owner)) = owner.filter(|_| self.rules.isolates_customers()) {
            // The name is taken. Return `AlreadyDefined` only if this command is a retry of the one that
            // opened the account. A sign-up service treats that reason as success, and would otherwise send
            // the customer's money to someone else's account.
            let is_repeated = if participant == ParticipantId(0) {
                self.first_account(owner) == Some(found)
            } else {
                owner == participant
            };
            return Err(if is_repeated {
                RejectReason::AlreadyDefined
            } else {
                RejectReason::AccountNotPermitted
            });
        }
        self.check_unused_name(&name)?;
        let string = context.attachments.string_of(name.to_id());
        if self.is_deceptive_name(&string) {
            return Err(RejectReason::OutOfRange);
        }
        // Participant 0 stands for a customer that is being created. It may have chosen its account's name
        // itself, through a sign-up service, so it must not take a name reserved for the payment service.
        if participant == ParticipantId(0) && self.is_service_name(&string)
            || self.is_reserved_name(&name, participant)
            || self.is_name_of_another(name, participant, [context.attachments, Attachments::NONE])
        {
            return Err(RejectReason::NotPermitted);
        }
        if self.accounts.opened.places().has_capacity(participant) {
            Ok(())
        } else {
            Err(RejectReason::BookFull)
        }
    }

    fn open_for(
        &mut self,
        participant: ParticipantId,
        name: AccountName,
        context: &mut CommandContext<'_>,
    ) -> AccountId {
        let account = self.open_named(name, participant);
        context.events.announce(&AccountOpened { account, participant, name, request: ClOrdId::default() });
        if let Some(string) = context.attachments.attached_string(name.to_id()) {
            self.ledger.strings.kept.insert(strings::of_account(name), string.into());
            let mut attached = AttachmentBuffer::default();
            attached.add_string(string.as_bytes());
            context.events.attach(attached.get());
        }
        if self.rules.isolates_customers() {
            self.reserve_prefix(name, participant);
        }
        account
    }

    pub(crate) fn set_session(&mut self, command: &SetSession, context: &mut CommandContext<'_>) {
        let SetSession { comp_id, login, .. } = *command;
        match self.find_or_create_session(command, context) {
            Ok(session) => {
                self.sessions.logins.insert(session, login);
                context.events.announce(&SessionNamed { session, comp_id });
                context.events.attach(AttachmentBuffer::of(&login).get());
            }
            Err(reason) => reject_extra(ExtraCommandKind::SetSession, reason, context),
        }
    }

    fn find_or_create_session(
        &mut self,
        &SetSession { participant, comp_id, login, act }: &SetSession,
        context: &mut CommandContext<'_>,
    ) -> Result<SessionId, RejectReason> {
        if !self.rules.has_changing_markets() || CompId::new(comp_id.as_bytes()) != Ok(comp_id) {
            return Err(RejectReason::OutOfRange);
        }
        self.accounts.participant(participant).ok_or(RejectReason::UnknownParticipant)?;
        let mut sessions = (0..).map(SessionId).zip(self.sessions.iter()).take(self.sessions.used());
        if let Some((session, found)) = sessions.find(|(_, found)| found.comp_id == comp_id) {
            // An update may not change the participant or the protocol version, because the session's
            // undelivered reports depend on both. A configured session cannot be updated here, because its
            // password is in a file.
            let is_same = found.participant == participant
                && self.sessions.logins.get(&session).is_some_and(|before| before.version == login.version);
            return if is_same { Ok(session) } else { Err(RejectReason::AlreadyDefined) };
        }
        drop(sessions);
        let session = SessionId(next_number(self.sessions.used(), MAX_SESSIONS)?);
        self.ensure_capacity_for(EngineLimit::Sessions, session.0, MAX_SESSIONS, act, context);
        self.sessions.assign(session, participant, None);
        self.sessions.name(session, comp_id)?;
        context.events.announce(&SessionAssigned { session, participant });
        Ok(session)
    }
}
