//! The secrets of a lab. Its nodes listen beyond loopback, so they need a cluster key, an operator and passwords.
//!
//! A lab's network is cut off from all others, so its gateways take passwords without TLS.

use super::lab::section;
use anyhow::Context;
use authentication::credentials::{self, HashingCost};
use cluster::OperatorPermission;
use cluster_console::init::secure::write_private;
use fix::Secret;
use node::Configuration;
use std::collections::BTreeMap;
use std::path::Path;
use toml::{Table, Value};

const KEY: &str = "cluster.key";
const CREDENTIALS: &str = "cluster.credentials";
const PASSWORDS: &str = "passwords.toml";
const OPERATOR: &str = "lab";
const OPERATOR_KEY: &str = "lab.key";

/// Writes new secrets into `directory`, and makes the configuration name them instead of its own.
pub(super) fn write(file: &mut Table, directory: &Path) -> anyhow::Result<()> {
    let network = section(file, "network")?;
    let is_aeron =
        network.get("transport").and_then(Value::as_str).is_some_and(|name| name.starts_with("aeron"));
    if !is_aeron {
        network.insert("key".to_owned(), KEY.into());
        write_private(
            &directory.join(KEY),
            &format!("{:032x}{:032x}", rand::random::<u128>(), rand::random::<u128>()),
        )?;
    }
    let exceptions = format!(
        "allow_unencrypted_logons = true\nallow_unencrypted_api = true\nallow_unauthenticated_nodes = {is_aeron}\n"
    );
    write_private(&directory.join("cluster.exceptions.toml"), &exceptions)?;

    let name = cluster_console::operator::name(OPERATOR)?;
    let entry = cluster_console::operator::write_new_key(name, &directory.join(OPERATOR_KEY))?;
    let may = OperatorPermission::ALL.map(|permission| permission.to_string());
    file.extend(format!("{entry}may = {may:?}").parse::<Table>()?);
    file.remove("operators");

    let (mut hashes, mut passwords) = (String::new(), Table::new());
    for session in file.get("session").and_then(Value::as_array).into_iter().flatten() {
        let comp_id =
            session.get("comp_id").and_then(Value::as_str).context("a [[session]] has no comp_id")?;
        let password = credentials::random_password();
        hashes += &credentials::line(comp_id, &password, HashingCost::LIGHT)?;
        passwords.insert(comp_id.to_owned(), password.expose().escape_ascii().to_string().into());
    }
    write_private(&directory.join(CREDENTIALS), &hashes)?;
    write_private(&directory.join(PASSWORDS), &passwords.to_string())?;
    let fix = section(file, "fix")?;
    fix.insert("credentials".to_owned(), CREDENTIALS.into());
    fix.remove("tls");
    let nodes = file.get_mut("node").and_then(Value::as_array_mut).into_iter().flatten();
    for node in nodes.filter_map(Value::as_table_mut) {
        for key in ["fix", "market_fix"] {
            if let Some(address) = node.remove(&format!("{key}_tls")) {
                node.entry(key).or_insert(address);
            }
        }
    }
    Ok(())
}

/// The clients' passwords, by CompID. A cluster on loopback has none.
pub fn passwords(configuration: &Configuration) -> anyhow::Result<BTreeMap<String, Secret>> {
    if configuration.fix.credentials.is_none() {
        return Ok(BTreeMap::new());
    }
    crate::load::command::passwords(&configuration.path.with_file_name(PASSWORDS))
}
