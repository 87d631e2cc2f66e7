//! What the ledger needs from its caller: the command's place in the log, and the sessions of its clients.

use app::EventSink;
use exchange_messages::batch::Step;
use exchange_messages::event::{MoneyTransferred, RejectReason};
use exchange_messages::keys::{ApiKey, Scopes};
use exchange_messages::{AccountId, InstrumentId, ParticipantId};
use wire::{Attachments, Chain, EventBody, Nanos, ReportSeq, Seq, SessionId};

/// The command that the ledger is executing.
pub struct Context<'c, P> {
    /// The command's sequence number.
    pub seq: Seq,
    /// The sequencer's timestamp: the only clock of the ledger.
    pub timestamp: Nanos,
    /// The log's hash chain at this command.
    pub chain: Chain,
    /// The command's attachments.
    pub attachments: Attachments<'c>,
    /// Collects the command's events.
    pub events: &'c mut EventSink,
    /// The sessions that send requests and receive events.
    pub parties: P,
}

/// The sequence number and timestamp of the command that reassigned a session away from a participant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MovedSession {
    /// The sequence number.
    pub by: Seq,
    /// The timestamp.
    pub at: Nanos,
}

/// The ledger's clients: their sessions and API keys, and whether they trade. A key is identified by a session id.
pub trait Parties {
    /// The participant of a session or API key; 0 if it has none.
    fn participant(&self, session: SessionId) -> ParticipantId;

    /// Records that the session has sent the message `client_seq`, and checks that it may send requests.
    fn admit(&mut self, session: SessionId, client_seq: u32) -> Result<(), RejectReason>;

    /// When the session was last reassigned from one participant to another.
    fn moved(&self, session: SessionId) -> Option<MovedSession>;

    /// Sends an event to a session under its next report number. Session 0 addresses no client.
    fn report<B: EventBody>(
        &mut self,
        events: &mut EventSink,
        session: SessionId,
        body: &B,
        attached: Attachments<'_>,
    );

    /// Reports a transfer in a compact event, which packs the transfers of one client request together.
    fn report_compactly(
        &mut self,
        events: &mut EventSink,
        session: SessionId,
        begins_request: bool,
        body: &MoneyTransferred,
        step: Step,
    );

    /// Frees the session's last report number, because the event that used it was rolled back.
    fn roll_back_report(&mut self, session: SessionId);

    /// Whether the ledger may emit the session's events itself, numbered by [`Parties::next_report`].
    fn allows_fast_path(&self, session: SessionId) -> bool;

    /// Allocates the next report number of a session that [allows the fast path](Parties::allows_fast_path).
    fn next_report(&mut self, session: SessionId) -> ReportSeq;

    /// The scopes that the session `agent` may exercise for an API key at the time `now`.
    fn key_scopes(&self, agent: SessionId, key: SessionId, now: Nanos) -> Scopes;

    /// Sets or clears a pair `(key, agent)`. While it is set, the key's events go to the agent.
    fn act_for(&mut self, acting: Option<(SessionId, SessionId)>);

    /// The state of an API key; `None` for an ordinary session.
    fn key(&self, key: SessionId) -> Option<ApiKey>;

    /// Creates an API key with the key `maker`, whose participant may have `most` keys, and returns its id.
    fn add_key(
        &mut self,
        maker: SessionId,
        state: ApiKey,
        most: u32,
        now: Nanos,
    ) -> Result<SessionId, RejectReason>;

    /// Revokes an API key, provided that it is the participant's.
    fn revoke_key(&mut self, participant: ParticipantId, key: SessionId) -> Result<(), RejectReason>;

    /// Announces the state of an API key that was just created or revoked.
    fn announce_key(&self, events: &mut EventSink, key: SessionId);

    /// The ids of all instruments in which an account may have a holding.
    fn instruments(&self) -> impl Iterator<Item = InstrumentId>;

    /// Whether an open order names this account, even in an instrument that keeps no holdings.
    fn has_orders(&self, account: AccountId) -> bool;
}
