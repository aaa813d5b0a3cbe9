//! The steps that operate the cluster, as the `sundog localnet` commands of the same names do.

use super::Run;
use crate::{Broken, Life, Operation, Restart, Rule};
use sundog_faults::{Act, FaultCommand};

impl Run<'_> {
    /// `slots` is the step's `for`.
    pub(super) fn operate(&mut self, operation: &Operation, slots: Option<u64>) -> Result<(), Broken> {
        match operation {
            Operation::Restart(restart) if restart.rolling => self.roll(restart)?,
            Operation::Restart(restart) => self.restart(restart.node.expect("it is not rolling"), restart)?,
            Operation::Stop => {
                for node in 0..self.node_count {
                    self.act(&FaultCommand::Act(node, Act::Stop), slots)?;
                }
            }
            Operation::Start => {
                for node in 0..self.node_count {
                    if matches!(self.facts.stage.life(node), Life::Down | Life::Failed(_)) {
                        self.act(&FaultCommand::Act(node, Act::RESTART), None)?;
                    }
                }
            }
            Operation::Restore { .. } => {
                self.run_on_stage(operation)?;
                self.follow_rollback()?;
            }
            Operation::SetIdentity { node, .. } => {
                self.run_on_stage(operation)?;
                // Its former lockouts were another validator's.
                self.facts.picture.nodes[*node].vote = Default::default();
            }
            _ => self.run_on_stage(operation)?,
        }
        Ok(())
    }

    fn run_on_stage(&mut self, operation: &Operation) -> Result<(), Broken> {
        let lines = self.facts.stage.operate(operation);
        for line in lines.map_err(|why| Broken::new(operation, why))? {
            self.log(line);
        }
        Ok(())
    }

    /// Restarts one node with the options of a `restart`.
    fn restart(&mut self, node: usize, options: &Restart) -> Result<(), Broken> {
        let vote_without_tower = options.vote_without_tower;
        let verb = FaultCommand::Act(node, Act::Restart { vote_without_tower });
        if !options.changes_setup() {
            return self.act(&verb, None);
        }

        // The end of an earlier `kill` with a `for` must not restart it again.
        self.timers.set(&verb, None).map_err(|why| Broken::new(&verb, why))?;
        self.gauge.faults_changed();
        self.run_on_stage(&Operation::Restart(Restart {
            node: Some(node),
            rolling: false,
            ..options.clone()
        }))
    }

    /// Restarts all nodes in the order of `sundog localnet restart --rolling`. That command would block, but the load
    /// and the `always` rules must go on between the turns.
    fn roll(&mut self, options: &Restart) -> Result<(), Broken> {
        let (mut running, down): (Vec<_>, Vec<_>) =
            (0..self.node_count).partition(|node| self.facts.stage.life(*node) == Life::Runs);
        running.sort_by_key(|node| self.facts.picture.nodes[*node].stake);

        // Nodes that are down start together, because the cluster may need them all to confirm anything.
        for turn in std::iter::once(&down[..]).chain(running.chunks(1)) {
            for node in turn {
                self.log(format!("restarting node-{node}"));
                self.restart(*node, options)?;
            }
            // Blocks that were made during the restart must not count as new.
            self.look()?;
            for node in turn {
                self.await_return(*node)?;
            }
        }
        Ok(())
    }

    /// Waits until a restarted node follows the cluster and, if it has stake, votes.
    fn await_return(&mut self, node: usize) -> Result<(), Broken> {
        let rule = |text: String| text.parse::<Rule>().expect("it is a rule");
        self.wait_for(&rule(format!("a new block is confirmed on node-{node}")))?;
        if self.facts.picture.nodes[node].stake > 0 {
            self.wait_for(&rule(format!("node-{node} votes")))?;
        }
        Ok(())
    }

    /// Judges the restored chain by itself: it repeats slots, and no vote or root of the abandoned one applies to it.
    fn follow_rollback(&mut self) -> Result<(), Broken> {
        self.facts.picture.roll_back();
        self.gauge.faults_changed();

        let always = std::mem::take(&mut self.always);
        self.look()?;
        self.always = always;
        let since = self.since();
        for always in &mut self.always {
            always.start_over(since.clone());
        }
        Ok(())
    }
}
