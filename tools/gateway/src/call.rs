//! The parts of a JSON-RPC request that the gateway cares about.

use crate::{
    effect::is_tip,
    fault::{BATCH, SEND, SEND_BUNDLE},
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::Value;
use solana_transaction::versioned::VersionedTransaction;
use std::collections::BTreeSet;
use sundog_rpc::block_engine::{TRANSACTIONS_MAX, id_of};
use sundog_types::{Pubkey, Signature, transaction};
use xxhash_rust::xxh3::xxh3_64;

/// The longest request that a node takes, except for cheats. Longer ones are streamed to a node, which decides.
pub(crate) const REQUEST_BYTES_MAX: usize = 50 * 1024;

/// The longest encoded transaction that is decoded. Base58 takes quadratic time.
const ENCODED_BYTES_MAX: usize = 2 * transaction::V1_BYTES_MAX;

/// A commitment level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Commitment {
    Processed,
    Confirmed,
    Finalized,
}

impl Commitment {
    pub(crate) fn parse(value: &Value) -> Option<Self> {
        match value.as_str()? {
            "processed" | "recent" => Some(Self::Processed),
            "confirmed" | "single" | "singleGossip" => Some(Self::Confirmed),
            "finalized" | "max" | "root" => Some(Self::Finalized),
            _ => None,
        }
    }

    pub const fn name(self) -> &'static str {
        match self {
            Self::Processed => "processed",
            Self::Confirmed => "confirmed",
            Self::Finalized => "finalized",
        }
    }
}

impl From<Commitment> for sundog_rpc::Commitment {
    fn from(commitment: Commitment) -> Self {
        match commitment {
            Commitment::Processed => Self::Processed,
            Commitment::Confirmed => Self::Confirmed,
            Commitment::Finalized => Self::Finalized,
        }
    }
}

impl From<sundog_rpc::Commitment> for Commitment {
    fn from(commitment: sundog_rpc::Commitment) -> Self {
        match commitment {
            sundog_rpc::Commitment::Processed => Self::Processed,
            sundog_rpc::Commitment::Confirmed => Self::Confirmed,
            sundog_rpc::Commitment::Finalized => Self::Finalized,
        }
    }
}

/// A transaction that the app sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    pub signature: String,
    /// A hash of its payer and instructions, without the compute budget and tips. Signing again does not change it.
    pub intent: u64,
    /// The accounts that it writes, signers first.
    pub writes: Vec<String>,
    /// The lookup tables and indexes of further writes, until the gateway has resolved them.
    pub lookups: Vec<(String, Vec<u8>)>,
}

impl Transaction {
    pub(crate) fn of(decoded: &VersionedTransaction) -> Option<Self> {
        let message = &decoded.message;
        let keys = message.static_account_keys();

        let mut intent = format!("{} {:?}", keys.first()?, message.address_table_lookups());
        for instruction in message.instructions() {
            let program = keys.get(usize::from(instruction.program_id_index))?;
            if *program == solana_sdk_ids::compute_budget::ID || is_tip(keys, instruction) {
                continue;
            }
            intent += &format!(" {program} {:?}", instruction.data);
            for index in instruction.accounts.iter().map(|index| usize::from(*index)) {
                // A looked-up account is identified by its position after the static keys.
                intent += &match keys.get(index) {
                    Some(key) => key.to_string(),
                    None => format!("#{}", index - keys.len()),
                };
            }
        }

        let mut writes = Vec::new();
        for (index, key) in keys.iter().enumerate() {
            if message.is_maybe_writable_with_reserved_addresses(index, None::<&BTreeSet<Pubkey>>) {
                writes.push(key.to_string());
            }
        }
        let mut lookups = Vec::new();
        for lookup in message.address_table_lookups().unwrap_or_default() {
            lookups.push((lookup.account_key.to_string(), lookup.writable_indexes.clone()));
        }

        let mut signature = *decoded.signatures.first()?;
        if signature == Signature::default() {
            // With `skipSigVerify` the node signs. Until then, a hash tells unsigned transactions apart.
            let mut placeholder = [0; 64];
            placeholder[..8].copy_from_slice(&xxh3_64(&transaction::encode_transaction(decoded)).to_le_bytes());
            signature = placeholder.into();
        }

        Some(Self {
            signature: signature.to_string(),
            intent: xxh3_64(intent.as_bytes()),
            writes,
            lookups,
        })
    }
}

/// One JSON-RPC call.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    pub id: Value,
    pub method: String,
    pub params: Vec<Value>,
}

impl Call {
    /// The calls of a request, which may be a batch. Empty if it is malformed.
    pub(crate) fn parse_all(body: &[u8]) -> Vec<Self> {
        match serde_json::from_slice(body) {
            Ok(Value::Array(calls)) => calls.into_iter().filter_map(Self::of).collect(),
            Ok(call) => Self::of(call).into_iter().collect(),
            Err(_) => Vec::new(),
        }
    }

