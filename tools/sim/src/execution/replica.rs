//! A node that executes a plan's blocks in its own way, and compares every result with the oracle's.

use super::{
    chain::Chain,
    corners::{self, Corners},
    oracle::Expected,
    plan::{Block, Plan, Step},
};
use rand::{Rng as _, SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use serde::Serialize;
use solana_transaction::versioned::VersionedTransaction;
use std::fmt;
use sundog_runtime::{
    Bank, Executed,
    bank::{
        Division, bundle,
        reference::{Verdict, execute_alone, execute_divided},
    },
};

/// How likely a batch is to end after each transaction. A block has one of these.
const CUT_RATES: [f64; 5] = [0.0, 0.03, 0.1, 0.2, 0.5];
const THREADS: [usize; 6] = [1, 1, 2, 3, 8, 64];
/// The least work for which another thread is woken, from any to what a node uses.
const THREAD_UNITS: [u64; 4] = [1, 1, 100_000, 1_600_000];
/// How many blocks ahead discarded work takes its transactions from.
const BLOCKS_AHEAD: usize = 3;
/// As many as RPC puts into one batch.
const PREFLIGHTS_MAX: usize = 8;

/// The part that a node plays.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Role {
    /// It gets every transaction, and drops those that are refused. It also serves preflights and bundles.
    Leader,
    /// It replays what the leader kept, and roots and restarts now and then.
    Follower,
    /// It also replays other versions of some blocks, and gives them up.
    ForkedFollower,
}

/// What a node got wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Aspect {
    Transaction,
    Preflight,
    Bundle,
    BankHash,
    Panic,
}

/// The first result of a node that is not the oracle's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Difference {
    /// `None` after a panic.
    pub role: Option<Role>,
    pub aspect: Aspect,
    pub slot: Option<u64>,
    pub detail: String,
}

impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let (Some(role), Some(slot)) = (self.role, self.slot) {
            let node = if role == Role::Leader { "as leader" } else { "in replay" };
            write!(f, "{node} of slot {slot}, ")?;
        }
        f.write_str(&self.detail)
    }
}

/// A transaction with the oracle's verdict on it.
type Item<'a> = (&'a Step, &'a Verdict);
type Checked = Result<(), (Aspect, String)>;

/// What a random stream decides.
#[derive(Clone, Copy)]
enum Draw {
    Block,
    Cut,
    Batch,
    Discard,
}

struct Replica<'a> {
    plan: &'a Plan,
    role: Role,
    chain: Chain,
    corners: &'a mut Corners,
}

/// Executes all blocks in a role.
pub(super) fn play(plan: &Plan, role: Role, expected: &[Expected], corners: &mut Corners) -> Option<Difference> {
    let mut replica = Replica {
        plan,
        role,
        chain: Chain::new(&plan.genesis),
        corners,
    };
    for (index, expected) in expected.iter().enumerate() {
        if let Err((aspect, detail)) = replica.block(index, expected) {
            return Some(Difference {
                role: Some(role),
                aspect,
                slot: Some(plan.blocks[index].slot),
                detail,
            });
        }
    }
    None
}

