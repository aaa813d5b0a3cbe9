//! Draws the plans of `sundog sim stress --all-faults`. Each seed switches a random subset of the families of faults on.
//!
//! ```text
//!   slot length 0 ........ 60 .................... 160 .......
//!   the minority: slow, dawdling, down or Byzantine ---->
//!                          everybody: network, crashes, load ------>
//! ```
//!
//! The minority goes first and alone, so that most runs show what it can do to a healthy cluster.

mod operations;

use super::{
    disruption::Disruption,
    plan::{Plan, SHORT_RETENTION_SLOTS, pick},
};
use crate::world::heavy_call::HeavyCall;
use rand::{Rng as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use std::ops::Range;
use sundog_faults::{Fault, Flaw, Withheld};
use sundog_types::{compact::CompactSort, cost::UNITS_MAX};

/// When the minority's disruptions begin, and when all others do.
const EARLY: Range<u32> = 0..20;
const LATE: Range<u32> = 60..160;
/// The stake of all validators at the start, in SOL.
const TOTAL_SOL: u64 = 10_000;
/// The last of every this many seeds plays a case that independent faults almost never add up to.
const DIRECTED_EVERY: u64 = 32;
/// Keeps these draws apart from those of [`Plan::draw`] for the same seed.
const STREAM: u64 = 1;

/// How likely a family of faults is to be on, and what draws its episodes.
type Family = (f64, fn(&mut Draw));

/// The plan of a seed with every kind of fault.
#[must_use]
pub fn draw_all_faults(seed: u64, alpenglow: bool) -> Plan {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(STREAM);
    let mut plan = Plan::calm(seed);
    plan.alpenglow = alpenglow;
    let mut draw = Draw {
        plan,
        rng,
        validators: 0,
        suspect: 0,
    };

    draw.cluster();
    if seed % DIRECTED_EVERY == DIRECTED_EVERY - 1 {
        if alpenglow {
            draw.slow_catch_up()
        } else {
            draw.stranding()
        }
        return draw.finish();
    }

    let families: [Family; 11] = [
        (0.15, Draw::stake_change),
        (0.5, Draw::slow_minority),
        (0.35, Draw::byzantine_leader),
        (0.35, Draw::byzantine_voter),
        (0.4, Draw::network),
        (0.4, Draw::crashes),
        (0.3, Draw::heavy_work),
        (0.3, Draw::slow_hosts),
        (0.2, Draw::join),
        (0.2, Draw::moves),
        (0.15, Draw::rejoin),
    ];
    for (chance, family) in families {
        if draw.rng.gen_bool(chance) {
            family(&mut draw);
        }
    }
    if draw.plan.byzantine_host().is_some() && draw.rng.gen_bool(0.5) {
        draw.departure();
    }

    // These come last, so that they change no other family's draws.
    let operations: [Family; 4] = [
        (0.2, Draw::key_rotation),
        (0.06, Draw::overload),
        (0.3, Draw::large_minority),
        (0.15, Draw::gates),
    ];
    for (chance, family) in operations {
        if draw.rng.gen_bool(chance) {
            family(&mut draw);
        }
    }
    draw.finish()
}

struct Draw {
    plan: Plan,
    rng: ChaCha8Rng,
    /// How many hosts have stake. Twins and joining nodes come after them.
    validators: usize,
    /// The validator of the minority that may be Byzantine. Its stake is below what the protocol tolerates.
    suspect: usize,
}

impl Draw {
    fn cluster(&mut self) {
        let rng = &mut self.rng;
        self.plan.slot_ms = pick(rng, &[100, 200, 400, 400]);
        self.plan.slots_per_epoch = pick(rng, &[32, 64, 8_192, 8_192]);
        self.plan.separate_hosts = rng.gen_bool(0.7);
        // From a localnet's share of a core to several times what the host can do.
        self.plan.hashing_ms = self.plan.slot_ms * pick(rng, &[2, 2, 2, 2, 2, 2, 2, 60, 150, 800]) / 100;

        // Optimistic confirmation tolerates 4% of Byzantine stake, Alpenglow under a fifth, and a root under a third.
        let most = if self.plan.alpenglow { 19 } else { 32 };
        let suspect = TOTAL_SOL * pick(rng, &[3, most / 2, most - 2, most]) / 100;
        let shares = match rng.gen_range(0..3) {
            // Two large validators that need the small one once the suspect has left.
            0 => vec![rng.gen_range(40..=45), rng.gen_range(40..=45), rng.gen_range(12..=16)],
            _ => Vec::from_iter((0..rng.gen_range(2..=4)).map(|_| rng.gen_range(1..=10_u64))),
        };
        let all_shares: u64 = shares.iter().sum();
        self.plan.stakes = shares
            .iter()
            .map(|share| (TOTAL_SOL - suspect) * share / all_shares)
            .collect();
        self.suspect = self.plan.stakes.len();
        self.plan.stakes.push(suspect);
        self.validators = self.plan.stakes.len();

        self.plan.minority = vec![self.suspect];
        let smallest = self.smallest_honest();
        if 3 * (suspect + self.plan.stakes[smallest]) < self.plan.stakes.iter().sum() {
            self.plan.minority.insert(0, smallest);
        }
    }

    fn slow_minority(&mut self) {
        for host in self.plan.minority.clone() {
            let disruption = match self.rng.gen_range(0..6) {
                0 | 1 => Disruption::Dawdle {
                    host,
                    batch_ms: pick(&mut self.rng, &[500, 1_500, 5_000, 25_000]),
                },
                2 | 3 => Disruption::Slow {
                    hosts: vec![host],
                    factor: pick(&mut self.rng, &[30, 200]),
                },
                4 => Disruption::Starve {
                    hosts: vec![host],
                    run_ms: 80,
                    stall_ms: pick(&mut self.rng, &[500, 1_200]),
                },
                _ => Disruption::Absence { host },
            };
            self.add(EARLY, 40..120, disruption);
        }

        // One call that takes a slow leader many seconds.
        let call = HeavyCall {
            is_large: true,
            ..HeavyCall::new(5_000)
        };
        self.add(
            EARLY.end..LATE.start,
            0..1,
            Disruption::Burst {
                host: 0,
                count: 1,
                call,
            },
        );
    }

    fn byzantine_leader(&mut self) {
        let fault = match self.rng.gen_range(0..6) {
            0 | 1 => self.spoiled_blocks(),
            2 => pick(
                &mut self.rng,
                &[Withheld::Shreds, Withheld::Votes].map(|what| Fault::Withhold { what }),
            ),
            _ => Fault::Equivocate { to: self.some_honest() },
        };
        let start = if self.rng.gen_bool(0.5) { EARLY } else { LATE };
        self.add(
            start,
            10..80,
            Disruption::Fault {
                host: self.suspect,
                fault,
            },
        );
    }

    fn byzantine_voter(&mut self) {
        if self.rng.gen_bool(0.4) {
            let start = if self.rng.gen_bool(0.5) { EARLY } else { LATE };
            return self.add(start, 20..120, Disruption::DoubleVotes { host: self.suspect });
        }

        let twin = self.add_host();
        let side = if self.rng.gen_bool(0.7) {
            vec![self.smallest_honest()]
        } else {
            self.some_honest()
        };
        let (start, length) = (self.rng.gen_range(LATE), pick(&mut self.rng, &[12, 30, 60, 100]));
        self.plan.add(
            start,
            length,
            Disruption::Twin {
                host: self.suspect,
                twin,
                side,
            },
        );
        if self.rng.gen_bool(0.5) {
            let fault = self.spoiled_blocks();
            self.plan.add(
                start,
                length,
                Disruption::Fault {
                    host: self.suspect,
                    fault,
                },
            );
        }
    }

    fn network(&mut self) {
        for _ in 0..self.rng.gen_range(1..=3) {
            let from = self.any_validator();
            let disruption = match self.rng.gen_range(0..4) {
                0 => Disruption::Loss {
                    percent: self.rng.gen_range(1..10),
                    jitter_ms: self.rng.gen_range(10..300),
                },
                1 => Disruption::Cut {
                    from,
                    to: (from + self.rng.gen_range(1..self.validators)) % self.validators,
                },
                _ => Disruption::Partition {
                    hosts: self.some_honest(),
                },
            };
            let length = pick(&mut self.rng, &[4, 12, 40, 100]);
            self.add(LATE, length..2 * length, disruption);
        }
    }

    fn crashes(&mut self) {
        for _ in 0..self.rng.gen_range(1..=4) {
            let host = self.any_validator();
            let disruption = match self.rng.gen_range(0..8) {
                0..3 => Disruption::PowerCut {
                    host,
                    writes: self.rng.gen_range(0..24),
                },
                3 | 4 => Disruption::Absence { host },
                5 => Disruption::Pause { host },
                6 => Disruption::Fault {
                    host,
                    fault: Fault::FullDisk,
                },
                _ => Disruption::Fault {
                    host,
                    fault: Fault::SlowDisk {
                        ms: self.rng.gen_range(20..300),
                    },
                },
            };
            self.add(LATE, 2..30, disruption);
        }
    }

    fn heavy_work(&mut self) {
        self.borrow(Plan::draw_load);
    }

    fn slow_hosts(&mut self) {
        self.borrow(Plan::draw_slow_hosts);
    }

    fn join(&mut self) {
        let host = self.add_host();
        self.add(LATE, 0..1, Disruption::Join { host });
    }

    fn moves(&mut self) {
        for _ in 0..self.rng.gen_range(1..=2) {
            let host = self.any_validator();
            self.add(LATE, 1..20, Disruption::Move { host });
        }
    }

    /// An absence that outlasts the peers' ledgers.
    fn rejoin(&mut self) {
        let host = self.smallest_honest();
        self.plan.ledger_slots = Some(SHORT_RETENTION_SLOTS);
        let start = self.rng.gen_range(LATE);
        self.plan
            .add(start, self.rng.gen_range(200..300), Disruption::Absence { host });
        if self.rng.gen_bool(0.5) {
            self.plan.add(start, 0, Disruption::ForeignState { host });
        }
    }

    /// Leaves a small validator with duplicate blocks that descend from a dead one, and makes finality depend on it.
    fn stranding(&mut self) {
        let small = self.rng.gen_range(800..=1_200);
        let large = self.rng.gen_range(2_700..=3_100);
        self.plan.stakes = vec![large, TOTAL_SOL - 3_000 - small - large, small, 3_000];
        self.suspect = 3;
        self.plan.minority = vec![self.suspect];

        // The original begins a window with an invalid block. Its twin skips that slot, and makes the following ones.
        let (host, twin) = (self.suspect, self.add_host());
        let (start, length) = (self.rng.gen_range(EARLY), self.rng.gen_range(60..120));
        let spoil = Fault::Spoil { how: Flaw::Transaction };
        self.plan.add(
            start,
            length,
            Disruption::Twin {
                host,
                twin,
                side: vec![2],
            },
        );
        self.plan
            .add(start + 8, length - 8, Disruption::Fault { host, fault: spoil });
        self.plan.add(start, length, Disruption::LateStart { host: twin });
        // With the twin's votes, a third of the stake would name every block's ID.
        self.plan.add(
            start,
            length,
            Disruption::Fault {
                host: twin,
                fault: Fault::Withhold { what: Withheld::Votes },
            },
        );
        self.departure();
    }

    /// Has a validator catch up through heavy blocks, so slowly that it leads windows which the others skipped long ago.
    fn slow_catch_up(&mut self) {
        self.plan.stakes = vec![5_000, 3_000, 2_000];
        self.plan.minority = vec![2];
        self.plan.slot_ms = 50;
        self.plan.hashing_ms = 0;
        // It then knows the others' progress only from their blocks, because their certificates are for later epochs.
        self.plan.slots_per_epoch = 32;

        let (start, call) = (self.rng.gen_range(EARLY), HeavyCall::new(UNITS_MAX));
        for host in [0, 2] {
            self.plan.add(start, 0, Disruption::Burst { host, count: 100, call });
        }
        self.plan.add(
            start,
            self.rng.gen_range(280..340),
            Disruption::Partition { hosts: vec![2] },
        );
    }

    fn finish(mut self) -> Plan {
        self.plan.episodes.compact_sort_by_key(|episode| episode.start);
        self.plan
    }

    /// The Byzantine validator falls silent once its other disruptions are over, so the honest validators must recover
    /// by themselves.
    fn departure(&mut self) {
        let own = self
            .plan
            .episodes
            .iter()
            .filter(|episode| episode.trouble.hosts().contains(&self.suspect));
        let start = own
            .map(|episode| episode.start + episode.length)
            .max()
            .unwrap_or_default();
        self.plan.add(start, 0, Disruption::Departure { host: self.suspect });
    }

    /// Adds what the plain stress search would draw for these validators, among the late disruptions.
    fn borrow(&mut self, draw: fn(&mut Plan, &mut ChaCha8Rng)) {
        let mut plain = Plan::calm(self.plan.seed);
        plain.stakes = self.plan.stakes[..self.validators].to_vec();
        draw(&mut plain, &mut self.rng);
        for episode in plain.episodes {
            self.plan
                .add(LATE.start + episode.start, episode.length, episode.trouble);
        }
    }

    fn add(&mut self, start: Range<u32>, length: Range<u32>, disruption: Disruption) {
        let start = self.rng.gen_range(start);
        self.plan.add(start, self.rng.gen_range(length), disruption);
    }

    fn add_host(&mut self) -> usize {
        self.plan.stakes.push(0);
        self.plan.stakes.len() - 1
    }

    fn spoiled_blocks(&mut self) -> Fault {
        Fault::Spoil {
            how: pick(
                &mut self.rng,
                &[Flaw::Hash, Flaw::Ticks, Flaw::Transaction, Flaw::Erasure],
            ),
        }
    }

    fn any_validator(&mut self) -> usize {
        self.rng.gen_range(0..self.validators)
    }

    fn smallest_honest(&self) -> usize {
        (0..self.suspect)
            .min_by_key(|host| self.plan.stakes[*host])
            .expect("there are validators")
    }

    /// At least one of the validators other than the suspect, and not all of them.
    fn some_honest(&mut self) -> Vec<usize> {
        let count = self.rng.gen_range(1..self.suspect);
        let mut hosts = rand::seq::index::sample(&mut self.rng, self.suspect, count).into_vec();
        hosts.compact_sort();
        hosts
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn slow_and_byzantine_stake_stay_within_what_the_protocol_tolerates() {
        for (alpenglow, divisor) in [(false, 3), (true, 5)] {
            for plan in (0..2_000).map(|seed| draw_all_faults(seed, alpenglow)) {
                let total: u64 = plan.stakes.iter().sum();
                assert!(
                    3 * plan.minority.iter().map(|host| plan.stakes[*host]).sum::<u64>() < total,
                    "{plan}"
                );
                assert!(
                    plan.byzantine_host()
                        .is_none_or(|byzantine| divisor * plan.stakes[byzantine] < total),
                    "{plan}"
                );
            }
        }
    }

    #[test]
    fn three_hundred_seeds_draw_every_kind_of_disruption() {
        let plans = Vec::from_iter((0..300).map(|seed| draw_all_faults(seed, false)));
        let drawn = BTreeSet::from_iter(plans.iter().flat_map(Plan::disruptions).map(Disruption::name));
        assert_eq!(drawn, Disruption::NAMES.into());
    }
}
