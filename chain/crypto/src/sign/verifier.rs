//! Signature verification with a cache, which saves time and never changes an answer.

use super::{VerifyingKey, frequent::Frequent};
use crate::{
    Pubkey, Signature,
    kernel::{
        bls::Scheme,
        bls_cache::BlsCache,
        ed25519::{Check, Kernel, LANES, Table},
        sha256,
    },
};
use solana_transaction::versioned::VersionedTransaction;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// The most keys kept decompressed: enough for the validators of a large cluster and the busiest payers. 200 bytes
/// each, allocated as needed.
pub const KEYS_MAX: usize = 4_096;
/// The most valid signatures remembered: ten seconds of a busy cluster's transactions, which arrive from clients and
/// again in a block, and of its votes, which arrive by gossip, directly, and in a block. 32 bytes each.
pub const HELD_MAX: usize = 65_536;
/// Places that one key or signature can take, as in a set-associative cache. A new entry evicts one of these.
const WAYS: usize = 4;
/// The number of locks, so that threads seldom contend for one.
const SHARDS: usize = 16;
const KEY_SETS: usize = KEYS_MAX / WAYS / SHARDS;
const HELD_SETS: usize = HELD_MAX / WAYS / SHARDS;

const _: () = assert!(SHARDS * KEY_SETS * WAYS == KEYS_MAX && SHARDS * HELD_SETS * WAYS == HELD_MAX);

/// Identifies a valid signature: the hash of signer, signature and message. The first two have a fixed length, so two
/// different checks never hash the same bytes.
type Proof = [u8; 32];

/// Always answers what [`super::verify`] answers. It keeps frequently used keys decompressed and remembers valid
/// signatures, so that a transaction or a gossip value is verified once, however often it arrives.
///
/// Both caches are divided into sets of four places, chosen by bits of the key or the hash. When a set is full, a new
/// signature replaces the oldest. A new key replaces the one in the last place, and moves up one place each time it is
/// used, so that keys seen once do not evict those used often. What was evicted is verified again.
///
/// Where the processor has AVX2, the keys that sign most often get tables instead, at most [`super::TABLES_MAX`], with
/// which a signature costs half as much.
#[derive(Debug)]
pub struct Verifier {
    shards: Box<[Mutex<Shard>]>,
    memory: Memory,
    /// `None` without memory, and where keys cannot have tables.
    frequent: Option<Frequent>,
    bls: BlsCache,
    pub(super) cheat_authority: Option<Pubkey>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Memory {
    None,
    Keys,
    All,
}

#[derive(Debug)]
struct Shard {
    keys: Vec<Vec<VerifyingKey>>,
    /// Zeros where a place is empty: no known bytes hash to that.
    held: Vec<[Proof; WAYS]>,
}

impl Default for Verifier {
    fn default() -> Self {
        Self::new(Memory::All)
    }
}

impl Verifier {
    fn new(memory: Memory) -> Self {
        let shard = || Shard {
            keys: vec![Vec::new(); KEY_SETS],
            held: if memory == Memory::All { vec![[[0; 32]; WAYS]; HELD_SETS] } else { Vec::new() },
        };
        let shards = if memory == Memory::None { 0 } else { SHARDS };
        let frequent = (memory > Memory::None && Table::is_possible()).then(Frequent::new);
        Self {
            shards: (0..shards).map(|_| Mutex::new(shard())).collect(),
            memory,
            frequent,
            bls: BlsCache::new(Scheme::Bls),
            cheat_authority: None,
        }
    }

    /// This verifier, for a cluster that signs Alpenglow's votes in another way.
    #[must_use]
    pub fn with_scheme(self, scheme: Scheme) -> Self {
        Self { bls: BlsCache::new(scheme), ..self }
    }

    /// This verifier, for a chain whose genesis names this key as its cheat authority.
    #[must_use]
    pub fn with_cheat_authority(self, cheat_authority: Option<Pubkey>) -> Self {
        Self { cheat_authority, ..self }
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
        Self::new(Memory::None)
    }

    /// A verifier that caches keys only.
    #[must_use]
    pub fn of_keys() -> Self {
        Self::new(Memory::Keys)
    }

    /// The number of keys that have a table now.
    #[must_use]
    pub fn tables(&self) -> usize {
        self.frequent.as_ref().map_or(0, Frequent::tables)
    }

    /// Whether `signer` signed the message, by the strict check; remembered if so. For messages that may arrive again:
    /// transactions, votes, gossip values.
    #[must_use]
    pub fn holds(&self, signer: &Pubkey, message: &[u8], signature: &Signature) -> bool {
        self.holds_all(&[Check { signer, message, signature }]) == [true]
    }

