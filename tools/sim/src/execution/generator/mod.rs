//! Draws signed transactions that use the corners of the runtime together.
//!
//! It knows a small cast of addresses, and looks at their accounts to choose an action that can succeed. Then it wraps the
//! action in an envelope: other listed accounts, exact limits, a nonce, a lookup table. It knows of no particular bug.
//! Limits come from a simulation, and a payment goes to any address of the cast.

mod accounts;
mod cast;
mod envelope;
mod nonces;
mod probe;
mod programs;
mod scene;
mod staking;
mod tables;
mod tokens;

pub use cast::{Cast, Options};
pub use scene::{ChainView, Usage};

use rand::{Rng as _, SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use scene::{Action, Scene};
use solana_instruction::Instruction;
use solana_transaction::versioned::VersionedTransaction;
use std::collections::VecDeque;

/// Transactions that may be sent again. When full, the oldest is forgotten.
const SENT_MAX: usize = 8;

const ACTIONS: [&[Action]; 6] = [
    accounts::ACTIONS,
    programs::ACTIONS,
    nonces::ACTIONS,
    tables::ACTIONS,
    tokens::ACTIONS,
    staking::ACTIONS,
];

/// A transaction, and what it was meant to do.
#[derive(Clone, Debug)]
pub struct Generated {
    pub transaction: VersionedTransaction,
    pub purposes: Vec<&'static str>,
}

/// The source of a seed's transactions.
pub struct Generator {
    rng: ChaCha8Rng,
    cast: Cast,
    actions: Vec<Action>,
    sent: VecDeque<Generated>,
}

/// Everything that a transaction can be meant to do.
pub fn purposes() -> impl Iterator<Item = &'static str> {
    let actions = ACTIONS.into_iter().flatten();
    actions.map(|(name, ..)| *name).chain(envelope::PURPOSES)
}

impl Generator {
    /// The chain must have the cast's [genesis accounts](Cast::genesis_accounts).
    #[must_use]
    pub fn new(seed: u64, cast: Cast) -> Self {
        Self {
            rng: ChaCha8Rng::seed_from_u64(seed),
            cast,
            actions: ACTIONS.concat(),
            sent: VecDeque::new(),
        }
    }

    /// Turns to other accounts, so that the next few dozen transactions meet in them.
    pub fn begin_block(&mut self) {
        self.cast.refocus(&mut self.rng);
    }

    /// The next transaction. It fits into a packet, and may well fail or be refused.
    pub fn generate(&mut self, chain: &dyn ChainView) -> Generated {
        if !self.sent.is_empty() && self.rng.gen_bool(0.02) {
            return self.sent[self.rng.gen_range(0..self.sent.len())].clone();
        }

        // A payment is always possible, so this ends.
        let generated = loop {
            if let Some(generated) = self.try_generate(chain) {
                break generated;
            }
        };
        self.sent.truncate(SENT_MAX - 1);
        self.sent.push_front(generated.clone());
        generated
    }

    fn try_generate(&mut self, chain: &dyn ChainView) -> Option<Generated> {
        let previous = self
            .sent
            .front()
            .map(|sent| sent.transaction.message.static_account_keys());
        let mut scene = Scene::new(&mut self.rng, &mut self.cast, chain, previous.unwrap_or_default());
        let mut instructions: Vec<Instruction> = Vec::new();
        let mut purposes = Vec::new();
        let count = if scene.rng.gen_bool(0.1) { 2 } else { 1 };
        for _ in 0..count {
            let chosen = self.actions.choose_weighted(scene.rng, |(_, weight, _)| *weight);
            let (name, _, action) = chosen.expect("the weights are positive");
            instructions.extend(action(&mut scene)?);
            purposes.push(*name);
        }

        let transaction = envelope::seal(&mut scene, instructions, &mut purposes)?;
        Some(Generated { transaction, purposes })
    }
}
