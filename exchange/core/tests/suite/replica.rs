//! Replicas of one log are identical, and a replica refuses frames that do not follow its log.

use app::{Decoded, Divergence, EventSink, Executor, MARK_EVERY, MARKS_KEPT, Replica};
use exchange_messages::command::{AssignSession, DefineCurrency, DefineParticipant, MoveMoney, OpenAccount};
use exchange_messages::event::RulesActivated;
use exchange_messages::terms::{Side, Transfer};
use exchange_messages::{
    AccountId, AccountName, ClOrdId, CurrencyCode, ExchangeFrame, Money, ParticipantId, ParticipantName,
};
use test_exchange::support;
use test_exchange::support::{
    ALICE, BOB, EUR, GATEWAY, INCARNATION, LIMITS, Log, TestVenue, cancel, define, logon, order, transfer,
};
use wire::command::{RulesVersion, Tick};
use wire::event::PublishingEngine;
use wire::operators::OperatorAction;
use wire::{Epoch, Frame, FrameError, NodeId, Outbound, Position, Rules, Seq, Term, event};

/// Frames of a short trading session.
fn frames(log: &mut Log) -> Vec<Vec<u8>> {
    let mut frames = vec![
        log.stamp(GATEWAY, INCARNATION, &RulesVersion { rules: exchange::RULES, reserved: [0; 4] }),
        log.stamp(GATEWAY, INCARNATION, &define(support::ACME, b"ACME")),
        log.stamp(GATEWAY, INCARNATION, &logon(ALICE)),
        log.stamp(GATEWAY, INCARNATION, &logon(BOB)),
    ];
    for n in 0..50_u32 {
        let (a, b, x) = (format!("a{n}"), format!("b{n}"), format!("x{n}"));
        frames.push(log.stamp(
            GATEWAY,
            INCARNATION,
            &order(ALICE, &a, Side::Buy, 30, 100 - 5 * i64::from(n % 4)),
        ));
        frames.push(log.stamp(
            GATEWAY,
            INCARNATION,
            &order(BOB, &b, Side::Sell, 20, 90 + 5 * i64::from(n % 3)),
        ));
        frames.push(log.stamp(GATEWAY, INCARNATION, &cancel(ALICE, &x, &a, Side::Buy)));
    }
    frames
}

/// Frames of transfers between accounts, some of which do not exist, and of requests that come twice.
fn transfers(log: &mut Log) -> Vec<Vec<u8>> {
    let (participant, reserved, session) = (ParticipantId(1), [0; 4], ALICE);
    let name = |number: u32| AccountName::new(format!("w-{number}").as_bytes()).expect("short");
    let id = |number: u32| ClOrdId::new(format!("t-{number}").as_bytes()).expect("short");
    let code = CurrencyCode::new(b"EUR").expect("short");
    let owner = ParticipantName::new(b"WALLET").expect("short");
    let currency = DefineCurrency { currency: EUR, decimals: 2, reserved: [0; 5], code };
    let mut frames = vec![
        log.stamp(GATEWAY, INCARNATION, &currency),
        log.stamp(GATEWAY, INCARNATION, &DefineParticipant { participant, reserved, name: owner }),
        log.stamp(GATEWAY, INCARNATION, &AssignSession { session, participant }),
        log.stamp(GATEWAY, INCARNATION, &logon(ALICE)),
        log.stamp(GATEWAY, INCARNATION, &RulesVersion { rules: exchange::RULES, reserved }),
    ];
    for number in 0..20 {
        let opened = OpenAccount { session, client_seq: 2, name: name(number), request: id(1_000 + number) };
        let deposit = MoveMoney {
            account: AccountId((1 << 20) + number),
            currency: EUR,
            direction: Transfer::Deposit,
            reserved: 0,
            amount: Money(1_000),
            act: OperatorAction::default(),
        };
        frames.push(log.stamp(GATEWAY, INCARNATION, &opened));
        frames.push(log.stamp(GATEWAY, INCARNATION, &deposit));
    }
    for number in 0..300_u32 {
        let (id, amount) = (format!("t-{}", number - number % 9 / 8), i128::from(number % 90));
        let [debit, credit] = [number * 7 % 21, number * 5 % 22].map(|number| format!("w-{number}"));
        let request = transfer(session, &id, &debit, &credit, amount);
        frames.push(log.stamp(GATEWAY, INCARNATION, &request));
    }
    frames
}

