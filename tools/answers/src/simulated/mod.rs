//! The search: full validators in virtual time, under a workload and faults, with readers on every node.

mod client;
mod plan;
mod readers;
mod server;
mod suspension;
#[cfg(test)]
mod tests;

pub use plan::{Action, Episode, Plan};

use crate::{
    checker::{self, Finding, Report, Rule},
    workload::Workload,
};
use plan::{CALM_SLOTS, STAKES};
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use readers::Readers;
use serde::Serialize;
use std::{collections::BTreeMap, panic, sync::Arc, time::Duration};
use sundog_faults::{Act, FaultCommand};
use sundog_sim::{OnViolation, Setup, World, WorldConfig, stress};
use sundog_types::{alpenglow::Scheme, transaction::encode_transaction};

const SLOT: Duration = Duration::from_millis(200);
/// More than `getTokenLargestAccounts` lists.
const HOLDERS: usize = 24;
const TRANSACTIONS_PER_SLOT: usize = 4;
/// The slots in which the token is created and distributed. Each step has landed before the next.
const MINT_SLOT: u64 = 4;
const DISTRIBUTION_SLOT: u64 = 10;

/// The results of a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Outcome {
    pub seed: u64,
    #[serde(flatten)]
    pub report: Report,
    /// How many reads had each of these in their middle: a new root, a purge, a merge, a dump or a restart.
    pub interruptions: BTreeMap<&'static str, u64>,
    /// A hash of the cluster's history.
    pub history: String,
}

/// Runs a plan with readers, and checks what they were told.
#[must_use]
pub fn run(plan: &Plan) -> Outcome {
    let play = || {
        let mut run = Run::new(plan, true);
        run.play(plan);
        run.finish()
    };
    panic::catch_unwind(panic::AssertUnwindSafe(play)).unwrap_or_else(|panic| {
        let mut outcome = Outcome {
            seed: plan.seed,
            ..Outcome::default()
        };
        outcome.report.violations.push(Finding {
            rule: Rule::Failure,
            detail: format!("a panic: {}", sundog_sim::panic_message(&*panic)),
        });
        outcome
    })
}

struct Run {
    world: World,
    workload: Workload,
    /// Picks the nodes that get the transactions.
    rng: ChaCha8Rng,
    readers: Option<Readers>,
}

impl Run {
    fn new(plan: &Plan, has_readers: bool) -> Self {
        let setup = Setup {
            alpenglow: plan.alpenglow.then_some(Scheme::StandIn),
            ledger_slots: plan.ledger_slots,
            purge_rows: Some(plan.purge_rows),
            run_blocks: Some(plan.run_blocks),
            readers: has_readers.then_some(suspension::suspendable),
            ..Setup::default()
        };
        let world = World::new(WorldConfig {
            seed: plan.seed,
            stakes: STAKES.to_vec(),
            slot: SLOT,
            on_violation: OnViolation::Stop,
            setup,
            ..WorldConfig::default()
        });

        let workload = Workload::new(plan.seed, World::faucet(plan.seed), HOLDERS);
        let mut rng = ChaCha8Rng::seed_from_u64(plan.seed);
        rng.set_stream(4);
        Self {
            readers: has_readers.then(|| Readers::new(&world, Arc::clone(workload.addresses()))),
            world,
            workload,
            rng,
        }
    }

    fn play(&mut self, plan: &Plan) {
        for slot in 0..plan.slots {
            for Episode { slots, action } in &plan.episodes {
                match action {
                    _ if slots.start == slot => self.begin(action),
                    Action::Fault(command) if slots.end == slot => self.world.undo(command),
                    _ => continue,
                }
                // The readers must see a node's end before its next start.
                self.run_for(Duration::ZERO);
            }
            self.rejoin_stranded();
            self.send(slot);

            self.run_for(SLOT);
            if self.world.violation().is_some() {
                return;
            }
        }
    }

    fn run_for(&mut self, time: Duration) {
        let end = self.world.engine.now().after(time);
        match &mut self.readers {
            Some(readers) => readers.run_until(&mut self.world, end),
            None => drop(self.world.run_until(time, |_| false)),
        }
    }

    /// Episodes overlap, so one may not fit the cluster's state, and is then left out.
    fn begin(&mut self, action: &Action) {
        match *action {
            Action::Fault(ref command) => drop(self.world.act(command)),
            Action::Reboot(node) => {
                if let Some(readers) = &mut self.readers {
                    readers.keep_process(node, &self.world.hosts[node]);
                }
                drop(self.world.act(&FaultCommand::Act(node, Act::RESTART)));
            }
            Action::BuildIndex(node) => {
                if let Some(running) = &self.world.hosts[node].node {
                    let built = running
                        .bank_forks()
                        .root_bank()
                        .rooted_accounts()
                        .build_index(&mut || true);
                    built.expect("memory does not fail");
                }
            }
        }
    }

    /// Gives a recent state to each node whose peers have purged the blocks that it needs.
    fn rejoin_stranded(&mut self) {
        for node in 0..self.world.hosts.len() {
            if stress::rejoin_if_stranded(&mut self.world, node)
                && let Some(readers) = &mut self.readers
            {
                readers.end_process(node);
            }
        }
    }

    fn send(&mut self, slot: u64) {
        let node = self.rng.gen_range(0..self.world.hosts.len());
        let host = &self.world.hosts[node];
        let (Some(_), Some(view)) = (&host.node, &host.observed.view) else {
            return;
        };

        let blockhash = view.confirmed.last_blockhash();
        let transactions = match slot {
            MINT_SLOT => vec![self.workload.create_mint(blockhash)],
            DISTRIBUTION_SLOT => (1..HOLDERS)
                .map(|holder| self.workload.give_share(holder, blockhash))
                .collect(),
            ..CALM_SLOTS => Vec::new(),
            _ => (0..TRANSACTIONS_PER_SLOT)
                .map(|_| self.workload.draw(blockhash))
                .collect(),
        };
        if let Some(readers) = &mut self.readers {
            readers.sent.extend(transactions.iter().map(|each| each.signatures[0]));
        }
        let packets = transactions.iter().map(|each| encode_transaction(each).into());
        self.world.submit(node, packets.collect());
    }

    fn finish(self) -> Outcome {
        let recording = self.readers.expect("the run has readers").finish();
        let mut report = checker::check(&recording.model, &recording.tip, &recording.reads);

        let hosts = self.world.hosts.iter();
        let failures = hosts.filter_map(|host| host.failure().map(str::to_owned));
        for detail in failures.chain(self.world.violation().map(ToString::to_string)) {
            let rule = Rule::Failure;
            report.violations.push(Finding { rule, detail });
        }

        Outcome {
            seed: self.world.config.seed,
            report,
            interruptions: recording.interruptions,
            history: self.world.history().to_string(),
        }
    }
}
