//! Votor alone under chaos, and the checker that also watches full Alpenglow validators.
//!
//! ```text
//!   seed --> Scenario --> Votors, a model of blocks, Byzantine voters --> faults end --> every node finalizes again
//!                                         |
//!                           votes, certificates, finality --> Checker
//! ```
//!
//! Byzantine validators have less than 20 % of the stake and never stop. Up to a further 20 % may be offline for good.

mod byzantine;
mod checker;
mod plan;
mod world;

pub(crate) use checker::Checker;
pub use plan::scenario;
pub use world::play;
