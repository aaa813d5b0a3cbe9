//! What bulk sync counts.

use super::refusal::Refusal;
use sundog_types::metrics::Tally;

sundog_types::metrics! {
    /// What bulk sync counted since the start.
    pub struct Metrics {
        /// Bulk sync connections opened and lost, and connection attempts made and failed
        sync_links by what { links_opened = opened, links_lost = lost, dials = dials, dials_failed = dials_failed }
        /// Bytes in bulk sync frames, by direction
        sync_bytes by way { bytes_received = in, bytes_sent = out }
        /// Bulk sync frames, by direction
        sync_frames by way { frames_received = in, frames_sent = out }
        /// Slot ranges requested from bulk sync peers, and requests that failed
        sync_ranges by what { ranges_asked = asked, ranges_failed = failed }
        /// Bulk sync blocks verified, passed to replay and served
        sync_blocks by what { blocks_checked = checked, blocks_released = handed_on, served_blocks = served }
        /// Bulk sync problems: conflicting blocks from two peers, restarted fetches, and single blocks not found
        sync_trouble by what {
            disputes = disputes,
            rewinds = rewinds,
            // No peer had them, or there was no room.
            wanted_given_up = wanted_given_up,
        }
        /// Bulk sync connections that this node refused, by reason
        sync_refused by reason { refused: Tally<Refusal> }
        /// Bulk sync connections that peers refused, by reason
        sync_refused_by by reason { refused_by: Tally<Refusal> }
    }
}
