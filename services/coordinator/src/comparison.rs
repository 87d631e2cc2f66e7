//! Reads two clusters' records of their transfers and reconciles them. This is safe while transfers are
//! running. All I/O goes through [`Clusters`].

use crate::book::{Book, Comparison};
use crate::core::{Action, Answer, ClusterId};
use crate::fence::{PairState, Stop, View};
use transit::{EntryKind, Listed, Outcome, PartnerListing, PartnerPoll, Poll, Position, Token};
use wire::Nanos;

/// The maximum number of attempts per request. It allows for the few seconds that a failover or a lagging web
/// node needs.
const ATTEMPTS: usize = 40;
/// The pause between two attempts.
const PAUSE: Nanos = Nanos::from_millis(250);
/// How many times a comparison or repair restarts if a cluster fails over or is restored while it runs.
const RESTARTS: usize = 5;

/// The I/O that a comparison or repair needs: requests to clusters, timers, randomness and output.
pub trait Clusters {
    /// Sends one request.
    fn ask(&self, cluster: ClusterId, action: &Action) -> impl Future<Output = Answer>;
    /// Waits.
    fn pause(&self, time: Nanos) -> impl Future<Output = ()>;
    /// A random number.
    fn random(&self) -> u64;
    /// Shows a line to the operator.
    fn report(&self, line: String);
}

/// Why a comparison or repair did not complete.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// A cluster does not answer.
    #[error("{cluster} does not answer: {problem}")]
    Unanswered {
        /// The cluster's name, or its index in the configuration if the name is not known yet.
        cluster: String,
        /// The last error.
        problem: String,
    },
    /// A cluster failed over or was restored, so data already read from it may no longer be in its log.
    #[error("{0} keeps failing over: try again when it is stable")]
    HistoryChanged(String),
    /// A cluster has not activated rules version 6.
    #[error("{0} is below rules 6: run `lockstep rules 6` there")]
    OldRules(String),
    /// A transit account is missing.
    #[error(
        "{cluster} has no account to-{other} that this key owns and that may go below zero: open it as docs/guides/several-clusters.md says"
    )]
    NoTransitAccount {
        /// The cluster that lacks the transit account.
        cluster: String,
        /// The partner cluster that the account would represent.
        other: String,
    },
    /// A newer repair has taken over this pair of clusters.
    #[error("another repair has taken over: let it finish, or run this one again")]
    TakenOver,
    /// A step of a repair is rejected.
    #[error("{cluster} rejects {what}: {reason}")]
    Rejected {
        /// The cluster.
        cluster: String,
        /// The step.
        what: String,
        /// The rejection reason.
        reason: String,
    },
}

/// A configured cluster together with the name that it reported.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Named {
    /// The cluster's index in the configuration.
    pub id: ClusterId,
    /// Its name.
    pub name: String,
}

impl Named {
    /// Asks a cluster for its name.
    ///
    /// # Errors
    /// It does not answer.
    pub async fn ask(clusters: &impl Clusters, id: ClusterId) -> Result<Self, Error> {
        let unnamed = Self { id, name: format!("the {}. [[cluster]]", id.0 + 1) };
        let name =
            |answer| Ok(if let Answer::Listing(listing) = answer { Some(listing.cluster) } else { None });
        Ok(Self { id, name: unnamed.request(clusters, &Action::Poll(Poll::default()), name).await? })
    }

    /// Retries a request, up to `ATTEMPTS` times, until `accept` returns a value for the response.
    async fn request<T>(
        &self,
        clusters: &impl Clusters,
        action: &Action,
        accept: impl Fn(Answer) -> Result<Option<T>, Error>,
    ) -> Result<T, Error> {
        let mut last = String::new();
        for _ in 0..ATTEMPTS {
            let mut pause = PAUSE;
            last = match clusters.ask(self.id, action).await {
                Answer::Unanswered { wait, problem } => {
                    pause = pause.max(wait);
                    problem
                }
                Answer::Step(transit::StepResult { outcome: Outcome::Later(problem), .. }) => problem,
                answer => match accept(answer)? {
                    Some(value) => return Ok(value),
                    None => "its web node is behind, or lacks history".to_owned(),
                },
            };
            clusters.pause(pause).await;
        }
        Err(Error::Unanswered { cluster: self.name.clone(), problem: last })
    }
}

/// Reads two clusters' records of their transfers consistently. Reading fails if a cluster fails over or is
/// restored meanwhile, so that all of its data comes from the same log. Reads are also monotonic: a response
/// older than an earlier one is discarded and retried.
pub(crate) struct Pair<'a, C> {
    pub(crate) clusters: &'a C,
    pub(crate) sides: [&'a Named; 2],
    /// The highest position seen in a response from each cluster.
    pub(crate) positions: [std::cell::Cell<Option<Position>>; 2],
    /// The pagination cursor into each cluster's entries.
    listed: [u64; 2],
    /// The reconciliation state for each direction of transfers, indexed by the sending cluster's place in
    /// `sides`.
    pub(crate) books: [Book; 2],
}

/// Runs `attempt`, restarting it up to `RESTARTS` times if a cluster fails over or is restored meanwhile.
pub(crate) async fn in_one_history<T>(attempt: impl AsyncFn() -> Result<T, Error>) -> Result<T, Error> {
    for _ in 0..RESTARTS {
        match attempt().await {
            Err(Error::HistoryChanged(_)) => {}
            result => return result,
        }
    }
    attempt().await
}

