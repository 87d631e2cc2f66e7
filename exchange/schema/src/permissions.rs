//! The permission and the priority of each command of the exchange's operators.

use crate::ExchangeAdminCommand;
use cluster::OperatorPermission::{self, Market, Members, Money, Nodes, Recovery};
use cluster::{AdminCommand, InstructionRefusal, Priority, Requirement};
use exchange_messages::keys::{Scopes, TokenHash};
use exchange_messages::terms::{Phase, Trading};
use exchange_messages::{AttachmentKind, Command, CommandKind, ParticipantId};

/// A command kind, the permission that an operator needs for it, and whether it can affect or give access to
/// participants' money even though that permission is not `money`.
type Row = (u8, OperatorPermission, bool);

/// All commands that operators can give. `scripts/reference` makes the manual's table of these rows and their comments.
#[rustfmt::skip]
const COMMANDS: [Row; 48] = [
    // `define`: lists an instrument. One without fees reaches no money.
    (CommandKind::DefineInstrument as u8, Market, true),
    // `halt`, `phase`: changes the trading phase.
    (CommandKind::SetPhase as u8, Market, false),
    // `bands`: changes the prices that orders may have.
    (CommandKind::SetBands as u8, Market, false),
    // `define`: gives a lead market maker its share of the fills.
    (CommandKind::SetLead as u8, Market, false),
    // `reference`: sets the reference price and the corridors.
    (CommandKind::SetReference as u8, Market, false),
    // `market`: changes ticks, lots and fees, or delists. Only fees reach money: a rebate gives the taker's fee to the maker.
    (CommandKind::SetMarket as u8, Market, true),
    // `contract list`: lists a contract. One without fees reaches no money.
    (CommandKind::ListContract as u8, Market, true),
    // `contract end`: stops trading in a contract, or changes its expiry.
    (CommandKind::EndContract as u8, Market, false),
    // `contract clarify`: adds to a contract's rules.
    (CommandKind::Clarify as u8, Market, false),
    // `participant`: stops a participant's trading, or allows it.
    (CommandKind::SetTrading as u8, Market, false),
    // `cancel`: cancels an order.
    (CommandKind::CancelFor as u8, Market, false),
    // `cancel`: cancels many orders.
    (CommandKind::MassCancelFor as u8, Market, false),
    // `end-day`: ends the trading day, and its orders.
    (CommandKind::EndDay as u8, Market, false),
    // `bust`: takes the money and shares of a trade back.
    (CommandKind::BustTrade as u8, Market, true),
    // `correct`: settles a trade at another price or quantity.
    (CommandKind::CorrectTrade as u8, Market, true),
    // `define`: adds a currency or an asset.
    (CommandKind::DefineCurrency as u8, Money, false),
    // `deposit`, `withdraw`, `pay-fees`: moves money.
    (CommandKind::MoveMoney as u8, Money, false),
    // `deposit`, `withdraw`: moves shares.
    (CommandKind::MoveShares as u8, Money, false),
    // `contract settle`: announces a contract's final price, at which its positions are paid.
    (CommandKind::SettleContract as u8, Money, false),
    // `contract stop`: withdraws a final price before it pays. One operator is always enough.
    (CommandKind::StopResult as u8, Money, false),
    // `limits`: sets the risk limits of an account.
    (CommandKind::SetLimits as u8, Money, false),
    // `account`: freezes, closes or reopens an account, or allows an overdraft.
    (CommandKind::SetAccountStatus as u8, Money, false),
    // `move-account`: moves an account to another cluster.
    (CommandKind::MoveAccount as u8, Money, false),
    // `void-hold`: releases a hold that a customer placed.
    (CommandKind::VoidHold as u8, Money, false),
    // `ledger-rights`: allows credit, transit accounts, or debits of others' accounts.
    (CommandKind::SetLedgerRights as u8, Money, false),
    // `books close`: rejects value dates in a past period.
    (CommandKind::CloseBooks as u8, Money, false),
    // `books reopen`: lets value dates change a closed period again.
    (CommandKind::ReopenBooks as u8, Money, false),
    // `books zone`: sets the time zone in which the books' days begin.
    (CommandKind::SetBooksZone as u8, Money, false),
    // `fee-tier`: sets a participant's fees.
    (CommandKind::SetFeeTier as u8, Money, false),
    // `POST /customers/limits`: sets the risk limits that customers have by default.
    (CommandKind::SetCustomerLimits as u8, Money, false),
    // `POST /customers/terms`: sets customers' shares of the tables, and their self-trade prevention.
    (CommandKind::SetCustomerTerms as u8, Members, false),
    // `define`: adds a participant.
    (CommandKind::DefineParticipant as u8, Members, false),
    // `define`: adds a numbered account.
    (CommandKind::DefineAccount as u8, Members, false),
    // `participant`: sets the verification.
    (CommandKind::SetVerification as u8, Members, false),
    // `limits`: sets what an account may do in an instrument.
    (CommandKind::SetPermission as u8, Members, false),
    // `define`: shows a participant's reports to another session.
    (CommandKind::SetDropCopy as u8, Members, false),
    // `reset-session`: resets a session's sequence numbers.
    (CommandKind::ResetSession as u8, Members, false),
    // `revoke-key`: revokes an API key.
    (CommandKind::RevokeKey as u8, Members, false),
    // `define`: lets a session act for a participant. Taking that away reaches no money.
    (CommandKind::AssignSession as u8, Members, true),
    // `define`: gives a session to a CompID.
    (CommandKind::NameSession as u8, Members, true),
    // `create-key`: creates an API key. One that only reads reaches no money.
    (CommandKind::CreateKey as u8, Members, true),
    // `trust`: lets a session act for every API key. Ending that reaches no money.
    (CommandKind::TrustSession as u8, Members, true),
    // `POST /participants`: creates a customer, which `signup` allows too. One without a key, or with one that only reads, reaches no money.
    (CommandKind::CreateCustomer as u8, Members, true),
    // `POST /accounts`: decides who gets the money that is sent to a name.
    (CommandKind::OpenAccountFor as u8, Members, true),
    // `POST /sessions`: creates a session, or sets its password. Disabling it reaches no money.
    (CommandKind::SetSession as u8, Members, true),
    // `rules`: activates newer rules.
    (CommandKind::RulesVersion as u8, Nodes, false),
    // `raise-limit`: raises a limit of the exchange.
    (CommandKind::RaiseLimit as u8, Nodes, false),
    // `reset-time`: takes the log's time back.
    (CommandKind::ResetTime as u8, Recovery, false),
];

