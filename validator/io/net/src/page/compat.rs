//! Released functions that work on untyped JSON, or that take a failed request for an empty answer.

use super::{Lookup, Remote, WorkspaceIdls, idls::Find};
use crate::client::Client;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::Deserialize as _;
use serde_json::Value;
use sundog_idl::Idl;
use sundog_telemetry::{Answer, Numbering, Question};

impl Remote {
    /// What the nodes answer; nothing if the server does not.
    #[must_use]
    pub fn ask(&self, question: Question) -> Vec<Answer> {
        self.get(&question.to_string()).unwrap_or_default()
    }

    /// What the nodes answer to the explorer; nothing if the server does not.
    #[must_use]
    pub fn explore(&self, lookup: &Lookup) -> Vec<Answer> {
        self.get(&format!("explore/{lookup}")).unwrap_or_default()
    }
}

/// [`Client::numbering`], or the ledger's own numbers if the node does not respond.
#[must_use]
pub fn fetch_numbering(client: &Client) -> Numbering {
    client.numbering().unwrap_or_default()
}

impl WorkspaceIdls {
    /// Adds names, arguments and fields to an answer.
    pub fn apply(&mut self, answer: &mut Answer) {
        // An incomplete IDL cannot decode anything, but may still name instructions and errors.
        self.files.annotate_answer(answer);
        apply_idls(&mut answer.facts, &mut |program| self.find(program));
    }
}

/// Fills in the names, arguments and fields that an answer lacks, with the IDLs that `find` returns by program address.
pub fn apply_idls(facts: &mut Value, find: &mut Find<'_>) {
    for key in ["blocks", "rows"] {
        for execution in items(facts, key) {
            decode_execution(execution, find);
        }
    }
    if let Some(execution) = facts.get_mut("rejection") {
        decode_execution(execution, find);
    }
    for key in ["states", "owned"] {
        for account in items(facts, key) {
            decode_account(account, find);
        }
    }
    if facts.get("idl").is_some_and(Value::is_null)
        && let Some(idl) = facts["address"].as_str().and_then(find)
    {
        facts["idl"] = idl.describe_program();
    }
}

fn items<'a>(parent: &'a mut Value, key: &str) -> impl Iterator<Item = &'a mut Value> + use<'a> {
    let list = parent.get_mut(key).and_then(Value::as_array_mut);
    list.into_iter().flatten().filter(|item| item.is_object())
}

fn data_of(holder: &Value) -> Option<Vec<u8>> {
    STANDARD.decode(holder["data"].as_str()?).ok()
}

fn fill(field: &mut Value, value: impl Into<Value>) {
    if field.is_null() {
        *field = value.into();
    }
}

fn decode_account(account: &mut Value, find: &mut Find<'_>) {
    let Some(idl) = account["owner"].as_str().and_then(find) else { return };
    let described = data_of(account).and_then(|data| idl.describe_account(&data));
    fill(&mut account["decoded"], described);
}

fn decode_execution(execution: &mut Value, find: &mut Find<'_>) {
    let Some(explanation) = execution.get_mut("explanation") else { return };
    let mut idls = Vec::new();
    let mut culprit = None;
    for call in items(explanation, "instructions") {
        let idl = call["program"].as_str().and_then(&mut *find);
        if let Some(idl) = &idl {
            let head = Vec::<u8>::deserialize(&call["head"]).unwrap_or_default();
            fill(&mut call["program_name"], idl.name());
            fill(&mut call["name"], idl.describe_instruction(&head).map(|mut described| described["name"].take()));
        }
        if call["failed"] == true {
            culprit.clone_from(&idl);
        }
        idls.push(idl);
    }
    if let Some((error, idl)) = explanation.get_mut("error").zip(culprit) {
        name_error(error, &idl);
    }
    for (details, idl) in items(execution, "details").zip(idls) {
        let described = idl.and_then(|idl| idl.describe_instruction(&data_of(details)?));
        fill(&mut details["decoded"], described);
    }
}

