//! The `congestion` fault: competing transactions that fill each block's compute limit for an app's accounts.
//!
//! One of these transactions, a *bid*, fills a block. It claims thousands of precompile signatures, for which it pays
//! and is charged compute units, and then fails at once. So the account is congested, and the machine is not.

use super::{
    fund, latest_blockhash,
    market::{Congestion, PRICE},
};
use crate::{Commitment, clock::POLL_INTERVAL, fault::FEES, pool::Pool, shared::Shared};
use serde_json::{Value, json};
use solana_instruction::{AccountMeta, Instruction};
use solana_keypair::Keypair;
use solana_message::Message;
use solana_sdk_ids::{compute_budget, ed25519_program, secp256k1_program};
use solana_signer::Signer as _;
use std::{
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};
use sundog_client::Preflight;
use sundog_runtime::rules::{limit_gates, possible_account_limits};
use sundog_types::{Hash, Pubkey, lock, transaction::encode_transaction};

/// Bids that wait for a block. One block without a bid lets a cheap transaction in, so every leader must hold enough of
/// them to outlast a stall of the gateway on a busy machine.
const BACKLOG_MAX: u64 = 40;
/// The backlog shrinks to this as the congestion nears its end.
const BACKLOG_MIN: u64 = 8;
/// The most accounts that a bid writes. Each one lowers its rank.
const ACCOUNTS_MAX: usize = 4;
/// The longest wait for the first bid, in blocks.
const START_WAIT_BLOCKS: u32 = 40;
/// The longest wait for the fee history before an app starts. At 400 ms slots, it can take 35 seconds to fill.
const HISTORY_WAIT: Duration = Duration::from_secs(60);
/// The share of recent blocks that then show the price. The margin is for blocks with the app's own cheap set-up.
const HISTORY_PERCENT: usize = 55;
/// The median fee is the price once more than this share of recent blocks show it.
const MEDIAN_PERCENT: usize = 50;
const BIDDER_LAMPORTS: u64 = 1_000_000_000_000;

/// The compute units that a bid requests: enough for its three compute budget instructions.
const REQUESTED_UNITS: u32 = 450;
/// Block costs (protocol/banks.md#costs).
const SECP256K1_UNITS: u64 = 6_690;
const ED25519_UNITS: u64 = 2_400;
const WRITE_LOCK_UNITS: u64 = 300;
/// A bid's own signature, requested units, data and loaded accounts, rounded up.
const FIXED_UNITS: u64 = 1_200;

/// Congests accounts for this many blocks. Returns one of them once the first bid is confirmed, or `None` if other
/// accounts are congested already.
pub(crate) fn congest(shared: &Arc<Shared>, accounts: &[String], blocks: u32) -> Option<String> {
    let end_height = shared.clock.deadline(blocks);
    // Signers come first, and the accounts that others compete for come last.
    let keys: Vec<Pubkey> = accounts
        .iter()
        .rev()
        .filter_map(|key| key.parse().ok())
        .take(ACCOUNTS_MAX)
        .collect();
    let first = keys.first().map(Pubkey::to_string)?;

    // There is one congestion at a time, so a second request for one of its accounts extends it.
    {
        let mut current = lock(&shared.market.congestion);
        if let Some(congestion) = current.as_mut() {
            let common = congestion
                .accounts
                .iter()
                .find(|account| accounts.contains(account))?
                .clone();
            congestion.end_height = congestion.end_height.max(end_height);
            return Some(common);
        }
        let accounts = keys.iter().map(Pubkey::to_string).collect();
        *current = Some(Congestion { accounts, end_height });
    }

    let mut bidder = Bidder::new(shared, keys);
    bidder.start()?;
    tokio::task::spawn_blocking(move || bidder.run());
    Some(first)
}

/// Keeps a bid for an unrelated account in every block of the run, and waits until the median fee shows that. Nodes
/// report a block's lowest price for every account, so this works before the app's accounts are known.
pub(crate) fn fill_fee_history(shared: &Arc<Shared>) {
    let mut bidder = Bidder::new(shared, Vec::new());
    let bidding = tokio::task::spawn_blocking(move || {
        if bidder.start().is_some() {
            bidder.run();
        }
    });

    let deadline = Instant::now() + HISTORY_WAIT;
    while lacks_price(&shared.pool, &[], HISTORY_PERCENT) && !bidding.is_finished() && Instant::now() < deadline {
        std::thread::sleep(4 * POLL_INTERVAL);
    }
}

