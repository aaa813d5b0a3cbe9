//! What happens to a value on its way into the table.

use crate::{
    drops::DropReason,
    wire::value::{CrdsData, CrdsValue, Kind},
};
use std::time::Duration;
use sundog_types::Now;

/// A value whose wallclock is further than this from ours is neither accepted from a push nor relayed.
pub(crate) const FRESH_FOR: Duration = Duration::from_secs(15);

/// One second more than [`FRESH_FOR`], because a node may sign that far ahead of its clock to supersede the values of
/// an earlier run.
const FUTURE_MS: u64 = FRESH_FOR.saturating_add(Duration::from_secs(1)).as_millis() as u64;

/// Whether two wallclocks in milliseconds are no more than [`FRESH_FOR`] apart.
#[must_use]
pub(crate) fn is_fresh(wallclock: u64, unix_ms: u64) -> bool {
    u128::from(wallclock.abs_diff(unix_ms)) <= FRESH_FOR.as_millis()
}

/// Whether a wallclock is so far ahead that no node would relay the value. Either its origin's clock was wrong, or ours
/// is.
#[must_use]
pub(crate) const fn is_from_the_future(now: Now, wallclock: u64) -> bool {
    wallclock > now.unix_ms.saturating_add(FUTURE_MS)
}

/// The result of inserting a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InsertOutcome {
    /// Inserted as the first value with its label.
    New,
    /// Inserted over an older value, whose hash stays in our pull filters for a while.
    Newer,
    /// Rejected, because the table has this very value.
    Duplicate,
    /// Rejected, because the table has a newer value with its label.
    ///
    /// A contact info from a later instance is always newer. Otherwise, the later wallclock wins, and then the greater
    /// hash, so that all nodes keep the same value. A wallclock that is far in the future loses to any that is not,
    /// because the origin's clock has been corrected since.
    Stale,
    /// Rejected, because the table is full and has no origin with less stake, or because an unstaked origin has too
    /// many values.
    Full,
    /// Rejected, because its kind is retired. [`crate::check()`] drops these values earlier.
    Retired,
}

impl InsertOutcome {
    /// What happens to `new` if `kept` is the value under its label.
    pub(super) fn compare(now: Now, new: &CrdsValue, kept: Option<&CrdsValue>) -> Self {
        if matches!(new.data(), CrdsData::Retired(_)) {
            return Self::Retired;
        }
        assert!(kept.is_none_or(|kept| kept.label() == new.label() && kept.label().kind != Kind::Retired));
        match kept {
            None => Self::New,
            Some(kept) if kept.hash() == new.hash() => Self::Duplicate,
            Some(kept) if rank(now, new) > rank(now, kept) => Self::Newer,
            Some(_) => Self::Stale,
        }
    }

    /// Whether the value is in the table now.
    ///
    /// # Errors
    /// Why it is not, for the counters.
    pub const fn into_result(self) -> Result<(), DropReason> {
        match self {
            Self::New | Self::Newer => Ok(()),
            Self::Duplicate => Err(DropReason::Duplicate),
            Self::Stale => Err(DropReason::Stale),
            Self::Full => Err(DropReason::TableFull),
            Self::Retired => Err(DropReason::NothingLeft),
        }
    }

    /// Whether the value is in the table now.
    #[must_use]
    pub const fn is_inserted(self) -> bool {
        self.into_result().is_ok()
    }
}

/// Of two values with the same label, the one with the greater rank is newer. [`InsertOutcome::Stale`] gives the rules.
fn rank(now: Now, value: &CrdsValue) -> (u64, bool, u64, &[u8]) {
    let outset = value.contact().map_or(0, |contact| contact.outset);
    let wallclock = value.wallclock();
    (
        outset,
        !is_from_the_future(now, wallclock),
        wallclock,
        value.hash().as_ref(),
    )
}
