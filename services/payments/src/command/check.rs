//! The `payments check` command, which lists what would keep the service from starting. It changes nothing,
//! so a new release can run it beside the old service.

use super::{EXIT_OPEN, print};
use crate::configuration::Configuration;
use crate::database::connection::{Connection, is_postgres};
use crate::exposure;
use crate::logins::Logins;
use crate::server::ACCEPT_UNENCRYPTED_FROM;
use http_common::private_links::SEND_UNENCRYPTED_TO;
use secrets::TlsIdentity;
use std::path::Path;
use std::process::ExitCode;

pub(super) fn run(config: &Path) -> anyhow::Result<ExitCode> {
    let (settings, secrets) = Configuration::read(config)?;
    let mut lines = exposure::in_service(config, &settings, &secrets);
    let failures = [
        settings.check_references(&secrets).err(),
        Logins::new(&settings, &secrets).err(),
        settings.tls().and_then(|files| TlsIdentity::read(&files).err()),
        connect(&settings.database).err(),
    ];
    lines.extend(failures.iter().flatten().map(|error| format!("{error:#}")));
    let is_accepted = lines.is_empty();
    if is_accepted {
        lines.push(format!("{} is valid", config.display()));
        for (job, time) in
            [("comparison", settings.comparison_time()?), ("reconciliation", settings.reconciliation_time()?)]
        {
            let when = time.map_or("off".to_owned(), |time| format!("{} UTC", time.strftime("%H:%M")));
            lines.push(format!("nightly {job}: {when}"));
        }
        for name in [SEND_UNENCRYPTED_TO, ACCEPT_UNENCRYPTED_FROM] {
            lines.extend(std::env::var(name).map(|value| format!("exception: {name}={value}")));
        }
    }
    print((lines.join("\n") + "\n").as_bytes())?;
    Ok(if is_accepted { ExitCode::SUCCESS } else { ExitCode::from(EXIT_OPEN) })
}

/// Logs in to PostgreSQL without migrating it, because only a connection shows whether the server's
/// certificate is trusted. Leaves a SQLite file alone, which opening would create.
fn connect(database: &str) -> anyhow::Result<()> {
    if is_postgres(database) {
        Connection::open(database)?;
    }
    Ok(())
}
