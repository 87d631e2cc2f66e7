//! Backups and restores of an embedded service's database and of the sandbox's wallet.

use super::embedded::Embedded;
use payments::bookings::Author;
use payments::configuration::Configuration;
use payments::database::Connection;

/// Runs a test with SQLite, and with PostgreSQL where it is installed. The test may restore its database.
pub(crate) fn with_restorable_databases(test: impl AsyncFn(&str) + Copy) {
    super::embedded::with_databases(async |address: &str| {
        if payments::database::connection::is_postgres(address) {
            with_connection(address, |server| server.batch("CREATE DATABASE live").unwrap());
        }
        test(&address.replace("///postgres", "///live")).await;
    });
}

/// A connection to PostgreSQL has a runtime of its own, so it cannot be used on a test's thread.
fn with_connection<T: Send>(address: &str, work: impl FnOnce(&mut Connection) -> T + Send) -> T {
    std::thread::scope(|scope| scope.spawn(|| work(&mut Connection::open(address).unwrap())).join().unwrap())
}

impl Embedded {
    fn database_address(&self) -> String {
        Configuration::load(&self.directory.path().join("payments.toml")).unwrap().0.database
    }

    pub(crate) fn in_database<T: Send>(&self, work: impl FnOnce(&mut Connection) -> T + Send) -> T {
        with_connection(&self.database_address(), work)
    }

    /// Copies the database `live` to `backup`, or the other way round, while the service is stopped.
    async fn copy_database(&mut self, [from, to]: [&str; 2]) {
        self.stop_service();
        let address = self.database_address();
        if payments::database::connection::is_postgres(&address) {
            with_connection(&address.replace("///live", "///postgres"), |server| {
                server.batch(&format!("DROP DATABASE IF EXISTS {to} WITH (FORCE)")).unwrap();
                let others = format!(
                    "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname = '{from}'"
                );
                server.batch(&others).unwrap();
                server.batch(&format!("CREATE DATABASE {to} TEMPLATE {from}")).unwrap();
            });
        } else {
            let path =
                |name: &str| if name == "live" { address.clone() } else { format!("{address}.{name}") };
            for ending in ["", "-wal", "-shm"] {
                let _ = std::fs::remove_file(path(to) + ending);
            }
            Connection::open(&path(from)).unwrap().batch(&format!("VACUUM INTO '{}'", path(to))).unwrap();
        }
        self.serve().await;
    }

    pub(crate) async fn back_up_database(&mut self) {
        self.copy_database(["live", "backup"]).await;
    }

    pub(crate) async fn restore_database(&mut self) {
        self.copy_database(["backup", "live"]).await;
    }

    /// Restores the database while the service runs.
    pub(crate) async fn restore_database_beside_the_service(&self) {
        let address = self.database_address();
        if payments::database::connection::is_postgres(&address) {
            with_connection(&address.replace("///live", "///postgres"), |server| {
                server.batch("DROP DATABASE live WITH (FORCE)").unwrap();
                server.batch("CREATE DATABASE live TEMPLATE backup").unwrap();
            });
        } else {
            with_connection(&address, |live| {
                live.batch(&format!("PRAGMA foreign_keys = OFF; ATTACH '{address}.backup' AS backup"))
                    .unwrap();
                let tables =
                    live.column::<String>("SELECT name FROM backup.sqlite_master WHERE type = 'table'", &[]);
                let copy = |table: &String| {
                    format!(
                        "DELETE FROM main.{table}; INSERT INTO main.{table} SELECT * FROM backup.{table};"
                    )
                };
                let copies: String = tables.unwrap().iter().map(copy).collect();
                live.transaction(|live| live.batch(&copies)).unwrap();
            });
        }
        let have_connected =
            async || self.probe_all("/healthz").await.iter().all(|text| text.starts_with("ok"));
        self.until("the service has its database again", have_connected).await;
    }

    /// The end of the wallet's log, to which [`Self::restore_wallet`] can go back.
    pub(crate) async fn back_up_wallet(&self) -> String {
        let url = format!("http://{}/v1/wallet/postings?limit=1", self.sandbox);
        let (_, headers) = self.http.send_for_headers("GET", &url, &[], String::new()).await.unwrap();
        headers["lockstep-seq"].to_str().unwrap().to_owned()
    }

    pub(crate) async fn restore_wallet(&self, backup: &str) {
        let url = format!("http://{}/wallet/restore", self.sandbox);
        assert_eq!(self.http.send("POST", &url, &[], format!("seq={backup}")).await.unwrap().status, 200);
    }

    /// Does what `payments repair --confirm` does, but on the service's clock. Returns whether money flows
    /// afterwards, and the report.
    pub(crate) fn repair(&self) -> (bool, String) {
        let (settings, secrets) = Configuration::load(&self.directory.path().join("payments.toml")).unwrap();
        let (clock, author) = (self.clock.clone(), Author::new("anna", "a restore").unwrap());
        let repair = move || {
            let mut report = String::new();
            let out = &mut |line: String| report += &(line + "\n");
            (payments::books::repair::run(&settings, &secrets, clock, Some(author), out).unwrap(), report)
        };
        std::thread::spawn(repair).join().unwrap()
    }

    /// Waits until `holds`. The clock runs fast meanwhile, so that leases expire and corrections are sent.
    pub(crate) async fn hurry_until(&self, what: &str, mut holds: impl AsyncFnMut() -> bool) {
        self.until(what, async || {
            self.advance(2);
            holds().await
        })
        .await;
    }

    /// Waits until no work is due, and the wallet has confirmed every entry.
    pub(crate) async fn settle(&self) {
        let is_settled = async || {
            let metrics = self.probe_all("/metrics").await;
            let open = "SELECT COUNT(*) FROM ledger_entry WHERE confirmed_at IS NULL";
            ["payments_due 0", "payments_catch_up_seconds 0"]
                .iter()
                .all(|line| metrics.iter().all(|text| text.lines().any(|it| it == *line)))
                && self.in_database(|database| database.count(open, &[]).unwrap()) == 0
        };
        self.hurry_until("all work is done", is_settled).await;
    }
}
