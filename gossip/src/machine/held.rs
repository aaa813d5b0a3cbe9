//! The upper bound on gossip's memory, whatever peers send.

use crate::{duplicates::DUPLICATES_BYTES_MAX, peer_slots::peer_slots_bytes_max, table::Limits};
use crate::{health::clocks::CLOCKS_BYTES_MAX, ingress::rate_limiter::RATE_LIMITER_BYTES_MAX};
use crate::{ping::PINGS_BYTES_MAX, publish::PUBLISHER_BYTES_MAX, pull::PULL_BYTES_MAX, push::PUSH_BYTES_MAX};
use sundog_types::peer::Peer;

/// The part that does not depend on the limits of the table.
const FIXED_BYTES_MAX: usize = PINGS_BYTES_MAX
    + RATE_LIMITER_BYTES_MAX
    + PULL_BYTES_MAX
    + PUSH_BYTES_MAX
    + DUPLICATES_BYTES_MAX
    + CLOCKS_BYTES_MAX
    + PUBLISHER_BYTES_MAX;

/// The maximum of [`crate::Gossip::held_bytes`] with these table limits.
#[must_use]
pub const fn held_bytes_max(limits: &Limits) -> usize {
    // The list of peers grows by doubling.
    let registry = 2 * (limits.origins + 1) * size_of::<Peer>();
    limits.held_bytes_max() + peer_slots_bytes_max(limits.origins) + registry + FIXED_BYTES_MAX
}
