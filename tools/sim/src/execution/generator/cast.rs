//! The addresses that generated transactions use, and their keys.

use rand::{Rng as _, SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use solana_account::Account;
use solana_address_lookup_table_interface::state::{AddressLookupTable, LookupTableMeta};
use solana_keypair::Keypair;
use solana_nonce::{
    state::{DurableNonce, State},
    versions::Versions,
};
use solana_sdk_ids::{address_lookup_table, bpf_loader_upgradeable, system_program, sysvar};
use solana_signer::Signer as _;
use std::collections::BTreeMap;
use sundog_runtime::Rules;
use sundog_types::{Hash, LAMPORTS_PER_SOL, Pubkey, search::TOKEN_PROGRAMS};

/// The addresses of one kind. When there are more, the oldest is forgotten.
const POOL_MAX: usize = 8;
/// A slot that no chain here reaches.
const DISTANT_SLOT: u64 = 1 << 40;

/// What the chain allows.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    pub rules: Rules,
    /// Leaves out what Agave 4.4.0 does not execute in order: writes to a program's data address by others than its loader,
    /// and the entries that extending a table from an older chain reveals.
    pub suits_agave: bool,
}

/// What an address is meant for. Other actions may make something else of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// Funded in the genesis.
    Payer,
    /// Created, resized, reassigned and drained.
    Scratch,
    /// Assigned as an owner, although it is no program.
    Owner,
    Program,
    ProgramData,
    Buffer,
    Nonce,
    Table,
    Mint,
    Holder,
    Stake,
    Vote,
    /// Sysvars and programs that every chain has.
    Fixed,
}

/// The addresses of a seed.
pub struct Cast {
    pub(super) options: Options,
    rng: ChaCha8Rng,
    /// It signs for every account that has an authority, and is never written.
    authority: Pubkey,
    pools: BTreeMap<Kind, Vec<Pubkey>>,
    keypairs: BTreeMap<Pubkey, Keypair>,
    /// The addresses that the present block prefers.
    pub(super) focus: Vec<Pubkey>,
}

/// Where the upgradeable loader keeps a program's code.
pub(super) fn data_address(program: &Pubkey) -> Pubkey {
    Pubkey::find_program_address(&[program.as_ref()], &bpf_loader_upgradeable::ID).0
}

impl Cast {
    /// Its keys follow from the seed, so they protect nothing.
    #[must_use]
    pub fn new(seed: u64, options: Options) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let authority = Keypair::new_from_array(rng.r#gen());
        let fixed = [
            sysvar::clock::ID,
            sysvar::instructions::ID,
            sysvar::recent_blockhashes::ID,
            sysvar::epoch_rewards::ID,
            solana_sdk_ids::incinerator::ID,
            system_program::ID,
            TOKEN_PROGRAMS[0],
            TOKEN_PROGRAMS[1],
        ];
        let mut cast = Self {
            options,
            rng,
            authority: authority.pubkey(),
            pools: [(Kind::Fixed, fixed.to_vec())].into(),
            keypairs: [(authority.pubkey(), authority)].into(),
            focus: Vec::new(),
        };

        let counts = [
            (Kind::Payer, POOL_MAX),
            (Kind::Scratch, 6),
            (Kind::Owner, 1),
            (Kind::Program, 1),
            (Kind::Buffer, 2),
            (Kind::Nonce, 6),
            (Kind::Table, 4),
            (Kind::Mint, 2),
            (Kind::Holder, 5),
            (Kind::Stake, 5),
            (Kind::Vote, 2),
        ];
        for (kind, count) in counts {
            for _ in 0..count {
                cast.add_new(kind);
            }
        }
        cast
    }

