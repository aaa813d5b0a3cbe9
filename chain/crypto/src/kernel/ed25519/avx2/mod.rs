//! Strict verification with AVX2 and FMA. A signature (R, s) by a key A holds if D = `[s]B - [k]A - R` is zero, beside
//! the conditions on encodings that [`crate::sign::verify`] has. Most of the cost is doubling, once for each bit of k.
//!
//! **A key with a [`Table`]** needs an eighth of the doublings. `[s]B - [k]A` is encoded and compared with R.
//!
//! **Any other key** needs half of them. The curve has 8L points, where the prime L is the order of B. Euclid's
//! algorithm finds u and v of about 128 bits with u = vk modulo 8L, and so `[v]D = [vs]B - [u]A - [v]R` for every A on
//! the curve; modulo L alone that would be wrong for a key with a part of small order. The v that is taken is odd and
//! below L, so it has no divisor in common with 8L, and `[v]D` is zero only if D is. Last, D is zero exactly if
//! `[s]B - [k]A` encodes to the bytes of R, given that these are canonical. So both ways accept what the library does.

mod field;
mod integer;
mod multiples;
mod point;

use super::Check;
use crate::{Pubkey, kernel::ed25519::portable::SMALL_ORDER};
use curve25519_dalek::{Scalar, constants::ED25519_BASEPOINT_COMPRESSED};
use field::P;
use integer::{Fraction, Integer};
use multiples::{COLUMNS, Columns, Comb, Odd, digits};
use point::{Point, Step, compress, decompress, walk};
use sha2::{Digest as _, Sha512};
use std::sync::OnceLock;

/// The order of the base point.
const L: Integer = [0x5812_631a_5cf5_d3ed, 0x14de_f9de_a2f7_9cd6, 0, 1 << 60];
/// Room for the steps of nearly every signature.
const STEPS: usize = 224;

/// The multiples of a key.
#[derive(Debug)]
pub(super) struct Table(Comb<4>);

impl Table {
    /// `None` if no signature by this key is accepted.
    #[target_feature(enable = "avx2,fma")]
    pub(super) fn new(key: &Pubkey) -> Option<Self> {
        let key = integer::read(key.as_array());
        let point = decompress(&[key])[0].filter(|_| !has_small_order(&key))?;
        Some(Self(Comb::new(&point)))
    }
}

/// The multiples of the base point: 24 KB, once in a process.
#[target_feature(enable = "avx2,fma")]
fn base() -> &'static Comb<8> {
    static BASE: OnceLock<Comb<8>> = OnceLock::new();
    BASE.get_or_init(|| {
        let point = decompress(&[integer::read(&ED25519_BASEPOINT_COMPRESSED.0)])[0];
        Comb::new(&point.expect("the base point is on the curve"))
    })
}

fn y_of(&[a, b, c, d]: &Integer) -> Integer {
    [a, b, c, d & u64::MAX >> 1]
}

/// Whether this is any encoding of a point of small order. A point and its negative have one order, so y decides.
fn has_small_order(encoded: &Integer) -> bool {
    let y = y_of(encoded);
    let y = if integer::is_below(&y, &P) { y } else { integer::difference(&y, &P) };
    SMALL_ORDER.contains(&integer::write(&y))
}

/// The numbers of a check that passed everything that needs no curve arithmetic.
struct Claim {
    /// Its place among the checks.
    at: usize,
    key: Integer,
    r: Integer,
    s: Integer,
    k: Integer,
}

impl Claim {
    fn new(at: usize, check: &Check<'_>) -> Option<Self> {
        let halves = check.signature.as_array().as_chunks::<32>().0;
        let [key, r, s] = [check.signer.as_array(), &halves[0], &halves[1]].map(integer::read);
        // The other second encodings, with a sign for x = 0, are of points of small order.
        let is_canonical = integer::is_below(&s, &L) && integer::is_below(&y_of(&r), &P);
        if !is_canonical || has_small_order(&r) || has_small_order(&key) {
            return None;
        }
        let hash = Sha512::new().chain_update(halves[0]).chain_update(check.signer).chain_update(check.message);
        let k = integer::read(Scalar::from_bytes_mod_order_wide(&hash.finalize().into()).as_bytes());
        Some(Self { at, key, r, s, k })
    }

