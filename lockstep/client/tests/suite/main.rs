//! A program can use the client through this crate alone.

use lockstep_client::*;
use std::collections::BTreeSet;

/// Splits a name such as `sbe::orders::NewOrder` or `Vec<Party>` into its identifiers.
fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|character: char| !character.is_ascii_alphanumeric() && character != '_')
}

fn exported() -> BTreeSet<&'static str> {
    let code = include_str!("../../src/lib.rs").lines().filter(|line| !line.trim_start().starts_with("//"));
    code.flat_map(words).collect()
}

#[test]
fn every_message_and_enum_that_reaches_a_program_is_exported() {
    // The first is Rust's `bool`. The session sends and consumes the others itself.
    const INTERNAL: [&str; 11] = [
        "BooleanType",
        "Logon",
        "LogonAccepted",
        "Synchronized",
        "Heartbeat",
        "Logout",
        "Reject",
        "PhaseSubscription",
        "LedgerBatch",
        "EncodedLedgerBatch",
        "LedgerResults",
    ];
    let (schema, exported) = (sbe::schema(), exported());
    for element in ["message name=\"", "<enum name=\""] {
        let names: Vec<_> = schema.split(element).skip(1).filter_map(|rest| words(rest).next()).collect();
        assert!(!names.is_empty(), "the schema has no {element}");
        for name in names {
            assert!(exported.contains(name) || INTERNAL.contains(&name), "export {name} from src/lib.rs");
        }
    }
}

#[test]
fn every_attribute_is_exported() {
    use attributes::*;
    let named = [
        STOP_LOSS_PRICE,
        STOP_LOSS_LIMIT,
        STOP_LOSS_TRIGGERED,
        TRAILING_TICKS,
        TRAILING_BASIS_POINTS,
        REDUCE_ONLY,
    ];
    assert!(ALL.iter().map(|attribute| attribute.id).eq(named.map(|attribute| attribute.id)));
}

#[test]
fn a_session_without_a_gateway_reports_requests_as_not_sent() {
    let mut config = Config::new("CLIENT1");
    config.password = Zeroizing::new(b"secret".to_vec());
    config.cancel_on_disconnect = Some((CancelWhen::Never, 0));
    let mut session = Session::new(config, 0);
    let terms = OrderTerms {
        time_in_force: TimeInForce::GoodTillCancel,
        ..OrderTerms::limit(InstrumentId(1), Side::Sell, Price(223), Qty(10))
    };
    let order = AttributedOrder::new("ask-1", terms, vec![AttributeValue::new(attributes::REDUCE_ONLY, 1)]);
    session.request(Nanos(0), order.into(), "order");
    session.handle_timeout(Nanos::from_millis(3_600_000));
    assert!(matches!(session.poll(), Some(Output::Answer("order", Err(Error::NotSent(_))))));
}
