//! Reports in a bucket are written, found again and replaced. The store is a small S3 server of this test,
//! which understands three requests and keeps everything in memory.

use bytes::Bytes;
use follower::EventPosition;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use node::Shutdown;
use node::configuration::Destination;
use reporter::file::{EventRange, write};
use reporter::parts::File;
use reporter::records::Transfer;
use reporter::table::TableData;
use reporter::{Store, StoreError};
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::fmt::Display;
use std::net::SocketAddr;
use std::process::Command;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use test_support::skip::{needs, skip};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;
use wire::{Outbound, Position};

/// The environment variable that tells the test's child process where the bucket is.
const BUCKET_VARIABLE: &str = "REPORTS_OF_THIS_TEST";

type Objects = Arc<Mutex<BTreeMap<String, Bytes>>>;

/// The answer to a list request: objects with the prefix or, if a delimiter is given, the next folders.
fn listed(objects: &BTreeMap<String, Bytes>, query: &str) -> String {
    let value = |key: &str| {
        let value =
            query.split('&').find_map(|pair| pair.strip_prefix(key)?.strip_prefix('=')).unwrap_or_default();
        value.replace("%2F", "/").replace("%3D", "=")
    };
    let (prefix, folders) = (value("prefix"), !value("delimiter").is_empty());
    let (mut text, mut seen) = (String::new(), BTreeSet::new());
    for (key, bytes) in objects {
        let Some(rest) = key.strip_prefix(&prefix) else { continue };
        match rest.split_once('/') {
            Some((folder, _)) if folders => {
                if seen.insert(folder) {
                    text += &format!("<CommonPrefixes><Prefix>{prefix}{folder}/</Prefix></CommonPrefixes>");
                }
            }
            _ => {
                let (size, time) = (bytes.len(), "2026-12-19T10:00:00.000Z");
                text += &format!(
                    "<Contents><Key>{key}</Key><Size>{size}</Size><LastModified>{time}</LastModified><ETag>\"1\"</ETag></Contents>"
                );
            }
        }
    }
    format!(
        "<?xml version=\"1.0\"?><ListBucketResult><IsTruncated>false</IsTruncated>{text}</ListBucketResult>"
    )
}

/// How the test's store behaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Behaviour {
    /// Correctly.
    Correct,
    /// With delays, and overloaded now and then.
    Slow,
    /// It accepts connections and never answers.
    NoAnswer,
    /// It begins an answer and never completes it.
    Stalled,
    /// It refuses the keys.
    Forbidding,
}

async fn answer(objects: Objects, request: Request<Incoming>) -> Result<Response<Full<Bytes>>, Infallible> {
    let signed = request
        .headers()
        .get("authorization")
        .is_some_and(|value| value.as_bytes().starts_with(b"AWS4-HMAC-SHA256"));
    let (method, uri) = (request.method().clone(), request.uri().clone());
    let key = uri.path().strip_prefix("/venue/").unwrap_or_default().replace("%3D", "=");
    let body = request.into_body().collect().await.unwrap().to_bytes();
    let mut objects = objects.lock().unwrap();
    let found = match (method, key.as_str()) {
        _ if !signed => None,
        (Method::GET, "") => Some(listed(&objects, uri.query().unwrap_or_default()).into()),
        (Method::GET, key) => objects.get(key).cloned(),
        (Method::PUT, key) => {
            objects.insert(key.to_owned(), body);
            Some(Bytes::new())
        }
        _ => None,
    };
    let status = if found.is_some() { StatusCode::OK } else { StatusCode::NOT_FOUND };
    let answer = Response::builder().status(status).header("ETag", "\"1\"");
    let answer = answer.header("Last-Modified", "Sat, 19 Dec 2026 10:00:00 GMT");
    Ok(answer.body(Full::new(found.unwrap_or_default())).unwrap())
}

fn file(folder: &str, upto: u64) -> File {
    let place = EventPosition { outbound: Outbound(upto), cause: Position::GENESIS };
    let stretch = EventRange { cluster: 7, from: Outbound(5), upto: place };
    let bytes = write(&TableData::of::<Transfer>(), stretch).unwrap().into();
    File { path: format!("{folder}/00000000000000000005.parquet"), bytes }
}

