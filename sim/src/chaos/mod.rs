//! Whole nodes under chaos drawn from a seed, watched by the judge: partitions, crashes, slow and lossy networks, wrong
//! clocks and lying leaders. Then everything heals, and all nodes must agree.
//!
//! ```text
//!   seed --> Plan: stakes, a liar, what happens at which slot --> World, slot by slot --> healed --> Recovery
//!                                                                   |
//!                                          blocks, votes, roots --> Checker
//! ```
//!
//! [`super::votes`] runs thousands of such seeds with consensus alone. Here, banks, shreds, repair, gossip and disks
//! take part too.

mod plan;

use super::{Host, OnViolation, Recovery, World, WorldConfig};
use plan::{Plan, Step};
use serde::Serialize;
use std::{collections::BTreeSet, time::Duration};
use sundog_types::Slot;

/// Length of a slot: long enough for a block to cross the slowest network of a plan in a fraction of it.
const SLOT: Duration = Duration::from_millis(200);
/// The most slots that the fault-free start may take until the first root.
const START_SLOTS: u32 = 400;

/// The settings of a run. What is left open is drawn from the seed.
#[derive(Clone, Copy, Debug)]
pub struct ChaosConfig {
    /// Decides everything that is random.
    pub seed: u64,
    /// Number of nodes. `None`: 4 or 5.
    pub nodes: Option<usize>,
    /// Slots in which things go wrong; then everything heals.
    pub slots: u64,
}

impl Default for ChaosConfig {
    fn default() -> Self {
        Self { seed: 1, nodes: None, slots: 100 }
    }
}

/// The results of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ChaosOutcome {
    pub seed: u64,
    /// Stakes of the nodes, in SOL.
    pub stakes: Vec<u64>,
    /// How a leader lied, if one did.
    pub lie: Option<&'static str>,
    /// Slots that passed in all.
    pub slots: u64,
    /// Different blocks that were executed.
    pub blocks: usize,
    /// Votes cast.
    pub votes: usize,
    /// How many times a node died.
    pub crashes: u64,
    /// How many times links were cut.
    pub cuts: u64,
    /// The nodes' roots at the end.
    pub roots: Vec<u64>,
    /// Slots after the faults until every node had a new root.
    pub recovered_in: Option<u64>,
    /// Slots that recovery was allowed to take.
    pub allowed: Option<u64>,
    /// Whether recovery took longer than allowed. That is a violation, with two exceptions: lockouts created since
    /// explain it, or a leader made two versions of a block, which can divide the votes so that no voter may leave its
    /// version (docs/chaos.md). If there was no new root at all, it is a violation unless the votes really are divided
    /// like that.
    pub late: bool,
    /// The first rule that was broken.
    pub violation: Option<String>,
    /// A hash of the run's history, to show that a seed always gives the same one.
    pub history: String,
}

/// Runs a seed.
#[must_use]
pub fn run(config: &ChaosConfig) -> ChaosOutcome {
    play(config, |_| {}).0
}

/// Runs a seed in a world that `prepare` has seen first, and returns the world too.
pub fn play(config: &ChaosConfig, prepare: fn(&mut World)) -> (ChaosOutcome, World) {
    let mut plan = Plan::new(config);
    let mut world = World::new(WorldConfig {
        seed: config.seed,
        stakes: plan.stakes.clone(),
        slot: SLOT,
        network: plan.network,
        on_violation: OnViolation::Stop,
        ..WorldConfig::default()
    });
    prepare(&mut world);
    let began = world.run_until(SLOT * START_SLOTS, |world| world.rooted_everywhere() > Slot::ZERO);
    if let Some((liar, (_, fault))) = plan.liar {
        world.hosts[liar].fault = Some((fault, world.clock_slot()));
    }
    let (mut crashes, mut cuts) = (0, 0);
    for slot in 0..config.slots {
        for step in plan.steps.remove(&slot).unwrap_or_default() {
            crashes += u64::from(matches!(step, Step::Crash(_)));
            cuts += u64::from(matches!(step, Step::Part(_) | Step::Cut(..)));
            take(&mut world, step);
        }
        world.run_until(SLOT, |_| false);
    }
    heal(&mut world, &plan);
    let recovery = world.recover();
    let shown = world.outcome();
    let standstill = plan.forks() && world.judge.standstill().is_some();
    let stuck = (!began || is_stuck(&recovery, plan.forks(), standstill))
        .then(|| recovery.stuck(Slot::new(config.slots), world.hosts.iter().map(Host::root).collect()).to_string());
    let blocks = world.hosts.iter().flat_map(|host| host.blocks.iter().chain(&host.lost));
    let outcome = ChaosOutcome {
        seed: config.seed,
        lie: plan.liar.map(|(_, lie)| lie.0),
        slots: world.clock_slot().get(),
        blocks: blocks.collect::<BTreeSet<_>>().len(),
        votes: world.hosts.iter().map(|host| host.voted.len()).sum(),
        crashes,
        cuts,
        roots: shown.nodes.iter().map(|node| node.root).collect(),
        recovered_in: recovery.slots,
        allowed: Some(recovery.allowed()),
        late: !began || !recovery.in_time(),
        violation: shown.violation.or(shown.conflict).or(stuck),
        history: shown.history,
        stakes: plan.stakes,
    };
    (outcome, world)
}

/// Whether nothing explains that no new root came in time. If a leader made two versions of a block, the votes may be
/// so divided that it takes longer. If no new root came at all, the judge must also find that the rules let no node
/// continue.
const fn is_stuck(recovery: &Recovery, forks: bool, standstill: bool) -> bool {
    match recovery.slots {
        Some(slots) => slots > recovery.explained() && !forks,
        None => !(forks && standstill),
    }
}

fn take(world: &mut World, step: Step) {
    match step {
        Step::Part(groups) => {
            let groups: Vec<&[usize]> = groups.iter().map(Vec::as_slice).collect();
            world.part(&groups);
        }
        Step::Cut(from, to) => world.cut_one_way(from, to),
        Step::Join => world.heal(),
        Step::Crash(host) => world.kill(host),
        Step::Start(host) if world.hosts[host].node.is_some() => {}
        Step::Start(host) => world.start(host),
        Step::Skew(host, ms) => world.skew(host, ms),
        Step::Pace(host, percent) => world.poh_rate(host, percent),
        Step::Network(network) => world.engine.network = network,
        Step::Lie(host) => {
            let from = world.clock_slot();
            world.hosts[host].lie_again(from);
        }
    }
}

/// Ends every fault.
fn heal(world: &mut World, plan: &Plan) {
    world.heal();
    world.engine.network = plan.network;
    for host in 0..world.hosts.len() {
        world.hosts[host].fault = None;
        for step in [Step::Skew(host, 0), Step::Pace(host, 100), Step::Start(host)] {
            take(world, step);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_is_stuck_unless_a_leader_forked_and_never_is_unless_the_rules_let_nobody_go_on() {
        let recovery = |slots| Recovery { root: Slot::new(3), slots, promised: 2, promised_since: 6 };
        let stuck = |slots, forks, standstill| is_stuck(&recovery(slots), forks, standstill);
        assert!(!stuck(Some(70), false, false), "6 that were promised, before or since, and 64 more");
        assert!(stuck(Some(71), false, false) && stuck(Some(71), false, true));
        assert!(!stuck(Some(71), true, false));
        assert!(stuck(None, false, true) && stuck(None, true, false));
        assert!(!stuck(None, true, true));
    }
}
