//! Exact arithmetic modulo p = 2^255 - 19 on four numbers side by side, in floating point.
//!
//! AVX2 multiplies integers of 32 bits only, which takes ten limbs and a hundred products. A fused multiply-and-add
//! rounds once, so two of them give both halves of a far longer product, and six limbs do. They also have signs, so
//! that a difference needs no carry.
//!
//! A number is the sum of its limbs, and limb i is a whole multiple of its *unit*, 2^`PLACES[i]`. A number has *weight*
//! w if no limb is larger than w halves of the next unit. Products, and numbers that are read, have weight 1 (and less
//! than a millionth more). Weights add up in sums and differences.
//!
//! **The weights of two factors may multiply to 13 at most.** The largest column of a product is the second, with two
//! plain terms and four that wrap around with a factor of 19. At weight 1 each term is at most 2^41 of the next unit,
//! and 13 * 78 * 2^41 is below 2^51, the range in which [`ROUNDERS`] work. Nothing else is ever rounded: every other
//! result is below 2^53 of its unit. No value comes near to overflowing or to being subnormal.

use super::integer::{self, Integer};
use std::arch::{asm, x86_64::*};

/// The number of limbs.
pub(super) const LIMBS: usize = 6;
/// The bit at which each limb starts, and that at which the last one ends: multiples of 42.5, rounded up.
const PLACES: [usize; LIMBS + 1] = [0, 43, 85, 128, 170, 213, 255];
/// Brings what lies beyond the last limb back to the first: 2^255 is 19.
const WRAP: f64 = 19.0 / two_to(255);
/// For each limb, a number whose last bit is worth the next unit: what is added to it is rounded to that unit.
const ROUNDERS: [f64; LIMBS] = [rounder(0), rounder(1), rounder(2), rounder(3), rounder(4), rounder(5)];
/// The modulus.
pub(super) const P: Integer = [u64::MAX - 18, u64::MAX, u64::MAX, u64::MAX >> 1];

const fn two_to(power: usize) -> f64 {
    f64::from_bits((1_023 + power as u64) << 52)
}

const fn rounder(limb: usize) -> f64 {
    1.5 * two_to(52 + PLACES[limb + 1])
}

/// An array with the value of an expression for each limb. It is written out, so that all indexes are constants and
/// the limbs stay in registers however the crate is compiled.
macro_rules! limbs {
    ($at:ident => $value:expr) => {
        limbs!($at => $value; 0 1 2 3 4 5)
    };
    ($at:ident => $value:expr; $($limb:literal)+) => {
        [$({
            let $at: usize = $limb;
            $value
        }),+]
    };
}
pub(super) use limbs;

/// One number in each of four lanes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Field(pub(super) [__m256d; LIMBS]);

/// A sum of products in two parts: whole units of the next limb on top of a rounder, and the rest.
#[derive(Clone, Copy)]
struct Column {
    high: __m256d,
    low: __m256d,
}

impl Column {
    #[target_feature(enable = "avx2,fma")]
    #[inline]
    fn new(limb: usize, a: __m256d, b: __m256d) -> Self {
        let rounder = _mm256_set1_pd(ROUNDERS[limb]);
        let high = _mm256_fmadd_pd(a, b, rounder);
        Self { high, low: _mm256_fmadd_pd(a, b, _mm256_sub_pd(rounder, high)) }
    }

    /// Adds a product: rounded to the high part, and what the rounding lost to the low one.
    #[target_feature(enable = "avx2,fma")]
    #[inline]
    fn and(mut self, a: __m256d, b: __m256d) -> Self {
        // Given intrinsics, the compiler puts off all additions to the low parts, and runs out of registers.
        // SAFETY: it only computes on the registers named, with instructions that the processor has.
        unsafe {
            asm!(
                "vmovapd {lost}, {high}",
                "vfmadd231pd {high}, {a}, {b}",
                "vsubpd {lost}, {lost}, {high}",
                "vfmadd231pd {lost}, {a}, {b}",
                "vaddpd {low}, {low}, {lost}",
                high = inout(ymm_reg) self.high,
                low = inout(ymm_reg) self.low,
                lost = out(ymm_reg) _,
                a = in(ymm_reg) a,
                b = in(ymm_reg) b,
                options(nomem, nostack, preserves_flags),
            );
        }
        self
    }
}

