//! Methods about votes: everybody's, the node's own, and the forks that they decide between.

use super::{to_json, with_context};
use crate::{
    chain::{Chain, VoteAccountFacts},
    commitment::Commitment,
    error::RpcError,
    params::{Params, bank_at, parse_address},
};
use serde_json::{Value, json};
use solana_rpc_client_types::{
    config::RpcGetVoteAccountsConfig,
    response::{RpcVoteAccountInfo, RpcVoteAccountStatus},
};
use sundog_types::Slot;

/// A vote account that has not voted for this many slots counts as delinquent.
pub(crate) const DELINQUENT_SLOT_DISTANCE: u64 = 128;
/// The most epochs of credits returned for a vote account.
const EPOCH_CREDITS_MAX: usize = 5;

#[derive(Default, serde::Deserialize)]
#[serde(rename_all = "camelCase", expecting = "struct RpcVatActiveSetRankMapConfig")]
struct RankMapConfig {
    identity: Option<String>,
    min_context_slot: Option<u64>,
}

/// `getVatActiveSetRankMap`: the validators of a slot's epoch, by their position in Alpenglow's certificates.
pub(super) fn get_rank_map(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(1, 2)?;
    let slot = Slot::new(params.take(0)?);
    let config: RankMapConfig = params.config(1)?;
    let only = config.identity.as_deref().map(parse_address).transpose()?;
    let bank = bank_at(chain, Commitment::Finalized, config.min_context_slot)?;

    // Stakes follow the ledger's epochs, which differ from the clock's after time travel.
    let leaders = chain.leaders();
    let ranks = bank.ranks(leaders.epoch(chain.timeline().ledger_slot_from(slot)));
    let Some(ranks) = ranks.filter(|ranks| ranks.total() > 0) else {
        return with_context(chain, bank.slot().get(), Value::Null);
    };

    let mut validators = Vec::new();
    for (rank, member) in ranks.members().iter().enumerate() {
        if only.is_none_or(|identity| identity == member.node) {
            validators.push(json!({
                "rank": rank,
                "votePubkey": member.vote_account.to_string(),
                "nodePubkey": member.node.to_string(),
                "blsPubkeyCompressed": bs58::encode(member.key.bytes()).into_string(),
                "stake": member.stake,
            }));
        }
    }
    let map = json!({"epoch": leaders.epoch(slot).get(), "totalStake": ranks.total(), "validators": validators});
    with_context(chain, bank.slot().get(), map)
}

/// `getVoteAccounts`
pub(super) fn get_vote_accounts(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 1)?;
    let config: RpcGetVoteAccountsConfig = params.config(0)?;
    let only = config.vote_pubkey.as_deref().map(parse_address).transpose()?;
    let distance = config.delinquent_slot_distance.unwrap_or(DELINQUENT_SLOT_DISTANCE);
    let keep_unstaked = config.keep_unstaked_delinquents.unwrap_or(false);
    let bank = chain.bank(Commitment::of(config.commitment));
    // Before slot `distance` no vote can be too old, so any vote will do.
    let oldest = bank.ledger_slot().get().saturating_sub(distance);
    let wanted = bank
        .vote_accounts()
        .into_iter()
        .filter(|vote| only.is_none_or(|only| vote.vote_account == only));
    let bps = |vote: &VoteAccountFacts| bank.commission_bps(&vote.vote_account).filter(|_| !bank.follows_3_1());
    let (mut current, mut delinquent): (Vec<_>, Vec<_>) = wanted
        .map(|vote| vote_account_info(&vote, bps(&vote)))
        .partition(|vote| vote.last_vote > oldest);
    delinquent.retain(|vote| keep_unstaked || vote.activated_stake > 0);
    let timeline = chain.timeline();
    for vote in current.iter_mut().chain(&mut delinquent) {
        vote.last_vote = timeline.number(Slot::new(vote.last_vote)).get();
        vote.root_slot = timeline.number(Slot::new(vote.root_slot)).get();
    }
    to_json(RpcVoteAccountStatus { current, delinquent })
}

fn vote_account_info(vote: &VoteAccountFacts, commission_bps: Option<u16>) -> RpcVoteAccountInfo {
    let credits = &vote.epoch_credits;
    RpcVoteAccountInfo {
        vote_pubkey: vote.vote_account.to_string(),
        node_pubkey: vote.node.to_string(),
        activated_stake: vote.stake,
        commission: vote.commission,
        inflation_rewards_commission_bps: commission_bps,
        epoch_vote_account: vote.in_epoch,
        epoch_credits: credits[credits.len().saturating_sub(EPOCH_CREDITS_MAX)..].to_vec(),
        last_vote: vote.votes.last().map_or(0, |(slot, _)| slot.get()),
        root_slot: vote.root.map_or(0, Slot::get),
    }
}

/// `sundog_getTower`
pub(super) fn get_tower(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    #[derive(Default, serde::Deserialize)]
    #[serde(default, rename_all = "camelCase", deny_unknown_fields)]
    struct Config {
        rpc_slots: bool,
    }

    params.arity(0, 1)?;
    let config: Config = params.config(0)?;
    to_json(if config.rpc_slots {
        chain.numbered_tower()
    } else {
        chain.tower()
    })
}

/// `sundog_getForks`
pub(super) fn get_forks(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    params.arity(0, 0)?;
    to_json(chain.forks())
}
