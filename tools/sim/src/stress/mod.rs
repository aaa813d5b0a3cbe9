//! Full validators under heavy load, on slow hosts, with short epochs and short retention. In a plain plan, every validator
//! is honest, so the chain may slow down but must never stop. [`draw_all_faults`] adds every other fault.
//!
//! ```text
//!   seed --> Plan --> episodes --> World, with a real node's timers --> rules --> StressOutcome
//!                        +-------> Client --^
//! ```

mod all_faults;
mod byzantine;
mod check;
mod client;
mod delay;
mod delegation;
mod disruption;
mod episodes;
mod gates;
mod outcome;
mod plan;
mod reached;
mod readiness;
mod rotation;
mod run;
mod shrink;
mod state_sync;

pub use crate::world::heavy_call::HeavyCall;
pub use all_faults::draw_all_faults;
pub use disruption::Disruption;
pub use gates::requestable_gates;
pub use outcome::{Finding, Rule, StressOutcome};
pub use plan::Plan;
pub use run::run;
pub use shrink::shrink;
pub use state_sync::{offer_state, rejoin_if_stranded};
