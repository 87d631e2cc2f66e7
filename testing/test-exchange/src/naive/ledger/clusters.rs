//! §6, §7 and §9: money for other clusters, accounts that move there, and links.

use super::requests::Request;
use super::{FIRST, Hold, MOST, Refusal, Used, of_leg};
use crate::naive::{Fault, Model};
use crate::support::cl_ord_id;
use exchange_messages::batch::{
    ForwardStep, Label, LedgerRights, Link, LinkState, Origin, Partner, RefusalDetail, Remit, ResolveSent,
};
use exchange_messages::command::MoveAccount;
use exchange_messages::event::{AccountMoved, MoneySent, RejectReason, SentResolved};
use exchange_messages::terms::{AccountStatus, AmountRule, HoldAction, Overdraft};
use exchange_messages::{AccountId, AccountName, ClOrdId, CurrencyId, Money, ParticipantId};
use wire::SessionId;

/// Money that an account has received.
#[derive(Clone, Copy, Debug)]
pub(super) struct Received {
    pub(super) account: u32,
    pub(super) currency: u16,
    pub(super) amount: i128,
    /// The participant that pays, its id, and what that request did.
    pub(super) origin: (u32, ClOrdId, ForwardStep),
    pub(super) label: Label,
}

fn names_a_cluster(name: &AccountName) -> bool {
    name.as_bytes().len() > 3 && name.as_bytes().starts_with(b"to-")
}

impl Model {
    /// Whether money for another cluster can be sent through this account.
    pub(super) fn is_cluster(&self, account: u32) -> bool {
        self.receives(account) && self.status_of(AccountId(account)).1 == Overdraft::Allowed
    }

    pub(super) fn is_transit_account(&self, account: u32) -> bool {
        self.rules >= 6
            && self.name_of(account).is_some_and(|name| names_a_cluster(&name))
            && self.status_of(AccountId(account)).1 == Overdraft::Allowed
    }

    /// Whether the name is kept for coordinators, and this participant is none.
    pub(in crate::naive) fn is_reserved_name(&self, name: &AccountName, participant: u32) -> bool {
        let appointed = self.participants.keys().filter(|of| self.has_right(**of, LedgerRights::COORDINATE));
        let owners = self.transit_accounts().into_iter().map(|(_, owner, _)| owner);
        let coordinators: Vec<u32> = appointed.copied().chain(owners).collect();
        names_a_cluster(name) && !coordinators.is_empty() && !coordinators.contains(&participant)
    }

    pub(super) fn check_not_moved(&self, account: u32) -> Result<(), Refusal> {
        let Some(via) = self.ledger.moved.get(&account) else { return Ok(()) };
        Err(Refusal { cluster: self.name_of(*via), ..RejectReason::AccountMoved.into() })
    }

    pub(super) fn send_money(&mut self, request: &Request<'_>, c: &Remit) -> Result<i128, Refusal> {
        let amount = { c.amount }.0;
        if !(1..=MOST).contains(&amount) || { c.credit }.is_empty() {
            return Err(RejectReason::OutOfRange.into());
        }
        let currency = self.check_currency(c.currency)?;
        let debit = self.payer(request, &c.debit).map_err(of_leg(1))?;
        let via = self.receiver(request, &c.via).map_err(of_leg(2))?;
        if self.status_of(AccountId(via)).1 != Overdraft::Allowed {
            return Err(of_leg(2)(RejectReason::AccountNotPermitted));
        }
        if debit == via {
            return Err(of_leg(2)(RejectReason::Unbalanced));
        }
        self.payable(request, (debit, currency), amount, AmountRule::Exact).map_err(of_leg(1))?;
        self.check_room_of_legs(&[debit, via], currency)?;
        if !self.may_add_hold(request.participant) {
            return Err(RejectReason::BookFull.into());
        }
        self.use_currency(debit, currency);
        let hold = self.new_hold(request, (debit, via), (currency, amount), self.kept(c.code, c.reference));
        let sent = self.withhold_for_cluster(Hold { is_sent: true, ..hold }, c.credit);
        self.report(request.session, MoneySent { code: c.code, reference: c.reference, ..sent });
        Ok(amount)
    }

    fn withhold_for_cluster(&mut self, hold: Hold, credit: AccountName) -> MoneySent {
        let Hold { debit, credit: via, currency, amount, label, .. } = hold;
        let (id, participant) = (hold.used.id, ParticipantId(hold.used.participant));
        self.use_currency(via, currency);
        self.ledger.holds.push(hold);
        let (debit, via, currency) = (AccountId(debit), AccountId(via), CurrencyId(currency));
        let (debit_available, debit_withheld) = self.cash(debit, currency);
        MoneySent {
            id,
            debit,
            via,
            participant,
            credit,
            currency,
            code: label.code,
            amount: Money(amount),
            debit_available,
            debit_withheld,
            reference: label.reference,
        }
    }

