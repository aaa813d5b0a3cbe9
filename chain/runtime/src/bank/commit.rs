//! Commits executed transactions to the bank.

use super::{Bank, Executed, execute::Item};
use sundog_types::executed::ExecutedTransaction;

impl Bank {
    /// Commits executed transactions to this bank, leaving out those that were rejected.
    ///
    /// # Panics
    /// If the bank has changed since they were executed.
    pub fn commit(&mut self, executed: Executed) -> Vec<ExecutedTransaction> {
        assert_eq!(
            (executed.slot, executed.generation, self.is_frozen()),
            (self.position.slot, self.generation, false),
            "committed (slot, batch, frozen) on another state than it was executed on",
        );
        self.generation += 1;
        executed.items.into_iter().filter_map(|item| self.commit_one(item)).collect()
    }

    fn commit_one(&mut self, item: Item) -> Option<ExecutedTransaction> {
        let Item { transaction, message_hash, result } = item;
        let outcome = result.ok()?;
        let meta = outcome.meta;
        self.position.transaction_count += 1;
        self.position.signature_count += transaction.signatures.len() as u64;
        self.fees.base += meta.fee - outcome.priority_fee;
        self.fees.priority += outcome.priority_fee;
        let age = self.queue.age(transaction.message.recent_blockhash());
        self.committing = Some(self.own_statuses.count());
        self.own_statuses.insert(message_hash, age, transaction.signatures[0], meta.status.clone());
        if outcome.plain {
            self.count_cost(&outcome.cost, outcome.writes.iter().map(|(key, _)| key));
            for ((key, account), before) in outcome.writes.into_iter().zip(outcome.before) {
                self.put(key, account, before.into());
            }
        } else {
            self.count_cost(&outcome.cost, outcome.locked.iter());
            self.spread_detachment(&outcome.writes);
            outcome.writes.into_iter().for_each(|(key, account)| self.store(key, account));
        }
        self.committing = None;
        if meta.status.is_ok() {
            self.cheats.commit(&transaction);
        }
        self.svm.learn(outcome.programs);
        Some(ExecutedTransaction { transaction, meta })
    }
}
