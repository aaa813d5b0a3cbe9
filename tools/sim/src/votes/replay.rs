//! Blocks: received, executed parents first, fetched if missing, and discarded if another version won.

use super::{
    chain::Chain,
    host::{Fetch, Host},
    world::{Message, VotesWorld},
};
use crate::{engine::Play as _, tree::BlockId};
use rand::Rng as _;
use solana_signer::Signer as _;
use std::sync::Arc;
use sundog_tower::{
    Block, Consensus, DuplicateRepair, Input,
    consensus::duplicate_repair::{OurBlock, RepairAction, SlotStates},
};
use sundog_types::{Hash, Now, Slot, compact::CompactCollect};

/// The most chains of blocks requested at once.
const FETCHES_MAX: usize = 4;
/// The most blocks in a response.
const LINE_MAX: usize = 64;

impl VotesWorld {
    /// A block arrives.
    pub(super) fn receive(&mut self, host: usize, block: BlockId) {
        let slot = self.chain[block].slot;
        let this = &mut self.hosts[host];
        if slot <= self.chain[this.root].slot || this.have.contains(&block) {
            return;
        }
        this.wanted.remove(&block);
        if self
            .chain
            .versions(slot)
            .any(|other| other != block && this.has_shreds_of(other))
        {
            self.prove(host, slot);
        }
        self.vote_freely(host, block);
        self.pass_on(host, block);
        if self.hosts[host].takes(&self.chain, block) {
            self.hosts[host].have.insert(block);
            self.replay(host, &[block]);
        }
    }

    /// Turbine's trees forward both versions of a duplicate block, each from the nodes that it was sent to.
    fn pass_on(&mut self, host: usize, block: BlockId) {
        let several = self.chain.versions(self.chain[block].slot).count() > 1;
        if several && self.hosts[host].passed_on.insert(block) {
            let to = self.rng.gen_range(0..self.hosts.len());
            if to != host {
                self.send(host, to, 1, Message::Blocks(vec![block]));
            }
        }
    }

    /// A host learns that a slot is duplicate, and tells the others.
    pub(super) fn prove(&mut self, host: usize, slot: Slot) {
        if slot <= self.chain[self.hosts[host].root].slot || !self.hosts[host].proven.insert(slot) {
            return;
        }
        self.outcome.duplicates += 1;
        for to in (0..self.hosts.len()).filter(|to| *to != host) {
            self.send(host, to, 1, Message::Proof(slot));
        }
        self.input(host, Input::Duplicate(slot));
    }

    /// Executes those of the blocks that can be executed, and the stored blocks on top of them, lower slots first.
    /// After a start, the block that was voted for last therefore comes before any that could be voted for next.
    pub(super) fn replay(&mut self, host: usize, blocks: &[BlockId]) {
        let mut open = blocks
            .iter()
            .map(|block| (self.chain[*block].slot, *block))
            .collect_set();
        while let Some((_, block)) = open.pop_first() {
            if self.execute(host, block) {
                // Blocks on another version of this one are tried, too, and found to be dead.
                let versions = self.chain.versions(self.chain[block].slot);
                let children = versions.flat_map(|version| self.chain.children(version));
                let stored = children.filter(|child| self.hosts[host].have.contains(child));
                open.extend(stored.map(|child| (self.chain[child].slot, child)));
            }
        }
    }

