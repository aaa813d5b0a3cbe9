//! Released paths of modules that have moved.

pub use crate::filter::prehashed;

pub mod ancestry {
    pub use crate::repair::ancestry::{ANSWERED_WITHIN, QUERIES_MAX, SAMPLE};
}

pub mod announced {
    pub use crate::repair::announced::{PEERS_PER_SLOT, SLOTS_MAX};
    use sundog_types::{Pubkey, Slot};

    /// An estimate of the most memory that announcements take.
    pub const ANNOUNCED_BYTES_MAX: usize = SLOTS_MAX as usize
        * (PEERS_PER_SLOT * size_of::<(u64, Pubkey)>() + 2 * size_of::<(Slot, Vec<(u64, Pubkey)>)>());
}

pub mod arrivals {
    pub use crate::window::arrivals::ARRIVALS_BYTES_MAX;
}

pub mod block {
    pub use crate::Status;
}

pub mod checks {
    pub use crate::config::WAITING_MAX;
    pub use crate::sigverify::{CHECKS_MAX, VERIFIED_MAX};
}

pub mod decoding {
    pub use crate::window::recovery::DECODING_MAX;
}

pub mod effect {
    pub use crate::{
        DeadReason, DuplicateReason, Effect, EpochInfo, Input, RepairKind, Route, SendKind, Sender, VerifyItem,
    };
}

pub mod gather {
    pub use super::{decoding, proof};
    pub use crate::config::{MARKS_MAX, SETS_MAX, SLOTS_MAX};
    pub use crate::window::{arrivals, block, choice, timeline};
}

pub mod pace {
    pub use crate::repair::pace::{PAUSE, PAUSE_MAX};
}

pub mod peers {
    pub use crate::repair::peers::{FAST, PEERS_MAX, RELIABLE, RepairPeer, SILENT};

    /// The former limit on slots with peers that serve another block.
    pub const STRAYS_MAX: usize = 2_048;
}

pub mod pin {
    pub use crate::window::choice::CHOICES_MAX as PINS_MAX;
}

pub mod proof {
    pub use crate::window::duplicate_proof::{
        NoProof, PROOF_BYTES_MAX, ProofError, ProofKind, conflicts, decode, encode,
    };
}

pub mod quota {
    /// The most requesters with a quota of their own.
    pub const SHARES_MAX: usize = 4_096;
}

pub mod recover {
    pub use crate::{Codec, RecoverError, RecoverJob};
}

pub mod relay {
    pub use crate::sigverify::{RELAY_WAITING_MAX, RELAYS_MAX};
}

pub mod repair_wire {
    pub use crate::compat::repair::RequestFault;
    pub use crate::repair::wire::{
        ANCESTORS_MAX, AncestorHashes, Ask, ORPHAN_ANSWERS, PING_RESPONSE_BYTES, Packet, REQUEST_BYTES_MIN, Request,
        TIMESTAMP_SLACK_MS, encode_shred_response, split_shred_response,
    };
    pub use sundog_types::ping::{Ping, Pong, pong_hash};
}

pub mod serve {
    use crate::serve_repair as serve;
    pub use crate::serve_repair::{READS_MAX, STAKED_MAX, Serve, ServedKind, ShredSource};

    /// [`serve::CHECKS_EACH`] as a `u64`.
    pub const CHECKS_EACH: u64 = serve::CHECKS_EACH as u64;
    /// [`serve::CHECKS_PER_SECOND`] as a `u64`.
    pub const CHECKS_PER_SECOND: u64 = serve::CHECKS_PER_SECOND as u64;
    /// [`serve::SERVED_BYTES_EACH`] as a `u64`.
    pub const SERVED_BYTES_EACH: u64 = serve::SERVED_BYTES_EACH as u64;
    /// [`serve::SERVED_BYTES_PER_SECOND`] as a `u64`.
    pub const SERVED_BYTES_PER_SECOND: u64 = serve::SERVED_BYTES_PER_SECOND as u64;
    /// [`serve::STRANGERS_EACH`] as a `u64`.
    pub const STRANGERS_EACH: u64 = serve::STRANGERS_EACH as u64;
    /// [`serve::STRANGERS_PER_SECOND`] as a `u64`.
    pub const STRANGERS_PER_SECOND: u64 = serve::STRANGERS_PER_SECOND as u64;
}

pub mod spread {
    pub use super::relay;
    pub use crate::cluster_nodes::{EPOCHS_MAX, shuffle, tree, tree_cache};
}

pub mod timeline {
    pub use crate::window::timeline::{ARRIVALS_MAX, Arrival, How, Timeline, TimelineError};
}

pub mod tree {
    pub use crate::cluster_nodes::tree::{
        ClusterNodes, FANOUT, Hop, MAX_UNSTAKED_NODES, Node, Order, TreeRng, fanout, seed,
    };
    pub use crate::compat::Place;
}

pub mod tree_cache {
    pub use crate::cluster_nodes::tree_cache::{LISTS_MAX, ORDERS_MAX, SOURCES_MAX, TreeCache};
}
