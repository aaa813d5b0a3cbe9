//! Keeps many versions of a large account that changes little, without copying or hashing each one.

use std::sync::Arc;

const CHUNK_BYTES: usize = 256;
/// A version that differs from the base in more chunks becomes a new base.
const CHANGES_MAX: usize = 4;

/// One version of the data, as its differences from a base that other versions share.
#[derive(Clone)]
pub(super) struct Delta {
    base: Arc<[u8]>,
    /// Each changed chunk and its offset.
    changes: Vec<(usize, Box<[u8]>)>,
}

impl Delta {
    pub fn new(data: &[u8], similar: Option<&Self>) -> Self {
        let shared = similar.and_then(|similar| Self::on_base(data, &similar.base));
        shared.unwrap_or_else(|| Self { base: data.into(), changes: Vec::new() })
    }

    fn on_base(data: &[u8], base: &Arc<[u8]>) -> Option<Self> {
        if data.len() != base.len() {
            return None;
        }

        let mut changes = Vec::new();
        for (index, (new, old)) in data.chunks(CHUNK_BYTES).zip(base.chunks(CHUNK_BYTES)).enumerate() {
            if new != old {
                changes.push((index * CHUNK_BYTES, Box::from(new)));
            }
            if changes.len() > CHANGES_MAX {
                return None;
            }
        }
        Some(Self { base: Arc::clone(base), changes })
    }

    pub fn to_vec(&self) -> Vec<u8> {
        let mut data = self.base.to_vec();
        for (offset, chunk) in &self.changes {
            data[*offset..][..chunk.len()].copy_from_slice(chunk);
        }
        data
    }

    /// Includes its share of the base.
    pub fn memory_bytes(&self) -> usize {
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
}
