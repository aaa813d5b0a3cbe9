//! What a reader asks, and how it picks that.

use crate::workload::{Addresses, TOKEN_ACCOUNT_BYTES, TOKEN_PROGRAM};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use rand::{Rng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use solana_message::{Message, VersionedMessage};
use solana_sdk_ids::{system_program, sysvar, vote};
use solana_transaction::versioned::VersionedTransaction;
use sundog_rpc::Commitment;
use sundog_types::{Pubkey, Signature, transaction::encode_transaction};

/// One JSON-RPC call, or one notification.
#[derive(Clone, Debug)]
pub struct Question {
    pub(crate) topic: Topic,
    pub(crate) commitment: Commitment,
}

/// A method with its parameters.
#[derive(Clone, Debug)]
pub(crate) enum Topic {
    Balance(Pubkey),
    Account(Pubkey),
    Accounts(Vec<Pubkey>),
    /// A search for the accounts of a program.
    Scan(Scan),
    TokenBalance(Pubkey),
    LargestAccounts,
    LargestHolders(Pubkey),
    Supply,
    Blockhash,
    EpochInfo,
    /// An unsigned transaction, and some accounts that it does not name.
    Simulation(VersionedTransaction, Vec<Pubkey>),
    Block(u64),
    BlockTime(u64),
    /// The first and the last slot.
    Blocks(u64, u64),
    Transaction(Signature),
    Statuses {
        signatures: Vec<Signature>,
        searches: bool,
    },
    History {
        address: Pubkey,
        before: Option<Signature>,
        limit: usize,
    },
    AccountNotification(Pubkey),
    ProgramNotification,
    BlockNotification(u64),
}

/// The accounts that a scan asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scan {
    Program(Pubkey),
    TokenAccounts,
    TokenAccountsOf(Pubkey),
}

/// The slots that a node had when it last responded.
#[derive(Clone, Copy, Debug, Default)]
pub struct Horizon {
    pub(crate) first: u64,
    pub(crate) newest: u64,
}

/// What a reader can ask about.
#[derive(Clone, Copy)]
pub struct Subjects<'a> {
    pub addresses: &'a Addresses,
    /// The transactions so far, sent at a steady pace.
    pub sent: &'a [Signature],
    pub horizon: Horizon,
}

impl Subjects<'_> {
    /// Most slots are near one end of the ledger, where blocks come and go.
    fn slot(&self, rng: &mut ChaCha8Rng) -> u64 {
        let Horizon { first, newest } = self.horizon;
        match rng.gen_range(0..4) {
            0 | 1 => (first + rng.gen_range(0..6)).saturating_sub(1),
            2 => (newest + 1).saturating_sub(rng.gen_range(0..6)),
            _ => rng.gen_range(0..=newest),
        }
    }

    /// A transaction from about such a slot.
    fn signature(&self, rng: &mut ChaCha8Rng) -> Signature {
        let position = self.sent.len() as u64 * self.slot(rng) / (self.horizon.newest + 1);
        let index = (position + rng.gen_range(0..16)).saturating_sub(12) as usize;
        self.sent.get(index).or(self.sent.last()).copied().unwrap_or_default()
    }

    fn address(&self, rng: &mut ChaCha8Rng) -> Pubkey {
        match rng.gen_range(0..8) {
            0 => unknown_address(rng),
            1 => sysvar::clock::ID,
            _ => *self.addresses.all.choose(rng).expect("there are some"),
        }
    }

    fn simulation(&self, rng: &mut ChaCha8Rng) -> Topic {
        let holders = self.addresses.holders.len();
        let transfer = self
            .addresses
            .token_transfer(rng.gen_range(0..holders), rng.gen_range(0..holders), 1);
        let message = Message::new(&[transfer], Some(&self.addresses.payer));

        let mut others = vec![unknown_address(rng), sysvar::clock::ID, self.address(rng)];
        others.retain(|address| !message.account_keys.contains(address));
        let transaction = VersionedTransaction {
            signatures: vec![Signature::default(); message.header.num_required_signatures.into()],
            message: VersionedMessage::Legacy(message),
        };
        Topic::Simulation(transaction, others)
    }
}

