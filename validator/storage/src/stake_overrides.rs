//! Reads the YAML file of Agave's `--staked-nodes-overrides`.

use crate::{
    files,
    yaml::{self, Yaml},
};
use anyhow::{Context as _, bail};
use std::{collections::BTreeMap, path::Path};
use sundog_types::{Pubkey, quote::quote};

/// The key that holds the stakes in Agave's file of overrides.
const OVERRIDES_KEY: &str = "staked_map_id";
/// The most overrides in a file: several times as many as mainnet has validators.
const OVERRIDES_MAX: usize = 16_384;

/// The stake that counts for an identity on the TPU, in lamports, in place of what is delegated to it.
pub type StakeOverrides = BTreeMap<Pubkey, u64>;

/// Reads the stakes in a file.
///
/// # Errors
/// If it cannot be read, or is malformed.
pub fn read(path: &Path) -> anyhow::Result<StakeOverrides> {
    let text = files::read_text(path)?.text;
    parse(&text).with_context(|| format!("cannot read the stake overrides in {}", path.display()))
}

fn parse(text: &str) -> anyhow::Result<StakeOverrides> {
    let document = yaml::parse(text)?;
    let Some(entries) = document[OVERRIDES_KEY].as_hash() else {
        bail!("it has no map of stakes; write `{OVERRIDES_KEY}: {{ADDRESS: LAMPORTS}}`");
    };
    if entries.len() > OVERRIDES_MAX {
        bail!("it has more than {OVERRIDES_MAX} addresses; list fewer");
    }

    let mut overrides = StakeOverrides::new();
    for (number, (key, value)) in (1..).zip(entries) {
        let Some(identity) = scalar(key).and_then(|key| key.parse::<Pubkey>().ok()) else {
            bail!("the key of entry {number} is not a base58 address");
        };
        let value = scalar(value).unwrap_or_default();
        let Ok(lamports) = value.parse() else {
            bail!(
                "the stake of {identity} is `{}`; use a whole number of lamports",
                quote(&value)
            );
        };
        overrides.insert(identity, lamports);
    }
    Ok(overrides)
}

/// A scalar as it was written. The parser keeps an integer above `i64::MAX` as a real number.
fn scalar(value: &Yaml) -> Option<String> {
    match value {
        Yaml::String(text) | Yaml::Real(text) => Some(text.clone()),
        Yaml::Integer(number) => Some(number.to_string()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: Pubkey = Pubkey::new_from_array([7; 32]);

    #[test]
    fn overrides_are_read_in_block_and_flow_style_and_as_json() {
        for text in [
            format!("# RPC partners\r\nstaked_map_id:\r\n  {KEY}: 18000000000000000000\r\n"),
            format!("staked_map_id: {{{KEY}: 18000000000000000000}}"),
            format!("{{\"staked_map_id\": {{\"{KEY}\": 18000000000000000000}}}}"),
        ] {
            assert_eq!(parse(&text).unwrap(), [(KEY, 18_000_000_000_000_000_000)].into());
        }
        assert_eq!(parse("staked_map_id: {}").unwrap(), [].into());
    }

    #[test]
    fn a_malformed_file_of_overrides_is_refused_with_its_cause() {
        let entry = |number: usize| format!("  {number}: 1\n");
        let too_many: String = (0..=OVERRIDES_MAX).map(entry).collect();
        for (text, cause) in [
            (String::new(), "no map of stakes"),
            ("[12, 34, 56]".to_owned(), "no map of stakes"),
            ("staked_map_id: {a: [".to_owned(), "not valid YAML"),
            (
                "staked_map_id: {nobody: 5}".to_owned(),
                "entry 1 is not a base58 address",
            ),
            (format!("staked_map_id: {{{KEY}: 1.5}}"), "is `1.5`"),
            (format!("staked_map_id: {{{KEY}: -1}}"), "whole number"),
            (format!("staked_map_id: {{{KEY}: 1, {KEY}: 2}}"), "repeats a key"),
            (format!("staked_map_id:\n{too_many}"), "more than 16384"),
        ] {
            let error = parse(&text).unwrap_err().to_string();
            assert!(error.contains(cause), "{error}");
        }
    }
}
