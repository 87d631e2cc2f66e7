#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| sbe_fuzz::run(bytes));
