//! Methods about accounts.

use super::{clock, supply::is_locked, with_context, write_with_context};
use crate::{
    budget::Charge,
    chain::{BankView, Chain},
    commitment::Commitment,
    encoding::accounts::{show_account, sliced},
    error::{self, RpcError},
    filters::Filters,
    params::{Params, bank_of, parse_addresses},
    text::Writer,
};
use serde_json::Value;
use solana_account::{Account, AccountSharedData, ReadableAccount};
use solana_rpc_client_types::{
    config::{
        RpcAccountInfoConfig, RpcContextConfig, RpcLargestAccountsConfig, RpcLargestAccountsFilter,
        RpcProgramAccountsConfig, UiAccountEncoding, UiDataSliceConfig,
    },
    response::RpcAccountBalance,
};
use solana_sdk_ids::stake;
use sundog_types::{
    Pubkey,
    search::{Measure, Search},
};

/// The most accounts in one request.
const MULTIPLE_ACCOUNTS_MAX: usize = 100;
/// How many of the largest accounts are returned.
const LARGEST_ACCOUNTS: usize = 20;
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
        bank.account(&address)?.map_or(0, |account| account.lamports()),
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
    let clock = clock(&*bank)?.unwrap_or_default();
    let largest = match config.filter {
        None => bank.largest(Measure::Lamports, LARGEST_ACCOUNTS, &|_| true)?,
        Some(RpcLargestAccountsFilter::Circulating) => {
            bank.largest(Measure::Lamports, LARGEST_ACCOUNTS, &|account| {
                !is_locked(account, &clock)
            })?
        }
        Some(RpcLargestAccountsFilter::NonCirculating) => {
            let mut locked = Vec::new();
            let is_wanted = |account: &AccountSharedData| is_locked(account, &clock);
            bank.accounts_of(
                &stake::ID,
                &mut Measure::Lamports.collector(&mut locked, LARGEST_ACCOUNTS, &is_wanted),
            )?;
            locked
        }
    };
    let shown = largest.iter().map(|rank| RpcAccountBalance {
        address: rank.address().to_string(),
        lamports: rank.amount,
    });
    with_context(chain, bank.slot().get(), shown.collect::<Vec<_>>())
}

/// `getProgramAccounts`
pub(super) fn get_program_accounts(chain: &dyn Chain, mut params: Params, text: &mut Writer) -> Result<(), RpcError> {
    params.arity(1, 2)?;
    let program = params.address(0)?;
    let config: RpcProgramAccountsConfig = params.config(1)?;
    let filters = Filters::new(config.filters.unwrap_or_default())?;
    let bank = bank_of(
        chain,
        config.account_config.commitment,
        config.account_config.min_context_slot,
    )?;
    filters.check_token_keys(&program)?;

    let view = View::new(&config.account_config, UiAccountEncoding::Binary);
    let mut found = scan(&*bank, &filters.search(program), view, text, &|account| {
        filters.pass(account)
    })?;
    if config.sort_results.unwrap_or(true) {
        found.accounts.sort_by_key(|kept| kept.address);
    }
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
        show_account(bank, account, self.encoding, self.slice)?.write(text)
    }

    fn write_at(self, text: &mut Writer, bank: &dyn BankView, address: &Pubkey) -> Result<(), RpcError> {
        match bank.account(address)? {
            Some(account) => self.write(text, bank, (address, &account)),
            None => text.raw("null"),
        }
    }
}

/// The accounts that a scan has found, and their charge against the budget.
pub(super) struct Found {
    accounts: Vec<Kept>,
    held: Charge,
}

/// An account that waits to be written.
struct Kept {
    address: Pubkey,
    /// With only the requested slice of its data, if `space` is set.
    account: AccountSharedData,
    /// The length of its whole data.
    space: Option<usize>,
}

impl Kept {
    fn new(address: Pubkey, account: &AccountSharedData, view: View) -> Self {
        // Parsing needs the whole data, and ignores a slice.
        if view.slice.is_none() || view.encoding == UiAccountEncoding::JsonParsed {
            return Self {
                address,
                account: account.clone(),
                space: None,
            };
        }
        let sliced = Account {
            lamports: account.lamports(),
            data: sliced(account.data(), view.slice).to_vec(),
            owner: *account.owner(),
            executable: account.executable(),
            rent_epoch: account.rent_epoch(),
        };
        Self {
            address,
            account: sliced.into(),
            space: Some(account.data().len()),
        }
    }

    /// What it takes, in bytes.
    fn cost(&self) -> usize {
        self.account.data().len() + ACCOUNT_OVERHEAD_BYTES
    }
}

impl Found {
    /// Writes them as a list. The memory of each is given back as soon as it is written.
    pub(super) fn write(self, text: &mut Writer, bank: &dyn BankView, view: View) -> Result<(), RpcError> {
        let Self { accounts, mut held } = self;
        text.list(accounts, |text, kept| {
            held.shrink(kept.cost());
            text.raw(r#"{"pubkey":"#)?;
            text.address(&kept.address)?;
            text.raw(r#","account":"#)?;
            let account = (&kept.address, &kept.account);
            match kept.space {
                Some(space) => show_account(bank, account, view.encoding, None)?
                    .with_space(space)
                    .write(text)?,
                None => view.write(text, bank, account)?,
            }
            text.raw("}")
        })
    }
}

/// The accounts that a search finds and the caller wants.
///
/// # Errors
/// If they are too large for one answer, or nobody waits for it any more.
pub(super) fn scan(
    bank: &dyn BankView,
    search: &Search,
    view: View,
    text: &Writer,
    want: &dyn Fn(&AccountSharedData) -> bool,
) -> Result<Found, RpcError> {
    let mut found = Found {
        accounts: Vec::new(),
        held: text.borrow(0)?,
    };
    let (mut bytes, mut room) = (0usize, true);
    bank.search(search, &mut |address, account| {
        if want(account) {
            let kept = Kept::new(*address, account, view);
            bytes = bytes.saturating_add(kept.cost());
            room = bytes <= SCAN_BYTES_MAX && found.held.grow(kept.cost());
            if room {
                found.accounts.push(kept);
            }
        }
        room && text.is_wanted()
    })?;
    if bytes > SCAN_BYTES_MAX {
        return Err(RpcError::new(
            error::SCAN_ERROR,
            "Too many accounts for one response; use filters or a data slice",
        ));
    }
    if room { Ok(found) } else { Err(RpcError::over_budget()) }
}
