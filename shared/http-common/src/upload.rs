//! Aborts a request whose body stalls or arrives too slowly.

use axum::BoxError;
use hyper::body::{Body, Bytes, Frame, Incoming, SizeHint};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::time::{Instant, Sleep, sleep};

/// The lowest sustained upload rate that never times out, in bytes per second.
const MIN_RATE: u64 = 8 << 10;

/// A request body with a moving deadline. Each chunk extends the deadline in proportion to its size, but
/// never to more than `timeout` from now.
pub(crate) struct TimedBody {
    body: Incoming,
    timeout: Duration,
    /// `None` until the handler first has to wait for data.
    deadline: Option<Pin<Box<Sleep>>>,
}

impl TimedBody {
    pub(crate) fn new(body: Incoming, timeout: Duration) -> Self {
        Self { body, timeout, deadline: None }
    }
}

impl Body for TimedBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        let Self { body, timeout, deadline } = self.get_mut();
        let Poll::Ready(frame) = Pin::new(body).poll_frame(context) else {
            ready!(deadline.get_or_insert_with(|| Box::pin(sleep(*timeout))).as_mut().poll(context));
            return Poll::Ready(Some(Err("the body does not arrive in time".into())));
        };
        if let (Some(deadline), Some(Ok(frame))) = (deadline, &frame) {
            let bytes = frame.data_ref().map_or(0, Bytes::len) as u64;
            let later = deadline.deadline() + Duration::from_micros(bytes * 1_000_000 / MIN_RATE);
            deadline.as_mut().reset(later.min(Instant::now() + *timeout));
        }
        Poll::Ready(frame.map(|frame| frame.map_err(BoxError::from)))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
