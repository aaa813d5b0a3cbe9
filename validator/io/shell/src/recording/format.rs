//! What a recording holds. Its version covers the node's decisions as well as the layout.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use solana_keypair::Keypair;
use std::{net::SocketAddr, sync::Arc};
use sundog_faults::{Diversion, NodeFaults};
use sundog_gulfstream::Source;
use sundog_node::{
    Boot, Done, Effect, Event, GossipSettings, Input, RestartOrder, Retention, SyncBounds, Timing, TowerPolicy, Voter,
};
use sundog_poh::RecorderEffect;
use sundog_runtime::GenesisConfig;
use sundog_turbine::{
    Sender,
    sync::{self, LinkId},
};
use sundog_types::{
    Hash, Now, Pubkey, Slot,
    peer::Addresses,
    store::{Space, Store},
};

pub const MAGIC: &[u8; 16] = b"sundog inputs 8\n";
/// Version 7 has the same layout, but its entrypoints never changed, and it always waited for a slow leader.
const MAGIC_V7: &[u8; 16] = b"sundog inputs 7\n";
/// Version 6 has the same layout, but its leader sized batches by count, and its slots never waited for slow work.
pub const MAGIC_V6: &[u8; 16] = b"sundog inputs 6\n";
/// Version 5 has the same layout, but its node kept dumping a confirmed block that was dead on the wrong parent.
pub const MAGIC_V5: &[u8; 16] = b"sundog inputs 5\n";
/// Version 4 has the same layout, but a busy node wrote its root less often.
pub const MAGIC_V4: &[u8; 16] = b"sundog inputs 4\n";
/// Version 3 has the same layout, but an overloaded leader took transactions in another order, and the nodes of an
/// instant chain took no shortcuts.
pub const MAGIC_V3: &[u8; 16] = b"sundog inputs 3\n";
/// Version 2 has the same layout, but its node voted and led differently after some faults.
pub const MAGIC_V2: &[u8; 16] = b"sundog inputs 2\n";
/// The most bytes of one record. A genesis with accounts is the largest.
const RECORD_BYTES_MAX: u64 = 1 << 30;

/// The version of a recording that starts with these bytes, if it can be replayed.
pub(super) fn version_of(magic: &[u8; 16]) -> Option<u8> {
    let versions =
        [(MAGIC, 8), (MAGIC_V7, 7), (MAGIC_V6, 6), (MAGIC_V5, 5), (MAGIC_V4, 4), (MAGIC_V3, 3), (MAGIC_V2, 2)];
    versions.into_iter().find(|(known, _)| *known == magic).map(|(_, version)| version)
}

pub fn codec() -> impl bincode::Options {
    bincode::Options::with_limit(bincode::options(), RECORD_BYTES_MAX)
}

/// The hash of a question to the ledger, and its answer.
pub type Read = (u64, Vec<(Bytes, Bytes)>);

#[derive(Serialize, Deserialize)]
pub enum Record {
    /// A row of the ledger as it was before the start.
    Row(Space, Bytes, Bytes),
    Start(Box<Start>),
    /// It is written before the node takes it, so an input that makes the node panic is there.
    Round {
        now: Now,
        conduct: Option<NodeFaults>,
        inputs: Vec<Kept>,
    },
    Outcome {
        reads: Vec<Read>,
        digest: u64,
    },
    /// The recording has reached its limit.
    Full,
    /// It applies from the next round on.
    Diversion(Diversion),
    /// The user paused the node before the next round.
    Pause,
    /// The entrypoints' addresses from the next round on.
    Entrypoints(Vec<SocketAddr>),
    /// What the node was told about its machine.
    Timing(Timing),
}

/// Defines [`Start`] and its two conversions from the fields that it shares with [`Boot`].
macro_rules! start {
    ($($field:ident: $type:ty,)*) => {
        /// A [`Boot`] without its store.
        #[derive(Serialize, Deserialize)]
        pub struct Start {
            pub now: Now,
            genesis: Bytes,
            identity: [u8; 32],
            voter: Option<(Pubkey, Vec<[u8; 32]>)>,
            $($field: $type,)*
        }

        impl Start {
            pub fn of(boot: &Boot, now: Now) -> Self {
                let secret = |key: &Arc<Keypair>| *key.secret_bytes();
                let voter = boot.voter.as_ref().map(|voter| (voter.account, voter.keys.iter().map(secret).collect()));
                let (genesis, identity) = (boot.genesis.encode().into(), secret(&boot.identity));
                Self { now, genesis, identity, voter, $($field: boot.$field.clone(),)* }
            }

            pub fn boot(self, store: Arc<dyn Store>) -> anyhow::Result<Boot> {
                let key = |secret| Arc::new(Keypair::new_from_array(secret));
                let voter = self.voter.map(|(account, keys)| Voter { account, keys: keys.into_iter().map(key).collect() });
                let genesis = Arc::new(GenesisConfig::decode(&self.genesis)?);
                Ok(Boot { genesis, identity: key(self.identity), voter, store, $($field: self.$field,)* })
            }
        }
    };
}

