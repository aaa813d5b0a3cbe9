//! Builds a node from what is on disk. The root bank and the tower are restored, and the other protocols start empty.

use crate::{
    boot_error::{BootError, RestartError},
    checks::Checks,
    cluster::Cluster,
    config::{Config, Restrictions, Voter},
    consensus::{Consensus, alpenglow::Alpenglow, chain_view::ConsensusInit, tower::TowerBft},
    failover::inheritance::{SavedVotes, TowerSuccessor},
    job::{
        load::last_shred,
        replay::{BlockStats, meta_of},
    },
    node::Node,
    policies::Policies,
    ports::Effect,
    producer::BlockProducer,
    replay::{
        Replayer,
        duplicate_proofs::DuplicateProofs,
        ledger_replay::{LedgerReplay, STORED_SLOTS_MAX},
        progress::Frozen,
    },
    restart::{self, RestartOrder, Rollback},
    roots::{Roots, schedules::Schedules},
    storage::{
        Storage,
        retention::{RetainedBlocks, Retention},
    },
    sync::CatchUp,
    timing::Timing,
    view::Publisher,
    waiting::Wait,
};
use bytes::Bytes;
use solana_keypair::Keypair;
use std::{net::SocketAddr, sync::Arc};
use sundog_gossip::{Contact, Gossip, GossipConfig, KnownPeer, PacketLimits, table::Limits};
use sundog_gulfstream::{Gulfstream, GulfstreamConfig, TpuPeers, TpuRules};
use sundog_ledger::{Ledger, LedgerError, Restarts, SingleShreds, SlotMeta};
use sundog_marks::Mark;
use sundog_poh::RecorderConfig;
use sundog_runtime::{Bank, RootedAccounts, Rules, genesis::GenesisConfig};
use sundog_turbine::{
    Mirrors, ShredSource, Turbine, TurbineConfig, Versions,
    repair::wire::ANCESTORS_MAX,
    sync::{BulkSync, Role, SyncConfig},
};
use sundog_types::{
    ConsensusKind, HardForks, Hash, Now, Pubkey, ShredIndex, Slot,
    alpenglow::{BlockRef, Outline, Scheme},
    peer::{Addresses, CLIENT_ID, Version},
    sign::{Identity, Sign},
    store::Store,
};

/// The version that a node announces in gossip: the Agave release whose behaviour it matches, with Sundog's client id.
#[must_use]
pub const fn version(rules: Rules) -> Version {
    Version {
        number: rules.version(),
        commit: 0,
        feature_set: rules.feature_set(),
        client: CLIENT_ID,
    }
}

/// What a node starts from.
pub struct Boot {
    /// The chain.
    pub genesis: Arc<GenesisConfig>,
    pub identity: Arc<Keypair>,
    /// The vote account, if it votes.
    pub voter: Option<Voter>,
    /// The ledger directory.
    pub store: Arc<dyn Store>,
    /// The tower file's content.
    pub tower: Option<Vec<u8>>,
    /// What to do without a tower file.
    pub tower_policy: TowerPolicy,
    /// The operator's settings for coordinated restarts.
    pub restart: RestartOrder,
    /// Where the node listens.
    pub addresses: Addresses,
    /// The nodes that it contacts first.
    pub entrypoints: Vec<SocketAddr>,
    /// Whether private and loopback addresses of peers are used.
    pub allow_private: bool,
    /// Overrides the Turbine fanout. It must be at least 1.
    pub fanout: Option<usize>,
    /// How it takes part in gossip.
    pub gossip: GossipSettings,
    /// The limits for other nodes on bulk-sync links.
    pub sync: SyncBounds,
    /// Which blocks the ledger keeps.
    pub retention: Retention,
    /// The most rows that a purge removes at each root: [`PURGE_ROWS`](crate::PURGE_ROWS), except in tests.
    pub purge_rows: usize,
    /// How many slots the node may be behind and still report that it is healthy.
    pub health_distance_slots: u64,
    /// The machine that it runs on.
    pub timing: Timing,
    /// Whether it leads although none of its votes has landed.
    pub leads_without_vote: bool,
    /// How its TPU treats clients.
    pub tpu_rules: TpuRules,
    /// Where the transactions from RPC go, if not to the leaders alone.
    pub tpu_peers: TpuPeers,
    /// Which shreds it copies to receivers outside the cluster.
    pub mirrors: Mirrors,
    /// Seeds every random choice of the node.
    pub seed: [u8; 32],
}

