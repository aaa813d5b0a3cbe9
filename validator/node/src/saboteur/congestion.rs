//! Fills the compute limit of some accounts in every leader's blocks (reference/faults.md#congestion).
//!
//! A *filler* is a transaction that writes those accounts and uses up its compute units. It asks the ZK ElGamal proof
//! program for its costliest check, which is charged in advance, and so fails for lack of units before any work is done.

use super::view::{Moment, NodeView};
use bytes::Bytes;
use solana_account::ReadableAccount as _;
use solana_instruction::{AccountMeta, Instruction};
use solana_transaction::versioned::VersionedTransaction;
use std::time::Duration;
use sundog_faults::{Fault, NodeFaults};
use sundog_runtime::Bank;
use sundog_types::{Now, Pubkey, Slot, payments, transaction::encode_transaction};

/// How often the schedule is checked for slots that have no fillers yet.
const CHECK_EVERY: Duration = Duration::from_millis(20);
/// Fillers leave this many slots ahead, so that they reach a distant leader before its slot begins.
const SLOTS_AHEAD: u64 = 3;

/// The instruction `VerifyBatchedRangeProofU256`, and a compute unit limit just below what it charges.
const VERIFY_RANGE_PROOF: u8 = 8;
const FILLER_UNITS_MAX: u32 = 360_000;
/// The smallest filler. What it leaves is less than a transaction with the default limits reserves.
const FILLER_UNITS_MIN: u32 = 10_000;

/// The compute budget instruction `SetLoadedAccountsDataSizeLimit`.
const SET_LOADED_BYTES_LIMIT: u8 = 4;
/// What a filler may load besides the congested accounts: its payer and two builtin programs.
const OTHER_LOADED_BYTES: usize = 16 << 10;
/// Micro-lamports in a lamport.
const MICRO: u64 = 1_000_000;

#[derive(Default)]
pub(super) struct Congester {
    /// When the schedule is next checked, while there is congestion.
    pub(super) due: Option<Now>,
    accounts: Vec<Pubkey>,
    price: u32,
    /// The first slot that has no fillers yet.
    next_slot: Slot,
}

impl Congester {
    pub(super) fn set(&mut self, now: Now, node_faults: &NodeFaults) {
        self.due = None;
        for fault in &node_faults.faults {
            if let Fault::Congest { accounts, price } = fault {
                self.accounts = accounts.iter().filter_map(|address| address.parse().ok()).collect();
                self.price = *price;
                self.due = Some(now);
            }
        }
    }

    /// The fillers for the slots that have come near, each slot's with its leader.
    pub(super) fn take_due(&mut self, node: &NodeView<'_>, moment: Moment) -> Vec<(Pubkey, Vec<Bytes>)> {
        self.due = Some(moment.now.after(CHECK_EVERY));

        let Some(tip) = node.forks.get(moment.tip) else {
            return Vec::new();
        };
        if !super::flood::can_afford(node, &tip.bank) {
            return Vec::new();
        }

        let last_slot = moment.clock_slot.saturating_add(SLOTS_AHEAD);
        let upcoming = node.schedules.upcoming(self.next_slot.max(moment.clock_slot));
        let mut batches = Vec::new();
        for (slot, leader) in upcoming.take_while(|(slot, _)| *slot <= last_slot) {
            batches.push((leader, self.fillers(node, &tip.bank, slot)));
            self.next_slot = slot.next();
        }
        batches
    }

    /// Enough large fillers for one block, and then smaller ones for the gap that those and other transactions leave.
    fn fillers(&self, node: &NodeView<'_>, bank: &Bank, slot: Slot) -> Vec<Bytes> {
        let count = bank.account_units_max() / u64::from(FILLER_UNITS_MAX);
        let large = |number| self.filler(node, bank, [slot.get(), number], FILLER_UNITS_MAX, self.price.into());
        let mut fillers: Vec<VersionedTransaction> = (0..count).map(large).collect();
        let Some(first) = fillers.first() else {
            return Vec::new();
        };

        // A leader ranks by its reward per unit, in which the base fee favors small transactions. Each smaller filler
        // bids less, so that it ranks just below the one before it.
        let price = sundog_gulfstream::price(first);
        let overhead_units = price.reserved_units() - u64::from(FILLER_UNITS_MAX);
        let priority_fee = (u64::from(self.price) * u64::from(FILLER_UNITS_MAX)).div_ceil(MICRO);
        let base_reward = price.reward_lamports - priority_fee;

        let mut units = FILLER_UNITS_MAX / 2;
        let mut discount_lamports = 0;
        while units >= FILLER_UNITS_MIN {
            discount_lamports += 2;
            let reward = price.priority() * (u64::from(units) + overhead_units);
            let unit_price = reward.saturating_sub((base_reward + discount_lamports) * MICRO) / u64::from(units);
            fillers.push(self.filler(node, bank, [slot.get(), 0], units, unit_price));
            units /= 2;
        }
        fillers.iter().map(|filler| encode_transaction(filler).into()).collect()
    }

    /// `nonce` gives fillers with the same budget different signatures.
    fn filler(
        &self,
        node: &NodeView<'_>,
        bank: &Bank,
        nonce: [u64; 2],
        units: u32,
        unit_price: u64,
    ) -> VersionedTransaction {
        // A leader reserves units for the loaded data too, and the default limit would leave a gap of that size.
        let sizes = self
            .accounts
            .iter()
            .filter_map(|address| Some(bank.account(address)?.data().len()));
        let loaded_bytes = (sizes.sum::<usize>() + OTHER_LOADED_BYTES) as u32;

        let mut instructions = payments::budget(units, unit_price).to_vec();
        instructions.push(Instruction {
            program_id: payments::COMPUTE_BUDGET,
            accounts: Vec::new(),
            data: [&[SET_LOADED_BYTES_LIMIT][..], &loaded_bytes.to_le_bytes()].concat(),
        });
        instructions.push(Instruction {
            program_id: solana_sdk_ids::zk_elgamal_proof_program::ID,
            accounts: self
                .accounts
                .iter()
                .map(|address| AccountMeta::new(*address, false))
                .collect(),
            data: [&[VERIFY_RANGE_PROOF][..], nonce.map(u64::to_le_bytes).as_flattened()].concat(),
        });
        payments::signed(&node.config.key, &instructions, bank.last_blockhash())
    }
}
