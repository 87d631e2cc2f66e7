//! Decides when the next request is due, and over which session, for generated or recorded flow.

use super::flow::Flow;
use super::lobster::{LobsterError, Reader, RecordedEvent};
use super::messages::{Request, RequestId};
use super::orders::Orders;
use super::plan::{Pace, Plan, RunLength};
use super::replay::{RequestMapper, SkippedMessages};
use wire::Nanos;

/// Whether a session can send a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readiness {
    /// It can.
    Ready,
    /// Its socket is full at the moment.
    Busy,
    /// Its connection is lost.
    Lost,
}

/// What the driver does next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NextRequest {
    /// Send this request. On a schedule, it was due at this time.
    Send(Request, Option<Nanos>),
    /// Send nothing until this time, or until an answer arrives.
    WaitUntil(Option<Nanos>),
    /// There are no more requests.
    Finished,
}

/// A source of requests.
pub trait RequestSource {
    /// Sending begins now.
    fn start(&mut self, now: Nanos);

    /// The next request. It must be sent and reported by [`RequestSource::was_sent`] before the next call.
    fn next(
        &mut self,
        now: Nanos,
        orders: &Orders,
        readiness: &[Readiness],
    ) -> Result<NextRequest, LobsterError>;

    /// The last request was sent under this number.
    fn was_sent(&mut self, id: RequestId);

    /// For a recording: the messages that were not sent.
    fn skipped(&self) -> Option<SkippedMessages>;
}

/// The rate, and the end of the run.
#[derive(Clone, Copy, Debug)]
struct Schedule {
    pace: Pace,
    amount: RunLength,
    started: Nanos,
    sent: u64,
}

impl Schedule {
    fn new(plan: &Plan) -> Self {
        Self { pace: plan.pace, amount: plan.amount, started: Nanos(0), sent: 0 }
    }

    fn is_over(&self, now: Nanos) -> bool {
        match self.amount {
            RunLength::Time(time) => now.since(self.started) >= time,
            RunLength::Requests(count) => self.sent >= count,
            RunLength::All => false,
        }
    }

    /// When the next request is due at a constant rate.
    fn due(&self, rate: u64) -> Nanos {
        let offset = u128::from(self.sent) * u128::from(Nanos::SECOND.0) / u128::from(rate);
        self.started.saturating_add(Nanos(u64::try_from(offset).unwrap_or(u64::MAX)))
    }

    /// The end, if it is a time.
    fn end(&self) -> Option<Nanos> {
        match self.amount {
            RunLength::Time(time) => Some(self.started.saturating_add(time)),
            RunLength::Requests(_) | RunLength::All => None,
        }
    }

    fn wait_until(&self, due: Nanos) -> NextRequest {
        NextRequest::WaitUntil(Some(self.end().map_or(due, |end| end.min(due))))
    }
}

/// Generated flow.
#[derive(Clone, Debug)]
pub struct FlowSource {
    flow: Flow,
    schedule: Schedule,
    next_session: usize,
}

impl FlowSource {
    /// The generated flow of a plan.
    #[must_use]
    pub fn new(plan: &Plan) -> Self {
        let flow = Flow::new(plan.seed, &plan.instruments).with_shape(plan.shape);
        Self { flow, schedule: Schedule::new(plan), next_session: 0 }
    }

    /// The first session that fits, beginning with the one whose turn it is.
    fn pick(&mut self, readiness: &[Readiness], fits: impl Fn(usize) -> bool) -> Option<u16> {
        let found =
            (0..readiness.len()).map(|n| (self.next_session + n) % readiness.len()).find(|i| fits(*i))?;
        self.next_session = (found + 1) % readiness.len();
        u16::try_from(found).ok()
    }
}

impl RequestSource for FlowSource {
    fn start(&mut self, now: Nanos) {
        self.schedule.started = now;
    }

    fn next(
        &mut self,
        now: Nanos,
        orders: &Orders,
        readiness: &[Readiness],
    ) -> Result<NextRequest, LobsterError> {
        if self.schedule.is_over(now) || readiness.iter().all(|readiness| *readiness == Readiness::Lost) {
            return Ok(NextRequest::Finished);
        }
        let (session, due) = match self.schedule.pace {
            Pace::Rate(rate) => {
                let due = self.schedule.due(rate);
                if now < due {
                    return Ok(self.schedule.wait_until(due));
                }
                (self.pick(readiness, |i| readiness[i] == Readiness::Ready), Some(due))
            }
            Pace::Window(window) => {
                let fits =
                    |i: usize| readiness[i] == Readiness::Ready && orders.unanswered(i as u16) < window;
                (self.pick(readiness, fits), None)
            }
            Pace::Recorded { .. } => return Ok(NextRequest::Finished),
        };
        let Some(session) = session else { return Ok(NextRequest::WaitUntil(self.schedule.end())) };
        Ok(NextRequest::Send(self.flow.next(session, orders), due))
    }

