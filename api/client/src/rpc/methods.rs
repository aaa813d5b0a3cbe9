//! The common JSON-RPC calls. Each fails as [`Client::request`] does.
//!
//! Those that parse much are `#[inline]`, so that they are compiled in the unoptimized crates that call them.

use super::results::{EpochInfo, Health, LatestBlockhash, SignatureStatus, VoteAccounts, WithContext, from_text};
use super::{Client, RequestError};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde::{
    Deserialize,
    de::{DeserializeOwned, IgnoredAny},
};
use serde_json::{Value, json};
use solana_account::Account;
use solana_rpc_client_types::{
    config::CommitmentLevel,
    request::MAX_GET_SIGNATURE_STATUSES_QUERY_ITEMS,
    response::{RpcContactInfo, UiAccount},
};
use std::{
    fmt::Display,
    ops::Range,
    time::{Duration, Instant},
};
use sundog_cheats::TIMELINE;
use sundog_reports::queries::Numbering;
use sundog_rpc::{Commitment, error::NODE_UNHEALTHY};
use sundog_types::{Pubkey, RpcSlot, Slot};

const POLL_INTERVAL: Duration = Duration::from_millis(50);

type Result<T> = std::result::Result<T, RequestError>;

/// Whether the node simulates a transaction before it sends it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Preflight {
    /// It does, on its confirmed bank.
    Confirmed,
    Skip,
}

