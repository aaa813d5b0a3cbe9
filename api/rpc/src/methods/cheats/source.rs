//! The methods that choose which accounts a fork takes from its source, and how often.
//!
//! An offline account stays so until `resetAccount`. A streamed one is refreshed by calls to the same node, at most
//! every 400 ms.

use super::{address, cheater, take_address};
use crate::{
    Chain, Commitment, RpcError,
    fork::{ForkSource, Selection},
    methods::with_context,
    params::Params,
};
use serde::Deserialize;
use serde_json::{Value, json};

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Config {
    include_owned_accounts: Option<bool>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Entry {
    pubkey: String,
    include_owned_accounts: Option<bool>,
}

fn source(chain: &dyn Chain) -> Result<&dyn ForkSource, RpcError> {
    cheater(chain)?.fork_source().ok_or_else(RpcError::method_not_found)
}

fn take_selection(params: &mut Params) -> Result<Selection, RpcError> {
    params.arity(1, 2)?;
    let address = take_address(params, 0)?;
    let config: Config = params.config(1)?;
    Ok(Selection::new(address, config.include_owned_accounts == Some(true)))
}

fn respond(chain: &dyn Chain, value: Value) -> Result<Value, RpcError> {
    with_context(chain, chain.bank(Commitment::Confirmed).slot().get(), value)
}

/// `surfnet_offlineAccount`
pub(crate) fn offline_account(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    source(chain)?.set_offline(take_selection(&mut params)?)?;
    respond(chain, Value::Null)
}

/// `surfnet_streamAccount`
pub(crate) fn stream_account(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    source(chain)?.stream(&[take_selection(&mut params)?])?;
    respond(chain, Value::Null)
}

/// `surfnet_streamAccounts`
pub(crate) fn stream_accounts(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    let source = source(chain)?;
    params.arity(1, 1)?;
    let mut selections = Vec::new();
    for entry in params.take::<Vec<Entry>>(0)? {
        selections.push(Selection::new(
            address(&entry.pubkey)?,
            entry.include_owned_accounts == Some(true),
        ));
    }
    source.stream(&selections)?;
    respond(chain, Value::Null)
}

/// `surfnet_getStreamedAccounts`
pub(crate) fn get_streamed_accounts(chain: &dyn Chain, mut params: Params) -> Result<Value, RpcError> {
    let source = source(chain)?;
    params.arity(0, 0)?;
    let shown = |selection: Selection| json!({"pubkey": selection.address.to_string(), "includeOwnedAccounts": selection.includes_owned});
    let accounts: Vec<Value> = source.streamed().into_iter().map(shown).collect();
    respond(chain, json!({ "accounts": accounts }))
}