    /// Executes one block if possible. Returns whether it did.
    fn execute(&mut self, host: usize, block: BlockId) -> bool {
        let made = &self.chain[block];
        let this = &mut self.hosts[host];
        let (slot, hash, leader) = (made.slot, made.hash, made.notes.leader);
        let (parent, root) = (self.chain.key(made.parent), self.chain[this.root].slot);
        if this.machine.is_none() || !this.have.contains(&block) || slot <= root || this.executed.contains_key(&slot) {
            return false;
        }
        let Some(here) = this.executed.get(&parent.0) else {
            let missing = self.chain.line(made.parent).find(|block| !this.have.contains(block));
            let gap = missing.and_then(|missing| this.gap(&self.chain, missing));
            this.wanted.extend(
                missing
                    .into_iter()
                    .chain(gap)
                    .filter(|missing| self.chain[*missing].slot > root),
            );
            return false;
        };
        // A block on the wrong parent cannot be executed, nor can one that breaks the rules.
        if *here != made.parent || !made.notes.sound {
            this.dead.insert(slot);
            self.input(host, Input::Dead(slot));
            return false;
        }
        this.executed.insert(slot, block);
        this.dead.remove(&slot);
        let mut votes = (*made.notes.voters).clone();
        if self.plan.validators[this.validator].behavior.is_some() {
            // A twin must not learn what its other machine does.
            votes[this.validator].lockouts.clear();
        }
        let input = Block {
            slot,
            parent: parent.0,
            parent_hash: parent.1,
            hash,
            block_id: content(hash),
            leader: self.keys[self.hosts[leader].validator].pubkey(),
            mine: leader == host,
            is_hot_spare: false,
            votes,
            total_stake: self.stakes.total(),
            epoch_stakes: Arc::clone(&self.stakes),
        };
        self.note(host, (block as u64) << 8);
        self.checker
            .hear(|checker| checker.executed(host, slot, content(hash), hash));
        if leader != host {
            self.send(host, leader, 1, Message::Has(slot));
        }
        self.input(host, Input::Frozen(input));
        self.hosts[host].executed.get(&slot) == Some(&block)
    }

    /// Sends the host's last own block once more if too few others have it.
    pub(super) fn spread_again(&mut self, host: usize) {
        let now = self.engine.now();
        let this = &mut self.hosts[host];
        let own = this.machine.as_mut().and_then(|machine| machine.resend(now));
        let Some(block) = own.and_then(|slot| this.executed.get(&slot).copied()) else {
            return;
        };
        for to in (0..self.hosts.len()).filter(|to| *to != host) {
            if !self.engine.loses(host, to) {
                self.send(host, to, 1, Message::Blocks(vec![block]));
            }
        }
    }

    /// Asks a neighbour for missing blocks and their missing ancestors.
    pub(super) fn fetch(&mut self, host: usize) {
        let root = self.chain[self.hosts[host].root].slot;
        let mut open = std::mem::take(&mut self.hosts[host].wanted);
        open.retain(|block| self.chain[*block].slot > root && self.hosts[host].takes(&self.chain, *block));
        // A block that everybody threw away never comes. Such blocks must not use up all requests while others wait.
        let is_gone = |block: &BlockId| self.hosts.iter().all(|other| !other.have.contains(block));
        if open.len() > FETCHES_MAX && open.iter().rev().take(FETCHES_MAX).all(is_gone) {
            open.retain(|block| !is_gone(block));
        }
        for &block in open.iter().rev().take(FETCHES_MAX) {
            let peer = self.rng.gen_range(0..self.hosts.len());
            let (this, there) = (&self.hosts[host], &self.hosts[peer]);
            if peer == host || !there.have.contains(&block) || !self.reaches(host, peer) {
                continue;
            }
            let missing = |block: &BlockId| self.chain[*block].slot > root && !this.have.contains(block);
            let mut line: Vec<BlockId> = self.chain.line(block).take_while(missing).collect();
            line.reverse();
            line.truncate(LINE_MAX);
            line.retain(|block| there.have.contains(block));
            // There and back.
            self.send(peer, host, 2, Message::Blocks(line));
        }
        self.hosts[host].wanted = open;
    }
}

/// What a host's decisions about versions rest on.
struct Known<'a> {
    world: &'a VotesWorld,
    chain: &'a Chain,
    host: &'a Host,
    machine: &'a Consensus,
}

