//! The Merkle roots that leaders are known to have signed, and the shreds that wait for such a check: one for each FEC
//! set. Verified roots are kept where unverified shreds cannot affect them.

use crate::{
    metrics::{DropReason, Refusal},
    ports::VerifyItem,
    set_id::SetId,
    waiting::{Candidate, Check, Offered, Settled, Waiting, bytes_max},
};
use sundog_types::{
    Pubkey, Slot,
    bounded::{BoundedMap, Evict},
    shred::{DropReason as ShredDrop, Parsed, VerifiedRoot},
};

/// Shreds that may wait for a verification: some 12 MB, more than a second's worth of a busy cluster.
pub const WAITING_MAX: usize = 8_192;
/// Checks that may be under way: 50 ms of one core, which is the most that a flood delays honest shreds.
pub const CHECKS_MAX: usize = 1_024;
/// FEC sets whose verified roots are remembered: some 20 MB. Full: the set farthest from the root is forgotten, and is
/// verified again when more of it comes.
pub const VERIFIED_MAX: usize = 65_536;
/// Signed versions of a set that are accepted: two roots prove that a leader equivocates, and one may be signed twice.
const VERSIONS_MAX: usize = 3;
/// Bytes of a remembered set: its entry in the map, and its roots.
const VERIFIED_BYTES: usize = 64 + VERSIONS_MAX * size_of::<VerifiedRoot>();
pub(crate) const CHECKS_BYTES_MAX: usize = bytes_max(WAITING_MAX, CHECKS_MAX) + VERIFIED_MAX * VERIFIED_BYTES;

/// One signature check for each FEC set.
#[derive(Debug)]
pub(crate) struct Checks {
    pub(crate) waiting: Waiting<Parsed>,
    verified: BoundedMap<SetId, Vec<VerifiedRoot>>,
}

impl Checks {
    pub(crate) fn new(waiting_max: usize) -> Self {
        Self {
            waiting: Waiting::new(0, waiting_max, waiting_max.min(CHECKS_MAX)),
            verified: BoundedMap::new(VERIFIED_MAX, Evict::Highest),
        }
    }

    pub(crate) fn held_bytes(&self) -> usize {
        self.waiting.held_bytes() + VERIFIED_BYTES * self.verified.len()
    }

    /// Takes a shred. Before its Merkle path is hashed come the checks that cost nothing: whether its signature is
    /// already verified, and if not, whether there is room to wait.
    pub(crate) fn offer(&mut self, candidate: Candidate<Parsed>, leader: Pubkey) -> Result<Offered, Refusal> {
        let (set, signature) = (candidate.set, candidate.shred.signature());
        let roots = self.verified.get(&set).map_or(&[][..], Vec::as_slice);
        if let Some(root) = roots.iter().find(|root| root.signature() == signature) {
            // A signature is valid for one root only.
            return candidate.shred.trust(root).map(Offered::Trusted).map_err(|_| ShredDrop::BadProof.into());
        }
        if roots.len() >= VERSIONS_MAX {
            return Err(DropReason::TooManyVersions.into());
        }
        if !self.waiting.has_room(candidate.share, set, signature) {
            return Err(DropReason::WaitingFull.into());
        }
        let root = candidate.shred.merkle_root().map_err(|_| ShredDrop::BadProof)?;
        self.waiting.wait(candidate, VerifyItem { leader, root, signature })
    }

    pub(crate) fn settle(&mut self, id: u64, valid: bool) -> Settled {
        let Some(Check { key: (.., leader), shreds, .. }) = self.waiting.end(id) else { return Vec::new() };
        let sign = |Candidate { shred, how, .. }: Candidate<Parsed>| {
            let signed = shred.verify(&leader, |_, _, _| valid).map_err(|_| ShredDrop::BadSignature)?;
            Ok((signed, how))
        };
        let settled: Settled = shreds.into_iter().map(sign).collect();
        if let Some(Ok((signed, _))) = settled.first() {
            self.remember(signed.verified_root());
        }
        settled
    }

    /// Remembers a root so that no other shred of its set needs a check.
    fn remember(&mut self, root: VerifiedRoot) {
        let set = SetId { slot: root.slot(), index: root.fec_set_index() };
        if let Some(roots) = self.verified.get_or_insert_with(set, Vec::new)
            && roots.len() < VERSIONS_MAX
            && !roots.contains(&root)
        {
            roots.push(root);
        }
    }

    /// Forgets the verified roots of a slot.
    pub(crate) fn forget(&mut self, slot: Slot) {
        while let Some(set) = self.verified.range(SetId::all_of(slot)).next().map(|(set, _)| *set) {
            self.verified.remove(&set);
        }
    }

