//! Moves stake with real transactions, and tells the checkers the stakes that result.

use crate::World;
use solana_instruction::Instruction;
use solana_signer::Signer as _;
use solana_stake_interface::{
    instruction as stake,
    state::{Authorized, Lockup, StakeStateV2},
};
use sundog_types::{Epoch, LAMPORTS_PER_SOL, Pubkey, Slot};

/// Creates a stake account of the faucet's, and delegates it to a host.
pub(super) fn delegate(world: &World, host: usize, sol: u64) -> Vec<Instruction> {
    let (faucet, seed, account) = stake_account(world, host);
    let owner = Authorized {
        staker: faucet,
        withdrawer: faucet,
    };
    let lamports = sol * LAMPORTS_PER_SOL + sundog_runtime::genesis::minimum_lamports(StakeStateV2::size_of());
    let mut instructions =
        stake::create_account_with_seed(&faucet, &account, &faucet, &seed, &owner, &Lockup::default(), lamports);
    instructions.push(stake::delegate_stake(
        &account,
        &faucet,
        &world.hosts[host].vote.pubkey(),
    ));
    instructions
}

/// Takes that delegation back, if it has landed.
pub(super) fn deactivate(world: &World, host: usize) -> Option<Vec<Instruction>> {
    let (faucet, _, account) = stake_account(world, host);
    let views = world.hosts.iter().filter_map(|host| host.observed.view.as_ref());
    views
        .map(|view| &view.finalized)
        .max_by_key(|bank| bank.slot())?
        .account(&account)?;
    Some(vec![stake::deactivate_stake(&account, &faucet)])
}

fn stake_account(world: &World, host: usize) -> (Pubkey, String, Pubkey) {
    let faucet = World::faucet(world.config.seed).pubkey();
    let seed = format!("stake for node-{host}");
    let account = Pubkey::create_with_seed(&faucet, &seed, &solana_sdk_ids::stake::ID).expect("the seed is short");
    (faucet, seed, account)
}

/// Gives the checkers the stakes of every epoch that the newest confirmed block has fixed. Returns whether any differ from
/// the first epoch's.
pub(super) fn follow_stakes(world: &mut World) -> bool {
    let views = world.hosts.iter().filter_map(|host| host.observed.view.as_ref());
    let Some(bank) = views
        .map(|view| &view.confirmed)
        .max_by_key(|bank| bank.slot())
        .cloned()
    else {
        return false;
    };

    let mut has_changed = false;
    let mut epoch = Epoch::new(bank.epoch_schedule().get_epoch(bank.slot().get()));
    while let Some(stakes) = bank.epoch_stakes(epoch) {
        let mut by_host = Vec::new();
        for (host, at_genesis) in world.hosts.iter().zip(&world.config.stakes) {
            // A twin has the vote account of another host.
            let lamports = if *at_genesis > 0 {
                stakes.of_vote_account(&host.vote.pubkey())
            } else {
                0
            };
            has_changed |= lamports / LAMPORTS_PER_SOL != *at_genesis;
            by_host.push(lamports);
        }
        world.checkers.set_stakes(
            Slot::new(bank.epoch_schedule().get_first_slot_in_epoch(epoch.get())),
            by_host,
        );
        epoch = epoch.next();
    }
    has_changed
}
