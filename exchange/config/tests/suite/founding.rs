//! Founding an exchange: the rules for currencies, participants, accounts and instruments, and the commands
//! that define them.

use crate::common::{default_text, parse, with_market};
use exchange_config::{ExchangeConfiguration as _, FoundingCommand};
use exchange_messages::ExchangeFrame;
use exchange_messages::command::*;
use exchange_messages::terms::*;
use exchange_messages::*;
use wire::frame::Origin;
use wire::operators::OperatorAction;
use wire::*;

const MARKET: &str = r#"
[[currency]]
id = 3
code = "EUR"
decimals = 4

[[participant]]
id = 7
name = "Seven"
self_trade = "allow"

[[account]]
id = 70
participant = 7
money = [{ currency = "EUR", amount = "12.5" }]
shares = [{ symbol = "ABC", qty = 9 }]
limits = [
  { symbol = "ABC", order_qty = 1, order_value = "2.5", position = 3, day_volume = 4, open_orders = 5 },
  { order_value = "1", currency = "EUR" },
]

[[session]]
id = 1
comp_id = "A"
participant = 7

[[session]]
id = 2
comp_id = "B"

[[instrument]]
id = 9
symbol = "ABC"
price_decimals = 2
tick = 5
currency = "EUR"
checks = "risk"
algorithm = "lead-market-maker"
lead = 7
lead_share = 40
phase = "pre-open"
test = true
band_low = "1"
band_high = "9.95"
collar = "0.5"
reference = "5"
maker_fee_ppm = 1
taker_fee_ppm = 1000000

[[instrument]]
id = 10
symbol = "PLAIN"
price_decimals = 0
tick = 1
checks = "none"
"#;

fn founding_act() -> OperatorAction {
    OperatorAction {
        by: OperatorName::new(b"founding").unwrap(),
        why: ReasonText::new(b"cluster description").unwrap(),
    }
}

#[test]
fn drop_copies_are_founded_last() {
    let with_drop_copy = |drop_copy: &str| {
        with_market(&MARKET.replace("comp_id = \"B\"", &format!("comp_id = \"B\"\ndrop_copy = {drop_copy}")))
    };
    let all = "{ participants = [7], accounts = [70], sessions = [\"A\"] }";
    let founding = with_drop_copy(all).unwrap().venue().founding();
    let copied = |(scope, subject)| {
        let (session, copies, reserved) = (SessionId(2), DropCopy::Given, [0; 2]);
        FoundingCommand::DropCopy(SetDropCopy {
            session,
            scope,
            copies,
            reserved,
            subject,
            act: founding_act(),
        })
    };
    let last = [(MassScope::Participant, 7), (MassScope::Account, 70), (MassScope::Session, 1)].map(copied);
    assert_eq!(founding[founding.len() - 3..], last);
    for (drop_copy, why) in [
        ("{ participants = [8] }", "no [[participant]] has the id 8"),
        ("{ accounts = [71] }", "no [[account]] has the id 71"),
        ("{ sessions = [\"C\"] }", "no session has the CompID \"C\""),
        ("{ sessions = [\"B\"] }", "a session has no copies of its own reports"),
        ("{ accounts = [70, 70] }", "drop_copy must name participants, accounts or sessions, each once"),
        ("{}", "drop_copy must name participants, accounts or sessions, each once"),
    ] {
        let rejected = with_drop_copy(drop_copy).unwrap_err().to_string();
        assert!(rejected.contains(&format!("session \"B\": {why}")), "{rejected}");
    }
}

