//! Closing the books: which value dates are rejected, and when the money of the others counts.

use super::*;
use exchange_messages::command::{CloseBooks, ReopenBooks};

const MARCH: Nanos = Nanos(3);
const APRIL: Nanos = Nanos(4);

fn dated(op: Op, at: Nanos) -> Op {
    op.with(&ValueDate { at })
}

fn books_with_dates() -> Books {
    let mut books = Books::with_transit();
    [ALICE, BOB].into_iter().for_each(|session| {
        let participant = books.exchange().session(session).unwrap().participant;
        books.grant(participant, LedgerRights::VALUE_DATES);
    });
    books
}

fn operate<B: CommandBody>(books: &mut Books, body: &B) -> String {
    let frame = books.stamp(body, Attachments::NONE);
    lines(&books.0.apply(&frame)).concat()
}

fn close(books: &mut Books, before: Nanos) -> String {
    operate(books, &CloseBooks { before, act: act() })
}

#[test]
fn a_closed_period_takes_no_new_request_and_a_retry_keeps_its_outcome() {
    let mut books = books_with_dates();
    let (first, late) =
        (dated(pay("a", "alice", "bob", 5), MARCH), dated(pay("b", "alice", "bob", 7), MARCH));
    books.run(ALICE, std::slice::from_ref(&first));
    assert_eq!(books.attached(), [Some(CountsAt { at: MARCH })]);
    close(&mut books, APRIL);
    let before = books.visible();
    assert_eq!(
        books.run(ALICE, &[first, late.clone()]),
        ["a repeated: 5", "b refused: NotPermitted, BooksClosed"]
    );
    let group =
        chain([pay("c", "alice", "bob", 1), dated(split("d", EUR, &[("alice", -1), ("bob", 1)]), MARCH)]);
    assert_eq!(
        books.run(ALICE, &group),
        ["c refused: NotPermitted, LinkedFailed", "d refused: NotPermitted, BooksClosed"]
    );
    let absurd = dated(hold("e", "alice", "bob", 1), ValueDate::LIMIT);
    assert_eq!(books.run(ALICE, &[absurd]), ["e refused: OutOfRange, DateTooLate"]);
    assert_eq!(books.visible(), before);

    books.run(ALICE, &[dated(pay("f", "alice", "bob", 1), APRIL)]);
    assert_eq!(books.attached(), [Some(CountsAt { at: APRIL })], "the period is half-open");
    operate(&mut books, &ReopenBooks { from: MARCH, act: act() });
    books.run(ALICE, &[late]);
    assert_eq!(books.cash("bob"), (13, 0), "the rejection has left the id unused");
}

#[test]
fn money_that_must_arrive_counts_at_the_start_of_the_open_period() {
    let mut books = books_with_dates();
    books.run(ALICE, &[dated(hold("h", "alice", "bob", 5), MARCH)]);
    books.link("l", LinkState::default(), paris(9, 1, 0));
    close(&mut books, APRIL);
    books.run(ALICE, &[end("p", "h", HoldAction::Post)]);
    assert_eq!(books.attached(), [Some(ClosedBefore { at: APRIL })]);
    books.run(BOB, &[dated(pay("c", "to-paris", "bob", 2), MARCH).with(&partner(paris(9, 2, 0)))]);
    assert_eq!(books.attached(), [Some(CountsAt { at: APRIL })]);
    let repair = |id| dated(Op::new(&Transfer { code: PAYMENT_CODE, ..terms(id, "alice", "bob", 1) }), MARCH);
    books.run(ALICE, &[repair("r")]);
    assert_eq!(books.attached(), [Some(CountsAt { at: APRIL })]);
    let alice = books.exchange().session(ALICE).unwrap().participant;
    books.grant(alice, 0);
    books.run(ALICE, &[repair("s")]);
    assert_eq!(books.attached(), [Some(CountsAt { at: CountsAt::LOG_TIME })]);
    assert_eq!(books.cash("bob"), (9, 0));
}

#[test]
fn only_the_past_is_closed_and_only_a_reopening_goes_back() {
    let mut books = Books::new();
    assert!(close(&mut books, Nanos(u64::MAX)).contains("OutOfRange"));
    assert_eq!([close(&mut books, APRIL), close(&mut books, APRIL)], ["LimitRaised"; 2]);
    assert!(close(&mut books, MARCH).contains("TooLate"));
    assert!(operate(&mut books, &ReopenBooks { from: Nanos(5), act: act() }).contains("TooLate"));
    assert_eq!({ books.exchange().books().closed_before }, APRIL);
}
