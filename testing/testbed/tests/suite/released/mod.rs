//! This build opens what every release has stored. `tests/samples/README.md` describes the samples.
//!
//! If one of these tests fails, users' data would break too: fix the code, and leave the sample as it is.

mod clusters;
mod facts;
mod files;
mod installation;

use facts::Facts;
use installation::Installation;
use std::path::{Path, PathBuf};

/// Every clone carries the samples, and each release adds one.
const MAX_TOTAL_BYTES: u64 = 5_000_000;

struct Sample {
    directory: PathBuf,
    facts: Facts,
}

impl Sample {
    fn root() -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/samples")
    }

    fn named(name: &str) -> Self {
        let directory = Self::root().join(name);
        let text = std::fs::read_to_string(directory.join("facts.json")).unwrap();
        let facts =
            serde_json::from_str(&text).unwrap_or_else(|error| panic!("the facts of {name}: {error}"));
        Self { directory, facts }
    }

    fn all() -> Vec<Self> {
        let entries =
            Self::root().read_dir().unwrap().map(Result::unwrap).filter(|entry| entry.path().is_dir());
        entries.map(|entry| Self::named(entry.file_name().to_str().unwrap())).collect()
    }

    fn unpack(&self) -> Installation {
        Installation::unpack(&self.directory, &self.facts.program)
    }
}

fn has_tar() -> bool {
    test_support::skip::has("GNU tar (apt-get install tar)", "tar", &["--xattrs-include=user.*", "--version"])
}

#[test]
fn the_logs_and_snapshots_of_every_sample_have_the_recorded_digests_and_balances() {
    if has_tar() {
        for sample in Sample::all() {
            files::check(&sample.unpack(), &sample.facts);
        }
    }
}

fn upgrade_and_restore(name: &str) {
    if has_tar() {
        let sample = Sample::named(name);
        clusters::upgrade(&mut sample.unpack(), &sample.facts);
        for (backup, end) in &sample.facts.backups {
            clusters::restore(&mut sample.unpack(), &sample.facts, backup, end);
        }
    }
}

/// Declares a test for each cluster, so that they run in parallel and fail separately.
macro_rules! clusters {
    ($($test:ident: $sample:literal,)+) => {
        const CLUSTERS: &[&str] = &[$($sample),+];
        $(
            #[test]
            fn $test() {
                upgrade_and_restore($sample);
            }
        )+
    };
}

clusters! {
    an_exchange_of_the_first_release_goes_on: "first",
    an_exchange_of_0_1_0_goes_on: "0.1.0",
    an_exchange_of_0_2_0_goes_on: "0.2.0",
    an_exchange_of_0_3_0_goes_on: "0.3.0",
    an_exchange_of_0_4_0_goes_on: "0.4.0",
    an_exchange_of_0_5_0_goes_on: "0.5.0",
    an_exchange_of_0_6_0_goes_on: "0.6.0",
    a_service_of_0_3_0_goes_on: "kv-0.3.0",
    a_service_of_0_4_0_goes_on: "rfq-0.4.0",
    a_service_of_0_6_0_goes_on: "rfq-0.6.0",
}

#[test]
fn the_samples_are_small_and_each_cluster_has_a_test() {
    let mut bytes = 0;
    for Sample { directory, facts } in Sample::all() {
        let has_test = CLUSTERS.iter().any(|name| directory.ends_with(name));
        assert_eq!(has_test, facts.upgraded.is_some(), "{}", directory.display());
        bytes +=
            directory.read_dir().unwrap().map(|file| file.unwrap().metadata().unwrap().len()).sum::<u64>();
    }
    assert!(bytes < MAX_TOTAL_BYTES, "the samples have {bytes} bytes");
}
