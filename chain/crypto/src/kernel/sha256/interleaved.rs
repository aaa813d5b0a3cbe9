//! SHA-256 with the SHA instructions, on several messages in turn.
//!
//! Each pair of rounds needs the result of the pair before, so one message leaves the unit idle for half of the time or
//! more. The rounds of other messages fill the gaps.

use super::{
    BLOCK, DIGEST,
    rounds::{K, START},
};
use std::arch::x86_64::*;

/// The eight words as the instructions want them: F, E, B, A and H, G, D, C.
type State = [__m128i; 2];

#[target_feature(enable = "sha,sse4.1")]
#[inline]
fn vector([a, b, c, d]: [u32; 4]) -> __m128i {
    _mm_setr_epi32(a.cast_signed(), b.cast_signed(), c.cast_signed(), d.cast_signed())
}

#[target_feature(enable = "sha,sse4.1")]
#[inline]
fn start() -> State {
    let [a, b, c, d, e, f, g, h] = START;
    [vector([f, e, b, a]), vector([h, g, d, c])]
}

/// The words of a state from A to H.
#[target_feature(enable = "sha,sse4.1")]
#[inline]
fn in_order([feba, hgdc]: State) -> [__m128i; 2] {
    [
        _mm_shuffle_epi32::<0xb1>(_mm_unpackhi_epi64(feba, hgdc)),
        _mm_shuffle_epi32::<0xb1>(_mm_unpacklo_epi64(feba, hgdc)),
    ]
}

/// Reverses the bytes of each word.
#[target_feature(enable = "sha,sse4.1")]
#[inline]
fn turned(words: __m128i) -> __m128i {
    _mm_shuffle_epi8(words, vector([0x0001_0203, 0x0405_0607, 0x0809_0a0b, 0x0c0d_0e0f]))
}

/// The four words from byte `16 * at` on.
#[target_feature(enable = "sha,sse4.1")]
#[inline]
fn read(bytes: &[u8], at: usize) -> __m128i {
    // SAFETY: a vector register is sixteen bytes, of any value.
    turned(unsafe { std::mem::transmute::<[u8; 16], __m128i>(bytes.as_chunks().0[at]) })
}

#[target_feature(enable = "sha,sse4.1")]
#[inline]
fn write([first, second]: [__m128i; 2]) -> [u8; DIGEST] {
    // SAFETY: as above.
    unsafe { std::mem::transmute::<[__m128i; 2], [u8; DIGEST]>([turned(first), turned(second)]) }
}

/// Rounds `4 * four` to `4 * four + 3`, and the words that take the place of the four used.
#[target_feature(enable = "sha,sse4.1")]
#[inline]
fn four_rounds(four: usize, state: &mut State, words: &mut [__m128i; 4]) {
    let [a, b, c, d] = *words;
    let keyed = _mm_add_epi32(a, vector(K.as_chunks().0[four]));
    state[1] = _mm_sha256rnds2_epu32(state[1], state[0], keyed);
    state[0] = _mm_sha256rnds2_epu32(state[0], state[1], _mm_shuffle_epi32::<0x0e>(keyed));
    *words = [
        b,
        c,
        d,
        _mm_sha256msg2_epu32(_mm_add_epi32(_mm_sha256msg1_epu32(a, b), _mm_alignr_epi8::<4>(d, c)), d),
    ];
}

/// Updates each state with its block. The rounds are written out in the caller, so that the words stay in registers and
/// those that no round uses are not computed.
macro_rules! compress {
    ($states:ident, $blocks:ident) => {
        compress!($states, $blocks; 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15)
    };
    ($states:ident, $blocks:ident; $($four:literal)+) => {{
        let before = $states;
        $(for lane in 0..LANES {
            four_rounds($four, &mut $states[lane], &mut $blocks[lane]);
        })+
        for (state, before) in $states.iter_mut().zip(&before) {
            *state = [_mm_add_epi32(state[0], before[0]), _mm_add_epi32(state[1], before[1])];
        }
    }};
}

/// Hashes each hash `times` times, each time hashing the previous hash.
#[target_feature(enable = "sha,sse4.1")]
pub(super) fn chains<const LANES: usize>(hashes: &mut [[u32; LANES]; 8], times: u64) {
    let four = |from: usize, lane: usize| vector(std::array::from_fn(|at| hashes[from + at][lane]));
    let mut words: [_; LANES] = std::array::from_fn(|lane| [four(0, lane), four(4, lane)]);
    for _ in 0..times {
        let mut states = [start(); LANES];
        let mut blocks = [[vector([0; 4]); 4]; LANES];
        for lane in 0..LANES {
            blocks[lane] = [
                words[lane][0],
                words[lane][1],
                vector([1 << 31, 0, 0, 0]),
                vector([0, 0, 0, 256]),
            ];
        }
        compress!(states, blocks);
        for lane in 0..LANES {
            words[lane] = in_order(states[lane]);
        }
    }
    for (lane, words) in words.into_iter().enumerate() {
        super::put(hashes, lane, &write(words));
    }
}

/// Updates each state with as many blocks as the first one has.
#[target_feature(enable = "sha,sse4.1")]
fn absorb<const LANES: usize>(mut states: [State; LANES], padded: [&[[u8; BLOCK]]; LANES]) -> [State; LANES] {
    for at in 0..padded[0].len() {
        let mut blocks = [[vector([0; 4]); 4]; LANES];
        for (block, padded) in blocks.iter_mut().zip(&padded) {
            let bytes = &padded[at];
            *block = [read(bytes, 0), read(bytes, 1), read(bytes, 2), read(bytes, 3)];
        }
        compress!(states, blocks);
    }
    states
}

/// The digests of two padded messages of any lengths.
#[target_feature(enable = "sha,sse4.1")]
pub(super) fn digests(padded: [&[[u8; BLOCK]]; 2]) -> [[u8; DIGEST]; 2] {
    let both = padded[0].len().min(padded[1].len());
    let mut states = absorb([start(); 2], [&padded[0][..both], &padded[1][..both]]);
    for (state, padded) in states.iter_mut().zip(padded) {
        if padded.len() > both {
            [*state] = absorb([*state], [&padded[both..]]);
        }
    }
    [write(in_order(states[0])), write(in_order(states[1]))]
}
