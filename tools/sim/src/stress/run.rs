//! Plays a plan in a world of full validators, waits for the cluster to recover, and checks the run.

use super::{
    client::Client,
    delay::DelayWatch,
    delegation,
    disruption::Disruption,
    episodes::EpisodeRunner,
    gates,
    outcome::{Finding, Rule, StressOutcome},
    plan::Plan,
    reached::Reached,
    readiness::ReadinessWatch,
    rotation::Rotation,
    state_sync::{self, Rejoins},
};
use crate::{
    Host, Network, OnViolation, Setup, World, WorldConfig,
    invariants::panic_message,
    votes::{Cause, halt::HaltWatch},
    world::outcome::find_root_conflict,
};
use solana_signer::Signer as _;
use std::{panic, time::Duration};
use sundog_runtime::genesis::leaders_ahead;
use sundog_types::{Slot, alpenglow::Scheme};

/// The disruptions begin once every node has confirmed this slot.
const CALM_SLOTS: u64 = 8;
/// How long the cluster gets to recover: the longest lockout that a partition can cause, the lifetime of a blockhash and
/// a few roots, plus the timeouts of gossip and bulk sync, which do not scale with the slot.
const RECOVERY_SLOTS: u32 = 640;
const RECOVERY_TIME: Duration = Duration::from_secs(60);
/// How long a DNS response is cached, as in Kubernetes.
const DNS_CACHE_TIME: Duration = Duration::from_secs(30);
/// The slots between two transfers of a client that has nothing else to send.
const TRANSFER_SLOTS: u32 = 8;
/// The share of its slots that an evenly slow cluster of several validators may skip.
const SKIPPED_PERCENT_MAX: u64 = 10;

/// Runs a plan, and checks the rules.
#[must_use]
pub fn run(plan: &Plan) -> StressOutcome {
    let (played, marks) = sundog_marks::collect(|| panic::catch_unwind(|| Run::start(plan).play()));
    let outcome = played.unwrap_or_else(|panic| {
        let finding = Finding::new(Rule::Safety, format!("a panic: {}", panic_message(&*panic)));
        StressOutcome {
            violations: vec![finding],
            ..StressOutcome::default()
        }
    });
    StressOutcome {
        seed: plan.seed,
        network_seed: plan.network_seed,
        marks,
        ..outcome
    }
}

/// The cluster of a plan at time zero. Twins and joining nodes are powered off.
fn new_world(plan: &Plan) -> World {
    let slot = Duration::from_millis(plan.slot_ms);
    let config = WorldConfig {
        seed: plan.seed,
        network_seed: plan.network_seed,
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
        cheatcodes: plan.activates_gates(),
        instant: plan.instant,
        alpenglow: plan.alpenglow.then_some(Scheme::StandIn),
        real_timers: true,
        heavy_programs: true,
        ledger_slots: plan.ledger_slots,
        purge_rows: None,
        run_blocks: None,
        readers: None,
        separate_hosts: plan.separate_hosts,
        slot_hashing: Duration::from_millis(plan.hashing_ms),
        lamports_per_byte: plan.activates_gates().then_some(gates::LOWEST_RENT),
    };

    let mut world = World::new(WorldConfig { setup, ..config });
    if plan.needs_entrypoint_names() {
        world.use_entrypoint_names(&[&Vec::from_iter(0..plan.stakes.len())], DNS_CACHE_TIME);
    }
    for host in (0..plan.stakes.len()).filter(|host| plan.starts_later(*host)) {
        world.kill(host);
    }
    world
}

struct Run<'a> {
    plan: &'a Plan,
    world: World,
    client: Client,
    episodes: EpisodeRunner<'a>,
    rejoins: Rejoins,
    delay: DelayWatch,
    readiness: ReadinessWatch,
    reached: Reached,
    /// The newest block before the disruptions.
    first: Slot,
    /// Set if the first new root came later than the lockouts explain.
    late_recovery: Option<String>,
}

impl<'a> Run<'a> {
    /// Runs the cluster up to the start of its disruptions.
    fn start(plan: &'a Plan) -> Self {
        let mut world = new_world(plan);
        world
            .checkers
            .clients
            .insert(Default::default())
            .byzantine
            .extend(plan.disruptions().filter_map(Disruption::byzantine_host));
        world.checkers.tower.counts_leaders_votes = true;
        let has_started = |host: &Host| {
            !host.is_up()
                || host
                    .observed
                    .view
                    .as_ref()
                    .is_some_and(|view| view.confirmed.slot().get() >= CALM_SLOTS)
        };
        world.run_until(RECOVERY_TIME, |world| world.hosts.iter().all(has_started));

        Self {
            plan,
            client: Client::new(World::faucet(plan.seed)),
            episodes: EpisodeRunner::new(plan, &world),
            rejoins: Rejoins::default(),
            delay: DelayWatch::new(plan, &world),
            readiness: ReadinessWatch::default(),
            reached: Reached::new(!plan.alpenglow),
            first: highest_block(&world),
            late_recovery: None,
            world,
        }
    }

