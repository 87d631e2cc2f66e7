//! The C interface: the symbols that the benchmark's harness looks up and calls.
//!
//! The harness calls everything here from one thread, except for `drain` of the transport, which is called by
//! one other thread.
//!
//! SAFETY of every `no_mangle` below: the names begin with `engine_`, as the benchmark's interface has them, or with `judge_`, and
//! nothing else in this library, which is loaded by the harness alone, has one of them.

#![allow(unsafe_code)]

use crate::matcher::{Matcher, ReportSink};
use crate::messages::{Cancel, Modify, NewOrder, Report, Transport};
use crate::ring::Ring;
use std::cell::UnsafeCell;
use std::ffi::{c_int, c_void};
use std::mem::MaybeUninit;

/// The state between two calls.
struct Engine {
    matcher: Matcher,
    output: ReportOutput,
}

/// The queue that the harness chose. It is called through the harness's table, like that of every other engine, also if it is
/// the one of this library.
struct ReportOutput {
    push: unsafe extern "C" fn(queue: *mut c_void, report: *const Report) -> c_int,
    queue: *mut c_void,
}

struct SingleThreadCell(UnsafeCell<Option<Engine>>);

// SAFETY: the harness calls `engine_*` from one thread alone, by the contract of its header; `Sync` is said only because a
// static must be.
unsafe impl Sync for SingleThreadCell {}

static ENGINE: SingleThreadCell = SingleThreadCell(UnsafeCell::new(None));

static TRANSPORT: Transport = Transport { create, push, drain, flush, destroy };

impl Engine {
    /// The engine, between `engine_init` and `engine_shutdown`.
    ///
    /// # Safety
    ///
    /// Called on the harness's one thread, once per call of the interface, and not kept beyond that call.
    #[inline]
    unsafe fn get() -> &'static mut Self {
        // SAFETY: one thread, and one borrow at a time, as the caller promises.
        unsafe { (*ENGINE.0.get()).as_mut() }.expect("the harness initialises the engine before it uses it")
    }
}

impl ReportSink for ReportOutput {
    #[inline(always)]
    fn send(&mut self, report: Report) {
        // SAFETY: the harness gave this function and this queue to `engine_init`, and keeps both until after `engine_shutdown`.
        while unsafe { (self.push)(self.queue, &raw const report) } == 0 {
            std::hint::spin_loop();
        }
    }
}

/// Initializes the engine. The harness calls it first, and once.
///
/// # Safety
///
/// `transport` and `queue` are valid until after [`engine_shutdown`], and belong together.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn engine_init(_nonce: u64, transport: *const Transport, queue: *mut c_void) {
    // SAFETY: the table is valid for this call.
    let push = unsafe { (*transport).push };
    // SAFETY: one thread, and no other borrow.
    unsafe {
        *ENGINE.0.get() = Some(Engine { matcher: Matcher::new(), output: ReportOutput { push, queue } });
    };
}

/// Removes the engine.
#[unsafe(no_mangle)]
pub(crate) extern "C" fn engine_shutdown() {
    // SAFETY: one thread, and no other borrow.
    unsafe { *ENGINE.0.get() = None };
}

/// A new order.
///
/// # Safety
///
/// `order` is valid for this call.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn engine_on_new_order(order: *const NewOrder) {
    // SAFETY: the engine is borrowed for this call, and the message is the harness's for as long.
    let (engine, order) = unsafe { (Engine::get(), &*order) };
    engine.matcher.new_order(order, &mut engine.output);
}

/// A cancel.
///
/// # Safety
///
/// `cancel` is valid for this call.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn engine_on_cancel(cancel: *const Cancel) {
    // SAFETY: as for a new order.
    let (engine, cancel) = unsafe { (Engine::get(), &*cancel) };
    engine.matcher.cancel(cancel, &mut engine.output);
}

/// A modify: cancel and insert anew.
///
/// # Safety
///
/// `modify` is valid for this call.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn engine_on_modify(modify: *const Modify) {
    // SAFETY: as for a new order.
    let (engine, modify) = unsafe { (Engine::get(), &*modify) };
    engine.matcher.modify(modify, &mut engine.output);
}

/// Nothing to do: every message is matched and reported before its call returns, and a queue has its own
/// flush.
#[unsafe(no_mangle)]
pub(crate) extern "C" fn engine_flush() {}

/// The highest bid, or the lowest possible number if there is none.
#[unsafe(no_mangle)]
pub(crate) extern "C" fn engine_query_best_bid() -> i64 {
    // SAFETY: borrowed for this call.
    unsafe { Engine::get() }.matcher.best_bid().unwrap_or(i64::MIN)
}

/// The lowest ask, or the highest possible number if there is none.
#[unsafe(no_mangle)]
pub(crate) extern "C" fn engine_query_best_ask() -> i64 {
    // SAFETY: borrowed for this call.
    unsafe { Engine::get() }.matcher.best_ask().unwrap_or(i64::MAX)
}

/// The quantity at a price of one side.
#[unsafe(no_mangle)]
pub(crate) extern "C" fn engine_query_depth_at(price: i64, side: u8) -> u64 {
    // SAFETY: borrowed for this call.
    unsafe { Engine::get() }.matcher.depth(price, side)
}

/// This library's queue for reports. The harness looks for `engine_get_transport`, which this library does not have, so the
/// engine takes the benchmark's queue unless `scripts/bench judge` gives this one to all engines.
#[unsafe(no_mangle)]
pub(crate) extern "C" fn judge_report_queue() -> *const Transport {
    &raw const TRANSPORT
}

extern "C" fn create(capacity: u32) -> *mut c_void {
    Box::into_raw(Box::new(Ring::new(capacity))).cast()
}

unsafe extern "C" fn push(queue: *mut c_void, report: *const Report) -> c_int {
    // SAFETY: the queue is one that `create` made, the report is valid for this call, and the caller is the one writer.
    c_int::from(unsafe { (*queue.cast::<Ring>()).push(report.read()) })
}

unsafe extern "C" fn drain(queue: *mut c_void, out: *mut Report, max: u32) -> u32 {
    // SAFETY: there is room for `max` reports at `out`, which is the reader's alone; what is there is not read.
    let out = unsafe { std::slice::from_raw_parts_mut(out.cast::<MaybeUninit<Report>>(), max as usize) };
    // SAFETY: the queue is one that `create` made, and the caller is the one reader. No more than `max` are moved.
    (unsafe { (*queue.cast::<Ring>()).drain(out) }) as u32
}

unsafe extern "C" fn flush(queue: *mut c_void) {
    // SAFETY: the queue is one that `create` made, and the caller is the one writer.
    unsafe { (*queue.cast::<Ring>()).flush() };
}

unsafe extern "C" fn destroy(queue: *mut c_void) {
    // SAFETY: the queue is one that `create` made, and the harness no longer uses it.
    drop(unsafe { Box::from_raw(queue.cast::<Ring>()) });
}
