//! Account files: accounts one after another (protocol/snapshots.md#account-files).

use super::SnapshotError;
use solana_account::{Account, AccountSharedData, ReadableAccount};
use std::io::{Read, Write};
use sundog_types::{Pubkey, read::Reader};

/// The fields before an account's data.
const HEAD_BYTES: usize = 136;
/// Each account begins at a multiple of this.
const ALIGNMENT: u64 = 8;
/// No account is larger.
const DATA_BYTES_MAX: u64 = 10 << 20;

/// The bytes that fill an account up to where the next one begins.
const fn padding(data: u64) -> u64 {
    (ALIGNMENT - data % ALIGNMENT) % ALIGNMENT
}

/// Writes an account, and returns how many bytes it took.
pub(super) fn write(out: &mut dyn Write, key: &Pubkey, account: &AccountSharedData) -> std::io::Result<u64> {
    let data = account.data();
    let length = data.len() as u64;
    let mut head = [0; HEAD_BYTES];
    head[8..16].copy_from_slice(&length.to_le_bytes());
    head[16..48].copy_from_slice(key.as_ref());
    head[48..56].copy_from_slice(&account.lamports().to_le_bytes());
    head[56..64].copy_from_slice(&account.rent_epoch().to_le_bytes());
    head[64..96].copy_from_slice(account.owner().as_ref());
    head[96] = u8::from(account.executable());
    out.write_all(&head)?;
    out.write_all(data)?;
    out.write_all(&[0; ALIGNMENT as usize][..padding(length) as usize])?;
    Ok(HEAD_BYTES as u64 + length + padding(length))
}

/// Reads the accounts of a file of this length one after another.
pub(super) struct Accounts<'a> {
    pub(super) file: &'a mut dyn Read,
    pub(super) left: u64,
}

impl Accounts<'_> {
    /// The next account; `None` at the end.
    pub(super) fn next(&mut self) -> Result<Option<(Pubkey, Account)>, SnapshotError> {
        if self.left < HEAD_BYTES as u64 {
            return Ok(None);
        }
        let mut head = [0; HEAD_BYTES];
        self.file.read_exact(&mut head)?;
        self.left -= HEAD_BYTES as u64;
        let mut fields = Reader::new(&head);
        let (_, length, key, lamports) = (fields.u64()?, fields.u64()?, fields.pubkey()?, fields.u64()?);
        // The file may be longer than what was written into it.
        if lamports == 0 && key == Pubkey::default() {
            self.left = 0;
            return Ok(None);
        }
        let (rent_epoch, owner, executable) = (fields.u64()?, fields.pubkey()?, fields.u8()? != 0);
        if length > DATA_BYTES_MAX || length > self.left {
            return Err(SnapshotError::Malformed("an account exceeds the maximum size"));
        }
        let mut data = vec![0; length as usize];
        self.file.read_exact(&mut data)?;
        self.left -= length;
        // The last account may lack its padding.
        let gap = padding(length).min(self.left);
        self.file.read_exact(&mut [0; ALIGNMENT as usize][..gap as usize])?;
        self.left -= gap;
        Ok(Some((
            key,
            Account {
                lamports,
                data,
                owner,
                executable,
                rent_epoch,
            },
        )))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn account(lamports: u64, data: Vec<u8>) -> Account {
        Account {
            lamports,
            data,
            owner: Pubkey::new_from_array([7; 32]),
            executable: lamports % 2 == 1,
            rent_epoch: 3,
        }
    }

    fn read(bytes: &[u8]) -> Result<Vec<(Pubkey, Account)>, SnapshotError> {
        let mut file = bytes;
        let (mut accounts, mut found) = (
            Accounts {
                file: &mut file,
                left: bytes.len() as u64,
            },
            Vec::new(),
        );
        while let Some(account) = accounts.next()? {
            found.push(account);
        }
        Ok(found)
    }

    proptest! {
        #[test]
        fn accounts_read_back_whatever_follows_the_last(
            all in prop::collection::vec((any::<[u8; 32]>(), 1..u64::MAX, prop::collection::vec(any::<u8>(), 0..40)), 0..9),
            cut in 0..8_usize,
            zeros in 0..400_usize,
        ) {
            let all: Vec<_> = all.into_iter().map(|(key, lamports, data)| (Pubkey::from(key), account(lamports, data))).collect();
            let mut file = Vec::new();
            let mut written = 0;
            for (key, account) in &all {
                written += write(&mut file, key, &account.clone().into()).expect("memory");
            }
            prop_assert_eq!(written, file.len() as u64);
            let unpadded = all.last().map_or(0, |(_, account)| padding(account.data.len() as u64) as usize);
            file.truncate(file.len() - unpadded.min(cut));
            if unpadded.min(cut) == 0 {
                file.resize(file.len() + zeros, 0);
            }
            prop_assert_eq!(read(&file).expect("it is whole"), all);
        }

        #[test]
        fn any_bytes_are_read_or_refused(bytes in prop::collection::vec(any::<u8>(), 0..600)) {
            let _ = read(&bytes);
        }
    }
}
