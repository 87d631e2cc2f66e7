//! Encrypted connections to PostgreSQL, with each `sslmode`.

#![allow(clippy::print_stderr, reason = "why a test was skipped must be seen")]

use crate::support;
use payments::database::{Connection, DatabaseError};
use std::net::TcpListener;

/// Whether the connection to this address is encrypted.
fn is_encrypted(address: &str) -> Result<bool, DatabaseError> {
    let mut connection = Connection::open(address)?;
    let row = connection.query_one("SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()", &[])?;
    row.unwrap().get(0)
}

#[test]
fn a_server_is_verified_as_far_as_the_address_asks_for() {
    let rcgen::CertifiedKey { cert, signing_key } =
        rcgen::generate_simple_self_signed(vec!["localhost".to_owned()]).unwrap();
    let (certificate, key) = (cert.pem(), signing_key.serialize_pem());
    let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    let settings =
        ["listen_addresses=127.0.0.1", "ssl=on", "ssl_cert_file=../server.pem", "ssl_key_file=../server.key"];
    let files = [("server.pem", certificate.as_str()), ("server.key", key.as_str())];
    let Some(server) = support::Server::start_with(port, &settings, &files) else {
        eprintln!("skipped: initdb and postgres are not installed");
        return;
    };
    let root = server.path("server.pem").display().to_string().replace('/', "%2F");
    let address = |host: &str, more: &str| format!("postgres://postgres@{host}:{port}/postgres{more}");
    for (host, more, expected) in [
        ("127.0.0.1", String::new(), true),
        ("127.0.0.1", "?sslmode=disable".to_owned(), false),
        ("127.0.0.1", "?sslmode=require".to_owned(), true),
        ("127.0.0.1", format!("?sslmode=verify-ca&sslrootcert={root}"), true),
        ("localhost", format!("?sslmode=verify-full&sslrootcert={root}"), true),
    ] {
        assert_eq!(is_encrypted(&address(host, &more)).unwrap(), expected, "{host} {more}");
    }
    for (host, more) in [
        // The certificate names another host, or has an unknown authority.
        ("127.0.0.1", format!("?sslmode=verify-full&sslrootcert={root}")),
        ("localhost", "?sslmode=verify-full".to_owned()),
        ("localhost", "?sslmode=verify-full&sslrootcert=no-such-file".to_owned()),
    ] {
        let error = is_encrypted(&address(host, &more)).unwrap_err().to_string();
        assert!(error.contains("certificate") || error.contains("sslrootcert"), "{host} {more}: {error}");
    }
}