#[derive(Deserialize)]
struct Address(#[serde(deserialize_with = "from_text")] Pubkey);

#[derive(Deserialize)]
struct Identity {
    identity: Address,
}

#[derive(Deserialize)]
struct Keyed {
    pubkey: Address,
    account: Decoded,
}

#[derive(Deserialize)]
#[serde(try_from = "UiAccount")]
struct Decoded(Account);

impl TryFrom<UiAccount> for Decoded {
    type Error = &'static str;

    fn try_from(account: UiAccount) -> std::result::Result<Self, Self::Error> {
        account
            .to_account()
            .map(Self)
            .ok_or("an account's data or owner cannot be decoded")
    }
}

impl Client {
    /// Whether the node keeps up with its cluster.
    pub fn health(&self) -> Result<Health> {
        match self.request::<IgnoredAny>("getHealth", &json!([])) {
            Ok(_) => Ok(Health::Ok),
            Err(RequestError::Refused { error, .. }) if error.code == NODE_UNHEALTHY => {
                let is_behind = error.data["numSlotsBehind"].is_u64();
                Ok(if is_behind {
                    Health::Behind(error.message)
                } else {
                    Health::Unhealthy(error.message)
                })
            }
            Err(error) => Err(error),
        }
    }

    /// Whether the node responds, and reports that it keeps up.
    #[must_use]
    pub fn is_healthy(&self) -> bool {
        matches!(self.health(), Ok(Health::Ok))
    }

    /// Whether transactions can be sent to the node: it is healthy, and `payer` has lamports there.
    #[must_use]
    pub fn is_ready(&self, payer: &str) -> bool {
        self.is_healthy()
            && self
                .balance(&payer, Commitment::Confirmed)
                .is_ok_and(|lamports| lamports > 0)
    }

    /// The node's identity.
    pub fn identity(&self) -> Result<Pubkey> {
        Ok(self.request::<Identity>("getIdentity", &json!([]))?.identity.0)
    }

    /// The nodes in its gossip table.
    #[inline]
    pub fn cluster_nodes(&self) -> Result<Vec<RpcContactInfo>> {
        self.request("getClusterNodes", &json!([]))
    }

    /// Every vote account, also the delinquent ones without stake if `keeps_unstaked`.
    pub fn vote_accounts(&self, commitment: Commitment, keeps_unstaked: bool) -> Result<VoteAccounts> {
        self.request(
            "getVoteAccounts",
            &json!([{"commitment": level(commitment), "keepUnstakedDelinquents": keeps_unstaked}]),
        )
    }

    /// The ledger's slot at a strict commitment, whichever view this client has.
    pub fn ledger_slot(&self, commitment: Commitment) -> Result<Slot> {
        self.in_ledger_view().request("getSlot", &commitment_params(commitment))
    }

    /// The slot that an app gets, whichever view this client has.
    pub fn rpc_slot(&self, commitment: Commitment) -> Result<RpcSlot> {
        self.clone().as_app().request("getSlot", &commitment_params(commitment))
    }

    /// How the chain converts ledger slots to RPC slots. Without cheatcodes, it has no timeline and they are equal.
    pub fn numbering(&self) -> Result<Numbering> {
        match self.in_ledger_view().account(&TIMELINE, Commitment::Confirmed)? {
            Some(timeline) if timeline.owner == sundog_cheats::PROGRAM => {
                bincode::deserialize(&timeline.data).map_err(|error| self.invalid("getAccountInfo", &error))
            }
            _ => Ok(Numbering::default()),
        }
    }

    /// The leaders of `count` slots.
    pub fn slot_leaders(&self, first: Slot, count: u64) -> Result<Vec<Pubkey>> {
        let leaders: Vec<Address> = self
            .in_ledger_view()
            .request("getSlotLeaders", &json!([first, count]))?;
        Ok(leaders.into_iter().map(|leader| leader.0).collect())
    }

    /// The number of blocks since genesis.
    pub fn block_height(&self, commitment: Commitment) -> Result<u64> {
        self.request("getBlockHeight", &commitment_params(commitment))
    }

    /// The epoch, the slot and the block height.
    pub fn epoch_info(&self, commitment: Commitment) -> Result<EpochInfo> {
        self.request("getEpochInfo", &commitment_params(commitment))
    }

    /// The newest confirmed blockhash.
    #[inline]
    pub fn latest_blockhash(&self) -> Result<WithContext<LatestBlockhash>> {
        self.request("getLatestBlockhash", &commitment_params(Commitment::Confirmed))
    }

    /// The lamports that make an account of this size rent-exempt.
    pub fn rent_minimum(&self, bytes: usize) -> Result<u64> {
        self.request("getMinimumBalanceForRentExemption", &json!([bytes]))
    }

    /// An account's lamports.
    pub fn balance(&self, address: &dyn Display, commitment: Commitment) -> Result<u64> {
        self.value(
            "getBalance",
            &json!([address.to_string(), {"commitment": level(commitment)}]),
        )
    }

    /// An account, or `None` if it does not exist.
    pub fn account(&self, address: &dyn Display, commitment: Commitment) -> Result<Option<Account>> {
        self.account_slice(address, commitment, None)
    }

    /// An account with only a range of its data, if one is given.
    pub fn account_slice(
        &self,
        address: &dyn Display,
        commitment: Commitment,
        range: Option<Range<usize>>,
    ) -> Result<Option<Account>> {
        let slice = range.map(|range| json!({"offset": range.start, "length": range.len()}));
        let config = json!({"commitment": level(commitment), "encoding": "base64", "dataSlice": slice});
        let account: Option<Decoded> = self.value("getAccountInfo", &json!([address.to_string(), config]))?;
        Ok(account.map(|account| account.0))
    }

    /// Up to 100 accounts from one bank, in the order of their addresses.
    pub fn accounts(&self, addresses: &[impl Display], commitment: Commitment) -> Result<Vec<Option<Account>>> {
        let config = json!({"commitment": level(commitment), "encoding": "base64"});
        let accounts: Vec<Option<Decoded>> = self.values_by_key("getMultipleAccounts", addresses, &config)?;
        Ok(accounts.into_iter().map(|account| Some(account?.0)).collect())
    }

    /// The accounts that a program owns, or only those of one size.
    #[inline]
    pub fn program_accounts(
        &self,
        program: &Pubkey,
        commitment: Commitment,
        bytes: Option<usize>,
    ) -> Result<Vec<(Pubkey, Account)>> {
        let filters = bytes.map(|bytes| json!([{"dataSize": bytes}]));
        let config = json!({"commitment": level(commitment), "encoding": "base64", "filters": filters});
        let accounts: Vec<Keyed> = self.request("getProgramAccounts", &json!([program.to_string(), config]))?;
        Ok(accounts
            .into_iter()
            .map(|keyed| (keyed.pubkey.0, keyed.account.0))
            .collect())
    }

    /// Sends a serialized transaction, and returns its signature. Without `retries`, the node resends it until it expires.
    pub fn send_transaction(&self, bytes: &[u8], preflight: Preflight, retries: Option<u64>) -> Result<String> {
        let config = json!({
            "encoding": "base64",
            "skipPreflight": preflight == Preflight::Skip,
            "preflightCommitment": "confirmed",
            "maxRetries": retries,
        });
        self.request("sendTransaction", &json!([BASE64_STANDARD.encode(bytes), config]))
    }

    /// Asks the faucet for lamports, and returns the signature.
    pub fn request_airdrop(&self, address: &dyn Display, lamports: u64) -> Result<String> {
        self.request("requestAirdrop", &json!([address.to_string(), lamports]))
    }

    /// The status of each of any number of transactions. Only recent blocks are searched, unless `searches_history`.
    pub fn signature_statuses(
        &self,
        signatures: &[impl Display],
        searches_history: bool,
    ) -> Result<Vec<Option<SignatureStatus>>> {
        let config = json!({"searchTransactionHistory": searches_history});
        let mut statuses = Vec::new();
        for chunk in signatures.chunks(MAX_GET_SIGNATURE_STATUSES_QUERY_ITEMS) {
            statuses.extend(self.values_by_key::<Option<SignatureStatus>>("getSignatureStatuses", chunk, &config)?);
        }
        Ok(statuses)
    }

    /// Waits until a transaction is confirmed. `None` if that takes longer than `timeout`.
    #[inline]
    pub fn confirm(&self, signature: &str, timeout: Duration) -> Result<Option<SignatureStatus>> {
        let deadline = Instant::now() + timeout;
        loop {
            let status = self
                .signature_statuses(&[signature], false)?
                .remove(0)
                .filter(SignatureStatus::is_confirmed);
            if status.is_some() || Instant::now() >= deadline {
                return Ok(status);
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    fn in_ledger_view(&self) -> Self {
        Self {
            wants_ledger_view: true,
            ..self.clone()
        }
    }

    fn value<T: DeserializeOwned>(&self, method: &str, params: &Value) -> Result<T> {
        Ok(self.request::<WithContext<T>>(method, params)?.value)
    }

    /// Calls a method that returns one entry for each key, and checks their number.
    fn values_by_key<T: DeserializeOwned>(
        &self,
        method: &str,
        keys: &[impl Display],
        config: &Value,
    ) -> Result<Vec<T>> {
        let keys: Vec<String> = keys.iter().map(ToString::to_string).collect();
        let values: Vec<T> = self.value(method, &json!([keys, config]))?;
        if values.len() != keys.len() {
            return Err(self.invalid(
                method,
                &format_args!("it has {} entries instead of {}", values.len(), keys.len()),
            ));
        }
        Ok(values)
    }
}

const fn level(commitment: Commitment) -> CommitmentLevel {
    match commitment {
        Commitment::Processed => CommitmentLevel::Processed,
        Commitment::Confirmed => CommitmentLevel::Confirmed,
        Commitment::Finalized => CommitmentLevel::Finalized,
    }
}

fn commitment_params(commitment: Commitment) -> Value {
    json!([{"commitment": level(commitment)}])
}