impl SlotStates for Known<'_> {
    fn root(&self) -> Slot {
        self.machine.root()
    }

    fn duplicate_confirmed(&self, slot: Slot) -> Option<(Hash, Option<Hash>)> {
        let Some(stored) = self.host.stored(self.chain, slot) else {
            return self.machine.duplicate_confirmed_version(slot);
        };
        let stored = &self.chain[stored];
        let leader = self.world.keys[self.world.hosts[stored.notes.leader].validator].pubkey();
        self.machine
            .duplicate_confirmed_version_of_stored(self.world.engine.now(), slot, &leader, content(stored.hash))
    }

    fn is_duplicate_confirmed(&self, slot: Slot, hash: Hash) -> bool {
        self.machine.fork_choice().is_confirmed(&(slot, hash))
    }

    fn latest_confirmed_descendant(&self, slot: Slot) -> Option<Slot> {
        self.machine.latest_duplicate_confirmed_descendant(slot)
    }

    fn our_block(&self, slot: Slot) -> OurBlock {
        let mut block = OurBlock::default();
        block.bank_hash = self.host.executed.get(&slot).map(|block| self.chain[*block].hash);
        let Some(stored) = self.host.stored(self.chain, slot) else {
            return block;
        };

        let (parent, parent_hash) = self.chain.key(self.chain[stored].parent);
        block.block_id = Some(content(self.chain[stored].hash));
        block.parent = Some((parent, content(parent_hash)));
        block.is_dead = self.host.dead.contains(&slot);
        block
    }
}

