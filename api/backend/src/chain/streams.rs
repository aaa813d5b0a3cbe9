//! Connects the node to its Yellowstone gRPC streams.
//!
//! Live streams follow a journal of the node's recent events. A stream that starts in the past reads the ledger first.

use super::NodeChain;
use crate::{
    handles::feed::{self, News},
    view,
};
use std::sync::Arc;
use sundog_cheats::Timeline;
use sundog_ledger::FrozenBlock;
use sundog_rpc::{BankView, Budget, Chain as _, Commitment, History as _, Origin, fork::Footprint};
use sundog_server::{
    connection_limit::{self, ConnectionLimit},
    geyser::{Journal, Server, Source},
    grpc,
    limited_listener::LimitedListener,
};
use sundog_storage::rooted::readable;
use sundog_types::{Hash, Pubkey, Slot, entry::DeshreddedBatch};
use tokio::sync::broadcast::{
    self,
    error::{RecvError, TryRecvError},
};

/// Copies the node's events into the journal until the node stops. It needs [`NodeChain::with_feed`].
pub async fn journal_feed(chain: Arc<NodeChain>, grpc_clients: Option<Arc<ConnectionLimit>>) {
    let Some(unread) = &chain.unread else { return };
    loop {
        let mut news = unread.lock().await;
        if !write_journal(&chain, news.recv().await) {
            return;
        }
        if !news.is_empty() {
            continue;
        }

        // Without a gRPC client, let events pile up, so that an idle node does not wake this thread for each one.
        drop(news);
        match &grpc_clients {
            Some(limit) => limit.sleep_while_empty().await,
            None => tokio::time::sleep(connection_limit::SLEEP_WHILE_EMPTY).await,
        }
    }
}

/// Brings the journal up to date, unless [`journal_feed`] is awake and does so itself.
pub(super) fn catch_up(chain: &NodeChain) {
    let Some(mut news) = chain.unread.as_ref().and_then(|unread| unread.try_lock().ok()) else {
        return;
    };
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
pub(crate) fn write_journal(chain: &NodeChain, news: Result<News, RecvError>) -> bool {
    match news {
        Ok(News::Event(event)) => {
            for event in feed::events(event) {
                chain.journal.send_if_modified(|journal| journal.note(&event));
            }
        }
        Ok(News::Moved) => {
            let bank = &chain.view().finalized;
            chain
                .journal
                .send_if_modified(|journal| journal.finalize(bank.slot(), bank.hash()));
        }
        Ok(News::HangUp) => {}
        Err(RecvError::Lagged(_)) => chain.journal.send_modify(Journal::interrupt),
        Err(RecvError::Closed) => return false,
    }
    true
}

/// Serves gRPC until the runtime ends, within a memory budget that other servers share.
pub async fn serve(listener: LimitedListener, chain: Arc<NodeChain>, budget: Arc<Budget>) -> std::io::Result<()> {
    let version = chain.node().version.clone();
    let server = Server::start(chain.journal.subscribe(), chain, version).await;
    grpc::serve(listener, server, budget).await
}

impl Source for NodeChain {
    fn next_block(&self, from: Slot, at_least: Commitment) -> Option<(Slot, Commitment, Hash)> {
        let history = self.newest_history();
        let slots = match at_least {
            Commitment::Processed => history.winning_slots(from, 1),
            level => history.slots(from.get()..=u64::MAX, level, 1),
        };
        let Some(mut slots) = readable(slots) else {
            // No block has this hash, so the stream ends with an error, and does not go on at the tip.
            return Some((from, at_least, Hash::default()));
        };
        let slot = slots.pop()?;
        let meta = readable(self.history.blocks().slot_meta(slot))
            .flatten()
            .unwrap_or_default();

        // A block that was purged a moment ago is still returned, so that the stream reports the gap.
        let commitment = history.commitment_of_found(slot).unwrap_or(at_least).max(at_least);
        Some((slot, commitment, meta.bank_hash))
    }

    fn stored(&self, slot: Slot) -> Option<FrozenBlock> {
        readable(self.history.blocks().whole_block(slot))?
    }

    fn first_kept(&self) -> Slot {
        readable(self.history.ledger.first_available())
            .unwrap_or_default()
            .max(view::timeline(&self.view()).first_slot())
    }

    fn newest_bank(&self, level: Commitment) -> Arc<dyn BankView> {
        self.bank(level)
    }

    fn fetch(&self, addresses: Vec<Pubkey>) -> Result<(), String> {
        let footprint = Footprint::at(Commitment::Confirmed).funding(addresses);
        footprint.fetch(self, Origin::Local).map_err(|error| error.message)
    }

    fn timeline(&self) -> Arc<Timeline> {
        view::timeline(&self.view())
    }

    fn subscribe_to_batches(&self) -> Option<broadcast::Receiver<DeshreddedBatch>> {
        Some(self.batches.as_ref()?.subscribe())
    }

    fn genesis_hash(&self) -> Option<Hash> {
        Some(self.node().genesis_hash)
    }
}
