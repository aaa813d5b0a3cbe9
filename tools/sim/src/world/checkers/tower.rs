//! Translates a full validator's events for the Tower BFT checker, which identifies a block by slot and bank hash.

use crate::tree::{BlockId, BlockKey};
use crate::votes::{Checker, Violation, Voter};
use crate::world::host::Host;
use solana_signer::Signer as _;
use std::sync::Arc;
use sundog_ledger::MemoryStore;
use sundog_node::Event;
use sundog_runtime::{Bank, RootedAccounts, genesis::GenesisConfig};
use sundog_types::Slot;

/// A checker that knows only the voters and the genesis block.
pub(super) fn new_checker(hosts: &[Host], stakes: &[u64], genesis: &GenesisConfig) -> Checker {
    let accounts = Arc::new(RootedAccounts::new(Arc::new(MemoryStore::new())));
    let bank = Bank::genesis_block(genesis, accounts).expect("a world's genesis can be run");

    let voter = |(host, stake): (&Host, &u64)| Voter {
        account: host.vote.pubkey(),
        stake: *stake,
        honest: true,
    };
    Checker::new(
        hosts.iter().zip(stakes).map(voter).collect(),
        (bank.slot(), bank.hash()),
    )
}

/// Checks an event of `host`, which the checker knows as voter `index`.
pub(super) fn check_event(checker: &mut Checker, index: usize, host: &Host, event: &Event) -> Result<(), Violation> {
    match event {
        Event::BlockComplete {
            slot,
            parent,
            bank_hash,
            ..
        } => {
            let Some(parent) = block_at(checker, host, *parent) else {
                return Ok(());
            };
            checker.block(*slot, *bank_hash, parent)?;
            check_bank_hash(checker, index, host, (*slot, *bank_hash))
        }
        Event::Voted { vote, .. } => {
            let previous_vote = checker.voted(index);
            match checker.vote(index, vote) {
                Err(Violation::NoSwitchProof { .. }) if is_on_own_dead_fork(checker, host, previous_vote) => {
                    checker.left_without_proof(index);
                    Ok(())
                }
                verdict => verdict,
            }
        }
        Event::Rooted { slot } => {
            let Some((slot, hash)) = block_at(checker, host, *slot) else {
                return Ok(());
            };
            check_bank_hash(checker, index, host, (slot, hash))?;
            checker.root(index, slot, hash)
        }
        Event::Confirmed { slot } => {
            let Some((slot, hash)) = block_at(checker, host, *slot) else {
                return Ok(());
            };
            checker.confirmed(index, slot, hash)
        }
        // A node may report a bank hash mismatch only if a fault has caused one.
        Event::Diverged(divergence) if !checker.has_diverged => Err(Violation::FalseAlarm {
            node: index,
            slot: divergence.slot,
        }),
        _ => Ok(()),
    }
}

/// The block that a host has in this slot. Every host has the genesis block, although none reports it.
pub(super) fn block_at(checker: &Checker, host: &Host, slot: Slot) -> Option<BlockKey> {
    let genesis = checker.tree.key(0);
    if slot == genesis.0 {
        Some(genesis)
    } else {
        host.observed.blocks.get(&slot).map(|hash| (slot, *hash))
    }
}

/// A Byzantine leader's own block in this slot, once any node has marked the slot dead or duplicate.
pub(super) fn disputed_block(hosts: &[Host], slot: Slot) -> Option<BlockKey> {
    let leader = hosts.iter().find(|host| host.byzantine_slots().contains(&slot))?;
    let is_detected = hosts
        .iter()
        .any(|host| host.observed.dead.contains_key(&slot) || host.observed.duplicates.contains_key(&slot));
    is_detected.then_some((slot, *leader.observed.blocks.get(&slot)?))
}

/// Whether a vote was on the fork of an invalid block that this host produced and has since marked dead.
///
/// That happens after a crash, when the leader replays its block like any other node. It then has nothing left of the
/// fork, and Agave lets it switch on any evidence (protocol/tower.md#switching).
fn is_on_own_dead_fork(checker: &Checker, host: &Host, vote: Option<BlockId>) -> bool {
    let is_own_dead = |slot: Slot| host.byzantine_slots().contains(&slot) && host.observed.dead.contains_key(&slot);
    vote.is_some_and(|block| {
        checker
            .tree
            .line(block)
            .any(|ancestor| is_own_dead(checker.tree[ancestor].slot))
    })
}

/// Checks that the same block id gives the same bank hash on every node. The id may not be known yet.
fn check_bank_hash(checker: &mut Checker, index: usize, host: &Host, (slot, hash): BlockKey) -> Result<(), Violation> {
    let frozen = host.node.as_ref().and_then(|node| node.bank_forks().get(slot));
    let block_id = frozen
        .filter(|frozen| frozen.bank.hash() == hash)
        .and_then(|frozen| frozen.block_id);
    block_id.map_or(Ok(()), |block_id| checker.executed(index, slot, block_id, hash))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{OnViolation, World, WorldConfig};
    use sundog_tower::Divergence;
    use sundog_types::Hash;

    #[test]
    fn a_divergence_report_is_a_false_alarm_but_a_duplicate_report_is_not() {
        let mut world = World::new(WorldConfig {
            on_violation: OnViolation::Stop,
            ..WorldConfig::default()
        });
        let slot = Slot::new(7);
        let mut hear = |event: &Event| {
            world.checkers.check_event(1, &world.hosts, event);
            world.violation().cloned()
        };
        let hash = Hash::default();
        assert_eq!(
            hear(&Event::Duplicate {
                slot,
                why: "two versions".to_owned()
            }),
            None
        );
        assert_eq!(hear(&Event::Lost { slot, hash }), None);
        assert_eq!(
            hear(&Event::Dead {
                slot,
                why: "a bad tick".to_owned()
            }),
            None
        );
        let divergence = Divergence {
            slot,
            ours: hash,
            theirs: hash,
            stake: 40,
            total: 100,
            voters: Vec::new(),
        };
        let alarm = Violation::FalseAlarm { node: 1, slot };
        assert_eq!(hear(&Event::Diverged(Box::new(divergence))), Some(alarm));
    }
}
