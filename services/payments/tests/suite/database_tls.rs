//! Encrypted connections to PostgreSQL. On loopback, `psql` must agree with every result, except where rustls is
//! stricter about the form of a certificate.

use crate::support::Server;
use crate::support::network::{OTHER_HOST, is_in_own_network};
use crate::support::world::{World, free_address};
use payments::database::{Connection, DatabaseError};
use std::os::unix::fs::PermissionsExt;
use std::process::Command;
use test_support::skip::{has, needs};

const NEW_KEY: &str = "-nodes -newkey ec -pkeyopt ec_paramgen_curve:prime256v1";
const LOCALHOST: &str = "subjectAltName=DNS:localhost";
const ENCRYPTED: Option<bool> = Some(true);
const PLAIN: Option<bool> = Some(false);
const REJECTED: Option<bool> = None;
const IS_ENCRYPTED: &str = "SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()";

/// A directory with keys and certificates, among them the authorities `root` and `other`, which have the same name.
struct Certificates(tempfile::TempDir);

impl Certificates {
    fn new() -> Option<Self> {
        if !has("OpenSSL (apt-get install openssl)", "openssl", &["version"])
            || !has(needs::POSTGRESQL, "psql", &["--version"])
        {
            return None;
        }
        let files = Self(tempfile::tempdir().unwrap());
        files.self_signed("root", "authority");
        files.self_signed("other", "authority");
        Some(files)
    }

    fn openssl(&self, line: &str) -> String {
        let done =
            Command::new("openssl").args(line.split_whitespace()).current_dir(&self.0).output().unwrap();
        assert!(done.status.success(), "{line}: {}", String::from_utf8_lossy(&done.stderr));
        String::from_utf8(done.stdout).unwrap()
    }

    fn self_signed(&self, file: &str, name: &str) {
        self.openssl(&format!("req -x509 {NEW_KEY} -subj /CN={name} -keyout {file}.key -out {file}.crt"));
    }

    /// Without extensions, OpenSSL before 3.2 makes a certificate of version 1.
    fn issue(&self, file: &str, name: &str, issuer: &str, extensions: &str) {
        self.write("extensions", extensions);
        let extensions = if extensions.is_empty() { "" } else { "-extfile extensions" };
        self.openssl(&format!("req -new {NEW_KEY} -subj /CN={name} -keyout {file}.key -out {file}.csr"));
        self.openssl(&format!(
            "x509 -req -in {file}.csr -CA {issuer}.crt -CAkey {issuer}.key -CAcreateserial {extensions} -out {file}.crt"
        ));
    }

    fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.0.path().join(file)).unwrap()
    }

    fn write(&self, file: &str, content: &str) {
        std::fs::write(self.0.path().join(file), content).unwrap();
    }

    /// Starts a server with `server.crt`. `rule` is its line of `pg_hba.conf` for TCP.
    fn serve(&self, rule: &str) -> Option<Site<'_>> {
        self.serve_at("127.0.0.1", rule)
    }

    fn serve_at(&self, address: &str, rule: &str) -> Option<Site<'_>> {
        let listen = format!("listen_addresses={address}");
        let port = test_support::ports::free_port();
        let settings = [
            &*listen,
            "ssl=on",
            "ssl_cert_file=../server.crt",
            "ssl_key_file=../server.key",
            "ssl_ca_file=../root.crt",
        ];
        let [certificate, key, root] = ["server.crt", "server.key", "root.crt"].map(|file| self.read(file));
        let rules = format!("local all all trust\n{rule}\n");
        let files = [
            ("server.crt", &*certificate),
            ("server.key", &key),
            ("root.crt", &root),
            ("data/pg_hba.conf", &rules),
        ];
        let server = Server::start_with(port, &settings, &files)?;
        Some(Site { files: self, port, server })
    }
}

/// A running server.
struct Site<'a> {
    files: &'a Certificates,
    port: u16,
    server: Server,
}

const TRUST: &str = "host all all all trust";

