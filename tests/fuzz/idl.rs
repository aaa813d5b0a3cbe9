//! Anchor IDLs, and the accounts and instructions that they decode.

use super::{PerByte, survives};
use serde_json::{Value, json};
use std::hint::black_box;
use sundog_rpc::idl::Idl;
use sundog_types::lock;

const IDL: &str = include_str!("../clients/cheatcodes/idl.json");

fn idl() -> Value {
    serde_json::from_str(IDL).expect("JSON")
}

/// An account and an instruction of that IDL.
fn data() -> Vec<Vec<u8>> {
    let label = [2, 0, 0, 0, b'h', b'i'];
    let locks = [3, 0, 0, 0, 0, 1, 4, 5, 2, 6];
    let fixed = [1; 32 + 8 + 16 + 2 + 4 + 1];
    let account = [
        &[211, 8, 232, 43, 2, 152, 117, 119],
        &fixed[..],
        &label,
        &label,
        &[1, 2, 1, 3],
        &locks,
        &[9, 0],
    ];
    vec![
        account.concat(),
        [&[228, 220, 155, 71, 199, 189, 60, 45], &label[..], &locks].concat(),
    ]
}

fn decodes(idl: &Idl, data: &[u8]) -> bool {
    idl.decode_account(data).is_ok() || idl.decode_instruction(data).is_ok()
}

#[test]
fn mutated_anchor_accounts_and_instructions_are_survived() {
    let idl = Idl::parse(idl()).expect("an IDL");
    // An enum of one byte becomes a map, whose first node has about 630 bytes.
    survives(data, PerByte(1_024), |bytes| decodes(&idl, bytes));
}

/// The JSON pointers of a value and of everything in it.
fn pointers(value: &Value, path: &str, found: &mut Vec<String>) {
    found.push(path.to_owned());
    match value {
        Value::Array(items) => {
            items
                .iter()
                .enumerate()
                .for_each(|(index, item)| pointers(item, &format!("{path}/{index}"), found));
        }
        Value::Object(fields) => fields
            .iter()
            .for_each(|(key, field)| pointers(field, &format!("{path}/{key}"), found)),
        _ => {}
    }
}

/// Mutated bytes are rarely JSON, so this replaces each part of an IDL with each other part, and with extreme values.
#[test]
fn idls_with_any_part_replaced_are_survived() {
    let _turn = lock(&super::TURN);
    let old = json!({
        "version": "0.1.0",
        "name": "vault",
        "instructions": [{"name": "open", "accounts": [{"name": "a", "isMut": true, "isSigner": false}], "args": [
            {"name": "label", "type": {"definedWithTypeArgs": {"name": "Vault", "args": [{"value": "2"}]}}},
        ]}],
        "accounts": [{"name": "Vault", "generics": ["N"], "type": {"kind": "struct", "fields": [
            {"name": "key", "type": "publicKey"},
            {"name": "next", "type": {"option": {"defined": "Vault"}}},
            {"name": "bytes", "type": {"genericLenArray": ["u8", "N"]}},
        ]}}],
        "errors": [{"code": "6000", "name": "Locked"}],
        "metadata": {"address": "Fg6PaFpoGXkYsidMpWTK6W2BeZ7FEfcYkg476zPFsLnS"},
    });
    let data = data();
    for sample in [idl(), old] {
        let mut paths = Vec::new();
        pointers(&sample, "", &mut paths);
        let mut parts = vec![Value::Null, json!(u64::MAX), json!(-1), json!(""), json!([]), json!({})];
        parts.extend(
            paths
                .iter()
                .filter_map(|path| sample.pointer(path))
                .filter(|part| !part.is_number())
                .cloned(),
        );
        let mut accepted = 0;
        for (path, part) in paths.iter().flat_map(|path| parts.iter().map(move |part| (path, part))) {
            let mut mutated = sample.clone();
            *mutated.pointer_mut(path).expect("its own path") = part.clone();
            let Ok(idl) = Idl::parse(mutated) else { continue };
            accepted += 1;
            black_box((idl.to_json(), decodes(&idl, &data[0]), decodes(&idl, &data[1])));
        }
        assert!(
            accepted >= paths.len() * parts.len() / 100,
            "only {accepted} IDLs were accepted"
        );
    }
}
