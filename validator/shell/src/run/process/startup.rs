//! What a validator reads from its settings and its disk before it binds a port.

use super::options::Options;
use super::timing;
use anyhow::{Context as _, bail};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{path::Path, sync::Arc};
use sundog_ledger::Ledger;
use sundog_net::udp::ShredReceivers;
use sundog_node::{
    Boot, BootError, GossipSettings, RestartOrder, Retention, SyncBounds, Timing, TowerPolicy, TpuPeers, Voter,
    failover::SavedVotes,
};
use sundog_runtime::{Bank, GenesisConfig, chain::Chain};
use sundog_startup::{
    bootstrap::{
        fetch::{self, FetchError},
        joining, reachability, rejoin,
    },
    config::{
        Settings,
        limits::packet_limits,
        tpu::{TpuSettings, tpu_rules},
    },
};
use sundog_storage::{
    files,
    identity_files::IdentityFiles,
    latency::Disk,
    ledger_files,
    store::{FjallStore, OpenError},
    tower_file::TowerFile,
};
use sundog_turbine::Mirrors;
use sundog_types::{Pubkey, Slot, peer::Addresses};

/// A validator's keys, chain and store.
pub(crate) struct Startup<'a> {
    pub settings: &'a Settings,
    pub options: &'a Options,
    pub ledger_path: &'a Path,
    pub identity: Arc<Keypair>,
    pub voter: Option<Voter>,
    pub faucet: Option<Keypair>,
    pub genesis: Arc<GenesisConfig>,
    pub chain: Chain,
    pub store: Arc<FjallStore>,
    pub disk: Disk,
    pub tpu: TpuSettings,
    pub shred_receivers: ShredReceivers,
    restart: RestartOrder,
}

impl<'a> Startup<'a> {
    /// Reads the keys, fetches the genesis if necessary, opens the store, and checks that the chain is the expected one.
    pub(crate) fn open(settings: &'a Settings, options: &'a Options) -> anyhow::Result<Self> {
        let ledger_path = settings.ledger.as_deref().context("no ledger")?;
        reachability::check(settings)?;
        let tpu = TpuSettings::read(settings)?;
        let shred_receivers = ShredReceivers::resolve(
            &settings.shred_receiver_addresses(),
            &settings.shred_retransmit_receiver_addresses(),
        )?;
        files::make_directory(ledger_path)?;
        // Taking the lock marks the directory as a ledger, unless it has somebody else's files under a ledger's names.
        ledger_files::hold(ledger_path).map_err(|problem| OpenError::new(ledger_path, problem))?;

        let identity_path = settings.identity.as_deref().context("no identity")?;
        let identity = Arc::new(files::read_keypair(identity_path)?);
        IdentityFiles::new(ledger_path, identity.pubkey()).check_start()?;

        let prepared =
            tokio::task::block_in_place(|| fetch::prepare(settings, ledger_path, &settings.archive_directories()));
        let genesis = match prepared {
            // This error's message already includes its cause, which `?` would print a second time.
            Err(FetchError::Gossip(error)) => bail!("{error}"),
            prepared => Arc::new(prepared?),
        };
        if !options.rejoin_via.is_empty() {
            tokio::task::block_in_place(|| rejoin::run(settings, ledger_path, &genesis, &options.rejoin_via));
        }

        let faucet = settings.faucet.as_deref().map(files::read_keypair).transpose()?;
        let voter = load_voter(settings, &identity)?;
        let (store, disk) = open_store(settings, ledger_path)?;

        let restart = restart_order(settings)?;
        let hash = genesis.hash();
        let shred_version = restart.shred_version(&Ledger::new(Arc::<FjallStore>::clone(&store)), hash)?;
        let rules = sundog_runtime::Rules::of(&genesis);
        let chain = Chain {
            genesis: hash,
            shred_version,
            rules,
            restarting: restart.wait_at.is_some(),
        };
        joining::check_expected(settings, chain.genesis, chain.shred_version)?;

        Ok(Self {
            settings,
            options,
            ledger_path,
            identity,
            voter,
            faucet,
            genesis,
            chain,
            store,
            disk,
            tpu,
            shred_receivers,
            restart,
        })
    }

