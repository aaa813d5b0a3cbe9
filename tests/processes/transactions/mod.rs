//! Transactions and RPC: preflight, runtime rules and overload.

mod preflight;
mod rpc_overload;
mod runtime_rules;
