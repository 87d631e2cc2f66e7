//! Verifies operators' instructions: cluster, expiry, signatures and permissions. No I/O.

use cluster::instruction::instance_id;
use cluster::{
    Instruction, InstructionRefusal, OperatorRequest, OperatorSignature, OperatorState, Schema,
    SignedInstruction,
};
use node::configuration::Operators;
use ring::signature::{ED25519, UnparsedPublicKey};
use std::sync::Arc;
use wire::ClusterCommandKind;
use wire::operators::Approval;
use wire::{ClusterAttachmentKind, Nanos};

/// Verifies instructions against the operators that the configuration lists.
#[derive(Clone, Debug)]
pub struct InstructionVerifier {
    pub(crate) schema: &'static dyn Schema,
    cluster: u64,
    instance: Option<u64>,
    operators: Arc<Operators>,
}

impl InstructionVerifier {
    /// A verifier for this cluster with these operators.
    #[must_use]
    pub fn new(schema: &'static dyn Schema, cluster: u64, operators: Operators) -> Self {
        Self { schema, cluster, instance: None, operators: Arc::new(operators) }
    }

    pub(crate) fn set_operators(&mut self, operators: Arc<Operators>) {
        self.operators = operators;
    }

    /// Call this for each epoch granted in the control log, with the nonce that identifies the chosen
    /// sequencer process. Returns the cluster's instance id, which is derived from the first such nonce and
    /// distinguishes clusters that have the same name.
    pub(crate) fn handle_grant(&mut self, nonce: u64) -> u64 {
        *self.instance.get_or_insert(instance_id(self.cluster, nonce))
    }

    /// Decodes the instruction, and checks that it is currently valid and signed by enough authorised
    /// operators. If a second operator has signed a command, that approval is attached to it.
    ///
    /// # Errors
    /// The instruction's id (0 if it cannot be decoded) and the reason for rejecting it.
    pub fn verify(
        &self,
        now: Nanos,
        signed: &SignedInstruction,
        state: &OperatorState,
    ) -> Result<Instruction, (u64, InstructionRefusal)> {
        let mut instruction = signed.instruction().map_err(|_| (0, InstructionRefusal::Unreadable))?;
        let Instruction { id, by, .. } = instruction;
        if let OperatorRequest::Command(command) = &instruction.request
            && let Some(proposed) = command.proposed()
        {
            return self
                .check_proposal(now, &proposed, &instruction)
                .map(|()| instruction)
                .map_err(|why| (id, why));
        }
        self.check(now, signed, &instruction).map_err(|why| (id, why))?;
        let key_of =
            |name| self.operators.entries.iter().find(|entry| entry.name == name).map(|entry| entry.key);
        let OperatorRequest::Command(command) = &mut instruction.request else { return Ok(instruction) };
        if let Some(second) = signed.signatures.iter().find(|other| key_of(other.by) != key_of(by)) {
            *command = command.approved(self.schema, &Approval { id, by: second.by });
        } else if state.accepted(!id).is_some() {
            // This instruction was earlier logged as a proposal for a second operator to approve (a
            // proposal's id is the bitwise complement of the instruction's id). It still needs that approval
            // even if `operators.two` has since been changed not to require one. Other operators can download
            // the signed instruction and submit it, and the engine checks whether a proposal was withdrawn
            // only when the command carries an approval.
            let needed = self.schema.requirement(command).map_err(|why| (id, why))?;
            return Err((id, InstructionRefusal::NeedsSecondOperator(needed.permission)));
        }
        Ok(instruction)
    }

    /// Checks a `Propose` command, which stores the instruction `proposed` in the log until a second operator
    /// approves it. The command has no signature of its own, so it must be exactly what
    /// `SignedInstruction::proposal` derives from `proposed`. That instruction must be valid except for the
    /// missing second signature.
    fn check_proposal(
        &self,
        now: Nanos,
        proposed: &SignedInstruction,
        proposal: &Instruction,
    ) -> Result<(), InstructionRefusal> {
        let inner =
            proposed.instruction().ok().filter(|_| proposed.proposal(self.schema).as_ref() == Some(proposal));
        match self.check(now, proposed, &inner.ok_or(InstructionRefusal::Unreadable)?) {
            Err(InstructionRefusal::NeedsSecondOperator(_)) => Ok(()),
            Err(why) => Err(why),
            Ok(()) => Err(InstructionRefusal::NotAnOperatorCommand(ClusterCommandKind::Propose as u8)),
        }
    }

