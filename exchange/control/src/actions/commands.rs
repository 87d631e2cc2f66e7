//! Describes every command that an operator can give. Approvers and auditors read the same words.

use super::Names;
use super::phrases::{Phrases, add_currency, login, until, word};
use cluster::text::Utc;
use cluster::{OperatorRequest, SignedInstruction, control};
use wire::extra::AuditNote;
use wire::keys::{ApiKey, TokenHash};
use wire::operators::ClusterRequest;
use wire::terms::DropCopy;
use wire::{
    AnyCommand, AttachmentKind, Attachments, Command, CommandKind, ExtraCommand, ExtraCommandKind,
    InstrumentId, ParticipantId,
};

const UNKNOWN: &str = "give a command that this release does not know";

/// The name of the command's kind, as the audit trail shows it. An `AuditNote` is listed under the cluster
/// request that it records.
#[must_use]
pub fn kind_of(command: &AnyCommand<'_>) -> String {
    match command {
        AnyCommand::Extra(ExtraCommand::AuditNote(note)) => format!("{:?}", note.request),
        _ => command.name(),
    }
}

/// The names of all kinds of operator commands in the audit trail, that is, every value that [`kind_of`] can
/// return for one.
#[must_use]
pub fn kinds() -> Vec<String> {
    let base = CommandKind::ALL.iter().filter(|kind| kind.from_operator());
    let extra = ExtraCommandKind::ALL
        .iter()
        .filter(|kind| kind.from_operator() && **kind != ExtraCommandKind::AuditNote);
    base.map(|kind| format!("{kind:?}"))
        .chain(extra.map(|kind| format!("{kind:?}")))
        .chain(ClusterRequest::ALL.iter().map(|request| format!("{request:?}")))
        .collect()
}

/// Describes what a command would do. Returns `None` for the commands of clients and sequencers.
#[must_use]
pub fn describe_command(
    command: &AnyCommand<'_>,
    attached: Attachments<'_>,
    names: &dyn Names,
) -> Option<String> {
    let say = Phrases { names, attached };
    match *command {
        AnyCommand::Base(command) => describe_base(command, &say),
        AnyCommand::Extra(command) => describe_extra(command, &say),
    }
}

fn describe_base(command: Command<'_>, say: &Phrases<'_>) -> Option<String> {
    Some(match command {
        Command::DefineCurrency(body) => add_currency(body.code, body.decimals),
        Command::DefineInstrument(body) => say.list(&body.terms),
        Command::SetPhase(body) => say.phase(body.instrument, body.phase),
        Command::MoveMoney(body) => {
            say.movement(body.direction, &say.money(body.amount, body.currency), body.account)
        }
        Command::MoveShares(body) => {
            say.movement(body.direction, &say.shares(body.qty, body.instrument), body.account)
        }
        Command::SetLimits(body) => say.limits(&say.account(body.account), body.instrument, &body.limits),
        Command::SetPermission(body) => say.permission(body.account, body.instrument, body.permission),
        Command::SetTrading(body) => say.trading(body.participant, body.trading),
        Command::SetVerification(body) => say.verification(body.participant, body.verification),
        Command::SetAccountStatus(body) => say.status(body.account, body.status, body.overdraft),
        Command::MassCancelFor(body) => say.cancel(body.scope, body.subject),
        Command::BustTrade(body) => format!("bust trade {}{}", { body.trade }, say.condition()),
        Command::CorrectTrade(body) => {
            let traded = match say.names.traded_instrument(body.trade) {
                Some(id) => say.traded(id, body.price, body.qty),
                None => format!("{} at {}, both in the smallest units", { body.qty }, { body.price }),
            };
            format!("correct trade {} to {traded}{}", { body.trade }, say.condition())
        }
        Command::RaiseLimit(body) => {
            format!("raise the limit {} to {}", body.limit.name(), { body.value })
        }
        Command::RulesVersion(body) => format!("activate rules {}", { body.rules }),
        Command::SetBands(body) => say.bands(body.instrument, body.bands),
        Command::SetLead(body) => say.lead(body.instrument, body.lead),
        Command::DefineParticipant(body) => {
            format!("create {} (participant {})", body.name, { body.participant })
        }
        Command::DefineAccount(body) => say.open(&say.account(body.account), body.participant),
        Command::AssignSession(body) => match body.participant {
            ParticipantId(0) => format!("let {} act for nobody", say.session(body.session)),
            owner => format!("let {} act for {}", say.session(body.session), say.participant(owner)),
        },
        Command::NameSession(body) => {
            format!("give session {} to the CompID {}", { body.session }, body.comp_id)
        }
        Command::ResetSession(body) => format!("reset the numbers of {}", say.session(body.session)),
        Command::SetDropCopy(body) => {
            let verb = if body.copies == DropCopy::Given { "copy" } else { "stop copying" };
            format!(
                "{verb} the reports of {} to {}",
                say.scope(body.scope, body.subject),
                say.session(body.session)
            )
        }
        Command::CancelFor(body) => {
            format!("cancel the order {} of {}", say.string(body.cl_ord_id), say.session(body.session))
        }
        Command::EndDay(_) => "end the trading day".to_owned(),
        Command::MoveAccount(body) => {
            format!("move {} to another cluster through {}", say.account(body.account), say.named(body.via))
        }
        Command::Tick(_) if say.attached.value::<wire::operators::OpenCluster>().is_some() => {
            "open the cluster: trading, payments and timers resume".to_owned()
        }
        Command::EpochStart(_)
        | Command::Tick(_)
        | Command::EpochOpen(_)
        | Command::Snapshot(_)
        | Command::Quarantine(_)
        | Command::GatewayPresence(_)
        | Command::GatewayOpen(_)
        | Command::SessionLogon(_)
        | Command::SessionLogout(_)
        | Command::SessionMark(_)
        | Command::BeginNumbers(_)
        | Command::NewOrder(_)
        | Command::CancelOrder(_)
        | Command::ReplaceOrder(_)
        | Command::MassCancel(_)
        | Command::StatusRequest(_)
        | Command::MassStatusRequest(_)
        | Command::OpenAccount(_)
        | Command::TransferMoney(_)
        | Command::ResolveHold(_)
        | Command::TransferLegs(_)
        | Command::SendMoney(_)
        | Command::ResolveSent(_) => return None,
    })
}

