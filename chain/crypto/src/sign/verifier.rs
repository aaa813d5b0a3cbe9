//! Signature verification with a cache, which saves time and never changes an answer.

use super::{Check, key_cache::KeyCache, precomputed::Batch, verify};
use crate::{
    Pubkey, Signature,
    bls::{BlsCache, Scheme},
    kernel::sha256,
};
use solana_transaction::versioned::VersionedTransaction;
use std::{
    borrow::Borrow,
    sync::{Mutex, MutexGuard, PoisonError},
};

/// The most valid signatures remembered: ten seconds of a busy cluster's transactions, which arrive from clients and
/// again in a block, and of its votes, which arrive by gossip, directly, and in a block. 32 bytes each.
const HELD_MAX: usize = 65_536;
/// Places that one signature can take, as in a set-associative cache. A new entry evicts one of these.
const WAYS: usize = 4;
/// The number of locks, so that threads seldom contend for one.
const SHARDS: usize = 16;
const HELD_SETS: usize = HELD_MAX / WAYS / SHARDS;

const _: () = assert!(SHARDS * HELD_SETS * WAYS == HELD_MAX);

/// Identifies a valid signature: the hash of signer, signature and message. The first two have a fixed length, so two
/// different checks never hash the same bytes.
type Proof = [u8; 32];

/// The sets behind one lock, each with its newest proof first. An empty place has zeros: no known bytes hash to that.
type Shard = Vec<[Proof; WAYS]>;

/// Always answers what [`verify`] answers. It precomputes the keys that sign repeatedly, and remembers valid signatures,
/// so that a transaction or a gossip value is verified once, however often it arrives.
///
/// Both caches are bounded. What was evicted is verified again.
#[derive(Debug)]
pub struct Verifier {
    keys: Option<KeyCache>,
    /// The valid signatures. Empty if this verifier remembers none.
    shards: Box<[Mutex<Shard>]>,
    bls: BlsCache,
    pub(super) cheat_authority: Option<Pubkey>,
}

impl Default for Verifier {
    fn default() -> Self {
        let shards = (0..SHARDS)
            .map(|_| Mutex::new(vec![[[0; 32]; WAYS]; HELD_SETS]))
            .collect();
        Self {
            shards,
            ..Self::of_keys()
        }
    }
}

impl Verifier {
    /// This verifier, for a cluster that signs Alpenglow's votes in another way.
    #[must_use]
    pub fn with_scheme(self, scheme: Scheme) -> Self {
        Self {
            bls: BlsCache::new(scheme),
            ..self
        }
    }

    /// This verifier, for a chain whose genesis names this key as its cheat authority.
    #[must_use]
    pub fn with_cheat_authority(self, cheat_authority: Option<Pubkey>) -> Self {
        Self {
            cheat_authority,
            ..self
        }
    }

    /// How Alpenglow's votes are signed.
    #[must_use]
    pub const fn scheme(&self) -> Scheme {
        self.bls.scheme()
    }

    /// Signs and verifies Alpenglow's votes, and remembers the valid ones.
    #[must_use]
    pub const fn bls(&self) -> &BlsCache {
        &self.bls
    }

    /// A verifier without a cache: for signatures that are seldom checked, and as a baseline for measurements.
    #[must_use]
    pub fn without_memory() -> Self {
        Self {
            keys: None,
            shards: Box::default(),
            bls: BlsCache::new(Scheme::Bls),
            cheat_authority: None,
        }
    }

    /// A verifier that caches keys only.
    #[must_use]
    pub fn of_keys() -> Self {
        Self {
            keys: Some(KeyCache::new()),
            ..Self::without_memory()
        }
    }

    /// Whether `signer` signed the message, by the strict check; remembered if so. For messages that may arrive again:
    /// transactions, votes, gossip values.
    #[must_use]
    pub fn holds(&self, signer: &Pubkey, message: &[u8], signature: &Signature) -> bool {
        self.holds_all(&[Check {
            signer,
            message,
            signature,
        }]) == [true]
    }

