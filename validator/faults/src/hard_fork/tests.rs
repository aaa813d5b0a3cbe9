use super::*;

const CHAIN: [(u64, u64); 4] = [(11, 10), (12, 11), (13, 12), (14, 13)];
const FORKED: [(u64, u64); 5] = [(11, 10), (12, 11), (13, 12), (14, 13), (20, 11)];

/// A running node of the default localnet with root 10, these blocks as (slot, parent), and this last vote.
fn node(blocks: &[(u64, u64)], voted: u64) -> StoppedNode {
    StoppedNode {
        was_running: true,
        root: Some(10),
        parents: blocks.iter().copied().collect(),
        votes: Some(vec![voted]),
        stakes: [(0, 1_000), (1, 600), (2, 400)].into(),
        ..StoppedNode::default()
    }
}

fn stopped(node: StoppedNode) -> StoppedNode {
    StoppedNode {
        was_running: false,
        ..node
    }
}

fn plan(nodes: &[StoppedNode], requested: Option<u64>) -> HardFork {
    HardFork::plan(nodes, ConsensusKind::Tower, requested).expect("a restart")
}

#[track_caller]
fn assert_refused(nodes: &[StoppedNode], requested: Option<u64>, words: &[&str]) {
    let why = HardFork::plan(nodes, ConsensusKind::Tower, requested)
        .expect_err("a refusal")
        .0;
    assert!(words.iter().all(|words| why.contains(words)), "{why}");
}

#[test]
fn the_newest_block_that_two_thirds_voted_for_is_chosen() {
    let chosen = plan(&[node(&CHAIN, 14), node(&CHAIN, 13), node(&CHAIN, 12)], None);
    assert_eq!(
        chosen,
        HardFork {
            slot: 13,
            holders: vec![0, 1, 2],
            lost: [].into(),
            awaited: vec![]
        }
    );
}

#[test]
fn a_confirmed_block_is_kept_although_a_stopped_node_with_30_percent_lacks_it() {
    let chosen = plan(
        &[
            node(&CHAIN, 14),
            stopped(node(&CHAIN[..1], 11)),
            stopped(node(&CHAIN, 14)),
        ],
        None,
    );
    assert_eq!(
        chosen,
        HardFork {
            slot: 14,
            holders: vec![0, 2],
            lost: [].into(),
            awaited: vec![1, 2]
        }
    );
    let behind = node(&CHAIN[..1], 11);
    assert_eq!(
        plan(&[node(&CHAIN, 14), behind.clone(), stopped(node(&CHAIN, 14))], None).awaited,
        [2]
    );
    assert!(
        plan(&[node(&CHAIN, 14), node(&CHAIN, 14), stopped(behind)], None)
            .awaited
            .is_empty()
    );
}

#[test]
fn under_alpenglow_three_fifths_finalize_a_block_so_it_is_kept() {
    let stakes = |node| StoppedNode {
        stakes: [(0, 600), (1, 400)].into(),
        ..node
    };
    let nodes = [node(&CHAIN, 14), node(&CHAIN[..1], 11)].map(stakes);
    let protocols = [ConsensusKind::Tower, ConsensusKind::Alpenglow];
    let chosen = protocols.map(|consensus| HardFork::plan(&nodes, consensus, None).expect("a restart").slot);
    assert_eq!(chosen, [11, 14]);
}

#[test]
fn a_block_beside_the_confirmed_ones_is_not_chosen_however_new() {
    assert_eq!(
        plan(&[node(&FORKED, 14), node(&FORKED, 14), node(&FORKED, 20)], None).slot,
        14
    );
}

#[test]
fn divided_votes_go_back_to_their_common_ancestor() {
    assert_eq!(
        plan(&[node(&FORKED, 14), node(&FORKED, 20), node(&FORKED, 20)], None).slot,
        11
    );
}

#[test]
fn votes_for_duplicate_blocks_do_not_add_up() {
    let version = |id| StoppedNode {
        ids: [(14, [id; 32])].into(),
        ..node(&CHAIN, 14)
    };
    assert_eq!(plan(&[1, 2, 2].map(version), None).slot, 13);
    let chosen = plan(&[1, 1, 2].map(version), None);
    assert_eq!((chosen.slot, chosen.holders), (14, vec![0, 1]));
}

#[test]
fn a_vote_counts_even_if_a_kill_lost_its_block() {
    let unwritten = StoppedNode {
        votes: Some(vec![12, 13, 15]),
        ..node(&CHAIN[..1], 0)
    };
    assert_eq!(
        plan(&[node(&CHAIN, 14), stopped(unwritten), node(&CHAIN, 11)], None).slot,
        13
    );
}

#[test]
fn a_lost_or_stale_tower_hides_no_confirmed_block() {
    let with = |second| [node(&CHAIN, 14), second, node(&CHAIN, 11)];
    assert_eq!(
        plan(
            &with(StoppedNode {
                votes: None,
                ..node(&CHAIN[..3], 0)
            }),
            None
        )
        .slot,
        13
    );
    assert_eq!(
        plan(&with(StoppedNode::default()), None).slot,
        14,
        "its ledger is lost too"
    );
    assert_eq!(
        plan(
            &with(StoppedNode {
                confirmed: Some(12),
                ..node(&CHAIN, 11)
            }),
            None
        )
        .slot,
        12
    );
}