// `ExtraCommand` is non-exhaustive, so the match needs a wildcard arm. These lints report any known variant
// that would fall into that arm, so a new command cannot be left without a description.
#[deny(clippy::wildcard_enum_match_arm, clippy::match_wildcard_for_single_variants)]
fn describe_extra(command: ExtraCommand<'_>, say: &Phrases<'_>) -> Option<String> {
    Some(match command {
        ExtraCommand::SetReference(body) => say.reference(body.instrument, body.price),
        ExtraCommand::SetMarket(body) => say.market(body.instrument),
        ExtraCommand::ListContract(body) => {
            say.list_contract(&body.terms(InstrumentId::default()), body.cap, body.expiry)
        }
        ExtraCommand::EndContract(body) => say.end_contract(body.instrument, body.at),
        ExtraCommand::SettleContract(body) => say.settle_contract(body.instrument, body.price),
        ExtraCommand::SetFeeTier(body) => say.tier(body.participant, body.tier),
        ExtraCommand::CreateCustomer(body) => {
            let key = if { body.token } == TokenHash::NONE {
                String::new()
            } else {
                format!(" and an API key that may {}{}", body.scopes, until(body.expires))
            };
            format!("create a {} customer with {}{key}", word(body.verification), say.named(body.account))
        }
        ExtraCommand::OpenAccountFor(body) => say.open(&say.named(body.account), body.participant),
        ExtraCommand::SetSession(body) => {
            format!(
                "{}, for {}",
                login(&body.comp_id.to_string(), body.login),
                say.participant(body.participant)
            )
        }
        ExtraCommand::CreateKey(body) => {
            let key = ApiKey { token: body.token, expires: body.expires, scopes: body.scopes, is_revoked: 0 };
            say.key("an API key", body.participant, &key)
        }
        ExtraCommand::RevokeKey(body) => format!("revoke API key {}", { body.key }),
        ExtraCommand::TrustSession(body) => say.trust(body.session, body.token),
        ExtraCommand::Propose(body) => {
            format!(
                "propose to {} ({:016x})",
                describe_proposed(say).unwrap_or_else(|| UNKNOWN.to_owned()),
                { body.id }
            )
        }
        ExtraCommand::WithdrawProposal(body) => format!("withdraw the proposal {:016x}", { body.id }),
        ExtraCommand::SetCustomerTerms(body) => say.customer_terms(body.participant, body.terms),
        ExtraCommand::SetCustomerLimits(body) => say.limits("customers", body.instrument, &body.limits),
        ExtraCommand::SetLedgerRights(body) => {
            format!("give {} {}", say.participant(body.participant), body.rights)
        }
        ExtraCommand::VoidHold(body) => {
            format!("void the hold {} on {}", say.string(body.hold), say.named(body.account))
        }
        ExtraCommand::ResetTime(_) => "take the log's time back to the present".to_owned(),
        ExtraCommand::AuditNote(note) => describe_note(note),
        ExtraCommand::LedgerBatch(_)
        | ExtraCommand::MassQuote(_)
        | ExtraCommand::RecallIds(_)
        | ExtraCommand::NextSlice(_)
        | ExtraCommand::SetMaxOrderAge(_) => {
            return None;
        }
        _ => return None,
    })
}

fn describe_note(&AuditNote { request, subject, accepted, .. }: &AuditNote) -> String {
    let what = match request {
        ClusterRequest::Promote => format!("promote node {subject}"),
        ClusterRequest::Drain => format!("drain node {subject}"),
        ClusterRequest::Return => format!("return node {subject} to service"),
        ClusterRequest::Remove => format!("remove the vote of node {subject}"),
        ClusterRequest::Recover => format!("accept a loss of data, and continue after epoch {subject}"),
        ClusterRequest::Quarantine => format!("quarantine command {subject}"),
        ClusterRequest::SetOperator => describe_operator(&subject.to_string()),
        ClusterRequest::RemoveOperator => format!("remove operator {subject}"),
    };
    format!("{what} (accepted at {})", Utc(accepted))
}

fn describe_operator(subject: &str) -> String {
    let (name, bits) = subject.rsplit_once(' ').unwrap_or((subject, ""));
    let bits: u8 = bits.parse().unwrap_or_default();
    let may = (0..).zip(cluster::OperatorPermission::ALL).filter(|(bit, _)| bits >> bit & 1 == 1);
    let may: Vec<_> = may.map(|(_, permission)| permission.to_string()).collect();
    format!("add or change operator {name}, with the permissions [{}]", may.join(", "))
}

/// Describes the command inside a proposal's attached instruction.
fn describe_proposed(say: &Phrases<'_>) -> Option<String> {
    let signed: SignedInstruction = control::decode(say.attached.get(AttachmentKind::Instruction)?).ok()?;
    let OperatorRequest::Command(proposed) = signed.instruction().ok()?.request else { return None };
    describe_command(&proposed.any_command().ok()?, proposed.parts().1, say.names)
}
