//! The only place where bytes from the gossip socket become trusted.
//!
//! The cheapest checks come first. A datagram must pass the [`rate_limiter`], decode, and pass [`sanitize`] before we
//! verify its signatures. Everything after the rate limiter is a pure function, so it can run on a thread pool.

pub mod rate_limiter;
pub mod sanitize;

use crate::drops::DropReason;
use crate::wire::{Protocol, value::CrdsData};
use sundog_types::kernel::ed25519::Check;
use sundog_types::sign::{Verifier, Verify};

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
pub fn check(bytes: &[u8]) -> Result<Checked, DropReason> {
    check_with(bytes, &Verifier::without_memory())
}

/// Like [`check`], with the caller's verifier. Most values arrive several times, so one with a cache saves work.
///
/// # Errors
/// The same as [`check`].
pub fn check_with(bytes: &[u8], verifier: &impl Verify) -> Result<Checked, DropReason> {
    check_all(&[bytes], verifier).pop().expect("every datagram has a result")
}

/// Like [`check_with`], but verifies the values of many datagrams in one batch. Returns a result for each datagram.
#[must_use]
pub fn check_all<B: AsRef<[u8]>>(datagrams: &[B], verifier: &impl Verify) -> Vec<Result<Checked, DropReason>> {
    let messages: Vec<_> = datagrams.iter().map(|bytes| decode_and_sanitize(bytes.as_ref())).collect();

    // A `Check` borrows its key and signature, so those have to be stored first.
    let values = messages.iter().flatten().flat_map(Protocol::values);
    let signed: Vec<_> = values.map(|value| (value.origin(), value.signed_bytes(), value.signature())).collect();
    let batch: Vec<_> =
        signed.iter().map(|(signer, message, signature)| Check { signer, message, signature }).collect();
    let mut verdicts = verifier.holds_all(&batch).into_iter();

    let verify = |decoded: Result<Protocol, DropReason>| {
        let message = decoded?;

        // Do not stop at the first bad signature, or the next message would read this one's remaining verdicts.
        let bad_values = verdicts.by_ref().take(message.values().len()).filter(|is_valid| !is_valid).count();
        if bad_values > 0 || !verify_message_signature(&message, verifier) {
            return Err(DropReason::BadSignature);
        }
        Ok(Checked { message })
    };
    messages.into_iter().map(verify).collect()
}

fn decode_and_sanitize(bytes: &[u8]) -> Result<Protocol, DropReason> {
    let mut message = Protocol::decode(bytes).map_err(|_| DropReason::Undecodable)?;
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
