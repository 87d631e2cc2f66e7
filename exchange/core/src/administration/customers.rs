//! Participants, accounts and sessions that operators create at runtime. The exchange assigns their ids and
//! raises its capacity limits as needed. Since rules version 6.

use crate::auctions::phases::reject_command;
use crate::exchange::{CommandContext, Exchange};
use crate::limits::{MAX_HOLDINGS, MAX_PARTICIPANTS, MAX_SESSIONS};
use crate::sessions::keys::Key;
use exchange_messages::command::{
    CreateCustomer, OpenAccountFor, SetCustomerLimits, SetCustomerTerms, SetSession,
};
use exchange_messages::customers::FIRST_CREATED;
use exchange_messages::event::{
    ParticipantDefined, RejectReason, SessionAssigned, SessionNamed, VerificationChanged,
};
use exchange_messages::keys::{ApiKey, TokenHash};
use exchange_messages::terms::{EngineLimit, Verification};
use exchange_messages::{CommandKind, CompId, ExchangeRules, InstrumentId, ParticipantId, ParticipantName};
use wire::operators::OperatorAction;
use wire::{AttachmentBuffer, SessionId};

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
        let checked =
            next_number(self.ledger.accounts.participants_used(), MAX_PARTICIPANTS).and_then(|number| {
                if !name.is_empty() && ParticipantName::new(name.as_bytes()) != Ok(name) {
                    return Err(RejectReason::OutOfRange);
                }
                // The new participant's id may still be beyond the tables' capacity, so check on behalf of
                // participant 0, which has no accounts either.
                self.ledger.check_account_for(ParticipantId(0), account, context.attachments)?;
                key.iter()
                    .try_for_each(|key| self.sessions.keys.check_new(key, self.rules, context.timestamp))?;
                Ok(ParticipantId(number))
            });
        let participant = match checked {
            Ok(participant) => participant,
            Err(reason) => return reject_command(CommandKind::CreateCustomer, reason, context),
        };
        self.ensure_capacity_for(EngineLimit::Participants, participant.0, MAX_PARTICIPANTS, act, context);
        if self.rules.isolates_customers() {
            let needed = HOLDINGS_PER_CUSTOMER * (participant.0 - FIRST_CREATED + 1);
            self.ensure_capacity_for(EngineLimit::Holdings, needed, MAX_HOLDINGS, act, context);
        }
        self.ledger.accounts.define_participant(participant).expect("the number is free and below the limit");
        context.events.announce(&ParticipantDefined { participant, reserved: [0; 4], name });
        if verification != Verification::Verified {
            self.ledger.accounts.participant_mut(participant).expect("it is defined").verification =
                verification;
            context.events.announce(&VerificationChanged {
                participant,
                verification,
                reserved: [0; 3],
                act,
            });
        }
        let first = self.ledger.open_for(participant, account, context.attachments, context.events);
        if self.rules.isolates_customers() {
            self.ledger.make_customer(participant, first, account);
        }
        if let Some(state) = key {
            let key = self
                .sessions
                .keys
                .add(Key { participant, state, maker: None }, &mut self.session_orders)
                .expect("it was checked");
            self.sessions.announce_key(key, context.events);
        }
    }

    pub(crate) fn open_account_for(&mut self, command: &OpenAccountFor, context: &mut CommandContext<'_>) {
        let OpenAccountFor { participant, account, .. } = *command;
        let known = self.ledger.accounts.participant(participant).ok_or(RejectReason::UnknownParticipant);
        match known.and_then(|_| self.ledger.check_account_for(participant, account, context.attachments)) {
            Ok(()) => _ = self.ledger.open_for(participant, account, context.attachments, context.events),
            Err(reason) => reject_command(CommandKind::OpenAccountFor, reason, context),
        }
    }

    pub(crate) fn set_customer_limits(&mut self, command: &SetCustomerLimits) -> Result<(), RejectReason> {
        let instrument = command.instrument;
        if instrument != InstrumentId::ALL && self.instruments.get(instrument).is_none() {
            return Err(RejectReason::UnknownInstrument);
        }
        self.ledger.set_customer_limits(command)
    }

    /// Identifies existing customers when rules version 7 is activated, and announces the quotas that some get.
    pub(crate) fn find_customers(&mut self, context: &mut CommandContext<'_>) {
        for (participant, terms) in
            self.ledger.find_customers(|of| self.session_orders.count_of_participant(of))
        {
            let command = SetCustomerTerms { participant, terms, act: OperatorAction::default() };
            self.announce_executed(&command, command.act, context);
        }
    }

    pub(crate) fn set_session(&mut self, command: &SetSession, context: &mut CommandContext<'_>) {
        let SetSession { comp_id, login, .. } = *command;
        match self.find_or_create_session(command, context) {
            Ok(session) => {
                self.sessions.logins.insert(session, login);
                context.events.announce(&SessionNamed { session, comp_id });
                context.events.attach(AttachmentBuffer::of(&login).get());
            }
            Err(reason) => reject_command(CommandKind::SetSession, reason, context),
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
        self.ledger.accounts.participant(participant).ok_or(RejectReason::UnknownParticipant)?;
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
