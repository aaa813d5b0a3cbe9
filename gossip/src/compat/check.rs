//! The released paths of [`crate::ingress`], and sanitizing with an error type of its own.

use crate::{CrdsData, DropReason, wire::codec::DecodeError};

pub use crate::ingress::sanitize::{BOUND, DUPLICATE_INDEXES as DUPLICATE_PLACES, is_sane};
pub use crate::ingress::sanitize::{EPOCH_SLOTS_INDEXES as EPOCH_SLOTS_PLACES, VOTE_INDEXES as VOTE_PLACES};
pub use crate::ingress::{Checked, check, check_all, check_with};

/// Why a value fails sanitization.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SanitiseError {
    #[error("a number is out of bounds; drop the datagram")]
    OutOfBounds,
    #[error("parts of the message contradict each other; drop the datagram")]
    Invalid,
}

impl From<SanitiseError> for DropReason {
    fn from(_: SanitiseError) -> Self {
        Self::OutOfBounds
    }
}

impl From<DecodeError> for DropReason {
    fn from(_: DecodeError) -> Self {
        Self::Undecodable
    }
}

/// Like [`is_sane`], but names the kind of fault.
pub fn sanitise_data(data: &CrdsData) -> Result<(), SanitiseError> {
    if is_sane(data) {
        return Ok(());
    }

    let is_bounded = match data {
        CrdsData::LowestSlot(index, value) => *index == 0 && value.lowest < BOUND,
        CrdsData::SnapshotHashes(value) => {
            value.full.0 < BOUND && value.incremental.iter().all(|(slot, _)| *slot < BOUND)
        }
        _ => false,
    };
    Err(if is_bounded && data.wallclock() < BOUND { SanitiseError::Invalid } else { SanitiseError::OutOfBounds })
}
