//! `payments.toml` and its file of secrets.

use crate::exposure;
use crate::policies::{CommissionEntry, PayOutEntry, Policies, VerificationEntry};
use crate::shop_webhooks::addresses::{MOST_ADDRESSES, ShopAddress};
use crate::staff::access::StaffEntry;
use anyhow::Context;
use http_common::webhooks::Signer;
use node::configuration::Tls;
use node::redaction::{describe_toml_error, may_hold_secret};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The minimum length of a caller's token, so that it cannot be guessed.
const SHORTEST_TOKEN: usize = 32;
/// The default times of the nightly jobs, in UTC. The reconciliation comes first, so that the comparison
/// covers the fees that it books.
const RECONCILE_AT: &str = "02:00";
const COMPARE_AT: &str = "02:30";

/// The settings of the service.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Configuration {
    /// The address for buyers, shops and the provider.
    pub listen: SocketAddr,
    /// The address for metrics.
    pub metrics: Option<SocketAddr>,
    /// The address of the pages for staff.
    pub staff: Option<SocketAddr>,
    /// The time of day at which the service compares its payment records with the wallet, in UTC, such as
    /// `02:30`, or `off`.
    pub compare_at: Option<String>,
    /// When the provider's balance transactions are fetched and reconciled each day, in UTC, or `off`.
    pub reconcile_at: Option<String>,
    /// The public URL of the `listen` address, such as `https://pay.example.com`.
    pub url: String,
    /// The path of a SQLite file, or a `postgres://...` URL.
    pub database: String,
    /// The file of secrets.
    pub secrets: PathBuf,
    /// How many minutes a buyer has to pay.
    #[serde(default = "default_minutes")]
    pub pay_within_minutes: u32,
    /// Days after which personal data is erased from the provider's stored messages. If unset, nothing is
    /// erased.
    pub erase_after_days: Option<NonZeroU32>,
    /// Callers who may read, cancel and refund the payments of all callers.
    #[serde(default)]
    pub admin_callers: Vec<String>,
    /// The provider.
    pub provider: ProviderEntry,
    /// The wallet.
    pub wallet: WalletEntry,
    /// Certificate and key.
    pub tls: Option<TlsEntry>,
    /// The pay-out policy. If unset, pay-outs are disabled.
    pub pay_out: Option<PayOutEntry>,
    /// The commission that the marketplace takes from each order.
    pub commission: Option<CommissionEntry>,
    /// Limits on what accounts may receive before their owners' identities are verified.
    pub verification: Option<VerificationEntry>,
    /// How the results of identity checks are passed to the exchange.
    pub operator: Option<OperatorEntry>,
    /// Where shops receive webhooks.
    #[serde(default)]
    pub webhooks: Vec<ShopAddress>,
}

/// The exchange's console, which `lockstep payments verify` runs to issue operator commands.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OperatorEntry {
    /// The program `lockstep`.
    #[serde(default = "default_console")]
    pub command: PathBuf,
    /// The cluster's configuration.
    pub config: PathBuf,
    /// The operator's key, if the cluster lists operators.
    pub key: Option<PathBuf>,
}

fn default_console() -> PathBuf {
    PathBuf::from("lockstep")
}

/// The default limit on requests per second to the provider. Stripe allows 25 per endpoint, and 25 in total
/// for a test key, so this stays below both.
fn default_rate() -> NonZeroU32 {
    const { NonZeroU32::new(20).unwrap() }
}

fn default_minutes() -> u32 {
    24 * 60
}

/// A provider.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProviderEntry {
    /// The provider's name, used in the database, the webhook URL and the clearing account's name.
    pub name: String,
    /// The base URL of the provider's API.
    pub url: String,
    /// The maximum number of requests per second that this instance sends to the provider.
    #[serde(default = "default_rate")]
    pub requests_per_second: NonZeroU32,
}

/// The wallet.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WalletEntry {
    /// The `api` address of a web node.
    pub url: String,
}

/// Files for TLS, in PEM.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TlsEntry {
    certificate: PathBuf,
    key: PathBuf,
}

/// The contents of the secrets file.
#[derive(Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Secrets {
    /// The provider's secret key.
    pub provider_key: String,
    /// The secrets that verify the provider's webhooks. There are two during a rotation.
    pub webhook_secrets: Vec<String>,
    /// The token of the API key for the wallet.
    pub wallet_token: String,
    /// Tokens of callers, by their names.
    pub callers: BTreeMap<String, String>,
    /// The secrets that sign webhooks to shops, by caller. A caller has two during a rotation.
    #[serde(default)]
    pub shop_webhook_secrets: BTreeMap<String, Vec<String>>,
    /// Who may log in to the pages for staff.
    #[serde(default)]
    pub staff: BTreeMap<String, StaffEntry>,
}

