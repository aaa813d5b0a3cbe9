//! Proof of History and block production.

mod block_production;
mod shared_clock;
mod slow_hashing;
