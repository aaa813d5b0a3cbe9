//! An instruction's arguments and accounts, as lines of `sundog explain`.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde_json::Value;
use sundog_cheats::to_hex;
use sundog_reports::queries::explanation::InstructionDetails;

/// The most characters of one value. `--json` prints all of it.
const VALUE_CHARS_MAX: usize = 200;

/// The lines for one entry of a trace's `details`, without indentation. `blamed` is the index of the account that failed
/// a constraint.
pub(super) fn lines(details: &InstructionDetails, blamed: Option<usize>) -> Vec<String> {
    // Each parser and IDL chooses the shape of this.
    let decoded = details.decoded.as_ref().unwrap_or(&Value::Null);
    let mut lines = Vec::new();
    if let Some(arguments) = decoded["arguments"].as_object() {
        for (name, value) in arguments {
            let value = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            lines.push(format!("{name} = {}", shortened(&value)));
        }
    } else if let Some(data) = STANDARD.decode(&details.data).ok().filter(|data| !data.is_empty()) {
        let problem = decoded["problem"]
            .as_str()
            .map(|problem| format!(" ({problem})"))
            .unwrap_or_default();
        lines.push(format!("data = {}{problem}", shortened(&to_hex(&data))));
    }
    for (index, account) in details.accounts.iter().enumerate() {
        let name = decoded["account_names"][index]
            .as_str()
            .map_or_else(|| format!("#{}", index + 1), str::to_owned);
        let flags = match (account.signer, account.writable) {
            (true, true) => " (signer, writable)",
            (true, false) => " (signer)",
            (false, true) => " (writable)",
            (false, false) => "",
        };
        let mark = if blamed == Some(index) {
            "   <-- this account"
        } else {
            ""
        };
        lines.push(format!("{name}: {}{flags}{mark}", account.address));
    }
    lines
}

fn shortened(value: &str) -> String {
    match value.char_indices().nth(VALUE_CHARS_MAX) {
        Some((end, _)) => format!("{}...", &value[..end]),
        None => value.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn arguments_and_named_accounts_are_listed_and_unknown_data_is_hexadecimal() {
        let lines = |details: &Value| lines(&serde_json::from_value(details.clone()).unwrap(), None);
        let accounts =
            [("A", true), ("B", false)].map(|(key, flag)| json!({"address": key, "signer": flag, "writable": flag}));
        let decoded = json!({"arguments": {"amount": 5, "memo": "é".repeat(300)}, "account_names": ["source"]});
        let memo = format!("memo = {}...", "é".repeat(VALUE_CHARS_MAX));
        assert_eq!(
            lines(&json!({"accounts": accounts, "data": "AQI=", "decoded": decoded})),
            ["amount = 5", &memo, "source: A (signer, writable)", "#2: B"]
        );
        assert_eq!(
            lines(&json!({"accounts": [], "data": "AQI=", "decoded": null})),
            ["data = 0102"]
        );
    }
}
