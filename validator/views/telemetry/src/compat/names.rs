//! The released names of renamed types.

pub use crate::{NodeId as Who, NoteKind as What};
