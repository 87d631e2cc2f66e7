//! What an operator should know about a cluster that works: the protections that it lacks.

use super::StatusBoard;
use node::Supplement;
use std::collections::BTreeSet;

impl StatusBoard {
    /// A sentence for each protection that the cluster lacks.
    #[must_use]
    pub fn notices(&self) -> Vec<String> {
        let configuration = &self.configuration;
        // A node runs with the settings that it has started with, which may differ from this file's.
        let of_node = |node: &node::NodeEntry| match self.supplement(node.id) {
            Some(supplement) => supplement.concessions.clone(),
            None => configuration.concessions(node),
        };
        let concessions: BTreeSet<_> = configuration.nodes.iter().flat_map(of_node).collect();
        let mut notices: Vec<_> = concessions.iter().map(ToString::to_string).collect();
        if configuration.backup.is_none() {
            notices.push(
                "no backup is scheduled, so losing all hosts loses everything: set backup.to".to_owned(),
            );
        }
        notices.extend(self.last_upgrade_step().map(|step| {
            format!(
                "the upgrade waits for its last step, without which the old rules apply: `lockstep {step}`"
            )
        }));
        notices
    }

    /// The command that completes an upgrade, once all nodes that report know what it activates.
    fn last_upgrade_step(&self) -> Option<&str> {
        let reports = || self.configuration.nodes.iter().filter_map(|node| self.supplement(node.id));
        let engine = reports().find(|report| report.last_upgrade_step.is_some())?;
        let is_upgraded =
            |report: &Supplement| report.rules >= engine.rules && report.revision >= engine.revision;
        engine.last_upgrade_step.as_deref().filter(|_| reports().all(is_upgraded))
    }
}
