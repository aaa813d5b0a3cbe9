//! Points of the curve, with the four coordinates of one point in the four lanes.
//!
//! Doubling and adding each take two rounds of four products, so one signature alone fills the lanes. The formulas hold
//! for all points of the curve, those of small order too, and never make Z zero.

use super::{
    field::{Field, P, limbs, order, root_powers},
    integer::{self, Integer},
};
use std::arch::x86_64::*;

/// The constant d of the curve.
const D: Integer = [0x75eb_4dca_1359_78a3, 0x0070_0a4d_4141_d8ab, 0x8cc7_4079_7779_e898, 0x5203_6cee_2b6f_fe73];
/// A square root of -1.
const ROOT_OF_MINUS_ONE: Integer =
    [0xc4ee_1b27_4a0e_a0b0, 0x2f43_1806_ad2f_e478, 0x2b4d_0099_3dfb_d7a7, 0x2b83_2480_4fc1_df0b];
/// Each lane changes places with its neighbour.
const SWAP: i32 = order(1, 0, 3, 2);

/// X, Y, Z and T, with x = X/Z, y = Y/Z and xy = T/Z. Weight 1.
#[derive(Clone, Copy, Debug)]
pub(super) struct Point(Field);

/// A point in the form in which it is added: X - Y, X + Y, 2Z and 2dT, all times one factor. Weight 1.
#[derive(Clone, Copy, Debug)]
pub(super) struct Addend(Field);

/// One step on the way to a sum of multiples.
#[derive(Clone, Copy)]
pub(super) enum Step<'a> {
    Double,
    /// Adds a point, or with `true` subtracts it.
    Add(&'a Addend, bool),
}

impl Addend {
    /// The point or its negative, without a branch: the signs of digits cannot be predicted.
    #[target_feature(enable = "avx2,fma")]
    #[inline]
    fn signed(&self, is_negative: bool) -> Field {
        const WAYS: [([i64; 4], [f64; 4]); 2] = [([0, 2, 0, 2], [1.0; 4]), ([2, 0, 0, 2], [-1.0, -1.0, 1.0, -1.0])];
        let ([a, b, c, d], signs) = WAYS[usize::from(is_negative)];
        Field(limbs!(at => _mm256_permutevar_pd(self.0.0[at], _mm256_setr_epi64x(a, b, c, d)))).times(signs)
    }
}

impl Point {
    #[target_feature(enable = "avx2,fma")]
    pub(super) fn identity() -> Self {
        Self(Field::small([0, 1, 1, 0]))
    }

    /// No other point of the curve has y = 1.
    #[target_feature(enable = "avx2,fma")]
    pub(super) fn is_identity(&self) -> bool {
        self.0.lane(1) == self.0.lane(2)
    }

    /// X - Y, X + Y, Z and T. Weight 2.
    #[target_feature(enable = "avx2,fma")]
    #[inline]
    fn crossed(&self) -> Field {
        self.0.picked::<SWAP>().times_plus([-1.0, 1.0, 0.0, 0.0], &self.0)
    }

    #[target_feature(enable = "avx2,fma")]
    pub(super) fn addend(&self) -> Addend {
        // The constant d is -121,665 / 121,666.
        Addend(self.crossed().mul(&Field::small([121_666, 121_666, 2 * 121_666, -2 * 121_665])))
    }

    /// The first round of a step. It finds the new x as E/G and y as H/F, and returns the factors of EF, GH, FG and EH.
    #[target_feature(enable = "avx2,fma")]
    #[inline]
    fn factors(&self, step: Step<'_>) -> [Field; 2] {
        if let Step::Add(addend, is_negative) = step {
            let products = self.crossed().mul(&addend.signed(is_negative));
            // All have weight 2.
            let ehgf = products.times_plus([-1.0, 1.0, 1.0, -1.0], &products.picked::<SWAP>());
            return [ehgf.picked::<{ order(0, 1, 2, 0) }>(), ehgf.picked::<{ order(3, 2, 3, 1) }>()];
        }
        let xyxy = self.0.picked::<{ order(0, 1, 0, 1) }>();
        let sums = xyxy.plus(&xyxy.picked::<SWAP>());
        let squares = Field(limbs!(at => _mm256_blend_pd::<0b1000>(self.0.0[at], sums.0[at]))).square();
        // G = YY - XX and H = YY + XX have weight 2, F = 2ZZ - G has 4, and E = (X + Y)^2 - H has 3.
        let ghgh =
            squares.times_plus([-1.0, 1.0, -1.0, 1.0], &squares.picked::<SWAP>()).picked::<{ order(0, 1, 0, 1) }>();
        let ghfe = ghgh.times_plus([1.0, 1.0, -1.0, -1.0], &squares.times([0.0, 0.0, 2.0, 1.0]));
        [ghfe.picked::<{ order(3, 1, 2, 3) }>(), ghfe.picked::<{ order(2, 0, 0, 1) }>()]
    }

