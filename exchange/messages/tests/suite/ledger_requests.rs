//! Requests to the ledger: the legs of a transfer add up to zero, and what the gateway knows of an id follows any
//! request.

use exchange_messages::ExchangeFrame;
use exchange_messages::command::{OpenAccount, ResolveHold, TransferLegs, TransferMoney};
use exchange_messages::extension::{Extended, LedgerIdCheck};
use exchange_messages::terms::{AmountRule, HoldAction, MAX_LEGS, TransferLeg, TransferMode};
use exchange_messages::*;
use wire::frame::{self, Origin};
use wire::*;

fn name(text: &str) -> AccountName {
    AccountName::new(text.as_bytes()).unwrap()
}

fn id(text: &str) -> ClOrdId {
    ClOrdId::new(text.as_bytes()).unwrap()
}

fn legs(amounts: &[i64]) -> Option<TransferLegs> {
    let legs: Vec<TransferLeg> = (0..)
        .zip(amounts)
        .map(|(number, amount)| TransferLeg { account: name(&format!("account-{number}")), amount: *amount })
        .collect();
    TransferLegs::new(SessionId(5), 9, id("split"), CurrencyId(1), &legs)
}

#[test]
fn the_last_leg_makes_the_sum_zero() {
    let transfer = legs(&[-100, 70, 20, 10]).unwrap();
    assert_eq!(transfer.legs().map(|(_, amount)| amount.0).collect::<Vec<_>>(), [-100, 70, 20, 10]);
    assert_eq!(transfer.legs().last().unwrap().0, name("account-3"));
    let most = legs(&[i64::MIN, i64::MAX, 1, 5, -7, 2]).unwrap();
    assert_eq!(most.legs().len(), MAX_LEGS);
    assert_eq!(most.legs().map(|(_, amount)| amount.0).sum::<i128>(), 0);
    for refused in [&[][..], &[0], &[-100, 99], &[1, -1, 1, -1, 1, -1, 0]] {
        assert_eq!(legs(refused), None, "{refused:?}");
    }
}

fn framed<B: CommandBody>(body: &B) -> Vec<u8> {
    let (source, incarnation, source_seq) = (NodeId(1), Incarnation(1), SourceSeq(1));
    let mut to = [0; MAX_FRAME_LEN];
    let length = frame::write(&mut to, Origin { source, incarnation, source_seq, received: Nanos(5) }, body);
    to[..length].to_vec()
}

#[test]
fn what_the_gateway_knows_of_an_id_follows_every_request_to_the_ledger() {
    let (session, client_seq) = (SessionId(5), 9);
    let open = OpenAccount { session, client_seq, name: name("alice"), request: id("a") };
    let transfer = TransferMoney {
        session,
        client_seq,
        id: id("b"),
        debit: name("alice"),
        credit: name("bob"),
        amount: Money(5),
        currency: CurrencyId(1),
        code: 0,
        mode: TransferMode::Immediate,
        rule: AmountRule::Exact,
        reserved: [0; 2],
        timeout: 0,
        reference: [0; 16],
    };
    let (hold, action) = (id("b"), HoldAction::Void);
    let resolve =
        ResolveHold { session, client_seq, id: id("c"), hold, amount: Money(0), action, reserved: [0; 7] };
    let split = legs(&[-100, 100]).unwrap();
    for extension in [LedgerIdCheck::unused_up_to(Seq(77)), LedgerIdCheck::first_used_by(Seq(77))] {
        for (bytes, command) in [
            (framed(&Extended { body: open, extension }), Command::OpenAccount(&open)),
            (framed(&Extended { body: transfer, extension }), Command::TransferMoney(&transfer)),
            (framed(&Extended { body: resolve, extension }), Command::ResolveHold(&resolve)),
            (framed(&Extended { body: split, extension }), Command::TransferLegs(&split)),
        ] {
            let frame = Frame::read(&bytes).unwrap();
            assert_eq!(frame.command(), Ok(command));
            assert_eq!(frame.extension(), Some(CommandExtension::LedgerId(extension)));
        }
    }
    assert_eq!(LedgerIdCheck::unused_up_to(Seq(77)).first(), None);
    assert_eq!(LedgerIdCheck::first_used_by(Seq(77)).first(), Some(Seq(77)));
    assert_eq!(LedgerIdCheck::first_used_by(Seq(77)).checked(), Seq(77));
}

#[test]
fn an_account_for_another_cluster_has_its_name() {
    let account = AccountName::of_cluster("frankfurt").unwrap();
    assert_eq!((account.text().as_str(), account.cluster().as_deref()), ("to-frankfurt", Some("frankfurt")));
    let long = AccountName::of_cluster("local-4711-10240-a-b").unwrap();
    assert_eq!(long.cluster().as_deref(), Some("local-4711-10240-a-b"));
    assert!(AccountName::of_cluster("").is_err() && AccountName::of_cluster("k\u{f6}ln").is_err());
    assert_eq!(name("alice").cluster().or(name("to-").cluster()), None);
}
