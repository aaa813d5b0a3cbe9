//! A chain's stake accounts, and the next transaction that brings a validator's stake closer to what is wanted.

use anyhow::{Context as _, ensure};
use solana_account::Account;
use solana_address::Address;
use solana_sdk_ids::stake::ID as STAKE_PROGRAM;
use solana_stake_interface::{
    instruction as stake,
    state::{Authorized, Lockup, StakeStateV2},
};
use solana_transaction::Instruction;
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};
use sundog_types::LAMPORTS_PER_SOL;

/// The stake program's minimum delegation. A smaller difference, such as a staking reward, is left alone.
pub(super) const STEP_MIN: u64 = LAMPORTS_PER_SOL;

/// The lamports of each vote account, once all stake has warmed up or cooled down.
pub(super) type Totals = BTreeMap<Address, u64>;

/// Whose stake an account holds.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Owner {
    Faucet,
    /// The genesis delegated it, with another authority. It counts toward the wanted amount, but cannot be changed.
    Genesis,
    /// Anybody can delegate to a validator. That stake weighs in consensus, but is not ours to make up for.
    Outsider,
}

/// A stake account that has not been deactivated.
struct Delegated {
    address: Address,
    voter: Address,
    owner: Owner,
    lamports: u64,
}

/// One transaction's worth of change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    Delegate { lamports: u64 },
    Deactivate { account: Address, lamports: u64 },
    SplitAndDeactivate { account: Address, lamports: u64 },
}

/// What was done, in words that the validator's name follows.
impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Delegate { lamports } => write!(f, "delegated {} SOL to", lamports / LAMPORTS_PER_SOL),
            Self::Deactivate { lamports, .. } | Self::SplitAndDeactivate { lamports, .. } => {
                write!(f, "deactivated {} SOL of", lamports / LAMPORTS_PER_SOL)
            }
        }
    }
}

/// All stake accounts in one bank.
#[derive(Default)]
pub(super) struct Delegations {
    addresses: BTreeSet<Address>,
    delegated: Vec<Delegated>,
}

impl Delegations {
    pub(super) fn of(accounts: &[(Address, Account)], faucet: &Address) -> Self {
        let mut delegations = Self::default();
        for (address, account) in accounts {
            delegations.addresses.insert(*address);
            let Ok(StakeStateV2::Stake(meta, stake, _)) = bincode::deserialize(&account.data) else {
                continue;
            };
            let delegation = stake.delegation;
            if delegation.deactivation_epoch != u64::MAX {
                continue;
            }

            // Anybody can name the faucet as the staker, and still keep control as the withdrawer.
            let owner = if meta.authorized == Authorized::auto(faucet) {
                Owner::Faucet
            } else if delegation.activation_epoch == u64::MAX {
                Owner::Genesis
            } else {
                Owner::Outsider
            };
            let voter = delegation.voter_pubkey;
            delegations.delegated.push(Delegated {
                address: *address,
                voter,
                owner,
                lamports: delegation.stake,
            });
        }
        delegations
    }

    /// Everybody's stake.
    pub(super) fn totals(&self) -> Totals {
        self.totals_of(&[Owner::Faucet, Owner::Genesis, Owner::Outsider])
    }

    /// The stake that counts toward a validator's wanted amount.
    pub(super) fn managed(&self, voter: &Address) -> u64 {
        self.totals_of(&[Owner::Faucet, Owner::Genesis])
            .remove(voter)
            .unwrap_or_default()
    }

    /// The stake that others have delegated to a validator.
    pub(super) fn outside(&self, voter: &Address) -> u64 {
        self.totals_of(&[Owner::Outsider]).remove(voter).unwrap_or_default()
    }

    fn totals_of(&self, owners: &[Owner]) -> Totals {
        let mut totals = Totals::new();
        for one in self.delegated.iter().filter(|one| owners.contains(&one.owner)) {
            let total = totals.entry(one.voter).or_default();
            *total = total.saturating_add(one.lamports);
        }
        totals
    }

    /// `None` once `voter` has the `wanted` lamports, not counting outside stake.
    ///
    /// # Errors
    /// If it has more, and the faucet cannot deactivate the difference.
    pub(super) fn next_change(&self, voter: &Address, wanted: u64) -> anyhow::Result<Option<Change>> {
        let total = self.managed(voter);
        let is_close = wanted > 0 && total.abs_diff(wanted) < STEP_MIN;
        if total == wanted || is_close {
            return Ok(None);
        }
        if total < wanted {
            return Ok(Some(Change::Delegate {
                lamports: wanted - total,
            }));
        }

        let own: Vec<_> = self
            .delegated
            .iter()
            .filter(|one| one.voter == *voter && one.owner == Owner::Faucet)
            .collect();
        let excess = total - wanted;
        let own_total: u64 = own.iter().map(|one| one.lamports).sum();
        ensure!(
            own_total >= excess,
            "{} SOL of its stake has another authority than the faucet; deactivate that with its own key, or give the \
             next `sundog genesis` a --stake-authority",
            (total - own_total).div_ceil(LAMPORTS_PER_SOL)
        );

        let smallest = own
            .iter()
            .min_by_key(|one| one.lamports)
            .context("an excess has an account")?;
        let account = smallest.address;
        Ok(Some(if smallest.lamports < excess.saturating_add(STEP_MIN) {
            Change::Deactivate {
                account,
                lamports: smallest.lamports,
            }
        } else {
            Change::SplitAndDeactivate {
                account,
                lamports: excess,
            }
        }))
    }

