//! A leader schedule in which even a few leaders represent the cluster.
//!
//! A block's times depend mostly on where its leader is, and the real schedule can give a short run nothing but remote
//! leaders. This one is a stratified sample. It ranks the stake from the most central to the most remote, cuts it into
//! one slice for each leader window, and draws a leader from each slice.

use crate::{Cluster, Plan};
use rand::{Rng as _, SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use sundog_types::{compact::CompactSort, schedule::LEADER_WINDOW_SLOTS};

/// A Tower roots a block once this many more leaders have built on it.
pub(crate) const ROOTING_WINDOWS: usize = 8;

/// The leader of each slot, from genesis on.
pub(crate) fn stratified(plan: &Plan, cluster: &Cluster, slots: u64) -> Vec<usize> {
    let ranked = rank(cluster);
    let mut rng = ChaCha8Rng::seed_from_u64(plan.seed);
    // The first stream chooses the offline validators.
    rng.set_stream(1);

    // The first and last windows are only partly measured, so they get thinner slices.
    let window_of = |slot: u64| (slot / LEADER_WINDOW_SLOTS) as usize;
    let mut measured = vec![0; window_of(plan.slots) + 1];
    for slot in 1..=plan.slots {
        measured[window_of(slot)] += 1;
    }
    let mut leaders = draw(&ranked, &measured, &mut rng);

    // The leaders that follow decide when a Tower roots the measured blocks.
    while leaders.len() <= window_of(slots) {
        leaders.extend(draw(&ranked, &[1; ROOTING_WINDOWS], &mut rng));
    }
    (0..slots).map(|slot| leaders[window_of(slot)]).collect()
}

/// Each node with the cumulative stake up to it: central regions first, and offline nodes last.
fn rank(cluster: &Cluster) -> Vec<(usize, u128)> {
    let mut remoteness = Vec::new();
    for region in &cluster.geography {
        let weighted = |node: usize| region.round_trips_ms[cluster.regions[node]] * cluster.stakes[node] as f64;
        remoteness.push(cluster.online_nodes().map(weighted).sum::<f64>() as u128);
    }
    let mut nodes: Vec<usize> = (0..cluster.nodes()).collect();
    nodes.compact_sort_by_key(|&node| {
        (
            !cluster.online[node],
            remoteness[cluster.regions[node]],
            cluster.regions[node],
        )
    });

    let (mut ranked, mut cumulative) = (Vec::new(), 0);
    for node in nodes {
        cumulative += u128::from(cluster.stakes[node]);
        ranked.push((node, cumulative));
    }
    ranked
}

/// Draws one leader for each window, from a slice of the stake in proportion to the window's weight.
fn draw(ranked: &[(usize, u128)], weights: &[u128], rng: &mut ChaCha8Rng) -> Vec<usize> {
    let (_, total_stake) = ranked[ranked.len() - 1];
    let total_weight: u128 = weights.iter().sum();
    let mut windows: Vec<usize> = (0..weights.len()).filter(|window| weights[*window] > 0).collect();
    windows.shuffle(rng);

    let (mut leaders, mut start) = (vec![0; weights.len()], 0);
    for window in windows {
        let end = start + weights[window] * total_stake;
        let lamport = rng.gen_range(start..end) / total_weight;
        leaders[window] = ranked[ranked.partition_point(|(_, cumulative)| *cumulative <= lamport)].0;
        start = end;
    }
    leaders
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Validator, mainnet};

    fn measured(seed: u64, cluster: &Cluster) -> Vec<usize> {
        stratified(
            &Plan {
                seed,
                ..Plan::default()
            },
            cluster,
            21,
        )
        .split_off(1)
    }

    #[test]
    fn europe_leads_its_share_of_twenty_slots_to_within_one_window() {
        let cluster = Cluster::new(mainnet::validators(200), mainnet::geography());
        for seed in 0..100 {
            let european = measured(seed, &cluster)
                .iter()
                .filter(|leader| cluster.regions[**leader] < 4)
                .count();
            assert!((11..=18).contains(&european), "seed {seed}: {european}");
        }
    }

    #[test]
    fn over_many_seeds_a_validator_leads_in_proportion_to_its_stake_even_if_offline() {
        let mut cluster = Cluster::new([12, 5, 2, 1].map(Validator::new).into(), mainnet::geography());
        cluster.online[1] = false;
        let mut led = [0_u64; 4];
        for leader in (0..1_000).flat_map(|seed| measured(seed, &cluster)) {
            led[leader] += 1;
        }
        assert!(
            led.iter()
                .zip(&cluster.stakes)
                .all(|(slots, stake)| slots.abs_diff(stake * 1_000) < 200),
            "{led:?}"
        );
    }
}
