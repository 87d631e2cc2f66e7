//! The binary encoding of the whole state: sections of records with a fixed layout, in an order that depends
//! on the state alone. Two exchanges with the same state write the same bytes, whatever their memory layout
//! and capacity.
//!
//! The ledger encodes its own sections, and this module decides where they stand.
//!
//! The crate `engine` writes snapshot files, which contain more than the state.

mod contracts;
mod markets;
mod read;
mod rules_10;
mod rules_11;
mod rules_6;
mod rules_7;
mod rules_9;
mod write;

use crate::audit::Violation;
use crate::limits::Limits;
use crate::orders::echoes::EchoId;
use crate::orders::trades::TradeParty;
use collections::records;
use collections::sections::{Flag, SectionError};
use exchange_messages::event::OrderView;
use exchange_messages::extension::LastReport;
use exchange_messages::terms::{CancelOnDisconnect, InstrumentTerms, MassScope, Side};
use exchange_messages::{
    AccountId, ClOrdId, CompId, InstrumentId, Money, Notional, OrderId, ParticipantId, Price, Qty, TradeId,
};
use ledger::HoldingId;
use std::io;
use wire::{Epoch, Incarnation, Nanos, NodeId, Outbound, ReportSeq, Rules, Seq, SessionId};
use zerocopy::{Immutable, IntoBytes, KnownLayout, TryFromBytes, Unaligned};

/// The latest version of the encoding. Each version adds sections to the previous one. A state is written in
/// the oldest version that can represent it, so that its digest does not change between builds.
///
/// - 1: accounts, instruments, sessions, orders and trades
/// - 2: sessions' delivery state
/// - 3: participant verification, account permissions
/// - 4: cancel on disconnect
/// - 5: drop copies
/// - 6: instrument, side and filled amount of closed orders
/// - 7 (rules version 2): start of the trading day, sessions' CompIDs and sequence resets, the events that
///   reported executions
/// - 8 (rules version 3): when ClOrdIDs were used, their eviction watermark, the ledger
/// - 9 (rules version 4): reassigned sessions, cross-cluster transfers
/// - 10 (rules version 5): accounts that have moved to other clusters
/// - 11 (rules version 6): corridors and auction calls, market buys' reservations, attachments, dead man's
///   and kill switches, API keys; the ledger's bounds, rights and links; base assets, tick tables, fees, and
///   customer settings
/// - 12 (rules version 7): proposals, customers with their terms and name prefixes, debts, freed holdings
/// - 13 (rules version 9): idempotency keys of mass cancels, confirmed reports, trailing stops, pending mass cancels
/// - 14 (rules version 10): the limit on the age of orders, where trailing stops began, and contracts
/// - 15 (rules version 11): the makers of API keys, and the general halt
pub const SNAPSHOT_VERSION: u32 = 15;
/// The oldest version that this build reads.
pub const OLDEST_SNAPSHOT_VERSION: u32 = 1;
const MAGIC: [u8; 8] = *b"LOCKSTEP";

/// Why a state cannot be restored.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// The bytes cannot be read, or end too early.
    #[error("the snapshot cannot be read: {0}")]
    Io(#[from] io::Error),
    /// The data does not start with the magic bytes of an exchange snapshot.
    #[error("these bytes are not a snapshot of an exchange")]
    Foreign,
    /// This build does not support the snapshot's version.
    #[error(
        "the snapshot has version {found}, this build reads {OLDEST_SNAPSHOT_VERSION} to {SNAPSHOT_VERSION}"
    )]
    Version {
        /// The snapshot's version.
        found: u32,
    },
    /// A record is invalid.
    #[error("a record of the section `{section}` is invalid")]
    Record {
        /// The section that contains the invalid record.
        section: &'static str,
    },
    /// The snapshot predates rules version 4 and was taken with different limits. This engine would reject
    /// orders that the cluster accepted, or vice versa.
    #[error(
        "the snapshot was taken with the limit `{name}` at {taken}, this engine has {granted}: every engine of a history needs the \
         same limit, so restore it in the configuration"
    )]
    OtherLimits {
        /// The field of [`Limits`].
        name: &'static str,
        /// The limit's value in the snapshot.
        taken: u32,
        /// The limit's value in this engine.
        granted: u32,
    },
    /// The restored state violates an invariant.
    #[error("the state in the snapshot is inconsistent: {0}")]
    Inconsistent(#[from] Violation),
}

