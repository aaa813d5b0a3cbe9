//! The instructions with which the faucet creates a load's accounts and deploys its program.

use super::swap;
use crate::execute::{Scene, child, ticked};
use anyhow::{bail, ensure};
use solana_instruction::Instruction;
use solana_keypair::Keypair;
use solana_sdk_ids::bpf_loader_upgradeable as loader;
use solana_signer::Signer as _;
use solana_system_interface::instruction::create_account_with_seed;
use solana_transaction::versioned::VersionedTransaction;
use std::sync::Arc;
use sundog_runtime::{Bank, genesis::minimum_lamports};
use sundog_types::{Pubkey, payments::signed};

pub(super) const MINT_BYTES: usize = 82;
pub(super) const TOKEN_ACCOUNT_BYTES: usize = 165;
/// The tokens of each user.
pub(super) const TOKENS: u64 = 1 << 46;

/// The instructions of transactions that the faucet signs. Each round needs the one before it.
pub(crate) type Rounds = [Vec<Vec<Instruction>>; 2];

/// A new address, and the instruction that creates its account with no other signature than the faucet's.
pub(super) fn account(faucet: Pubkey, seed: &Keypair, bytes: usize, owner: Pubkey) -> (Pubkey, Instruction) {
    let seed = &seed.pubkey().to_string()[..24];
    let address = Pubkey::create_with_seed(&faucet, seed, &owner).expect("the seed is short");
    (
        address,
        create_account_with_seed(
            &faucet,
            &address,
            &faucet,
            seed,
            minimum_lamports(bytes),
            bytes as u64,
            &owner,
        ),
    )
}

/// Adds the deployment of a program that fits into one transaction, and returns its address.
pub(super) fn deploy(faucet: Pubkey, seeds: [Keypair; 2], elf: &[u8], rounds: &mut Rounds) -> Pubkey {
    let (program, create_program) = account(faucet, &seeds[0], swap::PROGRAM_BYTES, loader::ID);
    let (buffer, create_buffer) = account(faucet, &seeds[1], swap::BUFFER_HEAD_BYTES + elf.len(), loader::ID);
    let [initialize, write, deploy] = swap::deploy(faucet, buffer, program, elf);
    rounds[0].push(vec![create_buffer, initialize, write]);
    rounds[1].push(vec![create_program, deploy]);
    program
}

/// The bank after the rounds, with the scene's first payer as the faucet.
pub(crate) fn land_in_memory(scene: &Scene, rounds: &Rounds) -> anyhow::Result<Arc<Bank>> {
    let mut bank = Arc::clone(&scene.root);
    for round in rounds {
        let sign = |instructions: &Vec<Instruction>| signed(&scene.payers[0], instructions, bank.last_blockhash());
        bank = block_of(&bank, round.iter().map(sign).collect())?;
    }
    Ok(bank)
}

/// The next block, whose transactions must all succeed.
pub(crate) fn block_of(parent: &Arc<Bank>, transactions: Vec<VersionedTransaction>) -> anyhow::Result<Arc<Bank>> {
    let mut bank = child(parent);
    let executed = bank.execute(transactions);
    if let Some((_, error)) = executed.first_rejected() {
        bail!("a transaction of the workload is invalid: {error}");
    }
    for each in bank.commit(executed) {
        ensure!(
            each.meta.status.is_ok(),
            "a transaction of the workload fails: {:?}",
            each.meta.logs
        );
    }

    let mut bank = ticked(bank);
    bank.freeze();
    Ok(Arc::new(bank))
}
