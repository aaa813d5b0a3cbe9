//! Addresses as people give them: in base58, or as the keypair file that has them.

use anyhow::bail;
use solana_address::Address;
use solana_signer::Signer as _;
use std::path::{Path, PathBuf};
use sundog_os::disk::files::{read_keypair, read_text};
use sundog_terminal::invocation::meant;

/// Where Solana's tools keep their settings, in the home directory.
const SETTINGS: &str = ".config/solana/cli/config.yml";
/// Where they keep the wallet, unless the settings name another file.
const WALLET: &str = ".config/solana/id.json";
/// The setting that names the wallet.
const WALLET_KEY: &str = "keypair_path:";

/// An address in base58, or that of a keypair file.
pub fn address(text: &str) -> anyhow::Result<Address> {
    let text = text.trim();
    if let Ok(address) = text.parse() {
        return Ok(address);
    }
    let path = meant(Path::new(text));
    if !path.exists() {
        bail!(
            "`{text}` is neither an address (32 bytes in base58) nor a keypair file that exists; check it for typing errors"
        );
    }
    Ok(read_keypair(&path)?.pubkey())
}

/// The address of the wallet that Solana's tools use by default, if there is one. `settings` names another file for
/// their settings.
pub fn wallet(home: Option<&Path>, settings: Option<&Path>) -> Option<Address> {
    let settings = settings.map(meant).or_else(|| Some(home?.join(SETTINGS)));
    let named = settings.and_then(|settings| read_text(&settings).ok()).and_then(|text| wallet_in(&text.text));
    let path = named.or_else(|| Some(home?.join(WALLET)))?;
    Some(read_keypair(&path).ok()?.pubkey())
}

/// The wallet's file in the text of the settings, which hold one key in a line.
fn wallet_in(settings: &str) -> Option<PathBuf> {
    let path = settings.lines().find_map(|line| line.strip_prefix(WALLET_KEY))?.trim();
    let path = path.trim_matches(['"', '\'']);
    (!path.is_empty()).then(|| meant(Path::new(path)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_keypair::Keypair;
    use sundog_os::disk::files::{make_directory, write_keypair};

    #[test]
    fn an_address_is_given_as_text_or_as_a_keypair_file() {
        let directory = tempfile::tempdir().expect("a directory");
        let (file, keypair) = (directory.path().join("program.json"), Keypair::new());
        write_keypair(&file, &keypair, false).expect("written");
        let path = file.to_str().expect("UTF-8");
        assert_eq!(address(path).expect("a keypair"), keypair.pubkey());
        assert_eq!(address(&format!(" {}\r\n", keypair.pubkey())).expect("an address"), keypair.pubkey());
        let short = &keypair.pubkey().to_string()[..20];
        let refused = address(short).expect_err("cut off").to_string();
        assert!(refused.contains("neither an address") && refused.contains("typing errors"), "{refused}");
        std::fs::write(&file, "{}").expect("written");
        assert!(address(path).is_err_and(|why| why.to_string().contains("does not contain a keypair")));
    }

    #[test]
    fn the_wallet_is_the_one_in_the_settings_of_solanas_tools_or_the_usual_one() {
        let directory = tempfile::tempdir().expect("a directory");
        let home = directory.path();
        assert_eq!(wallet(Some(home), None), None);
        assert_eq!(wallet(None, None), None);
        let (usual, other) = (Keypair::new(), Keypair::new());
        make_directory(&home.join(".config/solana/cli")).expect("a directory");
        write_keypair(&home.join(WALLET), &usual, false).expect("written");
        assert_eq!(wallet(Some(home), None), Some(usual.pubkey()));
        let named = home.join("other.json");
        write_keypair(&named, &other, false).expect("written");
        let settings = format!("---\njson_rpc_url: x\nkeypair_path: {}\ncommitment: confirmed\n", named.display());
        std::fs::write(home.join("mine.yml"), &settings).expect("written");
        assert_eq!(wallet(Some(home), Some(&home.join("mine.yml"))), Some(other.pubkey()));
        assert_eq!(wallet(Some(home), None), Some(usual.pubkey()));
        std::fs::write(home.join(SETTINGS), settings).expect("written");
        assert_eq!(wallet(Some(home), None), Some(other.pubkey()));
    }
}
