//! State that only the admin API reads: the names and statuses of participants and sessions, and account
//! limits.

use crate::state::ExchangeState;
use exchange_control::actions::Names;
use exchange_messages::customers::{CustomerTerms, SessionLogin};
use exchange_messages::keys::TokenHash;
use exchange_messages::terms::{InstrumentTerms, Permission, RiskLimits, Trading, Verification};
use exchange_messages::{
    AccountId, AttachmentKind, Command, CompId, CurrencyCode, CurrencyId, EventData, ExchangeEvent,
    InstrumentId, ParticipantId, ParticipantName, TradeId,
};
use persist::{Bytes, Malformed, Persist, Reader};
use std::collections::{BTreeMap, BTreeSet};
use wire::operators::Approval;
use wire::{Event, Nanos, SessionId};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// A participant's name and standing.
#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct Participant {
    /// It is empty for a customer who is known by an account's name.
    pub name: ParticipantName,
    /// Whether its identity was verified.
    pub verification: Verification,
    /// Whether it may trade.
    pub trading: Trading,
}

/// An account's risk limits and permission, for one instrument or for all.
#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
pub struct Rights {
    /// The limits on orders and positions.
    pub limits: RiskLimits,
    /// Whether the account may trade, or only close positions.
    pub permission: Permission,
}

persist::persist_bytes!(Participant, Rights);

/// What operators have set up.
#[derive(Clone, Debug, Default)]
pub struct Directory {
    /// All participants, including customers.
    pub participants: BTreeMap<ParticipantId, Participant>,
    /// Each session's CompID, and its login if an operator created the session.
    pub sessions: BTreeMap<SessionId, (CompId, Option<SessionLogin>)>,
    /// The token with which each web node's trusted session may act for API keys.
    pub trusted: BTreeMap<SessionId, TokenHash>,
    /// The limits and permissions that operators have set, by account and instrument.
    pub rights: BTreeMap<(AccountId, InstrumentId), Rights>,
    /// Pending approvals, customers' terms and debts.
    pub rules_7: SinceRules7,
}

/// Directory state added with rules version 7. It is saved separately, near the end of a checkpoint, because
/// checkpoints from earlier releases do not have it.
#[derive(Clone, Debug, Default)]
pub struct SinceRules7 {
    /// The active rules version, or 0 if it is unknown. Release 0.6.0 reads it from the checkpoint after a rollback.
    rules: u32,
    /// The signed instructions that wait for a second operator, with their expiry times.
    pub proposals: BTreeMap<u64, (Nanos, Bytes)>,
    /// The `CustomerTerms` that operators have set for each customer. The entry for participant 0 holds the
    /// defaults.
    terms: BTreeMap<ParticipantId, StoredTerms>,
    /// The balances that a bust or correction has made negative. Some may have been repaid since.
    pub debts: BTreeSet<(AccountId, CurrencyId, InstrumentId)>,
}

persist::persist!(SinceRules7 { rules, proposals, terms, debts });

#[derive(Clone, Copy, Debug, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(C, packed)]
struct StoredTerms(CustomerTerms);

persist::persist_bytes!(StoredTerms);

/// The pseudo-account under which customers' default limits are stored.
pub const CUSTOMERS: AccountId = AccountId(0);

impl SinceRules7 {
    /// A customer's effective terms, with defaults filled in. Participant 0 gives the terms for new
    /// customers.
    pub fn terms_of(&self, customer: ParticipantId) -> CustomerTerms {
        self.terms_set_for(customer).or(self.terms_set_for(ParticipantId(0))).or(CustomerTerms::INITIAL)
    }

    /// The terms as an operator has set them, without the defaults.
    pub fn terms_set_for(&self, customer: ParticipantId) -> CustomerTerms {
        self.terms.get(&customer).map_or(CustomerTerms::UNSET, |stored| stored.0)
    }
}

