//! Keeps apps waiting until a starting localnet's answers are right.
//!
//! Test fixtures take the first response of any kind for readiness, and TPU clients keep the first `getClusterNodes` for
//! minutes. So the nodes hold every app's call while a file exists, and the supervisor removes it.

use super::registry::Registry;
use anyhow::Context as _;
use std::{
    fs,
    path::PathBuf,
    time::{Duration, Instant},
};

/// How long a resumed chain may keep apps waiting. It may have halted, and stock clients give up after 30 seconds.
const RESUME_TIMEOUT: Duration = Duration::from_secs(25);

/// The hold on apps' calls. Dropping it lets them through.
pub(super) struct Opening {
    file: PathBuf,
    deadline: Option<Instant>,
}

impl Opening {
    /// Must be called before any node starts.
    pub(crate) fn begin(registry: &Registry) -> anyhow::Result<Self> {
        let file = registry.layout.starting();
        fs::File::create(&file).with_context(|| format!("cannot create {}; check its disk", file.display()))?;
        Ok(Self {
            file,
            deadline: (!registry.plan.untried).then(|| Instant::now() + RESUME_TIMEOUT),
        })
    }

    /// Whether the localnet may never become ready, so that apps must see it as it is.
    pub(crate) fn is_futile(&self, registry: &Registry) -> bool {
        let is_late = self.deadline.is_some_and(|deadline| Instant::now() > deadline);
        is_late || !registry.cluster.failed.is_empty() || !registry.cluster.network.is_whole()
    }
}

impl Drop for Opening {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.file);
    }
}
