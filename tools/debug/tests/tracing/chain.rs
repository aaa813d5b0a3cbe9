//! A chain with the vault at two addresses, and a workspace that has built it.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use solana_account::Account;
use solana_instruction::{AccountMeta, Instruction};
use solana_transaction::{Transaction, versioned::VersionedTransaction};
use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};
use sundog_debug::{Report, Workspace, report::Place};
use sundog_ledger::MemoryStore;
use sundog_reports::queries::{NodeId, Reply, Silence, Source, Unanswered};
use sundog_runtime::{
    Bank, RootedAccounts, Rules,
    bank::retained,
    genesis::{GenesisRules, GenesisValidator, LocalnetGenesis, program_accounts},
};
use sundog_types::{Hash, Pubkey, RpcSlot, Signature, executed::StatusMeta};
use tempfile::TempDir;

pub(crate) const ELF: &[u8] = include_bytes!("../../../../docs/examples/vault/vault.so");
pub(crate) const BUILD: &str = "target/sbpfv3-solana-solana/release/vault.so";
pub(crate) const PAYER: Pubkey = address(1);
pub(crate) const LEADER: Pubkey = address(2);
pub(crate) const VAULT: Pubkey = address(10);
pub(crate) const ROUTER: Pubkey = address(11);
pub(crate) const BALANCE: Pubkey = address(12);

pub(crate) const DEPOSIT: u8 = 0;
pub(crate) const WITHDRAW: u8 = 1;
pub(crate) const CHARGE_FEE: u8 = 2;
pub(crate) const RESTORE: u8 = 3;
pub(crate) const ACCRUE: u8 = 4;
pub(crate) const AUDIT: u8 = 6;
pub(crate) const CHECK_DEADLINE: u8 = 7;

pub(crate) const fn address(byte: u8) -> Pubkey {
    Pubkey::new_from_array([byte; 32])
}

pub(crate) fn call(tag: u8, amount: u64) -> Instruction {
    let accounts = vec![
        AccountMeta::new(BALANCE, false),
        AccountMeta::new_readonly(VAULT, false),
    ];
    Instruction::new_with_bytes(VAULT, &[&[tag][..], &amount.to_le_bytes()].concat(), accounts)
}

/// The same call, made by another program.
pub(crate) fn through(program_id: Pubkey, inner: Instruction) -> Instruction {
    Instruction {
        program_id,
        data: [call(5, 0).data, inner.data].concat(),
        accounts: inner.accounts,
    }
}

/// The vault without its sections, and so without symbols.
pub(crate) fn stripped() -> Vec<u8> {
    // The offset and the size of the second segment, which is the code.
    let end = [128, 152]
        .map(|at| usize::from_le_bytes(*ELF[at..].first_chunk().unwrap()))
        .iter()
        .sum();
    let mut elf = ELF[..end].to_vec();
    elf[40..48].fill(0);
    elf[60..64].fill(0);
    elf
}

/// Replaces every occurrence with as many other bytes.
pub(crate) fn patched(elf: &[u8], from: &[u8], to: &[u8]) -> Vec<u8> {
    let mut patched = elf.to_vec();
    for at in (0..elf.len()).filter(|at| elf[*at..].starts_with(from)) {
        patched[at..at + from.len()].copy_from_slice(to);
    }
    assert!(patched != elf);
    patched
}

/// The text of the line that a place points at.
pub(crate) fn line(place: &Place) -> &str {
    let source = place.source.as_ref().unwrap_or_else(|| panic!("no source: {place:#?}"));
    source.lines[(source.line - source.first_line) as usize].trim()
}

pub(crate) struct Chain {
    pub bank: Bank,
    pub workspace: TempDir,
}

impl Chain {
    pub(crate) fn new() -> Self {
        Self::with(&[stripped(), vec![0; 999]].concat(), &[(BALANCE, VAULT, 8)])
    }

    /// `accounts` has the address, the owner and the size of each.
    pub(crate) fn with(elf: &[u8], accounts: &[(Pubkey, Pubkey, usize)]) -> Self {
        Self::under(true, elf, accounts)
    }

    /// The same without the feature gates that mainnet has activated recently.
    pub(crate) fn older(elf: &[u8]) -> Self {
        Self::under(false, elf, &[(BALANCE, VAULT, 8)])
    }

