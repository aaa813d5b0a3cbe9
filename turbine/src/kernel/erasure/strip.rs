//! A strip: a few adjacent bytes of one shard, and the operations that the code needs on them.

/// The bytes that one step works on.
pub(super) trait Strip: Copy {
    const BYTES: usize;
    fn zero() -> Self;
    /// Reads the first bytes of a longer slice.
    fn load(from: &[u8]) -> Self;
    /// Writes the strip to the start of a longer slice.
    fn store(self, into: &mut [u8]);
    /// The sum, which is also the difference.
    fn xor(self, other: Self) -> Self;
    /// The product of each byte with a factor.
    fn times(self, factor: u8) -> Self;
}
