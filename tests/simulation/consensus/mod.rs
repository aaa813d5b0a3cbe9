//! Tower BFT and Alpenglow: votes, forks, duplicate blocks and proofs of finality.

mod agreement;
mod alpenglow;
mod alpenglow_proofs;
mod chaos;
mod crash_lockouts;
mod duplicate_detection;
mod epochs;
mod full_node_chaos;
mod light_client;
mod liveness;
mod losing_duplicate;
mod outages;
mod partitions;
mod random_faults;
mod tower_file;
