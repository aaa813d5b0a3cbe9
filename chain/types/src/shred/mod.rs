//! The shred format: how a piece of a block is encoded, and how its bytes become trusted.
//!
//! ```text
//!   Bytes --> Raw --parse--> Shred<Parsed> --verify, trust--> Shred<Signed>
//!      \                                                          ^
//!       View (fields at fixed places) --> filter                 seal (whole sets: made or recovered)
//! ```
//!
//! A [`Shred`] is a handle on bytes: cloning it copies no payload, parsing allocates nothing.

pub mod bare;
mod drop;
pub mod filter;
mod gates;
pub mod merkle;
pub mod seal;
pub mod variant;
pub mod wire;

pub use drop::DropReason;
pub use filter::{FilterContext, filter, highest_slot};
pub use gates::{Gate, Gates};
pub use variant::{Kind, MAX_SHREDS_PER_SLOT, SHREDS_PER_KIND, ShredId, Variant};
pub use wire::{CodeHeader, CommonHeader, DataHeader, Fields, View};

/// Checks a leader's or retransmitter's signature as the network does: by strict Ed25519.
pub use crate::sign::verify as signature_holds;

use crate::{
    FecSetIndex, Hash, Pubkey, Signature, Slot,
    sign::{Sign, SignRole},
};
use bytes::{Bytes, BytesMut};
use std::{
    ops::{Deref, Range},
    sync::OnceLock,
};
use variant::DATA_HEADERS;
use wire::{DATA_COMPLETE, LAST_IN_SLOT};

/// The most code shreds in a set (protocol/turbine.md#fec-sets).
const MAX_CODE_PER_SET: u16 = 256;

/// A shred: its [fields](Fields), with a type that says what was checked about them.
#[derive(Clone, Debug)]
pub struct Shred<S> {
    fields: Fields<Bytes>,
    state: S,
}

/// Bytes that may be a shred. Nothing has been checked.
#[derive(Clone, Debug)]
pub struct Raw(Bytes);

/// The fields are valid and consistent. Anybody can have made it.
#[derive(Clone, Debug)]
pub struct Parsed {
    /// Computed on first use.
    root: OnceLock<Option<Hash>>,
}

/// The leader of its slot signed the Merkle root that it hashes to.
#[derive(Clone, Copy, Debug)]
pub struct Signed {
    root: Hash,
}

impl<S> Deref for Shred<S> {
    type Target = Fields<Bytes>;

    fn deref(&self) -> &Fields<Bytes> {
        &self.fields
    }
}

impl<S> Shred<S> {
    /// A view of its fields.
    #[must_use]
    pub fn view(&self) -> View<'_> {
        Fields {
            bytes: &self.fields.bytes,
            variant: self.fields.variant,
        }
    }

    /// Its bytes, without a repair nonce.
    #[must_use]
    pub fn payload(&self) -> &Bytes {
        &self.fields.bytes
    }

    /// Its part of the entry batch; empty for a code shred.
    #[must_use]
    pub fn data(&self) -> &[u8] {
        &self.payload()[self.data_range()]
    }

    /// Like [`Shred::data`], but shares the buffer.
    #[must_use]
    pub fn data_bytes(&self) -> Bytes {
        self.payload().slice(self.data_range())
    }

    /// Its index among the leaves of its set: data first, then code.
    ///
    /// # Panics
    /// Never: parsing refuses a shred whose index lies before its set.
    #[must_use]
    pub fn leaf_index(&self) -> usize {
        self.fields
            .leaf_index()
            .expect("parsing refuses a shred before its set")
    }

    /// Returns the bytes and drops what the type says about them.
    #[must_use]
    pub fn into_payload(self) -> Bytes {
        self.fields.bytes
    }

    fn data_range(&self) -> Range<usize> {
        match self.kind() {
            Kind::Data => DATA_HEADERS..self.data_end(),
            Kind::Code => 0..0,
        }
    }
}

/// A Merkle root that a leader is known to have signed. Only a verification (or the signing itself) creates one. With
/// it, the other shreds of the set need no signature check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VerifiedRoot {
    slot: Slot,
    fec_set_index: FecSetIndex,
    root: Hash,
    signature: Signature,
}

