//! Runs a scan on accounts at hand, for a fork whose source is its cache.

use super::source::Scan;
use crate::{error::RpcError, filters::Filters};
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_rpc_client_types::config::RpcTokenAccountsFilter;
use sundog_types::{
    Pubkey,
    search::{Key, Measure, TOKEN_PROGRAMS},
};

/// Says whether a scan finds an account.
pub type Matcher<'a> = Box<dyn Fn(&AccountSharedData) -> bool + 'a>;

impl Scan {
    /// The programs whose accounts it can find.
    #[must_use]
    pub fn programs(&self) -> &[Pubkey] {
        match self {
            Self::ProgramAccounts { program, .. } => std::slice::from_ref(program),
            _ => &TOKEN_PROGRAMS,
        }
    }

    /// Picks the accounts of [`Self::programs`] that its result depends on. For the largest accounts, those are all holders,
    /// because the chain may have changed any balance.
    ///
    /// # Errors
    /// If a filter is invalid.
    pub fn matcher(&self) -> Result<Matcher<'_>, RpcError> {
        let (key, filter) = match self {
            Self::ProgramAccounts { filters, .. } => {
                let filters = Filters::new(filters.clone())?;
                return Ok(Box::new(move |account| filters.pass(account)));
            }
            Self::TokenLargestAccounts { mint } => return Ok(Box::new(|account| holds(account, mint))),
            Self::TokenAccountsByOwner { owner, filter } => (Key::TokenOwner(*owner), filter),
            Self::TokenAccountsByDelegate { delegate, filter } => (Key::TokenDelegate(*delegate), filter),
        };

        Ok(Box::new(move |account| {
            Key::all_of(account).contains(&Some(key))
                && match filter {
                    RpcTokenAccountsFilter::Mint(mint) => mint.parse().is_ok_and(|mint| holds(account, &mint)),
                    RpcTokenAccountsFilter::ProgramId(program) => program.parse() == Ok(*account.owner()),
                }
        }))
    }
}

fn holds(account: &AccountSharedData, mint: &Pubkey) -> bool {
    Measure::Tokens(*mint).rank(mint, account).is_some()
}
