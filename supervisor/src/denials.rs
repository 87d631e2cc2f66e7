//! Logs and counts the instructions that lacked a valid signature or a permission. They never reach the
//! cluster's log, so the audit trail cannot show them.

use cluster::{Instruction, InstructionRefusal, OperatorRequest, SignedInstruction};
use node::TokenBucket;
use node::metrics::Counter;
use wire::Nanos;

/// The rate limit for log lines about denied instructions. Such instructions can be sent without an
/// operator's key, so their sender must not be able to flood the node's log.
const LINES_PER_SECOND: u32 = 20;

#[derive(Debug)]
pub(crate) struct Denials {
    pub(crate) count: Counter,
    lines: TokenBucket,
}

impl Denials {
    pub(crate) fn new() -> Self {
        Self { count: Counter::default(), lines: TokenBucket::full(LINES_PER_SECOND) }
    }

    /// Counts and logs an instruction that failed verification, unless the reason is routine. A missing
    /// second signature is routine, for example: an instruction that needs two operators is first rejected
    /// for that reason, and then submitted as a proposal.
    pub(crate) fn record(
        &mut self,
        now: Nanos,
        schema: &dyn cluster::Schema,
        signed: &SignedInstruction,
        refusal: &InstructionRefusal,
    ) {
        use InstructionRefusal::{Expired, NeedsSecondOperator, Unreadable};
        if matches!(refusal, NeedsSecondOperator(_) | Expired | Unreadable) {
            return;
        }
        self.count.inc();
        if self.lines.take(now, 1)
            && let Ok(Instruction { id, by, why, request, .. }) = signed.instruction()
        {
            let kind = match &request {
                OperatorRequest::Command(command) => command.name(schema).to_owned(),
                other => format!("{other:?}"),
            };
            tracing::warn!(id, %by, %why, kind, "an operator's instruction is denied: {refusal}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::OperatorPermission::Money;

    #[test]
    fn every_attempt_without_permission_is_counted_but_not_the_wait_for_a_second_operator() {
        let mut denials = Denials::new();
        let signed = SignedInstruction { bytes: Vec::new(), signatures: Vec::new() };
        let not_allowed = InstructionRefusal::NotAllowed { by: Default::default(), permission: Money };
        for _ in 0..100 {
            denials.record(Nanos(1), &exchange_schema::ExchangeSchema, &signed, &not_allowed);
            denials.record(
                Nanos(1),
                &exchange_schema::ExchangeSchema,
                &signed,
                &InstructionRefusal::NeedsSecondOperator(Money),
            );
        }
        assert_eq!(denials.count.get(), 100);
    }
}
