//! The newest transactions other than votes, by outcome and program.
//!
//! The index is built from the ledger by the request that needs it, on an RPC thread. It costs nothing while nobody
//! watches. Each request reads a bounded number of transactions, newest first, and says which slots it covers.

use super::row::RowBlock;
use crate::explorer::forks::{Forks, is_listed_at};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};
use sundog_ledger::{LedgerError, SlotMeta};
use sundog_reports::queries::{
    forks::Standing,
    pages::{FeedCoverage, ListPage},
    subject::{FeedFilter, FeedOutcome, PAGE_ROWS, Position},
};
use sundog_rpc::Commitment;
use sundog_types::{
    Hash, Pubkey, Slot,
    compact::{CompactCollect, CompactSort},
    executed::ExecutedTransaction,
    vote::is_simple_vote,
};

/// The most slots that the feed goes back: over an hour at 400 ms.
const SLOTS_MAX: u64 = 10_000;
/// The most entries, of 8 bytes each. A transaction has one, and one more for each program that it calls. When the
/// index is full, the oldest blocks are evicted.
const ENTRIES_MAX: usize = 400_000;
/// What a program's list in a block takes besides its entries, counted in entries.
const LIST_ENTRIES: usize = 16;
/// The transactions after which a request stops reading. The dashboard asks once a second.
const READ_MAX: usize = 8_000;
/// What reading a block costs besides its transactions, counted in transactions.
const BLOCK_READ_COST: usize = 4;
/// The slots whose metadata is read at once.
const SLOTS_AT_ONCE: u64 = 64;
/// The most programs that are offered as filters, the busiest.
const PROGRAMS_MAX: usize = 40;

/// A transaction by its index in its block.
#[derive(Clone, Copy, Debug)]
struct Entry {
    index: u32,
    failed: bool,
}

/// The transactions of one block, in order.
#[derive(Debug)]
struct IndexedBlock {
    bank_hash: Hash,
    time: i64,
    /// As of the last refresh that saw the block unfinalized.
    standing: Standing,
    all: Vec<Entry>,
    by_program: BTreeMap<Pubkey, Vec<Entry>>,
}

impl IndexedBlock {
    fn new(meta: &SlotMeta, standing: Standing, transactions: &[ExecutedTransaction]) -> Self {
        let mut all = Vec::new();
        let mut by_program = BTreeMap::<Pubkey, Vec<Entry>>::new();
        for (index, executed) in (0..).zip(transactions) {
            if is_simple_vote(&executed.transaction) {
                continue;
            }
            let entry = Entry {
                index,
                failed: executed.meta.status.is_err(),
            };
            all.push(entry);
            for program in programs_of(executed) {
                by_program.entry(program).or_default().push(entry);
            }
        }
        Self {
            bank_hash: meta.bank_hash,
            time: meta.block_time,
            standing,
            all,
            by_program,
        }
    }

    /// Its share of [`ENTRIES_MAX`].
    fn entries(&self) -> usize {
        self.all.len()
            + self
                .by_program
                .values()
                .map(|list| LIST_ENTRIES + list.len())
                .sum::<usize>()
    }

    /// The indexes of the transactions that pass a filter, newest first.
    fn matching(&self, filter: &FeedFilter) -> impl Iterator<Item = u32> {
        let entries = match &filter.program {
            Some(program) => self.by_program.get(program).map_or(&[][..], Vec::as_slice),
            None => &self.all,
        };
        let has_outcome = |entry: &&Entry| {
            let outcome = FeedOutcome::of(self.standing, entry.failed);
            filter.outcome.is_none_or(|wanted| wanted == outcome)
        };
        entries.iter().rev().filter(has_outcome).map(|entry| entry.index)
    }
}

/// The programs that a transaction calls, directly or through other programs.
fn programs_of(executed: &ExecutedTransaction) -> BTreeSet<Pubkey> {
    let outer = executed
        .transaction
        .message
        .instructions()
        .iter()
        .map(|instruction| instruction.program_id_index);
    let groups = executed.meta.inner_instructions.iter().flatten();
    let inner = groups
        .flat_map(|group| &group.instructions)
        .map(|instruction| instruction.program_id_index);
    outer
        .chain(inner)
        .filter_map(|index| executed.addresses().nth(index.into()).copied())
        .collect_set()
}

/// An index of the newest blocks of all forks.
#[derive(Debug)]
pub(super) struct Feed {
    /// The covered blocks that have anything but votes.
    blocks: BTreeMap<Slot, IndexedBlock>,
    /// Covered slots that were at or below the finalized one, and so cannot change.
    finalized: Range<u64>,
    /// The lowest slot that may be covered. It only rises, so an evicted block is not read again.
    floor: u64,
    entries_max: usize,
    read_max: usize,
}