impl VerifiedRoot {
    /// The slot whose leader signed the root.
    #[must_use]
    pub fn slot(&self) -> Slot {
        self.slot
    }

    /// The FEC set that the root belongs to.
    #[must_use]
    pub fn fec_set_index(&self) -> FecSetIndex {
        self.fec_set_index
    }

    /// The Merkle root of the set.
    #[must_use]
    pub fn root(&self) -> Hash {
        self.root
    }

    /// The leader's signature of the root.
    #[must_use]
    pub fn signature(&self) -> Signature {
        self.signature
    }
}

impl Shred<Parsed> {
    /// Wraps a datagram, or the part of one that may be a shred.
    #[must_use]
    pub fn raw(payload: Bytes) -> Raw {
        Raw(payload)
    }
}

impl Raw {
    /// Checks everything that can be checked without hashing (protocol/turbine.md#filter). Bytes after the shred are cut
    /// off.
    ///
    /// # Errors
    /// The first error found.
    pub fn parse(self) -> Result<Shred<Parsed>, DropReason> {
        let view = View::read(&self.0)?;
        if view.index().get() >= MAX_SHREDS_PER_SLOT {
            return Err(DropReason::IndexTooHigh);
        }
        match view.kind() {
            Kind::Data => check_data(view)?,
            Kind::Code => check_code(view)?,
        }
        let variant = view.variant();
        let mut bytes = self.0;
        bytes.truncate(variant.size());
        Ok(Shred {
            fields: Fields { bytes, variant },
            state: Parsed { root: OnceLock::new() },
        })
    }
}

fn check_data(view: View<'_>) -> Result<(), DropReason> {
    let body = DATA_HEADERS..=DATA_HEADERS + view.variant().capacity();
    if !body.contains(&view.data_end()) {
        return Err(DropReason::BadSize);
    }
    // The end of a slot also ends a batch.
    if view.flags() & LAST_IN_SLOT == LAST_IN_SLOT & !DATA_COMPLETE {
        return Err(DropReason::BadFlags);
    }
    let slot = view.slot();
    if !view.parent().is_some_and(|parent| parent < slot || slot == Slot::ZERO) {
        return Err(DropReason::BadParent);
    }
    view.leaf_index().map(|_| ()).ok_or(DropReason::BadFecSet)
}

fn check_code(view: View<'_>) -> Result<(), DropReason> {
    if view.num_code() > MAX_CODE_PER_SET {
        return Err(DropReason::BadErasureConfig);
    }
    let last = |first: u32, count: u16| first.checked_add(u32::from(count).checked_sub(1)?);
    let fits = |last: Option<u32>| last.is_some_and(|last| last < MAX_SHREDS_PER_SLOT);
    let first_code = view.index().get().checked_sub(view.position().into());
    let whole = fits(last(view.fec_set_index().get(), view.num_data()))
        && fits(first_code.and_then(|first| last(first, view.num_code())))
        && view.position() < view.num_code();
    if whole { Ok(()) } else { Err(DropReason::BadFecSet) }
}

/// Computes the Merkle roots of many shreds side by side, where the processor can. Each shred remembers its own.
pub fn hash_roots<'a>(shreds: impl IntoIterator<Item = &'a Shred<Parsed>>) {
    let shreds: Vec<_> = shreds.into_iter().collect();
    let views: Vec<View<'_>> = shreds.iter().map(|shred| shred.view()).collect();
    for (shred, root) in shreds.into_iter().zip(merkle::roots_of(&views)) {
        // If the root is already set, it is the same.
        let _ = shred.state.root.set(root);
    }
}

impl Shred<Parsed> {
    /// The root that the shred and its proof lead to; computed once, then remembered.
    ///
    /// # Errors
    /// `BadProof` if the proof is too short for the shred's position.
    pub fn merkle_root(&self) -> Result<Hash, DropReason> {
        self.state
            .root
            .get_or_init(|| merkle::root_of(self.view()))
            .ok_or(DropReason::BadProof)
    }

