//! The methods, grouped by subject.

mod accounts;
pub(crate) use accounts::View;
mod bank;
mod blocks;
pub(crate) use blocks::{ShownBlock, is_listed, write_block};
pub(crate) mod cheats;
mod cluster;
pub(crate) use cluster::get_version;
mod epoch;
mod inflation;
mod leader_schedule;
mod memos;
pub(crate) use memos::Memos;
mod proofs;
pub(crate) mod providers;
mod send;
pub(crate) use send::{SendRequest, apply_default_signing, may_wait};
mod supply;
pub(crate) use supply::circulating_supply;
mod tokens;
mod transactions;
mod votes;

use crate::{
    chain::{BankView, Chain},
    error::{Expired, RpcError},
    params::Params,
    profiles::Profiles,
    text::Writer,
};
use serde_json::{Value, json};
use solana_account::ReadableAccount as _;
use solana_clock::Clock;
use sundog_cheats::Cheat;

use Method::{Long, Profiling, Remembering, Short, Switching, Writing};
use cheats::switches::Switches;
use providers::jito;

/// How a method is run.
pub(crate) enum Method {
    /// Its result is short, whatever the parameters.
    Short(fn(&dyn Chain, Params) -> Result<Value, RpcError>),
    /// Its result may be long, and is written piece by piece.
    Long(fn(&dyn Chain, Params, &mut Writer) -> Result<(), RpcError>),
    /// A long one that makes or reads transaction profiles.
    Profiling(fn(&dyn Chain, &Profiles, Params, &mut Writer) -> Result<(), RpcError>),
    /// A long one that saves work for later calls.
    Remembering(fn(&dyn Chain, &Memos, Params, &mut Writer) -> Result<(), RpcError>),
    /// A short one that disables or enables cheatcodes.
    Switching(fn(&dyn Chain, &Switches, Params) -> Result<Value, RpcError>),
    /// A cheatcode that only says what to write, so that several can land together.
    Writing(fn(&dyn Chain, Params) -> Result<Vec<Cheat>, RpcError>),
}

/// The methods that read a few fields of a bank or of the node, and never an account or the disk.
pub(crate) const TRIVIAL: [&str; 11] = [
    "getBlockHeight",
    "getEpochInfo",
    "getEpochSchedule",
    "getGenesisHash",
    "getHealth",
    "getIdentity",
    "getLatestBlockhash",
    "getSlot",
    "getTransactionCount",
    "getVersion",
    "isBlockhashValid",
];