impl Default for Feed {
    fn default() -> Self {
        Self {
            blocks: BTreeMap::new(),
            finalized: 0..0,
            floor: 0,
            entries_max: ENTRIES_MAX,
            read_max: READ_MAX,
        }
    }
}

impl Feed {
    /// Brings the index up to date, and returns the newest transactions that pass a filter.
    pub(super) fn page(
        &mut self,
        forks: &Forks<'_>,
        filter: &FeedFilter,
        commitment: Commitment,
    ) -> Result<ListPage, LedgerError> {
        let first_slot = self.refresh(forks)?;
        let mut rows = Vec::new();
        let mut has_older = false;
        let mut coverage = FeedCoverage {
            matching: 0,
            first_slot: forks.number(Slot::new(first_slot)),
            last_slot: forks.number(forks.tip()),
            is_loading: first_slot > self.floor,
            programs: self.busiest_programs(),
        };

        for (&slot, block) in self
            .blocks
            .iter()
            .rev()
            .filter(|(_, block)| is_listed_at(block.standing, commitment))
        {
            let number = forks.number(slot);
            for index in block.matching(filter) {
                coverage.matching += usize::from(block.standing >= Standing::Processed);
                let position = Position { slot: number, index };
                if filter.before.is_some_and(|before| position >= before) {
                    continue;
                }
                if rows.len() == PAGE_ROWS {
                    has_older = true;
                } else if let Some(executed) = forks.ledger.transaction_at(slot, index)? {
                    let block = RowBlock {
                        number,
                        standing: block.standing,
                        time: block.time,
                    };
                    rows.push(block.row(index, &executed, None));
                }
            }
        }
        Ok(ListPage {
            rows,
            has_older,
            coverage: Some(coverage),
        })
    }

    /// Indexes blocks from the tip downward, without a gap. Returns the lowest slot that is covered.
    fn refresh(&mut self, forks: &Forks<'_>) -> Result<u64, LedgerError> {
        // A node can switch to a fork with a lower tip.
        let end = self
            .blocks
            .keys()
            .next_back()
            .map_or(forks.tip(), |slot| forks.tip().max(*slot))
            .get()
            + 1;
        let stored = forks.first_slot()?.get();
        self.floor = self.floor.max(stored).max(end.saturating_sub(SLOTS_MAX));

        // The slots from `covered` to the tip are up to date. Skip those that were already finalized last time.
        let mut covered = end;
        let mut read = 0;
        while covered > self.floor && read < self.read_max {
            if self.finalized.contains(&(covered - 1)) {
                covered = self.finalized.start;
                continue;
            }
            let above_finalized = if covered > self.finalized.end {
                self.finalized.end
            } else {
                0
            };
            let from = covered
                .saturating_sub(SLOTS_AT_ONCE)
                .max(self.floor)
                .max(above_finalized);
            covered = self.index(forks, from..covered, &mut read)?;
        }

        // If reading stopped early, drop the older blocks, because the counts would hide the gap above them.
        self.blocks = self.blocks.split_off(&Slot::new(covered.max(self.floor)));
        self.evict();
        covered = covered.max(self.floor);
        self.finalized = covered..forks.view.finalized.slot().get() + 1;
        Ok(covered)
    }

    /// Indexes these slots from the highest, until enough has been read. Returns the lowest that is covered.
    fn index(&mut self, forks: &Forks<'_>, slots: Range<u64>, read: &mut usize) -> Result<u64, LedgerError> {
        let metas = forks
            .ledger
            .slots(Slot::new(slots.start), Slot::new(slots.end - 1), SLOTS_AT_ONCE as usize)?;
        for (slot, meta) in metas.into_iter().rev() {
            if *read >= self.read_max {
                return Ok(slot.get() + 1);
            }

            // A different bank hash means that a duplicate block has replaced the one that we indexed.
            let known = self
                .blocks
                .remove(&slot)
                .filter(|known| known.bank_hash == meta.bank_hash);
            if !meta.executed() || meta.dead {
                continue;
            }

            let standing = forks.standing(slot)?;
            let block = if let Some(known) = known {
                IndexedBlock { standing, ..known }
            } else {
                // Its results may not be written yet.
                let Some(block) = forks.ledger.block(slot)? else {
                    continue;
                };
                *read += BLOCK_READ_COST + block.transactions.len();
                IndexedBlock::new(&block.meta, standing, &block.transactions)
            };
            if !block.all.is_empty() {
                self.blocks.insert(slot, block);
            }
        }
        Ok(slots.start)
    }