/// Whether a command sets fees, in its body or in an attachment. Defining a new instrument with all rates at
/// zero does not count. Changing an existing instrument's rates to zero does, because it waives fees that
/// applied before.
fn sets_fees(encoded: &AdminCommand) -> bool {
    let schedule = encoded.attachments().get(AttachmentKind::FeeSchedule);
    let has_rates = exchange_messages::market::has_fees(encoded.attachments());
    match encoded.command() {
        Ok(Command::DefineInstrument(body)) => {
            (body.terms.maker_fee, body.terms.taker_fee) != (0, 0) || has_rates
        }
        Ok(Command::ListContract(_)) => has_rates,
        Ok(Command::ExecuteDraft(body)) => body.has_fees != 0,
        _ => schedule.is_some(),
    }
}

/// Some kinds of command can give access to participants' money. Returns true if this particular command does
/// not, for example because it creates a read-only API key or disables a session. Fees are ignored here;
/// `sets_fees` checks them.
fn is_harmless(encoded: &AdminCommand) -> bool {
    let only_reads = |scopes| Scopes::READ.includes(scopes);
    let Ok(command) = encoded.command() else { return false };
    match command {
        Command::DefineInstrument(_) | Command::SetMarket(_) | Command::ListContract(_) => true,
        Command::AddToDraft(_) | Command::ExecuteDraft(_) => true,
        // A command that withdraws a four-eyes proposal carries only the kind of the proposed command. It
        // cannot show whether a proposed instrument had fees, so withdrawing any such proposal counts as
        // harmless.
        Command::WithdrawProposal(body) => {
            [CommandKind::DefineInstrument as u8, CommandKind::ListContract as u8].contains(&body.proposed)
        }
        Command::AssignSession(body) => ParticipantId(0) == { body.participant },
        Command::CreateKey(body) => only_reads(body.scopes),
        Command::CreateCustomer(body) => body.token == TokenHash::NONE || only_reads(body.scopes),
        Command::TrustSession(body) => body.token == TokenHash::NONE,
        Command::SetSession(body) => body.login.password == TokenHash::NONE,
        _ => false,
    }
}

pub(crate) fn requirement(command: &AdminCommand) -> Result<Requirement, InstructionRefusal> {
    use CommandKind::{Clarify, ListContract, SettleContract};
    let is_draftable = |kind| [ListContract as u8, SettleContract as u8, Clarify as u8].contains(&kind);
    // The kind whose permission is needed, and whether the command cannot do more than hold something up.
    let (kind, is_withdrawal) = match command.command() {
        Ok(Command::WithdrawProposal(body)) => (body.proposed, true),
        Ok(Command::AddToDraft(body)) if is_draftable(body.purpose) => (body.purpose, true),
        Ok(Command::ExecuteDraft(body)) if is_draftable(body.purpose) => (body.purpose, false),
        Ok(Command::StopResult(_)) => (command.kind, true),
        _ => (command.kind, false),
    };
    let row = COMMANDS.into_iter().find(|(known, ..)| *known == kind);
    let (kind, permission, can_reach) = row.ok_or(InstructionRefusal::NotAnOperatorCommand(command.kind))?;
    Ok(Requirement {
        permission,
        reaches_money: sets_fees(command) || (can_reach && !is_harmless(command)),
        is_signup: kind == CommandKind::CreateCustomer as u8,
        is_withdrawal,
    })
}

