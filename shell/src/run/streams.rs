//! Joins the node to its gRPC streams.

use crate::{
    disk::history::readable,
    run::{
        chain::{self, NodeChain},
        feed::News,
    },
};
use std::sync::Arc;
use sundog_geyser::{Journal, Server, Source};
use sundog_os::net::capped::Capped;
use sundog_rpc::{BankView, Chain as _, Commitment, History as _, subscriptions::FrozenBlock};
use sundog_types::{Hash, Slot};
use tokio::sync::broadcast::{Receiver, error::RecvError};

/// Writes the node's events into its journal, until the node ends.
pub async fn follow(chain: Arc<NodeChain>, mut news: Receiver<News>) {
    loop {
        match news.recv().await {
            Ok(News::Event(event)) => {
                for event in chain::events(event) {
                    chain.journal.send_if_modified(|journal| journal.note(&event));
                }
            }
            Ok(News::Moved) => {
                let bank = &chain.view().finalized;
                chain.journal.send_if_modified(|journal| journal.finalize(bank.slot(), bank.hash()));
            }
            Ok(News::HangUp) => {}
            Err(RecvError::Lagged(_)) => chain.journal.send_modify(Journal::interrupt),
            Err(RecvError::Closed) => return,
        }
    }
}

/// Serves gRPC until the runtime ends.
pub async fn serve(mut listener: Capped, chain: Arc<NodeChain>) -> std::io::Result<()> {
    let (journal, version) = (chain.journal.subscribe(), chain.node().version.clone());
    let server = Server::start(journal, chain, version).await;
    loop {
        let (connection, _) = listener.accept().await;
        // Clients keep a connection for as long as they run.
        let (held, served) = (connection.seat().hold(), server.serve(Box::new(connection)));
        tokio::spawn(async move {
            served.await;
            drop(held);
        });
    }
}

impl Source for NodeChain {
    fn next_block(&self, from: Slot, at_least: Commitment) -> Option<(Slot, Commitment, Hash)> {
        let slot = self.history.slots(from.get()..=u64::MAX, at_least, 1).pop()?;
        let meta = readable(self.history.written().slot_meta(slot)).flatten().unwrap_or_default();
        // A block that has just been removed is still the next one, so that the stream tells of the gap.
        Some((slot, self.history.commitment(slot).unwrap_or(at_least).max(at_least), meta.bank_hash))
    }

    fn stored(&self, slot: Slot) -> Option<FrozenBlock> {
        readable(self.history.written().whole_block(slot))?.map(|(block, details)| FrozenBlock::new(block, details))
    }

    fn first_kept(&self) -> Slot {
        self.history.first_available()
    }

    fn newest_bank(&self, level: Commitment) -> Arc<dyn BankView> {
        self.bank(level)
    }
}
