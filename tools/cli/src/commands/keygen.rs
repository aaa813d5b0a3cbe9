//! `sundog keygen`.

use anyhow::anyhow;
use clap::Args;
use serde::Serialize;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::path::PathBuf;
use sundog_storage::files::{self, FileError};
use sundog_terminal::{say, say_json};

/// Arguments of `sundog keygen`.
#[derive(Args)]
#[command(after_help = "Examples:\n  sundog keygen identity.json\n  sundog keygen --show identity.json")]
pub struct KeygenArgs {
    /// The keypair file.
    file: PathBuf,
    /// Show the public key of an existing file instead of generating a keypair.
    #[arg(long)]
    show: bool,
    /// Replace an existing file.
    #[arg(long, conflicts_with = "show")]
    force: bool,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Serialize)]
struct Facts {
    file: PathBuf,
    pubkey: String,
}

pub fn run(args: &KeygenArgs) -> anyhow::Result<()> {
    let keypair = if args.show {
        files::read_keypair(&args.file)?
    } else {
        let keypair = Keypair::new();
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
    let facts = Facts { file: args.file.clone(), pubkey: keypair.pubkey().to_string() };
    if args.json {
        say_json(&facts);
    } else {
        say(&facts.pubkey);
    }
    Ok(())
}
