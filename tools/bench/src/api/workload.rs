//! The accounts and the history that every target gets. What the cases ask for has the same size on every chain.

use super::{
    sender::{self, Sender, WALLET_LAMPORTS},
    target::Target,
};
use anyhow::{Context as _, ensure};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use solana_instruction::Instruction;
use solana_sdk_ids::system_program;
use solana_system_interface::instruction::{create_account_with_seed, transfer};
use spl_token_2022_interface::{
    extension::StateWithExtensionsMut,
    instruction::{approve, initialize_account3, initialize_mint2, mint_to},
    state::{Account, AccountState},
};
use std::{
    ops::Range,
    time::{Duration, Instant},
};
use sundog_cheats::to_hex;
use sundog_client::{Client, Preflight};
use sundog_runtime::genesis::minimum_lamports;
use sundog_types::{LAMPORTS_PER_SOL, Pubkey, Signature, payments::budget};

pub(super) const TOKEN: Pubkey = Pubkey::from_str_const("TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA");
pub(super) const MINT_BYTES: usize = 82;
pub(super) const TOKEN_ACCOUNT_BYTES: usize = 165;
pub(super) const NONCE_BYTES: usize = 80;

/// Enough for the hundreds of accounts that some cases name.
pub(super) const ACCOUNTS_MIN: u64 = 1_000;
/// The shortest history, which has a full request of signatures in its older half.
const TRANSFERS_MIN: u64 = 600;
/// The payer's token accounts, and its system accounts with data.
pub(super) const FEW: usize = 5;
/// The accounts of [`Workload::program`].
pub(super) const PROGRAM_ACCOUNTS: usize = 1_000;
pub(super) const PROGRAM_ACCOUNT_BYTES: usize = 64;
/// The first token accounts have a balance, which is their number plus one.
pub(super) const HOLDERS: u64 = 25;

/// What fits into one transaction.
const CREATIONS_AT_ONCE: usize = 5;
const TRANSFERS_AT_ONCE: usize = 18;
/// What fits into a request of 50 KiB.
const WRITES_AT_ONCE: usize = 80;
/// On a localnet, transactions create this many wallets and their token accounts, and cheatcodes write the rest.
const WALLETS_SENT_MAX: u64 = 5_000;
const COMPUTE_UNITS: u32 = 40_000;
/// A chain that needs longer for a block gets several transfers in each, or its history would take hours.
const SLOW_BLOCK: Duration = Duration::from_millis(200);

pub(super) struct Workload {
    pub(super) sender: Sender,
    pub(super) accounts: u64,
    /// How many of the wallets were created by transactions. They are the last ones.
    pub(super) wallets_sent: u64,
    /// The mint of three quarters of the accounts.
    pub(super) common_mint: Pubkey,
    /// The mint of the payer's [`FEW`] token accounts.
    pub(super) rare_mint: Pubkey,
    /// The delegate of those.
    pub(super) delegate: Pubkey,
    pub(super) program: Pubkey,
    /// The address that every transfer of the history names.
    pub(super) recipient: Pubkey,
    /// The signatures of those transfers, oldest first.
    pub(super) history: Vec<String>,
    /// The slot of the first of them, and of a block that created token accounts.
    pub(super) old_slot: u64,
    pub(super) busy_slot: u64,
}

impl Workload {
    pub(super) fn create(target: &Target, accounts: u64, transfers: u64) -> anyhow::Result<Self> {
        let client = &target.client;
        let transfers = transfers.max(TRANSFERS_MIN);
        let lamports = (accounts + transfers) * minimum_lamports(TOKEN_ACCOUNT_BYTES) + 500 * LAMPORTS_PER_SOL;
        let sender = Sender::fund(client, lamports).context("its faucet does not pay")?;
        let payer = sender.address();
        let mut workload = Self {
            sender,
            accounts,
            wallets_sent: 0,
            common_mint: seeded(&payer, "common", &TOKEN),
            rare_mint: seeded(&payer, "rare", &TOKEN),
            delegate: derived(&payer, "delegate", 0),
            program: derived(&payer, "program", 0),
            recipient: derived(&payer, "recipient", 0),
            history: Vec::new(),
            old_slot: 0,
            busy_slot: 0,
        };

        workload.create_fixed_accounts(client)?;
        let sent = if !target.is_peer() {
            WALLETS_SENT_MAX
        } else if client.call("surfnet_getSurfnetInfo", &json!([])).is_ok() {
            CREATIONS_AT_ONCE as u64
        } else {
            u64::MAX
        };
        workload.wallets_sent = sent.min(accounts / 4);
        let written = accounts / 4 - workload.wallets_sent;
        workload.write_growing_accounts(target, written)?;
        workload.create_growing_accounts(client, written)?;
        workload.create_history(client, transfers)?;
        Ok(workload)
    }

