//! A unit of CPU time that scales with the machine, so that figures from different machines compare.

use ed25519_dalek::{Signer as _, SigningKey, VerifyingKey};
use std::{hint::black_box, time::Instant};

/// Each is timed separately, and is too short to be preempted often.
const VERIFICATIONS: usize = 201;
/// A typical transaction's message.
const MESSAGE_BYTES: usize = 256;

/// The median time that ed25519-dalek takes to decompress a key and verify a signature strictly, as Agave does for each
/// signature of a transaction. In microseconds.
pub(super) fn verification_us() -> f64 {
    let mut times = Vec::with_capacity(VERIFICATIONS);
    for number in 0..VERIFICATIONS {
        let signer = SigningKey::from_bytes(&[number as u8; 32]);
        let message = [number as u8; MESSAGE_BYTES];
        let key = signer.verifying_key().to_bytes();
        let signature = signer.sign(&message);
        let started = Instant::now();
        let verified =
            VerifyingKey::from_bytes(black_box(&key)).and_then(|key| key.verify_strict(&message, &signature));
        times.push(started.elapsed());
        assert!(verified.is_ok(), "the signature was just made");
    }
    times.sort_unstable();
    times[VERIFICATIONS / 2].as_secs_f64() * 1e6
}
