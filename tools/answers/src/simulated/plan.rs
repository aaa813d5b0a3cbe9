//! What happens to the cluster in a run, drawn from the seed before it starts.

use rand::{Rng as _, SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use std::{fmt, ops::Range};
use sundog_faults::{Act, Fault, FaultCommand, LinkFaults, LinkOrder};

/// The last one has less than a fifth of the stake, so it may equivocate under either protocol.
pub(super) const STAKES: [u64; 4] = [320, 280, 250, 150];
/// Faults begin once the token's accounts exist.
pub(super) const CALM_SLOTS: u64 = 16;
/// Some runs last this long, so that transactions leave the status cache and are found through the ledger's index.
const LONG_SLOTS: u64 = 420;

/// A run of the search.
#[derive(Clone, Debug)]
pub struct Plan {
    pub seed: u64,
    pub alpenglow: bool,
    pub slots: u64,
    /// How many slots below its root each node keeps. `None` keeps all.
    pub ledger_slots: Option<u64>,
    /// How many rows a purge removes at each root.
    pub purge_rows: usize,
    /// How many blocks an index merge takes.
    pub run_blocks: usize,
    pub episodes: Vec<Episode>,
}

/// Something that happens to the cluster for some slots.
#[derive(Clone, Debug)]
pub struct Episode {
    pub slots: Range<u64>,
    pub action: Action,
}

/// What an episode does.
#[derive(Clone, Debug)]
pub enum Action {
    Fault(FaultCommand),
    /// A new node takes over within the same process, as after `set-identity`.
    Reboot(usize),
    /// A node indexes its accounts. Until then, its searches read all of them.
    BuildIndex(usize),
}

impl Plan {
    /// The plan of a seed. Odd seeds run Alpenglow.
    #[must_use]
    pub fn draw(seed: u64) -> Self {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(3);
        let alpenglow = seed % 2 == 1;

        // Tower BFT takes 32 slots for its first root.
        let usual_slots = if alpenglow { 90 } else { 130 };
        let slots = if rng.gen_ratio(1, 10) { LONG_SLOTS } else { usual_slots };
        let ledger_slots = rng.gen_ratio(5, 6).then(|| rng.gen_range(8..slots - 70));

        let mut episodes = Vec::new();
        for _ in 0..rng.gen_range(0..=slots / 16) {
            let start = rng.gen_range(CALM_SLOTS..slots);
            episodes.push(Episode {
                slots: start..start + rng.gen_range(1..=24),
                action: draw_action(rng),
            });
        }
        if rng.gen_ratio(1, 3) {
            let start = rng.gen_range(CALM_SLOTS..slots - 32);
            episodes.extend(duplicate_blocks(
                start..start + rng.gen_range(16..64),
                rng.gen_range(100..400),
            ));
        }
        episodes.sort_by_key(|episode| episode.slots.start);

        Self {
            seed,
            alpenglow,
            slots,
            ledger_slots,
            purge_rows: 1 << rng.gen_range(2..=12),
            run_blocks: rng.gen_range(2..=16),
            episodes,
        }
    }
}

/// The last node equivocates, and node 2 executes the losing blocks, which it must dump. Its links to the honest nodes are
/// slow, because a node that sees both versions early executes neither.
pub(super) fn duplicate_blocks(slots: Range<u64>, delay_ms: u32) -> Vec<Episode> {
    const DECEIVED: usize = 2;
    let slow = LinkFaults {
        delay_ms,
        ..LinkFaults::default()
    };

    let mut commands = vec![Fault::Equivocate { to: vec![DECEIVED] }.of(STAKES.len() - 1)];
    for honest in 0..DECEIVED {
        for (from, to) in [(DECEIVED, honest), (honest, DECEIVED)] {
            commands.push(FaultCommand::Link(LinkOrder::one_way(Some(from), Some(to), slow)));
        }
    }
    let episode = |command| Episode {
        slots: slots.clone(),
        action: Action::Fault(command),
    };
    commands.into_iter().map(episode).collect()
}

fn draw_action(rng: &mut ChaCha8Rng) -> Action {
    let nodes = STAKES.len();
    let node = rng.gen_range(0..nodes);
    let command = match rng.gen_range(0..11) {
        0 | 1 => return Action::Reboot(node),
        2..5 => return Action::BuildIndex(node),
        5 => FaultCommand::Act(node, if rng.r#gen() { Act::Kill } else { Act::Stop }),
        6 => {
            let writes = rng.gen_range(0..24);
            FaultCommand::Act(node, Act::PowerCut { writes })
        }
        7 | 8 => {
            let mut others = Vec::from_iter(0..nodes);
            others.shuffle(rng);
            let group = others.split_off(rng.gen_range(2..nodes));
            FaultCommand::Partition(vec![group, others])
        }
        // This widens the time in which the store has a root that the node has not moved to.
        9 => {
            let ms = rng.gen_range(20..200);
            Fault::SlowDisk { ms }.of(node)
        }
        _ => {
            let lossy = LinkFaults {
                loss_percent: rng.gen_range(5..20_u8).into(),
                jitter_ms: rng.gen_range(0..200),
                ..LinkFaults::default()
            };
            FaultCommand::Link(LinkOrder::one_way(None, None, lossy))
        }
    };
    Action::Fault(command)
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let protocol = if self.alpenglow { "Alpenglow" } else { "Tower BFT" };
        write!(f, "seed {}: {protocol}, {} slots", self.seed, self.slots)?;
        if let Some(kept) = self.ledger_slots {
            write!(f, ", keeps {kept} and purges {} rows at a time", self.purge_rows)?;
        }
        write!(f, ", merges every {} blocks", self.run_blocks)?;

        for Episode { slots, action } in &self.episodes {
            match action {
                Action::Fault(command) => write!(f, "\n  slots {slots:?}: {command}")?,
                Action::Reboot(node) => write!(f, "\n  slot {}: node-{node} reboots in its process", slots.start)?,
                Action::BuildIndex(node) => write!(f, "\n  slot {}: node-{node} indexes its accounts", slots.start)?,
            }
        }
        Ok(())
    }
}
