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

/// A stake account that has not been deactivated.
struct Delegated {
    address: Address,
    voter: Address,
    staker: Address,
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
pub(super) struct Delegations {
    addresses: BTreeSet<Address>,
    delegated: Vec<Delegated>,
}

impl Delegations {
    pub(super) fn of(accounts: &[(Address, Account)]) -> Self {
        let mut delegated = Vec::new();
        for (address, account) in accounts {
            if let Ok(StakeStateV2::Stake(meta, stake, _)) = bincode::deserialize(&account.data)
                && stake.delegation.deactivation_epoch == u64::MAX
            {
                let (voter, lamports) = (stake.delegation.voter_pubkey, stake.delegation.stake);
                delegated.push(Delegated { address: *address, voter, staker: meta.authorized.staker, lamports });
            }
        }
        Self { addresses: accounts.iter().map(|(address, _)| *address).collect(), delegated }
    }

    /// The lamports of each vote account, once all stake has warmed up or cooled down.
    pub(super) fn totals(&self) -> BTreeMap<Address, u64> {
        let mut totals = BTreeMap::<Address, u64>::new();
        for one in &self.delegated {
            let total = totals.entry(one.voter).or_default();
            *total = total.saturating_add(one.lamports);
        }
        totals
    }

    /// `None` once `voter` has the `wanted` lamports.
    ///
    /// # Errors
    /// If it has more, and the `faucet` cannot deactivate the difference.
    pub(super) fn next_change(&self, voter: &Address, wanted: u64, faucet: &Address) -> anyhow::Result<Option<Change>> {
        let total = self.totals().get(voter).copied().unwrap_or_default();
        if total == wanted || wanted > 0 && total.abs_diff(wanted) < STEP_MIN {
            return Ok(None);
        }
        if total < wanted {
            return Ok(Some(Change::Delegate { lamports: wanted - total }));
        }

        let own = Vec::from_iter(self.delegated.iter().filter(|one| one.voter == *voter && one.staker == *faucet));
        let (excess, own_total) = (total - wanted, own.iter().map(|one| one.lamports).sum::<u64>());
        ensure!(
            own_total >= excess,
            "{} SOL of its stake has another authority than the faucet; deactivate that with its own key, or give the \
             next `sundog genesis` a --stake-authority",
            (total - own_total).div_ceil(LAMPORTS_PER_SOL)
        );

        let smallest = own.iter().min_by_key(|one| one.lamports).context("an excess has an account")?;
        let account = smallest.address;
        Ok(Some(if smallest.lamports < excess.saturating_add(STEP_MIN) {
            Change::Deactivate { account, lamports: smallest.lamports }
        } else {
            Change::SplitAndDeactivate { account, lamports: excess }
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
            (Address::create_with_seed(faucet, &seed, &STAKE_PROGRAM).expect("the seed has at most 31 bytes"), seed)
        });
        let (new, seed) = candidates.find(|(address, _)| !self.addresses.contains(address)).expect("one is unused");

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
mod tests {
    use super::*;

    const VOTER: Address = Address::new_from_array([1; 32]);
    const FAUCET: Address = Address::new_from_array([2; 32]);
    const OTHER: Address = Address::new_from_array([3; 32]);

    fn account(number: u8) -> Address {
        Address::new_from_array([100 + number; 32])
    }

    fn next(stakes: &[(Address, u64)], wanted: u64) -> Result<Option<Change>, String> {
        let delegated = stakes.iter().zip(0..).map(|(&(staker, lamports), number)| Delegated {
            address: account(number),
            voter: VOTER,
            staker,
            lamports,
        });
        let delegations = Delegations { addresses: BTreeSet::new(), delegated: delegated.collect() };
        delegations.next_change(&VOTER, wanted, &FAUCET).map_err(|error| error.to_string())
    }

    #[test]
    fn stake_is_added_in_one_step_and_removed_account_by_account() {
        let sol = |amount| amount * LAMPORTS_PER_SOL;
        let stakes = [(FAUCET, sol(100)), (FAUCET, sol(10))];
        assert_eq!(next(&stakes, sol(110) - 5), Ok(None));
        assert_eq!(next(&stakes, sol(150)), Ok(Some(Change::Delegate { lamports: sol(40) })));
        assert_eq!(next(&stakes, 0), Ok(Some(Change::Deactivate { account: account(1), lamports: sol(10) })));
        assert_eq!(
            next(&stakes, sol(107)),
            Ok(Some(Change::SplitAndDeactivate { account: account(1), lamports: sol(3) }))
        );
        assert_eq!((next(&[], 0), next(&[(FAUCET, 5)], 0).unwrap().is_some()), (Ok(None), true));
    }

    #[test]
    fn stake_of_another_authority_is_named_before_any_is_removed() {
        let stakes = [(FAUCET, 5 * LAMPORTS_PER_SOL), (OTHER, 7 * LAMPORTS_PER_SOL)];
        assert!(next(&stakes, 0).unwrap_err().starts_with("7 SOL of its stake has another authority"));
        assert!(next(&stakes, 7 * LAMPORTS_PER_SOL).unwrap().is_some());
    }
}
