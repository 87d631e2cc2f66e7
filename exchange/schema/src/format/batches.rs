//! Formats the operations of ledger batches, and the ledger's attachments to commands and events.

use super::tables::{account_status, hold_action, transfer_mode};
use super::{FormatWith, Utc};
use exchange_messages::batch::{
    Action, ClosedBefore, CountsAt, Custodian, ForwardStep, HistoryId, InOrder, Label, LedgerRights,
    LinkState, MovementId, NO_HIGHEST, NO_LOWEST, NamedAccount, Operation, Operations, Origin, Partner,
    Rebook, RecalledId, RefusalDetail, Reverses, Step, ValueDate,
};
use exchange_messages::extension::LedgerIdCheck;
use exchange_messages::terms::AmountRule;
use exchange_messages::{AttachmentKind, Money};
use std::fmt::{self, Display};
use wire::Attachments;

/// Writes the ledger's attachments, each preceded by a semicolon.
pub(super) fn attachments(f: &mut fmt::Formatter<'_>, attached: Attachments<'_>) -> fmt::Result {
    if let Some(NamedAccount { name }) = attached.value() {
        write!(f, "; account {name:?}")?;
    }
    if let Some(MovementId { id }) = attached.value() {
        write!(f, "; id {id:?}")?;
    }
    if let Some(granted) = attached.value::<LedgerRights>() {
        write!(f, "; it has {granted}")?;
    }
    if let Some(change) = Action::of_event(attached) {
        f.write_str(if matches!(change, Action::Resolve(_)) {
            "; asked: "
        } else {
            "; by its participant: "
        })?;
        action(f, change)?;
    }
    if let Some(step) = attached.value::<Step>() {
        write!(f, "; operation {}, token {}, fingerprint {:016x}", step.number, { step.token }, {
            step.fingerprint
        })?;
        if step.back != 0 {
            write!(f, ", {} events after the first of its chain", { step.back })?;
        }
        f.write_str(if step.has(Step::USES_ID) { ", uses its id" } else { "" })?;
    }
    if let Some(Label { code, reference }) = attached.value() {
        label(f, code, reference)?;
    }
    details(f, attached)?;
    if let Some(HistoryId { chain }) = attached.value() {
        write!(f, "; in history {chain:016x}")?;
    }
    if let Some(Custodian { participant }) = attached.value() {
        write!(f, "; for the custodian {participant}")?;
    }
    if let Some(Origin { participant, request, step, amount }) = attached.value() {
        write!(f, "; origin: {} {request:?} of participant {participant}, {amount}", forward_step(step))?;
    }
    for &RecalledId { participant, id, first, .. } in RecalledId::all_of(attached) {
        write!(f, "; {id:?} of participant {participant}, used by command {first}")?;
    }
    if attached.value::<InOrder>().is_some() {
        f.write_str("; in order")?;
    }
    for (kind, title) in [(AttachmentKind::Operations, "operations"), (AttachmentKind::Original, "request")] {
        match attached.get(kind).map(Operations::read) {
            None => {}
            Some(Err(error)) => write!(f, "; unreadable {title}: {error}")?,
            Some(Ok(operations)) => {
                write!(f, "; {title}")?;
                (1..).zip(operations.iter()).try_for_each(|(number, one)| operation(f, number, &one))?;
            }
        }
    }
    Ok(())
}

/// Writes the attachments that can appear on both an operation and its events.
fn details(f: &mut fmt::Formatter<'_>, attached: Attachments<'_>) -> fmt::Result {
    if let Some(ValueDate { at }) = attached.value() {
        write!(f, "; value date {}", Utc(at))?;
    }
    match attached.value() {
        Some(CountsAt { at: CountsAt::LOG_TIME }) => f.write_str("; counts at its log time")?,
        Some(CountsAt { at }) => write!(f, "; counts at {}", Utc(at))?,
        None => {}
    }
    if let Some(ClosedBefore { at }) = attached.value() {
        write!(f, "; counts no earlier than {}", Utc(at))?;
    }
    if let Some(Reverses { original }) = attached.value() {
        write!(f, "; reverses {original:?}")?;
    }
    if let Some(text) = attached.get(AttachmentKind::Reference) {
        write!(f, "; reference {:?}", String::from_utf8_lossy(text))?;
    }
    if let Some(metadata) = attached.get(AttachmentKind::Metadata) {
        match std::str::from_utf8(metadata) {
            Ok(text) => write!(f, "; metadata {text:?}")?,
            Err(_) => write!(f, "; metadata \"{}\"", metadata.escape_ascii())?,
        }
    }
    if let Some(Partner { via, relies_on, is_forwarded }) = attached.value() {
        write!(f, "; partner {via:?} at {}", link(relies_on))?;
        f.write_str(if is_forwarded == 0 { "" } else { ", forwarded" })?;
    }
    if let Some(carried) = attached.get(AttachmentKind::Carried) {
        write!(f, "; carries {} bytes about the original request", carried.len())?;
    }
    if let Some(Rebook { participant, amount }) = attached.value() {
        write!(f, "; rebooked for participant {participant}")?;
        if amount != Money(0) {
            write!(f, ", amount {amount}")?;
        }
    }
    Ok(())
}