    /// Forgets the verified roots of the root slot and of those below it. Shreds that wait for a check there are
    /// dropped when it finishes: until then they keep their place, so that the limit on checks under way holds.
    pub(crate) fn set_root(&mut self, root: Slot) {
        self.verified.keep_from(&SetId::first_of(root.next()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{gather::timeline::How, ports::Sender, shares::Share, shredder::Shredder};
    use solana_keypair::Keypair;
    use sundog_types::{
        Hash,
        shred::{Shred, signature_holds},
        sign::{Identity, Sign as _, Verifier},
    };

    fn leader() -> Identity {
        Identity::new(Keypair::new_from_array([1; 32]))
    }

    fn set(slot: u64, fill: u8) -> Vec<Shred<Parsed>> {
        let (slot, parent) = (Slot::new(slot), Slot::new(slot - 1));
        let mut shredder = Shredder::new(slot, parent, 7, Hash::default()).unwrap();
        let sets = shredder.shred(&[fill; 2_000], 0, true, &leader()).unwrap();
        sets[0].data.iter().map(|shred| parse(shred.payload().to_vec())).collect()
    }

    fn parse(bytes: Vec<u8>) -> Shred<Parsed> {
        Shred::raw(bytes.into()).parse().unwrap()
    }

    /// A shred with a signature that the leader never made.
    fn forge(shred: &Shred<Parsed>, number: u32) -> Shred<Parsed> {
        let mut bytes = shred.payload().to_vec();
        bytes[..4].copy_from_slice(&number.to_le_bytes());
        parse(bytes)
    }

    fn peer(number: u8) -> Share {
        Share::Staked(Pubkey::new_from_array([number; 32]))
    }

    fn offer(checks: &mut Checks, shred: &Shred<Parsed>, share: Share) -> Result<Offered, Refusal> {
        let how = How::Turbine { layer: 0, from: Sender::Peer(Pubkey::default()) };
        let (set, id) = (SetId::of(shred.view()), shred.id());
        checks.offer(Candidate { set, id, shred: shred.clone(), how, share }, leader().identity())
    }

    #[test]
    fn verified_roots_are_bounded_and_the_farthest_is_forgotten() {
        let mut checks = Checks::new(8);
        checks.verified = BoundedMap::new(100, Evict::Highest);
        let signed = |slot| set(slot, 1).swap_remove(0).verify(&leader().identity(), signature_holds).unwrap();
        let root = signed(5).verified_root();
        // These entries for other slots all hold the same root.
        for slot in 0..100 {
            checks.verified.insert(SetId::first_of(Slot::new(10 + slot)), vec![root]);
        }
        checks.remember(root);
        assert_eq!(checks.verified.len(), 100);
        assert!(checks.verified.contains_key(&SetId::first_of(Slot::new(5))));
        checks.remember(signed(1_000_000).verified_root());
        assert!(!checks.verified.contains_key(&SetId::first_of(Slot::new(1_000_000))));
        checks.set_root(Slot::new(110));
        assert!(checks.verified.is_empty());
    }

    #[test]
    fn a_check_that_fails_releases_nothing_and_one_that_is_unknown_changes_nothing() {
        let mut checks = Checks::new(8);
        let shred = set(5, 1).swap_remove(0);
        let Ok(Offered::Ask(id, item)) = offer(&mut checks, &shred, peer(1)) else {
            panic!("the first shred of a set is checked");
        };
        assert!(item.check(&Verifier::without_memory()));
        assert!(offer(&mut checks, &shred, peer(1)).is_err(), "it waits already");
        let refused = checks.settle(id, false).into_iter().map(|settled| settled.map(|_| ()));
        assert_eq!(refused.collect::<Vec<_>>(), [Err(ShredDrop::BadSignature.into())]);
        assert_eq!((checks.waiting.len(), checks.settle(id, true).len()), (0, 0));
        assert!(matches!(offer(&mut checks, &shred, peer(1)), Ok(Offered::Ask(..))));
    }

    #[test]
    fn a_flood_of_forged_signatures_leaves_honest_sets_their_place() {
        let mut checks = Checks::new(WAITING_MAX);
        let near = set(5, 1);
        let honest = set(9, 2);
        let Ok(Offered::Ask(id, _)) = offer(&mut checks, &honest[0], peer(1)) else { panic!("room") };
        let mut under_way = 1;
        for number in 0..3_000 {
            for (sender, share) in [Share::Udp, Share::Unstaked, peer(66)].into_iter().enumerate() {
                let forged = forge(&near[number as usize % 32], number * 3 + sender as u32);
                under_way += usize::from(offer(&mut checks, &forged, share).is_ok());
            }
        }
        assert_eq!(checks.waiting.under_way(), under_way);
        assert!(under_way < CHECKS_MAX, "{under_way}");
        for shred in &honest[1..] {
            assert!(matches!(offer(&mut checks, shred, peer(1)), Ok(Offered::Waits)), "the set waits on");
        }
        for slot in 100..110 {
            let found = offer(&mut checks, &set(slot, 3)[0], peer(2));
            assert!(matches!(found, Ok(Offered::Ask(..))), "other honest senders find room");
        }
        assert_eq!(checks.settle(id, true).iter().flatten().count(), honest.len());
        assert!(checks.held_bytes() < 4 << 20);
    }

    #[test]
    fn a_known_signature_under_another_body_costs_no_check() {
        let mut checks = Checks::new(8);
        let shreds = set(5, 1);
        let Ok(Offered::Ask(id, _)) = offer(&mut checks, &shreds[0], peer(1)) else { panic!("room") };
        checks.settle(id, true);
        assert!(matches!(offer(&mut checks, &shreds[1], peer(1)), Ok(Offered::Trusted(_))));
        let mut bytes = shreds[2].payload().to_vec();
        bytes[200] ^= 1;
        let refused = offer(&mut checks, &parse(bytes), peer(1)).map(|_| ());
        assert_eq!(refused, Err(ShredDrop::BadProof.into()));
        assert_eq!(checks.waiting.len(), 0);
    }
}
