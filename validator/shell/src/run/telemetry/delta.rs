//! Keeps many versions of a large account that changes little, without copying or hashing each one.

use std::sync::Arc;

const CHUNK_BYTES: usize = 256;
/// A version that differs from the base in more chunks becomes a new base.
const CHANGES_MAX: usize = 4;
/// SlotHashes and RecentBlockhashes put an entry of this size in front of the others in every block.
const ENTRY_BYTES: usize = 40;

/// One version of the data, as its differences from a base that other versions share.
#[derive(Clone)]
pub(super) struct Delta {
    base: Arc<[u8]>,
    /// How far the base's bytes have moved toward the end.
    shift: usize,
    /// Each changed chunk and its offset.
    changes: Vec<(usize, Box<[u8]>)>,
}

impl Delta {
    /// Shares the base of `similar` if `data` is close enough to it. Otherwise `data` becomes a new base.
    pub(crate) fn new(data: &[u8], similar: Option<&Self>) -> Self {
        if let Some(similar) = similar {
            for shift in [similar.shift, similar.shift + ENTRY_BYTES] {
                if let Some(shared) = Self::on_base(data, &similar.base, shift) {
                    return shared;
                }
            }
        }
        Self {
            base: data.into(),
            shift: 0,
            changes: Vec::new(),
        }
    }

    /// Describes `data` as changes to the shifted `base`. `None` if the lengths differ, or too many chunks do.
    fn on_base(data: &[u8], base: &Arc<[u8]>, shift: usize) -> Option<Self> {
        if data.len() != base.len() {
            return None;
        }

        let mut changes = Vec::new();
        for (index, new) in data.chunks(CHUNK_BYTES).enumerate() {
            let offset = index * CHUNK_BYTES;
            if offset < shift || !base[offset - shift..].starts_with(new) {
                changes.push((offset, Box::from(new)));
            }
            if changes.len() > CHANGES_MAX {
                return None;
            }
        }
        Some(Self {
            base: Arc::clone(base),
            shift,
            changes,
        })
    }

    pub(crate) fn to_vec(&self) -> Vec<u8> {
        let mut data = [&vec![0; self.shift][..], &self.base[..]].concat();
        data.truncate(self.base.len());
        for (offset, chunk) in &self.changes {
            data[*offset..][..chunk.len()].copy_from_slice(chunk);
        }
        data
    }

    /// The memory of this version, including its share of the base.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.base.len() / Arc::strong_count(&self.base) + self.changes.len() * CHUNK_BYTES
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_version_reads_back_and_shares_the_base_until_it_differs_too_much() {
        let mut data = vec![0; CHANGES_MAX * CHUNK_BYTES + 1];
        let first = Delta::new(&data, None);
        for chunk in (0..=CHANGES_MAX).rev() {
            data[chunk * CHUNK_BYTES] = 1;
            let version = Delta::new(&data, Some(&first));
            assert_eq!(version.to_vec(), data);
            assert_eq!(Arc::ptr_eq(&version.base, &first.base), chunk > 0);
        }
        assert_eq!(Delta::new(&[7], Some(&first)).to_vec(), [7]);
    }

    #[test]
    fn a_list_that_grows_at_its_front_shares_a_base_for_many_versions() {
        let list = |newest: u8| -> Vec<u8> {
            (0..150)
                .flat_map(|age| [newest.wrapping_sub(age); ENTRY_BYTES])
                .collect()
        };
        let mut last = Delta::new(&list(0), None);
        let mut bases = 1;
        for newest in 1..100 {
            let next = Delta::new(&list(newest), Some(&last));
            assert_eq!(next.to_vec(), list(newest));
            bases += usize::from(!Arc::ptr_eq(&next.base, &last.base));
            last = next;
        }
        assert_eq!(bases, 4);
    }
}