    /// Drops the oldest blocks until the index fits its capacity.
    fn evict(&mut self) {
        let mut entries: usize = self.blocks.values().map(IndexedBlock::entries).sum();
        while entries > self.entries_max && self.blocks.len() > 1 {
            let (slot, oldest) = self.blocks.pop_first().expect("there are at least two blocks");
            entries -= oldest.entries();
            self.floor = slot.get() + 1;
        }
    }

    fn busiest_programs(&self) -> Vec<String> {
        let mut counts = BTreeMap::<&Pubkey, usize>::new();
        for (program, list) in self.blocks.values().flat_map(|block| &block.by_program) {
            *counts.entry(program).or_default() += list.len();
        }

        let mut counts: Vec<_> = counts.into_iter().collect();
        counts.compact_sort_by_key(|(_, count)| Reverse(*count));
        counts
            .iter()
            .take(PROGRAMS_MAX)
            .map(|(program, _)| program.to_string())
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};
    use solana_instruction::Instruction;
    use solana_keypair::Keypair;
    use solana_transaction_error::TransactionError;
    use std::sync::Arc;
    use sundog_ledger::{Ledger, MemoryStore, put_meta, put_transactions, set_root};
    use sundog_node::View;
    use sundog_runtime::Bank;
    use sundog_sim::{World, WorldConfig};
    use sundog_types::{
        executed::StatusMeta,
        payments,
        store::{Batch, Store as _},
    };

    const APP: Pubkey = Pubkey::new_from_array([9; 32]);

    /// A node whose blocks and commitments a test sets.
    struct Chain {
        store: Arc<MemoryStore>,
        genesis: Arc<View>,
        view: View,
    }

    impl Chain {
        fn new() -> Self {
            let genesis = World::new(WorldConfig::default()).hosts[0]
                .observed
                .view
                .clone()
                .expect("a view");
            let mut chain = Self {
                store: Arc::new(MemoryStore::new()),
                view: (*genesis).clone(),
                genesis,
            };
            chain.block(0, 0, 0);
            chain.commit(&[0], 0, &[]);
            chain
        }

        /// Stores a block. Its transactions with odd indexes call `APP` and fail.
        fn block(&self, slot: u64, parent: u64, count: usize) {
            let payer = Keypair::new_from_array([1; 32]);
            let transfer = payments::transfer(&payer, &APP, 1, Hash::default());
            let call = payments::signed(
                &payer,
                &[Instruction::new_with_bytes(APP, &[], Vec::new())],
                Hash::default(),
            );
            let failed = StatusMeta {
                status: Err(TransactionError::AccountInUse),
                ..StatusMeta::default()
            };
            let pair = [(transfer, StatusMeta::default()), (call, failed)];
            let pair = pair.map(|(transaction, meta)| ExecutedTransaction { transaction, meta });
            let transactions: Vec<_> = pair.into_iter().cycle().take(count).collect();
            let hash = Hash::new_from_array([count as u8 + 1; 32]);
            let meta = SlotMeta {
                parent: Slot::new(parent),
                blockhash: hash,
                bank_hash: hash,
                ..SlotMeta::default()
            };
            let mut batch = Batch::default();
            put_meta(&mut batch, Slot::new(slot), &meta);
            put_transactions(&mut batch, Slot::new(slot), &transactions);
            self.store.commit(&batch, true).expect("memory takes it");
        }

        fn commit(&mut self, rooted: &[u64], confirmed: u64, fork: &[u64]) {
            let bank = |slot| match slot {
                0 => Arc::clone(&self.genesis.finalized),
                _ => Arc::new(Bank::child(&self.genesis.finalized, Slot::new(slot), APP)),
            };
            let slots = |slots: &[u64]| slots.iter().copied().map(Slot::new).collect::<Vec<_>>();
            let root = *rooted.last().expect("a root");
            let mut batch = Batch::default();
            set_root(&mut batch, Slot::new(root), &slots(rooted));
            self.store.commit(&batch, true).expect("memory takes it");
            self.view.finalized = bank(root);
            self.view.confirmed = bank(confirmed);
            self.view.processed = bank(fork.last().copied().unwrap_or(root));
            self.view.fork = Arc::new(slots(fork));
        }

        fn read<T>(&self, read: impl FnOnce(&Forks<'_>) -> Result<T, LedgerError>) -> T {
            let ledger = Ledger::new(Arc::<MemoryStore>::clone(&self.store));
            Forks::new(&ledger, &self.view)
                .and_then(|forks| read(&forks))
                .expect("it is readable")
        }

        fn page(&self, feed: &mut Feed, query: &str) -> ListPage {
            let lookup: sundog_server::dashboard::Lookup = format!("feed?{query}").parse().expect("a lookup");
            let sundog_reports::queries::subject::Subject::Feed(filter) = &lookup.subject else {
                panic!("not a feed")
            };
            self.read(|forks| feed.page(forks, filter, lookup.commitment))
        }
    }

