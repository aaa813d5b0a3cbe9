//! Sums the lattice elements of many accounts. Each vector lane computes the element of a different account.
//!
//! An element is 2,048 bytes of BLAKE3 output: 32 blocks that differ only in their number. With one lane per account
//! rather than per output block, nothing has to be reordered: each lane keeps its own sum until the end. This works for
//! wallets, token accounts and others with little data, which are most of those that a block changes. The library
//! computes the rest.

#![allow(unsafe_code)]

#[cfg(target_arch = "x86_64")]
mod rounds;
#[cfg(target_arch = "x86_64")]
mod x86;

use solana_account::{AccountSharedData, ReadableAccount};
use solana_lattice_hash::lt_hash::LtHash;
use sundog_types::Pubkey;
#[cfg(target_arch = "x86_64")]
use sundog_types::kernel::Cpu;

const BLOCK: usize = 64;
/// Bytes of an account that are hashed in addition to its data: lamports, executable, owner, address.
const BESIDE_DATA: usize = 8 + 1 + 32 + 32;
/// The fewest and the most input blocks of an account in a lane. A token account has four, and a stake account five.
const BLOCKS_MIN: usize = BESIDE_DATA.div_ceil(BLOCK);
const BLOCKS_MAX: usize = 5;
const DATA_MAX: usize = BLOCKS_MAX * BLOCK - BESIDE_DATA;
/// Words of an element.
const WORDS: usize = LtHash::NUM_ELEMENTS / 2;

/// How elements are computed. Only variants that this processor can run are ever constructed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Kernel {
    /// Sixteen with AVX-512, eight with AVX2. With none, the library hashes one account after another.
    lanes: usize,
}

impl Kernel {
    /// All variants that this processor can run within the limit of the process, the portable one first.
    pub(crate) fn available() -> Vec<Self> {
        let widths = [
            (0, true),
            #[cfg(target_arch = "x86_64")]
            (8, Cpu::Avx2.is_allowed() && is_x86_feature_detected!("avx2")),
            #[cfg(target_arch = "x86_64")]
            (16, Cpu::in_use() == Cpu::Avx512 && is_x86_feature_detected!("avx512bw")),
        ];
        widths.into_iter().filter_map(|(lanes, runs)| runs.then_some(Self { lanes })).collect()
    }

    /// The fastest variant.
    pub(crate) fn best() -> Self {
        *Self::available().last().expect("the library is always there")
    }
}

/// Passes on what is hashed of an account, part by part.
fn hashed(key: &Pubkey, account: &AccountSharedData, mut take: impl FnMut(&[u8])) {
    take(&account.lamports().to_le_bytes());
    take(account.data());
    take(&[u8::from(account.executable())]);
    take(account.owner().as_ref());
    take(key.as_ref());
}

/// An account that waits for its lane: its blocks, and how many of their bytes are used.
type Waiting = ([u8; BLOCKS_MAX * BLOCK], usize);

/// The blocks of every lane, word by word, and the length of each lane's last block.
#[cfg(target_arch = "x86_64")]
struct Staged<const LANES: usize> {
    blocks: Vec<[[u32; LANES]; 16]>,
    lengths: [u32; LANES],
}

/// The per-lane sums of the elements that are added, or of those that are subtracted.
#[derive(Clone, Default)]
struct Lanes {
    /// Accounts that wait until every lane has one, by their number of blocks.
    waiting: [Vec<Waiting>; BLOCKS_MAX - BLOCKS_MIN + 1],
    /// The words of the sum, each with its value for every lane. Empty until the first use.
    sums: Vec<u32>,
}

/// A sum of elements that is still being computed.
pub(crate) struct Sum {
    kernel: Kernel,
    /// The elements to add, and those to subtract: those that the library computed, and those of the lanes.
    halves: [(LtHash, Lanes); 2],
}

impl Sum {
    pub(crate) fn new(kernel: Kernel) -> Self {
        Self { kernel, halves: [(); 2].map(|()| (LtHash::identity(), Lanes::default())) }
    }

    /// Adds or subtracts the element of an account. One without lamports has none.
    pub(crate) fn mix(&mut self, key: &Pubkey, account: &AccountSharedData, minus: bool) {
        if account.lamports() == 0 {
            return;
        }
        let (total, lanes) = &mut self.halves[usize::from(minus)];
        if self.kernel.lanes == 0 || account.data().len() > DATA_MAX {
            let mut hasher = blake3::Hasher::new();
            hashed(key, account, |part| {
                hasher.update(part);
            });
            total.mix_in(&LtHash::with(&hasher));
            return;
        }
        let (mut bytes, mut length) = ([0; BLOCKS_MAX * BLOCK], 0);
        hashed(key, account, |part| {
            bytes[length..length + part.len()].copy_from_slice(part);
            length += part.len();
        });
        let waiting = &mut lanes.waiting[length.div_ceil(BLOCK) - BLOCKS_MIN];
        waiting.push((bytes, length));
        if waiting.len() == self.kernel.lanes {
            add_all(waiting, &mut lanes.sums);
        }
    }

