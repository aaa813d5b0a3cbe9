//! Tables of the multiples of a point, and the digits of a factor that pick from them.

use super::{
    integer::{self, Integer},
    point::{Addend, Point, Step, walk},
};

/// A comb reads a factor as eight rows of so many bits, column by column, and doubles once for each column.
pub(super) const COLUMNS: usize = 32;
const ROWS: usize = 8;

/// The multiples of a point that is multiplied often. One addition takes in `TEETH` rows of a column, which must divide
/// the number of rows.
///
/// An odd factor is a sum of all powers of two up to 2^255, each added or subtracted. A column's sum and its negative
/// then share an entry, which halves the table. An even factor is made odd by adding one, and not the order of the
/// group, which would be wrong for a point with a part of small order.
#[derive(Debug)]
pub(super) struct Comb<const TEETH: usize> {
    /// For each group of rows, their sums with the last row added and all signs for the others.
    sums: Vec<Addend>,
    point: Addend,
}

impl<const TEETH: usize> Comb<TEETH> {
    const SIGNS: usize = 1 << (TEETH - 1);

    #[target_feature(enable = "avx2,fma")]
    pub(super) fn new(point: &Point) -> Self {
        let mut rows = [*point; ROWS];
        for row in 1..ROWS {
            rows[row] = (0..COLUMNS).fold(rows[row - 1], |point, _| point.after(Step::Double));
        }
        let mut sums = Vec::with_capacity(ROWS / TEETH * Self::SIGNS);
        for group in rows.chunks(TEETH) {
            let mut points = vec![group[TEETH - 1]];
            for row in &group[..TEETH - 1] {
                let row = row.addend();
                for at in 0..points.len() {
                    points.push(points[at].after(Step::Add(&row, false)));
                    points[at] = points[at].after(Step::Add(&row, true));
                }
            }
            sums.extend(points.iter().map(|point| point.addend()));
        }
        Self { sums, point: point.addend() }
    }

    /// Appends the steps that add one column of a factor, or subtract it.
    #[inline]
    pub(super) fn add<'a>(&'a self, factor: &Columns, column: usize, steps: &mut Vec<Step<'a>>) {
        for group in 0..ROWS / TEETH {
            let signs = usize::from(factor.signs[column]) >> (group * TEETH);
            let is_negative = signs & Self::SIGNS == 0;
            let entry = (signs ^ usize::from(is_negative).wrapping_neg()) % Self::SIGNS;
            steps.push(Step::Add(&self.sums[group * Self::SIGNS + entry], is_negative != factor.is_negative));
        }
        if column == 0 && factor.is_even {
            steps.push(Step::Add(&self.point, !factor.is_negative));
        }
    }
}

/// A factor as a comb reads it.
pub(super) struct Columns {
    /// A bit for each row, set where its power of two is added.
    signs: [u8; COLUMNS],
    is_even: bool,
    is_negative: bool,
}

impl Columns {
    #[target_feature(enable = "avx2,fma")]
    pub(super) fn new(factor: &Integer, is_negative: bool) -> Self {
        // Bits b that stand for 2b - 1 make 2n - (2^256 - 1) of a number n, so n is half the factor plus 2^255.
        let mut signs = [0; COLUMNS];
        for row in 0..ROWS {
            let bits = integer::word_at(factor, row * COLUMNS + 1) as u32;
            for (column, signs) in signs.iter_mut().enumerate() {
                *signs |= u8::from(bits & 1 << column != 0) << row;
            }
        }
        signs[COLUMNS - 1] |= 1 << (ROWS - 1);
        Self { signs, is_even: factor[0] & 1 == 0, is_negative }
    }
}

/// The multiples of a point that is multiplied once: 1, 3, 5 and so on to 15 times.
pub(super) struct Odd([Addend; 8]);

impl Odd {
    #[target_feature(enable = "avx2,fma")]
    pub(super) fn of_two(mut points: [Point; 2]) -> [Self; 2] {
        let mut twice = points;
        walk(&mut twice, [&[Step::Double]; 2]);
        let twice = [twice[0].addend(), twice[1].addend()];
        let mut tables = [Self([points[0].addend(); 8]), Self([points[1].addend(); 8])];
        for at in 1..8 {
            walk(&mut points, [&[Step::Add(&twice[0], false)], &[Step::Add(&twice[1], false)]]);
            (tables[0].0[at], tables[1].0[at]) = (points[0].addend(), points[1].addend());
        }
        tables
    }

    /// Appends the step that adds one of the [`digits`], unless it is zero.
    #[inline]
    pub(super) fn add<'a>(&'a self, digit: i8, steps: &mut Vec<Step<'a>>) {
        // Taking a step back costs less than a branch that cannot be predicted.
        steps.push(Step::Add(&self.0[usize::from(digit.unsigned_abs() / 2)], digit < 0));
        steps.truncate(steps.len() - usize::from(digit == 0));
    }
}

/// A factor below 2^255, or its negative, with a digit for each power of two: zero, or for about one in six an odd
/// number from -15 to 15. It has at most one digit more than it has bits.
pub(super) fn digits(factor: &Integer, is_negative: bool) -> [i8; 256] {
    let (mut digits, mut at, mut carry) = ([0; 256], 0, 0);
    let length = integer::length(factor);
    while at <= length {
        let word = integer::word_at(factor, at).wrapping_add(carry);
        let zeros = word.trailing_zeros() as usize;
        if zeros >= 32 {
            at += 32;
            continue;
        }
        let digit = ((word >> zeros) as i8) << 3 >> 3;
        digits[at + zeros] = if is_negative { -digit } else { digit };
        (at, carry) = (at + zeros + 5, u64::from(digit < 0));
    }
    digits
}
