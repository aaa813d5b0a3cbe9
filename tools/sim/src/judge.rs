//! The judge in a world of whole nodes: it hears what they report about blocks, votes, roots and confirmations.

use super::{
    Host, OnViolation, World,
    tree::{BlockId, BlockKey},
    votes::{Checker, Violation, Voter},
};
use solana_signer::Signer as _;
use std::sync::Arc;
use sundog_faults::{Fault, Flaw};
use sundog_ledger::MemoryStore;
use sundog_node::{Event, RestartOrder};
use sundog_runtime::{Bank, RootedAccounts, genesis::GenesisConfig};
use sundog_types::Slot;

/// A judge of machines that have not reported anything yet, with their stakes and the genesis that all start from.
pub(super) fn of(hosts: &[Host], stakes: &[u64], genesis: &GenesisConfig) -> Checker {
    let accounts = Arc::new(RootedAccounts::new(Arc::new(MemoryStore::new())));
    let start = Bank::genesis_block(genesis, accounts).expect("a world's genesis can be run");
    let voter = |(host, stake): (&Host, &u64)| Voter { account: host.vote.pubkey(), stake: *stake, honest: true };
    Checker::new(hosts.iter().zip(stakes).map(voter).collect(), (start.slot(), start.hash()))
}

/// Judges what a machine reported, which `host` has already recorded.
fn judge(judge: &mut Checker, number: usize, host: &Host, event: &Event) -> Result<(), Violation> {
    match event {
        Event::BlockComplete { slot, parent, bank_hash, .. } => {
            let Some(parent) = block_of(judge, host, *parent) else { return Ok(()) };
            judge.block(*slot, *bank_hash, parent)?;
            executed(judge, number, host, (*slot, *bank_hash))
        }
        Event::Voted { vote, .. } => {
            let before = judge.voted(number);
            match judge.vote(number, vote) {
                Err(Violation::NoSwitchProof { .. }) if stood_on_own_lie(judge, host, before) => {
                    judge.left_without_proof(number);
                    Ok(())
                }
                judged => judged,
            }
        }
        Event::Rooted { slot } => {
            let Some(block) = block_of(judge, host, *slot) else { return Ok(()) };
            executed(judge, number, host, block)?;
            judge.root(number, block.0, block.1)
        }
        Event::Confirmed { slot } => {
            let Some(block) = block_of(judge, host, *slot) else { return Ok(()) };
            judge.confirmed(number, block.0, block.1)
        }
        Event::Diverged(divergence) if !judge.has_diverged => {
            Err(Violation::FalseAlarm { node: number, slot: divergence.slot })
        }
        _ => Ok(()),
    }
}

/// Whether a machine's vote was for a block in which it had lied itself, or for a descendant, and it has found out since:
/// after a crash it executes the block as all others do and finds it dead. It then has nothing left of that fork, and the
/// reference lets it leave on any evidence (protocol/votes.md#switching). No other node can be in this position.
fn stood_on_own_lie(judge: &Checker, host: &Host, voted: Option<BlockId>) -> bool {
    let found_out = |slot: Slot| host.lies.contains(&slot) && host.dead.contains_key(&slot);
    voted.is_some_and(|block| judge.tree.line(block).any(|block| found_out(judge.tree[block].slot)))
}

fn block_of(judge: &Checker, host: &Host, slot: Slot) -> Option<BlockKey> {
    let start = judge.tree.key(0);
    if slot == start.0 { Some(start) } else { host.blocks.get(&slot).map(|hash| (slot, *hash)) }
}

/// The machine computed this bank hash from the content behind its block id, if the block id is known already.
fn executed(judge: &mut Checker, number: usize, host: &Host, (slot, hash): BlockKey) -> Result<(), Violation> {
    let frozen = host.node.as_ref().and_then(|node| node.slots().get(slot));
    let content = frozen.filter(|frozen| frozen.bank.hash() == hash).and_then(|frozen| frozen.block_id);
    content.map_or(Ok(()), |content| judge.executed(number, slot, content, hash))
}

