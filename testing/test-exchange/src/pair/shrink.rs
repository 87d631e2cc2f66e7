//! Shortens a failing run: commands are removed as long as engine and model still differ.

use super::{OwnedCommand, Pair};
use crate::naive::Fault;
use exchange::Limits;
use std::cell::Cell;
use std::sync::Once;
use wire::{Incarnation, Nanos, NodeId};

/// One executed command.
#[derive(Clone, Copy, Debug)]
pub struct Step {
    /// The clock of the log before the command.
    pub now: Nanos,
    pub source: NodeId,
    pub incarnation: Incarnation,
    pub command: OwnedCommand,
}

/// The most commands of all runs in search of a shorter one. A limit of runs would let a failure late in a long run take many minutes.
const MAX_EXECUTED: usize = 300_000;

/// Where and why these commands fail; `None` if they do not.
fn fails(limits: Limits, fault: Option<Fault>, steps: &[Step]) -> Option<(usize, String)> {
    let mut pair = Pair::new(limits, fault);
    for (at, step) in steps.iter().enumerate() {
        pair.venue.log.now = step.now;
        let often = steps.len() < 500 || at + 500 > steps.len();
        let verdict = pair.apply(step.source, step.incarnation, &step.command);
        if let Err(why) = verdict.and_then(|()| if often { pair.compare() } else { Ok(()) }) {
            return Some((at, why));
        }
    }
    None
}

/// Searches for a shorter run that fails too, and reports it.
pub fn shortest(limits: Limits, fault: Option<Fault>, steps: Vec<Step>) -> String {
    // An engine that panics would print a message at every attempt.
    QUIET.call_once(|| {
        let loud = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            if !SEARCHING.get() {
                loud(panic);
            }
        }));
    });
    SEARCHING.set(true);
    let found = search(limits, fault, steps);
    SEARCHING.set(false);
    found
}

static QUIET: Once = Once::new();

thread_local! {
    static SEARCHING: Cell<bool> = const { Cell::new(false) };
}

fn search(limits: Limits, fault: Option<Fault>, mut steps: Vec<Step>) -> String {
    let Some((mut end, mut why)) = fails(limits, fault, &steps) else {
        return "it fails no more when it is repeated".to_owned();
    };
    steps.truncate(end + 1);
    let (mut chunk, mut executed) = (steps.len() / 2, 0);
    while chunk > 0 && executed < MAX_EXECUTED {
        let (mut at, mut shorter) = (0, false);
        while at < steps.len() && executed < MAX_EXECUTED {
            let mut fewer = steps.clone();
            fewer.drain(at..(at + chunk).min(steps.len()));
            executed += fewer.len().max(1);
            if let Some(found) = fails(limits, fault, &fewer) {
                (end, why) = found;
                fewer.truncate(end + 1);
                steps = fewer;
                shorter = true;
            } else {
                at += chunk;
            }
        }
        if !shorter || chunk > 1 {
            chunk /= 2;
        }
    }
    let events: Vec<String> =
        steps.iter().map(|step| format!("at {}: {:?}", step.now, step.command)).collect();
    format!("shortest sequence found, {} commands:\n{}\nthen: {why}", events.len(), events.join("\n"))
}
