//! Which stakes each hook changes.
//!
//! Rewards add to a delegation, so the chain cannot tell whether a stake above its value is meant to be lowered. Only the
//! hook before an upgrade sees both the old and the new values, so only that hook lowers stake. The hook after an upgrade
//! only adds what is missing. Either one can be interrupted, and the next upgrade or rollback finishes or undoes its work.

use anyhow::Context as _;
use solana_account::Account;
use solana_address::Address;
use solana_stake_interface::state::StakeStateV2;
use std::{collections::BTreeMap, str::FromStr};
use sundog_types::{LAMPORTS_PER_SOL, Sol};

/// Lamports by validator number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Stakes(BTreeMap<usize, u64>);

/// What the chain shows for one validator, in lamports.
#[derive(Clone, Copy, Default)]
pub(super) struct OnChain {
    /// The faucet's delegations that are not deactivated.
    pub delegated: u64,
    /// Everybody's active stake.
    pub active: u64,
}

/// Reads lines of the form `validator-N SOL`.
impl FromStr for Stakes {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Self> {
        let mut stakes = BTreeMap::new();
        for line in text.trim().lines() {
            let (number, lamports) = parse_line(line).with_context(|| format!("`{line}` is not `validator-N SOL`"))?;
            stakes.insert(number, lamports);
        }
        Ok(Self(stakes))
    }
}

impl Stakes {
    pub(super) fn iter(&self) -> impl Iterator<Item = (usize, u64)> {
        self.0.iter().map(|(number, lamports)| (*number, *lamports))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The changes to make before `new` replaces these values, while the validators that it removes still run.
    pub(super) fn changes_before(&self, new: &Self) -> Self {
        let mut changes = BTreeMap::new();
        let mut lowers_any = false;
        for (number, old) in self.iter() {
            let wanted = new.0.get(&number).copied().unwrap_or(0);
            // Raises are included, because the quorum that remains may depend on them.
            if wanted != old {
                changes.insert(number, wanted);
            }
            lowers_any |= wanted < old;
        }

        // An upgrade that lowers nothing must not need the chain yet, since it may be the repair for a halt.
        if lowers_any { Self(changes) } else { Self::default() }
    }

    /// The validators that still lack stake, or whose first stake is not active yet.
    pub(super) fn unfinished(&self, chain: &BTreeMap<usize, OnChain>) -> Self {
        let mut unfinished = BTreeMap::new();
        for (number, wanted) in self.iter() {
            let OnChain { delegated, active } = chain.get(&number).copied().unwrap_or_default();
            // `sundog stake` ignores a difference of less than 1 SOL.
            if wanted.saturating_sub(delegated) >= LAMPORTS_PER_SOL || active == 0 {
                unfinished.insert(number, wanted);
            }
        }
        Self(unfinished)
    }
}

/// The lamports that `faucet` has delegated to each vote account.
pub(super) fn delegated_by(faucet: &Address, accounts: &[(Address, Account)]) -> BTreeMap<Address, u64> {
    let mut totals = BTreeMap::<Address, u64>::new();
    for (_, account) in accounts {
        if let Ok(StakeStateV2::Stake(meta, stake, _)) = bincode::deserialize(&account.data)
            && meta.authorized.staker == *faucet
            && stake.delegation.deactivation_epoch == u64::MAX
        {
            let total = totals.entry(stake.delegation.voter_pubkey).or_default();
            *total = total.saturating_add(stake.delegation.stake);
        }
    }
    totals
}

fn parse_line(line: &str) -> Option<(usize, u64)> {
    let (number, sol) = line.strip_prefix("validator-")?.split_once(' ')?;
    Some((number.parse().ok()?, sol.parse::<Sol>().ok()?.lamports()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_stake_interface::{
        stake_flags::StakeFlags,
        state::{Meta, Stake},
    };

    fn stakes(pairs: &[(usize, u64)]) -> Stakes {
        Stakes(
            pairs
                .iter()
                .map(|(number, sol)| (*number, sol * LAMPORTS_PER_SOL))
                .collect(),
        )
    }

    fn values(sol: &[u64]) -> Stakes {
        stakes(&sol.iter().copied().enumerate().collect::<Vec<_>>())
    }

    /// Each pair is a validator's delegated and active SOL.
    fn chain(pairs: &[(u64, u64)]) -> BTreeMap<usize, OnChain> {
        let on_chain = |(delegated, active): &(u64, u64)| OnChain {
            delegated: delegated * LAMPORTS_PER_SOL,
            active: active * LAMPORTS_PER_SOL,
        };
        pairs.iter().map(on_chain).enumerate().collect()
    }

    #[test]
    fn stakes_are_read_as_the_chart_writes_them() {
        assert_eq!(
            "validator-0 5\nvalidator-1 7\n".parse::<Stakes>().unwrap(),
            values(&[5, 7])
        );
        for line in ["validator-0", "rpc-0 5", "validator-x 5", "validator-0 five"] {
            assert!(line.parse::<Stakes>().unwrap_err().to_string().contains(line));
        }
    }

    #[test]
    fn unchanged_values_move_no_stake_after_rewards_or_a_users_delegation() {
        let same = values(&[1_000, 1_000]);
        assert!(same.changes_before(&same).is_empty());
        assert!(same.unfinished(&chain(&[(1_040, 1_040), (1_000, 2_300)])).is_empty());
    }

    #[test]
    fn stake_is_lowered_before_an_upgrade_and_growth_waits_until_after_it() {
        let old = values(&[10, 10, 10]);
        assert_eq!(old.changes_before(&values(&[10, 10])), stakes(&[(2, 0)]));
        assert_eq!(
            old.changes_before(&values(&[20, 10, 5, 10])),
            stakes(&[(0, 20), (2, 5)])
        );
        assert!(old.changes_before(&values(&[20, 10, 10, 10])).is_empty());
    }

    #[test]
    fn the_next_upgrade_completes_stake_that_is_missing_deactivated_or_not_active_yet() {
        let unfinished = values(&[10; 5]).unfinished(&chain(&[(10, 10), (4, 4), (0, 10), (10, 0)]));
        assert_eq!(unfinished, stakes(&[(1, 10), (2, 10), (3, 10), (4, 10)]));
    }

    #[test]
    fn only_the_faucets_live_delegations_count() {
        let [faucet, user, voter] = [1, 2, 3].map(|byte| Address::new_from_array([byte; 32]));
        let account = |staker, lamports, deactivation_epoch| {
            let (mut meta, mut stake) = (Meta::default(), Stake::default());
            meta.authorized.staker = staker;
            stake.delegation.voter_pubkey = voter;
            stake.delegation.stake = lamports;
            stake.delegation.deactivation_epoch = deactivation_epoch;
            let data = bincode::serialize(&StakeStateV2::Stake(meta, stake, StakeFlags::empty())).unwrap();
            (
                Address::default(),
                Account {
                    data,
                    ..Account::default()
                },
            )
        };
        let accounts = [
            account(faucet, 1, u64::MAX),
            account(faucet, 2, u64::MAX),
            account(faucet, 4, 9),
            account(user, 8, u64::MAX),
        ];
        assert_eq!(delegated_by(&faucet, &accounts), BTreeMap::from([(voter, 3)]));
    }
}
