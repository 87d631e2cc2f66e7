//! The inputs of a fuzz target: its committed corpus, and random ones.

use rand::rngs::SmallRng;
use rand::{Rng, RngExt, SeedableRng};
use std::path::Path;

/// Runs a target over its corpus and over `random_inputs` random inputs.
pub(crate) fn over_its_corpus(target: &str, random_inputs: u64, run: fn(&[u8])) {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz/corpus").join(target);
    let mut inputs = 0;
    for entry in std::fs::read_dir(&folder).expect("the corpus is committed") {
        run(&std::fs::read(entry.expect("a file").path()).expect("a file of the corpus"));
        inputs += 1;
    }
    assert!(inputs >= 8, "{inputs} inputs in {}", folder.display());
    let mut random = SmallRng::seed_from_u64(11);
    for _ in 0..random_inputs {
        let mut bytes = vec![0; random.random_range(0..6_000)];
        random.fill_bytes(&mut bytes);
        run(&bytes);
    }
}
