//! `sundog localnet restart`, for one node with another setup, and for all nodes in turn.

use anyhow::{Context as _, bail};
use std::time::{Duration, Instant};
use sundog_client::Client;
use sundog_console::{
    Layout,
    cluster::{Cluster, ClusterNode, setup::SetupChange},
    control::{self, Request},
};
use sundog_faults::{Act, FaultCommand};
use sundog_localnet::directory::kept_plan;
use sundog_rpc::Commitment;
use sundog_terminal::{invocation::Invocation, progress, say, tell};
use sundog_types::{ConsensusKind, Slot};

/// How long a restarted node may take to vote again. Its lockouts can last a few hundred slots.
const RETURN_WAIT: Duration = Duration::from_secs(300);
const ASK_EVERY: Duration = Duration::from_millis(100);
const ASK_TIMEOUT: Duration = Duration::from_secs(2);

/// Restarts one node, and returns what the localnet says.
pub(super) fn one(
    layout: &Layout,
    node: usize,
    vote_without_tower: bool,
    change: &SetupChange,
) -> anyhow::Result<String> {
    progress::during(format!("restarting node-{node}"), || {
        if change.is_empty() {
            let line = FaultCommand::Act(node, Act::Restart { vote_without_tower }).to_string();
            control::ask(layout, &Request::Order { line })
        } else {
            control::ask(
                layout,
                &Request::RestartWith {
                    node,
                    vote_without_tower,
                    change: change.clone(),
                },
            )
        }
    })
}

/// Restarts all nodes, and lets each vote again before the next goes down.
pub(super) fn rolling(layout: &Layout, called: &Invocation, change: &SetupChange) -> anyhow::Result<()> {
    let cluster = Cluster::read(&layout.cluster())?;
    let consensus = kept_plan(layout).map_or(ConsensusKind::Tower, |plan| plan.features.consensus());
    let mut nodes = Vec::from_iter(0..cluster.nodes.len());
    for node in nodes.extract_if(.., |node| cluster.nodes[*node].client.is_some() && !change.is_empty()) {
        tell(format_args!("node-{node} runs Agave, so it is left as it is"));
    }
    if let Some(warning) = pause_warning(&cluster, &nodes, consensus) {
        tell(warning);
    }

    // Nodes that are down start together, because the cluster may need them all to confirm anything. Of the others, the
    // smallest goes first: a bad build then costs the least.
    let down = Vec::from_iter(nodes.extract_if(.., |node| cluster.awake(*node).is_none()));
    nodes.sort_by_key(|node| cluster.nodes[*node].stake);
    let (began, count) = (Instant::now(), down.len() + nodes.len());
    for turn in [down].into_iter().chain(nodes.into_iter().map(|node| vec![node])) {
        take_turn(layout, called, &turn, change)
            .context("the rolling restart stopped, and later nodes are unchanged")?;
    }

    say(format_args!(
        "restarted all {count} nodes in {:.0} s",
        began.elapsed().as_secs_f64()
    ));
    Ok(())
}

fn take_turn(layout: &Layout, called: &Invocation, nodes: &[usize], change: &SetupChange) -> anyhow::Result<()> {
    let began = Instant::now();
    let newest = newest_slot(&Cluster::read(&layout.cluster())?);
    for node in nodes {
        say(called.reworded(&one(layout, *node, false, change)?));
    }

    // The stopped process may have voted for a block or two after `newest` was read.
    let newest = newest.max(newest_slot(&Cluster::read(&layout.cluster())?));
    for node in nodes {
        let state = progress::during(format!("waiting for node-{node}"), || {
            await_return(layout, *node, newest)
        })?;
        say(format_args!(
            "node-{node} {state} after {:.1} s",
            began.elapsed().as_secs_f64()
        ));
    }
    Ok(())
}

