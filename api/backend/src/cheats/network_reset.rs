//! Works out the cheats that return a running chain to the accounts of its genesis.

use super::grouped;
use solana_account::{AccountSharedData, ReadableAccount};
use solana_sdk_ids::stake;
use solana_stake_interface::state::StakeStateV2;
use std::collections::BTreeSet;
use sundog_cheats::{Cheat, detached::is_detached, is_protected, is_tombstone, provisional};
use sundog_runtime::{Bank, GenesisConfig};
use sundog_types::{Pubkey, compact::CompactCollect, peer::Peer};

/// The most addresses in one cheat: 4 MiB of them.
const REMOVED_AT_ONCE: usize = 1 << 17;

/// The cheats, in groups that each fit one write. A small chain needs only one.
pub(crate) fn plan(genesis: &GenesisConfig, bank: &Bank, peers: &[Peer]) -> Vec<Vec<Cheat>> {
    let state = bank.cheat_state();
    let kept = validator_accounts(genesis, bank, peers);
    let may_change =
        |address: &Pubkey, owner: &Pubkey| !kept.contains(address) && !is_protected(&state, address, Some(owner));

    // Remove what the genesis lacks. The markers that decide how a fork imports an account go too.
    let mut remove = Vec::new();
    bank.visit(&mut |address, account| {
        let is_new = !genesis.accounts.contains_key(address);
        if is_tombstone(account) || provisional::is_marker(account) || (is_new && may_change(address, account.owner()))
        {
            remove.push(*address);
        }
        true
    });

    let mut cheats = Vec::new();
    for addresses in remove.chunks(REMOVED_AT_ONCE) {
        cheats.push((
            size_of_val(addresses),
            Cheat::ResetNetwork {
                remove: addresses.to_vec(),
            },
        ));
    }
    if remove.is_empty() {
        // The cheat is still needed, because it also resets the clock.
        cheats.push((0, Cheat::ResetNetwork { remove }));
    }

    // Restore the genesis accounts that have changed.
    for (address, original) in &genesis.accounts {
        let now = bank.account(address).unwrap_or_default();
        if !is_same(&now, original) && may_change(address, now.owner()) && may_change(address, &original.owner) {
            cheats.push((
                original.data.len(),
                Cheat::SetAccount {
                    address: *address,
                    change: original.clone().into(),
                },
            ));
        }
    }
    grouped(cheats)
}

/// The accounts that must survive a reset: the identities and vote accounts of running validators, and the stake of
/// those that joined after genesis, even if it is not active yet.
fn validator_accounts(genesis: &GenesisConfig, bank: &Bank, peers: &[Peer]) -> BTreeSet<Pubkey> {
    let mut kept = peers.iter().map(|peer| peer.identity).collect_set();
    let votes = bank
        .vote_accounts()
        .into_iter()
        .filter(|vote| kept.contains(&vote.node));
    let votes = votes.map(|vote| vote.pubkey).collect_set();

    let has_joined = |vote: &Pubkey| votes.contains(vote) && !genesis.accounts.contains_key(vote);
    let mut stakes = Vec::new();
    bank.visit_owned(&stake::ID, &mut |address, account| {
        let delegation = bincode::deserialize::<StakeStateV2>(account.data())
            .ok()
            .and_then(|state| state.delegation());
        if delegation.is_some_and(|stake| has_joined(&stake.voter_pubkey) && stake.deactivation_epoch == u64::MAX) {
            stakes.push(*address);
        }
        true
    });

    kept.extend(
        stakes
            .into_iter()
            .filter(|address| !is_detached(&|key| bank.account(key), address)),
    );
    kept.extend(votes);
    kept
}

fn is_same(now: &AccountSharedData, original: &impl ReadableAccount) -> bool {
    now.lamports() == original.lamports()
        && now.owner() == original.owner()
        && now.executable() == original.executable()
        && now.data() == original.data()
}