impl Site<'_> {
    /// `~` in the query stands for the directory of the certificates.
    fn url(&self, host: &str, query: &str) -> String {
        let query = query.replace('~', self.files.0.path().to_str().unwrap());
        format!("postgres://postgres@{host}:{}/postgres?{query}", self.port)
    }

    /// Whether the connection is encrypted.
    fn connect(&self, host: &str, query: &str) -> Result<bool, DatabaseError> {
        Connection::open(&self.url(host, query))?.value(IS_ENCRYPTED, &[]).map(Option::unwrap)
    }

    fn check(&self, cases: &[(&str, &str, Option<bool>)]) {
        for (host, query, expected) in cases {
            let psql = Command::new("psql")
                .args(["-XAtw", &self.url(host, query), "-c", IS_ENCRYPTED])
                .output()
                .unwrap();
            let of_psql = psql.status.success().then_some(psql.stdout == b"t\n");
            assert_eq!(of_psql, *expected, "psql, {host} {query}: {}", String::from_utf8_lossy(&psql.stderr));
            let result = self.connect(host, query);
            assert_eq!(result.as_ref().ok(), expected.as_ref(), "{host} {query}: {result:?}");
            assert!(!result.is_err_and(|error| error.is_passing()), "{host} {query}: waiting does not help");
        }
    }

    /// Checks that the connection is rejected for good, and returns the options of the `openssl` command that the
    /// message recommends.
    fn remedy(&self, query: &str) -> String {
        let error = self.connect("localhost", query).unwrap_err();
        assert!(!error.is_passing(), "{query}: waiting does not help");
        let message = error.to_string();
        let Some((_, command)) = message.split_once("`openssl ") else { panic!("{query}: {message}") };
        command.split('`').next().unwrap().replace("HOST", "localhost")
    }

    /// What holds for every certificate that names `localhost` and leads to `root.crt`.
    fn check_modes(&self) {
        self.check(&[
            ("127.0.0.1", "", ENCRYPTED),
            ("127.0.0.1", "sslmode=disable", PLAIN),
            ("127.0.0.1", "sslmode=allow", PLAIN),
            ("127.0.0.1", "sslmode=require", ENCRYPTED),
            ("127.0.0.1", "sslmode=require&ssl_max_protocol_version=TLSv1.2", ENCRYPTED),
            ("127.0.0.1", "sslmode=prefer&sslrootcert=~/other.crt", PLAIN),
            ("127.0.0.1", "sslmode=require&sslrootcert=~/root.crt", ENCRYPTED),
            ("127.0.0.1", "sslmode=require&sslrootcert=~/other.crt", REJECTED),
            ("127.0.0.1", "sslmode=verify-ca&sslrootcert=~/root.crt", ENCRYPTED),
            ("127.0.0.1", "sslmode=verify-ca&sslrootcert=~/other.crt", REJECTED),
            ("127.0.0.1", "sslmode=verify-full&sslrootcert=~/root.crt", REJECTED),
            ("localhost", "sslmode=verify-full&sslrootcert=~/root.crt", ENCRYPTED),
            (
                "localhost",
                "sslmode=verify-full&sslrootcert=~/root.crt&ssl_max_protocol_version=TLSv1.2",
                ENCRYPTED,
            ),
            ("localhost", "sslmode=verify-full&sslrootcert=~/other.crt", REJECTED),
            ("localhost", "sslmode=verify-full&sslrootcert=~/missing.crt", REJECTED),
            ("localhost", "sslmode=verify-full", REJECTED),
        ]);
        // psql knows this value from version 16 on.
        let error = self.connect("localhost", "sslrootcert=system").unwrap_err().to_string();
        assert!(error.contains("certificate"), "{error}");
    }
}

#[test]
fn a_certificate_with_alternative_names_is_verified_as_sslmode_says() {
    let Some(files) = Certificates::new() else { return };
    files.issue("server", "ignored.example", "root", "subjectAltName=DNS:localhost,DNS:*.db.example");
    let Some(site) = files.serve(TRUST) else { return };
    site.check_modes();
    let verified = "hostaddr=127.0.0.1&sslmode=verify-full&sslrootcert=~/root.crt";
    site.check(&[
        ("one.db.example", verified, ENCRYPTED),
        ("a.b.db.example", verified, REJECTED),
        ("ignored.example", verified, REJECTED),
    ]);
    let local = format!("{}&sslmode=verify-full", site.server.address());
    assert!(Connection::open(&local).is_ok(), "sslmode does not apply to a Unix socket");

    files.write("index", "");
    files.write("number", "01\n");
    files.write("ca.cnf", "[ca]\ndefault_ca=own\n[own]\ndatabase=index\ncrlnumber=number\ndefault_md=sha256\ndefault_crl_days=9\n");
    for action in ["-gencrl -out empty.crl", "-revoke server.crt", "-gencrl -out revoked.crl"] {
        files.openssl(&format!("ca -config ca.cnf -cert root.crt -keyfile root.key {action}"));
    }
    site.check(&[
        ("localhost", "sslmode=verify-ca&sslrootcert=~/root.crt&sslcrl=~/empty.crl", ENCRYPTED),
        ("localhost", "sslmode=verify-ca&sslrootcert=~/root.crt&sslcrl=~/revoked.crl", REJECTED),
    ]);
}

