//! Files with many accounts, as `surfnet_exportSnapshot` returns them.

use super::dump;
use anyhow::{anyhow, bail};
use serde_json::{Value, json};
use solana_account::Account;
use solana_address::Address;
use solana_sdk_ids::{feature, native_loader, sysvar};
use std::path::Path;
use sundog_runtime::genesis::MAX_GENESIS_BYTES;
use sundog_storage::files::read_bytes;

const WRITE: &str = "write it with `sundog localnet export-snapshot FILE`";

/// The accounts in a file, without those that every chain maintains itself.
pub(crate) fn read(path: &Path) -> anyhow::Result<Vec<(Address, Account)>> {
    // Base64 is a third longer than the data.
    let bytes = read_bytes(path, MAX_GENESIS_BYTES as u64 / 3 * 4)?;
    parse(&bytes).map_err(|why| anyhow!("{} is not a valid snapshot: {why}", path.display()))
}

fn parse(bytes: &[u8]) -> anyhow::Result<Vec<(Address, Account)>> {
    let mut map = dump::parse_json(bytes, WRITE).map_err(|why| anyhow!(why))?;
    // A whole RPC response works too.
    for wrapper in ["result", "value"] {
        map = map.get_mut(wrapper).map(Value::take).unwrap_or(map);
    }
    let Value::Object(map) = map else {
        bail!("it is not a JSON object of accounts by address; {WRITE}")
    };
    let mut accounts = Vec::new();
    for (key, mut entry) in map.into_iter().filter(|(_, entry)| !entry.is_null()) {
        let address = key.parse().map_err(|_| anyhow!("a key is not an address; {WRITE}"))?;
        if let Some(data) = entry.get_mut("data").filter(|data| data.is_string()) {
            *data = json!([data.take(), "base64"]);
        }
        let account = dump::decode(entry).or_else(|_| {
            bail!("account {address} needs `lamports`, `owner`, `executable` and `data` in base64; {WRITE}")
        })?;
        if ![sysvar::ID, native_loader::ID, feature::ID].contains(&account.owner) {
            accounts.push((address, account));
        }
    }
    Ok(accounts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_map_or_a_whole_response_loads_without_sysvars_and_other_files_name_the_remedy() {
        let address = Address::new_from_array([7; 32]);
        let entry =
            |owner: Address| json!({"lamports": 5, "owner": owner.to_string(), "executable": false, "data": "AQI="});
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
                parse(text.as_bytes()).expect("a snapshot"),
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
                parse(text.as_bytes()).is_err_and(|why| why.to_string().contains("export-snapshot")),
                "{text}"
            );
        }
    }
}
