//! Accounts in files, as `solana account --output json` writes them.

pub mod snapshot;

use crate::{files::read_bytes, text::Text};
use anyhow::anyhow;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde::de::DeserializeOwned;
use serde_json::{Value, error::Category, json};
use solana_account::Account;
use solana_account_decoder::{UiAccount, UiAccountData, UiAccountEncoding};
use std::{io::Read as _, path::Path};
use sundog_cheats::ACCOUNT_BYTES_MAX;
use sundog_types::Pubkey;

/// The largest file: an account of 10 MiB takes 14 MiB in base64.
const FILE_BYTES_MAX: u64 = 32 << 20;
/// How to get a file that can be read.
const WRITE: &str = "write the file with `solana account ADDRESS --output json --output-file FILE`";

/// An account from a file, and its address if the file has it.
pub fn read(path: &Path) -> anyhow::Result<(Option<Pubkey>, Account)> {
    let bytes = read_bytes(path, FILE_BYTES_MAX)?;
    parse(&bytes).map_err(|why| anyhow!("{} is not a valid account file: {why}", path.display()))
}

/// Parses a JSON file in any usual encoding. `remedy` says how to get a valid one.
fn parse_json<T: DeserializeOwned>(bytes: &[u8], remedy: &str) -> Result<T, String> {
    // Most files are plain UTF-8, and converting megabytes of text takes longer than parsing them.
    let parsed = match serde_json::from_slice(bytes) {
        Err(error) if !error.is_data() => {
            let Text { text, is_lossy } = Text::decode(bytes);
            if is_lossy {
                return Err(format!("it is not text; {remedy}"));
            }
            if text.trim().is_empty() {
                return Err(format!("it is empty; {remedy}"));
            }
            serde_json::from_str(&text)
        }
        parsed => parsed,
    };
    parsed.map_err(|why| match why.classify() {
        Category::Data => format!("{why}; {remedy}"),
        _ => format!("it is not JSON ({why}); {remedy}"),
    })
}

fn parse(bytes: &[u8]) -> Result<(Option<Pubkey>, Account), String> {
    let mut value: Value = parse_json(bytes, WRITE)?;
    let address = match value.get("pubkey").and_then(Value::as_str) {
        Some(text) => Some(
            text.trim()
                .parse()
                .map_err(|_| format!("its `pubkey`, `{text}`, is not an address"))?,
        ),
        None => None,
    };
    let account = value.get_mut("account").filter(|account| account.is_object());
    let account = account
        .ok_or_else(|| format!("it has no `account` field; {WRITE}"))?
        .take();
    Ok((address, decode(account)?))
}

/// An account in the JSON of JSON-RPC.
pub fn decode(mut value: Value) -> Result<Account, String> {
    if !value.is_object() {
        return Err("it is not a JSON object".to_owned());
    }
    // Programs that keep numbers as floating point, such as those in JavaScript, round the usual value up, beyond what
    // the field can hold.
    if value["rentEpoch"].as_u64().is_none() {
        value["rentEpoch"] = json!(u64::MAX);
    }
    let account: UiAccount =
        serde_json::from_value(value).map_err(|why| format!("its `account` is invalid: {why}; {WRITE}"))?;
    if matches!(account.data, UiAccountData::Json(_)) {
        return Err(format!("its data is parsed JSON, not encoded bytes; {WRITE}"));
    }
    let Ok(owner) = account.owner.parse::<Pubkey>() else {
        return Err(format!("its `owner`, `{}`, is not an address", account.owner));
    };
    let corrupt = || format!("its `data` is corrupt or does not match the declared encoding; {WRITE}");
    let data = match &account.data {
        UiAccountData::Binary(text, UiAccountEncoding::Base64Zstd) => {
            let data = decompress(text).ok_or_else(corrupt)?;
            if data.len() > ACCOUNT_BYTES_MAX {
                return Err(too_large());
            }
            data
        }
        data => data.decode().ok_or_else(corrupt)?,
    };
    let UiAccount {
        lamports,
        executable,
        rent_epoch,
        ..
    } = account;
    Ok(Account {
        lamports,
        data,
        owner,
        executable,
        rent_epoch,
    })
}

