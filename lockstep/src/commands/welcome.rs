//! What `lockstep up` prints for a new user: where clients connect, and commands to paste.

use super::init::KEY_NAME;
use cluster_console::up::Welcome;
use exchange_config::ExchangeConfiguration as _;
use launcher::ApiKey;
use node::{Configuration, NodeEntry};
use std::fmt::Write as _;
use std::path::Path;

/// Builds the welcome message, or returns `None` if the cluster lacks the API key that `lockstep init`
/// generates. `config` is the configuration path as the user typed it.
pub(crate) fn of(configuration: &Configuration, config: &Path) -> Option<Welcome> {
    let with_key =
        |node: &NodeEntry| Some((node.clone(), node.listeners.api?, ApiKey::of_node(node).remove(KEY_NAME)?));
    let (web, api, ApiKey { comp_id, token }) = configuration.nodes.iter().find_map(with_key)?;
    let scheme = if configuration.web.tls.is_some() { "https" } else { "http" };
    let instrument = configuration.venue().instruments.first();
    let mut text = "Lockstep is up.\n".to_owned();
    // The output of `up` often ends up in a log file, so do not print the API token if the cluster is
    // secured.
    let is_secure = configuration.network.key.is_some() || configuration.fix.credentials.is_some();
    let token = if is_secure {
        let keys = web.keys.as_ref()?.display();
        let _ = writeln!(text, "  page  {scheme}://{api}/");
        let _ = writeln!(text, "  token in {keys}, under \"{KEY_NAME}\"");
        "PASTE_IT_HERE".to_owned()
    } else {
        let _ = writeln!(text, "  page  {scheme}://{api}/#token={token}");
        token
    };
    let _ = writeln!(text, "  HTTP  {scheme}://{api}/v1, described at /v1/openapi.json");
    let mut variables = format!("export API={scheme}://{api} TOKEN={token}");
    if let Some(admin) = web.listeners.admin {
        let _ = writeln!(text, "  admin {scheme}://{admin}, the operators' page");
        let _ = write!(variables, " ADMIN={scheme}://{admin}");
    }
    let fix = configuration.nodes.iter().find_map(|node| node.listeners.fix);
    let client = configuration.venue().sessions.iter().find(|session| session.comp_id != comp_id);
    if let Some((fix, client)) = fix.zip(client) {
        let (sender, target) = (&client.comp_id, &configuration.fix.comp_id);
        let _ = writeln!(text, "  FIX   {fix}, SenderCompID {sender}, TargetCompID {target}");
        let _ = write!(variables, " FIX_PORT={}", fix.port());
    }
    let _ = writeln!(text, "Try this next, in a second terminal in this folder:\n  {variables}");
    let post = |path: &str, body: &str| {
        let body = body.replace('\'', "'\\''");
        format!("  curl $API/v1/{path} -H \"Authorization: Bearer $TOKEN\" -d '{body}'\n")
    };
    if let Some(instrument) = instrument {
        let named = config.to_string_lossy().replace('\'', "'\\''");
        let option = if named == "cluster.toml" { String::new() } else { format!(" --config '{named}'") };
        let _ = writeln!(text, "  lockstep load{option} --deep --rate 200 --seconds 2");
        let symbol = serde_json::Value::from({ instrument.symbol }.to_string());
        text += &post(
            "order",
            &format!(
                r#"{{"symbol":{symbol},"side":"buy","orderType":"market","quantity":"1","clientOrderId":"first"}}"#
            ),
        );
    }
    let session = configuration.venue().sessions.iter().find(|session| session.comp_id == comp_id);
    if let Some(account) = session.and_then(|session| configuration.venue().account_of(session)) {
        text += &post("wallet/accounts", r#"{"account":"alice"}"#);
        let transfer = format!(
            r#"{{"from_account":"{account}","to_account":"alice","amount":"100","currency":"USD","transaction_id":"first"}}"#
        );
        text += &post("wallet/balance_transfer", &transfer);
    }
    Some(Welcome { web, text })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::init::{NewCluster, write};

    #[test]
    fn a_cluster_with_secrets_does_not_print_its_token() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("cluster.toml");
        let mut configuration = write(&path, NewCluster::DEVELOPMENT).unwrap();
        let open = of(&configuration, &path).unwrap();
        let token = ApiKey::of_node(&open.web).remove(KEY_NAME).unwrap().token;
        assert!(open.text.contains(&token));
        configuration.fix.credentials = Some("cluster.credentials".into());
        let secure = of(&configuration, &path).unwrap().text;
        assert!(!secure.contains(&token) && secure.contains("cluster.api-keys"), "{secure}");
    }
}
