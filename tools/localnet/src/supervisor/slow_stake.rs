//! Says when a localnet's total stake is too small for a delegation to warm up or cool down in one epoch.

use solana_stake_interface::state::Delegation;
use std::collections::BTreeMap;
use sundog_client::VoteAccounts;
use sundog_types::LAMPORTS_PER_SOL;

/// The share of the active stake that can warm up in an epoch. As much can cool down.
const RATE_PERCENT: u64 = 9;
/// How many past epochs count too, because short ones can end between two polls.
const EPOCHS_BACK: u64 = 2;

/// Reports a slow warm-up and a slow cool-down, each once.
#[derive(Default)]
pub(crate) struct SlowStake {
    is_reported: [bool; 2],
}

impl SlowStake {
    /// New notices, given the response of `getVoteAccounts` in an epoch.
    pub(crate) fn notices(&mut self, delegations: &[Delegation], votes: &VoteAccounts, epoch: u64) -> Vec<String> {
        let voters = BTreeMap::from_iter(
            votes
                .all()
                .map(|account| (account.vote_pubkey.as_str(), account.activated_stake)),
        );
        let with_voter = voters.values().copied().fold(0, u64::saturating_add);

        let mut notices = Vec::new();
        for epoch in epoch.saturating_sub(EPOCHS_BACK)..=epoch {
            let active = with_voter.saturating_add(orphaned_stake(delegations, &voters, epoch));
            let moving = moving_stake(delegations, epoch);
            for (index, verb) in ["warm up", "cool down"].into_iter().enumerate() {
                if moving[index] > active / 100 * RATE_PERCENT && !self.is_reported[index] {
                    self.is_reported[index] = true;
                    notices.push(notice(verb, moving[index], active));
                }
            }
        }
        notices
    }
}

/// The lamports that are active in an epoch although their vote account is missing. They count in the rate all the same.
fn orphaned_stake(delegations: &[Delegation], voters: &BTreeMap<&str, u64>, epoch: u64) -> u64 {
    let mut lamports = 0_u64;
    for delegation in delegations {
        let has_begun = delegation.is_bootstrap() || delegation.activation_epoch < epoch;
        let is_active = has_begun && epoch <= delegation.deactivation_epoch;
        if is_active && !voters.contains_key(delegation.voter_pubkey.to_string().as_str()) {
            lamports = lamports.saturating_add(delegation.stake);
        }
    }
    lamports
}

/// The lamports that began to warm up in an epoch, and those that began to cool down.
fn moving_stake(delegations: &[Delegation], epoch: u64) -> [u64; 2] {
    let mut moving = [0_u64; 2];
    for delegation in delegations {
        let index = match (
            delegation.activation_epoch == epoch,
            delegation.deactivation_epoch == epoch,
        ) {
            (true, false) => 0,
            (false, true) => 1,
            _ => continue,
        };
        moving[index] = moving[index].saturating_add(delegation.stake);
    }
    moving
}

fn notice(verb: &str, moving: u64, active: u64) -> String {
    let moving_sol = moving.div_ceil(LAMPORTS_PER_SOL);
    format!(
        "{moving_sol} SOL of stake needs more than one epoch to {verb}, because only {RATE_PERCENT}% of the localnet's \
         {} SOL can do so in each; start over with --reset and --stakes that total at least {} SOL",
        active / LAMPORTS_PER_SOL,
        (moving_sol * 100).div_ceil(RATE_PERCENT)
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use solana_address::Address;

    #[test]
    fn more_than_nine_percent_of_the_stake_is_reported_once_in_each_direction() {
        let voter = Address::new_from_array([1; 32]);
        let current = json!([{"votePubkey": voter.to_string(), "activatedStake": 2_000 * LAMPORTS_PER_SOL}]);
        let votes = serde_json::from_value(json!({"current": current, "delinquent": []})).unwrap();
        let stake = |sol: u64, from, deactivation_epoch| Delegation {
            deactivation_epoch,
            ..Delegation::new(&voter, sol * LAMPORTS_PER_SOL, from)
        };
        let mut slow = SlowStake::default();
        let mut said = |delegations: &[Delegation]| slow.notices(delegations, &votes, 9).concat();

        assert_eq!(
            said(&[
                stake(180, 9, u64::MAX),
                stake(180, 8, 9),
                stake(500, 9, 9),
                stake(500, 1, 2)
            ]),
            ""
        );
        for (delegation, verb) in [(stake(100, 9, u64::MAX), "warm up"), (stake(100, 1, 8), "cool down")] {
            let notice = said(&[delegation; 2]);
            assert!(
                notice.contains(verb) && notice.ends_with("--stakes that total at least 2223 SOL"),
                "{notice}"
            );
            assert_eq!(said(&[delegation; 2]), "");
        }
    }

    #[test]
    fn stake_without_a_vote_account_is_limited_by_the_rate_and_raises_it() {
        let current = json!([{"votePubkey": "founder", "activatedStake": 1_000 * LAMPORTS_PER_SOL}]);
        let votes = serde_json::from_value(json!({"current": current, "delinquent": []})).unwrap();
        let said = |delegations: &[Delegation]| SlowStake::default().notices(delegations, &votes, 1).concat();
        let loaded = Delegation::new(&Address::default(), 20_000 * LAMPORTS_PER_SOL, u64::MAX);

        assert_eq!(
            said(&[loaded, Delegation::new(&Address::default(), 500 * LAMPORTS_PER_SOL, 1)]),
            ""
        );
        let notice = said(&[Delegation {
            deactivation_epoch: 1,
            ..loaded
        }]);
        assert!(notice.contains("cool down") && notice.contains("21000 SOL"), "{notice}");
    }
}
