//! Traces the transactions that our block had no room for, with the price that would have won each a place.
//!
//! A *rival* is a transaction in the block that counts against the same limit. To get in, a transaction must rank above
//! the cheapest rivals whose units together cover what it lacks.

use std::collections::BTreeMap;
use sundog_gulfstream::{Contest, TransactionTracer, VerifiedTransaction, price};
use sundog_runtime::{Bank, Shortfall};
use sundog_types::{Pubkey, executed::ExecutedTransaction};

/// The most transactions examined at the end of one block, which is on the path to the next leader. The others get
/// their turn in a later block.
const EXAMINED_MAX: usize = 512;
/// The most limits whose rivals are listed at the end of one block. Each list takes a pass over the block.
const LIMITS_MAX: usize = 8;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rival {
    priority: u64,
    units: u64,
}

/// Marks each transaction in `left` that lost to the transactions of this block.
pub(super) fn trace_outbid(
    bank: &Bank,
    block: &[ExecutedTransaction],
    left: &mut [VerifiedTransaction],
    tracer: &mut TransactionTracer,
) {
    let mut losers = Vec::new();
    for transaction in left {
        if losers.len() < EXAMINED_MAX && !transaction.is_vote() && transaction.count_outbid() {
            losers.push(&*transaction);
        }
    }
    if losers.is_empty() {
        return;
    }

    let transactions: Vec<_> = losers.iter().map(|loser| loser.transaction()).collect();
    let mut rivals_by_limit = BTreeMap::new();
    for (loser, shortfall) in losers.iter().zip(bank.shortfalls(&transactions)) {
        let Some(Shortfall { account, units }) = shortfall else {
            continue;
        };
        if rivals_by_limit.len() == LIMITS_MAX && !rivals_by_limit.contains_key(&account) {
            continue;
        }

        let rivals = rivals_by_limit
            .entry(account)
            .or_insert_with(|| rivals_for(bank, block, account));
        let Some(priority) = priority_to_beat(rivals, units) else {
            continue;
        };
        // If cheaper transactions took the room, it only came too late.
        if priority >= price(loser.transaction()).priority() {
            let contest = match account {
                Some(account) => Contest::Account(bank.slot(), account),
                None => Contest::Block(bank.slot()),
            };
            tracer.mark_outbid(loser, contest, priority);
        }
    }
}

/// The transactions that count against the limit of an account, or of the whole block, cheapest first.
fn rivals_for(bank: &Bank, block: &[ExecutedTransaction], account: Option<Pubkey>) -> Vec<Rival> {
    let mut rivals = Vec::new();
    for executed in block {
        if account.is_none_or(|account| writes(bank, executed, &account)) {
            rivals.push(Rival {
                priority: price(&executed.transaction).priority(),
                units: executed.meta.cost_units.unwrap_or(0),
            });
        }
    }

    rivals.sort_unstable();
    rivals
}

fn writes(bank: &Bank, executed: &ExecutedTransaction, account: &Pubkey) -> bool {
    // Few transactions even list it, and asking the bank resolves their lookup tables again.
    let is_listed = executed.transaction.message.static_account_keys().contains(account)
        || executed.meta.loaded_addresses.writable.contains(account);
    is_listed && bank.is_charged_to(&executed.transaction, account)
}

/// The priority of the last rival that has to give way to free this many units.
fn priority_to_beat(rivals: &[Rival], lacking: u64) -> Option<u64> {
    let mut freed = 0;
    for rival in rivals {
        freed += rival.units;
        if freed >= lacking {
            return Some(rival.priority);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_priority_to_beat_is_that_of_the_last_rival_to_give_way() {
        let rivals = [(10, 100), (20, 100), (30, 100)].map(|(priority, units)| Rival { priority, units });
        let to_beat = [1, 100, 101, 300, 301].map(|lacking| priority_to_beat(&rivals, lacking));
        assert_eq!(to_beat, [Some(10), Some(10), Some(20), Some(30), None]);
    }
}