/// What a voting node does if its tower file is missing, or older than its votes on the chain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TowerPolicy {
    /// Without a tower file it does not even start.
    pub require: bool,
    /// It votes anyway, once the lockouts of its known votes have expired.
    pub vote_without: bool,
}

/// How a node takes part in gossip, apart from where it listens and which nodes it contacts first.
#[derive(Clone, Debug, Default)]
pub struct GossipSettings {
    /// Peers known from an earlier run, contacted if no entrypoint leads to them.
    pub known: Vec<KnownPeer>,
    /// When this instance started, in microseconds since the Unix epoch; later than any instance before it. None: now.
    pub outset_us: Option<u64>,
    /// Pull filters are sized for at least this many values. None: gossip's default.
    pub pull_items_min: Option<usize>,
    /// How many of the incoming packets are processed.
    pub packet_limits: PacketLimits,
}

impl GossipSettings {
    /// The start time of an instance that follows one from `last_us`. Of two instances with one identity the older
    /// stops, so it must be later even if the clock was set back in between.
    #[must_use]
    pub fn outset_after(last_us: u64, unix_ms: u64) -> u64 {
        sundog_types::peer::outset_after(last_us, unix_ms)
    }
}

/// The limits for other nodes on bulk-sync links. A peer that exceeds one is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SyncBounds {
    /// The most bytes in a frame.
    pub frame_bytes_max: usize,
    /// The most messages that a link may bring in a second.
    pub messages_per_second: u32,
    /// The most links from one address.
    pub connections_per_address: usize,
}

impl Default for SyncBounds {
    fn default() -> Self {
        Self {
            frame_bytes_max: 10_000_000,
            messages_per_second: 100,
            connections_per_address: 3,
        }
    }
}

impl Boot {
    /// The pace of this chain's Proof of History.
    #[must_use]
    pub fn recorder(&self) -> RecorderConfig {
        RecorderConfig {
            ticks_per_slot: self.genesis.ticks_per_slot(),
            tick: self.genesis.tick_duration(),
            hashes_per_tick: self.genesis.hashes_per_tick(),
        }
    }

    /// Signs with the identity's key. Only the simulator uses another signer.
    #[must_use]
    pub fn signer(&self) -> Arc<dyn Sign> {
        Arc::new(Identity::new(self.identity.insecure_clone()))
    }

    /// Builds the node, and returns it with its first effects. `signer` must have the node's identity.
    ///
    /// # Errors
    /// If the disk holds something that the node must not start from.
    pub fn start(self, signer: Arc<dyn Sign>, now: Now) -> Result<(Node, Vec<Effect>), BootError> {
        Ok(self.build(signer, now)?.start())
    }

