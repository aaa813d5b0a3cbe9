//! Methods about accounts.

use super::{clock, supply::is_locked, with_context, write_with_context};
use crate::{
    budget::Charge,
    chain::{BankView, Chain},
    commitment::Commitment,
    encoding::{accounts::show_account, tokens::token_account},
    error::{self, RpcError},
    params::{Params, bank_of, parse_addresses},
    text::Writer,
};
use serde_json::Value;
use solana_account::{AccountSharedData, ReadableAccount};
use solana_rpc_client_types::{
    config::{
        RpcAccountInfoConfig, RpcContextConfig, RpcLargestAccountsConfig, RpcLargestAccountsFilter,
        RpcProgramAccountsConfig, UiAccountEncoding, UiDataSliceConfig,
    },
    filter::RpcFilterType,
    response::RpcAccountBalance,
};
use sundog_types::Pubkey;

/// The most accounts in one request.
const MULTIPLE_ACCOUNTS_MAX: usize = 100;
/// How many of the largest accounts are returned.
const LARGEST_ACCOUNTS: usize = 20;
/// The most filters in one request.
const FILTERS_MAX: usize = 4;
/// The most bytes of accounts that a scan may gather; a larger one is refused, because the answer would fill the memory
/// of the node and of the caller.
pub(crate) const SCAN_BYTES_MAX: usize = 64 * 1024 * 1024;
/// What an account costs in an answer besides its data, in bytes; counts towards the limit of a scan.
const ACCOUNT_OVERHEAD_BYTES: usize = 256;

/// `getBalance`
pub(super) fn get_balance(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(1, 2)?;
    let address = params.address(0)?;
    let config: RpcContextConfig = params.config(1)?;
    let bank = bank_of(chain, config.commitment, config.min_context_slot)?;
    with_context(
        chain,
        bank.slot().get(),
        bank.account(&address).map_or(0, |account| account.lamports()),
    )
}

/// `getAccountInfo`
pub(super) fn get_account_info(chain: &dyn Chain, mut params: Params, text: &mut Writer) -> Result<(), RpcError> {
    params.arity(1, 2)?;
    let address = params.address(0)?;
    let config: RpcAccountInfoConfig = params.config(1)?;
    let bank = bank_of(chain, config.commitment, config.min_context_slot)?;
    let view = View::new(&config, UiAccountEncoding::Binary);
    write_with_context(chain, bank.slot().get(), text, |text| {
        view.write_at(text, &*bank, &address)
    })
}

/// `getMultipleAccounts`
pub(super) fn get_multiple_accounts(chain: &dyn Chain, mut params: Params, text: &mut Writer) -> Result<(), RpcError> {
    params.arity(1, 2)?;
    let texts: Vec<String> = params.take(0)?;
    let config: RpcAccountInfoConfig = params.config(1)?;
    let addresses = parse_addresses(&texts, MULTIPLE_ACCOUNTS_MAX)?;
    let bank = bank_of(chain, config.commitment, config.min_context_slot)?;
    let view = View::new(&config, UiAccountEncoding::Base64);
    write_with_context(chain, bank.slot().get(), text, |text| {
        text.list(&addresses, |text, address| view.write_at(text, &*bank, address))
    })
}

/// `getLargestAccounts`
pub(super) fn get_largest_accounts(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 1)?;
    let config: RpcLargestAccountsConfig = params.config(0)?;
    let bank = chain.bank(Commitment::of(config.commitment));
    let mut largest = Vec::new();
    let clock = clock(&*bank).unwrap_or_default();
    let wants_locked = config
        .filter
        .map(|filter| filter == RpcLargestAccountsFilter::NonCirculating);
    bank.accounts(&mut |key, account| {
        if wants_locked.is_none_or(|locked| locked == is_locked(account, &clock)) {
            keep_largest(&mut largest, LARGEST_ACCOUNTS, (account.lamports(), *key));
        }
        true
    });
    let shown = |(lamports, key): (u64, Pubkey)| RpcAccountBalance {
        address: key.to_string(),
        lamports,
    };
    with_context(
        chain,
        bank.slot().get(),
        largest.into_iter().map(shown).collect::<Vec<_>>(),
    )
}

/// Adds an amount to the `max` largest, which are in descending order.
pub(super) fn keep_largest(largest: &mut Vec<(u64, Pubkey)>, max: usize, new: (u64, Pubkey)) {
    let place = largest.partition_point(|(amount, _)| *amount >= new.0);
    if place < max {
        largest.truncate(max - 1);
        largest.insert(place, new);
    }
}

/// `getProgramAccounts`
pub(super) fn get_program_accounts(chain: &dyn Chain, mut params: Params, text: &mut Writer) -> Result<(), RpcError> {
    params.arity(1, 2)?;
    let program = params.address(0)?;
    let config: RpcProgramAccountsConfig = params.config(1)?;
    let filters = config.filters.unwrap_or_default();
    check_filters(&filters)?;
    let bank = bank_of(
        chain,
        config.account_config.commitment,
        config.account_config.min_context_slot,
    )?;
    let mut found = scan(&*bank, &program, text, &mut |account| passes(&filters, account))?;
    if config.sort_results.unwrap_or(true) {
        found.accounts.sort_by_key(|(address, _)| *address);
    }
    let view = View::new(&config.account_config, UiAccountEncoding::Binary);
    if config.with_context.unwrap_or(false) {
        write_with_context(chain, bank.slot().get(), text, |text| found.write(text, &*bank, view))
    } else {
        found.write(text, &*bank, view)
    }
}

