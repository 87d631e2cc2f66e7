//! PostgreSQL that is slow, silent, read-only or behind PgBouncer.

use crate::support::Server;
use crate::support::world::{TOKEN, World, free_address, json_of, pause};
use payments::database::{Connection, DatabaseError};
use payments::provider::Response;
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering::SeqCst};
use std::time::Duration;

/// Runs a test in a runtime. Connections block, so the server is started outside of it.
fn block_on<T>(test: impl Future<Output = T>) -> T {
    tokio::runtime::Runtime::new().unwrap().block_on(test)
}

fn number(connection: &mut Connection, sql: &'static str) -> Result<i64, DatabaseError> {
    connection.count(sql, &[])
}

fn contains(bytes: &[u8], text: &str) -> bool {
    bytes.windows(text.len()).any(|window| window == text.as_bytes())
}

/// What a relay between client and server does wrong.
#[derive(Default)]
struct Faults {
    /// Connections that were opened before this changed stay open and carry nothing.
    generation: AtomicU32,
    /// No connection carries anything.
    is_silent: AtomicBool,
    /// The next transaction that creates a checkout is committed, and the client is disconnected before the answer.
    loses_commit: AtomicBool,
}

/// Starts a relay to the server, and returns its `host:port`.
fn relay(server: &Server) -> (String, Arc<Faults>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let (address, socket) = (listener.local_addr().unwrap(), server.path(".s.PGSQL.5432"));
    let faults = Arc::new(Faults::default());
    let shared = Arc::clone(&faults);
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let Ok(server) = UnixStream::connect(&socket) else { return };
            let faults = Arc::clone(&shared);
            std::thread::spawn(move || carry(&client, &server, &faults));
        }
    });
    (address.to_string(), faults)
}

fn carry(mut client: &TcpStream, mut server: &UnixStream, faults: &Faults) {
    client.set_nodelay(true).unwrap();
    let generation = faults.generation.load(SeqCst);
    let works = || faults.generation.load(SeqCst) == generation && !faults.is_silent.load(SeqCst);
    let drops_answer = &AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(move || {
            let mut buffer = [0; 8192];
            while let Ok(length @ 1..) = server.read(&mut buffer) {
                if drops_answer.load(SeqCst) || (works() && client.write_all(&buffer[..length]).is_err()) {
                    break;
                }
            }
            if works() {
                let _ = client.shutdown(Shutdown::Both);
            }
        });
        let (mut buffer, mut is_doomed) = ([0; 8192], false);
        while let Ok(length @ 1..) = client.read(&mut buffer) {
            let bytes = &buffer[..length];
            is_doomed |=
                contains(bytes, "INSERT INTO payment_event") && faults.loses_commit.swap(false, SeqCst);
            drops_answer.store(is_doomed && contains(bytes, "COMMIT"), SeqCst);
            if works() && server.write_all(bytes).is_err() {
                break;
            }
        }
        let _ = server.shutdown(Shutdown::Both);
    });
}

fn url(hosts: &str) -> String {
    format!("postgres://postgres@{hosts}/postgres")
}

/// A service with a seller and a listener for metrics.
struct Service {
    world: World,
    metrics: String,
}

impl Service {
    async fn start(database: &str) -> Self {
        let mut world = World::start_on(database, &[], "").await;
        let (metrics, path) = (free_address(), world.directory.path().join("payments.toml"));
        let settings = std::fs::read_to_string(&path).unwrap();
        std::fs::write(path, format!("metrics = \"{metrics}\"\n{settings}")).unwrap();
        world.stop(1);
        world.restart(1);
        world.open_accounts(&["alice"]).await;
        let service = Self { world, metrics };
        service.wait_for_health(200).await;
        service
    }

    async fn probe(&self, path: &str) -> Result<Response, String> {
        self.world.http.send("GET", &format!("http://{}{path}", self.metrics), &[], String::new()).await
    }

    async fn wait_for_health(&self, status: u16) {
        let wait = async {
            while !self.probe("/healthz").await.is_ok_and(|response| response.status == status) {
                pause().await;
            }
        };
        let waited = tokio::time::timeout(Duration::from_secs(120), wait).await;
        assert!(waited.is_ok(), "/healthz never answers {status}: {}", self.world.log());
    }

    async fn assert_is_down(&self) {
        self.wait_for_health(503).await;
        let metrics = self.probe("/metrics").await.unwrap();
        assert!(contains(&metrics.body, "\npayments_database_up 0\n"));
    }

