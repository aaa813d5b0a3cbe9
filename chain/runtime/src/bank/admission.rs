//! Fixes the stakes of an epoch, and admits vote accounts to them (protocol/banks.md#admission).

use super::state::BankState;
use crate::{
    rules::{Rules, gates},
    stakes::{EpochTerms, Terms},
};
use solana_account::{ReadableAccount as _, WritableAccount as _};
use solana_rent::Rent;
use solana_sdk_ids::incinerator;
use solana_vote_interface::state::VoteStateV4;
use std::{collections::BTreeSet, sync::Arc};
use sundog_types::{
    Pubkey,
    compact::{CompactCollect, CompactSort},
    executed::{Reward, RewardKind},
    stakes::EpochStakes,
};

/// How many epochs' stakes are kept in addition to the newest.
const EPOCH_STAKES_BEHIND: u64 = 5;
/// The most vote accounts in an epoch's stakes under the 4.4 rules (SIMD-0357).
pub(super) const ADMITTED_MAX: usize = 2_000;

/// Fixes the stakes of the epoch that is due, if any, and burns the tickets of its vote accounts.
pub(super) fn admit_validators(state: &mut BankState) {
    let ticket = state.limits.ticket_lamports;
    let Some(epoch) = fix_epoch_stakes(state).filter(|_| ticket > 0) else {
        return;
    };
    let mut burnt = state.account(&incinerator::ID).unwrap_or_default();
    for voter in Arc::clone(&state.epoch_stakes[&epoch]).by_vote_account.keys() {
        let mut account = state.account(voter).expect("an admitted account exists");
        account
            .checked_sub_lamports(ticket)
            .expect("an admitted account can pay");
        burnt
            .checked_add_lamports(ticket)
            .expect("the supply fits into 64 bits");
        let post_balance = account.lamports();
        let lamports = -ticket.cast_signed();
        state.paid.push(Reward {
            pubkey: *voter,
            lamports,
            post_balance,
            kind: RewardKind::VatDebit,
            commission: None,
        });
        state.store(*voter, account);
    }
    state.store(incinerator::ID, burnt);
}

/// The genesis stakes apply to all epochs whose leader schedule is fixed from the start. The node with the most
/// stake collects bank 0's fees.
pub(super) fn fix_first_stakes(state: &mut BankState) {
    let last = state.parameters.epoch_schedule.get_leader_schedule_epoch(0);
    for epoch in 0..=last {
        fix_stakes_of(state, epoch);
    }
    let stakes = &state.epoch_stakes[&0];
    let leader = match state.features.rules {
        Rules::V3_1 => stakes
            .by_node()
            .iter()
            .max_by_key(|(node, stake)| (**stake, **node))
            .map(|(node, _)| *node),
        // Agave 4 refuses a snapshot that names another leader, and breaks ties by vote account.
        Rules::V4_4 => stakes
            .by_vote_account
            .iter()
            .max_by_key(|(key, vote)| (vote.stake, **key))
            .map(|(_, vote)| vote.node),
    };
    state.position.collector = leader.unwrap_or_default();
}

/// Fixes the stakes of the epoch whose leader schedule is due, unless they are fixed already. Returns that epoch if
/// they were not.
pub(super) fn fix_epoch_stakes(state: &mut BankState) -> Option<u64> {
    let epoch = state
        .parameters
        .epoch_schedule
        .get_leader_schedule_epoch(state.position.slot);
    if state.epoch_stakes.contains_key(&epoch) {
        return None;
    }
    let oldest = epoch.saturating_sub(EPOCH_STAKES_BEHIND);
    state.epoch_stakes.retain(|kept, _| *kept >= oldest);
    state.epoch_terms.retain(|kept, _| *kept >= oldest);

    // A schedule of several epochs lets a fork skip a whole one, whose first block would have fixed a later epoch.
    let current = state.position.epoch;
    if state.epoch_stakes.contains_key(&current) {
        for missed in current..epoch {
            if !state.epoch_stakes.contains_key(&missed) {
                fix_stakes_of(state, missed);
            }
        }
    }

    fix_stakes_of(state, epoch);
    Some(epoch)
}

/// Takes the present stakes as those of an epoch.
pub(super) fn fix_stakes_of(state: &mut BankState, epoch: u64) {
    let admitted = admitted(state);
    let mut stakes = state.stakes.snapshot(epoch);
    stakes.by_vote_account.retain(|key, _| admitted.contains(key));
    if has_admission(state) {
        state.epoch_terms.insert(epoch, Arc::new(present_terms(state, &stakes)));
    }
    state.epoch_stakes.insert(epoch, Arc::new(stakes));
}

fn has_admission(state: &BankState) -> bool {
    state.features.has(&gates::validator_admission_ticket::ID)
}

