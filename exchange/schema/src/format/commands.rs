//! Formats commands as text.

use super::tables::{
    account_status, hold_action, logout, overdraft, permission, phase, preposition, reject, side, trading,
    transfer, transfer_mode, verification,
};
use super::{batches, shared};
use exchange_messages::command::ResetSeqNums;
use exchange_messages::extension::{ChangeIdCheck, IdCheck};
use exchange_messages::terms::{AmountRule, CancelWhen, MassScope};
use exchange_messages::{AccountId, Command, CommandExtension, InstrumentId, Money, OrderId};
use std::fmt;
use wire::{ClusterCommand, Nanos, SessionId};

/// Writes a command as text, without its extension or attachments.
pub(super) fn command(f: &mut fmt::Formatter<'_>, command: &Command<'_>) -> fmt::Result {
    match *command {
        Command::EpochStart(_)
        | Command::Tick(_)
        | Command::EpochOpen(_)
        | Command::Snapshot(_)
        | Command::Quarantine(_)
        | Command::RulesVersion(_)
        | Command::GatewayPresence(_)
        | Command::GatewayOpen(_)
        | Command::ResetTime(_) => {
            let own = ClusterCommand::read(command.kind() as u8, command.body_bytes());
            cluster::text::cluster_command(f, &own.expect("these kinds have the same bodies in both tables"))
        }
        Command::SessionLogon(body) => {
            let reset = if body.reset == ResetSeqNums::Yes { ", numbers start over" } else { "" };
            write!(f, "session logon: session {} message {}{reset}", { body.session }, { body.client_seq })?;
            let when = match body.cancel.when {
                CancelWhen::Never => return Ok(()),
                CancelWhen::Disconnected => "is disconnected",
                CancelWhen::LoggedOut => "logs out",
                CancelWhen::Gone => "is gone",
            };
            write!(f, ", its orders are cancelled {} ms after it {when}", { body.cancel.after_ms })
        }
        Command::SessionLogout(body) => write!(
            f,
            "session logout: session {}, next expected message {}, {}",
            { body.session },
            { body.client_seq },
            logout(body.reason)
        ),
        Command::SessionMark(body) => write!(
            f,
            "session mark: session {} was told up to report {} and message {}",
            { body.session },
            { body.told },
            { body.numbered },
        ),
        Command::NewOrder(body) => {
            let order = *body;
            write!(
                f,
                "new order: session {} message {} {}, as {:?}, account {}",
                { order.session },
                { order.client_seq },
                shared::terms(order.terms),
                order.cl_ord_id,
                { order.account },
            )
        }
        Command::CancelOrder(body) => write!(
            f,
            "cancel order: session {} message {} asks as {:?} to cancel {:?} ({} instrument {})",
            { body.session },
            { body.client_seq },
            body.cl_ord_id,
            body.orig_cl_ord_id,
            side(body.side),
            { body.instrument },
        ),
        Command::ReplaceOrder(body) => {
            let order = *body;
            write!(
                f,
                "replace order: session {} message {} makes {:?} into {:?}: {}",
                { order.session },
                { order.client_seq },
                order.orig_cl_ord_id,
                order.cl_ord_id,
                shared::terms(order.terms),
            )
        }
        Command::MassCancel(body) => write!(
            f,
            "mass cancel: session {} message {} asks as {:?} to cancel {}",
            { body.session },
            { body.client_seq },
            body.cl_ord_id,
            shared::scope(body.scope, subject(body.scope, body.session, body.instrument, body.account)),
        ),
        Command::StatusRequest(body) => {
            let instrument = match body.instrument {
                InstrumentId::ALL => "what is not traded".to_owned(),
                one => format!("instrument {one}"),
            };
            write!(
                f,
                "status request: session {} message {} asks for {:?} ({} {instrument})",
                { body.session },
                { body.client_seq },
                body.cl_ord_id,
                side(body.side),
            )?;
            shared::request(f, body.request)
        }
        Command::MassStatusRequest(body) => write!(
            f,
            "mass status request: session {} message {} asks as {:?} for {}",
            { body.session },
            { body.client_seq },
            body.request,
            shared::scope(body.scope, subject(body.scope, body.session, body.instrument, body.account)),
        ),
        Command::DefineInstrument(body) => {
            write!(f, "define instrument: {}", shared::instrument(body.terms))
        }
        Command::SetPhase(body) => write!(
            f,
            "set phase: {} into {}{}",
            shared::instrument_or_all(body.instrument),
            phase(body.phase),
            shared::operator(body.act)
        ),
        Command::SetBands(body) => write!(
            f,
            "set bands: {} {}{}",
            shared::instrument_or_all(body.instrument),
            shared::bands(body.bands),
            shared::operator(body.act)
        ),
        Command::SetLead(body) => write!(
            f,
            "set lead: {} {}{}",
            shared::instrument_or_all(body.instrument),
            shared::lead(body.lead),
            shared::operator(body.act)
        ),
        Command::DefineCurrency(body) => {
            write!(f, "define currency: {}", shared::currency(body.currency, body.code, body.decimals))
        }
        Command::DefineParticipant(body) => {
            write!(f, "define participant: {} {:?}", { body.participant }, body.name)
        }
        Command::DefineAccount(body) => {
            write!(f, "define account: {} of participant {}", { body.account }, { body.participant })
        }
        Command::AssignSession(body) => {
            write!(f, "assign session: {} to participant {}", { body.session }, { body.participant })
        }
        Command::MoveMoney(body) => write!(
            f,
            "move money: {} {} of currency {} {} {}{}",
            transfer(body.direction),
            { body.amount },
            { body.currency },
            preposition(body.direction),
            account(body.account),
            shared::operator(body.act)
        ),
        Command::MoveShares(body) => write!(
            f,
            "move shares: {} {} of instrument {} {} account {}{}",
            transfer(body.direction),
            { body.qty },
            { body.instrument },
            preposition(body.direction),
            { body.account },
            shared::operator(body.act)
        ),
        Command::SetLimits(body) => write!(
            f,
            "set limits: account {} in {}: {}{}",
            { body.account },
            shared::instrument_or_all(body.instrument),
            shared::limits(body.limits),
            shared::operator(body.act)
        ),
        Command::SetTrading(body) => write!(
            f,
            "set trading: participant {} {}{}",
            { body.participant },
            trading(body.trading),
            shared::operator(body.act)
        ),
        Command::BustTrade(body) => {
            write!(f, "bust trade: {}{}", { body.trade }, shared::operator(body.act))
        }
        Command::CorrectTrade(body) => write!(
            f,
            "correct trade: {} to {} at {}{}",
            { body.trade },
            { body.qty },
            { body.price },
            shared::operator(body.act)
        ),
        Command::CancelFor(body) => write!(
            f,
            "cancel for session {}: {:?}{}",
            { body.session },
            body.cl_ord_id,
            shared::operator(body.act)
        ),
        Command::MassCancelFor(body) => write!(
            f,
            "mass cancel for owners: {}{}",
            shared::scope(body.scope, body.subject),
            shared::operator(body.act)
        ),
        Command::EndDay(body) => write!(f, "end day{}", shared::operator(body.act)),
        Command::SetVerification(body) => write!(
            f,
            "set verification: participant {} {}{}",
            { body.participant },
            verification(body.verification),
            shared::operator(body.act)
        ),
        Command::SetDropCopy(body) => write!(
            f,
            "set drop copy: {}{}",
            shared::drop_copy(body.session, body.copies, body.scope, body.subject),
            shared::operator(body.act)
        ),
        Command::BeginNumbers(body) => {
            write!(f, "begin numbers: session {} message {}, ", { body.session }, { body.client_seq })?;
            match body.since {
                Nanos(0) => f.write_str("once in the trading day"),
                since => write!(f, "once since {}", super::Utc(since)),
            }
        }
        Command::ResetSession(body) => {
            write!(f, "reset session: {}{}", { body.session }, shared::operator(body.act))
        }
        Command::NameSession(body) => {
            write!(f, "name session: {} {:?}", { body.session }, body.comp_id)
        }
        Command::OpenAccount(body) => write!(
            f,
            "open account: session {} {:?}, request {:?}",
            { body.session },
            body.name,
            body.request
        ),
        Command::TransferMoney(body) => {
            write!(
                f,
                "{}: session {} {:?}, {} of currency {} from {:?} to {:?}",
                transfer_mode(body.mode),
                { body.session },
                body.id,
                { body.amount },
                { body.currency },
                body.debit,
                body.credit
            )?;
            if body.rule == AmountRule::UpToAvailable {
                f.write_str(", or what is available")?;
            }
            match body.timeout {
                0 => Ok(()),
                seconds => write!(f, ", expires after {seconds} s"),
            }
        }
        Command::ResolveHold(body) => {
            let (session, amount) = (body.session, body.amount);
            write!(f, "resolve hold: session {session} {:?}, {:?} is ", body.id, body.hold)?;
            match amount {
                Money(0) => f.write_str(hold_action(body.action)),
                _ => write!(f, "{}, {amount} of it", hold_action(body.action)),
            }
        }
        Command::TransferLegs(body) => {
            let (session, currency) = (body.session, body.currency);
            write!(f, "transfer legs: session {session} {:?}, currency {currency}:", body.id)?;
            body.legs().try_for_each(|(account, amount)| write!(f, " {account:?} {:+}", amount.0))
        }
        Command::SendMoney(body) => write!(
            f,
            "send money: session {} {:?}, {} of currency {} from {:?} by {:?} to {:?} of another cluster",
            { body.session },
            body.id,
            { body.amount },
            { body.currency },
            body.debit,
            body.via,
            body.credit
        ),
        Command::ResolveSent(body) => write!(
            f,
            "resolve sent money: session {} {:?}, {:?} of participant {} is {}",
            { body.session },
            body.id,
            body.sent,
            { body.participant },
            hold_action(body.action)
        ),
        Command::RaiseLimit(body) => write!(
            f,
            "raise limit: {} to {}{}",
            body.limit.name(),
            { body.value },
            shared::operator(body.act)
        ),
        Command::MoveAccount(body) => write!(
            f,
            "move account: {} by {:?} to another cluster{}",
            account(body.account),
            body.via,
            shared::operator(body.act)
        ),
        Command::SetAccountStatus(body) => write!(
            f,
            "set account status: {} {}{}{}",
            account(body.account),
            account_status(body.status),
            overdraft(body.overdraft),
            shared::operator(body.act)
        ),
        Command::SetPermission(body) => write!(
            f,
            "set permission: account {} {} in {}{}",
            { body.account },
            permission(body.permission),
            shared::instrument_or_all(body.instrument),
            shared::operator(body.act)
        ),
        Command::SetReference(body) => {
            let (instrument, price) = (body.instrument, body.price);
            write!(f, "set reference price: instrument {instrument} at {price}{}", shared::operator(body.act))
        }
        Command::LedgerBatch(body) => {
            write!(
                f,
                "ledger batch: session {} message {}, token {}",
                { body.session },
                { body.client_seq },
                { body.token }
            )
        }
        Command::RecallIds(body) => {
            write!(f, "recall ids: for session {}", { body.session })
        }
        Command::NextSlice(body) => {
            write!(f, "next slice: after that of command {}", { body.after })
        }
        Command::SetMaxOrderAge(body) => {
            write!(f, "set maximum order age: {} ms", { body.limit }.0 / wire::Nanos::MILLI.0)
        }
        Command::MassQuote(body) => super::quotes::command(f, body),
        Command::SetLedgerRights(body) => write!(
            f,
            "set ledger rights: participant {} has {}{}",
            { body.participant },
            body.rights,
            shared::operator(body.act)
        ),
        Command::CreateKey(body) => super::keys::create(f, body),
        Command::RevokeKey(body) => super::keys::revoke(f, body),
        Command::TrustSession(body) => super::keys::trust(f, body),
        Command::AuditNote(body) => {
            let (accepted, operator) = (super::Utc(body.accepted), shared::operator(body.act));
            write!(f, "audit note: {:?} {:?}, accepted at {accepted}{operator}", body.request, body.subject)
        }
        Command::CreateCustomer(_)
        | Command::OpenAccountFor(_)
        | Command::SetSession(_)
        | Command::SetMarket(_)
        | Command::SetFeeTier(_)
        | Command::Propose(_)
        | Command::WithdrawProposal(_)
        | Command::SetCustomerTerms(_)
        | Command::SetCustomerLimits(_)
        | Command::VoidHold(_) => super::markets::command(f, command),
        Command::ListContract(body) => super::contracts::list(f, body),
        Command::EndContract(body) => super::contracts::end(f, body),
        Command::SettleContract(body) => super::contracts::settle(f, body),
        Command::CloseBooks(body) => {
            write!(f, "close books before {}{}", super::Utc(body.before), shared::operator(body.act))
        }
        Command::ReopenBooks(body) => {
            write!(f, "reopen books from {}{}", super::Utc(body.from), shared::operator(body.act))
        }
        Command::SetBooksZone(body) => {
            write!(f, "set zone of books: {}{}", body.zone, shared::operator(body.act))
        }
        Command::StopResult(body) => {
            write!(f, "stop result: instrument {}{}", { body.instrument }, shared::operator(body.act))
        }
        Command::Clarify(body) => {
            write!(f, "clarify: instrument {}{}", { body.instrument }, shared::operator(body.act))
        }
        Command::AddToDraft(body) => write!(
            f,
            "add to draft: {} at byte {}{}",
            body.draft,
            { body.offset },
            shared::operator(body.act)
        ),
        Command::ExecuteDraft(body) => {
            write!(f, "execute draft: {}{}", body.draft, shared::operator(body.act))
        }
    }
}

