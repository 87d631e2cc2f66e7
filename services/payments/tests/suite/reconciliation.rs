//! Files against the ledger: every difference has its class, and what is corrected adds up.

use crate::support::books::{
    Transaction, adyen, bank_line, files, mt940, open_classes, statements, stripe, stripe_pay_outs,
    transaction,
};
use payments::money::Amount;
use payments::reconciliation::{
    Class, Disposition, Entry, EntryState, Files, History, Outcome, Reading, Settings, check_files,
    ledger_file, reconcile,
};
use payments::statement::{Spelling, Statement};
use std::io::Cursor;

const STRIPE: &str = include_str!("../../statements/tests/files/stripe.csv");
const LEDGER: &str = include_str!("../../statements/tests/files/ledger.csv");
const MT940: &str = include_str!("../../statements/tests/files/bank.sta");

fn entries() -> Vec<Entry> {
    ledger_file::read(&mut Cursor::new(LEDGER), Spelling::default()).unwrap()
}

/// The entries of these rows.
fn ledger(rows: &str) -> Vec<Entry> {
    let text = format!("id,kind,amount,currency,date,references\n{rows}");
    ledger_file::read(&mut Cursor::new(text), Spelling::default()).unwrap()
}

fn outcome(entries: &[Entry], texts: &[&str]) -> Outcome {
    reconcile(entries, &files(texts), History::default(), &Settings::default()).0
}

/// The cents that the postings add to an account.
fn posted(outcome: &Outcome, account: &str) -> i64 {
    let legs = outcome.postings.iter().flat_map(|posting| &posting.legs);
    legs.filter(|(name, _)| name == account).map(|(_, amount)| amount.to_units(2).unwrap()).sum()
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
    assert_eq!(classes(&outcome(&entries(), &[STRIPE])), []);
}

#[test]
fn a_file_that_comes_twice_counts_once() {
    let twice = outcome(&entries(), &[STRIPE, &STRIPE.replace('\n', "\r\n")]);
    assert_eq!((twice.lines, twice.statements[1].reading), (5, Reading::Repeated));

    // A download of more days contains the same lines.
    let longer = format!(
        "{STRIPE}{}",
        STRIPE.lines().nth(1).unwrap().replace("txn_1", "txn_9").replace("_1,", "_9,").replace("c-1", "c-9")
    );
    let second = outcome(&entries(), &[STRIPE, &longer]);
    assert_eq!((second.repeated, posted(&second, "fees")), (5, posted(&twice, "fees") - 1838));
    assert!(classes(&second).contains(&(Class::MissingInLedger, Disposition::Unexplained)), "{second:#?}");
}

#[test]
fn missing_statements_are_found_by_balance_and_by_number() {
    let [first, second] = &statements(MT940)[..] else { panic!("there are two pages") };
    let gaps = |statements: &[&Statement]| {
        check_files(&Files::new(statements.iter().map(|statement| (*statement).clone()).collect())).mismatches
    };
    assert_eq!(gaps(&[second, first]), []);
    let mut later = second.clone();
    later.opening.as_mut().unwrap().amount = Amount::parse("1000").unwrap();
    assert_eq!(gaps(&[first, &later])[0].in_file, Amount::parse("-72").ok());
    // The balances agree, but a number is left out.
    let mut later = second.clone();
    later.number.as_mut().unwrap().number = 4;
    assert_eq!(gaps(&[first, &later]).len(), 1);
}

#[test]
fn equal_lines_of_a_bank_all_count_unless_statements_overlap() {
    let fee = |day| bank_line(day, -500, "charge");
    let first = mt940("1/1", [4, 4], 0, &[fee(4), fee(4)]);
    for (second, fees) in [
        (mt940("1/2", [4, 4], -1000, &[fee(4)]), -1500),
        (mt940("2", [4, 5], -1000, &[fee(4), fee(5)]), -2000),
        (mt940("7", [3, 5], 0, &[fee(4), fee(4), fee(5)]), -1500),
        (mt940("2", [4, 4], 0, &[fee(4), fee(4), fee(4)]), -1500),
    ] {
        let found = outcome(&[], &[&first, &second]);
        assert_eq!((classes(&found), posted(&found, "fees")), (vec![], fees), "{second}");
    }
    // The same movement with another text cannot be recognized, but the balances show it.
    let reworded = mt940("7", [3, 5], 0, &[fee(4), bank_line(4, -500, "fee")]);
    assert_eq!(open_classes(&outcome(&[], &[&first, &reworded])), [Class::Gap]);
}

