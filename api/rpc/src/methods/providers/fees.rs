//! The fee estimates of Helius, QuickNode and Triton. They differ in format, and in which transactions they sample.

use crate::{
    Chain, Commitment, RpcError,
    encoding::wire::decode_transaction,
    methods::to_json,
    params::{Params, parse_address, parse_addresses},
    prices::{BLOCKS_MAX, BlockPrices, Offer, Sample, written},
};
use serde::Deserialize;
use serde_json::{Value, json};
use solana_rpc_client_types::{config::UiTransactionEncoding, response::RpcPrioritizationFee};
use std::{iter, sync::Arc};
use sundog_types::{Pubkey, Slot, compact::CompactCollect};

const AGAVE_ACCOUNTS_MAX: usize = 128;
const HELIUS_ACCOUNTS_MAX: usize = 500;
const QUICKNODE_BLOCKS_MAX: usize = 100;
/// Helius never recommends a lower price.
const HELIUS_RECOMMENDED_MIN: u64 = 10_000;

/// Each provider's named levels, as percentiles.
const HELIUS_LEVELS: [(&str, u16); 6] = [
    ("min", 0),
    ("low", 25),
    ("medium", 50),
    ("high", 75),
    ("veryHigh", 95),
    ("unsafeMax", 100),
];
const QUICKNODE_LEVELS: [(&str, u16); 4] = [("low", 25), ("medium", 50), ("high", 75), ("extreme", 90)];
/// QuickNode does not publish its formula. Its documented example lies between `high` and `extreme`.
const QUICKNODE_RECOMMENDED_PERCENT: u16 = 80;

/// Wraps QuickNode's named parameters in the list that every other method takes.
pub(crate) fn list_named_params(method: &str, params: &mut Option<Value>) {
    if let ("qn_estimatePriorityFees", Some(named @ Value::Object(_))) = (method, params) {
        *named = Value::Array(vec![named.take()]);
    }
}

/// `getRecentPrioritizationFees`, with Triton's optional `percentile` in basis points.
pub(crate) fn get_recent_prioritization_fees(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    // Orca puts the accounts and the percentile into one object.
    let is_one_object = params.is_object(0);
    let percentile: Option<u64> = params.field(usize::from(!is_one_object), "percentile")?;
    params.arity(0, if percentile.is_some() && !is_one_object { 2 } else { 1 })?;
    let texts: Vec<String> = if percentile.is_some() && is_one_object {
        params.field(0, "lockedWritableAccounts")?.unwrap_or_default()
    } else {
        params.config(0)?
    };
    let accounts = parse_addresses(&texts, AGAVE_ACCOUNTS_MAX)?;

    // Agave reports the lowest price that landed.
    let basis_points = match percentile {
        None => 0,
        Some(basis_points @ 1..=10_000) => basis_points as u16,
        Some(_) => {
            return Err(RpcError::invalid_params(
                "percentile must be between 1 and 10000; 5000 is the median",
            ));
        }
    };
    let entry = |(slot, block): (Slot, Arc<BlockPrices>)| RpcPrioritizationFee {
        slot: slot.get(),
        prioritization_fee: block.to_write(&accounts, basis_points),
    };
    to_json(Vec::from_iter(chain.block_prices()?.into_iter().map(entry)))
}

