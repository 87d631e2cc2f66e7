#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| fix_fuzz::parser::run(bytes));
