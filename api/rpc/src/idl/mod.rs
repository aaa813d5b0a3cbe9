//! Anchor IDLs, and the accounts and instructions that they describe, decoded to JSON.
//!
//! # Design
//!
//! ```text
//!   IDL of Anchor 0.29 or 0.30+ -- Idl::parse --> Idl -- decode_account, decode_instruction --> JSON
//! ```
//!
//! Anchor's own crate converts older IDLs, so the decoder knows one format. The JSON is Surfpool's: integers of up to
//! 64 bits are numbers, 128-bit integers and floats are decimal strings, `bytes` and 256-bit integers are hexadecimal,
//! an enum is `{"Variant": fields}`, and tuple fields are named `field_0` and so on.
//!
//! The built-in and SPL programs have no IDL, so [`stock`] names their instructions and errors.
//!
//! # Invariants
//! - Both the IDL and the data are untrusted. Neither can cause a panic, deep recursion or a long loop.
//! - A decoded value takes memory in proportion to its data, and never more than `VALUE_BYTES_MAX`.
//!
//! # What this module does not know
//! Where IDLs are stored, and which program owns an account.

mod borsh;
mod describe;
pub(crate) mod registry;
pub mod stock;
#[cfg(test)]
mod tests;
mod validate;

use anchor_lang_idl::{convert::convert_idl, types as spec};
use borsh::Decoder;
use serde_json::Value;
use std::collections::BTreeMap;

/// The largest IDL, in bytes of compact JSON. Those of the largest protocols have about half a megabyte.
pub const IDL_BYTES_MAX: usize = 2 << 20;
/// The most memory that one decoded value takes, in bytes.
pub(crate) const VALUE_BYTES_MAX: usize = 16 << 20;

/// Why a JSON value is not a usable IDL.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParseError {
    #[error("the IDL is larger than {IDL_BYTES_MAX} bytes; remove its docs")]
    TooLarge,
    #[error("the IDL names no program; set `address`, or `metadata.address` before Anchor 0.30")]
    NoAddress,
    #[error("{0}")]
    Malformed(String),
}

/// Why data could not be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    #[error("the data starts with no discriminator of the IDL")]
    UnknownDiscriminator,
    #[error("the data is shorter than its type")]
    Truncated,
    #[error("the data names an enum variant that the IDL lacks")]
    UnknownVariant,
    #[error("the IDL uses a type or a generic parameter that it does not define")]
    UnknownType,
    #[error("the value is too large or too deeply nested to show")]
    TooLarge,
    #[error("the data has a bool or an option tag that is neither 0 nor 1")]
    InvalidFlag,
}

/// A decoded account or instruction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decoded<'a> {
    /// The name of the account's type, or of the instruction.
    pub name: &'a str,
    /// The account's fields, or the instruction's arguments.
    pub value: Value,
    /// The data after the value. Accounts are usually padded with zeros.
    pub rest: &'a [u8],
}

/// A program's IDL.
#[derive(Clone, Debug)]
pub struct Idl {
    spec: spec::Idl,
    /// The index of each entry of `spec.types`, by name.
    types: BTreeMap<String, usize>,
}

impl Idl {
    /// Reads an IDL in the format of Anchor 0.30 and later, or in the older one.
    ///
    /// # Errors
    /// If it is in neither format, names no program, or is larger than [`IDL_BYTES_MAX`].
    pub fn parse(mut json: Value) -> Result<Self, ParseError> {
        if !json["address"].is_string() && !json["metadata"]["address"].is_string() {
            return Err(ParseError::NoAddress);
        }
        repair(&mut json);
        let text = json.to_string();
        if text.len() > IDL_BYTES_MAX {
            return Err(ParseError::TooLarge);
        }
        let spec = convert_idl(text.as_bytes())
            .map_err(|why| ParseError::Malformed(validate::unknown_type(&json).unwrap_or_else(|| why.to_string())))?;
        let mut types = BTreeMap::new();
        for (index, definition) in spec.types.iter().enumerate() {
            types.entry(definition.name.clone()).or_insert(index);
        }
        Ok(Self { spec, types })
    }