    fn check(
        &self,
        now: Nanos,
        signed: &SignedInstruction,
        instruction: &Instruction,
    ) -> Result<(), InstructionRefusal> {
        // An instruction should name the instance id, which is unique to this cluster. Also accept the id
        // derived from the cluster's name alone, which older consoles send.
        if instruction.cluster != self.cluster && Some(instruction.cluster) != self.instance {
            return Err(InstructionRefusal::OtherCluster);
        }
        if instruction.until < now || instruction.until.since(now) > cluster::instruction::MAX_VALIDITY {
            return Err(InstructionRefusal::Expired);
        }
        let requirement = instruction.request.requirement(self.schema)?;
        if let OperatorRequest::Command(order) = &instruction.request {
            order.summary(self.schema).map_err(|_| InstructionRefusal::Unreadable)?;
            let claims_approval = order.parts(self.schema).1.get(ClusterAttachmentKind::Approval).is_some();
            if claims_approval || order.operators(self.schema).any(|named| named != instruction.by) {
                return Err(InstructionRefusal::OperatorMismatch);
            }
        }
        if self.operators.is_open() {
            return Ok(());
        }
        let (message, mut signers) = (signed.signed_bytes(), Vec::new());
        for OperatorSignature { by, signature } in &signed.signatures {
            let entry = self.operators.entries.iter().find(|entry| entry.name == *by);
            let entry = entry.ok_or(InstructionRefusal::UnknownOperator(*by))?;
            let verified = UnparsedPublicKey::new(&ED25519, entry.key).verify(&message, signature);
            verified.map_err(|_| InstructionRefusal::InvalidSignature(*by))?;
            signers.push(entry.signer());
        }
        if signers.iter().all(|signer| signer.name != instruction.by) {
            return Err(InstructionRefusal::Unsigned);
        }
        requirement.check(&self.operators.two, &signers)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::{AdminCommand, NodeOperation, OperatorPermission};
    use exchange_messages::command::EndDay;
    use exchange_schema::{ExchangeAdminCommand, ExchangeSchema};
    use node::configuration::OperatorEntry;
    use ring::signature::{Ed25519KeyPair, KeyPair};
    use wire::operators::OperatorAction;
    use wire::{NodeId, OperatorName, ReasonText};

    const NOW: Nanos = Nanos(1_000 * Nanos::SECOND.0);

    fn name(text: &str) -> OperatorName {
        OperatorName::new(text.as_bytes()).expect("short")
    }

    /// Derives a deterministic key pair from an operator's name.
    fn key(of: &str) -> Ed25519KeyPair {
        let mut seed = [7; 32];
        seed[..of.len()].copy_from_slice(of.as_bytes());
        Ed25519KeyPair::from_seed_unchecked(&seed).expect("32 bytes")
    }

    fn entry(of: &str, may: &[OperatorPermission]) -> OperatorEntry {
        let public = key(of).public_key().as_ref().try_into().expect("32 bytes");
        OperatorEntry { name: name(of), key: public, may: may.to_vec() }
    }

    fn verifier() -> InstructionVerifier {
        let entries = vec![
            entry("anna", &[OperatorPermission::Market, OperatorPermission::Nodes]),
            entry("ben", &[OperatorPermission::Nodes]),
            entry("cleo", &[OperatorPermission::Market]),
        ];
        InstructionVerifier::new(
            &ExchangeSchema,
            5,
            Operators { entries, two: vec![OperatorPermission::Nodes] },
        )
    }

    fn end_day(by: &str) -> OperatorRequest {
        let act = OperatorAction { by: name(by), why: ReasonText::new(b"it is late").expect("short") };
        OperatorRequest::Command(AdminCommand::of(&EndDay { act }))
    }

    fn instruction(by: &str, what: OperatorRequest) -> Instruction {
        let why = ReasonText::new(b"it is late").expect("short");
        Instruction { cluster: 5, id: 9, until: Nanos(NOW.0 + 1), by: name(by), why, request: what }
    }

    fn signed(instruction: &Instruction, by: &[&str]) -> SignedInstruction {
        let mut signed = SignedInstruction::new(instruction).expect("short");
        let message = signed.signed_bytes();
        let prove = |of: &&str| OperatorSignature {
            by: name(of),
            signature: key(of).sign(&message).as_ref().to_vec(),
        };
        signed.signatures = by.iter().map(prove).collect();
        signed
    }

    fn rejection(verifier: &InstructionVerifier, signed: &SignedInstruction) -> Option<InstructionRefusal> {
        verifier.verify(NOW, signed, &OperatorState::default()).err().map(|(_, why)| why)
    }

    #[test]
    fn an_instruction_needs_the_signature_of_a_permitted_operator() {
        let (verifier, order) = (verifier(), instruction("anna", end_day("anna")));
        assert_eq!(
            verifier.verify(NOW, &signed(&order, &["anna"]), &OperatorState::default()),
            Ok(order.clone())
        );
        assert_eq!(rejection(&verifier, &signed(&order, &[])), Some(InstructionRefusal::Unsigned));
        assert_eq!(
            rejection(&verifier, &signed(&order, &["cleo"])),
            Some(InstructionRefusal::Unsigned),
            "signed by another operator only"
        );
        assert_eq!(
            rejection(&verifier, &signed(&order, &["dora"])),
            Some(InstructionRefusal::UnknownOperator(name("dora")))
        );
        let not_allowed =
            InstructionRefusal::NotAllowed { by: name("ben"), permission: OperatorPermission::Market };
        let by_ben = instruction("ben", end_day("ben"));
        assert_eq!(rejection(&verifier, &signed(&by_ben, &["ben"])), Some(not_allowed));
    }

    #[test]
    fn a_changed_foreign_or_expired_instruction_is_refused() {
        let (verifier, order) = (verifier(), instruction("anna", end_day("anna")));
        let good = signed(&order, &["anna"]);
        let other = signed(&Instruction { id: 10, ..order.clone() }, &["anna"]);
        let swapped = SignedInstruction { signatures: good.signatures.clone(), ..other };
        assert_eq!(rejection(&verifier, &swapped), Some(InstructionRefusal::InvalidSignature(name("anna"))));
        let foreign = Instruction { cluster: 6, ..order.clone() };
        assert_eq!(
            rejection(&verifier, &signed(&foreign, &["anna"])),
            Some(InstructionRefusal::OtherCluster)
        );
        let borrowed = instruction("anna", end_day("cleo"));
        assert_eq!(
            rejection(&verifier, &signed(&borrowed, &["anna"])),
            Some(InstructionRefusal::OperatorMismatch)
        );
        for until in [0, NOW.0 - 1, NOW.0 + cluster::instruction::MAX_VALIDITY.0 + 1] {
            let late = Instruction { until: Nanos(until), ..order.clone() };
            assert_eq!(
                rejection(&verifier, &signed(&late, &["anna"])),
                Some(InstructionRefusal::Expired),
                "{until}"
            );
        }
        let cut = SignedInstruction { bytes: good.bytes[1..].to_vec(), ..good };
        assert_eq!(
            verifier.verify(NOW, &cut, &OperatorState::default()),
            Err((0, InstructionRefusal::Unreadable))
        );
    }

    #[test]
    fn an_instruction_for_one_cluster_is_refused_by_another_of_the_same_name() {
        let (mut rehearsal, mut real) = (verifier(), verifier());
        let by_name = instruction("anna", end_day("anna"));
        let bound =
            signed(&Instruction { cluster: rehearsal.handle_grant(71), ..by_name.clone() }, &["anna"]);
        real.handle_grant(72);
        rehearsal.handle_grant(73);
        assert_eq!(rejection(&rehearsal, &bound), None);
        assert_eq!(rejection(&real, &bound), Some(InstructionRefusal::OtherCluster));
        assert_eq!(rejection(&real, &signed(&by_name, &["anna"])), None, "as released consoles sign it");
    }

    #[test]
    fn a_proposal_needs_the_signature_inside_it_and_an_approved_command_names_its_second_operator() {
        let mut verifier = verifier();
        let operators =
            Operators { two: vec![OperatorPermission::Market], ..Operators::clone(&verifier.operators) };
        verifier.set_operators(Arc::new(operators));
        let OperatorRequest::Command(plain) = end_day("anna") else { panic!("a command") };
        let receipt = wire::operators::Receipt { id: 5, act: plain.command().unwrap().act().unwrap() };
        let given =
            instruction("anna", OperatorRequest::Command(plain.with_value(&ExchangeSchema, &receipt)));
        let proposal = |signers: &[&str]| signed(&given, signers).proposal(&ExchangeSchema).unwrap();
        assert_eq!(rejection(&verifier, &signed(&proposal(&["anna"]), &[])), None);
        assert_eq!(
            rejection(&verifier, &signed(&proposal(&[]), &["anna"])),
            Some(InstructionRefusal::Unsigned)
        );
        let again = Instruction { id: 99, ..proposal(&["anna"]) };
        assert_eq!(
            rejection(&verifier, &signed(&again, &[])),
            Some(InstructionRefusal::Unreadable),
            "a replay"
        );

        let approved =
            verifier.verify(NOW, &signed(&given, &["anna", "cleo"]), &OperatorState::default()).unwrap();
        let OperatorRequest::Command(command) = &approved.request else { panic!("a command") };
        let approval = command.attachments().value().map(|Approval { id, by }| (id, by.to_string()));
        assert_eq!(approval, Some((given.id, "cleo".to_owned())));
        let claimed = signed(&approved, &["anna", "cleo"]);
        assert_eq!(rejection(&verifier, &claimed), Some(InstructionRefusal::OperatorMismatch));
    }

    #[test]
    fn a_proposed_command_needs_its_approval_even_after_the_two_person_rule_is_lifted() {
        let OperatorRequest::Command(plain) = end_day("anna") else { panic!("a command") };
        let receipt = wire::operators::Receipt { id: 5, act: plain.command().unwrap().act().unwrap() };
        let given =
            instruction("anna", OperatorRequest::Command(plain.with_value(&ExchangeSchema, &receipt)));
        let (verifier, file, mut state) = (verifier(), signed(&given, &["anna"]), OperatorState::default());
        assert!(verifier.verify(NOW, &file, &state).is_ok());

        let Instruction { id, until, by, why, request, .. } = file.proposal(&ExchangeSchema).unwrap();
        let OperatorRequest::Command(command) = request else { panic!("a command") };
        let command = cluster::OperatorCommand { number: 1, command };
        let effect = cluster::InstructionEffect::Command { command, done: 0 };
        assert!(state.accept(&cluster::AcceptedInstruction { id, until, at: NOW, by, why, effect }));
        let second = InstructionRefusal::NeedsSecondOperator(OperatorPermission::Market);
        assert_eq!(verifier.verify(NOW, &file, &state), Err((given.id, second)));
        assert!(verifier.verify(NOW, &signed(&given, &["anna", "cleo"]), &state).is_ok());
    }

    #[test]
    fn a_removed_operator_neither_proposes_nor_approves_and_removing_all_admits_no_one() {
        let (mut verifier, two) = (verifier(), vec![OperatorPermission::Market]);
        verifier.set_operators(Arc::new(Operators { entries: vec![entry("anna", &two)], two: two.clone() }));
        for by in ["anna", "cleo"] {
            let approved = signed(&instruction(by, end_day(by)), &["anna", "cleo"]);
            assert_eq!(
                rejection(&verifier, &approved),
                Some(InstructionRefusal::UnknownOperator(name("cleo")))
            );
        }
        verifier.set_operators(Arc::new(Operators { entries: Vec::new(), two }));
        let drain = instruction("anna", OperatorRequest::Node(NodeOperation::Drain(NodeId(3))));
        assert_eq!(rejection(&verifier, &signed(&drain, &[])), Some(InstructionRefusal::Unsigned));
    }

    #[test]
    fn two_person_permissions_need_signatures_of_two_different_operators() {
        let verifier = verifier();
        let drain = instruction("anna", OperatorRequest::Node(NodeOperation::Drain(NodeId(3))));
        assert_eq!(
            rejection(&verifier, &signed(&drain, &["anna"])),
            Some(InstructionRefusal::NeedsSecondOperator(OperatorPermission::Nodes))
        );
        assert_eq!(
            rejection(&verifier, &signed(&drain, &["anna", "anna"])),
            Some(InstructionRefusal::NeedsSecondOperator(OperatorPermission::Nodes))
        );
        let cleo = InstructionRefusal::NotAllowed { by: name("cleo"), permission: OperatorPermission::Nodes };
        assert_eq!(rejection(&verifier, &signed(&drain, &["anna", "cleo"])), Some(cleo));
        assert_eq!(rejection(&verifier, &signed(&drain, &["anna", "ben"])), None);
    }

    #[test]
    fn without_described_operators_unsigned_instructions_are_accepted_but_no_trading_orders() {
        let verifier = InstructionVerifier::new(&ExchangeSchema, 5, Operators::default());
        assert_eq!(rejection(&verifier, &signed(&instruction("anna", end_day("anna")), &[])), None);
        let kind = exchange_messages::CommandKind::NewOrder as u8;
        let trade = OperatorRequest::Command(AdminCommand { kind, body: vec![0; 92] });
        assert_eq!(
            rejection(&verifier, &signed(&instruction("anna", trade), &[])),
            Some(InstructionRefusal::NotAnOperatorCommand(kind))
        );
    }
}