    /// A placeholder for a whole batch, which counts as one request.
    pub(crate) fn batch() -> Self {
        Self {
            id: Value::Null,
            method: BATCH.to_owned(),
            params: Vec::new(),
        }
    }

    fn of(call: Value) -> Option<Self> {
        let Value::Object(mut call) = call else { return None };
        let method = call.get("method")?.as_str()?.to_owned();
        let params = match call.remove("params") {
            Some(Value::Array(params)) => params,
            Some(named @ Value::Object(_)) => vec![named],
            _ => Vec::new(),
        };
        Some(Self {
            id: call.remove("id").unwrap_or_default(),
            method,
            params,
        })
    }

    pub(crate) fn param(&self, index: usize) -> &Value {
        self.params.get(index).unwrap_or(&Value::Null)
    }

    /// An option from the configuration object, which is the last parameter.
    pub(crate) fn option(&self, name: &str) -> &Value {
        self.params.last().map_or(&Value::Null, |config| &config[name])
    }

    /// The addresses or signatures in the first parameter.
    pub(crate) fn subjects(&self) -> Vec<&str> {
        let first = self.param(0);
        match first.as_array().or(first["mentions"].as_array()) {
            Some(list) => list.iter().filter_map(Value::as_str).collect(),
            None => first.as_str().into_iter().collect(),
        }
    }

    /// The commitment of the state that it reads.
    pub(crate) fn commitment(&self) -> Commitment {
        let default = if self.method == "getSignatureStatuses" {
            Commitment::Processed
        } else {
            Commitment::Finalized
        };
        let name = if self.method == SEND {
            "preflightCommitment"
        } else {
            "commitment"
        };
        Commitment::parse(self.option(name)).unwrap_or(default)
    }

    /// The transaction that it sends, if it is well formed.
    pub(crate) fn transaction(&self) -> Option<Transaction> {
        Transaction::of(&self.decode()?)
    }

    /// The whole transaction of a `sendTransaction` call, if it is well formed and sanitized.
    pub(crate) fn decode(&self) -> Option<VersionedTransaction> {
        if self.method == SEND {
            decode(self.param(0), self.option("encoding"))
        } else {
            None
        }
    }

    pub(crate) fn is_send(&self) -> bool {
        matches!(self.method.as_str(), SEND | SEND_BUNDLE)
    }

    /// Turns a `sendTransaction` into a bundle of one, as `bundleOnly=true` does.
    pub(crate) fn wrap_in_bundle(&mut self) {
        if self.method == SEND
            && let Some(transaction) = self.params.first_mut()
        {
            *transaction = Value::Array(vec![transaction.take()]);
            SEND_BUNDLE.clone_into(&mut self.method);
        }
    }

    /// The transactions that it sends, singly or as a bundle. Empty if any part is malformed.
    pub(crate) fn decode_all(&self) -> Vec<VersionedTransaction> {
        match self.param(0).as_array() {
            Some(texts) if self.method == SEND_BUNDLE && texts.len() <= TRANSACTIONS_MAX => {
                let encoding = self.option("encoding");
                let transactions: Option<Vec<_>> = texts.iter().map(|text| decode(text, encoding)).collect();
                transactions.unwrap_or_default()
            }
            _ => self.decode().into_iter().collect(),
        }
    }

    pub(crate) fn signatures(&self) -> Vec<String> {
        self.decode_all()
            .iter()
            .filter_map(Transaction::of)
            .map(|transaction| transaction.signature)
            .collect()
    }

    /// The id of the bundle that it sends.
    pub(crate) fn bundle_id(&self) -> Option<String> {
        if self.method != SEND_BUNDLE {
            return None;
        }
        let transactions = self.decode_all();
        if transactions.is_empty() {
            return None;
        }

        let signatures: Vec<Signature> = transactions
            .iter()
            .map(|transaction| transaction.signatures[0])
            .collect();
        Some(id_of(&signatures))
    }

    /// The accounts whose price a fee query asks for, in any provider's format.
    pub(crate) fn priced_accounts(&self) -> Vec<String> {
        let query = self.param(0);
        if let Some(draft) = decode(&query["transaction"], &query["options"]["transactionEncoding"]) {
            return Transaction::of(&draft).map(|draft| draft.writes).unwrap_or_default();
        }
        let lists = [query, &query["lockedWritableAccounts"], &query["accountKeys"]];
        let accounts = lists.into_iter().filter_map(Value::as_array).flatten();
        accounts.filter_map(Value::as_str).map(str::to_owned).collect()
    }
}

fn decode(text: &Value, encoding: &Value) -> Option<VersionedTransaction> {
    let text = text.as_str().filter(|text| text.len() <= ENCODED_BYTES_MAX)?;
    let bytes = match encoding.as_str() {
        Some("base64") => BASE64_STANDARD.decode(text).ok()?,
        None | Some("base58" | "binary") => bs58::decode(text).into_vec().ok()?,
        Some(_) => return None,
    };
    let decoded = transaction::decode_whole_transaction(&bytes).ok()?.transaction;
    decoded.sanitize().ok()?;
    Some(decoded)
}
