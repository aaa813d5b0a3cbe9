//! The node's thread, and the threads that carry out its effects.

mod dispatch;
pub mod driver;
mod flusher;
pub mod lanes;
pub mod recorder;
pub mod round;
pub mod snapshot_taker;
pub mod storage_thread;
pub mod workers;
