//! The limits that the embedding server puts on one connection.

use futures_util::future::BoxFuture;
use std::sync::Arc;
use sundog_rpc::Purse;

/// Releases a resource when it is dropped.
pub type Guard = Box<dyn Send + Sync>;

/// A client's share of the node's memory, CPU and connections.
pub trait Peer: Send + Sync {
    /// The client's share of the memory budget.
    fn purse(&self) -> &Arc<Purse>;
    /// Waits until the client may use a blocking thread.
    fn turn(&self) -> BoxFuture<'_, Guard>;
    /// Marks the connection as busy, which protects it from eviction.
    fn begin_call(&self) -> Guard;
    /// Whether a guard from [`Self::begin_call`] is alive.
    fn is_busy(&self) -> bool;
    /// Waits until the connection has to make room for a new one.
    fn evicted(&self) -> BoxFuture<'_, ()>;
    /// Waits until the server shuts down, which ends the client's streams with `UNAVAILABLE`.
    fn server_closing(&self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::pending())
    }
}

/// A client that is limited in memory only.
pub(crate) struct Unscheduled(pub(crate) Arc<Purse>);

impl Peer for Unscheduled {
    fn purse(&self) -> &Arc<Purse> {
        &self.0
    }

    fn turn(&self) -> BoxFuture<'_, Guard> {
        Box::pin(async { Box::new(()) as Guard })
    }

    fn begin_call(&self) -> Guard {
        Box::new(())
    }

    fn is_busy(&self) -> bool {
        true
    }

    fn evicted(&self) -> BoxFuture<'_, ()> {
        Box::pin(std::future::pending())
    }
}
