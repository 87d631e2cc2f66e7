#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| fix_fuzz::session::run(bytes));
