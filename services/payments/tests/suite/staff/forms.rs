//! What all forms share: each acts once, on the state that its page has shown, and is kept when it fails.

use super::{Answer, World, send, with_databases};
use serde_json::json;
use std::collections::BTreeMap;
use test_support::wait;

/// A form as a page has shown it.
#[derive(Clone, Debug)]
pub(super) struct Form {
    address: String,
    session: String,
    action: String,
    fields: BTreeMap<String, String>,
}

fn attribute(tag: &str, name: &str) -> Option<String> {
    Some(tag.split_once(&format!(" {name}=\""))?.1.split('"').next()?.replace("&amp;", "&"))
}

impl Form {
    /// The first form of `page` with this button.
    fn of(world: &World, session: &str, page: &str, button: &str) -> Self {
        let mut forms = page.split("<form").skip(1).filter_map(|rest| rest.split("</form>").next());
        let form = forms.find(|form| form.contains(&format!(">{button}</button>")));
        let form = form.unwrap_or_else(|| panic!("no button {button}: {page}"));
        let field = |tag: &str| Some((attribute(tag, "name")?, attribute(tag, "value").unwrap_or_default()));
        Self {
            address: world.staff.clone(),
            session: session.to_owned(),
            action: attribute(form, "action").unwrap(),
            fields: form.split('<').filter_map(field).collect(),
        }
    }

    pub(super) fn with(mut self, entries: &[(&str, &str)]) -> Self {
        for (name, value) in entries {
            *self.fields.get_mut(*name).expect(name) = (*value).to_owned();
        }
        self
    }

    pub(super) fn send(&self) -> Answer {
        let body = form_urlencoded::Serializer::new(String::new()).extend_pairs(&self.fields).finish();
        send(&self.address, "POST", &self.action, &self.session, &body).unwrap()
    }

    #[track_caller]
    pub(super) fn carry_out(&self) {
        let answer = self.send();
        assert_eq!(answer.status, 303, "{}", answer.body);
    }

    /// Sends a form that must be rejected with these words. Returns the page that says so.
    #[track_caller]
    pub(super) fn rejected(&self, words: &str) -> String {
        let answer = self.send();
        assert!(matches!(answer.status, 400 | 409) && answer.body.contains(words), "{answer:?}");
        answer.body
    }
}

impl World {
    /// Loads a page until it has a form with this button.
    pub(super) fn open_form(&self, session: &str, path: &str, button: &str) -> Form {
        Form::of(self, session, &self.wait_for_words(session, path, &format!(">{button}</button>")), button)
    }

    /// Loads a page until it has these words.
    pub(super) fn wait_for_words(&self, session: &str, path: &str, words: &str) -> String {
        wait::found(&format!("{path} has {words}"), || {
            Some(self.page(session, path).body).filter(|body| body.contains(words))
        })
    }

    pub(super) fn wait_for_balance(&self, account: &str, amount: &str) {
        wait::until(&format!("{account} has {amount}"), || self.balance(account) == amount);
    }

    /// Each seller sells for 100 in the checkout `c-1`, with the order `o-SELLER`, and the money is held.
    pub(super) fn sell_held(&self, sellers: &[&str]) {
        let order = |seller: &&str| {
            self.open_account(seller);
            json!({"payment_order_id": format!("o-{seller}"), "seller_account": seller, "amount": "100.00", "currency": "EUR", "hold": true})
        };
        self.buy_orders("c-1", &sellers.iter().map(order).collect::<Vec<_>>());
        let is_done = || self.shop("GET", "/v1/checkouts/c-1", "", "").json()["is_payment_done"] == true;
        wait::until("the sale", is_done);
    }
}

#[test]
fn a_form_acts_once_and_a_colleagues_form_is_not_taken_for_a_repeat() {
    with_databases(|database| {
        let world = World::start_on(database, "", "");
        world.sell_held(&["alice"]);
        let entries = [("amount", "10,00"), ("reason", "a parcel has arrived")];
        let open = || world.open_form(&world.session("fred"), "/payments/c-1", "Release to the seller");
        let [first, second] = [open().with(&entries), open().with(&entries)];
        std::thread::scope(|scope| {
            for _ in 0..4 {
                scope.spawn(|| first.carry_out());
            }
        });
        first.carry_out();
        first.clone().with(&[("amount", "20")]).rejected("Not done");

        // The colleague sees the new state with their own entries, and can then confirm.
        let page = second.rejected("The amounts have changed");
        assert!(page.contains("90.00 EUR are held") && page.contains("a parcel has arrived"), "{page}");
        Form::of(&world, &second.session, &page, "Release to the seller").carry_out();
        world.wait_for_balance("alice", "20.00");
        assert_eq!(world.shop("GET", "/v1/payments/o-alice", "", "").json()["held_amount"], "80.00");

        for (amount, words) in [("1,000", "without thousands separators"), ("81", "at most 80.00 EUR")] {
            let page = open().with(&[("amount", amount), ("reason", "<b>kept")]).rejected(words);
            assert!(
                page.contains(&format!("value=\"{amount}\"")) && page.contains("&lt;b&gt;kept"),
                "{page}"
            );
        }
    });
}

#[test]
fn without_the_database_pages_say_so_and_a_form_can_be_sent_again() {
    let world = World::start("", "");
    world.sell_held(&["alice"]);
    let finance = world.session("fred");
    let form = world.open_form(&finance, "/payments/c-1", "Release to the seller");
    let form = form.with(&[("amount", "10"), ("reason", "delivered")]);

    let mut database = world.connect("payments.db");
    database.batch("ALTER TABLE idempotency_key RENAME TO away").unwrap();
    let page = world.page(&finance, "/payments/c-1");
    assert!(page.status == 503 && page.body.contains("No current data"), "{page:?}");
    assert!(page.header("refresh").is_some(), "{page:?}");
    let failed = form.send();
    assert_eq!(failed.status, 503, "{failed:?}");

    database.batch("ALTER TABLE away RENAME TO idempotency_key").unwrap();
    Form::of(&world, &finance, &failed.body, "Send again").carry_out();
    form.carry_out();
    assert_eq!(world.shop("GET", "/v1/payments/o-alice", "", "").json()["held_amount"], "90.00");
    assert!(world.page(&finance, "/").body.contains("As of "));
}

#[test]
fn a_logout_ends_its_session_and_no_other() {
    let world = World::start("", "");
    let [first, second] = ["fred"; 2].map(|name| world.session(name));
    let log_out = world.open_form(&first, "/", "Log out fred");
    assert_eq!(log_out.send().header("location"), Some("/login"));
    assert_eq!(world.page(&first, "/debts").header("location"), Some("/login?next=%2Fdebts"));
    assert_eq!(log_out.send().header("location"), Some("/login?next=%2F"));
    for session in [second, world.session("fred")] {
        assert_eq!(world.page(&session, "/debts").status, 200);
    }
}
