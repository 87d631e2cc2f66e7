//! One connection to PostgreSQL, with a time limit on every wait.
//!
//! No state on the server outlives a transaction: statements are unnamed, and settings and locks are local to
//! the transaction. That is what PgBouncer's transaction mode requires.

use super::address::{Address, CONNECT_TIMEOUT, Roots, TlsSettings, needs_tls};
use super::{DatabaseError, Row, Value, tls};
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::{Handle, Runtime};
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_postgres::config::{Host, SslMode};
use tokio_postgres::error::SqlState;
use tokio_postgres::types::{Format, IsNull, ToSql, Type, to_sql_checked};
use tokio_postgres::{Client, Config, SimpleQueryMessage};
use tokio_postgres_rustls::MakeRustlsConnect;

/// The default statement timeout. It is long because command-line tools may process whole tables.
const DEFAULT_TIME_LIMIT: Duration = Duration::from_secs(600);
/// How long a server may take to start a transaction, or to report that a statement has exceeded its limit.
const RESPONSE_TIME: Duration = Duration::from_secs(5);
/// How long to wait while a connection is closed or a statement cancelled.
const FAREWELL_TIME: Duration = Duration::from_secs(1);

/// A connection to PostgreSQL. It reconnects when a transaction begins, and never within one.
pub struct PostgresConnection {
    url: String,
    /// Always `Some` until `drop` takes it.
    runtime: Option<Runtime>,
    /// `None` after a failure that makes the connection useless.
    session: Option<Session>,
    time_limit: Duration,
    is_in_transaction: bool,
}

struct Session {
    client: Client,
    connector: MakeRustlsConnect,
    /// The background task that reads and writes the connection's socket.
    driver: JoinHandle<()>,
}