/// Answers one request with this behaviour.
async fn behave(
    behaviour: Behaviour,
    count: Arc<AtomicU32>,
    objects: Objects,
    request: Request<Incoming>,
) -> Result<Response<Full<Bytes>>, Infallible> {
    let refused = |status: StatusCode| {
        let body = "<Error><Code>AccessDenied</Code><Message>not with this key</Message></Error>";
        Ok(Response::builder().status(status).body(Full::new(body.into())).unwrap())
    };
    match behaviour {
        Behaviour::Correct => {}
        Behaviour::Slow => {
            tokio::time::sleep(Duration::from_millis(100)).await;
            if count.fetch_add(1, Ordering::Relaxed) % 3 == 1 {
                return refused(StatusCode::SERVICE_UNAVAILABLE);
            }
        }
        Behaviour::NoAnswer | Behaviour::Stalled => std::future::pending::<()>().await,
        Behaviour::Forbidding => return refused(StatusCode::FORBIDDEN),
    }
    answer(objects, request).await
}

/// Starts a store for one test. It ends with the test's process.
fn serve(behaviour: Behaviour) -> (SocketAddr, Objects) {
    serve_at("127.0.0.1:0", behaviour).unwrap()
}

fn serve_at(address: &str, behaviour: Behaviour) -> std::io::Result<(SocketAddr, Objects)> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let listener = runtime.block_on(TcpListener::bind(address))?;
    let (address, objects) = (listener.local_addr().unwrap(), Objects::default());
    let (kept, count) = (Arc::clone(&objects), Arc::<AtomicU32>::default());
    std::thread::spawn(move || {
        runtime.block_on(async {
            loop {
                let (mut stream, _) = listener.accept().await.unwrap();
                if behaviour == Behaviour::Stalled {
                    tokio::spawn(async move {
                        stream.read_exact(&mut [0; 16]).await.unwrap();
                        let begun = b"HTTP/1.1 200 OK\r\nContent-Length: 1000\r\n\r\n<?xml";
                        stream.write_all(begun).await.unwrap();
                        std::future::pending::<()>().await;
                    });
                    continue;
                }
                let (objects, count) = (Arc::clone(&kept), Arc::clone(&count));
                let service = service_fn(move |request| {
                    behave(behaviour, Arc::clone(&count), Arc::clone(&objects), request)
                });
                tokio::spawn(
                    hyper::server::conn::http1::Builder::new()
                        .serve_connection(TokioIo::new(stream), service),
                );
            }
        });
    });
    Ok((address, objects))
}

/// Runs another test of this file in a child process, since the environment selects the bucket and each
/// process has one environment. Prints its output.
fn run_client(test: &str, address: impl Display, patience: &str) {
    run_client_with(test, address, patience, "true");
}

fn run_client_with(test: &str, address: impl Display, patience: &str, allow_http: &str) {
    let client = Command::new(std::env::current_exe().unwrap())
        .args([
            &test_support::own_process::test_name(module_path!(), test),
            "--exact",
            "--ignored",
            "--nocapture",
        ])
        .envs([
            (BUCKET_VARIABLE, "s3://venue/archive"),
            ("AWS_ENDPOINT", &format!("http://{address}")),
            ("AWS_ALLOW_HTTP", allow_http),
            ("AWS_TIMEOUT", patience),
        ])
        .envs([
            ("AWS_REGION", "here"),
            ("AWS_ACCESS_KEY_ID", "somebody"),
            ("AWS_SECRET_ACCESS_KEY", "secret"),
        ])
        .output()
        .unwrap();
    let message =
        format!("{}{}", String::from_utf8_lossy(&client.stdout), String::from_utf8_lossy(&client.stderr));
    assert!(client.status.success(), "{message}");
    assert!(message.contains("1 passed"), "{test} is there: {message}");
}

#[test]
fn a_bucket_is_written_and_continued_even_if_it_is_slow() {
    for behaviour in [Behaviour::Correct, Behaviour::Slow] {
        let (address, objects) = serve(behaviour);
        run_client("client_of_a_working_store", address, "30s");
        let keys: Vec<_> = objects.lock().unwrap().keys().cloned().collect();
        let key = |table| format!("archive/{table}/day=2026-12-19/00000000000000000005.parquet");
        assert_eq!(keys, [key("orders"), key("transfers")], "{behaviour:?}");
    }
}

