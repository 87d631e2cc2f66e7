//! Reads MarketDataRequest (V) and SecurityStatusRequest (e).

use fix::error::Excerpt;
use fix::tags::{self, msg_type};
use fix::{FieldError, Message, Version};

/// The largest MarketDepth(264) accepted. A depth of 0 still requests the full book.
const MAX_DEPTH: u64 = 100;
/// The maximum length of an MDReqID(262) or SecurityStatusReqID(324), which is echoed in every update.
const MAX_ID_LEN: usize = 64;

/// SubscriptionRequestType(263).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Snapshot,
    Subscribe,
    Unsubscribe,
}

/// The part of a book that a member wants.
#[derive(Clone, Copy, Debug)]
pub(super) struct Scope {
    /// The number of levels per side, or `None` for the full book.
    pub(super) depth: Option<usize>,
    /// Whether bids (index 0) and offers (index 1) are requested.
    pub(super) sides: [bool; 2],
    pub(super) trades: bool,
    /// Whether changes are sent as incremental refreshes (X) instead of full snapshots (W).
    pub(super) is_incremental: bool,
}

/// MDReqRejReason(281).
#[derive(Clone, Copy, Debug)]
#[repr(u8)]
pub(super) enum RejectCode {
    UnknownSymbol = b'0',
    DuplicateId = b'1',
    InsufficientBandwidth = b'2',
    MarketDepth = b'5',
    UpdateType = b'6',
    AggregatedBook = b'7',
    EntryType = b'8',
}

/// Why a MarketDataRequest is rejected. The standard has no code for some reasons.
#[derive(Debug)]
pub(super) struct Rejection(pub(super) Option<RejectCode>, pub(super) String);

impl Rejection {
    pub(super) fn new(code: RejectCode, text: impl Into<String>) -> Self {
        Self(Some(code), text.into())
    }
}

/// An application message of a member.
#[derive(Debug)]
pub(super) enum Request {
    MarketData {
        id: Vec<u8>,
        action: Action,
        symbols: Vec<Vec<u8>>,
        scope: Result<Scope, Rejection>,
    },
    Status {
        id: Vec<u8>,
        action: Action,
        symbol: Vec<u8>,
    },
    /// The request's id exceeds `MAX_ID_LEN`. The error identifies the field.
    LongId(FieldError),
    Malformed(FieldError),
    Unsupported,
}

impl Request {
    pub(super) fn read(message: &Message<'_>, version: Version) -> Self {
        let dictionary = version.market_data_dictionary();
        if !dictionary.supports(message.msg_type()) {
            return Self::Unsupported;
        }
        dictionary.check(message).and_then(|()| Self::read_checked(message)).unwrap_or_else(Self::Malformed)
    }

    fn read_checked(message: &Message<'_>) -> Result<Self, FieldError> {
        let is_status = message.msg_type() == msg_type::SECURITY_STATUS_REQUEST.as_bytes();
        let id_tag = if is_status { tags::SECURITY_STATUS_REQ_ID } else { tags::MD_REQ_ID };
        let id = message.required(id_tag)?.to_vec();
        if id.len() > MAX_ID_LEN {
            return Ok(Self::LongId(fix::session::out_of_range(message, id_tag)));
        }
        let action = match message.char(tags::SUBSCRIPTION_REQUEST_TYPE)? {
            '0' => Action::Snapshot,
            '1' => Action::Subscribe,
            _ => Action::Unsubscribe,
        };
        if is_status {
            return Ok(Self::Status { id, action, symbol: message.required(tags::SYMBOL)?.to_vec() });
        }
        let symbols = values(message, tags::SYMBOL).map(<[u8]>::to_vec).collect();
        Ok(Self::MarketData { id, action, symbols, scope: scope(message, action) })
    }
}

/// The rejection text for [`Request::LongId`].
pub(super) fn id_rule() -> String {
    format!("an id has at most {MAX_ID_LEN} bytes")
}

/// The values of a field in all entries of its group.
fn values<'a>(message: &Message<'a>, tag: u32) -> impl Iterator<Item = &'a [u8]> + use<'a> {
    message.fields().filter(move |(found, _)| *found == tag).map(|(_, value)| value)
}

fn scope(message: &Message<'_>, action: Action) -> Result<Scope, Rejection> {
    let Some(depth) = message.u64(tags::MARKET_DEPTH).ok().filter(|depth| *depth <= MAX_DEPTH) else {
        let text = format!("MarketDepth(264) must be 1 to {MAX_DEPTH}, or 0 for the full book");
        return Err(Rejection::new(RejectCode::MarketDepth, text));
    };
    let is_incremental = match (action, message.get(tags::MD_UPDATE_TYPE)) {
        (Action::Subscribe, Some(b"0")) if depth == 0 => {
            let text = format!(
                "the full book is updated incrementally: send MDUpdateType(265)=1, or a MarketDepth(264) of 1 to {MAX_DEPTH}"
            );
            return Err(Rejection::new(RejectCode::UpdateType, text));
        }
        (_, Some(b"1")) => true,
        (_, Some(b"0")) | (Action::Snapshot | Action::Unsubscribe, None) => false,
        _ => {
            let text = "MDUpdateType(265) must be 0 (full refresh) or 1 (incremental refresh)";
            return Err(Rejection::new(RejectCode::UpdateType, text));
        }
    };
    if message.get(tags::AGGREGATED_BOOK).is_some_and(|value| value != b"Y") {
        let text = "books are sent by price, not by order: send AggregatedBook(266)=Y, or leave it out";
        return Err(Rejection::new(RejectCode::AggregatedBook, text));
    }
    let mut scope = Scope {
        depth: (depth > 0).then_some(depth as usize),
        sides: [false; 2],
        trades: false,
        is_incremental,
    };
    let types = "request 0 (bid), 1 (offer) or 2 (trade)";
    for entry_type in values(message, tags::MD_ENTRY_TYPE) {
        match entry_type {
            b"0" => scope.sides[0] = true,
            b"1" => scope.sides[1] = true,
            b"2" => scope.trades = true,
            other => {
                let text = format!("MDEntryType(269)={} is not supported: {types}", Excerpt::new(other));
                return Err(Rejection::new(RejectCode::EntryType, text));
            }
        }
    }
    if scope.sides == [false; 2] && !scope.trades {
        return Err(Rejection::new(RejectCode::EntryType, format!("NoMDEntryTypes(267) is 0: {types}")));
    }
    Ok(scope)
}
