//! Checks who passed on resigned shreds (protocol/shreds.md#retransmitter): a node that knows its tree parent accepts
//! such shreds only with the parent's signature.

use crate::{
    metrics::{DropReason, Refusal},
    ports::VerifyItem,
    set_id::SetId,
    waiting::{Candidate, Check, Offered, Settled, Waiting, bytes_max},
};
use sundog_types::{
    Hash, Pubkey, Signature, Slot,
    bounded::{BoundedMap, Evict},
    shred::Signed,
};

/// Shreds that may wait for this check. They belong to the last FEC sets of blocks, and their leader's signature is
/// already verified. The room is divided between senders as for leaders' signatures.
pub const RELAY_WAITING_MAX: usize = 1_024;
/// Parents' signatures that are remembered: some 3 MB; a block has up to 64. Full: the slot farthest from the root is
/// forgotten, and its next shred is checked again.
pub const RELAYS_MAX: usize = 16_384;
/// The first id of these checks. Ids below it belong to checks of leaders' signatures.
const FIRST_ID: u64 = 1 << 63;
/// Bytes of a remembered signature.
const RELAY_BYTES: usize = 44 + 96 + 64;
pub(crate) const RELAY_BYTES_MAX: usize = RELAYS_MAX * RELAY_BYTES + bytes_max(RELAY_WAITING_MAX, RELAY_WAITING_MAX);

/// Retransmitters' signatures that are verified or being checked.
#[derive(Debug)]
pub(crate) struct Relays {
    pub(crate) waiting: Waiting<Signed>,
    /// By set, and by the node that should have passed it on.
    good: BoundedMap<(SetId, Pubkey), (Hash, Signature)>,
}

impl Relays {
    pub(crate) fn new() -> Self {
        Self {
            waiting: Waiting::new(FIRST_ID, RELAY_WAITING_MAX, RELAY_WAITING_MAX),
            good: BoundedMap::new(RELAYS_MAX, Evict::Highest),
        }
    }

    /// Whether this id belongs to a check of a leader's signature instead of a retransmitter's.
    pub(crate) const fn is_leader_check(id: u64) -> bool {
        id < FIRST_ID
    }

    /// Takes a shred that `parent` should have passed on.
    pub(crate) fn offer(&mut self, candidate: Candidate<Signed>, parent: Pubkey) -> Result<Offered, Refusal> {
        let signature = candidate.shred.retransmitter_signature().ok_or(DropReason::BadRetransmitter)?;
        let root = candidate.shred.merkle_root();
        if self.good.get(&(candidate.set, parent)) == Some(&(root, signature)) {
            return Ok(Offered::Trusted(candidate.shred));
        }
        self.waiting.wait(candidate, VerifyItem { leader: parent, root, signature })
    }

    pub(crate) fn settle(&mut self, id: u64, valid: bool) -> Settled {
        let Some(Check { key: (set, signature, root, parent), shreds, .. }) = self.waiting.end(id) else {
            return Vec::new();
        };
        if valid {
            self.good.insert((set, parent), (root, signature));
        }
        let release = |Candidate { shred, how, .. }| match valid {
            true => Ok((shred, how)),
            false => Err(DropReason::BadRetransmitter.into()),
        };
        shreds.into_iter().map(release).collect()
    }

    pub(crate) fn set_root(&mut self, root: Slot) {
        self.good.keep_from(&(SetId::first_of(root.next()), Pubkey::default()));
    }

    pub(crate) fn held_bytes(&self) -> usize {
        self.good.len() * RELAY_BYTES + self.waiting.held_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Shredder, gather::timeline::How, ports::Sender, shares::Share};
    use solana_keypair::Keypair;
    use sundog_types::{
        shred::Shred,
        sign::{Identity, Sign as _, Verifier},
    };

    fn node(number: u8) -> Identity {
        Identity::new(Keypair::new_from_array([number; 32]))
    }

    fn set(slot: u64) -> Vec<Shred<Signed>> {
        let (slot, parent) = (Slot::new(slot), Slot::new(slot - 1));
        let mut shredder = Shredder::new(slot, parent, 7, Hash::default()).unwrap();
        shredder.shred(&[1], 0, true, &node(1)).unwrap().swap_remove(0).data
    }

    fn offer(relays: &mut Relays, shred: Shred<Signed>, parent: Pubkey) -> Result<Offered, Refusal> {
        let how = How::Turbine { layer: 0, from: Sender::Peer(Pubkey::new_from_array([2; 32])) };
        let (set, id) = (SetId::of(shred.view()), shred.id());
        relays.offer(Candidate { set, id, shred, how, share: Share::Unstaked }, parent)
    }

    #[test]
    fn a_parents_signature_is_checked_once_for_a_set() {
        let (mut relays, parent) = (Relays::new(), node(2).identity());
        let shreds: Vec<_> = set(5).into_iter().map(|shred| shred.resign(&node(2))).collect();
        let Ok(Offered::Ask(id, item)) = offer(&mut relays, shreds[0].clone(), parent) else { panic!("unknown yet") };
        assert!(!Relays::is_leader_check(id) && item.check(&Verifier::without_memory()));
        assert!(matches!(offer(&mut relays, shreds[1].clone(), parent), Ok(Offered::Waits)));
        assert_eq!(offer(&mut relays, shreds[1].clone(), parent).map(|_| ()), Err(DropReason::Seen.into()));
        assert_eq!(relays.settle(id, true).len(), 2);
        assert!(matches!(offer(&mut relays, shreds[2].clone(), parent), Ok(Offered::Trusted(_))));
        let other = shreds[3].clone().resign(&node(3));
        assert!(matches!(offer(&mut relays, other, parent), Ok(Offered::Ask(..))), "another's signature is checked");
        relays.set_root(Slot::new(5));
        assert!(relays.good.is_empty());
    }

    #[test]
    fn what_is_remembered_and_what_waits_is_bounded() {
        let (mut relays, parent) = (Relays::new(), node(2).identity());
        relays.good = BoundedMap::new(2, Evict::Highest);
        for slot in 5..9 {
            let shred = set(slot).swap_remove(0).resign(&node(2));
            let Ok(Offered::Ask(id, _)) = offer(&mut relays, shred, parent) else { panic!("unknown") };
            relays.settle(id, true);
        }
        assert_eq!(relays.good.keys().map(|key| key.0.slot.get()).collect::<Vec<_>>(), [5, 6]);
        relays.waiting = Waiting::new(FIRST_ID, 9, 9);
        let shred = set(50).swap_remove(0);
        let asked = (10..30).filter(|number| offer(&mut relays, shred.clone().resign(&node(*number)), parent).is_ok());
        assert_eq!(asked.count(), 3);
        assert_eq!(relays.waiting.len(), 3);
        assert!(relays.held_bytes() <= RELAY_BYTES_MAX);
    }
}
