//! Joins the node to its gRPC streams.

use crate::run::api::{
    chain::{self, NodeChain},
    feed::News,
};
use std::sync::Arc;
use sundog_cheats::Timeline;
use sundog_geyser::{Journal, Server, Source};
use sundog_net::{
    capped::Capped,
    grpc,
    places::{self, Places},
};
use sundog_rpc::{
    BankView, Budget, Chain as _, Commitment, History as _, budget::BUDGET_BYTES, subscriptions::FrozenBlock,
};
use sundog_storage::rooted::readable;
use sundog_types::{Hash, Slot};
use tokio::sync::broadcast::{
    Receiver,
    error::{RecvError, TryRecvError},
};

/// Writes the node's events into its journal, until the node ends.
pub async fn follow(chain: Arc<NodeChain>, mut news: Receiver<News>) {
    while write_journal(&chain, news.recv().await) {
        chain.new_view.notify();
    }
}

/// The same for a chain that has its own subscription. While no gRPC client is connected, events are taken in batches.
pub(super) async fn follow_feed(chain: Arc<NodeChain>, grpc_clients: Option<Arc<Places>>) {
    let Some(unread) = &chain.unread else { return };
    loop {
        let mut news = unread.lock().await;
        if !write_journal(&chain, news.recv().await) {
            return;
        }
        if !news.is_empty() {
            continue;
        }

        drop(news);
        match &grpc_clients {
            Some(places) => places.nap_while_empty().await,
            None => tokio::time::sleep(places::NAP).await,
        }
    }
}

/// Brings the journal up to date, unless [`follow_feed`] is awake and does so itself.
pub(super) fn catch_up(chain: &NodeChain) {
    let Some(mut news) = chain.unread.as_ref().and_then(|unread| unread.try_lock().ok()) else { return };
    loop {
        let next = match news.try_recv() {
            Ok(next) => Ok(next),
            Err(TryRecvError::Lagged(missed)) => Err(RecvError::Lagged(missed)),
            Err(TryRecvError::Empty | TryRecvError::Closed) => return,
        };
        write_journal(chain, next);
    }
}

/// Returns false once the node has ended.
fn write_journal(chain: &NodeChain, news: Result<News, RecvError>) -> bool {
    match news {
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
        Err(RecvError::Closed) => return false,
    }
    true
}

/// Serves gRPC until the runtime ends, within a memory budget of its own.
pub async fn serve(listener: Capped, chain: Arc<NodeChain>) -> std::io::Result<()> {
    serve_within(listener, chain, Budget::new(BUDGET_BYTES)).await
}

/// Serves gRPC until the runtime ends, within a memory budget that other servers share.
pub async fn serve_within(listener: Capped, chain: Arc<NodeChain>, budget: Arc<Budget>) -> std::io::Result<()> {
    let version = chain.node().version.clone();
    let server = Server::start(chain.journal.subscribe(), chain, version).await;
    grpc::serve(listener, server, budget).await
}

impl Source for NodeChain {
    fn next_block(&self, from: Slot, at_least: Commitment) -> Option<(Slot, Commitment, Hash)> {
        let slot = match at_least {
            Commitment::Processed => self.history.winning_slots(from, 1).pop()?,
            level => self.history.slots(from.get()..=u64::MAX, level, 1).pop()?,
        };
        let meta = readable(self.history.blocks().slot_meta(slot)).flatten().unwrap_or_default();
        // A block that has just been removed is still the next one, so that the stream tells of the gap.
        Some((slot, self.history.commitment(slot).unwrap_or(at_least).max(at_least), meta.bank_hash))
    }

    fn stored(&self, slot: Slot) -> Option<FrozenBlock> {
        readable(self.history.blocks().whole_block(slot))?
    }

    fn first_kept(&self) -> Slot {
        self.history.first_available().max(self.client_timeline().first_slot())
    }

    fn newest_bank(&self, level: Commitment) -> Arc<dyn BankView> {
        self.bank(level)
    }

    fn timeline(&self) -> Arc<Timeline> {
        self.client_timeline()
    }

    fn genesis_hash(&self) -> Option<Hash> {
        Some(self.node().genesis_hash)
    }
}