fn apply<S: Executor>(replica: &mut Replica<S>, bytes: &[u8]) -> Result<(), Divergence> {
    replica.apply(&Frame::read(bytes).expect("a whole frame"))
}

#[test]
fn two_replicas_of_one_log_have_the_same_events_and_digests() {
    let (mut one, mut two) = (TestVenue::blank(LIMITS).replica, TestVenue::blank(LIMITS).replica);
    let mut digests = Vec::new();
    for bytes in frames(&mut Log::new()) {
        apply(&mut one, &bytes).expect("follows");
        apply(&mut two, &bytes).expect("follows");
        assert!(one.events().eq(two.events()));
        assert_eq!(
            (one.digest(), one.position(), one.outbound()),
            (two.digest(), two.position(), two.outbound())
        );
        digests.push(one.digest());
    }
    digests.sort_unstable();
    digests.dedup();
    assert_eq!(digests.len(), 154, "every command changes the digest");
}

#[test]
fn announced_frames_and_a_chain_that_was_checked_before_change_no_outcome() {
    for frames in [frames(&mut Log::new()), transfers(&mut Log::new())] {
        compare_announced(&frames);
    }
}

fn compare_announced(frames: &[Vec<u8>]) {
    let (mut plain, mut announced) = (TestVenue::blank(LIMITS).replica, TestVenue::blank(LIMITS).replica);
    for (at, bytes) in frames.iter().enumerate() {
        let frame = Frame::read(bytes).expect("a whole frame");
        // Some frames are announced late, twice or never.
        for next in frames.iter().skip(at + at % 12).take(at % 4) {
            announced.announce(&Frame::read(next).expect("a whole frame"));
        }
        let before = plain.position();
        plain.apply(&frame).expect("follows");
        announced.apply_behind(before, &frame).expect("follows");
        assert!(plain.events().eq(announced.events()));
        assert_eq!((plain.digest(), plain.position()), (announced.digest(), announced.position()));
    }
    let state = |replica: &Replica<exchange::Exchange>| replica.machine().digest();
    assert_eq!(state(&plain), state(&announced));
}

#[test]
fn a_frame_behind_another_position_is_refused_although_its_chain_is_not_computed() {
    let mut replica = TestVenue::blank(LIMITS).replica;
    let frames = frames(&mut Log::new());
    let frame = |at: usize| Frame::read(&frames[at]).expect("a whole frame");
    replica.apply(&frame(0)).expect("the first frame");
    for (before, next) in [(frame(1), frame(2)), (frame(2), frame(3))] {
        let refused = replica.apply_behind(before.position(), &next);
        assert!(matches!(refused, Err(Divergence::DoesNotFollow { .. })), "{refused:?}");
    }
    replica.apply_behind(frame(0).position(), &frame(1)).expect("the next frame");
}

#[test]
fn a_replica_stops_before_rules_that_it_does_not_know() {
    let mut venue = TestVenue::blank(LIMITS);
    let known =
        venue.log.stamp(GATEWAY, INCARNATION, &RulesVersion { rules: exchange::RULES, reserved: [0; 4] });
    apply(&mut venue.replica, &known).expect("these rules are known");
    let (before, digest) = (venue.replica.position(), venue.replica.digest());
    let command = Rules(exchange::RULES.0 + 1);
    let later = venue.log.stamp(GATEWAY, INCARNATION, &RulesVersion { rules: command, reserved: [0; 4] });
    let stopped = apply(&mut venue.replica, &later).expect_err("a replica cannot execute unknown rules");
    assert!(matches!(stopped, Divergence::UnknownRules { reason, .. } if reason.asked == command));
    assert!(stopped.to_string().contains("Run a build that has these rules"), "{stopped}");
    assert_eq!((venue.replica.position(), venue.replica.digest()), (before, digest), "nothing was applied");
    assert_eq!(venue.replica.machine().rules(), exchange::RULES);
}

