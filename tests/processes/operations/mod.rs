//! What operators do and see: standalone validators, failover, upgrades and exports.

mod agave_genesis;
mod agave_nodes;
mod console;
mod exports;
mod failover;
mod private_cluster;
mod released_data;
mod standalone;
mod unresponsive_nodes;
mod upgrades;