    /// The total.
    pub(crate) fn finish(self) -> LtHash {
        let [plus, minus] = self.halves.map(|(mut total, lanes)| {
            for (bytes, length) in lanes.waiting.iter().flatten() {
                let mut hasher = blake3::Hasher::new();
                hasher.update(&bytes[..*length]);
                total.mix_in(&LtHash::with(&hasher));
            }
            for (two, words) in
                total.0.as_chunks_mut::<2>().0.iter_mut().zip(lanes.sums.chunks(self.kernel.lanes.max(1)))
            {
                for word in words {
                    two[0] = two[0].wrapping_add(*word as u16);
                    two[1] = two[1].wrapping_add((word >> 16) as u16);
                }
            }
            total
        });
        let mut total = plus;
        total.mix_out(&minus);
        total
    }
}

/// Adds the elements of the waiting accounts, one for every lane, to the sums of the lanes.
fn add_all(waiting: &mut Vec<Waiting>, sums: &mut Vec<u32>) {
    sums.resize(WORDS * waiting.len(), 0);
    #[cfg(target_arch = "x86_64")]
    // SAFETY: so many accounts only wait where the processor has the features.
    unsafe {
        match waiting.len() {
            16 => x86::add_wide(&staged(waiting), sums.as_chunks_mut().0),
            _ => x86::add_half(&staged(waiting), sums.as_chunks_mut().0),
        }
    }
    waiting.clear();
}

#[cfg(target_arch = "x86_64")]
fn staged<const LANES: usize>(waiting: &[Waiting]) -> Staged<LANES> {
    let blocks = waiting[0].1.div_ceil(BLOCK);
    let mut staged = Staged { blocks: vec![[[0; LANES]; 16]; blocks], lengths: [0; LANES] };
    for (lane, (bytes, length)) in waiting.iter().enumerate() {
        assert_eq!(length.div_ceil(BLOCK), blocks, "all lanes have as many blocks");
        staged.lengths[lane] = (length - (blocks - 1) * BLOCK) as u32;
        for (words, bytes) in staged.blocks.as_flattened_mut().iter_mut().zip(bytes.as_chunks::<4>().0) {
            words[lane] = u32::from_le_bytes(*bytes);
        }
    }
    staged
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    type Account = (Pubkey, AccountSharedData);

    fn account() -> impl Strategy<Value = Account> {
        let data = prop_oneof![
            Just(Vec::new()),
            prop::collection::vec(any::<u8>(), 0..DATA_MAX + 10),
            prop::collection::vec(any::<u8>(), 0..3_000)
        ];
        let fields = (1..=u64::MAX, data, any::<bool>(), any::<[u8; 32]>(), any::<[u8; 32]>());
        fields.prop_map(|(lamports, data, executable, owner, key)| {
            let owner = Pubkey::new_from_array(owner);
            (
                Pubkey::new_from_array(key),
                solana_account::Account { lamports, data, owner, executable, rent_epoch: 0 }.into(),
            )
        })
    }

    /// The same sum, computed with the library alone, one account after another.
    fn oracle(accounts: &[(bool, Account)]) -> LtHash {
        let mut total = LtHash::identity();
        for (minus, (key, account)) in accounts {
            let mut bytes = account.lamports().to_le_bytes().to_vec();
            bytes.extend(account.data());
            bytes.push(u8::from(account.executable()));
            bytes.extend(account.owner().as_ref());
            bytes.extend(key.as_ref());
            let mut hasher = blake3::Hasher::new();
            hasher.update(&bytes);
            let element = LtHash::with(&hasher);
            if *minus { total.mix_out(&element) } else { total.mix_in(&element) }
        }
        total
    }

    fn sum(kernel: Kernel, accounts: &[(bool, Account)]) -> LtHash {
        let mut sum = Sum::new(kernel);
        accounts.iter().for_each(|(minus, (key, account))| sum.mix(key, account, *minus));
        sum.finish()
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48))]
        #[test]
        fn every_kernel_sums_what_the_library_sums(
            accounts in prop::collection::vec((any::<bool>(), account()), 0..400),
        ) {
            let expected = oracle(&accounts);
            for kernel in Kernel::available() {
                prop_assert_eq!(sum(kernel, &accounts), expected.clone(), "{:?}", kernel);
            }
        }
    }

    #[test]
    fn every_length_of_data_around_what_fits_lanes_gives_the_librarys_element() {
        for length in 0..=DATA_MAX + 10 {
            let account = |byte: u8| {
                let owner = Pubkey::new_from_array([byte; 32]);
                let data = vec![byte; length];
                let account = solana_account::Account { lamports: 7, data, owner, executable: byte > 9, rent_epoch: 0 };
                (Pubkey::new_from_array([!byte; 32]), account.into())
            };
            let accounts: Vec<(bool, Account)> = (0..50).map(|byte| (byte % 3 == 0, account(byte))).collect();
            for kernel in Kernel::available() {
                assert_eq!(sum(kernel, &accounts), oracle(&accounts), "{kernel:?}, {length} bytes");
            }
        }
    }
}