    fn play(mut self) -> StressOutcome {
        while let Some(due) = self.episodes.next_change().filter(|_| self.world.violation().is_none()) {
            self.advance(due.since(self.world.engine.now()).min(self.plan.slot_time() / 2));
            self.episodes.apply_due(&mut self.world, &mut self.client);
        }
        if self.plan.recovers_with_lockouts() {
            let recovery = self.world.recover();
            let allowed = recovery.explained();
            let late = recovery.slots.filter(|slots| *slots > allowed);
            self.late_recovery =
                late.map(|slots| format!("a new root took {slots} slots, and lockouts explain {allowed}"));
        }

        let goal = self.finalize_new_block();
        self.evaluate(goal)
    }

    /// Runs until the client is done and every node has finalized a slot after that, which it returns.
    fn finalize_new_block(&mut self) -> Slot {
        let slot = self.plan.slot_time();
        let healed = self.world.engine.now();
        let deadline = healed.after(slot * RECOVERY_SLOTS + RECOVERY_TIME);
        let mut goal = highest_block(&self.world);
        let mut halt = HaltWatch::default();

        while self.world.violation().is_none() && self.world.checkers.permitted_halt.is_none() {
            if self.world.engine.now().reached(deadline) {
                self.world.checkers.permitted_halt = halt.halt();
                break;
            }
            if !self.client.is_done() {
                goal = highest_block(&self.world);
            } else if self.stuck_host(goal).is_none() && self.missing_duty().is_none() {
                break;
            }

            self.advance(slot / 2);
            let elapsed = self.world.engine.now().since(healed).div_duration_f64(slot) as u64;
            self.world.checkers.forecast_halt(&self.world.hosts, &mut halt, elapsed);
        }
        goal
    }

    fn advance(&mut self, time: Duration) {
        self.world.run_until(time, |_| false);
        self.reached.look(&self.world);
        self.delay.check(self.plan, &self.world);
        self.readiness.check(&self.world);
        if let Some(host) = self
            .episodes
            .rotation
            .as_mut()
            .and_then(|rotation| rotation.poll(&mut self.world))
        {
            self.client.disconnect(host);
        }

        // Rewards move the stakes in every run, which matters if some validators hold exactly a quorum at genesis.
        let has_changed = delegation::follow_stakes(&mut self.world);
        self.reached
            .note("new stakes", has_changed && self.plan.changes_stake());

        for host in 0..self.world.hosts.len() {
            if state_sync::is_stranded(&self.world, host) && self.episodes.deceived.remove(&host) {
                self.rejoins
                    .offer_foreign_state(&mut self.world, host, new_world(self.plan));
            }
            if self.rejoins.rejoin_if_stranded(&mut self.world, host) || !self.world.hosts[host].is_up() {
                self.client.disconnect(host);
            }
        }

        self.client.poll(&self.world, &|host| self.episodes.obstruct(host));
        if self.client.has_only_load() || self.is_transfer_due() {
            self.client.send_transfer(&mut self.world, self.plan.healthy_host());
        }
    }

    /// With all faults, transfers go on for as long as the disruptions do. A dawdling leader needs one for each block.
    fn is_transfer_due(&self) -> bool {
        let pause = if self.episodes.has_dawdler() {
            Duration::ZERO
        } else {
            self.plan.slot_time() * TRANSFER_SLOTS
        };
        let is_idle = self.client.is_done() && self.world.engine.now().since(self.client.last_sent) >= pause;
        is_idle && self.plan.has_all_faults() && self.episodes.next_change().is_some()
    }

    /// The first host that should have finalized a slot after `goal`, and has not.
    fn stuck_host(&self, goal: Slot) -> Option<usize> {
        let is_stuck = |host: &Host| host.root().min(host.observed.finalized) <= goal;
        let must_finalize = |host: &usize| self.plan.stays(*host) && !self.world.checkers.distrusted.contains(host);
        (0..self.world.hosts.len())
            .filter(must_finalize)
            .find(|host| is_stuck(&self.world.hosts[*host]))
    }

    /// What a validator that has changed its identity has yet to do.
    fn missing_duty(&self) -> Option<String> {
        self.episodes.rotation.as_ref()?.missing_duty(&self.world)
    }