impl Field {
    /// Reads numbers of 255 bits; the last bit is ignored.
    #[target_feature(enable = "avx2,fma")]
    pub(super) fn new(lanes: &[Integer; 4]) -> Self {
        let limb = |lane: usize, at: usize| {
            let bits = integer::word_at(&lanes[lane], PLACES[at]) & ((1 << (PLACES[at + 1] - PLACES[at])) - 1);
            bits.cast_signed() as f64 * two_to(PLACES[at])
        };
        Self(limbs!(at => _mm256_setr_pd(limb(0, at), limb(1, at), limb(2, at), limb(3, at)))).carried()
    }

    /// Numbers that fit into the first limb.
    #[target_feature(enable = "avx2,fma")]
    #[inline]
    pub(super) fn small([a, b, c, d]: [i32; 4]) -> Self {
        let mut limbs = [_mm256_setzero_pd(); LIMBS];
        limbs[0] = _mm256_cvtepi32_pd(_mm_setr_epi32(a, b, c, d));
        Self(limbs)
    }

    /// One lane of each of four numbers.
    #[target_feature(enable = "avx2,fma")]
    pub(super) fn of_lane(lane: usize, numbers: [&Self; 4]) -> Self {
        let [a, b, c, d] = numbers.map(|number| number.limbs(lane));
        Self(limbs!(at => _mm256_setr_pd(a[at], b[at], c[at], d[at])))
    }

    #[inline]
    fn limbs(&self, lane: usize) -> [f64; LIMBS] {
        // SAFETY: a vector register is four such numbers, of any value.
        let limbs = unsafe { std::mem::transmute::<[__m256d; LIMBS], [[f64; 4]; LIMBS]>(self.0) };
        limbs!(at => limbs[at][lane])
    }

    /// The number in a lane, from 0 to p - 1.
    #[target_feature(enable = "avx2,fma")]
    pub(super) fn lane(&self, lane: usize) -> Integer {
        let limbs = self.carried().limbs(lane);
        let limbs = limbs!(at => i128::from((limbs[at] / two_to(PLACES[at])) as i64));
        let low = limbs[0] + (limbs[1] << PLACES[1]);
        let second = (low >> 64) + (limbs[2] << (PLACES[2] - 64));
        let third = (second >> 64) + limbs[3] + (limbs[4] << (PLACES[4] - 128));
        let top = (third >> 64) + (limbs[5] << (PLACES[5] - 192));
        let number = [low as u64, second as u64, third as u64, top as u64];
        // At weight 1 it is hardly further from zero than half of p.
        integer::sum(&number, &if top < 0 { P } else { [0; 4] })
    }

    #[target_feature(enable = "avx2,fma")]
    #[inline]
    pub(super) fn plus(&self, other: &Self) -> Self {
        Self(limbs!(at => _mm256_add_pd(self.0[at], other.0[at])))
    }

    /// Each lane times its factor, a small whole number.
    #[target_feature(enable = "avx2,fma")]
    #[inline]
    pub(super) fn times(&self, [a, b, c, d]: [f64; 4]) -> Self {
        Self(limbs!(at => _mm256_mul_pd(self.0[at], _mm256_setr_pd(a, b, c, d))))
    }

    /// [`Self::times`], then [`Self::plus`].
    #[target_feature(enable = "avx2,fma")]
    #[inline]
    pub(super) fn times_plus(&self, [a, b, c, d]: [f64; 4], other: &Self) -> Self {
        Self(limbs!(at => _mm256_fmadd_pd(self.0[at], _mm256_setr_pd(a, b, c, d), other.0[at])))
    }

    /// The lanes in another [`order`].
    #[target_feature(enable = "avx2,fma")]
    #[inline]
    pub(super) fn picked<const ORDER: i32>(&self) -> Self {
        Self(limbs!(at => _mm256_permute4x64_pd::<ORDER>(self.0[at])))
    }

