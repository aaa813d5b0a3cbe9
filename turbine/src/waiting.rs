//! Shreds that wait until the pool has checked a signature.
//!
//! An attacker can invent a new root and signature for each forged shred, and so decides how many checks wait. Two
//! limits bound that: one for shreds, one for checks under way. Both are divided between senders (`Shares`), and a
//! shred whose sender has used up its share is refused: **nothing that waits is evicted**, neither for nearer slots nor
//! for more senders.

use crate::{
    gather::timeline::How,
    metrics::{DropReason, Refusal},
    ports::VerifyItem,
    set_id::SetId,
    shares::{Share, Shares},
};
use std::collections::BTreeMap;
use sundog_types::{
    Hash, Pubkey, Signature,
    shred::{Shred, ShredId, Signed},
};

/// Bytes of a waiting shred, and of a check.
const SHRED_BYTES: usize = 1_228 + size_of::<Candidate<Signed>>() + 96;
const CHECK_BYTES: usize = size_of::<Check<Signed>>() + 256;

/// The most bytes held with this room for shreds and checks.
pub(crate) const fn bytes_max(shreds: usize, checks: usize) -> usize {
    shreds * SHRED_BYTES + checks * CHECK_BYTES
}

/// A shred that needs a valid signature.
#[derive(Debug)]
pub(crate) struct Candidate<S> {
    pub(crate) set: SetId,
    pub(crate) id: ShredId,
    pub(crate) shred: Shred<S>,
    pub(crate) how: How,
    pub(crate) share: Share,
}

/// What happens to a candidate.
#[derive(Debug)]
pub(crate) enum Offered {
    /// Its signature is already verified.
    Trusted(Shred<Signed>),
    /// It waits, and this signature must be checked.
    Ask(u64, VerifyItem),
    /// It waits for a check that is under way.
    Waits,
}

/// The shreds that a check released, each with how it came, or why it is refused.
pub(crate) type Settled = Vec<Result<(Shred<Signed>, How), Refusal>>;

/// What is checked: a signature, the root, and who should have signed.
type Key = (SetId, Signature, Hash, Pubkey);

/// A check that is under way, and the shreds that wait for it.
#[derive(Debug)]
pub(crate) struct Check<S> {
    pub(crate) key: Key,
    /// The sender of the first shred pays for the check.
    share: Share,
    pub(crate) shreds: Vec<Candidate<S>>,
}

/// The waiting shreds, and the checks that they wait for.
#[derive(Debug)]
pub(crate) struct Waiting<S> {
    next_id: u64,
    under_way: BTreeMap<u64, Check<S>>,
    ids: BTreeMap<Key, u64>,
    shreds: Shares,
    checks: Shares,
}

impl<S> Waiting<S> {
    /// Room for so many shreds and checks. The checks are numbered from `first_id`.
    pub(crate) fn new(first_id: u64, shreds: usize, checks: usize) -> Self {
        let (shreds, checks) = (Shares::new(shreds), Shares::new(checks));
        Self { next_id: first_id, under_way: BTreeMap::new(), ids: BTreeMap::new(), shreds, checks }
    }

    /// How many shreds wait.
    pub(crate) fn len(&self) -> usize {
        self.shreds.used()
    }

    pub(crate) fn under_way(&self) -> usize {
        self.checks.used()
    }

    pub(crate) fn check_invariants(&self) {
        self.shreds.check_invariants();
        self.checks.check_invariants();
        let checks = self.under_way.len();
        assert_eq!(self.ids.len(), checks, "turbine: each signature check must be indexed by its key");
        assert_eq!(self.checks.used(), checks, "turbine: each signature check must count against a share");
        assert!(self.len() >= checks, "turbine: each signature check must have a shred that waits for it");
        assert!(self.len() == 0 || checks > 0, "turbine: a shred may wait only for a check that is under way");
    }

    pub(crate) fn held_bytes(&self) -> usize {
        bytes_max(self.len(), self.under_way())
    }

    /// Whether there is room for a shred with this signature, as far as can be said before its root is known.
    pub(crate) fn has_room(&self, share: Share, set: SetId, signature: Signature) -> bool {
        let with = |byte| (set, signature, Hash::new_from_array([byte; 32]), Pubkey::new_from_array([byte; 32]));
        let may_join = || self.ids.range(with(0)..=with(0xff)).next().is_some();
        self.shreds.has_room(share) && (self.checks.has_room(share) || may_join())
    }

    /// Lets a shred wait until this signature is checked.
    pub(crate) fn wait(&mut self, candidate: Candidate<S>, item: VerifyItem) -> Result<Offered, Refusal> {
        let (share, key) = (candidate.share, (candidate.set, item.signature, item.root, item.leader));
        if !self.shreds.has_room(share) {
            return Err(DropReason::WaitingFull.into());
        }
        if let Some(check) = self.ids.get(&key).and_then(|id| self.under_way.get_mut(id)) {
            if check.shreds.iter().any(|other| other.id == candidate.id) {
                return Err(DropReason::Seen.into());
            }
            self.shreds.take(share);
            check.shreds.push(candidate);
            return Ok(Offered::Waits);
        }
        if !self.checks.has_room(share) {
            return Err(DropReason::WaitingFull.into());
        }
        self.shreds.take(share);
        self.checks.take(share);
        let id = self.next_id;
        self.next_id += 1;
        self.ids.insert(key, id);
        self.under_way.insert(id, Check { key, share, shreds: vec![candidate] });
        Ok(Offered::Ask(id, item))
    }

    pub(crate) fn end(&mut self, id: u64) -> Option<Check<S>> {
        let check = self.under_way.remove(&id)?;
        self.ids.remove(&check.key);
        self.checks.give_back(check.share);
        check.shreds.iter().for_each(|candidate| self.shreds.give_back(candidate.share));
        Some(check)
    }
}
