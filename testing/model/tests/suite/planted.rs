//! The model finds each planted fault that it can express, and prints which invariant the fault violates.
//!
//! Planted faults need a build of their own, with its own target folder:
//!
//! ```text
//! RUSTFLAGS="--cfg lockstep_planted" CARGO_TARGET_DIR=target/planted cargo test -p model --test suite planted:: -- --nocapture
//! ```
//!
//! `FAULT=SinglePromiseQuorum` before the command plants only that fault.

#![expect(clippy::print_stdout, reason = "the figures are what one runs it for")]

use cluster::planted::{Fault, plant};
use model::{Bounds, check};

/// The most steps for each fault.
const MAX_STEPS: usize = 20_000_000;

/// Faults in parts that the model lacks: the engine's events, gateways' numbers, disks, clocks, the
/// supervisors' stores, and liveness.
const NOT_IN_MODEL: [Fault; 13] = [
    Fault::SkipFence,
    Fault::LeadWhileDeaf,
    Fault::TrustOldDisk,
    Fault::HideUnserved,
    Fault::LeadWithAnyClock,
    Fault::AdoptAnyStep,
    Fault::SkipRepair,
    Fault::JudgeEventByNumber,
    Fault::ReleaseWhenSequenced,
    Fault::ForgetFifo,
    Fault::TrustDroppedCache,
    Fault::TrustFailedSync,
    Fault::KeepReplacedIncarnation,
];

fn bounds_for(fault: Fault) -> Bounds {
    let bounds = Bounds { commands: 2, ..Bounds::default() };
    match fault {
        Fault::ForgetPromise | Fault::AcknowledgeBeforeWriting | Fault::PromiseWithFirstFrame => {
            Bounds { crashes: 1, ..bounds }
        }
        Fault::ReserveBeforeStart | Fault::ReserveHighEpoch => {
            Bounds { reserved: true, losses: 1, commands: 1, ..bounds }
        }
        Fault::CountStaleIncarnation => Bounds { losses: 1, commands: 1, ..bounds },
        Fault::ReleaseBeforeCommit | Fault::CompareSeqOnly | Fault::MixEpochs => {
            Bounds { observer: true, ..bounds }
        }
        Fault::DamageAsAbsent => Bounds { damages: 1, commands: 1, ..bounds },
        Fault::CommitBeforeStart => Bounds { epochs: 4, commands: 1, ..bounds },
        _ => bounds,
    }
}

#[test]
fn every_planted_fault_is_found() {
    let mut not_found = Vec::new();
    let only = std::env::var("FAULT").ok();
    for fault in Fault::ALL.into_iter().chain(Fault::OF_MODEL) {
        if only.as_ref().is_some_and(|only| *only != format!("{fault:?}")) {
            continue;
        }
        if NOT_IN_MODEL.contains(&fault) {
            println!("{fault:?}: not in the model");
            continue;
        }
        plant(Some(fault));
        let outcome = check(bounds_for(fault), MAX_STEPS, 1);
        plant(None);
        match &outcome.violation {
            Some((violation, actions)) => {
                println!(
                    "{fault:?}: {} ({} states, {} steps to it)",
                    violation.invariant.sentence(),
                    outcome.states,
                    actions.len()
                );
                println!("{outcome}");
            }
            None => {
                println!("{fault:?}: NOT FOUND\n{outcome}");
                not_found.push(fault);
            }
        }
    }
    assert_eq!(not_found, [], "faults without a violation");
}
