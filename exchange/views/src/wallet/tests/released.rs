//! The checkpoints that releases wrote still open.
//!
//! Each archive in `tests/samples` has unchanged files of a small cluster that ran the release: `checkpoints` and `history` of its web
//! node, and the segments of all `events` from a logger. Never write them again with a later version.

use super::restarts::{apply, checkpoint_of, migrated, postings};
use super::*;
use crate::account_changes::ChangeLog;
use crate::state::ExchangeState;
use std::ops::ControlFlow;
use std::path::Path;
use std::process::Command;
use tempfile::{TempDir, tempdir};

/// The participants of the node's API keys. Their sessions have the same numbers.
const OWNERS: [u16; 2] = [3, 4];
/// The account `alice`.
const ALICE: AccountId = AccountId(1_048_576);

fn unpack(release: &str) -> TempDir {
    let directory = tempdir().unwrap();
    let archive = format!("{}/tests/samples/released-{release}.tar.gz", env!("CARGO_MANIFEST_DIR"));
    let status = Command::new("tar").args(["-xzf", &archive, "-C"]).arg(directory.path()).status();
    assert!(status.unwrap().success());
    directory
}

fn events(directory: &Path) -> Vec<Vec<u8>> {
    let mut events = Vec::new();
    let scanned = journal::scan(directory, journal::Expected::default(), 0, &mut |record| {
        events.push(record.message.to_vec());
        ControlFlow::Continue(())
    });
    assert_eq!(scanned.unwrap().stop, None);
    events
}

fn blank(cluster: &str, history: &Path) -> ExchangeState {
    let traders = OWNERS.map(|owner| (SessionId(owner.into()), Some(ParticipantId(owner.into()))));
    let mut state = ExchangeState::new(&market::Limits::default()).with_traders(traders);
    state.wallet.set_cluster(cluster);
    state.with_history(migrated(history))
}

fn assert_same(restored: &ExchangeState, replayed: &ExchangeState) {
    assert_eq!(restored.place, replayed.place);
    assert!(!super::restarts::lacks_ledger(restored));
    // What no release has kept is fetched in the background.
    use crate::history::Owner::Participant;
    use LogKey::{AccountChanges, AccountMetadata, Executions, FurtherEntries, OrderUpdates, Orders};
    for (key, _) in restored.history.logs.iter().filter(|(_, log)| log.first > 0) {
        assert!(
            matches!(
                key,
                AccountChanges(_)
                    | AccountMetadata(_)
                    | FurtherEntries(_)
                    | OrderUpdates(_)
                    | Orders(Participant(_))
                    | Executions(Participant(_))
            ),
            "{key:?}"
        );
    }
    for owner in OWNERS.map(|owner| ParticipantId(owner.into())) {
        let [found, expected] = [restored, replayed].map(|state| postings(state, owner).unwrap());
        assert_eq!(found.len(), expected.len());
        for (found, expected) in found.iter().zip(&expected) {
            assert_eq!(found, expected);
        }
        let holds = |state: &ExchangeState| -> Vec<_> {
            state.wallet.holds.before(owner, u64::MAX).map(|(_, hold)| *hold).collect()
        };
        assert_eq!(holds(restored), holds(replayed));
    }
    assert_eq!(restored.wallet.accounts.len(), replayed.wallet.accounts.len());
    for account in (ALICE.0..).take(replayed.wallet.accounts.len()).map(AccountId) {
        let [found, expected] = [restored, replayed].map(|state| {
            let accounts = &state.wallet.accounts;
            (
                accounts.name(account),
                accounts.status(account),
                accounts.funds(account),
                accounts.moved_to(account),
            )
        });
        assert_eq!(found, expected);
    }
    assert_eq!(restored.ledger.money, replayed.ledger.money);
    assert_eq!(restored.ledger.shares, replayed.ledger.shares);
    assert_eq!(restored.by_session, replayed.by_session);
}

#[test]
fn a_released_checkpoint_opens_whole() {
    // With the dollars that the release reported for `alice` after its last event: available and withheld.
    for (release, dollars) in
        [("45bf03f1", (825_623_455, 131_000_000)), ("d1fa1711", (832_123_455, 131_000_000))]
    {
        let (cluster, sample, history) = (format!("released-{release}"), unpack(release), tempdir().unwrap());
        let events = events(&sample.path().join("events"));
        let mut replayed = blank(&cluster, history.path());
        apply(&mut replayed, &events);

        let checkpoints: Vec<_> = sample.path().join("checkpoints").read_dir().unwrap().collect();
        assert_eq!(checkpoints.len(), 2);
        for checkpoint in checkpoints {
            let file = std::fs::read(checkpoint.unwrap().path()).unwrap();
            let (info, bytes) =
                archive::decode_checkpoint(wire::cluster_id(&cluster), cluster::Role::Web, &file).unwrap();
            assert_eq!(info.version, crate::checkpoint::VERSION);
            // Opening a checkpoint converts the files of the history, so each gets its own.
            let copy = unpack(release);
            let mut restored = blank(&cluster, &copy.path().join("history"));
            restored.restore(&mut persist::Reader::new(&bytes)).unwrap();
            apply(&mut restored, &events[usize::try_from(info.event.0).unwrap()..]);

            assert_same(&restored, &replayed);
            let (_, funds) = restored.wallet.accounts.funds(ALICE)[0];
            assert_eq!((funds.available.0, funds.withheld.0), dollars);

            // Its files have no checksums, so they are used only until others are complete.
            assert_eq!(
                restored.needs_rebuild(),
                restored.history.logs.values().any(|log| log.checksums.begin > 0)
            );
            let mut rebuilt =
                restored.for_rebuild(&market::Limits::default(), restored.history.store().unwrap().draft());
            apply(&mut rebuilt, &events);
            restored.take_history(rebuilt).unwrap();
            assert_same(&restored, &replayed);
            assert!(!restored.needs_rebuild());
            let changes = |state: &ExchangeState| {
                OWNERS.map(|owner| {
                    let log = ChangeLog::of(&state.history, ParticipantId(owner.into())).records;
                    zerocopy::IntoBytes::as_bytes(&log.range(0, u64::MAX).unwrap()[..]).to_vec()
                })
            };
            assert!(changes(&restored) == changes(&replayed) && !changes(&restored).concat().is_empty());

            // The next checkpoint keeps the rebuilt changes of accounts, although the rules are still the old ones.
            let checkpoint = checkpoint_of(&restored);
            let mut again = blank(&cluster, &copy.path().join("history"));
            again.restore(&mut persist::Reader::new(&checkpoint)).unwrap();
            assert!(changes(&again) == changes(&replayed) && !again.lacks_history());
            let encodings = |state: &ExchangeState| (state.key_encoding, state.next_key_encoding);
            assert_eq!([encodings(&restored), encodings(&again)], [encodings(&replayed); 2]);
        }
    }
}
