//! Works out the cheats that return a running chain to the accounts of its genesis.

use crate::run::api::cheats::grouped;
use solana_account::{AccountSharedData, ReadableAccount};
use std::collections::BTreeSet;
use sundog_cheats::{Cheat, is_protected, is_tombstone};
use sundog_runtime::{Bank, GenesisConfig};
use sundog_types::{Pubkey, peer::Peer};

/// The most addresses in one cheat: 4 MiB of them.
const REMOVED_AT_ONCE: usize = 1 << 17;

/// The cheats, in groups that each fit one write. A small chain needs only one.
pub(crate) fn plan(genesis: &GenesisConfig, bank: &Bank, peers: &[Peer]) -> Vec<Vec<Cheat>> {
    let state = bank.cheat_state();
    // A validator that joined later needs its accounts even before it has stake.
    let mut kept: BTreeSet<Pubkey> = peers.iter().map(|peer| peer.identity).collect();
    let votes = bank.vote_accounts().into_iter().filter(|vote| kept.contains(&vote.node));
    let votes: Vec<Pubkey> = votes.map(|vote| vote.pubkey).collect();
    kept.extend(votes);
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

fn is_same(now: &AccountSharedData, first: &impl ReadableAccount) -> bool {
    now.lamports() == first.lamports()
        && now.owner() == first.owner()
        && now.executable() == first.executable()
        && now.data() == first.data()
}