/// The newest blocks: as many as an option asks for, or else `max`.
fn last_blocks(
    chain: &dyn Chain,
    option: &str,
    count: Option<usize>,
    max: usize,
) -> Result<Vec<Arc<BlockPrices>>, RpcError> {
    let count = count.unwrap_or(max);
    if !(1..=max).contains(&count) {
        return Err(RpcError::invalid_params(format!(
            "{option} must be between 1 and {max}"
        )));
    }
    Ok(chain
        .block_prices()?
        .into_iter()
        .rev()
        .take(count)
        .map(|(_, block)| block)
        .collect())
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct HeliusRequest {
    transaction: Option<String>,
    account_keys: Option<Vec<String>>,
    options: Option<HeliusOptions>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct HeliusOptions {
    transaction_encoding: Option<String>,
    priority_level: Option<String>,
    include_all_priority_fee_levels: Option<bool>,
    lookback_slots: Option<usize>,
    include_vote: Option<bool>,
    recommended: Option<bool>,
    evaluate_empty_slot_as_zero: Option<bool>,
    include_details: Option<bool>,
}

impl HeliusOptions {
    /// The percentile that they ask for. Clients spell a level as `VeryHigh`, `veryHigh` or `VERY_HIGH`.
    fn percent(&self) -> Result<u16, RpcError> {
        let is_custom = self.priority_level.is_some()
            || self.include_all_priority_fee_levels.is_some()
            || self.lookback_slots.is_some()
            || self.include_vote.is_some();
        if is_custom && self.recommended.is_some() {
            return Err(RpcError::invalid_params(
                "recommended cannot be used with priority_level, include_all_priority_fee_levels, lookback_slots, \
                 include_vote",
            ));
        }

        let level = self
            .priority_level
            .as_deref()
            .filter(|level| !level.eq_ignore_ascii_case("default"));
        let level = level.unwrap_or("medium").replace('_', "");
        match HELIUS_LEVELS.iter().find(|(name, _)| name.eq_ignore_ascii_case(&level)) {
            Some((_, percent)) => Ok(*percent),
            None => Err(RpcError::invalid_params(
                "priorityLevel must be Min, Low, Medium, High, VeryHigh or UnsafeMax",
            )),
        }
    }

    /// One sample of all transactions, and one of each account's writers.
    fn samples(&self, blocks: &[Arc<BlockPrices>], accounts: &[Pubkey]) -> Vec<Sample> {
        let price = |offer: &Offer| (!offer.is_vote || self.include_vote == Some(true)).then_some(offer.unit_price);
        let mut samples = vec![
            blocks
                .iter()
                .flat_map(|block| block.offers())
                .filter_map(price)
                .collect(),
        ];
        for account in accounts {
            let mut prices = Vec::new();
            for block in blocks {
                let before = prices.len();
                prices.extend(block.writing(account).filter_map(price));
                if prices.len() == before && self.evaluate_empty_slot_as_zero != Some(false) {
                    prices.push(0);
                }
            }
            samples.push(Sample::from_iter(prices));
        }
        samples
    }
}

/// `getPriorityFeeEstimate`
pub(crate) fn get_priority_fee_estimate(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 1)?;
    let HeliusRequest {
        transaction,
        account_keys,
        options,
    } = params.config(0)?;
    let options = options.unwrap_or_default();
    let percent = options.percent()?;
    let mut accounts = match (transaction, account_keys) {
        (None, keys) => parse_addresses(&keys.unwrap_or_default(), HELIUS_ACCOUNTS_MAX)?,
        (Some(text), None) => written_by(chain, &text, options.transaction_encoding.as_deref())?,
        _ => {
            return Err(RpcError::invalid_params(
                "transaction and account_keys cannot both be provided",
            ));
        }
    };
    // Repeating a busy account must not multiply the samples' memory.
    accounts.sort_unstable();
    accounts.dedup();

    let blocks = last_blocks(chain, "lookback_slots", options.lookback_slots, BLOCKS_MAX)?;
    let samples = options.samples(&blocks, &accounts);
    let estimate = |percent: u16| samples.iter().map(|sample| sample.at(100 * percent)).max().unwrap_or(0);
    let mut response = if options.include_all_priority_fee_levels == Some(true) {
        json!({ "priorityFeeLevels": helius_levels(estimate) })
    } else {
        let floor = if options.recommended == Some(true) {
            HELIUS_RECOMMENDED_MIN
        } else {
            0
        };
        json!({ "priorityFeeEstimate": estimate(percent).max(floor) as f64 })
    };

    if options.include_details == Some(true) {
        response["priorityFeeEstimateDetails"] = helius_details(&accounts, &samples);
    }
    Ok(response)
}

fn helius_levels(at_percent: impl Fn(u16) -> u64) -> Value {
    Value::from_iter(HELIUS_LEVELS.map(|(name, percent)| (name, at_percent(percent) as f64)))
}

/// The name and statistics of each sample, in descending order of the names.
fn helius_details(accounts: &[Pubkey], samples: &[Sample]) -> Value {
    let names = iter::once("Global".to_owned()).chain(accounts.iter().map(Pubkey::to_string));
    let mut details = Vec::new();
    for (name, sample) in names.zip(samples).collect_map().into_iter().rev() {
        details.push(json!([name, {
            "estimates": helius_levels(|percent| sample.at(100 * percent)),
            "mean": sample.mean().map(f64::round),
            "stdev": sample.deviation().map(f64::round),
            // Helius's statistics library has no skewness for a sample, so its server always sends null.
            "skew": null,
            "count": sample.count(),
        }]));
    }
    details.into()
}

/// The accounts that an encoded transaction writes. As at Helius, it needs no valid signatures or lookup tables.
fn written_by(chain: &dyn Chain, text: &str, encoding: Option<&str>) -> Result<Vec<Pubkey>, RpcError> {
    let encoding = match encoding.map(str::to_ascii_lowercase).as_deref() {
        None | Some("base58" | "binary") => UiTransactionEncoding::Base58,
        Some("base64") => UiTransactionEncoding::Base64,
        Some(_) => return Err(RpcError::invalid_params("transactionEncoding must be base58 or base64")),
    };
    let message = decode_transaction(chain.node(), text, encoding)?.transaction.message;
    let lookups = message.address_table_lookups().unwrap_or_default();
    let loaded = chain
        .bank(Commitment::Confirmed)
        .load_addresses(lookups)?
        .unwrap_or_default();
    Ok(written(&message, &loaded).copied().collect())
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct QuickNodeRequest {
    last_n_blocks: Option<usize>,
    account: Option<String>,
    api_version: Option<u64>,
}

/// `qn_estimatePriorityFees`
pub(crate) fn estimate_priority_fees(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 1)?;
    let QuickNodeRequest {
        last_n_blocks,
        account,
        api_version,
    } = params.config(0)?;
    let account = account.as_deref().map(parse_address).transpose()?;
    if !matches!(api_version, None | Some(1 | 2)) {
        return Err(RpcError::invalid_params("api_version must be 1 or 2"));
    }

    // Read first, so that the prices include the block that the response names.
    let slot = chain.bank(Commitment::Confirmed).slot();
    let blocks = last_blocks(chain, "last_n_blocks", last_n_blocks, QUICKNODE_BLOCKS_MAX)?;
    let mut offers: Vec<&Offer> = Vec::new();
    for block in &blocks {
        match &account {
            // Callers usually name a program, which no transaction writes.
            Some(account) => offers.extend(block.writing(account).chain(block.calling(account))),
            None => offers.extend(block.offers()),
        }
    }
    offers.retain(|offer| !offer.is_vote);

    let unit_prices: Sample = offers.iter().map(|offer| offer.unit_price).collect();
    Ok(json!({
        "context": { "slot": slot.get() },
        "recommended": unit_prices.at(100 * QUICKNODE_RECOMMENDED_PERCENT),
        "per_compute_unit": quicknode_levels(&unit_prices),
        "per_transaction": quicknode_levels(&offers.iter().map(|offer| offer.total).collect()),
    }))
}

fn quicknode_levels(sample: &Sample) -> Value {
    let mut levels = Value::from_iter(QUICKNODE_LEVELS.map(|(name, percent)| (name, sample.at(100 * percent))));
    for percent in (0..=100).step_by(5) {
        levels["percentiles"][percent.to_string()] = sample.at(100 * percent).into();
    }
    levels
}