impl PostgresConnection {
    pub(super) fn open(url: &str) -> Result<Self, DatabaseError> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| DatabaseError::Unavailable(error.to_string()))?;
        let mut connection = Self {
            url: url.to_owned(),
            runtime: Some(runtime),
            session: None,
            time_limit: DEFAULT_TIME_LIMIT,
            is_in_transaction: false,
        };
        connection.connect()?;
        Ok(connection)
    }

    fn connect(&mut self) -> Result<(), DatabaseError> {
        let address = Address::parse(&self.url, |name| std::env::var(name).ok())?;
        let runtime = self.runtime.as_ref().ok_or_else(closed)?;
        let mut result = Err(closed());
        for host in &address.hosts {
            result = runtime.block_on(connect_to_host(host.clone(), &address));
            if result.is_ok() {
                break;
            }
        }
        self.session = Some(result?);
        Ok(())
    }

    pub(super) fn is_closed(&self) -> bool {
        self.session.as_ref().is_none_or(|session| session.client.is_closed())
    }

    /// Drops the connection, which makes the server roll its transaction back.
    fn discard(&mut self) {
        if let (Some(session), Some(runtime)) = (self.session.take(), &self.runtime) {
            session.driver.abort();
            // Drive the runtime, because the aborted task closes the socket only when it is polled.
            let _ = runtime.block_on(session.driver);
        }
    }

    /// Sends a request and waits for its answer.
    fn request<T>(
        &mut self,
        limit: Duration,
        request: impl AsyncFnOnce(&Client) -> Result<T, tokio_postgres::Error>,
    ) -> Result<T, DatabaseError> {
        let (Some(session), Some(runtime)) = (&self.session, &self.runtime) else { return Err(closed()) };
        let error = match runtime.block_on(async { timeout(limit, request(&session.client)).await }) {
            Ok(Ok(answer)) => return Ok(answer),
            Ok(Err(error)) if error.code() != Some(&SqlState::READ_ONLY_SQL_TRANSACTION) => {
                return Err(error.into());
            }
            Ok(Err(error)) => error.into(),
            Err(_) => {
                // The server-side timeout is set only inside transactions. Outside one, cancel the query or
                // it would keep running.
                if !self.is_in_transaction {
                    let (token, connector) = (session.client.cancel_token(), session.connector.clone());
                    let _ = runtime
                        .block_on(async { timeout(FAREWELL_TIME, token.cancel_query(connector)).await });
                }
                silent(limit)
            }
        };
        self.discard();
        Err(error)
    }

    fn statement_limit(&self) -> Duration {
        self.time_limit.saturating_add(if self.is_in_transaction { RESPONSE_TIME } else { Duration::ZERO })
    }

    /// SQL that sets the transaction's timeouts. The idle timeout frees the locks of a client that has
    /// vanished.
    fn limit_settings(&self) -> String {
        let milliseconds = self.time_limit.as_millis().clamp(1, i32::MAX.unsigned_abs().into());
        format!(
            "SET LOCAL statement_timeout = {milliseconds}; SET LOCAL idle_in_transaction_session_timeout = {milliseconds}"
        )
    }

    pub(super) fn set_time_limit(&mut self, limit: Duration) -> Result<(), DatabaseError> {
        self.time_limit = limit;
        if self.is_in_transaction { self.batch(&self.limit_settings()) } else { Ok(()) }
    }

    /// Begins a transaction, reconnecting first if the connection is closed, unresponsive or read-only.
    pub(super) fn begin(&mut self) -> Result<(), DatabaseError> {
        if self.session.is_some() {
            match self.try_begin() {
                Ok(()) => return Ok(()),
                Err(error) => tracing::warn!("a database connection is replaced: {error}"),
            }
        }
        self.connect()?;
        self.try_begin()
    }

    fn try_begin(&mut self) -> Result<(), DatabaseError> {
        // Force READ COMMITTED regardless of the server's default. A read after taking a lock must see what
        // the previous holder committed.
        let sql = format!(
            "BEGIN ISOLATION LEVEL READ COMMITTED; {}; SHOW transaction_read_only",
            self.limit_settings()
        );
        self.is_in_transaction = true;
        let is_on = |message: &SimpleQueryMessage| matches!(message, SimpleQueryMessage::Row(row) if row.get(0) == Some("on"));
        let error = match self.request(RESPONSE_TIME, async |client| client.simple_query(&sql).await) {
            Ok(answer) if !answer.iter().any(is_on) => return Ok(()),
            Ok(_) => DatabaseError::Unavailable("it is read-only".to_owned()),
            Err(error) => error,
        };
        self.is_in_transaction = false;
        self.discard();
        Err(error)
    }

    pub(super) fn commit(&mut self) -> Result<(), DatabaseError> {
        // In an aborted transaction, a bare COMMIT rolls back but reports success. The SELECT turns that case
        // into an error.
        self.batch("SELECT 1; COMMIT")?;
        self.is_in_transaction = false;
        Ok(())
    }

    pub(super) fn roll_back(&mut self) {
        if self.request(RESPONSE_TIME, async |client| client.batch_execute("ROLLBACK").await).is_err() {
            self.discard();
        }
        self.is_in_transaction = false;
    }

    pub(super) fn batch(&mut self, sql: &str) -> Result<(), DatabaseError> {
        self.request(self.statement_limit(), async |client| client.batch_execute(sql).await)
    }

    pub(super) fn execute(&mut self, sql: &str, parameters: &[Value]) -> Result<u64, DatabaseError> {
        self.request(self.statement_limit(), async |client| {
            client.execute_typed(sql, &untyped(parameters)).await
        })
    }

    pub(super) fn query(&mut self, sql: &str, parameters: &[Value]) -> Result<Vec<Row>, DatabaseError> {
        let rows = self.request(self.statement_limit(), async |client| {
            client.query_typed(sql, &untyped(parameters)).await
        })?;
        let columns = rows.first().map_or(&[][..], tokio_postgres::Row::columns);
        let names: Arc<[String]> = columns.iter().map(|column| column.name().to_owned()).collect();
        let read = |row| {
            let values = (0..names.len()).map(|column| value_of(row, column)).collect::<Result<_, _>>()?;
            Ok(Row { names: Arc::clone(&names), values })
        };
        rows.iter().map(read).collect()
    }
}

impl Drop for PostgresConnection {
    fn drop(&mut self) {
        let Some(runtime) = self.runtime.take() else { return };
        // Dropping the client makes the driver close the session cleanly. Wait for that only outside an async
        // runtime, where blocking is allowed.
        if let Some(Session { client, driver, .. }) = self.session.take()
            && Handle::try_current().is_err()
        {
            drop(client);
            let _ = runtime.block_on(async { timeout(FAREWELL_TIME, driver).await });
        }
        // Shut down in the background, so that a hung DNS lookup cannot block the drop.
        runtime.shutdown_background();
    }
}

