//! Works out the cheats that return a running chain to the accounts of its genesis.

use crate::run::api::cheats::grouped;
use solana_account::{AccountSharedData, ReadableAccount};
use solana_sdk_ids::stake;
use solana_stake_interface::state::StakeStateV2;
use std::collections::BTreeSet;
use sundog_cheats::{Cheat, detached::is_detached, is_protected, is_tombstone};
use sundog_runtime::{Bank, GenesisConfig};
use sundog_types::{Pubkey, peer::Peer};

/// The most addresses in one cheat: 4 MiB of them.
const REMOVED_AT_ONCE: usize = 1 << 17;

/// The cheats, in groups that each fit one write. A small chain needs only one.
pub(crate) fn plan(genesis: &GenesisConfig, bank: &Bank, peers: &[Peer]) -> Vec<Vec<Cheat>> {
    let state = bank.cheat_state();
    let kept = validator_accounts(genesis, bank, peers);
    let may_change =
        |address: &Pubkey, owner: &Pubkey| !kept.contains(address) && !is_protected(&state, address, Some(owner));

    let mut remove = Vec::new();
    bank.visit(&mut |address, account| {
        if is_tombstone(account) || !genesis.accounts.contains_key(address) && may_change(address, account.owner()) {
            remove.push(*address);
        }
        true
    });
    let mut cheats = Vec::new();
    // The cheat also resets the clock, so there is always one.
    for some in remove.chunks(REMOVED_AT_ONCE).chain(remove.is_empty().then_some(&[][..])) {
        cheats.push((size_of_val(some), Cheat::ResetNetwork { remove: some.to_vec() }));
    }
    for (address, first) in &genesis.accounts {
        let now = bank.account(address).unwrap_or_default();
        if !is_same(&now, first) && may_change(address, now.owner()) && may_change(address, &first.owner) {
            cheats.push((first.data.len(), Cheat::SetAccount { address: *address, change: first.clone().into() }));
        }
    }
    grouped(cheats)
}

/// A validator that joined later needs its identity, vote account and delegations even before its stake is active.
fn validator_accounts(genesis: &GenesisConfig, bank: &Bank, peers: &[Peer]) -> BTreeSet<Pubkey> {
    let mut kept: BTreeSet<Pubkey> = peers.iter().map(|peer| peer.identity).collect();
    let votes = bank.vote_accounts().into_iter().filter(|vote| kept.contains(&vote.node));
    let votes: BTreeSet<Pubkey> = votes.map(|vote| vote.pubkey).collect();

    let has_joined = |vote: &Pubkey| votes.contains(vote) && !genesis.accounts.contains_key(vote);
    let mut stakes = Vec::new();
    bank.visit_owned(&stake::ID, &mut |address, account| {
        let delegation = bincode::deserialize::<StakeStateV2>(account.data()).ok().and_then(|state| state.delegation());
        if delegation.is_some_and(|each| has_joined(&each.voter_pubkey) && each.deactivation_epoch == u64::MAX) {
            stakes.push(*address);
        }
        true
    });

    kept.extend(stakes.into_iter().filter(|address| !is_detached(&|key| bank.account(key), address)));
    kept.extend(votes);
    kept
}

fn is_same(now: &AccountSharedData, first: &impl ReadableAccount) -> bool {
    now.lamports() == first.lamports()
        && now.owner() == first.owner()
        && now.executable() == first.executable()
        && now.data() == first.data()
}
