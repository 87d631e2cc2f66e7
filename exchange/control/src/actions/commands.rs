//! Describes every command that an operator can give. Approvers and auditors read the same words.

use super::Names;
use super::phrases::{Phrases, add_currency, login, until, word};
use cluster::text::Utc;
use cluster::{OperatorRequest, SignedInstruction, control};
use exchange_messages::keys::{ApiKey, TokenHash};
use exchange_messages::operators::AllKeys;
use exchange_messages::terms::DropCopy;
use exchange_messages::{AttachmentKind, Command, CommandKind, InstrumentId, ParticipantId};
use exchange_schema::ExchangeAdminCommand;
use wire::Attachments;
use wire::command::AuditNote;
use wire::operators::ClusterRequest;

const UNKNOWN: &str = "give a command that this release does not know";

/// The name of the command's kind, as the audit trail shows it. An `AuditNote` is listed under the cluster
/// request that it records.
#[must_use]
pub fn kind_of(command: &Command<'_>) -> String {
    match command {
        Command::AuditNote(note) => format!("{:?}", note.request),
        _ => command.kind().name().to_owned(),
    }
}

/// The names of all kinds of operator commands in the audit trail, that is, every value that [`kind_of`] can
/// return for one.
#[must_use]
pub fn kinds() -> Vec<String> {
    let kinds =
        CommandKind::ALL.iter().filter(|kind| kind.from_operator() && **kind != CommandKind::AuditNote);
    kinds
        .map(|kind| kind.name().to_owned())
        .chain(ClusterRequest::ALL.iter().map(|request| format!("{request:?}")))
        .collect()
}

/// Describes what a command would do. Returns `None` for the commands of clients and sequencers.
#[must_use]
pub fn describe_command(
    command: &Command<'_>,
    attached: Attachments<'_>,
    names: &dyn Names,
) -> Option<String> {
    let say = Phrases { names, attached };
    Some(match *command {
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
        Command::SetReference(body) => say.reference(body.instrument, body.price),
        Command::SetMarket(body) => say.market(body.instrument),
        Command::ListContract(body) => {
            say.list_contract(&body.terms(InstrumentId::default()), body.cap, body.expiry)
        }
        Command::EndContract(body) => say.end_contract(body.instrument, body.at),
        Command::SettleContract(body) => say.settle_contract(body.instrument, body.price),
        Command::StopResult(body) => format!("stop the result of {}", say.symbol(body.instrument)),
        Command::Clarify(body) => say.clarify(body.instrument),
        Command::AddToDraft(body) => format!("upload a part of the draft {}", body.draft),
        Command::ExecuteDraft(body) => say.execute_draft(body.draft),
        Command::SetFeeTier(body) => say.tier(body.participant, body.tier),
        Command::CreateCustomer(body) => {
            let key = if { body.token } == TokenHash::NONE {
                String::new()
            } else {
                format!(" and an API key that may {}{}", body.scopes, until(body.expires))
            };
            format!("create a {} customer with {}{key}", word(body.verification), say.named(body.account))
        }
        Command::OpenAccountFor(body) => say.open(&say.named(body.account), body.participant),
        Command::SetSession(body) => {
            format!(
                "{}, for {}",
                login(&body.comp_id.to_string(), body.login),
                say.participant(body.participant)
            )
        }
        Command::CreateKey(body) => {
            let key = ApiKey { token: body.token, expires: body.expires, scopes: body.scopes, is_revoked: 0 };
            say.key("an API key", body.participant, &key)
        }
        Command::RevokeKey(body) => {
            let others =
                say.attached.value().map_or("", |AllKeys(_)| " and all other keys of its participant");
            format!("revoke API key {}{others}", { body.key })
        }
        Command::TrustSession(body) => say.trust(body.session, body.token),
        Command::Propose(body) => {
            format!(
                "propose to {} ({:016x})",
                describe_proposed(&say).unwrap_or_else(|| UNKNOWN.to_owned()),
                { body.id }
            )
        }
        Command::WithdrawProposal(body) => format!("withdraw the proposal {:016x}", { body.id }),
        Command::SetCustomerTerms(body) => say.customer_terms(body.participant, body.terms),
        Command::SetCustomerLimits(body) => say.limits("customers", body.instrument, &body.limits),
        Command::SetLedgerRights(body) => say.ledger_rights(body.participant, body.rights),
        Command::VoidHold(body) => {
            format!("void the hold {} on {}", say.string(body.hold), say.named(body.account))
        }
        Command::CloseBooks(body) => format!("close the books before {}", Utc(body.before)),
        Command::ReopenBooks(body) => format!("reopen the books from {}", Utc(body.from)),
        Command::SetBooksZone(body) => format!("set the time zone of the books to {}", body.zone),
        Command::ResetTime(_) => "take the log's time back to the present".to_owned(),
        Command::AuditNote(note) => describe_note(note),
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
        | Command::ResolveSent(_)
        | Command::LedgerBatch(_)
        | Command::MassQuote(_)
        | Command::RecallIds(_)
        | Command::NextSlice(_)
        | Command::SetMaxOrderAge(_) => return None,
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
    describe_command(&proposed.command().ok()?, proposed.attachments(), say.names)
}
