//! The settings of a run.

use sundog_scenario::Without;

/// How much of the stake votes against the rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ByzantineStake {
    /// Nobody.
    None,
    /// At most 4 %: confirmations and roots hold.
    Few,
    /// Less than a third: roots hold.
    Many,
}

/// The settings of a run. What is left open is drawn from the seed.
#[derive(Clone, Copy, Debug)]
pub struct VotesConfig {
    /// Decides everything that is random.
    pub seed: u64,
    /// Number of voters. `None`: 4 to 6.
    pub nodes: Option<usize>,
    /// Slots in which things go wrong; then everything heals.
    pub slots: u64,
    /// How much stake is Byzantine. `None`: drawn from the seed.
    pub liars: Option<ByzantineStake>,
    /// Whether a crash also loses the newest blocks of a ledger. Agave's rule for a last vote whose block is
    /// unknown then lets nodes leave forks without proof (tools/sim/README.md), so this is off by default.
    pub torn_ledgers: bool,
    /// A check that honest nodes leave out before they vote.
    pub without: Option<Without>,
}

impl Default for VotesConfig {
    fn default() -> Self {
        Self {
            seed: 1,
            nodes: None,
            slots: 200,
            liars: None,
            torn_ledgers: false,
            without: None,
        }
    }
}
