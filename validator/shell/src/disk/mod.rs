//! What a running node writes, and what its readers find of that.

pub mod history;
pub mod known_peers;
pub mod queued;
pub mod rooted;
pub mod snapshots;
pub mod storage;
pub mod written;