fn closed() -> DatabaseError {
    DatabaseError::Unavailable("the connection is closed".to_owned())
}

fn silent(limit: Duration) -> DatabaseError {
    DatabaseError::Unavailable(format!("no answer within {limit:?}"))
}

/// Connects to a host, trying each TLS mode that `sslmode` permits.
async fn connect_to_host(mut config: Config, address: &Address) -> Result<Session, DatabaseError> {
    // As in libpq, `sslmode` does not apply to Unix sockets.
    let is_local = config.get_hosts().iter().all(|host| matches!(host, Host::Unix(_)));
    let modes = if is_local { &[SslMode::Disable] } else { address.modes };
    // Impose an overall timeout. The library's applies to each IP address separately and does not cover the
    // handshake.
    let hosts = u32::try_from(config.get_hosts().len()).unwrap_or(u32::MAX);
    let limit = config
        .get_connect_timeout()
        .unwrap_or(&CONNECT_TIMEOUT)
        .saturating_mul(hosts)
        .saturating_add(FAREWELL_TIME);
    let mut first_error = None;
    for mode in modes {
        let connector = match mode {
            SslMode::Disable => {
                tls::connector(&TlsSettings { roots: Roots::None, identity: None, ..address.tls.clone() })?
            }
            _ => tls::connector(&address.tls)?,
        };
        match timeout(limit, config.ssl_mode(*mode).connect(connector.clone()))
            .await
            .map_err(|_| silent(limit))?
        {
            Ok((client, connection)) => {
                let driver = tokio::spawn(async {
                    if let Err(error) = connection.await {
                        tracing::warn!("a database connection has ended: {}", super::describe(&error));
                    }
                });
                return Ok(Session { client, connector, driver });
            }
            Err(error) => {
                // The library exposes the kind of an error only as text.
                let handshake = error.to_string().contains("TLS").then(|| super::describe(&error));
                let error = DatabaseError::from(error);
                // Falling back to the next TLS mode can fix a failed handshake or a `pg_hba.conf` rejection,
                // but not an outage.
                if error.is_passing() {
                    return Err(error);
                }
                match handshake {
                    Some(reason) if address.crosses_network => return Err(needs_tls(&reason)),
                    Some(reason) if *mode == SslMode::Prefer => {
                        tracing::warn!("sslmode=prefer tries the database without encryption: {reason}");
                    }
                    _ => {}
                }
                first_error.get_or_insert(error);
            }
        }
    }
    Err(first_error.unwrap_or_else(closed))
}

/// Parameters whose types the server infers from the statement.
fn untyped(parameters: &[Value]) -> Vec<(&(dyn ToSql + Sync), Type)> {
    parameters.iter().map(|value| (value as &(dyn ToSql + Sync), Type::UNKNOWN)).collect()
}

impl ToSql for Value {
    fn to_sql(
        &self,
        _: &Type,
        out: &mut bytes::BytesMut,
    ) -> Result<IsNull, Box<dyn std::error::Error + Sync + Send>> {
        let text = match self {
            Self::Null => return Ok(IsNull::Yes),
            // Replace NUL bytes. PostgreSQL rejects them, and any external response, name or file may contain
            // one.
            Self::Text(text) => text.replace('\0', "\u{fffd}"),
            Self::Integer(number) => number.to_string(),
            Self::Boolean(flag) => flag.to_string(),
        };
        out.extend_from_slice(text.as_bytes());
        Ok(IsNull::No)
    }

    fn accepts(_: &Type) -> bool {
        true
    }

    fn encode_format(&self, _: &Type) -> Format {
        Format::Text
    }

    to_sql_checked!();
}

fn value_of(row: &tokio_postgres::Row, column: usize) -> Result<Value, DatabaseError> {
    Ok(match *row.columns()[column].type_() {
        Type::BOOL => row.try_get::<_, Option<bool>>(column)?.into(),
        Type::INT8 => row.try_get::<_, Option<i64>>(column)?.into(),
        Type::INT4 => row.try_get::<_, Option<i32>>(column)?.map(i64::from).into(),
        _ => row.try_get::<_, Option<String>>(column)?.into(),
    })
}
