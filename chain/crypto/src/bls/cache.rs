//! Remembers the BLS votes that a node has signed or verified, so that certificates made of them need no pairing.
//!
//! A key has exactly one valid signature on a message. An aggregate is therefore valid if it equals the sum of
//! signatures that are known to be valid. Anything else is verified as usual, so the cache never changes an answer.

use super::{Key, Keypair, Scheme, Signature, holds_each_prepared};
use solana_bls_signatures::PreparedHashedMessage;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError},
};

/// The most messages remembered, at 20 KB each: the votes of the eight slots that a footer looks back on. When full,
/// the oldest is evicted.
const MESSAGES_MAX: usize = 32;
/// The most signatures remembered for one message. Further ones are not.
const SIGNATURES_MAX: usize = 128;
/// The flag in the first byte that marks the point at infinity.
const INFINITY: u8 = 0x40;

#[derive(Debug)]
struct Message {
    bytes: Vec<u8>,
    /// Hashing to the curve is a quarter of a verification, and the votes for a block share it.
    prepared: Arc<OnceLock<PreparedHashedMessage>>,
    valid: BTreeMap<[u8; 48], Signature>,
}

/// Gives the same answers as its [`Scheme`].
#[derive(Debug)]
pub struct BlsCache {
    scheme: Scheme,
    messages: Mutex<VecDeque<Message>>,
}

impl BlsCache {
    /// An empty cache, which allocates nothing.
    #[must_use]
    pub const fn new(scheme: Scheme) -> Self {
        Self {
            scheme,
            messages: Mutex::new(VecDeque::new()),
        }
    }

    /// How votes are signed.
    #[must_use]
    pub const fn scheme(&self) -> Scheme {
        self.scheme
    }

    /// As [`Scheme::sign`].
    #[must_use]
    pub fn sign(&self, keypair: &Keypair, message: &[u8]) -> Signature {
        let signature = self.scheme.sign(keypair, message);
        if self.scheme == Scheme::Bls {
            self.remember(message, keypair.key(), &signature);
        }
        signature
    }

    /// As [`Scheme::holds_each`].
    #[must_use]
    pub fn holds_each(&self, message: &[u8], signed: &[(&Key, &Signature)]) -> Vec<bool> {
        if self.scheme != Scheme::Bls {
            return self.scheme.holds_each(message, signed);
        }
        let prepared = Arc::clone(&entry(&mut self.lock(), message).prepared);
        let verdicts = holds_each_prepared(prepared.get_or_init(|| PreparedHashedMessage::new(message)), signed);
        for ((key, signature), is_valid) in signed.iter().zip(&verdicts) {
            if *is_valid {
                self.remember(message, key, signature);
            }
        }
        verdicts
    }

    /// As [`Scheme::holds`].
    #[must_use]
    pub fn holds(&self, groups: &[(&[u8], Vec<&Key>)], signature: &Signature) -> bool {
        self.is_known_sum(groups, signature) || self.scheme.holds(groups, signature)
    }

    fn is_known_sum(&self, groups: &[(&[u8], Vec<&Key>)], signature: &Signature) -> bool {
        let mut signed = groups.iter().filter(|(_, keys)| !keys.is_empty());
        let (Some((message, keys)), None) = (signed.next(), signed.next()) else {
            return false;
        };
        // Verification refuses keys that cancel out, although their signatures add up.
        if signature.0[0] & INFINITY != 0 {
            return false;
        }
        self.signatures_of(message, keys)
            .is_some_and(|parts| self.scheme.aggregate(parts.iter()) == *signature)
    }

    fn signatures_of(&self, message: &[u8], keys: &[&Key]) -> Option<Vec<Signature>> {
        let messages = self.lock();
        let known = messages.iter().find(|known| known.bytes == message)?;
        keys.iter().map(|key| known.valid.get(key.bytes()).copied()).collect()
    }

    fn remember(&self, message: &[u8], key: &Key, signature: &Signature) {
        let mut messages = self.lock();
        let valid = &mut entry(&mut messages, message).valid;
        if valid.len() < SIGNATURES_MAX {
            valid.insert(*key.bytes(), *signature);
        }
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<Message>> {
        self.messages.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn entry<'a>(messages: &'a mut VecDeque<Message>, bytes: &[u8]) -> &'a mut Message {
    if let Some(index) = messages.iter().position(|known| known.bytes == bytes) {
        return &mut messages[index];
    }
    if messages.len() == MESSAGES_MAX {
        messages.pop_front();
    }
    messages.push_back(Message {
        bytes: bytes.to_vec(),
        prepared: Arc::default(),
        valid: BTreeMap::new(),
    });
    messages.back_mut().expect("it was just added")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn voter(seed: u8) -> Keypair {
        Keypair::derive(&solana_keypair::Keypair::new_from_array([seed; 32]))
    }

    #[test]
    fn only_the_sum_of_valid_votes_on_the_same_message_needs_no_pairing() {
        let cache = BlsCache::new(Scheme::Bls);
        let [us, peer, liar] = [1, 2, 3].map(voter);
        let ours = cache.sign(&us, b"x");
        let theirs = Scheme::Bls.sign(&peer, b"x");
        let forged = Scheme::Bls.sign(&liar, b"y");
        assert_eq!(
            cache.holds_each(b"x", &[(peer.key(), &theirs), (liar.key(), &forged)]),
            [true, false]
        );

        let check = |message: &[u8], keys: &[&Keypair], parts: &[Signature]| {
            let groups = [
                (message, keys.iter().map(|each| each.key()).collect()),
                (&b"z"[..], Vec::new()),
            ];
            let sum = Scheme::Bls.aggregate(parts.iter());
            assert_eq!(cache.holds(&groups, &sum), Scheme::Bls.holds(&groups, &sum));
            (cache.is_known_sum(&groups, &sum), cache.holds(&groups, &sum))
        };
        assert_eq!(check(b"x", &[&us, &peer], &[ours, theirs]), (true, true));
        assert_eq!(check(b"y", &[&us, &peer], &[ours, theirs]), (false, false));
        assert_eq!(check(b"x", &[&us, &peer], &[ours]), (false, false));
        assert_eq!(check(b"x", &[&us, &liar], &[ours, forged]), (false, false));
        assert_eq!(check(b"x", &[], &[]), (false, false));
        assert_eq!(
            check(b"x", &[&us, &liar], &[ours, Scheme::Bls.sign(&liar, b"x")]),
            (false, true)
        );
    }

    #[test]
    fn a_full_cache_evicts_the_oldest_message_and_takes_no_more_signers() {
        let cache = BlsCache::new(Scheme::Bls);
        let first = voter(0);
        let signature = cache.sign(&first, &[0]);
        for seed in 1..=SIGNATURES_MAX as u8 {
            cache.remember(&[0], voter(seed).key(), &signature);
        }
        assert_eq!(cache.lock()[0].valid.len(), SIGNATURES_MAX);
        for message in 1..=MESSAGES_MAX as u8 {
            cache.remember(&[message], first.key(), &signature);
        }
        assert_eq!(
            [0, 1].map(|message| cache.signatures_of(&[message], &[first.key()]).is_some()),
            [false, true]
        );
    }
}