/// The highest ledger slot that any running node has a block in.
fn newest_slot(cluster: &Cluster) -> Slot {
    let running = (0..cluster.nodes.len()).filter_map(|node| cluster.awake(node));
    let slots = running.filter_map(|node| {
        Client::with_timeout(&node.rpc, ASK_TIMEOUT)
            .ledger_slot(Commitment::Processed)
            .ok()
    });
    slots.max().unwrap_or_default()
}

/// Waits until a node has confirmed a block after `slot` and, if it has stake, a vote of its own on one has landed.
fn await_return(layout: &Layout, node: usize, slot: Slot) -> anyhow::Result<&'static str> {
    let deadline = Instant::now() + RETURN_WAIT;
    loop {
        let cluster = Cluster::read(&layout.cluster())?;
        let listed = &cluster.nodes[node];
        if let Some(why) = &listed.ended {
            bail!("node-{node} is down: {why}; see `sundog localnet logs {node}`");
        }

        let client = Client::with_timeout(&listed.rpc, ASK_TIMEOUT);
        let has_caught_up = client
            .ledger_slot(Commitment::Confirmed)
            .is_ok_and(|confirmed| confirmed > slot);
        if has_caught_up && listed.stake == 0 {
            return Ok("follows the cluster again");
        }
        if has_caught_up && last_vote(&client, listed) > Some(slot) {
            return Ok("votes again");
        }

        if Instant::now() > deadline {
            let missing = if has_caught_up {
                "voted"
            } else {
                "confirmed a new block"
            };
            bail!(
                "node-{node} has not {missing} within {} s; see `sundog localnet status`",
                RETURN_WAIT.as_secs()
            );
        }
        std::thread::sleep(ASK_EVERY);
    }
}

fn last_vote(client: &Client, node: &ClusterNode) -> Option<Slot> {
    let accounts = client.vote_accounts(Commitment::Confirmed, true).ok()?;
    let account = accounts
        .all()
        .find(|account| Some(&account.vote_pubkey) == node.vote_account.as_ref())?;
    Some(Slot::new(account.last_vote))
}

/// Names those of `nodes` without which the others have too little stake to finalize blocks.
fn pause_warning(cluster: &Cluster, nodes: &[usize], consensus: ConsensusKind) -> Option<String> {
    let total: u64 = cluster.nodes.iter().map(|node| node.stake).sum();
    let mut needed = Vec::new();
    for ClusterNode { name, stake, .. } in nodes.iter().map(|node| &cluster.nodes[*node]) {
        if *stake > 0 && !consensus.quorum().is_met(total - stake, total) {
            needed.push(format!(
                "{name} ({:.0}% of the stake)",
                100.0 * *stake as f64 / total as f64
            ));
        }
    }
    (!needed.is_empty()).then(|| {
        format!(
            "warning: finality will pause during the restart of {}",
            needed.join(" and ")
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_warning_names_the_nodes_that_the_protocols_quorum_needs() {
        let warning = |stakes: &[u64], consensus| {
            let node = |(number, stake): (usize, &u64)| ClusterNode {
                name: Layout::node_name(number),
                stake: *stake,
                ..ClusterNode::default()
            };
            let cluster = Cluster {
                nodes: stakes.iter().enumerate().map(node).collect(),
                ..Cluster::default()
            };
            pause_warning(&cluster, &Vec::from_iter(0..stakes.len()), consensus)
        };

        let named = warning(&[1_000, 600, 400, 0], ConsensusKind::Tower);
        assert_eq!(
            named.unwrap(),
            "warning: finality will pause during the restart of node-0 (50% of the stake)"
        );
        assert_eq!(warning(&[1; 4], ConsensusKind::Tower), None);
        // Exactly two thirds are too little for Tower BFT, and enough for Alpenglow.
        assert!(
            warning(&[1; 3], ConsensusKind::Tower)
                .unwrap()
                .contains("node-2 (33% of the stake)")
        );
        assert_eq!(warning(&[1; 3], ConsensusKind::Alpenglow), None);
    }
}
