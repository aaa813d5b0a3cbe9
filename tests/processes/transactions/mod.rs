//! Transactions and RPC: preflight, runtime rules, overload and consistent responses.

mod answers;
mod preflight;
mod rpc_overload;
mod runtime_rules;
