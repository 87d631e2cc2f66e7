//! Checks what the clients of a bank have recorded. It knows nothing of the product but the positions that its answers name.
//!
//! The positions of the writes are the claimed serial order. The history is strictly serializable if that order agrees with real time, a
//! plain ledger that executes it explains every answer, and each consistent read fits into it between its invocation and its answer.

use std::ops::Range;

/// One account.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Balance {
    pub(super) available: i64,
    pub(super) withheld: i64,
    pub(super) debits: i64,
    pub(super) credits: i64,
}

impl Balance {
    pub(super) fn add(&mut self, available: i64, withheld: i64) {
        self.available += available;
        self.withheld += withheld;
        self.credits += (available + withheld).max(0);
        self.debits -= (available + withheld).min(0);
    }
}

/// An account, and what is added to its available and its withheld money.
pub(super) type Change = (usize, i64, i64);

/// A request with an outcome.
#[derive(Clone, Debug)]
pub(super) struct Write {
    /// From before its first attempt to after its answer, on a counter that all clients share.
    pub(super) time: Range<u64>,
    /// What it asks for, in order and all or nothing.
    pub(super) changes: Vec<Change>,
    /// `None` if it was rejected for lack of money.
    pub(super) position: Option<u64>,
}

/// What a read has asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Demand {
    /// Any recent state.
    Any,
    /// One that includes this position.
    AtLeast(u64),
    /// The state after this position.
    Exactly(u64),
    /// Everything that was answered before.
    Consistent,
}

/// A read of all accounts.
#[derive(Clone, Debug)]
pub(super) struct Read {
    pub(super) time: Range<u64>,
    pub(super) demand: Demand,
    pub(super) position: u64,
    pub(super) balances: Vec<Balance>,
}

/// All that was recorded.
#[derive(Clone, Debug, Default)]
pub(super) struct History {
    pub(super) initial: Vec<Balance>,
    pub(super) writes: Vec<Write>,
    pub(super) reads: Vec<Read>,
}

/// What is wrong with the write or read that has this index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Anomaly {
    /// Another write has its position.
    SharedPosition(usize),
    /// It is ordered before a write that was answered, or seen by a read, before it began.
    OrderedTooEarly(usize),
    /// It has spent money that the account did not have.
    Overdrawn(usize),
    /// The money was there all the while.
    WronglyRejected(usize),
    /// The read has another sum than the bank began with.
    MoneyNotConserved(usize),
    /// The read does not show the writes up to its position, and only those.
    WrongBalances(usize),
    /// The read is not at the position that it has asked for.
    WrongPosition(usize),
    /// The consistent read lacks a write that was answered, or seen by a read, before it began.
    StaleRead(usize),
}

/// The accounts after these changes; `None` if one of them lacks the money.
fn execute(before: &[Balance], changes: &[Change]) -> Option<Vec<Balance>> {
    let mut after = before.to_vec();
    for (account, available, withheld) in changes {
        let balance = &mut after[*account];
        balance.add(*available, *withheld);
        if balance.available < 0 || balance.withheld < 0 {
            return None;
        }
    }
    Some(after)
}

fn sum(balances: &[Balance]) -> i64 {
    balances.iter().map(|balance| balance.available + balance.withheld).sum()
}

/// How many writes the clients knew to be executed at each time.
struct Known(Vec<(u64, usize)>);

impl Known {
    /// From the time of each answer, and the number of writes that it proves.
    fn of(answers: impl Iterator<Item = (u64, usize)>) -> Self {
        let mut answers: Vec<_> = answers.collect();
        answers.sort_unstable();
        for at in 1..answers.len() {
            answers[at].1 = answers[at].1.max(answers[at - 1].1);
        }
        Self(answers)
    }

    fn before(&self, time: u64) -> usize {
        self.0[..self.0.partition_point(|(answered, _)| *answered < time)]
            .last()
            .map_or(0, |(_, count)| *count)
    }
}

impl History {
    /// Returns the first anomaly.
    pub(super) fn check(&self) -> Result<(), Anomaly> {
        let executed =
            self.writes.iter().enumerate().filter_map(|(index, write)| Some((write.position?, index)));
        let mut order: Vec<_> = executed.collect();
        order.sort_unstable();
        if let Some(pair) = order.windows(2).find(|pair| pair[0].0 == pair[1].0) {
            return Err(Anomaly::SharedPosition(pair[1].1));
        }
        // `states[n]` has the first `n` writes.
        let mut states = vec![self.initial.clone()];
        for (before, (_, index)) in order.iter().enumerate() {
            states.push(
                execute(&states[before], &self.writes[*index].changes).ok_or(Anomaly::Overdrawn(*index))?,
            );
        }
        let included = |position| order.partition_point(|(of_write, _)| *of_write <= position);
        let writes =
            order.iter().map(|(position, index)| (self.writes[*index].time.end, included(*position)));
        let known =
            Known::of(writes.chain(self.reads.iter().map(|read| (read.time.end, included(read.position)))));

        for (index, read) in self.reads.iter().enumerate() {
            if sum(&read.balances) != sum(&self.initial) {
                return Err(Anomaly::MoneyNotConserved(index));
            }
            if read.balances != states[included(read.position)] {
                return Err(Anomaly::WrongBalances(index));
            }
            match read.demand {
                Demand::AtLeast(position) if read.position < position => {
                    return Err(Anomaly::WrongPosition(index));
                }
                Demand::Exactly(position) if read.position != position => {
                    return Err(Anomaly::WrongPosition(index));
                }
                Demand::Consistent if included(read.position) < known.before(read.time.start) => {
                    return Err(Anomaly::StaleRead(index));
                }
                _ => {}
            }
        }
        for (index, write) in self.writes.iter().enumerate() {
            let earliest = known.before(write.time.start);
            if let Some(position) = write.position {
                if included(position) <= earliest {
                    return Err(Anomaly::OrderedTooEarly(index));
                }
                continue;
            }
            // It was rejected before any write that began after its answer.
            let concurrent = order[earliest..]
                .iter()
                .take_while(|(_, other)| self.writes[*other].time.start < write.time.end);
            let possible = &states[earliest..=earliest + concurrent.count()];
            if possible.iter().all(|state| execute(state, &write.changes).is_some()) {
                return Err(Anomaly::WronglyRejected(index));
            }
        }
        Ok(())
    }
}

