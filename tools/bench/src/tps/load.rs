//! What the transactions of a run do, and the accounts that they need.

use super::swap;
use clap::ValueEnum;
use serde::Serialize;
use solana_instruction::Instruction;
use solana_keypair::Keypair;
use solana_sdk_ids::bpf_loader_upgradeable as loader;
use solana_signer::Signer as _;
use solana_system_interface::instruction::{create_account_with_seed, transfer};
use solana_transaction::versioned::VersionedTransaction;
use spl_token_2022_interface::instruction as token;
use sundog_runtime::genesis::minimum_lamports;
use sundog_types::{Hash, Pubkey, payments::signed};

const TOKEN: Pubkey = Pubkey::from_str_const("TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA");
const MINT_BYTES: usize = 82;
const TOKEN_ACCOUNT_BYTES: usize = 165;
/// Accounts that receive lamports.
const RECIPIENTS: u64 = 64;
/// Pools that all traders share.
const POOLS: usize = 4;
/// The least that a transfer moves: enough for a new account. Up to as much again tells equal transfers apart.
const AMOUNT: u64 = 1_000_000;
/// What a swap pays in.
const SWAPPED: u64 = 100;
/// The tokens of each user.
const TOKENS: u64 = 1 << 46;

/// The workload. Validators keep voting during each one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum Load {
    /// SOL transfers.
    #[default]
    Transfers,
    /// SPL token transfers.
    Tokens,
    /// Swaps: a token transfer into one of four shared vaults, and a program that writes the vault's pool.
    Program,
    /// All three, in rotation.
    Mixed,
}

/// The accounts of a user or of a pool.
#[derive(Clone, Copy)]
struct Holder {
    tokens: Pubkey,
    /// What the program knows of it.
    state: Pubkey,
}

/// Makes the transactions of a load.
pub(super) struct Users {
    load: Load,
    payers: Vec<Keypair>,
    /// One for each payer, then the pools. Empty if the load needs none.
    holders: Vec<Holder>,
    mint: Pubkey,
    program: Pubkey,
    made: u64,
}

/// The instructions of transactions that the faucet signs. Each round needs the one before it.
pub(super) type Rounds = [Vec<Vec<Instruction>>; 2];

impl Users {
    /// New users that can pay for so many transactions, and what creates their accounts.
    pub(super) fn new(load: Load, faucet: Pubkey, payers: usize, transactions: u64) -> anyhow::Result<(Self, Rounds)> {
        let lamports = (transactions / payers as u64 + 2) * 3 * AMOUNT;
        let payers: Vec<Keypair> = (0..payers).map(|_| Keypair::new()).collect();
        let funding: Vec<_> = payers.iter().map(|payer| transfer(&faucet, &payer.pubkey(), lamports)).collect();
        let mut rounds: Rounds = [funding.chunks(16).map(<[_]>::to_vec).collect(), Vec::new()];
        let (mint, create_mint) = account(faucet, MINT_BYTES, TOKEN);
        let (program, create_program) = account(faucet, swap::PROGRAM_BYTES, loader::ID);
        let mut users = Self { load, payers, holders: Vec::new(), mint, program, made: 0 };
        if load == Load::Transfers {
            return Ok((users, rounds));
        }
        rounds[0].push(vec![create_mint, token::initialize_mint2(&TOKEN, &mint, &faucet, None, 0)?]);
        if load != Load::Tokens {
            let (buffer, create_buffer) = account(faucet, swap::BUFFER_HEAD_BYTES + swap::elf().len(), loader::ID);
            let [initialize, write, deploy] = swap::deploy(faucet, buffer, program);
            rounds[0].push(vec![create_buffer, initialize, write]);
            rounds[1].push(vec![create_program, deploy]);
        }
        let traders = users.payers.iter().map(|payer| (payer.pubkey(), swap::POSITION_BYTES));
        for (owner, bytes) in traders.chain([(faucet, swap::POOL_BYTES); POOLS]) {
            let (tokens, create_tokens) = account(faucet, TOKEN_ACCOUNT_BYTES, TOKEN);
            let (state, create_state) = account(faucet, bytes, program);
            let initialize = token::initialize_account3(&TOKEN, &tokens, &mint, &owner)?;
            let fill = token::mint_to(&TOKEN, &mint, &tokens, &faucet, &[], TOKENS)?;
            rounds[1].push(vec![create_tokens, initialize, fill, create_state]);
            users.holders.push(Holder { tokens, state });
        }
        Ok((users, rounds))
    }