/// Waits until the median fee of congested accounts is their price, or until the deadline.
pub(crate) fn await_price(shared: &Shared, accounts: &[String], deadline: Instant) {
    while lacks_price(&shared.pool, accounts, MEDIAN_PERCENT)
        && !shared.clock.has_app_ended()
        && Instant::now() < deadline
    {
        std::thread::sleep(2 * POLL_INTERVAL);
    }
}

/// Whether the node shows the price in no more than this share of recent blocks.
fn lacks_price(pool: &Pool, accounts: &[String], percent: usize) -> bool {
    let Ok(fees) = pool
        .client(pool.primary)
        .request::<Vec<Value>>(FEES, &json!([accounts]))
    else {
        return false;
    };
    let priced = fees
        .iter()
        .filter(|fee| fee["prioritizationFee"].as_u64() >= Some(PRICE))
        .count();
    100 * priced <= percent * fees.len()
}

/// Bids for some accounts. Dropping it ends their congestion.
struct Bidder {
    shared: Arc<Shared>,
    payer: Keypair,
    /// The accounts to congest. Empty if the bidder only fills the fee history, by congesting its own account.
    accounts: Vec<Pubkey>,
    /// The compute units that may write one account in a block.
    units: u64,
    /// How many bids were made. Each contains its number, so that their signatures differ.
    bids: u32,
    /// The signatures of bids that are not confirmed.
    waiting: Vec<String>,
}

impl Bidder {
    fn new(shared: &Arc<Shared>, accounts: Vec<Pubkey>) -> Self {
        shared.market.bidders.fetch_add(1, Ordering::Relaxed);
        Self {
            shared: Arc::clone(shared),
            payer: Keypair::new(),
            accounts,
            units: 0,
            bids: 0,
            waiting: Vec::new(),
        }
    }

    const fn only_fills_history(&self) -> bool {
        self.accounts.is_empty()
    }

    fn end_height(&self) -> u64 {
        if self.only_fills_history() {
            u64::MAX
        } else {
            self.shared.market.end_height()
        }
    }

    /// Funds the bidder, and returns once its first bid is confirmed.
    fn start(&mut self) -> Option<()> {
        let shared = Arc::clone(&self.shared);
        let Shared { pool, clock, .. } = &*shared;
        fund(pool, clock, &self.payer.pubkey(), BIDDER_LAMPORTS)?;
        self.units = self.find_limit()?;
        let has_landed = clock.wait_until(START_WAIT_BLOCKS, || self.top_up().is_some_and(|landed| landed > 0));
        has_landed.then_some(())
    }

    /// The compute units that may write one account in a block. A gate for shorter slots lowers them only some time after
    /// its activation, and not on every chain. A bid above the limit never lands, so one of each size tells.
    fn find_limit(&mut self) -> Option<u64> {
        let shared = Arc::clone(&self.shared);
        let Shared { pool, clock, .. } = &*shared;
        let gates = Vec::from_iter(limit_gates());
        let accounts = pool
            .client(pool.primary)
            .accounts(&gates, Commitment::Confirmed.into())
            .ok()?;
        let limits = possible_account_limits(|id| {
            gates
                .iter()
                .zip(&accounts)
                .any(|(gate, account)| gate == id && account.is_some())
        });
        if let [only] = limits[..] {
            return Some(only);
        }

        let blockhash = latest_blockhash(pool)?;
        let mut signatures = Vec::new();
        for units in &limits {
            signatures.push(self.send(*units, blockhash)?);
        }

        let mut largest = None;
        clock.wait_until(START_WAIT_BLOCKS, || {
            let statuses = pool.statuses(pool.primary, &signatures).unwrap_or_default();
            let confirmed = statuses
                .into_iter()
                .position(|status| status.is_some_and(|status| status.is_confirmed()));
            largest = confirmed.or(largest);
            largest == Some(0)
        });
        Some(limits[largest?])
    }

    /// Sends a new bid, and returns its signature.
    fn send(&mut self, units: u64, blockhash: Hash) -> Option<String> {
        self.bids += 1;
        let bid = bid(&self.payer, &self.accounts, units, self.bids, blockhash);
        let pool = &self.shared.pool;
        pool.client(pool.primary)
            .send_transaction(&bid, Preflight::Skip, None)
            .ok()
    }

