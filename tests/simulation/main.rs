//! Whole clusters in one thread and in virtual time, observed from outside.
//!
//! Every test names its seed, so that a failure can be replayed, also with `sundog sim --seed`.

mod consensus;
mod gossip;
mod leaders;
mod localnet;
mod operations;
mod recovery;
mod support;
mod tools;
mod transactions;
mod turbine;

use sundog_os::kernel::memory::Allocator;

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;
