//! Proof of History and block production: slot timing, leader windows and skipped slots.

mod block_production;
mod invalid_blocks;
mod leader_windows;
mod skipped_slots;
mod slot_timing;
mod slow_cpu;
mod slow_leaders;
