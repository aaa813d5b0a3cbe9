//! What the transactions of a run do, and the accounts that they need.

use super::{
    accounts::{MINT_BYTES, Rounds, TOKEN_ACCOUNT_BYTES, TOKENS, account, deploy},
    budgeted,
    heavy::{calls::Calls, large::LargeWrites},
    swap,
};
use clap::ValueEnum;
use serde::Serialize;
use solana_instruction::{AccountMeta, Instruction};
use solana_keypair::Keypair;
use solana_sdk_ids::bpf_loader_upgradeable as loader;
use solana_signer::Signer as _;
use solana_system_interface::instruction::transfer;
use solana_transaction::versioned::VersionedTransaction;
use spl_token_2022_interface::instruction as token;
use sundog_types::{Hash, Pubkey, payments::signed};

const TOKEN: Pubkey = Pubkey::from_str_const("TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA");
const ASSOCIATED_TOKEN: Pubkey = Pubkey::from_str_const("ATokenGPvbdGVxr1b2hvZbsiqW5xWH25efTNsLJA8knL");
/// Accounts that receive lamports.
const RECIPIENTS: u64 = 64;
const RECIPIENTS_REALISTIC: u64 = 100_000;
/// Pools that all traders share.
const POOLS: usize = 4;
/// The least that a transfer moves: enough for a new account. Up to as much again tells equal transfers apart.
const AMOUNT: u64 = 1_000_000;
/// What a swap pays in.
const SWAPPED: u64 = 100;
/// One in this many transactions of an oracle updates it.
const ORACLE_UPDATE_EVERY: usize = 25;

/// The workload. Validators keep voting during each one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Load {
    /// SOL transfers.
    #[default]
    Transfers,
    /// SPL token transfers.
    Tokens,
    /// Swaps: a token transfer into one of four shared vaults, and a program that writes the vault's pool.
    Program,
    /// All three, in rotation.
    Mixed,
    /// Of ten transactions, four pay SOL to one of 100,000 recipients, three pay tokens, two swap, and one creates an
    /// associated token account through cross-program calls and pays into it. All set a compute budget; half are v0, half v1.
    Realistic,
    /// Calls of 50,000 to 1,400,000 compute units, each with a Token-2022 transfer, invocations nested four deep, and a
    /// scan of large accounts. A quarter write one of four contended accounts. The report adds compute units per second.
    Heavy,
    /// Calls that each change one word of a 10 MiB account. There are two such accounts. Start with --rate 20.
    Large,
}

impl Load {
    /// The number of fee payers, unless the user chooses one.
    pub(super) const fn payers(self) -> u32 {
        match self {
            Self::Realistic => 10_000,
            Self::Heavy => 256,
            _ => 16,
        }
    }
}

/// What one transaction does.
#[derive(Clone, Copy)]
enum Operation {
    Transfer,
    Tokens,
    Swap,
    /// Pays tokens to a wallet that has no account for them yet.
    FirstTokens,
}

/// The accounts of a user or of a pool.
#[derive(Clone, Copy)]
struct Holder {
    tokens: Pubkey,
    /// What the program knows of it.
    state: Pubkey,
}

/// Makes the transactions of a load.
pub(crate) struct Users {
    load: Load,
    payers: Vec<Keypair>,
    /// One for each payer, then the pools. Empty if the load needs none.
    holders: Vec<Holder>,
    mint: Pubkey,
    program: Pubkey,
    heavy: Option<Calls>,
    large: Option<LargeWrites>,
    /// How many transactions were made, which is also the number of the last one.
    pub(super) made: u64,
}

impl Users {
    /// New users that can pay for so many transactions, and what creates their accounts.
    pub(super) fn new(load: Load, faucet: Pubkey, payers: usize, transactions: u64) -> anyhow::Result<(Self, Rounds)> {
        Self::with_keys(load, faucet, payers, transactions, Keypair::new)
    }

