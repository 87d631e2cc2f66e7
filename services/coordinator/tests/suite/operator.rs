//! Comparisons and repairs as simulated processes: futures whose requests and pauses the world executes.

use crate::cluster::NAMES;
use coordinator::book::Comparison;
use coordinator::comparison::{Clusters, Error, Named, compare};
use coordinator::fence::Stop;
use coordinator::repair::{Repaired, repair};
use coordinator::{Action, Answer, ClusterId};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use wire::Nanos;

/// What a process waits for.
pub(crate) enum Wait {
    Answer(ClusterId, Box<Action>),
    Time(Nanos),
}

/// How a process has ended.
#[derive(Debug)]
pub(crate) enum Exit {
    Compared(Result<(Comparison, Option<Stop>), Error>),
    Repaired(Result<Repaired, Error>),
}

struct Mailbox {
    random: SmallRng,
    sent: u64,
    outbox: Vec<(u64, Wait)>,
    /// By the number of the request: its waker, and its answer once there is one.
    waiting: BTreeMap<u64, (Waker, Option<Answer>)>,
    lines: Vec<String>,
}

#[derive(Clone)]
struct Network(Rc<RefCell<Mailbox>>);

impl Network {
    async fn wait(&self, wait: Wait) -> Answer {
        let number = {
            let mailbox = &mut *self.0.borrow_mut();
            mailbox.sent += 1;
            mailbox.outbox.push((mailbox.sent, wait));
            mailbox.sent
        };
        std::future::poll_fn(|context| {
            let waiting = &mut self.0.borrow_mut().waiting;
            if let Some((_, Some(answer))) = waiting.remove(&number) {
                return Poll::Ready(answer);
            }
            waiting.insert(number, (context.waker().clone(), None));
            Poll::Pending
        })
        .await
    }
}

impl Clusters for Network {
    async fn ask(&self, cluster: ClusterId, action: &Action) -> Answer {
        self.wait(Wait::Answer(cluster, Box::new(action.clone()))).await
    }

    async fn pause(&self, time: Nanos) {
        self.wait(Wait::Time(time)).await;
    }

    fn random(&self) -> u64 {
        self.0.borrow_mut().random.random()
    }

    fn report(&self, line: String) {
        self.0.borrow_mut().lines.push(line);
    }
}

pub(crate) struct Process {
    network: Network,
    future: Pin<Box<dyn Future<Output = Exit>>>,
}

impl Process {
    pub(crate) fn start(pair: [usize; 2], is_repair: bool, seed: u64) -> Self {
        let random = SmallRng::seed_from_u64(seed);
        let mailbox =
            Mailbox { random, sent: 0, outbox: Vec::new(), waiting: BTreeMap::new(), lines: Vec::new() };
        let network = Network(Rc::new(RefCell::new(mailbox)));
        let clusters = network.clone();
        let future = Box::pin(async move {
            let sides = pair.map(|at| Named { id: ClusterId(at), name: NAMES[at].to_owned() });
            if is_repair {
                return Exit::Repaired(repair(&clusters, sides.each_ref()).await);
            }
            let mut found = Comparison::default();
            Exit::Compared(compare(&clusters, sides.each_ref(), &mut found).await.map(|stop| (found, stop)))
        });
        Self { network, future }
    }

    /// Takes the first answer to a request. Returns whether it waited for that.
    pub(crate) fn answer(&mut self, number: u64, answer: Answer) -> bool {
        let waiting = &mut self.network.0.borrow_mut().waiting;
        let Some((waker, slot @ None)) = waiting.get_mut(&number) else { return false };
        *slot = Some(answer);
        waker.wake_by_ref();
        true
    }

    /// Runs until it waits. Returns its new requests, what it has printed, and how it has ended if it has.
    pub(crate) fn run(&mut self) -> (Vec<(u64, Wait)>, Vec<String>, Option<Exit>) {
        let context = &mut Context::from_waker(Waker::noop());
        // A large `join_all` yields once although it can continue.
        let exit = (0..2).find_map(|_| match self.future.as_mut().poll(context) {
            Poll::Ready(exit) => Some(exit),
            Poll::Pending => None,
        });
        let mailbox = &mut *self.network.0.borrow_mut();
        (std::mem::take(&mut mailbox.outbox), std::mem::take(&mut mailbox.lines), exit)
    }
}
