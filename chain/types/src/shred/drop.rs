//! Why a shred is dropped, as reasons that can be counted.

crate::reasons! {
    /// Why an arriving shred is dropped, or needs to be fetched anew. Each reason has a counter.
    #[derive(thiserror::Error)]
    #[error("{}; drop the shred, and ask another node for it", self.name())]
    pub enum DropReason {
        /// It has fewer bytes than its variant requires.
        TooShort = "too_short",
        /// The variant byte is none of the four variants in use (protocol/turbine.md#variants).
        BadVariant = "bad_variant",
        /// It belongs to another chain (protocol/turbine.md#shred-version).
        ShredVersion = "shred_version",
        /// Its slot is further ahead than the clock allows.
        SlotTooFar = "slot_too_far",
        /// Its slot is already rooted.
        SlotRooted = "slot_rooted",
        /// Its index is too high: a slot has at most 32,768 shreds of a kind.
        IndexTooHigh = "index_too_high",
        /// Its parent is not an earlier slot, or is below the root.
        BadParent = "bad_parent",
        /// The flags contradict each other, or mark an end inside an FEC set.
        BadFlags = "bad_flags",
        /// It lies outside the FEC set it names, or that set is not aligned.
        BadFecSet = "bad_fec_set",
        /// The shred counts of the erasure code are impossible, or not 32 and 32 where they must be.
        BadErasureConfig = "bad_erasure_config",
        /// The size field does not fit the shred.
        BadSize = "bad_size",
        /// The Merkle proof is impossible for a shred at this position.
        BadProof = "bad_proof",
        /// The leader did not sign the Merkle root that it hashes to.
        BadSignature = "bad_signature",
    }
}
