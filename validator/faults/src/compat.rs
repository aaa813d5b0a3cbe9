//! The released names of renamed types.

pub use crate::{FaultCommand as Verb, LinkFaults as Treatment, NodeFaults as Conduct};
