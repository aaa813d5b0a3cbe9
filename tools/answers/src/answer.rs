//! What a response says, in the terms that the checker compares.

use crate::question::{Question, Scan, Topic};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde::Deserialize;
use serde_json::Value;
use solana_account::Account;
use std::str::FromStr;
use sundog_rpc::Commitment;
use sundog_types::{Hash, Pubkey, Signature};

/// The result of a JSON-RPC call.
pub type Response = Result<Value, Refusal>;

/// The error for a block that has been purged.
pub(crate) const CLEANED_UP: i64 = -32_001;
/// The error of a read whose state the node no longer keeps.
pub(crate) const EXPIRED: i64 = -32_012;

/// A JSON-RPC error.
#[derive(Clone, Debug, Deserialize)]
pub struct Refusal {
    pub code: i64,
    pub message: String,
}

#[derive(Clone, Debug)]
pub(crate) enum Answer {
    /// Facts about the state at a slot.
    State {
        slot: u64,
        claims: Vec<Claim>,
    },
    Block(BlockFacts),
    BlockTime(i64),
    Slots(Vec<u64>),
    Transaction(Option<Landing>),
    Statuses {
        slot: u64,
        statuses: Vec<Option<Status>>,
    },
    /// An address's transactions, newest first.
    History(Vec<(Landing, Commitment)>),
    Refused(Refusal),
    /// The node panicked, or the response lacks a field.
    Broken(String),
}

/// One fact about a state.
#[derive(Clone, Debug)]
pub(crate) enum Claim {
    Account(Pubkey, Option<Account>),
    Lamports(Pubkey, u64),
    Tokens(Pubkey, u64),
    /// Everything that a scan found.
    Found(Scan, Vec<Pubkey>),
    /// The amounts of the largest accounts, or of a mint's largest holders.
    Largest {
        mint: Option<Pubkey>,
        amounts: Vec<u64>,
    },
    Supply(u64),
    Blockhash(Hash),
    Height(u64),
}

/// A block as `getBlock` shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BlockFacts {
    pub(crate) blockhash: Hash,
    pub(crate) parent: u64,
    pub(crate) height: u64,
    pub(crate) time: i64,
    pub(crate) transactions: Vec<Outcome>,
}

/// What a transaction did.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Outcome {
    pub(crate) signature: Signature,
    pub(crate) is_ok: bool,
    pub(crate) post_balances: Vec<u64>,
}

/// Where a transaction is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Landing {
    pub(crate) slot: u64,
    pub(crate) signature: Signature,
    pub(crate) is_ok: bool,
    pub(crate) block_time: Option<i64>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Status {
    pub(crate) slot: u64,
    pub(crate) is_ok: bool,
    pub(crate) commitment: Commitment,
}

impl Answer {
    pub(crate) fn of(question: &Question, response: Response) -> Self {
        match response {
            Ok(result) => {
                parse(&question.topic, &result).unwrap_or_else(|| Self::Broken(format!("malformed: {result}")))
            }
            Err(refusal) => Self::Refused(refusal),
        }
    }
}

/// `None` if a field is missing or has the wrong type.
fn parse(topic: &Topic, result: &Value) -> Option<Answer> {
    let value = &result["value"];
    let slot = result["context"]["slot"].as_u64();

    let claims = match topic {
        Topic::Balance(address) => vec![Claim::Lamports(*address, value.as_u64()?)],
        Topic::Account(address) | Topic::AccountNotification(address) => vec![account(*address, value)?],
        Topic::Accounts(addresses) => accounts(addresses, value)?,
        Topic::Scan(scan) => {
            let mut claims = list(value, keyed_account)?;
            claims.push(Claim::Found(*scan, list(value, |found| text(&found["pubkey"]))?));
            claims
        }
        Topic::ProgramNotification => vec![keyed_account(value)?],
        Topic::TokenBalance(address) => vec![Claim::Tokens(*address, text(&value["amount"])?)],
        Topic::LargestAccounts => largest(None, value)?,
        Topic::LargestHolders(mint) => largest(Some(*mint), value)?,
        Topic::Supply => vec![Claim::Supply(value["total"].as_u64()?)],
        Topic::Blockhash => vec![Claim::Blockhash(text(&value["blockhash"])?)],
        Topic::Simulation(transaction, others) => simulation(transaction.message.static_account_keys(), others, value)?,

        Topic::EpochInfo => {
            return Some(Answer::State {
                slot: result["absoluteSlot"].as_u64()?,
                claims: vec![Claim::Height(result["blockHeight"].as_u64()?)],
            });
        }
        Topic::Block(_) => return block(result).map(Answer::Block),
        // The subscriber has fallen behind the node's retention.
        Topic::BlockNotification(_) if value["err"] == "BlockStoreError" => {
            return Some(Answer::Refused(Refusal {
                code: CLEANED_UP,
                message: "BlockStoreError".to_owned(),
            }));
        }
        Topic::BlockNotification(_) => return block(&value["block"]).map(Answer::Block),
        Topic::BlockTime(_) => return result.as_i64().map(Answer::BlockTime),
        Topic::Blocks(..) => return list(result, Value::as_u64).map(Answer::Slots),
        Topic::Transaction(_) => return nullable(result, transaction).map(Answer::Transaction),
        Topic::History { .. } => return list(result, history_line).map(Answer::History),
        Topic::Statuses { signatures, .. } => {
            let statuses = list(value, |each| nullable(each, status))?;
            let is_whole = statuses.len() == signatures.len();
            return is_whole.then_some(Answer::Statuses { slot: slot?, statuses });
        }
    };
    Some(Answer::State { slot: slot?, claims })
}

