//! Files against the ledger: every difference has its class, and what is corrected adds up.

use payments::money::Amount;
use payments::reconciliation::{
    Class, Disposition, Entry, EntryState, History, Outcome, Settings, ledger_file, reconcile,
};
use payments::statement::continuity::{Continuity, Sorted};
use payments::statement::{self, Spelling, Statement};

const STRIPE: &str = include_str!("../statements/stripe.csv");
const LEDGER: &str = include_str!("../statements/ledger.csv");
const MT940: &str = include_str!("../statements/bank.sta");

fn statements(text: &str) -> Vec<Statement> {
    statement::read(text.as_bytes(), Spelling::default()).unwrap()
}

fn entries() -> Vec<Entry> {
    ledger_file::read(LEDGER.as_bytes(), Spelling::default()).unwrap()
}

fn sorted(texts: &[&str]) -> Sorted {
    Continuity::default().accept(texts.iter().flat_map(|text| statements(text)).collect())
}

fn outcome(entries: &[Entry], texts: &[&str]) -> Outcome {
    reconcile(entries, &sorted(texts), History::default(), &Settings::default())
}

fn classes(outcome: &Outcome) -> Vec<(Class, Disposition)> {
    outcome.mismatches.iter().map(|mismatch| (mismatch.class, mismatch.disposition)).collect()
}

/// A bank's statement with this credit.
fn bank(day: &str, amount: &str, text: &str) -> String {
    format!(
        ":20:X\n:25:1\n:28C:1\n:60F:C261220EUR0,00\n:61:{day}C{amount}NTRFNONREF\n:86:{text}\n:62F:C{day}EUR{amount}\n-\n"
    )
}

#[test]
fn every_cent_is_explained_from_the_payment_to_the_bank() {
    let bank = bank("261224", "1215,81", "STRIPE PO_7001");
    let outcome = outcome(&entries(), &[STRIPE, &bank]);
    assert_eq!(classes(&outcome), [], "{outcome:#?}");
    assert_eq!((outcome.lines, outcome.explained), (6, 6));
    // Paid 1250.00 and 40.00, refunded 40.00: the ledger's clearing account stands at -1250.00.
    let mut clearing = -Amount::parse("1250").unwrap();
    for posting in &outcome.postings {
        assert_eq!(posting.legs.iter().map(|(_, amount)| *amount).sum::<Amount>(), Amount::ZERO);
        clearing +=
            posting.legs.iter().filter(|(account, _)| account == "clearing").map(|(_, amount)| *amount).sum();
    }
    assert_eq!(clearing, Amount::ZERO, "{:#?}", outcome.postings);
}

#[test]
fn every_difference_has_its_class() {
    use Class as C;
    use Disposition as D;
    let change = |change: fn(&mut Vec<Entry>)| {
        let mut entries = entries();
        change(&mut entries);
        classes(&outcome(&entries, &[STRIPE]))
    };
    assert_eq!(change(|entries| drop(entries.remove(0))), [(C::MissingInLedger, D::Unexplained)]);
    assert_eq!(change(|entries| drop(entries.remove(2))), [(C::UnknownRefund, D::Finance)]);
    assert_eq!(
        change(|entries| entries[0].state = EntryState::Pending),
        [(C::MissingInLedger, D::AskProvider)]
    );
    assert_eq!(change(|entries| entries[0].state = EntryState::Settled), [(C::DuplicateLine, D::Finance)]);
    assert_eq!(
        change(|entries| entries[0].amount = Amount::parse("1249").unwrap()),
        [(C::Amount, D::Finance)]
    );
    assert_eq!(change(|entries| entries[0].amount = -entries[0].amount), [(C::Direction, D::Finance)]);
    assert_eq!(change(|entries| entries[0].fee = Some(Amount::ZERO)), [(C::Fee, D::Corrected)]);
    let other = |entries: &mut Vec<Entry>| {
        entries[0].currency = payments::money::Currency::from_code("USD").unwrap();
    };
    assert_eq!(change(other), [(C::Currency, D::Finance)]);
    let more = |entries: &mut Vec<Entry>| {
        let entry = Entry { id: "c-3".to_owned(), references: Vec::new(), ..entries[0].clone() };
        entries.push(entry);
    };
    assert_eq!(change(more), [(C::MissingInFile, D::Finance)]);

    let chargeback = STRIPE.replace(",refund,re_1,", ",dispute,du_1,");
    let found = classes(&outcome(&entries()[..2], &[&chargeback]));
    assert_eq!(found, [(C::UnknownChargeback, D::Finance)]);
    let line = STRIPE.lines().nth(1).unwrap();
    let twice = STRIPE.replace(line, &format!("{line}\n{line}"));
    assert_eq!(classes(&outcome(&entries(), &[&twice])), [(C::DuplicateLine, D::Corrected)]);
}

#[test]
fn a_pay_out_is_compared_with_what_the_bank_received() {
    let differs = [(Class::PayOutDiffers, Disposition::Finance)];
    let less = bank("261224", "1210,81", "STRIPE PO_7001");
    assert_eq!(classes(&outcome(&entries(), &[STRIPE, &less])), differs);
    // The bank's file goes beyond the days in which the money should have come.
    let other = bank("261231", "5,00", "interest");
    let found = outcome(&entries(), &[STRIPE, &other]);
    assert!(classes(&found).contains(&differs[0]), "{found:#?}");
    // Without a later file of the bank it is on its way.
    assert_eq!(outcome(&entries(), &[STRIPE]).pay_outs.len(), 1);
}

#[test]
fn a_file_that_comes_twice_counts_once() {
    let mut continuity = Continuity::default();
    assert_eq!(continuity.accept(statements(STRIPE)).fresh.len(), 1);
    let again = continuity.accept(statements(&STRIPE.replace('\n', "\r\n")));
    assert_eq!((again.fresh.len(), again.repeated.len()), (0, 1));

    // A download of more days contains the same lines.
    let first = outcome(&entries(), &[STRIPE]);
    let longer = format!(
        "{STRIPE}{}",
        STRIPE.lines().nth(1).unwrap().replace("txn_1", "txn_9").replace("_1,", "_9,").replace("c-1", "c-9")
    );
    let history = History { lines: first.identities, pay_outs: first.pay_outs };
    let second = reconcile(&entries(), &sorted(&[&longer]), history, &Settings::default());
    assert_eq!((second.repeated, second.pay_outs.len()), (5, 1));
    assert!(classes(&second).contains(&(Class::MissingInLedger, Disposition::Unexplained)), "{second:#?}");
}

#[test]
fn missing_statements_are_found_by_balance_and_by_number() {
    let [first, second] = &statements(MT940)[..] else { panic!("there are two pages") };
    let gaps = |statements: &[&Statement]| {
        Continuity::default().accept(statements.iter().map(|statement| (*statement).clone()).collect()).gaps
    };
    assert_eq!(gaps(&[second, first]), []);
    let mut later = second.clone();
    later.opening.as_mut().unwrap().amount = Amount::parse("1000").unwrap();
    assert_eq!(gaps(&[first, &later])[0].difference, Amount::parse("-72").ok());
    // The balances agree, but a number is left out.
    let mut later = second.clone();
    later.number.as_mut().unwrap().number = 4;
    assert_eq!(gaps(&[first, &later]).len(), 1);
}
