//! What a forking node knows of its source's accounts, and what it can ask the source.

use crate::error::CheatError;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use solana_rpc_client_types::{config::RpcTokenAccountsFilter, filter::RpcFilterType};
use std::collections::BTreeSet;
use sundog_types::Pubkey;

/// What a node knows about an address. On a chain that forks nothing, every address is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// The bank is right about it, whether or not it has an account there.
    Known,
    /// It is streamed, and the source may have a newer state.
    Stale,
    /// It was funded while the source was unreachable, so the source may have an account to merge with it.
    Provisional,
    /// The bank has no account there, and only the source can say whether one exists.
    NotFetched,
}

/// The addresses that a request uses.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Needs {
    /// Those whose state decides the result.
    pub read: BTreeSet<Pubkey>,
    /// Those that it only funds, creates or watches. Without the source, they become [`Presence::Provisional`].
    pub funded: BTreeSet<Pubkey>,
}

impl Needs {
    /// Every address, once.
    pub fn all(&self) -> impl Iterator<Item = &Pubkey> {
        self.read.union(&self.funded)
    }
}

/// A search for accounts, named after its JSON-RPC method.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scan {
    ProgramAccounts {
        program: Pubkey,
        filters: Vec<RpcFilterType>,
    },
    TokenAccountsByOwner {
        owner: Pubkey,
        filter: RpcTokenAccountsFilter,
    },
    TokenAccountsByDelegate {
        delegate: Pubkey,
        filter: RpcTokenAccountsFilter,
    },
    TokenLargestAccounts {
        mint: Pubkey,
    },
}

impl Scan {
    /// The method and parameters that run this scan on another cluster, with a configuration for its accounts.
    #[must_use]
    pub fn to_call(&self, mut config: Map<String, Value>) -> (&'static str, Value) {
        match self {
            Self::ProgramAccounts { program, filters } => {
                config.insert("withContext".to_owned(), json!(true));
                config.insert("filters".to_owned(), json!(filters));
                ("getProgramAccounts", json!([program.to_string(), config]))
            }
            Self::TokenAccountsByOwner { owner, filter } => {
                ("getTokenAccountsByOwner", json!([owner.to_string(), filter, config]))
            }
            Self::TokenAccountsByDelegate { delegate, filter } => (
                "getTokenAccountsByDelegate",
                json!([delegate.to_string(), filter, config]),
            ),
            Self::TokenLargestAccounts { mint } => {
                config.remove("encoding");
                ("getTokenLargestAccounts", json!([mint.to_string(), config]))
            }
        }
    }
}

/// An account, and optionally every account that it owns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Selection {
    pub address: Pubkey,
    pub includes_owned: bool,
}

impl Selection {
    /// Selects `address`, and with `includes_owned` the accounts that it owns.
    #[must_use]
    pub const fn new(address: Pubkey, includes_owned: bool) -> Self {
        Self {
            address,
            includes_owned,
        }
    }
}

/// Controls what a node imports. On a chain that forks nothing, the source has no accounts. Calls may wait.
pub trait ForkSource: Send + Sync {
    /// The addresses that a scan finds at the source.
    ///
    /// # Errors
    /// If the source fails, or finds more than a fork imports at once.
    fn scan(&self, scan: &Scan) -> Result<Vec<Pubkey>, CheatError>;

    /// Makes the next import of these accounts ask the source again, even if they were set offline.
    ///
    /// # Errors
    /// If the localnet does not respond.
    fn forget(&self, selection: Selection) -> Result<(), CheatError>;

    /// Stops every node from importing these accounts.
    ///
    /// # Errors
    /// If too many accounts are offline, or the localnet does not respond.
    fn set_offline(&self, selection: Selection) -> Result<(), CheatError>;

    /// Makes this node refresh these accounts from the source when a call uses them.
    ///
    /// # Errors
    /// If too many accounts are streamed. None is added then.
    fn stream(&self, selections: &[Selection]) -> Result<(), CheatError>;

    /// The accounts that this node streams.
    fn streamed(&self) -> Vec<Selection>;

    /// Ends all streams and offline marks, and makes later imports behave as on a new chain.
    ///
    /// # Errors
    /// If the localnet does not respond.
    fn start_over(&self) -> Result<(), CheatError>;
}