    /// Assembles a node that has made no decision yet.
    fn build(self, signer: Arc<dyn Sign>, now: Now) -> Result<Node, BootError> {
        let ledger = Ledger::new(Arc::clone(&self.store));
        let genesis_hash = self.genesis.hash();
        ledger.claim(&genesis_hash)?;

        let BootRoot {
            root,
            restarts,
            has_new_hard_fork,
        } = self.root_after_restart(&ledger, signer.scheme())?;
        let wait = self.supermajority_wait(&ledger, &root)?;
        let shred_version = restarts.forks.shred_version(&genesis_hash);
        let config = self.config(signer, &root, shred_version, now);
        let identity = config.identity;
        let signer = &config.signer;
        let ledger_replay = LedgerReplay::new(now, &ledger, root.slot())?;

        // A cluster restart voids the saved votes, so that they lock nothing out. The tower file stays in place, and
        // the ledger records its fingerprint. The file thus remains void in later boots, until the node replaces it.
        let saved = self.tower.as_deref();
        let are_votes_void =
            has_new_hard_fork || saved.is_some_and(|saved| restarts.void_tower == Some(restart::fingerprint(saved)));
        let init = ConsensusInit {
            config: &config,
            root: &root,
            restarts: &restarts,
            saved,
            are_votes_void,
            may_vote_without: self.tower_policy.vote_without,
            is_replaying_ledger: ledger_replay.is_running(),
        };
        let (consensus, last_vote) = self.consensus(&init, &ledger)?;

        // The record of led slots may be gone with an old ledger, so no slot up to the last vote is led again. Nor is
        // any slot up to the last hard fork.
        let last_led = ledger.last_led()?.or(last_vote).max(restarts.forks.last());

        let versions = Versions::new(shred_version, earlier_versions(&restarts.forks, &genesis_hash));
        let repair_source = Arc::new(RepairSource(SingleShreds::new(ledger.clone())));
        let mut turbine = Turbine::new(
            self.turbine_config(shred_version),
            Arc::clone(signer),
            repair_source,
            self.seed_for(b"turbine"),
        );
        turbine.set_versions(versions.clone());
        turbine.set_mirrors(self.mirrors);

        let sync_config = self.sync_config(shred_version, genesis_hash).validate()?;
        let mut sync = BulkSync::new(sync_config, identity, self.seed_for(b"sync"));
        sync.set_versions(versions);

        let gulfstream = GulfstreamConfig {
            slot: self.genesis.slot_duration(),
            forwarding: config.policies.network.forwarding,
            rules: self.tpu_rules,
            ..GulfstreamConfig::default()
        };
        let block_id = last_set_root(&ledger, &root)?;

        let mut gossip = Gossip::new(
            self.gossip_config(shred_version, now),
            Arc::clone(signer),
            self.seed_for(b"gossip"),
            now,
        )?;
        gossip.set_direct_votes(root.consensus().sends_votes_directly());
        let mut gulfstream = Gulfstream::new(gulfstream, identity, self.seed_for(b"gulfstream"));
        gulfstream.set_tpu_peers(self.tpu_peers.clone());

        Ok(Node {
            now,
            running_time: Default::default(),
            was_paused: false,
            clock_stopped: Default::default(),
            quorum_at_last_block: Slot::ZERO,
            maintained: now,
            queue: Default::default(),
            out: Vec::new(),
            gossip,
            turbine,
            sync: CatchUp::new(sync, root.slot(), &ledger),
            gulfstream,
            clock: consensus.first_clock(root.slot(), now, self.genesis.slot_duration()),
            consensus,
            producer: BlockProducer::new(last_led, self.recorder()),
            replayer: Replayer::new(Frozen {
                bank: Arc::clone(&root),
                mine: false,
                block_id,
                transactions: 0,
            }),
            ledger_replay,
            duplicate_proofs: DuplicateProofs::new(root.slot()),
            roots: Roots::new(root.slot()),
            schedules: Schedules::new(&root),
            cluster: Cluster {
                wait,
                ..Cluster::default()
            },
            storage: Storage::new(
                RetainedBlocks::new(self.retention, &ledger, root.slot())?,
                self.purge_rows,
                ledger,
            )?,
            checks: Checks::default(),
            publisher: Publisher::new(now),
            counters: Default::default(),
            config,
        })
    }

    /// Takes over the tower of an earlier identity of our vote account, if one of `others` is newer than ours. Returns
    /// that identity.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub fn inherit_tower(&mut self, others: &[SavedVotes]) -> Result<Option<Pubkey>, BootError> {
        let ledger = Ledger::new(Arc::clone(&self.store));
        let Some(voter) = &self.voter else { return Ok(None) };
        if others.is_empty() || ledger.root()?.is_none() {
            return Ok(None);
        }

