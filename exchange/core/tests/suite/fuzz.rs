//! Runs the fuzz targets over their committed corpus and some random inputs, so that they stay usable.

#![allow(unreachable_pub)]

#[path = "../../fuzz/src/commands.rs"]
mod commands;
#[path = "../../fuzz/src/decode.rs"]
mod decode;
#[path = "../../fuzz/src/model.rs"]
mod model;
#[path = "../../fuzz/src/wild.rs"]
mod wild;

use crate::corpus::over_its_corpus;

#[test]
fn decoded_messages_are_encoded_to_the_same_bytes() {
    over_its_corpus("decode", 2_000, decode::run);
}

#[test]
fn arbitrary_commands_keep_the_state_consistent() {
    over_its_corpus("commands", 300, commands::run);
}

#[test]
fn the_model_agrees_on_arbitrary_and_on_generated_commands() {
    over_its_corpus("model", 150, model::run);
}