impl<'a, C: Clusters> Pair<'a, C> {
    pub(crate) fn new(clusters: &'a C, sides @ [first, second]: [&'a Named; 2]) -> Self {
        let books = [Book::new(&first.name, &second.name), Book::new(&second.name, &first.name)];
        Self { clusters, sides, positions: Default::default(), listed: [0; 2], books }
    }

    pub(crate) fn position(&self, side: usize) -> Position {
        self.positions[side].get().unwrap_or_default()
    }

    /// Records the log position that cluster `side` reported in a response. Returns false if the position is
    /// older than one already seen. Fails if its history id has changed, which means that the cluster has
    /// failed over or been restored.
    fn observe(&self, side: usize, position: Position) -> Result<bool, Error> {
        let known = self.positions[side].get().unwrap_or(position);
        if known.history != position.history {
            return Err(Error::HistoryChanged(self.sides[side].name.clone()));
        }
        self.positions[side].set(Some(Position { seq: known.seq.max(position.seq), ..known }));
        Ok(position.seq >= known.seq)
    }

    /// Sends one ledger operation (such as a credit, post or void) to cluster `side`, and retries until the
    /// outcome is known.
    pub(crate) async fn execute(&self, side: usize, action: &Action) -> Result<Outcome, Error> {
        let accept = |answer| {
            let Answer::Step(result) = answer else { return Ok(None) };
            result.position.map(|position| self.observe(side, position)).transpose()?;
            Ok(Some(result.outcome))
        };
        self.sides[side].request(self.clusters, action, accept).await
    }

    pub(crate) async fn poll(
        &self,
        side: usize,
        after: Option<u64>,
        relies_on: Option<Position>,
    ) -> Result<PartnerListing, Error> {
        let partner =
            PartnerPoll { cluster: self.sides[1 - side].name.clone(), after, coordinator: None, relies_on };
        let accept = |answer| {
            let Answer::Listing(mut listing) = answer else { return Ok(None) };
            let is_current = self.observe(side, listing.position)?;
            // Accept only complete pages. If a transfer were omitted or listed without its request, its
            // credit would appear to have no debit.
            let is_whole = |page: &PartnerListing| {
                page.unreadable == 0 && page.sent.iter().all(|it| it.request.is_whole())
            };
            Ok(listing.partners.pop().filter(|page| is_current && is_whole(page)))
        };
        self.sides[side].request(self.clusters, &Action::Poll(Poll { partners: vec![partner] }), accept).await
    }

    /// Reads the posts, credits and returns that both clusters have booked since the previous call. It
    /// fetches a page from each cluster in turn, so that most entries soon meet their counterpart and can be
    /// dropped from memory.
    pub(crate) async fn read_entries(&mut self) -> Result<(), Error> {
        let mut has_more = [true; 2];
        while has_more.contains(&true) {
            for (side, _) in has_more.into_iter().enumerate().filter(|(_, has_more)| *has_more) {
                let action =
                    Action::Entries { cluster: self.sides[1 - side].name.clone(), after: self.listed[side] };
                let accept = |answer| {
                    let Answer::Entries(page) = answer else { return Ok(None) };
                    Ok(self.observe(side, page.position)?.then_some(page))
                };
                let page = self.sides[side].request(self.clusters, &action, accept).await?;
                (self.listed[side], has_more[side]) = (page.listed, page.has_more);
                for entry in page.entries {
                    self.books[if entry.kind == EntryKind::Credited { 1 - side } else { side }].add(entry);
                }
            }
        }
        Ok(())
    }

    pub(crate) async fn read_open(&mut self) -> Result<(), Error> {
        for side in 0..2 {
            let (mut open, mut after): (Vec<Listed>, _) = (Vec::new(), Some(0));
            while after.is_some() {
                let page = self.poll(side, after, None).await?;
                after = page.has_more.then_some(page.listed);
                open.extend(page.sent);
            }
            self.books[side].set_open(open);
        }
        Ok(())
    }

    /// Returns why transfers between the two clusters are stopped, or `None` if they are not.
    async fn stop(&self) -> Result<Option<Stop>, Error> {
        let links = [self.poll(0, None, None).await?.link, self.poll(1, None, None).await?.link];
        let mut views = [View::default(); 2];
        for (side, view) in views.iter_mut().enumerate() {
            let relied_on = links[1 - side].map(|link| link.position).filter(|it| it.history != Token(0));
            let has_position = self.poll(side, None, relied_on).await?.has_position;
            let checked = relied_on.map(|position| (position, has_position));
            *view = View { position: self.position(side), link: links[side], checked };
        }
        Ok(if let PairState::Stopped(stop) = PairState::of(views) { Some(stop) } else { None })
    }
}

/// Compares the books of two clusters, adds what it finds to `result`, and returns why their transfers are
/// stopped, if they are.
///
/// # Errors
/// A cluster does not answer.
pub async fn compare(
    clusters: &impl Clusters,
    sides: [&Named; 2],
    result: &mut Comparison,
) -> Result<Option<Stop>, Error> {
    let (pair, unsettled, stop) = in_one_history(async || {
        let mut pair = Pair::new(clusters, sides);
        pair.read_entries().await?;
        let unsettled = pair.books.each_ref().map(Book::unsettled);
        // Transfers keep running during the comparison. To avoid false alarms, read the open transfers next
        // and then the entries a second time. A transfer that the first read showed as posted must appear as
        // credited by the second. A transfer that the first read showed as credited must either still be
        // open, or appear as posted by the second.
        pair.read_open().await?;
        pair.read_entries().await?;
        let stop = pair.stop().await?;
        Ok((pair, unsettled, stop))
    })
    .await?;
    pair.books.iter().zip(&unsettled).for_each(|(book, unsettled)| book.compare(unsettled, result));
    Ok(stop)
}