/// Blocks of which the cluster chose another version: hosts decide as nodes do.
impl VotesWorld {
    fn decide<T: Default>(&mut self, host: usize, rule: impl FnOnce(&mut DuplicateRepair, Now, &Known<'_>) -> T) -> T {
        let mut versions = std::mem::take(&mut self.hosts[host].versions);
        let this = &self.hosts[host];
        let known = this.machine.as_ref().map(|machine| Known {
            world: self,
            chain: &self.chain,
            host: this,
            machine,
        });
        let decided = known
            .map(|known| rule(&mut versions, self.engine.now(), &known))
            .unwrap_or_default();
        self.hosts[host].versions = versions;
        decided
    }

    /// The votes chose another version of a slot than the one that a host has.
    pub(super) fn other_version(&mut self, host: usize, slot: Slot, hash: Hash) {
        let action = self.decide(host, |repair, now, known| {
            repair.on_duplicate_confirmed(now, slot, hash, known)
        });
        self.obey(host, action);
    }

    /// Looks whether blocks that were voted for are held up by another version of one of their ancestors, and asks the
    /// others about blocks that cannot be executed.
    pub(super) fn check_versions(&mut self, host: usize) {
        let this = &self.hosts[host];
        let newest = this
            .received
            .iter()
            .filter_map(|votes| votes.last()?.vote.last_slot())
            .map(Slot::new);
        let lacking = |slot: &Slot| !this.executed.contains_key(slot) && !this.dead.contains(slot);
        let chosen = this
            .machine
            .as_ref()
            .and_then(Consensus::latest_duplicate_confirmed_slot);
        let voted = newest.chain(chosen).filter(lacking).collect_set();
        for slot in voted {
            let action = self.decide(host, |repair, now, known| repair.trace_ancestors(now, slot, known));
            self.obey(host, action);
        }
        for slot in self.decide(host, |repair, now, known| repair.expire_repairs(now, known)) {
            self.fetch_any(host, slot, None);
            self.repair_voted(host);
        }
        let dead = self.hosts[host].dead.clone();
        if let Some(slot) = self.decide(host, |repair, now, _| repair.next_ancestor_request(now, dead)) {
            let hashes = self.settled_below(host, slot);
            let action = self.decide(host, |repair, now, known| {
                repair.on_ancestor_hashes(now, &hashes, known)
            });
            self.obey(host, action);
        }
    }

    /// A node keeps repairing the blocks that the latest votes are for, including those that it dumped.
    fn repair_voted(&mut self, host: usize) {
        let this = &mut self.hosts[host];
        let voted = this.received.iter().filter_map(|votes| Some(votes.last()?.block));
        this.wanted.extend(voted.filter(|block| !this.have.contains(block)));
    }

    fn obey(&mut self, host: usize, action: Option<RepairAction>) {
        action
            .as_ref()
            .inspect(|action| tracing::trace!(host, slot = self.slot(), ?action, "throws a block away"));
        let (slot, proven) = match action {
            Some(RepairAction::Replace {
                slot,
                block_id,
                is_proven: proven,
            }) => {
                self.outcome.replaced += 1;
                let is_chosen = |version: &BlockId| Some(content(self.chain[*version].hash)) == block_id;
                let chosen = self.chain.versions(slot).find(is_chosen);
                let lost = self.throw_away(host, slot);
                match chosen {
                    Some(chosen) => {
                        self.hosts[host].fetches.insert(slot, Fetch::Version(chosen));
                        self.hosts[host].wanted.insert(chosen);
                    }
                    None => self.fetch_any(host, slot, lost),
                }
                (slot, proven)
            }
            Some(RepairAction::Refetch(slot)) => {
                self.throw_away(host, slot);
                self.fetch_any(host, slot, None);
                (slot, false)
            }
            None => return,
        };
        self.input(host, Input::Dumped { slot, proven });
    }

    /// A host throws away what it has of a slot, and all that is built on it. Blocks on it that it could not execute may
    /// belong to the version that is to come, and what they are built on is fetched.
    fn throw_away(&mut self, host: usize, slot: Slot) -> Option<BlockId> {
        let (this, chain) = (&mut self.hosts[host], &self.chain);
        let lost = this.stored(chain, slot)?;
        let on_lost = this
            .executed
            .range(slot.next()..)
            .filter(|(_, block)| chain.descends(**block, lost));
        let gone: Vec<(Slot, BlockId)> = on_lost.map(|(at, block)| (*at, *block)).chain([(slot, lost)]).collect();
        for (at, block) in gone {
            this.executed.remove(&at);
            this.have.remove(&block);
            this.fetches.remove(&at);
        }
        let left = this
            .have
            .iter()
            .filter(|block| chain[**block].slot > slot)
            .map(|block| chain[*block].parent);
        let missing = left.filter(|parent| !this.have.contains(parent));
        this.wanted.extend(missing);
        this.dead.remove(&slot);
        for child in this.dead.range(slot..).copied().collect::<Vec<_>>() {
            let this = &mut self.hosts[host];
            let parent = this
                .stored(&self.chain, child)
                .map(|block| self.chain[self.chain[block].parent].slot);
            if parent.is_some_and(|parent| !this.executed.contains_key(&parent)) {
                this.dead.remove(&child);
                self.input(
                    host,
                    Input::Dumped {
                        slot: child,
                        proven: false,
                    },
                );
            }
        }
        Some(lost)
    }

    /// A host fetches any version of a slot but one.
    fn fetch_any(&mut self, host: usize, slot: Slot, but: Option<BlockId>) {
        match but {
            Some(but) => self.hosts[host].fetches.insert(slot, Fetch::AnyBut(but)),
            None => self.hosts[host].fetches.remove(&slot),
        };
        let others = self.chain.versions(slot).filter(|version| Some(*version) != but);
        self.hosts[host].wanted.extend(others);
    }

    /// What hosts with over half of the stake that a host reaches say of the chain from a slot downwards: the bank hashes
    /// that is duplicate-confirmed.
    fn settled_below(&self, host: usize, slot: Slot) -> Vec<(Slot, Hash)> {
        let connects = |peer: &usize| *peer != host && self.reaches(host, *peer) && self.reaches(*peer, host);
        let asked: Vec<usize> = (0..self.hosts.len()).filter(connects).collect();
        let stake = |peer: &usize| self.validator(*peer).stake;
        let all: u64 = asked.iter().map(stake).sum();
        let is_settled = |peer: usize, block: BlockId| {
            let choice = self.hosts[peer].machine.as_ref().map(|machine| machine.fork_choice());
            choice.is_some_and(|choice| choice.is_confirmed(&self.chain.key(block)))
                || self.chain.descends(self.hosts[peer].root, block)
        };
        let agreed = |block: &BlockId| {
            let agree: u64 = asked.iter().filter(|peer| is_settled(**peer, *block)).map(stake).sum();
            agree * 2 > all
        };
        let Some(block) = self.chain.versions(slot).find(agreed) else {
            return Vec::new();
        };
        let root = self.chain[self.hosts[host].root].slot;
        self.chain
            .line(block)
            .map(|block| self.chain.key(block))
            .take_while(|(slot, _)| *slot > root)
            .collect()
    }
}

/// The block id of a block, derived from its content.
fn content(hash: Hash) -> Hash {
    let mut bytes = hash.to_bytes();
    bytes[0] ^= 0xff;
    Hash::new_from_array(bytes)
}

#[cfg(test)]
mod tests {
    use super::super::{chain::Draft, config::VotesConfig};
    use super::*;
    use std::collections::BTreeSet;