        let restarts = ledger.restarts()?;
        let root = self.root(&ledger, &restarts.forks)?;
        let successor = TowerSuccessor {
            identity: &self.identity,
            vote_account: voter.account,
            tower: self.tower.as_deref(),
        };
        let Some(inherited) = successor.inherit(others, &root, &restarts) else {
            return Ok(None);
        };
        Mark::TowerInherited.hit();
        self.tower = Some(inherited.bytes);
        Ok(Some(inherited.identity))
    }

    /// Restores the chain's consensus protocol. Also returns the slot of the last saved vote.
    pub(crate) fn consensus(
        &self,
        init: &ConsensusInit<'_>,
        ledger: &Ledger,
    ) -> Result<(Consensus, Option<Slot>), BootError> {
        let is_voting = init.config.active_vote_account(init.root).is_some();
        if self.tower_policy.require && is_voting && init.saved.is_none() && !init.are_votes_void {
            return Err(BootError::NoTower(init.config.identity));
        }

        Ok(match init.root.consensus() {
            ConsensusKind::Tower => {
                let (tower, last_vote) = TowerBft::restore(init)?;
                (Consensus::Tower(Box::new(tower)), last_vote)
            }
            ConsensusKind::Alpenglow => {
                // The root of a hard fork is stored without its block id.
                if let Some(outline) = ledger.outline(init.root.slot())? {
                    init.root.set_block_id(outline.id());
                }
                let (alpenglow, last_vote) = Alpenglow::restore(init)?;
                (Consensus::Alpenglow(Box::new(alpenglow)), last_vote)
            }
        })
    }

    /// The node's settings, for a run that starts from `root`.
    pub(crate) fn config(&self, signer: Arc<dyn Sign>, root: &Bank, shred_version: u16, started: Now) -> Config {
        Config {
            identity: signer.identity(),
            key: Arc::clone(&self.identity),
            signer,
            voter: self.voter.clone(),
            ticks_per_slot: self.genesis.ticks_per_slot(),
            shred_version,
            first_slot: Slot::new(self.genesis.first_slot),
            genesis_ms: u64::try_from(self.genesis.creation_time)
                .unwrap_or_default()
                .saturating_mul(1_000),
            started,
            policies: Policies::of(root),
            timing: self.timing,
            health_distance_slots: self.health_distance_slots,
            leads_without_vote: self.leads_without_vote,
            restrictions: Restrictions::default(),
        }
    }

    fn turbine_config(&self, shred_version: u16) -> TurbineConfig {
        TurbineConfig {
            fanout: self.fanout,
            tick: self.genesis.tick_duration(),
            ticks_per_slot: self.genesis.ticks_per_slot(),
            ..TurbineConfig::new(shred_version)
        }
    }

    fn sync_config(&self, shred_version: u16, genesis_hash: Hash) -> SyncConfig {
        let role = if self.voter.is_some() {
            Role::Voting
        } else {
            Role::Following
        };
        SyncConfig {
            frame_bytes_max: self.sync.frame_bytes_max,
            messages_per_second: self.sync.messages_per_second,
            connections_per_address: self.sync.connections_per_address,
            ..SyncConfig::new(genesis_hash, shred_version, role)
        }
    }

    fn gossip_config(&self, shred_version: u16, now: Now) -> GossipConfig {
        let outset_us = self
            .gossip
            .outset_us
            .unwrap_or_else(|| now.unix_ms.saturating_mul(1_000));
        let contact = Contact {
            addresses: self.addresses,
            version: version(Rules::of(&self.genesis)),
            outset_us,
        };
        let defaults = GossipConfig::new(shred_version, contact);

        // Gossip keeps a staked node's values for one epoch of full length, as it is after the warmup.
        let slots = u32::try_from(self.genesis.epoch_schedule.slots_per_epoch).unwrap_or(u32::MAX);
        let epoch = self.genesis.slot_duration().saturating_mul(slots);
        GossipConfig {
            entrypoints: self.entrypoints.clone(),
            known: self.gossip.known.clone(),
            allow_private: self.allow_private,
            limits: Limits {
                staked_lasts: epoch,
                ..defaults.limits
            },
            pull_items_min: self.gossip.pull_items_min.unwrap_or(defaults.pull_items_min),
            packet_limits: self.gossip.packet_limits,
            ..defaults
        }
    }

    /// Derives a seed for each protocol, so that their random draws are independent.
    fn seed_for(&self, protocol: &[u8]) -> [u8; 32] {
        let mut seed = sha2::Sha256::default();
        sha2::Digest::update(&mut seed, self.seed);
        sha2::Digest::update(&mut seed, protocol);
        sha2::Digest::finalize(seed).into()
    }

    /// Loads the root bank. If the operator has named a new hard fork, this first rolls the ledger back to it.
    fn root_after_restart(&self, ledger: &Ledger, scheme: Scheme) -> Result<BootRoot, BootError> {
        let restarts = ledger.restarts()?;
        let root = self.root(ledger, &restarts.forks)?;
        let (forks, new_fork) = restart::agree(&restarts.forks, &self.restart.hard_forks, root.slot())?;
        let Some(slot) = new_fork else {
            self.check_expected_bank_hash(&root)?;
            return Ok(BootRoot {
                root,
                restarts,
                has_new_hard_fork: false,
            });
        };
        if let Some(wait) = self.restart.wait_at
            && wait != slot
        {
            return Err(RestartError::WaitElsewhere { slot, wait }.into());
        }

        // A node that only joins fetches what it lacks; one that starts the cluster must have the block.
        let fetches_block = self.restart.wait_at.is_none() && !restart::has_block(ledger, &root, slot)?;
        let rollback = if fetches_block {
            Rollback::none(root, forks.clone())
        } else {
            restart::prepare_rollback(scheme, ledger, root, &forks, slot)?
        };

        // Check before writing, so that a mismatch leaves the ledger unchanged.
        self.check_expected_bank_hash(&rollback.bank)?;
        let void_tower = self.tower.as_deref().map(restart::fingerprint);
        let bank = rollback.commit((&*self.store, ledger), slot, void_tower)?;
        tracing::info!(%slot, root = %bank.slot(), bank_hash = %bank.hash(), hard_forks = %forks, "restarted with a hard fork");
        Ok(BootRoot {
            root: bank,
            restarts: ledger.restarts()?,
            has_new_hard_fork: true,
        })
    }

    /// Enforces `--expected-bank-hash` if this is the bank of the `--wait-for-supermajority` slot.
    fn check_expected_bank_hash(&self, bank: &Bank) -> Result<(), RestartError> {
        match (self.restart.wait_at, self.restart.bank_hash) {
            (Some(slot), Some(expected)) if slot == bank.slot() && expected != bank.hash() => {
                Err(RestartError::OtherBank {
                    slot,
                    ours: bank.hash(),
                    expected,
                })
            }
            _ => Ok(()),
        }
    }

    /// The wait that `--wait-for-supermajority` asks for, unless the cluster has already resumed.
    fn supermajority_wait(&self, ledger: &Ledger, root: &Bank) -> Result<Option<Wait>, BootError> {
        let Some(slot) = self.restart.wait_at else {
            return Ok(None);
        };
        if slot > root.slot() {
            return Err(RestartError::Early {
                slot,
                root: root.slot(),
            }
            .into());
        }

        // A root or a shred beyond the slot shows that the cluster has resumed.
        let has_resumed = slot < root.slot() || !ledger.shred_slots(slot.next(), 1)?.is_empty();
        if has_resumed {
            return Ok(None);
        }
        Ok(Some(Wait::at(slot)))
    }

    /// The bank on disk, or, in an empty directory, the one that genesis describes.
    fn root(&self, ledger: &Ledger, forks: &HardForks) -> Result<Arc<Bank>, BootError> {
        let accounts = Arc::new(RootedAccounts::new(Arc::clone(&self.store)));
        if ledger.root()?.is_some() {
            let mut bank = Bank::restore(accounts).map_err(|e| BootError::Bank(e.to_string()))?;
            Arc::get_mut(&mut bank)
                .expect("nobody else has it yet")
                .set_hard_forks(forks.clone());
            return Ok(bank);
        }

        let bank = Bank::genesis_block(&self.genesis, accounts).map_err(|e| BootError::Bank(e.to_string()))?;
        let mut batch = bank.root_batch();
        sundog_ledger::set_root(&mut batch, bank.slot(), &[]);
        let meta = SlotMeta {
            previous_blockhash: Hash::default(),
            ..meta_of(&bank, BlockStats::default())
        };
        sundog_ledger::put_meta(&mut batch, bank.slot(), &meta);
        sundog_ledger::put_header(&mut batch, bank.slot(), &bank.header());
        self.store.commit(&batch, true)?;
        bank.squash();
        bank.written();
        Ok(bank)
    }
}

