//! The `payments sandbox` command, which serves the simulated provider and wallet.

use crate::server::UnencryptedPeers;
use crate::{people, server};
use anyhow::Context;
use clap::Args;
use payments_sandbox::{Faults, PayOutSchedule};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;

#[derive(Debug, Args)]
pub(super) struct SandboxArgs {
    /// The address to listen at.
    #[arg(long, default_value = "127.0.0.1:8096")]
    listen: SocketAddr,
    /// Where the state is stored. Without this it is lost at exit.
    #[arg(long, value_name = "FILE")]
    journal: Option<PathBuf>,
    /// The key that requests must have.
    #[arg(long, default_value = "sandbox-key")]
    key: String,
    /// Where webhooks go.
    #[arg(long, default_value = "http://127.0.0.1:8095/v1/webhooks/sandbox")]
    webhook_url: String,
    /// The secret that signs them.
    #[arg(long, default_value = "sandbox-webhook-secret")]
    webhook_secret: String,
    /// The provider's rate limit: more requests get 429. 0 turns it off.
    #[arg(long, value_name = "NUMBER", default_value_t = 25)]
    requests_per_second: u32,
    /// When the provider pays the whole balance to the platform's bank by itself.
    #[arg(long, value_enum, value_name = "INTERVAL", default_value_t)]
    pay_out_schedule: PayOutSchedule,
    /// The share of requests and webhooks that are lost, in percent.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u8).range(0..=100))]
    lose: u8,
    /// The percentage of requests that succeed but return an error, and of webhooks that are delivered twice.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u8).range(0..=100))]
    repeat: u8,
    /// The share of answers and webhooks that come up to 5 seconds late, in percent.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u8).range(0..=100))]
    delay: u8,
    /// The seed of these faults.
    #[arg(long, default_value_t = 1)]
    seed: u64,
}

pub(super) fn run(args: SandboxArgs) -> anyhow::Result<ExitCode> {
    node::logs::to_stderr();
    let peers = UnencryptedPeers::from_environment()?;
    peers.check("--listen", args.listen, "listen on 127.0.0.1, since the sandbox has no TLS")?;
    let share = |percent: u8| f64::from(percent) / 100.0;
    let faults = Faults {
        lose: share(args.lose),
        repeat: share(args.repeat),
        delay: share(args.delay),
        longest_delay: std::time::Duration::from_secs(5),
        seed: args.seed,
    };
    let SandboxArgs { key, webhook_url, webhook_secret, requests_per_second, pay_out_schedule, .. } = args;
    let settings = payments_sandbox::Settings {
        key,
        webhook_url,
        webhook_secret,
        requests_per_second,
        pay_out_schedule,
        faults,
    };
    let runtime = tokio::runtime::Runtime::new().context("cannot start threads")?;
    runtime.block_on(async {
        let listener = server::listen(args.listen, "--listen").await?;
        let address = listener.local_addr()?;
        let (router, timers) =
            payments_sandbox::open(address, args.journal.as_deref(), settings, people::system_time())?;
        tokio::spawn(timers);
        tokio::spawn(server::serve(listener, peers.guard(address, router), None));
        tracing::info!(%address, "the sandbox is ready");
        tokio::signal::ctrl_c().await?;
        Ok(ExitCode::SUCCESS)
    })
}
