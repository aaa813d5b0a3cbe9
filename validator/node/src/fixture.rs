//! The state that a part reads, at genesis, for tests that run the part without a node.

use crate::{
    BankForks, Boot, Frozen, GossipSettings, RestartOrder, Retention, SyncBounds, Timing, TowerPolicy, Voter,
    cluster::Cluster,
    config::Config,
    consensus::chain_view::ChainView,
    producer::BlockProducer,
    roots::schedules::Schedules,
    slot_clock::{SlotClock, lap::ClockAnchor, view::ClockView},
};
use bytes::Bytes;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;
use std::sync::Arc;
use sundog_ledger::{Ledger, MemoryStore};
use sundog_runtime::{
    Bank, RootedAccounts, Rules,
    genesis::{GenesisRules, GenesisValidator, LocalnetGenesis},
};
use sundog_turbine::{ShredSource, Turbine, TurbineConfig};
use sundog_types::{Hash, Now, Pubkey, ShredIndex, Slot, peer::Addresses, sign::Identity};

pub(crate) const HASHES_PER_TICK: u64 = 8;
pub(crate) const START: Now = Now {
    mono_us: 1_000_000,
    unix_ms: 1_800_000_000_000,
};

/// The identity and the vote account of each validator.
pub(crate) type Keys = Vec<(Keypair, Keypair)>;

/// Creates a genesis whose validators have these stakes, in SOL. Returns the last validator's `Boot`, on an empty disk.
pub(crate) fn boot(rules: GenesisRules, stakes: &[u64], change: impl FnOnce(&mut LocalnetGenesis)) -> (Boot, Keys) {
    let key = |number: usize| Keypair::new_from_array([number as u8 + 1; 32]);
    let keys: Vec<_> = (0..stakes.len())
        .map(|number| (key(2 * number), key(2 * number + 1)))
        .collect();
    let validator = |((identity, vote), stake): (&(Keypair, Keypair), &u64)| GenesisValidator {
        identity: identity.pubkey(),
        identity_lamports: 500_000_000_000,
        vote: vote.pubkey(),
        vote_authority: vote.pubkey(),
        vote_lamports: 0,
        stake: Keypair::new_from_array(vote.pubkey().to_bytes()).pubkey(),
        delegated: stake * 1_000_000_000,
    };
    let validators = keys.iter().zip(stakes).map(validator).collect();
    let mut genesis = LocalnetGenesis::new((START.unix_ms / 1_000) as i64, key(200).pubkey(), validators);
    genesis.hashes_per_tick = Some(HASHES_PER_TICK);
    change(&mut genesis);

    let (identity, vote) = keys.last().expect("there is one");
    let rules = rules.with_voters(keys.iter().map(|(_, vote)| vote));
    let boot = Boot {
        genesis: Arc::new(genesis.build(&rules).expect("it is consistent")),
        identity: Arc::new(identity.insecure_clone()),
        voter: Some(Voter {
            account: vote.pubkey(),
            keys: vec![Arc::new(vote.insecure_clone())],
        }),
        store: Arc::new(MemoryStore::new()),
        tower: None,
        tower_policy: TowerPolicy::default(),
        restart: RestartOrder::default(),
        addresses: Addresses::default(),
        entrypoints: Vec::new(),
        allow_private: true,
        fanout: None,
        gossip: GossipSettings::default(),
        sync: SyncBounds::default(),
        retention: Retention::default(),
        purge_rows: crate::PURGE_ROWS,
        health_distance_slots: 32,
        timing: Timing::default(),
        leads_without_vote: false,
        tpu_rules: sundog_gulfstream::TpuRules::Open,
        tpu_peers: sundog_gulfstream::TpuPeers::default(),
        mirrors: Default::default(),
        seed: [7; 32],
    };
    (boot, keys)
}

struct NoShreds;

impl ShredSource for NoShreds {
    fn data_shred(&self, _slot: Slot, _index: ShredIndex) -> Option<Bytes> {
        None
    }

    fn highest_data_shred(&self, _slot: Slot) -> Option<Bytes> {
        None
    }

    fn parent(&self, _slot: Slot) -> Option<Slot> {
        None
    }
}

