//! Whole numbers of 256 bits, and Euclid's algorithm on them. It takes a time that depends on them: all are public.

/// Four words, the lowest first. Arithmetic wraps around.
pub(super) type Integer = [u64; 4];

#[inline]
pub(super) fn read(bytes: &[u8; 32]) -> Integer {
    std::array::from_fn(|at| u64::from_le_bytes(bytes.as_chunks().0[at]))
}

#[inline]
pub(super) fn write(number: &Integer) -> [u8; 32] {
    number.map(u64::to_le_bytes).as_flattened().try_into().expect("four times eight bytes")
}

/// The 64 bits from `bit` on.
#[inline]
pub(super) fn word_at(number: &Integer, bit: usize) -> u64 {
    let word = |at: usize| u128::from(number.get(at).copied().unwrap_or(0));
    ((word(bit / 64 + 1) << 64 | word(bit / 64)) >> (bit % 64)) as u64
}

/// The number of bits without leading zeros.
#[inline]
pub(super) fn length(number: &Integer) -> usize {
    number.iter().rposition(|word| *word != 0).map_or(0, |at| 64 * at + 64 - number[at].leading_zeros() as usize)
}

#[inline]
pub(super) fn is_below(a: &Integer, b: &Integer) -> bool {
    a.iter().rev().lt(b.iter().rev())
}

#[inline]
pub(super) fn sum(a: &Integer, b: &Integer) -> Integer {
    let (mut words, mut carry) = ([0; 4], false);
    for at in 0..4 {
        (words[at], carry) = a[at].carrying_add(b[at], carry);
    }
    words
}

#[inline]
pub(super) fn difference(a: &Integer, b: &Integer) -> Integer {
    let (mut words, mut borrow) = ([0; 4], false);
    for at in 0..4 {
        (words[at], borrow) = a[at].borrowing_sub(b[at], borrow);
    }
    words
}

#[inline]
pub(super) fn product(a: &Integer, factor: u64) -> Integer {
    let (mut words, mut carry) = ([0; 4], 0);
    for at in 0..4 {
        (words[at], carry) = a[at].carrying_mul(factor, carry);
    }
    words
}

/// A number as a fraction: times `below` it is `above`, or the negative of that, modulo a modulus.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Fraction {
    pub(super) above: Integer,
    pub(super) below: Integer,
    pub(super) is_negative: bool,
}

/// Runs Euclid's algorithm on a modulus and a number below it until a remainder has at most `bits` bits, and returns
/// the last two remainders as numerators of fractions for the number. The denominators have no common divisor, and
/// neither is larger than the modulus divided by the first numerator.
pub(super) fn fractions(number: &Integer, modulus: &Integer, bits: usize) -> [Fraction; 2] {
    let mut pair = [
        Fraction { above: *modulus, below: [0; 4], is_negative: true },
        Fraction { above: *number, below: [1, 0, 0, 0], is_negative: false },
    ];
    while length(&pair[1].above) > bits {
        pair = many_steps(&pair, bits).unwrap_or_else(|| one_step(&pair));
    }
    pair
}

/// All the steps whose quotients the leading 64 bits decide. `None` if they decide none.
fn many_steps([first, second]: &[Fraction; 2], bits: usize) -> Option<[Fraction; 2]> {
    let cut = length(&first.above).saturating_sub(64);
    let (mut a, mut b) = (word_at(&first.above, cut), word_at(&second.above, cut));
    // How many times the first and the second numerator are in `a` and `b`; their signs alternate. None of these
    // outgrows the first `a`.
    let (mut in_a, mut in_b, mut steps) = ([1_u64, 0], [0_u64, 1], 0_u32);
    let floor = 1 << bits.saturating_sub(cut);
    while b >= floor {
        let (quotient, rest) = (a / b, a % b);
        let next = |at: usize| in_a[at].wrapping_add(quotient.wrapping_mul(in_b[at]));
        let in_rest = [next(0), next(1)];
        // The bits that were cut off move a value by less than its larger factor. The quotient is right if even then
        // the rest lies between zero and the divisor.
        if cut > 0 && (rest < in_rest[1] || b - rest < in_rest[1].saturating_add(in_b[1])) {
            break;
        }
        (a, b, in_a, in_b, steps) = (b, rest, in_b, in_rest, steps + 1);
    }
    let combined = |[x, y]: [u64; 2], is_turned: bool| {
        let (one, other) = (product(&first.above, x), product(&second.above, y));
        Fraction {
            above: if is_turned { difference(&other, &one) } else { difference(&one, &other) },
            below: sum(&product(&first.below, x), &product(&second.below, y)),
            is_negative: first.is_negative != is_turned,
        }
    };
    (steps > 0).then(|| [combined(in_a, steps % 2 == 1), combined(in_b, steps % 2 == 0)])
}

/// One step by long division, for a quotient of any size.
fn one_step(&[mut rest, divisor]: &[Fraction; 2]) -> [Fraction; 2] {
    for bit in (0..=length(&rest.above) - length(&divisor.above)).rev() {
        let shifted = |number: &Integer| {
            let mut words = [0; 4];
            words[bit / 64..].copy_from_slice(&number[..4 - bit / 64]);
            product(&words, 1 << (bit % 64))
        };
        if !is_below(&rest.above, &shifted(&divisor.above)) {
            rest.above = difference(&rest.above, &shifted(&divisor.above));
            rest.below = sum(&rest.below, &shifted(&divisor.below));
        }
    }
    [divisor, rest]
}

/// The inverse of a number from 1 to `prime` - 1.
pub(super) fn inverse(number: &Integer, prime: &Integer) -> Integer {
    let [_, one] = fractions(number, prime, 1);
    if one.is_negative { difference(prime, &one.below) } else { one.below }
}