#[test]
fn restrictions_are_founded_after_the_accounts_and_participants_that_they_concern() {
    let market = MARKET.replace("name = \"Seven\"", "name = \"Seven\"\nverified = false").replace(
        "limits = [",
        "permissions = [{ symbol = \"ABC\", may = \"close-only\" }, { may = \"nothing\" }]\nlimits = [",
    );
    let founding = with_market(&market).unwrap().venue().founding();
    let may = |instrument, permission| {
        let (account, reserved) = (AccountId(70), [0; 7]);
        FoundingCommand::Permission(SetPermission {
            account,
            instrument,
            permission,
            reserved,
            act: founding_act(),
        })
    };
    let verification = SetVerification {
        participant: ParticipantId(7),
        verification: Verification::Pending,
        reserved: [0; 3],
        act: founding_act(),
    };
    let last = [
        FoundingCommand::Verification(verification),
        may(InstrumentId(9), Permission::CloseOnly),
        may(InstrumentId::ALL, Permission::Nothing),
    ];
    assert_eq!(founding[founding.len() - 3..], last);
    assert_eq!(founding.len(), with_market(MARKET).unwrap().venue().founding().len() + 3);
    for (from, to, why) in [
        ("symbol = \"ABC\", may", "symbol = \"XYZ\", may", "no [[instrument]] has the symbol \"XYZ\""),
        ("{ may = \"nothing\" }", "{ symbol = \"ABC\", may = \"trade\" }", "this permission is given twice"),
        ("close-only", "sell", "unknown variant `sell`"),
    ] {
        let error = with_market(&market.replace(from, to)).unwrap_err();
        assert!(error.contains(why), "{why:?} is not in {error}");
    }
}

#[test]
fn each_founding_command_refers_only_to_what_an_earlier_one_defines() {
    let founding = with_market(MARKET).unwrap().venue().founding();
    let abc = InstrumentTerms {
        currency: CurrencyId(3),
        checks: Checks::Risk,
        algorithm: Algorithm::LeadMarketMaker,
        lead: LeadMarketMaker { participant: ParticipantId(7), share: 40, reserved: [0; 3] },
        phase: Phase::PreOpen,
        purpose: Purpose::Testing,
        bands: Bands { low: Price(100), high: Price(995), collar: Price(50), reference: Price(500) },
        maker_fee: 1,
        taker_fee: 1_000_000,
        ..InstrumentTerms::plain(InstrumentId(9), Symbol::new(b"ABC").unwrap(), 2, Price(5), Qty(1))
    };
    let plain = InstrumentTerms::plain(InstrumentId(10), Symbol::new(b"PLAIN").unwrap(), 0, Price(1), Qty(1));
    let of_abc = RiskLimits {
        order_qty: Qty(1),
        order_value: Money(25_000),
        position: Qty(3),
        day_volume: Qty(4),
        open_orders: 5,
        reserved: [0; 4],
    };
    let of_all = RiskLimits { order_value: Money(10_000), ..RiskLimits::default() };
    let limits = |instrument, limits| {
        FoundingCommand::Limits(SetLimits { account: AccountId(70), instrument, limits, act: founding_act() })
    };
    assert_eq!(
        founding,
        [
            FoundingCommand::Currency(DefineCurrency {
                currency: CurrencyId(3),
                decimals: 4,
                reserved: [0; 5],
                code: CurrencyCode::new(b"EUR").unwrap(),
            }),
            FoundingCommand::Participant(DefineParticipant {
                participant: ParticipantId(7),
                reserved: [0; 4],
                name: ParticipantName::new(b"Seven").unwrap(),
            }),
            FoundingCommand::Account(DefineAccount { account: AccountId(70), participant: ParticipantId(7) }),
            FoundingCommand::Session(AssignSession { session: SessionId(1), participant: ParticipantId(7) }),
            FoundingCommand::Instrument(DefineInstrument { terms: abc }),
            FoundingCommand::Instrument(DefineInstrument { terms: plain }),
            FoundingCommand::Money(MoveMoney {
                account: AccountId(70),
                currency: CurrencyId(3),
                direction: Transfer::Deposit,
                reserved: 0,
                amount: Money(125_000),
                act: founding_act(),
            }),
            FoundingCommand::Shares(MoveShares {
                account: AccountId(70),
                instrument: InstrumentId(9),
                direction: Transfer::Deposit,
                reserved: [0; 7],
                qty: Qty(9),
                act: founding_act(),
            }),
            limits(InstrumentId(9), of_abc),
            limits(InstrumentId::ALL, of_all),
        ]
    );
}