impl Configuration {
    /// Reads the settings and the secrets. Paths are relative to the file.
    ///
    /// # Errors
    /// A file cannot be read, is not valid, or would expose a secret. The message names the line or the
    /// field, and no secret.
    pub fn load(path: &Path) -> anyhow::Result<(Self, Secrets)> {
        let (settings, secrets) = Self::read(path)?;
        exposure::reject(&exposure::in_commands(path, &settings, &secrets))?;
        Ok((settings, secrets))
    }

    /// Reads and validates the files like [`Self::load`], but leaves the checks of [`exposure`] to the caller.
    pub(crate) fn read(path: &Path) -> anyhow::Result<(Self, Secrets)> {
        let text =
            std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
        let mut settings: Self = toml::from_str(&text)
            .map_err(|error| anyhow::anyhow!("{}: {}", path.display(), describe_toml_error(&error, &text)))?;
        let folder = path.parent().unwrap_or(Path::new(""));
        settings.secrets = folder.join(&settings.secrets);
        if !crate::database::connection::is_postgres(&settings.database) {
            // Anything but a PostgreSQL URL is treated as a file name, and error messages print file names.
            // Reject what looks like a mistyped connection string, so that its password is not printed.
            let has = |part: &str| settings.database.contains(part);
            let has_password = has("password=") || (has(":/") && has("@"));
            anyhow::ensure!(
                !has_password,
                "{}: database must be a file, or begin with postgres://",
                path.display()
            );
            settings.database = folder.join(&settings.database).display().to_string();
        }
        if let Some(tls) = &mut settings.tls {
            (tls.certificate, tls.key) = (folder.join(&tls.certificate), folder.join(&tls.key));
        }
        if let Some(operator) = &mut settings.operator {
            operator.config = folder.join(&operator.config);
            operator.key = operator.key.take().map(|key| folder.join(key));
            // Leave a bare command name as it is, so that it is resolved through `PATH`.
            if operator.command.components().count() > 1 {
                operator.command = folder.join(&operator.command);
            }
        }
        settings.check().with_context(|| format!("{}", path.display()))?;
        let secrets = Secrets::read(&settings.secrets)?;
        Ok((settings, secrets))
    }

    /// The value of `pay_out.callers`.
    pub(crate) fn pay_out_callers(&self) -> Option<&[String]> {
        self.pay_out.as_ref()?.callers.as_deref()
    }

    /// Checks that the secrets file has the callers and the staff on which these settings rely.
    pub(crate) fn check_references(&self, secrets: &Secrets) -> anyhow::Result<()> {
        let file = self.secrets.display();
        if let Some(unknown) = self.admin_callers.iter().find(|name| !secrets.callers.contains_key(*name)) {
            anyhow::bail!("admin_callers names {unknown}, who is not in [callers] of {file}");
        }
        anyhow::ensure!(
            self.pay_out.is_none() || self.pay_out_callers().is_some() || secrets.callers.len() <= 1,
            "{file} has several callers, so say which of them may pay sellers out: add `callers = [\"NAME\"]` to [pay_out]"
        );
        anyhow::ensure!(
            self.staff.is_none() || !secrets.staff.is_empty(),
            "{file}: there is no member of staff for the address `staff`: `lockstep payments credential NAME` makes a line for [staff]"
        );
        self.signed_webhooks(secrets).map(drop)
    }

