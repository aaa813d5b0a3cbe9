//! The transactions of the heavy load, and the accounts that they need.

use super::program::{self, BOOK_BYTES, CHAIN_UNITS, PASS_UNITS, TABLE_BYTES};
use crate::tps::{
    accounts::{MINT_BYTES, Rounds, TOKEN_ACCOUNT_BYTES, TOKENS, account, deploy},
    budgeted,
};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;
use spl_token_2022_interface::{ID as TOKEN_2022, instruction as token};
use sundog_types::{Hash, Pubkey, cost::UNITS_MAX};

/// The compute units that calls use, in rotation. Their number is odd, so that every payer and every book gets each size.
pub(in crate::tps) const SIZES: [u32; 9] = [
    50_000, 200_000, 100_000, 50_000, 400_000, 100_000, 200_000, 50_000, UNITS_MAX,
];
/// Every fourth call writes one of these few books. The others write a book that is seldom in demand.
const CONTENDED_EVERY: u64 = 4;
const CONTENDED_BOOKS: u64 = 4;
const QUIET_BOOKS: u64 = 64;
/// A call makes one chain of invocations for this many units, up to what the limit of 64 instructions allows.
const UNITS_PER_CHAIN: u32 = 25_000;
const CHAINS_MAX: u32 = 14;
/// An upper bound on the units of the token transfer and the compute budget.
const FIXED_UNITS: u32 = 4_000;

pub(in crate::tps) struct Calls {
    program: Pubkey,
    mint: Pubkey,
    table: Pubkey,
    /// The contended ones come first.
    books: Vec<Pubkey>,
    /// For each payer, the token accounts that it pays from and to.
    tokens: Vec<[Pubkey; 2]>,
}

impl Calls {
    /// Adds the instructions that create the accounts to `rounds`.
    pub(in crate::tps) fn new(faucet: Pubkey, payers: &[Keypair], rounds: &mut Rounds) -> anyhow::Result<Self> {
        let program = deploy(faucet, [Keypair::new(), Keypair::new()], &program::elf(), rounds);
        let mut create = |bytes, owner| {
            let (address, instruction) = account(faucet, &Keypair::new(), bytes, owner);
            rounds[0].push(vec![instruction]);
            address
        };
        let table = create(TABLE_BYTES, program);
        let books = (0..CONTENDED_BOOKS + QUIET_BOOKS)
            .map(|_| create(BOOK_BYTES, program))
            .collect();

        let (mint, create_mint) = account(faucet, &Keypair::new(), MINT_BYTES, TOKEN_2022);
        rounds[0].push(vec![
            create_mint,
            token::initialize_mint2(&TOKEN_2022, &mint, &faucet, None, 0)?,
        ]);
        let mut tokens = Vec::new();
        for payer in payers {
            let pair = [(); 2].map(|()| account(faucet, &Keypair::new(), TOKEN_ACCOUNT_BYTES, TOKEN_2022));
            tokens.push([pair[0].0, pair[1].0]);
            for (address, create) in pair {
                let initialize = token::initialize_account3(&TOKEN_2022, &address, &mint, &payer.pubkey())?;
                let fill = token::mint_to(&TOKEN_2022, &mint, &address, &faucet, &[], TOKENS)?;
                rounds[1].push(vec![create, initialize, fill]);
            }
        }
        Ok(Self {
            program,
            mint,
            table,
            books,
            tokens,
        })
    }

    /// The index in [`SIZES`] of the call with this number.
    pub(in crate::tps) const fn size_of(number: u64) -> usize {
        number as usize % SIZES.len()
    }

    /// The call with this number. It requests twice what it uses, up to the limit, as a cautious client does.
    pub(in crate::tps) fn sign(&self, payers: &[Keypair], number: u64, blockhash: Hash) -> VersionedTransaction {
        let units = SIZES[Self::size_of(number)];
        let chains = (units / UNITS_PER_CHAIN).min(CHAINS_MAX);
        let passes = (units - FIXED_UNITS - chains * CHAIN_UNITS) / PASS_UNITS;
        let book = if number.is_multiple_of(CONTENDED_EVERY) {
            number / CONTENDED_EVERY % CONTENDED_BOOKS
        } else {
            CONTENDED_BOOKS + (number - number / CONTENDED_EVERY) % QUIET_BOOKS
        };

        let user = number as usize % payers.len();
        let [from, to] = &self.tokens[user];
        let pay = token::transfer_checked(
            &TOKEN_2022,
            from,
            &self.mint,
            to,
            &payers[user].pubkey(),
            &[],
            number,
            0,
        );
        let instructions = [
            pay.expect("it is a token program"),
            program::descend(self.program, chains.into()),
            program::scan(self.program, self.table, self.books[book as usize], passes.into()),
        ];
        budgeted::version_0(&payers[user], &instructions, UNITS_MAX.min(2 * units), blockhash)
    }
}
