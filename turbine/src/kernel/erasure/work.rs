//! What the SIMD backends compute, one column of strips at a time.

use super::{COUNT, Shards, strip::Strip, transform};

/// Bytes of the longest strip.
const STRIP_MAX: usize = 64;

/// What to compute from 32 shards.
pub(super) enum Work {
    /// All code shards from all data shards.
    Encode,
    /// All data shards from all code shards.
    Decode,
    /// Some shards, each as a sum of all 32 with these factors.
    Weigh(Vec<[u8; COUNT]>),
}

impl Work {
    /// The cheapest way to compute the wanted shards from the known ones.
    pub(super) fn of(known: &[u8; COUNT], wanted: &[u8]) -> Self {
        let is_half =
            |places: &[u8], first: usize| places.iter().map(|place| usize::from(*place)).eq(first..first + COUNT);
        if is_half(known, 0) && is_half(wanted, COUNT) {
            Self::Encode
        } else if is_half(known, COUNT) && is_half(wanted, 0) {
            Self::Decode
        } else {
            Self::Weigh(transform::weights(known, wanted))
        }
    }

    #[inline(always)]
    pub(super) fn run<S: Strip>(&self, shards: &mut Shards<'_, '_>) {
        let length = shards.from[0].len();
        let whole = length - length % S::BYTES;
        for at in (0..whole).step_by(S::BYTES) {
            let mut column = shards.from.map(|shard| S::load(&shard[at..]));
            self.step(&mut column, |place, value| value.store(&mut shards.into[place][at..]));
        }
        if whole < length {
            let mut rest = [0; STRIP_MAX];
            let mut column = shards.from.map(|shard| {
                rest[..length - whole].copy_from_slice(&shard[whole..]);
                S::load(&rest)
            });
            self.step(&mut column, |place, value| {
                value.store(&mut rest);
                shards.into[place][whole..].copy_from_slice(&rest[..length - whole]);
            });
        }
    }

    #[inline(always)]
    fn step<S: Strip>(&self, column: &mut [S; COUNT], mut write: impl FnMut(usize, S)) {
        let Self::Weigh(rows) = self else {
            if matches!(self, Self::Encode) {
                transform::encode(column)
            } else {
                transform::decode(column)
            }
            return column.iter().enumerate().for_each(|(place, value)| write(place, *value));
        };
        for (place, row) in rows.iter().enumerate() {
            let mut sum = S::zero();
            for (value, factor) in column.iter().zip(row) {
                sum = sum.xor(value.times(*factor));
            }
            write(place, sum);
        }
    }
}
