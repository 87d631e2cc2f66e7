//! Decides which requests a [closed](cluster::closure) cluster accepts: all that neither trade nor pay, and the
//! repairs of coordinators and of the payment service.
//!
//! The sender may hold a key whose revocation was lost, so a repair is not recognised by a label alone. It must use
//! an account that the engine lets only the service use, or pay into one.

use crate::fix::requests::{LedgerRequest, PossResendRequest, Request};
use crate::session::ClientSessions;
use cluster::Closure;
use exchange_messages::batch::{
    Action, Operation, Operations, PAYMENT_CODE, Partner, ValueDate, is_of_payments,
};
use exchange_messages::terms::HoldAction;
use exchange_messages::{AccountName, Money};
use wire::Attachments;

/// The account from which a repair of payments lends what a seller has spent again.
const DEBTS: &str = "payments-debts";

impl ClientSessions {
    /// Sets or clears the closure of the cluster.
    pub fn set_closure(&mut self, closure: Option<Closure>) {
        self.exchange.closure = closure;
    }

    /// The text with which a request of this session is rejected because the cluster is closed, if it is.
    #[inline]
    pub(super) fn closed_text(&self, index: usize, request: &Request) -> Option<&'static str> {
        let closure = self.exchange.closure?;
        (!is_accepted(request, self.clients[index].core.attached.get())).then(|| closure.reason.rejection())
    }
}

#[cold]
fn is_accepted(request: &Request, attached: Attachments<'_>) -> bool {
    match request {
        Request::New(_)
        | Request::Replace(_)
        | Request::PossResend(PossResendRequest::New(_) | PossResendRequest::Replace(_)) => false,
        Request::Quote(quote) => quote.is_cancel(),
        Request::Ledger(LedgerRequest::Open(open)) => !is_of_payments(open.name),
        Request::Ledger(LedgerRequest::Resolve(resolve)) => resolve.action == HoldAction::Void,
        Request::Ledger(LedgerRequest::Batch(batch)) => Operations::of(attached).is_ok_and(|operations| {
            operations.iter().all(|operation| is_operation_accepted(&operation, batch.posts_pay_outs))
        }),
        Request::Ledger(
            LedgerRequest::Transfer(_)
            | LedgerRequest::Legs(_)
            | LedgerRequest::Send(_)
            | LedgerRequest::ResolveSent(_),
        ) => false,
        Request::Cancel(_)
        | Request::PossResend(PossResendRequest::Cancel(_))
        | Request::MassCancel(_)
        | Request::Status(_)
        | Request::MassStatus(_)
        | Request::Holdings(_)
        | Request::ReferenceData(_)
        | Request::Definitions(_)
        | Request::Invalid(_) => true,
    }
}

fn is_operation_accepted(operation: &Operation<'_>, posts_pay_outs: bool) -> bool {
    // The engine answers a retry from its records, and executes nothing.
    let is_retry = operation.check.first().is_some();
    // The engine checks that the sender owns the transit account, and that this repair is running.
    let repairs_link =
        operation.attachments.value::<Partner>().is_some_and(|partner| partner.relies_on.is_in_repair());
    is_retry
        || repairs_link
        || match operation.action {
            // Such an account would let its owner pass for the payment service. The service itself opens its
            // accounts again whenever it suspects a restore, so this rejection also keeps it from paying.
            Action::Open(open) => !is_of_payments(open.name),
            Action::Resolve(resolve) => resolve.action == HoldAction::Void || posts_pay_outs,
            Action::Transfer(transfer) => {
                let legs = [(transfer.debit, true), (transfer.credit, false)];
                repairs_payment(operation, transfer.code, &legs.into_iter())
            }
            Action::Legs(body) => {
                let legs = operation.legs().iter().map(|leg| (leg.account, { leg.amount } < Money(0)));
                repairs_payment(operation, body.code, &legs)
            }
            Action::SetStatus(_)
            | Action::SetBounds(_)
            | Action::Describe(_)
            | Action::Link(_)
            | Action::RemoveKey(_) => true,
            _ => false,
        }
}

/// Whether a transfer is one that a repair of payments sends: a lost one with its original date, or a loan. `legs`
/// are its accounts, each with whether it is debited.
fn repairs_payment(
    operation: &Operation<'_>,
    code: u16,
    legs: &(impl Iterator<Item = (AccountName, bool)> + Clone),
) -> bool {
    let side =
        |debited| legs.clone().filter(move |(_, is_debit)| *is_debit == debited).map(|(account, _)| account);
    let is_loan = side(true).all(|account| account.text().as_bytes() == DEBTS.as_bytes());
    let is_dated = operation.attachments.value::<ValueDate>().is_some();
    code == PAYMENT_CODE
        && (is_dated || is_loan)
        && (side(true).all(is_of_payments) || side(false).all(is_of_payments))
}