    /// The same with all addresses derived from `new_key`.
    pub(crate) fn with_keys(
        load: Load,
        faucet: Pubkey,
        payers: usize,
        transactions: u64,
        mut new_key: impl FnMut() -> Keypair,
    ) -> anyhow::Result<(Self, Rounds)> {
        let lamports = (transactions / payers as u64 + 2) * 3 * AMOUNT;
        let payers: Vec<Keypair> = (0..payers).map(|_| new_key()).collect();
        let funding: Vec<_> = payers
            .iter()
            .map(|payer| transfer(&faucet, &payer.pubkey(), lamports))
            .collect();
        let mut rounds: Rounds = [funding.chunks(16).map(<[_]>::to_vec).collect(), Vec::new()];
        let (mint, create_mint) = account(faucet, &new_key(), MINT_BYTES, TOKEN);
        let program_seed = new_key();
        let (program, _) = account(faucet, &program_seed, swap::PROGRAM_BYTES, loader::ID);
        let heavy = (load == Load::Heavy)
            .then(|| Calls::new(faucet, &payers, &mut rounds))
            .transpose()?;
        let large = (load == Load::Large).then(|| LargeWrites::new(faucet, &mut rounds));
        let mut users = Self {
            load,
            payers,
            holders: Vec::new(),
            mint,
            program,
            heavy,
            large,
            made: 0,
        };
        if matches!(load, Load::Transfers | Load::Heavy | Load::Large) {
            return Ok((users, rounds));
        }
        rounds[0].push(vec![
            create_mint,
            token::initialize_mint2(&TOKEN, &mint, &faucet, None, 0)?,
        ]);
        if load != Load::Tokens {
            deploy(faucet, [program_seed, new_key()], &swap::elf(), &mut rounds);
        }
        let traders = users.payers.iter().map(|payer| (payer.pubkey(), swap::POSITION_BYTES));
        for (owner, bytes) in traders.chain([(faucet, swap::POOL_BYTES); POOLS]) {
            let (tokens, create_tokens) = account(faucet, &new_key(), TOKEN_ACCOUNT_BYTES, TOKEN);
            let (state, create_state) = account(faucet, &new_key(), bytes, program);
            let initialize = token::initialize_account3(&TOKEN, &tokens, &mint, &owner)?;
            let fill = token::mint_to(&TOKEN, &mint, &tokens, &faucet, &[], TOKENS)?;
            rounds[1].push(vec![create_tokens, initialize, fill, create_state]);
            users.holders.push(Holder { tokens, state });
        }
        Ok((users, rounds))
    }

    /// The next transaction.
    pub(crate) fn next(&mut self, blockhash: Hash) -> VersionedTransaction {
        self.made += 1;
        if let Some(calls) = &self.heavy {
            return calls.sign(&self.payers, self.made, blockhash);
        }

        let user = self.made as usize % self.payers.len();
        if let Some(writes) = &self.large {
            return writes.sign(&self.payers[user], self.made, blockhash);
        }

        // Each round shifts the mix by one, so that every payer does everything.
        let turn = self.made + self.made / self.payers.len() as u64;
        let operation = match (self.load, self.made % 3, turn % 10) {
            (Load::Transfers, ..) | (Load::Mixed, 0, _) | (Load::Realistic, _, 0 | 3 | 6 | 9) => Operation::Transfer,
            (Load::Tokens, ..) | (Load::Mixed, 1, _) | (Load::Realistic, _, 1 | 4 | 7) => Operation::Tokens,
            (Load::Realistic, _, 5) => Operation::FirstTokens,
            _ => Operation::Swap,
        };
        let instructions = self.instructions(user, operation);
        if self.load != Load::Realistic {
            return signed(&self.payers[user], &instructions, blockhash);
        }
        let units = if matches!(operation, Operation::FirstTokens) {
            100_000
        } else {
            20_000
        };
        let sign = if (turn / 10).is_multiple_of(2) {
            budgeted::version_0
        } else {
            budgeted::version_1
        };
        sign(&self.payers[user], &instructions, units, blockhash)
    }

    /// The next transaction of a load in which the pools stand for oracles: most transactions pay tokens and read one, and
    /// a few swap, which writes it.
    pub(crate) fn next_with_oracle(&mut self, blockhash: Hash) -> VersionedTransaction {
        self.made += 1;
        let user = self.made as usize % self.payers.len();
        let is_update = (self.made as usize / POOLS).is_multiple_of(ORACLE_UPDATE_EVERY);

        let instructions = if is_update {
            self.instructions(user, Operation::Swap)
        } else {
            let oracle = self.holders[self.payers.len() + user % POOLS].state;
            let mut instructions = self.instructions(user, Operation::Tokens);
            instructions[0].accounts.push(AccountMeta::new_readonly(oracle, false));
            instructions
        };
        signed(&self.payers[user], &instructions, blockhash)
    }

