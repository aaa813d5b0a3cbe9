//! Asks a running localnet how it is, and warns before a command that can halt it.

use std::time::{Duration, Instant};
use sundog_console::{
    Layout,
    cluster::{Cluster, hosts::ConsoleInfo},
    control,
    recording::ASK_EVERY,
};
use sundog_faults::{Fault, FaultCommand, NodeFault, Withheld};
use sundog_localnet::genesis::plan::Plan;
use sundog_reports::telemetry::Diagnosis;
use sundog_runtime::genesis::leaders_ahead;
use sundog_types::ConsensusKind;

/// A leader schedule shorter than this can run out during an ordinary rehearsal.
const SHORT_SCHEDULE: Duration = Duration::from_secs(600);

/// The diagnosis of the localnet in a directory. `None` if it is suspended, or was started by an older version.
pub(crate) fn fetch(layout: &Layout) -> Option<Diagnosis> {
    fetch_after(layout, ASK_EVERY)
}

/// The same for a moment that is at least `delay` from now.
pub(super) fn fetch_after(layout: &Layout, delay: Duration) -> Option<Diagnosis> {
    let started = Instant::now();
    let remote = control::answers(layout)
        .then(|| control::page(layout))?
        .ok()?
        .relaying();

    // A localnet that nobody watches polls its nodes rarely. Each request makes it catch up, and stay so for a while.
    remote.diagnosis().ok()?;
    std::thread::sleep(delay.saturating_sub(started.elapsed() + ASK_EVERY));
    if delay > ASK_EVERY {
        remote.diagnosis().ok()?;
    }
    std::thread::sleep(ASK_EVERY);
    remote.diagnosis().ok()
}

/// What decides whether a fault can halt a chain.
#[derive(Clone, Copy)]
struct Chain {
    consensus: ConsensusKind,
    slot_ms: u64,
    slots_per_epoch: u64,
}

impl Chain {
    /// From a console's `cluster.json`, or a localnet's plan.
    fn read(layout: &Layout) -> Option<Self> {
        let cluster = Cluster::read(&layout.cluster()).unwrap_or_default();
        if let Some(ConsoleInfo {
            consensus,
            slots_per_epoch,
            ..
        }) = cluster.console
        {
            return Some(Self {
                consensus,
                slot_ms: cluster.chain.slot_ms,
                slots_per_epoch,
            });
        }
        let plan = Plan::read(layout)?;
        Some(Self {
            consensus: plan.features.consensus(),
            slot_ms: plan.slot_ms,
            slots_per_epoch: plan.slots_per_epoch,
        })
    }
}

/// The warning to print before `verb` is carried out.
pub(crate) fn warning(layout: &Layout, verb: &FaultCommand) -> Option<String> {
    let cluster = Cluster::read(&layout.cluster()).ok()?;
    let nodes = cluster.nodes.iter().enumerate();
    let stakes: Vec<_> = nodes
        .map(|(index, node)| (node.stake, cluster.awake(index).is_some()))
        .collect();
    let chain = Chain::read(layout);
    if chain.is_some_and(|chain| !chain.consensus.has_lockouts()) {
        let stakes: Vec<u64> = stakes.iter().map(|(stake, _)| *stake).collect();
        return cluster
            .network
            .byzantine_risk(verb, &stakes)
            .map(|risk| format!("warning: {risk}."));
    }
    let runs_out_of_leaders = || {
        // Leaders save their slots while stake is absent, but not while it replays their blocks without voting.
        let is_silent = |one: &NodeFault| one.fault == Fault::Withhold { what: Withheld::Votes };
        let has_silent_voter =
            matches!(verb, FaultCommand::Fault(new) if is_silent(new)) || cluster.network.faults.iter().any(is_silent);
        let Chain {
            slots_per_epoch,
            slot_ms,
            ..
        } = chain.filter(|_| has_silent_voter)?;
        let slots = leaders_ahead(slots_per_epoch, Duration::from_millis(slot_ms));
        let is_short = Duration::from_millis(slot_ms.saturating_mul(slots)) < SHORT_SCHEDULE;
        let why = format!("it stops rooting, and the leader schedule ends about {slots} slots after the root");
        (is_short && cluster.network.stops_rooting(verb, &stakes))
            .then(|| format!("`{verb}` can halt the cluster permanently: {why}"))
    };
    let risk = cluster.network.halt_risk(verb, &stakes).or_else(runs_out_of_leaders)?;
    let sequel = if control::is_console(layout) {
        "the nodes need a hard fork (docs/guides/restart.md)"
    } else {
        "`sundog localnet status` shows the fix"
    };
    Some(format!("warning: {risk}. If it does, {sequel}."))
}
