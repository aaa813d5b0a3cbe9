//! Full validators under heavy load, on slow hosts, with short epochs and short retention. Every validator is honest and
//! every transaction is valid, so the chain may slow down but must never stop.
//!
//! ```text
//!   seed --> Plan --> Troubles --> World, with a real node's timers --> rules --> StressOutcome
//!                        +-------> Client --^
//! ```

mod client;
mod outcome;
mod plan;
mod state_sync;
mod troubles;

pub use crate::world::heavy_call::HeavyCall;
pub use outcome::{Finding, Rule, StressOutcome};
pub use plan::{Episode, Plan, Trouble};
pub use state_sync::offer_state;

use crate::{Network, OnViolation, Setup, World, WorldConfig, invariants::panic_message};
use client::Client;
use std::{panic, time::Duration};
use sundog_runtime::genesis::leaders_ahead;
use sundog_types::{Slot, alpenglow::Scheme};
use troubles::Troubles;

/// The troubles begin once every node has confirmed this slot.
const CALM_SLOTS: u64 = 8;
/// How long the cluster gets to recover: the longest lockout that a partition can cause, the lifetime of a blockhash and
/// a few roots, plus the timeouts of gossip and bulk sync, which do not scale with the slot.
const RECOVERY_SLOTS: u32 = 640;
const RECOVERY_TIME: Duration = Duration::from_secs(60);
/// The share of its slots that an evenly slow cluster of several validators may skip.
const SKIPPED_PERCENT_MAX: u64 = 10;

/// Runs a plan, and checks the rules.
#[must_use]
pub fn run(plan: &Plan) -> StressOutcome {
    panic::catch_unwind(|| Run::new(plan).play()).unwrap_or_else(|panic| {
        let finding = Finding { rule: Rule::Safety, detail: format!("a panic: {}", panic_message(&*panic)) };
        StressOutcome { seed: plan.seed, violations: vec![finding], ..StressOutcome::default() }
    })
}

struct Run<'a> {
    plan: &'a Plan,
    world: World,
    client: Client,
    state_syncs: u32,
}

impl<'a> Run<'a> {
    fn new(plan: &'a Plan) -> Self {
        let slot = Duration::from_millis(plan.slot_ms);
        let config = WorldConfig {
            seed: plan.seed,
            stakes: plan.stakes.clone(),
            slot,
            slots_per_epoch: plan.slots_per_epoch,
            leaders_ahead: Some(leaders_ahead(plan.slots_per_epoch, slot)),
            network: Network {
                delay_min: Duration::from_micros(100),
                delay_max: Duration::from_millis(2),
                loss_ppm: 0,
            },
            on_violation: OnViolation::Stop,
            ..WorldConfig::default()
        };
        let setup = Setup {
            cheatcodes: false,
            instant: plan.instant,
            alpenglow: plan.alpenglow.then_some(Scheme::StandIn),
            real_timers: true,
            heavy_programs: true,
            ledger_slots: plan.ledger_slots,
            ..Setup::default()
        };

        let mut world = World::with_setup(config, setup);
        world.checkers.clients = Some(Default::default());
        Self { plan, world, client: Client::new(World::faucet(plan.seed)), state_syncs: 0 }
    }

    fn play(mut self) -> StressOutcome {
        let slot = self.world.config.slot;
        let has_started =
            |host: &crate::Host| host.view.as_ref().is_some_and(|view| view.confirmed.slot().get() >= CALM_SLOTS);
        self.world.run_until(RECOVERY_TIME, |world| world.hosts.iter().all(has_started));
        let first = self.highest_block();

        let mut troubles = Troubles::new(self.plan, &self.world);
        while let Some(due) = troubles.next_change().filter(|_| self.world.violation().is_none()) {
            self.advance(due.since(self.world.engine.now()).min(slot / 2));
            troubles.apply_due(&mut self.world, &mut self.client);
        }

        let deadline = self.world.engine.now().after(slot * RECOVERY_SLOTS + RECOVERY_TIME);
        let mut goal = self.highest_block();
        while !self.world.engine.now().reached(deadline) && self.world.violation().is_none() {
            if !self.client.is_done() {
                goal = self.highest_block();
            } else if self.world.hosts.iter().all(|host| host.root().min(host.finalized) > goal) {
                break;
            }
            self.advance(slot / 2);
        }
        self.judge(first, goal)
    }

    fn advance(&mut self, time: Duration) {
        self.world.run_until(time, |_| false);
        for host in 0..self.world.hosts.len() {
            if state_sync::rejoin_if_stranded(&mut self.world, host) {
                self.state_syncs += 1;
                self.client.disconnect(host);
            }
        }

        self.client.poll(&self.world);
        if self.client.has_only_load() {
            self.client.send_transfer(&mut self.world, 0);
        }
    }

    fn highest_block(&self) -> Slot {
        self.world.hosts.iter().filter_map(|host| host.blocks.keys().next_back().copied()).max().unwrap_or_default()
    }

    /// The troubles began after the slot `first`, and every node must have finalized a slot after `goal`.
    fn judge(mut self, first: Slot, goal: Slot) -> StressOutcome {
        let checker = self.world.checkers.clients.take().expect("the run has set it");
        let Self { plan, world, client, state_syncs } = self;
        let outcome = world.outcome();
        let chains = world.hosts.iter().map(|host| host.rooted_chain(host.root()));
        let chain = chains.max_by_key(Vec::len).unwrap_or_default();
        let slots = chain.last().map_or(0, |last| last.get().saturating_sub(first.get()));
        let skipped = slots - chain.iter().filter(|slot| **slot > first).count() as u64;

        let skipped_max = if plan.stakes.len() == 1 { 0 } else { slots * SKIPPED_PERCENT_MAX / 100 };
        let skips = (plan.is_even() && skipped > skipped_max).then(|| format!("{skipped} of {slots} were skipped"));
        let stuck = world.hosts.iter().position(|host| host.root().min(host.finalized) <= goal).map(|host| {
            format!("the root of node-{host} is {}, and slot {goal} was never finalized", world.hosts[host].root())
        });
        let slowest = client.slowest_transfer;
        let late = plan.latency_max().filter(|limit| slowest > *limit);
        let late = late.map(|limit| format!("one took {slowest:.1?}, and the limit is {limit:.1?}"));

        let verdicts = [
            (Rule::Safety, outcome.violation.or(outcome.conflict)),
            (Rule::Finality, stuck),
            (Rule::Landing, client.complaint()),
            (Rule::Skips, skips),
            (Rule::Latency, late),
            (Rule::Processed, checker.stale_view),
            (Rule::VoteBatches, checker.mixed_batch),
        ];
        StressOutcome {
            seed: plan.seed,
            slots,
            skipped,
            accepted: client.accepted,
            landed: client.landed,
            transfer_ms_max: slowest.as_millis() as u64,
            state_syncs,
            violations: verdicts
                .into_iter()
                .filter_map(|(rule, detail)| Some(Finding { rule, detail: detail? }))
                .collect(),
            history: outcome.history,
        }
    }
}
