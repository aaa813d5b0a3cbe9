//! Blocks of which the cluster chose another version: carries out what [`sundog_tower::versions`] decides.

use crate::{
    Effect, Event, Node,
    slots::{Block, Slots},
};
use std::collections::BTreeSet;
use sundog_tower::{
    Consensus, Versions,
    versions::{Facts, Here, Order, Replace, Synced},
};
use sundog_turbine::{Input, Turbine};
use sundog_types::{Hash, Now, Slot};

/// What the decisions rest on.
struct Known<'a> {
    consensus: &'a Consensus,
    slots: &'a Slots,
    turbine: &'a Turbine,
}

impl Facts for Known<'_> {
    fn root(&self) -> Slot {
        self.consensus.root()
    }

    fn chosen(&self, slot: Slot) -> Option<(Hash, Option<Hash>)> {
        self.consensus.chosen_version(slot)
    }

    fn is_confirmed(&self, slot: Slot, hash: Hash) -> bool {
        self.consensus.fork_choice().is_confirmed(&(slot, hash))
    }

    fn newest_chosen_on(&self, slot: Slot) -> Option<Slot> {
        self.consensus.newest_chosen_on(slot)
    }

    fn here(&self, slot: Slot) -> Here {
        let frozen = self.slots.get(slot);
        // What was executed counts: what was gathered since may be another version.
        let block_id = frozen.and_then(|frozen| frozen.block_id).or_else(|| self.turbine.block_id(slot));
        let parent = block_id.and_then(|_| self.turbine.parent(slot)).zip(self.turbine.parent_id(slot));
        Here {
            executed: frozen.map(|frozen| frozen.bank.hash()),
            block_id,
            parent,
            dead: self.slots.is_dead(slot),
            mixed: self.turbine.is_mixed(slot),
        }
    }
}