    /// Sends a checkout once.
    async fn order(&self, id: &str) -> (u16, Value) {
        let order = json!({"payment_order_id": format!("{id}-0"), "seller_account": "alice", "amount": "5.00", "currency": "EUR"});
        let body = json!({"checkout_id": id, "payment_orders": [order]}).to_string();
        let (url, token) = (format!("http://{}/v1/payments", self.world.service), format!("Bearer {TOKEN}"));
        let response = self.world.http.send("POST", &url, &[("authorization", &token)], body).await.unwrap();
        (response.status, json_of(&response))
    }
}

#[test]
fn a_lost_commit_is_reported_as_unknown_and_the_repeated_request_finds_its_result() {
    let Some(server) = Server::start() else { return };
    let (host, faults) = relay(&server);
    block_on(async {
        let service = Service::start(&url(&host)).await;
        faults.loses_commit.store(true, SeqCst);
        let (status, problem) = service.order("c-1").await;
        assert_eq!((status, &problem["code"]), (503, &json!("outcomeUnknown")), "{problem}");
        assert!(problem["detail"].as_str().unwrap().contains("repeat the same request"), "{problem}");
        assert_eq!(service.order("c-1").await.0, 200);
    });
}

#[test]
fn a_silent_database_is_reported_and_its_connections_are_replaced() {
    let Some(server) = Server::start() else { return };
    let (host, faults) = relay(&server);
    block_on(async {
        let service = Service::start(&url(&host)).await;
        faults.is_silent.store(true, SeqCst);
        service.assert_is_down().await;
        faults.generation.fetch_add(1, SeqCst);
        faults.is_silent.store(false, SeqCst);
        service.wait_for_health(200).await;
        service.world.sell("c-1", "alice", "5.00", Value::Null).await;
    });
}

#[test]
fn a_read_only_database_is_reported_and_its_connections_are_replaced() {
    let Some(server) = Server::start() else { return };
    let mut admin = Connection::open(&server.address()).unwrap();
    admin.batch("SET default_transaction_read_only = off").unwrap();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let service = runtime.block_on(Service::start(&server.address()));
    admin.batch("ALTER SYSTEM SET default_transaction_read_only = on").unwrap();
    admin.batch("SELECT pg_reload_conf()").unwrap();
    runtime.block_on(service.assert_is_down());
    let (status, problem) = runtime.block_on(service.order("c-1"));
    assert_eq!((status, &problem["code"]), (503, &json!("unavailable")), "{problem}");
    // Only new connections get this setting.
    admin.batch("ALTER ROLE postgres SET default_transaction_read_only = off").unwrap();
    runtime.block_on(service.wait_for_health(200));
    assert_eq!(runtime.block_on(service.order("c-1")).0, 201);
}

#[test]
fn a_connection_is_replaced_between_transactions_and_never_within_one() {
    let Some(server) = Server::start() else { return };
    let (host, faults) = relay(&server);
    let mut connection = Connection::open(&url(&host)).unwrap();
    connection.batch("CREATE TABLE t (n BIGINT)").unwrap();
    assert!(connection.batch("SELECT pg_terminate_backend(pg_backend_pid())").unwrap_err().may_pass());
    let interrupted = connection.transaction(|connection| {
        connection.batch("INSERT INTO t VALUES (1)")?;
        connection.set_time_limit(Duration::from_secs(2))?;
        faults.generation.fetch_add(1, SeqCst);
        assert!(connection.batch("INSERT INTO t VALUES (2)").unwrap_err().may_pass());
        connection.batch("INSERT INTO t VALUES (3)")
    });
    assert!(matches!(interrupted, Err(DatabaseError::Unavailable(_))), "{interrupted:?}");
    connection.set_time_limit(Duration::from_secs(60)).unwrap();
    assert_eq!(connection.transaction(|connection| number(connection, "SELECT COUNT(*) FROM t")).unwrap(), 0);
}

#[test]
fn a_silent_host_is_skipped() {
    let Some(server) = Server::start() else { return };
    let ((silent, faults), (good, _)) = (relay(&server), relay(&server));
    faults.is_silent.store(true, SeqCst);
    let mut connection = Connection::open(&url(&format!("{silent},{good}"))).unwrap();
    assert_eq!(number(&mut connection, "SELECT 1").unwrap(), 1);
}

