//! The only place where bytes from the gossip socket become trusted.
//!
//! The cheapest checks come first. A datagram must pass the [`rate_limiter`], decode, and pass [`sanitize`] before we
//! verify its signatures. Everything after the rate limiter is a pure function, so it can run on a thread pool.

mod cache;
pub(crate) mod rate_limiter;
pub(crate) mod sanitize;

use crate::drops::DropReason;
use crate::wire::Protocol;
use crate::wire::value::{CrdsData, CrdsValue};
use sundog_types::sign::{Check, Verify};

pub use cache::ValueCache;

/// The most datagrams in a batch. A batch finds repeated values by linear search, so it must stay small.
const BATCH_DATAGRAMS: usize = 32;

/// A sanitized message with valid signatures. Only [`check`] and its variants can create one.
#[derive(Clone, Debug)]
pub struct Checked {
    pub(crate) message: Protocol,
}

impl Checked {
    /// The decoded message.
    #[must_use]
    pub const fn message(&self) -> &Protocol {
        &self.message
    }
}

/// Decodes and sanitizes a datagram, discards values of retired kinds, and verifies all remaining signatures.
///
/// # Errors
/// [`DropReason::Undecodable`], [`DropReason::OutOfBounds`], [`DropReason::NothingLeft`] or
/// [`DropReason::BadSignature`].
pub fn check(bytes: &[u8], verifier: &impl Verify) -> Result<Checked, DropReason> {
    check_all(&[bytes], verifier, ValueCache::disabled())
        .pop()
        .expect("every datagram has a result")
}

/// Like [`check`] for each datagram, but verifies their values in one batch. It skips the values in `cache`, and adds
/// the new ones to it.
#[must_use]
pub fn check_all<B: AsRef<[u8]>>(
    datagrams: &[B],
    verifier: &impl Verify,
    cache: &ValueCache,
) -> Vec<Result<Checked, DropReason>> {
    let mut results = Vec::with_capacity(datagrams.len());
    for datagrams in datagrams.chunks(BATCH_DATAGRAMS) {
        let mut batch = Batch {
            cache,
            unverified: Vec::new(),
        };
        let first = results.len();
        for bytes in datagrams {
            results.push(batch.decode(bytes.as_ref()).map(|message| Checked { message }));
        }

        let forged = batch.verify(verifier);
        for result in &mut results[first..] {
            let Ok(Checked { message }) = result else { continue };
            let has_forged_value = message.values().iter().any(|value| contains(&forged, value));
            if has_forged_value || !verify_message_signature(message, verifier) {
                *result = Err(DropReason::BadSignature);
            }
        }
    }
    results
}

/// Datagrams whose values are verified together. A value that several of them carry is decoded and verified once.
struct Batch<'a> {
    cache: &'a ValueCache,
    unverified: Vec<CrdsValue>,
}

impl Batch<'_> {
    fn decode(&mut self, bytes: &[u8]) -> Result<Protocol, DropReason> {
        let message = Protocol::decode_with(bytes, |rest| self.find(rest)).map_err(|_| DropReason::Undecodable)?;
        let message = sanitized(message)?;

        for value in message.values() {
            if self.find(value.bytes()).is_none() {
                self.unverified.push(value.clone());
            }
        }
        Ok(message)
    }

    /// The decoded value that `bytes` start with.
    fn find(&self, bytes: &[u8]) -> Option<CrdsValue> {
        if let Some(cached) = self.cache.find(bytes) {
            return Some(cached);
        }
        self.unverified
            .iter()
            .find(|value| bytes.starts_with(value.bytes()))
            .cloned()
    }

    /// Adds the values with valid signatures to the cache, and returns the others.
    fn verify(self, verifier: &impl Verify) -> Vec<CrdsValue> {
        // A `Check` borrows its key and signature, so those have to be stored first.
        let signed: Vec<_> = self
            .unverified
            .iter()
            .map(|value| (value.origin(), value.signed_bytes(), value.signature()))
            .collect();
        let checks: Vec<_> = signed
            .iter()
            .map(|(signer, message, signature)| Check {
                signer,
                message,
                signature,
            })
            .collect();
        let verdicts = verifier.holds_all(&checks);
        assert_eq!(verdicts.len(), self.unverified.len(), "every value has a verdict");

        let mut forged = Vec::new();
        for (value, is_valid) in self.unverified.into_iter().zip(verdicts) {
            if is_valid {
                self.cache.insert(value);
            } else {
                forged.push(value);
            }
        }
        forged
    }
}

fn contains(values: &[CrdsValue], value: &CrdsValue) -> bool {
    values.iter().any(|other| other.hash() == value.hash())
}

fn sanitized(mut message: Protocol) -> Result<Protocol, DropReason> {
    if !sanitize::is_sane_message(&message) {
        return Err(DropReason::OutOfBounds);
    }

    // Older clients still send kinds that Agave has deprecated. We never store those, so we need not verify them.
    if let Protocol::PullResponse(_, values) | Protocol::PushMessage(_, values) = &mut message {
        values.retain(|value| !matches!(value.data(), CrdsData::Retired(_)));
        if values.is_empty() {
            return Err(DropReason::NothingLeft);
        }
    }
    Ok(message)
}

/// Prunes, pings and pongs are signed as a whole. In pushes and pulls, only the values are signed.
fn verify_message_signature(message: &Protocol, verifier: &impl Verify) -> bool {
    match message {
        Protocol::PullRequest(..) | Protocol::PullResponse(..) | Protocol::PushMessage(..) => true,
        Protocol::PruneMessage(_, prune) => prune.verify(verifier),
        Protocol::PingMessage(ping) => verifier.holds_once(&ping.from, &ping.token, &ping.signature),
        Protocol::PongMessage(pong) => verifier.holds_once(&pong.from, pong.hash.as_ref(), &pong.signature),
    }
}
