//! Operator commands for the ledger: account status, participants' rights, deposits, withdrawals and voids.

use super::moved_accounts::Received;
use super::transfers::HoldEnd;
use super::{AccountTerms, FIRST_ACCOUNT, Hold, HoldKind};
use crate::accounts::Cash;
use crate::{Context, Ledger, Parties};
use exchange_messages::batch::{ForwardStep, Label, LedgerRights, MovementId, NamedAccount, Origin};
use exchange_messages::command::{MoveMoney, SetAccountStatus, SetLedgerRights, VoidHold};
use exchange_messages::event::{AccountStatusChanged, MoneyMoved, RejectReason, VerificationChanged};
use exchange_messages::market::HouseFees;
use exchange_messages::operators::Unchanged;
use exchange_messages::strings::{AddString, AttachedStrings};
use exchange_messages::terms::{AccountStatus, HoldAction, Overdraft, Transfer};
use exchange_messages::{AccountId, ClOrdId, ExchangeRules, Money, ParticipantId};
use twox_hash::XxHash3_64;
use wire::operators::OperatorAction;
use wire::{Attachments, Nanos, SessionId};
use zerocopy::IntoBytes;

/// An id that matches no account.
const NO_ACCOUNT: AccountId = AccountId(u32::MAX);

impl Ledger {
    /// The account that a command refers to: by its attached name if there is one, otherwise by `number`.
    pub fn named_account(&self, number: AccountId, attachments: Attachments<'_>) -> AccountId {
        let named = attachments.value::<NamedAccount>();
        named.map_or(number, |named| self.find_account(&named.name).unwrap_or(NO_ACCOUNT))
    }

    /// The bits of the command's [`Unchanged`] attachment.
    fn unchanged(&self, attachments: Attachments<'_>) -> u8 {
        attachments.value().filter(|_| self.rules.keeps_unnamed_settings()).map_or(0, |Unchanged(bits)| bits)
    }

    /// Fails if a deposit or withdrawal has used `id`. `fields` is the hash that tells a retry from another
    /// command.
    pub fn check_movement_id(&self, id: Option<MovementId>, fields: u64) -> Result<(), RejectReason> {
        match id.and_then(|id| self.settings.movements.get(&id.id)) {
            Some(known) if *known == fields => Err(RejectReason::DuplicateClOrdId),
            Some(_) => Err(RejectReason::IdReused),
            None => Ok(()),
        }
    }

    /// Consumes the id of a deposit or withdrawal that has succeeded.
    pub fn record_movement(&mut self, id: Option<MovementId>, fields: u64) {
        self.settings.movements.extend(id.map(|id| (id.id, fields)));
    }

    /// Deposits or withdraws money. The command is idempotent if it carries an id.
    pub fn move_money(
        &mut self,
        command: &MoveMoney,
        context: &mut Context<'_, impl Parties>,
    ) -> Result<(), RejectReason> {
        let account = self.named_account(command.account, context.attachments);
        let MoveMoney { currency, direction, amount, act, .. } = *command;
        let id = context.attachments.value::<MovementId>();
        let house_fees = context.attachments.value::<HouseFees>();
        let is_fees = house_fees.is_some();
        // Leave `act` out of the fingerprint, because a different operator may retry the command with a
        // different reason.
        let fields = XxHash3_64::oneshot_with_seed(
            is_fees.into(),
            MoveMoney { account, act: OperatorAction::default(), ..*command }.as_bytes(),
        );
        let done = match self.check_movement_id(id, fields).err() {
            Some(reason) => Err(reason),
            None if self.accounts.terms(account).is_none() => Err(RejectReason::UnknownAccount),
            None if self.accounts.currency(currency).is_none() => Err(RejectReason::UnknownCurrency),
            None if amount <= Money(0) => Err(RejectReason::OutOfRange),
            None if direction == Transfer::Deposit => {
                self.move_money_of(account, currency, amount.0, is_fees)
            }
            None => self.move_money_of(account, currency, -amount.0, is_fees),
        };
        let Cash { available, withheld } = done?;
        self.record_movement(id, fields);
        let string = id.and_then(|id| context.attachments.attached_string(id.id));
        let body = MoneyMoved { account, currency, direction, reserved: 0, amount, available, withheld, act };
        self.report_detailed(context, SessionId(0), &body, |attached| {
            id.iter().for_each(|id| attached.add(id));
            string.iter().for_each(|string| _ = attached.add_string(string.as_bytes()));
            house_fees.iter().for_each(|mark| attached.add(mark));
        });
        if direction == Transfer::Deposit && self.moved.contains_key(&account) {
            // The account has moved, so the deposit is forwarded under an id derived from the deposit's own.
            // If it has none, use the log's hash chain, which is unique to this command even across restores.
            let unique =
                || ClOrdId::new(format!("{:x}", context.chain.0).as_bytes()).expect("16 digits at the most");
            let request = id.map_or_else(unique, |id| id.id);
            let origin =
                Origin { participant: ParticipantId(0), request, step: ForwardStep::Deposit, amount };
            self.forward(Received { account, currency, origin, label: Label::default() }, None, context);
        }
        Ok(())
    }

