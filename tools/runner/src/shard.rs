//! Splits seeds or planned runs among machines.

use serde::{Deserialize, Serialize};
use std::{
    fmt,
    hash::{DefaultHasher, Hash, Hasher as _},
    ops::Range,
    str::FromStr,
};

/// The most shards. A merge lists the missing ones.
pub(crate) const SHARDS_MAX: u32 = 10_000;

/// One of several equal parts, counted from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shard {
    pub(crate) index: u32,
    pub(crate) count: u32,
}

impl Shard {
    /// Whether a piece of work belongs to this shard. Every machine with the same build agrees.
    pub(crate) fn owns(self, work: impl Hash) -> bool {
        let mut hasher = DefaultHasher::new();
        work.hash(&mut hasher);
        hasher.finish() % u64::from(self.count) + 1 == u64::from(self.index)
    }

    /// Every shard of the same split, in order.
    pub fn siblings(self) -> impl Iterator<Item = Self> {
        (1..=self.count).map(move |index| Self { index, ..self })
    }

    /// Its part of the seeds. It is empty if there are more shards than seeds.
    pub fn seed_range(self, seeds: &Range<u64>) -> Range<u64> {
        let length = u128::from(seeds.end - seeds.start);
        let border = |index: u32| seeds.start + (length * u128::from(index) / u128::from(self.count)) as u64;
        border(self.index - 1)..border(self.index)
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let numbers = text
            .split_once('/')
            .and_then(|(index, count)| index.parse().ok().zip(count.parse().ok()));
        match numbers {
            Some((index, count)) if (1..=count).contains(&index) && count <= SHARDS_MAX => Ok(Self { index, count }),
            _ => Err(format!(
                "write a shard as 2/8, counting from 1, with at most {SHARDS_MAX} shards"
            )),
        }
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.index, self.count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_cover_every_seed_once() {
        for (seeds, count) in [(0..50, 8), (7..10, 5), (u64::MAX - 9..u64::MAX, 3)] {
            let covered: Vec<u64> = (1..=count)
                .flat_map(|index| Shard { index, count }.seed_range(&seeds))
                .collect();
            assert_eq!(covered, seeds.collect::<Vec<_>>());
        }
        for work in 0..20 {
            assert_eq!(
                (1..=3)
                    .filter(|index| Shard {
                        index: *index,
                        count: 3
                    }
                    .owns(work))
                    .count(),
                1
            );
        }
        for wrong in ["0/8", "9/8", "2", "a/b", "1/0", "1/10001", "-1/2"] {
            assert!(wrong.parse::<Shard>().is_err(), "{wrong}");
        }
    }
}