    /// The steps to `[v]D`.
    #[target_feature(enable = "avx2,fma")]
    fn steps<'a>(&self, [key, r]: &'a [Odd; 2]) -> Vec<Step<'a>> {
        // Two denominators without a common divisor are not both even.
        let [longer, shorter] = integer::fractions(&self.k, &integer::product(&L, 8), 128);
        let Fraction { above: u, below: v, is_negative } = if shorter.below[0] & 1 == 1 { shorter } else { longer };
        let scalar = |number| Scalar::from_bytes_mod_order(integer::write(number));
        let of_base = Columns::new(&integer::read((scalar(&v) * scalar(&self.s)).as_bytes()), false);
        let (of_key, of_r) = (digits(&u, !is_negative), digits(&v, true));
        let (base, mut steps) = (base(), Vec::with_capacity(STEPS));
        for bit in (0..=integer::length(&u).max(integer::length(&v)).max(COLUMNS)).rev() {
            if !steps.is_empty() {
                steps.push(Step::Double);
            }
            key.add(of_key[bit], &mut steps);
            r.add(of_r[bit], &mut steps);
            if bit < COLUMNS {
                base.add(&of_base, bit, &mut steps);
            }
        }
        steps
    }

    /// The steps to `[s]B - [k]A`.
    #[target_feature(enable = "avx2,fma")]
    fn steps_with<'a>(&self, table: &'a Table) -> Vec<Step<'a>> {
        let (of_base, of_key) = (Columns::new(&self.s, false), Columns::new(&self.k, true));
        let (base, mut steps) = (base(), Vec::with_capacity(STEPS));
        for column in (0..COLUMNS).rev() {
            base.add(&of_base, column, &mut steps);
            table.0.add(&of_key, column, &mut steps);
            if column > 0 {
                steps.push(Step::Double);
            }
        }
        steps
    }
}

/// Where one or two lists of steps lead from zero.
#[target_feature(enable = "avx2,fma")]
fn ends(one: &[Step<'_>], other: Option<&[Step<'_>]>) -> [Point; 2] {
    let mut points = [Point::identity(); 2];
    walk(&mut points, [one, other.unwrap_or_default()]);
    points
}

