//! Load of every kind that changes state: transfers, tokens, stakes that move, a program that is deployed and called, and
//! blocks that are full.

use super::{EPOCH, cluster::Cluster, current::Current};
use anyhow::{Context as _, bail};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use solana_instruction::{AccountMeta, Instruction};
use solana_keypair::Keypair;
use solana_message::{Message, VersionedMessage};
use solana_signer::Signer as _;
use solana_stake_interface::{
    instruction as stake,
    state::{Authorized, Lockup},
};
use solana_system_interface::instruction as system;
use solana_transaction::versioned::VersionedTransaction;
use std::{
    collections::VecDeque,
    fmt,
    time::{Duration, Instant},
};
use sundog_net::client::Client;
use sundog_storage::files::read_keypair;
use sundog_tests::programs::version_1;
use sundog_types::{Hash, Pubkey, transaction::encode_transaction};

const SOL: u64 = 1_000_000_000;
const TOKEN: Pubkey = Pubkey::from_str_const("TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA");
const LOADER: Pubkey = Pubkey::from_str_const("BPFLoaderUpgradeab1e11111111111111111111111");
/// The program whose code is deployed once more.
const COPIED: Pubkey = Pubkey::from_str_const("AddressLookupTab1e1111111111111111111111111");
const RENT: Pubkey = Pubkey::from_str_const("SysvarRent111111111111111111111111111111111");
const CLOCK: Pubkey = Pubkey::from_str_const("SysvarC1ock11111111111111111111111111111111");
const SYSTEM: Pubkey = Pubkey::from_str_const("11111111111111111111111111111111");
/// Bytes of a program that fit into a transaction.
const PIECE: usize = 900;
/// The largest account: ten of them fill what a block may add.
const LARGE: u64 = 10 << 20;
/// Transactions sent in one round, so that all programs take their turn.
const PAUSE: Duration = Duration::from_millis(250);

/// What is sent, and how much of it.
pub struct Work {
    faucet: Keypair,
    mint: Keypair,
    tokens: [Keypair; 2],
    program: Pubkey,
    /// `None` under the 3.1 rules.
    current: Option<Current>,
    stakes: VecDeque<Keypair>,
    epoch: u64,
    sent: u64,
    refused: u64,
    last: Instant,
}

impl Work {
    /// Prepares a token, and deploys a program.
    pub fn new(cluster: &Cluster) -> anyhow::Result<Self> {
        let mut work = Self {
            faucet: read_keypair(&cluster.dir.join("faucet.json"))?,
            mint: Keypair::new(),
            tokens: [Keypair::new(), Keypair::new()],
            program: Pubkey::default(),
            current: None,
            stakes: VecDeque::new(),
            epoch: 0,
            sent: 0,
            refused: 0,
            last: Instant::now(),
        };
        let client = &cluster.nodes[0].client;
        work.make_token(client)?;
        work.program = work.deploy(client)?;
        if !cluster.version()?.starts_with("3.") {
            work.current = Some(Current::new(&work, cluster)?);
        }
        Ok(work)
    }

    pub fn payer(&self) -> Pubkey {
        self.faucet.pubkey()
    }

    fn make_token(&self, client: &Client) -> anyhow::Result<()> {
        let payer = self.faucet.pubkey();
        let mut authority = vec![20, 6];
        authority.extend(payer.as_ref());
        authority.push(0);
        let mint = self.mint.pubkey();
        let mut all = vec![
            system::create_account(&payer, &mint, SOL, 82, &TOKEN),
            Instruction::new_with_bytes(TOKEN, &authority, vec![AccountMeta::new(mint, false)]),
        ];
        for account in self.tokens.iter().map(Keypair::pubkey) {
            let mut owner = vec![18];
            owner.extend(payer.as_ref());
            let accounts = vec![AccountMeta::new(account, false), AccountMeta::new_readonly(mint, false)];
            all.push(system::create_account(&payer, &account, SOL, 165, &TOKEN));
            all.push(Instruction::new_with_bytes(TOKEN, &owner, accounts));
        }
        all.push(self.token(7, 1_000_000, [mint, self.tokens[0].pubkey()]));
        self.land(client, &all, &[&self.mint, &self.tokens[0], &self.tokens[1]])
    }

