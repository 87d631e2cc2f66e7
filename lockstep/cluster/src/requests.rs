//! `request`, `follow` and `load`: the client on the command line.

use crate::Client;
use crate::caller::CallerArgs;
use node::{Clock, Configuration, Dialect};
use secrets::GatewayAddress;
use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;
use wire::Nanos;

#[derive(clap::Args)]
pub(crate) struct Target {
    /// The file that describes the cluster.
    #[arg(long, value_name = "FILE", default_value = "cluster.toml")]
    config: PathBuf,
    /// Seconds for which a request is repeated.
    #[arg(long, value_name = "SECONDS", default_value_t = 10)]
    patience: u64,
    #[command(flatten)]
    identity: CallerArgs,
}

impl Target {
    /// Creates a client that tries the `nth` gateway first.
    fn client(&self, dialect: Dialect, nth: usize) -> anyhow::Result<Client> {
        let configuration = Configuration::load_for(dialect, &self.config)?;
        let credentials = self.identity.credentials(&configuration)?;
        let gateways = GatewayAddress::all(&configuration, credentials.is_some());
        anyhow::ensure!(!gateways.is_empty(), "no gateway uses [fix.tls]: give them clients_tls");
        let in_turn = gateways.iter().cycle().skip(nth).take(gateways.len());
        let mut client = match credentials {
            Some(credentials) => Client::secure(in_turn, credentials),
            None => Client::new(in_turn),
        };
        client.set_timeout(Duration::from_secs(self.patience));
        Ok(client)
    }
}

#[derive(clap::Subcommand)]
pub(crate) enum ClientCommand {
    /// Sends a request, and prints its reply.
    Request {
        /// The request. Several words are joined by spaces.
        #[arg(required = true, allow_negative_numbers = true)]
        words: Vec<String>,
        #[command(flatten)]
        target: Target,
    },
    /// Prints what the service publishes.
    Follow {
        /// Begin with this publication instead of the next one. The first is 1.
        #[arg(long, value_name = "NUMBER")]
        from: Option<u64>,
        /// Exit after so many.
        #[arg(long)]
        count: Option<usize>,
        #[command(flatten)]
        target: Target,
    },
    /// Sends requests as fast as they are answered, and prints the rate and the longest pause.
    Load(LoadArgs),
}

impl ClientCommand {
    pub(crate) fn run(&self, dialect: Dialect) -> anyhow::Result<()> {
        let mut out = launcher::stdout();
        match self {
            Self::Request { words, target } => {
                writeln!(out, "{}", printable(&target.client(dialect, 0)?.request(words.join(" "))?))?;
            }
            Self::Follow { from, count, target } => {
                let client = target.client(dialect, 0)?;
                let subscription =
                    from.map_or_else(|| client.follow(), |from| Ok(client.follow_from(from)))?;
                for publication in subscription.take(count.unwrap_or(usize::MAX)) {
                    let publication = publication?;
                    writeln!(out, "{} {}", publication.number, printable(&publication.body))?;
                }
            }
            Self::Load(args) => args.run(dialect, &mut out)?,
        }
        Ok(())
    }
}

/// Returns plain text unchanged, and escapes anything else so that it cannot send terminal control codes.
fn printable(body: &[u8]) -> String {
    match str::from_utf8(body) {
        Ok(text) if !text.contains(char::is_control) => text.to_owned(),
        _ => body.escape_ascii().to_string(),
    }
}

#[derive(clap::Args)]
pub(crate) struct LoadArgs {
    /// The request. `{}` stands for a number below 10,000.
    request: String,
    /// How long to send.
    #[arg(long, default_value_t = 10)]
    seconds: u32,
    /// Clients, which begin with different gateways.
    #[arg(long, default_value_t = 4)]
    clients: u8,
    /// Unanswered requests of each.
    #[arg(long, default_value_t = 256)]
    window: u16,
    #[command(flatten)]
    target: Target,
}

impl LoadArgs {
    fn run(&self, dialect: Dialect, out: &mut dyn Write) -> anyhow::Result<()> {
        let requests: &Vec<_> =
            &(0..10_000).map(|number| self.request.replace("{}", &number.to_string())).collect();
        let clock = Clock::start();
        let began = clock.now();
        let (replies, pause) = std::thread::scope(|scope| {
            let start = |nth: u8| {
                scope.spawn(move || self.send(self.target.client(dialect, nth.into())?, requests, clock))
            };
            let threads: Vec<_> = (0..self.clients).map(start).collect();
            threads.into_iter().try_fold((0, Nanos(0)), |(all, longest), thread| {
                let (replies, pause) =
                    thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?;
                anyhow::Ok((all + replies, longest.max(pause)))
            })
        })?;
        let rate = replies as f64 * 1e9 / clock.now().since(began).0 as f64;
        Ok(writeln!(
            out,
            "{replies} replies, {rate:.0} a second; the longest pause of a client was {:.1} ms",
            pause.0 as f64 / 1e6
        )?)
    }

    /// Runs one load client. Returns its reply count and the longest gap between two replies.
    fn send(&self, mut client: Client, requests: &[String], clock: Clock) -> anyhow::Result<(u64, Nanos)> {
        let end = clock.now().saturating_add(Nanos(u64::from(self.seconds) * Nanos::SECOND.0));
        let mut requests = requests.iter().cycle();
        for request in requests.by_ref().take(self.window.into()) {
            client.submit(request);
        }
        let (mut replies, mut pause, mut last) = (0, Nanos(0), None);
        while let Some((_, outcome)) = client.receive() {
            outcome?;
            let now = clock.now();
            (replies, pause) = (replies + 1, pause.max(now.since(last.replace(now).unwrap_or(now))));
            if let Some(request) = requests.next().filter(|_| now < end) {
                client.submit(request);
            }
        }
        Ok((replies, pause))
    }
}
