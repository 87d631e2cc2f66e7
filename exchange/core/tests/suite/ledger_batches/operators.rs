//! Proposals, and the numbers that the engine chooses (docs/guides/administration.md).

use super::Books;
use exchange_messages::command::{DefineCurrency, MoveMoney, RaiseLimit};
use exchange_messages::operators::{Echo, FirstFree};
use exchange_messages::terms::{EngineLimit, Transfer};
use exchange_messages::{CommandKind, CurrencyCode, CurrencyId, InstrumentId, Money};
use test_exchange::support::{EUR, INCARNATION, LIMITS, OwnedEvent, SAVINGS, TestVenue, act, define, lines};
use wire::command::{Propose, WithdrawProposal};
use wire::operators::{Approval, OperatorAction};
use wire::{AttachmentBuffer, Attachments, Nanos, OPERATORS, OperatorName};

const DEPOSIT: u8 = CommandKind::MoveMoney as u8;

impl Books {
    fn propose(&mut self, id: u64, proposed: u8, act: OperatorAction) -> bool {
        let events = self.instruct(&Propose { id, until: Nanos(u64::MAX), proposed, act }, Attachments::NONE);
        !lines(&events)[0].contains("refused")
    }

    fn withdraw(&mut self, id: u64) -> bool {
        let events =
            self.instruct(&WithdrawProposal { id, proposed: DEPOSIT, act: act() }, Attachments::NONE);
        !lines(&events)[0].contains("refused")
    }

    /// Deposits 5 with the approval of `ben`, and returns the approval that the events name.
    fn approve(&mut self, id: u64) -> Option<Approval> {
        let (direction, by) = (Transfer::Deposit, OperatorName::new(b"ben").unwrap());
        let body = MoveMoney {
            account: SAVINGS,
            currency: EUR,
            direction,
            reserved: 0,
            amount: Money(5),
            act: act(),
        };
        let frame = self.0.log.stamp_with(
            (OPERATORS, INCARNATION),
            &body,
            AttachmentBuffer::of(&Approval { id, by }).get(),
        );
        self.0.apply(&frame);
        self.attached().pop().flatten()
    }
}

#[test]
fn of_an_approval_and_a_withdrawal_the_first_one_counts() {
    let mut books = Books::new();
    assert!(books.propose(1, DEPOSIT, act()) && books.propose(2, DEPOSIT, act()));
    assert_eq!(books.approve(1).map(|approval| approval.by.to_string()), Some("ben".to_owned()));
    assert!(!books.withdraw(1) && books.withdraw(2) && !books.withdraw(2));
    books.assert_survives_a_snapshot();
    books.approve(2);
    assert_eq!(books.0.cash(SAVINGS), (5, 0));
    books.approve(3);
    assert_eq!(books.0.cash(SAVINGS), (10, 0), "a file of --hand-over has no proposal");
}

#[test]
fn open_deposits_keep_out_neither_a_halt_nor_another_operator_and_approved_ones_take_no_room() {
    let mut books = Books::new();
    let open = (0..2_000).take_while(|id| books.propose(*id, DEPOSIT, act())).count();
    assert_eq!(open, 1_000);
    assert!(books.propose(5_000, CommandKind::SetPhase as u8, act()));
    assert!(books.propose(
        5_001,
        DEPOSIT,
        OperatorAction { by: OperatorName::new(b"cleo").unwrap(), ..act() }
    ));
    books.approve(0);
    assert!(books.propose(5_002, DEPOSIT, act()));
}

#[test]
fn assets_and_instruments_that_waited_together_get_numbers_of_their_own() {
    let mut books = Books::with(exchange::Limits { currencies: 8, ..super::LIMITS });
    let numbers = [b"AAA", b"BBB", b"CCC"].map(|code| {
        let (currency, symbol) = (CurrencyId(3), code);
        let asset = DefineCurrency {
            currency,
            decimals: 2,
            reserved: [0; 5],
            code: CurrencyCode::new(code).unwrap(),
        };
        let OwnedEvent::CurrencyDefined(asset) = books.0.send_with(&asset, &FirstFree(1))[0].body else {
            panic!()
        };
        let listing = define(InstrumentId(2), symbol);
        let OwnedEvent::InstrumentDefined(listed) = books.0.send_with(&listing, &FirstFree(1))[0].body else {
            panic!()
        };
        ({ asset.currency }.0, { listed.terms.instrument }.0)
    });
    assert_eq!(numbers, [(3, 2), (4, 3), (5, 4)]);
}

#[test]
fn a_command_of_any_length_is_executed_and_echoed_if_the_event_has_space() {
    let mut venue = TestVenue::empty_under(wire::Rules(8), LIMITS);
    let command =
        RaiseLimit { limit: EngineLimit::Accounts, reserved: [0; 3], value: LIMITS.accounts, act: act() };
    let mut execute = |padding: usize| {
        let mut attached = AttachmentBuffer::default();
        attached.add_bytes(exchange_messages::AttachmentKind::Instruction, &vec![1; padding]);
        let frame = venue.log.stamp_with((OPERATORS, INCARNATION), &command, attached.get());
        venue.apply(&frame);
        let event = wire::Event::read_verified(venue.replica.events().last().unwrap()).unwrap();
        (wire::MAX_MESSAGE_LEN - frame.len(), Echo::of(event.attachments()).is_some())
    };
    // This is more than a datagram and the returned attachments of an order together.
    let padding = 1_400 + wire::attachment::MAX_RETURNED_LEN;
    let (unused, is_echoed) = execute(padding);
    assert!(is_echoed);
    assert_eq!(execute(padding + unused), (0, false));
}
