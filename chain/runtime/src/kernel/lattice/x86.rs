//! Sixteen lanes with AVX-512, eight with AVX2.

use super::{
    Staged,
    rounds::{Words, add_elements},
};
use std::arch::x86_64::*;

// SAFETY (of all intrinsics in the two tables): they only compute on registers, and the processor has them.
sundog_types::vector! {
    /// Sixteen lanes.
    Wide(__m512i): Words<16> {
        add(a, b) = unsafe { _mm512_add_epi32(a, b) };
        xor(a, b) = unsafe { _mm512_xor_si512(a, b) };
        rotate<BY, BACK>(a) = unsafe { _mm512_ror_epi32::<BY>(a) };
        add_halves(a, b) = unsafe { _mm512_add_epi16(a, b) };
    }
}

sundog_types::vector! {
    /// Eight lanes.
    Half(__m256i): Words<8> {
        add(a, b) = unsafe { _mm256_add_epi32(a, b) };
        xor(a, b) = unsafe { _mm256_xor_si256(a, b) };
        rotate<BY, BACK>(a) = unsafe { _mm256_or_si256(_mm256_srli_epi32::<BY>(a), _mm256_slli_epi32::<BACK>(a)) };
        add_halves(a, b) = unsafe { _mm256_add_epi16(a, b) };
    }
}

#[target_feature(enable = "avx512f,avx512bw")]
pub(super) fn add_wide(staged: &Staged<16>, sums: &mut [[u32; 16]]) {
    add_elements::<Wide, 16>(staged, sums);
}

#[target_feature(enable = "avx2")]
pub(super) fn add_half(staged: &Staged<8>, sums: &mut [[u32; 8]]) {
    add_elements::<Half, 8>(staged, sums);
}
