//! A set of voters, by their numbers.

/// The most voters that the checker can count.
pub(crate) const MAX_VOTERS: usize = 256;

/// One bit for each voter.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Voters([u64; MAX_VOTERS / 64]);

impl Voters {
    pub(super) const fn insert(&mut self, voter: usize) {
        self.0[voter / 64] |= 1 << (voter % 64);
    }

    pub(super) const fn contains(&self, voter: usize) -> bool {
        self.0[voter / 64] >> (voter % 64) & 1 == 1
    }
}

impl FromIterator<usize> for Voters {
    fn from_iter<I: IntoIterator<Item = usize>>(voters: I) -> Self {
        let mut set = Self::default();
        voters.into_iter().for_each(|voter| set.insert(voter));
        set
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_voter_has_a_bit_of_its_own() {
        for voter in 0..MAX_VOTERS {
            assert!((0..MAX_VOTERS).all(|other| Voters::from_iter([voter]).contains(other) == (other == voter)));
        }
    }
}