#[test]
fn slow_statements_are_cancelled_and_an_idle_transaction_loses_its_locks() {
    let Some(server) = Server::start() else { return };
    let [mut slow, mut other] = [(); 2].map(|()| Connection::open(&server.address()).unwrap());
    slow.set_time_limit(Duration::from_secs(1)).unwrap();
    let sleep = "SELECT pg_advisory_xact_lock(1), pg_sleep(3600)";
    assert!(slow.transaction(|slow| slow.batch(sleep)).unwrap_err().may_pass());
    assert!(slow.batch(sleep).unwrap_err().may_pass());
    other.batch("SELECT pg_advisory_xact_lock(1)").unwrap();
    let idle = slow.transaction(|slow| {
        slow.lock("account")?;
        other.transaction(|other| other.lock("account"))
    });
    assert!(idle.unwrap_err().may_pass());
}

#[test]
fn a_transaction_with_an_ignored_error_is_not_reported_as_committed() {
    let Some(server) = Server::start() else { return };
    let mut connection = Connection::open(&server.address()).unwrap();
    let result = connection
        .transaction(|connection| Ok::<_, DatabaseError>(connection.batch("SELECT 1 / 0").is_err()));
    assert!(result.is_err(), "{result:?}");
    assert_eq!(number(&mut connection, "SELECT 1").unwrap(), 1);
}

#[test]
fn a_zero_byte_is_stored_as_a_replacement_character() {
    let Some(server) = Server::start() else { return };
    let mut connection = Connection::open(&server.address()).unwrap();
    connection.batch("CREATE TABLE t (answer TEXT)").unwrap();
    let answer = ["200 ok\0'\\".into()];
    connection.execute("INSERT INTO t VALUES ($1)", &answer).unwrap();
    let row = connection.query_one("SELECT answer FROM t WHERE answer = $1", &answer).unwrap().unwrap();
    assert_eq!(row.get::<String>("answer").unwrap(), "200 ok\u{fffd}'\\");
}

struct PgBouncer(Child);

impl PgBouncer {
    /// Starts it in transaction mode with two server connections, and returns its URL too.
    fn start(server: &Server) -> Option<(Self, String)> {
        let (address, home) = (free_address(), server.path(""));
        let settings = format!(
            "[databases]\npostgres = host={} user=postgres\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {}\n\
             unix_socket_dir =\nauth_type = any\npool_mode = transaction\ndefault_pool_size = 2\nserver_round_robin = 1\n",
            home.display(),
            address.rsplit(':').next().unwrap()
        );
        std::fs::write(server.path("pgbouncer.ini"), settings).unwrap();
        // It refuses to run as root, like the server.
        let owner = std::fs::metadata(&home).unwrap();
        let process = ["pgbouncer", "/usr/sbin/pgbouncer"].iter().find_map(|program| {
            let mut command = Command::new(program);
            command
                .arg(server.path("pgbouncer.ini"))
                .uid(owner.uid())
                .gid(owner.gid())
                .stderr(Stdio::null())
                .spawn()
                .ok()
        });
        let mut bouncer = Self(process?);
        while TcpStream::connect(&address).is_err() {
            assert_eq!(bouncer.0.try_wait().unwrap(), None, "pgbouncer has exited");
            std::thread::park_timeout(Duration::from_millis(20));
        }
        Some((bouncer, url(&address)))
    }
}

impl Drop for PgBouncer {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn payments_work_through_pgbouncer_in_transaction_mode_and_leave_no_session_state() {
    let Some(server) = Server::start() else { return };
    let Some((_bouncer, url)) = PgBouncer::start(&server) else {
        return test_support::skip::skip("PgBouncer (apt-get install pgbouncer)");
    };
    block_on(async {
        let service = Service::start(&url).await;
        let ids: Vec<String> = (0..8).map(|index| format!("c-{index}")).collect();
        for (status, answer) in futures_util::future::join_all(ids.iter().map(|id| service.order(id))).await {
            assert_eq!(status, 201, "{answer}");
        }
        service.world.sell("paid", "alice", "12.50", Value::Null).await;
        service.world.wait_for_balance("alice", "12.50").await;
        assert!(service.world.output(&["list"]).contains("c-7"));
        assert!(!service.world.log().contains("db error"), "{}", service.world.log());
    });
    let mut connection = Connection::open(&url).unwrap();
    for _ in 0..4 {
        let sql = "SELECT (SELECT COUNT(*) FROM pg_prepared_statements) + COUNT(*) FROM pg_settings
                   WHERE name LIKE '%timeout' AND source = 'session'";
        assert_eq!(number(&mut connection, sql).unwrap(), 0);
    }
}
