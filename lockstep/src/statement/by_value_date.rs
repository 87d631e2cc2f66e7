//! The statement by value date. Any later frame can have a posting of the period, so the log is replayed to its end
//! before the first line is written.

use super::output::{Balance, StatementWriter};
use super::postings::PostingFinder;
use super::{StatementArgs, decimals};
use app::Replica;
use cluster_console::replay::execute;
use exchange::{Cash, Exchange};
use exchange_messages::Money;
use std::io::Write;
use std::ops::ControlFlow;
use wire::Nanos;

impl StatementArgs {
    pub(super) fn write_by_value_date(
        &self,
        replica: &mut Replica<Exchange>,
        from: Nanos,
        to: Nanos,
        out: &mut dyn Write,
    ) -> anyhow::Result<()> {
        let (begun_at, mut finder, mut found) = (replica.position(), PostingFinder::default(), None);
        let [before, until] =
            [Nanos(from.0.saturating_sub(1)), to].map(|time| crate::at::locate_time(&self.log, time));
        let (mut booked_total, mut total, mut lines) = (0, 0, Vec::new());
        execute(replica, self.span(), |replica| {
            let (exchange, at, time) =
                (replica.machine(), replica.position(), replica.stream_state().timestamp());
            found = found.or_else(|| self.find(exchange));
            let now = found.map_or(0, |(account, currency)| {
                Balance { after: at, cash: exchange.cash(account, currency) }.total()
            });
            // The finder must also see the frames before the account exists, since they say whose value dates
            // count. No event is about the currency 0.
            let (account, currency) = found.unwrap_or_default();
            for posting in finder.postings(replica, account, currency, now - booked_total)? {
                let is_booked_later = !until.includes(at.seq, time);
                let (is_earlier, is_later) = match posting.counts_at {
                    Some(date) => (date < from, date > to),
                    None => (from > Nanos(0) && before.includes(at.seq, time), is_booked_later),
                };
                if is_earlier {
                    total += posting.amount;
                } else if !is_later {
                    lines.push((at, time, is_booked_later, posting));
                }
            }
            booked_total = now;
            Ok(ControlFlow::Continue(()))
        })?;
        // The sort is stable, so postings of the same date stay in the order of the log.
        lines.sort_by_key(|(_, time, _, posting)| posting.counts_at.unwrap_or(*time));
        let balance = |total| Balance {
            after: replica.position(),
            cash: Cash { available: Money(total), ..Cash::default() },
        };
        let mut writer = StatementWriter::new(self, out);
        writer.begin(balance(total), decimals(replica.machine(), self.require(found)?))?;
        for (at, time, is_late, mut posting) in lines {
            total += posting.amount;
            (posting.details.value_date, posting.is_late) = (posting.counts_at, is_late);
            writer.posting(at, time, &posting, total)?;
        }
        let closed_at = if to == Nanos(u64::MAX) { replica.stream_state().timestamp() } else { to };
        Ok(writer.finish(balance(total), closed_at, begun_at, replica)?)
    }
}
