//! A codec of the binary protocol that we did not write: sbe_gen generates it from `docs/binary-kit/lockstep.xml`. A test of the gateway
//! trades with it.

#![allow(warnings, clippy::all, reason = "the code is generated")]

include!(concat!(env!("OUT_DIR"), "/root.rs"));
