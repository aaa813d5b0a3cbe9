//! Runs scenario files in a world of full validators.
//!
//! The scenario runner drives a [`Stage`], which is either a localnet or this simulator. Where it would call a localnet
//! node's RPC, we read the view that the node last published.

use super::config::{OnViolation, Setup, WorldConfig};
use super::{World, host::Host, outcome::find_root_conflict};
use crate::{Network, Recovery, votes::halt};
use solana_keypair::Keypair;
use solana_transaction::versioned::VersionedTransaction;
use std::time::Duration;
use sundog_faults::{Act, FaultCommand, Refusal, refuse};
use sundog_node::View;
use sundog_reports::telemetry::{Batch, Failure};
use sundog_scenario::{Broken, Level, Life, NO_TWO_ROOTS, Period, Report, Scenario, Sending, Stage};
use sundog_types::{
    Hash, Pubkey, Signature, Slot,
    alpenglow::Scheme,
    executed::{ExecutedTransaction, StatusMeta},
    transaction::encode_transaction,
};

/// A world that plays a scenario.
pub struct SimStage {
    /// The simulated cluster.
    pub world: World,
    /// How it recovered, if the scenario asked for that.
    pub recovery: Option<Recovery>,
    /// The host that the next `add` starts.
    next_host: usize,
    /// The first note of the journal that the runner has not seen yet.
    next_note: u64,
}

impl SimStage {
    /// The cluster of a scenario, at time zero.
    #[must_use]
    pub fn new(scenario: &Scenario) -> Self {
        // Nodes that the scenario adds later exist from the start, unstaked and powered off.
        let next_host = scenario.cluster.stakes.len();
        let mut stakes = scenario.cluster.stakes.clone();
        stakes.resize(scenario.nodes(), 0);

        let setup = Setup {
            cheatcodes: scenario.cheats(),
            alpenglow: scenario.consensus_kind().has_certificates().then_some(Scheme::StandIn),
            instant: scenario.cluster.instant,
            ..Setup::default()
        };
        let slots_per_epoch = scenario.cluster.slots_per_epoch;
        let config = WorldConfig {
            seed: scenario.sim.seed,
            stakes,
            slots_per_epoch,
            slot: scenario.slot(),
            leaders_ahead: Some(sundog_runtime::genesis::leaders_ahead(slots_per_epoch, scenario.slot())),
            network: Network::of(&scenario.sim),
            regions: scenario.regions(),
            on_violation: OnViolation::Stop,
            ..WorldConfig::default()
        };

        let mut world = World::new(WorldConfig { setup, ..config });
        for host in next_host..scenario.nodes() {
            world.kill(host);
        }
        world.start_journal();
        Self {
            world,
            recovery: None,
            next_host,
            next_note: 0,
        }
    }

    /// Plays the scenario that it was created for, and reports its progress through `tell`. The report has the seed and
    /// the history hash, with which the run can be reproduced.
    pub fn play(&mut self, scenario: &Scenario, tell: &dyn Fn(u64, &str), period: Period) -> Report {
        let report = sundog_scenario::play(scenario, self, tell, period);
        let history = Some(self.world.history().to_string());
        Report {
            on: "sim",
            seed: Some(self.world.config.seed),
            history,
            ..report
        }
    }

    /// The failure of a recovery, naming the nodes that stopped voting over a bank hash mismatch.
    fn stuck(&self, recovery: &Recovery, healed: Slot) -> Broken {
        let roots = self.world.hosts.iter().map(Host::root).collect();
        let mut broken = Broken::from(&halt::stuck(recovery, healed, roots));
        for (number, host) in self.world.hosts.iter().enumerate() {
            if let Some(slot) = host.node.as_ref().and_then(|node| node.tower_bft()?.diverged()) {
                broken.why += &format!("; node-{number} has a bank hash mismatch at slot {slot}");
            }
        }
        broken
    }

    /// The state that a node's RPC would serve. `None` if the node is down or paused.
    fn view(&self, node: usize) -> Option<&View> {
        self.world.hosts[node]
            .observed
            .view
            .as_deref()
            .filter(|_| self.life(node) == Life::Runs)
    }
}

impl Stage for SimStage {
    fn wait(&mut self, time: Duration) -> Result<Batch, Broken> {
        self.world.run_until(time, |_| false);
        if let Some(violation) = self.world.violation() {
            return Err(violation.into());
        }

        // After a hard fork, an honest leader may produce a discarded slot again.
        let has_hard_fork = self.world.hosts.iter().any(|host| !host.restart.hard_forks.is_empty());
        let is_byzantine = |slot| {
            self.world
                .hosts
                .iter()
                .any(|host| host.byzantine_slots().contains(slot))
        };
        if let Some(slot) = self
            .world
            .signed_twice()
            .iter()
            .find(|slot| !has_hard_fork && !is_byzantine(slot))
        {
            return Err(Broken::new(
                "no two versions by an honest leader",
                format!("slot {slot} was signed twice"),
            ));
        }

        let batch = self
            .world
            .journal_writer
            .as_ref()
            .map(|writer| writer.journal.since(self.next_note))
            .unwrap_or_default();
        self.next_note = batch.next;
        Ok(batch)
    }

    fn now(&self) -> Duration {
        Duration::from_micros(self.world.engine.now().mono_us)
    }

    fn act(&mut self, command: &FaultCommand) -> Result<(), Refusal> {
        if !matches!(command, FaultCommand::Add(_)) {
            return self.world.act(command);
        }
        self.next_host += 1;
        self.world.act(&FaultCommand::Act(self.next_host - 1, Act::RESTART))
    }

