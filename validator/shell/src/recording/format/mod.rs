//! The records of a recording, and the types that fix their layout.
//!
//! bincode stores a field by its position and a variant by its number. So the format has its own copy of each struct and
//! enum, and shares only numbers, keys, hashes and addresses with the node. **Add a variant only at the end of its enum,
//! and never change or remove one, or a field.** The node's own types are then free to change.

/// Defines the stored copy of a live type, and the conversions between the two. They stop compiling when the live type
/// gains or loses a field or a variant.
macro_rules! mirror {
    (struct $name:ident for $live:ty { $($field:ident: $type:ty,)* }) => {
        #[derive(serde::Serialize, serde::Deserialize, Clone, Copy)]
        pub struct $name {
            $(pub $field: $type,)*
        }

        impl From<$live> for $name {
            fn from(live: $live) -> Self {
                Self { $($field: live.$field.into(),)* }
            }
        }

        impl From<$name> for $live {
            fn from(stored: $name) -> Self {
                Self { $($field: stored.$field.into(),)* }
            }
        }
    };
    ($(#[$meta:meta])* enum $name:ident for $live:ty {
        $($variant:ident $(($value:ident: $inner:ty))? $({ $($field:ident: $type:ty),* })?,)*
    }) => {
        #[derive(serde::Serialize, serde::Deserialize)]
        $(#[$meta])*
        pub enum $name {
            $($variant $(($inner))? $({ $($field: $type),* })?,)*
        }

        impl From<$live> for $name {
            fn from(live: $live) -> Self {
                type Live = $live;
                match live {
                    $(Live::$variant $(($value))? $({ $($field),* })? => {
                        Self::$variant $(($value))? $({ $($field: $field.into()),* })?
                    })*
                }
            }
        }

        impl From<$name> for $live {
            fn from(stored: $name) -> Self {
                match stored {
                    $($name::$variant $(($value))? $({ $($field),* })? => {
                        Self::$variant $(($value))? $({ $($field: $field.into()),* })?
                    })*
                }
            }
        }
    };
}

pub(crate) mod faults;
pub(crate) mod inputs;
pub(crate) mod start;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::{net::SocketAddr, num::NonZeroU64, time::Duration};
use sundog_node::{Effect, Event};

/// The most bytes of one record. A genesis with accounts is the largest.
const RECORD_BYTES_MAX: u64 = 1 << 30;

pub(crate) fn codec() -> impl bincode::Options {
    bincode::Options::with_limit(bincode::options(), RECORD_BYTES_MAX)
}

/// The hash of a ledger query, and the rows that it returned.
pub(crate) type Read = (u64, Vec<(Bytes, Bytes)>);

#[derive(Serialize, Deserialize)]
pub(crate) enum Record {
    /// A row of the ledger as it was before the start.
    Row(Space, Bytes, Bytes),
    Start(Box<start::Start>),
    /// Written before the node runs the round, so that an input that makes the node panic is recorded.
    Round {
        now: start::Now,
        faults: Option<faults::NodeFaults>,
        inputs: Vec<inputs::Input>,
    },
    /// What the node read during the preceding round, and the [`digest`] of its effects.
    Outcome {
        reads: Vec<Read>,
        digest: u64,
    },
    /// The recording has reached its limit.
    Full,
    /// A transaction that is diverted from the next round on.
    Diversion(faults::Diversion),
    /// The user paused the node before the next round.
    Pause,
    /// The entrypoints' addresses from the next round on.
    Entrypoints(Vec<SocketAddr>),
    /// What the node was told about its machine.
    Timing(Timing),
    /// The node does not wait for a vote of its own before it leads.
    LeadWithoutVote,
    /// The node's TPU follows Agave's rules.
    AgaveTpu {
        relays_staked: bool,
    },
    /// The node sends the transactions from RPC to these TPUs.
    TpuPeers {
        addresses: Vec<SocketAddr>,
        also_leaders: bool,
    },
    /// The machine's clock was stopped for this long before the next round.
    ClockStopped(Duration),
}

mirror! {
    enum Space for sundog_types::store::Space {
        DataShreds,
        FecSets,
        Slots,
        Transactions,
        Signatures,
        Addresses,
        Accounts,
        Singles,
    }
}

mirror! {
    struct Timing for sundog_node::Timing {
        shares_machine: bool,
        hashes_per_second: Option<NonZeroU64>,
    }
}

/// A hash of a round's effects: packets, towers, jobs and bank hashes. Bulk sync responses are left out, because they are
/// read while the storage thread writes, and may be slightly newer in a replay.
pub(crate) fn digest(effects: &[Effect]) -> u64 {
    hash(effects.iter().map(|effect| match effect {
        Effect::SendUdp { bytes, .. } | Effect::SendShred { shred: bytes, .. } => &bytes[..],
        Effect::SaveTower { bytes, .. } => bytes,
        Effect::Run(job) => job.name().as_bytes(),
        Effect::Event(Event::BlockComplete { bank_hash, .. }) => bank_hash.as_ref(),
        _ => &[],
    }))
}

pub(crate) fn hash<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> u64 {
    let hash = parts.into_iter().fold(Sha256::new(), Sha256::chain_update).finalize();
    u64::from_le_bytes(*hash.first_chunk().expect("32 bytes"))
}
