//! The simulator's own released faults. `world.rs` in this folder implements them.

/// A fault for [`Host::fault`](crate::Host::fault). Prefer [`World::act`](crate::World::act) with a
/// [`sundog_faults::Fault`], which runs the same code as a localnet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The block's first entry has the wrong hash.
    WrongEntryHash,
    /// One tick is missing from the block.
    WrongTickCount,
    /// An entry with a correct hash contains a transaction whose fee payer cannot pay.
    InvalidTransaction,
    /// The leader makes several valid blocks, and [`Host::versions`](crate::Host::versions) says which node gets which.
    /// The leader keeps the first, and each of the others has an extra transfer. By default there are two, and nodes
    /// with odd numbers get the second.
    TwoVersions,
    /// The coding shreds of the block's last FEC set are validly signed garbage.
    NotDecodable,
    /// Whenever the node sends a shred, it also sends ten copies and ten forgeries to every other node. Unlike the other
    /// faults, this one applies in every slot.
    Floods,
}
