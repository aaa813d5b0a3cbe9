//! Adds the nodes' events and the cluster's diagnosis to a run's report.

use super::Run;
use crate::{Broken, Life};
use sundog_faults::status::Network;
use sundog_reports::{
    queries::NodeId,
    telemetry::{Batch, Cause, Condition, Note, NoteKind, event::Code},
};

impl Run<'_> {
    /// Takes the stage's notes. The faults come from the run itself, because not every stage notes them.
    pub(super) fn take(&mut self, mut batch: Batch) -> Result<(), Broken> {
        batch.notes.iter().for_each(|note| self.gauge.take(note));
        let first_event = self.facts.picture.events;
        self.facts.picture.take(batch.clone())?;
        self.facts.track_lags(&self.faults);
        self.narrate(first_event);
        // The simulator lists the nodes that a later `add` starts.
        let reported = self.facts.picture.nodes.iter().rposition(|node| node.state.clock > 0);
        let nodes = reported
            .map_or(0, |last| last + 1)
            .max(self.scenario.cluster.stakes.len());
        let members = batch.about.members.into_iter().zip(0..nodes);
        batch.about.members = members.map(|(member, node)| member.numbered(node)).collect();
        let stopped = (0..nodes).filter(|node| self.facts.stage.life(*node) != Life::Runs);
        let (paused, down) = stopped.partition(|node| self.facts.stage.life(*node) == Life::Paused);
        let network = Network {
            paused,
            ..self.faults.shown(nodes, down)
        };
        batch
            .notes
            .retain(|note| matches!(note.what, NoteKind::State(_) | NoteKind::Round(_)));
        if network != self.glance.network {
            batch.notes.insert(
                0,
                Note {
                    at: 0,
                    node: NodeId::ALL,
                    what: NoteKind::Network(Box::new(network)),
                },
            );
        }
        self.glance.take(batch);
        Ok(())
    }

    /// Logs how the nodes react. Events repeat in every slot, so each kind is logged once per node and action.
    fn narrate(&mut self, first_event: u64) {
        let mut lines = Vec::new();
        for (_, (node, event)) in self.facts.picture.words.range(first_event..) {
            let Some(code) = event.code else { continue };
            let is_routine = matches!(
                code,
                Code::Hold(Cause::Starting) | Code::SlotsSkipped | Code::VotingResumed
            );
            if !is_routine && self.narrated.insert((*node, code)) {
                lines.push(format!("node-{node} {}", event.text));
            }
        }
        for line in lines {
            self.log(line);
        }
    }

    /// Ends the log with the diagnosis. A rule that broke during a halt gets it too, since the halt is the likely cause.
    pub(super) fn diagnose(&mut self) {
        let diagnosis = self.glance.diagnosis();
        format!("{diagnosis:#}")
            .lines()
            .for_each(|line| self.log(line.to_owned()));
        if let Some(Broken { why, .. }) = self
            .report
            .broken
            .as_mut()
            .filter(|_| diagnosis.state == Condition::Halted)
        {
            *why += &format!("; {diagnosis}");
        }
    }
}