    /// Takes the Merkle root of `original` if this is a copy of it, which spares the hashing. Returns whether it is.
    /// The retransmitter's signature may differ, because the root does not cover it.
    pub fn reuse_root_of(&self, original: &Shred<Signed>) -> bool {
        let covered = ..self.variant().retransmitter_range().start;
        let is_copy = original.payload().get(covered) == Some(&self.payload()[covered]);
        if is_copy {
            let _ = self.state.root.set(Some(original.merkle_root()));
        }
        is_copy
    }

    /// Checks the leader's signature with `check(signer, message, signature)`. Use [`signature_holds`] for it, unless
    /// the answer is already known.
    ///
    /// # Errors
    /// If there is no root, or if `check` says that the leader did not sign it.
    pub fn verify(
        self,
        leader: &Pubkey,
        check: impl FnOnce(&Pubkey, &[u8], &Signature) -> bool,
    ) -> Result<Shred<Signed>, DropReason> {
        let root = self.merkle_root()?;
        let signed = check(leader, root.as_ref(), &self.signature());
        if signed {
            Ok(self.sign_off(root))
        } else {
            Err(DropReason::BadSignature)
        }
    }

    /// Accepts it as signed because its root was already verified.
    ///
    /// # Errors
    /// Returns the shred if it has another root or signature, or belongs to another slot or set: then it needs its own
    /// check.
    pub fn trust(self, verified: &VerifiedRoot) -> Result<Shred<Signed>, Self> {
        let same = self.slot() == verified.slot
            && self.fec_set_index() == verified.fec_set_index
            && self.signature() == verified.signature
            && self.merkle_root() == Ok(verified.root);
        if same {
            Ok(self.sign_off(verified.root))
        } else {
            Err(self)
        }
    }

    /// Accepts it as signed because it comes from this node's own ledger, which only holds signed shreds. Never use
    /// this for a shred from another node.
    ///
    /// # Errors
    /// `BadProof` if it has no root.
    pub fn trust_own_ledger(self) -> Result<Shred<Signed>, DropReason> {
        self.merkle_root().map(|root| self.sign_off(root))
    }

    fn sign_off(self, root: Hash) -> Shred<Signed> {
        Shred {
            fields: self.fields,
            state: Signed { root },
        }
    }
}

impl Shred<Signed> {
    /// The Merkle root of its set.
    #[must_use]
    pub fn merkle_root(&self) -> Hash {
        self.state.root
    }

    /// The verified root, which vouches for the whole set.
    #[must_use]
    pub fn verified_root(&self) -> VerifiedRoot {
        VerifiedRoot {
            slot: self.slot(),
            fec_set_index: self.fec_set_index(),
            root: self.state.root,
            signature: self.signature(),
        }
    }

    /// A copy in a buffer of its own: a received shred may be a slice of a much larger buffer, which it keeps alive.
    #[must_use]
    pub fn compact(&self) -> Self {
        Self {
            fields: Fields {
                bytes: Bytes::copy_from_slice(self.payload()),
                ..self.fields
            },
            state: self.state,
        }
    }

    /// Replaces the retransmitter's signature. The bytes are copied if the buffer is shared.
    ///
    /// # Errors
    /// `BadVariant` if the variant has no such field.
    pub fn set_retransmitter_signature(mut self, signature: &Signature) -> Result<Self, DropReason> {
        if !self.resigned() {
            return Err(DropReason::BadVariant);
        }
        let mut payload = BytesMut::from(self.fields.bytes);
        payload[self.fields.variant.retransmitter_range()].copy_from_slice(signature.as_ref());
        self.fields.bytes = payload.freeze();
        Ok(self)
    }

    /// Signs it as the retransmitting node (protocol/turbine.md#retransmitter). A variant without that field is returned
    /// unchanged.
    #[must_use]
    pub fn resign(self, signer: &dyn Sign) -> Self {
        if !self.resigned() {
            return self;
        }
        let signature = signer.sign(SignRole::ShredRoot, self.state.root.as_ref());
        self.set_retransmitter_signature(&signature).expect("it has the field")
    }
}

#[cfg(test)]
mod tests {
    use super::{
        seal::tests::{leader, unsigned},
        *,
    };
    use proptest::prelude::*;

