//! Proofs that are made from the ledgers of simulated nodes, true and forged.

mod alpenglow;
mod join;
mod light;
