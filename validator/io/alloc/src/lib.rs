//! Installs the global allocator of the `sundog` binary.
//!
//! # Design
//! Every allocation goes through functions that are compiled into the crate that declares the allocator. The binary's own
//! crate is not optimized, so the declaration lives here.
//!
//! # Invariants
//! - No library links this crate, which leaves each test free to choose its allocator.
//!
//! # What this crate does not know
//! How memory is allocated.

use sundog_platform::kernel::memory::Allocator;

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;
