//! The node's thread, the threads that carry out its effects, and those that serve clients.

mod dispatch;
pub mod driver;
mod flusher;
mod index_thread;
mod outgoing_shreds;
pub(crate) mod readers;
pub(crate) mod recorder;
pub(crate) mod round;
pub(crate) mod shared_clock;
pub(crate) mod snapshot_taker;
pub(crate) mod storage_thread;
pub(crate) mod throttle;
pub(crate) mod workers;
pub(crate) mod world;
