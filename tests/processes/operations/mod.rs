//! What operators do and see: standalone validators, failover, upgrades and exports.

mod agave_genesis;
mod agave_nodes;
mod console;
mod documented_names;
mod exports;
mod failover;
mod foreign_files;
mod operator_scripts;
mod private_cluster;
mod recordings;
mod released_data;
mod standalone;
mod unimplemented_gates;
mod unresponsive_nodes;
mod upgrades;
mod wrong_files;