#[test]
fn founding_commands_are_written_as_commands_that_no_gateway_may_send() {
    let origin = Origin {
        source: NodeId(1),
        incarnation: Incarnation(0),
        source_seq: SourceSeq(0),
        received: Nanos(5),
    };
    let kinds: Vec<CommandKind> = with_market(MARKET)
        .unwrap()
        .venue()
        .founding()
        .iter()
        .map(|founding| {
            let mut to = [0; MAX_FRAME_LEN];
            let length = founding.write(&mut to, origin);
            let frame = Frame::read(&to[..length]).unwrap();
            assert!(!frame.command().unwrap().kind().from_gateway());
            frame.command().unwrap().kind()
        })
        .collect();
    use CommandKind as K;
    assert_eq!(
        kinds,
        [
            K::DefineCurrency,
            K::DefineParticipant,
            K::DefineAccount,
            K::AssignSession,
            K::DefineInstrument,
            K::DefineInstrument,
            K::MoveMoney,
            K::MoveShares,
            K::SetLimits,
            K::SetLimits
        ]
    );
}

#[test]
fn the_default_account_of_a_session_is_the_lowest_one_of_its_participant() {
    let market = format!("{MARKET}\n[[account]]\nid = 5\nparticipant = 7\n");
    let cluster = with_market(&market).unwrap();
    let accounts: Vec<_> =
        cluster.venue().sessions.iter().map(|session| cluster.venue().account_of(session)).collect();
    assert_eq!(accounts, [Some(AccountId(5)), None]);
}

#[test]
fn the_default_accounts_hold_every_currency_and_every_instrument() {
    let cluster = parse(&default_text()).unwrap();
    let accounts: Vec<_> = cluster
        .venue()
        .sessions
        .iter()
        .map(|session| cluster.venue().account_of(session).unwrap().0)
        .collect();
    assert_eq!(accounts, [1, 2]);
    for account in &cluster.venue().accounts {
        assert_eq!(account.money.len(), cluster.venue().currencies.len());
        assert_eq!(account.shares.len(), cluster.venue().instruments.len());
    }
    assert!(cluster.venue().instruments.iter().all(|terms| terms.checks == Checks::Funds));
}

