//! Tower BFT and Alpenglow: partitions, halts, tower files and proofs of finality.

mod alpenglow;
mod epochs;
mod halts;
mod light_client;
mod partitions;
mod tower_file;