/// No cache has this address, so a node must read its store for it.
fn unknown_address(rng: &mut ChaCha8Rng) -> Pubkey {
    Pubkey::new_from_array(rng.r#gen())
}

impl Question {
    /// The name of every method and notification that is checked.
    pub const METHODS: [&str; 21] = [
        "getBalance",
        "getAccountInfo",
        "getMultipleAccounts",
        "getProgramAccounts",
        "getTokenAccountsByOwner",
        "getTokenAccountBalance",
        "getLargestAccounts",
        "getTokenLargestAccounts",
        "getSupply",
        "getLatestBlockhash",
        "getEpochInfo",
        "simulateTransaction",
        "getBlock",
        "getBlockTime",
        "getBlocks",
        "getTransaction",
        "getSignatureStatuses",
        "getSignaturesForAddress",
        "accountNotification",
        "programNotification",
        "blockNotification",
    ];

    /// A random call.
    pub fn draw(rng: &mut ChaCha8Rng, subjects: Subjects<'_>) -> Self {
        let addresses = subjects.addresses;
        let topic = match rng.gen_range(0..24) {
            0 => Topic::Balance(subjects.address(rng)),
            1 => Topic::Account(subjects.address(rng)),
            2 | 3 => Topic::Accounts((0..12).map(|_| subjects.address(rng)).collect()),
            4 => Topic::Scan(Scan::Program(if rng.r#gen() { system_program::ID } else { vote::ID })),
            5 | 6 => Topic::Scan(Scan::TokenAccounts),
            7 => Topic::Scan(Scan::TokenAccountsOf(addresses.owner_of(rng.r#gen::<u8>().into()))),
            8 => Topic::TokenBalance(*addresses.holders.choose(rng).expect("there are some")),
            9 => Topic::LargestAccounts,
            10 => Topic::LargestHolders(addresses.mint),
            11 => Topic::Supply,
            12 if rng.r#gen() => Topic::Blockhash,
            12 => Topic::EpochInfo,
            13 => subjects.simulation(rng),
            14..17 => Topic::Block(subjects.slot(rng)),
            17 => Topic::BlockTime(subjects.slot(rng)),
            18 => {
                let first = subjects.slot(rng).saturating_sub(rng.gen_range(0..8));
                Topic::Blocks(first, first + rng.gen_range(0..200))
            }
            19 | 20 => Topic::Transaction(subjects.signature(rng)),
            21 => Topic::Statuses {
                signatures: (0..8).map(|_| subjects.signature(rng)).collect(),
                searches: rng.r#gen(),
            },
            _ => Topic::History {
                address: subjects.address(rng),
                before: rng.gen_bool(0.3).then(|| subjects.signature(rng)),
                limit: *[3, 20, 100].choose(rng).expect("there are some"),
            },
        };

        let commitment = match topic {
            // These have no such parameter.
            Topic::Statuses { .. } => Commitment::Processed,
            Topic::BlockTime(_) => Commitment::Confirmed,
            Topic::Block(_) | Topic::Blocks(..) | Topic::Transaction(_) | Topic::History { .. } => {
                *Commitment::ALL[1..].choose(rng).expect("there are some")
            }
            _ => *Commitment::ALL.choose(rng).expect("there are some"),
        };
        Self { topic, commitment }
    }

    /// Its entry in [`Self::METHODS`].
    pub(crate) const fn method(&self) -> &'static str {
        match self.topic {
            Topic::Balance(_) => "getBalance",
            Topic::Account(_) => "getAccountInfo",
            Topic::Accounts(_) => "getMultipleAccounts",
            Topic::Scan(Scan::TokenAccountsOf(_)) => "getTokenAccountsByOwner",
            Topic::Scan(_) => "getProgramAccounts",
            Topic::TokenBalance(_) => "getTokenAccountBalance",
            Topic::LargestAccounts => "getLargestAccounts",
            Topic::LargestHolders(_) => "getTokenLargestAccounts",
            Topic::Supply => "getSupply",
            Topic::Blockhash => "getLatestBlockhash",
            Topic::EpochInfo => "getEpochInfo",
            Topic::Simulation(..) => "simulateTransaction",
            Topic::Block(_) => "getBlock",
            Topic::BlockTime(_) => "getBlockTime",
            Topic::Blocks(..) => "getBlocks",
            Topic::Transaction(_) => "getTransaction",
            Topic::Statuses { .. } => "getSignatureStatuses",
            Topic::History { .. } => "getSignaturesForAddress",
            Topic::AccountNotification(_) => "accountNotification",
            Topic::ProgramNotification => "programNotification",
            Topic::BlockNotification(_) => "blockNotification",
        }
    }

    /// The parameters of its call, or of its subscription.
    pub(crate) fn params(&self) -> Value {
        let commitment = match self.commitment {
            Commitment::Processed => "processed",
            Commitment::Confirmed => "confirmed",
            Commitment::Finalized => "finalized",
        };
        let plain = json!({ "commitment": commitment });
        let encoded = json!({ "commitment": commitment, "encoding": "base64", "withContext": true });

        match &self.topic {
            Topic::Balance(address) | Topic::TokenBalance(address) | Topic::LargestHolders(address) => {
                json!([address.to_string(), plain])
            }
            Topic::Account(address) | Topic::AccountNotification(address) | Topic::Scan(Scan::Program(address)) => {
                json!([address.to_string(), encoded])
            }
            Topic::Accounts(addresses) => json!([texts(addresses), encoded]),
            Topic::Scan(Scan::TokenAccounts) | Topic::ProgramNotification => {
                let mut config = encoded;
                config["filters"] = json!([{ "dataSize": TOKEN_ACCOUNT_BYTES }]);
                json!([TOKEN_PROGRAM.to_string(), config])
            }
            Topic::Scan(Scan::TokenAccountsOf(owner)) => {
                json!([owner.to_string(), { "programId": TOKEN_PROGRAM.to_string() }, encoded])
            }
            Topic::LargestAccounts | Topic::Supply | Topic::Blockhash | Topic::EpochInfo => json!([plain]),
            Topic::Simulation(transaction, others) => {
                let mut config = encoded;
                config["replaceRecentBlockhash"] = true.into();
                config["accounts"] = json!({ "addresses": texts(others) });
                json!([BASE64_STANDARD.encode(encode_transaction(transaction)), config])
            }
            Topic::Block(slot) => json!([slot, { "commitment": commitment, "maxSupportedTransactionVersion": 1 }]),
            Topic::BlockTime(slot) => json!([slot]),
            Topic::Blocks(first, last) => json!([first, last, plain]),
            Topic::Transaction(signature) => json!([signature.to_string(), plain]),
            Topic::Statuses { signatures, searches } => {
                json!([texts(signatures), { "searchTransactionHistory": searches }])
            }
            Topic::History { address, before, limit } => {
                let before = before.as_ref().map(ToString::to_string);
                json!([address.to_string(), { "commitment": commitment, "before": before, "limit": limit }])
            }
            Topic::BlockNotification(_) => {
                json!(["all", { "commitment": commitment, "encoding": "json", "maxSupportedTransactionVersion": 1 }])
            }
        }
    }
}

fn texts(values: &[impl ToString]) -> Vec<String> {
    values.iter().map(ToString::to_string).collect()
}
