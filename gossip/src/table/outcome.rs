//! What happens to a value that is offered to the table.

use crate::{
    drops::DropReason,
    wire::value::{CrdsData, CrdsValue, Kind},
};
use std::time::Duration;
use sundog_types::Now;

/// Values whose wallclock is further from ours than this are neither accepted from pushes nor passed on.
pub(crate) const FRESH_FOR: Duration = Duration::from_secs(15);

/// One second more than the limit for passing values on, since a node may publish that far ahead of its clock to
/// supersede values of an earlier run.
const FUTURE_MS: u64 = FRESH_FOR.saturating_add(Duration::from_secs(1)).as_millis() as u64;

/// Whether two wallclocks in milliseconds are no more than [`FRESH_FOR`] apart.
#[must_use]
pub(crate) fn is_fresh(wallclock: u64, unix_ms: u64) -> bool {
    u128::from(wallclock.abs_diff(unix_ms)) <= FRESH_FOR.as_millis()
}

/// Whether a wallclock is so far ahead that nobody would pass the value on: either its origin's clock was wrong then,
/// or ours is now.
#[must_use]
pub(crate) const fn is_from_the_future(now: Now, wallclock: u64) -> bool {
    wallclock > now.unix_ms.saturating_add(FUTURE_MS)
}

/// What happened to an offered value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Offered {
    /// Taken: the first value with its label.
    New,
    /// Taken: it replaced an older one with its label, whose hash stays in the pull filters for a while.
    Newer,
    /// Not taken: it is the same value as the one that is kept.
    Duplicate,
    /// Not taken: the value kept under its label is newer. A contact info is newer than one of an earlier start of its
    /// node. Among those of the same start, and among other values, the later wallclock is newer; if the wallclocks are
    /// equal, the greater hash is, so that all nodes keep the same value. Whatever `is_from_the_future` counts as
    /// older than anything that is not: its origin's clock has been corrected since.
    Stale,
    /// Not taken: the table is full, and no node in it has less stake than this value's origin; or the origin has no
    /// stake and already has as many values as such a node may have.
    Full,
    /// Not taken: its kind is retired. [`crate::check()`] drops such values earlier.
    Retired,
}

impl Offered {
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
    pub const fn taken(self) -> Result<(), DropReason> {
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
    pub const fn is_taken(self) -> bool {
        self.taken().is_ok()
    }
}

/// The rank of a value: of two values with one label the one with the greater rank is newer.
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
