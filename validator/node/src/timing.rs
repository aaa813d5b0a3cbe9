//! What a node is told about the machine that it runs on.

use std::{num::NonZeroU64, time::Duration};
use sundog_runtime::rules::SlotTime;

/// The facts that decide how long a node waits for a block (protocol/poh.md#slow-blocks).
///
/// The default describes a localnet on a machine that hashes fast enough for any chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// Whether all validators run on this machine. The node then waits while their [one clock](crate::machine_clock) is
    /// stopped. Otherwise it waits only once over a third of the stake has been late.
    pub shares_machine: bool,
    /// How fast one core extends a hash chain, if that was measured.
    pub hashes_per_second: Option<NonZeroU64>,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            shares_machine: true,
            hashes_per_second: None,
        }
    }
}

impl Timing {
    /// How long this machine takes to hash the ticks of one slot.
    #[must_use]
    pub fn hash_time(&self, slot: SlotTime, ticks_per_slot: u64) -> Duration {
        let Some((per_tick, per_second)) = slot.hashes_per_tick.zip(self.hashes_per_second) else {
            return Duration::ZERO;
        };
        let hashes = u128::from(per_tick) * u128::from(ticks_per_slot);
        let nanoseconds = hashes.saturating_mul(1_000_000_000) / u128::from(per_second.get());
        Duration::from_nanos_u128(nanoseconds.min(HASH_TIME_MAX.as_nanos()))
    }
}

/// A genesis may ask for any number of hashes, and the slot clock multiplies this by thousands of slots.
const HASH_TIME_MAX: Duration = Duration::from_secs(86_400);
