//! The one place where a packet becomes a verified transaction. It has no state, so any thread can run it.

use crate::DropReason;
use crate::price::{Price, price};
use bytes::Bytes;
use solana_message::{VersionedMessage, compiled_instruction::CompiledInstruction, v0::MessageAddressTableLookup};
use solana_transaction::versioned::VersionedTransaction;
use std::sync::Arc;
use sundog_types::transaction::{DecodeError, DecodedTransaction, decode_whole_transaction, size_limit};
use sundog_types::{Hash, Now, Pubkey, Signature};
use sundog_types::{
    sign::{Check, Verifier},
    vote::is_simple_vote,
};

/// Maximum number of top-level instructions in one transaction (SIMD-160).
pub(crate) const INSTRUCTIONS_MAX: usize = 64;

/// The most accounts that one transaction may lock, with the feature gate `increase_tx_account_lock_limit`.
pub(crate) const LOCKS_MAX: usize = 128;

/// Maximum numbers of signatures and static keys that fit in a packet (protocol/banks.md#sanity).
const SIGNATURES_MAX: usize = 12;
const STATIC_KEYS_MAX: usize = 38;

/// An account index is one byte.
const ACCOUNTS_MAX: usize = 256;

/// A transaction that is well formed, is within the lock limit, and has valid signatures.
///
/// Only [`check_packets`] makes one. The bank decides whether its payer can pay and its blockhash is recent enough.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VerifiedTransaction {
    packet: Bytes,
    transaction: Arc<VersionedTransaction>,
    message_hash: Hash,
    price: Price,
    is_vote: bool,
    /// When the machine received it.
    pub(crate) held_since: Option<Now>,
    /// Whether we have forwarded it, or it was forwarded to us.
    pub(crate) forwarded: bool,
    /// Whether the tracer records its steps.
    pub(crate) is_traced: bool,
    /// How many of our blocks had no room for it.
    pub(crate) times_outbid: u32,
}

impl VerifiedTransaction {
    /// The transaction.
    #[must_use]
    pub fn transaction(&self) -> &VersionedTransaction {
        &self.transaction
    }

    /// Consumes this value and returns the transaction.
    #[must_use]
    pub fn into_transaction(self) -> VersionedTransaction {
        Arc::unwrap_or_clone(self.transaction)
    }

    /// The packet as it was received.
    #[must_use]
    pub fn packet(&self) -> &Bytes {
        &self.packet
    }

    /// Its id: the first signature.
    #[must_use]
    pub fn signature(&self) -> Signature {
        self.transaction.signatures.first().copied().unwrap_or_default()
    }

    /// The signature under which the tracer records its steps. `None` if it is not traced.
    #[must_use]
    pub fn traced_signature(&self) -> Option<Signature> {
        if self.is_traced { Some(self.signature()) } else { None }
    }

    /// Counts a block that had no room for it, and returns whether to trace that. Only the first, second, fourth and so
    /// on are traced, because thousands of transactions may lose in every block.
    pub const fn count_outbid(&mut self) -> bool {
        self.times_outbid = self.times_outbid.saturating_add(1);
        self.is_traced && self.times_outbid.is_power_of_two()
    }

    /// The account that pays its fee.
    #[must_use]
    pub fn payer(&self) -> Pubkey {
        self.transaction
            .message
            .static_account_keys()
            .first()
            .copied()
            .unwrap_or_default()
    }

    /// Hash of the signed message, by which a bank recognizes a repeated transaction
    /// (protocol/banks.md#signatures).
    #[must_use]
    pub fn message_hash(&self) -> Hash {
        self.message_hash
    }

    /// What it pays the leader and costs the block.
    #[must_use]
    pub fn price(&self) -> Price {
        self.price
    }

    /// When it began to wait for our blocks.
    #[must_use]
    pub fn held_since(&self) -> Option<Now> {
        self.held_since
    }

    /// Whether it is a vote.
    #[must_use]
    pub fn is_vote(&self) -> bool {
        self.is_vote
    }
}

#[cfg(test)]
impl VerifiedTransaction {
    /// Skips verification, for tests that need many transactions.
    pub(crate) fn unchecked(transaction: &VersionedTransaction) -> Self {
        let packet = Bytes::from(sundog_types::transaction::encode_transaction(transaction));
        let decoded = decode_whole_transaction(&packet).expect("what was encoded decodes");
        verified(&packet, decoded)
    }
}