/// The vote accounts that may have epoch stake and earn rewards (protocol/banks.md#admission).
pub(super) fn admitted(state: &BankState) -> BTreeSet<Pubkey> {
    if !has_admission(state) {
        return state.stakes.votes.keys().copied().collect_set();
    }
    let minimum = minimum_balance(state);
    let with_key = state
        .stakes
        .votes
        .iter()
        .filter(|(_, vote)| vote.bls_pubkey_compressed.is_some());
    let staked = with_key.map(|(key, _)| (state.stakes.of(key), *key));
    largest(
        staked
            .filter(|(stake, key)| *stake > 0 && state.balance(key) >= minimum)
            .collect(),
        ADMITTED_MAX,
    )
}

pub(super) fn minimum_balance(state: &BankState) -> u64 {
    state.rent_minimum(VoteStateV4::size_of()) + state.limits.ticket_lamports
}

pub(super) fn minimum_balance_under(state: &BankState, rent: &Rent) -> u64 {
    rent.minimum_balance(VoteStateV4::size_of()) + state.limits.ticket_lamports
}

/// Why a vote account is left out when an epoch's stakes are fixed. The text follows the account's address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Exclusion {
    /// It has no BLS key.
    #[error("has no BLS key; add one with an Authorize instruction of the kind VoterWithBLS")]
    NoBlsKey,
    /// It has fewer lamports than these.
    #[error("has less than the {0} lamports that admission takes; send it SOL")]
    Underfunded(u64),
    /// Too many others have at least as much stake.
    #[error("is not among the {ADMITTED_MAX} with the most stake; delegate more to it")]
    Outranked,
}

/// Why a vote account would not be admitted now, apart from having no stake.
pub(super) fn exclusion(state: &BankState, key: &Pubkey) -> Option<Exclusion> {
    let vote = state.stakes.votes.get(key).filter(|_| has_admission(state))?;
    if vote.bls_pubkey_compressed.is_none() {
        return Some(Exclusion::NoBlsKey);
    }
    let minimum = minimum_balance(state);
    if state.balance(key) < minimum {
        return Some(Exclusion::Underfunded(minimum));
    }

    // This runs often, so it does not read the balances of the others, and ranks only stake that was left out last time.
    let (_, newest) = state.epoch_stakes.last_key_value()?;
    let stake = state.stakes.of(key);
    let was_left_out = stake > 0 && !newest.by_vote_account.contains_key(key);
    let as_large = state
        .stakes
        .votes
        .keys()
        .filter(|other| state.stakes.of(other) >= stake);
    (was_left_out && as_large.count() > ADMITTED_MAX).then_some(Exclusion::Outranked)
}

/// The terms that the vote accounts of an epoch's stakes have now.
fn present_terms(state: &BankState, stakes: &EpochStakes) -> EpochTerms {
    let terms = |key: &Pubkey| Some((*key, Terms::of(state.stakes.votes.get(key)?)));
    stakes.by_vote_account.keys().filter_map(terms).collect_map()
}

/// Whether the terms that still apply are those that the vote accounts have now.
pub(super) fn has_present_terms(state: &BankState) -> bool {
    let mut in_force = state.epoch_terms.range(state.position.epoch..);
    in_force.all(|(epoch, terms)| **terms == present_terms(state, &state.epoch_stakes[epoch]))
}

/// Gives a rebuilt bank the terms that its vote accounts have now.
pub(super) fn assume_present_terms(state: &mut BankState) {
    let stakes = state.epoch_stakes.iter().filter(|_| has_admission(state));
    state.epoch_terms = stakes
        .map(|(epoch, stakes)| (*epoch, Arc::new(present_terms(state, stakes))))
        .collect_map();
}

/// At most `limit` accounts with the most stake. Accounts that tie across the limit are all left out, so that no address
/// has an advantage.
fn largest(mut stakes: Vec<(u64, Pubkey)>, limit: usize) -> BTreeSet<Pubkey> {
    stakes.compact_sort_by_key(|(stake, _)| std::cmp::Reverse(*stake));
    let floor = stakes.get(limit).map_or(0, |(stake, _)| *stake);
    stakes
        .into_iter()
        .filter(|(stake, _)| *stake > floor)
        .map(|(_, key)| key)
        .collect_set()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn admission_is_limited_and_a_tie_at_the_limit_admits_neither() {
        let admitted = |stakes: &[u64]| {
            let keyed = stakes
                .iter()
                .zip(0..)
                .map(|(stake, index)| (*stake, Pubkey::new_from_array([index; 32])));
            largest(keyed.collect(), 3)
                .iter()
                .map(|key| key.as_array()[0])
                .collect::<Vec<u8>>()
        };
        assert_eq!(admitted(&[5, 5, 5]), [0, 1, 2]);
        assert_eq!(admitted(&[1, 9, 7, 8]), [1, 2, 3]);
        assert_eq!(admitted(&[7, 9, 7, 8]), [1, 3]);
    }
}