/// Verifies signatures by keys without a table.
#[target_feature(enable = "avx2,fma")]
pub(super) fn verify(checks: &[Check<'_>], answers: &mut [bool]) {
    answers.fill(false);
    let claims: Vec<Claim> = checks.iter().enumerate().filter_map(|(at, check)| Claim::new(at, check)).collect();
    let points = decompress(&claims.iter().flat_map(|claim| [claim.key, claim.r]).collect::<Vec<_>>());
    let mut on_curve = claims.iter().zip(points.chunks(2)).filter_map(|(claim, two)| Some((claim, [two[0]?, two[1]?])));
    while let Some((one, points)) = on_curve.next() {
        let other = on_curve.next().map(|(claim, points)| (claim, Odd::of_two(points)));
        let steps = other.as_ref().map(|(claim, multiples)| claim.steps(multiples));
        let ends = ends(&one.steps(&Odd::of_two(points)), steps.as_deref());
        answers[one.at] = ends[0].is_identity();
        if let Some((other, _)) = &other {
            answers[other.at] = ends[1].is_identity();
        }
    }
}

/// Verifies signatures, each with the table of its signer.
#[target_feature(enable = "avx2,fma")]
pub(super) fn verify_with(checks: &[(Check<'_>, &super::Table)], answers: &mut [bool]) {
    answers.fill(false);
    let claims: Vec<Claim> = checks.iter().enumerate().filter_map(|(at, (check, _))| Claim::new(at, check)).collect();
    let mut points = Vec::with_capacity(claims.len());
    for two in claims.chunks(2) {
        let steps = |claim: &Claim| claim.steps_with(&checks[claim.at].1.multiples);
        points.extend_from_slice(&ends(&steps(&two[0]), two.get(1).map(steps).as_deref())[..two.len()]);
    }
    for (claim, found) in claims.iter().zip(compress(&points)) {
        answers[claim.at] = found == claim.r;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use curve25519_dalek::{EdwardsPoint, constants::EIGHT_TORSION};
    use rand::{Rng as _, SeedableRng as _};
    use rand_chacha::ChaCha8Rng;

    /// Factors that no hash will give: long rows of equal bits, and quotients of every size in Euclid's algorithm.
    fn rare_factors() -> Vec<Scalar> {
        let powers = std::iter::successors(Some(Scalar::ONE), |power| Some(power + power)).take(253);
        powers.flat_map(|power| [power, power - Scalar::ONE, -power, (power + Scalar::ONE).invert()]).collect()
    }

    #[test]
    fn fractions_stand_for_their_number_modulo_the_order_of_the_whole_curve() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let scalar = |number: &Integer| Scalar::from_bytes_mod_order(integer::write(number));
        for k in rare_factors().into_iter().chain((0..10_000).map(|_| scalar(&rng.r#gen()))) {
            let number = integer::read(k.as_bytes());
            let two = integer::fractions(&number, &integer::product(&L, 8), 128);
            assert!(integer::length(&two[1].above) <= 128 && (two[0].below[0] | two[1].below[0]) & 1 == 1);
            for Fraction { above, below, is_negative } in two {
                assert!(integer::length(&below) <= 129, "{k:?}");
                assert_eq!(k * scalar(&below), if is_negative { -scalar(&above) } else { scalar(&above) });
                let low = if is_negative { above[0].wrapping_neg() } else { above[0] };
                assert_eq!(number[0].wrapping_mul(below[0]) % 8, low % 8);
            }
            assert!(k == Scalar::ZERO || k * scalar(&integer::inverse(&number, &L)) == Scalar::ONE);
        }
    }

    #[test]
    fn both_ways_find_the_librarys_point_for_rare_factors_and_keys_of_mixed_order() {
        #[target_feature(enable = "avx2,fma")]
        fn run() {
            let (mut rng, factors) = (ChaCha8Rng::seed_from_u64(2), rare_factors());
            for (k, s) in factors.iter().zip(factors.iter().rev()) {
                let a = EdwardsPoint::mul_base(&rng.r#gen::<u128>().into()) + EIGHT_TORSION[rng.gen_range(0..8)];
                let r = EdwardsPoint::vartime_double_scalar_mul_basepoint(k, &-a, s);
                // The point of order two is the one that any even factor would hide.
                let [key, r, beside] = [a, r, r + EIGHT_TORSION[4]].map(|point| integer::read(&point.compress().0));
                let claim = Claim { at: 0, key, r, s: integer::read(s.as_bytes()), k: integer::read(k.as_bytes()) };
                let points: Vec<Point> = decompress(&[key, r, beside]).into_iter().flatten().collect();
                let [right, wrong] = [1, 2].map(|at| Odd::of_two([points[0], points[at]]));
                let found = ends(&claim.steps(&right), Some(&claim.steps(&wrong)));
                assert!(found[0].is_identity() && !found[1].is_identity(), "{k:?}");
                let table = Table(Comb::new(&points[0]));
                assert_eq!(compress(&ends(&claim.steps_with(&table), None)), [r, [1, 0, 0, 0]], "{k:?}");
            }
        }
        if crate::kernel::skip_without("AVX2", super::super::Table::is_possible()) {
            return;
        }
        // SAFETY: where tables are possible, the processor has the features.
        unsafe { run() };
    }
}