/// Every method, sorted by name.
pub(crate) const METHODS: &[(&str, Method)] = &[
    ("getAccountInfo", Long(accounts::get_account_info)),
    ("getAgGenesisCert", Short(cluster::get_ag_genesis_cert)),
    ("getBalance", Short(accounts::get_balance)),
    ("getBlock", Long(blocks::get_block)),
    ("getBlockCommitment", Short(bank::get_block_commitment)),
    ("getBlockHeight", Short(bank::get_block_height)),
    ("getBlockProduction", Short(epoch::get_block_production)),
    ("getBlockTime", Short(blocks::get_block_time)),
    ("getBlocks", Long(blocks::get_blocks)),
    ("getBlocksWithLimit", Long(blocks::get_blocks_with_limit)),
    ("getBundleStatuses", Short(jito::statuses::get_bundle_statuses)),
    ("getClusterNodes", Short(cluster::get_cluster_nodes)),
    ("getEpochInfo", Short(epoch::get_epoch_info)),
    ("getEpochSchedule", Short(epoch::get_epoch_schedule)),
    ("getFeeForMessage", Short(bank::get_fee_for_message)),
    ("getFirstAvailableBlock", Short(blocks::get_first_available_block)),
    ("getGenesisHash", Short(cluster::get_genesis_hash)),
    ("getHealth", Short(cluster::get_health)),
    ("getHighestSnapshotSlot", Short(blocks::get_highest_snapshot_slot)),
    ("getIdentity", Short(cluster::get_identity)),
    ("getInflationGovernor", Short(inflation::get_inflation_governor)),
    ("getInflationRate", Short(inflation::get_inflation_rate)),
    ("getInflationReward", Long(inflation::get_inflation_reward)),
    (
        "getInflightBundleStatuses",
        Short(jito::statuses::get_inflight_bundle_statuses),
    ),
    ("getLargestAccounts", Short(accounts::get_largest_accounts)),
    ("getLatestBlockhash", Short(bank::get_latest_blockhash)),
    (
        "getLeaderSchedule",
        Remembering(|chain, memos, params, text| {
            leader_schedule::get_leader_schedule(chain, &memos.schedules, params, text)
        }),
    ),
    ("getMaxRetransmitSlot", Short(cluster::get_max_retransmit_slot)),
    ("getMaxShredInsertSlot", Short(cluster::get_max_shred_insert_slot)),
    ("getMinimumBalanceForRentExemption", Short(bank::get_minimum_balance)),
    ("getMultipleAccounts", Long(accounts::get_multiple_accounts)),
    (
        "getPriorityFeeEstimate",
        Short(providers::fees::get_priority_fee_estimate),
    ),
    ("getProgramAccounts", Long(accounts::get_program_accounts)),
    (
        "getRecentPerformanceSamples",
        Short(cluster::get_recent_performance_samples),
    ),
    (
        "getRecentPrioritizationFees",
        Short(providers::fees::get_recent_prioritization_fees),
    ),
    ("getSignatureStatuses", Long(transactions::get_signature_statuses)),
    (
        "getSignaturesForAddress",
        Long(transactions::get_signatures_for_address),
    ),
    ("getSlot", Short(bank::get_slot)),
    ("getSlotLeader", Short(epoch::get_slot_leader)),
    ("getSlotLeaders", Long(epoch::get_slot_leaders)),
    ("getStakeMinimumDelegation", Short(bank::get_stake_minimum_delegation)),
    ("getSupply", Long(supply::get_supply)),
    ("getTipAccounts", Short(jito::tips::get_tip_accounts)),
    ("getTokenAccountBalance", Short(tokens::get_token_account_balance)),
    (
        "getTokenAccountsByDelegate",
        Long(tokens::get_token_accounts_by_delegate),
    ),
    ("getTokenAccountsByOwner", Long(tokens::get_token_accounts_by_owner)),
    ("getTokenLargestAccounts", Short(tokens::get_token_largest_accounts)),
    ("getTokenSupply", Short(tokens::get_token_supply)),
    ("getTransaction", Long(transactions::get_transaction)),
    ("getTransactionCount", Short(bank::get_transaction_count)),
    (
        "getTransactionsForAddress",
        Long(cheats::address_history::get_transactions_for_address),
    ),
    ("getVatActiveSetRankMap", Short(votes::get_rank_map)),
    ("getVersion", Short(cluster::get_version)),
    ("getVoteAccounts", Short(votes::get_vote_accounts)),
    ("isBlockhashValid", Short(bank::is_blockhash_valid)),
    ("minimumLedgerSlot", Short(blocks::minimum_ledger_slot)),
    (
        "qn_estimatePriorityFees",
        Short(providers::fees::estimate_priority_fees),
    ),
    ("requestAirdrop", Short(send::request_airdrop)),
    ("sendBundle", Short(jito::send::send_bundle)),
    ("sendTransaction", Profiling(send::send_transaction)),
    ("simulateBundle", Long(jito::simulate::simulate_bundle)),
    ("simulateTransaction", Long(send::simulate_transaction)),
    ("sundog_activateFeature", Short(cheats::activate_feature)),
    ("sundog_getAnchor", Short(proofs::get_anchor)),
    ("sundog_getBundle", Short(jito::statuses::get_bundle)),
    ("sundog_getCertificate", Long(proofs::get_certificate)),
    ("sundog_getCheckpoint", Short(proofs::get_checkpoint)),
    ("sundog_getForks", Short(votes::get_forks)),
    ("sundog_getHeaders", Long(proofs::get_headers)),
    ("sundog_getInclusion", Long(proofs::get_inclusion)),
    ("sundog_getMetricsPort", Short(cluster::get_metrics_port)),
    ("sundog_getStakes", Long(proofs::get_stakes)),
    ("sundog_getTower", Short(votes::get_tower)),
    ("sundog_getWriteSet", Long(proofs::get_write_set)),
    (
        "surfnet_cloneProgramAccount",
        Short(cheats::clone::clone_program_account),
    ),
    (
        "surfnet_deriveConfidentialKeys",
        Short(cheats::confidential::derive_confidential_keys),
    ),
    (
        "surfnet_disableCheatcode",
        Switching(cheats::switches::disable_cheatcode),
    ),
    ("surfnet_enableCheatcode", Switching(cheats::switches::enable_cheatcode)),
    ("surfnet_exportSnapshot", Long(cheats::export::export_snapshot)),
    ("surfnet_getActiveIdl", Long(cheats::idls::get_active_idl)),
    (
        "surfnet_getConfidentialBalance",
        Short(cheats::confidential::get_confidential_balance),
    ),
    (
        "surfnet_getLocalSignatures",
        Remembering(|chain, memos, params, text| {
            cheats::signatures::get_local_signatures(chain, &memos.quiet_spans, params, text)
        }),
    ),
    (
        "surfnet_getProfileResultsByTag",
        Profiling(cheats::profiles::get_profile_results_by_tag),
    ),
    (
        "surfnet_getStreamedAccounts",
        Short(cheats::source::get_streamed_accounts),
    ),
    ("surfnet_getSurfnetInfo", Short(cheats::get_surfnet_info)),
    (
        "surfnet_getTransactionProfile",
        Profiling(cheats::profiles::get_transaction_profile),
    ),
    ("surfnet_offlineAccount", Short(cheats::source::offline_account)),
    ("surfnet_pauseClock", Short(cheats::pause_clock)),
    (
        "surfnet_profileTransaction",
        Profiling(cheats::profiles::profile_transaction),
    ),
    ("surfnet_registerIdl", Short(cheats::idls::register_idl)),
    ("surfnet_resetAccount", Writing(cheats::reset_account)),
    ("surfnet_resetNetwork", Short(cheats::reset_network)),
    ("surfnet_resumeClock", Short(cheats::resume_clock)),
    ("surfnet_setAccount", Writing(cheats::set_account)),
    ("surfnet_setMint", Writing(cheats::mint::set_mint)),
    ("surfnet_setProgramAuthority", Writing(cheats::set_program_authority)),
    ("surfnet_setTokenAccount", Writing(cheats::set_token_account)),
    ("surfnet_streamAccount", Short(cheats::source::stream_account)),
    ("surfnet_streamAccounts", Short(cheats::source::stream_accounts)),
    ("surfnet_timeTravel", Short(cheats::time_travel)),
    ("surfnet_writeProgram", Writing(cheats::write_program)),
];