    fn set(resigned: bool) -> Vec<Shred<Signed>> {
        seal::sign(unsigned(resigned, 7), &leader(1)).expect("a whole set")
    }

    #[test]
    fn a_proof_of_another_size_is_dropped_only_with_its_gate() {
        const VARIANT_AT: usize = 64;
        let shreds = set(false);
        let filtered = |bytes: &[u8], gates| {
            let view = View::read(bytes).unwrap();
            let context = FilterContext {
                root: Slot::ZERO,
                max_slot: Slot::new(100),
                shred_version: view.version(),
                gates,
            };
            filter(view, &context)
        };
        let none = Gates::at(crate::Epoch::new(1), |_| None);

        for shred in [&shreds[3], &shreds[40]] {
            let mut shorter = shred.payload().to_vec();
            shorter[VARIANT_AT] -= 1;
            assert_eq!(filtered(&shorter, none), Ok(()));
            assert_eq!(
                filtered(&shorter, none.with(Gate::FixedProofSize)),
                Err(DropReason::BadProof)
            );
            assert_eq!(filtered(shred.payload(), none.with(Gate::FixedProofSize)), Ok(()));
        }
    }

    #[test]
    fn a_reused_root_is_the_root_that_hashing_gives_whichever_byte_differs() {
        for resigned in [false, true] {
            let set = set(resigned);
            for original in [&set[3], &set[40]] {
                assert!(
                    Shred::raw(original.payload().clone())
                        .parse()
                        .unwrap()
                        .reuse_root_of(original)
                );
                for at in 0..original.payload().len() {
                    let mut bytes = original.payload().to_vec();
                    bytes[at] ^= 1;
                    let Ok(shred) = Shred::raw(bytes.into()).parse() else {
                        continue;
                    };
                    let is_uncovered = original.variant().retransmitter_range().contains(&at);
                    assert_eq!(shred.reuse_root_of(original), is_uncovered, "byte {at}");
                    assert_eq!(shred.merkle_root().ok(), merkle::root_of(shred.view()), "byte {at}");
                }
            }
        }
    }

    /// Handles a datagram as a node does: it must not panic, and must accept nothing that the leader did not sign.
    fn take(datagram: &[u8]) -> Result<Shred<Signed>, DropReason> {
        if let Ok(view) = View::read(datagram) {
            let gates = Gates::since_genesis(crate::Epoch::new(1));
            let context = FilterContext {
                root: Slot::ZERO,
                max_slot: Slot::new(100),
                shred_version: view.version(),
                gates,
            };
            let _ = filter(view, &context);
        }
        let shred = Shred::raw(Bytes::copy_from_slice(datagram)).parse()?;
        let _ = (
            shred.data(),
            shred.proof(),
            shred.erasure_shard(),
            shred.parent(),
            shred.id(),
        );
        let _ = (shred.leaf_index(), shred.retransmitter_signature(), shred.data_bytes());
        shred.verify(&leader(1).identity(), signature_holds)
    }

    #[test]
    fn a_verified_root_spares_the_rest_of_its_set_the_check() {
        let shreds = set(false);
        let root = shreds[40].verified_root();
        for shred in &shreds {
            let parsed = Shred::raw(shred.payload().clone()).parse().expect("parses");
            assert_eq!(parsed.trust(&root).expect("same root").merkle_root(), root.root());
        }
        let other = seal::sign(unsigned(false, 8), &leader(1)).expect("a whole set");
        let parsed = Shred::raw(other[0].payload().clone()).parse().expect("parses");
        assert!(parsed.trust(&root).is_err());
    }