#[test]
fn invalid_market_entries_are_refused_with_the_line_and_the_reason() {
    let cases = [
        ("id = 3\ncode", "id = 0\ncode", "[[currency]]", "currency id 0 must be between 1 and 15"),
        ("code = \"EUR\"", "code = \"ABCDEFGHI\"", "[[currency]]", "at most 8 are allowed"),
        ("decimals = 4", "decimals = 19", "[[currency]]", "decimals must not be above 18"),
        ("decimals = 4", "decimals = 18", "[[instrument]]", "must add up to at least 6, since EUR has 18"),
        (
            "id = 7\nname",
            "id = 4096\nname",
            "[[participant]]",
            "participant id 4096 must be between 1 and 4095",
        ),
        ("name = \"Seven\"", "name = \"\"", "[[participant]]", "participant 7: the name is empty"),
        ("id = 70", "id = 4096", "[[account]]", "account id 4096 must be between"),
        (
            "participant = 7\nmoney",
            "participant = 8\nmoney",
            "[[account]]",
            "no [[participant]] has the id 8",
        ),
        ("\"EUR\", amount", "\"GBP\", amount", "money =", "no [[currency]] has the code \"GBP\""),
        ("\"12.5\"", "\"12.50001\"", "money =", "not a number with at most 4 decimals"),
        ("\"12.5\"", "\"-1\"", "money =", "not a number with at most 4 decimals"),
        ("\"12.5\"", "\"0\"", "money =", "amount must be between 1 and"),
        ("\"12.5\"", "\"1000000000000000000000000001\"", "money =", "amount must be between 1 and"),
        (
            "symbol = \"ABC\", qty",
            "symbol = \"AB\", qty",
            "shares =",
            "no [[instrument]] has the symbol \"AB\"",
        ),
        ("checks = \"risk\"\n", "", "[[instrument]]", "add checks = \"funds\""),
        ("symbol = \"ABC\", qty", "symbol = \"PLAIN\", qty", "shares =", "shares have no effect in PLAIN"),
        (
            "\"ABC\", order_qty",
            "\"PLAIN\", order_qty",
            "{ symbol = \"PLAIN\"",
            "limits have no effect in PLAIN",
        ),
        ("qty = 9 ", "qty = 0 ", "shares =", "qty must be between 1 and"),
        (
            "order_value = \"2.5\"",
            "order_value = \"2.55555\"",
            "{ symbol = \"ABC\", order_qty",
            "order_value: ",
        ),
        (", currency = \"EUR\" }", "}", "{ order_value", "order_value for all symbols needs a currency"),
        ("open_orders = 5", "currency = \"EUR\"", "{ symbol = \"ABC\", order_qty", "name none"),
        (
            "{ order_value = \"1\", currency = \"EUR\" }",
            "{ symbol = \"ABC\" }",
            "{ symbol = \"ABC\" }",
            "given twice",
        ),
        (
            "comp_id = \"A\"\nparticipant = 7",
            "comp_id = \"A\"\nparticipant = 8",
            "[[session]]",
            "session \"A\": no [[participant]]",
        ),
        (
            "price_decimals = 2",
            "price_decimals = 5",
            "[[instrument]]",
            "must not be above the decimals of EUR (4)",
        ),
        (
            "price_decimals = 2",
            "price_decimals = 13",
            "[[instrument]]",
            "price_decimals must not be above 12",
        ),
        (
            "currency = \"EUR\"\nchecks",
            "currency = \"X\"\nchecks",
            "[[instrument]]",
            "no [[currency]] has the code \"X\"",
        ),
        ("currency = \"EUR\"\nchecks = \"risk\"", "checks = \"funds\"", "[[instrument]]", "needs a currency"),
        ("checks = \"risk\"", "checks = \"some\"", "checks =", "unknown variant `some`"),
        ("algorithm = \"lead-", "algorithm = \"", "algorithm =", "unknown variant `market-maker`"),
        ("phase = \"pre-open\"", "phase = \"open\"", "phase =", "unknown variant `open`"),
        ("lead = 7", "lead = 8", "[[instrument]]", "lead: no [[participant]] has the id 8"),
        ("lead = 7\n", "", "[[instrument]]", "lead_share needs a lead"),
        ("lead_share = 40", "lead_share = 101", "[[instrument]]", "100 at most"),
        ("band_low = \"1\"", "band_low = \"9.96\"", "[[instrument]]", "band_low must not be above band_high"),
        (
            "collar = \"0.5\"",
            "collar = \"0.555\"",
            "[[instrument]]",
            "collar: \"0.555\" is not a number with at most 2",
        ),
        (
            "reference = \"5\"",
            "reference = \"99999999999999\"",
            "[[instrument]]",
            "reference must be in 0..=",
        ),
        (
            "maker_fee_ppm = 1\n",
            "maker_fee_ppm = 1000001\n",
            "[[instrument]]",
            "maker_fee_ppm must not be above 1000000",
        ),
        ("tick = 5", "tick = -5", "[[instrument]]", "tick and lot must be in 1..="),
        (
            "tick = 5",
            "tick = 5\nlot = \"0.1\"",
            "[[instrument]]",
            "lot: \"0.1\" is not a number with at most 0 decimals",
        ),
        (
            "tick = 5",
            "tick = 5\nquantity_decimals = 13",
            "[[instrument]]",
            "quantity_decimals must not be above 12",
        ),
        (
            "tick = 5",
            "tick = 5\nquantity_decimals = 3",
            "[[instrument]]",
            "instrument \"ABC\": price_decimals (2) and quantity_decimals (3) need a currency with 5 decimals",
        ),
        ("qty = 9 ", "qty = 0.5 ", "shares =", "qty: \"0.5\" is not a number with at most 0 decimals"),
    ];
    for (from, to, place, expected) in cases {
        assert!(MARKET.contains(from), "the market no longer holds {from:?}");
        let market = MARKET.replacen(from, to, 1);
        let error = with_market(&market).expect_err(expected);
        assert!(error.contains(expected), "expected {expected:?} in: {error}");
        let text = default_text();
        let text = format!("{}\n{market}", &text[..text.find("[[currency]]").unwrap()]);
        let line = text.lines().position(|line| line.trim_start().contains(place)).unwrap() + 1;
        assert!(error.contains(&format!("line {line}")), "expected line {line} in: {error}");
    }
    for (what, twice) in [
        ("two currencies have the code", "[[currency]]\nid = 4\ncode = \"EUR\"\ndecimals = 0\n"),
        ("two participants are called", "[[participant]]\nid = 8\nname = \"Seven\"\n"),
        ("account id 70 is taken", "[[account]]\nid = 70\nparticipant = 7\n"),
    ] {
        let error = with_market(&format!("{MARKET}\n{twice}")).unwrap_err();
        assert!(error.contains(what), "{error}");
    }
}