#[test]
fn a_bucket_can_be_at_a_name_or_an_ipv6_address() {
    let (address, objects) = serve(Behaviour::Correct);
    run_client("client_of_a_working_store", format_args!("localhost:{}", address.port()), "30s");
    assert_eq!(objects.lock().unwrap().len(), 2);
    match serve_at("[::1]:0", Behaviour::Correct) {
        Ok((address, objects)) => {
            run_client("client_of_a_working_store", address, "30s");
            assert_eq!(objects.lock().unwrap().len(), 2);
        }
        Err(_) => skip(needs::IPV6),
    }
}

#[test]
fn a_store_that_never_answers_is_abandoned_with_an_error() {
    for behaviour in [Behaviour::NoAnswer, Behaviour::Stalled] {
        run_client("client_of_a_silent_store", serve(behaviour).0, "300ms");
    }
}

#[test]
#[ignore = "started by the test above"]
fn client_of_a_silent_store() {
    let store = Store::open(&Destination::Url(std::env::var(BUCKET_VARIABLE).unwrap())).unwrap();
    let error = store.progress(7).unwrap_err();
    let message = format!("{:#}", anyhow::Error::from(error));
    assert!(message.contains("has not answered for 300ms"), "{message}");
    assert!(store.progress(7).unwrap_err().may_pass());
    // A process that is to stop does not wait for the store.
    let shutdown = Shutdown::default();
    shutdown.request();
    let error = store.until(shutdown).write(&[file("orders/day=2026-12-19", 8)]).unwrap_err();
    assert!(matches!(error, StoreError::Refused { .. }), "{error}");
}

#[test]
fn a_store_that_refuses_the_keys_is_not_retried() {
    run_client("client_of_a_store_that_refuses_its_keys", serve(Behaviour::Forbidding).0, "30s");
}

#[test]
#[ignore = "started by the test above"]
fn client_of_a_store_that_refuses_its_keys() {
    let store = Store::open(&Destination::Url(std::env::var(BUCKET_VARIABLE).unwrap())).unwrap();
    let error = store.progress(7).unwrap_err();
    assert!(!error.may_pass(), "{error}");
    let message = error.to_string();
    assert!(
        message.contains("403: not with this key") && message.contains("AWS_SECRET_ACCESS_KEY"),
        "{message}"
    );
}

#[test]
#[ignore = "started by the test above"]
fn client_of_a_working_store() {
    let url = std::env::var(BUCKET_VARIABLE).unwrap();
    let open = || Store::open(&Destination::Url(url.clone())).unwrap();
    let store = open();
    assert_eq!(store.progress(7).unwrap(), Default::default());
    store.write(&[file("transfers/day=2026-12-19", 9), file("orders/day=2026-12-19", 8)]).unwrap();
    store.write(&[file("transfers/day=2026-12-19", 12)]).unwrap();
    let written = open().progress(7).unwrap();
    assert_eq!((written.from, written.upto.outbound), (Outbound(5), Outbound(12)));
    assert!(matches!(store.progress(8), Err(StoreError::OtherCluster { found: 7, .. })));
}

#[test]
fn a_store_without_tls_needs_permission() {
    run_client_with("client_of_a_store_without_tls", serve(Behaviour::Correct).0, "30s", "false");
}

#[test]
#[ignore = "started by the test above"]
fn client_of_a_store_without_tls() {
    let error = Store::open(&Destination::Url(std::env::var(BUCKET_VARIABLE).unwrap())).unwrap_err();
    assert!(!error.may_pass() && error.to_string().contains("AWS_ALLOW_HTTP=true"), "{error}");
}

#[test]
fn an_invalid_store_is_rejected_with_the_expected_format() {
    let error = Store::open(&Destination::Url("ftp://venue".to_owned())).unwrap_err().to_string();
    assert!(error.contains("ftp://venue") && error.contains("s3://bucket/folder"), "{error}");
}
