//! Finds the field whose type an IDL does not define. This reads JSON of either format, because Anchor's parser does
//! not say where it failed.

use anchor_lang_idl::types::IdlType;
use serde_json::Value;
use std::collections::BTreeSet;

/// Describes the first field or argument with an unknown type.
pub(crate) fn unknown_type(idl: &Value) -> Option<String> {
    // Before Anchor 0.30, accounts define their own types.
    let definitions = || list(&idl["types"]).iter().chain(list(&idl["accounts"]));
    let types: BTreeSet<&str> = definitions().map(name).collect();
    for owner in definitions().chain(list(&idl["instructions"])) {
        let generics = list(&owner["generics"]).iter().map(name).collect();
        let scope = Scope {
            types: &types,
            generics,
        };
        let body = &owner["type"];
        if let Some(unknown) = scope.unknown_in(&body["alias"]) {
            return Some(format!("alias {} has unknown type {unknown:?}", name(owner)));
        }

        let variants = list(&body["variants"]).iter().map(|variant| &variant["fields"]);
        for fields in [&owner["args"], &body["fields"]].into_iter().chain(variants) {
            for (index, field) in list(fields).iter().enumerate() {
                if let Some(unknown) = scope.unknown_in(field.get("type").unwrap_or(field)) {
                    let field = field["name"].as_str().map_or_else(|| index.to_string(), str::to_owned);
                    return Some(format!("field {}.{field} has unknown type {unknown:?}", name(owner)));
                }
            }
        }
    }
    None
}

/// The names that the fields of one definition may use.
struct Scope<'a> {
    types: &'a BTreeSet<&'a str>,
    generics: BTreeSet<&'a str>,
}

impl Scope<'_> {
    fn unknown_in<'a>(&self, ty: &'a Value) -> Option<&'a str> {
        if let Some(primitive) = ty.as_str() {
            let is_known = primitive == "publicKey" || serde_json::from_value::<IdlType>(ty.clone()).is_ok();
            return (!is_known).then_some(primitive);
        }
        let (kind, inner) = ty.as_object()?.iter().next()?;
        match kind.as_str() {
            "option" | "vec" => self.unknown_in(inner),
            "array" => list(inner).iter().find_map(|part| self.unknown_in(part)),
            "generic" => inner.as_str().filter(|generic| !self.generics.contains(generic)),
            "defined" if !self.types.contains(name(inner)) => Some(name(inner)),
            "defined" => list(&inner["generics"])
                .iter()
                .find_map(|argument| self.unknown_in(&argument["type"])),
            "definedWithTypeArgs" | "genericLenArray" => None,
            other => Some(other),
        }
    }
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn name(item: &Value) -> &str {
    item.get("name").unwrap_or(item).as_str().unwrap_or_default()
}
