//! The connection to a fork's source, which finds out when a source that was down is back.
//!
//! While the source is down, requests share one probe and wait for it only briefly. A network that drops packets would
//! otherwise make every request wait for its own timeout, even those that the cache can serve.

use super::{Deadline, reworded};
use crate::genesis::accounts::remote::{Connection, Remote, is_unreachable};
use serde_json::json;
use std::{
    sync::{Arc, Condvar, Mutex, PoisonError},
    time::{Duration, Instant},
};
use sundog_types::lock;

/// How long after its start a probe holds up requests: enough for a TLS handshake with another continent.
const PROBE_WAIT: Duration = Duration::from_secs(2);

/// A source that does not respond.
struct Outage {
    reason: String,
    /// When the running probe began.
    probed_at: Option<Instant>,
}

pub(super) struct Provider {
    connection: Connection,
    /// The cluster that the source must still serve after an outage, if it is known.
    genesis_hash: Option<String>,
    outage: Mutex<Option<Outage>>,
    probed: Condvar,
}

impl Provider {
    pub(super) fn new(connection: Connection, genesis_hash: Option<String>) -> Arc<Self> {
        Arc::new(Self {
            connection,
            genesis_hash,
            outage: Mutex::new(None),
            probed: Condvar::new(),
        })
    }

    /// The connection, or why the source cannot be asked.
    pub(super) fn connect(self: &Arc<Self>) -> Result<&Connection, String> {
        let mut state = lock(&self.outage);
        let Some(outage) = state.as_mut() else {
            return Ok(&self.connection);
        };

        if outage.probed_at.is_none() {
            let provider = Arc::clone(self);
            let probe = std::thread::Builder::new()
                .name("fork-probe".into())
                .spawn(move || provider.probe());
            outage.probed_at = probe.is_ok().then(Instant::now);
        }

        let probed_at = outage.probed_at;
        let timeout = probed_at.map_or(Duration::ZERO, |at| PROBE_WAIT.saturating_sub(at.elapsed()));
        let is_probing = |state: &mut Option<Outage>| state.as_ref().is_some_and(|now| now.probed_at == probed_at);
        let waited = self.probed.wait_timeout_while(state, timeout, is_probing);
        match &*waited.unwrap_or_else(PoisonError::into_inner).0 {
            Some(outage) => Err(outage.reason.clone()),
            None => Ok(&self.connection),
        }
    }

    /// Notes that a request got no response. Returns the reason for the user.
    pub(super) fn note_outage(&self, error: &anyhow::Error) -> String {
        let reason = unreachable(error);
        lock(&self.outage).get_or_insert_with(|| Outage {
            reason: reason.clone(),
            probed_at: None,
        });
        reason
    }

    fn probe(&self) {
        let deadline = Deadline::from_now();
        let answer = Remote::over(&self.connection, &deadline).first_call("getGenesisHash", &json!([]));
        let failure = match (answer, &self.genesis_hash) {
            (Ok(found), Some(expected)) if found != **expected => {
                Some("the source now serves another cluster; start over with --reset".to_owned())
            }
            // A source that has never named its cluster may refuse this method.
            (Err(error), expected) if is_unreachable(&error) || expected.is_some() => Some(unreachable(&error)),
            _ => None,
        };

        *lock(&self.outage) = failure.map(|reason| Outage {
            reason,
            probed_at: None,
        });
        self.probed.notify_all();
    }
}

fn unreachable(error: &anyhow::Error) -> String {
    format!("the source is unreachable: {}", reworded(error))
}