#[test]
fn the_newest_ledger_decides_the_root_and_the_stakes() {
    let ahead = StoppedNode {
        root: Some(12),
        stakes: [(0, 1), (1, 1), (2, 8)].into(),
        ..node(&CHAIN[2..], 14)
    };
    let nodes = [node(&CHAIN, 11), node(&CHAIN, 11), ahead];
    assert_eq!(plan(&nodes, None).slot, 14);
    assert_refused(
        &nodes,
        Some(11),
        &["cannot roll back to slot 11", "slot 12 is rooted", "are 14, 13, 12"],
    );
}

#[test]
fn a_requested_slot_lists_the_confirmed_blocks_that_it_loses() {
    let nodes = [node(&FORKED, 14), node(&FORKED, 13), node(&FORKED, 20)];
    let lost = |slot| Vec::from_iter(plan(&nodes, Some(slot)).lost.into_keys());
    assert_eq!(
        [14, 13, 12, 10, 20].map(lost),
        [vec![], vec![], vec![13], vec![11, 12, 13], vec![12, 13]]
    );
    assert_refused(&nodes, Some(15), &["cannot roll back to slot 15", "are 20, 14, 13"]);
}

#[test]
fn a_refusal_names_the_node_to_start() {
    let behind = node(&CHAIN[..1], 11);
    let nodes = [stopped(node(&CHAIN, 14)), behind.clone(), stopped(node(&CHAIN, 14))];
    assert_refused(&nodes, None, &["no running node has the block of slot 14", "restart 0"]);
    assert_refused(&nodes.map(stopped), None, &["no running node", "restart 0"]);
    let without_ledger = StoppedNode {
        votes: Some(vec![14]),
        ..StoppedNode::default()
    };
    let nodes = [node(&CHAIN, 14), behind, without_ledger];
    assert_refused(
        &nodes,
        None,
        &["slot 14 may have been confirmed", "restart 2", "pass an earlier slot"],
    );
    assert_eq!(
        Vec::from_iter(plan(&nodes, Some(11)).lost),
        [(12, Some(0)), (13, Some(0)), (14, Some(0))]
    );
    assert_refused(&[StoppedNode::default()], None, &["no node has a ledger"]);
}

#[test]
fn confirmed_blocks_that_cannot_all_be_kept_are_never_dropped_by_default() {
    let lost_tower = StoppedNode {
        votes: None,
        ..node(&FORKED, 0)
    };
    assert_refused(
        &[lost_tower, node(&FORKED, 14), node(&FORKED, 20)],
        None,
        &["slots 14 and 20"],
    );
    let unwritten = StoppedNode {
        confirmed: Some(15),
        ..node(&CHAIN, 14)
    };
    assert_refused(
        &[unwritten, node(&CHAIN, 14), node(&CHAIN, 14)],
        None,
        &["slot 15 may have been confirmed"],
    );
}

#[test]
fn after_time_travel_a_slot_is_read_as_rpcs_and_otherwise_as_the_ledgers() {
    let nodes = [node(&CHAIN, 14), node(&CHAIN, 14), node(&CHAIN, 14)];
    let plan = |offset: u64, requested| {
        HardFork::plan_numbered(&nodes, ConsensusKind::Tower, at(requested), &|slot| {
            RpcSlot::new(slot.get() + offset)
        })
    };
    assert_eq!(
        [plan(5_000, 5_012), plan(5_000, 12), plan(1, 13)].map(|fork| fork.unwrap().slot),
        [12; 3]
    );
    let refusal = plan(5_000, 5_009).unwrap_err().0;
    assert!(
        refusal.contains("slot 5010 is rooted; the latest possible slots are 5014, 5013"),
        "{refusal}"
    );

    let nodes = [node(&CHAIN, 14), node(&CHAIN[..2], 11), node(&CHAIN[..2], 11)];
    let refusal = HardFork::plan_numbered(&nodes, ConsensusKind::Tower, at(14), &|slot| {
        RpcSlot::new(slot.get() + 5_000)
    });
    assert!(
        refusal.unwrap_err().0.contains("too little stake"),
        "the ledger's slot 14 is above the root"
    );
}

#[test]
fn a_destake_keeps_a_confirmed_block_that_only_stopped_nodes_have() {
    let destake = |nodes: &[StoppedNode]| {
        let order = HardForkOrder {
            slot: None,
            destakes: true,
        };
        HardFork::plan_numbered(nodes, ConsensusKind::Tower, order, &|slot| RpcSlot::new(slot.get()))
    };
    let ahead = stopped(node(&CHAIN, 14));
    let chosen = destake(&[ahead.clone(), ahead.clone(), node(&CHAIN[..1], 11)]).unwrap();
    assert_eq!((chosen.slot, chosen.holders, chosen.awaited), (14, vec![0, 1], vec![]));

    // Without its ledger and tower, the lost node may have confirmed either fork.
    let refusal = destake(&[StoppedNode::default(), node(&CHAIN, 14), node(&FORKED, 20)]).unwrap_err();
    assert!(
        refusal.0.contains("slots 14 and 20 are on different forks"),
        "{refusal}"
    );
}

const fn at(slot: u64) -> HardForkOrder {
    HardForkOrder {
        slot: Some(slot),
        destakes: false,
    }
}
