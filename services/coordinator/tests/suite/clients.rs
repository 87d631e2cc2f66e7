//! Requests of clients. Each has a reference of its own, by which the checks find all that it has caused in any cluster.

use crate::cluster::Client;
use exchange_messages::batch::{Action, Leg, Legs, Operation, Remit, Resolve, Transfer};
use exchange_messages::terms::{AmountRule, HoldAction, TransferMode};
use exchange_messages::{AttachmentKind, Money};
use test_exchange::support::{EUR, account_name, cl_ord_id};
use wire::{AttachmentBuffer, Attachments};
use zerocopy::IntoBytes;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// To an account of this cluster.
    Remit(usize),
    Transfer,
    UpToAvailable,
    /// With metadata, and a second receiver.
    Legs,
    /// A hold, and its post.
    Hold,
    /// Two transfers, all or nothing.
    Chain,
}

#[derive(Clone, Debug)]
pub(crate) struct Payment {
    pub(crate) cluster: usize,
    pub(crate) client: Client,
    pub(crate) id: String,
    pub(crate) kind: Kind,
    pub(crate) from: &'static str,
    pub(crate) to: &'static str,
    /// All that the payer is to pay.
    pub(crate) amount: i128,
}

/// The second receiver of legs and chains, and what it gets.
const FEE: (&str, i128) = ("dana", 1);

pub(crate) fn reference(number: usize) -> [u8; 16] {
    (number as u128 + 1).to_be_bytes()
}

impl Payment {
    /// Its requests, each as encoded operations. `number` is its place among all payments.
    pub(crate) fn requests(&self, number: usize) -> Vec<Vec<u8>> {
        let (id, second_id) = (cl_ord_id(&self.id), cl_ord_id(&format!("{}+", self.id)));
        let (debit, credit, amount) = (account_name(self.from), account_name(self.to), Money(self.amount));
        let (currency, code, reference) = (EUR, 7, reference(number));
        let (mode, rule) = (TransferMode::Immediate, AmountRule::Exact);
        let transfer = Transfer {
            id,
            debit,
            credit,
            amount,
            currency,
            code,
            mode,
            rule,
            reserved: [0; 2],
            timeout: 0,
            reference,
        };
        let (fees, fee, rest) = (account_name(FEE.0), Money(FEE.1), Money(self.amount - FEE.1));
        match self.kind {
            Kind::Remit(to) => {
                let via = crate::cluster::transit_account(to);
                vec![plain(Action::Remit(&Remit {
                    id,
                    debit,
                    via,
                    credit,
                    amount,
                    currency,
                    code,
                    reserved: [0; 4],
                    reference,
                }))]
            }
            Kind::Transfer => vec![plain(Action::Transfer(&transfer))],
            Kind::UpToAvailable => {
                vec![plain(Action::Transfer(&Transfer { rule: AmountRule::UpToAvailable, ..transfer }))]
            }
            Kind::Legs => {
                let legs = [(debit, Money(-self.amount)), (credit, rest), (fees, fee)];
                let mut attached = AttachmentBuffer::default();
                attached.add_bytes(
                    AttachmentKind::Legs,
                    legs.map(|(account, amount)| Leg { account, amount }).as_bytes(),
                );
                attached.add_bytes(AttachmentKind::Metadata, br#"{"order":"7"}"#);
                vec![encode(Action::Legs(&Legs { id, currency, code, reference }), attached.get(), false)]
            }
            Kind::Hold => {
                let post = Resolve {
                    id: second_id,
                    hold: id,
                    amount: Money(0),
                    action: HoldAction::Post,
                    reserved: [0; 7],
                };
                vec![
                    plain(Action::Transfer(&Transfer { mode: TransferMode::Hold, ..transfer })),
                    plain(Action::Resolve(&post)),
                ]
            }
            Kind::Chain => {
                let first =
                    encode(Action::Transfer(&Transfer { amount: rest, ..transfer }), Attachments::NONE, true);
                let second = plain(Action::Transfer(&Transfer {
                    id: second_id,
                    credit: fees,
                    amount: fee,
                    ..transfer
                }));
                vec![[first, second].concat()]
            }
        }
    }
}

fn encode(action: Action<'_>, attachments: Attachments<'_>, is_linked: bool) -> Vec<u8> {
    let mut bytes = Vec::new();
    Operation { is_linked, ..Operation::new(action, attachments) }.write(&mut bytes);
    bytes
}

fn plain(action: Action<'_>) -> Vec<u8> {
    encode(action, Attachments::NONE, false)
}