start! {
    tower: Option<Vec<u8>>,
    tower_policy: TowerPolicy,
    restart: RestartOrder,
    addresses: Addresses,
    entrypoints: Vec<SocketAddr>,
    allow_private: bool,
    fanout: Option<usize>,
    gossip: GossipSettings,
    sync: SyncBounds,
    retention: Retention,
    health_distance_slots: u64,
    seed: [u8; 32],
}

/// Defines [`Kept`] and its two conversions from the inputs that are plain data: the node's, and those of bulk sync.
macro_rules! kept {
    ($($name:ident { $($field:ident: $type:ty),* })* ; $($sync:ident { $($part:ident: $kind:ty),* })*) => {
        /// An [`Input`] as it is kept.
        #[derive(Serialize, Deserialize)]
        pub enum Kept {
            /// The answer to the job with this number.
            Done(u64),
            Poh(RecorderEffect),
            $($name { $($field: $type),* },)*
            $($sync { $($part: $kind),* },)*
            /// Last, because recordings store a variant by its number.
            Vote { from: Pubkey, bytes: Bytes },
        }

        impl Kept {
            /// `None` for what never comes from outside the node.
            pub fn of(input: &Input) -> Option<Self> {
                Some(match input {
                    Input::Done(Done::Numbered(number, _)) => Self::Done(*number),
                    Input::Vote { from, bytes } => Self::Vote { from: *from, bytes: bytes.clone() },
                    Input::Poh(effect) => Self::Poh(effect.clone()),
                    $(Input::$name { $($field),* } => Self::$name { $($field: $field.clone()),* },)*
                    $(Input::Sync(sync::Input::$sync { $($part),* }) => Self::$sync { $($part: $part.clone()),* },)*
                    Input::Done(_) | Input::Sync(_) => return None,
                })
            }

            pub fn input(self, answer: impl FnOnce(u64) -> Option<Done>) -> Option<Input> {
                Some(match self {
                    Self::Vote { from, bytes } => Input::Vote { from, bytes },
                    Self::Done(number) => Input::Done(answer(number)?),
                    Self::Poh(effect) => Input::Poh(effect),
                    $(Self::$name { $($field),* } => Input::$name { $($field),* },)*
                    $(Self::$sync { $($part),* } => Input::Sync(sync::Input::$sync { $($part),* }),)*
                })
            }
        }
    };
}

kept! {
    Gossip { from: SocketAddr, bytes: Bytes }
    Shred { from: Sender, bytes: Bytes }
    RepairResponse { from: SocketAddr, bytes: Bytes }
    RepairRequest { from: SocketAddr, bytes: Bytes }
    Transactions { source: Source, packets: Vec<Bytes> }
    Submit { packet: Bytes, last_valid_block_height: Option<u64>, retries_max: Option<u64> }
    Durable { id: u64 }
    Snapshot { slot: Slot, hash: Hash }
    Serves { oldest: Slot }
    Stored { shreds: Vec<Bytes> };
    Opened { link: LinkId, peer: Pubkey, address: SocketAddr, dialed: bool }
    DialFailed { peer: Pubkey, address: SocketAddr }
    Frame { link: LinkId, bytes: Bytes }
    Oversized { link: LinkId, bytes: u64 }
    Closed { link: LinkId }
}

/// A hash of what a node did: its packets, towers, jobs and bank hashes. What it serves in bulk is left out: that is read
/// beside the storage thread, and may be a moment newer in a replay.
pub fn digest(effects: &[Effect]) -> u64 {
    hash(effects.iter().map(|effect| match effect {
        Effect::SendUdp { bytes, .. } | Effect::SendShred { shred: bytes, .. } => &bytes[..],
        Effect::SaveTower { bytes, .. } => bytes,
        Effect::Run(job) => job.name().as_bytes(),
        Effect::Event(Event::BlockComplete { bank_hash, .. }) => bank_hash.as_ref(),
        _ => &[],
    }))
}

pub fn hash<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> u64 {
    let hash = parts.into_iter().fold(Sha256::new(), Sha256::chain_update).finalize();
    u64::from_le_bytes(*hash.first_chunk().expect("32 bytes"))
}
