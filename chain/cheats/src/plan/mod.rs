//! Computes the account writes of a payload, without changing anything.

mod activation;
mod deployment;
mod markers;
mod time_travel;

use crate::{
    ACCOUNT_BYTES_MAX, AccountChange, CHEATS_BYTES_MAX, Cheat, PROGRAM, Payload, Refusal, State,
    detached::{self, is_staking_program},
    is_protected, is_tombstone, own_account,
    payload::{self, PART_BYTES, part_address},
    program, provisional, tombstone, was_closed,
};
use sha2::{Digest as _, Sha256};
use solana_account::{Account, ReadableAccount as _};
use solana_sdk_ids::address_lookup_table;
use std::{collections::BTreeMap, ops::Range};
use sundog_types::Pubkey;

/// The highest total supply, in lamports. The rest of a `u64` is left for inflation.
const SUPPLY_MAX: u64 = 17_000_000_000_000_000_000;
/// Where a lookup table holds the slot of its last extension.
const LAST_EXTENDED: Range<usize> = 12..20;

/// New accounts by address. One without lamports is removed.
pub type Writes = BTreeMap<Pubkey, Account>;

/// Whether a payload may be part of a block. Staged and compressed cheats are not read: a leader that cannot finish a
/// check within its slot would repeat it in every slot, and include no vote meanwhile.
///
/// # Errors
/// If it would not take effect.
pub fn check(state: &dyn State, payload: &Payload) -> Result<(), Refusal> {
    match payload {
        Payload::Finish { .. } | Payload::FinishCompressed { .. } => {
            payload.is_staged(state).then_some(()).ok_or(Refusal::Incomplete)
        }
        Payload::ApplyCompressed(_) => Ok(()),
        _ => plan(state, payload).map(drop),
    }
}

/// The writes of a payload.
///
/// # Errors
/// If any of its cheats cannot be applied.
pub fn plan(state: &dyn State, payload: &Payload) -> Result<Writes, Refusal> {
    let mut draft = Draft {
        state,
        writes: Writes::new(),
    };
    match payload {
        Payload::Apply(cheats) => draft.apply_all(cheats)?,
        Payload::Stage { index, bytes, .. } if usize::from(*index) * PART_BYTES + bytes.len() > CHEATS_BYTES_MAX => {
            return Err(Refusal::TooLarge);
        }
        Payload::Stage { sender, index, bytes } => draft.put(part_address(*sender, *index), own_account(bytes.clone())),
        Payload::Finish { sender, parts, digest } => {
            let bytes = draft.take_parts(*sender, *parts, digest)?;
            draft.apply_all(&payload::decode::<Vec<Cheat>>(&bytes).ok_or(Refusal::Incomplete)?)?;
        }
        Payload::ApplyCompressed(frame) => draft.apply_all(&payload::decompress(frame).ok_or(Refusal::Incomplete)?)?,
        Payload::FinishCompressed { sender, parts, digest } => {
            let frame = draft.take_parts(*sender, *parts, digest)?;
            draft.apply_all(&payload::decompress(&frame).ok_or(Refusal::Incomplete)?)?;
        }
        Payload::Finalize => {}
    }
    let change = |(address, account): (&Pubkey, &Account)| {
        i128::from(account.lamports) - i128::from(state.account(address).map_or(0, |before| before.lamports()))
    };
    let added: i128 = draft.writes.iter().map(change).sum();
    if added > 0 && i128::from(state.capitalization()) + added > SUPPLY_MAX.into() {
        return Err(Refusal::Supply);
    }
    Ok(draft.writes)
}

/// The state with the writes of the cheats so far.
pub(crate) struct Draft<'a> {
    pub(crate) state: &'a dyn State,
    writes: Writes,
}