    /// Like [`Self::holds`] for many signatures, verified side by side where the processor can.
    #[must_use]
    pub fn holds_all(&self, checks: &[Check<'_>]) -> Vec<bool> {
        if self.memory < Memory::All {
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

    /// The index of the first transaction that is not signed by all its signers. `None` if all are.
    #[must_use]
    pub fn first_unsigned(&self, transactions: &[VersionedTransaction]) -> Option<usize> {
        let messages: Vec<Vec<u8>> = transactions.iter().map(|transaction| transaction.message.serialize()).collect();
        self.first_unsigned_with(transactions, &messages.iter().map(Vec::as_slice).collect::<Vec<_>>())
    }

    /// Like [`Self::first_unsigned`], for a caller that has the bytes of each message.
    ///
    /// # Panics
    /// If there is not one message for each transaction.
    #[must_use]
    pub fn first_unsigned_with(&self, transactions: &[VersionedTransaction], messages: &[&[u8]]) -> Option<usize> {
        assert_eq!(transactions.len(), messages.len(), "every transaction has a message");
        let missing = transactions.iter().position(|transaction| {
            let signers = usize::from(transaction.message.header().num_required_signatures);
            transaction.signatures.len() != signers || transaction.message.static_account_keys().len() < signers
        });
        // Transactions after that one do not matter.
        let transactions = &transactions[..missing.unwrap_or(transactions.len())];
        let mut checks = Vec::with_capacity(transactions.len());
        let mut places = Vec::with_capacity(transactions.len());
        for (place, (transaction, message)) in transactions.iter().zip(messages).enumerate() {
            let signed = transaction.signatures.iter().zip(transaction.message.static_account_keys());
            checks.extend(signed.map(|(signature, signer)| Check { signer, message, signature }));
            places.resize(checks.len(), place);
        }
        let bad = self.holds_all(&checks).into_iter().position(|holds| !holds);
        bad.map(|check| places[check]).or(missing)
    }

    fn verify_all(&self, checks: &[Check<'_>]) -> Vec<bool> {
        match &self.frequent {
            Some(frequent) => with_tables(frequent, checks),
            None if self.memory == Memory::None => without_tables(checks),
            None => {
                let holds = |check: &Check<'_>| Some(self.key(check.signer)?.verify(check.message, check.signature));
                checks.iter().map(|check| holds(check) == Some(true)).collect()
            }
        }
    }

    fn knows(&self, proof: &Proof) -> bool {
        let (shard, set) = place(proof, HELD_SETS);
        self.shard(shard).held[set].contains(proof)
    }

    fn remember(&self, proof: Proof) {
        let (shard, set) = place(&proof, HELD_SETS);
        let set = &mut self.shard(shard).held[set];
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
        self.verify_all(&[Check { signer, message, signature }]) == [true]
    }

    /// The decompressed key, from the cache if it is there.
    fn key(&self, signer: &Pubkey) -> Option<VerifyingKey> {
        let (shard, set) = place(signer.as_array(), KEY_SETS);
        let known = |set: &[VerifyingKey]| set.iter().position(|key| key.as_bytes() == signer.as_array());
        {
            let keys = &mut self.shard(shard).keys[set];
            if let Some(at) = known(keys) {
                let key = keys[at];
                keys.swap(at, at.saturating_sub(1));
                return Some(key);
            }
        }
        let key = VerifyingKey::new(signer)?;
        let keys = &mut self.shard(shard).keys[set];
        if known(keys).is_none() {
            keys.truncate(WAYS - 1);
            keys.push(key);
        }
        Some(key)
    }

    /// Poisoning can be ignored: no step between two consistent states of a cache panics.
    fn shard(&self, number: usize) -> MutexGuard<'_, Shard> {
        self.shards[number].lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn without_tables(checks: &[Check<'_>]) -> Vec<bool> {
    let mut answers = vec![false; checks.len()];
    for (checks, answers) in checks.chunks(LANES).zip(answers.chunks_mut(LANES)) {
        Kernel::best_for(checks.len()).verify(checks, answers);
    }
    answers
}

/// Verifies with the tables that there are, and counts the valid signatures towards more.
fn with_tables(frequent: &Frequent, checks: &[Check<'_>]) -> Vec<bool> {
    let (in_lanes, checks) = checks.split_at(Kernel::best().as_fast_as_tables(checks.len()));
    let mut answers = without_tables(in_lanes);
    answers.reserve(checks.len());
    // A table that is earned early in a long block serves the rest of it.
    for checks in checks.chunks(8 * LANES) {
        let tables: Vec<_> = checks.iter().map(|check| frequent.table(check.signer)).collect();
        let (mut with, mut without) = (Vec::new(), Vec::new());
        for (check, table) in checks.iter().zip(&tables) {
            match table {
                Some(table) => with.push((*check, &**table)),
                None => without.push(*check),
            }
        }
        let mut found = vec![false; with.len()];
        Table::verify(&with, &mut found);
        let (mut with, mut without) = (found.into_iter(), without_tables(&without).into_iter());
        for (check, table) in checks.iter().zip(&tables) {
            let holds = if table.is_some() { with.next() } else { without.next() }.expect("an answer for every check");
            if holds {
                frequent.count(check.signer);
            }
            answers.push(holds);
        }
    }
    answers
}

/// What a [`Proof`] hashes.
fn proven<'a>(check: &Check<'a>) -> [&'a [u8]; 3] {
    [check.signer.as_array(), check.signature.as_array(), check.message]
}

/// The shard of a key or hash, and the set within it.
fn place(bytes: &[u8; 32], sets: usize) -> (usize, usize) {
    let number = usize::from(u16::from_le_bytes([bytes[0], bytes[1]]));
    (number % SHARDS, number / SHARDS % sets)
}

#[cfg(test)]
mod tests {
    use super::{super::verify, *};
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

    /// As on a processor where keys cannot have tables.
    fn portable(verifier: Verifier) -> Verifier {
        Verifier { frequent: None, ..verifier }
    }

    fn keys_kept(verifier: &Verifier) -> usize {
        verifier.shards.iter().map(|shard| shard.lock().expect("alive").keys.iter().map(Vec::len).sum::<usize>()).sum()
    }

    fn held(verifier: &Verifier) -> usize {
        let of = |shard: &Shard| shard.held.iter().flatten().filter(|proof| **proof != [0; 32]).count();
        verifier.shards.iter().map(|shard| of(&shard.lock().expect("alive"))).sum()
    }

    #[test]
    fn it_answers_what_the_check_without_memory_answers_in_any_order() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let verifiers = [
            portable(Verifier::default()),
            portable(Verifier::of_keys()),
            Verifier::without_memory(),
            Verifier::of_keys(),
        ];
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
        assert_eq!(verifiers[3].tables(), if Table::is_possible() { 5 } else { 0 });
        let kept = verifiers.map(|verifier| (keys_kept(&verifier), held(&verifier)));
        assert_eq!(kept[1..3], [(kept[0].0, 0), (0, 0)]);
        assert!(kept[0].0 >= 5 && (1..=20).contains(&kept[0].1), "{kept:?}");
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
                    Check { signer, message, signature }
                })
                .collect();
            let expected: Vec<_> =
                checks.iter().map(|check| verify(check.signer, check.message, check.signature)).collect();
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
                    let signatures = signers[..count.into()].iter().map(|signer| signed(signer, &bytes)).collect();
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
                    || !held.iter().zip(&keys).all(|(signature, key)| verify(key, &message, signature))
            };
            assert_eq!(verifier.first_unsigned(&made), made.iter().position(unsigned));
        }
    }

    #[test]
    fn what_holds_is_known_again_and_what_does_not_is_never_remembered() {
        let verifier = portable(Verifier::default());
        let signer = signer(1);
        let signature = signed(&signer, b"yes");
        for _ in 0..3 {
            assert!(verifier.holds(&key(&signer), b"yes", &signature));
            assert!(!verifier.holds(&key(&signer), b"no", &signature));
        }
        assert_eq!((keys_kept(&verifier), held(&verifier)), (1, 1));
    }

    #[test]
    fn full_of_keys_it_keeps_those_that_come_often() {
        let verifier = Verifier::default();
        let busy = key(&signer(0));
        for number in 1..20_000 {
            let _ = verifier.key(&busy);
            let _ = verifier.key(&busy);
            assert!(verifier.key(&key(&signer(number))).is_some());
        }
        assert_eq!(keys_kept(&verifier), KEYS_MAX);
        let (shard, set) = place(busy.as_array(), KEY_SETS);
        assert_eq!(verifier.shard(shard).keys[set][0].as_bytes(), busy.as_array());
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
        assert_eq!((keys_kept(&verifier), verifier.tables()), if Table::is_possible() { (0, 1) } else { (2, 0) });
        assert_eq!(held(&verifier), 51);
    }
}