/// Writes a command's extension, which follows the command's own text.
pub(super) fn extension(f: &mut fmt::Formatter<'_>, extension: CommandExtension<'_>) -> fmt::Result {
    match extension {
        CommandExtension::PossibleResend => f.write_str(", may have been sent before"),
        CommandExtension::Refused(refusal) => {
            write!(f, ", refused by the gateway, {}: {:?}", reject(refusal.reason), refusal.text)
        }
        CommandExtension::Checked { ids, possible_resend } => {
            let ChangeIdCheck { own: IdCheck { checked, known }, original } = ids;
            write!(f, ", ids looked up to command {checked}")?;
            if known != OrderId(0) {
                write!(f, ": used by {known}")?;
            }
            if original != OrderId(0) {
                write!(f, "; the original is of order {original}")?;
            }
            f.write_str(if possible_resend { ", may have been sent before" } else { "" })
        }
        CommandExtension::LedgerId(check) => batches::id_check(f, check),
    }
}

/// Describes the account in an operator command. Id 0 means that an attachment identifies it by name.
fn account(number: AccountId) -> String {
    if number == AccountId(0) { "the named account".to_owned() } else { format!("account {number}") }
}

/// Selects the instrument, account or session id that a client's mass request is scoped to.
fn subject(scope: MassScope, session: SessionId, instrument: InstrumentId, account: AccountId) -> u32 {
    match scope {
        MassScope::Instrument => instrument.0,
        MassScope::Account => account.0,
        MassScope::Session | MassScope::Participant | MassScope::Everything => session.0,
    }
}