#[test]
fn a_certificate_of_version_1_is_rejected_with_a_remedy_that_works() {
    let Some(files) = Certificates::new() else { return };
    files.issue("server", "localhost", "root", "");
    let Some(site) = files.serve(TRUST) else { return };
    let remedy = site.remedy("sslmode=verify-full&sslrootcert=~/root.crt");
    // OpenSSL 3.2 and later make only version 3, which the weaker modes accept.
    if files.openssl("x509 -in server.crt -noout -text").contains("Version: 1") {
        for query in [
            "sslmode=verify-ca&sslrootcert=~/root.crt",
            "sslmode=require",
            "sslmode=require&ssl_max_protocol_version=TLSv1.2",
        ] {
            assert_eq!(site.remedy(query), remedy);
        }
        assert_eq!(site.connect("localhost", "sslmode=prefer").ok(), PLAIN);
    }
    files.openssl(&format!("{remedy} -CA root.crt -CAkey root.key"));
    files.serve(TRUST).unwrap().check_modes();
}

#[test]
fn a_common_name_does_not_name_the_host() {
    let Some(files) = Certificates::new() else { return };
    files.issue("server", "localhost", "root", "basicConstraints=CA:FALSE");
    let Some(site) = files.serve(TRUST) else { return };
    assert!(site.remedy("sslmode=verify-full&sslrootcert=~/root.crt").contains("subjectAltName"));
    site.check(&[
        ("localhost", "sslmode=require", ENCRYPTED),
        ("localhost", "sslmode=verify-ca&sslrootcert=~/root.crt", ENCRYPTED),
        ("localhost", "sslmode=verify-ca&sslrootcert=~/other.crt", REJECTED),
    ]);
}

#[test]
fn an_authority_as_the_server_is_rejected_with_a_remedy_that_works() {
    let Some(files) = Certificates::new() else { return };
    files.self_signed("server", "localhost");
    files.write("root.crt", &files.read("server.crt"));
    let Some(site) = files.serve(TRUST) else { return };
    site.check(&[("localhost", "sslmode=require", ENCRYPTED)]);
    let remedy = site.remedy("sslmode=verify-full&sslrootcert=~/root.crt");
    assert_eq!(site.remedy("sslmode=verify-ca&sslrootcert=~/root.crt"), remedy);
    files.openssl(&remedy);
    files.write("root.crt", &files.read("server.crt"));
    files.serve(TRUST).unwrap().check_modes();
}

#[test]
fn only_an_authority_may_be_between_the_root_and_the_server() {
    for (extensions, expected) in [
        ("basicConstraints=critical,CA:TRUE", ENCRYPTED),
        ("basicConstraints=CA:FALSE", REJECTED),
        ("basicConstraints=CA:TRUE\nnameConstraints=permitted;DNS:other.example", REJECTED),
    ] {
        let Some(files) = Certificates::new() else { return };
        files.issue("middle", "middle", "root", extensions);
        files.issue("server", "db.example", "middle", "subjectAltName=DNS:db.example");
        files.write("server.crt", &(files.read("server.crt") + &files.read("middle.crt")));
        let Some(site) = files.serve(TRUST) else { return };
        site.check(&[
            ("db.example", "hostaddr=127.0.0.1&sslmode=verify-full&sslrootcert=~/root.crt", expected),
            ("db.example", "hostaddr=127.0.0.1&sslmode=verify-full&sslrootcert=~/other.crt", REJECTED),
        ]);
    }
}

