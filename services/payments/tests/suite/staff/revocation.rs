//! Changes to the secrets file of a running service.

use super::{PASSWORD, TOKEN, World, send};
use crate::support::world::{OTHER_TOKEN, free_address};
use test_support::wait;

const NEW_TOKEN: &str = "new-0000000000000000000000000000";

impl World {
    fn accepts(&self, token: &str) -> bool {
        let header = format!("Authorization: Bearer {token}\r\n");
        let status = send(&self.service, "GET", "/v1/payments/none", &header, "").unwrap().status;
        assert!(matches!(status, 401 | 404), "{status}");
        status == 404
    }

    fn secrets(&self) -> String {
        std::fs::read_to_string(self.path("secrets.toml")).unwrap()
    }

    /// Writes the secrets file, and waits until the log has `words` once more.
    fn write_secrets(&self, text: &str, words: &str) {
        let count = || std::fs::read_to_string(self.path("log")).unwrap().matches(words).count();
        let before = count();
        std::fs::write(self.path("secrets.toml"), text).unwrap();
        wait::until(words, || count() > before);
    }
}

/// `text` without the lines that contain one of `words`.
fn without(text: &str, words: &[&str]) -> String {
    text.split_inclusive('\n').filter(|line| !words.iter().any(|word| line.contains(word))).collect()
}

fn wait_for_alert(metrics: &str, value: u8) {
    let line = format!("\npayments_reload_failing {value}");
    wait::until(&line, || send(metrics, "GET", "/metrics", "", "").unwrap().body.contains(&line));
}

#[test]
fn removing_a_token_or_a_member_ends_that_access_and_no_other() {
    let metrics = free_address();
    let settings = format!("metrics = \"{metrics}\"\nadmin_callers = [\"other\"]");
    let world = World::start(&settings, &format!("other = \"{OTHER_TOKEN}\""));
    let [sue, fred] = ["sue", "fred"].map(|name| world.session(name));
    assert!(world.accepts(TOKEN) && world.page(&sue, "/").status == 200);

    let rotated = without(&world.secrets(), &["\"sue\""]).replace(TOKEN, NEW_TOKEN);
    std::fs::write(world.path("secrets.toml"), &rotated).unwrap();
    wait::until("the old token is rejected", || !world.accepts(TOKEN));
    assert!(world.accepts(NEW_TOKEN) && world.accepts(OTHER_TOKEN));
    assert_eq!(world.page(&sue, "/").header("location"), Some("/login?next=%2F"));
    assert_eq!(world.log_in("sue", PASSWORD).status, 401);
    assert_eq!(world.page(&fred, "/").status, 200);

    // The service would not start without a member of staff, or without the caller in `admin_callers`.
    world.write_secrets(&without(&rotated, &[OTHER_TOKEN, "argon2"]), "a restart would fail");
    assert!(world.accepts(NEW_TOKEN) && !world.accepts(OTHER_TOKEN));
    assert_eq!((world.page(&fred, "/").status, world.log_in("fred", PASSWORD).status), (303, 401));
    let last_caller = format!("Authorization: Bearer {NEW_TOKEN}\r\n");
    let statement = send(&world.service, "GET", "/v1/accounts/alice/statement", &last_caller, "").unwrap();
    assert_eq!(statement.status, 403, "a statement shows the removed caller's payments");
    wait_for_alert(&metrics, 1);
}

#[test]
fn a_faulty_or_truncated_file_grants_nothing_and_raises_the_alert() {
    let metrics = free_address();
    let world = World::start(&format!("metrics = \"{metrics}\""), "");
    let rita = world.session("rita");
    let whole = world.secrets().replace("[callers]\n", &format!("[callers]\nnew = \"{NEW_TOKEN}\"\n"));
    let hash = whole.lines().find(|line| line.contains("\"rita\"")).unwrap().split('"').nth(5).unwrap();
    let cut_before_sellers = format!(
        "{}[staff.rita]\nrole = \"finance\"\npassword = \"{hash}\"\n",
        without(&whole, &["\"rita\""])
    );
    for faulty in [
        &whole[..whole.len() - 5],
        "",
        &whole.replace(TOKEN, "short"),
        &whole.replace(hash, "plain"),
        &cut_before_sellers,
    ] {
        world.write_secrets(faulty, "stay in force");
        assert!(world.accepts(TOKEN) && !world.accepts(NEW_TOKEN) && !world.accepts("short"), "{faulty}");
        assert_eq!(world.page(&rita, "/mismatches").status, 403, "{faulty}");
        wait_for_alert(&metrics, 1);
    }
    std::fs::write(world.path("secrets.toml"), whole).unwrap();
    wait::until("the new token is accepted", || world.accepts(NEW_TOKEN));
    wait_for_alert(&metrics, 0);
}

#[test]
fn behind_a_proxy_that_ends_tls_the_session_is_only_for_https() {
    let world = World::start("", "");
    let body = format!("name=sue&password={}", PASSWORD.replace(' ', "+"));
    for (header, is_secure) in [("X-Forwarded-Proto: https\r\n", true), ("", false)] {
        let answer = send(&world.staff, "POST", "/login", header, &body).unwrap();
        assert_eq!(answer.header("set-cookie").unwrap().ends_with("; Secure"), is_secure, "{answer:?}");
    }
}