    #[target_feature(enable = "avx2,fma")]
    pub(super) fn after(&self, step: Step<'_>) -> Self {
        let [left, right] = self.factors(step);
        Self(left.mul(&right))
    }
}

/// Takes two points through their steps. They take turns round by round, so that the processor has other work while a
/// round waits for the one before.
#[target_feature(enable = "avx2,fma")]
pub(super) fn walk(points: &mut [Point; 2], steps: [&[Step<'_>]; 2]) {
    for (one, other) in steps[0].iter().zip(steps[1]) {
        let (one, other) = (points[0].factors(*one), points[1].factors(*other));
        points[0] = Point(one[0].mul(&one[1]));
        points[1] = Point(other[0].mul(&other[1]));
    }
    let both = steps[0].len().min(steps[1].len());
    for (point, steps) in points.iter_mut().zip(steps) {
        for step in &steps[both..] {
            *point = point.after(*step);
        }
    }
}

/// Decodes points, one in each lane; `None` for what is not on the curve. Like the library, it accepts a y that is not
/// below the modulus, and a sign bit for x = 0.
#[target_feature(enable = "avx2,fma")]
pub(super) fn decompress(encoded: &[Integer]) -> Vec<Option<Point>> {
    let (one, d, turn) = (Field::small([1; 4]), Field::new(&[D; 4]), Field::new(&[ROOT_OF_MINUS_ONE; 4]));
    let (mut parts, mut products) = (Vec::new(), Vec::new());
    for four in encoded.chunks(4) {
        let y = Field::new(&std::array::from_fn(|lane| four.get(lane).copied().unwrap_or_default()));
        let square = y.mul(&y);
        let (u, v) = (one.times_plus([-1.0; 4], &square), square.mul(&d).plus(&one));
        products.push(u.mul(&v));
        parts.push((four, y, u, v));
    }
    let mut points = Vec::with_capacity(encoded.len());
    for ((four, y, u, v), power) in parts.iter().zip(root_powers(&products)) {
        // If u/v has a root, it is u (uv)^((p-5)/8), or that times the root of -1.
        let x = u.mul(&power);
        let (found, turned) = (x.mul(&x).mul(v), x.mul(&turn));
        let roots = [(u.times_plus([-1.0; 4], &found), x, x.mul(y)), (u.plus(&found), turned, turned.mul(y))];
        for (lane, encoded) in four.iter().enumerate() {
            points.push(roots.iter().find(|(miss, ..)| miss.lane(lane) == [0; 4]).map(|(_, x, t)| {
                let sign = if x.lane(lane)[0] & 1 == encoded[3] >> 63 { 1.0 } else { -1.0 };
                Point(Field::of_lane(lane, [x, y, &one, t]).times([sign, 1.0, 1.0, sign]))
            }));
        }
    }
    points
}

/// The canonical encodings of points. One inversion serves them all: that of the product of their Z.
#[target_feature(enable = "avx2,fma")]
pub(super) fn compress(points: &[Point]) -> Vec<Integer> {
    const Z: i32 = order(2, 2, 2, 2);
    let (mut scaled, mut product) = (Vec::with_capacity(points.len()), Field::small([1; 4]));
    for point in points {
        let next = point.0.mul(&product);
        product = next.picked::<Z>();
        scaled.push(next);
    }
    let mut inverse = Field::new(&[integer::inverse(&product.lane(0), &P); 4]);
    let mut encoded = vec![[0; 4]; points.len()];
    for ((point, scaled), encoded) in points.iter().zip(&scaled).zip(&mut encoded).rev() {
        let plain = scaled.mul(&inverse);
        inverse = inverse.mul(&point.0.picked::<Z>());
        *encoded = plain.lane(1);
        encoded[3] |= plain.lane(0)[0] << 63;
    }
    encoded
}
