//! What an action chooses from: the cast, and the state of its accounts.

use super::cast::{Cast, Kind};
use rand::{Rng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_instruction::{AccountMeta, Instruction};
use solana_sdk_ids::{system_program, sysvar};
use solana_system_interface::instruction::create_account;
use solana_transaction::versioned::VersionedTransaction;
use sundog_types::{Hash, Pubkey};

/// How far into an account's data [`Scene::referenced`] looks. It covers the headers of all kinds of account.
const REFERENCE_OFFSETS: usize = 128;

/// The chain that transactions are generated for. A stale answer only makes more of them fail.
pub trait ChainView {
    /// `None` if it does not exist.
    fn account(&self, key: &Pubkey) -> Option<AccountSharedData>;
    /// The lamports that make an account with this much data exempt from rent.
    fn rent_minimum(&self, length: usize) -> u64;
    /// A recent blockhash.
    fn blockhash(&self) -> Hash;
    /// What a transaction would use now, whatever its signatures. `None` if it would be refused.
    fn simulate(&self, transaction: &VersionedTransaction) -> Option<Usage>;
}

/// What a transaction uses of its limits.
#[derive(Clone, Copy, Debug)]
pub struct Usage {
    pub units: u32,
    pub loaded_bytes: u32,
}

/// The instructions of an action, or `None` if the state has nothing for it to act on.
pub(super) type Instructions = Option<Vec<Instruction>>;
/// An action's name, how often it is tried, and what makes its instructions.
pub(super) type Action = (&'static str, u32, fn(&mut Scene<'_>) -> Instructions);

/// The choices for one transaction.
pub(super) struct Scene<'a> {
    pub(super) rng: &'a mut ChaCha8Rng,
    pub(super) cast: &'a mut Cast,
    pub(super) chain: &'a dyn ChainView,
    pub(super) payer: Pubkey,
    pub(super) authority: Pubkey,
    /// What the transaction before this one lists.
    previous: &'a [Pubkey],
}

impl<'a> Scene<'a> {
    pub(super) fn new(
        rng: &'a mut ChaCha8Rng,
        cast: &'a mut Cast,
        chain: &'a dyn ChainView,
        previous: &'a [Pubkey],
    ) -> Self {
        let kind = match rng.gen_range(0..100) {
            0..6 => Kind::Scratch,
            6..8 => Kind::Nonce,
            _ => Kind::Payer,
        };
        Self {
            payer: *cast.pool(kind).choose(rng).expect("no pool is empty"),
            authority: cast.authority(),
            rng,
            cast,
            chain,
            previous,
        }
    }

    pub(super) fn one_of<T: Copy>(&mut self, choices: &[T]) -> T {
        *choices.choose(self.rng).expect("there is a choice")
    }

    /// The addresses of a kind in random order, and often those in focus first.
    fn candidates(&mut self, kind: Kind) -> Vec<Pubkey> {
        let mut pool = self.cast.pool(kind).to_vec();
        pool.shuffle(self.rng);
        if self.rng.gen_bool(0.7)
            && let Some(index) = pool.iter().position(|key| self.cast.focus.contains(key))
        {
            pool.swap(0, index);
        }
        pool
    }

    pub(super) fn pick(&mut self, kind: Kind) -> Pubkey {
        self.candidates(kind)[0]
    }

    /// An account of a kind that exists and suits.
    pub(super) fn find(
        &mut self,
        kind: Kind,
        suits: impl Fn(&AccountSharedData) -> bool,
    ) -> Option<(Pubkey, AccountSharedData)> {
        let mut candidates = self.candidates(kind).into_iter();
        candidates.find_map(|key| Some((key, self.chain.account(&key).filter(&suits)?)))
    }

    pub(super) fn owned_by(&mut self, kind: Kind, owner: &Pubkey) -> Option<(Pubkey, AccountSharedData)> {
        self.find(kind, |account| account.owner() == owner)
    }

    /// An address of a kind that has no account.
    pub(super) fn vacant(&mut self, kind: Kind) -> Option<Pubkey> {
        let mut candidates = self.candidates(kind).into_iter();
        candidates.find(|key| self.chain.account(key).is_none())
    }

    /// Any address of the cast, or the owner of its account.
    pub(super) fn any(&mut self) -> Pubkey {
        let is_focused = !self.cast.focus.is_empty() && self.rng.gen_bool(0.5);
        let choices = if is_focused {
            self.cast.focus.clone()
        } else {
            self.cast.all()
        };
        let key = self.one_of(&choices);
        match self.chain.account(&key) {
            Some(account) if *account.owner() != system_program::ID && self.rng.gen_bool(0.15) => *account.owner(),
            _ => key,
        }
    }

    /// Any address that may be written.
    pub(super) fn recipient(&mut self) -> Pubkey {
        loop {
            let key = self.any();
            if self.may_pay(&key) {
                return key;
            }
        }
    }

    /// An address that the previous transaction does not list, but one of its accounts has as its owner or in its data.
    /// Only through such an address can a transaction depend on another with which it shares no lock.
    pub(super) fn referenced(&mut self) -> Option<Pubkey> {
        let accounts = Vec::from_iter(self.previous.iter().filter_map(|key| self.chain.account(key)));
        let is_referenced = |key: &Pubkey| {
            accounts.iter().any(|account| {
                let mut fields = account.data().array_windows().take(REFERENCE_OFFSETS);
                account.owner() == key || fields.any(|field| field == key.as_array())
            })
        };

        let fixed = self.cast.pool(Kind::Fixed);
        let mut choices = self.cast.all();
        choices.retain(|key| !self.previous.contains(key) && !fixed.contains(key));
        choices.retain(|key| self.may_pay(key) && is_referenced(key));
        choices.choose(self.rng).copied()
    }

    fn may_pay(&self, key: &Pubkey) -> bool {
        !self.cast.options.suits_agave || !self.cast.pool(Kind::ProgramData).contains(key)
    }

    /// The slot and hash of the newest block that programs know of.
    pub(super) fn parent(&self) -> Option<(u64, Hash)> {
        let slot_hashes = self.chain.account(&sysvar::slot_hashes::ID)?;
        bincode::deserialize(slot_hashes.data().get(size_of::<u64>()..)?).ok()
    }

    /// Creates an account with just enough lamports.
    pub(super) fn create(&self, key: &Pubkey, length: usize, owner: &Pubkey) -> Instruction {
        create_account(&self.payer, key, self.chain.rent_minimum(length), length as u64, owner)
    }

    /// An instruction with the accounts that it writes and then those that it reads. The payer and the authority sign.
    pub(super) fn call(
        &self,
        program: Pubkey,
        data: &impl serde::Serialize,
        written: &[Pubkey],
        read: &[Pubkey],
    ) -> Instruction {
        let signs = |key: &Pubkey| [self.payer, self.authority].contains(key);
        let written = written.iter().map(|key| AccountMeta::new(*key, signs(key)));
        let read = read.iter().map(|key| AccountMeta::new_readonly(*key, signs(key)));
        Instruction::new_with_bincode(program, data, written.chain(read).collect())
    }
}
