//! Which transactions must wait for which.
//!
//! A transaction follows the last writer of each account in its footprint. If it writes the account, it also follows the
//! readers since then. Readers do not wait for each other.

use super::{Batch, Indexed, accounts::AccountCache};
use crate::bank::footprint::Access;
use sundog_types::Pubkey;

/// The dependencies among some transactions, which are numbered in their order. Each depends only on earlier ones.
#[derive(Clone, Debug, Default)]
pub struct Graph {
    /// For each transaction, an estimate of its work in compute units.
    units: Vec<u64>,
    /// The predecessors of all transactions, back to back.
    predecessors: Vec<usize>,
    /// For each transaction, where its predecessors end.
    ends: Vec<usize>,
}

impl Graph {
    /// Adds a transaction that must wait for these, some of which may be named twice.
    pub(super) fn push(&mut self, units: u64, predecessors: &mut Vec<usize>) {
        predecessors.sort_unstable();
        predecessors.dedup();
        self.predecessors.append(predecessors);
        self.ends.push(self.predecessors.len());
        self.units.push(units);
    }

    pub(super) fn units(&self) -> &[u64] {
        &self.units
    }

    /// The transactions that must end before this one begins, without those that they wait for in turn.
    #[must_use]
    pub fn predecessors(&self, transaction: usize) -> &[usize] {
        let start = self.ends[..transaction].last().copied().unwrap_or(0);
        &self.predecessors[start..self.ends[transaction]]
    }

    /// For each transaction, the cost of the longest chain that begins with it, if each has the given cost.
    #[must_use]
    pub fn longest_chains(&self, costs: &[u64]) -> Vec<u64> {
        let mut chains = costs.to_vec();
        for later in (0..chains.len()).rev() {
            for &earlier in self.predecessors(later) {
                chains[earlier] = chains[earlier].max(costs[earlier] + chains[later]);
            }
        }
        chains
    }
}

/// The transactions that use an account.
#[derive(Default)]
pub(super) struct Users {
    pub(super) last_writer: Option<usize>,
    /// Those that have read it since the last writer.
    readers: Vec<usize>,
    /// The index in the batch of the last one that reads or writes it.
    pub(super) last_index: usize,
}

/// The graph of a stage, and how its transactions use each account.
pub(super) struct Plan {
    pub(super) graph: Graph,
    /// By the account's index in the cache. Accounts beyond its end are not used.
    pub(super) users: Vec<Users>,
}

impl Plan {
    /// `accounts` has the state before the stage, and gets every account that the stage uses.
    pub(super) fn new(batch: &Batch<'_>, stage: &[Indexed<'_>], accounts: &AccountCache<'_>) -> Self {
        let mut graph = Graph::default();
        let mut users = Vec::new();
        let mut predecessors = Vec::new();

        for (position, (index, ready)) in stage.iter().enumerate() {
            let visit = |key: &Pubkey, access: Access| {
                let account = accounts.index_of(key);
                if users.len() <= account {
                    users.resize_with(account + 1, Users::default);
                }

                let users: &mut Users = &mut users[account];
                users.last_index = *index;
                predecessors.extend(users.last_writer);
                if access == Access::Write {
                    predecessors.append(&mut users.readers);
                    users.last_writer = Some(position);
                } else {
                    users.readers.push(position);
                }
            };
            let footprint = ready.footprint(batch.transactions[*index]);
            let footprint = footprint.expect("a deferred transaction is a stage of its own");
            footprint.for_each(&batch.bank.state.features, |key| accounts.references(key), visit);

            // A footprint may name an account twice.
            predecessors.retain(|earlier| *earlier != position);
            graph.push(ready.units(), &mut predecessors);
        }
        Self { graph, users }
    }
}