/// The name of every method that is served over HTTP.
pub fn method_names<'a>() -> impl Iterator<Item = &'a str> {
    METHODS.iter().map(|(name, _)| *name)
}

/// The index of a method in [`METHODS`].
pub(crate) fn find(name: &str) -> Option<usize> {
    METHODS.binary_search_by(|(known, _)| (*known).cmp(name)).ok()
}

/// A value with the slot of the bank it was read from.
fn with_context(chain: &dyn Chain, slot: u64, value: impl serde::Serialize) -> Result<Value, RpcError> {
    let value = to_json(value)?;
    Ok(json!({ "context": { "slot": slot, "apiVersion": chain.node().version }, "value": value }))
}

/// Writes a value with the slot of the bank it was read from.
fn write_with_context(
    chain: &dyn Chain,
    slot: u64,
    text: &mut Writer,
    value: impl FnOnce(&mut Writer) -> Result<(), RpcError>,
) -> Result<(), RpcError> {
    text.raw(r#"{"context":"#)?;
    text.json(&json!({ "slot": slot, "apiVersion": chain.node().version }))?;
    text.raw(r#","value":"#)?;
    value(text)?;
    text.raw("}")
}

/// A bank's Clock sysvar.
fn clock(bank: &dyn BankView) -> Result<Option<Clock>, Expired> {
    let account = bank.account(&solana_sdk_ids::sysvar::clock::ID)?;
    Ok(account.and_then(|account| bincode::deserialize(account.data()).ok()))
}

/// A value as JSON.
fn to_json(value: impl serde::Serialize) -> Result<Value, RpcError> {
    serde_json::to_value(value).map_err(|e| RpcError::internal(format!("Internal error: {e}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_methods_are_in_order_so_that_they_can_be_found() {
        assert!(METHODS.is_sorted_by_key(|(name, _)| *name));
        assert_eq!(find("getSlot").map(|i| METHODS[i].0), Some("getSlot"));
        assert_eq!(find("getSlots"), None);
    }
}
