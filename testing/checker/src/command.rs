//! The `checker` command: prints the verdict and returns an exit status.
//!
//! 0: every guarantee was kept. 1: one was broken. 2: the run could not be checked.

use crate::{Inputs, Logger, Progress, Sessions, check, engines};
use anyhow::Context;
use clap::Parser;
use serde::Deserialize;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use wire::{NodeId, SessionId};

const BROKEN: u8 = 1;
const NOT_JUDGED: u8 = 2;

/// Checks a run of the cluster from the files that it left behind.
#[derive(Debug, Parser)]
#[command(version)]
pub struct CheckerArgs {
    /// Directories with clients' records: requests.csv, executions.csv.
    #[arg(long, value_name = "DIR", num_args = 1..)]
    clients: Vec<PathBuf>,
    /// Data directories of the loggers, each with log/ and events/. With NUMBER=DIR, a logger's vote counts
    /// only in epochs of which it is a member.
    #[arg(long, value_name = "DIR", num_args = 1.., required = true)]
    logger: Vec<String>,
    /// The engines' digests, as docs/internals/testing.md describes.
    #[arg(long, value_name = "FILE")]
    engines: Option<PathBuf>,
    /// The cluster's configuration, with the session ids of the clients. Without it they are derived from the
    /// reports.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Print the verdict as JSON.
    #[arg(long)]
    json: bool,
}

/// The part of a cluster's configuration that names the sessions.
#[derive(Deserialize)]
struct Description {
    #[serde(default)]
    session: Vec<Session>,
}

#[derive(Deserialize)]
struct Session {
    id: u32,
    comp_id: String,
}

/// Checks the run, and prints the verdict.
pub fn run(args: &CheckerArgs) -> ExitCode {
    let result = judge(args);
    let status = match &result {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(BROKEN),
        Err(_) => ExitCode::from(NOT_JUDGED),
    };
    if let Err(error) = result {
        // There is no other way to report an error of the error stream.
        let _ = writeln!(std::io::stderr(), "checker: {error:#}");
    }
    status
}

/// Returns whether every guarantee was kept.
fn judge(args: &CheckerArgs) -> anyhow::Result<bool> {
    let inputs = Inputs {
        clients: args.clients.clone(),
        loggers: loggers(&args.logger),
        engines: match &args.engines {
            Some(path) => engines::read(path).with_context(|| format!("{}", path.display()))?,
            None => Vec::new(),
        },
        sessions: args.config.as_deref().map(sessions).transpose()?,
    };
    let verdict = check(&inputs, &mut |Progress { whose, what, records }| {
        // Failed progress output is no reason to stop.
        let _ = writeln!(std::io::stderr(), "  {whose}: {what}, {records} records");
    })?;
    let mut out = std::io::stdout().lock();
    if args.json {
        serde_json::to_writer_pretty(&mut out, &verdict.json())?;
        writeln!(out)?;
    } else {
        writeln!(out, "{verdict}")?;
    }
    Ok(verdict.is_clean())
}

/// Directories of the same name are called by their paths.
fn loggers(texts: &[String]) -> Vec<Logger> {
    let loggers: Vec<Logger> = texts.iter().map(|text| logger(text)).collect();
    let names: Vec<String> = loggers.iter().map(|logger| logger.name.clone()).collect();
    let is_shared = |name: &String| names.iter().filter(|other| *other == name).count() > 1;
    let named = |logger: Logger| match is_shared(&logger.name) {
        true => Logger { name: logger.directory.display().to_string(), ..logger },
        false => logger,
    };
    loggers.into_iter().map(named).collect()
}

fn logger(text: &str) -> Logger {
    let numbered = text.split_once('=').and_then(|(number, rest)| Some((number.parse().ok()?, rest)));
    match numbered {
        Some((number, directory)) => Logger { node: Some(NodeId(number)), ..Logger::at(directory.into()) },
        None => Logger::at(text.into()),
    }
}

fn sessions(path: &Path) -> anyhow::Result<Sessions> {
    let text = std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    // The parser's full error quotes a line of the file, which could hold a password.
    let description: Description = toml::from_str(&text)
        .map_err(|error| anyhow::anyhow!("{} names no sessions: {}", path.display(), error.message()))?;
    Ok(description.session.into_iter().map(|session| (session.comp_id, SessionId(session.id))).collect())
}