    /// A world in which host 0 runs, with blocks on genesis: one of slot 1, another version of it, and for each a child
    /// in slot 2 and a grandchild in slot 3.
    fn world() -> (VotesWorld, [[BlockId; 3]; 2]) {
        let mut world = VotesWorld::new(VotesConfig::default());
        world.start(0);
        let votes = vec![Vec::new(); world.plan.validators.len()];
        let versions = [0, 1].map(|version| {
            let mut parent = 0;
            [1, 2, 3].map(|slot| {
                let draft = Draft {
                    slot: Slot::new(slot),
                    parent,
                    leader: 1,
                    version,
                    sound: true,
                };
                parent = world.chain.make(draft, &votes);
                parent
            })
        });
        (world, versions)
    }

    #[test]
    fn a_block_is_dead_once_another_version_of_its_parent_is_replayed() {
        for version in [0, 1] {
            let (mut world, versions) = world();
            world.receive(0, versions[1][1]);
            assert_eq!(world.hosts[0].dead, BTreeSet::new(), "its parent may come yet");
            world.receive(0, versions[version][0]);
            assert_eq!(world.hosts[0].dead.contains(&Slot::new(2)), version == 0);
            assert_eq!(world.hosts[0].executed.contains_key(&Slot::new(2)), version == 1);
        }
    }

    #[test]
    fn a_gap_is_found_below_whichever_version_is_stored() {
        let (mut world, versions) = world();
        world.receive(0, versions[0][1]);
        world.hosts[0].wanted.clear();
        world.receive(0, versions[1][2]);
        assert!(world.hosts[0].wanted.contains(&versions[0][0]));
    }

    #[test]
    fn blocks_that_nobody_has_do_not_use_up_the_repair_requests() {
        let (mut world, versions) = world();
        let [[oldest, newer @ ..], rivals] = versions;
        world.hosts[1].have.insert(oldest);
        world.hosts[0]
            .wanted
            .extend(newer.into_iter().chain(rivals).chain([oldest]));
        world.fetch(0);
        assert_eq!(world.hosts[0].wanted, BTreeSet::from([oldest]));
    }

    #[test]
    fn dumping_a_duplicate_fetches_the_parents_of_blocks_on_the_other_version() {
        let (mut world, versions) = world();
        for block in [versions[0][0], versions[0][1], versions[1][2]] {
            world.receive(0, block);
        }
        world.hosts[0].wanted.clear();
        world.throw_away(0, Slot::new(1));
        let host = &world.hosts[0];
        assert_eq!(
            (&host.wanted, &host.dead),
            (&BTreeSet::from([versions[1][1]]), &BTreeSet::new())
        );
    }
}
