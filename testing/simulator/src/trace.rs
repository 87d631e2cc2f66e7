//! The trace of a run: log messages of nodes and actions of the simulation, counted, and printed on request.

use cluster::{ChangeReason, ControlRecord};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fmt::{self, Write};
use tracing::field::{Field, Visit};
use tracing::span;
use tracing::{Event, Level, Metadata, Subscriber};
use wire::Nanos;

/// How often each event has happened, by its name in [`INTERESTING`] or [`ON_REQUEST`].
pub type Counts = BTreeMap<&'static str, u64>;

/// Events that a long campaign must contain, or it tests less than it seems to. Each has its name, and the
/// text by which a node's log message is recognised; the simulation counts those without a text itself.
pub const INTERESTING: &[(&str, &str)] = &[
    ("packed datagram sent", ""),
    ("mass cancel sliced", ""),
    ("stop-loss triggered", ""),
    ("trailing stop triggered", ""),
    ("epoch granted", ""),
    ("epoch change that voided a tail", ""),
    ("epoch change that adopted a tail", ""),
    ("log cut", "log cut"),
    ("logger went back to find where its log left the history", "looking further back"),
    ("logger's incarnation lost", "this logger's incarnation has ended"),
    ("learner promoted", ""),
    ("sequencer restarted within its epoch", ""),
    ("sequencer replaced for its silence", ""),
    ("sequencer replaced without progress", ""),
    ("sequencer's connection closed", ""),
    ("exit reported falsely", ""),
    ("epoch reserved", ""),
    ("reserved epoch started", "starting the reserved epoch"),
    ("holder of a reserved epoch crashed", ""),
    ("epoch for other loggers", ""),
    ("cold start", ""),
    ("operator accepted a loss", ""),
    ("sequencer deposed while it led", "another epoch was granted: stamping ends here"),
    ("candidate overtaken", "another epoch was granted before this one began"),
    ("engine rebuilt", "this engine has executed frames that the new epoch has discarded"),
    ("engine term changed", ""),
    ("successor took over", "the hot engine sends no heartbeats: taking over"),
    ("heartbeats lost", ""),
    ("engine demoted", "demoted: another engine publishes"),
    ("gateway incarnation changed", ""),
    ("gateway taken for silent", "a gateway is silent: its clients count as disconnected"),
    ("order cancelled since its client was gone", ""),
    ("supervisors without a majority", ""),
    ("supervisors' leader changed", ""),
    ("process crashed", ""),
    ("process frozen", ""),
    ("network split", ""),
    ("one way cut", ""),
    ("leader isolated", ""),
    ("leader hidden from supervisors", ""),
    ("sequencers cut off from loggers", ""),
    ("loss burst", ""),
    ("power cut of a logger", ""),
    ("power cut of everything", ""),
    ("sync failed", ""),
    ("acknowledgement withdrawn during its sync", ""),
    ("disk slow", ""),
    ("disk full", ""),
    ("clock jumped", ""),
    ("logger wiped", ""),
    ("file system mounted again", ""),
    ("disk not mounted for a while", ""),
    ("earlier incarnation returned", ""),
    ("logger replaced while it was away", "another incarnation of this logger votes since it was away"),
    ("snapshot written", "snapshot written"),
    ("snapshot damaged", ""),
    ("engine begun with a snapshot", ""),
    ("sequencer begun with a snapshot", ""),
    ("gateway begun with a snapshot", ""),
    ("missed events looked for", ""),
    ("client learnt that an order was lost", ""),
    ("client told again what it may have heard", ""),
    ("client moved to another gateway", ""),
    ("log archived", ""),
    ("catch-up beside the stream", ""),
    ("logger looked in archives", "looking for it in the other loggers' logs"),
    ("follower looked in archives", "looking for it in the loggers' logs"),
    ("damaged snapshot passed over", ""),
    ("rebuilt from a snapshot", ""),
];

/// Events that a long campaign with wrong clocks and bit rot must contain too.
pub const OF_HOST_FAULTS: &[(&str, &str)] = &[
    ("host booted with a wrong clock", ""),
    ("clock set wrongly", ""),
    ("wrong clock noticed", "the majority of the loggers' hosts: correct it"),
    ("process restarted after a step of its clock", ""),
    ("bit rot in every log", ""),
    ("log repaired at the start", ""),
    ("log repaired by the scrubber", ""),
    ("logger waited for a repair", ""),
    ("log given up from its damage on", ""),
];

/// All events that a campaign on three hosts with network faults must contain.
pub const OF_NETWORK_FAULTS: &[(&str, &str)] = &[
    ("UDP cut alone", ""),
    ("supervisors' channel cut alone", ""),
    ("host cut off", ""),
    ("datagrams limited", ""),
    ("hosts far apart", ""),
    ("disk went back in time", ""),
    ("deaf supervisor handed the lead over", ""),
    ("gateway reported unserved clients", ""),
];

