//! The transactions that keep the accounts changing: a token with a fixed supply, and accounts that come and go.

use rand::{Rng as _, SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use solana_instruction::Instruction;
use solana_keypair::Keypair;
use solana_message::{Message, VersionedMessage};
use solana_signer::Signer as _;
use solana_system_interface::instruction as system;
use solana_transaction::versioned::VersionedTransaction;
use spl_token_2022_interface::instruction as token;
use std::sync::Arc;
use sundog_types::{Hash, LAMPORTS_PER_SOL, Pubkey, payments, search::TOKEN_PROGRAMS};

pub(crate) const TOKEN_PROGRAM: Pubkey = TOKEN_PROGRAMS[0];
pub(crate) const TOKEN_ACCOUNT_BYTES: usize = 165;
const MINT_BYTES: usize = 82;
/// All tokens are minted in the transaction that creates the mint, so every state has this many or none.
pub(crate) const TOKEN_SUPPLY: u64 = 1_000_000_000_000;
/// Above the rent of every account here.
const DEPOSIT_LAMPORTS: u64 = LAMPORTS_PER_SOL / 100;

const OWNERS: usize = 3;
/// Token accounts and wallets that are opened and closed again and again, so that the indexes change too.
const TEMPORARY: usize = 6;
/// A transaction's number is added to this limit, which makes equal instructions differ.
const UNITS: u32 = 50_000;

/// The accounts that a workload touches.
#[derive(Debug)]
pub struct Addresses {
    pub(crate) payer: Pubkey,
    pub(crate) mint: Pubkey,
    pub(crate) owners: Vec<Pubkey>,
    /// The token accounts that always exist. The first one gets the supply.
    pub(crate) holders: Vec<Pubkey>,
    /// All of the above, and the temporary accounts.
    pub(crate) all: Vec<Pubkey>,
}

impl Addresses {
    pub(crate) fn owner_of(&self, holder: usize) -> Pubkey {
        self.owners[holder % OWNERS]
    }

    /// Moves tokens between two holders.
    pub(crate) fn token_transfer(&self, from: usize, to: usize, amount: u64) -> Instruction {
        let source = &self.holders[from];
        let destination = &self.holders[to];
        let owner = self.owner_of(from);
        token::transfer_checked(&TOKEN_PROGRAM, source, &self.mint, destination, &owner, &[], amount, 0)
            .expect("it is a token program")
    }
}

/// Signs transactions without knowing the chain's state. Some of them fail, as an app's do.
pub struct Workload {
    rng: ChaCha8Rng,
    addresses: Arc<Addresses>,
    temporary_token_accounts: Vec<Pubkey>,
    temporary_wallets: Vec<Pubkey>,
    /// The key of every address.
    keys: Vec<Keypair>,
    signed: u32,
}

impl Workload {
    /// A workload with this many token holders, at least one. `payer` pays for everything.
    #[must_use]
    pub fn new(seed: u64, payer: Keypair, holders: usize) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        // The simulator draws its hosts' keys from the same seed.
        rng.set_stream(1);

        let payer_address = payer.pubkey();
        let mut keys = vec![payer];
        let mut new_addresses = |count: usize| {
            let first = keys.len();
            keys.extend((0..count).map(|_| Keypair::new_from_array(rng.r#gen())));
            Vec::from_iter(keys[first..].iter().map(Keypair::pubkey))
        };
        let mint = new_addresses(1)[0];
        let owners = new_addresses(OWNERS);
        let holders = new_addresses(holders);
        let temporary_token_accounts = new_addresses(TEMPORARY);
        let temporary_wallets = new_addresses(TEMPORARY);

        let addresses = Addresses {
            payer: payer_address,
            mint,
            owners,
            holders,
            all: keys.iter().map(Keypair::pubkey).collect(),
        };
        Self {
            rng,
            addresses: Arc::new(addresses),
            temporary_token_accounts,
            temporary_wallets,
            keys,
            signed: 0,
        }
    }

    /// The accounts that it touches.
    #[must_use]
    pub const fn addresses(&self) -> &Arc<Addresses> {
        &self.addresses
    }

    /// Creates the mint, and gives the supply to the first holder.
    pub fn create_mint(&mut self, blockhash: Hash) -> VersionedTransaction {
        let Addresses { payer, mint, .. } = &*self.addresses;
        let first = &self.addresses.holders[0];

        let mut instructions = vec![
            system::create_account(payer, mint, DEPOSIT_LAMPORTS, MINT_BYTES as u64, &TOKEN_PROGRAM),
            token::initialize_mint2(&TOKEN_PROGRAM, mint, payer, None, 0).expect("it is a token program"),
        ];
        instructions.extend(self.open(first, &self.addresses.owner_of(0)));
        let mint_all = token::mint_to(&TOKEN_PROGRAM, mint, first, payer, &[], TOKEN_SUPPLY);
        instructions.push(mint_all.expect("it is a token program"));
        self.sign(instructions, blockhash)
    }

    /// Opens the account of a holder after the first, and gives it an equal share. Send it once the mint exists.
    pub fn give_share(&mut self, holder: usize, blockhash: Hash) -> VersionedTransaction {
        let addresses = &self.addresses;
        let mut instructions = self
            .open(&addresses.holders[holder], &addresses.owner_of(holder))
            .to_vec();
        instructions.push(addresses.token_transfer(0, holder, self.share()));
        self.sign(instructions, blockhash)
    }

    /// A random transaction.
    pub fn draw(&mut self, blockhash: Hash) -> VersionedTransaction {
        let addresses = Arc::clone(&self.addresses);
        let payer = &addresses.payer;
        let rng = &mut self.rng;
        let from = rng.gen_range(0..addresses.holders.len());
        let to = rng.gen_range(0..addresses.holders.len());
        let account = *self.temporary_token_accounts.choose(rng).expect("there are some");
        let wallet = *self.temporary_wallets.choose(rng).expect("there are some");
        let owner = addresses.owner_of(from);
        let percent = rng.gen_range(1..=50);

        let instructions = match rng.gen_range(0..12) {
            0 => self.open(&account, &owner).to_vec(),
            1 | 2 => {
                let close = token::close_account(&TOKEN_PROGRAM, &account, payer, &owner, &[]);
                vec![close.expect("it is a token program")]
            }
            3 => vec![system::transfer(payer, &wallet, DEPOSIT_LAMPORTS)],
            4 => vec![system::transfer(&wallet, payer, DEPOSIT_LAMPORTS)],
            // Enough to change the order of the largest accounts.
            5 => vec![system::transfer(payer, &owner, percent * LAMPORTS_PER_SOL)],
            _ => vec![addresses.token_transfer(from, to, self.share() * percent / 100)],
        };
        self.sign(instructions, blockhash)
    }

    fn share(&self) -> u64 {
        TOKEN_SUPPLY / self.addresses.holders.len() as u64
    }

    /// Creates an empty token account.
    fn open(&self, account: &Pubkey, owner: &Pubkey) -> [Instruction; 2] {
        let Addresses { payer, mint, .. } = &*self.addresses;
        let space = TOKEN_ACCOUNT_BYTES as u64;
        [
            system::create_account(payer, account, DEPOSIT_LAMPORTS, space, &TOKEN_PROGRAM),
            token::initialize_account3(&TOKEN_PROGRAM, account, mint, owner).expect("it is a token program"),
        ]
    }

    fn sign(&mut self, mut instructions: Vec<Instruction>, blockhash: Hash) -> VersionedTransaction {
        self.signed += 1;
        let [limit, _] = payments::budget(UNITS + self.signed % UNITS, 0);
        instructions.push(limit);

        let message = Message::new_with_blockhash(&instructions, Some(&self.addresses.payer), &blockhash);
        let signers = message.signer_keys();
        let keys = Vec::from_iter(self.keys.iter().filter(|key| signers.contains(&&key.pubkey())));
        VersionedTransaction::try_new(VersionedMessage::Legacy(message), &keys).expect("we have every key")
    }
}
