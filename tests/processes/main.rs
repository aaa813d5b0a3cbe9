//! Real processes on loopback, controlled through the program's own commands. Everything is polled until a deadline.

mod consensus;
mod gossip;
mod leaders;
mod localnet;
mod operations;
mod recovery;
mod support;
mod tools;
mod transactions;
mod turbine;
