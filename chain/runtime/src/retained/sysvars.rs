//! Stores a slot's sysvars as the difference from an earlier slot's.
//!
//! SlotHashes and RecentBlockhashes take 26 KB and change in every slot, but only by a new entry at the front. A test suite
//! often sends one transaction per slot, so whole copies would take twenty times as much memory as its transactions.

use solana_account::{AccountSharedData, ReadableAccount as _};
use std::{collections::BTreeMap, sync::Mutex};
use sundog_types::{Pubkey, lock};

/// Both lists start with their length, and have entries of the same size.
const LENGTH_BYTES: usize = 8;
const ENTRY_BYTES: usize = 40;
/// The most new entries before a whole copy is kept again. Here, copies and differences take about the same memory.
const NEW_ENTRIES_MAX: usize = 32;
/// A sysvar up to this size is no list.
const SMALL_BYTES: usize = 128;

/// The latest whole copy of each list among the sysvars.
#[derive(Default)]
pub(crate) struct Keyframes(Mutex<BTreeMap<Pubkey, AccountSharedData>>);

/// A sysvar's data: `head`, then the keyframe's entries up to `length` bytes.
pub(crate) struct PackedSysvar {
    pub(super) address: Pubkey,
    pub(super) head: Box<[u8]>,
    pub(super) keyframe: Option<AccountSharedData>,
    length: usize,
}

impl Keyframes {
    pub(crate) fn pack(&self, address: Pubkey, account: &AccountSharedData) -> PackedSysvar {
        let data = account.data();
        let length = data.len();
        if length <= SMALL_BYTES {
            return PackedSysvar {
                address,
                head: data.into(),
                keyframe: None,
                length,
            };
        }

        let mut keyframes = lock(&self.0);
        let keyframe = keyframes.entry(address).or_insert_with(|| account.clone());
        let mut splits = (LENGTH_BYTES..length).step_by(ENTRY_BYTES).take(NEW_ENTRIES_MAX);
        let split = splits.find(|split| keyframe.data()[LENGTH_BYTES..].starts_with(&data[*split..]));
        if split.is_none() {
            *keyframe = account.clone();
        }
        PackedSysvar {
            address,
            head: data[..split.unwrap_or(LENGTH_BYTES)].into(),
            keyframe: Some(keyframe.clone()),
            length,
        }
    }
}

impl PackedSysvar {
    pub(super) fn data(&self) -> Vec<u8> {
        let entries = self
            .keyframe
            .as_ref()
            .map_or(&[][..], |keyframe| &keyframe.data()[LENGTH_BYTES..]);
        [&self.head, &entries[..self.length - self.head.len()]].concat()
    }
}