    /// Like [`Self::parse`], for an IDL that a user has just supplied. Stored IDLs stay readable without this check.
    ///
    /// # Errors
    /// Also if the IDL uses a type that it does not define.
    pub fn parse_strict(json: Value) -> Result<Self, ParseError> {
        // Converting an old IDL drops its generic parameters, so the original is checked.
        let unknown = validate::unknown_type(&json);
        let idl = Self::parse(json)?;
        if let Some(account) = idl
            .spec
            .accounts
            .iter()
            .find(|account| !idl.types.contains_key(&account.name))
        {
            return Err(ParseError::Malformed(format!(
                "account {} has no entry in `types`",
                account.name
            )));
        }
        unknown.map_or(Ok(idl), |why| Err(ParseError::Malformed(why)))
    }

    /// The program's address, as the IDL spells it. It may not be valid.
    #[must_use]
    pub fn address(&self) -> &str {
        &self.spec.address
    }

    /// The program's name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.spec.metadata.name
    }

    /// The IDL in the format of Anchor 0.30 and later.
    #[must_use]
    pub fn to_json(&self) -> Value {
        serde_json::to_value(&self.spec).expect("an IDL has only string keys")
    }

    /// Decodes an account's data.
    ///
    /// # Errors
    /// If the data matches no account type of the IDL.
    pub fn decode_account<'a>(&'a self, data: &'a [u8]) -> Result<Decoded<'a>, DecodeError> {
        let (account, body) = identify(&self.spec.accounts, |account| &account.discriminator, data)?;
        let mut decoder = Decoder::new(self, body);
        let value = decoder.account(&account.name)?;
        Ok(Decoded {
            name: &account.name,
            value,
            rest: decoder.rest(),
        })
    }

    /// Decodes an instruction's data.
    ///
    /// # Errors
    /// If the data matches no instruction of the IDL.
    pub fn decode_instruction<'a>(&'a self, data: &'a [u8]) -> Result<Decoded<'a>, DecodeError> {
        let (instruction, body) = identify(&self.spec.instructions, |instruction| &instruction.discriminator, data)?;
        let mut decoder = Decoder::new(self, body);
        let value = decoder.arguments(&instruction.args)?;
        Ok(Decoded {
            name: &instruction.name,
            value,
            rest: decoder.rest(),
        })
    }

    fn definition(&self, name: &str) -> Result<&spec::IdlTypeDef, DecodeError> {
        self.types
            .get(name)
            .map(|index| &self.spec.types[*index])
            .ok_or(DecodeError::UnknownType)
    }
}

/// The item whose discriminator starts the data, and the data after it. Since Anchor 0.31, discriminators have any
/// length, so the longest match wins.
fn identify<'a, T>(
    items: &'a [T],
    discriminator: fn(&T) -> &Vec<u8>,
    data: &'a [u8],
) -> Result<(&'a T, &'a [u8]), DecodeError> {
    let matches = items
        .iter()
        .filter_map(|item| Some((item, data.strip_prefix(discriminator(item).as_slice())?)));
    matches
        .min_by_key(|(_, body)| body.len())
        .ok_or(DecodeError::UnknownDiscriminator)
}

/// Fixes what real IDLs contain and Anchor's converter refuses.
fn repair(idl: &mut Value) {
    for error in items(idl, "errors") {
        if let Some(code) = error["code"].as_str().and_then(|text| text.parse::<u32>().ok()) {
            error["code"] = code.into();
        }
    }
    let is_old_format = idl.get("name").is_some() && idl["metadata"].get("spec").is_none();
    if !is_old_format {
        return;
    }
    if let Some(address) = idl.get("address").filter(|address| address.is_string()).cloned() {
        idl["metadata"] = serde_json::json!({ "address": address });
    }
    items(idl, "instructions").for_each(remove_seeds);
}

/// Removes the PDA seeds from an old IDL's accounts. The converter fails on most constant seeds and garbles the rest.
fn remove_seeds(group: &mut Value) {
    for account in items(group, "accounts") {
        if let Some(fields) = account.as_object_mut() {
            fields.remove("pda");
        }
        remove_seeds(account);
    }
}

fn items<'a>(parent: &'a mut Value, key: &str) -> impl Iterator<Item = &'a mut Value> + use<'a> {
    parent.get_mut(key).and_then(Value::as_array_mut).into_iter().flatten()
}