#[test]
fn the_sender_of_events_does_not_change_the_digest() {
    let (mut one, mut two) = (TestVenue::blank(LIMITS).replica, TestVenue::blank(LIMITS).replica);
    for bytes in frames(&mut Log::new()) {
        apply(&mut one, &bytes).expect("follows");
        apply(&mut two, &bytes).expect("follows");
        for event in one.events_mut() {
            event::set_publisher(event, PublishingEngine { epoch: Epoch(9), term: Term(9), node: NodeId(9) });
        }
    }
    assert_eq!(one.digest(), two.digest());
}

/// Answers a rules command with its version plus an error.
#[derive(Clone)]
struct Skewed(u32);

impl Executor for Skewed {
    type Command<'a> = Option<exchange_messages::Command<'a>>;

    fn decode<'a>(frame: &Frame<'a>) -> Self::Command<'a> {
        frame.command().ok()
    }

    fn apply(
        &mut self,
        decoded: &Decoded<'_, Self::Command<'_>>,
        events: &mut EventSink,
    ) -> Result<(), Divergence> {
        if let Some(exchange_messages::Command::RulesVersion(command)) = decoded.command {
            let rules = Rules({ command.rules }.0 + self.0);
            events.announce(&RulesActivated { rules, reserved: [0; 4] });
        }
        Ok(())
    }

    fn skip(&mut self, _frame: &Frame<'_>, _events: &mut EventSink) -> Result<(), Divergence> {
        Ok(())
    }
}

#[test]
fn another_event_for_the_same_command_gives_another_digest() {
    let sink = || EventSink::with_capacity(4);
    let (mut good, mut bad) = (Replica::new(Skewed(0), sink()), Replica::new(Skewed(1), sink()));
    let mut log = Log::new();
    let silent = log.stamp(GATEWAY, INCARNATION, &Tick {});
    let announced = log.stamp(GATEWAY, INCARNATION, &RulesVersion { rules: Rules(1), reserved: [0; 4] });
    for replica in [&mut good, &mut bad] {
        apply(replica, &silent).expect("follows");
    }
    assert_eq!(good.digest(), bad.digest());
    for replica in [&mut good, &mut bad] {
        apply(replica, &announced).expect("follows");
    }
    assert_eq!((good.position(), good.outbound()), (bad.position(), bad.outbound()));
    assert_ne!(good.digest(), bad.digest());
}

#[test]
fn a_frame_that_does_not_follow_is_refused_and_changes_nothing() {
    let mut replica = TestVenue::blank(LIMITS).replica;
    let frames = frames(&mut Log::new());
    apply(&mut replica, &frames[0]).expect("follows");
    let (digest, last) = (replica.digest(), replica.position());
    let mut other = Log::new();
    other.stamp(GATEWAY, INCARNATION, &define(support::ACME, b"OTHER"));
    for (wrong, why) in [
        (frames[0].clone(), "repeated"),
        (frames[2].clone(), "gap"),
        (other.stamp(GATEWAY, INCARNATION, &logon(ALICE)), "another history"),
    ] {
        let frame = Frame::read(&wrong).expect("whole").position();
        assert_eq!(apply(&mut replica, &wrong), Err(Divergence::DoesNotFollow { last, frame }), "{why}");
        assert_eq!(
            (replica.digest(), replica.position(), replica.events().len()),
            (digest, last, 0),
            "{why}"
        );
    }
    apply(&mut replica, &frames[1]).expect("the right one still follows");
}

#[test]
fn a_stamped_frame_that_this_build_cannot_read_is_refused_by_position() {
    let mut replica = TestVenue::blank(LIMITS).replica;
    let mut bytes = Log::new().stamp(GATEWAY, INCARNATION, &order(ALICE, "a", Side::Buy, 10, 100));
    // Byte 12 of the body is the side; 9 is invalid.
    bytes[56 + 12] = 9;
    let at = wire::frame::stamp(&mut bytes, Position::GENESIS, Epoch(1), wire::Nanos(5));
    let refused = apply(&mut replica, &bytes);
    let reason = FrameError::Body { kind: 0x20, have: bytes.len() - 56 };
    assert_eq!(refused, Err(Divergence::Unreadable { at, reason }));
    assert_eq!(replica.position(), Position::GENESIS);
}

