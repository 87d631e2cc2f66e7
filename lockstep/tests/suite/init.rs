//! What `lockstep init` writes for dedicated hosts, and the commands that change it. No node is started.

use exchange_config::ExchangeConfiguration as _;
use node::Configuration;
use secrets::Subject;
use std::process::Command;
use tempfile::TempDir;

const HOSTS: &str = "--shape three-hosts --hosts 192.0.2.1,192.0.2.2,192.0.2.3";

struct Folder(TempDir);

impl Folder {
    fn init(options: &str) -> (Self, String) {
        let folder = Self(TempDir::new().unwrap());
        let printed = folder.run(format!("init {options}").trim()).unwrap();
        (folder, printed)
    }

    fn run(&self, line: &str) -> Result<String, String> {
        let mut command = Command::new(env!("CARGO_BIN_EXE_lockstep"));
        let done = command.args(line.split(' ')).current_dir(self.0.path()).output().unwrap();
        let text = String::from_utf8([done.stdout, done.stderr].concat()).unwrap();
        if done.status.success() { Ok(text) } else { Err(text) }
    }

    fn configuration(&self) -> Configuration {
        Configuration::load(&self.0.path().join("cluster.toml")).unwrap()
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.0.path().join(name), text).unwrap();
    }

    fn certificate(&self) -> Subject {
        Subject::read(&self.0.path().join("gateways.pem")).unwrap()
    }
}

#[test]
fn hosts_get_every_protection_and_money_only_on_request() {
    for kind in [HOSTS, "--hosts 192.0.2.1", "--wallet --hosts 192.0.2.1"] {
        for example in ["", " --example"] {
            let configuration = Folder::init(&format!("{kind}{example}")).0.configuration();
            assert!(!configuration.is_on_loopback());
            assert_eq!(configuration.refusals(&configuration.nodes), [""; 0], "{kind}");
            assert_eq!(configuration.venue().accounts.is_empty(), example.is_empty(), "{kind}");
        }
    }
}

#[test]
fn every_cluster_has_a_name_of_its_own() {
    let [one, other] = [(); 2].map(|()| Folder::init("").0.configuration().name);
    assert_ne!(one, other);
}

#[test]
fn aeron_needs_an_exception_that_init_leaves_to_the_operator() {
    let (folder, printed) = Folder::init(&format!("{HOSTS} --transport aeron"));
    let exception = "allow_unauthenticated_nodes = true";
    assert!(printed.contains(exception), "{printed}");
    assert!(folder.run("check").unwrap_err().contains(exception));
    folder.write("cluster.exceptions.toml", exception);
    let configuration = folder.configuration();
    assert_eq!(configuration.refusals(&configuration.nodes), [""; 0]);
}

#[test]
fn check_lists_what_nodes_would_refuse_in_a_secure_cluster_of_the_last_release() {
    let (folder, _) = Folder::init("--wallet --example --hosts 192.0.2.1");
    let text = folder.read("cluster.toml").replace("fix_tls", "fix");
    let (tls, nodes) = (text.find("[fix.tls]").unwrap(), text.find("[[node]]").unwrap());
    folder.write("cluster.toml", &format!("{}{}", &text[..tls], &text[nodes..]));
    let refused = folder.run("check").unwrap_err();
    for words in
        ["gateway-1 listens at 192.0.2.1:9878 without TLS", "without [web.tls]", "without web.gateway_ca"]
    {
        assert!(refused.contains(words), "{refused}");
    }
    assert_eq!(refused.matches("\n- ").count(), 3, "{refused}");
}

#[test]
fn a_renewal_and_new_hosts_keep_the_authority_and_the_further_names() {
    let (folder, _) = Folder::init(&format!("{HOSTS} --transport unicast"));
    let (authority, first) = (folder.read("ca.pem"), folder.certificate());
    folder.run("certificates --names venue.example").unwrap();
    assert_ne!(folder.certificate().public_key, first.public_key);

    std::fs::rename(folder.0.path().join("ca-key.pem"), folder.0.path().join("safe.pem")).unwrap();
    assert!(folder.run("certificates").unwrap_err().contains("--authority-key"));
    let (add, before) = ("add-hosts 192.0.2.4,192.0.2.5 --authority-key", folder.read("cluster.toml"));
    assert!(folder.run(&format!("{add} gateways-key.pem")).unwrap_err().contains("is not the key of"));
    assert_eq!(folder.read("cluster.toml"), before);
    folder.run(&format!("{add} safe.pem")).unwrap();
    folder.run("certificates --authority-key safe.pem").unwrap();
    let names = folder.certificate().names;
    assert!(
        ["venue.example", "192.0.2.1", "192.0.2.5"].iter().all(|name| names.contains(&(*name).to_owned())),
        "{names:?}"
    );
    assert_eq!(folder.read("ca.pem"), authority);
    secrets::server_config(&folder.configuration().fix.tls.unwrap()).unwrap();
}
