//! Decodes what the built-in parsers left undecoded in a node's reply, with IDLs.
//!
//! A node applies the IDLs that are registered on its chain. A localnet and `sundog explain` then apply the workspace's.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use std::{collections::BTreeMap, sync::Arc};
use sundog_reports::{
    queries::{
        decodable::Part,
        explanation::{Explanation, InstructionDetails},
    },
    telemetry::explanation::Idls,
};
use sundog_rpc::idl::Idl;

/// Finds the IDL of the program with this address.
type Find<'a> = dyn FnMut(&str) -> Option<Arc<Idl>> + 'a;

/// The IDL files of a workspace, each parsed when it is first needed.
#[derive(Debug)]
pub struct WorkspaceIdls {
    files: Idls,
    /// At most one entry for each file; `None` if Anchor would refuse it.
    parsed: BTreeMap<String, Option<Arc<Idl>>>,
}

impl WorkspaceIdls {
    /// Takes the files as they were read.
    #[must_use]
    pub const fn new(files: Idls) -> Self {
        Self {
            files,
            parsed: BTreeMap::new(),
        }
    }

    /// Adds names, arguments and fields to a part of a reply.
    pub fn decode(&mut self, mut part: Part<'_>) {
        // An incomplete IDL cannot decode anything, but may still name instructions and errors.
        if let Part::Execution(explanation, _) = &mut part {
            self.files.annotate(explanation);
        }
        decode_with(part, &mut |program| self.find(program));
    }

    fn find(&mut self, program: &str) -> Option<Arc<Idl>> {
        let file = self.files.get(program)?;
        let parse = || Idl::parse(file.clone()).ok().map(Arc::new);
        self.parsed.entry(program.to_owned()).or_insert_with(parse).clone()
    }
}

/// Fills in what a part of a reply still lacks, with the IDLs that `find` returns by program address.
pub fn decode_with(part: Part<'_>, find: &mut Find<'_>) {
    match part {
        Part::Execution(explanation, details) => decode_execution(explanation, details, find),
        Part::Row(explanation) => decode_execution(explanation, &mut [], find),
        Part::Account { owner, data, decoded } => {
            fill_if_missing(decoded, || find(owner)?.describe_account(&STANDARD.decode(data).ok()?))
        }
        Part::Program { address, outline } => fill_if_missing(outline, || Some(find(address)?.describe_program())),
    }
}

fn decode_execution(explanation: &mut Explanation, details: &mut [InstructionDetails], find: &mut Find<'_>) {
    for (index, call) in explanation.instructions.iter_mut().enumerate() {
        let Some(idl) = find(&call.program) else { continue };
        fill_if_missing(&mut call.program_name, || Some(idl.name().to_owned()));
        fill_if_missing(&mut call.name, || {
            Some(idl.describe_instruction(&call.head)?["name"].as_str()?.to_owned())
        });
        if let Some(InstructionDetails { data, decoded, .. }) = details.get_mut(index) {
            fill_if_missing(decoded, || idl.describe_instruction(&STANDARD.decode(data).ok()?));
        }
    }

    // The innermost program that failed is the one that chose the code.
    if let Some(error) = &mut explanation.error
        && error.name.is_none()
        && let Some(culprit) = explanation.instructions.iter().rfind(|call| call.failed)
        && let Some(idl) = find(&culprit.program)
        && let Some(code) = error.code
        && let Some((name, message)) = idl.describe_error(code)
    {
        error.name = Some(name.to_owned());
        if let Some(message) = message {
            error.message = Some(message.to_owned());
        }
    }
}

fn fill_if_missing<T>(field: &mut Option<T>, value: impl FnOnce() -> Option<T>) {
    if field.is_none() {
        *field = value();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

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

    #[test]
    fn an_idl_decodes_only_its_programs_instructions_and_reports_short_data() {
        let call =
            |program, failed| json!({"path": "1", "depth": 0, "program": program, "failed": failed, "head": [1]});
        let details = [&[1, 9][..], &[1, 9], &[1]].map(|data| json!({"accounts": [], "data": STANDARD.encode(data)}));
        let explanation = json!({
            "instructions": [call("Other", false), call("Vault", false), call("Vault", true)],
            "error": {"text": "0x1770", "code": 6000}, "logs": [], "fee": 0, "balances": [],
        });
        let execution = json!({"explanation": explanation, "details": details});
        let mut report = serde_json::from_value(json!({"blocks": [execution], "rejection": execution})).unwrap();

        sundog_reports::queries::decodable::visit_transaction(&mut report, &mut |part| idls().decode(part));
        let report = json!(report);
        for execution in [&report["blocks"][0], &report["rejection"]] {
            let details = &execution["details"];
            let explanation = &execution["explanation"];
            assert_eq!(details[0]["decoded"], Value::Null);
            assert_eq!(details[1]["decoded"]["arguments"], json!({"amount": 9}));
            assert_eq!(details[1]["decoded"]["account_names"], json!(["owner", "pool.mint"]));
            assert_eq!(details[2]["decoded"]["problem"], "the data is shorter than its type");
            assert_eq!(explanation["instructions"][1]["name"], "open");
            assert_eq!(
                [&explanation["error"]["name"], &explanation["error"]["message"]],
                ["Locked", "Not yet"]
            );
        }
    }

    #[test]
    fn an_idl_decodes_accounts_and_outlines_its_program() {
        let mut decoded = None;
        let mut outline = None;
        idls().decode(Part::Account {
            owner: "Vault",
            data: &STANDARD.encode([2, 7]),
            decoded: &mut decoded,
        });
        idls().decode(Part::Program {
            address: "Vault",
            outline: &mut outline,
        });
        assert_eq!(
            decoded,
            Some(json!({"program": "vault", "name": "Safe", "fields": {"amount": 7}}))
        );
        assert_eq!(outline.unwrap()["instructions"][0]["arguments"], json!(["amount"]));
    }
}
