//! The rows of the command line, and a web node's restart.

use super::table::Table;
use super::{AS_OPERATOR, Filled, MEMBER};
use crate::bench::temporary_directory;
use crate::bench::venue::{PATIENCE, insist_on_text, wait_until};
use crate::clients::web::HttpConnection;
use anyhow::{Context, ensure};
use launcher::token_of;
use node::Shutdown;
use std::fmt::Write as _;
use std::process::{Command, Stdio};

pub(super) fn all(filled: &Filled, table: &mut Table<'_>) -> anyhow::Result<()> {
    let (configuration, directory) = (filled.venue.cluster.configuration(), temporary_directory()?);
    let size = filled.customers.len();
    let mut rows = "transaction_id,value_date,from_account,to_account,amount,currency\n".to_owned();
    for row in 0..size * 2 {
        writeln!(rows, "import-{size}-{row},2025-{:02}-14,treasury,shop:{row},1.00,USD", row % 12 + 1)?;
    }
    std::fs::write(directory.path().join("transfers.csv"), rows)?;
    let log = configuration.data_of(configuration.node("logger-1")?).join("log");
    let (log, recently) = (log.to_str().context("the path is no text")?, filled.recently.to_string());
    let config = configuration.path.to_str().context("the path is no text")?;
    let is_old = filled.rules <= wire::Rules(10);
    for command in [
        "status --once --config {config}",
        "limits --config {config}",
        "disk --config {config}",
        "balance shop:1 --config {config}",
        "contract show Q7 --config {config}",
        "deposit {member} 1 USD --id {size} --config {config} {operator}",
        "at now --config {config}",
        "trial-balance --config {config}",
        "trial-balance --from {recently} --config {config}",
        "statement shop:1 USD {log} --config {config}",
        "log verify {log}",
        "replay {log}",
        "backup --to backup --config {config}",
        "import --transfers transfers.csv --add-to-balances",
    ] {
        let size = size.to_string();
        let expand = |word| match word {
            "{config}" => vec![config],
            "{log}" => vec![log],
            "{member}" => vec![MEMBER],
            "{size}" => vec![&size[..]],
            "{recently}" => vec![&recently[..]],
            "{operator}" => AS_OPERATOR.to_vec(),
            _ => vec![word],
        };
        let name = command.split(" --config").next().unwrap_or(command);
        table.time(&format!("lockstep {name}"), || {
            let output = Command::new(&filled.program)
                .args(
                    command
                        .split(' ')
                        .filter(|word| !is_old || *word != "--add-to-balances")
                        .flat_map(expand),
                )
                .envs([("API", format!("http://{}", filled.venue.api)), ("TOKEN", token_of(1))])
                .current_dir(directory.path())
                .stdin(Stdio::null())
                .stdout(Stdio::null())
                .output()?;
            ensure!(output.status.success(), "{:.400}", String::from_utf8_lossy(&output.stderr));
            Ok(1)
        })?;
    }
    Ok(())
}

pub(super) fn restart_web_node(
    filled: &mut Filled,
    table: &mut Table<'_>,
    shutdown: &Shutdown,
) -> anyhow::Result<()> {
    let (cluster, api) = (&mut filled.venue.cluster, filled.venue.api);
    table.time("web node: stop", || cluster.stop_process("web-1").map(|()| 1))?;
    table.time("web node: start", || {
        cluster.start_process("web-1", None)?;
        let until = cluster.clock().now().saturating_add(PATIENCE);
        wait_until(cluster.clock(), until, || {
            shutdown.requested() || HttpConnection::open(api, None).is_ok()
        });
        insist_on_text(
            &mut HttpConnection::open(api, Some(&token_of(1)))?,
            "GET",
            "/v1/wallet/accounts/treasury",
            "",
        )?;
        Ok(1)
    })
}
