//! Results that a worker computes ahead of time, so that the node thread only picks them up.

use std::sync::Mutex;
use sundog_types::lock;

/// A value that is used once. Without a worker, whoever needs it computes it.
#[derive(Default)]
pub(super) struct Prepared<T>(Mutex<Option<T>>);

impl<T> Prepared<T> {
    pub(super) fn set(&self, value: T) {
        *lock(&self.0) = Some(value);
    }

    pub(super) fn take_or_else(&self, compute: impl FnOnce() -> T) -> T {
        let prepared = lock(&self.0).take();
        prepared.unwrap_or_else(compute)
    }
}
