//! Broadcasts the node's events to subscribers, and carries the signal to shut down.

use crate::handles::new_view::NewView;
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};
use sundog_node::Event;
use sundog_rpc::ChainEvent;
use sundog_server::websocket::{Notice, Publisher};
use sundog_types::{Pubkey, entry::DeshreddedBatch};
use tokio::sync::broadcast;

/// Events kept for a slow subscriber before it misses some.
const EVENTS_MAX: usize = 4_096;
/// Entry batches kept for a slow `SubscribeDeshred` stream before it ends: about 30 MB.
const BATCHES_MAX: usize = 1_024;

/// What a subscriber is told.
#[derive(Clone, Debug)]
pub enum News {
    Event(Event),
    /// The node published a new view.
    Moved,
    /// An injected fault closes all WebSockets.
    HangUp,
}

/// The node's broadcast channel. All clones share it.
#[derive(Clone)]
pub struct Feed {
    pub identity: Pubkey,
    news: broadcast::Sender<News>,
    batches: broadcast::Sender<DeshreddedBatch>,
    new_view: Arc<NewView>,
    closed: Arc<AtomicBool>,
    closing: Arc<tokio::sync::Notify>,
}

impl Feed {
    /// A feed without subscribers.
    pub fn new(identity: Pubkey) -> Self {
        Self {
            identity,
            news: broadcast::Sender::new(EVENTS_MAX),
            batches: broadcast::Sender::new(BATCHES_MAX),
            new_view: Arc::default(),
            closed: Arc::default(),
            closing: Arc::default(),
        }
    }

    /// The signal that [`Self::moved`] gives, for callers that need no events.
    pub fn new_view(&self) -> Arc<NewView> {
        Arc::clone(&self.new_view)
    }

    /// Subscribes to everything that happens from now on.
    pub fn subscribe(&self) -> broadcast::Receiver<News> {
        self.news.subscribe()
    }

    /// Tells the node's thread to stop at its next step.
    pub fn close(&self) {
        self.closed.store(true, Ordering::Release);
        self.closing.notify_one();
    }

    /// Waits for [`Self::close`]. Only one task may wait.
    pub async fn closing(self) {
        self.closing.notified().await;
    }

    /// Whether the node's thread has been told to stop.
    pub fn closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }

    /// Announces that the node has published a new view.
    pub fn moved(&self) {
        self.new_view.notify();
        if self.news.receiver_count() > 0 {
            let _ = self.news.send(News::Moved);
        }
    }

    /// Hands an entry batch to the streams of transactions that are not executed yet.
    pub fn deshredded(&self, batch: DeshreddedBatch) {
        let _ = self.batches.send(batch);
    }

    /// The channel of [`Self::deshredded`].
    pub(crate) fn batches(&self) -> broadcast::Sender<DeshreddedBatch> {
        self.batches.clone()
    }

    /// Closes all WebSockets.
    pub fn hang_up(&self) {
        let _ = self.news.send(News::HangUp);
    }

    /// Logs an event and tells the subscribers.
    pub fn event(&self, event: Event) {
        event.log();
        if self.news.receiver_count() > 0 {
            let _ = self.news.send(News::Event(event));
        }
    }
}

impl Publisher for Feed {
    type News = News;

    fn subscribe(&self) -> broadcast::Receiver<News> {
        Feed::subscribe(self)
    }
}

impl From<News> for Notice {
    fn from(news: News) -> Self {
        match news {
            News::Event(event) => Self::Events(events(event)),
            News::Moved => Self::Events(vec![ChainEvent::Moved]),
            News::HangUp => Self::HangUp,
        }
    }
}

/// Translates one of the node's events for WebSocket and gRPC subscribers. Many events only matter to the log.
pub fn events(event: Event) -> Vec<ChainEvent> {
    match event {
        Event::SlotStarted { slot, mine: false, .. } => vec![ChainEvent::FirstShred(slot)],
        Event::BankCreated { slot, parent, root } => vec![ChainEvent::Created { slot, parent, root }],
        Event::BlockComplete { slot, block, .. } => vec![ChainEvent::Completed(slot), ChainEvent::Frozen(block)],
        Event::Dead { slot, why } => vec![ChainEvent::Dead { slot, why }],
        Event::Lost { slot, hash } => {
            let why = format!("the duplicate block with bank hash {hash} was dumped");
            vec![ChainEvent::Dead { slot, why }]
        }
        Event::VoteSeen { vote, signature } => vec![ChainEvent::Vote { vote, signature }],
        Event::Confirmed { slot } => vec![ChainEvent::Confirmed(slot)],
        Event::Rooted { slot } => vec![ChainEvent::Rooted(slot)],
        Event::SlotStarted { .. }
        | Event::Skipped { .. }
        | Event::Voted { .. }
        | Event::Ballot { .. }
        | Event::Certified { .. }
        | Event::Finalized { .. }
        | Event::CatchingUp { .. }
        | Event::CaughtUp { .. }
        | Event::Stranded { .. }
        | Event::Waiting(_)
        | Event::ClusterResumed(_)
        | Event::Leaderless(_)
        | Event::Gossip(_)
        | Event::Unpropagated { .. }
        | Event::Diverged(_)
        | Event::Abandoned { .. }
        | Event::Duplicate { .. } => Vec::new(),
    }
}