    fn safety(&self) -> Option<Finding> {
        // A node on a foreign state goes on to break other invariants.
        if let Some(complaint) = &self.rejoins.complaint {
            return Some(Finding::new(Rule::Safety, complaint.clone()));
        }
        if let Some(violation) = self.world.violation() {
            return Some(Finding::new(Rule::Safety, violation.to_string()).caused_by(Cause::of_violation(violation)));
        }

        let byzantine = self
            .plan
            .byzantine_host()
            .map(|byzantine| self.world.hosts[byzantine].identity.pubkey());
        let is_byzantine_slot = |slot| {
            self.world
                .hosts
                .iter()
                .any(|host| byzantine.is_some() && host.observed.started.get(slot) == byzantine.as_ref())
        };
        let signed_twice = self.world.signed_twice().iter().find(|slot| !is_byzantine_slot(slot));
        let detail = signed_twice.map(|slot| format!("an honest leader signed two blocks in slot {slot}"));
        let first_byzantine = self
            .world
            .checkers
            .distrusted
            .first()
            .copied()
            .unwrap_or(self.world.hosts.len());
        Some(Finding::new(
            Rule::Safety,
            detail.or_else(|| find_root_conflict(&self.world.hosts[..first_byzantine]))?,
        ))
    }

    fn finality(&self, goal: Slot) -> Option<Finding> {
        let World { hosts, checkers, .. } = &self.world;
        let stuck = self
            .stuck_host(goal)
            .filter(|_| checkers.permitted_halt.is_none())
            .map(|host| {
                let holds = hosts[host].observed.view.iter().flat_map(|view| &view.holds);
                let why = String::from_iter(holds.map(|hold| format!("; it {}", hold.text)));
                format!(
                    "the root of node-{host} is {}, and slot {goal} was never finalized{why}",
                    hosts[host].root()
                )
            });
        let missing_duty = self.missing_duty().filter(|_| checkers.permitted_halt.is_none());
        let detail = stuck.or(self.late_recovery.clone()).or(missing_duty)?;
        Some(Finding::new(Rule::Finality, detail).caused_by(Cause::Stuck(checkers.blocker(hosts))))
    }

    /// Every node must have finalized a slot after `goal`.
    fn evaluate(mut self, goal: Slot) -> StressOutcome {
        let mut violations = Vec::from_iter(self.safety().into_iter().chain(self.finality(goal)));
        let checker = self.world.checkers.clients.take().expect("the run has set it");
        self.reached.note(
            "new identity",
            self.episodes.rotation.as_ref().is_some_and(Rotation::has_restarted),
        );
        self.reached
            .note("gate in effect", gates::is_any_in_effect(self.plan, &self.world));
        self.reached
            .note("far behind and not ready", self.readiness.has_admitted);
        let Self {
            plan,
            world,
            client,
            episodes,
            rejoins,
            delay,
            readiness,
            mut reached,
            first,
            ..
        } = self;
        let chains = world.hosts.iter().map(|host| host.rooted_chain(host.root()));
        let chain = chains.max_by_key(Vec::len).unwrap_or_default();
        let slots = chain.last().map_or(0, |last| last.get().saturating_sub(first.get()));
        let skipped = slots - chain.iter().filter(|slot| **slot > first).count() as u64;

        let even_max = if plan.stakes.len() == 1 {
            0
        } else {
            slots * SKIPPED_PERCENT_MAX / 100
        };
        let skipped_max = plan.skipped_max.or(plan.is_even().then_some(even_max));
        let skips = skipped_max
            .filter(|max| skipped > *max)
            .map(|_| format!("{skipped} of {slots} were skipped"));

        let slowest = client.slowest_transfer;
        let exceeded = plan
            .latency_max(episodes.has_slowed_under_load)
            .filter(|limit| slowest > *limit);
        let late = exceeded.map(|limit| format!("one took {slowest:.1?}, and the limit is {limit:.1?}"));

        let verdicts = [
            (
                Rule::Landing,
                client.complaint().filter(|_| world.checkers.permitted_halt.is_none()),
            ),
            (Rule::Skips, skips),
            (Rule::Latency, late),
            (Rule::Processed, checker.stale_view),
            (Rule::VoteBatches, checker.mixed_batch),
            (Rule::Delay, delay.complaint),
            (Rule::Readiness, readiness.complaint),
        ];
        violations.extend(
            verdicts
                .into_iter()
                .filter_map(|(rule, detail)| Some(Finding::new(rule, detail?))),
        );

        reached.note("state sync", rejoins.done > 0);
        reached.note("foreign state refused", rejoins.refused > 0);
        reached.note("minority alone", !delay.watched.is_zero());
        if !plan.alpenglow {
            reached.note("votes split by the minority", delay.has_split);
        }
        StressOutcome {
            slots,
            skipped,
            accepted: client.accepted,
            landed: client.landed,
            transfer_ms_max: client.slowest_transfer.as_millis() as u64,
            state_syncs: rejoins.done,
            violations,
            history: world.history().to_string(),
            minority_excess_ms: delay.worst_excess.as_millis() as u64,
            paths: reached.finish(&world),
            ..StressOutcome::default()
        }
    }
}

fn highest_block(world: &World) -> Slot {
    world
        .hosts
        .iter()
        .filter_map(|host| host.observed.blocks.keys().next_back().copied())
        .max()
        .unwrap_or_default()
}
