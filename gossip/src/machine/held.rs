//! How much memory a gossip machine takes at most, whatever others send.

use super::WAITING_MAX;
use crate::{
    clocks::CLOCKS_BYTES_MAX, duplicates::DUPLICATES_BYTES_MAX, limits::INTAKE_BYTES_MAX,
    peer_slots::peer_slots_bytes_max, ping::PINGS_BYTES_MAX, publish::PUBLISHER_BYTES_MAX, pull::PULL_BYTES_MAX,
    push::PUSH_BYTES_MAX, table::Limits, wire::value::CrdsValue,
};
use sundog_types::{bounded::Recent, peer::Peer, ping::Place};

/// Bytes that a decoded contact info takes at most: one that fills its datagram with sockets.
const CONTACT_BYTES_MAX: usize = 8_192;

const WAITING_BYTES_MAX: usize =
    WAITING_MAX * CONTACT_BYTES_MAX + Recent::<Place, CrdsValue>::held_bytes_at(WAITING_MAX);

/// The part that does not depend on the limits of the table.
const FIXED_BYTES_MAX: usize = WAITING_BYTES_MAX
    + PINGS_BYTES_MAX
    + INTAKE_BYTES_MAX
    + PULL_BYTES_MAX
    + PUSH_BYTES_MAX
    + DUPLICATES_BYTES_MAX
    + CLOCKS_BYTES_MAX
    + PUBLISHER_BYTES_MAX;

/// What [`crate::Gossip::held_bytes`] never exceeds with these limits of the table.
#[must_use]
pub const fn held_bytes_max(limits: &Limits) -> usize {
    // The list of peers grows by doubling.
    let registry = 2 * (limits.origins + 1) * size_of::<Peer>();
    limits.held_bytes_max() + peer_slots_bytes_max(limits.origins) + registry + FIXED_BYTES_MAX
}