fn name_error(error: &mut Value, idl: &Idl) {
    let code = u32::deserialize(&error["code"]).ok().filter(|_| error["name"].is_null());
    let Some((name, message)) = code.and_then(|code| idl.describe_error(code)) else { return };
    error["name"] = name.into();
    if let Some(message) = message {
        error["message"] = message.into();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;
    use sundog_telemetry::{Who, explanation::Idls};

    fn idls() -> WorkspaceIdls {
        let amount = json!([{"name": "amount", "type": "u8"}]);
        let accounts = json!([{"name": "owner"}, {"name": "pool", "accounts": [{"name": "mint"}]}]);
        let mut files = Idls::default();
        assert!(files.add(json!({
            "address": "Vault", "metadata": {"name": "vault", "version": "1", "spec": "0.1.0"},
            "instructions": [{"name": "open", "discriminator": [1], "accounts": accounts, "args": amount}],
            "accounts": [{"name": "Safe", "discriminator": [2]}],
            "types": [{"name": "Safe", "type": {"kind": "struct", "fields": amount}}],
            "errors": [{"code": 6000, "name": "Locked", "msg": "Not yet"}],
        })));
        WorkspaceIdls::new(files)
    }

    fn decoded(facts: Value) -> Value {
        let mut answer = Answer { node: Who::ALL, facts };
        idls().apply(&mut answer);
        answer.facts
    }

    #[test]
    fn a_typed_report_is_decoded_like_its_json() {
        let call =
            |program, failed| json!({"path": "1", "depth": 0, "program": program, "failed": failed, "head": [1]});
        let details = [&[1, 9][..], &[1, 9], &[1]].map(|data| json!({"accounts": [], "data": STANDARD.encode(data)}));
        let explanation = json!({
            "instructions": [call("Other", false), call("Vault", false), call("Vault", true)],
            "error": {"text": "0x1770", "code": 6000}, "logs": [], "fee": 0, "balances": [],
        });
        let execution = json!({"explanation": explanation, "details": details});
        let mut report = serde_json::from_value(json!({"blocks": [execution], "rejection": execution})).unwrap();

        let plain = json!(report);
        sundog_queries::decodable::visit_transaction(&mut report, &mut |part| idls().decode(part));
        assert_ne!(json!(report), plain);
        assert_eq!(json!(report), decoded(plain));
    }

    #[test]
    fn an_idl_decodes_only_its_programs_instructions_and_reports_short_data() {
        let call = |program, failed| json!({"program": program, "failed": failed, "head": [1]});
        let instructions = [call("Other", false), call("Vault", false), call("Vault", true)];
        let details = [&[1, 9][..], &[1, 9], &[1]].map(|data| json!({"data": STANDARD.encode(data)}));
        let explanation = json!({"instructions": instructions, "error": {"code": 6000}});
        let row = &decoded(json!({"rows": [{"explanation": explanation, "details": details}]}))["rows"][0];
        assert_eq!(row["details"][0]["decoded"], Value::Null);
        assert_eq!(row["details"][1]["decoded"]["arguments"], json!({"amount": 9}));
        assert_eq!(row["details"][1]["decoded"]["account_names"], json!(["owner", "pool.mint"]));
        assert_eq!(row["details"][2]["decoded"]["problem"], "the data is shorter than its type");
        assert_eq!(row["explanation"]["instructions"][1]["name"], "open");
        assert_eq!(row["explanation"]["error"], json!({"code": 6000, "name": "Locked", "message": "Not yet"}));
    }

    #[test]
    fn an_idl_decodes_accounts_and_outlines_its_program() {
        let state = json!({"owner": "Vault", "data": STANDARD.encode([2, 7])});
        let facts = decoded(json!({"address": "Vault", "idl": null, "states": [null, state]}));
        assert_eq!(facts["states"][1]["decoded"], json!({"program": "vault", "name": "Safe", "fields": {"amount": 7}}));
        assert_eq!(facts["idl"]["instructions"][0]["arguments"], json!(["amount"]));
    }

    #[test]
    fn idl_decoding_leaves_other_responses_unchanged() {
        for facts in [json!([1]), json!(null), json!({"rows": [1, {"explanation": 2}], "rejection": null})] {
            assert_eq!(decoded(facts.clone()), facts);
        }
    }
}
