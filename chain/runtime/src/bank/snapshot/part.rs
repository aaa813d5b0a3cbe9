//! The account file in parts, each with the lattice hash of its range of addresses (protocol/snapshots.md#offers).

use super::{AccountsPart, SnapshotError, account_file};
use crate::{
    bank::{Bank, RestoreError},
    lattice::Paged,
};
use serde::{Deserialize, Serialize};
use solana_account::{Account, ReadableAccount as _};
use std::{io, mem::take};
use sundog_types::{Pubkey, header::LatticeSum};

/// A part ends with the account that brings it to this length. So all nodes cut alike.
pub const PART_BYTES: usize = 2 << 20;
/// No part is longer, even if its last account is of the largest size.
pub const PART_BYTES_MAX: usize = PART_BYTES + (11 << 20);

/// What the accounts of a part add up to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subtotal {
    /// The lowest and the highest address.
    pub range: [Pubkey; 2],
    pub sum: LatticeSum,
}

impl Subtotal {
    /// Adds up a part.
    ///
    /// # Errors
    /// As [`read_part`].
    pub fn of(part: &[u8]) -> Result<Self, SnapshotError> {
        let mut adding = Adding::default();
        read_part(part)?
            .into_iter()
            .for_each(|(key, account)| adding.add(key, account.into()));
        adding.finish().ok_or(SnapshotError::Malformed("a part is empty"))
    }
}

/// The accounts of a part.
///
/// # Errors
/// If they do not decode, or could hide from a sum: an account without lamports adds nothing, nor do 65,536 copies of
/// one.
pub fn read_part(mut part: &[u8]) -> Result<Vec<(Pubkey, Account)>, SnapshotError> {
    let mut file = account_file::Accounts {
        left: part.len() as u64,
        file: &mut part,
    };
    let mut accounts: Vec<(Pubkey, Account)> = Vec::new();
    while let Some((key, account)) = file.next()? {
        if account.lamports == 0 || accounts.last().is_some_and(|(last, _)| *last >= key) {
            return Err(SnapshotError::Malformed(
                "an account is out of order, or has no lamports",
            ));
        }
        accounts.push((key, account));
    }
    Ok(accounts)
}

#[derive(Default)]
struct Adding {
    range: Option<[Pubkey; 2]>,
    sum: Paged,
}

impl Adding {
    fn add(&mut self, key: Pubkey, account: solana_account::AccountSharedData) {
        self.range.get_or_insert([key; 2])[1] = key;
        self.sum.add(key, account);
    }

    fn finish(self) -> Option<Subtotal> {
        Some(Subtotal {
            range: self.range?,
            sum: self.sum.finish().to_sum(),
        })
    }
}

/// Takes a part with its subtotal.
pub(in crate::bank) type TakePart<'a> = dyn FnMut(Subtotal, &[u8]) -> io::Result<()> + 'a;

/// Writes every account by address, in parts of about `length` bytes. That takes a while, and the root may move
/// meanwhile.
///
/// # Errors
/// If `out` fails, the bank expires, or its accounts in the store are damaged.
pub fn write_parts(bank: &Bank, length: usize, out: &mut TakePart<'_>) -> Result<AccountsPart, SnapshotError> {
    let (mut whole, mut total) = (AccountsPart::default(), LatticeSum::default());
    let mut close = |adding: Adding, part: Vec<u8>| {
        let Some(subtotal) = adding.finish() else { return Ok(()) };
        total += &subtotal.sum;
        out(subtotal, &part)
    };
    let (mut adding, mut part, mut written) = (Adding::default(), Vec::new(), Ok(()));
    let mut add = |key: &Pubkey, account: &solana_account::AccountSharedData| {
        adding.add(*key, account.clone());
        whole.data_bytes += account.data().len() as u64;
        written = account_file::write(&mut part, key, account).and_then(|bytes| {
            whole.bytes += bytes;
            if part.len() < length {
                Ok(())
            } else {
                close(take(&mut adding), take(&mut part))
            }
        });
        written.is_ok()
    };
    bank.read(|bank| bank.visit(&mut add))?;
    written.and_then(|()| close(adding, part))?;
    if total == bank.lattice.to_sum() {
        Ok(whole)
    } else {
        Err(RestoreError::Accounts.into())
    }
}
