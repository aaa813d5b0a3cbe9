//! The values that were verified last, so that their further copies are neither decoded nor verified again.
//!
//! Several relayers push each value within moments. A value's encoding says where it ends, so bytes that start with a
//! known value would decode to exactly that value. The cache therefore saves time, and never changes a result.

use crate::wire::value::CrdsValue;
use std::sync::{Mutex, MutexGuard};
use sundog_types::lock;

/// The votes that 2,000 validators cast in 200 ms. The values are shared with the table, or else take up to 3 MB.
const VALUES_MAX: usize = 1_024;

/// A direct-mapped cache of verified values. A value's signature selects its entry, and it evicts the value there.
#[derive(Debug)]
pub struct ValueCache {
    entries: Mutex<Vec<Option<CrdsValue>>>,
}

impl Default for ValueCache {
    fn default() -> Self {
        Self {
            entries: Mutex::new(vec![None; VALUES_MAX]),
        }
    }
}

impl ValueCache {
    /// A cache that keeps nothing.
    #[must_use]
    pub fn disabled() -> &'static Self {
        static DISABLED: ValueCache = ValueCache {
            entries: Mutex::new(Vec::new()),
        };
        &DISABLED
    }

    /// The verified value that `bytes` start with.
    pub(super) fn find(&self, bytes: &[u8]) -> Option<CrdsValue> {
        let entries = self.entries();
        let value = entries.get(entry_index(bytes)?)?.as_ref()?;
        if bytes.starts_with(value.bytes()) {
            Some(value.clone())
        } else {
            None
        }
    }

    pub(super) fn insert(&self, verified: CrdsValue) {
        let mut entries = self.entries();
        if let Some(index) = entry_index(verified.bytes())
            && let Some(entry) = entries.get_mut(index)
        {
            *entry = Some(verified);
        }
    }

    /// Poisoning can be ignored, because each entry changes in one step.
    fn entries(&self) -> MutexGuard<'_, Vec<Option<CrdsValue>>> {
        lock(&self.entries)
    }
}

/// An encoded value starts with its signature, so its first two bytes serve as a hash.
fn entry_index(bytes: &[u8]) -> Option<usize> {
    let prefix = u16::from_le_bytes(*bytes.first_chunk()?);
    Some(usize::from(prefix) % VALUES_MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::{Protocol, kinds::LowestSlot, value::CrdsData};
    use crate::{DropReason, check_all};
    use solana_keypair::Keypair;
    use std::cell::Cell;
    use sundog_types::sign::{Identity, Sign as _, Verifier, Verify};
    use sundog_types::{Pubkey, Signature, sign::Check};

    #[derive(Default)]
    struct Counting(Cell<usize>);

    impl Verify for Counting {
        fn holds_all(&self, checks: &[Check<'_>]) -> Vec<bool> {
            self.0.set(self.0.get() + checks.len());
            Verifier::without_memory().holds_all(checks)
        }

        fn holds_once(&self, _: &Pubkey, _: &[u8], _: &Signature) -> bool {
            unreachable!("pushes have no signature of their own")
        }
    }

    fn value(number: u64) -> CrdsValue {
        let signer = Identity::new(Keypair::new_from_array([1; 32]));
        CrdsValue::sign(
            CrdsData::LowestSlot(0, LowestSlot::new(signer.identity(), 7, number)),
            &signer,
        )
    }

    fn push(numbers: &[u64]) -> Vec<u8> {
        Protocol::PushMessage(Pubkey::default(), numbers.iter().copied().map(value).collect()).encode()
    }

    #[test]
    fn a_value_is_verified_once_whichever_datagrams_carry_it() {
        let cache = ValueCache::default();
        let verifier = Counting::default();
        for (datagrams, verified) in [([push(&[1, 2]), push(&[2, 1])], 2), ([push(&[2]), push(&[3, 1])], 3)] {
            let results = check_all(&datagrams, &verifier, &cache);
            let encoded = results
                .into_iter()
                .map(|checked| checked.expect("it is signed").message().encode());
            assert!(encoded.eq(datagrams));
            assert_eq!(verifier.0.get(), verified);
        }
    }

    #[test]
    fn a_known_signature_does_not_vouch_for_other_data_and_a_forgery_is_not_kept() {
        let cache = ValueCache::default();
        let mut forged = push(&[2, 1]);
        let lowest_byte_of_wallclock = forged.len() - 8;
        forged[lowest_byte_of_wallclock] = 9;

        for _ in 0..2 {
            let results = check_all(
                &[&push(&[1]), &forged, &forged, &push(&[2])],
                &Counting::default(),
                &cache,
            );
            let errors: Vec<_> = results.into_iter().map(Result::err).collect();
            assert_eq!(
                errors,
                [
                    None,
                    Some(DropReason::BadSignature),
                    Some(DropReason::BadSignature),
                    None
                ]
            );
        }
    }

    #[test]
    fn a_new_value_evicts_the_one_in_its_entry() {
        let cache = ValueCache::default();
        let values: Vec<_> = (0..2 * VALUES_MAX as u64).map(value).collect();
        for value in &values {
            cache.insert(value.clone());
        }

        let kept = values
            .iter()
            .filter(|value| cache.find(value.bytes()).is_some())
            .count();
        assert!((VALUES_MAX / 2..=VALUES_MAX).contains(&kept), "{kept}");
        assert_eq!(cache.find(values[values.len() - 1].bytes()).as_ref(), values.last());
    }
}
