//! Says how two states of an account differ, with the field names of the workspace's IDLs.

use crate::Workspace;
use serde::Serialize;
use serde_json::Value;
use solana_account::Account;
use std::{collections::BTreeMap, fs, path::Path};
use sundog_rpc::idl::Idl;
use sundog_types::Pubkey;

/// The most bytes of a change that are shown.
const SHOWN_BYTES_MAX: usize = 16;
/// The most characters of a field's value that are shown. An address fits.
const SHOWN_CHARACTERS_MAX: usize = 80;
/// The most fields of one account that are shown. The rest are counted.
const FIELDS_MAX: usize = 8;
/// The programs whose IDL, or its absence, is remembered. When full, all are forgotten.
const IDLS_MAX: usize = 256;
/// A larger file is not read.
const IDL_BYTES_MAX: u64 = 16 << 20;

/// How an account differs.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Changes {
    pub fields: Vec<FieldChange>,
    /// How many further fields differ.
    pub omitted_fields: usize,
}

/// One part of an account, with its two values.
#[derive(Clone, Debug, Serialize)]
pub struct FieldChange {
    /// `lamports`, `owner`, `size`, `executable`, a path of the IDL such as `Vault.balance`, or else `data[START..END]`.
    /// A list whose length differs has the two lengths as its values.
    pub field: String,
    pub before: String,
    pub after: String,
    #[serde(skip)]
    text: String,
}

impl Changes {
    /// `None` is an account that does not exist.
    pub(crate) fn between(before: Option<&Account>, after: Option<&Account>, idls: &mut Idls) -> Self {
        let mut changes = Self::default();
        let (Some(before), Some(after)) = (before, after) else {
            let [old, new] = [before, after].map(|state| state.map(|account| account.lamports));
            let shown = |lamports: Option<u64>| lamports.map_or("missing".to_owned(), |has| format!("{has} lamports"));
            let text = format!("{} -> {}", shown(old), shown(new));
            changes.add("lamports", [old.unwrap_or(0), new.unwrap_or(0)], |_, _| text);
            return changes;
        };

        changes.add("lamports", [before.lamports, after.lamports], |old, new| {
            format!("{old} -> {new} lamports")
        });
        changes.add("owner", [before.owner, after.owner], |old, new| {
            format!("owner {old} -> {new}")
        });
        changes.add("size", [before.data.len(), after.data.len()], |old, new| {
            format!("{old} -> {new} bytes")
        });
        changes.add("executable", [before.executable, after.executable], |old, new| {
            format!("executable {old} -> {new}")
        });
        if before.data == after.data {
            return changes;
        }

        if let Some(idl) = idls.get(&after.owner).filter(|_| before.owner == after.owner)
            && let (Ok(old), Ok(new)) = (idl.decode_account(&before.data), idl.decode_account(&after.data))
            && old.name == new.name
            && old.value != new.value
        {
            changes.add_values(old.name, &old.value, &new.value);
        } else {
            changes.add_bytes(&before.data, &after.data);
        }
        changes
    }

    /// All of them in one line, or `None` if the states are the same.
    #[must_use]
    pub fn text(&self) -> Option<String> {
        let mut parts = Vec::from_iter(self.fields.iter().map(|field| field.text.clone()));
        if self.omitted_fields > 0 {
            parts.push(format!("and {} more", self.omitted_fields));
        }
        (!parts.is_empty()).then(|| parts.join("; "))
    }

    fn add<T: PartialEq + ToString>(&mut self, field: &str, values: [T; 2], text: impl FnOnce(&str, &str) -> String) {
        if values[0] == values[1] {
            return;
        }
        if self.fields.len() == FIELDS_MAX {
            self.omitted_fields += 1;
            return;
        }
        let [before, after] = shortened(values.map(|value| value.to_string()));
        self.fields.push(FieldChange {
            field: field.to_owned(),
            text: text(&before, &after),
            before,
            after,
        });
    }

    /// The IDL's decoder bounds the depth.
    fn add_values(&mut self, path: &str, before: &Value, after: &Value) {
        match (before, after) {
            _ if before == after => {}
            (Value::Object(old), Value::Object(new)) if old.keys().eq(new.keys()) => {
                for ((name, old), new) in old.iter().zip(new.values()) {
                    self.add_values(&format!("{path}.{name}"), old, new);
                }
            }
            (Value::Array(old), Value::Array(new)) => {
                self.add(path, [old.len(), new.len()], |old, new| {
                    format!("{path}: {old} -> {new} items")
                });
                for (index, (old, new)) in old.iter().zip(new).enumerate() {
                    self.add_values(&format!("{path}[{index}]"), old, new);
                }
            }
            _ => self.add(path, [before, after], |old, new| format!("{path}: {old} -> {new}")),
        }
    }

