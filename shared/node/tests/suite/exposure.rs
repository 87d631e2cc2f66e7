//! Which listeners a node may open beyond loopback, and what its refusals say.

use crate::common::default_text;
use exchange_config::ExchangeConfiguration as _;
use node::Configuration;
use node::configuration::Concession;
use std::os::unix::fs::PermissionsExt as _;

const KEY: &str = "[network]\nkey = \"cluster.key\"\n";
const PASSWORDS: &str = "[fix]\ncredentials = \"cluster.credentials\"\n";
const TLS: &str = "[fix.tls]\ncertificate = \"a.pem\"\nkey = \"a.key\"\n";

/// The default cluster with `more`, beside a file of exceptions.
fn load(more: &str, exceptions: &str) -> Result<Configuration, String> {
    let directory = tempfile::tempdir().unwrap();
    let [path, key, file] =
        ["cluster.toml", "cluster.key", "cluster.exceptions.toml"].map(|name| directory.path().join(name));
    std::fs::write(&key, "07".repeat(32)).unwrap();
    std::fs::set_permissions(&key, std::fs::Permissions::from_mode(0o600)).unwrap();
    std::fs::write(file, exceptions).unwrap();
    Configuration::parse(&path, &format!("{}\n{more}", default_text())).map_err(|error| error.to_string())
}

/// What the nodes lack, as each refusal says after "without".
fn lacks(more: &str, exceptions: &str) -> Vec<String> {
    let configuration = load(more, exceptions).unwrap();
    let subject = |refusal: &String| {
        let rest = refusal.split_once("without ").map_or(&**refusal, |(_, rest)| rest);
        rest.split(',').next().unwrap().to_owned()
    };
    configuration.refusals(&configuration.nodes).iter().map(subject).collect()
}

fn node(role: &str, keys: &str) -> String {
    format!("[[node]]\nname = \"more\"\nid = 90\nrole = \"{role}\"\naddress = \"127.0.0.1:32090\"\n{keys}\n")
}

fn key_and_operator() -> String {
    format!("{KEY}[[operator]]\nname = \"anna\"\nkey = \"{}\"\nmay = [\"market\"]\n", "0a".repeat(32))
}

#[test]
fn loopback_and_public_data_need_nothing() {
    let public = node("web", "http = \"0.0.0.0:8080\"\nmetrics = \"[::]:9464\"");
    for more in
        ["", &public, &node("gateway", "fix = \"[::1]:9000\""), &node("gateway", "fix = \"127.0.9.1:9000\"")]
    {
        assert_eq!(lacks(more, ""), [""; 0], "{more}");
    }
}

#[test]
fn every_way_of_opening_the_nodes_to_a_network_needs_a_key_and_an_operator() {
    let elsewhere = node("reporter", "").replace("127.0.0.1", "192.0.2.1");
    for more in
        ["[network]\ninterface = \"192.0.2.1\"", &node("reporter", "listen = \"0.0.0.0\""), &elsewhere]
    {
        assert_eq!(lacks(more, ""), ["a cluster key", "an [[operator]]"], "{more}");
        assert_eq!(lacks(more, "allow_unauthenticated_nodes = true"), ["an [[operator]]"], "{more}");
    }
}

#[test]
fn logons_need_passwords_and_tls_at_gateways_and_publishers() {
    let feed = "feed = \"239.255.42.9:32091\"\nfeed_format = \"wide\"\nmarket_fix";
    for (role, key) in [("gateway", "fix"), ("publisher", feed)] {
        let [plain, tls] = ["", "_tls"]
            .map(|ending| key_and_operator() + &node(role, &format!("{key}{ending} = \"[::]:9000\"")));
        assert_eq!(lacks(&plain, ""), ["passwords", "TLS"], "{role}");
        assert_eq!(lacks(&plain, "allow_unencrypted_logons = true"), ["passwords"], "{role}");
        assert_eq!(lacks(&format!("{plain}{PASSWORDS}"), "allow_unencrypted_api = true"), ["TLS"], "{role}");
        assert_eq!(lacks(&format!("{tls}{TLS}"), ""), ["passwords"], "{role}");
        assert_eq!(lacks(&format!("{tls}{PASSWORDS}{TLS}"), ""), [""; 0], "{role}");
        let certified = format!("{tls}{TLS}client_ca = \"clients.pem\"\n");
        assert_eq!(lacks(&certified, ""), [""; 0], "{role}");
        assert_eq!(
            lacks(&format!("{certified}client_certificate = \"optional\""), ""),
            ["passwords"],
            "{role}"
        );
    }
}

#[test]
fn a_web_node_needs_tls_unless_a_proxy_ends_it_which_its_status_shows() {
    let web = key_and_operator() + &node("web", "api = \"0.0.0.0:8080\"\nkeys = \"web.keys\"");
    assert_eq!(lacks(&web, ""), ["[web.tls]"]);
    assert_eq!(lacks(&format!("{web}{}", TLS.replace("fix", "web")), ""), [""; 0]);
    let behind_proxy = load(&web, "allow_unencrypted_api = true").unwrap();
    assert_eq!(behind_proxy.refusals(&behind_proxy.nodes), [""; 0]);
    assert_eq!(behind_proxy.concessions(behind_proxy.node("more").unwrap()), [Concession::UnencryptedApi]);
}

#[test]
fn no_exception_lets_listen_open_the_operators_api_without_tls() {
    let keys =
        "api = \"127.0.0.1:8080\"\nadmin = \"127.0.0.1:8090\"\nkeys = \"web.keys\"\nlisten = \"0.0.0.0\"";
    assert_eq!(
        lacks(&(key_and_operator() + &node("web", keys)), "allow_unencrypted_api = true"),
        ["[web.tls]"]
    );
}

#[test]
fn a_refusal_names_the_remedy_before_the_exception() {
    let configuration = load(&node("gateway", "fix = \"0.0.0.0:9000\""), "").unwrap();
    let refusal = configuration.refusals(&configuration.nodes).pop().unwrap();
    let [remedy, exception] =
        ["`fix_tls`", "allow_unencrypted_logons"].map(|words| refusal.find(words).unwrap());
    assert!(remedy < exception && refusal.contains("cluster.exceptions.toml"), "{refusal}");
}

#[test]
fn a_reloaded_file_cannot_admit_everyone_beyond_loopback() {
    let admits = |more: &str| load(&format!("[operators]\nopen = true\n{more}"), "").unwrap().admits_everyone;
    assert!(admits("") && !admits("[network]\nlisten = \"0.0.0.0\""));
}

#[test]
fn a_misspelt_exception_is_an_error_with_its_file() {
    let error = load("", "\u{feff}allow_unencrypted_logon = true\r\n").unwrap_err();
    assert!(
        error.contains("cluster.exceptions.toml")
            && error.contains("did you mean `allow_unencrypted_logons`"),
        "{error}"
    );
}