    fn was_sent(&mut self, _: RequestId) {
        self.schedule.sent += 1;
    }

    fn skipped(&self) -> Option<SkippedMessages> {
        None
    }
}

/// Recorded flow in its order.
#[derive(Debug)]
pub struct ReplaySource {
    reader: Reader,
    replay: RequestMapper,
    schedule: Schedule,
    /// An event that was read, but not sent yet.
    pending: Option<RecordedEvent>,
    /// An event that is being sent, and has no number yet.
    in_flight: Option<RecordedEvent>,
    first: Option<Nanos>,
}

impl ReplaySource {
    /// The recorded flow of a plan.
    #[must_use]
    pub fn new(plan: &Plan, reader: Reader) -> Self {
        // The plan has at most MAX_SESSIONS clients.
        let replay = RequestMapper::new(plan.clients.len() as u16);
        let reader = match plan.instruments.first() {
            Some(instrument) => reader.with_price_decimals(instrument.price_decimals),
            None => reader,
        };
        Self { reader, replay, schedule: Schedule::new(plan), pending: None, in_flight: None, first: None }
    }

    /// When an event is due; `None` without a schedule.
    fn due(&mut self, event: &RecordedEvent) -> Option<Nanos> {
        match self.schedule.pace {
            Pace::Rate(rate) => Some(self.schedule.due(rate)),
            Pace::Recorded { times } => {
                let first = *self.first.get_or_insert(event.time);
                let offset = event.time.since(first).0 / u64::from(times);
                Some(self.schedule.started.saturating_add(Nanos(offset)))
            }
            Pace::Window(_) => None,
        }
    }
}

impl RequestSource for ReplaySource {
    fn start(&mut self, now: Nanos) {
        self.schedule.started = now;
    }

    fn next(
        &mut self,
        now: Nanos,
        orders: &Orders,
        readiness: &[Readiness],
    ) -> Result<NextRequest, LobsterError> {
        if self.schedule.is_over(now) || readiness.iter().all(|readiness| *readiness == Readiness::Lost) {
            return Ok(NextRequest::Finished);
        }
        loop {
            let event = match self.pending.take() {
                Some(event) => event,
                None => match self.reader.next() {
                    None => return Ok(NextRequest::Finished),
                    Some(event) => event?,
                },
            };
            let due = self.due(&event);
            if let Some(due) = due.filter(|due| now < *due) {
                self.pending = Some(event);
                return Ok(self.schedule.wait_until(due));
            }
            let session = self.replay.session_of(&event);
            let full = match self.schedule.pace {
                Pace::Window(window) => orders.unanswered(session) >= window,
                Pace::Rate(_) | Pace::Recorded { .. } => false,
            };
            match readiness[usize::from(session)] {
                Readiness::Lost => {
                    self.replay.skip_lost_session();
                    continue;
                }
                Readiness::Ready if !full => {}
                Readiness::Ready | Readiness::Busy => {
                    self.pending = Some(event);
                    return Ok(NextRequest::WaitUntil(self.schedule.end()));
                }
            }
            if let Some(request) = self.replay.map(&event, orders) {
                self.in_flight = Some(event);
                return Ok(NextRequest::Send(request, due));
            }
        }
    }

    fn was_sent(&mut self, id: RequestId) {
        self.schedule.sent += 1;
        if let Some(event) = self.in_flight.take() {
            self.replay.was_sent(&event, id);
        }
    }

