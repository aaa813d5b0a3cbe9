//! Full validators under chaos drawn from a seed, watched by the checkers: partitions, power cuts, bad packets, slow
//! and full disks, jumping clocks, older clients and Byzantine leaders. Then everything heals, and all nodes must
//! agree.
//!
//! ```text
//!   seed --> Scenario: stakes, what happens at which slot --> World, slot by slot --> healed --> Recovery
//!                                                                   |
//!                                          blocks, votes, roots --> Checker
//! ```
//!
//! [`super::votes`] runs thousands of such seeds with consensus alone. Here, banks, shreds, repair, gossip and disks
//! take part too.

mod alpenglow;
mod instant;
mod plan;

pub use alpenglow::alpenglow_scenario;
pub use instant::make_instant;
pub use plan::scenario;

use super::{SimStage, World};
use serde::Serialize;
use sundog_faults::{Act, Fault, FaultCommand, Flaw, NodeFault};
use sundog_scenario::{Period, Report, Scenario};
use sundog_types::compact::CompactCollect;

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
        Self {
            seed: 1,
            nodes: None,
            slots: 100,
        }
    }
}

/// The results of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ChaosOutcome {
    pub seed: u64,
    /// Stakes of the nodes, in SOL.
    pub stakes: Vec<u64>,
    /// How a leader misbehaved, if one did.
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
    /// Whether recovery took longer than allowed or never came. That is a violation unless later lockouts or a stall
    /// that the protocol permits explain it (tools/sim/README.md).
    pub late: bool,
    /// The first rule that was broken.
    pub violation: Option<String>,
    /// A hash of the run's history, to show that a seed always gives the same one.
    pub history: String,
}

/// Runs a seed.
#[must_use]
pub fn run(config: &ChaosConfig) -> ChaosOutcome {
    play(&scenario(config)).0
}

/// Plays the scenario of a seed, and returns its report and the world too.
#[must_use]
pub fn play(scenario: &Scenario) -> (ChaosOutcome, Report, World) {
    let mut stage = SimStage::new(scenario);
    let report = stage.play(scenario, &|_, _| {}, Period::Scenario);
    let SimStage { world, recovery, .. } = stage;
    let blocks = world
        .hosts
        .iter()
        .flat_map(|host| host.observed.blocks.iter().chain(&host.observed.lost));
    let count = |is: fn(&&FaultCommand) -> bool| scenario.verbs().filter(is).count() as u64;
    let outcome = ChaosOutcome {
        seed: scenario.sim.seed,
        stakes: scenario.cluster.stakes.clone(),
        lie: scenario.verbs().find_map(leader_fault),
        slots: world.clock_slot().get(),
        blocks: blocks.collect_set().len(),
        votes: world.hosts.iter().map(|host| host.observed.voted.len()).sum(),
        crashes: count(|command| matches!(command, FaultCommand::Act(_, Act::Kill | Act::PowerCut { .. }))),
        cuts: count(|command| {
            matches!(command, FaultCommand::Partition(_))
                || matches!(command, FaultCommand::Link(order) if order.treatment.block)
        }),
        roots: world.hosts.iter().map(|host| host.root().get()).collect(),
        recovered_in: recovery.and_then(|recovery| recovery.slots),
        allowed: recovery.map(|recovery| recovery.allowed()),
        late: recovery.is_some_and(|recovery| !recovery.in_time()),
        violation: report.broken.as_ref().map(|broken| broken.why.clone()),
        history: world.history().to_string(),
    };
    (outcome, report, world)
}

const fn leader_fault(command: &FaultCommand) -> Option<&'static str> {
    let FaultCommand::Fault(NodeFault { fault, .. }) = command else {
        return None;
    };
    Some(match fault {
        Fault::Equivocate { .. } => "two versions",
        Fault::Spoil { how: Flaw::Hash } => "wrong entry hash",
        Fault::Spoil { how: Flaw::Ticks } => "wrong tick count",
        Fault::Spoil { how: Flaw::Transaction } => "invalid transaction",
        Fault::Spoil { how: Flaw::Erasure } => "not decodable",
        _ => return None,
    })
}