    /// Refuses a voter that has lost its tower file, if the settings ask for that. A cluster restart voids old
    /// votes, so it needs no tower.
    pub(crate) fn check_tower(&self, has_tower: bool, root: &Bank) -> Result<(), BootError> {
        let is_required = self.settings.requires_tower_once_voted() && !self.chain.restarting;
        if !is_required || has_tower {
            return Ok(());
        }
        let Some(voter) = &self.voter else { return Ok(()) };

        let identity = self.identity.pubkey();
        for account in root.vote_accounts() {
            let has_voted = !account.lockouts.is_empty() || account.root.is_some();
            if account.pubkey == voter.account && account.node == identity && has_voted {
                return Err(BootError::NoTower(identity));
            }
        }
        Ok(())
    }

    pub(crate) fn template(&self, mut addresses: Addresses) -> BootTemplate {
        if self.settings.hides_rpc() {
            addresses.rpc = None;
            addresses.rpc_pubsub = None;
        }
        BootTemplate {
            settings: self.settings.clone(),
            genesis: Arc::clone(&self.genesis),
            store: Arc::clone(&self.store),
            restart: self.restart.clone(),
            addresses,
            mirrors: self.shred_receivers.mirrors(),
            tpu_peers: self.tpu.peers.clone(),
            timing: timing::measure(self.settings, &self.genesis),
        }
    }
}

/// The part of a [`Boot`] that does not depend on the identity. `set-identity` boots the next node from it.
pub(crate) struct BootTemplate {
    pub settings: Settings,
    genesis: Arc<GenesisConfig>,
    store: Arc<FjallStore>,
    restart: RestartOrder,
    addresses: Addresses,
    mirrors: Mirrors,
    tpu_peers: TpuPeers,
    pub timing: Timing,
}

impl BootTemplate {
    /// The caller adds the known peers and the start time in gossip.
    pub(crate) fn boot(&self, identity: Arc<Keypair>, voter: Option<Voter>, tower: Option<Vec<u8>>) -> Boot {
        let settings = &self.settings;
        Boot {
            genesis: Arc::clone(&self.genesis),
            identity,
            voter,
            store: Arc::<FjallStore>::clone(&self.store),
            tower,
            tower_policy: TowerPolicy {
                require: settings.require_tower(),
                vote_without: settings.vote_without_tower(),
            },
            restart: self.restart.clone(),
            addresses: self.addresses,
            entrypoints: settings.entrypoint_addresses(),
            allow_private: settings.allow_private_addresses(),
            fanout: settings.turbine_fanout,
            gossip: GossipSettings {
                known: Vec::new(),
                outset_us: None,
                pull_items_min: settings.gossip_pull_items_min,
                packet_limits: packet_limits(settings),
            },
            sync: sync_bounds(settings),
            retention: retention(settings),
            purge_rows: sundog_node::PURGE_ROWS,
            health_distance_slots: settings.health_distance_slots(),
            timing: self.timing,
            leads_without_vote: !settings.wait_for_vote(),
            tpu_rules: tpu_rules(settings),
            tpu_peers: self.tpu_peers.clone(),
            mirrors: self.mirrors,
            seed: random_seed(),
        }
    }
}

/// The vote account, and every key that may vote for it.
fn load_voter(settings: &Settings, identity: &Arc<Keypair>) -> anyhow::Result<Option<Voter>> {
    let Some(path) = settings.vote_account.as_deref() else {
        return Ok(None);
    };

    let mut keys = Vec::new();
    for file in settings.authorized_voters() {
        keys.push(Arc::new(files::read_keypair(&file)?));
    }

    // The setting is either an address or the path of a keypair. An existing file takes precedence.
    let as_address = path.file_name().and_then(|name| name.to_str()?.parse::<Pubkey>().ok());
    let account = match as_address {
        Some(address) if !path.exists() => address,
        _ => {
            let keypair = files::read_keypair(path)?;
            let address = keypair.pubkey();
            keys.push(Arc::new(keypair));
            address
        }
    };

    keys.push(Arc::clone(identity));
    Ok(Some(Voter { account, keys }))
}

