//! Finds the wallet that Solana's tools use.

use anyhow::Context as _;
use solana_address::Address;
use solana_signer::Signer as _;
use std::path::{Path, PathBuf};
use sundog_storage::{files::read_keypair, yaml};
use sundog_terminal::{invocation::meant, tell};

/// Where Solana's tools keep their settings, in the home directory.
const SETTINGS: &str = ".config/solana/cli/config.yml";
/// Where they keep the wallet, unless the settings name another file.
const WALLET: &str = ".config/solana/id.json";
/// The setting that names the wallet.
const WALLET_KEY: &str = "keypair_path";

/// The address of the wallet that Solana's tools use by default, if there is one. `settings` names another file for
/// their settings, which must then be readable.
pub fn wallet(home: Option<&Path>, settings: Option<&Path>) -> anyhow::Result<Option<Address>> {
    let named = match settings {
        Some(settings) => wallet_in(&meant(settings)).context("--config")?,
        None => home.and_then(|home| wallet_in(&home.join(SETTINGS)).ok()?),
    };
    let Some(path) = named.or_else(|| Some(home?.join(WALLET))) else {
        return Ok(None);
    };
    let keypair = read_keypair(&path);
    if let Err(error) = &keypair
        && settings.is_some()
    {
        tell(format_args!("ignoring the wallet in --config: {error}"));
    }
    Ok(keypair.ok().map(|keypair| keypair.pubkey()))
}

/// The wallet that a settings file names.
fn wallet_in(settings: &Path) -> anyhow::Result<Option<PathBuf>> {
    let document = yaml::read(settings)?;
    let path = document[WALLET_KEY].as_str();
    Ok(path.filter(|path| !path.is_empty()).map(|path| meant(Path::new(path))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_keypair::Keypair;
    use sundog_storage::files::{make_directory, write_keypair};

    #[test]
    fn the_settings_are_yaml_and_must_exist_if_they_are_named() {
        let directory = tempfile::tempdir().expect("a directory");
        let file = directory.path().join("config.yml");
        let refusal = || format!("{:#}", wallet(None, Some(&file)).expect_err("it is unusable"));
        assert!(refusal().contains("does not exist"), "{}", refusal());
        for (text, expected) in [
            ("# keypair_path: /old\nkeypair_path: /a.json # mine\n", Some("/a.json")),
            (
                "\u{FEFF}---\r\nkeypair_path: '/a #1.json' # mine\r\n",
                Some("/a #1.json"),
            ),
            ("keypair_path:\n  /a#1.json\n", Some("/a#1.json")),
            ("keypair_path: # none\n", None),
            ("", None),
        ] {
            std::fs::write(&file, text).expect("written");
            assert_eq!(wallet_in(&file).expect("YAML"), expected.map(PathBuf::from), "{text}");
        }
        for broken in ["json_rpc_url: 'SECRET", "SECRET: 1\nSECRET: 2"] {
            std::fs::write(&file, broken).expect("written");
            assert!(
                refusal().contains("not valid YAML") && !refusal().contains("SECRET"),
                "{}",
                refusal()
            );
        }
    }

    #[test]
    fn the_wallet_is_the_one_in_the_settings_of_solanas_tools_or_the_usual_one() {
        let directory = tempfile::tempdir().expect("a directory");
        let home = directory.path();
        let wallet = |home, settings: Option<&Path>| wallet(home, settings).expect("the settings can be read");
        assert_eq!(wallet(Some(home), None), None);
        assert_eq!(wallet(None, None), None);
        let (usual, other) = (Keypair::new(), Keypair::new());
        make_directory(&home.join(".config/solana/cli")).expect("a directory");
        write_keypair(&home.join(WALLET), &usual, false).expect("written");
        assert_eq!(wallet(Some(home), None), Some(usual.pubkey()));
        let named = home.join("other.json");
        write_keypair(&named, &other, false).expect("written");
        let settings = format!(
            "---\njson_rpc_url: x\nkeypair_path: {}\ncommitment: confirmed\n",
            named.display()
        );
        std::fs::write(home.join("mine.yml"), &settings).expect("written");
        assert_eq!(wallet(Some(home), Some(&home.join("mine.yml"))), Some(other.pubkey()));
        assert_eq!(wallet(Some(home), None), Some(usual.pubkey()));
        std::fs::write(home.join(SETTINGS), settings).expect("written");
        assert_eq!(wallet(Some(home), None), Some(other.pubkey()));
    }
}