    pub(crate) fn under(has_recent_gates: bool, elf: &[u8], accounts: &[(Pubkey, Pubkey, usize)]) -> Self {
        let vote = address(3);
        let validator = GenesisValidator {
            identity: LEADER,
            identity_lamports: 1 << 40,
            vote,
            vote_authority: vote,
            vote_lamports: 0,
            stake: address(4),
            delegated: 1 << 40,
        };
        let mut genesis = LocalnetGenesis::new(1_700_000_000, PAYER, vec![validator]);
        genesis.hashes_per_tick = None;
        if !has_recent_gates {
            let recent = Rules::V4_4.gates().iter().filter(|gate| gate.is_recent_default());
            genesis.deactivated.extend(recent.map(|gate| gate.id));
        }
        genesis.more_accounts.extend(
            [VAULT, ROUTER]
                .into_iter()
                .flat_map(|program| program_accounts(program, elf, None)),
        );
        genesis.more_accounts.extend(
            accounts
                .iter()
                .map(|(at, owner, size)| (*at, Account::new_with_data(1_000_000_000, vec![0; *size], owner))),
        );
        let mut rules = GenesisRules::new(Rules::V4_4);
        rules.bls_keys.insert(vote, [7; 48]);
        let store = Arc::new(RootedAccounts::new(Arc::new(MemoryStore::new())));
        let root = Bank::genesis_block(&genesis.build(&rules).unwrap(), store).unwrap();
        retained::of(&root).enable();

        let chain = Self {
            bank: Bank::child(&root, root.slot().next(), LEADER),
            workspace: tempfile::tempdir().unwrap(),
        };
        chain.write("Cargo.toml", b"package.name = 'vault'");
        chain.write(
            "src/lib.rs",
            include_bytes!("../../../../docs/examples/vault/src/lib.rs"),
        );
        chain.write(
            "src/vault.rs",
            include_bytes!("../../../../docs/examples/vault/src/vault.rs"),
        );
        chain.write(BUILD, ELF);
        chain.write("target/deploy/vault.so", &stripped());
        chain
    }

    pub(crate) fn path(&self, file: impl AsRef<Path>) -> PathBuf {
        self.workspace.path().join(file)
    }

    pub(crate) fn write(&self, file: &str, bytes: &[u8]) {
        fs::create_dir_all(self.path(file).parent().unwrap()).unwrap();
        fs::write(self.path(file), bytes).unwrap();
    }

    pub(crate) fn next_slot(mut self) -> Self {
        while !self.bank.is_complete() {
            let mut hash = [1; 32];
            hash[..8].copy_from_slice(&self.bank.tick_height().get().to_le_bytes());
            self.bank.register_tick(&Hash::new_from_array(hash));
        }
        self.bank.freeze();
        let parent = Arc::new(self.bank);
        Self {
            bank: Bank::child(&parent, parent.slot().next(), LEADER),
            workspace: self.workspace,
        }
    }

    /// Banks verify no signature, so the message's hash stands in for one.
    pub(crate) fn transaction(&self, instructions: &[Instruction]) -> VersionedTransaction {
        let mut transaction = Transaction::new_with_payer(instructions, Some(&PAYER));
        transaction.message.recent_blockhash = self.bank.last_blockhash();
        transaction.signatures[0] = transaction.message.hash().as_ref().repeat(2).try_into().unwrap();
        transaction.into()
    }

    pub(crate) fn land(&mut self, transactions: &[VersionedTransaction]) -> Vec<StatusMeta> {
        let executed = self.bank.execute(transactions);
        assert_eq!(executed.first_rejected(), None);
        self.bank
            .commit(executed)
            .into_iter()
            .map(|executed| executed.meta)
            .collect()
    }

    pub(crate) fn run(&mut self, instructions: &[Instruction]) -> Report {
        self.send(&self.transaction(instructions))
    }

    pub(crate) fn send(&mut self, transaction: &VersionedTransaction) -> Report {
        self.land(std::slice::from_ref(transaction));
        let report = self.explain(&transaction.signatures[0], None);
        assert!(report.mismatches.is_empty(), "{:?}", report.mismatches);
        report
    }

    pub(crate) fn explain(&self, signature: &Signature, slot: Option<u64>) -> Report {
        sundog_debug::trace(
            self,
            &Workspace::new(self.workspace.path()),
            signature,
            slot.map(RpcSlot::new),
        )
    }

    /// Responds like a node without a ledger.
    pub(crate) fn respond(&self, path: &str) -> Value {
        let retained = retained::of(&self.bank);
        match path.split(['/', '?']).collect::<Vec<_>>()[..] {
            ["executions", which] => {
                let row = |(id, run): (u64, Arc<retained::Execution>)| {
                    json!({
                        "id": id, "kind": run.kind, "slot": run.slot().get(), "units": run.verdict.units,
                        "message_hash": run.message_hash.to_string(), "parent_hash": run.parent_hash().to_string(),
                        "error": run.verdict.status.as_ref().err().map(ToString::to_string),
                    })
                };
                let found = match which.strip_prefix("from=") {
                    Some(id) => retained.since(id.parse().unwrap()),
                    None => retained.find(&which.parse().unwrap()),
                };
                json!({"executions": Vec::from_iter(found.into_iter().map(row))})
            }
            ["recording", id, _] => {
                let recording = retained.get(id.parse().unwrap()).unwrap().recording();
                json!({"recording": BASE64_STANDARD.encode(recording.encode())})
            }
            _ => Value::Null,
        }
    }
}

impl Source for Chain {
    fn get(&self, path: &str, _: Option<NodeId>) -> Result<Vec<Reply<Value>>, Unanswered> {
        let facts = self.respond(path.trim_start_matches("explore/"));
        if facts.is_null() {
            return Ok(Vec::new());
        }
        Ok(vec![Reply {
            node: NodeId(0),
            name: "node-0".to_owned(),
            facts,
        }])
    }

    fn miss(&self, _: Silence) {}
}
