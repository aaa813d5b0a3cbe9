//! Names the instructions and the error of an explanation, even with an incomplete IDL.

use crate::queries::explanation::Explanation;
use serde::Deserialize as _;
use serde_json::Value;
use std::collections::BTreeMap;

/// Anchor IDLs by program address.
#[derive(Debug, Default)]
pub struct Idls(BTreeMap<String, Value>);

impl Idls {
    /// Adds an IDL. Returns `false` if it names no program.
    pub fn add(&mut self, idl: Value) -> bool {
        // Before Anchor 0.30, the address was in the metadata.
        let address = idl["address"]
            .as_str()
            .or(idl["metadata"]["address"].as_str())
            .map(str::to_owned);
        address.map(|address| self.0.insert(address, idl)).is_some()
    }

    /// The IDL of the program with this address.
    #[must_use]
    pub fn get(&self, program: &str) -> Option<&Value> {
        self.0.get(program)
    }

    /// Replaces the names in an explanation with those of these IDLs.
    pub fn annotate(&self, explanation: &mut Explanation) {
        let text = |value: &Value| value.as_str().map(str::to_owned);
        for call in &mut explanation.instructions {
            let Some(idl) = self.0.get(&call.program) else { continue };
            call.program_name = text(&idl["metadata"]["name"])
                .or_else(|| text(&idl["name"]))
                .or(call.program_name.take());
            let matches = |instruction: &&Value| {
                let discriminator = Vec::<u8>::deserialize(&instruction["discriminator"]);
                discriminator.is_ok_and(|bytes| !bytes.is_empty() && call.head.starts_with(&bytes))
            };
            let instruction = idl["instructions"].as_array().into_iter().flatten().find(matches);
            call.name = instruction
                .and_then(|instruction| text(&instruction["name"]))
                .or(call.name.take());
        }
        let idl = explanation
            .instructions
            .iter()
            .rfind(|call| call.failed)
            .and_then(|call| self.0.get(&call.program));
        let Some((error, idl)) = explanation.error.as_mut().zip(idl) else {
            return;
        };
        let has_code = |listed: &&Value| error.code.is_some_and(|code| listed["code"] == code);
        if let Some(listed) = idl["errors"].as_array().into_iter().flatten().find(has_code) {
            error.name = text(&listed["name"]);
            error.message = text(&listed["msg"]).or(error.message.take());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn an_idl_names_its_own_programs_instruction_and_error_and_no_others() {
        let mut idls = Idls::default();
        assert!(!idls.add(json!([1])));
        assert!(idls.add(json!({
            "address": "Vault", "metadata": {"name": "vault"},
            "instructions": [{"name": "open", "discriminator": [1, 2]}, {"name": "close", "discriminator": [1, 3]}],
            "errors": [{"code": 6000, "name": "Locked", "msg": "Not yet"}],
        })));
        let annotated = |program: &str| {
            let call = json!({"path": "1", "depth": 0, "program": program, "failed": true, "head": [1, 3, 9]});
            let error = json!({"text": "0x1770", "code": 6000});
            let explanation = json!({"error": error, "instructions": [call], "logs": [], "fee": 0, "balances": []});
            let mut explanation = serde_json::from_value(explanation).unwrap();
            idls.annotate(&mut explanation);
            let named = json!(explanation);
            json!([
                named["instructions"][0]["program_name"],
                named["instructions"][0]["name"],
                named["error"]["name"]
            ])
        };
        assert_eq!(annotated("Vault"), json!(["vault", "close", "Locked"]));
        assert_eq!(annotated("Other"), json!([null, null, null]));
    }
}