impl Directory {
    fn apply(&mut self, event: &Event<'_>, data: &EventData<'_>) -> Option<()> {
        let unrestricted = Rights { limits: RiskLimits::default(), permission: Permission::Trade };
        let (attached, now, added) = (event.attachments(), event.header().timestamp, &mut self.rules_7);
        attached.value().and_then(|Approval { id, .. }| added.proposals.remove(&id));
        match data {
            EventData::RulesActivated(body) => added.rules = body.rules.0,
            EventData::ParticipantDefined(body) => {
                let (verification, trading) = (Verification::Verified, Trading::Allowed);
                self.participants
                    .insert(body.participant, Participant { name: body.name, verification, trading });
            }
            EventData::VerificationChanged(body) => {
                self.participants.get_mut(&{ body.participant })?.verification = body.verification;
            }
            EventData::TradingChanged(body) => {
                self.participants.get_mut(&{ body.participant })?.trading = body.trading;
            }
            EventData::SessionNamed(body) => _ = self.sessions.insert(body.session, (body.comp_id, None)),
            EventData::LimitsChanged(body) => {
                self.rights.entry((body.account, body.instrument)).or_insert(unrestricted).limits =
                    body.limits;
            }
            EventData::PermissionChanged(body) => {
                self.rights.entry((body.account, body.instrument)).or_insert(unrestricted).permission =
                    body.permission;
            }
            EventData::Executed(_, Command::Propose(body)) => {
                added.proposals.retain(|_, (until, _)| *until >= now);
                added.proposals.insert(
                    body.id,
                    (body.until, Bytes(attached.get(AttachmentKind::Instruction)?.to_vec())),
                );
            }
            EventData::Executed(_, Command::WithdrawProposal(body)) => {
                added.proposals.remove(&{ body.id });
            }
            EventData::Executed(_, Command::SetCustomerTerms(body)) => {
                _ = added.terms.insert(body.participant, StoredTerms(body.terms));
            }
            EventData::Executed(_, Command::SetCustomerLimits(body)) => {
                self.rights
                    .insert((CUSTOMERS, body.instrument), Rights { limits: body.limits, ..unrestricted });
            }
            EventData::DebtsReported(_, debts) => added
                .debts
                .extend(debts.iter().map(|debt| (debt.of.account, debt.of.currency, debt.of.instrument))),
            EventData::LoginChanged(body, login) => {
                self.sessions.insert(body.session, (body.comp_id, Some(**login)));
            }
            EventData::TrustChanged(body, token) => _ = self.trusted.insert(body.session, **token),
            _ => {}
        }
        Some(())
    }
}

impl ExchangeState {
    /// Updates the directory and, if an operator caused the event, the audit trail. The rest of the state
    /// must have applied the event already.
    pub(crate) fn record_administration(&mut self, event: &Event<'_>) {
        let Ok(data) = event.data() else { return };
        self.directory.apply(event, &data);
        self.record_audit(event, &data);
        if let EventData::DayEnded(_) = data {
            // The engine has just removed the settled contracts, and with them the accounts' limits in them.
            self.directory.rights.retain(|(_, id), _| !self.ledger.contracts.is_removed(*id));
        }
    }
}

impl Names for ExchangeState {
    fn currency(&self, id: CurrencyId) -> Option<(CurrencyCode, u8)> {
        self.ledger.currency(id).map(|currency| (currency.code, currency.decimals))
    }

    fn instrument(&self, id: InstrumentId) -> Option<InstrumentTerms> {
        self.orders.instrument(id).map(|instrument| instrument.terms)
    }

    /// A participant's name. An unnamed customer is shown by the name of its first account.
    fn participant(&self, id: ParticipantId) -> Option<String> {
        let own =
            self.directory.participants.get(&id).map(|found| found.name).filter(|name| !name.is_empty());
        own.map(|name| name.to_string()).or_else(|| self.account(self.wallet.accounts.first_of(id)?))
    }

    fn account(&self, id: AccountId) -> Option<String> {
        Some(self.wallet.name(id))
    }

    fn session(&self, id: SessionId) -> Option<String> {
        self.directory.sessions.get(&id).map(|(comp_id, _)| comp_id.to_string())
    }

    fn traded_instrument(&self, trade: TradeId) -> Option<InstrumentId> {
        self.orders.execution(trade).map(|execution| execution.instrument)
    }

    fn draft(&self, id: exchange_messages::drafts::DraftId) -> Option<&[u8]> {
        self.drafts.get(id)
    }
}

impl Persist for Directory {
    fn save(&self, to: &mut Vec<u8>) {
        self.participants.save(to);
        self.rights.save(to);
        let session = |(&id, (comp_id, login)): (_, &(CompId, Option<SessionLogin>))| {
            (
                id,
                Bytes(IntoBytes::as_bytes(comp_id).to_vec()),
                login.map(|login| Bytes(login.as_bytes().to_vec())),
            )
        };
        self.sessions.iter().map(session).collect::<Vec<(SessionId, _, _)>>().save(to);
        self.trusted.iter().map(|(&id, token)| (id, token.0)).collect::<Vec<_>>().save(to);
    }

    fn load(from: &mut Reader<'_>) -> Result<Self, Malformed> {
        let ((participants, rights), wrong) = (from.read()?, from.malformed());
        let session = |(id, comp_id, login): (SessionId, Bytes, Option<Bytes>)| {
            let login = login
                .map(|login| SessionLogin::try_read_from_bytes(&login.0).ok().ok_or(()))
                .transpose()
                .ok()?;
            Some((id, (CompId::try_read_from_bytes(&comp_id.0).ok()?, login)))
        };
        let sessions = from.read::<Vec<_>>()?.into_iter().map(session).collect::<Option<_>>().ok_or(wrong)?;
        let trusted =
            from.read::<Vec<(SessionId, [u8; 32])>>()?.into_iter().map(|(id, token)| (id, TokenHash(token)));
        Ok(Self {
            participants,
            sessions,
            trusted: trusted.collect(),
            rights,
            rules_7: SinceRules7::default(),
        })
    }
}