    #[test]
    fn roots_hashed_together_are_those_that_each_shred_leads_to() {
        let mut shreds = Vec::new();
        for (number, resigned) in (0..3_u8).zip([false, true, false]) {
            for (at, shred) in seal::sign(unsigned(resigned, number), &leader(1))
                .expect("a set")
                .into_iter()
                .enumerate()
            {
                let mut bytes = shred.payload().to_vec();
                if at % 5 == 0 {
                    let place = 100 + 17 * at;
                    bytes[place] ^= 1;
                }
                // Some claim a lower tree, some a position that such a tree does not have.
                let lower = at % 7 == 3;
                if lower {
                    bytes[64] -= 1 + number;
                }
                shreds.extend(Shred::raw(Bytes::from(bytes)).parse().ok());
            }
        }
        shreds.rotate_left(50);
        assert!(shreds.len() > 150);
        let each: Vec<_> = shreds.iter().map(|shred| merkle::root_of(shred.view())).collect();
        assert!(each.contains(&None) && each.iter().flatten().collect::<std::collections::BTreeSet<_>>().len() > 20);
        let views: Vec<_> = shreds.iter().map(Shred::view).collect();
        assert_eq!(merkle::roots_of(&views), each);
        assert_eq!(merkle::roots_of(&[]), []);
        hash_roots(&shreds);
        assert!(
            shreds
                .iter()
                .zip(each)
                .all(|(shred, root)| shred.merkle_root().ok() == root)
        );
    }

    #[test]
    fn a_shred_signed_by_another_is_refused_by_name() {
        let shred = set(false).swap_remove(0);
        let parsed = Shred::raw(shred.into_payload()).parse().expect("parses");
        let other = leader(2).identity();
        let error = parsed.verify(&other, signature_holds).expect_err("another leader");
        assert_eq!(error, DropReason::BadSignature);
    }

    #[test]
    fn parsing_shares_the_datagrams_bytes() {
        let mut datagram = set(false)[3].payload().to_vec();
        datagram.extend([1, 2, 3, 4]);
        let datagram = Bytes::from(datagram);
        let shred = Shred::raw(datagram.clone()).parse().expect("parses");
        assert_eq!(shred.payload().as_ptr(), datagram.as_ptr());
        assert_eq!(shred.payload().len(), variant::DATA_SHRED_SIZE);
    }

    #[test]
    fn a_retransmitters_signature_changes_no_other_holder() {
        let shred = set(true).swap_remove(0);
        let resigned = shred.clone().resign(&leader(5));
        assert_eq!(shred.retransmitter_signature(), Some(Signature::default()));
        let signature = resigned.retransmitter_signature().expect("resigned");
        let root = shred.merkle_root();
        assert!(signature_holds(&leader(5).identity(), root.as_ref(), &signature));
        assert!(!resigned.differs_from(&shred));
        assert!(take(resigned.payload()).is_ok());
    }

    #[test]
    fn reasons_have_distinct_names_and_their_place() {
        let names = DropReason::ALL.iter().map(|reason| reason.name());
        assert_eq!(
            names.collect::<std::collections::BTreeSet<_>>().len(),
            DropReason::COUNT
        );
        assert!(
            DropReason::ALL
                .iter()
                .enumerate()
                .all(|(place, reason)| *reason as usize == place)
        );
    }

    proptest! {
        #[test]
        fn random_bytes_are_refused(bytes in prop::collection::vec(any::<u8>(), 0..1_300)) {
            prop_assert!(take(&bytes).is_err());
        }

        #[test]
        fn random_bodies_under_a_valid_variant_are_refused(
            mut bytes in prop::collection::vec(any::<u8>(), 1_228..1_300),
            family in prop::sample::select(vec![0x60_u8, 0x70, 0x90, 0xb0]),
            proof in 0..16_u8,
        ) {
            bytes[64] = family | proof;
            prop_assert!(take(&bytes).is_err());
        }

        #[test]
        fn a_cut_shred_is_refused(place in 0..64_usize, resigned: bool, keep in 0..1_203_usize) {
            let set = set(resigned);
            prop_assert!(take(&set[place].payload()[..keep]).is_err());
        }

        #[test]
        fn a_changed_bit_is_noticed(
            place in 0..64_usize,
            resigned: bool,
            bit in 0..1_228_usize * 8,
        ) {
            let set = set(resigned);
            let mut bytes = set[place].payload().to_vec();
            let byte = bit / 8 % bytes.len();
            bytes[byte] ^= 1 << (bit % 8);
            let free = set[place].variant().retransmitter_range();
            prop_assert_eq!(take(&bytes).is_ok(), free.contains(&byte));
        }
    }
}