/// All events that a campaign with recoveries must contain.
pub const OF_RECOVERIES: &[(&str, &str)] = &[
    ("supervisor abandoned", ""),
    ("logger wiped", ""),
    ("operator accepted a loss", ""),
    ("cluster opened", ""),
    ("abandoned host booted", ""),
    ("abandoned host reconnected", ""),
    ("abandoned process ended", ""),
    ("records set aside after an accepted loss", ""),
    ("follower not current", ""),
    ("follower passed over an outdated logger", ""),
    ("follower rebuilt after a loss", ""),
];

/// Events that must happen in a campaign with market makers.
pub const OF_MAKERS: &[(&str, &str)] = &[
    ("maker got a gateway's rejection in a resend", ""),
    ("maker gave up a request by a gap fill", ""),
    ("binary client had a request rejected by its gateway", ""),
    ("binary client had a mass quote answered", ""),
    ("binary client reconnected with unanswered requests", ""),
];

/// Events that must happen in a campaign with floods.
pub const OF_FLOODS: &[(&str, &str)] = &[
    ("maker got a gateway's rejection in a resend", ""),
    ("maker gave up a request by a gap fill", ""),
    ("maker had an order cancelled between two rejections", ""),
];

/// Events that must happen in a campaign with contracts.
pub const OF_CONTRACTS: &[(&str, &str)] = &[
    ("contract expired", ""),
    ("contract ended by the operator", ""),
    ("reduce-only order filled", ""),
    ("reduce-only order cancelled", ""),
    ("result announced", ""),
    ("result's wait started again", ""),
    ("settlement sliced", ""),
    ("client learnt of a settlement", ""),
];

/// Events that must happen in a campaign with a greedy member.
pub const OF_OVERLOADS: &[(&str, &str)] =
    &[("greedy member's request rejected", ""), ("polite member's request answered", "")];

/// Events that happen only if a plan asks for them.
pub const ON_REQUEST: &[(&str, &str)] = &[
    ("gateway ended at a closure", ""),
    ("looked-up contract changed", ""),
    ("epoch begun in a closed cluster", ""),
    ("epoch begun below the floor", ""),
    ("step of the calendar", ""),
    ("voter removed", ""),
    ("records set aside after an accepted loss", ""),
    ("committed frames set aside, and reported", ""),
    ("acknowledgement sent with frames", ""),
    ("reader joined its local engine", "taking events from the engine of this process"),
    ("reader left an engine that does not serve", "the engine of this process has ended"),
    ("reader left a stalled engine", "the engine of this process makes no progress"),
    ("reader returned to a slow engine", "it is ahead of the network"),
    ("engine counted a commit itself", ""),
    ("events multicast on request", "multicasting events on request"),
    ("request for the multicast expired", "no reader requests the multicast"),
    ("binary client had a result from a compact event", ""),
    ("binary client had an order of an API key accepted", ""),
    ("damaged datagram shared in a process", "the nodes of a process got the same damaged bytes"),
    ("engine panicked", ""),
    ("logger ended at its damage", ""),
    ("operator quarantined", ""),
    ("operator's instruction given", ""),
    ("instructions accepted together", ""),
    ("audit note logged", ""),
    ("shared frame committed", ""),
    ("shared frame truncated", ""),
    ("sequencer replaced since an operator asked for it", ""),
    ("hot engine replaced since an operator asked for it", ""),
    ("command left out", "skipped: this command is quarantined"),
    ("quarantine in the stream", "the stream now marks this command as quarantined"),
    ("engine stopped before it", "stopped before frame"),
    ("engine made to diverge", ""),
    ("engines differ", "two engines differ: they have executed"),
    ("dispute opened", ""),
    ("dispute settled", ""),
    ("engine found wrong", "found wrong: this engine"),
    ("engine diverged twice in one process", ""),
    ("archives moved away", ""),
    ("gateway restarted with a snapshot", "this gateway was disconnected for too long"),
    ("history missing", "no logger has"),
    ("dispute replay begun with a snapshot", ""),
    ("log executed anew", "replayed the log: this is the result"),
    ("log missing for a dispute replay", "the log cannot be fetched up to where two engines differ"),
    ("hot engine replaced since it was wrong", ""),
    ("trading day ended by the calendar", "the calendar ends the trading day"),
];

thread_local! {
    static TRACE: RefCell<Trace> = RefCell::new(Trace::default());
    static NOW: Cell<Nanos> = const { Cell::new(Nanos(0)) };
    static WHO: RefCell<String> = const { RefCell::new(String::new()) };
}