impl World {
    /// Tells the judge what a machine reported.
    pub(super) fn report(&mut self, host: usize, event: &Event) {
        if let Event::BlockComplete { slot, block, .. } = event
            && let Some(bundle) = self.bundles.first_broken(&block.transactions)
        {
            let seed = self.config.seed;
            panic!("invariant violated with seed {seed} on node {host}: bundle {bundle} is not atomic in slot {slot}");
        }
        self.report_to_votor(host, event);
        // Alpenglow confirms by certificates, which its own checker judges.
        if self.votor.is_none() || !matches!(event, Event::Confirmed { .. }) {
            self.judge.hear(|checker| judge(checker, host, &self.hosts[host], event));
        }
        if let Event::Dead { slot, .. } | Event::Duplicate { slot, .. } | Event::BlockComplete { slot, .. } = event
            && let Some(hash) =
                self.hosts.iter().find(|host| host.lies.contains(slot)).and_then(|liar| liar.blocks.get(slot))
            && self.hosts.iter().any(|host| host.dead.contains_key(slot) || host.duplicates.contains_key(slot))
        {
            self.judge.disputed((*slot, *hash));
        }
    }

    /// Records the slot in which a leader has just begun to misbehave, if there is one.
    pub(super) fn report_lie(&mut self, host: usize) {
        let Host { saboteur, lies, .. } = &mut self.hosts[host];
        let Some(slot) = saboteur.lied_in().filter(|slot| lies.insert(*slot)) else { return };
        // Bad coding shreds leave the block itself valid.
        let lie = saboteur.conduct().faults.iter().find(|fault| fault.is_lie());
        if matches!(lie, Some(Fault::Spoil { how }) if *how != Flaw::Erasure) {
            self.judge.invalid_slots.insert(slot);
        }
    }

    /// Tells the judge of a vote that leaves a machine through its socket. It contains no more than the vote that was
    /// cast.
    pub(super) fn report_vote(&mut self, host: usize, bytes: &[u8]) {
        if let Some(vote) = self.hosts[host].note_vote(bytes) {
            self.judge.hear(|judge| judge.vote(host, vote));
        }
    }

    /// If the operator ordered a machine to restart from a certain block, tells the judge about that block: its bank hash
    /// differs from before.
    pub(super) fn restarted(&mut self, host: usize) {
        let host = &mut self.hosts[host];
        let Some(node) = host.node.as_ref().filter(|_| host.restart != RestartOrder::default()) else { return };
        let slot = node.slots().root();
        let hash = node.slots().get(slot).expect("the root is in the tree").bank.hash();
        host.blocks.insert(slot, hash);
        self.judge.restarted();
        self.votor.iter_mut().for_each(|checker| checker.restarted(slot));
        let parent = host.parents.get(&slot).and_then(|parent| block_of(&self.judge, host, *parent));
        if let Some(parent) = parent {
            self.judge.hear(|judge| judge.block(slot, hash, parent));
        }
    }

    /// The first rule of Tower BFT that a node broke.
    #[must_use]
    pub const fn violation(&self) -> Option<&Violation> {
        self.judge.broken.as_ref()
    }

    /// Tells the judge the weight of each node's votes from an epoch on, in SOL. Needed where stake moves, since the
    /// judge does not compute that itself.
    ///
    /// # Panics
    /// If there is not one number for each node.
    pub fn expect_stakes(&mut self, epoch: u64, stakes: &[u64]) {
        self.judge.epoch(Slot::new(epoch.saturating_mul(self.config.slots_per_epoch)), stakes.to_vec());
    }

    /// Whether a rule was broken, which ends a run.
    ///
    /// # Panics
    /// If one was and the world was configured to panic.
    pub(super) fn is_broken(&self) -> bool {
        let broken = self.violation();
        if let Some(violation) = broken.filter(|_| self.config.on_violation == OnViolation::Panic) {
            panic!("seed {} at {} ms: {violation}", self.config.seed, self.engine.now().mono_us / 1_000);
        }
        broken.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::super::WorldConfig;
    use super::*;
    use sundog_node::Divergence;
    use sundog_types::Hash;

    #[test]
    fn a_node_that_takes_itself_for_diverged_gives_a_false_alarm_and_one_that_accuses_a_leader_does_not() {
        let mut world = World::new(WorldConfig { on_violation: OnViolation::Stop, ..WorldConfig::default() });
        let slot = Slot::new(7);
        let mut hear = |event: &Event| {
            world.report(1, event);
            world.violation().cloned()
        };
        let hash = Hash::default();
        assert_eq!(hear(&Event::Duplicate { slot, why: "two versions".to_owned() }), None);
        assert_eq!(hear(&Event::Lost { slot, hash }), None);
        assert_eq!(hear(&Event::Dead { slot, why: "a bad tick".to_owned() }), None);
        let divergence = Divergence { slot, ours: hash, theirs: hash, stake: 40, total: 100, voters: Vec::new() };
        let alarm = Violation::FalseAlarm { node: 1, slot };
        assert_eq!(hear(&Event::Diverged(Box::new(divergence))), Some(alarm));
    }
}
