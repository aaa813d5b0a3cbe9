//! Holds shreds while the thread pool checks their signature.
//!
//! An attacker can invent a new root and signature for every forged shred, so both the shreds and the checks are
//! limited, and each sender gets only a share of either limit. A shred beyond its sender's share is dropped. Nothing in
//! the queue is ever evicted, because we cannot tell yet which shreds are honest.

use super::shares::{Share, Shares};
use crate::{ArrivalPath, DropReason, Refusal, VerifyItem, set_id::SetId};
use std::collections::BTreeMap;
use sundog_types::{
    Hash, Pubkey, Signature,
    shred::{Shred, ShredId, Signed, variant::CODE_SHRED_SIZE},
};

/// The checks in flight, with the shreds that wait for each. `S` is how far those shreds are already verified.
pub(super) struct VerifyQueue<S> {
    next_id: u64,
    checks: BTreeMap<u64, Check<S>>,
    ids: BTreeMap<CheckKey, u64>,
    shred_shares: Shares,
    check_shares: Shares,
}

/// Shreds that agree on all of these share one check. The field order lets [`VerifyQueue::has_room`] search by set and
/// signature alone.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CheckKey {
    pub(super) set: SetId,
    pub(super) signature: Signature,
    pub(super) root: Hash,
    pub(super) signer: Pubkey,
}

struct Check<S> {
    key: CheckKey,
    /// The sender of the first shred pays for the check.
    share: Share,
    shreds: Vec<Unverified<S>>,
}

/// A shred with a signature that we have yet to verify.
pub(crate) struct Unverified<S> {
    pub(crate) set: SetId,
    pub(crate) id: ShredId,
    pub(crate) shred: Shred<S>,
    pub(crate) source: ArrivalPath,
    pub(crate) share: Share,
}

/// What happened to a shred that was not dropped.
pub(super) enum Admission {
    /// Its signature was cached, so it skips the queue.
    Verified(Shred<Signed>),
    /// It waits for a new check with this id, which the caller must send to the pool.
    Started(u64, VerifyItem),
    /// It waits for a check that is already in flight.
    Joined,
}

impl<S> VerifyQueue<S> {
    pub(super) fn new(first_id: u64, shreds_max: usize, checks_max: usize) -> Self {
        let shred_shares = Shares::new(shreds_max);
        let check_shares = Shares::new(checks_max);
        Self {
            next_id: first_id,
            checks: BTreeMap::new(),
            ids: BTreeMap::new(),
            shred_shares,
            check_shares,
        }
    }

    /// Whether [`Self::push`] might succeed. This does not need the shred's Merkle root, which is costly to compute.
    pub(super) fn has_room(&self, share: Share, set: SetId, signature: Signature) -> bool {
        // A shred that joins a check needs no room for a new one. The range covers every root and signer.
        let bound = |byte| CheckKey {
            set,
            signature,
            root: Hash::new_from_array([byte; 32]),
            signer: Pubkey::new_from_array([byte; 32]),
        };
        let may_join = || self.ids.range(bound(0)..=bound(0xff)).next().is_some();

        self.shred_shares.has_room(share) && (self.check_shares.has_room(share) || may_join())
    }

    /// Queues a shred until `item` is checked.
    pub(super) fn push(&mut self, shred: Unverified<S>, item: VerifyItem) -> Result<Admission, Refusal> {
        let share = shred.share;
        if !self.shred_shares.has_room(share) {
            return Err(DropReason::WaitingFull.into());
        }

        let key = CheckKey {
            set: shred.set,
            signature: item.signature,
            root: item.root,
            signer: item.leader,
        };
        if let Some(check) = self.ids.get(&key).and_then(|id| self.checks.get_mut(id)) {
            if check.shreds.iter().any(|other| other.id == shred.id) {
                return Err(DropReason::Seen.into());
            }
            self.shred_shares.take(share);
            check.shreds.push(shred);
            return Ok(Admission::Joined);
        }

        if !self.check_shares.has_room(share) {
            return Err(DropReason::WaitingFull.into());
        }
        self.shred_shares.take(share);
        self.check_shares.take(share);

        let id = self.next_id;
        self.next_id += 1;
        self.ids.insert(key, id);
        let check = Check {
            key,
            share,
            shreds: vec![shred],
        };
        self.checks.insert(id, check);
        Ok(Admission::Started(id, item))
    }

    /// Removes a check, and returns what was checked and the shreds that waited for it.
    pub(super) fn finish(&mut self, id: u64) -> Option<(CheckKey, Vec<Unverified<S>>)> {
        let check = self.checks.remove(&id)?;
        self.ids.remove(&check.key);

        self.check_shares.release(check.share);
        for shred in &check.shreds {
            self.shred_shares.release(shred.share);
        }
        Some((check.key, check.shreds))
    }

    /// The number of waiting shreds.
    pub(super) fn len(&self) -> usize {
        self.shred_shares.used()
    }

    /// The number of checks in flight.
    pub(super) fn in_flight(&self) -> usize {
        self.check_shares.used()
    }

    pub(super) fn held_bytes(&self) -> usize {
        bytes_for(self.len(), self.in_flight())
    }

    pub(super) fn check_invariants(&self) {
        self.shred_shares.check_invariants();
        self.check_shares.check_invariants();

        let checks = self.checks.len();
        assert_eq!(
            self.ids.len(),
            checks,
            "turbine: each signature check must be indexed by its key"
        );
        assert_eq!(
            self.in_flight(),
            checks,
            "turbine: each signature check must count against a share"
        );
        assert!(
            self.len() >= checks,
            "turbine: each signature check must have a shred that waits for it"
        );
        assert!(
            self.len() == 0 || checks > 0,
            "turbine: a shred may wait only for a check that is under way"
        );
    }
}

/// Estimates the memory of a queue, with an allowance for the overhead of its maps.
pub(super) const fn bytes_for(shreds: usize, checks: usize) -> usize {
    shreds * (CODE_SHRED_SIZE + size_of::<Unverified<Signed>>() + 96) + checks * (size_of::<Check<Signed>>() + 256)
}
