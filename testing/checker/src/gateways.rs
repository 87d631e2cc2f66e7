//! Checks the command numbers of each gateway instance in the history.

use crate::promise::{Promise, Verdict};
use exchange_messages::{CommandKind, ExchangeFrame};
use std::collections::BTreeMap;
use wire::{Frame, Incarnation, NodeId, OPERATORS, Seq, SourceSeq};

/// The present instance of every gateway, and the last operator command.
#[derive(Debug, Default)]
pub(crate) struct GatewayInstances {
    instances: BTreeMap<NodeId, GatewayInstance>,
    last_operator_command: SourceSeq,
}

#[derive(Debug)]
struct GatewayInstance {
    incarnation: Incarnation,
    last: SourceSeq,
    opened: Seq,
}

impl GatewayInstances {
    /// Checks the next frame of the history.
    pub(crate) fn check(&mut self, frame: &Frame<'_>, verdict: &mut Verdict) {
        let header = frame.header();
        let (source, incarnation, number) = (header.source, header.incarnation, header.source_seq);
        let seq = frame.position().seq;
        // Unknown commands were reported when the log was checked by itself.
        let Ok(command) = frame.command() else { return };
        if !command.kind().from_gateway() && number == SourceSeq(0) {
            return;
        }
        verdict.counts.commands += 1;
        if source == OPERATORS {
            return self.check_operator_command(seq, number, verdict);
        }
        let mut found = |finding: String| {
            verdict.add(Promise::GatewayOrder, || {
                format!(
                    "frame {seq}, number {number} of gateway {source} in incarnation {incarnation}: {finding}"
                )
            });
        };
        let opens = header.kind == CommandKind::GatewayOpen as u8;
        let before = self.instances.get(&source);
        if let Some(instance) = before.filter(|instance| incarnation < instance.incarnation) {
            let (later, opened) = (instance.incarnation, instance.opened);
            found(format!("comes after incarnation {later} was opened by frame {opened}"));
            return;
        }
        let same = before.filter(|instance| instance.incarnation == incarnation);
        let last = same.map_or(SourceSeq(0), |instance| instance.last);
        match same {
            None if !opens => found("its incarnation begins without a GatewayOpen".to_owned()),
            Some(instance) if opens => {
                found(format!("a second GatewayOpen; frame {} was the first", instance.opened));
            }
            _ => {}
        }
        if number <= last {
            found(format!("a number that stands before it in the history; the last one was {last}"));
        } else if number != last.next() {
            found(format!("a gap: the last number before it was {last}"));
        }
        let opened = match same {
            Some(instance) => instance.opened,
            None => {
                verdict.counts.gateway_instances += 1;
                seq
            }
        };
        self.instances.insert(source, GatewayInstance { incarnation, last: last.max(number), opened });
    }

    /// Operator commands have one sequence of numbers, independent of instances.
    fn check_operator_command(&mut self, seq: Seq, number: SourceSeq, verdict: &mut Verdict) {
        let last = std::mem::replace(&mut self.last_operator_command, number);
        if number != last.next() {
            verdict.add(Promise::GatewayOrder, || {
                format!("frame {seq} is number {number} of the operators' commands; the last one before it was {last}")
            });
        }
    }
}