#[test]
fn adyens_fees_with_one_text_are_booked_for_each_batch_and_account() {
    let batch =
        |account, number| adyen(account, number, &[("Fee", "Transaction Fees March".to_owned(), -500, 0)]);
    let found = outcome(&[], &[&batch("DE", 1), &batch("DE", 2), &batch("FR", 1)]);
    assert_eq!((classes(&found), posted(&found, "fees")), (vec![], -1500));
    assert_eq!(open_classes(&outcome(&[], &[&batch("DE", 1), &batch("DE", 3)])), [Class::Gap]);
}

#[test]
fn a_carried_balance_must_arrive_in_the_next_batch() {
    let batch = |number, text: &str, cents: i64| {
        adyen(
            "Shop",
            number,
            &[("Fee", String::new(), -cents, 0), ("Balancetransfer", text.to_owned(), cents, 0)],
        )
    };
    let first = batch(7, "to batch 8", -2000);
    assert_eq!(classes(&outcome(&[], &[&first])), []);
    assert_eq!(classes(&outcome(&[], &[&first, &batch(8, "from batch 7", 2000)])), []);
    assert_eq!(open_classes(&outcome(&[], &[&first, &batch(8, "from batch 7", 2500)])), [Class::Amount; 2]);
}

#[test]
fn the_tax_on_a_fee_and_the_fee_of_a_pay_out_are_booked_once() {
    let report =
        stripe(&[transaction(2, "fee", "", -1000, 190), transaction(2, "payout", "po_1", -5000, 50)]);
    let found = outcome(&[], &[&report, &mt940("1", [3, 3], 0, &[bank_line(3, 5000, "STRIPE")])]);
    assert_eq!((classes(&found), posted(&found, "fees"), posted(&found, "clearing")), (vec![], -1240, 6240));
}

#[test]
fn a_pay_out_arrives_once_whichever_reports_name_it() {
    let entries = ledger("c-1,payment,100.00,EUR,2026-03-02,ch_1");
    let charge = Transaction {
        pay_out: Some(("po_1".to_owned(), 4)),
        ..transaction(2, "charge", "ch_1", 10_000, 175)
    };
    let (report, list) = (stripe(&[charge]), stripe_pay_outs(&[transaction(4, "payout", "po_1", -9825, 0)]));
    let bank = mt940("1", [4, 20], 0, &[bank_line(4, 9825, "STRIPE")]);
    for texts in [&[&*report, &bank][..], &[&report, &list, &bank]] {
        let found = outcome(&entries, texts);
        assert_eq!((classes(&found), posted(&found, "clearing")), (vec![], 10_000));
    }
}

#[test]
fn a_line_that_names_its_pay_out_gets_it_before_one_that_has_only_the_amount() {
    let report = stripe(&[transaction(2, "payout", "po_1", -5000, 0)]);
    let lines = ["a customer", "STRIPE po_12", "STRIPE po_1"].map(|text| bank_line(3, 5000, text));
    let found = outcome(&[], &[&report, &mt940("1", [3, 3], 0, &lines)]);
    assert_eq!(found.mismatches.iter().map(|mismatch| mismatch.line).collect::<Vec<_>>(), [Some(5), Some(7)]);
}

#[test]
fn transfers_to_sellers_are_found_in_the_ledger_and_never_awaited_at_the_bank() {
    let entries =
        ledger("p-1,pay_out,-50.00,EUR,2026-03-02,tr_1\nr-1,returned_pay_out,20.00,EUR,2026-03-02,trr_1");
    let report = stripe(&[
        transaction(2, "transfer", "tr_1", -5000, 0),
        transaction(2, "transfer_reversal", "trr_1", 2000, 0),
    ]);
    assert_eq!(classes(&outcome(&entries, &[&report, &mt940("1", [20, 20], 0, &[])])), []);
    assert_eq!(open_classes(&outcome(&[], &[&report])), [Class::MissingInLedger; 2]);
}

#[test]
fn many_entries_may_share_a_reference() {
    let rows: String =
        (0..200).map(|n| format!("c-{n},payment,{}.00,EUR,2026-03-02,shared\n", 1 + n % 2)).collect();
    let line = |n: i64| format!("txn_{n},2026-03-02,eur,{0}.00,0,{0}.00,charge,shared,,,,\n", 1 + n / 100);
    let report = stripe(&[]) + &(0..200).map(line).collect::<String>();
    assert_eq!(outcome(&ledger(&rows), &[&report]).explained, 200);
}
