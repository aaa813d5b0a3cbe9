//! Methods about SPL tokens: amounts, supplies, who holds them.

use super::{
    accounts::{View, scan},
    with_context, write_with_context,
};
use crate::{
    chain::{BankView, Chain},
    commitment::Commitment,
    encoding::tokens::{Token, token_account},
    error::RpcError,
    params::{Params, bank_of, parse_address},
    text::Writer,
};
use serde_json::Value;
use solana_account::{AccountSharedData, ReadableAccount};
use solana_account_decoder::parse_token::is_known_spl_token_id as is_token_program;
use solana_rpc_client_types::{
    config::{CommitmentConfig, RpcAccountInfoConfig, RpcTokenAccountsFilter, UiAccountEncoding},
    response::RpcTokenAccountBalance,
};
use sundog_types::{
    Pubkey,
    search::{Key, Measure, Search},
};

/// How many of a token's largest accounts are returned.
const LARGEST_ACCOUNTS: usize = 20;

/// `getTokenAccountBalance`
pub(super) fn get_token_account_balance(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(1, 2)?;
    let address = params.address(0)?;
    let config = params.take::<Option<CommitmentConfig>>(1)?;
    let bank = chain.bank(Commitment::of(config));
    let account = bank
        .account(&address)?
        .ok_or_else(|| invalid("could not find account"))?;
    let token = Some(&account).filter(|account| is_token_program(account.owner()));
    let token = token.and_then(|account| token_account(account.data()));
    let token = token.ok_or_else(|| invalid("not a Token account"))?;
    let amount = token_of(&*bank, &token.mint)?.amount(token.amount);
    with_context(chain, bank.slot().get(), amount)
}

/// `getTokenSupply`
pub(super) fn get_token_supply(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(1, 2)?;
    let address = params.address(0)?;
    let config = params.take::<Option<CommitmentConfig>>(1)?;
    let bank = chain.bank(Commitment::of(config));
    let account = bank
        .account(&address)?
        .ok_or_else(|| invalid("could not find account"))?;
    if !is_token_program(account.owner()) {
        return Err(invalid("not a Token mint"));
    }
    let token = Token::parse(&*bank, account.data())?.ok_or_else(|| invalid("mint could not be unpacked"))?;
    with_context(chain, bank.slot().get(), token.amount(token.supply))
}

/// `getTokenLargestAccounts`
pub(super) fn get_token_largest_accounts(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(1, 2)?;
    let address = params.address(0)?;
    let config = params.take::<Option<CommitmentConfig>>(1)?;
    let bank = chain.bank(Commitment::of(config));
    let token = token_of(&*bank, &address)?;
    let is_initialized = |account: &AccountSharedData| token_account(account.data()).is_some();
    let largest = bank.largest(Measure::Tokens(address), LARGEST_ACCOUNTS, &is_initialized)?;
    let named = largest.iter().map(|rank| RpcTokenAccountBalance {
        address: rank.address().to_string(),
        amount: token.amount(rank.amount),
    });
    with_context(chain, bank.slot().get(), named.collect::<Vec<_>>())
}

/// `getTokenAccountsByOwner`
pub(super) fn get_token_accounts_by_owner(
    chain: &dyn Chain,
    params: Params,
    text: &mut Writer,
) -> Result<(), RpcError> {
    token_accounts(chain, params, text, Key::TokenOwner)
}

/// `getTokenAccountsByDelegate`
pub(super) fn get_token_accounts_by_delegate(
    chain: &dyn Chain,
    params: Params,
    text: &mut Writer,
) -> Result<(), RpcError> {
    token_accounts(chain, params, text, Key::TokenDelegate)
}

fn token_accounts(
    chain: &dyn Chain,
    mut params: Params,
    text: &mut Writer,
    key: fn(Pubkey) -> Key,
) -> Result<(), RpcError> {
    params.arity(2, 3)?;
    let who = params.address(0)?;
    let filter: RpcTokenAccountsFilter = params.take(1)?;
    let config: RpcAccountInfoConfig = params.config(2)?;
    let bank = bank_of(chain, config.commitment, config.min_context_slot)?;
    let (program, mint) = match filter {
        RpcTokenAccountsFilter::ProgramId(text) => {
            let program = parse_address(&text)?;
            if !is_token_program(&program) {
                return Err(invalid("unrecognized Token program id"));
            }
            (program, None)
        }
        RpcTokenAccountsFilter::Mint(text) => {
            let mint = parse_address(&text)?;
            let account = bank.account(&mint)?.ok_or_else(|| invalid("could not find mint"))?;
            // Here Agave looks at the data before it looks at the owner.
            unpacked(&*bank, &account)?;
            if !is_token_program(account.owner()) {
                return Err(invalid("not a Token mint"));
            }
            (*account.owner(), Some(mint))
        }
    };
    let want = |account: &AccountSharedData| {
        token_account(account.data()).is_some_and(|token| mint.is_none_or(|mint| mint == token.mint))
    };
    let view = View::new(&config, UiAccountEncoding::Binary);
    let found = scan(&*bank, &Search::by(program, key(who)), view, text, &want)?;
    write_with_context(chain, bank.slot().get(), text, |text| found.write(text, &*bank, view))
}

fn token_of(bank: &dyn BankView, mint: &Pubkey) -> Result<Token, RpcError> {
    let account = bank.account(mint)?.ok_or_else(|| invalid("could not find mint"))?;
    if !is_token_program(account.owner()) {
        return Err(invalid("not a Token mint"));
    }
    unpacked(bank, &account)
}

fn unpacked(bank: &dyn BankView, mint: &AccountSharedData) -> Result<Token, RpcError> {
    Token::parse(bank, mint.data())?.ok_or_else(|| invalid("Token mint could not be unpacked"))
}

fn invalid(what: &str) -> RpcError {
    RpcError::invalid_params(format!("Invalid param: {what}"))
}
