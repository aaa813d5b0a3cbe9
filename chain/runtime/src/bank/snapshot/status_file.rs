//! The status file: the transactions of the last blocks, by blockhash, so that none lands twice
//! (protocol/snapshots.md#status-file).
//!
//! It names a transaction by 20 bytes of its message hash. Which 20 may differ from blockhash to blockhash.

use super::SnapshotError;
use crate::status_cache::{Earlier, KEY_BYTES, KeyPart, Landed, OFFSET_MAX, Status, part_of};
use solana_instruction_error::InstructionError;
use solana_transaction_error::TransactionError;
use std::collections::{BTreeMap, BTreeSet};
use sundog_types::{Hash, read::Reader};

/// The most blocks that the file may list.
const SLOTS_MAX: u64 = 300;

/// Transactions of a block that landed on a blockhash.
type OnHash = Vec<(KeyPart, Status)>;

/// The transactions of a block, with the offset of their parts for each blockhash.
type ByHash = BTreeMap<Hash, (u64, OnHash)>;

/// Encodes the transactions of these blocks.
pub(super) fn encode(blocks: &[(u64, Vec<Landed<'_>>)], earlier: Option<&Earlier>) -> Vec<u8> {
    let mut file = (blocks.len() as u64).to_le_bytes().to_vec();
    let mut inherited = match (earlier, blocks.first()) {
        (Some(earlier), Some((oldest, _))) => by_slot(earlier, *oldest),
        _ => BTreeMap::new(),
    };
    for (slot, landed) in blocks {
        let mut by_hash = inherited.remove(slot).unwrap_or_default();
        for landed in landed {
            let offset = earlier.map_or(0, |earlier| earlier.offset(&landed.blockhash));
            let on_hash = &mut by_hash.entry(landed.blockhash).or_insert((offset, Vec::new())).1;
            // Clients ask by signature.
            for key in [landed.message.as_ref(), landed.signature.as_ref()] {
                on_hash.push((part_of(key, offset), landed.status.clone()));
            }
        }
        file.extend(slot.to_le_bytes());
        file.push(1);
        file.extend((by_hash.len() as u64).to_le_bytes());
        for (blockhash, (offset, landed)) in by_hash {
            file.extend(blockhash.as_ref());
            file.extend(offset.to_le_bytes());
            file.extend((landed.len() as u64).to_le_bytes());
            for (key, status) in landed {
                file.extend(key);
                put_status(&mut file, &status);
            }
        }
    }
    file
}

/// What another snapshot said, by slot. A transaction without a known outcome is listed in the `oldest` slot, so that it
/// still cannot land again.
fn by_slot(earlier: &Earlier, oldest: u64) -> BTreeMap<u64, ByHash> {
    let mut by_slot = BTreeMap::<u64, ByHash>::new();
    for (blockhash, (offset, keys)) in &earlier.on_hash {
        for key in keys {
            let (slot, status) = earlier.outcomes.get(key).cloned().unwrap_or((oldest, Ok(())));
            let by_hash = by_slot.entry(slot).or_default();
            by_hash
                .entry(*blockhash)
                .or_insert((*offset, Vec::new()))
                .1
                .push((*key, status));
        }
    }
    by_slot
}

fn put_status(file: &mut Vec<u8>, status: &Status) {
    bincode::serialize_into(&mut *file, status).expect("statuses always encode");
    // There, this error has a text.
    if let Err(TransactionError::InstructionError(_, InstructionError::BorshIoError)) = status {
        file.extend(0_u64.to_le_bytes());
    }
}

/// The slots of the blocks in a status file, and the transactions that landed on these blockhashes.
pub(super) fn decode(bytes: &[u8], is_usable: &dyn Fn(&Hash) -> bool) -> Result<(Vec<u64>, Earlier), SnapshotError> {
    let mut file = Reader::new(bytes);
    let mut slots = Vec::new();
    let mut usable = Earlier::default();
    let count = file.u64()?;
    if count > SLOTS_MAX {
        return Err(SnapshotError::Malformed("its status file lists too many blocks"));
    }
    for _ in 0..count {
        let slot = file.u64()?;
        slots.push(slot);
        if !file.flag()? {
            return Err(SnapshotError::Malformed(
                "its status file lists a block that is not rooted",
            ));
        }
        for _ in 0..file.u64()? {
            let (blockhash, offset) = (file.hash()?, file.u64()?);
            if offset > OFFSET_MAX {
                return Err(SnapshotError::Malformed(
                    "its status file has a key beyond the end of a hash",
                ));
            }

            let is_wanted = is_usable(&blockhash);
            for _ in 0..file.u64()? {
                let key = file.array::<KEY_BYTES>()?;
                let from_status = file.rest();
                skip_status(&mut file)?;
                if !is_wanted {
                    continue;
                }

                usable
                    .on_hash
                    .entry(blockhash)
                    .or_insert((offset, BTreeSet::new()))
                    .1
                    .insert(key);
                // A newer release may have an error that we cannot name.
                if let Ok(status) = bincode::deserialize(from_status) {
                    usable.outcomes.insert(key, (slot, status));
                }
            }
        }
    }
    file.finish()
        .map_err(|_| SnapshotError::Malformed("its status file is too long"))?;

    // The oldest slot has no usable blockhash of its own, only transactions whose outcome its writer did not know.
    let oldest = slots.iter().min();
    usable.outcomes.retain(|_, (slot, _)| Some(&*slot) != oldest);
    Ok((slots, usable))
}

/// Reads over a status. Errors are numbered as in the SDK, and a few of them say more.
fn skip_status(file: &mut Reader<'_>) -> Result<(), SnapshotError> {
    if file.u32()? == 0 {
        return Ok(());
    }
    match file.u32()? {
        8 => {
            file.u8()?;
            match file.u32()? {
                25 => drop(file.u32()?),
                44 => {
                    let length = usize::try_from(file.u64()?).unwrap_or(usize::MAX);
                    file.bytes(length)?;
                }
                _ => {}
            }
        }
        30 | 31 | 35 => drop(file.u8()?),
        _ => {}
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::status_cache::StatusCache;
    use sundog_types::Signature;

    #[test]
    fn every_error_is_read_over_and_what_landed_is_found_by_its_blockhash() {
        let errors = (0..60_u32).filter_map(|index| {
            let mut bytes = index.to_le_bytes().to_vec();
            bytes.extend([1; 5]);
            bincode::deserialize::<TransactionError>(&bytes).ok()
        });
        let instructions = (0..60_u32).filter_map(|index| {
            let mut bytes = index.to_le_bytes().to_vec();
            bytes.extend([7, 0, 0, 0]);
            Some(TransactionError::InstructionError(
                3,
                bincode::deserialize(&bytes).ok()?,
            ))
        });
        let statuses: Vec<Status> = errors.chain(instructions).map(Err).chain([Ok(())]).collect();
        assert!(statuses.len() > 80, "{}", statuses.len());
        let blockhash = Hash::new_from_array([9; 32]);
        let messages: Vec<Hash> = (0..statuses.len())
            .map(|n| Hash::new_from_array([n as u8; 32]))
            .collect();
        let signatures: Vec<Signature> = (0..statuses.len())
            .map(|n| Signature::from([100 + n as u8; 64]))
            .collect();
        let landed = messages.iter().zip(&signatures).zip(&statuses);
        let landed = landed.map(|((message, signature), status)| Landed {
            blockhash,
            message,
            signature,
            status,
        });
        let file = encode(&[(5, Vec::new()), (7, landed.collect())], None);
        let (slots, usable) = decode(&file, &|_| true).expect("it is whole");
        assert_eq!(slots, [5, 7]);
        let (offset, keys) = &usable.on_hash[&blockhash];
        assert_eq!((*offset, keys.len()), (0, 2 * messages.len()));
        assert!(
            messages
                .iter()
                .all(|message| keys.contains(&part_of(message.as_ref(), 0)))
        );
        assert!(decode(&file, &|_| false).expect("it is whole").1.on_hash.is_empty());

        // A node that starts from the file answers for its transactions, and so does one that starts from that node's.
        let passed_on = encode(&[(5, Vec::new()), (7, Vec::new()), (8, Vec::new())], Some(&usable));
        for earlier in [usable.clone(), decode(&passed_on, &|_| true).expect("it is whole").1] {
            let cache = StatusCache::restore(Vec::new(), Some(earlier));
            for (signature, status) in signatures.iter().zip(&statuses) {
                assert_eq!(cache.status(signature), Some((7, status.clone())));
            }
        }

        let unknown = Earlier {
            outcomes: BTreeMap::new(),
            ..usable.clone()
        };
        let passed_on = encode(&[(5, Vec::new()), (7, Vec::new())], Some(&unknown));
        assert_eq!(decode(&passed_on, &|_| true).expect("it is whole").1, unknown);

        for length in 0..file.len() {
            assert!(decode(&file[..length], &|_| true).is_err(), "{length}");
        }
    }
}
