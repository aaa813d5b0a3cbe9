//! Strips of 64 bytes with AVX-512BW and of 32 bytes with AVX2. Products are looked up for both nibbles of all bytes at
//! once.

use super::{Shards, field::NIBBLES, strip::Strip, work::Work};
use std::arch::x86_64::*;

/// Defines strips of one register, and the function that works on them. The kinds differ only in their instructions.
macro_rules! strips {
    (
        $(#[$about:meta])* $strip:ident($register:ty) of $bytes:literal bytes, $run:ident with $feature:literal:
        $zero:ident, $load:ident, $store:ident, $xor:ident, $and:ident, $all:ident, $twice:ident, $look_up:ident, $shift:ident
    ) => {
        $(#[$about])*
        #[derive(Clone, Copy)]
        struct $strip($register);

        // SAFETY (of all blocks here): loads and stores are within slices whose length was just checked; the rest
        // computes on registers. All is reached only through the function below with `target_feature`, whose callers
        // have asked the processor.
        impl Strip for $strip {
            const BYTES: usize = $bytes;

            #[inline(always)]
            fn zero() -> Self {
                Self(unsafe { $zero() })
            }

            #[inline(always)]
            fn load(from: &[u8]) -> Self {
                let bytes: &[u8; $bytes] = from.first_chunk().expect("a strip");
                Self(unsafe { $load(bytes.as_ptr().cast()) })
            }

            #[inline(always)]
            fn store(self, into: &mut [u8]) {
                let bytes: &mut [u8; $bytes] = into.first_chunk_mut().expect("a strip");
                unsafe { $store(bytes.as_mut_ptr().cast(), self.0) }
            }

            #[inline(always)]
            fn xor(self, other: Self) -> Self {
                Self(unsafe { $xor(self.0, other.0) })
            }

            #[inline(always)]
            fn times(self, factor: u8) -> Self {
                let table = NIBBLES[usize::from(factor)].as_ptr();
                Self(unsafe {
                    let low = $twice(_mm_loadu_si128(table.cast()));
                    let high = $twice(_mm_loadu_si128(table.add(16).cast()));
                    let nibble = $all(15);
                    let lows = $look_up(low, $and(self.0, nibble));
                    let highs = $look_up(high, $and($shift::<4>(self.0), nibble));
                    $xor(lows, highs)
                })
            }
        }

        /// Does the work on these strips.
        ///
        /// # Safety
        /// The processor has the features.
        #[target_feature(enable = $feature)]
        pub(super) unsafe fn $run(work: &Work, shards: &mut Shards<'_, '_>) {
            work.run::<$strip>(shards);
        }
    };
}

strips! {
    /// 64 bytes.
    Wide(__m512i) of 64 bytes, run_wide with "avx512f,avx512bw":
    _mm512_setzero_si512, _mm512_loadu_si512, _mm512_storeu_si512, _mm512_xor_si512, _mm512_and_si512,
    _mm512_set1_epi8, _mm512_broadcast_i32x4, _mm512_shuffle_epi8, _mm512_srli_epi16
}

strips! {
    /// 32 bytes.
    Half(__m256i) of 32 bytes, run_half with "avx2":
    _mm256_setzero_si256, _mm256_loadu_si256, _mm256_storeu_si256, _mm256_xor_si256, _mm256_and_si256,
    _mm256_set1_epi8, _mm256_broadcastsi128_si256, _mm256_shuffle_epi8, _mm256_srli_epi16
}
