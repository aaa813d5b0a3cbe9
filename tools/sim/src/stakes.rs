//! Stakes in lamports like those of a large public cluster, in descending order.

use sundog_types::LAMPORTS_PER_SOL;

/// What the holder with this rank (from 0) has, in SOL: `12,000,000 / (1 + rank / 8)^1.3`.
fn sol(rank: f64) -> f64 {
    12_000_000.0 / (1.0 + rank / 8.0).powf(1.3)
}

fn stakes(nodes: usize, staked: usize, sol: impl Fn(f64) -> f64) -> Vec<u64> {
    let stake = |index| {
        if index < staked {
            sol(index as f64) as u64 * LAMPORTS_PER_SOL
        } else {
            0
        }
    };
    (0..nodes).map(stake).collect()
}

/// Three quarters of the nodes have stake. The others are RPC nodes and the like.
///
/// For example, 1,500 of 2,000 nodes have stake. The first 20 hold two fifths, the first 36 half, and the last has a
/// thousandth of the first.
pub(super) fn of_most(nodes: usize) -> Vec<u64> {
    stakes(nodes, (nodes * 3).div_ceil(4), sol)
}

/// A quarter of the nodes has stake, as on a public cluster, where most nodes in gossip are RPC nodes and the like. They
/// are spread over a thousand ranks. From rank 900 on, stake falls to a tenth every 25 ranks, down to a few SOL.
pub(super) fn of_few(nodes: usize) -> Vec<u64> {
    let staked = nodes.div_ceil(4);
    stakes(nodes, staked, |index| {
        let rank = index * 1_000.0 / staked as f64;
        (sol(rank) * 0.1_f64.powf((rank - 900.0).max(0.0) / 25.0)).max(1.0)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_dozen_validators_hold_half_of_the_stake_and_the_tail_is_long() {
        let stakes = of_most(2_000);
        assert!(stakes.is_sorted_by(|a, b| a >= b));
        let total: u64 = stakes.iter().sum();
        let first = |count: usize| stakes[..count].iter().sum::<u64>() as f64 / total as f64;
        assert!((0.35..0.45).contains(&first(20)), "{}", first(20));
        assert!((0.45..0.55).contains(&first(36)), "{}", first(36));
        assert_eq!(stakes.iter().filter(|stake| **stake > 0).count(), 1_500);
        assert!(stakes[1_499] < stakes[0] / 800);
    }

    #[test]
    fn a_quarter_of_the_nodes_is_staked_from_millions_of_sol_down_to_a_few() {
        for nodes in [10, 100, 1_001] {
            let stakes = of_few(nodes);
            assert_eq!(stakes.len(), nodes);
            assert!(stakes.is_sorted_by(|a, b| a >= b));
            assert_eq!(stakes.iter().filter(|stake| **stake > 0).count(), nodes.div_ceil(4));
        }
        let stakes = of_few(4_000);
        assert!(stakes[0] == 12_000_000 * LAMPORTS_PER_SOL && stakes[999] < 10 * LAMPORTS_PER_SOL);
        assert!(
            (50_000..200_000).contains(&(stakes[500] / LAMPORTS_PER_SOL)),
            "{}",
            stakes[500]
        );
    }
}