/// The bank that a node starts from.
struct BootRoot {
    root: Arc<Bank>,
    /// The cluster restarts that the ledger has gone through.
    restarts: Restarts,
    /// Whether this boot added one of them.
    has_new_hard_fork: bool,
}

/// The Merkle root of the root's last FEC set. Genesis has no shreds, nor has a block that came without them.
fn last_set_root(ledger: &Ledger, root: &Bank) -> Result<Option<Hash>, LedgerError> {
    let stored = last_shred(ledger, root.slot())?.and_then(|shred| shred.merkle_root().ok());
    if stored.is_some() {
        return Ok(stored);
    }

    // Under Tower BFT, the block id is that Merkle root. An Alpenglow block id commits to all FEC sets instead.
    if root.consensus().has_block_markers() {
        return Ok(None);
    }
    Ok(root.block_id().filter(|id| *id != Hash::default()))
}

/// The shred versions that a chain had before its hard forks, each with the last slot that has it.
fn earlier_versions(forks: &HardForks, genesis: &Hash) -> Vec<(Slot, u16)> {
    let mut before = HardForks::default();
    let mut versions = Vec::new();
    for (slot, count) in forks.iter() {
        versions.push((slot, before.shred_version(genesis)));
        for _ in 0..count {
            before.add(slot);
        }
    }
    versions
}

