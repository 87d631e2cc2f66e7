//! The coordinator's TOML configuration, which lists the clusters to connect.
//!
//! ```toml
//! [[cluster]]
//! urls = ["https://10.0.0.4:8081", "https://10.0.0.5:8081"] # web nodes (`api`), in the order in which they are asked
//! token = "5c1e…"                                          # of an API key of the coordinators' participant
//!
//! [[cluster]]
//! urls = ["https://frankfurt.example"]
//! token = "77a0…"
//! ```
//!
//! Cluster names are not configured here. Each cluster reports its own, so coordinators cannot disagree about
//! them.

use anyhow::{Context, ensure};
use http_common::private_links::PrivateLinks;
use serde::Deserialize;
use std::fmt;
use std::path::Path;
use transit::MAX_PARTNERS;

/// The configuration.
#[derive(Clone, Debug)]
pub struct Configuration {
    /// The clusters.
    pub clusters: Vec<ClusterEntry>,
}

/// A cluster, and how its web nodes are reached.
#[derive(Clone, PartialEq, Eq)]
pub struct ClusterEntry {
    /// The addresses of its web nodes, without a slash at the end.
    pub urls: Vec<String>,
    /// The token of the coordinators' API key.
    pub token: String,
}

impl fmt::Debug for ClusterEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.urls.fmt(f)
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    cluster: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    urls: Vec<String>,
    token: String,
}

impl Configuration {
    /// Reads the file. It holds tokens, so other users must not be able to read it.
    ///
    /// # Errors
    /// The file cannot be read, is readable by others, or is not valid.
    pub fn read(path: &Path) -> anyhow::Result<Self> {
        let text = secrets::read(path)?;
        Self::parse(&text, &PrivateLinks::from_environment()).with_context(|| format!("{}", path.display()))
    }

    /// Parses and validates the text.
    ///
    /// # Errors
    /// The text is not valid, or a token would cross the network unencrypted. The error shows no token.
    pub fn parse(text: &str, links: &PrivateLinks) -> anyhow::Result<Self> {
        // Replace the parser's error message, which would quote the file and could leak a token.
        let file: File = toml::from_str(text).map_err(|error| {
            let start = error.span().map_or(0, |span| span.start).min(text.len());
            let line = text.as_bytes()[..start].iter().filter(|byte| **byte == b'\n').count() + 1;
            anyhow::anyhow!(
                "line {line}: each [[cluster]] has `urls`, a list of strings, and `token`, a string"
            )
        })?;
        ensure!(
            file.cluster.len() >= 2,
            "at least two [[cluster]] entries are required: {} found",
            file.cluster.len()
        );
        ensure!(file.cluster.len() <= MAX_PARTNERS, "there can be {MAX_PARTNERS} [[cluster]] at most");
        let clusters = (1..).zip(file.cluster).map(|(nth, entry)| {
            let urls: Vec<String> =
                entry.urls.iter().map(|url| url.trim().trim_end_matches('/').to_owned()).collect();
            ensure!(!urls.is_empty(), "the {nth}. [[cluster]] has no `urls`");
            if urls.iter().any(|url| !url.starts_with("http://") && !url.starts_with("https://")) {
                anyhow::bail!("the {nth}. [[cluster]]: each of `urls` must begin with http:// or https://");
            }
            let token = entry.token.trim().to_owned();
            let is_token = !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic());
            ensure!(is_token, "the {nth}. [[cluster]]: `token` is that of an API key, without spaces");
            Ok(ClusterEntry { urls, token })
        });
        let clusters = clusters.collect::<anyhow::Result<Vec<_>>>()?;
        for (at, cluster) in clusters.iter().enumerate() {
            let repeated =
                clusters[..at].iter().flat_map(|other| &other.urls).find(|url| cluster.urls.contains(url));
            if let Some(url) = repeated {
                anyhow::bail!("{url} is that of two clusters: each has web nodes of its own");
            }
        }
        // Name all such URLs at once, so that one check before an upgrade finds them.
        let mut unencrypted = Vec::new();
        for (nth, cluster) in (1..).zip(&clusters) {
            let field = format!("`urls` of the {nth}. [[cluster]]");
            let errors = cluster.urls.iter().filter_map(|url| links.check(&field, url, "the token").err());
            unencrypted.extend(errors.map(|error| error.to_string()));
        }
        ensure!(unencrypted.is_empty(), "{}", unencrypted.join("\n"));
        Ok(Self { clusters })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_file_is_refused_with_its_line_and_without_its_tokens() {
        let cluster =
            |url: &str, token: &str| format!("[[cluster]]\nurls = [\"{url}\"]\ntoken = \"{token}\"\n");
        let good = cluster("http://a:1/", " hunter2 ") + &cluster("https://b", "hunter3");
        let links = PrivateLinks::parse("a");
        let parsed = Configuration::parse(&good, &links).expect("as people save it");
        assert_eq!(
            parsed.clusters[0],
            ClusterEntry { urls: vec!["http://a:1".into()], token: "hunter2".into() }
        );
        for (text, expected) in [
            (cluster("http://a", "hunter2"), "two [[cluster]] entries are required: 1 found"),
            (cluster("http://a", "hunter2") + &cluster("b:1", "hunter2"), "must begin with http://"),
            (
                cluster("http://a", "hunter2") + &cluster("http://a/", "hunter2"),
                "http://a is that of two clusters",
            ),
            (cluster("http://a", "hunter2") + "tokn = \"hunter2\"\n", "line 4: each [[cluster]] has"),
            (cluster("http://a", "hunter 2") + &good, "`token` is that of an API key"),
        ] {
            let error = Configuration::parse(&text, &links).expect_err(expected).to_string();
            assert!(error.contains(expected) && !error.contains("hunter"), "{expected:?} is not in {error}");
        }
    }
}
