//! What a transaction did, and why it failed. Names and logs come from programs and IDLs, so they are untrusted text.

use crate::Answer;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;

/// An executed or simulated transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Explanation {
    pub error: Option<ExplainedError>,
    /// Its instructions and their cross-program invocations, in the order in which they started.
    pub instructions: Vec<Call>,
    pub logs: Vec<String>,
    pub compute_units: Option<u64>,
    /// In lamports.
    pub fee: u64,
    pub balances: Vec<Balance>,
}

/// A transaction's error.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExplainedError {
    /// As the RPC words it.
    pub text: String,
    /// A program's custom error code.
    pub code: Option<u32>,
    pub name: Option<String>,
    pub message: Option<String>,
}

impl Explanation {
    /// The error in one line. Instructions are numbered as in [`Call::path`], from 1, whereas the RPC counts from 0.
    #[must_use]
    pub fn error_line(&self) -> Option<String> {
        let error = self.error.as_ref()?;
        let code = error.code.map(|code| format!(" ({code})")).unwrap_or_default();
        let words = match (&error.name, &error.message) {
            (Some(name), Some(message)) => format!("{name}{code}: {message}"),
            (Some(name), None) => format!("{name}{code}"),
            (None, Some(message)) => message.clone(),
            (None, None) => return Some(error.text.clone()),
        };
        Some(match self.instructions.iter().rfind(|call| call.failed) {
            Some(call) => format!("instruction {}: {words}", call.path),
            None => words,
        })
    }
}

/// An instruction in the tree.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    /// Such as `2.1`, the first call that the second instruction made.
    pub path: String,
    /// 0 for a top-level instruction.
    pub depth: usize,
    pub program: String,
    pub program_name: Option<String>,
    pub name: Option<String>,
    /// Whether it failed, or called the instruction that did.
    pub failed: bool,
    /// The first bytes of its data.
    pub head: Vec<u8>,
}

/// An account's lamports, as text because JavaScript would round them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Balance {
    pub address: String,
    pub before: String,
    pub after: String,
    pub token: Option<TokenChange>,
}

/// A token account's amounts, with the mint's decimals.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenChange {
    pub mint: String,
    pub before: String,
    pub after: String,
}

/// Anchor IDLs by program address.
#[derive(Debug, Default)]
pub struct Idls(BTreeMap<String, Value>);

impl Idls {
    /// Adds an IDL. Returns `false` if it names no program.
    pub fn add(&mut self, idl: Value) -> bool {
        // Before Anchor 0.30, the address was in the metadata.
        let address = idl["address"].as_str().or(idl["metadata"]["address"].as_str()).map(str::to_owned);
        address.map(|address| self.0.insert(address, idl)).is_some()
    }

    /// The IDL of the program with this address.
    #[must_use]
    pub fn get(&self, program: &str) -> Option<&Value> {
        self.0.get(program)
    }

    /// Adds names to the explanations in a node's answer about a transaction.
    pub fn annotate_answer(&self, Answer { facts, .. }: &mut Answer) {
        let annotate = |holder: &mut Value| {
            let Some(value) = holder.get_mut("explanation") else { return };
            if let Ok(mut explanation) = Explanation::deserialize(&*value) {
                self.annotate(&mut explanation);
                *value = serde_json::to_value(explanation).expect("an explanation serializes");
            }
        };
        facts.get_mut("blocks").and_then(Value::as_array_mut).into_iter().flatten().for_each(annotate);
        facts.get_mut("rejection").into_iter().for_each(annotate);
    }

    fn annotate(&self, explanation: &mut Explanation) {
        let text = |value: &Value| value.as_str().map(str::to_owned);
        for call in &mut explanation.instructions {
            let Some(idl) = self.0.get(&call.program) else { continue };
            call.program_name =
                text(&idl["metadata"]["name"]).or_else(|| text(&idl["name"])).or(call.program_name.take());
            let matches = |instruction: &&Value| {
                let discriminator = Vec::<u8>::deserialize(&instruction["discriminator"]);
                discriminator.is_ok_and(|bytes| !bytes.is_empty() && call.head.starts_with(&bytes))
            };
            let instruction = idl["instructions"].as_array().into_iter().flatten().find(matches);
            call.name = instruction.and_then(|instruction| text(&instruction["name"])).or(call.name.take());
        }
        let idl = explanation.instructions.iter().rfind(|call| call.failed).and_then(|call| self.0.get(&call.program));
        let Some((error, idl)) = explanation.error.as_mut().zip(idl) else { return };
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
            let facts = json!({"blocks": [], "rejection": {"explanation": explanation}});
            let mut answer = Answer { node: crate::Who::ALL, facts };
            idls.annotate_answer(&mut answer);
            let named = &answer.facts["rejection"]["explanation"];
            json!([named["instructions"][0]["program_name"], named["instructions"][0]["name"], named["error"]["name"]])
        };
        assert_eq!(annotated("Vault"), json!(["vault", "close", "Locked"]));
        assert_eq!(annotated("Other"), json!([null, null, null]));
    }
}