/// The trace of the run on this thread.
#[derive(Debug, Default)]
struct Trace {
    counts: Counts,
    printed: bool,
}

/// Begins a trace. `printed`: every line is printed.
pub fn begin(printed: bool) {
    TRACE.with_borrow_mut(|trace| *trace = Trace { printed, ..Trace::default() });
}

/// Sets time and host of the lines that follow.
pub fn set_context(now: Nanos, who: &str) {
    NOW.set(now);
    WHO.with_borrow_mut(|name| {
        if name != who {
            name.clear();
            name.push_str(who);
        }
    });
}

/// Counts an event of [`INTERESTING`] or [`ON_REQUEST`].
pub fn count(what: &'static str) {
    debug_assert!(
        INTERESTING
            .iter()
            .chain(OF_HOST_FAULTS)
            .chain(OF_NETWORK_FAULTS)
            .chain(OF_RECOVERIES)
            .chain(OF_MAKERS)
            .chain(OF_FLOODS)
            .chain(OF_OVERLOADS)
            .chain(OF_CONTRACTS)
            .chain(ON_REQUEST)
            .any(|(name, _)| *name == what),
        "{what} is not in the list"
    );
    TRACE.with_borrow_mut(|trace| *trace.counts.entry(what).or_default() += 1);
}

/// Counts a decision of the supervisors.
pub fn count_decision(record: &ControlRecord) {
    let reason = |why| match why {
        ChangeReason::First => None,
        ChangeReason::Silent => Some("sequencer replaced for its silence"),
        ChangeReason::Restarted => Some("sequencer restarted within its epoch"),
        ChangeReason::Stalled => Some("sequencer replaced without progress"),
        ChangeReason::Membership => Some("epoch for other loggers"),
        ChangeReason::ColdStart => Some("cold start"),
        ChangeReason::Requested => Some("sequencer replaced since an operator asked for it"),
        ChangeReason::TookOver | ChangeReason::Diverged => None,
    };
    match record {
        ControlRecord::Grant { why, .. } => {
            count("epoch granted");
            reason(*why).into_iter().for_each(count);
        }
        ControlRecord::Reserve { .. } => count("epoch reserved"),
        ControlRecord::Instructions(_) => count("instructions accepted together"),
        ControlRecord::Promote { .. } => count("learner promoted"),
        ControlRecord::HotEngine { hot, why, .. } if hot.term.0 > 1 => {
            count("engine term changed");
            if *why == ChangeReason::Diverged {
                count("hot engine replaced since it was wrong");
            }
            if *why == ChangeReason::Requested {
                count("hot engine replaced since an operator asked for it");
            }
        }
        ControlRecord::Demote { .. } => count("voter removed"),
        ControlRecord::Dispute { .. } => count("dispute opened"),
        ControlRecord::Settle { .. } => count("dispute settled"),
        _ => {}
    }
}

/// Adds an action of the simulation to the trace.
pub fn log(what: fmt::Arguments<'_>) {
    TRACE.with_borrow(|trace| trace.line(format_args!("*** {what}")));
}

/// The events counted since [`begin`].
#[must_use]
pub fn counts() -> Counts {
    TRACE.with_borrow(|trace| trace.counts.clone())
}

impl Trace {
    fn line(&self, text: fmt::Arguments<'_>) {
        if self.printed {
            let now = NOW.get().0;
            WHO.with_borrow(|who| {
                crate::print(format_args!("{:>6}.{:06} {who:<14} {text}", now / 1_000_000, now % 1_000_000));
            });
        }
    }
}

/// Receives the nodes' log messages.
#[derive(Debug)]
pub struct Listener {
    /// The least important level that is received.
    pub level: Level,
}

/// A message and its fields as text.
#[derive(Default)]
struct Text {
    message: String,
    fields: String,
}

impl Visit for Text {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        // Writing to a string does not fail.
        let _ = match field.name() {
            "message" => write!(self.message, "{value:?}"),
            name => write!(self.fields, " {name}={value:?}"),
        };
    }
}

impl Subscriber for Listener {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() <= self.level
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}

    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}

    fn event(&self, event: &Event<'_>) {
        let mut text = Text::default();
        event.record(&mut text);
        TRACE.with_borrow_mut(|trace| {
            for (name, pattern) in
                INTERESTING.iter().chain(OF_HOST_FAULTS).chain(OF_NETWORK_FAULTS).chain(ON_REQUEST)
            {
                if !pattern.is_empty() && text.message.contains(pattern) {
                    *trace.counts.entry(name).or_default() += 1;
                }
            }
            trace.line(format_args!("{:<5} {}{}", event.metadata().level(), text.message, text.fields));
        });
    }

    fn enter(&self, _: &span::Id) {}

    fn exit(&self, _: &span::Id) {}
}
