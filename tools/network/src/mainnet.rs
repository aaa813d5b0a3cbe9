//! A synthetic mainnet, built from aggregates. It describes no individual validator.

use crate::{Geography, Region, Validator};
use sundog_faults::Region as Hub;

/// The source of [`validators`], and of the hubs' shares.
pub const STAKES_CREDIT: &str =
    "synthetic mainnet, from aggregates of epoch 860 (validators.app, via github.com/qkniep/alpenglow)";
/// The source of the round trips in [`geography`].
pub const LATENCY_CREDIT: &str = Hub::CREDIT;
/// The assumed round trip within a region.
pub const LOCAL_ROUND_TRIP_MS: f64 = Hub::LOCAL_ROUND_TRIP_MS as f64;

/// Ranks among the epoch's 954 validators, and their stakes in SOL.
const RANKS: [f64; 12] = [
    1.0, 5.0, 10.0, 20.0, 50.0, 100.0, 200.0, 400.0, 600.0, 800.0, 900.0, 954.0,
];
const STAKES_SOL: [f64; 12] = [
    14e6, 9e6, 6.2e6, 3.8e6, 2e6, 800e3, 300e3, 180e3, 77e3, 23e3, 2.6e3, 0.01,
];

/// Each region with its coordinates, validators, and percent of the stake.
const HUBS: [(Hub, [f64; 2], f64, f64); 9] = [
    (Hub::Frankfurt, [50.1, 8.7], 230.0, 28.4),
    (Hub::Amsterdam, [52.4, 4.9], 242.0, 18.2),
    (Hub::London, [51.5, -0.1], 85.0, 12.9),
    (Hub::Warsaw, [52.2, 21.0], 89.0, 14.1),
    (Hub::Virginia, [39.0, -77.5], 155.0, 13.6),
    (Hub::California, [37.4, -121.9], 60.0, 2.9),
    (Hub::Tokyo, [35.7, 139.7], 24.0, 4.1),
    (Hub::Singapore, [1.3, 103.8], 36.0, 5.0),
    (Hub::SaoPaulo, [-23.6, -46.6], 30.0, 0.8),
];

/// Samples mainnet's stake curve at evenly spaced ranks, interpolating geometrically.
#[must_use]
pub fn validators(count: usize) -> Vec<Validator> {
    let last = RANKS.len() - 1;
    let mut validators = Vec::new();
    for node in 0..count {
        let rank = ((node as f64 + 0.5) * RANKS[last] / count as f64 + 0.5).clamp(1.0, RANKS[last]);
        let next = RANKS.partition_point(|known| *known <= rank).min(last);
        let fraction = (rank - RANKS[next - 1]) / (RANKS[next] - RANKS[next - 1]);
        let sol = STAKES_SOL[next - 1] * (STAKES_SOL[next] / STAKES_SOL[next - 1]).powf(fraction);
        // Rounding hides the last bits of `powf`, which differ between platforms.
        validators.push(Validator::new((sol * 100.0).round() as u64 * 10_000_000));
    }
    validators
}

/// The nine hubs.
#[must_use]
pub fn geography() -> Geography {
    let mut regions = Vec::new();
    for (hub, coordinates, node_weight, stake_weight) in HUBS {
        let round_trips_ms = HUBS
            .iter()
            .map(|(other, ..)| hub.round_trip_ms(*other).into())
            .collect();
        let coordinates = Some(coordinates);
        regions.push(Region {
            name: hub.name().to_owned(),
            coordinates,
            node_weight,
            stake_weight,
            round_trips_ms,
        });
    }
    regions
}

/// The nine hubs, with the same round trip between any two validators.
#[must_use]
pub fn uniform_geography(round_trip_ms: f64) -> Geography {
    let mut regions = geography();
    regions
        .iter_mut()
        .for_each(|region| region.round_trips_ms.fill(round_trip_ms));
    regions
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Cluster;

    #[test]
    fn stake_is_as_concentrated_and_as_spread_out_as_on_mainnet() {
        let cluster = Cluster::new(validators(954), geography());
        let total = cluster.total_stake() as f64;
        let holders = |share: f64| (0..).find(|top| cluster.stakes[..*top].iter().sum::<u64>() as f64 >= total * share);
        assert_eq!(
            [1.0 / 3.0, 0.5, 0.6, 2.0 / 3.0, 0.8].map(holders),
            [20, 44, 67, 91, 190].map(Some)
        );

        for (region, (hub, _, nodes, percent)) in HUBS.into_iter().enumerate() {
            let members = || (0..954).filter(|node| cluster.regions[*node] == region);
            let share = members().map(|node| cluster.stakes[node] as f64).sum::<f64>() / total * 100.0;
            assert!(
                (share - percent).abs() < 0.1 && (members().count() as f64 - nodes).abs() <= 6.0,
                "{hub}: {share}"
            );
        }
    }
}