    /// Mints (7) or transfers (3) tokens.
    fn token(&self, what: u8, amount: u64, [from, to]: [Pubkey; 2]) -> Instruction {
        let data = [&[what][..], &amount.to_le_bytes()].concat();
        let mut accounts = [from, to].map(|key| AccountMeta::new(key, false)).to_vec();
        accounts.push(AccountMeta::new_readonly(self.faucet.pubkey(), true));
        Instruction::new_with_bytes(TOKEN, &data, accounts)
    }

    fn deploy(&self, client: &Client) -> anyhow::Result<Pubkey> {
        let data = |address: &Pubkey| -> anyhow::Result<Vec<u8>> {
            let answer = client.call("getAccountInfo", &json!([address.to_string(), {"encoding": "base64"}]))?;
            Ok(BASE64_STANDARD.decode(answer["value"]["data"][0].as_str().context("the account is there")?)?)
        };
        let code_at = Pubkey::try_from(&data(&COPIED)?[4..36])?;
        let code = data(&code_at)?.split_off(45);
        let (payer, program, buffer) = (self.faucet.pubkey(), Keypair::new(), Keypair::new());
        let call = |number: u32, rest: &[u8], accounts| {
            Instruction::new_with_bytes(LOADER, &[&number.to_le_bytes(), rest].concat(), accounts)
        };
        let owner = AccountMeta::new_readonly(payer, true);
        let own = || vec![AccountMeta::new(buffer.pubkey(), false), owner.clone()];
        let size = code.len() as u64;
        let begin =
            [system::create_account(&payer, &buffer.pubkey(), 10 * SOL, 37 + size, &LOADER), call(0, &[], own())];
        self.land(client, &begin, &[&buffer])?;
        let mut last = None;
        for (place, piece) in code.chunks(PIECE).enumerate() {
            let offset = u32::try_from(place * PIECE)?.to_le_bytes();
            let write = [&offset[..], &(piece.len() as u64).to_le_bytes(), piece].concat();
            last = Some(self.send(client, &[call(1, &write, own())], &[])?);
            std::thread::sleep(Duration::from_millis(10));
        }
        self.landed(client, &last.context("a program has code")?)?;
        let (at, _) = Pubkey::find_program_address(&[program.pubkey().as_ref()], &LOADER);
        let writable = [at, program.pubkey(), buffer.pubkey()].map(|key| AccountMeta::new(key, false));
        let read = [RENT, CLOCK, SYSTEM].map(|key| AccountMeta::new_readonly(key, false));
        let accounts = [AccountMeta::new(payer, true)].into_iter().chain(writable).chain(read).chain([owner.clone()]);
        let finish = [
            system::create_account(&payer, &program.pubkey(), SOL, 36, &LOADER),
            call(2, &size.to_le_bytes(), accounts.collect()),
        ];
        self.land(client, &finish, &[&program])?;
        Ok(program.pubkey())
    }

    /// Sends one round, each transaction to another node.
    pub fn step(&mut self, cluster: &Cluster) {
        std::thread::sleep(PAUSE.saturating_sub(self.last.elapsed()));
        self.last = Instant::now();
        let client = |place: u64| &cluster.nodes[(place % cluster.nodes.len() as u64) as usize].client;
        let (payer, number) = (self.faucet.pubkey(), self.sent);
        let amount = 1 + number % 100;
        let there_and_back =
            if number.is_multiple_of(2) { [0, 1] } else { [1, 0] }.map(|at: usize| self.tokens[at].pubkey());
        let own_call = AccountMeta::new_readonly(payer, true);
        let round = [
            vec![system::transfer(&payer, &Pubkey::new_unique(), SOL + number)],
            vec![self.token(3, amount, there_and_back)],
            // It refuses what it is told, and that costs what it costs.
            vec![Instruction::new_with_bytes(self.program, &number.to_le_bytes(), vec![own_call])],
        ];
        for (place, instructions) in (number..).zip(&round) {
            self.tell(client(place), instructions, &[]);
        }
        if let Some(current) = &self.current {
            self.count(current.call(self, client(number / 4), number / 4));
        }
        let epoch = cluster.nodes[0].client.slot("processed").unwrap_or_default() / EPOCH;
        if epoch > self.epoch {
            self.epoch = epoch;
            self.move_stakes(cluster, client(epoch));
            if let Some(current) = &self.current {
                self.count(current.upgrade(self, client(epoch), epoch));
            }
            if epoch.is_multiple_of(4) {
                self.fill_block(client(0));
            }
        }
    }