    fn add_bytes(&mut self, before: &[u8], after: &[u8]) {
        let mut differing = (0..before.len().min(after.len())).filter(|at| before[*at] != after[*at]);
        let Some(first) = differing.next() else { return };
        let last = differing.next_back().unwrap_or(first);
        let shown = first..(last + 1).min(first + SHOWN_BYTES_MAX);

        let more = if shown.contains(&last) {
            String::new()
        } else {
            format!(", and more up to byte {last}")
        };
        let values = [before, after].map(|data| format!("0x{}", hex::encode(&data[shown.clone()])));
        let text = |old: &str, new: &str| format!("data at byte {first}: {old} -> {new}{more}");
        self.add(&format!("data[{first}..{}]", last + 1), values, text);
    }
}

/// Cuts long values down to the part where they begin to differ.
fn shortened(values: [String; 2]) -> [String; 2] {
    let shared = values[0]
        .chars()
        .zip(values[1].chars())
        .take_while(|(old, new)| old == new)
        .count();
    let skipped = if shared < SHOWN_CHARACTERS_MAX {
        0
    } else {
        shared - SHOWN_CHARACTERS_MAX / 2
    };
    values.map(|value| {
        let mut rest = value.chars().skip(skipped);
        let shown = String::from_iter(rest.by_ref().take(SHOWN_CHARACTERS_MAX));
        let [head, tail] = [skipped > 0, rest.next().is_some()].map(|is_cut| if is_cut { "…" } else { "" });
        format!("{head}{shown}{tail}")
    })
}

/// The IDLs of a workspace. Each is read when it is first needed, since a suite may build them.
pub(crate) struct Idls {
    workspace: Workspace,
    known: BTreeMap<Pubkey, Option<Idl>>,
}

impl Idls {
    pub(crate) fn new(workspace: &Workspace) -> Self {
        Self {
            workspace: workspace.clone(),
            known: BTreeMap::new(),
        }
    }

    pub(crate) fn get(&mut self, program: &Pubkey) -> Option<&Idl> {
        if self.known.len() == IDLS_MAX && !self.known.contains_key(program) {
            self.known.clear();
        }
        let find_in = |target: &Path| {
            fs::read_dir(target.join("idl"))
                .ok()?
                .flatten()
                .find_map(|file| read(target, &file.path(), program))
        };
        self.known
            .entry(*program)
            .or_insert_with(|| self.workspace.targets().find_map(find_in))
            .as_ref()
    }
}

/// The IDL in a file, if it is this program's. One that cannot be used only leaves names out.
fn read(target: &Path, file: &Path, program: &Pubkey) -> Option<Idl> {
    let metadata = file.metadata().ok()?;
    if file.extension()? != "json" || !metadata.is_file() || metadata.len() > IDL_BYTES_MAX {
        return None;
    }
    let mut idl = serde_json::from_slice::<Value>(&fs::read(file).ok()?)
        .ok()
        .filter(Value::is_object)?;

    let is_its_own = match idl["address"].as_str().or(idl["metadata"]["address"].as_str()) {
        Some(address) => address == program.to_string(),
        // Anchor 0.29 adds the address only when it deploys.
        None => {
            let keypair = fs::read(target.join(format!("deploy/{}-keypair.json", file.file_stem()?.display()))).ok()?;
            serde_json::from_slice::<Vec<u8>>(&keypair)
                .ok()?
                .ends_with(program.as_ref())
        }
    };
    idl["address"] = program.to_string().into();
    if is_its_own { Idl::parse(idl).ok() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn text(before: &Value, after: &Value) -> String {
        let mut changes = Changes::default();
        changes.add_values("Book", before, after);
        changes.text().unwrap_or_default()
    }

    #[test]
    fn a_change_is_named_by_its_innermost_field() {
        let book = |price: u8, state: Value| json!({"bids": [{"price": 1}, {"price": price}], "state": state});
        assert_eq!(
            text(&book(2, json!({"Open": {}})), &book(3, json!({"Shut": {}}))),
            r#"Book.bids[1].price: 2 -> 3; Book.state: {"Open":{}} -> {"Shut":{}}"#
        );
    }

    #[test]
    fn fields_beyond_the_limit_are_counted_and_long_values_are_cut() {
        let many = text(&json!(vec![0; FIELDS_MAX + 3]), &json!(vec![1; FIELDS_MAX + 3]));
        assert!(many.ends_with("Book[7]: 0 -> 1; and 3 more"), "{many}");
        assert_eq!(
            text(&json!("é".repeat(200)), &json!(null)),
            format!("Book: \"{}… -> null", "é".repeat(79))
        );
    }

    #[test]
    fn long_values_show_where_they_differ() {
        let (long, kept) = ("é".repeat(200), "é".repeat(40));
        assert_eq!(
            text(&json!(format!("{long}a")), &json!(format!("{long}b"))),
            format!("Book: …{kept}a\" -> …{kept}b\"")
        );
        assert_eq!(
            text(&json!([long, 1]), &json!([long, 2, 3])),
            "Book: 2 -> 3 items; Book[1]: 1 -> 2"
        );
    }

    #[test]
    fn a_full_cache_of_idls_starts_again() {
        let mut idls = Idls::new(&Workspace::new(tempfile::tempdir().unwrap().path()));
        for _ in 0..=IDLS_MAX {
            assert!(idls.get(&Pubkey::new_unique()).is_none());
        }
        assert_eq!(idls.known.len(), 1);
    }
}
