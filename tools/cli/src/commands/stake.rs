//! `sundog stake`.

use super::genesis::founder;
use crate::query::servers::with_scheme;
use clap::Args;
use solana_signer::Signer as _;
use std::{path::PathBuf, time::Duration};
use sundog_client::Client;
use sundog_console::staking::Adjustment;
use sundog_storage::files;
use sundog_terminal::say;
use sundog_types::LAMPORTS_PER_SOL;

/// Arguments of `sundog stake`.
#[derive(Args)]
#[command(after_help = "\
A new validator gets its vote account and stake once it has caught up. Until it votes, it gets at most a fifth of all stake.
The command returns when it votes, or, for 0 SOL, when it can be stopped. That takes several epochs, and other stake may
still be warming up or cooling down then. Running it again is safe.

Before each change, it waits for new votes, and refuses a change that would leave a third of the stake without them.
Stake that others have delegated is left alone, and does not count toward SOL.

Examples:
  sundog stake --url http://node:8899 --faucet faucet.json --validator id.json,vote.json,1000
  sundog stake --url http://node:8899 --faucet faucet.json --validator id.json,vote.json,0")]
pub(crate) struct StakeArgs {
    /// A validator: its identity keypair file, its vote account keypair file, and the stake in SOL that it is to have.
    /// Can be repeated.
    #[arg(long = "validator", value_name = "IDENTITY,VOTE,SOL", required = true)]
    validators: Vec<String>,
    /// The JSON-RPC URL of a node that stays in the cluster.
    #[arg(long, short, value_name = "URL")]
    url: String,
    /// The keypair file that pays, and is the stake's authority.
    #[arg(long, value_name = "FILE")]
    faucet: PathBuf,
    /// Fail after this many seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 900)]
    timeout: u32,
    /// Return once the transactions are finalized.
    #[arg(long)]
    no_wait: bool,
}

/// Runs `sundog stake`.
pub(crate) fn run(args: &StakeArgs) -> anyhow::Result<()> {
    let adjustment = Adjustment {
        client: Client::new(&with_scheme(&args.url)),
        faucet: files::read_keypair(&args.faucet)?,
        validators: args
            .validators
            .iter()
            .map(|text| founder(text))
            .collect::<anyhow::Result<_>>()?,
        waits_for_effect: !args.no_wait,
    };
    adjustment.run(Duration::from_secs(args.timeout.into()), &|line| say(line))?;

    for validator in &adjustment.validators {
        say(format_args!(
            "{} has {} SOL delegated",
            validator.identity.pubkey(),
            validator.stake / LAMPORTS_PER_SOL
        ));
    }
    Ok(())
}
