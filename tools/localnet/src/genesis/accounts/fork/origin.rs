//! What a value of `--fork` names.

use crate::flags::cluster_url::{expanded, located};

/// The value of `--fork` that makes the pinned cache the whole source.
pub(crate) const CACHE_ONLY: &str = "cache";

/// Where a fork gets its accounts.
pub(crate) enum Origin {
    Cache,
    /// A URL, which may hold a key.
    Cluster(String),
}

impl Origin {
    /// Fails if the value names a variable that is not set.
    pub(crate) fn of(given: &str) -> anyhow::Result<Self> {
        Ok(match expanded(given)?.as_str() {
            CACHE_ONLY => Self::Cache,
            name => Self::Cluster(located(name)),
        })
    }
}