#[test]
fn marks_are_set_every_1024_commands_and_the_last_ones_are_kept() {
    let mut venue = TestVenue::blank(LIMITS);
    let mut digests = Vec::new();
    for n in 1..=MARK_EVERY * (MARKS_KEPT as u64 + 3) + 5 {
        venue.send(&RulesVersion { rules: Rules(0), reserved: [0; 4] });
        if n % MARK_EVERY == 0 {
            digests.push((venue.replica.position(), venue.replica.digest(), Outbound(n + 1)));
        }
    }
    let marks: Vec<_> = venue.replica.marks().map(|mark| (mark.at, mark.digest, mark.outbound)).collect();
    assert_eq!(marks, digests[3..]);
    assert_eq!(marks[0].0.seq, Seq(MARK_EVERY * 4));
}

#[test]
fn a_clone_continues_like_the_original() {
    let frames = frames(&mut Log::new());
    let mut one = TestVenue::blank(LIMITS).replica;
    for bytes in &frames[..80] {
        apply(&mut one, bytes).expect("follows");
    }
    let mut two = one.clone();
    for bytes in &frames[80..] {
        apply(&mut one, bytes).expect("follows");
        apply(&mut two, bytes).expect("follows");
    }
    assert_eq!(one.digest(), two.digest());
    two.machine().audit().expect("the state agrees with itself");
}

/// A machine that panics at every seventh rules command.
#[derive(Clone, Default)]
struct PanicsAtSeven(u32);

impl Executor for PanicsAtSeven {
    type Command<'a> = Option<exchange_messages::Command<'a>>;

    fn decode<'a>(frame: &Frame<'a>) -> Self::Command<'a> {
        frame.command().ok()
    }

    fn apply(
        &mut self,
        decoded: &Decoded<'_, Self::Command<'_>>,
        events: &mut EventSink,
    ) -> Result<(), Divergence> {
        if let Some(exchange_messages::Command::RulesVersion(command)) = decoded.command {
            self.0 += 1;
            assert!(self.0 < 7, "six is the most");
            events.announce(&RulesActivated { rules: command.rules, reserved: [0; 4] });
        }
        Ok(())
    }

    fn skip(&mut self, _frame: &Frame<'_>, events: &mut EventSink) -> Result<(), Divergence> {
        events.announce(&RulesActivated { rules: Rules(0), reserved: [0; 4] });
        Ok(())
    }
}

#[test]
fn a_skipped_command_has_its_position_and_events_and_changes_the_digest() {
    let sink = || EventSink::with_capacity(4);
    let mut log = Log::new();
    let frames: Vec<_> = (0..9)
        .map(|n| log.stamp(GATEWAY, INCARNATION, &RulesVersion { rules: Rules(n), reserved: [0; 4] }))
        .collect();
    let run = |poison: usize| {
        let mut replica = Replica::new(PanicsAtSeven::default(), sink());
        for (at, bytes) in frames.iter().enumerate() {
            let frame = Frame::read(bytes).expect("a whole frame");
            if at < 6 {
                replica.apply(&frame).expect("follows");
            } else {
                replica.skip(&frame).expect("follows");
            }
            assert_eq!(replica.events().len(), 1, "frame {at}");
        }
        assert_eq!(replica.position(), log.last);
        assert_eq!(replica.outbound(), Outbound(10));
        let mut other = Replica::new(PanicsAtSeven::default(), sink());
        for (at, bytes) in frames.iter().enumerate().take(poison) {
            let frame = Frame::read(bytes).expect("a whole frame");
            if at < 5 { other.apply(&frame) } else { other.skip(&frame) }.expect("follows");
        }
        (replica.digest(), other.digest())
    };
    let (whole, other) = run(frames.len());
    assert_ne!(whole, other, "a skipped command changes the digest");
    assert_eq!(whole, run(0).0, "replicas that skip the same commands are equal");
    let mut replica = Replica::new(PanicsAtSeven::default(), sink());
    let gap = Frame::read(&frames[1]).expect("a whole frame");
    assert!(matches!(replica.skip(&gap), Err(Divergence::DoesNotFollow { .. })));
}