/// The tower files of the other identities that have run on this ledger. One of them may be our vote account's.
pub(crate) fn other_towers(ledger: &Path, identity: &Pubkey) -> anyhow::Result<Vec<SavedVotes>> {
    let mut towers = Vec::new();
    for name in TowerFile::new(ledger, identity).neighbours() {
        let Ok(identity) = name.parse::<Pubkey>() else { continue };
        // The identity went on voting on another node, so this copy is stale.
        if IdentityFiles::new(ledger, identity).is_retired() {
            continue;
        }
        if let Some(bytes) = TowerFile::new(ledger, &identity).load()? {
            towers.push(SavedVotes { identity, bytes });
        }
    }
    Ok(towers)
}

/// Gives a voter the newest tower of its vote account. Warns if the ledger has only other validators' files.
pub(crate) fn inherit_tower(boot: &mut Boot, ledger: &Path) -> anyhow::Result<()> {
    if boot.voter.is_none() {
        return Ok(());
    }

    let identity = boot.identity.pubkey();
    let others = other_towers(ledger, &identity)?;
    if let Some(previous) = boot.inherit_tower(&others)? {
        tracing::info!(%previous, "continuing the tower of the vote account's previous identity");
    } else if boot.tower.is_none() && !others.is_empty() {
        let others: Vec<String> = others.iter().map(|other| other.identity.to_string()).collect();
        tracing::warn!(
            %identity, others = %others.join(" "),
            "the ledger directory has a tower file for a different identity, and none for this one; if this node voted \
             as that identity, start it with that --identity"
        );
    }
    Ok(())
}

/// Opens the store, and starts logging slow disk writes. The settings decide whether votes and blocks wait for the disk.
fn open_store(settings: &Settings, ledger: &Path) -> Result<(Arc<FjallStore>, Disk), OpenError> {
    let (store, consequence) = if settings.wait_for_disk() {
        (FjallStore::open(ledger)?, "our votes and blocks are waiting for it")
    } else {
        (
            FjallStore::open_left_to_system(ledger)?,
            "nothing is blocked, but a power failure now would lose unwritten data",
        )
    };
    let disk = Disk::default();
    tokio::spawn(disk.clone().report(consequence));
    Ok((Arc::new(store), disk))
}

fn random_seed() -> [u8; 32] {
    // A fresh Ed25519 secret is 32 bytes from the system's generator.
    Keypair::new().to_bytes()[..32].try_into().expect("32 of 64 bytes")
}

fn retention(settings: &Settings) -> Retention {
    let bytes = Some(u64::from(settings.ledger_mib()) << 20);
    Retention {
        slots: settings.ledger_slots.unwrap_or(u64::MAX),
        shreds: settings.limit_ledger_size,
        bytes,
    }
}

/// The limits on peers' bulk sync connections.
pub(crate) fn sync_bounds(settings: &Settings) -> SyncBounds {
    SyncBounds {
        frame_bytes_max: settings.sync_frame_bytes_max(),
        messages_per_second: settings.sync_messages_per_second(),
        connections_per_address: settings.sync_connections_per_address(),
    }
}

/// What the operator's settings say about coordinated restarts.
fn restart_order(settings: &Settings) -> anyhow::Result<RestartOrder> {
    if settings.expected_bank_hash.is_some() && settings.wait_for_supermajority.is_none() {
        bail!("expected-bank-hash requires wait-for-supermajority, which selects the block; set both, or neither");
    }

    let bank_hash = settings.expected_bank_hash.as_deref().map(str::parse).transpose();
    let bank_hash =
        bank_hash.context("expected-bank-hash is not a hash; use the base58 value that the other operators report")?;
    let hard_forks = settings.hard_forks.iter().flatten();
    Ok(RestartOrder {
        hard_forks: hard_forks.map(|slot| Slot::new(*slot)).collect(),
        wait_at: settings.wait_for_supermajority.map(Slot::new),
        bank_hash,
    })
}
