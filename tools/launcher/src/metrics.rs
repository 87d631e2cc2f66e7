//! Scrapes and parses the nodes' Prometheus metrics.

use anyhow::{anyhow, ensure};
use cluster::Role;
use node::Configuration;
use std::fmt;
use std::net::SocketAddrV4;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(5);

/// The status code and the body of a GET request.
pub fn get(address: SocketAddrV4, path: &str) -> anyhow::Result<(u16, String)> {
    http_common::client::get_blocking(address.into(), path, TIMEOUT)
        .map_err(|error| anyhow!("http://{address}{path}: {error}"))
}

/// One sample in the Prometheus text format.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Sample<'a> {
    /// The name, as in `lockstep_ready`.
    pub name: &'a str,
    /// The text between the braces.
    pub labels: &'a str,
    /// The value.
    pub value: f64,
}

impl<'a> Sample<'a> {
    /// The value of a label. The parsing is naive, which works because Lockstep's labels contain no quotes or
    /// commas.
    #[must_use]
    pub fn label(&self, name: &str) -> Option<&'a str> {
        self.labels
            .split(',')
            .find_map(|label| label.strip_prefix(name)?.strip_prefix("=\"")?.strip_suffix('"'))
    }
}

/// Parses the samples in a `/metrics` response.
pub fn samples(text: &str) -> impl Iterator<Item = Sample<'_>> {
    text.lines().filter(|line| !line.starts_with('#')).filter_map(|line| {
        let (named, value) = line.rsplit_once(' ')?;
        let (name, labels) = named.split_once('{').unwrap_or((named, "}"));
        Some(Sample { name, labels: labels.strip_suffix('}')?, value: value.parse().ok()? })
    })
}

/// The gateways' histogram of the time from an order's arrival to each stage.
const ORDER_SECONDS: &str = "lockstep_gateway_order_seconds";

/// The stages of an order: the value of the `until` label, and the row title in the latency table.
const STAGES: [(&str, &str); 4] = [
    ("stamped", "stamped (sequencer's clock)"),
    ("event", "first event there"),
    ("committed", "held by a majority"),
    ("told", "client told"),
];

/// A cumulative histogram.
#[derive(Clone, Debug, Default, PartialEq)]
struct Histogram {
    /// The upper bound of each bucket in seconds, and how many values are not above it.
    buckets: Vec<(f64, f64)>,
    sum: f64,
    count: f64,
}

/// Times from an order's arrival at its gateway to each stage, over all gateways.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct OrderLatency([Histogram; STAGES.len()]);

impl OrderLatency {
    /// Scrapes and sums the latencies that all gateways have recorded since they started.
    ///
    /// # Errors
    /// No gateway has a `metrics` address, or one does not respond.
    pub fn read(configuration: &Configuration) -> anyhow::Result<Self> {
        let mut latency = Self::default();
        let gateways: Vec<_> =
            configuration.nodes_of(Role::Gateway).filter_map(|node| node.metrics).collect();
        ensure!(!gateways.is_empty(), "no gateway has a field `metrics` in {}", configuration.path.display());
        for address in gateways {
            latency.add(&get(address, "/metrics")?.1);
        }
        Ok(latency)
    }

    fn add(&mut self, text: &str) {
        for sample in samples(text) {
            let stage = STAGES.iter().position(|(label, _)| sample.label("until") == Some(label));
            let (Some(stage), Some(kind)) = (stage, sample.name.strip_prefix(ORDER_SECONDS)) else {
                continue;
            };
            let Histogram { buckets, sum, count } = &mut self.0[stage];
            match kind {
                "_sum" => *sum += sample.value,
                "_count" => *count += sample.value,
                _ => {
                    let bound = sample.label("le").and_then(|le| le.parse().ok()).unwrap_or(f64::INFINITY);
                    match buckets.iter_mut().find(|bucket| bucket.0 == bound) {
                        Some(bucket) => bucket.1 += sample.value,
                        None => buckets.push((bound, sample.value)),
                    }
                }
            }
        }
    }

    /// Subtracts an earlier reading, leaving what was recorded since then.
    #[must_use]
    pub fn since(mut self, earlier: &Self) -> Self {
        for (histogram, before) in self.0.iter_mut().zip(&earlier.0) {
            histogram.sum -= before.sum;
            histogram.count -= before.count;
            for (bucket, before) in histogram.buckets.iter_mut().zip(&before.buckets) {
                bucket.1 -= before.1;
            }
        }
        self
    }
}

impl Histogram {
    /// Estimates a quantile in seconds, by linear interpolation within its bucket.
    fn quantile(&self, share: f64) -> f64 {
        let wanted = share * self.count;
        let (mut from, mut below) = (0.0, 0.0);
        for &(bound, count) in &self.buckets {
            if count >= wanted && count > below {
                // The last bucket has no upper bound.
                let width = if bound.is_finite() { bound - from } else { 0.0 };
                return from + width * (wanted - below) / (count - below);
            }
            (from, below) = (bound, count);
        }
        f64::NAN
    }
}

impl fmt::Display for OrderLatency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{:<28}{:>10}{:>12}{:>12}{:>12}",
            "us from a request's arrival", "requests", "mean", "p50", "p99"
        )?;
        for ((_, words), histogram) in STAGES.iter().zip(&self.0) {
            let Histogram { sum, count, .. } = histogram;
            let seconds = [sum / count, histogram.quantile(0.5), histogram.quantile(0.99)];
            let [mean, p50, p99] = seconds.map(|seconds| seconds * 1e6);
            write!(f, "\n{words:<28}{count:>10}{mean:>12.0}{p50:>12.0}{p99:>12.0}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn samples_are_read_with_their_labels() {
        let text = "# HELP a b c\na_total 7\nb{node=\"engine-1\",le=\"+Inf\"} 1.5e3\n";
        let read: Vec<_> = samples(text).collect();
        assert_eq!(read[0], Sample { name: "a_total", labels: "", value: 7.0 });
        assert_eq!((read[1].name, read[1].label("le"), read[1].value), ("b", Some("+Inf"), 1_500.0));
        assert_eq!((read[1].label("node"), read[1].label("role"), read.len()), (Some("engine-1"), None, 2));
    }

    #[test]
    fn the_histograms_of_two_gateways_are_added() {
        let text = |orders: u32| {
            let line = |kind: &str, le: &str, value: f64| {
                format!("{ORDER_SECONDS}{kind}{{node=\"g\",until=\"told\"{le}}} {value}\n")
            };
            let orders = f64::from(orders);
            line("_bucket", ",le=\"0.0001\"", orders / 2.0)
                + &line("_bucket", ",le=\"0.0002\"", orders)
                + &line("_bucket", ",le=\"+Inf\"", orders)
                + &line("_sum", "", orders * 0.000_1)
                + &line("_count", "", orders)
        };
        let mut before = OrderLatency::default();
        before.add(&text(10));
        let mut after = before.clone();
        after.add(&text(100));
        let told = &after.since(&before).0[3];
        assert!((told.quantile(0.5) - 0.000_1).abs() < 1e-9, "{told:?}");
        assert!((told.quantile(0.75) - 0.000_15).abs() < 1e-9, "{told:?}");
        assert!((told.count - 100.0).abs() < 1e-9 && (told.sum - 0.01).abs() < 1e-9, "{told:?}");
    }
}
