//! The guides about several clusters and a second site, with their commands and files as they stand there. Only addresses, tokens and
//! paths are replaced.

use crate::manual::Page;
use crate::support;
use exchange_config::ExchangeConfiguration as _;
use launcher::{LocalCluster, LocalPlan, Shape, token_of};
use node::{Configuration, Shutdown};
use std::path::Path;
use std::process::Command;
use test_support::ports::free_address;
use testbed::cluster::other_site::OtherSite;

/// Any command that fails ends the test. Questions are answered, and background jobs end with the shell.
const PRELUDE: &str = r#"
set -e
trap 'kill $(jobs -p) 2> /dev/null || true; wait' EXIT
curl() { command curl --fail --silent --show-error --retry 20 "$@"; }
lockstep() { command lockstep "$@" <<< yes; }
"#;

fn shell(directory: &Path, script: &str) -> String {
    let path = format!("{}:{}", support::binaries().display(), std::env::var("PATH").unwrap());
    let mut shell = Command::new("timeout");
    shell.args(["200", "bash", "-c", &format!("exec 2>&1{PRELUDE}{script}")]);
    let done = shell.env("PATH", path).current_dir(directory).output().unwrap();
    let printed = String::from_utf8_lossy(&done.stdout).into_owned();
    assert!(done.status.success(), "{script}\n{printed}");
    printed
}

fn block<'a>(page: &'a Page, with: &str) -> &'a str {
    page.blocks.iter().find(|block| block.text.contains(with)).unwrap().text.trim()
}

fn start(file: &Path) -> LocalCluster {
    let mut cluster = LocalCluster::start(Configuration::load(file).unwrap(), support::binaries()).unwrap();
    cluster.wait_until_ready(&Shutdown::default()).unwrap();
    cluster
}

#[test]
fn two_clusters_are_linked_compared_and_repaired_and_an_account_moves() {
    if !support::has_tools_of_manual() {
        return;
    }
    let (page, token, client) = (Page::read("docs/guides/several-clusters.md"), "c".repeat(32), token_of(1));
    let [(_first, london, directory), (_second, frankfurt, destination)] = [
        ("london", "frankfurt"),
        ("frankfurt", "london"),
    ]
    .map(|(name, other)| {
        let directory = tempfile::tempdir().unwrap();
        let plan = LocalPlan { name: Some(name.to_owned()), webs: 1, ..LocalPlan::of(Shape::Development) };
        let file = plan.write(directory.path()).unwrap();
        shell(
            directory.path(),
            &format!("echo '\n[coordinators]\ncomp_id = \"CLIENT3\"\ntoken = \"{token}\"' >> web-1.keys"),
        );
        let cluster = start(&file);
        let url =
            format!("http://{}", cluster.configuration().nodes.iter().find_map(|node| node.api).unwrap());
        let steps = block(&page, "ledger-rights").replace("frankfurt", other);
        let open = format!(
            r#"curl {url}/v1/wallet/accounts -H 'Authorization: Bearer {client}' -d '{{"account": "alice"}}'"#
        );
        shell(directory.path(), &format!("LONDON={url} TOKEN={token}\n{steps}\n{open}"));
        (cluster, url, directory)
    });
    let real = [
        ("https://10.0.0.4:8081", &london),
        ("https://10.0.0.5:8081", &london),
        ("https://frankfurt.example", &frankfurt),
        ("5c1e...", &token),
        ("77a0...", &token),
    ];
    let file = real
        .iter()
        .fold(block(&page, "[[cluster]]").to_owned(), |text, (sample, real)| text.replace(sample, real));
    assert_eq!(file.matches("://").count(), file.matches("://127.0.0.1").count(), "{file}");
    secrets::write(&directory.path().join("coordinator.toml"), &file).unwrap();
    let (confirming, code) = block(&page, "$ lockstep confirm-account").split_once('\n').unwrap();
    assert!(shell(destination.path(), &confirming[2..]).contains(code.trim()));
    let [moving, compare, repair] =
        ["$ lockstep move-account", "$ lockstep coordinate --compare", "$ lockstep coordinate --repair"]
            .map(|command| &block(&page, command).lines().next().unwrap()[2..]);
    let script = format!(
        "env lockstep coordinate --config coordinator.toml &
        lockstep deposit alice 12.50 USD --by anna --why test
        {moving}
        until curl {frankfurt}/v1/wallet/accounts/alice -H 'Authorization: Bearer {client}' | grep -F '\"12.5'; do sleep 0.1; done
        {compare}
        {repair}"
    );
    let printed = shell(directory.path(), &script);
    for expected in
        ["account moved", "0 wait for a coordinator, 0 differ", "0 still differ; transfers continue"]
    {
        assert!(printed.contains(expected), "{expected}: {printed}");
    }
}

#[test]
fn a_second_site_is_set_up_and_takes_over() {
    if !support::has_tools_of_manual() {
        return;
    }
    let (page, directory) = (Page::read("docs/guides/second-site.md"), tempfile::tempdir().unwrap());
    let (directory, site, relay) = (directory.path(), free_address().to_string(), free_address().to_string());
    let metrics = free_address().to_string();
    let step = |with| {
        let real = [
            ("site-b.example:7443", &*site),
            ("0.0.0.0:7443", &site),
            ("10.0.0.10:31060", &relay),
            ("10.0.0.10:31160", &metrics),
            ("/var/lib/lockstep-copy", "copy"),
        ];
        real.iter().fold(block(&page, with).to_owned(), |text, (sample, real)| text.replace(sample, real))
    };
    // With that section the segments have their default size.
    let plan = LocalPlan {
        name: Some("NAME".to_owned()),
        more: "[log]\n".to_owned(),
        ..LocalPlan::of(Shape::Development)
    };
    let file =
        LocalPlan { more: plan.more.clone() + &*step("[relay]"), ..plan.clone() }.write(directory).unwrap();
    // This writes the certificates.
    OtherSite::of(&Configuration::load(&file).unwrap(), support::binaries()).unwrap();
    let first = start(&file);
    let script = format!(
        "cp -p site-a.pem site-b.pem; cp -p site-a.key site-b.key
        env {} &
        lockstep deposit 1 12.34 USD --by anna --why before-the-loss
        until lockstep log dump copy/events | grep before-the-loss; do sleep 0.1; done",
        step("relay keep --listen")
    );
    shell(directory, &script);
    first.kill_all();

    let other = plan
        .text()
        .unwrap()
        .replace("\"data\"", "\"data-b\"")
        .replace("\"gateway-1\"\nid = ", "\"gateway-1\"\nid = 7");
    std::fs::write(directory.join("site-b.toml"), other).unwrap();
    let printed = shell(
        directory,
        &format!("{0} || true\ntest ! -e data-b\n{0} --accept-loss", step("relay takeover")),
    );
    assert!(printed.contains("LOST: "), "{printed}");
    let _second = start(&directory.join("site-b.toml"));
    let balance = shell(directory, "lockstep balance 1 --config site-b.toml");
    assert!(balance.contains("12.34"), "{balance}");
    let opened = shell(directory, &format!("{} --yes", step("lockstep open").trim_end()));
    assert!(opened.contains("The cluster is open."), "{opened}");
}
