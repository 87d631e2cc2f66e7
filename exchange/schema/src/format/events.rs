//! Formats events as text.

use super::shared;
use super::tables::{
    account_status, cancel, hold_action, liquidity, logout, overdraft, permission, phase, preposition,
    reject, scope, status, trading, transfer, verification,
};
use exchange_messages::command::ResetSeqNums;
use exchange_messages::event::ResponseTo;
use exchange_messages::extension::{LastReport, OrderState};
use exchange_messages::terms::TransferMode;
use exchange_messages::{ClOrdId, EventData, EventExtension};
use std::fmt;
use wire::{Nanos, NodeId, Seq};

/// Writes an event's body, without its extension or attachments.
pub(super) fn event_data(f: &mut fmt::Formatter<'_>, data: &EventData<'_>) -> fmt::Result {
    match *data {
        EventData::EpochStarted(body) => write!(f, "epoch started: sequencer {}", { body.sequencer }),
        EventData::RulesActivated(body) => write!(f, "rules activated: {}", { body.rules }),
        EventData::GatewayOpened(body) => {
            write!(f, "gateway opened: gateway {} life {}", { body.gateway }, { body.incarnation })
        }
        EventData::SessionOpened(body) => {
            let reset = if body.reset == ResetSeqNums::Yes { ", numbers start over" } else { "" };
            write!(f, "session opened: on gateway {} life {}{reset}", { body.gateway }, { body.incarnation })
        }
        EventData::SessionClosed(body) => {
            let gateway: NodeId = body.gateway;
            write!(f, "session closed: on gateway {gateway}, {}", logout(body.reason))
        }
        EventData::SessionNumbers(body) => {
            write!(
                f,
                "session numbers: message {} is expected of the client, which was told up to report {} by message {} (perhaps up to {} by {})",
                { body.next_client_seq },
                { body.told },
                { body.marked },
                { body.doubtful },
                { body.numbered },
            )?;
            let below = body.orphaned_below;
            match below {
                0 => Ok(()),
                _ => write!(f, ", and what the client sent below {below} went to a gateway that died"),
            }
        }
        EventData::Accepted(body) => {
            write!(f, "accepted: {}", shared::order(body.order))
        }
        EventData::Rejected(body) => {
            write!(f, "rejected, {}", reject(body.reason))?;
            let original = { body.original };
            if original.0 != 0 {
                write!(f, " (first seen as order {original})")?;
            }
            write!(f, ": {}", shared::order(body.order))
        }
        EventData::Filled(body) => {
            write!(
                f,
                "filled {} at {} as {} in trade {} against order {}, fee {}: {}",
                { body.last_qty },
                { body.last_price },
                liquidity(body.liquidity),
                { body.trade },
                { body.contra },
                { body.fee },
                shared::order(body.order),
            )
        }
        EventData::Cancelled(body) => {
            write!(f, "cancelled, {}", cancel(body.reason))?;
            let request: ClOrdId = body.request;
            if !request.is_empty() {
                write!(f, " by {request:?}")?;
            }
            write!(f, ": {}", shared::order(body.order))
        }
        EventData::Replaced(body) => {
            write!(f, "replaced {:?}: {}", body.orig_cl_ord_id, shared::order(body.order))
        }
        EventData::CancelRejected(body) => {
            let request = match body.response_to {
                ResponseTo::Cancel => "cancel",
                ResponseTo::Replace => "replace",
            };
            write!(
                f,
                "{request} rejected, {}: request {:?} for {:?} on instrument {}, order {} is {}",
                reject(body.reason),
                body.request,
                body.orig_cl_ord_id,
                { body.instrument },
                { body.order },
                status(body.status),
            )
        }
        EventData::Triggered(body) => write!(f, "triggered: {}", shared::order(body.order)),
        EventData::Restated(body) => write!(f, "restated: {}", shared::order(body.order)),
        EventData::StatusReported(body) => {
            write!(f, "status, asked for {:?}: {}", body.asked, shared::order(body.order))?;
            shared::request(f, body.request)
        }
        EventData::DoneReported(body) => {
            write!(
                f,
                "status, asked for {:?}: order {} {:?} is {}, {} filled",
                body.asked,
                { body.order },
                body.cl_ord_id,
                status(body.status),
                { body.cum },
            )?;
            shared::request(f, body.request)
        }
        EventData::StatusRejected(body) => {
            write!(f, "status rejected, {}: asked for {:?}", reject(body.reason), body.asked)?;
            shared::request(f, body.request)
        }
        EventData::MassStatusReported(body) => write!(
            f,
            "mass status, {} of {} for {:?}: {}",
            { body.nth },
            { body.total },
            body.request,
            shared::order(body.order),
        ),
        EventData::MassStatusRejected(body) => write!(
            f,
            "mass status rejected, {}: request {:?} ({})",
            reject(body.reason),
            body.request,
            scope(body.scope)
        ),
        EventData::TradeBusted(body) => {
            write!(f, "trade busted: {}{}", shared::trade(body.trade), shared::operator(body.act))
        }
        EventData::TradeCorrected(body) => {
            write!(f, "trade corrected: {}{}", shared::trade(body.trade), shared::operator(body.act))
        }
        EventData::MassCancelled(body) => write!(
            f,
            "mass cancelled: {} orders ({}) by {:?}",
            { body.count },
            scope(body.scope),
            body.request
        ),
        EventData::MassCancelRejected(body) => write!(
            f,
            "mass cancel rejected, {}: request {:?} ({})",
            reject(body.reason),
            body.request,
            scope(body.scope)
        ),
        EventData::InstrumentDefined(body) => {
            write!(f, "instrument defined: {}", shared::instrument(body.terms))
        }
        EventData::PhaseChanged(body) => write!(
            f,
            "phase changed: {} from {} into {}{}",
            shared::instrument_or_all(body.instrument),
            phase(body.before),
            phase(body.phase),
            shared::operator(body.act)
        ),
        EventData::BandsChanged(body) => write!(
            f,
            "bands changed: {} {}{}",
            shared::instrument_or_all(body.instrument),
            shared::bands(body.bands),
            shared::operator(body.act)
        ),
        EventData::LeadChanged(body) => write!(
            f,
            "lead changed: {} {}{}",
            shared::instrument_or_all(body.instrument),
            shared::lead(body.lead),
            shared::operator(body.act)
        ),
        EventData::CurrencyDefined(body) => {
            write!(f, "currency defined: {}", shared::currency(body.currency, body.code, body.decimals))
        }
        EventData::ParticipantDefined(body) => {
            write!(f, "participant defined: {} {:?}", { body.participant }, body.name)
        }
        EventData::AccountDefined(body) => {
            write!(f, "account defined: {} of participant {}", { body.account }, { body.participant })
        }
        EventData::SessionAssigned(body) => {
            write!(f, "session assigned: {} to participant {}", { body.session }, { body.participant })
        }
        EventData::MoneyMoved(body) => write!(
            f,
            "money moved: {} {} of currency {} {} account {}, available {}, withheld {}{}",
            transfer(body.direction),
            { body.amount },
            { body.currency },
            preposition(body.direction),
            { body.account },
            { body.available },
            { body.withheld },
            shared::operator(body.act)
        ),
        EventData::SharesMoved(body) => write!(
            f,
            "shares moved: {} {} of instrument {} {} account {}, position {}, withheld {}{}",
            transfer(body.direction),
            { body.qty },
            { body.instrument },
            preposition(body.direction),
            { body.account },
            { body.position },
            { body.withheld },
            shared::operator(body.act)
        ),
        EventData::LimitsChanged(body) => write!(
            f,
            "limits changed: account {} in {}: {}{}",
            { body.account },
            shared::instrument_or_all(body.instrument),
            shared::limits(body.limits),
            shared::operator(body.act)
        ),
        EventData::TradingChanged(body) => write!(
            f,
            "trading changed: participant {} {}{}",
            { body.participant },
            trading(body.trading),
            shared::operator(body.act)
        ),
        EventData::VerificationChanged(body) => write!(
            f,
            "verification changed: participant {} {}{}",
            { body.participant },
            verification(body.verification),
            shared::operator(body.act)
        ),
        EventData::DropCopyChanged(body) => write!(
            f,
            "drop copy changed: {}{}",
            shared::drop_copy(body.session, body.copies, body.scope, body.subject),
            shared::operator(body.act)
        ),
        EventData::PermissionChanged(body) => write!(
            f,
            "permission changed: account {} {} in {}{}",
            { body.account },
            permission(body.permission),
            shared::instrument_or_all(body.instrument),
            shared::operator(body.act)
        ),
        EventData::SessionReset(body) => {
            write!(f, "session reset: numbers start over{}", shared::operator(body.act))
        }
        EventData::SessionNamed(body) => {
            write!(f, "session named: {} {:?}", { body.session }, body.comp_id)
        }
        EventData::TradingDayBegan(body) => {
            write!(f, "trading day began: {}", super::Utc(body.since))
        }
        EventData::AccountOpened(body) => {
            write!(f, "account opened: {} {:?} of participant {}", { body.account }, body.name, {
                body.participant
            })
        }
        EventData::MoneyTransferred(body) => {
            write!(
                f,
                "{}: {:?}, {} of currency {} from account {} (available {}, withheld {}) to account {} (available {})",
                match body.mode {
                    TransferMode::Immediate => "money transferred",
                    TransferMode::Hold => "money withheld",
                },
                body.id,
                { body.amount },
                { body.currency },
                { body.debit },
                { body.debit_available },
                { body.debit_withheld },
                { body.credit },
                { body.credit_available }
            )?;
            match body.expires {
                Nanos(0) => Ok(()),
                at => write!(f, ", expires {}", super::Utc(at)),
            }
        }
        EventData::HoldResolved(body) => write!(
            f,
            "hold {}: {:?}, {} moved, {} released, from account {} (available {}, withheld {}) to account {} (available {})",
            hold_action(body.action),
            body.hold,
            { body.posted },
            { body.released },
            { body.debit },
            { body.debit_available },
            { body.debit_withheld },
            { body.credit },
            { body.credit_available }
        ),
        EventData::LegPosted(body) => write!(
            f,
            "leg posted: {:?} {} of {}, account {} {:+} of currency {} (available {}, withheld {})",
            body.id,
            body.nth,
            body.total,
            { body.account },
            { body.amount }.0,
            { body.currency },
            { body.available },
            { body.withheld }
        ),
        EventData::TransferRejected(body) => {
            write!(f, "transfer rejected, {}: {:?}", reject(body.reason), body.id)?;
            if let Some(detail) = body.detail() {
                write!(f, ", {}", super::batches::refusal_detail(detail))?;
            }
            if body.leg != 0 {
                write!(f, ", leg {}", body.leg)?;
            }
            match body.first {
                Seq(0) => Ok(()),
                first => write!(f, ", first command {first}"),
            }
        }
        EventData::TransferRepeated(body) => write!(
            f,
            "transfer repeated: {:?} was executed as command {}, amount {}",
            body.id,
            { body.first },
            { body.amount }
        ),
        EventData::MoneySent(body) => write!(
            f,
            "money sent: {:?} of participant {}, {} of currency {} from account {} (available {}, withheld {}) by account {} to {:?} of another cluster",
            body.id,
            { body.participant },
            { body.amount },
            { body.currency },
            { body.debit },
            { body.debit_available },
            { body.debit_withheld },
            { body.via },
            body.credit
        ),
        EventData::SentResolved(body) => write!(
            f,
            "sent money {}: {:?} of participant {}, {}, as {:?} asked",
            hold_action(body.action),
            body.sent,
            { body.participant },
            { body.amount },
            body.id
        ),
        EventData::LimitRaised(body) => write!(
            f,
            "limit raised: {} to {}{}",
            body.limit.name(),
            { body.value },
            shared::operator(body.act)
        ),
        EventData::AccountMoved(body) => write!(
            f,
            "account moved: account {} by account {} to another cluster; of currency {} it still has {} here, and {} withheld{}",
            { body.account },
            { body.via },
            { body.currency },
            { body.available },
            { body.withheld },
            shared::operator(body.act)
        ),
        EventData::AccountStatusChanged(body) => write!(
            f,
            "account status changed: account {} {}{}{}",
            { body.account },
            account_status(body.status),
            overdraft(body.overdraft),
            shared::operator(body.act)
        ),
        EventData::MassCancelledFor(body) => write!(
            f,
            "mass cancelled for owners: {} orders ({}){}",
            { body.count },
            shared::scope(body.scope, body.subject),
            shared::operator(body.act)
        ),
        EventData::DayEnded(body) => write!(f, "day ended{}", shared::operator(body.act)),
        EventData::AuctionUncrossed(body) => {
            write!(f, "auction uncrossed: instrument {}, {} at {}", { body.instrument }, { body.qty }, {
                body.price
            })
        }
        // A dump shows stored bodies, and their attachments after them.
        EventData::KeyChanged(..)
        | EventData::TrustChanged(..)
        | EventData::LogonTokenChanged(..)
        | EventData::LoginChanged(..)
        | EventData::FeeTierChanged(..)
        | EventData::LedgerRightsChanged(..)
        | EventData::MarketChanged(..)
        | EventData::UnfundedBuysChanged(..)
        | EventData::DebtsReported(..)
        | EventData::Executed(..)
        | EventData::TriggerFollows(..) => write!(f, "{data:?}"),
        EventData::ContractChanged(body) => super::contracts::changed(f, body),
        EventData::PositionSettled(body) => super::contracts::settled(f, body),
        EventData::AdministrationRefused(body) => {
            write!(f, "administration refused, {}: command kind 0x{:02x}", reject(body.reason), body.kind)
        }
    }
}

/// Writes an event's extension, which follows the event's own text.
pub(super) fn extension(f: &mut fmt::Formatter<'_>, extension: EventExtension<'_>) -> fmt::Result {
    match extension {
        EventExtension::PossibleResend => f.write_str(", to a request that came again"),
        EventExtension::Order(order) => {
            f.write_str("; the order of that name")?;
            state(f, order)
        }
        EventExtension::Text(text) => write!(f, ": {text:?}"),
        EventExtension::MovedTo(cluster) => write!(f, ", by {cluster:?}"),
        EventExtension::Ended(ended) => write!(f, "; it named order {}", { ended.order }),
        EventExtension::Execution(change) => {
            match change.told_by {
                LastReport::Unknown => {}
                LastReport::Fill => write!(f, ", told by fill {}", { change.execution })?,
                LastReport::Correction => write!(f, ", told by correction {}", { change.execution })?,
            }
            f.write_str("; its order")?;
            state(f, &change.order)
        }
    }
}

fn state(f: &mut fmt::Formatter<'_>, order: &OrderState) -> fmt::Result {
    let (cum, leaves, notional) = ({ order.cum }, { order.leaves }, { order.notional });
    write!(f, " is {}, filled {cum}, open {leaves}, notional {notional}", status(order.status))
}