/// Sanitizes each packet, and then verifies its signatures, which cost the most (protocol/banks.md#sanity,
/// protocol/banks.md#signatures).
///
/// The signatures of all packets are verified in one call, but each packet gets its own result. An error names the first
/// rule that the packet breaks.
#[must_use]
pub fn check_packets(packets: &[Bytes], verifier: &Verifier) -> Vec<Result<VerifiedTransaction, DropReason>> {
    let sanitized: Vec<_> = packets.iter().map(|packet| sanitize(packet)).collect();

    let mut checks = Vec::with_capacity(packets.len());
    for (packet, decoded) in packets.iter().zip(&sanitized) {
        let Ok(decoded) = decoded else { continue };
        let message = decoded.message_bytes(packet);
        let signatures = &decoded.transaction.signatures;
        let signers = decoded.transaction.message.static_account_keys();
        checks.extend(signatures.iter().zip(signers).map(|(signature, signer)| Check {
            signer,
            message,
            signature,
        }));
    }

    // Verification is strict: no malleable S, no point of small order, no batch equation.
    let mut verdicts = verifier.holds_all(&checks).into_iter();

    let result_of = |(packet, decoded): (&Bytes, Result<DecodedTransaction, DropReason>)| {
        let decoded = decoded?;

        // Do not stop at an invalid signature, or the next transaction would read this one's remaining verdicts.
        let mut are_all_valid = true;
        for is_valid in verdicts.by_ref().take(decoded.transaction.signatures.len()) {
            are_all_valid &= is_valid;
        }

        // On a chain with a cheat authority, that authority may sign in place of the real signers.
        if are_all_valid || verifier.is_impersonation(&decoded.transaction) {
            Ok(verified(packet, decoded))
        } else {
            Err(DropReason::BadSignature)
        }
    };
    packets.iter().zip(sanitized).map(result_of).collect()
}

/// Decodes a packet, and checks everything but its signatures.
fn sanitize(packet: &[u8]) -> Result<DecodedTransaction, DropReason> {
    if packet.len() > size_limit(packet) {
        return Err(DropReason::TooLarge);
    }
    let decoded = decode_whole_transaction(packet).map_err(|error| match error {
        DecodeError::Version(_) => DropReason::Version,
        _ => DropReason::Malformed,
    })?;
    check_sanity_rules(&decoded.transaction)?;
    Ok(decoded)
}

fn verified(packet: &Bytes, decoded: DecodedTransaction) -> VerifiedTransaction {
    let transaction = &decoded.transaction;
    VerifiedTransaction {
        packet: packet.clone(),
        message_hash: VersionedMessage::hash_raw_message(decoded.message_bytes(packet)),
        price: price(transaction),
        is_vote: is_simple_vote(transaction),
        transaction: Arc::new(decoded.transaction),
        held_since: None,
        forwarded: false,
        is_traced: true,
        times_outbid: 0,
    }
}

/// A packet holds so few keys that comparing all pairs is faster than a set.
fn are_distinct(keys: &[Pubkey]) -> bool {
    (1..keys.len()).all(|index| !keys[..index].contains(&keys[index]))
}

/// Checks a transaction's counts, indexes and locks, and reports the first rule that it breaks.
fn check_sanity_rules(transaction: &VersionedTransaction) -> Result<(), DropReason> {
    let message = &transaction.message;
    let header = message.header();
    let keys = message.static_account_keys();
    let instructions = message.instructions();
    let lookups = message.address_table_lookups().unwrap_or_default();
    let is_legacy = matches!(message, VersionedMessage::Legacy(_));
    let is_v1 = matches!(message, VersionedMessage::V1(_));

    let signatures = transaction.signatures.len();
    let signers = usize::from(header.num_required_signatures);
    let signatures_match_header = (1..=SIGNATURES_MAX).contains(&signatures) && signatures == signers;
    // The fee payer is the first signer, and read-only signers come last.
    let is_payer_writable = header.num_readonly_signed_accounts < header.num_required_signatures;
    let keys_cover_header = signers + usize::from(header.num_readonly_unsigned_accounts) <= keys.len();

    let accounts = keys.len() + lookups.iter().map(loaded_accounts).sum::<usize>();
    let are_lookups_valid = lookups.iter().all(|lookup| loaded_accounts(lookup) > 0) && accounts <= ACCOUNTS_MAX;
    let has_valid_indexes = |instruction: &CompiledInstruction| {
        // A program must be a static key other than the fee payer.
        (1..keys.len()).contains(&usize::from(instruction.program_id_index))
            && instruction.accounts.iter().all(|index| usize::from(*index) < accounts)
    };

    let rules = [
        (signatures_match_header, DropReason::SignatureCount),
        (is_payer_writable, DropReason::SignatureCount),
        (keys_cover_header, DropReason::Unsanitary),
        (is_v1 || keys.len() <= STATIC_KEYS_MAX, DropReason::Unsanitary),
        (!is_legacy || !instructions.is_empty(), DropReason::NoInstructions),
        (instructions.len() <= INSTRUCTIONS_MAX, DropReason::TooManyInstructions),
        (are_lookups_valid, DropReason::Unsanitary),
        (instructions.iter().all(has_valid_indexes), DropReason::Unsanitary),
        // Keys from lookup tables are not known here, so the bank checks those.
        (keys.len() <= LOCKS_MAX, DropReason::TooManyLocks),
        (are_distinct(keys), DropReason::AccountTwice),
        // Version 1 has further limits, on the number of addresses and on the heap size.
        (!is_v1 || message.sanitize().is_ok(), DropReason::Unsanitary),
    ];
    for (is_met, why) in rules {
        if !is_met {
            return Err(why);
        }
    }
    Ok(())
}

