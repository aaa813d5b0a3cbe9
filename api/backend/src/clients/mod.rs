//! The conveniences that apps get and the ledger view does not. Most decide when a client hears of a confirmation.

mod in_flight;
mod landing;
mod pacing;
mod starting;

use crate::{
    cheats::CheatSender,
    handles::{feed::Feed, policies::Policies},
    node::NodeHandle,
};
use std::{sync::Arc, time::Instant};
use sundog_rpc::chain::Delay;
use sundog_types::Signature;

/// What the node remembers about its apps' transactions.
pub(crate) struct ClientView {
    node: Arc<NodeHandle>,
    in_flight: in_flight::InFlight,
    pub(crate) landing: landing::ClientLanding,
    pub(crate) pacer: Arc<pacing::Pacer>,
    pub(crate) starting: starting::Starting,
}

impl ClientView {
    /// Must be called inside a Tokio runtime.
    pub(crate) fn start(node: &Arc<NodeHandle>, cheats: &Arc<CheatSender>, feed: Feed) -> Self {
        let pacer = Arc::new(pacing::Pacer::default());
        tokio::spawn(Arc::clone(&pacer).run(Arc::clone(node), Arc::clone(cheats), feed));

        let landing = landing::ClientLanding::new(Arc::clone(node), Arc::clone(cheats));
        let starting = starting::Starting::follow(Arc::clone(node));
        Self {
            node: Arc::clone(node),
            in_flight: in_flight::InFlight::default(),
            landing,
            pacer,
            starting,
        }
    }

    pub(crate) fn note_sent(&self, signature: Signature) {
        if Policies::of(&self.node.view().confirmed).awaits_sent_transactions {
            self.in_flight.add(signature, Instant::now());
        }
    }

    /// Makes a status request wait briefly for a transaction that was only just sent. [`in_flight`] says why.
    pub(crate) fn status_delay(&self, signature: Signature) -> Option<Delay> {
        let deadline = self.in_flight.deadline(&signature, Instant::now())?;
        if self.node.is_confirmed(&signature) {
            return None;
        }

        let node = Arc::clone(&self.node);
        Some(Box::pin(async move {
            let confirmed = node.new_view.until(|| node.is_confirmed(&signature));
            let _ = tokio::time::timeout_at(deadline.into(), confirmed).await;
        }))
    }
}