mod tests {
    use super::*;

    fn balances(all: [(i64, i64, i64, i64); 2]) -> Vec<Balance> {
        all.map(|(available, withheld, debits, credits)| Balance { available, withheld, debits, credits })
            .into()
    }

    /// A transfer of 60, a rejected one of 50, a hold of 30, and a read after each.
    fn correct() -> History {
        let initial = balances([(100, 0, 0, 100), (0, 0, 0, 0)]);
        let paid = balances([(40, 0, 60, 100), (60, 0, 0, 60)]);
        let held = balances([(40, 0, 60, 100), (30, 30, 0, 60)]);
        let write = |time, changes: &[Change], position| Write { time, changes: changes.to_vec(), position };
        let read = |time, demand, position, balances: &[Balance]| Read {
            time,
            demand,
            position,
            balances: balances.to_vec(),
        };
        History {
            writes: vec![
                write(10..20, &[(0, -60, 0), (1, 60, 0)], Some(5)),
                write(30..40, &[(0, -50, 0), (1, 50, 0)], None),
                write(50..80, &[(1, -30, 30)], Some(9)),
            ],
            reads: vec![
                read(21..22, Demand::Any, 4, &initial),
                read(23..24, Demand::Consistent, 6, &paid),
                read(55..56, Demand::AtLeast(5), 9, &held),
                read(57..58, Demand::Consistent, 11, &held),
                read(90..91, Demand::Exactly(8), 8, &paid),
            ],
            initial,
        }
    }

    #[test]
    fn the_checker_finds_each_kind_of_wrong_history() {
        let check = |damage: &dyn Fn(&mut History)| {
            let mut history = correct();
            damage(&mut history);
            history.check()
        };
        assert_eq!(check(&|_| {}), Ok(()));
        // A read misses an answered write, or one that another read has seen while it was in flight.
        assert_eq!(check(&|it| it.reads[0].demand = Demand::Consistent), Err(Anomaly::StaleRead(0)));
        let goes_back = |it: &mut History| it.reads[3] = Read { time: 57..58, ..it.reads[1].clone() };
        assert_eq!(check(&goes_back), Err(Anomaly::StaleRead(3)));
        // Half of a transfer is visible.
        assert_eq!(
            check(&|it| it.reads[1].balances[1] = Balance::default()),
            Err(Anomaly::MoneyNotConserved(1))
        );
        // A write is lost, or executed twice, or the totals are wrong.
        assert_eq!(check(&|it| it.reads[1].balances = it.initial.clone()), Err(Anomaly::WrongBalances(1)));
        let twice = |it: &mut History| it.reads[3].balances[1].add(-30, 30);
        assert_eq!(check(&twice), Err(Anomaly::WrongBalances(3)));
        assert_eq!(check(&|it| it.reads[1].balances[0].debits = 0), Err(Anomaly::WrongBalances(1)));
        // A past balance has changed since, or is that of another position.
        assert_eq!(
            check(&|it| it.reads[4].balances = it.reads[3].balances.clone()),
            Err(Anomaly::WrongBalances(4))
        );
        assert_eq!(check(&|it| it.reads[4].position = 7), Err(Anomaly::WrongPosition(4)));
        assert_eq!(check(&|it| it.reads[0].demand = Demand::AtLeast(5)), Err(Anomaly::WrongPosition(0)));
        // A write is ordered before an earlier one, or is seen before it was sent.
        assert_eq!(check(&|it| it.writes[2].time = 1..2), Err(Anomaly::StaleRead(1)));
        let swapped = |it: &mut History| (it.writes[2].time, it.reads) = (1..2, Vec::new());
        assert_eq!(check(&swapped), Err(Anomaly::OrderedTooEarly(0)));
        assert_eq!(check(&|it| it.writes[2].time = 60..80), Err(Anomaly::OrderedTooEarly(2)));
        assert_eq!(check(&|it| it.writes[2].position = Some(5)), Err(Anomaly::SharedPosition(2)));
        assert_eq!(check(&|it| it.writes[1].position = Some(7)), Err(Anomaly::Overdrawn(1)));
        assert_eq!(check(&|it| it.writes[1].time = 1..2), Err(Anomaly::WronglyRejected(1)));
        assert_eq!(check(&|it| it.writes[1].time = 1..11), Ok(()), "it may have followed the first write");
    }
}