    /// The next transaction.
    pub(super) fn next(&mut self, blockhash: Hash) -> VersionedTransaction {
        self.made += 1;
        let (number, users) = (self.made, self.payers.len());
        let (user, amount) = (number as usize % users, AMOUNT + number % AMOUNT);
        let payer = &self.payers[user];
        let pay = |to: Holder, amount| {
            let from = self.holders[user].tokens;
            let paid = token::transfer_checked(&TOKEN, &from, &self.mint, &to.tokens, &payer.pubkey(), &[], amount, 0);
            paid.expect("it is the token program")
        };
        let instructions = match (self.load, number % 3) {
            (Load::Transfers, _) | (Load::Mixed, 0) => {
                let mut to = [1; 32];
                to[..8].copy_from_slice(&(number % RECIPIENTS).to_le_bytes());
                vec![transfer(&payer.pubkey(), &to.into(), amount)]
            }
            (Load::Tokens, _) | (Load::Mixed, 1) => vec![pay(self.holders[user ^ 1], amount)],
            (Load::Program | Load::Mixed, _) => {
                let pool = self.holders[users + user % POOLS];
                vec![
                    pay(pool, SWAPPED),
                    swap::swap(self.program, pool.state, self.holders[user].state, SWAPPED, number),
                ]
            }
        };
        signed(payer, &instructions, blockhash)
    }
}

/// A new address, and the instruction that creates its account with no other signature than the faucet's.
fn account(faucet: Pubkey, bytes: usize, owner: Pubkey) -> (Pubkey, Instruction) {
    let seed = &Keypair::new().pubkey().to_string()[..24];
    let address = Pubkey::create_with_seed(&faucet, seed, &owner).expect("the seed is short");
    (address, create_account_with_seed(&faucet, &address, &faucet, seed, minimum_lamports(bytes), bytes as u64, &owner))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::execute::{Scene, child, ticked};
    use solana_account::ReadableAccount as _;
    use std::sync::Arc;

    #[test]
    fn every_kind_of_transaction_succeeds_and_swaps_move_their_pool_along_its_curve() {
        let scene = Scene::new(1).expect("a chain");
        let (faucet, blockhash) = (&scene.payers[0], scene.root.last_blockhash());
        let (mut users, rounds) = Users::new(Load::Mixed, faucet.pubkey(), 3, 24).expect("instructions");
        let rounds = rounds.map(|round| round.iter().map(|each| signed(faucet, each, blockhash)).collect::<Vec<_>>());
        let load = (0..24).map(|_| users.next(blockhash)).collect();
        let last = rounds.into_iter().chain([load]).fold(Arc::clone(&scene.root), |parent, transactions| {
            let mut bank = child(&parent);
            let executed = bank.execute(transactions);
            assert_eq!(executed.first_rejected(), None);
            bank.commit(executed).iter().for_each(|each| assert_eq!(each.meta.status, Ok(()), "{:?}", each.meta.logs));
            let mut bank = ticked(bank);
            bank.freeze();
            Arc::new(bank)
        });
        let state = |holder: usize| last.account(&users.holders[holder].state).expect("it was made").data().to_vec();
        // The third user makes all eight swaps, and each yields just under what it pays.
        assert_eq!(state(3 + 2), [800_u64, 792].map(u64::to_le_bytes).concat());
        assert_eq!(state(2), 792_u64.to_le_bytes());
    }
}