pub(crate) struct Fixture {
    pub(crate) boot: Boot,
    pub(crate) keys: Keys,
    pub(crate) now: Now,
    pub(crate) config: Config,
    pub(crate) clock: SlotClock,
    pub(crate) forks: BankForks,
    pub(crate) schedules: Schedules,
    pub(crate) turbine: Turbine,
    pub(crate) ledger: Ledger,
    pub(crate) cluster: Cluster,
    producer: BlockProducer,
}

impl Fixture {
    pub(crate) fn new(stakes: &[u64]) -> Self {
        Self::with_genesis(stakes, |_| ())
    }

    pub(crate) fn with_genesis(stakes: &[u64], change: impl FnOnce(&mut LocalnetGenesis)) -> Self {
        Self::under(Rules::default(), stakes, change)
    }

    pub(crate) fn under(rules: Rules, stakes: &[u64], change: impl FnOnce(&mut LocalnetGenesis)) -> Self {
        Self::of(boot(GenesisRules::new(rules), stakes, change))
    }

    pub(crate) fn alpenglow(stakes: &[u64]) -> Self {
        let rules = GenesisRules::new(Rules::default()).with_alpenglow();
        Self::of(boot(rules, stakes, |_| ()))
    }

    pub(crate) fn of((boot, keys): (Boot, Keys)) -> Self {
        let accounts = Arc::new(RootedAccounts::new(Arc::clone(&boot.store)));
        let bank = Bank::genesis_block(&boot.genesis, accounts).expect("a valid genesis");
        let config = boot.config(Arc::new(Identity::new(boot.identity.insecure_clone())), &bank, 7, START);
        let mut schedules = Schedules::new(&bank);
        while schedules.add_next(&bank).is_some() {}
        Self {
            keys,
            now: START,
            clock: SlotClock::new(
                ClockAnchor {
                    slot: bank.slot().next(),
                    at: START,
                },
                None,
                boot.genesis.slot_duration(),
            ),
            forks: BankForks::new(Frozen {
                bank,
                mine: false,
                block_id: None,
                transactions: 0,
            }),
            schedules,
            turbine: Turbine::new(
                TurbineConfig::new(7),
                Arc::clone(&config.signer),
                Arc::new(NoShreds),
                [7; 32],
            ),
            ledger: Ledger::new(Arc::clone(&boot.store)),
            cluster: Cluster {
                saw_supermajority: true,
                ..Cluster::default()
            },
            producer: BlockProducer::new(None, boot.recorder()),
            config,
            boot,
        }
    }

    pub(crate) fn clock_view(&self) -> ClockView<'_> {
        ClockView {
            now: self.now,
            config: &self.config,
            root: self.forks.root(),
            leaders: &self.schedules.leaders,
            producing: None,
        }
    }

    pub(crate) fn chain(&self) -> ChainView<'_> {
        ChainView {
            now: self.now,
            config: &self.config,
            clock: &self.clock,
            forks: &self.forks,
            root: self.forks.root(),
            confirmed: self.forks.root(),
            leaders: &self.schedules.leaders,
            cluster: &self.cluster,
            turbine: &self.turbine,
            ledger: &self.ledger,
            producer: &self.producer,
            is_syncing: false,
            is_replaying_ledger: false,
        }
    }
}

/// An empty block of another leader.
pub(crate) fn empty_block(forks: &BankForks, slot: u64, parent: u64) -> Frozen {
    block_with(forks, slot, parent, Vec::new())
}

/// A block of another leader, with these transactions.
pub(crate) fn block_with(forks: &BankForks, slot: u64, parent: u64, transactions: Vec<VersionedTransaction>) -> Frozen {
    let parent = &forks.get(Slot::new(parent)).expect("the parent is frozen").bank;
    let mut bank = Bank::child(parent, Slot::new(slot), Pubkey::new_from_array([5; 32]));
    if !transactions.is_empty() {
        let executed = bank.execute(transactions);
        bank.commit(executed);
    }
    while bank.tick_height() < bank.max_tick_height() {
        bank.register_tick(&Hash::new_from_array([slot as u8; 32]));
    }
    bank.freeze();
    Frozen {
        bank: Arc::new(bank),
        mine: false,
        block_id: Some(Hash::new_from_array([slot as u8; 32])),
        transactions: 0,
    }
}