#[test]
fn an_expired_certificate_is_rejected_if_it_is_verified() {
    let Some(files) = Certificates::new() else { return };
    files.issue("server", "localhost", "root", LOCALHOST);
    files.write("index", "");
    files.write("serial", "01\n");
    files.write("ca.cnf", "[ca]\ndefault_ca=own\n[own]\ndatabase=index\nserial=serial\nnew_certs_dir=.\ndefault_md=sha256\npolicy=any\n[any]\ncommonName=supplied\n");
    files.openssl("ca -batch -config ca.cnf -cert root.crt -keyfile root.key -startdate 200101000000Z -enddate 210101000000Z -extfile extensions -in server.csr -out server.crt");
    let Some(site) = files.serve(TRUST) else { return };
    site.check(&[
        ("localhost", "sslmode=require", ENCRYPTED),
        ("localhost", "sslmode=verify-ca&sslrootcert=~/root.crt", REJECTED),
    ]);
}

#[test]
fn a_client_logs_in_with_its_certificate() {
    let Some(files) = Certificates::new() else { return };
    files.issue("server", "localhost", "root", LOCALHOST);
    files.issue("plain", "postgres", "root", "");
    files.issue("client", "postgres", "root", "extendedKeyUsage=clientAuth");
    let Some(site) = files.serve("hostssl all all all cert") else { return };
    site.check(&[
        ("localhost", "sslmode=require", REJECTED),
        ("localhost", "sslcert=~/client.crt&sslkey=~/client.key", ENCRYPTED),
        ("localhost", "sslcert=~/plain.crt&sslkey=~/plain.key", ENCRYPTED),
        ("localhost", "sslmode=allow&sslcert=~/client.crt&sslkey=~/client.key", ENCRYPTED),
        ("localhost", "sslcert=~/client.crt&sslkey=~/plain.key", REJECTED),
    ]);
    std::fs::set_permissions(files.0.path().join("client.key"), std::fs::Permissions::from_mode(0o644))
        .unwrap();
    let error =
        site.connect("localhost", "sslcert=~/client.crt&sslkey=~/client.key").unwrap_err().to_string();
    assert!(error.contains("chmod o="), "{error}");
}

#[test]
fn a_password_is_bound_to_the_channel() {
    let Some(files) = Certificates::new() else { return };
    files.issue("server", "localhost", "root", LOCALHOST);
    let Some(site) = files.serve("host all all all scram-sha-256") else { return };
    let sql = "SET password_encryption = 'scram-sha-256'; ALTER ROLE postgres PASSWORD 'secret'";
    Connection::open(&site.server.address()).unwrap().batch(sql).unwrap();
    site.check(&[
        ("localhost", "password=secret&channel_binding=require", ENCRYPTED),
        ("localhost", "password=secret&channel_binding=require&sslmode=disable", REJECTED),
        ("localhost", "password=wrong", REJECTED),
    ]);
}

#[test]
fn a_server_on_another_host_is_verified_unless_it_is_on_a_private_link() {
    if !is_in_own_network(module_path!()) {
        return;
    }
    let Some(files) = Certificates::new() else { return };
    files.issue("server", "db", "root", &format!("subjectAltName=IP:{OTHER_HOST}"));
    let Some(site) = files.serve_at(OTHER_HOST, TRUST) else { return };
    assert!(site.connect(OTHER_HOST, "sslrootcert=~/root.crt").unwrap());
    assert!(site.connect("db.example", &format!("hostaddr={OTHER_HOST}&sslrootcert=~/root.crt")).is_err());
    assert!(site.connect(OTHER_HOST, "sslmode=require").unwrap());

    let port = test_support::ports::free_port();
    let rules = format!("local all all trust\n{TRUST}\n");
    let listen = format!("listen_addresses={OTHER_HOST}");
    let _without_tls = Server::start_with(port, &[&listen], &[("data/pg_hba.conf", &rules)]).unwrap();
    for url in [
        format!("postgres://postgres@{OTHER_HOST}:{port}/postgres"),
        site.url(OTHER_HOST, ""),
        site.url(OTHER_HOST, "sslrootcert=~/other.crt"),
        site.url(OTHER_HOST, "sslmode=prefer"),
        site.url(OTHER_HOST, "sslmode=disable"),
    ] {
        let sandbox = free_address();
        let mut world =
            World::prepare([free_address(), sandbox.clone(), format!("http://{sandbox}")], &url, &[], "");
        for command in ["check", "serve"] {
            let output = world.run(&[command]);
            let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            assert!(!output.status.success() && text.contains("sslmode=verify-full"), "{url}: {text}");
        }
        world.environment.push(("LOCKSTEP_SEND_UNENCRYPTED_TO", OTHER_HOST.to_owned()));
        world.output(&["check"]);
    }
}