    fn skipped(&self) -> Option<SkippedMessages> {
        Some(*self.replay.skipped())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::ClientOrderIds;
    use launcher::Instrument;
    use std::io::Cursor;

    fn plan(pace: Pace, amount: RunLength) -> Plan {
        let instrument = Instrument {
            symbol: "A".into(),
            price_decimals: 4,
            tick: 100,
            qty_decimals: 0,
            lot: 1,
            start_price: None,
        };
        let gateways = vec!["127.0.0.1:1".parse().unwrap()];
        Plan { pace, amount, ..Plan::new(gateways, vec!["X".into(), "Y".into()], vec![instrument]) }
    }

    fn orders(plan: &Plan) -> Orders {
        Orders::new(ClientOrderIds::new(Nanos(0)), plan.instruments.clone(), plan.clients.len())
    }

    /// Sends all requests that are due now. Returns their sessions and due times.
    fn send_all(
        source: &mut impl RequestSource,
        orders: &mut Orders,
        now: u64,
        readiness: &[Readiness],
    ) -> (Vec<(u16, u64)>, NextRequest) {
        let mut sent = Vec::new();
        loop {
            match source.next(Nanos(now), orders, readiness).unwrap() {
                NextRequest::Send(request, due) => {
                    let (id, _) = orders.send(Nanos(now), request);
                    source.was_sent(id);
                    sent.push((request.session, due.map_or(0, |d| d.0)));
                }
                other => return (sent, other),
            }
        }
    }

    #[test]
    fn a_constant_rate_catches_up_and_reports_when_each_request_was_due() {
        let plan = plan(Pace::Rate(1_000), RunLength::Requests(5));
        let (mut source, mut orders) = (FlowSource::new(&plan), orders(&plan));
        source.start(Nanos(0));
        let open = [Readiness::Ready; 2];
        assert_eq!(
            send_all(&mut source, &mut orders, 0, &open),
            (vec![(0, 0)], NextRequest::WaitUntil(Some(Nanos(1_000_000))))
        );
        let late = send_all(&mut source, &mut orders, 3_500_000, &open);
        assert_eq!(
            late,
            (
                vec![(1, 1_000_000), (0, 2_000_000), (1, 3_000_000)],
                NextRequest::WaitUntil(Some(Nanos(4_000_000)))
            )
        );
        let last = send_all(&mut source, &mut orders, 9_000_000, &[Readiness::Ready, Readiness::Lost]);
        assert_eq!(last, (vec![(0, 4_000_000)], NextRequest::Finished));
    }

    #[test]
    fn a_window_limits_the_unanswered_requests_of_each_session() {
        let plan = plan(Pace::Window(3), RunLength::Time(Nanos(100)));
        let (mut source, mut orders) = (FlowSource::new(&plan), orders(&plan));
        source.start(Nanos(0));
        let (sent, next) = send_all(&mut source, &mut orders, 1, &[Readiness::Ready; 2]);
        assert_eq!((sent.len(), next), (6, NextRequest::WaitUntil(Some(Nanos(100)))));
        assert_eq!((orders.unanswered(0), orders.unanswered(1)), (3, 3));
        assert_eq!(send_all(&mut source, &mut orders, 100, &[Readiness::Ready; 2]).1, NextRequest::Finished);
    }

    #[test]
    fn the_flow_ends_when_every_session_is_lost() {
        let plan = plan(Pace::Window(3), RunLength::Requests(100));
        let (mut source, mut orders) = (FlowSource::new(&plan), orders(&plan));
        assert_eq!(send_all(&mut source, &mut orders, 1, &[Readiness::Lost; 2]).1, NextRequest::Finished);
    }

    #[test]
    fn a_recording_is_replayed_in_order_at_a_multiple_of_its_speed() {
        let plan = plan(Pace::Recorded { times: 10 }, RunLength::All);
        let file =
            "100.0,1,1,5,1000000,1\n100.5,5,0,1,1000050,1\n101.0,4,1,5,1000000,1\n102.0,3,9,1,1000000,1\n";
        let mut source = ReplaySource::new(&plan, Reader::new(Cursor::new(file)).unwrap());
        let mut orders = orders(&plan);
        source.start(Nanos(0));
        let open = [Readiness::Ready; 2];
        let (first, next) = send_all(&mut source, &mut orders, 0, &open);
        assert_eq!((first.len(), next), (1, NextRequest::WaitUntil(Some(Nanos(50_000_000)))));
        let (second, next) = send_all(&mut source, &mut orders, 100_000_000, &open);
        assert_eq!((second.len(), next), (1, NextRequest::WaitUntil(Some(Nanos(200_000_000)))));
        assert_ne!(first[0].0, second[0].0);
        assert_eq!(send_all(&mut source, &mut orders, 200_000_000, &open), (vec![], NextRequest::Finished));
        let skipped = source.skipped().unwrap();
        assert_eq!((skipped.read, skipped.not_for_the_book, skipped.unknown_before_sample), (4, 1, 1));
        assert_eq!(skipped.read - skipped.total(), orders.counters().sent.total());
    }

    #[test]
    fn messages_of_a_lost_session_are_skipped_and_counted() {
        let plan = plan(Pace::Window(1_000), RunLength::All);
        let file: String = (1..=50).map(|n| format!("100.0,1,{n},5,1000000,1\n")).collect();
        let mut source = ReplaySource::new(&plan, Reader::new(Cursor::new(file)).unwrap());
        let mut orders = orders(&plan);
        let (sent, next) = send_all(&mut source, &mut orders, 0, &[Readiness::Ready, Readiness::Lost]);
        let skipped = source.skipped().unwrap();
        assert_eq!(next, NextRequest::Finished);
        assert!(!sent.is_empty() && skipped.session_lost > 0);
        assert_eq!(sent.len() as u64 + skipped.session_lost, 50);
    }
}
