//! Batches that keep their order when a part of them is turned away.

use super::*;

/// Sends one batch of a request that keeps its order. The gateway could not look up the ids of `unchecked`.
fn send(books: &mut Books, token: u64, operations: &[Op], unchecked: &[&str]) -> Vec<String> {
    let (mut writer, mut attached) =
        (BatchWriter::default(), AttachmentBuffer::of(&InOrder { places: u128::MAX }));
    for op in operations {
        let is_unchecked = unchecked.iter().any(|id| cl_ord_id(id) == op.get().id());
        let check = LedgerIdCheck::unused_up_to(Seq(if is_unchecked { 0 } else { 1 << 40 }));
        writer.push(&Operation { check, ..op.get() });
    }
    writer.attach_to(&mut attached);
    let frame = books.stamp(&LedgerBatch { session: ALICE, client_seq: 5, token }, attached.get());
    lines(&books.0.apply(&frame))
}

#[test]
fn what_follows_an_operation_that_was_turned_away_uses_no_id_also_in_the_next_batch() {
    let mut books = Books::with(Limits { names: 128, resting_orders: 64, ..LIMITS });
    (0..200).for_each(|number| drop(books.run(BOB, &[pay(&format!("t{number}"), "bob", "alice", 1)])));
    let first = [
        Op { begins_request: true, ..pay("a", "alice", "bob", 1) },
        pay("b", "alice", "shop", 5),
        pay("c", "shop", "bob", 2),
    ];
    let second = [pay("d", "shop", "bob", 2), Op { begins_request: true, ..pay("other", "alice", "bob", 1) }];
    let refused =
        |lines: Vec<String>| Vec::from_iter(lines.into_iter().filter(|line| line.contains("refused")));
    assert_eq!(
        refused(send(&mut books, 1, &first, &["b"])),
        ["b refused: IdUnchecked", "c refused: BookFull"]
    );
    assert_eq!(refused(send(&mut books, 2, &second, &[])), ["d refused: BookFull"]);
    assert_eq!(refused(send(&mut books, 3, &first, &[])), [""; 0]);
    // The batch between this one and the first may never have reached the engine.
    assert_eq!(refused(send(&mut books, 5, &second, &[])), ["d refused: BookFull"]);
    assert_eq!(refused(send(&mut books, 6, &first, &[])), [""; 0]);
    assert_eq!(refused(send(&mut books, 7, &second, &[])), [""; 0]);
    assert_eq!([books.cash("shop"), books.cash("bob")], [(1, 0), (6, 0)]);
}
