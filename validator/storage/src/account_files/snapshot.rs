//! Files with many accounts, as `surfnet_exportSnapshot` returns them.

use super::{decode, parse_json};
use crate::files::read_bytes;
use anyhow::anyhow;
use serde::{
    Deserialize, Deserializer,
    de::{Error as _, IgnoredAny, MapAccess, Visitor},
};
use serde_json::{Value, json};
use solana_account::Account;
use solana_sdk_ids::{feature, native_loader, sysvar};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::{Path, PathBuf},
};
use sundog_runtime::genesis::{MAX_GENESIS_BYTES, code_address};
use sundog_types::Pubkey;

const WRITE: &str = "write it with `sundog localnet export-snapshot FILE`";

/// The accounts in a file, without those that every chain maintains itself.
pub fn read(path: &Path) -> anyhow::Result<BTreeMap<Pubkey, Account>> {
    Ok(BTreeMap::from_iter(read_entries(path)?.whole))
}

/// The accounts that these files need and lack: their `null` entries, and the data accounts of their programs.
pub fn missing_from(paths: &[PathBuf]) -> anyhow::Result<BTreeSet<Pubkey>> {
    let mut needed = BTreeSet::new();
    let mut present = BTreeSet::new();
    for path in paths {
        let Accounts { whole, null } = read_entries(path)?;
        needed.extend(null);
        for (address, account) in whole {
            needed.extend(code_address(&account));
            present.insert(address);
        }
    }
    Ok(&needed - &present)
}

fn read_entries(path: &Path) -> anyhow::Result<Accounts> {
    // Base64 is a third longer than the data.
    let bytes = read_bytes(path, MAX_GENESIS_BYTES as u64 / 3 * 4)?;
    parse(&bytes).map_err(|why| anyhow!("{} is not a valid snapshot: {why}", path.display()))
}

fn parse(bytes: &[u8]) -> Result<Accounts, String> {
    parse_json(bytes, WRITE)
}

/// They are decoded one by one, because a whole file as a JSON value takes ten times its size.
#[derive(Default)]
struct Accounts {
    whole: Vec<(Pubkey, Account)>,
    /// Surfpool fetches these from its source.
    null: Vec<Pubkey>,
}

impl<'de> Deserialize<'de> for Accounts {
    fn deserialize<D: Deserializer<'de>>(json: D) -> Result<Self, D::Error> {
        json.deserialize_map(Self::default())
    }
}

impl<'de> Visitor<'de> for Accounts {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a JSON object of accounts by address")
    }

    fn visit_map<M: MapAccess<'de>>(mut self, mut map: M) -> Result<Self, M::Error> {
        let mut is_response = false;
        let mut has_other_key = false;
        while let Some(key) = map.next_key::<String>()? {
            if let Ok(address) = key.parse() {
                self.add(address, map.next_value()?).map_err(M::Error::custom)?;
            } else if key == "result" || key == "value" {
                // A whole RPC response works too.
                self = map.next_value()?;
                is_response = true;
            } else {
                has_other_key |= map.next_value::<Option<IgnoredAny>>()?.is_some();
            }
        }
        if has_other_key && !is_response {
            return Err(M::Error::custom("a key is not an address"));
        }
        Ok(self)
    }
}

impl Accounts {
    fn add(&mut self, address: Pubkey, mut entry: Value) -> Result<(), String> {
        if entry.is_null() {
            self.null.push(address);
            return Ok(());
        }
        if let Some(data) = entry.get_mut("data").filter(|data| data.is_string()) {
            *data = Value::Array(vec![data.take(), json!("base64")]);
        }
        let incomplete = |_| format!("account {address} needs `lamports`, `owner`, `executable` and `data` in base64");
        let account = decode(entry).map_err(incomplete)?;
        if ![sysvar::ID, native_loader::ID, feature::ID].contains(&account.owner) {
            self.whole.push((address, account));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_map_or_a_whole_response_loads_without_sysvars_and_other_files_name_the_remedy() {
        let address = Pubkey::new_from_array([7; 32]);
        let entry =
            |owner: Pubkey| json!({"lamports": 5, "owner": owner.to_string(), "executable": false, "data": "AQI="});
        let map = json!({
            address.to_string(): entry(address), sysvar::clock::ID.to_string(): entry(sysvar::ID), feature::ID.to_string(): null,
        });
        let account = Account {
            lamports: 5,
            data: vec![1, 2],
            owner: address,
            executable: false,
            rent_epoch: u64::MAX,
        };
        for text in [
            format!("\u{feff}{map}\r\n"),
            json!({"result": {"value": map}}).to_string(),
        ] {
            assert_eq!(
                parse(text.as_bytes()).expect("a snapshot").whole,
                [(address, account.clone())]
            );
        }
        for text in [
            "",
            "[]",
            "{",
            r#"{"x": {}}"#,
            &json!({address.to_string(): {"lamports": 1}}).to_string(),
        ] {
            assert!(
                parse(text.as_bytes()).is_err_and(|why| why.contains("export-snapshot")),
                "{text}"
            );
        }
    }
}
