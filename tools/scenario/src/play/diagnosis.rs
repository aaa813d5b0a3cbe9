//! Adds the cluster's diagnosis to a run's report.

use super::Run;
use crate::{Broken, Life};
use sundog_telemetry::{Batch, Condition, Network, Note, What, Who};

impl Run<'_> {
    /// Takes the stage's notes. The faults come from the run itself, because not every stage notes them.
    pub(super) fn take(&mut self, mut batch: Batch) -> Result<(), Broken> {
        batch.notes.iter().for_each(|note| self.gauge.take(note));
        self.facts.picture.take(batch.clone())?;
        // The simulator lists the nodes that a later `add` starts.
        let reported = self.facts.picture.nodes.iter().rposition(|node| node.state.clock > 0);
        let nodes = reported.map_or(0, |last| last + 1).max(self.scenario.cluster.stakes.len());
        let members = batch.about.members.into_iter().zip(0..nodes);
        batch.about.members = members.map(|(member, node)| member.numbered(node)).collect();
        let stopped = (0..nodes).filter(|node| self.facts.stage.life(*node) != Life::Runs);
        let (paused, down) = stopped.partition(|node| self.facts.stage.life(*node) == Life::Paused);
        let network = Network { paused, ..self.faults.shown(nodes, down) };
        batch.notes.retain(|note| matches!(note.what, What::State(_) | What::Round(_)));
        if network != self.glance.network {
            batch.notes.insert(0, Note { at: 0, node: Who::ALL, what: What::Network(Box::new(network)) });
        }
        self.glance.take(batch);
        Ok(())
    }

    /// Ends the log with the diagnosis. A rule that broke during a halt gets it too, since the halt is the likely cause.
    pub(super) fn diagnose(&mut self) {
        let diagnosis = self.glance.diagnosis();
        format!("{diagnosis:#}").lines().for_each(|line| self.log(line.to_owned()));
        if let Some(Broken { why, .. }) = self.report.broken.as_mut().filter(|_| diagnosis.state == Condition::Halted) {
            *why += &format!("; {diagnosis}");
        }
    }
}
