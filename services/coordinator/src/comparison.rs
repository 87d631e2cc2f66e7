//! Compares the books of all clusters, transfer by transfer: what one has posted, the other has credited, and what is credited is
//! posted or still on its way. It can be done while money moves.

use crate::configuration::Configuration;
use crate::core::{Action, Answer, PAGE_LEN};
use crate::http::HttpClient;
use crate::service::WebNodes;
use crate::web_node::{HttpRequest, read_list};
use anyhow::{Context, bail};
use fix::amount::shortest;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use wire::AccountName;

/// The id of a credit, with amount and currency.
type Transfers = BTreeMap<String, (String, String)>;

/// What the accounts of one cluster say about the others.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Book {
    /// The name of the cluster.
    pub cluster: String,
    /// What it has posted, by the cluster that has received it.
    pub posted: BTreeMap<String, Transfers>,
    /// What it has credited, by the cluster that has sent it.
    pub credited: BTreeMap<String, Transfers>,
    /// What is on its way from here: the ids of the credits.
    pub open: BTreeSet<String>,
    /// The last position that was read.
    position: u64,
}

impl Book {
    /// Adds a posting in an account of another cluster.
    pub fn add(&mut self, posting: &Value) -> Option<()> {
        let text = |name: &str| posting[name].as_str();
        self.position = self.position.max(posting["seq"].as_u64()?);
        let other = AccountName::encode(text("account")?.as_bytes()).ok()?.cluster()?;
        let amount = text("amount")?;
        let (transfers, amount) = match (text("type")?, amount.strip_prefix('-')) {
            ("post", None) => (&mut self.posted, amount),
            ("transfer", Some(amount)) => (&mut self.credited, amount),
            _ => return None,
        };
        let id = text("transaction_id")?.to_owned();
        transfers.entry(other).or_default().insert(id, (amount.to_owned(), text("currency")?.to_owned()));
        Some(())
    }
}

/// A contradiction between two clusters.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The id of the credit.
    pub id: String,
    /// The cluster that has sent the money.
    pub from: String,
    /// The cluster that was to receive it.
    pub to: String,
    /// Amount and currency.
    pub money: String,
    /// What is wrong.
    pub kind: DifferenceKind,
}

/// What is wrong with a transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DifferenceKind {
    /// It was posted, and the other cluster has not credited it.
    Lost,
    /// It was credited, and is neither posted nor on its way.
    Made,
    /// Another amount was credited than posted.
    OtherAmount,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { id, from, to, money, kind } = self;
        let kind = match kind {
            DifferenceKind::Lost => "is posted, but not credited there",
            DifferenceKind::Made => "is credited there, but neither posted nor on its way here",
            DifferenceKind::OtherAmount => "is credited with another amount than was posted",
        };
        write!(f, "{from} to {to}: {money} {kind} (id {id})")
    }
}

/// The result of a comparison.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Comparison {
    /// Transfers that both sides have.
    pub agreed: usize,
    /// Transfers that are credited, and on their way to be posted.
    pub in_flight: usize,
    /// Transfers that are not credited yet.
    pub waiting: usize,
    /// The contradictions.
    pub differences: Vec<Difference>,
}

fn money((amount, currency): &(String, String)) -> String {
    format!("{amount} {currency}")
}

/// Compares what was posted `before` with the credits that were read after it, and these with what is open or posted since.
#[must_use]
pub fn compare(before: &[Book], credits: &[Book], since: &[Book]) -> Comparison {
    let mut result = Comparison::default();
    let none = Transfers::new();
    let pairs = before.iter().zip(since).flat_map(|pair| credits.iter().map(move |to| (pair, to)));
    for ((sender, later), to) in pairs.filter(|((sender, _), to)| sender.cluster != to.cluster) {
        let credited = to.credited.get(&sender.cluster).unwrap_or(&none);
        let difference = |id: &String, transfer, kind| {
            let (from, to) = (sender.cluster.clone(), to.cluster.clone());
            Difference { id: id.clone(), from, to, money: money(transfer), kind }
        };
        for (id, posted) in sender.posted.get(&to.cluster).unwrap_or(&none) {
            let kind = match credited.get(id) {
                None => DifferenceKind::Lost,
                Some(credit) if (shortest(&credit.0), &credit.1) != (shortest(&posted.0), &posted.1) => {
                    DifferenceKind::OtherAmount
                }
                Some(_) => {
                    result.agreed += 1;
                    continue;
                }
            };
            result.differences.push(difference(id, posted, kind));
        }
        let posted = later.posted.get(&to.cluster).unwrap_or(&none);
        for (id, credit) in credited.iter().filter(|(id, _)| !posted.contains_key(*id)) {
            if later.open.contains(id) {
                result.in_flight += 1;
            } else {
                result.differences.push(difference(id, credit, DifferenceKind::Made));
            }
        }
    }
    result.waiting = since.iter().map(|book| book.open.len()).sum::<usize>().saturating_sub(result.in_flight);
    result
}

