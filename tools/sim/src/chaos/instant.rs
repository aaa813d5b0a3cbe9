//! A seed's scenario with instant slots.

use rand::{SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use sundog_scenario::{Load, Scenario};

/// Transfers a second. The lowest rate lets the chain fall back to its usual pace between two transfers.
const RATES: [u16; 4] = [1, 4, 12, 40];

/// Turns on instant slots and keeps the seed's faults. Full validators also get a load, because only transactions end a
/// block early.
pub fn make_instant(scenario: &mut Scenario) {
    scenario.cluster.instant = true;
    if scenario.consensus.is_none() {
        let rng = &mut ChaCha8Rng::seed_from_u64(!scenario.sim.seed);
        scenario.load = Some(Load {
            rate: *RATES.choose(rng).expect("there are rates"),
            nodes: Vec::new(),
        });
    }
}