    /// Sets a participant's ledger rights. Revoking the credit right does not affect credit limits that are
    /// already set.
    pub fn set_ledger_rights(
        &mut self,
        command: &SetLedgerRights,
        context: &mut Context<'_, impl Parties>,
    ) -> Result<(), RejectReason> {
        let SetLedgerRights { participant, mut rights, act, .. } = *command;
        let kept = self.unchanged(context.attachments);
        let before = self.settings.rights.get(&participant).map_or(0, |before| before.bits);
        rights.bits = rights.bits & !kept | before & kept;
        let known = LedgerRights::CREDIT
            | LedgerRights::COORDINATE
            | LedgerRights::CUSTODY
            | if self.rules.grants_value_dates() { LedgerRights::VALUE_DATES } else { 0 };
        if rights.bits & !known != 0 || !self.rules.has_ledger_batches() {
            return Err(RejectReason::OutOfRange);
        }
        let verification =
            self.accounts.participant(participant).ok_or(RejectReason::UnknownParticipant)?.verification;
        let body = VerificationChanged { participant, verification, reserved: [0; 3], act };
        self.settings.rights.insert(participant, rights);
        self.report_detailed(context, SessionId(0), &body, |attached| attached.add(&rights));
        Ok(())
    }

    /// Voids a customer's hold, which could otherwise keep the payee's account from being closed forever.
    pub fn void_hold(
        &mut self,
        command: &VoidHold,
        context: &mut Context<'_, impl Parties>,
    ) -> Result<(), RejectReason> {
        let at = self.find_voidable_hold(command, context.timestamp)?;
        let end = HoldEnd { posted: Money(0), action: HoldAction::Void, request: None, reason: 0 };
        self.end_hold(at, &end, context);
        self.drop_unused_strings();
        Ok(())
    }

    /// Finds the hold that an operator wants to void. Only an ordinary customer's hold on its own account
    /// qualifies. Holds of custodians or the payment service, and cross-cluster transfers, do not: their
    /// money may already have been paid out elsewhere, so releasing it here could duplicate it.
    fn find_voidable_hold(&self, command: &VoidHold, now: Nanos) -> Result<u32, RejectReason> {
        let VoidHold { account, hold, .. } = *command;
        let account = self.find_account(&account).ok_or(RejectReason::UnknownAccount)?;
        let owner = self.accounts.terms(account).ok_or(RejectReason::UnknownAccount)?.participant;
        let found = self.find_hold(owner, &hold, HoldKind::Transfer, now);
        let at = found.filter(|at| self.holds.get(*at).debit == account).ok_or(RejectReason::UnknownHold)?;
        if self.is_ordinary_customer(owner) && !self.is_of_payment_service(self.holds.get(at)) {
            Ok(at)
        } else {
            Err(RejectReason::NotPermitted)
        }
    }

    /// Whether the payment service placed this hold, for example for a pay-out. The service may run as a
    /// customer without special rights, so it is recognised by name: the hold debits or credits a `payments-`
    /// or `clearing-` account that belongs to the hold's participant.
    fn is_of_payment_service(&self, hold: &Hold) -> bool {
        [hold.debit, hold.credit]
            .into_iter()
            .filter(|account| self.owns_account(hold.participant, *account))
            .filter_map(|account| self.accounts.opened.name(account))
            .any(|name| self.is_service_name(&self.account_string(name)))
    }

    /// Changes an account's status. Closing is permanent.
    pub fn set_account_status(
        &mut self,
        command: &SetAccountStatus,
        context: &mut Context<'_, impl Parties>,
    ) -> Result<(), RejectReason> {
        let SetAccountStatus { account, status, overdraft, act, .. } = *command;
        let account = self.named_account(account, context.attachments);
        let terms = self.accounts.terms(account).ok_or(RejectReason::UnknownAccount)?;
        if terms.status == AccountStatus::Closed {
            return Err(RejectReason::AccountStatus);
        }
        if status == AccountStatus::Closed && self.is_in_use(account, &context.parties) {
            return Err(RejectReason::AccountInUse);
        }
        let overdraft = if self.unchanged(context.attachments) == 0 { overdraft } else { terms.overdraft };
        self.change_account_terms(account, AccountTerms { status, overdraft, ..terms });
        self.moved.remove(&account);
        self.settings.restricted_by_owner.remove(&account);
        context.events.announce(&AccountStatusChanged { account, status, overdraft, reserved: [0; 2], act });
        Ok(())
    }

    /// Changes the terms of an existing account.
    pub(crate) fn change_account_terms(&mut self, account: AccountId, terms: AccountTerms) {
        if account >= FIRST_ACCOUNT {
            self.accounts.opened.set_terms(account, terms);
            let stands_for_cluster =
                || self.accounts.opened.name(account).is_some_and(|name| name.cluster().is_some());
            if terms.overdraft == Overdraft::Allowed && stands_for_cluster() {
                self.settings.transit.insert(account, terms.participant);
            } else {
                self.settings.transit.remove(&account);
            }
        } else {
            self.accounts.set_terms(account, terms);
        }
    }

    /// Whether the account has money, shares, open orders or holds in either direction.
    pub(super) fn is_in_use(&mut self, account: AccountId, parties: &impl Parties) -> bool {
        *self.incoming_holds(account) != 0
            || if account >= FIRST_ACCOUNT {
                self.accounts.opened.balances(account).any(|(_, cash)| cash != Cash::default())
                    || self.has_orders_or_shares(account, parties)
            } else {
                self.accounts.has_shares(account)
                    || parties.has_orders(account)
                    || self
                        .accounts
                        .cash_balances()
                        .any(|(of, _, cash)| of == account && cash != Cash::default())
            }
    }
}