    /// The instructions of a change, which the faucet signs. A new account's address follows from the existing ones, so a
    /// change that is sent twice lands once. `rent` is a stake account's rent-exempt minimum.
    pub(super) fn instructions(
        &self,
        change: Change,
        voter: &Address,
        faucet: &Address,
        rent: u64,
    ) -> Vec<Instruction> {
        let mut candidates = (0..).map(|number: u32| {
            let seed = format!("{:.20}-{number}", voter.to_string());
            (
                Address::create_with_seed(faucet, &seed, &STAKE_PROGRAM).expect("the seed has at most 31 bytes"),
                seed,
            )
        });
        let (new, seed) = candidates
            .find(|(address, _)| !self.addresses.contains(address))
            .expect("one is unused");

        match change {
            Change::Delegate { lamports } => stake::create_account_with_seed_and_delegate_stake(
                faucet,
                &new,
                faucet,
                &seed,
                voter,
                &Authorized::auto(faucet),
                &Lockup::default(),
                lamports.saturating_add(rent),
            ),
            Change::Deactivate { account, .. } => vec![stake::deactivate_stake(&account, faucet)],
            Change::SplitAndDeactivate { account, lamports } => {
                let mut instructions = vec![solana_system_interface::instruction::transfer(faucet, &new, rent)];
                instructions.extend(stake::split_with_seed(&account, faucet, lamports, &new, faucet, &seed));
                instructions.push(stake::deactivate_stake(&new, faucet));
                instructions
            }
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use solana_stake_interface::{
        stake_flags::StakeFlags,
        state::{Delegation, Meta, Stake},
    };

    const VOTER: Address = Address::new_from_array([1; 32]);
    const FAUCET: Owner = Owner::Faucet;

    fn account(number: u8) -> Address {
        Address::new_from_array([100 + number; 32])
    }

    /// One account for each voter, owner and lamports.
    pub(crate) fn delegations(stakes: impl IntoIterator<Item = (Address, Owner, u64)>) -> Delegations {
        let mut delegations = Delegations::default();
        for ((voter, owner, lamports), number) in stakes.into_iter().zip(0..) {
            delegations.delegated.push(Delegated {
                address: account(number),
                voter,
                owner,
                lamports,
            });
        }
        delegations
    }

    fn next(stakes: &[(Owner, u64)], wanted: u64) -> Result<Option<Change>, String> {
        let delegations = delegations(stakes.iter().map(|&(owner, lamports)| (VOTER, owner, lamports)));
        delegations
            .next_change(&VOTER, wanted)
            .map_err(|error| error.to_string())
    }

    #[test]
    fn stake_is_added_in_one_step_and_removed_account_by_account() {
        let sol = |amount| amount * LAMPORTS_PER_SOL;
        let stakes = [(FAUCET, sol(100)), (FAUCET, sol(10))];
        assert_eq!(next(&stakes, sol(110) - 5), Ok(None));
        assert_eq!(
            next(&stakes, sol(150)),
            Ok(Some(Change::Delegate { lamports: sol(40) }))
        );
        assert_eq!(
            next(&stakes, 0),
            Ok(Some(Change::Deactivate {
                account: account(1),
                lamports: sol(10)
            }))
        );
        assert_eq!(
            next(&stakes, sol(107)),
            Ok(Some(Change::SplitAndDeactivate {
                account: account(1),
                lamports: sol(3)
            }))
        );
        assert_eq!(
            (next(&[], 0), next(&[(FAUCET, 5)], 0).unwrap().is_some()),
            (Ok(None), true)
        );
    }

    #[test]
    fn stake_of_another_authority_is_named_before_any_is_removed() {
        let stakes = [(FAUCET, 5 * LAMPORTS_PER_SOL), (Owner::Genesis, 7 * LAMPORTS_PER_SOL)];
        assert!(
            next(&stakes, 0)
                .unwrap_err()
                .starts_with("7 SOL of its stake has another authority")
        );
        assert!(next(&stakes, 7 * LAMPORTS_PER_SOL).unwrap().is_some());
    }

    #[test]
    fn an_outsiders_delegation_is_not_made_up_for_and_blocks_no_change() {
        let lamports = 1_000 * LAMPORTS_PER_SOL;
        for sol in [300, 1_300] {
            let stakes = [(FAUCET, lamports), (Owner::Outsider, sol * LAMPORTS_PER_SOL)];
            assert_eq!(next(&stakes, lamports), Ok(None));
            assert_eq!(next(&stakes, 2 * lamports), Ok(Some(Change::Delegate { lamports })));
            assert_eq!(
                next(&stakes, 0),
                Ok(Some(Change::Deactivate {
                    account: account(0),
                    lamports
                }))
            );
        }
    }

    #[test]
    fn stake_is_the_faucets_only_if_the_faucet_has_both_authorities() {
        let (faucet, user) = (account(10), account(11));
        let stake = |staker, withdrawer, activation_epoch, lamports| {
            let meta = Meta {
                authorized: Authorized { staker, withdrawer },
                ..Meta::default()
            };
            let delegation = Delegation::new(&VOTER, lamports, activation_epoch);
            let state = StakeStateV2::Stake(
                meta,
                Stake {
                    delegation,
                    credits_observed: 0,
                },
                StakeFlags::empty(),
            );
            (
                account(0),
                Account {
                    data: bincode::serialize(&state).unwrap(),
                    ..Account::default()
                },
            )
        };
        let accounts = [
            stake(faucet, faucet, 3, 1),
            stake(user, user, u64::MAX, 20),
            stake(user, user, 3, 300),
            stake(faucet, user, 3, 4_000),
        ];
        let delegations = Delegations::of(&accounts, &faucet);
        assert_eq!((delegations.managed(&VOTER), delegations.outside(&VOTER)), (21, 4_300));
    }
}