impl Draft<'_> {
    pub(crate) fn get(&self, address: &Pubkey) -> Option<Account> {
        let account = self
            .writes
            .get(address)
            .cloned()
            .or_else(|| self.state.account(address).map(Account::from));
        account.filter(|account| account.lamports > 0)
    }

    /// Writes one of the program's own accounts, or the clock.
    pub(crate) fn put(&mut self, address: Pubkey, account: Account) {
        self.writes.insert(address, account);
    }

    /// Writes an account that a cheat names.
    pub(crate) fn set(&mut self, address: Pubkey, mut account: Account) -> Result<(), Refusal> {
        let before = self.get(&address).map(|before| before.owner);
        if [before, Some(account.owner)]
            .iter()
            .any(|owner| is_protected(self.state, &address, owner.as_ref()))
        {
            return Err(Refusal::Protected(address));
        }
        if account.data.len() > ACCOUNT_BYTES_MAX {
            return Err(Refusal::AccountTooLarge(address));
        }
        self.backdate(&mut account);
        if account.lamports > 0 {
            if is_staking_program(&account.owner) {
                let (marker, empty) = detached::marker(&address);
                self.put(marker, empty);
            }
            self.put(address, account);
        } else if before.is_some() {
            self.put(address, Account::default());
        }
        Ok(())
    }

    /// Programs and lookup tables work only after the slot that they name. One from a longer chain gets slot 0.
    fn backdate(&self, account: &mut Account) {
        let field = match account.owner {
            address_lookup_table::ID => LAST_EXTENDED,
            _ if program::is_program_data(account) => program::DEPLOYED,
            _ => return,
        };
        let Some(field) = account.data.get_mut(field).and_then(|field| field.first_chunk_mut()) else {
            return;
        };
        if u64::from_le_bytes(*field) >= self.shown_clock().slot {
            field.fill(0);
        }
    }

    fn take_parts(&mut self, sender: u64, parts: u16, digest: &[u8; 32]) -> Result<Vec<u8>, Refusal> {
        let mut bytes = Vec::new();
        for address in (0..parts).map(|index| part_address(sender, index)) {
            bytes.extend(
                self.get(&address)
                    .filter(|part| part.owner == PROGRAM)
                    .ok_or(Refusal::Incomplete)?
                    .data,
            );
            self.put(address, Account::default());
        }
        let is_whole = Sha256::digest(&bytes)[..] == digest[..];
        is_whole.then_some(bytes).ok_or(Refusal::Incomplete)
    }

    fn apply_all(&mut self, cheats: &[Cheat]) -> Result<(), Refusal> {
        cheats.iter().try_for_each(|cheat| self.apply(cheat))
    }

    fn apply(&mut self, cheat: &Cheat) -> Result<(), Refusal> {
        match cheat {
            Cheat::SetAccount { address, change } => self.set_account(*address, change),
            Cheat::SetTokenAccount {
                owner,
                mint,
                program,
                change,
            } => self.set_token_account(owner, mint, program, change),
            Cheat::SetMint { mint, program, change } => self.set_mint(*mint, *program, change),
            Cheat::TimeTravel(destination) => self.travel(*destination),
            Cheat::PauseClock => self.pause(true),
            Cheat::ResumeClock => self.pause(false),
            Cheat::ResetAccount(address) => {
                let data = self.get(address).and_then(|account| program::data_address(&account));
                [*address]
                    .into_iter()
                    .chain(data)
                    .try_for_each(|address| self.reset(address))
            }
            Cheat::WriteProgram {
                program,
                offset,
                bytes,
                authority,
            } => self.write_program(*program, *offset, bytes, *authority),
            Cheat::SetProgramAuthority { program, authority } => self.set_program_authority(*program, *authority),
            Cheat::Import { address, account } => self.import(*address, account),
            Cheat::PutAccount { address, change } => self.put_account(*address, change),
            Cheat::SetClock { slot, timestamp } => self.set_clock(*slot, *timestamp),
            Cheat::HoldTime { until } => self.hold_time(*until),
            Cheat::CatchUp { slot, timestamp } => self.catch_up(*slot, *timestamp),
            Cheat::ResetNetwork { remove } => self.reset_network(remove),
            Cheat::ActivateFeature { gate, travel } => self.activate_feature(*gate, *travel),
            Cheat::AssumeAbsent(address) => {
                markers::mark(self, address);
                Ok(())
            }
            Cheat::ConfirmAbsent(address) => {
                markers::unmark(self, address);
                Ok(())
            }
        }
    }

    fn import(&mut self, address: Pubkey, account: &AccountChange) -> Result<(), Refusal> {
        let local = self.get(&address);
        if let Some(marker) = markers::unmark(self, &address) {
            return self.set_account(
                address,
                &provisional::merge(&marker, &local.unwrap_or_default(), account),
            );
        }
        if local.is_some() || was_closed(self.state, &address) {
            return Ok(());
        }
        self.set_account(address, account)
    }

    fn put_account(&mut self, address: Pubkey, change: &AccountChange) -> Result<(), Refusal> {
        if change.lamports.is_some() || *change == AccountChange::default() || self.get(&address).is_some() {
            return self.set_account(address, change);
        }
        let lamports = self
            .state
            .minimum_balance(change.data.as_ref().map_or(0, Vec::len))
            .max(1);
        self.set_account(
            address,
            &AccountChange {
                lamports: Some(lamports),
                ..change.clone()
            },
        )
    }

    fn reset_network(&mut self, remove: &[Pubkey]) -> Result<(), Refusal> {
        for address in remove {
            let Some(account) = self.state.account(address) else {
                continue;
            };
            let is_marker = is_tombstone(&account) || provisional::is_marker(&account);
            if is_marker || !is_protected(self.state, address, Some(account.owner())) {
                self.put(*address, Account::default());
            }
        }
        self.reset_clock()
    }

    fn set_account(&mut self, address: Pubkey, change: &AccountChange) -> Result<(), Refusal> {
        let before = self.get(&address).unwrap_or_else(crate::new_account);
        let account = Account {
            lamports: change.lamports.unwrap_or(before.lamports),
            data: change.data.clone().unwrap_or(before.data),
            owner: change.owner.unwrap_or(before.owner),
            executable: change.executable.unwrap_or(before.executable),
            rent_epoch: change.rent_epoch.unwrap_or(before.rent_epoch),
        };
        self.set(address, account)?;
        markers::note_change(self, &address, change);
        self.writes
            .extend((change.lamports == Some(0)).then(|| tombstone(&address)));
        Ok(())
    }

    fn reset(&mut self, address: Pubkey) -> Result<(), Refusal> {
        self.set(address, Account::default())?;
        markers::unmark(self, &address);
        let (tombstone, _) = tombstone(&address);
        if self.get(&tombstone).is_some() {
            self.put(tombstone, Account::default());
        }
        Ok(())
    }
}