impl Replica<'_> {
    /// Each decision has a stream of its own, keyed by a slot or a transaction, so that it survives shrinking.
    fn stream(&self, draw: Draw, key: u64) -> ChaCha8Rng {
        let words = [self.plan.seed, self.role as u64, draw as u64, key].map(u64::to_le_bytes);
        ChaCha8Rng::from_seed(words.as_flattened().try_into().expect("four words"))
    }

    fn block(&mut self, index: usize, expected: &Expected) -> Checked {
        let plan = self.plan;
        let Block { slot, steps } = &plan.blocks[index];
        let mut rng = self.stream(Draw::Block, *slot);
        let cut_rate = *CUT_RATES.choose(&mut rng).expect("there are some");

        // The replay of another version may end before this one begins, or only afterward.
        let has_other_version = self.role == Role::ForkedFollower && rng.gen_bool(0.3);
        self.corners.note(corners::OTHER_VERSION, has_other_version);
        let mut other = has_other_version.then(|| self.chain.begin(*slot));
        if rng.gen_bool(0.7) {
            self.give_up(other.take(), index);
        }
        let mut bank = self.chain.begin(*slot);
        self.give_up(other, index);

        let mut items = Vec::from_iter(steps.iter().zip(&expected.verdicts));
        if self.role != Role::Leader {
            bank.begin_replay();
            items.retain(|(_, verdict)| verdict.is_ok());
        }
        let continues = |_: &Item<'_>, (step, _): &Item<'_>| !self.stream(Draw::Cut, step.number).gen_bool(cut_rate);
        for batch in Vec::from_iter(items.chunk_by(continues)) {
            self.batch(&mut bank, batch, index)?;
        }

        self.chain.finish(bank);
        let hash = self.chain.tip.hash();
        if hash != expected.bank_hash {
            let detail = format!("the bank hash is {hash}, and in order {}", expected.bank_hash);
            return Err((Aspect::BankHash, detail));
        }

        if self.role == Role::Follower && rng.gen_bool(0.03) {
            self.corners.note(corners::RESTART, true);
            self.chain.restart();
        } else if rng.gen_bool(0.2) {
            self.chain.tip.squash();
        }
        Ok(())
    }

    fn batch(&mut self, bank: &mut Bank, batch: &[Item<'_>], block: usize) -> Checked {
        let first = batch[0].0.number;
        let mut rng = self.stream(Draw::Batch, first);
        let division = Division {
            threads: *THREADS.choose(&mut rng).expect("there are some"),
            thread_units_min: *THREAD_UNITS.choose(&mut rng).expect("there are some"),
            seed: Some(rng.r#gen()),
        };
        let transactions = Vec::from_iter(batch.iter().map(|(step, _)| step.generated.transaction.clone()));

        if self.role == Role::Leader {
            // A bundle that fails, or a batch that Proof of History refuses, must leave no trace.
            if rng.gen_bool(0.15) {
                self.corners.note(corners::DISCARDED, true);
                drop(self.execute_early(bank, block, first));
            }
            if rng.gen_bool(0.5) {
                self.preflights(bank, batch, &transactions)?;
            }
            if rng.gen_bool(0.2) {
                self.bundle(bank, batch, &transactions)?;
            }
        }

        let executed = execute_divided(bank, transactions, division);
        self.corners.note(corners::DIVIDED, executed.chunks() > 1);
        let fast = executed.fast_transfers();
        self.corners.note(corners::MIXED, fast > 0 && fast < batch.len());
        for ((step, expected), verdict) in batch.iter().zip(executed.effects()) {
            if verdict != **expected {
                let number = step.number;
                let difference = describe(&verdict, expected);
                let (length, chunks) = (batch.len(), executed.chunks());
                let detail = format!("transaction {number} {difference} (batch: {length}, chunks: {chunks})");
                return Err((Aspect::Transaction, detail));
            }
        }
        bank.commit(executed);
        Ok(())
    }

    /// Executes about half of the transactions of this block and the next few.
    fn execute_early(&self, bank: &Bank, block: usize, key: u64) -> Executed {
        let blocks = self.plan.blocks[block..].iter().take(BLOCKS_AHEAD);
        let steps = blocks.flat_map(|block| &block.steps);
        let is_taken = |step: &&Step| self.stream(Draw::Discard, key << 32 | step.number).gen_bool(0.5);
        bank.execute(Vec::from_iter(
            steps.filter(is_taken).map(|step| step.generated.transaction.clone()),
        ))
    }

    fn give_up(&self, version: Option<Bank>, block: usize) {
        if let Some(mut bank) = version {
            bank.commit(self.execute_early(&bank, block, bank.slot().get()));
        }
    }

    /// Each answer in a batch of preflights is that of its transaction alone.
    fn preflights(&mut self, bank: &Bank, batch: &[Item<'_>], transactions: &[VersionedTransaction]) -> Checked {
        let answers = bank.would_succeed(&transactions[..transactions.len().min(PREFLIGHTS_MAX)]);
        let successes = answers.iter().filter(|answer| **answer == Some(true)).count();
        self.corners.note(corners::PREFLIGHTS, successes > 1);

        for ((step, _), answer) in batch.iter().zip(answers) {
            let Some(answer) = answer else { continue };
            let alone = execute_alone(bank, step.generated.transaction.clone())
                .effects()
                .remove(0);
            if answer != alone.is_ok_and(|effect| effect.meta.status.is_ok()) {
                let verb = if answer { "passes" } else { "fails" };
                let detail = format!("transaction {} {verb} its preflight only in a batch", step.number);
                return Err((Aspect::Preflight, detail));
            }
        }
        Ok(())
    }

    fn bundle(&mut self, bank: &Bank, batch: &[Item<'_>], transactions: &[VersionedTransaction]) -> Checked {
        self.corners.note(corners::BUNDLE, batch.len() > 1);
        for ((step, expected), simulation) in batch.iter().zip(bundle::simulate(bank, transactions.to_vec())) {
            let simulated = simulation.outcome.as_ref().map(|meta| (meta, simulation.loaded_bytes));
            let in_order = expected.as_ref().map(|effect| (&effect.meta, effect.loaded_bytes));
            if simulated != in_order {
                let number = step.number;
                let detail = format!("transaction {number} has {simulated:?} in a bundle, and in order {in_order:?}");
                return Err((Aspect::Bundle, detail));
            }
        }
        Ok(())
    }
}

/// The first thing in which two verdicts differ.
fn describe(actual: &Verdict, expected: &Verdict) -> String {
    let parts = |verdict: &Verdict| match verdict {
        Err(error) => vec![format!("the refusal {error:?}")],
        Ok(effect) => vec![
            format!("the status {:?}", effect.meta.status),
            format!("{} loaded bytes", effect.loaded_bytes),
            format!("the logs {:?}", effect.meta.logs),
            format!("the token balances {:?}", effect.meta.post_token_balances),
            format!("{:?}", effect.meta),
            format!("the writes {:?}", effect.writes),
        ],
    };
    let mut pairs = parts(actual).into_iter().zip(parts(expected));
    match pairs.find(|(actual, expected)| actual != expected) {
        Some((actual, expected)) => format!("has {actual}, and in order {expected}"),
        // Accounts print only the start of their data.
        None => "writes other data than in order".to_owned(),
    }
}
