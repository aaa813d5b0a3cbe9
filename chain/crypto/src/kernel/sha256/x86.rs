//! Sixteen lanes with AVX-512F, eight with AVX2.

use super::rounds::{Words, chains, digests};
use std::arch::x86_64::*;

/// Defines a vector of 32-bit words, and how it does the operations of a trait, each with one expression of intrinsics.
/// The trait also has `from_lanes` and `into_lanes`. Whoever uses the vector must be in a function with the
/// `target_feature` that its intrinsics need, and its callers must have asked the processor.
macro_rules! vector {
    ($(#[$about:meta])* $vector:ident($raw:ty): $words:ident<$lanes:literal> {
        $($operation:ident $(<$($by:ident),+>)? ($word:ident $(, $other:ident)*) = $value:expr;)+
    }) => {
        $(#[$about])*
        #[derive(Clone, Copy)]
        #[repr(transparent)]
        struct $vector($raw);

        impl $words<$lanes> for $vector {
            #[inline(always)]
            fn from_lanes(lanes: [u32; $lanes]) -> Self {
                // SAFETY: a vector register is that many words, of any value.
                Self(unsafe { std::mem::transmute::<[u32; $lanes], $raw>(lanes) })
            }

            #[inline(always)]
            fn into_lanes(self) -> [u32; $lanes] {
                // SAFETY: as above.
                unsafe { std::mem::transmute::<$raw, [u32; $lanes]>(self.0) }
            }

            $(#[inline(always)]
            fn $operation $(<$(const $by: i32),+>)? (self $(, $other: Self)*) -> Self {
                let ($word, $($other),*) = (self.0, $($other.0),*);
                Self($value)
            })+
        }
    };
}

macro_rules! sigma {
    ($x:expr, $one:literal, $two:literal, $three:expr) => {
        _mm512_ternarylogic_epi32::<0x96>(_mm512_ror_epi32::<$one>($x), _mm512_ror_epi32::<$two>($x), $three)
    };
}

// SAFETY (of all intrinsics in the two tables): they only compute on registers, and the processor has them.
vector! {
    /// Sixteen lanes.
    Wide(__m512i): Words<16> {
        add(a, b) = unsafe { _mm512_add_epi32(a, b) };
        big_sigma_0(x) = unsafe { sigma!(x, 2, 13, _mm512_ror_epi32::<22>(x)) };
        big_sigma_1(x) = unsafe { sigma!(x, 6, 11, _mm512_ror_epi32::<25>(x)) };
        small_sigma_0(x) = unsafe { sigma!(x, 7, 18, _mm512_srli_epi32::<3>(x)) };
        small_sigma_1(x) = unsafe { sigma!(x, 17, 19, _mm512_srli_epi32::<10>(x)) };
        choose(e, f, g) = unsafe { _mm512_ternarylogic_epi32::<0xca>(e, f, g) };
        majority(a, b, c) = unsafe { _mm512_ternarylogic_epi32::<0xe8>(a, b, c) };
    }
}

macro_rules! xor {
    ($a:expr, $b:expr $(, $c:expr)?) => {
        _mm256_xor_si256($a, xor!($b $(, $c)?))
    };
    ($a:expr) => {
        $a
    };
}

macro_rules! rotate {
    ($x:expr, $by:literal) => {
        _mm256_or_si256(_mm256_srli_epi32::<$by>($x), _mm256_slli_epi32::<{ 32 - $by }>($x))
    };
}

vector! {
    /// Eight lanes.
    Half(__m256i): Words<8> {
        add(a, b) = unsafe { _mm256_add_epi32(a, b) };
        big_sigma_0(x) = unsafe { xor!(rotate!(x, 2), rotate!(x, 13), rotate!(x, 22)) };
        big_sigma_1(x) = unsafe { xor!(rotate!(x, 6), rotate!(x, 11), rotate!(x, 25)) };
        small_sigma_0(x) = unsafe { xor!(rotate!(x, 7), rotate!(x, 18), _mm256_srli_epi32::<3>(x)) };
        small_sigma_1(x) = unsafe { xor!(rotate!(x, 17), rotate!(x, 19), _mm256_srli_epi32::<10>(x)) };
        choose(e, f, g) = unsafe { xor!(g, _mm256_and_si256(e, xor!(f, g))) };
        majority(a, b, c) = unsafe { xor!(b, _mm256_and_si256(xor!(a, b), xor!(b, c))) };
    }
}

#[target_feature(enable = "avx512f")]
pub(super) fn digests_wide(blocks: usize, stage: &mut dyn FnMut(usize, &mut [[u32; 16]; 16])) -> [[u32; 16]; 8] {
    digests::<Wide, 16>(blocks, stage)
}

#[target_feature(enable = "avx2")]
pub(super) fn digests_half(blocks: usize, stage: &mut dyn FnMut(usize, &mut [[u32; 8]; 16])) -> [[u32; 8]; 8] {
    digests::<Half, 8>(blocks, stage)
}

#[target_feature(enable = "avx512f")]
pub(super) fn chains_wide(hashes: &mut [[u32; 16]; 8], times: u64) {
    chains::<Wide, 16>(hashes, times);
}

#[target_feature(enable = "avx2")]
pub(super) fn chains_half(hashes: &mut [[u32; 8]; 8], times: u64) {
    chains::<Half, 8>(hashes, times);
}
