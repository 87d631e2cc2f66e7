//! Warnings about the operators' keys and permissions, printed by `lockstep check`.

use cluster::OperatorPermission::{Market, Members, Money};
use node::Configuration;
use node::configuration::Operators;
use std::io::{self, Write};

/// Prints one line for each gap in the operators' permissions.
pub(crate) fn print(configuration: &Configuration, out: &mut impl Write) -> io::Result<()> {
    if let Some(shortage) = configuration.operators.shortage() {
        writeln!(out, "warning: {shortage}")?;
    }
    to_operators(&configuration.operators).iter().try_for_each(|gap| writeln!(out, "warning: {gap}"))
}

fn to_operators(Operators { entries, two }: &Operators) -> Vec<String> {
    let mut found = Vec::new();
    for (at, entry) in entries.iter().enumerate() {
        let twin = entries[..at].iter().find(|other| other.key == entry.key);
        found.extend(twin.map(|twin| {
            format!(
                "\"{}\" and \"{}\" have the same key, so they count as one operator",
                twin.name, entry.name
            )
        }));
    }
    let signers = if two.contains(&Money) { 2 } else { 1 };
    for (permission, what) in [(Market, "bust trades or set fees"), (Members, "create keys and sessions")] {
        let holders = || entries.iter().filter(|entry| entry.may.contains(&permission));
        if holders().count() > 0 && holders().filter(|entry| entry.may.contains(&Money)).count() < signers {
            let who = if signers == 1 { "an operator has" } else { "two operators have" };
            found.push(format!("no one can {what} before {who} both \"{permission}\" and \"money\""));
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::OperatorPermission;
    use node::configuration::OperatorEntry;

    #[test]
    fn a_shared_key_and_commands_that_no_one_may_give_are_named() {
        let entry = |name: &str, key, may: &[OperatorPermission]| OperatorEntry {
            name: wire::OperatorName::new(name.as_bytes()).unwrap(),
            key: [key; 32],
            may: may.to_vec(),
        };
        let entries =
            vec![entry("anna", 1, &[Market, Money]), entry("ben", 1, &[Money]), entry("cleo", 2, &[Members])];
        let one = to_operators(&Operators { entries: entries.clone(), two: Vec::new() });
        assert!(
            one.len() == 2 && one[0].contains("same key") && one[1].contains("no one can create"),
            "{one:?}"
        );
        let two = to_operators(&Operators { entries, two: vec![Money] });
        assert!(two.len() == 3 && two[1].contains("no one can bust"), "{two:?}");
    }
}
