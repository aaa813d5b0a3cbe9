//! Lets preflight wait for a node that has just started (protocol/rpc.md#health).
//!
//! Test fixtures send as soon as any call is answered. Skipping the health check would not do, because a restarted node
//! would simulate on its root, which lacks the last transactions that it had confirmed.

use crate::node::NodeHandle;
use std::{sync::Arc, time::Duration};
use sundog_rpc::chain::Delay;
use sundog_types::health::Health;
use tokio::sync::watch;

/// How long after the start calls may wait. Stock clients give up after 30 seconds.
const TIMEOUT: Duration = Duration::from_secs(25);

/// The time from the start of the RPC server until the node is first healthy.
pub(crate) struct Starting {
    is_over: watch::Receiver<bool>,
}

impl Starting {
    /// Must be called inside a Tokio runtime.
    pub(crate) fn follow(node: Arc<NodeHandle>) -> Self {
        let (end, is_over) = watch::channel(false);
        tokio::spawn(async move {
            let is_healthy = || {
                node.published
                    .load()
                    .as_ref()
                    .is_some_and(|view| view.health() == Health::Ok)
            };
            let _ = tokio::time::timeout(TIMEOUT, node.new_view.until(is_healthy)).await;
            end.send_replace(true);
        });
        Self { is_over }
    }

    /// Completes once the node is healthy or the timeout has passed. `None` if that has already happened.
    pub(crate) fn delay(&self) -> Option<Delay> {
        if *self.is_over.borrow() {
            return None;
        }
        let mut is_over = self.is_over.clone();
        Some(Box::pin(async move {
            let _ = is_over.changed().await;
        }))
    }
}
