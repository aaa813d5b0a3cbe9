//! `sundog keygen`.

use anyhow::{anyhow, ensure};
use clap::Args;
use serde::Serialize;
use sha2::{Digest as _, Sha256};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::path::{Path, PathBuf};
use sundog_net::tls::hmac_sha256;
use sundog_storage::files::{self, FileError};
use sundog_terminal::{say, say_json};

/// A shorter seed could be guessed.
const SEED_BYTES_MIN: usize = 32;
const SEED_BYTES_MAX: u64 = 4_096;

/// Arguments of `sundog keygen`.
#[derive(Args)]
#[command(
    after_help = "Examples:\n  sundog keygen identity.json\n  sundog keygen --show identity.json\n  sundog keygen identity-0.json --seed-file seed --label identity-0"
)]
pub(crate) struct KeygenArgs {
    /// The keypair file.
    file: PathBuf,
    /// Show the public key of an existing file instead of generating a keypair.
    #[arg(long)]
    show: bool,
    /// Replace an existing file.
    #[arg(long, conflicts_with = "show")]
    force: bool,
    /// Derive the keypair from this secret file of at least 32 bytes, and from --label. The same two give the same key.
    #[arg(long, value_name = "FILE", requires = "label", conflicts_with = "show")]
    seed_file: Option<PathBuf>,
    /// Which of the seed's keys to derive: any text.
    #[arg(long, value_name = "TEXT", requires = "seed_file")]
    label: Option<String>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Serialize)]
struct Facts {
    file: PathBuf,
    pubkey: String,
}

/// HMAC is one-way, so a derived key reveals neither the seed nor its other keys.
pub(super) fn derive(seed_file: &Path, label: &str) -> anyhow::Result<Keypair> {
    let seed = files::read_bytes(seed_file, SEED_BYTES_MAX)?;
    ensure!(
        seed.len() >= SEED_BYTES_MIN,
        "{} has only {} bytes; a seed needs at least {SEED_BYTES_MIN} random ones",
        seed_file.display(),
        seed.len()
    );
    Ok(Keypair::new_from_array(hmac_sha256(
        &Sha256::digest(seed),
        label.as_bytes(),
    )))
}

pub(crate) fn run(args: &KeygenArgs) -> anyhow::Result<()> {
    let derived = args
        .seed_file
        .as_deref()
        .zip(args.label.as_deref())
        .map(|(seed, label)| derive(seed, label))
        .transpose()?;
    let is_written = derived
        .as_ref()
        .is_some_and(|derived| files::read_keypair(&args.file).is_ok_and(|key| key == *derived));
    let keypair = if args.show || is_written {
        files::read_keypair(&args.file)?
    } else {
        let keypair = derived.unwrap_or_else(Keypair::new);
        if let Some(directory) = args.file.parent() {
            files::make_directory(directory)?;
        }
        files::write_keypair(&args.file, &keypair, args.force).map_err(|error| match error {
            FileError::Exists(file) => anyhow!(
                "{} already exists; choose another name, or pass `--show` to see its public key or --force to \
                 overwrite it",
                file.display()
            ),
            error => error.into(),
        })?;
        keypair
    };
    let facts = Facts {
        file: args.file.clone(),
        pubkey: keypair.pubkey().to_string(),
    };
    if args.json {
        say_json(&facts);
    } else {
        say(&facts.pubkey);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOLDEN: [u8; 4] = [162, 29, 218, 15];

    #[test]
    fn a_seed_and_a_label_always_give_the_same_key_and_replace_no_other() {
        sundog_terminal::mute();
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name).to_str().unwrap().to_owned();
        let derive = |file, label| {
            let line = [&path(file), "--seed-file", &path("seed"), "--label", label].map(str::to_owned);
            run(&sundog_terminal::invocation::parse(line).unwrap())?;
            anyhow::Ok(files::read_keypair(Path::new(&path(file)))?.to_bytes()[..4].to_vec())
        };

        std::fs::write(path("seed"), [b'x'; 31]).unwrap();
        assert!(derive("a", "one").unwrap_err().to_string().contains("at least 32"));

        // Deployed clusters derive their keys again at every start, so these bytes can never change.
        std::fs::write(path("seed"), [b'x'; 32]).unwrap();
        assert_eq!([derive("a", "one").unwrap(), derive("a", "one").unwrap()], [GOLDEN; 2]);
        assert_ne!(derive("b", "two").unwrap(), GOLDEN);
        assert!(derive("a", "two").unwrap_err().to_string().contains("already exists"));
    }
}
