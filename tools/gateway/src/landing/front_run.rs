//! The `front-run` fault: a third party creates or funds an account between a transaction's preflight and execution.

use super::{balance, confirm, preflight, third_party::SendMode};
use crate::{call::Call, effect::ASSOCIATED_TOKEN, shared::Shared, tables::account_keys};
use serde_json::Value;
use solana_instruction::{AccountMeta, Instruction};
use solana_message::VersionedMessage;
use solana_sdk_ids::system_program;
use solana_system_interface::instruction::transfer;
use sundog_types::Pubkey;

/// An instruction that creates its second account, in the order in which the third party tries them.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Creation {
    TokenAccount,
    /// `CreateAccount` or `CreateAccountWithSeed`, which fail if the address has lamports.
    System,
    IdempotentTokenAccount,
}

/// The creations of a sanitized message, each with the indexes of its accounts.
fn creations(message: &VersionedMessage) -> Vec<(Creation, &[u8])> {
    let mut found = Vec::new();
    for instruction in message.instructions() {
        if instruction.accounts.len() < 2 {
            continue;
        }
        let program = message.static_account_keys()[usize::from(instruction.program_id_index)];
        // The associated token program's `Create` has tag 0 or no data, and its `CreateIdempotent` has tag 1.
        let creation = match instruction.data.as_slice() {
            [] | [0] if program == ASSOCIATED_TOKEN => Creation::TokenAccount,
            [1] if program == ASSOCIATED_TOKEN => Creation::IdempotentTokenAccount,
            [0 | 3, 0, 0, 0, ..] if program == system_program::ID => Creation::System,
            _ => continue,
        };
        found.push((creation, instruction.accounts.as_slice()));
    }
    found.sort_by_key(|(creation, _)| *creation);
    found
}

pub(crate) fn creates_account(message: &VersionedMessage) -> bool {
    !creations(message).is_empty()
}

pub(crate) struct FrontRun {
    /// What the third party did, for the record.
    pub description: String,
    /// Whether it funded an address, as opposed to creating a token account.
    pub has_funded: bool,
    /// The parameters that send the app's transaction without another preflight.
    pub params: Value,
}

/// Runs a send's preflight, and then has the third party create or fund an account that it creates.
pub(crate) fn front_run(shared: &Shared, call: &Call) -> Option<FrontRun> {
    let Shared {
        pool,
        clock,
        market,
        third_party,
        ..
    } = shared;
    let message = call.decode()?.message;
    if !creates_account(&message) {
        return None;
    }
    let params = preflight(pool, call)?;
    let keys = account_keys(pool, &message)?;

    for (creation, indexes) in creations(&message) {
        let accounts: Vec<Pubkey> = indexes.iter().map(|index| keys[usize::from(*index)]).collect();
        let account = accounts[1];
        if balance(pool, &account)? > 0 {
            continue;
        }

        let payer = third_party.funded_address(pool, clock)?;
        let (action, instruction) = if creation == Creation::System {
            let rent = pool.ledger().rent_minimum(0).ok()?;
            ("funded account", transfer(&payer, &account, rent.max(1)))
        } else {
            let mut metas = vec![AccountMeta::new(payer, true), AccountMeta::new(account, false)];
            metas.extend(accounts[2..].iter().map(|key| AccountMeta::new_readonly(*key, false)));
            (
                "created token account",
                Instruction::new_with_bytes(ASSOCIATED_TOKEN, &[0], metas),
            )
        };

        // The node refuses this if the app's transaction also creates the mint.
        if let Some(signature) = third_party.send(pool, market, vec![instruction], SendMode::LegacyWithPreflight) {
            confirm(pool, clock, &signature);
            return Some(FrontRun {
                description: format!("{action} {account}"),
                has_funded: creation == Creation::System,
                params,
            });
        }
    }
    None
}
