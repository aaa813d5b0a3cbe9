//! The block with which a halted cluster gives up stake that is gone for good (protocol/banks.md#destaking).

use super::{Bank, state::BankState, time_source::TimeSource, warp};
use sha2::{Digest as _, Sha256};
use solana_account::WritableAccount as _;
use std::{collections::BTreeSet, sync::Arc};
use sundog_types::{Hash, Pubkey, Slot};
use svm_stake::state::StakeStateV2;

/// Why a chain cannot go on without some vote accounts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DestakeError {
    /// Most likely an identity, or a typing error.
    #[error("{0} is not a vote account; pass the address that `solana validators` lists as Vote Account")]
    NoVoteAccount(Pubkey),
    /// Nobody could lead or vote.
    #[error("no stake would be left; keep at least one staked validator")]
    NoStakeLeft,
}

impl Bank {
    /// A frozen child of `parent` in which all stake is undelegated from the vote accounts in `gone`. It has no
    /// transactions and no shreds, so every node computes it by itself.
    ///
    /// Stakes and leaders never change within an epoch, so the block is in the first slot of the next one.
    ///
    /// # Errors
    /// If an address is not a vote account, or no other has stake.
    pub fn destaking_child(parent: &Arc<Self>, gone: &BTreeSet<Pubkey>) -> Result<Self, DestakeError> {
        if let Some(unknown) = gone.iter().find(|key| !is_vote_account(&parent.state, key)) {
            return Err(DestakeError::NoVoteAccount(*unknown));
        }

        let parent_epoch = parent.state.position.epoch;
        let slot = parent.epoch_schedule().get_first_slot_in_epoch(parent_epoch + 1);
        let mut bank = Self::child_before_begin(parent, Slot::new(slot), Pubkey::default());
        undelegate(&mut bank.state, gone);
        remove_from_fixed_stakes(&mut bank.state, gone)?;

        // No time has passed in the slots between. Votes would extrapolate the clock over all of them.
        bank.begin(parent_epoch, Some(TimeSource::Footer));
        if bank.state.effective_stakes().total() == 0 {
            return Err(DestakeError::NoStakeLeft);
        }
        warp::fix_due_stakes_and_leader(&mut bank.state);

        // Clients tell blocks apart by their blockhashes, so this one gets its own, from a single tick.
        bank.state.position.tick_height = bank.state.position.max_tick_height - 1;
        bank.register_tick(&destaking_blockhash(&parent.last_blockhash()));
        bank.freeze();
        bank.set_block_id(bank.hash());
        Ok(bank)
    }
}

/// The blockhash of a block that removes stake. No Proof of History leads to it, so it identifies such a block.
#[must_use]
pub fn destaking_blockhash(previous: &Hash) -> Hash {
    Hash::new_from_array(
        Sha256::new()
            .chain_update(previous)
            .chain_update("destake")
            .finalize()
            .into(),
    )
}

/// A closed account still counts while it has stake in an epoch.
fn is_vote_account(state: &BankState, key: &Pubkey) -> bool {
    let mut fixed = state.epoch_stakes.values();
    state.stakes.votes.contains_key(key) || fixed.any(|stakes| stakes.by_vote_account.contains_key(key))
}

/// Returns the stake accounts to the state before their delegation, as Agave's ledger tool does. They keep their
/// lamports and authorities.
fn undelegate(state: &mut BankState, gone: &BTreeSet<Pubkey>) {
    for (key, stake) in Arc::clone(&state.stakes.delegations).iter() {
        if !gone.contains(&stake.delegation.voter_pubkey) {
            continue;
        }

        let mut account = state.account(key).expect("a delegation has its account");
        if let Ok(StakeStateV2::Stake(meta, ..)) = bincode::deserialize(account.data_as_mut_slice()) {
            bincode::serialize_into(account.data_as_mut_slice(), &StakeStateV2::Initialized(meta))
                .expect("the shorter state fits");
            state.store(*key, account);
        }
    }
}

/// Changes the epochs from this block's on. Earlier ones stay, because their blocks were made and confirmed under them.
fn remove_from_fixed_stakes(state: &mut BankState, gone: &BTreeSet<Pubkey>) -> Result<(), DestakeError> {
    let first = state.position.epoch;
    for (_, stakes) in state.epoch_stakes.range_mut(first..) {
        let stakes = Arc::make_mut(stakes);
        stakes.by_vote_account.retain(|key, _| !gone.contains(key));
        if stakes.total() == 0 {
            return Err(DestakeError::NoStakeLeft);
        }
    }

    // The parent shares these, so they are copied. That also keeps their cached ranks from being used.
    for (_, terms) in state.epoch_terms.range_mut(first..) {
        Arc::make_mut(terms).retain(|key, _| !gone.contains(key));
    }
    Ok(())
}
