//! What hosts send and hear: votes, roots, confirmations.

use super::{
    chain::CastVote,
    checker::stack,
    plan::{ByzantineBehavior, WINDOW},
    world::{Message, VotesWorld},
};
use crate::{engine::Play as _, tree::BlockId};
use rand::Rng as _;
use solana_signer::Signer as _;
use std::sync::Arc;
use sundog_tower::Input;
use sundog_types::{Hash, Slot, vote::VoteOnWire};

/// Gossip takes this many more hops than a block.
const GOSSIP_HOPS: u32 = 2;
/// How often a free voter votes for a block that it sees, in percent.
const FREE_PERCENT: u32 = 80;

impl VotesWorld {
    pub(super) fn root(&mut self, host: usize, slot: Slot) {
        let this = &mut self.hosts[host];
        let Some(&block) = this.executed.get(&slot) else { return };
        this.root = block;
        this.executed = this.executed.split_off(&slot);
        this.partial = this.partial.split_off(&block);
        this.versions.set_root(slot);
        this.fetches = this.fetches.split_off(&slot.next());
        this.dead = this.dead.split_off(&slot.next());
        this.proven = this.proven.split_off(&slot.next());
        if self.is_honest(host) {
            self.checker
                .hear(|checker| checker.root(host, slot, self.chain[block].hash));
        }
    }

    /// A host sends a vote: to all by gossip, and directly to the current and the next leaders.
    pub(super) fn cast(&mut self, host: usize, vote: VoteOnWire) {
        if self.recovery.is_some() && !self.is_honest(host) {
            return;
        }
        self.checker.hear(|checker| checker.vote(host, &vote));
        let said = vote
            .last_slot()
            .and_then(|slot| self.chain.find((Slot::new(slot), vote.hash)));
        let Some(block) = said else { return };
        self.hosts[host].voted = Some(block);
        self.outcome.votes += 1;
        self.outcome.switches += u64::from(vote.switch);
        let cast_vote = Arc::new(CastVote {
            voter: self.hosts[host].validator,
            vote,
            block,
            number: self.outcome.votes as u32,
        });
        if let Some(writer) = &mut self.journal_writer {
            writer.record_vote(self.engine.now(), host, &self.hosts[host], &cast_vote);
        }
        let slot = self.slot();
        let leaders = [self.plan.leader(slot), self.plan.leader(slot + WINDOW / 2)];
        for to in (0..self.hosts.len()).filter(|to| *to != host) {
            let straight = leaders.contains(&self.hosts[to].validator);
            let hops = if straight { 1 } else { GOSSIP_HOPS };
            if !self.engine.loses(host, to) {
                self.send(host, to, hops, Message::Vote(Arc::clone(&cast_vote)));
            }
        }
        self.receive_vote(host, &cast_vote);
    }

    /// A vote reaches a host.
    pub(super) fn receive_vote(&mut self, host: usize, cast_vote: &Arc<CastVote>) {
        if !self.hosts[host].remember(cast_vote) {
            return;
        }
        let this = &mut self.hosts[host];
        let slot = self.chain[cast_vote.block].slot;
        if slot > self.chain[this.root].slot && !this.have.contains(&cast_vote.block) {
            this.wanted.insert(cast_vote.block);
        }
        let VoteOnWire {
            vote_account,
            hash,
            block_id,
            ..
        } = cast_vote.vote;
        self.input(
            host,
            Input::VoteSeen {
                vote_account,
                slot,
                hash,
                block_id,
            },
        );
    }

    /// A host learns everything that a neighbour has heard, and which of the host's own blocks the neighbour has, since
    /// what a node says it has stays in gossip.
    pub(super) fn receive_votes(&mut self, from: usize, to: usize) {
        for cast_vote in self.hosts[from].received.concat() {
            self.receive_vote(to, &cast_vote);
        }
        let proven: Vec<Slot> = self.hosts[from]
            .proven
            .difference(&self.hosts[to].proven)
            .copied()
            .collect();
        for slot in proven {
            self.prove(to, slot);
        }
        let machine = self.hosts[to].machine.as_ref();
        let waits = |slot: &Slot| machine.is_some_and(|machine| !machine.is_propagated(*slot));
        let own = |(slot, block): (&Slot, &BlockId)| (self.chain[*block].notes.leader == to).then_some(*slot);
        let had: Vec<Slot> = self.hosts[from].executed.iter().filter_map(own).filter(waits).collect();
        let node = self.keys[self.hosts[from].validator].pubkey();
        for slot in had {
            self.input(to, Input::Announced { node, slot });
        }
    }

    /// A free voter votes for a block that it sees, with a tower that can land on the block's fork.
    pub(super) fn vote_freely(&mut self, host: usize, block: BlockId) {
        let free = self.validator(host).behavior == Some(ByzantineBehavior::Free) && self.hosts[host].machine.is_some();
        if !free || self.recovery.is_some() || self.rng.gen_range(0..100) >= FREE_PERCENT {
            return;
        }
        let made = &self.chain[block];
        let state = &made.notes.voters[self.hosts[host].validator];
        let (mut slots, slot) = (state.lockouts.clone(), made.slot.get());
        if slots.last().is_some_and(|&(last, _)| last >= slot) {
            return;
        }
        let root = stack::push(&mut slots, slot).or(state.root);
        let vote = VoteOnWire {
            vote_account: state.vote_account,
            slots,
            root,
            hash: made.hash,
            block_id: Hash::default(),
            timestamp: None,
            switch: false,
        };
        self.cast(host, vote);
    }
}

#[cfg(test)]
mod tests {
    use super::super::{
        Violation,
        config::{ByzantineStake, VotesConfig},
    };
    use super::*;
    use sundog_tower::{Divergence, Effect};

    #[test]
    fn a_divergence_report_is_a_false_alarm_only_from_an_honest_node() {
        let mut world = VotesWorld::new(VotesConfig {
            liars: Some(ByzantineStake::Many),
            ..VotesConfig::default()
        });
        let (honest, byzantine): (Vec<usize>, Vec<usize>) =
            (0..world.hosts.len()).partition(|host| world.is_honest(*host));
        let hash = Hash::default();
        let slot = Slot::new(7);
        let found = Divergence {
            slot,
            ours: hash,
            theirs: hash,
            stake: 40,
            total: 100,
            voters: Vec::new(),
        };
        let diverged = Effect::Diverged(found);
        world.carry_out(byzantine[0], vec![diverged.clone()]);
        let abandoned = Effect::Abandoned {
            slot: Slot::new(7),
            hash,
            root: Slot::new(8),
        };
        world.carry_out(honest[0], vec![abandoned]);
        assert_eq!(
            world.checker.broken, None,
            "what a machine sees others do is no alarm about itself"
        );
        world.carry_out(honest[0], vec![diverged]);
        assert_eq!(
            world.checker.broken,
            Some(Violation::FalseAlarm {
                node: honest[0],
                slot: Slot::new(7)
            })
        );
    }
}
