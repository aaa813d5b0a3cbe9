//! Addresses as people give them: in base58, or as the keypair file that has them.

use anyhow::bail;
use solana_address::Address;
use solana_signer::Signer as _;
use std::path::Path;
use sundog_storage::files::read_keypair;
use sundog_terminal::invocation::meant;

/// An address in base58, or that of a keypair file.
pub fn address(text: &str) -> anyhow::Result<Address> {
    let text = text.trim();
    if let Ok(address) = text.parse() {
        return Ok(address);
    }
    if text.contains("://") {
        // The URL may contain an API key, so it is not quoted.
        bail!("expected an address or a keypair file, but got a URL; pass the cluster's URL with --url");
    }
    let path = meant(Path::new(text));
    if !path.exists() {
        bail!("`{text}` is neither an address (32 bytes in base58) nor an existing keypair file; check it for typos");
    }
    Ok(read_keypair(&path)?.pubkey())
}

#[cfg(test)]
mod tests {
    use super::*;
    use solana_keypair::Keypair;
    use sundog_storage::files::write_keypair;

    #[test]
    fn an_address_is_given_as_text_or_as_a_keypair_file() {
        let directory = tempfile::tempdir().expect("a directory");
        let (file, keypair) = (directory.path().join("program.json"), Keypair::new());
        write_keypair(&file, &keypair, false).expect("written");
        let path = file.to_str().expect("UTF-8");
        assert_eq!(address(path).expect("a keypair"), keypair.pubkey());
        assert_eq!(
            address(&format!(" {}\r\n", keypair.pubkey())).expect("an address"),
            keypair.pubkey()
        );
        let short = &keypair.pubkey().to_string()[..20];
        let refused = address(short).expect_err("cut off").to_string();
        assert!(
            refused.contains("neither an address") && refused.contains("typos"),
            "{refused}"
        );
        std::fs::write(&file, "{}").expect("written");
        assert!(address(path).is_err_and(|why| why.to_string().contains("does not contain a keypair")));
    }
}