    fn matching(page: &ListPage) -> usize {
        page.coverage.as_ref().expect("a feed has it").matching
    }

    fn listed(page: &ListPage) -> Vec<String> {
        let line = |row: Value| {
            format!(
                "{}.{} {}",
                row["slot"],
                row["index"],
                row["standing"].as_str().expect("text")
            )
        };
        page.rows.iter().map(|row| line(json!(row))).collect()
    }

    #[test]
    fn filters_and_pages_reach_every_transaction() {
        let (mut chain, mut feed) = (Chain::new(), Feed::default());
        chain.block(1, 0, 30);
        chain.block(2, 1, 2);
        chain.commit(&[0], 1, &[1, 2]);
        let first = chain.page(&mut feed, "");
        assert_eq!(
            (first.rows.len(), matching(&first), first.has_older),
            (PAGE_ROWS, 32, true)
        );
        assert_eq!(listed(&first).last().expect("a row"), "1.7 confirmed");
        assert_eq!(chain.page(&mut feed, "before=1.7").rows.len(), 7);
        assert_eq!(
            listed(&chain.page(&mut feed, "outcome=succeeded"))[..2],
            ["2.0 processed", "1.28 confirmed"]
        );
        assert_eq!(
            matching(&chain.page(&mut feed, &format!("program={APP}&outcome=failed&commitment=confirmed"))),
            15
        );
        assert_eq!(
            matching(&chain.page(&mut feed, &format!("program={APP}&outcome=succeeded"))),
            0
        );
        assert_eq!(matching(&chain.page(&mut feed, "commitment=finalized")), 0);
    }

    #[test]
    fn a_block_that_loses_is_rolled_back_and_names_its_fork_and_a_replaced_one_is_read_again() {
        let (mut chain, mut feed) = (Chain::new(), Feed::default());
        for (slot, parent, count) in [(1, 0, 0), (2, 1, 0), (3, 1, 1), (4, 2, 1)] {
            chain.block(slot, parent, count);
        }
        chain.commit(&[0], 3, &[1, 2, 4]);
        assert_eq!(listed(&chain.page(&mut feed, "")), ["4.0 processed", "3.0 confirmed"]);
        chain.commit(&[0], 3, &[1, 3]);
        assert_eq!(listed(&chain.page(&mut feed, "")), ["4.0 other-fork", "3.0 confirmed"]);
        chain.block(3, 1, 2);
        chain.block(5, 3, 0);
        chain.commit(&[1, 3, 5], 5, &[]);
        assert_eq!(
            listed(&chain.page(&mut feed, "")),
            ["4.0 rolled-back", "3.1 finalized", "3.0 finalized"]
        );
        assert_eq!(
            listed(&chain.page(&mut feed, "outcome=rolled-back")),
            ["4.0 rolled-back"]
        );
        assert_eq!(matching(&chain.page(&mut feed, "")), 2);
        let fork = json!(chain.read(|forks| forks.lost_fork(Slot::new(4))));
        assert_eq!(fork, json!({"base": 1, "lost": [2, 4], "won": [3, 5]}));
    }

    #[test]
    fn a_request_reads_a_bounded_amount_and_a_full_index_evicts_its_oldest_blocks_and_says_so() {
        let mut chain = Chain::new();
        let block_entries = 2 * (10 + LIST_ENTRIES);
        let mut feed = Feed {
            entries_max: 5 * block_entries,
            read_max: 25,
            ..Feed::default()
        };
        let mut covered = |chain: &Chain| {
            let page = chain.page(&mut feed, "").coverage.expect("a feed has it");
            (page.first_slot.get(), page.matching, page.is_loading)
        };
        (1..=9).for_each(|slot| chain.block(slot, slot - 1, 10));
        chain.commit(&(1..=9).collect::<Vec<_>>(), 9, &[]);
        let requests = [(); 4].map(|()| covered(&chain));
        assert_eq!(requests, [(8, 20, true), (6, 40, true), (5, 50, false), (5, 50, false)]);
        // A burst leaves a gap, and the blocks before it must not be counted as if there were none.
        (10..=13).for_each(|slot| chain.block(slot, slot - 1, 10));
        chain.commit(&[10, 11, 12, 13], 13, &[]);
        assert_eq!([(); 2].map(|()| covered(&chain)), [(12, 20, true), (10, 40, true)]);
    }
}
