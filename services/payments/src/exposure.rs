//! Finds the settings that would expose a secret, to the network or to other users of the host. The service
//! and its commands reject them before they open the database, and `payments check` lists them.
//!
//! The connection to PostgreSQL is checked where its URL is parsed, in `database::address`.

use crate::configuration::{Configuration, Secrets};
use crate::server::UnencryptedPeers;
use axum::http::Uri;
use http_common::cleartext::is_loopback;
use http_common::private_links::PrivateLinks;
use std::path::Path;

/// The secrets that the manual prints, and that everyone therefore knows.
const EXAMPLES: [&str; 5] = [
    "sandbox-key",
    "sandbox-webhook-secret",
    "any",
    "0123456789abcdef0123456789abcdef",
    "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw",
];

/// Fails with all of `problems`, one on each line, unless there are none.
pub(crate) fn reject(problems: &[String]) -> anyhow::Result<()> {
    anyhow::ensure!(problems.is_empty(), "{}", problems.join("\n"));
    Ok(())
}

/// The problems that concern every command. `path` is the file of `settings`.
pub(crate) fn in_commands(path: &Path, settings: &Configuration, secrets: &Secrets) -> Vec<String> {
    let links = PrivateLinks::from_environment();
    let urls = [
        links.check("provider.url", &settings.provider.url, "provider_key"),
        links.check("wallet.url", &settings.wallet.url, "wallet_token"),
    ];
    let urls = urls.into_iter().filter_map(Result::err);
    let mut problems: Vec<String> = urls.map(|error| format!("{}: {error}", path.display())).collect();
    if crate::database::has_password(&settings.database)
        && let Err(error) = secrets::read(path)
    {
        problems.push(format!("{error}, because `database` holds a password"));
    }
    problems.extend(example_secrets(settings, secrets));
    problems
}

/// The problems that concern the running service: those of every command, and those of its listeners.
pub(crate) fn in_service(path: &Path, settings: &Configuration, secrets: &Secrets) -> Vec<String> {
    let mut own = Vec::new();
    match UnencryptedPeers::from_environment() {
        Ok(peers) if settings.tls.is_none() => {
            let listeners = [("listen", Some(settings.listen)), ("staff", settings.staff)];
            own.extend(listeners.into_iter().filter_map(|(field, address)| {
                peers.check(field, address?, "add [tls] with a certificate and its key").err()
            }));
        }
        Ok(_) => {}
        Err(error) => own.push(error),
    }
    let links = PrivateLinks::from_environment().check("url", &settings.url, "the secret in a buyer's link");
    own.extend(links.err().map(anyhow::Error::from));
    let own = own.iter().map(|error| format!("{}: {error}", path.display()));
    own.chain(in_commands(path, settings, secrets)).collect()
}

/// Names each secret that is an example of the manual, if the provider is real.
pub(crate) fn example_secrets(settings: &Configuration, secrets: &Secrets) -> Vec<String> {
    if !is_real_provider(&settings.provider.url, &secrets.provider_key) {
        return Vec::new();
    }
    let mut fields = vec![
        ("provider_key".to_owned(), &secrets.provider_key, "use the provider's secret key"),
        ("wallet_token".to_owned(), &secrets.wallet_token, "use the token of an API key of the cluster"),
    ];
    for secret in &secrets.webhook_secrets {
        fields.push((
            "webhook_secrets".to_owned(),
            secret,
            "keep only the secrets of the provider's endpoints",
        ));
    }
    for (name, token) in &secrets.callers {
        fields.push((format!("callers.{name}"), token, "make a token with `openssl rand -hex 32`"));
    }
    for (name, list) in &secrets.shop_webhook_secrets {
        let remedy = "use whsec_ and the output of `openssl rand -base64 32`";
        fields.extend(list.iter().map(|secret| (format!("shop_webhook_secrets.{name}"), secret, remedy)));
    }
    let file = settings.secrets.display();
    let examples = fields.into_iter().filter(|(_, secret, _)| EXAMPLES.contains(&secret.trim()));
    examples
        .map(|(field, _, remedy)| {
            format!("{file}: {field} is the manual's example, which everyone knows, but the provider is real: {remedy}")
        })
        .collect()
}

/// Whether the provider is more than a simulation on this host. Its name says nothing, because a simulation
/// may be called `stripe`. A live key reveals a real provider behind a proxy on this host.
fn is_real_provider(url: &str, key: &str) -> bool {
    let is_local = url.parse::<Uri>().is_ok_and(|uri| uri.host().is_some_and(is_loopback));
    !is_local || key.starts_with("sk_live_") || key.starts_with("rk_live_")
}
