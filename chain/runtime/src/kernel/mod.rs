//! Hot loops with vector instructions. The variant is chosen at run time, so the same binary runs on every processor.
//!
//! Each kernel also has a version without vector instructions, and a test that compares all versions with a library.

pub(crate) mod lattice;