    /// Each limb plus what comes up from the one below.
    #[target_feature(enable = "avx2,fma")]
    #[inline]
    fn joined(stays: [__m256d; LIMBS], rises: [__m256d; LIMBS]) -> Self {
        Self(limbs!(at => match at.checked_sub(1) {
            Some(below) => _mm256_add_pd(stays[at], rises[below]),
            None => _mm256_fmadd_pd(rises[LIMBS - 1], _mm256_set1_pd(WRAP), stays[at]),
        }))
    }

    /// The same numbers with weight 1.
    #[target_feature(enable = "avx2,fma")]
    #[inline]
    fn carried(&self) -> Self {
        let rounders = limbs!(at => _mm256_set1_pd(ROUNDERS[at]));
        let rises = limbs!(at => _mm256_sub_pd(_mm256_add_pd(self.0[at], rounders[at]), rounders[at]));
        Self::joined(limbs!(at => _mm256_sub_pd(self.0[at], rises[at])), rises)
    }

    #[target_feature(enable = "avx2,fma")]
    #[inline]
    fn of_columns(columns: [Column; LIMBS]) -> Self {
        let rises = limbs!(at => _mm256_sub_pd(columns[at].high, _mm256_set1_pd(ROUNDERS[at])));
        Self::joined(limbs!(at => columns[at].low), rises).carried()
    }

    #[target_feature(enable = "avx2,fma")]
    #[inline]
    pub(super) fn mul(&self, other: &Self) -> Self {
        let (a, b) = (&self.0, &other.0);
        // Three columns at a time keep the units busy with fewer registers than six.
        let [first, second] = limbs!(from => {
            let mut window = [b[from], b[from + 1], b[from + 2]];
            let mut columns = limbs!(at => Column::new(from + at, a[0], window[at]); 0 1 2);
            limbs!(row => {
                let next = b[(LIMBS + from - row) % LIMBS];
                let next = if row > from { _mm256_mul_pd(next, _mm256_set1_pd(WRAP)) } else { next };
                window = [next, window[0], window[1]];
                columns = limbs!(at => columns[at].and(a[row], window[at]); 0 1 2);
            }; 1 2 3 4 5);
            columns
        }; 0 3);
        Self::of_columns([first[0], first[1], first[2], second[0], second[1], second[2]])
    }

    #[target_feature(enable = "avx2,fma")]
    #[inline]
    pub(super) fn square(&self) -> Self {
        let (a, twice, wrapped) = (self.0, self.plus(self).0, self.times([WRAP; 4]).0);
        // Term by term and not column by column, so that neighbouring instructions do not wait for each other.
        let [c0, c1, c2, c3, c4, c5] = limbs!(at => Column::new(at, if at == 0 { a[0] } else { twice[0] }, a[at]));
        let (c2, c3, c4) = (c2.and(a[1], a[1]), c3.and(twice[1], a[2]), c4.and(twice[1], a[3]));
        let (c5, c0, c4) = (c5.and(twice[1], a[4]), c0.and(twice[1], wrapped[5]), c4.and(a[2], a[2]));
        let (c5, c0, c1) = (c5.and(twice[2], a[3]), c0.and(twice[2], wrapped[4]), c1.and(twice[2], wrapped[5]));
        let (c2, c0, c1) = (c2.and(twice[3], wrapped[5]), c0.and(a[3], wrapped[3]), c1.and(twice[3], wrapped[4]));
        let (c2, c3, c4) = (c2.and(a[4], wrapped[4]), c3.and(twice[4], wrapped[5]), c4.and(a[5], wrapped[5]));
        Self::of_columns([c0, c1, c2, c3, c4, c5])
    }
}

/// The lanes that [`Field::picked`] takes, first to last.
pub(super) const fn order(a: i32, b: i32, c: i32, d: i32) -> i32 {
    a | b << 2 | c << 4 | d << 6
}