    /// What only a genesis can have: funds, legacy nonces, and the lookup tables of an older chain.
    ///
    /// # Panics
    /// Never: plain values always encode.
    #[must_use]
    pub fn genesis_accounts(&self) -> BTreeMap<Pubkey, Account> {
        let account = |sol: u64, owner: Pubkey, data: Vec<u8>| Account {
            data,
            ..Account::empty(sol * LAMPORTS_PER_SOL, &owner)
        };
        let mut accounts = BTreeMap::new();
        for payer in self.pool(Kind::Payer) {
            accounts.insert(*payer, account(10_000, system_program::ID, Vec::new()));
        }

        for nonce in &self.pool(Kind::Nonce)[..4] {
            let value = DurableNonce::from_blockhash(&Hash::new_from_array(nonce.to_bytes()));
            let legacy = Versions::Legacy(Box::new(State::new_initialized(&self.authority, value, 5_000)));
            let data = bincode::serialize(&legacy).expect("it encodes");
            accounts.insert(*nonce, account(1, system_program::ID, data));
        }

        // The first can be closed, which otherwise takes 513 blocks. The others hide their entries until they are extended.
        for (index, table) in self.pool(Kind::Table).iter().enumerate() {
            let mut meta = LookupTableMeta::new(self.authority);
            if index == 0 {
                meta.deactivation_slot = DISTANT_SLOT;
            } else if !self.options.suits_agave {
                meta.last_extended_slot = DISTANT_SLOT;
            }
            let addresses = [Kind::Scratch, Kind::Holder, Kind::Mint].map(|kind| self.pool(kind));
            let addresses = addresses.concat().into();
            let data = AddressLookupTable { meta, addresses }.serialize_for_tests();
            accounts.insert(*table, account(1, address_lookup_table::ID, data.expect("it encodes")));
        }
        accounts
    }

    pub(in crate::execution) const fn authority(&self) -> Pubkey {
        self.authority
    }

    pub(in crate::execution) fn first_vote_account(&self) -> Pubkey {
        self.pool(Kind::Vote)[0]
    }

    pub(super) fn pool(&self, kind: Kind) -> &[Pubkey] {
        &self.pools[&kind]
    }

    pub(super) fn all(&self) -> Vec<Pubkey> {
        self.pools.values().flatten().copied().collect()
    }

    pub(super) fn keypair(&self, key: &Pubkey) -> Option<&Keypair> {
        self.keypairs.get(key)
    }

    /// Adds an address that no chain has seen.
    pub(super) fn add_new(&mut self, kind: Kind) -> Pubkey {
        let keypair = Keypair::new_from_array(self.rng.r#gen());
        let key = keypair.pubkey();
        self.keypairs.insert(key, keypair);
        self.add(kind, key);
        if kind == Kind::Program {
            self.add(Kind::ProgramData, data_address(&key));
        }
        key
    }

    pub(super) fn add(&mut self, kind: Kind, key: Pubkey) {
        let pool = self.pools.entry(kind).or_default();
        pool.push(key);
        if pool.len() > POOL_MAX {
            let oldest = pool.remove(0);
            self.keypairs.remove(&oldest);
            self.focus.retain(|key| *key != oldest);
        }
    }

    /// Chooses a few addresses that belong together. Many actions cannot be undone, so it also adds fresh ones.
    pub(super) fn refocus(&mut self, rng: &mut ChaCha8Rng) {
        let fresh = *[Kind::Scratch, Kind::Scratch, Kind::Owner]
            .choose(rng)
            .expect("there are some");
        self.add_new(fresh);

        let families: [&[Kind]; 7] = [
            &[Kind::Program, Kind::ProgramData],
            &[Kind::Program, Kind::ProgramData, Kind::Scratch],
            &[Kind::Scratch, Kind::Owner],
            &[Kind::Mint, Kind::Holder, Kind::Holder],
            &[Kind::Nonce, Kind::Scratch],
            &[Kind::Table, Kind::Scratch],
            &[Kind::Stake, Kind::Vote],
        ];
        self.focus.clear();
        for kind in *families.choose(rng).expect("there are some") {
            let key = match kind {
                Kind::ProgramData => data_address(&self.focus[0]),
                _ => *self.pool(*kind).choose(rng).expect("no pool is empty"),
            };
            self.focus.push(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_pool_forgets_its_oldest_address_and_that_key() {
        let options = Options {
            rules: Rules::V4_4,
            suits_agave: false,
        };
        let mut cast = Cast::new(0, options);
        let oldest = cast.pool(Kind::Payer)[0];
        cast.focus.push(oldest);
        cast.add_new(Kind::Payer);
        assert_eq!(cast.pool(Kind::Payer).len(), POOL_MAX);
        assert!(!cast.all().contains(&oldest) && cast.keypair(&oldest).is_none() && cast.focus.is_empty());
    }
}
