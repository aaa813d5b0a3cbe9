//! `sundog airdrop`: funds a wallet from the localnet's faucet.

use crate::query::member;
use anyhow::{Context as _, bail, ensure};
use clap::Args;
use serde_json::json;
use solana_address::Address;
use std::{path::PathBuf, time::Duration};
use sundog_localnet::{
    Cluster, Layout,
    genesis::{LAMPORTS_PER_SOL, accounts},
    ports::RPC_PORT,
    transfer,
};
use sundog_net::client::{Client, Commitment};
use sundog_terminal::{progress, say, say_json};

/// Digits of a SOL amount after the point.
const DECIMALS: usize = 9;
/// About as long as a blockhash is valid.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(60);

/// Arguments of `sundog airdrop`, in the order of `solana airdrop`.
#[derive(Args)]
pub struct AirdropArgs {
    /// The amount in SOL, such as 10 or 0.5.
    #[arg(value_name = "AMOUNT", value_parser = lamports)]
    lamports: u64,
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

/// Parses SOL without floating point, which would lose lamports of large amounts.
fn lamports(text: &str) -> Result<u64, &'static str> {
    let text = text.trim();
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let digits = format!("{whole}{fraction:0<DECIMALS$}");
    if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
        return Err("expected an amount in SOL; the amount comes first, as in `sundog airdrop 10 ADDRESS`");
    }
    if fraction.len() > DECIMALS {
        return Err("SOL has 9 decimal places");
    }
    match digits.parse() {
        Ok(0) => Err("the amount must be more than 0"),
        Ok(lamports) => Ok(lamports),
        Err(_) => Err("that is more SOL than an account can hold"),
    }
}

fn sol(lamports: u64) -> String {
    let text = format!("{}.{:0DECIMALS$}", lamports / LAMPORTS_PER_SOL, lamports % LAMPORTS_PER_SOL);
    format!("{} SOL", text.trim_end_matches('0').trim_end_matches('.'))
}

impl AirdropArgs {
    fn recipient(&self) -> anyhow::Result<Address> {
        if let Some(named) = self.recipient.as_ref().or(self.keypair.as_ref()) {
            return accounts::address(named);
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
pub fn run(layout: &Layout, args: &AirdropArgs) -> anyhow::Result<()> {
    let recipient = args.recipient()?;
    let address = recipient.to_string();
    let client = Client::with_timeout(&args.rpc_url(layout)?, CONFIRM_TIMEOUT).as_app();
    let minimum = client.rent_minimum(0)?;
    ensure!(
        args.lamports >= minimum || client.balance(&address, Commitment::Confirmed)? > 0,
        "a new account needs at least {} to be rent-exempt; ask for that much or more",
        sol(minimum)
    );
    let signature = progress::during("waiting for the airdrop to be confirmed", || {
        let signature = match args.url {
            Some(_) => client.request_airdrop(&address, args.lamports)?,
            None => transfer::airdrop(&Cluster::read(&layout.cluster())?, &client, &recipient, args.lamports)?,
        };
        confirm(&client, &signature).map(|()| signature)
    })?;
    let balance = client.balance(&address, Commitment::Confirmed)?;
    if args.json {
        say_json(&json!({"address": address, "lamports": args.lamports, "balance": balance, "signature": signature}));
    } else {
        say(format_args!("sent {} to {address}, which now has {}", sol(args.lamports), sol(balance)));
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
    fn an_amount_is_exact_to_the_lamport() {
        let amounts = [("10", 10_000_000_000), ("0.5", 500_000_000), ("18446744073.709551615", u64::MAX)];
        for (text, expected) in amounts.into_iter().chain([("0.000000001", 1)]) {
            assert_eq!(lamports(text), Ok(expected));
            assert_eq!(sol(expected), format!("{text} SOL"));
        }
        assert_eq!(lamports(" .5\r\n"), Ok(500_000_000));
    }

    #[test]
    fn a_wrong_amount_is_refused_with_its_reason() {
        for (text, why) in [
            ("9hgprgZiRWmy8KkfvUuaVkDGrqo9GzeXMohwq6BazgUY", "amount comes first"),
            ("1,5", "expected an amount"),
            ("1.2.3", "expected an amount"),
            ("+1", "expected an amount"),
            ("", "more than 0"),
            ("0.0", "more than 0"),
            ("0.0000000001", "9 decimal places"),
            ("18446744074", "more SOL than"),
        ] {
            assert!(lamports(text).is_err_and(|error| error.contains(why)), "{text}");
        }
    }
}
