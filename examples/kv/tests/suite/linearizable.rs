//! A workload, and its check by the linearizability tester of `stateright`.

use lockstep_cluster::simulation::{Call, Random};
use stateright::semantics::{ConsistencyTester, LinearizabilityTester, SequentialSpec};
use std::collections::BTreeMap;

/// The tester's time grows exponentially with this.
const REQUESTS_PER_KEY: usize = 16;

/// All clients use the same key at a time, and no value is written twice.
pub(crate) fn request(random: &mut Random, nth: usize) -> String {
    let key = nth / REQUESTS_PER_KEY;
    match random.below(10) {
        0..4 => format!("get {key}"),
        4..6 => format!("set {key} {nth}"),
        6..8 => format!("cas {key} {} {nth}", nth.saturating_sub(1 + random.index(3))),
        8 => format!("cas {key} - {nth}"),
        _ => format!("delete {key}"),
    }
}

/// One key, as a sequential object.
#[derive(Clone, Default)]
struct Register(Option<String>);

impl SequentialSpec for Register {
    type Op = String;
    type Ret = String;

    fn invoke(&mut self, request: &String) -> String {
        self.0 = match request.split(' ').collect::<Vec<_>>()[..] {
            ["set", _, new] => Some(new.to_owned()),
            ["cas", _, old, new] if self.0.as_deref().unwrap_or("-") == old => Some(new.to_owned()),
            ["delete", _] if self.0.is_some() => None,
            _ => return self.0.as_ref().map_or("none".to_owned(), |value| format!("value {value}")),
        };
        "ok".to_owned()
    }
}

/// A history is linearizable if that of each key is.
pub(crate) fn check(calls: &[Call]) -> Result<(), String> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    let mut by_key = BTreeMap::<_, Vec<_>>::new();
    for call in calls {
        let steps = by_key.entry(call.request.split(|byte| *byte == b' ').nth(1)).or_default();
        steps.push((call.began, false, call.client, text(&call.request)));
        steps.extend(call.reply.iter().map(|reply| (call.ended, true, call.client, text(reply))));
    }
    for mut steps in by_key.into_values() {
        steps.sort();
        let mut tester = LinearizabilityTester::new(Register::default());
        for (_, is_reply, client, text) in steps.clone() {
            if is_reply {
                tester.on_return(client, text)?
            } else {
                tester.on_invoke(client, text)?
            };
        }
        if !tester.is_consistent() {
            return Err(format!("not linearizable: {steps:?}"));
        }
    }
    Ok(())
}