    pub(super) fn payer(&self) -> Pubkey {
        self.sender.address()
    }

    /// One of the token accounts of the common mint.
    pub(super) fn token_account(&self, number: u64) -> Pubkey {
        seeded(&self.payer(), &number.to_string(), &TOKEN)
    }

    /// An address that only this run and this purpose have.
    pub(super) fn address(&self, purpose: &str, number: u64) -> Pubkey {
        derived(&self.payer(), purpose, number)
    }

    /// The signature of a transaction that does not exist.
    pub(super) fn unknown_signature(&self, number: u64) -> Signature {
        let halves = [self.address("point", number), self.address("scalar", number)];
        Signature::try_from(halves.map(|half| half.to_bytes()).as_flattened()).expect("64 bytes")
    }

    fn create_fixed_accounts(&mut self, client: &Client) -> anyhow::Result<()> {
        let payer = self.payer();
        let mut mints = Vec::new();
        for (seed, mint) in [("common", self.common_mint), ("rare", self.rare_mint)] {
            mints.push(create(&payer, seed, MINT_BYTES, &TOKEN));
            mints.push(initialize_mint2(&TOKEN, &mint, &payer, None, 0)?);
        }
        self.sender.land_all(client, &mut [mints].into_iter())?;

        let mut transactions = Vec::new();
        for number in 0..FEW {
            let seed = format!("own-{number}");
            let address = seeded(&payer, &seed, &TOKEN);
            transactions.push(vec![
                create(&payer, &seed, TOKEN_ACCOUNT_BYTES, &TOKEN),
                initialize_account3(&TOKEN, &address, &self.rare_mint, &payer)?,
                mint_to(&TOKEN, &self.rare_mint, &address, &payer, &[], 1)?,
                approve(&TOKEN, &address, &self.delegate, &payer, &[], 1)?,
                create(&payer, &seed, NONCE_BYTES, &system_program::ID),
            ]);
        }
        let owned = |number: usize| create(&payer, &number.to_string(), PROGRAM_ACCOUNT_BYTES, &self.program);
        let owned: Vec<_> = (0..PROGRAM_ACCOUNTS).map(owned).collect();
        transactions.extend(owned.chunks(CREATIONS_AT_ONCE).map(<[_]>::to_vec));
        self.sender.land_all(client, &mut transactions.into_iter())?;
        Ok(())
    }

    /// Writes some wallets, and three token accounts for each, with a cheatcode. A server with cheatcodes profiles every
    /// instruction of a transaction, so it would take many minutes to create them.
    fn write_growing_accounts(&self, target: &Target, wallets: u64) -> anyhow::Result<()> {
        let wallet = |number| json!([self.address("wallet", number).to_string(), {"lamports": WALLET_LAMPORTS}]);
        write_numbered(target, wallets, &wallet)?;

        write_numbered(target, 3 * wallets, &|number| {
            let mut data = [0; TOKEN_ACCOUNT_BYTES];
            let mut account = StateWithExtensionsMut::<Account>::unpack_uninitialized(&mut data).expect("it is empty");
            account.base.mint = self.common_mint;
            account.base.owner = self.address("wallet", number);
            account.base.state = AccountState::Initialized;
            account.pack_base();

            let lamports = minimum_lamports(data.len());
            let fields = json!({"lamports": lamports, "owner": TOKEN.to_string(), "data": to_hex(data)});
            json!([self.token_account(number).to_string(), fields])
        })
    }

