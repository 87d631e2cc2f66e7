//! Messages that clients receive.

use super::LedgerAnswer;
use crate::ClientReport;
use fix::{Message, tags};
use wire::SessionId;

/// A message that a client has received.
pub(super) enum ClientMessage {
    Report(ClientReport),
    /// The status of an order, or that the exchange does not know it.
    Status {
        report: ClientReport,
        question: String,
        known: bool,
    },
    /// A refusal by the gateway that is no ExecutionReport. It has the ClOrdID of the request.
    Refused(String),
    /// The gateway has refused a status request. That says nothing of the order, whose ClOrdID this is.
    Unanswered(String),
    /// The outcome of a request to the ledger.
    Ledger(LedgerAnswer),
    /// The payment for a position in a contract, in the currency's smallest unit.
    Settlement {
        event: u64,
        paid: i128,
        possible_resend: bool,
    },
    Other(String),
}

impl ClientMessage {
    pub(super) fn of(message: &Message<'_>, session: SessionId) -> Self {
        let text = |tag: u32| String::from_utf8_lossy(message.get(tag).unwrap_or_default()).into_owned();
        let number = |tag: u32| text(tag).parse().unwrap_or_default();
        match message.msg_type() {
            b"8" => {
                let report = ClientReport {
                    session,
                    exec_id: text(tags::EXEC_ID),
                    exec_type: text(tags::EXEC_TYPE).chars().next().unwrap_or('?'),
                    cl_ord_id: text(tags::CL_ORD_ID),
                    cum: number(tags::CUM_QTY),
                    leaves: number(tags::LEAVES_QTY),
                    possible_resend: message.flag(tags::POSS_RESEND),
                };
                match report.exec_type {
                    'I' => Self::Status {
                        report,
                        question: text(tags::ORD_STATUS_REQ_ID),
                        known: text(tags::ORDER_ID) != "NONE",
                    },
                    _ => Self::Report(report),
                }
            }
            // The gateway refuses without the exchange, so the history does not have it.
            b"9" if text(tags::TEXT) == exchange_frontend::HALTED_TEXT => {
                Self::Refused(text(tags::CL_ORD_ID))
            }
            b"9" => Self::Report(ClientReport {
                session,
                exec_id: String::new(),
                exec_type: '9',
                cl_ord_id: text(tags::CL_ORD_ID),
                cum: 0,
                leaves: 0,
                possible_resend: false,
            }),
            b"r" => Self::Report(ClientReport {
                session,
                exec_id: String::new(),
                exec_type: 'r',
                cl_ord_id: text(tags::CL_ORD_ID),
                cum: number(tags::TOTAL_AFFECTED_ORDERS),
                leaves: 0,
                possible_resend: false,
            }),
            b"UX" => Self::Ledger(LedgerAnswer {
                id: text(tags::LEDGER_REQ_ID),
                event: number(tags::EXEC_ID),
                result: text(tags::LEDGER_RESULT).chars().next().unwrap_or('?'),
                reason: number(tags::LEDGER_REJ_REASON),
            }),
            b"AP" => {
                // The first amount is the payment, and the currency has four decimals.
                let amount = text(tags::POS_AMT);
                let (whole, fraction) = amount.split_once('.').unwrap_or((&amount, ""));
                Self::Settlement {
                    event: number(tags::POS_MAINT_RPT_ID),
                    paid: format!("{whole}{fraction:0<4}").parse().unwrap_or(-1),
                    possible_resend: message.flag(tags::POSS_RESEND),
                }
            }
            b"j" if text(tags::REF_MSG_TYPE) == "H" => Self::Unanswered(text(tags::BUSINESS_REJECT_REF_ID)),
            b"j" => Self::Refused(text(tags::BUSINESS_REJECT_REF_ID)),
            _ => Self::Other(message.bytes().escape_ascii().to_string()),
        }
    }
}