/// The shreds above the root that the ledger holds, by slot: what a restarted node replays.
///
/// # Errors
/// If the storage fails.
pub fn stored(ledger: &Ledger) -> Result<Vec<Vec<Bytes>>, LedgerError> {
    let root = ledger.root()?.unwrap_or_default();
    let slots = ledger.shred_slots(root.next(), STORED_SLOTS_MAX)?;
    slots.into_iter().map(|slot| ledger.data_shreds(slot)).collect()
}

/// Serves repair requests from the ledger.
struct RepairSource(SingleShreds);

impl RepairSource {
    /// The outline of `block`, if the ledger has it as the slot's main version rather than as an alternate.
    fn main_outline(&self, block: BlockRef) -> Option<Outline> {
        let outline = self.0.ledger().outline(block.slot).ok().flatten();
        outline.filter(|outline| outline.id() == block.id)
    }
}

impl ShredSource for RepairSource {
    fn data_shred(&self, slot: Slot, index: ShredIndex) -> Option<Bytes> {
        self.0.get(slot, index).ok().flatten()
    }

    fn highest_data_shred(&self, slot: Slot) -> Option<Bytes> {
        self.0.highest(slot).ok().flatten()
    }

    fn parent(&self, slot: Slot) -> Option<Slot> {
        self.0.ledger().slot_meta(slot).ok().flatten().map(|meta| meta.parent)
    }

    fn ancestor_hashes(&self, slot: Slot) -> Option<Vec<(Slot, Hash)>> {
        self.0.ledger().ancestor_hashes(slot, ANCESTORS_MAX).ok()
    }

    fn outline(&self, block: BlockRef) -> Option<Outline> {
        self.main_outline(block)
            .or_else(|| self.0.ledger().alternate_outline(block).ok().flatten())
    }

    fn shred_by_id(&self, block: BlockRef, index: ShredIndex) -> Option<Bytes> {
        if let Ok(Some(shred)) = self.0.ledger().alternate_shred(block, index) {
            return Some(shred);
        }
        // The slot's main shreds serve the request only if they have this block id.
        self.main_outline(block)?;
        self.data_shred(block.slot, index)
    }
}
