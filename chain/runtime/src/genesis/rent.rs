//! The rent that a genesis starts with.

use solana_rent::Rent;

/// The rent parameters of Agave's genesis. A bank turns them into 6,960 lamports per byte without a threshold, which is
/// the same minimum (protocol/banks.md#fees).
pub(super) fn genesis_rent() -> Rent {
    rent(3_480, 2.0)
}

/// The fewest lamports that an account with so many bytes of data must have.
#[must_use]
pub fn minimum_lamports(bytes: usize) -> u64 {
    genesis_rent().minimum_balance(bytes)
}

/// The SDK deprecates the threshold and the burn percentage, but a genesis still encodes them.
pub(super) fn rent(lamports_per_byte: u64, threshold: f64) -> Rent {
    let bytes = bincode::serialize(&(lamports_per_byte, threshold, 50_u8)).expect("plain numbers always encode");
    bincode::deserialize(&bytes).expect("rent has three numbers")
}
