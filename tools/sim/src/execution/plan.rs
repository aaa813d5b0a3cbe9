//! The blocks of a seed.

use super::{
    chain::{self, BankView, Chain, Release},
    generator::{Cast, Generated, Generator, Options},
};
use rand::{Rng as _, SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use std::{fmt, sync::Arc};
use sundog_runtime::{GenesisConfig, bank::reference::execute_alone};

const BLOCKS: usize = 36;
const BLOCK_TRANSACTIONS_MAX: usize = 60;
/// Transactions use a blockhash up to this many blocks old, so that a node can try them early.
const BLOCKHASH_AGE_MAX: usize = 6;

/// A genesis, and the transactions that reach the leader of each block. Some of them are refused.
#[derive(Clone)]
pub struct Plan {
    pub(super) seed: u64,
    pub(super) release: Release,
    pub(super) genesis: Arc<GenesisConfig>,
    pub(super) blocks: Vec<Block>,
}

#[derive(Clone)]
pub(super) struct Block {
    pub(super) slot: u64,
    pub(super) steps: Vec<Step>,
}

#[derive(Clone)]
pub(super) struct Step {
    /// Its position in the whole plan, before any shrinking.
    pub(super) number: u64,
    pub(super) generated: Arc<Generated>,
}

impl Plan {
    /// Executes each transaction as it is drawn, so that the next one fits the state.
    #[must_use]
    pub fn draw(seed: u64) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let release = Release::of(seed);
        let options = Options {
            rules: release.rules(),
            suits_agave: false,
        };
        let cast = Cast::new(rng.r#gen(), options);
        let genesis = Arc::new(chain::genesis(release, &cast));
        let mut generator = Generator::new(rng.r#gen(), cast);
        let mut chain = Chain::new(&genesis);

        let mut blocks = Vec::new();
        let mut blockhashes = Vec::new();
        let mut numbers = 0..;
        for _ in 0..BLOCKS {
            let skipped = if rng.gen_bool(0.25) { rng.gen_range(1..8) } else { 0 };
            let slot = chain.tip.slot().get() + 1 + skipped;
            let mut bank = chain.begin(slot);
            blockhashes.push(bank.last_blockhash());
            let recent = &blockhashes[blockhashes.len().saturating_sub(BLOCKHASH_AGE_MAX)..];

            generator.begin_block();
            let mut steps = Vec::new();
            for number in numbers.by_ref().take(rng.gen_range(0..=BLOCK_TRANSACTIONS_MAX)) {
                let blockhash = *recent.choose(&mut rng).expect("one was just added");
                let generated = Arc::new(generator.generate(&BankView { bank: &bank, blockhash }));
                bank.commit(execute_alone(&bank, generated.transaction.clone()));
                steps.push(Step { number, generated });
            }
            chain.finish(bank);
            blocks.push(Block { slot, steps });
        }

        Self {
            seed,
            release,
            genesis,
            blocks,
        }
    }

    /// How many transactions it has.
    #[must_use]
    pub fn transactions(&self) -> usize {
        self.blocks.iter().map(|block| block.steps.len()).sum()
    }

    /// One line for each transaction: its number, slot, purpose and accounts.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for Block { slot, steps } in &self.blocks {
            for Step { number, generated } in steps {
                let keys = generated.transaction.message.static_account_keys().iter();
                let keys = Vec::from_iter(keys.map(|key| format!("{:.8}", key.to_string()))).join(" ");
                let purposes = generated.purposes.join(", ");
                lines.push(format!("transaction {number} in slot {slot}: {purposes}; lists {keys}"));
            }
        }
        lines
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, release, .. } = self;
        let transactions = self.transactions();
        let blocks = self.blocks.len();
        write!(
            f,
            "seed {seed}: {transactions} transactions in {blocks} blocks, under {release}"
        )
    }
}
