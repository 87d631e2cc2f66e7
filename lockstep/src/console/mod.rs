//! The operators' console, one module for each command or group of commands.

pub(crate) mod client;
pub(crate) mod configuration;
pub(crate) mod copy_ids;
pub(crate) mod credential;
pub(crate) mod disk;
mod exposure;
pub(crate) mod gateway;
pub(crate) mod health;
pub(crate) mod init;
pub(crate) mod loggers;
pub(crate) mod network_check;
pub(crate) mod operator;
pub(crate) mod quarantine;
pub(crate) mod recover;
pub(crate) mod status;
pub(crate) mod up;
pub(crate) mod welcome;
