//! The exchange's commands and events. `docs/internals/wire.md` specifies them byte by byte.
//!
//! The crate [`wire`] has what every application shares: the headers of frames and events, and the encoding of
//! attachments. The traits [`ExchangeFrame`] and [`ExchangeEvent`] read the bodies behind those headers.
//!
//! This crate does no I/O, reads no clock, and allocates only in the caller's buffers.
//!
//! # Decisions
//!
//! - Prices are integers in units of 10⁻ᵈ rather than ticks, so only the engine needs the tick size.
//! - An id that does not fit in 20 bytes is keyed by its hash, and the full string travels as an attachment.
//!   The key is printable, so programs that ignore the attachment still see a valid id.
//! - A multi-leg transfer omits its last amount, which the zero sum implies. That lets six legs and the
//!   result of the gateway's duplicate check fit in one frame.
//! - By default, a ledger batch produces the same event kinds as standalone ledger commands, plus
//!   attachments. It can instead request [compact](event::compact) events, which pack several transfers into
//!   one event. Gateways request those only if configured to, because consumers may rely on each transfer
//!   having its own event number. The engine executes a standalone ledger command like an atomic chain of one
//!   batch operation.

#![forbid(unsafe_code)]

pub mod attachment;
pub mod attributes;
pub mod auction;
pub mod batch;
pub mod books;
pub mod calendar;
pub mod command;
pub mod contracts;
mod counted_ids;
pub mod customers;
pub mod drafts;
pub mod event;
pub mod extension;
pub mod holdings;
pub mod keys;
mod ledger;
pub mod long_text;
pub mod market;
pub mod operators;
pub mod quotes;
mod rules;
pub mod stops;
pub mod strings;
pub mod terms;
mod text;
mod units;

pub use attachment::AttachmentKind;
pub use command::{Command, CommandKind, ExchangeFrame};
pub use event::{EventData, EventKind, ExchangeEvent};
pub use extension::{CommandExtension, EventExtension};
pub use long_text::{LongText, LongTextError};
pub use rules::ExchangeRules;
pub use text::*;
pub use units::*;
