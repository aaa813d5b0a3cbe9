//! The node's thread, the threads that carry out its effects, and those that serve clients.

mod dispatch;
pub mod driver;
mod flusher;
mod outgoing_shreds;
pub mod readers;
pub mod recorder;
pub mod round;
pub mod snapshot_taker;
pub mod storage_thread;
pub(crate) mod throttle;
pub mod workers;
pub(crate) mod world;
