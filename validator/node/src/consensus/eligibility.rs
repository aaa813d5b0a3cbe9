//! Finds what keeps a validator from leading until its operator acts, under either protocol.

use super::obstacle::Obstacle;
use crate::config::Config;
use sundog_reports::telemetry::{Cause, Duty};
use sundog_runtime::Bank;
use sundog_types::{Pubkey, cost::LAMPORTS_PER_SIGNATURE};

/// The identity and the authorized voter both sign a vote transaction.
const VOTE_FEE_LAMPORTS: u64 = 2 * LAMPORTS_PER_SIGNATURE;

/// The first problem with this node's identity or vote account in a bank.
pub(super) fn obstacle(config: &Config, bank: &Bank) -> Option<Obstacle> {
    let identity = config.identity;
    let stakes = bank.current_epoch_stakes();
    let active = config.active_vote_account(bank);
    let is_staked = active.is_some_and(|account| stakes.of_vote_account(&account) > 0);

    // After a key rotation, the old identity still leads, but must leave the votes to the new one.
    let is_ours = |account: &Pubkey| bank.validator_identity(account) == Some(identity);
    let mut accounts = stakes.by_vote_account.iter();
    if !is_staked && let Some((staked, _)) = accounts.find(|(account, vote)| vote.node == identity && is_ours(account))
    {
        let why = format!("it was started without its staked vote account; pass --vote-account {staked}");
        return Some(Obstacle::to(Duty::Vote, Cause::VoteAccount, why));
    }

    let account = active?;
    if let Some(exclusion) = bank.exclusion(&account) {
        let why = format!("its vote account {account} {exclusion}");
        return Some(Obstacle::to(Duty::GetLeaderSlots, Cause::VoteAccount, why));
    }

    let pays_for_votes = is_staked && !bank.consensus().sends_votes_directly();
    if pays_for_votes && bank.balance(&identity) < bank.rent_minimum(0) + VOTE_FEE_LAMPORTS {
        let why = format!("its identity {identity} cannot pay the fee, and leading takes a landed vote; send it SOL");
        return Some(Obstacle::to(Duty::Vote, Cause::VoteAccount, why));
    }
    None
}
