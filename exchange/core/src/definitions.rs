//! The current reference data, encoded as events. A gateway that starts from a snapshot reads these instead
//! of replaying all earlier events.

use crate::exchange::Exchange;
use exchange_messages::auction::PriceControls;
use exchange_messages::event::{
    AccountDefined, CurrencyDefined, DropCopyChanged, InstrumentDefined, LimitRaised, LimitsChanged,
    ParticipantDefined, PermissionChanged, RulesActivated, SessionAssigned, SessionNamed, TradingDayBegan,
    VerificationChanged,
};
use exchange_messages::keys::Trusted;
use exchange_messages::terms::{DropCopy, EngineLimit, Permission, RiskLimits, Verification};
use exchange_messages::{ExchangeRules, InstrumentId, ParticipantId, ParticipantName};
use wire::event::EventMetadata;
use wire::operators::OperatorAction;
use wire::{
    AttachmentBuffer, Attachments, EventBody, MAX_FRAME_LEN, Nanos, Outbound, Position, ReportSeq, SessionId,
    event,
};

impl Exchange {
    /// Returns the reference data as concatenated, encoded events. These synthetic events give a reader the
    /// same definitions as the full history, but each instrument, account and so on appears once, with its
    /// current settings. Every one carries the sequence number of the last real event (`next - 1`), and names
    /// the last executed command (at log position `cause`) as its originating command.
    #[must_use]
    pub fn definitions(&self, cause: Position, timestamp: Nanos, next: Outbound) -> Vec<u8> {
        let metadata = EventMetadata {
            outbound: Outbound(next.0.saturating_sub(1)),
            cause,
            timestamp,
            session: SessionId(0),
            report: ReportSeq(0),
        };
        let mut to = Vec::new();
        let has_settings = self.rules.snapshots_define_settings();
        if has_settings {
            write_event(&mut to, metadata, &RulesActivated { rules: self.rules, reserved: [0; 4] });
            write_event(&mut to, metadata, &TradingDayBegan { since: self.day_began });
        }
        if self.rules.limits_are_in_the_log() {
            for limit in EngineLimit::ALL {
                let (value, act) = (self.limits.get(limit), OperatorAction::default());
                write_event(&mut to, metadata, &LimitRaised { limit, reserved: [0; 3], value, act });
            }
        }
        for (currency, found) in self.ledger.accounts.currencies() {
            let (decimals, code) = (found.decimals, found.code);
            write_event(&mut to, metadata, &CurrencyDefined { currency, decimals, reserved: [0; 5], code });
        }
        for (participant, _) in self.ledger.accounts.participants().filter(|_| has_settings) {
            // The engine does not store participant names.
            let name = ParticipantName::default();
            write_event(&mut to, metadata, &ParticipantDefined { participant, reserved: [0; 4], name });
        }
        for (account, found) in self.ledger.accounts.configured() {
            write_event(&mut to, metadata, &AccountDefined { account, participant: found.participant });
        }
        for (session, found) in (0..).map(SessionId).zip(self.sessions.iter()) {
            let participant = found.participant;
            if participant != ParticipantId(0) {
                write_event(&mut to, metadata, &SessionAssigned { session, participant });
            }
            let comp_id = found.comp_id;
            if !comp_id.is_empty() {
                let login = self.sessions.logins.get(&session).map(AttachmentBuffer::of).unwrap_or_default();
                write_attached(&mut to, metadata, &SessionNamed { session, comp_id }, login.get());
            }
        }
        for (session, key) in self.sessions.keys.iter() {
            write_event(&mut to, metadata, &SessionAssigned { session, participant: key.participant });
        }
        for (&session, &token) in &self.sessions.keys.trusted {
            let body = SessionAssigned { session, participant: self.sessions.participant(session) };
            write_attached(&mut to, metadata, &body, AttachmentBuffer::of(&Trusted(token)).get());
        }
        for found in self.instruments.iter() {
            let mut attached = AttachmentBuffer::default();
            self.instruments
                .markets
                .get(&found.market.id)
                .into_iter()
                .for_each(|market| market.write(&mut attached));
            if found.price_controls() != PriceControls::default() {
                attached.add(&found.price_controls());
            }
            self.describe_contract(found.market.id, &mut attached);
            write_attached(&mut to, metadata, &InstrumentDefined { terms: found.terms }, attached.get());
        }
        if has_settings {
            settings(self, metadata, &mut to);
        }
        to
    }
}

/// Appends to `to` one event for each account, participant or session setting that differs from its default.
fn settings(exchange: &Exchange, metadata: EventMetadata, to: &mut Vec<u8>) {
    let (accounts, act, all) = (&exchange.ledger.accounts, OperatorAction::default(), InstrumentId::ALL);
    let of_all = accounts.configured().map(|(account, found)| {
        let limits = (found.limits != RiskLimits::default()).then_some(found.limits);
        let permission = (found.permission != Permission::Trade).then_some(found.permission);
        (account, all, limits, permission)
    });
    for (account, instrument, limits, permission) in of_all.chain(accounts.overrides()) {
        if let Some(limits) = limits {
            write_event(to, metadata, &LimitsChanged { account, instrument, limits, act });
        }
        if let Some(permission) = permission {
            let reserved = [0; 7];
            write_event(to, metadata, &PermissionChanged { account, instrument, permission, reserved, act });
        }
    }
    for (participant, found) in accounts.participants() {
        let verification = found.verification;
        if verification != Verification::Verified {
            write_event(
                to,
                metadata,
                &VerificationChanged { participant, verification, reserved: [0; 3], act },
            );
        }
    }
    for (of, session) in exchange.sessions.copies.iter() {
        let (scope, subject) = of.scope();
        let copies = DropCopy::Given;
        write_event(
            to,
            metadata,
            &DropCopyChanged { session, scope, copies, reserved: [0; 2], subject, act },
        );
    }
}

fn write_event<B: EventBody>(to: &mut Vec<u8>, metadata: EventMetadata, body: &B) {
    write_attached(to, metadata, body, Attachments::NONE);
}

fn write_attached<B: EventBody>(
    to: &mut Vec<u8>,
    metadata: EventMetadata,
    body: &B,
    attached: Attachments<'_>,
) {
    let (start, mut plain) = (to.len(), [0; MAX_FRAME_LEN]);
    let length = event::write(&mut plain, metadata, body);
    to.extend_from_slice(&plain[..length]);
    to.resize(to.len() + attached.added_len(), 0);
    attached.append_to(&mut to[start..], length);
    event::set_publisher(&mut to[start..], event::PublishingEngine::default());
}