    fn run(mut self) {
        let shared = Arc::clone(&self.shared);
        while !shared.clock.has_reached(self.end_height()) {
            self.top_up();
            shared.clock.sleep_blocks(1);
        }
    }

    /// Replaces the bids that were confirmed, and returns how many those were.
    fn top_up(&mut self) -> Option<usize> {
        let pool = &self.shared.pool;
        let mut statuses = pool.statuses(pool.primary, &self.waiting)?.into_iter();
        let before = self.waiting.len();
        self.waiting
            .retain(|_| !statuses.next().flatten().is_some_and(|status| status.is_confirmed()));
        let landed = before - self.waiting.len();

        let blockhash = latest_blockhash(pool)?;
        let blocks_left = self.end_height().saturating_sub(self.shared.clock.height());
        // The fee history can do without a block now and then.
        let backlog_max = if self.only_fills_history() {
            2 * BACKLOG_MIN
        } else {
            BACKLOG_MAX
        };
        let backlog = blocks_left.clamp(BACKLOG_MIN, backlog_max);
        while (self.waiting.len() as u64) < backlog {
            let signature = self.send(self.units, blockhash)?;
            self.waiting.push(signature);
        }
        Some(landed)
    }
}

impl Drop for Bidder {
    fn drop(&mut self) {
        self.shared.market.bidders.fetch_sub(1, Ordering::Relaxed);
        if !self.only_fills_history() {
            *lock(&self.shared.market.congestion) = None;
        }
    }
}

/// A signed transaction that writes these accounts and costs just under `units`.
fn bid(payer: &Keypair, accounts: &[Pubkey], units: u64, number: u32, blockhash: Hash) -> Vec<u8> {
    let instruction = |program_id, data: &[&[u8]]| Instruction {
        program_id,
        accounts: Vec::new(),
        data: data.concat(),
    };
    // These set the compute unit limit, the price, and the limit on loaded data.
    let mut instructions = vec![
        instruction(compute_budget::ID, &[&[2], &REQUESTED_UNITS.to_le_bytes()]),
        instruction(compute_budget::ID, &[&[3], &PRICE.to_le_bytes()]),
        // The default limit on loaded data would reserve units that the bid does not use.
        instruction(compute_budget::ID, &[&[4], &1_u32.to_le_bytes()]),
    ];

    // A precompile instruction starts with its number of signatures, in one byte. The payer takes a write lock too.
    let units_to_fill = units - FIXED_UNITS - WRITE_LOCK_UNITS * (accounts.len() as u64 + 1);
    let mut claims = units_to_fill / SECP256K1_UNITS;
    while claims > 0 {
        let count = u8::try_from(claims).unwrap_or(u8::MAX);
        instructions.push(instruction(secp256k1_program::ID, &[&[count]]));
        claims -= u64::from(count);
    }

    // The cheaper Ed25519 signatures fill the remainder.
    let rest = (units_to_fill % SECP256K1_UNITS / ED25519_UNITS) as u8;
    let mut last = instruction(ed25519_program::ID, &[&[rest], &number.to_le_bytes()]);
    last.accounts = accounts
        .iter()
        .map(|account| AccountMeta::new(*account, false))
        .collect();
    instructions.push(last);

    let message = Message::new(&instructions, Some(&payer.pubkey()));
    encode_transaction(&solana_transaction::Transaction::new(&[payer], message, blockhash).into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_system_interface::instruction::transfer;
    use sundog_gulfstream::price;
    use sundog_types::{payments, transaction::decode_whole_transaction};

    #[test]
    fn a_bid_outranks_a_free_transfer_but_not_the_smallest_one_that_pays_its_price() {
        let payer = Keypair::new_from_array([1; 32]);
        let account = Pubkey::new_from_array([2; 32]);
        let priority_at = |unit_price| {
            let [limit, price_instruction] = payments::budget(450, unit_price);
            let instructions = [limit, price_instruction, transfer(&payer.pubkey(), &account, 1)];
            price(&payments::signed(&payer, &instructions, Hash::default())).priority()
        };

        for units in possible_account_limits(|_| true) {
            let bid = bid(&payer, &[account], units, 1, Hash::default());
            let priority = price(&decode_whole_transaction(&bid).unwrap().transaction).priority();
            assert!(
                priority_at(0) < priority && priority < priority_at(PRICE),
                "{units}: {priority}"
            );
        }
    }
}
