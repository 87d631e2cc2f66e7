//! Refunds by staff, and releases that the wallet rejects.

use super::{World, send, with_databases};
use serde_json::json;

const PAYMENT: &str = "/payments/c-1";

impl World {
    fn set_status(&self, account: &str, status: &str) {
        let (path, body) = (format!("/v1/wallet/accounts/{account}/status"), json!({ "status": status }));
        assert_eq!(send(&self.sandbox, "POST", &path, "", &body.to_string()).unwrap().status, 200);
    }

    /// The shop releases 10.00 to a seller who is frozen.
    fn release_to_frozen(&self, seller: &str) {
        self.set_status(seller, "frozen");
        let body = json!({"release_id": "delivered", "amount": "10.00"}).to_string();
        assert_eq!(self.shop("POST", &format!("/v1/payments/o-{seller}/releases"), "", &body).status, 201);
    }
}

#[test]
fn booking_a_rejected_release_elsewhere_settles_it() {
    with_databases(|database| {
        let world = World::start_on(database, "", "");
        world.sell_held(&["alice"]);
        world.open_account("carol");
        world.release_to_frozen("alice");
        let finance = world.session("fred");
        let stale_resend = world.open_form(&finance, PAYMENT, "Resend");
        let book = |recipient| {
            let form = world.open_form(&finance, PAYMENT, "Book elsewhere");
            form.with(&[("amount", "10"), ("recipient", recipient), ("reason", "her heir")])
        };
        assert!(world.page(&finance, "/held").body.contains("release rejected"));
        book("carl").rejected("the wallet shows no account &quot;carl&quot;");

        // A recipient who cannot receive the money is named, and not the seller.
        world.set_status("carol", "frozen");
        book("carol").carry_out();
        world.wait_for_words(&finance, PAYMENT, "rejected the release of o-alice to carol");
        assert!(world.output(&["list", "--stopped"]).contains("correct the account carol"));
        world.set_status("carol", "open");
        book("carol").carry_out();
        let page = world.wait_for_words(&finance, PAYMENT, "Booked: 10.00 EUR from payments-held to carol");
        assert!(!page.contains("Resend") && page.contains("booked to another account"), "{page}");

        world.set_status("alice", "open");
        stale_resend.carry_out();
        assert_eq!(world.shop("GET", "/v1/payments/o-alice", "", "").json()["held_amount"], "90.00");
        assert_eq!([world.balance("alice"), world.balance("carol")], ["0.00", "10.00"]);
        let statement = world.page(&finance, "/statement?account=carol&from=2020-01-01").body;
        assert!(statement.contains("manual booking") && !statement.contains("Held at"), "{statement}");
        let statement = world.output(&["statement", "carol", "--from", "2020-01-01", "--output", "csv"]);
        assert!(!statement.contains("-10.00"), "{statement}");

        // Alice never got the 10.00, so she pays them back only if staff say so.
        let whole = world.shop("POST", "/v1/payments/o-alice/refunds", "", r#"{"refund_id": "all"}"#);
        assert!(whole.status == 422 && whole.body.contains("never got 10.00 EUR"), "{whole:?}");
        let refund = world.open_form(&finance, PAYMENT, "Refund");
        let refund = refund.with(&[("amount", "100"), ("debt", "yes"), ("reason", "fraud")]);
        refund.rejected("never got 10.00 EUR");
        refund.with(&[("redirected", "yes")]).carry_out();
        world.wait_for_words(&finance, PAYMENT, "All of it went back to the buyer");
        assert!(world.output(&["debtors"]).contains("alice owes 10.00 EUR"));
    });
}

#[test]
fn staff_for_one_seller_can_neither_read_nor_resend_the_release_of_another() {
    let world = World::start("", "");
    world.sell_held(&["alice", "bob"]);
    world.release_to_frozen("bob");
    let [support, restricted] = ["sue", "rita"].map(|name| world.session(name));
    world.wait_for_words(&support, "/stopped", "o-bob");
    let is_told_nothing = || {
        for path in ["/stopped", PAYMENT] {
            let page = world.page(&restricted, path).body;
            assert!(!page.contains("bob") && !page.contains("Resend"), "{path}: {page}");
        }
        assert_eq!(world.form(&restricted, "/", "/payments/c-1/resend", "").status, 403);
    };
    is_told_nothing();
    let stop = "UPDATE payment_event SET stopped = 'correct the account bob', due_at = NULL";
    world.connect("payments.db").batch(stop).unwrap();
    is_told_nothing();
}

#[test]
fn finance_finds_a_buyer_by_e_mail_and_refunds_the_order() {
    with_databases(|database| {
        let world = World::start_on(database, "", "");
        world.open_account("alice");
        world.buy("c-1", "alice", "100.00");
        let order = json!({"payment_order_id": "o-2", "seller_account": "alice", "amount": "1.00", "currency": "EUR"});
        let other =
            json!({"checkout_id": "c-2", "buyer_email": "Anna@Example.com", "payment_orders": [order]});
        assert_eq!(world.shop("POST", "/v1/payments", "", &other.to_string()).status, 201);
        let [support, finance, restricted] = ["sue", "fred", "rita"].map(|name| world.session(name));
        for (query, expected) in
            [("anna%40example.COM", [false, true]), ("C-1-O", [true, false]), ("ALICE", [true; 2])]
        {
            let page = world.page(&support, &format!("/?q={query}")).body;
            assert_eq!(
                ["c-1", "c-2"].map(|id| page.contains(&format!("/payments/{id}\""))),
                expected,
                "{query}"
            );
        }

        let refund = |amount| {
            world
                .open_form(&finance, PAYMENT, "Refund")
                .with(&[("amount", amount), ("reason", "it was broken")])
        };
        refund("").rejected("The amount must be a number");
        refund("100.01").rejected("at most 100.00 EUR");
        for session in [&support, &restricted] {
            assert!(!world.page(session, PAYMENT).body.contains(">Refund</button>"));
            let fields = "order=c-1-o&amount=1&reason=r";
            assert_eq!(world.form(session, "/", "/payments/c-1/refund", fields).status, 403);
        }
        refund("30").carry_out();
        let page = world.wait_for_words(&finance, PAYMENT, "Some of it went back");
        assert!(page.contains("fred refunds 30.00 EUR of the order c-1-o: it was broken"), "{page}");
        assert_eq!(world.balance("alice"), "70.00");
        refund("70").carry_out();
        let page = world.wait_for_words(&finance, PAYMENT, "All of it went back");
        assert!(!page.contains("have their money") && !page.contains(">Refund</button>"), "{page}");
        assert_eq!(world.balance("alice"), "0.00");
        assert!(world.page(&support, "/refunds?q=ALICE").body.contains("/refunds/c-1/2"));
    });
}
