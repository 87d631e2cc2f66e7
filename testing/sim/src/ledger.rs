//! Requests to the ledger that a test gives to a client, and what the history says of them. Clients trade beside them.

use super::Simulation;
use crate::clients::LedgerAnswer;
use cluster::{AdminCommand, OperatorRequest};
use exchange_messages::AccountId;
use exchange_messages::command::SetAccountStatus;
use exchange_messages::terms::{AccountStatus, Overdraft};
use simulator::simulation::THREADS;
use wire::operators::OperatorAction;
use wire::{Nanos, OperatorName, ReasonText};

/// A test's requests to the ledger.
pub trait LedgerRequests {
    /// Has a client send a request until it is answered. `id` is its LedgerReqID (5001); returns false if one with this id waits.
    fn request_ledger(
        &mut self,
        client: usize,
        msg_type: &'static str,
        id: &str,
        fields: Vec<(u32, String)>,
    ) -> bool;

    /// Gives each gateway that starts from now on an index of used ids, which the test fills.
    fn use_id_index(&mut self, index: impl Fn() -> Box<dyn exchange_frontend::UsedIdIndex> + 'static);

    /// What a client was answered since the last call.
    fn take_ledger_answers(&mut self, client: usize) -> Vec<LedgerAnswer>;

    /// The committed events, by number.
    #[must_use]
    fn committed_events(&self) -> &[Box<[u8]>];

    /// Whether the cluster has given up history that clients had answers from, as its configuration allows.
    #[must_use]
    fn has_lost_history(&self) -> bool;

    /// Has an operator let an account go below zero. The instruction can be lost: ask again until the history has it.
    fn allow_overdraft(&mut self, account: AccountId);
}

impl LedgerRequests for Simulation {
    fn request_ledger(
        &mut self,
        client: usize,
        msg_type: &'static str,
        id: &str,
        fields: Vec<(u32, String)>,
    ) -> bool {
        let is_new = self.clients.request_ledger(client, self.now(), msg_type, id, fields);
        self.schedule_client(client, Nanos(self.now().0 + 1));
        is_new
    }

    fn use_id_index(&mut self, index: impl Fn() -> Box<dyn exchange_frontend::UsedIdIndex> + 'static) {
        self.clients.used_ids = Some(Box::new(index));
    }

    fn take_ledger_answers(&mut self, client: usize) -> Vec<LedgerAnswer> {
        self.clients.take_ledger_answers(client)
    }

    fn committed_events(&self) -> &[Box<[u8]>] {
        self.checker.all_events()
    }

    fn has_lost_history(&self) -> bool {
        self.checker.is_after_loss()
    }

    fn allow_overdraft(&mut self, account: AccountId) {
        let by = OperatorName::new(b"operator").expect("short");
        let act = OperatorAction { by, why: ReasonText::new(b"another cluster").expect("short") };
        let (status, overdraft) = (AccountStatus::Open, Overdraft::Allowed);
        let command = SetAccountStatus { account, status, overdraft, reserved: [0; 2], act };
        let (at, id) = (self.now().0 as usize / THREADS % self.host_count(), self.now().0);
        self.send_instruction(at, id, OperatorRequest::Command(AdminCommand::of(&command)));
    }
}