    /// Delegates to the next node, and withdraws what was delegated some epochs ago.
    fn move_stakes(&mut self, cluster: &Cluster, client: &Client) {
        let payer = self.faucet.pubkey();
        let to = &cluster.nodes[(self.epoch % cluster.nodes.len() as u64) as usize].vote_account;
        let Ok(voter) = to.parse::<Pubkey>() else { return };
        let (account, me) = (Keypair::new(), Authorized { staker: payer, withdrawer: payer });
        let mut all = stake::create_account(&payer, &account.pubkey(), &me, &Lockup::default(), 50 * SOL);
        all.push(stake::delegate_stake(&account.pubkey(), &payer, &voter));
        self.tell(client, &all, &[&account]);
        self.stakes.push_back(account);
        if self.stakes.len() > 2 {
            let old = self.stakes[self.stakes.len() - 3].pubkey();
            self.tell(client, &[stake::deactivate_stake(&old, &payer)], &[]);
        }
        if self.stakes.len() > 4
            && let Some(oldest) = self.stakes.pop_front()
        {
            self.tell(client, &[stake::withdraw(&oldest.pubkey(), &payer, &payer, 10 * SOL, None)], &[]);
        }
    }

    /// Makes more large accounts than a block may add.
    fn fill_block(&mut self, client: &Client) {
        for _ in 0..12 {
            let account = Keypair::new();
            let create = system::create_account(&self.faucet.pubkey(), &account.pubkey(), 80 * SOL, LARGE, &SYSTEM);
            self.tell(client, &[create], &[&account]);
        }
    }

    /// Sends without looking what comes of it.
    fn tell(&mut self, client: &Client, instructions: &[Instruction], signers: &[&Keypair]) {
        self.count(self.send(client, instructions, signers).is_ok());
    }

    fn count(&mut self, is_sent: bool) {
        *(if is_sent { &mut self.sent } else { &mut self.refused }) += 1;
    }

    pub fn send_v1(&self, client: &Client, instructions: &[Instruction], others: &[&Keypair]) -> anyhow::Result<Value> {
        submit(client, &version_1(instructions, &[&[&self.faucet], others].concat(), blockhash(client)?))
    }

    fn send(&self, client: &Client, instructions: &[Instruction], signers: &[&Keypair]) -> anyhow::Result<Value> {
        let blockhash = blockhash(client)?;
        let message = Message::new_with_blockhash(instructions, Some(&self.faucet.pubkey()), &blockhash);
        let bytes = message.serialize();
        let mut signatures = Vec::new();
        for key in &message.account_keys[..usize::from(message.header.num_required_signatures)] {
            let signer = signers.iter().copied().chain([&self.faucet]).find(|signer| signer.pubkey() == *key);
            signatures.push(signer.context("every signer is here")?.sign_message(&bytes));
        }
        submit(client, &VersionedTransaction { signatures, message: VersionedMessage::Legacy(message) })
    }

    /// Sends, and waits until it has succeeded.
    fn land(&self, client: &Client, instructions: &[Instruction], signers: &[&Keypair]) -> anyhow::Result<()> {
        let signature = self.send(client, instructions, signers)?;
        self.landed(client, &signature)
    }

    pub fn landed(&self, client: &Client, signature: &Value) -> anyhow::Result<()> {
        let deadline = Instant::now() + Duration::from_secs(90);
        while Instant::now() < deadline {
            let status = client.call("getSignatureStatuses", &json!([[signature]]))?["value"][0].clone();
            if !status["err"].is_null() {
                bail!("{signature} failed: {}", status["err"]);
            }
            if ["confirmed", "finalized"].iter().any(|level| status["confirmationStatus"] == *level) {
                return Ok(());
            }
            std::thread::sleep(Duration::from_millis(100));
        }
        bail!("{signature} did not land")
    }
}

fn blockhash(client: &Client) -> anyhow::Result<Hash> {
    let latest = client.call("getLatestBlockhash", &json!([{"commitment": "confirmed"}]))?;
    Ok(latest["value"]["blockhash"].as_str().context("a blockhash")?.parse()?)
}

fn submit(client: &Client, transaction: &VersionedTransaction) -> anyhow::Result<Value> {
    let encoded = BASE64_STANDARD.encode(encode_transaction(transaction));
    Ok(client.call("sendTransaction", &json!([encoded, {"encoding": "base64", "skipPreflight": true}]))?)
}

impl fmt::Display for Work {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} transactions sent, {} refused", self.sent, self.refused)
    }
}