    fn check(&mut self) -> anyhow::Result<()> {
        for (name, url) in [
            ("url", &mut self.url),
            ("provider.url", &mut self.provider.url),
            ("wallet.url", &mut self.wallet.url),
        ] {
            let is_url = url.starts_with("http://") || url.starts_with("https://");
            anyhow::ensure!(is_url, "{name} must begin with http:// or https://");
            *url = url.trim_end_matches('/').to_owned();
        }
        let name = &self.provider.name;
        let is_name = (1..=11).contains(&name.len())
            && name.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit());
        anyhow::ensure!(
            is_name,
            "provider.name has 1 to 11 lower-case letters and digits, as it is part of an account's name"
        );
        anyhow::ensure!(
            (31..=43_200).contains(&self.pay_within_minutes),
            "pay_within_minutes must be 31 to 43200 (30 days)"
        );
        self.comparison_time()?;
        self.reconciliation_time()?;
        anyhow::ensure!(
            self.webhooks.len() <= MOST_ADDRESSES,
            "there are at most {MOST_ADDRESSES} [[webhooks]]"
        );
        for address in &self.webhooks {
            let url = if may_hold_secret(&address.url) { "a url" } else { address.url.as_str() };
            address.check().map_err(|reason| anyhow::anyhow!("[[webhooks]]: {url} {reason}"))?;
        }
        self.policies().map(|_| ())
    }

    /// Parses the policies for pay-outs, commissions and identity checks.
    ///
    /// # Errors
    /// A value is invalid. The message names its key.
    pub fn policies(&self) -> anyhow::Result<Policies> {
        Policies::new(self.pay_out.as_ref(), self.commission.as_ref(), self.verification.as_ref())
    }

    /// The time of the daily comparison with the wallet, in UTC. `None` if it is turned off.
    ///
    /// # Errors
    /// `compare_at` is not a valid time of day.
    pub fn comparison_time(&self) -> anyhow::Result<Option<jiff::civil::Time>> {
        time_of_day("compare_at", self.compare_at.as_deref().unwrap_or(COMPARE_AT))
    }

    /// When the provider's balance transactions are fetched each day, in UTC. `None` if that is turned off.
    ///
    /// # Errors
    /// `reconcile_at` is not a valid time of day.
    pub fn reconciliation_time(&self) -> anyhow::Result<Option<jiff::civil::Time>> {
        time_of_day("reconcile_at", self.reconcile_at.as_deref().unwrap_or(RECONCILE_AT))
    }

    /// The shops' webhook endpoints, each with its signer.
    ///
    /// # Errors
    /// A shop is unknown or has no valid secret.
    pub fn signed_webhooks(&self, secrets: &Secrets) -> anyhow::Result<Vec<(ShopAddress, Signer)>> {
        let signed = |address: &ShopAddress| {
            let caller = &address.caller;
            anyhow::ensure!(
                secrets.callers.contains_key(caller),
                "[[webhooks]]: {caller} is not in [callers]"
            );
            let keys = secrets.shop_webhook_secrets.get(caller).map(Vec::as_slice).unwrap_or_default();
            let signer = Signer::new(keys);
            let signer =
                signer.map_err(|reason| anyhow::anyhow!("{caller} in [shop_webhook_secrets] {reason}"))?;
            Ok((address.clone(), signer))
        };
        self.webhooks.iter().map(signed).collect()
    }

    /// How long a buyer has to pay.
    #[must_use]
    pub fn pay_within(&self) -> Duration {
        Duration::from_secs(u64::from(self.pay_within_minutes) * 60)
    }

    /// The files for TLS.
    #[must_use]
    pub fn tls(&self) -> Option<Tls> {
        self.tls.clone().map(|TlsEntry { certificate, key }| Tls {
            certificate,
            key,
            client_ca: None,
            client_required: false,
        })
    }
}

fn time_of_day(key: &str, text: &str) -> anyhow::Result<Option<jiff::civil::Time>> {
    let time = (text != "off").then(|| jiff::civil::Time::strptime("%H:%M", text)).transpose();
    time.map_err(|_| anyhow::anyhow!("{key} must be a time such as \"02:30\", in UTC, or \"off\""))
}

impl Secrets {
    pub(crate) fn read(path: &Path) -> anyhow::Result<Self> {
        let text = secrets::read(path)?;
        // Discard the parser's error message, because it quotes the file and could leak a secret.
        let read: Self = toml::from_str(&text).map_err(|error| {
            let line = text[..error.span().map_or(0, |span| span.start).min(text.len())].matches('\n').count() + 1;
            anyhow::anyhow!(
                "{} line {line}: it needs the strings provider_key and wallet_token, the list webhook_secrets, and [callers] with NAME = \"TOKEN\"; [shop_webhook_secrets] has lists, and `lockstep payments credential NAME` makes the lines of [staff]",
                path.display()
            )
        })?;
        for (name, token) in &read.callers {
            let is_long = token.len() >= SHORTEST_TOKEN && token.bytes().all(|b| b.is_ascii_graphic());
            anyhow::ensure!(
                is_long,
                "{}: the token of {name} needs {SHORTEST_TOKEN} ASCII characters or more, without spaces",
                path.display()
            );
        }
        anyhow::ensure!(
            read.webhook_secrets.iter().all(|secret| !secret.is_empty()),
            "{}: a secret of webhook_secrets is empty",
            path.display()
        );
        Ok(read)
    }
}