fn account(address: Pubkey, value: &Value) -> Option<Claim> {
    let decode = |value: &Value| {
        Some(Account {
            lamports: value["lamports"].as_u64()?,
            data: BASE64_STANDARD.decode(value["data"][0].as_str()?).ok()?,
            owner: text(&value["owner"])?,
            executable: value["executable"].as_bool()?,
            rent_epoch: value["rentEpoch"].as_u64()?,
        })
    };

    // A notification shows a closed account as one without lamports.
    let account = nullable(value, decode)?.filter(|account| account.lamports > 0);
    Some(Claim::Account(address, account))
}

fn keyed_account(value: &Value) -> Option<Claim> {
    account(text(&value["pubkey"])?, &value["account"])
}

fn accounts(addresses: &[Pubkey], values: &Value) -> Option<Vec<Claim>> {
    let values = values.as_array().filter(|values| values.len() == addresses.len())?;
    let pairs = addresses.iter().zip(values);
    pairs.map(|(address, value)| account(*address, value)).collect()
}

fn largest(mint: Option<Pubkey>, ranks: &Value) -> Option<Vec<Claim>> {
    let mut claims = Vec::new();
    let mut amounts = Vec::new();
    for rank in ranks.as_array()? {
        let address = text(&rank["address"])?;
        if mint.is_some() {
            let amount = text(&rank["amount"])?;
            amounts.push(amount);
            claims.push(Claim::Tokens(address, amount));
        } else {
            let amount = rank["lamports"].as_u64()?;
            amounts.push(amount);
            claims.push(Claim::Lamports(address, amount));
        }
    }

    claims.push(Claim::Largest { mint, amounts });
    Some(claims)
}

/// The state before a simulated transaction, and the accounts that it left alone.
fn simulation(keys: &[Pubkey], others: &[Pubkey], value: &Value) -> Option<Vec<Claim>> {
    let mut claims = vec![Claim::Blockhash(text(&value["replacementBlockhash"]["blockhash"])?)];
    for (address, lamports) in keys.iter().zip(list(&value["preBalances"], Value::as_u64)?) {
        claims.push(Claim::Lamports(*address, lamports));
    }
    for balance in value["preTokenBalances"].as_array()? {
        let address = keys.get(usize::try_from(balance["accountIndex"].as_u64()?).ok()?)?;
        claims.push(Claim::Tokens(*address, text(&balance["uiTokenAmount"]["amount"])?));
    }

    // A failed simulation shows no accounts.
    if value["err"].is_null() {
        claims.extend(accounts(others, &value["accounts"])?);
    }
    Some(claims)
}

fn block(value: &Value) -> Option<BlockFacts> {
    Some(BlockFacts {
        blockhash: text(&value["blockhash"])?,
        parent: value["parentSlot"].as_u64()?,
        height: value["blockHeight"].as_u64()?,
        time: value["blockTime"].as_i64()?,
        transactions: list(&value["transactions"], outcome)?,
    })
}

fn outcome(value: &Value) -> Option<Outcome> {
    Some(Outcome {
        signature: text(&value["transaction"]["signatures"][0])?,
        is_ok: value["meta"]["err"].is_null(),
        post_balances: list(&value["meta"]["postBalances"], Value::as_u64)?,
    })
}

fn transaction(value: &Value) -> Option<Landing> {
    let outcome = outcome(value)?;
    Some(Landing {
        slot: value["slot"].as_u64()?,
        signature: outcome.signature,
        is_ok: outcome.is_ok,
        block_time: value["blockTime"].as_i64(),
    })
}

fn history_line(value: &Value) -> Option<(Landing, Commitment)> {
    let status = status(value)?;
    let landing = Landing {
        slot: status.slot,
        signature: text(&value["signature"])?,
        is_ok: status.is_ok,
        block_time: value["blockTime"].as_i64(),
    };
    Some((landing, status.commitment))
}

fn status(value: &Value) -> Option<Status> {
    let commitment = match value["confirmationStatus"].as_str()? {
        "processed" => Commitment::Processed,
        "confirmed" => Commitment::Confirmed,
        "finalized" => Commitment::Finalized,
        _ => return None,
    };
    Some(Status {
        slot: value["slot"].as_u64()?,
        is_ok: value["err"].is_null(),
        commitment,
    })
}

fn text<T: FromStr>(value: &Value) -> Option<T> {
    value.as_str()?.parse().ok()
}

fn list<T>(value: &Value, item: impl Fn(&Value) -> Option<T>) -> Option<Vec<T>> {
    value.as_array()?.iter().map(item).collect()
}

/// The outer `None` means malformed, and the inner one `null`.
fn nullable<T>(value: &Value, item: impl Fn(&Value) -> Option<T>) -> Option<Option<T>> {
    if value.is_null() {
        Some(None)
    } else {
        item(value).map(Some)
    }
}
