//! Proof of History and block production.

mod block_production;
mod slow_hashing;