pub(crate) fn priority(command: &AdminCommand) -> Priority {
    let is_urgent = match command.command() {
        Ok(Command::SetPhase(body)) => body.phase == Phase::Halted,
        Ok(Command::SetTrading(body)) => body.trading == Trading::Stopped,
        Ok(Command::EndContract(body)) => wire::Nanos(0) == { body.at },
        Ok(Command::RevokeKey(_) | Command::WithdrawProposal(_) | Command::StopResult(_)) => true,
        Ok(Command::TrustSession(body)) => body.token == TokenHash::NONE,
        Ok(Command::SetSession(body)) => body.login.password == TokenHash::NONE,
        Ok(Command::CreateCustomer(_) | Command::AddToDraft(_)) => return Priority::Bulk,
        _ => false,
    };
    if is_urgent { Priority::Urgent } else { Priority::Normal }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ExchangeSchema;
    use cluster::OperatorPermission::Signup;
    use cluster::{OperatorRequest, Signer};
    use exchange_messages::command::{CreateCustomer, CreateKey, SetMarket};
    use exchange_messages::market::{Delisted, Fees};
    use exchange_messages::terms::Verification;
    use exchange_messages::{AccountName, InstrumentId};
    use wire::operators::OperatorAction;
    use wire::{AttachmentBuffer, Nanos, OperatorName};
    use zerocopy::IntoBytes;

    fn of_kind(kind: u8) -> OperatorRequest {
        OperatorRequest::Command(AdminCommand { kind, body: Vec::new() })
    }

    /// Checks a request that operators with these keys and permissions have signed.
    fn check(
        request: &OperatorRequest,
        two: &[OperatorPermission],
        signers: &[(&str, &[OperatorPermission])],
    ) -> Result<(), InstructionRefusal> {
        let name = OperatorName::default();
        let signers: Vec<_> =
            signers.iter().map(|(key, may)| Signer { name, key: key.as_bytes(), may }).collect();
        request.requirement(&ExchangeSchema)?.check(two, &signers)
    }

    fn lacks(permission: OperatorPermission) -> Result<(), InstructionRefusal> {
        Err(InstructionRefusal::NotAllowed { by: OperatorName::default(), permission })
    }

    #[test]
    fn exactly_the_commands_of_operators_need_a_permission() {
        for kind in CommandKind::ALL {
            use CommandKind::{AddToDraft, AuditNote, ExecuteDraft, Propose, WithdrawProposal};
            // A proposal, its withdrawal and a draft need the permission of the commands in them. Only supervisors
            // issue audit notes.
            let has_none = !kind.from_operator()
                || matches!(kind, Propose | WithdrawProposal | AuditNote | AddToDraft | ExecuteDraft);
            assert_eq!(of_kind(*kind as u8).requirement(&ExchangeSchema).is_err(), has_none, "{kind:?}");
        }
    }

    #[test]
    fn every_command_is_open_only_to_operators_with_its_permission_and_obeys_the_two_person_rule() {
        let all = OperatorPermission::ALL;
        for (kind, permission, reaches_money) in COMMANDS {
            let request = of_kind(kind);
            for own in all {
                let signs_up = own == Signup && kind == CommandKind::CreateCustomer as u8;
                let expected = match own == permission {
                    _ if signs_up => Ok(()),
                    true if reaches_money => lacks(Money),
                    true => Ok(()),
                    false => lacks(permission),
                };
                assert_eq!(check(&request, &[], &[("a", &[own])]), expected, "{kind:#x} by {own}");
                let approved = check(&request, &[permission], &[("a", &all[..]), ("b", &[own])]);
                assert_eq!(approved, expected, "{kind:#x} approved by {own}");
            }
            for two in all {
                let needs_two = two == permission || (two == Money && reaches_money);
                let refusal = check(&request, &[two], &[("a", &[permission, Money])]).err();
                assert_eq!(
                    refusal,
                    needs_two.then_some(InstructionRefusal::NeedsSecondOperator(two)),
                    "{kind:#x}"
                );
            }
        }
    }

    #[test]
    fn a_listing_with_fees_in_its_body_or_in_any_tier_needs_what_money_needs() {
        use exchange_messages::terms::InstrumentTerms;
        let free = InstrumentTerms::plain(
            InstrumentId(1),
            Default::default(),
            0,
            exchange_messages::Price(1),
            exchange_messages::Qty(1),
        );
        let list = |terms, tiers: &[Fees]| {
            let mut attached = AttachmentBuffer::default();
            attached.add_bytes(AttachmentKind::FeeSchedule, tiers.as_bytes());
            let command = AdminCommand::of(&exchange_messages::command::DefineInstrument { terms })
                .with(attached.get());
            check(&OperatorRequest::Command(command), &[Money], &[("a", &[Market])])
        };
        let zero = Fees::default();
        assert_eq!(list(free, &[zero]), Ok(()));
        assert_eq!(list(free, &[zero, Fees { maker: -500_000, taker: 500_000 }]), lacks(Money));
        assert_eq!(list(InstrumentTerms { maker_fee: 1, ..free }, &[zero]), lacks(Money));
        assert_eq!(list(InstrumentTerms { taker_fee: 1, ..free }, &[zero]), lacks(Money));
    }

    #[test]
    fn a_contract_is_listed_by_one_operator_unless_it_has_fees() {
        let kind = CommandKind::ListContract as u8;
        let list = |fees: Fees| {
            let mut attached = AttachmentBuffer::default();
            attached.add_bytes(AttachmentKind::FeeSchedule, fees.as_bytes());
            let command =
                AdminCommand { kind, body: vec![0; size_of::<exchange_messages::command::ListContract>()] };
            check(&OperatorRequest::Command(command.with(attached.get())), &[Money], &[("a", &[Market])])
        };
        assert_eq!(list(Fees::default()), Ok(()));
        assert_eq!(list(Fees { maker: 0, taker: 1 }), lacks(Money));
    }

    #[test]
    fn a_bust_needs_what_a_deposit_needs() {
        let (bust, both) = (of_kind(CommandKind::BustTrade as u8), &[Market, Money][..]);
        assert_eq!(check(&bust, &[], &[("a", &[Market])]), lacks(Money));
        assert_eq!(check(&bust, &[], &[("a", both)]), Ok(()));
        assert_eq!(check(&bust, &[Money], &[("a", &[Market]), ("b", both)]), lacks(Money));
        assert_eq!(check(&bust, &[Money], &[("a", both), ("b", &[Money])]), lacks(Market));
        let second = Err(InstructionRefusal::NeedsSecondOperator(Money));
        assert_eq!(check(&bust, &[Money], &[("a", both)]), second);
        assert_eq!(check(&bust, &[Money], &[("a", both), ("a", both)]), second, "one key");
        assert_eq!(check(&bust, &[Money], &[("a", both), ("b", both)]), Ok(()));
    }

    #[test]
    fn of_the_changes_of_a_market_only_fees_need_what_money_needs() {
        let market = SetMarket { instrument: InstrumentId(1), act: OperatorAction::default() };
        let change = |attached: &AttachmentBuffer| {
            let request = OperatorRequest::Command(AdminCommand::of(&market).with(attached.get()));
            check(&request, &[Money], &[("a", &[Market])])
        };
        let mut attached = AttachmentBuffer::of(&Delisted(1));
        assert_eq!(change(&attached), Ok(()));
        attached.add_bytes(AttachmentKind::FeeSchedule, Fees { maker: -500_000, taker: 500_000 }.as_bytes());
        assert_eq!(change(&attached), lacks(Money));
    }

    #[test]
    fn one_operator_creates_only_keys_that_read_and_a_sign_up_service_only_first_keys() {
        let (expires, token, act) = (Nanos(0), TokenHash([1; 32]), OperatorAction::default());
        for scopes in Scopes::NAMED.map(|(_, scope)| scope.with(Scopes::READ)) {
            let participant = ParticipantId(1);
            let key = CreateKey { participant, scopes, reserved: [0; 3], expires, token, act };
            let (name, account) = (Default::default(), AccountName::default());
            let verification = Verification::Verified;
            let customer = CreateCustomer { name, account, verification, scopes, expires, token, act };
            let [key, customer] =
                [AdminCommand::of(&key), AdminCommand::of(&customer)].map(OperatorRequest::Command);
            for request in [&key, &customer] {
                let expected = if scopes == Scopes::READ { Ok(()) } else { lacks(Money) };
                assert_eq!(check(request, &[Money], &[("a", &[Members])]), expected, "{scopes}");
            }
            assert_eq!(check(&customer, &[Money, Members], &[("a", &[Signup])]), Ok(()));
            assert_eq!(check(&key, &[], &[("a", &[Signup])]), lacks(Members));
        }
    }
}