/// Reads the books of all clusters and compares them.
///
/// # Errors
/// A web node does not answer.
pub fn run(configuration: &Configuration) -> anyhow::Result<Comparison> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("cannot start a runtime")?;
    let http = HttpClient::new().context("cannot read the certificates of this host")?;
    let clusters: Vec<_> = configuration.clusters.iter().cloned().map(WebNodes::new).collect();
    runtime.block_on(async {
        let mut books = vec![Book::default(); clusters.len()];
        read_open(&http, &clusters, &mut books).await?;
        // The order matters while money moves: see `compare`.
        read_postings(&http, &clusters, &mut books).await?;
        let before = books.clone();
        read_postings(&http, &clusters, &mut books).await?;
        let credits = books.clone();
        read_open(&http, &clusters, &mut books).await?;
        read_postings(&http, &clusters, &mut books).await?;
        Ok(compare(&before, &credits, &books))
    })
}

/// Reads the postings that were added since the last time.
async fn read_postings(http: &HttpClient, clusters: &[WebNodes], books: &mut [Book]) -> anyhow::Result<()> {
    for (cluster, book) in clusters.iter().zip(books) {
        loop {
            let path = format!("/v1/wallet/postings?after={}&limit={PAGE_LEN}", book.position);
            let page = get(http, cluster, path).await?;
            page["postings"].as_array().into_iter().flatten().for_each(|posting| _ = book.add(posting));
            if page["next"].is_null() {
                break;
            }
        }
    }
    Ok(())
}

/// Reads the names of the clusters, and what is on its way from them.
async fn read_open(http: &HttpClient, clusters: &[WebNodes], books: &mut [Book]) -> anyhow::Result<()> {
    for (cluster, book) in clusters.iter().zip(books) {
        book.open.clear();
        let mut after = 0;
        loop {
            let page = get(http, cluster, HttpRequest::of(&Action::List { after }).path).await?;
            let answer = read_list(&page);
            let Some(Answer::Sent { cluster, transfers }) = answer else {
                bail!("{page} is no list of transfers")
            };
            book.cluster = cluster;
            after = transfers.last().map_or(after, |last| last.seq);
            let is_last = transfers.len() < PAGE_LEN;
            book.open.extend(transfers.into_iter().map(|transfer| transfer.credit_id));
            if is_last {
                break;
            }
        }
    }
    Ok(())
}

async fn get(http: &HttpClient, cluster: &WebNodes, path: String) -> anyhow::Result<Value> {
    /// A node that catches up answers within seconds.
    const ATTEMPTS: usize = 20;
    let request = HttpRequest { method: "GET", path, body: Value::Null };
    let mut last = String::new();
    for _ in 0..ATTEMPTS {
        match cluster.send(http, &request).await {
            Ok(response) if response.status == 200 => return Ok(response.body),
            Ok(response) => {
                last =
                    format!("{} {}", response.status, response.body["detail"].as_str().unwrap_or_default());
            }
            Err(error) => last = error,
        }
        tokio::time::sleep(std::time::Duration::from_millis(250)).await;
    }
    bail!("{} is answered with {last}", request.path)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn posting(account: &str, kind: &str, id: &str, amount: &str) -> Value {
        json!({"seq": 5, "account": account, "type": kind, "transaction_id": id, "amount": amount, "currency": "USD"})
    }

    fn book(cluster: &str, open: &[&str], postings: &[Value]) -> Book {
        let open = open.iter().map(|id| (*id).to_owned()).collect();
        let mut book = Book { cluster: cluster.to_owned(), open, ..Book::default() };
        postings.iter().for_each(|posting| _ = book.add(posting));
        book
    }

    #[test]
    fn every_transfer_that_only_one_side_has_is_found() {
        let london = book(
            "london",
            &["on-its-way", "not-there-yet"],
            &[
                posting("to-paris", "post", "good", "5.00"),
                posting("to-paris", "post", "lost", "6.00"),
                posting("to-paris", "post", "other", "7.00"),
                posting("to-paris", "deposit", "", "100"),
            ],
        );
        let paris = book(
            "paris",
            &[],
            &[
                posting("to-london", "transfer", "good", "-5.0000"),
                posting("to-london", "transfer", "on-its-way", "-1"),
                posting("to-london", "transfer", "made", "-2"),
                posting("to-london", "transfer", "other", "-7.01"),
            ],
        );
        let books = [london, paris];
        let Comparison { agreed, in_flight, waiting, differences } = compare(&books, &books, &books);
        assert_eq!((agreed, in_flight, waiting), (1, 1, 1));
        let found: Vec<_> = differences.iter().map(|found| (found.id.as_str(), found.kind)).collect();
        let expected = [
            ("lost", DifferenceKind::Lost),
            ("other", DifferenceKind::OtherAmount),
            ("made", DifferenceKind::Made),
        ];
        assert_eq!(found, expected);
        assert_eq!(
            differences[2].to_string(),
            "london to paris: 2 USD is credited there, but neither posted nor on its way here (id made)"
        );
    }
}