fn operation(f: &mut fmt::Formatter<'_>, number: usize, operation: &Operation<'_>) -> fmt::Result {
    write!(f, " [{number}: ")?;
    action(f, operation.action)?;
    for leg in operation.legs() {
        write!(f, ", {:?} {:+}", leg.account, { leg.amount }.0)?;
    }
    id_check(f, operation.check)?;
    super::attachments::strings(f, operation.attachments)?;
    super::keys::attachments(f, operation.attachments)?;
    details(f, operation.attachments)?;
    f.write_str(if operation.is_linked { "; linked to the next]" } else { "]" })
}

fn action(f: &mut fmt::Formatter<'_>, action: Action<'_>) -> fmt::Result {
    write!(f, "{:?} ", action.id())?;
    match action {
        Action::Open(body) => write!(f, "open account {:?}", body.name),
        Action::Transfer(body) => {
            let (mode, amount, currency) = (transfer_mode(body.mode), body.amount, body.currency);
            write!(f, "{mode} {amount} of currency {currency} from {:?} to {:?}", body.debit, body.credit)?;
            if body.rule == AmountRule::UpToAvailable {
                f.write_str(", or what is available")?;
            }
            if body.timeout != 0 {
                write!(f, ", expires after {} s", { body.timeout })?;
            }
            label(f, body.code, body.reference)
        }
        Action::Resolve(body) => {
            write!(f, "resolve hold: {:?} is {}", body.hold, hold_action(body.action))?;
            if { body.amount } == Money(0) { Ok(()) } else { write!(f, ", {} of it", { body.amount }) }
        }
        Action::Legs(body) => {
            write!(f, "transfer legs of currency {}", { body.currency })?;
            label(f, body.code, body.reference)
        }
        Action::Remit(body) => {
            let (amount, currency, debit, via) = (body.amount, body.currency, body.debit, body.via);
            write!(
                f,
                "send {amount} of currency {currency} from {debit:?} via {via:?} to {:?}",
                body.credit
            )?;
            label(f, body.code, body.reference)
        }
        Action::ResolveSent(body) => {
            let (sent, participant) = (body.sent, body.participant);
            write!(
                f,
                "resolve sent money: {sent:?} of participant {participant} is {}",
                hold_action(body.action)
            )
        }
        Action::SetStatus(body) => {
            write!(f, "set status: {:?} {}", body.account, account_status(body.status))
        }
        Action::SetBounds(body) => {
            let bound =
                |bound: Money, none| if bound == none { "none".to_owned() } else { bound.to_string() };
            let (lowest, highest) = (bound(body.lowest, NO_LOWEST), bound(body.highest, NO_HIGHEST));
            write!(
                f,
                "set bounds of {:?} in currency {}: lowest {lowest}, highest {highest}",
                body.account,
                { body.currency }
            )
        }
        Action::Describe(body) => write!(f, "set the metadata of {:?}", body.account),
        Action::AddKey(body) => {
            f.write_str("create an API key: ")?;
            super::keys::terms(f, body.token, body.scopes, body.expires)
        }
        Action::RemoveKey(body) => write!(f, "revoke API key {}", { body.key }),
        Action::Link(body) => {
            write!(f, "link {:?} from {} to {}", body.via, link(body.expected), link(body.next))
        }
    }
}

fn label(f: &mut fmt::Formatter<'_>, code: u16, reference: [u8; 16]) -> fmt::Result {
    if code != 0 {
        write!(f, ", code {code}")?;
    }
    match u128::from_be_bytes(reference) {
        0 => Ok(()),
        reference => write!(f, ", reference {reference:032x}"),
    }
}

fn link(LinkState { history, event, repair }: LinkState) -> impl Display {
    FormatWith(move |f| {
        write!(f, "history {:016x} event {event}", { history.chain })?;
        if repair == 0 { Ok(()) } else { write!(f, " in repair {repair:016x}") }
    })
}

/// Writes the result of the gateway's duplicate check for a request's id.
pub(super) fn id_check(f: &mut fmt::Formatter<'_>, check: LedgerIdCheck) -> fmt::Result {
    match check.first() {
        Some(first) => write!(f, ", first used by command {first}"),
        None => write!(f, ", unused up to command {}", check.checked()),
    }
}

const fn forward_step(step: ForwardStep) -> &'static str {
    match step {
        ForwardStep::Sent => "cross-cluster transfer",
        ForwardStep::Transfer => "transfer",
        ForwardStep::Post => "post of hold",
        ForwardStep::Release => "release of hold",
        ForwardStep::Deposit => "deposit",
        ForwardStep::Move => "account move",
        _ => "request",
    }
}

pub(super) const fn refusal_detail(detail: RefusalDetail) -> &'static str {
    match detail {
        RefusalDetail::LinkedFailed => "another operation of the chain failed",
        RefusalDetail::InvalidChain => "the chain is invalid",
        RefusalDetail::UpperBound => "above the upper bound",
        RefusalDetail::NoCreditRight => "the participant lacks the ledger right credit",
        RefusalDetail::SetByOperator => "an operator has set the status",
        RefusalDetail::TransitAccount => "only its owner pays into a transit account",
        RefusalDetail::ReservedName => "the name is reserved for a transit account",
        RefusalDetail::LinkChanged => "the link to the other cluster has changed",
        RefusalDetail::BooksClosed => "the value date lies in a closed period",
        RefusalDetail::DateTooLate => "the value date is in 2100 or later",
        _ => "for a reason of a later release",
    }
}
