//! The index of metadata begins with rules version 11, and says what it does not cover.

use super::*;

const OWNER: ParticipantId = ParticipantId(1);

#[test]
fn postings_before_the_index_are_scanned_and_the_end_of_an_earlier_hold_is_a_candidate() {
    let directory = tempfile::tempdir().unwrap();
    let mut story = story(0, directory.path());
    let transfer = |story: &mut Story, mode, order: &str| {
        story.attached.add_bytes(
            exchange_messages::AttachmentKind::Metadata,
            format!(r#"{{"order":"{order}"}}"#).as_bytes(),
        );
        story.transfer((FIRST, FIRST + 1), 1, 5, mode);
        story.events
    };
    let hold = transfer(&mut story, TransferMode::Hold, "7");
    story.apply(&exchange_messages::event::RulesActivated { rules: wire::Rules(11), reserved: [0; 4] });
    let since = Outbound(story.events);
    let indexed = transfer(&mut story, TransferMode::Immediate, "7");
    transfer(&mut story, TransferMode::Immediate, "8");
    story.apply(&HoldResolved {
        id: id(99),
        hold: id(hold - 1),
        debit: AccountId(FIRST),
        credit: AccountId(FIRST + 1),
        currency: CurrencyId(1),
        action: HoldAction::Void,
        reserved: [0; 5],
        posted: Money(0),
        released: Money(5),
        debit_available: Money(0),
        debit_withheld: Money(0),
        credit_available: Money(0),
    });

    let (log, entry) = (
        story.history.log(LogKey::Postings(OWNER)),
        MetadataEntry { key: "order".into(), value: "7".into() },
    );
    let search = |after| story.wallet.search_metadata(OWNER, &entry).unwrap().covering(&log, after);
    assert!(search(Outbound(0)).is_none());
    let page = search(since).unwrap().page(&log, since, &(Nanos(0)..Nanos(u64::MAX)), 9, &|_| true).unwrap();
    assert_eq!(
        page.postings.iter().map(|it| it.event.0).collect::<Vec<_>>(),
        [indexed, indexed, story.events]
    );
}
