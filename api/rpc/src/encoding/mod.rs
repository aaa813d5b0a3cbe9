//! On-chain data as text: accounts, tokens and transactions.

pub(crate) mod accounts;
mod older;
pub(crate) mod tokens;
pub(crate) mod transactions;
pub(crate) mod wire;
