//! The rules for responses that show accounts.

use super::{Context, Rule, Verdict, broken};
use crate::{
    answer::Claim,
    model::Block,
    question::Scan,
    workload::{TOKEN_ACCOUNT_BYTES, TOKEN_PROGRAM, TOKEN_SUPPLY},
};
use solana_account::{Account, ReadableAccount};
use std::{cmp::Reverse, fmt::Debug, slice};
use sundog_rpc::Commitment;
use sundog_types::Pubkey;

/// How many accounts the methods for the largest ones return.
const LARGEST: usize = 20;

pub(super) fn judge(context: &Context<'_>, slot: u64, claims: &[Claim]) -> Verdict {
    conserves_tokens(claims)?;

    let promised = context.promised.at(context.commitment);
    if slot < promised {
        return broken(
            Rule::Confirmed,
            format!("it is from slot {slot}, but the node had reported slot {promised}"),
        );
    }

    let candidates = match context.kept.blocks.get(&slot) {
        None if context.commitment == Commitment::Processed && context.model.may_lack(slot) => return Ok(()),
        _ if context.commitment == Commitment::Processed => context.model.versions(slot),
        Some(block) => slice::from_ref(block),
        None => return broken(Rule::Confirmed, format!("the cluster did not keep slot {slot}")),
    };

    let mut difference = "no node has that block".to_owned();
    for block in candidates {
        match claims.iter().try_for_each(|claim| compare(block, claim)) {
            Ok(()) => return Ok(()),
            Err(found) => difference = found,
        }
    }
    broken(Rule::State, format!("at slot {slot}, {difference}"))
}

/// This needs no model, so it also catches a block whose writes are wrong.
fn conserves_tokens(claims: &[Claim]) -> Verdict {
    let mut tokens = 0_u64;
    let mut is_everything = false;
    for claim in claims {
        match claim {
            Claim::Account(_, Some(account)) => {
                tokens = tokens.saturating_add(TokenAccount::of(account).map_or(0, |token| token.amount));
            }
            Claim::Found(Scan::TokenAccounts, addresses) => is_everything = !addresses.is_empty(),
            _ => {}
        }
    }

    if is_everything && tokens != TOKEN_SUPPLY {
        return broken(
            Rule::Supply,
            format!("the accounts hold {tokens} tokens, but {TOKEN_SUPPLY} exist"),
        );
    }
    Ok(())
}

/// Says how a claim differs from the state after a block.
fn compare(block: &Block, claim: &Claim) -> Result<(), String> {
    let accounts = &block.accounts;
    match claim {
        Claim::Account(address, account) => {
            let expected = accounts.get(address).cloned().map(Account::from);
            same(address, account, &expected)
        }
        Claim::Lamports(address, lamports) => {
            let expected = accounts.get(address).map_or(0, ReadableAccount::lamports);
            same(address, lamports, &expected)
        }
        Claim::Tokens(address, amount) => {
            let expected = accounts.get(address).and_then(TokenAccount::of);
            same(address, &Some(*amount), &expected.map(|token| token.amount))
        }
        Claim::Found(scan, addresses) => {
            let mut found = addresses.clone();
            found.sort_unstable();
            let expected = accounts.iter().filter(|(_, account)| finds(*scan, *account));
            same("the list", &found, &expected.map(|(address, _)| *address).collect())
        }
        Claim::Largest { mint, amounts } => {
            let mut expected: Vec<u64> = match mint {
                Some(mint) => {
                    let tokens = accounts.values().filter_map(TokenAccount::of);
                    tokens
                        .filter(|token| token.mint == *mint)
                        .map(|token| token.amount)
                        .collect()
                }
                None => accounts.values().map(ReadableAccount::lamports).collect(),
            };
            expected.sort_unstable_by_key(|amount| Reverse(*amount));
            expected.truncate(LARGEST);
            same("the ranking", amounts, &expected)
        }
        Claim::Supply(total) => same(
            "the supply",
            total,
            &accounts.values().map(ReadableAccount::lamports).sum(),
        ),
        Claim::Blockhash(hash) => same("the blockhash", hash, &block.facts.blockhash),
        Claim::Height(height) => same("the block height", height, &block.facts.height),
    }
}

fn same<T: PartialEq + Debug>(what: impl std::fmt::Display, found: &T, expected: &T) -> Result<(), String> {
    if found == expected {
        return Ok(());
    }
    Err(format!("{what} is {expected:?}, but the response has {found:?}"))
}

fn finds(scan: Scan, account: &impl ReadableAccount) -> bool {
    match scan {
        Scan::Program(program) => *account.owner() == program,
        Scan::TokenAccounts => TokenAccount::of(account).is_some(),
        Scan::TokenAccountsOf(owner) => TokenAccount::of(account).is_some_and(|token| token.owner == owner),
    }
}

/// The first fields of an SPL token account.
struct TokenAccount {
    mint: Pubkey,
    owner: Pubkey,
    amount: u64,
}

impl TokenAccount {
    fn of(account: &impl ReadableAccount) -> Option<Self> {
        if *account.owner() != TOKEN_PROGRAM || account.data().len() != TOKEN_ACCOUNT_BYTES {
            return None;
        }
        let (mint, rest) = account.data().split_first_chunk()?;
        let (owner, rest) = rest.split_first_chunk()?;
        Some(Self {
            mint: Pubkey::new_from_array(*mint),
            owner: Pubkey::new_from_array(*owner),
            amount: u64::from_le_bytes(*rest.first_chunk()?),
        })
    }
}