    /// Creates the accounts that follow those of `written` wallets.
    fn create_growing_accounts(&mut self, client: &Client, written: u64) -> anyhow::Result<()> {
        let payer = self.payer();
        let mint = self.common_mint;
        let token_account = |number: u64| {
            let seed = number.to_string();
            let address = seeded(&payer, &seed, &TOKEN);
            let owner = derived(&payer, "wallet", number);
            let initialize = initialize_account3(&TOKEN, &address, &mint, &owner).expect("it is a token program");
            vec![create(&payer, &seed, TOKEN_ACCOUNT_BYTES, &TOKEN), initialize]
        };
        let wallets = self.accounts / 4;
        let last = self.land_numbered(client, 3 * written..3 * wallets, CREATIONS_AT_ONCE, &token_account)?;
        self.busy_slot = slot_of(client, &last)?;

        let wallet = |number: u64| vec![transfer(&payer, &derived(&payer, "wallet", number), WALLET_LAMPORTS)];
        self.land_numbered(client, written..wallets, TRANSFERS_AT_ONCE, &wallet)?;

        let balance = |number: u64| {
            let address = seeded(&payer, &number.to_string(), &TOKEN);
            vec![mint_to(&TOKEN, &mint, &address, &payer, &[], number + 1).expect("it is a token program")]
        };
        self.land_numbered(client, 0..HOLDERS, CREATIONS_AT_ONCE, &balance)?;
        Ok(())
    }

    /// Lands the instructions for each number, and returns the last signature.
    fn land_numbered(
        &mut self,
        client: &Client,
        numbers: Range<u64>,
        at_once: usize,
        instructions: &dyn Fn(u64) -> Vec<Instruction>,
    ) -> anyhow::Result<String> {
        let [limit, _] = budget(COMPUTE_UNITS, 0);
        let end = numbers.end;
        let mut transactions = numbers.step_by(at_once).map(|first| {
            let numbers = first..end.min(first + at_once as u64);
            [limit.clone()]
                .into_iter()
                .chain(numbers.flat_map(instructions))
                .collect()
        });
        self.sender.land_all(client, &mut transactions)
    }

    fn create_history(&mut self, client: &Client, transfers: u64) -> anyhow::Result<()> {
        let mut at_once = 1;
        while (self.history.len() as u64) < transfers {
            let mut signatures = Vec::new();
            for _ in 0..at_once.min(transfers - self.history.len() as u64) {
                let signed = self.sender.transfer(client, &self.recipient)?;
                signatures.push(sender::send(client, &signed, Preflight::Skip)?);
            }
            let sent = Instant::now();
            sender::confirm(client, &signatures)?;
            self.history.extend(signatures);

            at_once = if sent.elapsed() > SLOW_BLOCK { 32 } else { 1 };
        }
        self.old_slot = slot_of(client, &self.history[0])?;
        Ok(())
    }
}

/// Calls `surfnet_setAccount` with the parameters for each number below `count`.
fn write_numbered(target: &Target, count: u64, params: &dyn Fn(u64) -> Value) -> anyhow::Result<()> {
    let client = &target.client;
    // Surfpool's embedded build refuses batches.
    if target.is_peer() {
        for number in 0..count {
            client.call("surfnet_setAccount", &params(number))?;
        }
        return Ok(());
    }

    for first in (0..count).step_by(WRITES_AT_ONCE) {
        let batch: Vec<Value> = (first..count).take(WRITES_AT_ONCE).map(params).collect();
        let are_written = client.call_each("surfnet_setAccount", &batch)?;
        ensure!(are_written == vec![true; batch.len()], "it refused to write an account");
    }
    Ok(())
}

/// The instruction that creates the account at [`seeded`], without another signature than the payer's.
pub(super) fn create(payer: &Pubkey, seed: &str, bytes: usize, owner: &Pubkey) -> Instruction {
    let address = seeded(payer, seed, owner);
    let lamports = minimum_lamports(bytes);
    create_account_with_seed(payer, &address, payer, seed, lamports, bytes as u64, owner)
}

pub(super) fn seeded(payer: &Pubkey, seed: &str, owner: &Pubkey) -> Pubkey {
    Pubkey::create_with_seed(payer, seed, owner).expect("the seed is short")
}

fn derived(payer: &Pubkey, purpose: &str, number: u64) -> Pubkey {
    let hasher = Sha256::new().chain_update(payer).chain_update(purpose);
    Pubkey::new_from_array(hasher.chain_update(number.to_le_bytes()).finalize().into())
}

pub(super) fn slot_of(client: &Client, signature: &str) -> anyhow::Result<u64> {
    let status = client.signature_statuses(&[signature], true)?.remove(0);
    Ok(status.context("it has lost a confirmed transaction")?.slot)
}
