//! `sundog airdrop`: funds a wallet from the localnet's faucet.

use crate::query::member;
use anyhow::{Context as _, bail, ensure};
use clap::Args;
use serde_json::json;
use solana_address::Address;
use std::{path::PathBuf, time::Duration};
use sundog_client::Client;
use sundog_console::{Layout, cluster::Cluster, transfer};
use sundog_localnet::{genesis::accounts, ports::RPC_PORT};
use sundog_rpc::Commitment;
use sundog_terminal::{progress, say, say_json};
use sundog_types::{Sol, SolError};

/// About as long as a blockhash is valid.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(60);

/// Arguments of `sundog airdrop`, in the order of `solana airdrop`.
#[derive(Args)]
pub(crate) struct AirdropArgs {
    /// The amount in SOL, such as 10 or 0.5.
    #[arg(value_name = "AMOUNT", value_parser = amount)]
    amount: Sol,
    /// An address or a keypair file. Default: the Solana CLI's wallet.
    #[arg(conflicts_with_all = ["keypair", "config"])]
    recipient: Option<String>,
    /// Fund this keypair file's address.
    #[arg(long, short, value_name = "FILE", conflicts_with = "config")]
    keypair: Option<String>,
    /// The Solana CLI config file that names the wallet.
    #[arg(long, short = 'C', value_name = "FILE")]
    config: Option<PathBuf>,
    /// Ask the node with this JSON-RPC URL, or `localhost`, instead of the localnet.
    #[arg(long, short, value_name = "URL")]
    pub(super) url: Option<String>,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

fn amount(text: &str) -> Result<Sol, String> {
    match text.parse::<Sol>() {
        // The text is not repeated, because it may be a secret key that was meant as the recipient.
        Err(SolError::NotANumber(_)) => {
            Err("expected an amount in SOL; the amount comes first, as in `sundog airdrop 10 ADDRESS`".to_owned())
        }
        Err(error) => Err(error.to_string()),
        Ok(amount) if amount.lamports() == 0 => Err("the amount must be more than 0".to_owned()),
        Ok(amount) => Ok(amount),
    }
}

impl AirdropArgs {
    fn recipient(&self) -> anyhow::Result<Address> {
        if let Some(named) = self.recipient.as_ref().or(self.keypair.as_ref()) {
            return sundog_console::address(named);
        }
        accounts::wallet(std::env::home_dir().as_deref(), self.config.as_deref())?.context(
            "the Solana CLI has no usable wallet; pass an address after the amount, or create a wallet with \
             `sundog keygen ~/.config/solana/id.json`",
        )
    }

    /// The URL in the Solana CLI's config is never used, because it often names a public cluster.
    fn rpc_url(&self, layout: &Layout) -> anyhow::Result<String> {
        match self.url.as_deref().map(str::trim) {
            Some("l" | "localhost") => Ok(format!("http://127.0.0.1:{RPC_PORT}")),
            Some(url) if url.contains("://") => Ok(url.to_owned()),
            Some(address) if address.contains(':') => Ok(format!("http://{address}")),
            Some(_) => bail!("--url takes a node's URL or `localhost`; use `solana airdrop` for a public cluster"),
            None => member::any_rpc(layout),
        }
    }
}

/// Requests the airdrop, and returns once it is confirmed.
pub(crate) fn run(layout: &Layout, args: &AirdropArgs) -> anyhow::Result<()> {
    let recipient = args.recipient()?;
    let address = recipient.to_string();
    let client = Client::with_timeout(&args.rpc_url(layout)?, CONFIRM_TIMEOUT).as_app();
    let minimum = client.rent_minimum(0)?;
    ensure!(
        args.amount.lamports() >= minimum || client.balance(&address, Commitment::Confirmed)? > 0,
        "a new account needs at least {} SOL to be rent-exempt; ask for that much or more",
        Sol::from_lamports(minimum)
    );
    let signature = progress::during("waiting for the airdrop to be confirmed", || {
        let signature = match args.url {
            Some(_) => client.request_airdrop(&address, args.amount.lamports())?,
            None => transfer::airdrop(
                &Cluster::read(&layout.cluster())?,
                &client,
                &recipient,
                args.amount.lamports(),
            )?,
        };
        confirm(&client, &signature).map(|()| signature)
    })?;
    let balance = client.balance(&address, Commitment::Confirmed)?;
    if args.json {
        say_json(
            &json!({"address": address, "lamports": args.amount.lamports(), "balance": balance, "signature": signature}),
        );
    } else {
        say(format_args!(
            "sent {} SOL to {address}, which now has {} SOL",
            args.amount,
            Sol::from_lamports(balance)
        ));
        say(format_args!("signature {signature}"));
    }
    Ok(())
}

fn confirm(client: &Client, signature: &str) -> anyhow::Result<()> {
    let Some(status) = client.confirm(signature, CONFIRM_TIMEOUT)? else {
        bail!(
            "the airdrop {signature} was not confirmed within {} s; `sundog localnet status` shows whether the cluster \
             has halted",
            CONFIRM_TIMEOUT.as_secs()
        );
    };
    if let Some(error) = status.err {
        bail!("the airdrop failed with {error}; `sundog explain {signature}` shows why");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrong_amount_is_refused_with_its_reason() {
        for (text, why) in [
            ("9hgprgZiRWmy8KkfvUuaVkDGrqo9GzeXMohwq6BazgUY", "amount comes first"),
            ("1,5", "expected an amount"),
            ("1.2.3", "expected an amount"),
            ("+1", "expected an amount"),
            ("", "expected an amount"),
            ("0.0", "more than 0"),
            ("0.0000000001", "9 decimal places"),
            ("18446744074", "more SOL than"),
        ] {
            assert!(amount(text).is_err_and(|error| error.contains(why)), "{text}");
        }
    }
}
