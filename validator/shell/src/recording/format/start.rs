//! What a node starts from besides its ledger, as a recording stores it.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{net::SocketAddr, sync::Arc};
use sundog_node::{Boot, GossipSettings, RestartOrder, Voter};
use sundog_runtime::GenesisConfig;
use sundog_types::{Hash, Pubkey, Slot, store::Store};

type SecretKey = [u8; 32];

/// A [`Boot`] without its store.
#[derive(Serialize, Deserialize)]
pub(crate) struct Start {
    pub now: Now,
    pub genesis: Bytes,
    identity: SecretKey,
    /// The vote account, and the keys that may vote for it.
    voter: Option<(Pubkey, Vec<SecretKey>)>,
    /// The contents of the tower file.
    pub tower: Option<Vec<u8>>,
    tower_policy: TowerPolicy,
    hard_forks: Vec<Slot>,
    wait_at: Option<Slot>,
    expected_bank_hash: Option<Hash>,
    addresses: Addresses,
    entrypoints: Vec<SocketAddr>,
    allow_private: bool,
    fanout: Option<usize>,
    known_peers: Vec<KnownPeer>,
    outset_us: Option<u64>,
    pull_items_min: Option<usize>,
    packet_limits: PacketLimits,
    sync: SyncBounds,
    retention: Retention,
    health_distance_slots: u64,
    seed: [u8; 32],
}

impl Start {
    pub(crate) fn of(boot: &Boot, now: sundog_types::Now) -> Self {
        let secret = |key: &Arc<Keypair>| *key.secret_bytes();
        Self {
            now: now.into(),
            genesis: boot.genesis.encode().into(),
            identity: secret(&boot.identity),
            voter: boot
                .voter
                .as_ref()
                .map(|voter| (voter.account, voter.keys.iter().map(secret).collect())),
            tower: boot.tower.clone(),
            tower_policy: boot.tower_policy.into(),
            hard_forks: boot.restart.hard_forks.clone(),
            wait_at: boot.restart.wait_at,
            expected_bank_hash: boot.restart.bank_hash,
            addresses: boot.addresses.into(),
            entrypoints: boot.entrypoints.clone(),
            allow_private: boot.allow_private,
            fanout: boot.fanout,
            known_peers: boot.gossip.known.iter().copied().map(KnownPeer::from).collect(),
            outset_us: boot.gossip.outset_us,
            pull_items_min: boot.gossip.pull_items_min,
            packet_limits: boot.gossip.packet_limits.into(),
            sync: boot.sync.into(),
            retention: boot.retention.into(),
            health_distance_slots: boot.health_distance_slots,
            seed: boot.seed,
        }
    }

    pub(crate) fn identity(&self) -> Pubkey {
        Keypair::new_from_array(self.identity).pubkey()
    }

    pub(crate) fn boot(self, store: Arc<dyn Store>) -> anyhow::Result<Boot> {
        let key = |secret| Arc::new(Keypair::new_from_array(secret));
        Ok(Boot {
            genesis: Arc::new(GenesisConfig::decode(&self.genesis)?),
            identity: key(self.identity),
            voter: self.voter.map(|(account, keys)| Voter {
                account,
                keys: keys.into_iter().map(key).collect(),
            }),
            store,
            tower: self.tower,
            tower_policy: self.tower_policy.into(),
            restart: RestartOrder {
                hard_forks: self.hard_forks,
                wait_at: self.wait_at,
                bank_hash: self.expected_bank_hash,
            },
            addresses: self.addresses.into(),
            entrypoints: self.entrypoints,
            allow_private: self.allow_private,
            fanout: self.fanout,
            gossip: GossipSettings {
                known: self.known_peers.into_iter().map(Into::into).collect(),
                outset_us: self.outset_us,
                pull_items_min: self.pull_items_min,
                packet_limits: self.packet_limits.into(),
            },
            sync: self.sync.into(),
            retention: self.retention.into(),
            purge_rows: sundog_node::PURGE_ROWS,
            // These have records of their own.
            timing: Default::default(),
            leads_without_vote: false,
            tpu_rules: sundog_gulfstream::TpuRules::Open,
            tpu_peers: sundog_gulfstream::TpuPeers::default(),
            // A shred feed changes none of the node's decisions.
            mirrors: Default::default(),
            health_distance_slots: self.health_distance_slots,
            seed: self.seed,
        })
    }
}

mirror! {
    struct Now for sundog_types::Now {
        mono_us: u64,
        unix_ms: u64,
    }
}

mirror! {
    struct TowerPolicy for sundog_node::TowerPolicy {
        require: bool,
        vote_without: bool,
    }
}

mirror! {
    struct Addresses for sundog_types::peer::Addresses {
        gossip: Option<SocketAddr>,
        tvu: Option<SocketAddr>,
        tvu_quic: Option<SocketAddr>,
        tpu: Option<SocketAddr>,
        tpu_quic: Option<SocketAddr>,
        tpu_forwards: Option<SocketAddr>,
        tpu_forwards_quic: Option<SocketAddr>,
        tpu_vote: Option<SocketAddr>,
        tpu_vote_quic: Option<SocketAddr>,
        serve_repair: Option<SocketAddr>,
        serve_repair_quic: Option<SocketAddr>,
        rpc: Option<SocketAddr>,
        rpc_pubsub: Option<SocketAddr>,
    }
}

mirror! {
    struct KnownPeer for sundog_gossip::KnownPeer {
        identity: Pubkey,
        gossip: SocketAddr,
    }
}

mirror! {
    struct PacketLimits for sundog_gossip::PacketLimits {
        of_peer: Rate,
        of_stranger: Rate,
        of_strangers: Rate,
        of_all: Rate,
        pings_of_host: Rate,
        pings_of_strangers: Rate,
        pings_of_peers: Rate,
        pulls_of_peer: Rate,
        prunes_of_peer: Rate,
        introductions_of_peer: Rate,
        introductions_of_strangers: Rate,
        votes_of_origin: Rate,
        epoch_slots_of_origin: Rate,
        duplicates_of_origin: Rate,
        others_of_origin: Rate,
    }
}

mirror! {
    struct Rate for sundog_types::rate::Rate {
        per_second: u32,
        burst: u32,
    }
}

mirror! {
    struct SyncBounds for sundog_node::SyncBounds {
        frame_bytes_max: usize,
        messages_per_second: u32,
        connections_per_address: usize,
    }
}

mirror! {
    struct Retention for sundog_node::Retention {
        slots: u64,
        shreds: Option<u64>,
        bytes: Option<u64>,
    }
}