    pub(super) fn resolve_sent(&mut self, request: &Request<'_>, c: &ResolveSent) -> Result<i128, Refusal> {
        let valid = c.action == HoldAction::Void || c.action == HoldAction::Post && c.reason == 0;
        if !valid {
            return Err(RejectReason::OutOfRange.into());
        }
        let found = self.ledger.holds.iter().position(|hold| {
            (hold.used.participant, hold.used.id, hold.is_sent) == ({ c.participant }.0, c.sent, true)
        });
        let at = found.ok_or(RejectReason::UnknownHold)?;
        let Hold { credit, currency, amount, .. } = self.ledger.holds[at];
        if self.account_owner(credit) != Some(request.participant)
            && self.fault != Some(Fault::AnyoneEndsSentMoney)
        {
            return Err(RejectReason::AccountNotPermitted.into());
        }
        let posted = if c.action == HoldAction::Post { amount } else { 0 };
        self.end_hold(at, posted, c.action, None, c.reason);
        let (id, sent, participant, action) = (c.id, c.sent, c.participant, c.action);
        let (currency, reserved) = (CurrencyId(currency), 0);
        let body = SentResolved { id, sent, participant, action, reserved, currency, amount: Money(amount) };
        self.report(request.session, body);
        Ok(amount)
    }

    // §7: accounts that move to another cluster.

    pub(in crate::naive) fn move_account(&mut self, c: &MoveAccount) -> Result<(), RejectReason> {
        let (account, act) = (self.named_account(c.account), c.act);
        if !self.is_account(account) {
            return Err(RejectReason::UnknownAccount);
        }
        let (status, overdraft) = self.status_of(account);
        if account.0 < FIRST || overdraft == Overdraft::Allowed {
            return Err(RejectReason::NotPermitted);
        }
        if status == AccountStatus::Closed {
            return Err(RejectReason::AccountStatus);
        }
        let currencies = self.ledger.currencies.iter().filter(|(of, _)| *of == account.0);
        let currencies: Vec<u16> = currencies.map(|(_, currency)| *currency).collect();
        if currencies.iter().any(|currency| self.cash(account, CurrencyId(*currency)).0 < Money(0)) {
            return Err(RejectReason::InsufficientFunds);
        }
        if self.has_orders_or_shares(account.0) {
            return Err(RejectReason::AccountInUse);
        }
        let via = self.account_named(&c.via).filter(|via| self.is_cluster(via.0));
        let via = via.ok_or(RejectReason::AccountNotPermitted)?;
        self.ledger.status.insert(account.0, (AccountStatus::ReceiveOnly, Overdraft::Refused));
        self.ledger.restricted_by_owner.remove(&account.0);
        self.ledger.moved.insert(account.0, via.0);
        for &currency in &currencies {
            let moves = self.ledger.moves.get(&(account.0, currency)).unwrap_or(&0) + 1;
            let origin = (0, cl_ord_id(&moves.to_string()), ForwardStep::Move);
            let (amount, label) = (self.cash(account, CurrencyId(currency)).0.0, Label::default());
            if self.forward(Received { account: account.0, currency, amount, origin, label })
                && self.rules >= 6
            {
                self.ledger.moves.insert((account.0, currency), moves);
            }
        }
        for currency in if currencies.is_empty() { vec![0] } else { currencies } {
            let (currency, reserved) = (CurrencyId(currency), [0; 2]);
            let (available, withheld) = self.cash(account, currency);
            self.announce(AccountMoved { account, via, currency, reserved, available, withheld, act });
        }
        Ok(())
    }

    /// An operator's deposit has arrived.
    pub(in crate::naive) fn forward_deposit(
        &mut self,
        (account, currency, amount): (u32, u16, i128),
        id: Option<ClOrdId>,
    ) {
        let id = id.unwrap_or_else(|| cl_ord_id(&format!("{:x}", self.chain.0)));
        let (origin, label) = ((0, id, ForwardStep::Deposit), Label::default());
        self.forward(Received { account, currency, amount, origin, label });
    }

