//! Detects pagination cursors that a restore of the cluster has invalidated. This is the fallback for clients
//! that do not send the `Lockstep-Bookmark` header.
//!
//! A restore can shorten a list, leaving a client's `after` cursor beyond its end. The client would get empty
//! pages until the list has grown past the cursor, and miss the records in between. Such a cursor may also
//! come from a web node that is ahead of this one. To rule that out, this node first catches up, by sending a
//! probe request through the log and waiting for its event. Only requests with an API key can send a probe.
//!
//! `before` is not checked. Clients of earlier releases pass an arbitrary large value to start at the newest
//! record, and a `before` beyond the end skips nothing.

use super::bookmark::Bookmark;
use super::guard::Trader;
use super::order_list::FINISHED;
use super::problem::{Code, Problem};
use super::wallet::position::catch_up;
use super::{Cursor, account};
use crate::app::App;
use axum::http::{HeaderMap, StatusCode};
use exchange_messages::ParticipantId;
use views::ExchangeState;
use views::history::{AccountMovement, FinishedOrder, HistoricExecution, LogKey, LogView, Owner, Record};
use views::wallet::IDS_PER_POSITION;

/// A list that a client can read forwards.
#[derive(Clone, Copy, Debug)]
pub(super) enum List {
    Orders(Owner),
    Executions(Owner),
    Movements { owner: ParticipantId, has_all: bool },
}

impl List {
    /// Fails with `historyLost` if the cursor is beyond the end of this list.
    pub(super) async fn check_cursor(
        self,
        app: &App,
        trader: Trader,
        headers: &HeaderMap,
        cursor: Cursor,
    ) -> Result<(), Problem> {
        let Cursor::After(after @ 1..) = cursor else { return Ok(()) };
        // Skip the check if the request has a `Lockstep-Bookmark` header, which detects a restore exactly and
        // has been verified already.
        if Bookmark::of_request(headers)?.is_some() {
            return Ok(());
        }
        // If there has never been a restore, no cursor can be stale. Accept even one beyond the end of the
        // list, because clients of earlier releases may pass any trade's id as `after`.
        if app.state().last_restore.0 == 0 {
            return Ok(());
        }
        let end = || self.end(&app.state());
        check_reached(after, end, catch_up(app, trader)).await
    }

    fn end(self, state: &ExchangeState) -> End {
        let history = &state.history;
        match self {
            Self::Orders(owner) => {
                End::of_records(&history.log::<FinishedOrder>(LogKey::Orders(owner)), FINISHED)
            }
            Self::Executions(owner) => End::LastTradeOf(Box::new(history.log(LogKey::Executions(owner)))),
            Self::Movements { owner, has_all } if account::lists_statement(state, owner, has_all) => {
                End::At((state.place.outbound.0 + 1) * IDS_PER_POSITION - 1)
            }
            Self::Movements { owner, .. } => {
                End::of_records(&history.log::<AccountMovement>(LogKey::Movements(owner)), 0)
            }
        }
    }
}

/// The highest cursor that a list can have issued so far.
enum End {
    At(u64),
    /// The end is the trade id of the last execution in this log. That record may be on disk, so it is read
    /// only after the state lock has been released.
    LastTradeOf(Box<LogView<HistoricExecution>>),
    Unknown,
}

impl End {
    /// The end of a list whose cursors are record numbers plus `offset`.
    fn of_records<R: Record>(log: &LogView<R>, offset: u64) -> Self {
        if log.has_provisional_numbers() { Self::Unknown } else { Self::At(offset + log.end()) }
    }

    /// Whether `cursor` is certainly beyond this end.
    fn is_before(&self, cursor: u64) -> bool {
        match self {
            Self::At(end) => cursor > *end,
            Self::LastTradeOf(log) if log.end() == 0 => cursor > 0,
            // If the last record cannot be read, assume that the cursor is valid. Should the requested page
            // need that record, reading the page will report the error.
            Self::LastTradeOf(log) => {
                let last = log.get(log.end() - 1).ok().flatten();
                last.is_some_and(|last| cursor > { last.trade }.0)
            }
            Self::Unknown => false,
        }
    }
}

/// Fails with `historyLost` if the cursor `after` is beyond the list's end. Before failing, awaits `barrier`,
/// which lets this node catch up with the log, and checks again.
async fn check_reached(
    after: u64,
    end: impl Fn() -> End,
    barrier: impl Future<Output = Result<(), Problem>>,
) -> Result<(), Problem> {
    if !end().is_before(after) {
        return Ok(());
    }
    barrier.await?;
    if !end().is_before(after) {
        return Ok(());
    }
    let detail = "after is beyond the end of this list. If the exchange was restored, some of what you have \
        read is lost: read the list again from an earlier point, and compare";
    Err(Problem::new(StatusCode::CONFLICT, Code::HistoryLost, detail).of("after"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use exchange_messages::TradeId;
    use std::cell::RefCell;
    use std::future::ready;
    use views::state::NO_EXECUTION;
    use wire::{Outbound, SessionId};

    #[tokio::test]
    async fn a_cursor_beyond_its_list_is_lost_unless_the_node_was_lagging() {
        let owner = Owner::Key(SessionId(1));
        let state = RefCell::new(ExchangeState::new(&market::Limits::default()));
        let execute = |trade: u64| {
            let execution = HistoricExecution { trade: TradeId(trade), ..NO_EXECUTION };
            state.borrow_mut().history.push(LogKey::Executions(owner), &execution);
        };
        let end_of = |list: List| list.end(&state.borrow());
        let unreachable = || ready(Err(Problem::new(StatusCode::SERVICE_UNAVAILABLE, Code::NotCurrent, "")));
        assert!(end_of(List::Executions(owner)).is_before(1));
        execute(7);
        state.borrow_mut().place.outbound = Outbound(20);
        for (list, last) in [
            (List::Executions(owner), 7),
            (List::Orders(owner), FINISHED),
            (List::Movements { owner: ParticipantId(1), has_all: false }, 20_999),
        ] {
            let end = || end_of(list);
            assert!(check_reached(last, end, unreachable()).await.is_ok(), "{list:?} needs no probe");
            let undecided = check_reached(last + 1, end, unreachable()).await.unwrap_err();
            assert_eq!(undecided.code, Code::NotCurrent, "{list:?}");
            let lost = check_reached(last + 1, end, ready(Ok(()))).await.unwrap_err();
            assert_eq!(lost.code, Code::HistoryLost, "{list:?}");
        }
        let catching_up = async {
            execute(9);
            Ok(())
        };
        assert!(check_reached(9, || end_of(List::Executions(owner)), catching_up).await.is_ok());

        state.borrow_mut().history.begin_late(LogKey::Orders(owner), Outbound(20));
        assert!(!end_of(List::Orders(owner)).is_before(FINISHED + 5), "the node lacks earlier orders");
    }
}
