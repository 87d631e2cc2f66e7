//! When a node's certificates expire.

use crate::tls::certificates;
use node::Metrics;
use std::path::{Path, PathBuf};
use x509_cert::Certificate;
use x509_cert::der::Decode as _;

/// Registers a metric for the earliest certificate expiry in `files`. The files are read at each scrape,
/// since they may be replaced.
pub fn report_expiry(metrics: &Metrics, files: impl IntoIterator<Item = PathBuf>) {
    let files: Vec<_> = files.into_iter().collect();
    metrics.add_computed(
        "lockstep_certificate_expiry_timestamp_seconds",
        "When the first of the node's certificates expires, in seconds since 1970.",
        move || files.iter().filter_map(|file| first_expiry(file)).min().map(|seconds| seconds as f64),
    );
}

fn first_expiry(file: &Path) -> Option<u64> {
    let all = certificates(file).ok()?;
    let parsed = all.iter().filter_map(|bytes| Certificate::from_der(bytes).ok());
    parsed
        .map(|certificate| certificate.tbs_certificate().validity().not_after.to_unix_duration().as_secs())
        .min()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_expiry_of_a_chain_counts() {
        let pem = |year| {
            let mut parameters = rcgen::CertificateParams::default();
            parameters.not_after = rcgen::date_time_ymd(year, 1, 1);
            parameters.self_signed(&rcgen::KeyPair::generate().unwrap()).unwrap().pem()
        };
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("chain.pem");
        assert_eq!(first_expiry(&file), None);
        crate::write(&file, &(pem(2060) + &pem(2030))).unwrap();
        assert_eq!(first_expiry(&file), Some(1_893_456_000));
    }
}