impl Node {
    fn decide<T>(&mut self, decision: impl FnOnce(&mut Versions, Now, &Known<'_>) -> T) -> T {
        let known = Known { consensus: &self.tower.consensus, slots: &self.slots, turbine: &self.turbine };
        decision(&mut self.tower.versions, self.now, &known)
    }

    /// More than 52 % of the stake voted for another version of a slot than the one that is here, or that is dead here.
    pub(super) fn other_version(&mut self, slot: Slot, hash: Hash) {
        let order = self.decide(|versions, now, known| versions.other_version(now, slot, hash, known));
        let remedy = if order.is_some() { "; dumping and repairing the slot" } else { "" };
        let why = format!("the cluster voted for a different version of this duplicate block, {hash}{remedy}");
        self.out.push(Effect::Event(Event::Duplicate { slot, why }));
        if let Some(order) = order {
            self.obey(order);
        }
    }

    /// Looks whether blocks that were voted for are held up by another version of one of their ancestors, and asks peers
    /// about blocks that cannot be executed here.
    pub(super) fn check_versions(&mut self) {
        // The newest votes may all be for blocks that are not chosen, and no trace begins at those.
        let chosen = self.tower.consensus.newest_chosen().filter(|slot| self.lacks(*slot));
        for slot in self.wanted().into_iter().chain(chosen).collect::<BTreeSet<_>>() {
            if let Some(order) = self.decide(|versions, now, known| versions.trace(now, slot, known)) {
                self.obey(order);
            }
        }
        if !self.sync.machine.is_syncing() {
            for slot in self.decide(|versions, now, known| versions.give_up(now, known)) {
                self.counters.versions_given_up += 1;
                self.turbine(Input::Choose { slot, block_id: None, lost: None, fetch: true });
            }
        }
        let first = self.roots.tower.next();
        let dead = self.slots.from(first).filter(|(_, record)| matches!(record.block, Block::Dead));
        let stuck: BTreeSet<Slot> = dead.map(|(slot, _)| slot).chain(self.turbine.mixed_from(first)).collect();
        if let Some(slot) = self.tower.versions.ask(self.now, stuck) {
            self.turbine(Input::AskAncestors(slot));
        }
    }

    /// Over half of the peers asked agree on the bank hashes from a slot downwards.
    pub(super) fn ancestors_agreed(&mut self, hashes: &[(Slot, Hash)]) {
        let Some(order) = self.decide(|versions, now, known| versions.ancestors(now, hashes, known)) else { return };
        let (Order::Replace(Replace { slot, .. }) | Order::FetchAgain(slot)) = order;
        self.counters.lost_by_ancestors += 1;
        let why =
            "peers agree that a different version is duplicate-confirmed; dumping and repairing the slot".to_owned();
        self.out.push(Effect::Event(Event::Duplicate { slot, why }));
        self.obey(order);
    }

    /// Bulk sync brings another version of a slot than the one that is here, on a chain that its peers call final.
    /// Returns whether there is room for it.
    pub(super) fn make_room_for(&mut self, slot: Slot, block_id: Option<Hash>) -> bool {
        let (why, has_room) = match self.decide(|versions, now, known| versions.synced(now, slot, block_id, known)) {
            Synced::MakeRoom => {
                self.forget_gathered(slot, block_id);
                return true;
            }
            Synced::Replace(order) => {
                self.obey(order);
                ("bulk sync peers finalized a different version of this block; replacing ours", true)
            }
            Synced::PeerIsWrong => {
                self.sync_dead(slot);
                ("a bulk sync peer reports a finalized block that differs from the one the cluster voted for", false)
            }
            Synced::TooLate => {
                self.counters.lost_too_late += 1;
                ("bulk sync peers report a finalized block that differs from the one this node rooted", false)
            }
        };
        self.out.push(Effect::Event(Event::Duplicate { slot, why: why.to_owned() }));
        has_room
    }

    /// Forgets what was gathered of a slot but not executed, to make room for a whole version. Nothing of it may stay
    /// in the ledger: parts of two versions make a dead block.
    fn forget_gathered(&mut self, slot: Slot, block_id: Option<Hash>) {
        if self.turbine.slot_status(slot).is_some() {
            self.throw_away(slot);
        }
        self.slots.renew(slot);
        let choose = Input::Choose { slot, block_id, lost: None, fetch: false };
        self.turbine(if self.turbine.is_chosen(slot) { choose } else { Input::Forget(slot) });
    }

    fn obey(&mut self, order: Order) {
        match order {
            Order::Replace(Replace { slot, block_id, proven }) => {
                self.replace(slot, block_id);
                self.consensus(sundog_tower::Input::Forgotten { slot, proven });
            }
            Order::FetchAgain(slot) => {
                self.throw_away(slot);
                self.turbine(Input::Forget(slot));
                self.consensus(sundog_tower::Input::Forgotten { slot, proven: false });
            }
        }
        self.check_reexecution();
    }

    /// Throws away what is here of a slot, and all that was built on it, and fetches the version with this block id, or
    /// any other version if the id is not known. What is built on it comes back if it is the right version after all:
    /// at once if a block that is still here was built on it, otherwise when such a block arrives.
    fn replace(&mut self, slot: Slot, block_id: Option<Hash>) {
        let gone = self.slots.subtree(slot);
        let mut needed = BTreeSet::new();
        for (child, parent, was_dead) in self.put_off_children(slot, &gone) {
            needed.insert(parent);
            if was_dead {
                self.consensus(sundog_tower::Input::Forgotten { slot: child, proven: false });
            }
        }
        for at in gone.iter().copied().filter(|at| *at != slot).chain([slot]) {
            let held = self.slots.get(at).and_then(|frozen| frozen.block_id);
            let lost = held.or_else(|| self.turbine.block_id(at));
            self.throw_away(at);
            let (block_id, lost) = if at == slot { (block_id, lost) } else { (None, None) };
            self.turbine(Input::Choose { slot: at, block_id, lost, fetch: at == slot || needed.contains(&at) });
        }
        self.lead_rooted();
        self.lead_again();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rig::{Rig, id_of};
    use solana_signer::Signer as _;
    use std::{sync::Arc, time::Duration};
    use sundog_turbine::{Status, repair::wire::Packet};
    use sundog_types::{
        Machine as _, Pubkey,
        peer::{Addresses, Peer, Version},
    };

    const OTHER: Hash = Hash::new_from_array([9; 32]);

    /// Blocks 1 to 6 in a line, of which the others voted for 3 and what is below.
    fn rig() -> Rig {
        let mut rig = Rig::new(&[1_000, 600, 400]);
        rig.execute(0, 1..=6);
        let (hash, id) = (rig.hash(3).expect("executed"), rig.node.slots.get(Slot::new(3)).and_then(|b| b.block_id));
        rig.vote(3, hash, id.expect("whole"));
        rig.events();
        rig
    }

    #[test]
    fn a_version_that_the_others_voted_for_takes_the_place_of_a_block_and_all_that_is_built_on_it() {
        let mut rig = rig();
        rig.vote(5, OTHER, OTHER);
        let (lost, reported) = rig.events();
        assert_eq!(lost, [5, 6]);
        assert!(reported[0].contains("voted for a different version"), "{reported:?}");
        assert!(rig.hash(4).is_some() && rig.hash(5).is_none() && rig.node.turbine.is_chosen(Slot::new(5)));
        assert_eq!(rig.node.disk.ledger.data_shreds(Slot::new(6)).expect("memory").len(), 0);
    }

    #[test]
    fn a_block_that_waits_for_its_parent_gives_way_to_a_chosen_version_that_is_nobodys_newest_vote() {
        let (mut rig, slot) = (rig(), Slot::new(9));
        let shreds = rig.version(9, 8, &[1; 900]);
        rig.node.turbine(Input::Synced { from: Pubkey::default(), shreds });
        rig.vote(9, OTHER, OTHER);
        assert!(rig.node.wanted().is_empty() && rig.node.turbine.block_id(slot).is_some());
        rig.node.check_versions();
        assert!(rig.node.turbine.is_chosen(slot) && rig.node.turbine.block_id(slot).is_none());
    }

    /// The slots that a node would ask a peer for now.
    fn asked_for(rig: &mut Rig) -> BTreeSet<Slot> {
        let peer = Peer {
            identity: rig.keys[0].0.pubkey(),
            addresses: Addresses { serve_repair: Some(([127, 0, 0, 1], 9).into()), ..Addresses::default() },
            stake: 1,
            last_seen: rig.now,
            shred_version: rig.node.config.shred_version,
            version: Version::default(),
            outset_us: 0,
            lowest_slot: Slot::ZERO,
        };
        let (turbine, mut out) = (&mut rig.node.turbine, Vec::new());
        turbine.handle(rig.now, Input::Peers(Arc::new(vec![peer])), &mut out);
        turbine.handle_timeout(rig.now.after(Duration::from_secs(1)), &mut out);
        let request = |effect| match effect {
            sundog_turbine::Effect::SendRepair { bytes, .. } => Packet::decode(&bytes).ok(),
            _ => None,
        };
        let slot = |packet| if let Packet::Request(request, _) = packet { Some(request.ask.slot()) } else { None };
        out.into_iter().filter_map(request).filter_map(slot).collect()
    }

    #[test]
    fn what_a_block_that_stays_was_built_on_is_fetched_as_well() {
        for has_child in [false, true] {
            let mut rig = rig();
            if has_child {
                // It is built on another version of 6, so that it is dead here.
                let shreds = rig.version(7, 6, &[1; 900]);
                rig.node.turbine(Input::Synced { from: Pubkey::default(), shreds });
                rig.settle();
                rig.node.mark_dead(Slot::new(7), "built on another parent".to_owned());
            }
            rig.vote(5, OTHER, OTHER);
            let asked = asked_for(&mut rig);
            assert!(asked.contains(&Slot::new(5)), "{asked:?}");
            assert_eq!(asked.contains(&Slot::new(6)), has_child, "{asked:?}");
        }
    }

    #[test]
    fn what_bulk_sync_brings_is_judged_by_votes() {
        let mut rig = rig();
        assert!(!rig.node.make_room_for(Slot::new(3), Some(OTHER)), "the votes are signed");
        rig.settle();
        let (lost, reported) = rig.events();
        assert!(lost.is_empty() && reported[0].contains("from the one the cluster voted for"), "{reported:?}");
        assert!(rig.node.make_room_for(Slot::new(5), Some(OTHER)));
        rig.settle();
        let (lost, reported) = rig.events();
        assert!(lost == [5, 6] && reported[0].contains("replacing ours"), "{lost:?} {reported:?}");
        assert!(!rig.node.make_room_for(Slot::ZERO, Some(OTHER)));
        assert_eq!(rig.node.counters.lost_too_late, 1);
    }

    #[test]
    fn what_was_gathered_and_not_executed_makes_room_whatever_was_chosen_before() {
        let (mut rig, slot) = (rig(), Slot::new(9));
        for chosen in [false, true] {
            let (here, there) = (rig.version(9, 8, &[1; 900]), rig.version(9, 8, &[2; 900]));
            let synced = |shreds: &[_]| Input::Synced { from: Pubkey::default(), shreds: shreds.to_vec() };
            rig.node.turbine(synced(&here[..4]));
            assert_eq!(rig.node.turbine.slot_status(slot), Some(Status::Gathering));
            if chosen {
                rig.node.turbine(Input::Choose { slot, block_id: Some(OTHER), lost: None, fetch: false });
            }
            assert!(rig.node.make_room_for(slot, Some(id_of(&there))));
            rig.node.turbine(synced(&there));
            assert_eq!(rig.node.turbine.block_id(slot), Some(id_of(&there)), "chosen before: {chosen}");
            rig.node.throw_away(slot);
            rig.node.turbine(Input::Forget(slot));
        }
        rig.settle();
        assert_eq!(rig.events().0, [0; 0], "nothing was executed");
    }

    #[test]
    fn a_dead_block_that_was_voted_for_or_that_peers_agree_on_is_fetched_again() {
        let (mut rig, slot) = (rig(), Slot::new(9));
        let block = rig.version(9, 8, &[1; 900]);
        for voted in [true, false] {
            rig.node.turbine(Input::Synced { from: Pubkey::default(), shreds: block.clone() });
            rig.settle();
            rig.node.mark_dead(slot, "built on another parent".to_owned());
            assert!(rig.node.slots.is_dead(slot) && rig.node.turbine.slot_status(slot).is_some());
            if voted {
                rig.vote(9, OTHER, id_of(&block));
            } else {
                rig.node.ancestors_agreed(&[(slot, OTHER)]);
            }
            rig.settle();
            assert!(!rig.node.slots.is_dead(slot) && rig.node.turbine.slot_status(slot).is_none(), "voted: {voted}");
        }
    }
}
