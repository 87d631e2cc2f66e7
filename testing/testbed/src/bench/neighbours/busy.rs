//! A customer that does one thing as fast as its limits allow.

use super::cases::{Case, Messages};
use super::customer::Customer;
use crate::bench::venue::{PATIENCE, wait_until};
use crate::clients::web::WebSocketListeners;
use anyhow::{anyhow, bail, ensure};
use exchange_config::ExchangeConfiguration as _;
use node::{Clock, Configuration};
use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use wire::Nanos;

/// Requests that are under way at once.
pub(super) const CONNECTIONS: usize = 8;

pub(super) struct BusyCustomer<'a> {
    pub(super) customer: &'a Customer,
    pub(super) case: &'a Case,
    pub(super) configuration: &'a Configuration,
    /// The connections of a subscription.
    pub(super) sockets: usize,
    pub(super) clock: Clock,
}

#[derive(Default)]
struct Progress {
    is_over: AtomicBool,
    /// Requests that were accepted, by their cost.
    accepted: AtomicU64,
    /// Whether all steps were accepted once.
    has_begun: AtomicBool,
}

impl Progress {
    fn is_over(&self) -> bool {
        self.is_over.load(Ordering::Relaxed)
    }
}

impl BusyCustomer<'_> {
    /// Is busy while `measure` runs. Also returns the requests a second that were accepted meanwhile.
    pub(super) fn beside<T>(&self, measure: impl FnOnce() -> anyhow::Result<T>) -> anyhow::Result<(T, f64)> {
        let (clock, progress) = (self.clock, &Progress::default());
        let sockets = self.case.messages.as_ref().map(|messages| self.open_sockets(messages)).transpose()?;
        std::thread::scope(|scope| {
            let numbers = (0..CONNECTIONS).filter(|_| !self.case.steps.is_empty());
            let mut threads: Vec<_> =
                numbers.map(|number| scope.spawn(move || self.repeat_steps(number, progress))).collect();
            threads
                .extend(sockets.map(|sockets| scope.spawn(move || self.repeat_messages(sockets, progress))));
            let has_begun = || progress.has_begun.load(Ordering::Relaxed);
            let has_failed = || threads.iter().any(|thread| thread.is_finished());
            wait_until(clock, clock.now().saturating_add(PATIENCE), || has_begun() || has_failed());

            let (began, before) = (clock.now(), progress.accepted.load(Ordering::Relaxed));
            let measured = measure();
            let accepted = progress.accepted.load(Ordering::Relaxed) - before;
            let rate = accepted as f64 * 1e9 / clock.now().since(began).0 as f64;
            progress.is_over.store(true, Ordering::Relaxed);
            for thread in threads {
                thread.thread().unpark();
                thread.join().map_err(|_| anyhow!("a client panicked"))??;
            }
            ensure!(has_begun(), "nothing was accepted");
            Ok((measured?, rate))
        })
    }

    fn repeat_steps(&self, number: usize, progress: &Progress) -> anyhow::Result<()> {
        let (clock, steps) = (self.clock, &self.case.steps);
        let mut connection = self.customer.connect(number)?;
        let interval = Nanos::SECOND.0 / u64::from(self.configuration.venue().web.max_customer_rate);
        // The connections take turns.
        let mut due = clock.now().saturating_add(Nanos(interval * steps[0].cost * number as u64));
        'round: while !progress.is_over() {
            let (unique, mut id) = (format!("{:012x}", rand::random::<u64>() >> 16), String::new());
            for step in steps {
                let fill_in =
                    |text| self.customer.fill_in(text, number).replace("$n", &unique).replace("$id", &id);
                let (path, body) = (fill_in(&step.path), fill_in(&step.body));
                wait_until(clock, due, || progress.is_over());
                if progress.is_over() {
                    return Ok(());
                }
                due = due.saturating_add(Nanos(interval * step.cost * CONNECTIONS as u64));
                let answer = connection.request(step.method, &path, &body)?;
                match answer.status {
                    ..300 => progress.accepted.fetch_add(step.cost, Ordering::Relaxed),
                    429 | 503 | 504 => continue 'round,
                    // Its share of a table is used up.
                    422 if progress.has_begun.load(Ordering::Relaxed) => continue 'round,
                    status => bail!("{} {path} is answered with {status}: {}", step.method, answer.body),
                };
                let found = answer.body.split_once(r#""id":""#).and_then(|(_, rest)| rest.split('"').next());
                found.unwrap_or_default().clone_into(&mut id);
            }
            progress.has_begun.store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Returns the connections, what each of them repeats, and the rate of all together.
    fn open_sockets(&self, messages: &Messages) -> anyhow::Result<(WebSocketListeners, Vec<String>, u32)> {
        let (text, count, rate) = match messages {
            Messages::Subscription(text) => (text, self.sockets, self.configuration.venue().web.max_rate),
            Messages::Order(text) => (text, CONNECTIONS, self.configuration.venue().web.max_customer_rate),
        };
        let texts: Vec<_> = (0..count).map(|number| self.customer.fill_in(text, number)).collect();
        // Each connection is a request of the address.
        let (began, interval) =
            (self.clock.now(), Nanos::SECOND.0 / u64::from(self.configuration.venue().web.max_rate));
        let paced = (0..).zip(&texts).map(|(number, text)| {
            wait_until(self.clock, began.saturating_add(Nanos(number * interval)), || false);
            text.clone()
        });
        // Closed connections count against their address until their subscriptions have had their turn.
        let first = Ipv4Addr::new(127, rand::random_range(1..255), rand::random(), 1);
        Ok((WebSocketListeners::connect_each(self.customer.api, first, paced)?, texts, rate))
    }

    fn repeat_messages(
        &self,
        (mut sockets, texts, rate): (WebSocketListeners, Vec<String>, u32),
        progress: &Progress,
    ) -> anyhow::Result<()> {
        let (mut due, interval) = (self.clock.now(), Nanos(Nanos::SECOND.0 / u64::from(rate)));
        for (number, text) in texts.iter().enumerate().cycle().take_while(|_| !progress.is_over()) {
            let sent = sockets.send(number, text);
            if !self.case.steps.is_empty() {
                // The web node closes the connections that cannot read what they ask for. The others continue.
                let _ = sockets.discard_received();
            } else if sent.map(|()| number + 1 == texts.len())? {
                // Orders wait for their answers, as those over HTTP do.
                sockets.wait_for_all(self.clock, &mut |_| {
                    progress.accepted.fetch_add(1, Ordering::Relaxed);
                })?;
                progress.has_begun.store(true, Ordering::Relaxed);
            }
            due = due.saturating_add(interval);
            wait_until(self.clock, due, || progress.is_over());
        }
        Ok(())
    }
}
