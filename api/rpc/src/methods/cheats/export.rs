//! `surfnet_exportSnapshot`: the chain's accounts, in the form that `--snapshot` loads.
//!
//! A response must fit the node's memory budget. [`SNAPSHOT_PATH`] streams a state of any size instead.

use super::{address, cheater};
use crate::{
    BankView, Chain, Expired, RpcError,
    encoding::accounts::{Base58, Base64, parsed},
    methods::{send::newest, write_with_context},
    params::Params,
    text::Writer,
};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_account_decoder::UiAccountData;
use solana_sdk_ids::{bpf_loader_upgradeable, feature, sysvar};
use std::{
    collections::BTreeSet,
    io::{self, Write},
    sync::Arc,
};
use sundog_cheats::detached::is_staking_program;
use sundog_types::Pubkey;

/// Where a GET streams the accounts, without sysvars and feature gates. The query `programs` includes programs.
pub const SNAPSHOT_PATH: &str = "/accounts.json";

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Config {
    scope: Option<Value>,
    filter: Option<Filter>,
    include_parsed_accounts: Option<bool>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Filter {
    include_program_accounts: Option<bool>,
    include_accounts: Option<Vec<String>>,
    exclude_accounts: Option<Vec<String>>,
    exclude_sysvars: Option<bool>,
    exclude_feature_gates: Option<bool>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Entry<'a> {
    lamports: u64,
    owner: Base58<'a>,
    executable: bool,
    rent_epoch: u64,
    data: Base64<'a>,
    parsed_data: Option<UiAccountData>,
}

/// The accounts of one block that a client has asked for.
pub struct Export {
    bank: Arc<dyn BankView>,
    filter: Filter,
    included: BTreeSet<Pubkey>,
    excluded: BTreeSet<Pubkey>,
    is_parsed: bool,
}

impl Export {
    fn new(chain: &dyn Chain, config: Config) -> Result<Self, RpcError> {
        if config.scope.is_some_and(|scope| scope != "network") {
            return Err(RpcError::invalid_params(
                "Invalid params: only the scope \"network\" is supported",
            ));
        }
        let filter = config.filter.unwrap_or_default();
        Ok(Self {
            bank: chain.bank(newest(chain)),
            included: addresses(filter.include_accounts.as_ref())?,
            excluded: addresses(filter.exclude_accounts.as_ref())?,
            filter,
            is_parsed: config.include_parsed_accounts == Some(true),
        })
    }

    /// What [`SNAPSHOT_PATH`] streams for a query.
    pub(crate) fn of_query(chain: &dyn Chain, query: &str) -> Result<Self, RpcError> {
        cheater(chain)?;
        let filter = Filter {
            include_program_accounts: Some(query == "programs"),
            exclude_sysvars: Some(true),
            exclude_feature_gates: Some(true),
            ..Filter::default()
        };
        let config = Config {
            filter: Some(filter),
            ..Config::default()
        };
        Self::new(chain, config)
    }

    /// Writes a JSON object in one pass over the accounts. Each account has a line of its own.
    ///
    /// # Errors
    /// Those of `out`, or one that wraps [`Expired`]. The object is then left open.
    pub fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        out.write_all(b"{")?;
        let mut written = Ok(());
        let mut separator = "\n";
        let mut line = Vec::new();
        let mut write = |address: &Pubkey, account: &AccountSharedData| {
            if !self.wants(address, account).map_err(io::Error::other)? {
                return Ok(());
            }
            line.clear();
            line.extend(std::mem::replace(&mut separator, ",\n").as_bytes());
            self.encode(address, account, &mut line)?;
            out.write_all(&line)
        };
        let visited = self.bank.accounts(&mut |address, account| {
            written = write(address, account);
            written.is_ok()
        });
        visited.map_err(io::Error::other)?;
        written?;
        out.write_all(b"\n}")
    }

    fn wants(&self, address: &Pubkey, account: &AccountSharedData) -> Result<bool, Expired> {
        Ok(match account.owner() {
            _ if self.included.contains(address) => true,
            _ if self.excluded.contains(address) => false,
            &sysvar::ID => self.filter.exclude_sysvars != Some(true),
            &feature::ID => self.filter.exclude_feature_gates != Some(true),
            // The validators' own accounts would be stake that never votes on the chain that loads them.
            owner if is_staking_program(owner) || self.bank.is_protected(address, owner)? => false,
            owner if account.executable() || *owner == bpf_loader_upgradeable::ID => {
                self.filter.include_program_accounts == Some(true)
            }
            _ => true,
        })
    }

    fn encode(&self, address: &Pubkey, account: &AccountSharedData, line: &mut Vec<u8>) -> io::Result<()> {
        let parsed = if self.is_parsed {
            parsed(&*self.bank, address, account).map_err(io::Error::other)?
        } else {
            None
        };
        let entry = Entry {
            lamports: account.lamports(),
            owner: Base58(account.owner()),
            executable: account.executable(),
            rent_epoch: account.rent_epoch(),
            data: Base64(account.data()),
            parsed_data: parsed.map(UiAccountData::Json),
        };
        write!(line, "\"{address}\":")?;
        Ok(serde_json::to_writer(line, &entry)?)
    }
}

fn addresses(texts: Option<&Vec<String>>) -> Result<BTreeSet<Pubkey>, RpcError> {
    texts.into_iter().flatten().map(|text| address(text)).collect()
}

pub(in crate::methods) fn export_snapshot(
    chain: &dyn Chain,
    mut params: Params,
    text: &mut Writer,
) -> Result<(), RpcError> {
    cheater(chain)?;
    params.arity(0, 1)?;
    let export = Export::new(chain, params.config(0)?)?;
    write_with_context(chain, export.bank.slot().get(), text, |text| {
        export.write(text).map_err(|error| match error.downcast::<Expired>() {
            Ok(expired) => expired.into(),
            Err(_) => RpcError::over_budget(),
        })
    })
}
