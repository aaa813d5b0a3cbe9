//! `surfnet_exportSnapshot`: the chain's accounts, in the form that `--snapshot` loads.
//!
//! The `export-snapshot` command reads a state of any size in pages.

use super::{address, cheater, optional_address};
use crate::{
    Chain, RpcError,
    encoding::accounts::encode_account,
    methods::{send::newest, write_with_context},
    params::Params,
    text::Writer,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde::Deserialize;
use serde_json::{Value, json};
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_account_decoder::{UiAccountData, UiAccountEncoding};
use solana_sdk_ids::{bpf_loader_upgradeable, feature, sysvar};
use std::collections::BTreeSet;
use sundog_cheats::detached::is_staking_program;
use sundog_types::Pubkey;

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Config {
    scope: Option<Value>,
    filter: Option<Filter>,
    include_parsed_accounts: Option<bool>,
    page: Option<Page>,
}

/// Sundog's own option, for states that exceed one response. An empty page is the last.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Page {
    /// The last address of the page before, in the order of their bytes.
    after: Option<String>,
    /// The page ends with the account that takes it to this size.
    bytes: usize,
}

/// What an entry takes beside its data, in bytes.
const ENTRY_BYTES: usize = 200;

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Filter {
    include_program_accounts: Option<bool>,
    include_accounts: Option<Vec<String>>,
    exclude_accounts: Option<Vec<String>>,
    exclude_sysvars: Option<bool>,
    exclude_feature_gates: Option<bool>,
}

fn addresses(texts: Option<&Vec<String>>) -> Result<BTreeSet<Pubkey>, RpcError> {
    texts.into_iter().flatten().map(|text| address(text)).collect()
}

pub(in crate::methods) fn export_snapshot(
    chain: &dyn Chain,
    mut params: Params,
    text: &mut Writer,
) -> Result<(), RpcError> {
    let cheater = cheater(chain)?;
    params.arity(0, 1)?;
    let config: Config = params.config(0)?;
    if config.scope.is_some_and(|scope| scope != "network") {
        return Err(RpcError::invalid_params(
            "Invalid params: only the scope \"network\" is supported",
        ));
    }
    let filter = config.filter.unwrap_or_default();
    let included = addresses(filter.include_accounts.as_ref())?;
    let excluded = addresses(filter.exclude_accounts.as_ref())?;
    let is_wanted = |address: &Pubkey, account: &AccountSharedData| match *account.owner() {
        _ if included.contains(address) => true,
        _ if excluded.contains(address) => false,
        sysvar::ID => filter.exclude_sysvars != Some(true),
        feature::ID => filter.exclude_feature_gates != Some(true),
        // The validators' own accounts would be stake that never votes on the chain that loads them.
        owner if is_staking_program(&owner) || cheater.is_protected(address, &owner) => false,
        owner if account.executable() || owner == bpf_loader_upgradeable::ID => {
            filter.include_program_accounts == Some(true)
        }
        _ => true,
    };
    let (after, mut room) = match config.page {
        Some(page) => (optional_address(page.after)?, page.bytes),
        None => (None, usize::MAX),
    };
    let bank = chain.bank(newest(chain));
    let entry = |address: &Pubkey, account: &AccountSharedData| {
        let parse = || encode_account(&*bank, (address, account), UiAccountEncoding::JsonParsed).ok();
        let parsed = (config.include_parsed_accounts == Some(true))
            .then(parse)
            .flatten()
            .map(|shown| shown.data);
        json!({
            "lamports": account.lamports(),
            "owner": account.owner().to_string(),
            "executable": account.executable(),
            "rentEpoch": account.rent_epoch(),
            "data": BASE64_STANDARD.encode(account.data()),
            "parsedData": parsed.filter(|data| matches!(data, UiAccountData::Json(_))),
        })
    };
    write_with_context(chain, bank.slot().get(), text, |text| {
        let mut written = text.raw("{");
        let mut separator = "";
        bank.accounts(&mut |address, account| {
            if written.is_ok() && Some(*address) > after && is_wanted(address, account) {
                room = room.saturating_sub(ENTRY_BYTES + account.data().len());
                written = text
                    .raw(&format!("{separator}\"{address}\":"))
                    .and_then(|()| text.json(&entry(address, account)));
                separator = ",";
            }
            written.is_ok() && room > 0
        });
        written.and_then(|()| text.raw("}"))
    })
}
