//! What the supervisors remember of operators' instructions.

use cluster::{AcceptedInstruction, AdminCommand, InstructionEffect, OperatorCommand, OperatorState};
use wire::{Nanos, OperatorName, ReasonText};

fn command() -> AdminCommand {
    AdminCommand { kind: 0x50, body: vec![0; 48] }
}

fn instruction(number: u64, at: Nanos) -> AcceptedInstruction {
    AcceptedInstruction {
        id: number,
        until: Nanos(1_000),
        at,
        by: OperatorName::new(b"anna").unwrap(),
        why: ReasonText::new(b"a test").unwrap(),
        effect: InstructionEffect::Command {
            command: OperatorCommand { number, command: command() },
            done: 0,
        },
    }
}

#[test]
fn a_supervisor_with_a_slow_clock_does_not_take_the_time_back() {
    let mut state = OperatorState::default();
    for (number, at, latest) in [(1, 50, 50), (2, 70, 70), (3, 60, 70)] {
        assert!(state.accept(&instruction(number, Nanos(at))));
        assert_eq!(state.latest_time(), Nanos(latest));
    }
}
