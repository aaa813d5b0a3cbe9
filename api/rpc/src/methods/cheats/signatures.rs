//! `surfnet_getLocalSignatures`: the newest transactions that clients sent.
//!
//! It searches the last 18,000 blocks, and leaves out votes and cheats.

use super::cheater;
use crate::{
    Chain, RpcError,
    methods::{send::newest, write_with_context},
    params::Params,
    text::Writer,
};
use solana_rpc_client_types::response::RpcLogsResponse;
use sundog_types::{executed::ExecutedTransaction, vote::is_simple_vote};

const DEFAULT_LIMIT: usize = 50;
/// The most blocks that are searched, since most hold only votes: two hours of 400 ms slots.
const BLOCKS_MAX: usize = 18_000;

/// Whether Surfpool would have a transaction too. It has no votes, and its cheats are not transactions.
pub(crate) fn is_from_client(executed: &ExecutedTransaction) -> bool {
    let transaction = &executed.transaction;
    !is_simple_vote(transaction) && !sundog_cheats::is_cheat(transaction)
}

pub(in crate::methods) fn get_local_signatures(
    chain: &dyn Chain,
    mut params: Params,
    text: &mut Writer,
) -> Result<(), RpcError> {
    cheater(chain)?;
    params.arity(0, 1)?;
    let limit = params.take::<Option<usize>>(0)?.unwrap_or(DEFAULT_LIMIT);
    let tip = chain.bank(newest(chain)).slot();
    let history = chain.history();
    let mut recent = Vec::new();
    let mut slot = tip;
    for _ in 0..BLOCKS_MAX {
        let Some(block) = history.stored_block(slot)? else {
            break;
        };
        let from_clients = block.transactions.into_iter().rev().filter(is_from_client);
        recent.extend(from_clients.take(limit - recent.len()));
        if recent.len() == limit || block.meta.parent >= slot {
            break;
        }
        slot = block.meta.parent;
    }

    write_with_context(chain, tip.get(), text, |text| {
        text.list(recent, |text, executed| {
            text.json(&RpcLogsResponse {
                signature: executed.signature().to_string(),
                err: executed.meta.status.err().map(Into::into),
                logs: executed.meta.logs.unwrap_or_default(),
            })
        })
    })
}
