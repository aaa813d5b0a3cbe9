//! `surfnet_getLocalSignatures`: the newest transactions that clients sent.
//!
//! It searches the last 18,000 blocks, and leaves out votes and cheats. Most blocks hold nothing else, so it remembers the
//! spans in which it found nothing, and later calls skip them.

use super::cheater;
use crate::{
    Chain, RpcError,
    methods::{send::newest, write_with_context},
    params::Params,
    text::Writer,
};
use solana_rpc_client_types::response::RpcLogsResponse;
use std::sync::Mutex;
use sundog_ledger::Block;
use sundog_types::{
    Hash, Slot,
    bounded::{BoundedMap, Evict},
    executed::ExecutedTransaction,
    lock,
    vote::is_simple_vote,
};

const DEFAULT_LIMIT: usize = 50;
/// The most blocks that are searched, since most hold only votes: two hours of 400 ms slots.
const BLOCKS_MAX: usize = 18_000;
/// Spans alternate with blocks that have something, so one search finds at most this many. The oldest is evicted.
const SPANS_MAX: usize = BLOCKS_MAX / 2;

/// Consecutive blocks of a fork without a client's transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Span {
    /// The blockhash of its newest block, which tells it from another version of that slot.
    blockhash: Hash,
    blocks: usize,
    /// The parent of its oldest block.
    below: Slot,
}

/// Spans by the slot of their newest block.
#[derive(Debug)]
pub(in crate::methods) struct QuietSpans(Mutex<BoundedMap<Slot, Span>>);

impl Default for QuietSpans {
    fn default() -> Self {
        Self(Mutex::new(BoundedMap::new(SPANS_MAX, Evict::Lowest)))
    }
}

impl QuietSpans {
    /// The newest `limit` transactions of clients on the fork of `tip`. `read` returns a slot's block.
    fn search(
        &self,
        tip: Slot,
        limit: usize,
        mut read: impl FnMut(Slot) -> Result<Option<Block>, RpcError>,
    ) -> Result<Vec<ExecutedTransaction>, RpcError> {
        let mut found = Vec::new();
        // The span that the search is in, with the slot of its newest block.
        let mut current: Option<(Slot, Span)> = None;
        let mut slot = tip;
        let mut searched = 0;

        while searched < BLOCKS_MAX
            && found.len() < limit
            && let Some(block) = read(slot)?
        {
            let mut step = Span {
                blockhash: block.meta.blockhash,
                blocks: 1,
                below: block.meta.parent,
            };
            let found_before = found.len();
            let from_clients = block.transactions.into_iter().rev().filter(is_from_client);
            found.extend(from_clients.take(limit - found_before));

            let mut spans = lock(&self.0);
            if found.len() > found_before {
                current = None;
            } else {
                let known = spans.remove(&slot).filter(|known| known.blockhash == step.blockhash);
                step = known.unwrap_or(step);
                let (newest, span) = current.get_or_insert((slot, Span { blocks: 0, ..step }));
                span.blocks += step.blocks;
                span.below = step.below;
                spans.insert(*newest, *span);
            }

            // The genesis block names itself as its parent.
            if step.below >= slot {
                break;
            }
            searched += step.blocks;
            slot = step.below;
        }
        Ok(found)
    }
}

/// Whether Surfpool would have a transaction too. It has no votes, and its cheats are not transactions.
pub(crate) fn is_from_client(executed: &ExecutedTransaction) -> bool {
    let transaction = &executed.transaction;
    !is_simple_vote(transaction) && !sundog_cheats::is_cheat(transaction)
}

pub(in crate::methods) fn get_local_signatures(
    chain: &dyn Chain,
    spans: &QuietSpans,
    mut params: Params,
    text: &mut Writer,
) -> Result<(), RpcError> {
    cheater(chain)?;
    params.arity(0, 1)?;
    let limit = params.take::<Option<usize>>(0)?.unwrap_or(DEFAULT_LIMIT);
    let tip = chain.bank(newest(chain)).slot();
    let history = chain.history();
    let recent = spans.search(tip, limit, |slot| history.stored_block(slot))?;

    write_with_context(chain, tip.get(), text, |text| {
        text.list(recent, |text, executed| {
            text.json(&RpcLogsResponse {
                signature: executed.signature().to_string(),
                err: executed.meta.status.err().map(Into::into),
                logs: executed.meta.logs.unwrap_or_default(),
            })
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_ledger::SlotMeta;
    use sundog_types::executed::StatusMeta;

    /// Searches a chain of this version whose `busy` slots have a transaction. Returns their slots, and the blocks read.
    fn search(spans: &QuietSpans, tip: u64, version: u8, busy: impl Fn(u64) -> bool) -> (Vec<u64>, usize) {
        let mut reads = 0;
        let read = |slot: Slot| {
            reads += 1;
            let executed = ExecutedTransaction {
                transaction: Default::default(),
                meta: StatusMeta {
                    fee: slot.get(),
                    ..StatusMeta::default()
                },
            };
            let meta = SlotMeta {
                parent: slot.saturating_sub(1),
                blockhash: Hash::new_from_array([version; 32]),
                ..SlotMeta::default()
            };
            let transactions = Vec::from_iter(busy(slot.get()).then_some(executed));
            Ok(Some(Block {
                slot,
                meta,
                transactions,
            }))
        };
        let found = spans.search(Slot::new(tip), usize::MAX, read).unwrap();
        (found.iter().map(|executed| executed.meta.fee).collect(), reads)
    }

    #[test]
    fn a_later_search_reads_only_new_and_busy_blocks_and_one_of_each_quiet_span() {
        let spans = QuietSpans::default();
        let busy = |slot| [500, 501, 9_000, 10_005].contains(&slot);
        assert_eq!(search(&spans, 10_000, 1, busy), (vec![9_000, 501, 500], 10_001));
        assert_eq!(search(&spans, 10_010, 1, busy), (vec![10_005, 9_000, 501, 500], 17));
        assert_eq!(search(&spans, 10_010, 1, busy), (vec![10_005, 9_000, 501, 500], 9));

        assert_eq!(search(&spans, 10_010, 2, |slot| slot == 7).0, [7]);
    }

    #[test]
    fn the_spans_and_the_search_are_bounded() {
        let spans = QuietSpans::default();
        for tip in [20_000, 60_000] {
            assert_eq!(search(&spans, tip, 1, |slot| slot % 2 == 1).1, BLOCKS_MAX);
        }
        assert_eq!(lock(&spans.0).len(), SPANS_MAX);
    }
}
