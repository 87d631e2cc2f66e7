//! The program of the key-value store: `kv --help`.

fn main() -> std::process::ExitCode {
    lockstep_cluster::main::<kv::Store>()
}
