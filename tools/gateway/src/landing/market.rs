//! The state of the local fee market: which accounts the gateway's bids congest, and what it costs to outbid them.

use crate::fault::QUICKNODE_FEES;
use serde_json::Value;
use solana_sdk_ids::secp256k1_program;
use std::sync::{
    Mutex,
    atomic::{AtomicUsize, Ordering},
};
use sundog_types::{Pubkey, lock};

/// What a bid pays per compute unit, in micro-lamports. Leaders divide the whole fee by a cost that includes the limit on
/// loaded data, so a lower price would not get a transfer with an exact compute unit limit past the bids.
pub(super) const PRICE: u64 = 10_000_000;

#[derive(Default)]
pub(crate) struct Market {
    /// The current congestion. There is one at a time.
    pub(super) congestion: Mutex<Option<Congestion>>,
    /// How many bidders are at work, for that congestion or for the fee history.
    pub(super) bidders: AtomicUsize,
}

pub(super) struct Congestion {
    pub(super) accounts: Vec<String>,
    pub(super) end_height: u64,
}

impl Market {
    /// Ends the congestion if it includes one of these accounts, so that it does not delay a test's set-up.
    pub(crate) fn end_congestion_of(&self, accounts: &[&str]) {
        if let Some(congestion) = lock(&self.congestion).as_mut()
            && congestion
                .accounts
                .iter()
                .any(|account| accounts.contains(&account.as_str()))
        {
            congestion.end_height = 0;
        }
    }

    /// Points a request's QuickNode queries at the bids. `None` if nobody is bidding.
    ///
    /// QuickNode samples only the transactions that use `account`, which is usually a program. Real competitors would
    /// call it, but the bids begin before the app has named it, so the node is asked about a program that they do call.
    pub(crate) fn redirect_queries(&self, request: &[u8]) -> Option<String> {
        if self.bidders.load(Ordering::Relaxed) == 0 {
            return None;
        }

        let mut request: Value = serde_json::from_slice(request).ok()?;
        let calls = match &mut request {
            Value::Array(batch) => batch.as_mut_slice(),
            call => std::slice::from_mut(call),
        };
        for call in calls.iter_mut().filter(|call| call["method"] == QUICKNODE_FEES) {
            let path = if call["params"].is_array() {
                "/params/0/account"
            } else {
                "/params/account"
            };
            // A malformed address is left for the node to refuse.
            if let Some(Value::String(account)) = call.pointer_mut(path)
                && account.parse::<Pubkey>().is_ok()
            {
                *account = secp256k1_program::ID.to_string();
            }
        }
        Some(request.to_string())
    }

    /// The compute unit price that a transaction needs now.
    pub(super) fn price(&self) -> u64 {
        if lock(&self.congestion).is_some() { PRICE } else { 0 }
    }

    pub(super) fn end_height(&self) -> u64 {
        lock(&self.congestion)
            .as_ref()
            .map_or(0, |congestion| congestion.end_height)
    }
}