/// Decompresses at most one byte more than an account can hold. A few kilobytes of zstd can expand to gigabytes.
fn decompress(text: &str) -> Option<Vec<u8>> {
    let frame = BASE64_STANDARD.decode(text).ok()?;
    let mut data = Vec::new();
    zstd::Decoder::new(frame.as_slice())
        .ok()?
        .take(ACCOUNT_BYTES_MAX as u64 + 1)
        .read_to_end(&mut data)
        .ok()?;
    Some(data)
}

/// Why an account with too much data is refused.
pub fn too_large() -> String {
    format!("its data exceeds the maximum account size of {ACCOUNT_BYTES_MAX} bytes")
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_account_decoder::encode_ui_account;

    const OWNER: &str = "TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA";

    fn account() -> Account {
        Account {
            lamports: 5,
            data: vec![7; 100],
            owner: OWNER.parse().expect("an address"),
            rent_epoch: 0,
            ..Account::default()
        }
    }

    fn dump(encoding: UiAccountEncoding) -> Value {
        let address = Pubkey::new_from_array([3; 32]);
        let account = encode_ui_account(&address, &account(), encoding, None, None);
        json!({"pubkey": address.to_string(), "account": account})
    }

    #[test]
    fn an_account_is_read_in_every_encoding_and_however_the_text_was_saved() {
        let expected = Ok((Some(Pubkey::new_from_array([3; 32])), account()));
        for encoding in [
            UiAccountEncoding::Base58,
            UiAccountEncoding::Base64,
            UiAccountEncoding::Base64Zstd,
        ] {
            assert_eq!(parse(dump(encoding).to_string().as_bytes()), expected, "{encoding:?}");
        }
        let text = serde_json::to_string_pretty(&dump(UiAccountEncoding::Base64))
            .expect("JSON")
            .replace('\n', "\r\n");
        assert_eq!(parse(format!("\u{FEFF}{text}\r\n ").as_bytes()), expected);
        let wide: Vec<u8> = format!("\u{FEFF}{text}")
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect();
        assert_eq!(parse(&wide), expected);
    }

    #[test]
    fn a_rent_epoch_that_javascript_has_rounded_does_not_matter() {
        let text = dump(UiAccountEncoding::Base64)
            .to_string()
            .replace("\"rentEpoch\":0", "\"rentEpoch\":18446744073709552000");
        assert!(text.contains("709552000"), "{text}");
        assert_eq!(
            parse(text.as_bytes()).expect("an account").1,
            Account {
                rent_epoch: u64::MAX,
                ..account()
            }
        );
    }

    #[test]
    fn what_is_no_account_is_refused_with_the_cause() {
        let changed = |change: &dyn Fn(&mut Value)| {
            let mut dump = dump(UiAccountEncoding::Base64);
            change(&mut dump);
            dump.to_string().into_bytes()
        };
        for (bytes, says) in [
            (b" \r\n".to_vec(), "it is empty"),
            (vec![0xFF; 9], "it is not text"),
            (b"Public Key: 3".to_vec(), "it is not JSON"),
            (b"[1, 2]".to_vec(), "no `account` field"),
            (
                changed(&|dump| dump["pubkey"] = json!("abc")),
                "`abc`, is not an address",
            ),
            (
                changed(&|dump| dump["account"]["owner"] = json!("abc")),
                "its `owner`, `abc`",
            ),
            (
                changed(&|dump| dump["account"]["lamports"] = json!("many")),
                "its `account` is invalid: invalid type",
            ),
            (
                changed(&|dump| dump["account"]["data"][0] = json!("?")),
                "`data` is corrupt",
            ),
            (
                changed(&|dump| dump["account"]["data"] = json!({"program": "x", "parsed": 1, "space": 1})),
                "parsed JSON",
            ),
        ] {
            let refused = parse(&bytes).expect_err(says);
            assert!(refused.contains(says), "{refused}");
        }
    }
}
