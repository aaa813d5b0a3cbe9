//! The bitmap that says which ranks signed a certificate.

use super::{DecodeError, Rank};
use crate::read::Reader;

/// Base-3 digits in a byte.
const DIGITS: usize = 5;

/// The ranks behind an aggregate signature, in ascending order.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Signers {
    /// How many ranks the bitmap covers.
    length: u16,
    plain: Vec<Rank>,
    /// `None` if the bitmap has one bit for each rank, and so no room for fallback votes.
    fallback: Option<Vec<Rank>>,
}

impl Signers {
    /// The shortest bitmap with these ranks.
    ///
    /// # Panics
    /// If a list is not ascending, or a rank is in both.
    #[must_use]
    pub fn new(plain: Vec<Rank>, fallback: Vec<Rank>) -> Self {
        assert!(plain.is_sorted() && fallback.is_sorted(), "ranks are in order");
        assert!(
            fallback.iter().all(|rank| plain.binary_search(rank).is_err()),
            "a rank signs once"
        );
        let length = plain.last().max(fallback.last()).map_or(0, |last| last + 1);
        Self {
            length,
            plain,
            fallback: Some(fallback).filter(|ranks| !ranks.is_empty()),
        }
    }

    /// The ranks that cast the plain vote.
    #[must_use]
    pub fn plain(&self) -> &[Rank] {
        &self.plain
    }

    /// The ranks that cast the fallback vote, if the bitmap can express that.
    #[must_use]
    pub fn fallback(&self) -> Option<&[Rank]> {
        self.fallback.as_deref()
    }

    /// Every rank that signed.
    pub fn all(&self) -> impl Iterator<Item = Rank> {
        self.plain.iter().chain(self.fallback.iter().flatten()).copied()
    }

    pub(super) const fn length(&self) -> usize {
        self.length as usize
    }

    /// The bytes of `solana-signer-store`.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let (per_byte, base) = if self.fallback.is_some() {
            (DIGITS, 3_u8)
        } else {
            (8, 2)
        };
        let mut data = vec![0; self.length().div_ceil(per_byte)];
        for (digit, ranks) in [(1, &self.plain[..]), (2, self.fallback().unwrap_or_default())] {
            for rank in ranks.iter().map(|rank| usize::from(*rank)) {
                data[rank / per_byte] += digit * base.pow((rank % per_byte) as u32);
            }
        }
        [
            &[u8::from(self.fallback.is_some())],
            &self.length.to_le_bytes()[..],
            &data,
        ]
        .concat()
    }

    /// Reads a whole bitmap.
    ///
    /// # Errors
    /// If its kind is unknown, or its size does not fit its number of ranks.
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader::new(bytes);
        let has_fallback = reader.flag().map_err(|_| DecodeError::Bitmap)?;
        let length = reader.u16()?;
        let data = reader.rest();
        let (per_byte, base) = if has_fallback { (DIGITS, 3_u8) } else { (8, 2) };
        if data.len() != usize::from(length).div_ceil(per_byte) {
            return Err(DecodeError::Bitmap);
        }
        let digit = |rank: usize| data[rank / per_byte] / base.pow((rank % per_byte) as u32) % base;
        let with = |wanted: u8| (0..length).filter(|rank| digit(usize::from(*rank)) == wanted).collect();
        Ok(Self {
            length,
            plain: with(1),
            fallback: has_fallback.then(|| with(2)),
        })
    }
}
