//! The two ways to know an account. The lattice hash is a sum, so there is no short proof for one alone
//! (protocol/snapshots.md#write-sets).

use crate::{Confirmed, Refusal};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use solana_account::ReadableAccount;
use solana_sdk_ids::sysvar::clock;
use sundog_cheats::clock::{LEDGER_CLOCK, Offset};
use sundog_types::{
    Pubkey, Slot,
    block::BlockDetails,
    header::{Header, LATTICE_BYTES, LatticeSum},
    read::Reader,
};

/// What the lattice hash covers of an account.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    pub lamports: u64,
    pub data: Bytes,
    pub executable: bool,
    pub owner: Pubkey,
}

impl State {
    /// That of an account; `None` if it has no lamports, and so does not exist.
    pub fn of(account: &impl ReadableAccount) -> Option<Self> {
        let (lamports, executable, owner) = (account.lamports(), account.executable(), *account.owner());
        (lamports > 0).then(|| Self {
            lamports,
            data: Bytes::copy_from_slice(account.data()),
            executable,
            owner,
        })
    }

    /// What it adds to the sum.
    fn element(&self, address: &Pubkey) -> LatticeSum {
        let (mut hasher, mut bytes) = (blake3::Hasher::new(), [0; LATTICE_BYTES]);
        hasher
            .update(&self.lamports.to_le_bytes())
            .update(&self.data)
            .update(&[self.executable.into()]);
        hasher
            .update(self.owner.as_ref())
            .update(address.as_ref())
            .finalize_xof()
            .fill(&mut bytes);
        LatticeSum::from_bytes(&bytes)
    }
}

/// An account before and after a block; `None` where it does not exist.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Change {
    pub address: Pubkey,
    pub before: Option<State>,
    pub after: Option<State>,
}

/// All that a block changed, by address.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteSet {
    pub parent: Header,
    pub changes: Vec<Change>,
}

/// A write set that is true and complete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Written {
    /// The block's slot, from its clock.
    pub slot: Slot,
    changes: Vec<Change>,
}

impl Written {
    /// What the block did to an account. `None` proves that it did nothing, and says nothing of the balance.
    #[must_use]
    pub fn get(&self, address: &Pubkey) -> Option<&Change> {
        self.changes.iter().find(|change| change.address == *address)
    }
}

impl WriteSet {
    /// That of a block that is still in memory.
    #[must_use]
    pub fn new(parent: Header, block: &BlockDetails) -> Self {
        let changes = block.writes.iter().zip(&block.before).map(|(write, before)| Change {
            address: write.address,
            before: before.as_ref().and_then(State::of),
            after: State::of(&write.account),
        });
        let mut changes: Vec<Change> = changes.filter(|change| change.before != change.after).collect();
        changes.sort_unstable_by_key(|change| change.address);
        Self { parent, changes }
    }

    /// Checks that the changes lead from the parent's lattice hash to the block's.
    ///
    /// # Errors
    /// If one is missing, false or repeated.
    pub fn verify(self, block: &Confirmed) -> Result<Written, Refusal> {
        block.has_parent(&self.parent)?;
        let mut all = AllAccounts {
            sum: self.parent.lattice,
            ..AllAccounts::default()
        };
        for Change { address, before, after } in &self.changes {
            all.change(address, before.as_ref(), after.as_ref())?;
        }
        Ok(Written {
            slot: all.verify(block)?,
            changes: self.changes,
        })
    }
}

/// Adds up all accounts of a block, without keeping them.
#[derive(Clone, Debug, Default)]
pub struct AllAccounts {
    sum: LatticeSum,
    last: Option<Pubkey>,
    slot: Option<Slot>,
    /// After time travel, the block's slot is here and not in the Clock sysvar.
    offset: Option<Offset>,
}

impl AllAccounts {
    /// Adds the next account.
    ///
    /// # Errors
    /// If its address is not above the last one.
    pub fn add(&mut self, address: &Pubkey, account: &impl ReadableAccount) -> Result<(), Refusal> {
        self.change(address, None, State::of(account).as_ref())
    }

    fn change(&mut self, address: &Pubkey, before: Option<&State>, after: Option<&State>) -> Result<(), Refusal> {
        // Anything could be claimed of an account whose entries cancel out.
        if self.last.replace(*address) >= Some(*address) || before == after {
            return Err(Refusal::Listing);
        }
        before.inspect(|state| self.sum -= &state.element(address));
        after.inspect(|state| self.sum += &state.element(address));
        if *address == clock::ID {
            self.slot = after
                .and_then(|clock| Reader::new(&clock.data).u64().ok())
                .map(Slot::new);
        }
        if *address == LEDGER_CLOCK {
            self.offset = after.and_then(|state| Offset::from_parts(&state.owner, &state.data));
        }
        Ok(())
    }

    /// Checks that these were the accounts after the block, and returns its slot.
    ///
    /// # Errors
    /// If one was missing or false.
    pub fn verify(self, block: &Confirmed) -> Result<Slot, Refusal> {
        let slot = self.offset.map(|offset| Slot::new(offset.ledger.slot)).or(self.slot);
        slot.filter(|_| self.sum == block.header.lattice).ok_or(Refusal::Sum)
    }
}