    /// Money that a moved account has received follows it, if there is room and its cluster takes money. Returns whether it does.
    pub(super) fn forward(&mut self, received: Received) -> bool {
        let Received { account, currency, amount, origin: (payer, request, step), label } = received;
        let Some(via) = self.ledger.moved.get(&account).copied() else { return false };
        if let Some(later) = &mut self.ledger.to_forward {
            later.push(received);
            return false;
        }
        let (credit, participant) = self.ledger.opened[(account - FIRST) as usize];
        let has_room = self.has_room_for_hold(participant) && self.has_room_for(via, currency);
        if amount <= 0
            || !has_room
            || !self.is_cluster(via)
            || self.fault == Some(Fault::MovedAccountKeepsMoney)
        {
            return false;
        }
        let id = |nth: u32| {
            if self.rules >= 6 {
                let origin =
                    Origin { participant: ParticipantId(payer), request, step, amount: Money(amount) };
                return origin.forwarded_id(credit, CurrencyId(currency), nth);
            }
            let more = if nth == 0 { String::new() } else { format!(".{nth:x}") };
            ClOrdId::new(format!("~>{:x}{more}", self.seq).as_bytes()).expect("short")
        };
        let id = (0..256).map(id).find(|id| self.find_used(participant, *id).is_none()).expect("few");
        let hold = Hold {
            used: Used {
                participant,
                id,
                kind: 0x34,
                fields: Some(Vec::new()),
                fingerprint: 0,
                first: self.seq,
                outcome: Ok(amount),
            },
            session: SessionId(0),
            debit: account,
            credit: via,
            currency,
            amount,
            expires: 0,
            is_sent: true,
            is_bounded: false,
            label,
        };
        let sent = self.withhold_for_cluster(hold, credit);
        self.announce(sent);
        true
    }

    // §9: links.

    /// A transit account of the sender, and its link.
    fn link_of(&self, request: &Request<'_>, via: &AccountName) -> Result<(u32, LinkState), RejectReason> {
        let account = self.account_named(via).ok_or(RejectReason::UnknownAccount)?.0;
        let is_own = self.account_owner(account) == Some(self.participant_of(request.session));
        if !is_own || !self.is_transit_account(account) {
            return Err(RejectReason::AccountNotPermitted);
        }
        Ok((account, self.ledger.links.get(&account).copied().unwrap_or_default()))
    }

    pub(super) fn check_partner(&self, request: &Request<'_>) -> Result<(), Refusal> {
        let is_repair = request.partner().is_some_and(|partner| partner.relies_on.repair % 2 == 1);
        if request.rebook().is_some() && !is_repair {
            return Err(RejectReason::NotPermitted.into());
        }
        let Some(Partner { via, relies_on, .. }) = request.partner() else { return Ok(()) };
        let (_, link) = self.link_of(request, &via)?;
        let history = if is_repair { self.history } else { link.history.chain };
        if history == 0 || (relies_on.repair, relies_on.history.chain) != (link.repair, history) {
            return Err(RefusalDetail::LinkChanged.into());
        }
        if !self.participants.contains_key(&request.participant) {
            return Err(RejectReason::UnknownParticipant.into());
        }
        Ok(())
    }

    /// An operation with a partner has used its id.
    pub(super) fn rely_on(&mut self, partner: &Partner) {
        let via = self.account_named(&partner.via).expect("it was checked");
        if let Some(link) = self.ledger.links.get_mut(&via.0).filter(|link| link.repair % 2 == 0) {
            link.event = { link.event }.max(partner.relies_on.event);
        }
    }

    pub(super) fn replace_link(&mut self, request: &Request<'_>, c: &Link) -> Result<(), Refusal> {
        let (account, link) = self.link_of(request, &c.via)?;
        let begins_repair = c.next.repair % 2 == 1;
        if if begins_repair { link.repair != c.expected.repair } else { link != c.expected } {
            return Err(RefusalDetail::LinkChanged.into());
        }
        self.ledger.links.insert(account, c.next);
        self.answer_change(request, account);
        Ok(())
    }

    // For the generator and the comparison.

    /// The account that stands for the cluster where an account is now.
    pub fn moved_to(&self, account: AccountId) -> Option<AccountId> {
        self.ledger.moved.get(&account.0).copied().map(AccountId)
    }

    /// Money for other clusters: its participant, its id, and the owner of the account that receives it here.
    pub fn sent_money(&self) -> Vec<(u32, ClOrdId, u32)> {
        let sent = self.ledger.holds.iter().filter(|hold| hold.is_sent);
        let owner = |hold: &Hold| self.account_owner(hold.credit).unwrap_or(0);
        sent.map(|hold| (hold.used.participant, hold.used.id, owner(hold))).collect()
    }

    /// The name, the owner and the link of each.
    pub fn transit_accounts(&self) -> Vec<(AccountName, u32, LinkState)> {
        let all = (FIRST..).zip(&self.ledger.opened).filter(|(account, _)| self.is_transit_account(*account));
        let link = |account| self.ledger.links.get(&account).copied().unwrap_or_default();
        all.map(|(account, (name, owner))| (*name, *owner, link(account))).collect()
    }

    /// The chain that names this cluster's history.
    pub fn history(&self) -> u64 {
        self.history
    }
}