    fn undo(&mut self, command: &FaultCommand) -> Result<(), Refusal> {
        self.world.undo(command);
        Ok(())
    }

    fn recover(&mut self) -> Option<Result<bool, Broken>> {
        let healed = self.world.clock_slot();
        let recovery = *self.recovery.insert(self.world.recover());

        if let Some(why) = find_root_conflict(&self.world.hosts) {
            return Some(Err(Broken::new(NO_TWO_ROOTS, why)));
        }
        if is_stuck(&recovery, self.world.checkers.permitted_halt.is_some()) {
            return Some(Err(self.stuck(&recovery, healed)));
        }
        Some(Ok(recovery.slots.is_some()))
    }

    fn halt_reason(&self) -> Option<String> {
        self.world.checkers.permitted_halt.map(|why| why.to_string())
    }

    fn life(&self, node: usize) -> Life {
        match &self.world.hosts[node] {
            Host {
                node: None, process, ..
            } => process.failure.clone().map_or(Life::Down, Life::Failed),
            host if host.faults.pause.is_some() => Life::Paused,
            _ => Life::Runs,
        }
    }

    fn count(&mut self, node: usize, metric: &str, label: Option<&str>) -> Option<u64> {
        let mut values = self
            .view(node)?
            .families()
            .into_iter()
            .find(|family| family.name == metric)?
            .values;
        if let Some(label) = label {
            values.retain(|value| value.labels.iter().any(|pair| pair.1 == label));
        }

        // Only `abstained` gains labels over time. For any other counter, a missing label is a typo.
        let is_known = !values.is_empty() || metric == "abstained";
        is_known.then(|| values.iter().map(|value| value.count).sum())
    }

    fn faucet(&self) -> Keypair {
        World::faucet(self.world.config.seed)
    }

    fn blockhash(&mut self, node: usize) -> Option<(Hash, u64)> {
        let bank = &self.view(node)?.confirmed;
        Some((
            bank.last_blockhash(),
            bank.last_valid_block_height(&bank.last_blockhash())?,
        ))
    }

    fn height(&mut self, node: usize) -> Option<u64> {
        Some(self.view(node)?.confirmed.block_height())
    }

    fn account(&mut self, node: usize, address: &Pubkey) -> Option<(u64, Vec<u8>)> {
        let account = solana_account::Account::from(self.view(node)?.confirmed.account(address)?);
        Some((account.lamports, account.data))
    }

    fn scan(&mut self, node: usize, owner: &Pubkey) -> Option<Vec<(Pubkey, u64)>> {
        let mut accounts = Vec::new();
        self.view(node)?.finalized.visit_owned(owner, &mut |address, account| {
            accounts.push((*address, solana_account::ReadableAccount::lamports(account)));
            true
        });
        Some(accounts)
    }

    fn statuses(&mut self, node: usize, signatures: &[Signature]) -> Option<Vec<Option<Level>>> {
        let view = self.view(node)?;
        let banks = [
            (&view.finalized, Level::Finalized),
            (&view.confirmed, Level::Confirmed),
            (&view.processed, Level::Processed),
        ];
        let level = |signature| {
            banks
                .iter()
                .find_map(|(bank, level)| bank.signature_status(signature).map(|_| *level))
        };
        Some(signatures.iter().map(level).collect())
    }

    fn send(&mut self, node: usize, transaction: &VersionedTransaction, how: Sending) -> Result<(), Refusal> {
        let Some(view) = self.view(node) else {
            refuse!("node-{node} is not running")
        };

        // Like RPC, simulate the transaction first, and reject it if this preflight fails.
        let refused = |error| StatusMeta {
            status: Err(error),
            ..StatusMeta::default()
        };
        let simulate = || {
            view.confirmed
                .simulate(transaction.clone(), None)
                .outcome
                .unwrap_or_else(refused)
        };
        if let Some(meta) = (!how.skip_preflight).then(simulate).filter(|meta| meta.status.is_err()) {
            let simulated = ExecutedTransaction {
                transaction: transaction.clone(),
                meta,
            };
            let failure = Failure::rejected(self.world.engine.now().unix_ms, simulated);
            let error = failure.why.clone();
            if let Some(writer) = &mut self.world.journal_writer {
                writer.marks.record_failure(node, failure);
            }
            refuse!("Transaction simulation failed: {error}");
        }

        let last_valid = view
            .confirmed
            .last_valid_block_height(transaction.message.recent_blockhash());
        let packet = encode_transaction(transaction);
        if !self.world.offer(node, packet.into(), (last_valid, how.retries)) {
            refuse!("the node's transaction queue is full");
        }
        Ok(())
    }
}

/// Whether the new root missed its deadline, or never came although the protocol permits no halt.
const fn is_stuck(recovery: &Recovery, may_halt: bool) -> bool {
    match recovery.slots {
        Some(slots) => slots > recovery.explained(),
        None => !may_halt,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_late_root_always_fails_and_a_missing_one_unless_the_halt_is_permitted() {
        let recovery = |slots| Recovery {
            root: Slot::new(3),
            slots,
            promised: 2,
            promised_since: 6,
        };
        let stuck = |slots, may_halt| is_stuck(&recovery(slots), may_halt);
        assert!(!stuck(Some(70), false), "6 slots of lockout, and 64 more");
        assert!(stuck(Some(71), false) && stuck(Some(71), true));
        assert!(stuck(None, false) && !stuck(None, true));
    }
}