/// Each number to the power (p - 5) / 8, which is 2^252 - 3. They take turns, since each square waits for the last.
#[target_feature(enable = "avx2,fma")]
pub(super) fn root_powers(numbers: &[Field]) -> Vec<Field> {
    let (mut powers, mut before) = (numbers.to_vec(), numbers.to_vec());
    // The exponent is a row of ones, which doubles in length, and grows by one where the way to 250 needs it.
    for ones in [3, 7, 15, 31, 62, 125, 250] {
        before.copy_from_slice(&powers);
        square_and_multiply(&mut powers, ones / 2, &before);
        if ones % 2 == 1 {
            square_and_multiply(&mut powers, 1, numbers);
        }
    }
    square_and_multiply(&mut powers, 2, numbers);
    powers
}

#[target_feature(enable = "avx2,fma")]
fn square_and_multiply(numbers: &mut [Field], squares: usize, factors: &[Field]) {
    for _ in 0..squares {
        for number in &mut *numbers {
            *number = number.square();
        }
    }
    for (number, factor) in numbers.iter_mut().zip(factors) {
        *number = number.mul(factor);
    }
}

#[cfg(test)]
mod tests {
    use super::{super::super::Table, *};
    use rand::{Rng as _, SeedableRng as _};
    use rand_chacha::ChaCha8Rng;

    fn sum(a: &Integer, b: &Integer) -> Integer {
        let sum = integer::sum(a, b);
        if integer::is_below(&sum, &P) { sum } else { integer::difference(&sum, &P) }
    }

    /// Bit by bit, in whole numbers.
    fn product(a: &Integer, b: &Integer) -> Integer {
        let part = |bit| integer::product(a, integer::word_at(b, bit) & 1);
        (0..255).rev().fold([0; 4], |so_far, bit| sum(&sum(&so_far, &so_far), &part(bit)))
    }

    /// Limbs at the very edge of a weight, all positive, all negative, and of both signs; in the last lane, any.
    #[target_feature(enable = "avx2,fma")]
    fn of_weight(weight: i64, rng: &mut ChaCha8Rng) -> Field {
        Field(limbs!(at => {
            let most = (weight << (PLACES[at + 1] - PLACES[at] - 1)) + rng.gen_range(0..1 << 20);
            let lanes = [most, -most, if rng.r#gen() { most } else { -most }, rng.gen_range(-most..most)];
            let [a, b, c, d] = lanes.map(|limb| limb as f64 * two_to(PLACES[at]));
            _mm256_setr_pd(a, b, c, d)
        }))
    }

    #[test]
    fn products_are_exact_and_of_weight_one_up_to_the_heaviest_factors() {
        #[target_feature(enable = "avx2,fma")]
        fn run() {
            let mut rng = ChaCha8Rng::seed_from_u64(1);
            for (one, other) in [(1, 1), (2, 2), (3, 4), (4, 3), (1, 13), (13, 1)].repeat(100) {
                let [a, b, c] = [one, other, one.min(3)].map(|weight| of_weight(weight, &mut rng));
                for (found, a, b) in [(a.mul(&b), a, b), (c.square(), c, c)] {
                    for lane in 0..4 {
                        assert_eq!(found.lane(lane), product(&a.lane(lane), &b.lane(lane)), "{a:?} {b:?}");
                        for (at, limb) in found.limbs(lane).into_iter().enumerate() {
                            assert!(limb.abs() < 1.000_001 * two_to(PLACES[at + 1] - 1), "{found:?}");
                        }
                    }
                }
            }
        }
        if crate::kernel::skip_without("AVX2", Table::is_possible()) {
            return;
        }
        // SAFETY: where tables are possible, the processor has the features.
        unsafe { run() };
    }

    #[test]
    fn numbers_around_every_power_of_two_come_back_below_the_modulus() {
        if crate::kernel::skip_without("AVX2", Table::is_possible()) {
            return;
        }
        for bit in 0..256 {
            for less in 0..40 {
                let mut number = [0; 4];
                number[bit / 64] = 1 << (bit % 64);
                let number = integer::difference(&number, &[less, 0, 0, 0]);
                // SAFETY: where tables are possible, the processor has the features.
                let found = unsafe { Field::new(&[number; 4]).lane(bit % 4) };
                assert_eq!(found, sum(&super::super::y_of(&number), &[0; 4]));
            }
        }
    }
}