impl From<SectionError> for SnapshotError {
    fn from(error: SectionError) -> Self {
        match error {
            SectionError::Io(error) => Self::Io(error),
            SectionError::Record { section } => Self::Record { section },
        }
    }
}

records! {
    Head { magic: [u8; 8], version: u32, epoch: Epoch, rules: Rules, limits: Limits, seed: u64, last_trade: TradeId, before_today: TradeId, }
    InstrumentRecord { terms: InstrumentTerms, last: Price, reference: Price, shares: i128, }
    SessionRecord { session: SessionId, owned: Flag, gateway: NodeId, incarnation: Incarnation, next_client_seq: u32, last_report: ReportSeq, participant: ParticipantId, }
    DeliveryRecord { session: SessionId, report: ReportSeq, marked: u64, numbered: u64, doubtful: ReportSeq, orphaned_below: u32, }
    OrderRecord { view: OrderView, limit: Price, session: SessionId, participant: ParticipantId, holding: u32, ladder: LadderRecord, shown: Qty, }
    ClOrdIdRecord { order: OrderId, session: SessionId, cl_ord_id: ClOrdId, state: ClOrdIdStateRecord, }
    DisconnectRecord { session: SessionId, rule: CancelOnDisconnect, due: Nanos, }
    ClosedOrderRecord { cl_ord_id: u32, instrument: InstrumentId, side: Side, cum: Qty, notional: Notional, }
    DayRecord { began: Nanos, }
    SessionNumbersRecord { session: SessionId, numbers_began: Nanos, comp_id: CompId, }
    ExecutionRecord { trade: TradeId, buyer: Outbound, seller: Outbound, told_by: LastReport, }
    EvictedRecord { up_to: Seq, any: Flag, }
    UseRecord { used_at: Seq, }
    LostIdRecord { order: OrderId, }
    /// The command that last reassigned a session from one participant to another. Sorted by session id.
    MovedSessionRecord { session: SessionId, by: Seq, at: Nanos, }
    DropCopyRecord { session: SessionId, scope: MassScope, subject: u32, }
    PartyRecord { order: OrderId, session: SessionId, account: AccountId, holding: u32, cl_ord_id: ClOrdId, rate: i32, fee: Money, }
    TradeRecord { trade: TradeId, instrument: InstrumentId, busted: Flag, price: Price, qty: Qty, buyer: PartyRecord, seller: PartyRecord, }
}

#[derive(Clone, Copy, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(u8)]
enum LadderRecord {
    Book = 1,
    Stop = 2,
    AtClose = 3,
}

#[derive(Clone, Copy, PartialEq, Eq, TryFromBytes, IntoBytes, KnownLayout, Immutable, Unaligned)]
#[repr(u8)]
enum ClOrdIdStateRecord {
    Redirect = 0,
    Open = 1,
    Filled = 2,
    Cancelled = 3,
    Expired = 4,
}

impl From<&TradeParty> for PartyRecord {
    fn from(party: &TradeParty) -> Self {
        let TradeParty { order, session, account, holding, cl_ord_id, rate, fee, .. } = *party;
        Self { order, session, account, holding: holding.number(), cl_ord_id, rate, fee }
    }
}

impl From<PartyRecord> for TradeParty {
    fn from(record: PartyRecord) -> Self {
        let PartyRecord { order, session, account, holding, cl_ord_id, rate, fee } = record;
        let (holding, execution, told_by) =
            (HoldingId::from_number(holding), Outbound(0), LastReport::Unknown);
        Self {
            order,
            session,
            account,
            holding,
            cl_ord_id,
            echo: EchoId::NONE,
            rate,
            fee,
            execution,
            told_by,
        }
    }
}