#[test]
fn quantities_have_the_decimals_of_their_instrument() {
    let market = MARKET
        .replace("tick = 5", "tick = 5\nquantity_decimals = 2\nlot = \"0.05\"")
        .replace("qty = 9 ", "qty = 0.5 ")
        .replace("order_qty = 1,", "order_qty = \"0.1\",");
    let founded = with_market(&market).unwrap().venue().founding();
    let terms = founded.iter().find_map(|founding| match founding {
        FoundingCommand::Instrument(body) => Some(body.terms),
        _ => None,
    });
    let terms = terms.unwrap();
    assert_eq!((terms.quantity_decimals(), terms.lot), (2, Qty(5)));
    for founding in founded {
        match founding {
            FoundingCommand::Shares(body) => assert_eq!({ body.qty }, Qty(50)),
            FoundingCommand::Limits(body) if { body.instrument } != InstrumentId::ALL => {
                let limits = body.limits;
                assert_eq!((limits.order_qty, limits.position), (Qty(10), Qty(300)));
            }
            _ => {}
        }
    }
}

#[test]
fn founding_needs_room_for_all_its_commands_among_the_uncommitted_frames() {
    let founded = with_market(MARKET).unwrap().venue().founding().len();
    let with_room = |room: usize| with_market(&format!("{MARKET}\n[rings]\nuncommitted = {room}\n"));
    let error = with_room(founded + 2).unwrap_err();
    assert!(error.contains("takes 10 commands at once: uncommitted must be at least 13"), "{error}");
    assert!(with_room(founded + 3).is_ok());
}

#[test]
fn the_documented_market_is_valid() {
    let market = include_str!("../../../../deploy/examples/market.toml");
    assert_eq!(with_market(market).unwrap().venue().founding().len(), 14);
}

#[test]
fn a_huge_count_of_sessions_is_rejected_before_it_is_expanded() {
    for engine in ["", "[engine]\nsessions = 4294967295\n"] {
        for count in [4_000_000_000, u32::MAX] {
            let entry = format!("{engine}[[session]]\nid = 100\ncomp_id = \"DESK-#\"\ncount = {count}\n");
            let error = crate::common::with(&entry).unwrap_err();
            assert!(error.contains("the ids would be out of range"), "{error}");
        }
    }
}