fn loaded_accounts(lookup: &MessageAddressTableLookup) -> usize {
    lookup.writable_indexes.len() + lookup.readonly_indexes.len()
}

/// The id of a transaction, read from its packet: its first signature. `None` if the packet is too short for one.
#[must_use]
pub fn signature_of(packet: &[u8]) -> Option<Signature> {
    sundog_types::transaction::first_signature(packet)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::samples::check;
    use crate::samples::{self, Sample};
    use proptest::prelude::*;
    use rand::{Rng as _, RngCore as _, SeedableRng as _};
    use rand_chacha::ChaCha8Rng;

    #[test]
    fn a_version_1_transaction_may_have_4096_bytes_and_is_priced_by_its_config() {
        let config = solana_message::v1::TransactionConfig::empty()
            .with_priority_fee(900)
            .with_compute_unit_limit(70);
        let packet = samples::version_1(config, 4_096);
        let verified = check(&packet).expect("it is valid");
        assert_eq!(verified.message_hash(), verified.transaction().message.hash());
        assert_eq!(signature_of(&packet), Some(verified.signature()));
        // Its compute budget instructions ask for a million units, and count for nothing.
        assert_eq!(verified.price().reward_lamports, 2_500 + 900);
        assert!(verified.price().cost_units < 3_000);
        assert_eq!(check(&samples::version_1(config, 4_097)), Err(DropReason::TooLarge));
        assert_eq!(
            check(&samples::version_1(config.with_heap_size(1), 500)),
            Err(DropReason::Unsanitary)
        );
        let mut forged = packet.to_vec();
        forged[2_000] ^= 1;
        assert_eq!(check(&forged), Err(DropReason::BadSignature));
    }

    #[test]
    fn a_good_transaction_keeps_its_bytes_and_its_id() {
        let packet = samples::transfer(Sample::default());
        let verified = check(&packet).expect("good");
        assert_eq!(verified.packet(), &packet);
        assert_eq!(verified.signature().as_ref(), &packet[1..65]);
        assert_eq!(verified.message_hash(), verified.transaction().message.hash());
        assert!(!verified.is_vote());
        assert!(check(&samples::vote(1, 2)).expect("good").is_vote());
    }

    #[test]
    fn an_oversized_packet_is_rejected_before_decoding() {
        assert_eq!(check(&[0; 1_233]), Err(DropReason::TooLarge));
        assert_eq!(check(&[0; 1_232]), Err(DropReason::Malformed));
    }

    #[test]
    fn a_batch_gives_each_packet_the_result_that_it_gets_alone() {
        let mut rng = ChaCha8Rng::seed_from_u64(3);
        let good = [samples::transfer(Sample::default()), samples::vote(1, 2)];
        let mut refused = 0;
        for count in 0..40 {
            let packets: Vec<Bytes> = (0..count)
                .map(|_| {
                    let mut bytes = good[rng.gen_range(0..2)].to_vec();
                    if rng.gen_ratio(1, 3) {
                        let offset = rng.gen_range(0..bytes.len());
                        bytes[offset] ^= 1 << rng.gen_range(0..8);
                    }
                    if rng.gen_ratio(1, 9) {
                        bytes.truncate(rng.gen_range(0..300));
                    }
                    Bytes::from(bytes)
                })
                .collect();
            let alone: Vec<_> = packets.iter().map(|packet| check(packet)).collect();
            for verifier in [Verifier::default(), Verifier::without_memory()] {
                assert_eq!(check_packets(&packets, &verifier), alone);
                // A verifier with a cache now knows the valid signatures.
                assert_eq!(check_packets(&packets, &verifier), alone);
            }
            refused += alone.iter().filter(|result| result.is_err()).count();
        }
        assert!(refused > 100, "{refused}");
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(256))]

        #[test]
        fn no_altered_byte_passes(position in any::<prop::sample::Index>(), change in 1..=255u8) {
            let mut bytes = samples::transfer(Sample::default()).to_vec();
            let offset = position.index(bytes.len());
            bytes[offset] ^= change;
            prop_assert!(check(&bytes).is_err());
        }

        #[test]
        fn no_shortened_packet_passes(length in any::<prop::sample::Index>()) {
            let bytes = samples::transfer(Sample::default());
            prop_assert!(check(&bytes[..length.index(bytes.len())]).is_err());
        }
    }

    #[test]
    fn random_bytes_are_refused_and_do_not_panic() {
        let mut rng = ChaCha8Rng::seed_from_u64(2);
        let good = samples::transfer(Sample::default());
        for _ in 0..50_000 {
            let mut bytes = vec![0; rng.gen_range(0..1_300)];
            rng.fill_bytes(&mut bytes);
            if rng.r#gen() {
                // A valid beginning, so that more of the decoder is reached.
                let front = rng.gen_range(0..good.len()).min(bytes.len());
                bytes[..front].copy_from_slice(&good[..front]);
            }
            assert!(check(&bytes).is_err());
        }
    }
}
