//! Where money needs two operators, whatever one of them may do alone moves none, and creates nothing that could.

use cluster::{AdminCommand, OperatorPermission, OperatorRequest, Signer};
use exchange::Exchange;
use exchange_messages::customers::SessionLogin;
use exchange_messages::keys::{ApiKey, Scopes, TokenHash, Trusted};
use exchange_messages::{EventData, ExchangeEvent, ParticipantId};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::{BTreeMap, BTreeSet};
use test_exchange::pair::{Draw, Generator, OwnedCommand, Pair, WORLD};
use test_exchange::support::{GATEWAY, INCARNATION, act};
use wire::Event;

fn is_allowed_alone(command: &OwnedCommand) -> bool {
    let may: Vec<_> =
        OperatorPermission::ALL.into_iter().filter(|may| *may != OperatorPermission::Signup).collect();
    let encoded = command.encoded();
    let command =
        AdminCommand { kind: encoded.kind(), body: encoded.body().to_vec() }.with(encoded.attached());
    let alone = [Signer { name: act().by, key: &[1], may: &may }];
    let needed = OperatorRequest::Command(command).requirement(&exchange_schema::ExchangeSchema);
    needed.and_then(|needed| needed.check(&[OperatorPermission::Money], &alone)).is_ok()
}

/// What each account owns of each currency and instrument, withheld or not.
fn balances(exchange: &Exchange) -> BTreeMap<(u32, u16, u32), i128> {
    let money = exchange
        .cash_balances()
        .map(|(account, of, cash)| ((account.0, of.0, 0), cash.available.0 + cash.withheld.0));
    let shares = exchange.holdings().map(|(account, of, holding)| ((account.0, 0, of.0), holding.position));
    money.chain(shares).filter(|(_, amount)| *amount != 0).collect()
}

/// Whether the event gives someone the means to act for a participant.
fn gives_access(event: &Event<'_>) -> bool {
    let attached = event.attachments();
    match (event.stored().unwrap(), attached.value::<ApiKey>(), attached.value::<Trusted>()) {
        (EventData::SessionAssigned(_), Some(key), _) => {
            key.is_revoked == 0 && !Scopes::READ.includes(key.scopes)
        }
        (EventData::SessionAssigned(_), _, Some(Trusted(token))) => token != TokenHash::NONE,
        (EventData::SessionAssigned(body), ..) => ParticipantId(0) != { body.participant },
        (EventData::SessionNamed(_), ..) => {
            attached.value::<SessionLogin>().is_none_or(|login| login.password != TokenHash::NONE)
        }
        _ => false,
    }
}

#[test]
fn one_operator_alone_changes_no_balance_and_gets_no_access() {
    let mut kinds = BTreeSet::new();
    for seed in 0..8 {
        let (mut random, mut pair) = (SmallRng::seed_from_u64(seed), Pair::new(WORLD, None));
        let mut generator = Generator::new().with_customers();
        for command in generator.prologue() {
            pair.apply(GATEWAY, INCARNATION, &command).unwrap();
        }
        for _ in 0..10_000 {
            let step = generator.draw(&mut pair, Draw::new(std::array::from_fn(|_| random.random())));
            let before = is_allowed_alone(&step.command).then(|| balances(pair.venue.replica.machine()));
            pair.apply(step.source, step.incarnation, &step.command).unwrap();
            let Some(before) = before else { continue };
            kinds.insert(step.command.encoded().kind());
            let mut frames: Vec<_> = pair.venue.replica.events().map(<[u8]>::to_vec).collect();
            frames.iter_mut().for_each(|bytes| wire::event::set_publisher(bytes, Default::default()));
            let events: Vec<_> = frames.iter().map(|bytes| Event::read(bytes).unwrap()).collect();
            // A session without a password cannot log on for any participant.
            let is_disabled = events.last().is_some_and(|last| {
                matches!(last.stored(), Ok(EventData::SessionNamed(_))) && !gives_access(last)
            });
            assert!(is_disabled || !events.iter().any(gives_access), "seed {seed}: {:?}", step.command);
            // A phase, or the passing of time, can end an auction. Those fills are of the owners' own orders.
            let has_fills = events.iter().any(|event| matches!(event.stored(), Ok(EventData::Filled(_))));
            assert!(
                has_fills || balances(pair.venue.replica.machine()) == before,
                "seed {seed}: {:?}",
                step.command
            );
        }
    }
    assert!(kinds.len() >= 20, "{kinds:x?}");
}