/// How a caller wants accounts to be shown.
#[derive(Clone, Copy)]
pub(crate) struct View {
    encoding: UiAccountEncoding,
    slice: Option<UiDataSliceConfig>,
}

impl View {
    /// The view that the configuration asks for; `otherwise` is the encoding if it names none.
    pub(crate) fn new(config: &RpcAccountInfoConfig, otherwise: UiAccountEncoding) -> Self {
        Self {
            encoding: config.encoding.unwrap_or(otherwise),
            slice: config.data_slice,
        }
    }

    /// A key that is equal for views that show an account alike, so that they can share the text.
    pub(crate) fn key(&self) -> (u8, Option<(usize, usize)>) {
        (
            self.encoding as u8,
            self.slice.map(|slice| (slice.offset, slice.length)),
        )
    }

    /// The same view in base64, for accounts that may be too long for its own encoding.
    pub(crate) fn in_base64(self) -> Self {
        Self {
            encoding: UiAccountEncoding::Base64,
            ..self
        }
    }

    /// Writes an account.
    ///
    /// # Errors
    /// If it is too long for its encoding or for the budget.
    pub(crate) fn write(
        self,
        text: &mut Writer,
        bank: &dyn BankView,
        account: (&Pubkey, &AccountSharedData),
    ) -> Result<(), RpcError> {
        // The account, and its data compressed by zstd, stay in memory while they are written.
        let copies = if self.encoding == UiAccountEncoding::Base64Zstd {
            2
        } else {
            1
        };
        let _held = text.borrow(copies * account.1.data().len())?;
        text.json(&show_account(bank, account, self.encoding, self.slice)?)
    }

    fn write_at(self, text: &mut Writer, bank: &dyn BankView, address: &Pubkey) -> Result<(), RpcError> {
        match bank.account(address) {
            Some(account) => self.write(text, bank, (address, &account)),
            None => text.raw("null"),
        }
    }
}

/// Accounts with their addresses, and their charge against the budget.
pub(super) struct Found {
    accounts: Vec<(Pubkey, AccountSharedData)>,
    held: Charge,
}

impl Found {
    /// Writes them as a list. The memory of each is given back as soon as it is written.
    pub(super) fn write(self, text: &mut Writer, bank: &dyn BankView, view: View) -> Result<(), RpcError> {
        let Self { accounts, mut held } = self;
        text.list(accounts, |text, (address, account)| {
            held.shrink(cost(&account));
            text.raw(r#"{"pubkey":"#)?;
            text.json(&address.to_string())?;
            text.raw(r#","account":"#)?;
            view.write(text, bank, (&address, &account))?;
            text.raw("}")
        })
    }
}

/// What an account takes while it waits to be written, in bytes.
fn cost(account: &AccountSharedData) -> usize {
    account.data().len() + ACCOUNT_OVERHEAD_BYTES
}

/// Checks filters before they are used on every account of a program.
///
/// # Errors
/// If there are too many, or one is too long or not in its encoding.
pub(crate) fn check_filters(filters: &[RpcFilterType]) -> Result<(), RpcError> {
    if filters.len() > FILTERS_MAX {
        return Err(RpcError::invalid_params(format!(
            "Too many filters provided; max {FILTERS_MAX}"
        )));
    }
    for filter in filters {
        filter
            .verify()
            .map_err(|e| RpcError::invalid_params(format!("Invalid param: {e:?}")))?;
    }
    Ok(())
}

/// Whether an account passes every filter.
pub(crate) fn passes(filters: &[RpcFilterType], account: &AccountSharedData) -> bool {
    filters.iter().all(|filter| match filter {
        RpcFilterType::DataSize(size) => account.data().len() as u64 == *size,
        RpcFilterType::Memcmp(compare) => compare.bytes_match(account.data()),
        RpcFilterType::TokenAccountState => token_account(account.data()).is_some(),
    })
}

/// Every account of a program that the caller wants.
///
/// # Errors
/// If they are too large for one answer, or nobody waits for it any more.
pub(super) fn scan(
    bank: &dyn BankView,
    owner: &Pubkey,
    text: &Writer,
    want: &mut dyn FnMut(&AccountSharedData) -> bool,
) -> Result<Found, RpcError> {
    let mut found = Found {
        accounts: Vec::new(),
        held: text.borrow(0)?,
    };
    let (mut bytes, mut room) = (0usize, true);
    bank.accounts_of(owner, &mut |address, account| {
        if want(account) {
            bytes = bytes.saturating_add(cost(account));
            room = bytes <= SCAN_BYTES_MAX && found.held.grow(cost(account));
            if room {
                found.accounts.push((*address, account.clone()));
            }
        }
        room && text.is_wanted()
    });
    if bytes > SCAN_BYTES_MAX {
        return Err(RpcError::new(
            error::SCAN_ERROR,
            "Too many accounts for one response; use filters or a data slice",
        ));
    }
    if room { Ok(found) } else { Err(RpcError::over_budget()) }
}
