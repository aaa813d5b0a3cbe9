//! What every change must preserve: the architecture rules, the released Rust API, and agreement with recorded Agave
//! clusters.

mod architecture;
pub mod released_api;
mod runs;
mod snapshots;
#[path = "../fixtures/released/66ceb08/program.rs"]
mod written_against_66ceb08;
