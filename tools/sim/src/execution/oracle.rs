//! What a plan's blocks must come to: the result of the plain SVM, one transaction at a time.

use super::{chain::Chain, corners::Corners, plan::Plan};
use sundog_runtime::bank::reference::{Verdict, execute_alone};
use sundog_types::Hash;

pub(super) struct Expected {
    /// One for each step of the block.
    pub(super) verdicts: Vec<Verdict>,
    pub(super) bank_hash: Hash,
}

pub(super) fn expect(plan: &Plan, corners: &mut Corners) -> Vec<Expected> {
    let mut chain = Chain::new(&plan.genesis);
    let mut blocks = Vec::new();
    for block in &plan.blocks {
        let mut bank = chain.begin(block.slot);
        corners.note_block(&chain.tip, &bank);

        let mut verdicts = Vec::new();
        for step in &block.steps {
            let executed = execute_alone(&bank, step.generated.transaction.clone());
            let verdict = executed.effects().remove(0);
            corners.note_transaction(&step.generated, &verdict);
            verdicts.push(verdict);
            bank.commit(executed);
        }

        chain.finish(bank);
        let bank_hash = chain.tip.hash();
        blocks.push(Expected { verdicts, bank_hash });
    }
    blocks
}