    /// Like [`Self::holds`] for many signatures, which then share some of the work.
    #[must_use]
    pub fn holds_all(&self, checks: &[Check<'_>]) -> Vec<bool> {
        if self.shards.is_empty() {
            return self.verify_all(checks);
        }
        let proofs: Vec<Proof> = sha256::digests_of_parts(checks.iter().map(proven));
        let mut answers: Vec<bool> = proofs.iter().map(|proof| self.knows(proof)).collect();
        let unknown: Vec<usize> = (0..checks.len()).filter(|at| !answers[*at]).collect();
        let asked: Vec<Check<'_>> = unknown.iter().map(|at| checks[*at]).collect();
        for (at, holds) in unknown.into_iter().zip(self.verify_all(&asked)) {
            if holds {
                self.remember(proofs[at]);
                answers[at] = true;
            }
        }
        answers
    }

    /// The index of the first transaction that is not signed by all its signers. `None` if all are. `messages` are the
    /// transactions' serialized messages.
    ///
    /// # Panics
    /// If there is not one message for each transaction.
    #[must_use]
    pub fn first_unsigned(
        &self,
        transactions: &[impl Borrow<VersionedTransaction>],
        messages: &[impl AsRef<[u8]>],
    ) -> Option<usize> {
        assert_eq!(transactions.len(), messages.len(), "every transaction has a message");
        let missing = transactions.iter().position(|transaction| {
            let transaction = transaction.borrow();
            let signers = usize::from(transaction.message.header().num_required_signatures);
            transaction.signatures.len() != signers || transaction.message.static_account_keys().len() < signers
        });
        // Transactions after that one do not matter.
        let transactions = &transactions[..missing.unwrap_or(transactions.len())];
        let mut checks = Vec::with_capacity(transactions.len());
        let mut places = Vec::with_capacity(transactions.len());
        for (place, (transaction, message)) in transactions.iter().zip(messages).enumerate() {
            let transaction = transaction.borrow();
            let message = message.as_ref();
            let signed = transaction
                .signatures
                .iter()
                .zip(transaction.message.static_account_keys());
            checks.extend(signed.map(|(signature, signer)| Check {
                signer,
                message,
                signature,
            }));
            places.resize(checks.len(), place);
        }
        let bad = self.holds_all(&checks).into_iter().position(|holds| !holds);
        bad.map(|check| places[check]).or(missing)
    }

    fn verify_all(&self, checks: &[Check<'_>]) -> Vec<bool> {
        let Some(keys) = &self.keys else {
            return checks
                .iter()
                .map(|check| verify(check.signer, check.message, check.signature))
                .collect();
        };

        let mut answers = vec![false; checks.len()];
        let mut batch = Batch::default();
        for (index, check) in checks.iter().enumerate() {
            if let Some(key) = keys.get(check.signer) {
                batch.push(index, check, &key);
            } else if verify(check.signer, check.message, check.signature) {
                keys.insert(check.signer);
                answers[index] = true;
            }
        }

        for index in batch.valid() {
            answers[index] = true;
        }
        answers
    }

    fn knows(&self, proof: &Proof) -> bool {
        let (shard, set) = place(proof);
        self.shard(shard)[set].contains(proof)
    }

    fn remember(&self, proof: Proof) {
        let (shard, set) = place(&proof);
        let set = &mut self.shard(shard)[set];
        // Another thread may have added it in the meantime.
        if !set.contains(&proof) {
            set.rotate_right(1);
            set[0] = proof;
        }
    }

    /// Like [`Self::holds`], for messages that do not arrive again or are recognised by other means: roots of shreds,
    /// pings.
    #[must_use]
    pub fn holds_once(&self, signer: &Pubkey, message: &[u8], signature: &Signature) -> bool {
        self.verify_all(&[Check {
            signer,
            message,
            signature,
        }]) == [true]
    }

    /// Poisoning can be ignored: no step between two consistent states of a cache panics.
    fn shard(&self, number: usize) -> MutexGuard<'_, Shard> {
        self.shards[number].lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// What a [`Proof`] hashes.
fn proven<'a>(check: &Check<'a>) -> [&'a [u8]; 3] {
    [check.signer.as_array(), check.signature.as_array(), check.message]
}

/// The shard of a proof, and the set within it.
fn place(proof: &Proof) -> (usize, usize) {
    let number = usize::from(u16::from_le_bytes([proof[0], proof[1]]));
    (number % SHARDS, number / SHARDS % HELD_SETS)
}

#[cfg(test)]
mod tests {
    use super::*;
    use ed25519_dalek::{Signer as _, SigningKey};
    use rand::{Rng as _, SeedableRng as _};
    use rand_chacha::ChaCha8Rng;
    use sha2::{Digest as _, Sha256};
    use solana_hash::Hash;
    use solana_message::{VersionedMessage, legacy};

    fn signer(number: u32) -> SigningKey {
        let mut seed = [5; 32];
        seed[..4].copy_from_slice(&number.to_le_bytes());
        SigningKey::from_bytes(&seed)
    }

    fn key(signer: &SigningKey) -> Pubkey {
        Pubkey::new_from_array(signer.verifying_key().to_bytes())
    }

    fn signed(signer: &SigningKey, message: &[u8]) -> Signature {
        Signature::from(signer.sign(message).to_bytes())
    }

    fn keys_kept(verifier: &Verifier) -> usize {
        verifier.keys.as_ref().map_or(0, KeyCache::count)
    }

    fn held(verifier: &Verifier) -> usize {
        let of = |shard: &Shard| shard.iter().flatten().filter(|proof| **proof != [0; 32]).count();
        verifier
            .shards
            .iter()
            .map(|shard| of(&shard.lock().expect("alive")))
            .sum()
    }

    #[test]
    fn it_answers_what_the_check_without_memory_answers_in_any_order() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let verifiers = [Verifier::default(), Verifier::of_keys(), Verifier::without_memory()];
        let signers: Vec<_> = (0..5).map(signer).collect();
        let mut accepted = 0;
        for _ in 0..3_000 {
            let (one, other) = (&signers[rng.gen_range(0..5)], &signers[rng.gen_range(0..5)]);
            let message = [rng.gen_range(0..4); 40];
            let mut signature = signed(one, &message);
            if rng.gen_ratio(1, 4) {
                let mut bytes: [u8; 64] = signature.into();
                bytes[rng.gen_range(0..64)] ^= 1 << rng.gen_range(0..8);
                signature = Signature::from(bytes);
            }
            let mut by = key(other);
            if rng.gen_ratio(1, 8) {
                by = Pubkey::new_from_array([rng.gen_range(0..4); 32]);
            }
            let expected = verify(&by, &message, &signature);
            let once = rng.r#gen();
            for verifier in &verifiers {
                let holds = if once { Verifier::holds_once } else { Verifier::holds };
                assert_eq!(holds(verifier, &by, &message, &signature), expected);
            }
            accepted += usize::from(expected);
        }
        assert!((200..2_000).contains(&accepted), "{accepted}");
        let kept = verifiers.map(|verifier| (keys_kept(&verifier), held(&verifier)));
        assert_eq!(kept[1..3], [(5, 0), (0, 0)]);
        assert!(kept[0].0 == 5 && (1..=20).contains(&kept[0].1), "{kept:?}");
    }

    #[test]
    fn many_at_once_get_the_answers_that_each_alone_gets() {
        let mut rng = ChaCha8Rng::seed_from_u64(2);
        let verifiers = [Verifier::default(), Verifier::of_keys(), Verifier::without_memory()];
        let signers: Vec<_> = (0..7).map(signer).collect();
        for count in (0..40).chain([1, 2, 3, 200]) {
            let made: Vec<_> = (0..count)
                .map(|_| {
                    let signer = &signers[rng.gen_range(0..7)];
                    let message = vec![rng.gen_range(0..9); rng.gen_range(0..300)];
                    let mut bytes: [u8; 64] = signed(signer, &message).into();
                    bytes[rng.gen_range(0..64)] ^= u8::from(rng.gen_ratio(1, 5)) << rng.gen_range(0..8);
                    (
                        key(&signers[rng.gen_range(0..7)]),
                        key(signer),
                        message,
                        Signature::from(bytes),
                        rng.gen_ratio(1, 9),
                    )
                })
                .collect();
            let checks: Vec<_> = made
                .iter()
                .map(|(other, signer, message, signature, by_other)| {
                    let signer = if *by_other { other } else { signer };
                    Check {
                        signer,
                        message,
                        signature,
                    }
                })
                .collect();
            let expected: Vec<_> = checks
                .iter()
                .map(|check| verify(check.signer, check.message, check.signature))
                .collect();
            for verifier in verifiers.iter().chain([&verifiers[0]]) {
                assert_eq!(verifier.holds_all(&checks), expected);
            }
        }
    }

    #[test]
    fn the_first_transaction_that_lacks_a_signature_is_found() {
        let mut rng = ChaCha8Rng::seed_from_u64(3);
        let (verifier, signers) = (Verifier::default(), [1, 2, 3].map(signer));
        let keys: Vec<_> = signers.iter().map(key).collect();
        for _ in 0..60 {
            let mut made: Vec<_> = (0..rng.gen_range(0..30))
                .map(|_| {
                    let count = rng.gen_range(1..=3_u8);
                    let message = legacy::Message::new_with_compiled_instructions(
                        count,
                        0,
                        0,
                        keys.clone(),
                        Hash::new_from_array(rng.r#gen()),
                        Vec::new(),
                    );
                    let message = VersionedMessage::Legacy(message);
                    let bytes = message.serialize();
                    let signatures = signers[..count.into()]
                        .iter()
                        .map(|signer| signed(signer, &bytes))
                        .collect();
                    VersionedTransaction { signatures, message }
                })
                .collect();
            for _ in 0..rng.gen_range(0..3) {
                if made.is_empty() {
                    break;
                }
                let at = rng.gen_range(0..made.len());
                let signatures = &mut made[at].signatures;
                match rng.gen_range(0..3) {
                    0 => drop(signatures.pop()),
                    1 => signatures.push(Signature::default()),
                    _ => {
                        let last = signatures.last_mut().expect("one at least");
                        let mut bytes: [u8; 64] = (*last).into();
                        bytes[rng.gen_range(0..64)] ^= 1;
                        *last = Signature::from(bytes);
                    }
                }
            }
            let unsigned = |transaction: &VersionedTransaction| {
                let (message, held) = (transaction.message.serialize(), &transaction.signatures);
                held.len() != usize::from(transaction.message.header().num_required_signatures)
                    || !held
                        .iter()
                        .zip(&keys)
                        .all(|(signature, key)| verify(key, &message, signature))
            };
            let messages: Vec<_> = made.iter().map(|transaction| transaction.message.serialize()).collect();
            assert_eq!(
                verifier.first_unsigned(&made, &messages),
                made.iter().position(unsigned)
            );
        }
    }

    #[test]
    fn what_holds_is_known_again_and_what_does_not_is_never_remembered() {
        let verifier = Verifier::default();
        let signer = signer(1);
        let signature = signed(&signer, b"yes");
        for _ in 0..3 {
            assert!(verifier.holds(&key(&signer), b"yes", &signature));
            assert!(!verifier.holds(&key(&signer), b"no", &signature));
        }
        assert_eq!((keys_kept(&verifier), held(&verifier)), (1, 1));
    }

    #[test]
    fn a_forgery_puts_no_key_into_the_cache() {
        let verifier = Verifier::default();
        assert!(!verifier.holds(&key(&signer(1)), b"yes", &signed(&signer(2), b"yes")));
        assert_eq!((keys_kept(&verifier), held(&verifier)), (0, 0));
    }

    #[test]
    fn full_of_signatures_it_forgets_the_oldest_and_verifies_them_again() {
        let verifier = Verifier::default();
        let signer = signer(1);
        let signature = signed(&signer, b"first");
        assert!(verifier.holds(&key(&signer), b"first", &signature));
        // Others are inserted as if they had been verified: signing that many would take seconds.
        for number in 0..8 * HELD_MAX as u64 {
            verifier.remember(Sha256::digest(number.to_le_bytes()).into());
        }
        assert_eq!(held(&verifier), HELD_MAX);
        assert!(verifier.holds(&key(&signer), b"first", &signature));
        assert!(!verifier.holds(&key(&signer), b"second", &signature));
        assert_eq!(held(&verifier), HELD_MAX);
    }

    #[test]
    fn threads_share_one() {
        let verifier = Verifier::default();
        let (signer, other) = (signer(1), signer(2));
        std::thread::scope(|scope| {
            for from in 0..2 {
                let (verifier, signer, other) = (&verifier, &signer, &other);
                scope.spawn(move || {
                    for number in from..from + 50_u32 {
                        let message = number.to_le_bytes();
                        let signature = signed(signer, &message);
                        assert!(verifier.holds(&key(signer), &message, &signature));
                        assert!(!verifier.holds(&key(other), &message, &signature));
                    }
                });
            }
        });
        assert_eq!(keys_kept(&verifier), 1);
        assert_eq!(held(&verifier), 51);
    }
}