    fn instructions(&self, user: usize, operation: Operation) -> Vec<Instruction> {
        let number = self.made;
        let amount = AMOUNT + number % AMOUNT;
        let payer = self.payers[user].pubkey();
        let pay = |to: Pubkey, amount| {
            let paid = token::transfer_checked(
                &TOKEN,
                &self.holders[user].tokens,
                &self.mint,
                &to,
                &payer,
                &[],
                amount,
                0,
            );
            paid.expect("it is the token program")
        };
        match operation {
            Operation::Transfer => {
                // A prime step reaches every recipient, although only some numbers are transfers.
                let recipient = match self.load {
                    Load::Realistic => number * 7_919 / 10 % RECIPIENTS_REALISTIC,
                    _ => number % RECIPIENTS,
                };
                vec![transfer(&payer, &wallet(recipient), amount)]
            }
            Operation::Tokens => vec![pay(self.holders[user ^ 1].tokens, amount)],
            Operation::Swap => {
                let pool = self.holders[self.payers.len() + user % POOLS];
                let swap = swap::swap(self.program, pool.state, self.holders[user].state, SWAPPED, number);
                vec![pay(pool.tokens, SWAPPED), swap]
            }
            Operation::FirstTokens => {
                let (tokens, create) = associated_account(payer, wallet(number), self.mint);
                vec![create, pay(tokens, amount)]
            }
        }
    }
}

fn wallet(number: u64) -> Pubkey {
    let mut address = [1; 32];
    address[..8].copy_from_slice(&number.to_le_bytes());
    address.into()
}

/// A wallet's associated token account, and the instruction that creates it.
fn associated_account(payer: Pubkey, wallet: Pubkey, mint: Pubkey) -> (Pubkey, Instruction) {
    const CREATE_IDEMPOTENT: u8 = 1;
    let (address, _) =
        Pubkey::find_program_address(&[wallet.as_ref(), TOKEN.as_ref(), mint.as_ref()], &ASSOCIATED_TOKEN);
    let written = [AccountMeta::new(payer, true), AccountMeta::new(address, false)];
    let read =
        [wallet, mint, solana_sdk_ids::system_program::ID, TOKEN].map(|key| AccountMeta::new_readonly(key, false));
    let accounts = written.into_iter().chain(read).collect();
    (
        address,
        Instruction {
            program_id: ASSOCIATED_TOKEN,
            accounts,
            data: vec![CREATE_IDEMPOTENT],
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        execute::Scene,
        tps::accounts::{block_of, land_in_memory},
    };
    use solana_account::ReadableAccount as _;
    use std::sync::Arc;

    /// The users of a load, and the bank after their first transactions, which must all succeed.
    fn played(load: Load, count: u64) -> (Users, Arc<sundog_runtime::Bank>) {
        let scene = Scene::new(1).expect("a chain");
        let (faucet, blockhash) = (&scene.payers[0], scene.root.last_blockhash());
        let (mut users, rounds) = Users::new(load, faucet.pubkey(), 3, count).expect("instructions");
        let funded = land_in_memory(&scene, &rounds).expect("the accounts are created");
        let last = block_of(&funded, (0..count).map(|_| users.next(blockhash)).collect()).expect("all succeed");
        (users, last)
    }

    #[test]
    fn a_realistic_load_succeeds_and_creates_token_accounts() {
        let (users, last) = played(Load::Realistic, 60);
        let exists = |number: &u64| {
            last.account(&associated_account(TOKEN, wallet(*number), users.mint).0)
                .is_some()
        };
        assert_eq!((1..=60).filter(exists).count(), 4);
    }

    #[test]
    fn every_kind_of_transaction_succeeds_and_swaps_move_their_pool_along_its_curve() {
        let (users, last) = played(Load::Mixed, 24);
        let state = |holder: usize| {
            last.account(&users.holders[holder].state)
                .expect("it was made")
                .data()
                .to_vec()
        };
        // The third user makes all eight swaps, and each yields just under what it pays.
        assert_eq!(state(3 + 2), [800_u64, 792].map(u64::to_le_bytes).concat());
        assert_eq!(state(2), 792_u64.to_le_bytes());
    }

    #[test]
    fn the_large_load_writes_accounts_of_the_largest_size_in_turn() {
        let (users, last) = played(Load::Large, 3);
        let accounts = users
            .large
            .expect("it has them")
            .accounts
            .map(|key| last.account(&key).expect("it was made"));
        assert_eq!(
            accounts.map(|account| (account.data().len(), account.data()[0])),
            [(10 << 20, 1), (10 << 20, 2)]
        );
    }
}
