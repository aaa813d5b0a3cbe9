//! A unit of CPU time that scales with the machine, so that figures from different machines compare.
//!
//! A shared machine's speed can halve from one second to the next, so the unit is sampled throughout a run.

use ed25519_dalek::{Signer as _, SigningKey, VerifyingKey};
use flume::{RecvTimeoutError, Sender};
use std::{hint::black_box, thread::JoinHandle, time::Duration};
use sundog_os::kernel::thread::cpu_time;

/// Sampling takes under 1% of a core.
const SAMPLE_EVERY: Duration = Duration::from_millis(100);
const VERIFICATIONS_PER_SAMPLE: u32 = 4;
/// A typical transaction's message.
const MESSAGE_BYTES: usize = 256;

/// Times how long ed25519-dalek takes to decompress a key and verify a signature strictly, as Agave does for each
/// signature of a transaction.
pub(crate) struct Yardstick {
    stop: Sender<()>,
    sampler: JoinHandle<Duration>,
}

impl Yardstick {
    pub(crate) fn start() -> Self {
        let (stop, stopped) = flume::bounded(0);
        let sampler = std::thread::spawn(move || {
            let (mut total, mut samples) = (sample(0), 1);
            while stopped.recv_timeout(SAMPLE_EVERY) == Err(RecvTimeoutError::Timeout) {
                total += sample(samples as u8);
                samples += 1;
            }
            total / samples
        });
        Self { stop, sampler }
    }

    /// The mean CPU time of a verification since the start, in microseconds.
    pub(crate) fn finish(self) -> f64 {
        drop(self.stop);
        self.sampler.join().expect("sampling does not panic").as_secs_f64() * 1e6
    }
}

fn sample(seed: u8) -> Duration {
    let signer = SigningKey::from_bytes(&[seed; 32]);
    let message = [seed; MESSAGE_BYTES];
    let (key, signature) = (signer.verifying_key().to_bytes(), signer.sign(&message));
    let verify = || {
        let key = VerifyingKey::from_bytes(black_box(&key)).expect("the key was just made");
        key.verify_strict(&message, &signature)
            .expect("the signature was just made");
    };

    // The caches are cold after the pause.
    verify();
    let started = cpu_time();
    for _ in 0..VERIFICATIONS_PER_SAMPLE {
        verify();
    }
    cpu_time().saturating_sub(started) / VERIFICATIONS_PER_SAMPLE
}
