//! Passes on what happens to the log and to subscribers.

use super::new_view::NewView;
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};
use sundog_node::Event;
use sundog_types::Pubkey;
use tokio::sync::broadcast;

/// Events kept for a slow subscriber before it misses some.
const EVENTS_MAX: usize = 4_096;

/// What a subscriber is told.
#[derive(Clone, Debug)]
pub enum News {
    Event(Event),
    /// The banks changed.
    Moved,
    /// A fault closes all WebSockets.
    HangUp,
}

/// Passes news on to the log and the subscribers.
#[derive(Clone)]
pub struct Feed {
    pub identity: Pubkey,
    news: broadcast::Sender<News>,
    pub(super) new_view: Arc<NewView>,
    closed: Arc<AtomicBool>,
    closing: Arc<tokio::sync::Notify>,
}

impl Feed {
    /// A feed without subscribers.
    pub fn new(identity: Pubkey) -> Self {
        Self {
            identity,
            news: broadcast::Sender::new(EVENTS_MAX),
            new_view: Arc::default(),
            closed: Arc::default(),
            closing: Arc::default(),
        }
    }

    /// A new subscriber: it hears what happens from now on.
    pub fn subscribe(&self) -> broadcast::Receiver<News> {
        self.news.subscribe()
    }

    /// Ends the node's thread at its next step.
    pub fn close(&self) {
        self.closed.store(true, Ordering::Release);
        self.closing.notify_one();
    }

    /// Waits for [`Self::close`]. Only one task may.
    pub(crate) async fn closing(self) {
        self.closing.notified().await;
    }

    /// Whether the node's thread is to end.
    pub fn closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }

    /// Tells subscribers that the banks changed.
    pub fn moved(&self) {
        self.new_view.notify();
        if self.news.receiver_count() > 0 {
            let _ = self.news.send(News::Moved);
        }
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
