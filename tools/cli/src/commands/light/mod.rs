//! `sundog light`: a wallet that believes votes, and no node.

mod wallet;

use crate::query::asked::Asked;
use crate::query::slots::SlotReader;
use anyhow::{Context as _, bail, ensure};
use clap::{Args, Subcommand, ValueEnum};
use serde_json::{Value, json};
use solana_system_interface::instruction::SystemInstruction;
use solana_transaction::versioned::VersionedTransaction;
use std::{path::PathBuf, str::FromStr, time::Duration};
use sundog_light::{Checkpoint, Inclusion, Refusal, Stakes, WriteSet, wire};
use sundog_reports::queries::text::counted;
use sundog_rpc::{Commitment, error::METHOD_NOT_FOUND};
use sundog_terminal::{say, say_json, tell};
use sundog_types::{Pubkey, Signature, Slot};
use wallet::{Wallet, refused};

/// Arguments of `sundog light`.
#[derive(Args)]
#[command(
    after_help = "Without --url, it queries the localnet and trusts the genesis and checkpoints in its directory.

Examples:
  sundog light follow
  sundog light prove SIGNATURE --finalized
  sundog light balance ADDRESS --by all-accounts
  sundog light checkpoint --url http://trusted:8899
  sundog light follow --url http://any:8899 --checkpoint EPOCH:HASH"
)]
pub(crate) struct LightArgs {
    #[command(subcommand)]
    verb: Verb,
    #[command(flatten)]
    asked: Asked,
    /// Trust this genesis. It identifies the chain and gives the stakes of the first two epochs.
    #[arg(long, global = true, value_name = "FILE")]
    genesis: Option<PathBuf>,
    /// Trust this checkpoint (stakes and a block), as printed by `sundog light checkpoint`. Can be repeated or
    /// comma-separated.
    #[arg(long, global = true, value_name = "EPOCH:HASH", value_delimiter = ',')]
    checkpoint: Vec<Checkpoint>,
    /// How long to wait for a block or its votes.
    #[arg(long, global = true, value_name = "SECONDS", default_value_t = 30)]
    wait: u64,
    /// Print JSON.
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Subcommand)]
enum Verb {
    /// Print a checkpoint for wallets and new nodes. The checkpoint is not verified, so query a node that you trust.
    Checkpoint {
        /// Print the checkpoint of an earlier epoch.
        #[arg(long)]
        epoch: Option<u64>,
    },
    /// Follow the bank hashes that two thirds of the stake vote for.
    Follow {
        /// Exit after this many bank hashes.
        #[arg(long)]
        count: Option<u64>,
    },
    /// Prove that a transaction is in a confirmed block.
    Prove {
        /// The transaction's signature.
        #[arg(value_parser = base58::<Signature>)]
        signature: Signature,
        /// Also prove that the block is finalized.
        #[arg(long)]
        finalized: bool,
    },
    /// Prove the balance of an account as of one block.
    Balance {
        /// The account's address.
        #[arg(value_parser = base58::<Pubkey>)]
        address: Pubkey,
        /// The proof method. Solana has no compact proof of a balance.
        #[arg(long, default_value = "write-set")]
        by: By,
        /// The slot of the write set. Default: the latest block with a transaction that references the account.
        #[arg(long)]
        slot: Option<u64>,
    },
}

#[derive(Clone, Copy, ValueEnum)]
enum By {
    /// Use a recent block's write set, checked against its lattice hash and its parent's.
    WriteSet,
    /// Use the lattice hash of all accounts at a root.
    AllAccounts,
}

fn base58<T: FromStr>(text: &str) -> Result<T, &'static str> {
    text.trim()
        .parse()
        .map_err(|_| "it is not base58 of the right length; check that you copied all of it")
}

/// A result as JSON, and in words.
type Report = (Value, String);

pub(crate) fn run(args: &LightArgs) -> anyhow::Result<()> {
    let mut wallet = Wallet::new(&args.asked.url(|node| &node.rpc)?, Duration::from_secs(args.wait));
    wallet.checkpoints.clone_from(&args.checkpoint);
    wallet.localnet = args
        .asked
        .localnet()
        .filter(|_| args.genesis.is_none() && args.checkpoint.is_empty());
    match args
        .genesis
        .clone()
        .or_else(|| Some(wallet.localnet.as_ref()?.genesis()))
    {
        _ if matches!(args.verb, Verb::Checkpoint { .. }) => {}
        Some(genesis) => wallet.trust_genesis(&genesis)?,
        None => ensure!(
            !args.checkpoint.is_empty(),
            "votes cannot be verified without stakes; pass --genesis or --checkpoint"
        ),
    }
    let is_proof = !matches!(args.verb, Verb::Checkpoint { .. });
    if !is_proof && (args.genesis.is_some() || !args.checkpoint.is_empty()) {
        tell("--genesis and --checkpoint have no effect here: `checkpoint` verifies nothing");
    }
    if is_proof && !wallet.is_anchored() {
        tell(
            "warning: this checkpoint has no block, so another chain with the same validator keys would also verify; \
             add --genesis, or pass the full output of `sundog light checkpoint`",
        );
    }
    let (mut facts, words) = match args.verb {
        Verb::Checkpoint { epoch } => checkpoint(&mut wallet, epoch)?,
        Verb::Follow { count } => return follow(&mut wallet, count.unwrap_or(u64::MAX), args.json),
        Verb::Prove { signature, finalized } => prove(&mut wallet, &signature, finalized)?,
        Verb::Balance {
            address,
            by: By::WriteSet,
            slot,
        } => by_write_set(&mut wallet, &address, slot)?,
        Verb::Balance {
            address,
            by: By::AllAccounts,
            slot: None,
        } => by_all_accounts(&mut wallet, &address)?,
        Verb::Balance { .. } => bail!("--by all-accounts uses the latest root that the node serves; omit --slot"),
    };
    if is_proof {
        facts["anchored"] = wallet.is_anchored().into();
        facts["ancestry_bytes"] = wallet.ancestry_bytes.into();
    }
    if args.json {
        say_json(&facts)
    } else {
        say(words)
    }
    Ok(())
}

fn checkpoint(wallet: &mut Wallet, epoch: Option<u64>) -> anyhow::Result<Report> {
    let all: Vec<Checkpoint> = match epoch {
        Some(epoch) => {
            vec![
                wallet
                    .decode::<Stakes>(&wallet.client.request("sundog_getStakes", &json!([epoch]))?)?
                    .checkpoint(),
            ]
        }
        None => wallet
            .client
            .request::<String>("sundog_getCheckpoint", &json!([]))?
            .split(',')
            .map(str::parse)
            .collect::<Result<_, _>>()?,
    };
    let anchor = match wallet
        .client
        .request::<Option<Checkpoint>>("sundog_getAnchor", &json!([]))
    {
        Err(error) if error.code() == Some(METHOD_NOT_FOUND) => None,
        result => result?,
    };
    // Older wallets fetch the stakes of every epoch in the list, so the anchor must not add an epoch.
    let anchor = anchor.zip(all.last()).map(|(anchor, stakes)| Checkpoint {
        epoch: stakes.epoch,
        ..anchor
    });
    let value = Checkpoint::join(all.into_iter().chain(anchor));
    Ok((json!({ "checkpoint": value }), value))
}

fn follow(wallet: &mut Wallet, count: u64, json: bool) -> anyhow::Result<()> {
    let mut last = wallet.block(wallet.client.ledger_slot(Commitment::Confirmed)?, &Value::Null)?;
    for _ in 0..count {
        let next = wallet.block(last.voted.0, &json!({ "depth": 1 }))?;
        last.leads_to(&next).map_err(refused)?;
        ensure!(next.depth > 0, refused(Refusal::OtherBlock));
        let ((slot, hash), percent, root) = (next.voted, next.percent, next.root.unwrap_or_default());
        if json {
            say(json!({ "slot": slot, "bank_hash": hash.to_string(), "stake_percent": percent, "root": root }));
        } else {
            say(format_args!(
                "slot {slot}  {:44}  {percent:3} % of the stake  root {root}",
                hash.to_string()
            ));
        }
        last = next;
    }
    Ok(())
}

fn prove(wallet: &mut Wallet, signature: &Signature, finalized: bool) -> anyhow::Result<Report> {
    let found = wallet.wait_for(
        "confirmed block with this transaction",
        "sundog_getInclusion",
        &json!([signature.to_string()]),
    )?;
    let inclusion: Inclusion = wallet.decode(&found["proof"])?;
    let mut headers = 1;
    let block = wallet.block(Slot::new(found["slot"].as_u64().unwrap_or_default()), &Value::Null)?;
    let transfers = transfers(&inclusion.verify(&block, signature).map_err(refused)?);
    if finalized {
        let later = wallet.block(block.voted.0, &json!({ "rooted": true }))?;
        block.finalized_by(&later).map_err(refused)?;
        headers += later.depth + 1;
    }
    let header_bytes = (headers + block.depth + 1) * (wire::encode(&block.header).len() - 1);
    let (level, proof_bytes) = (
        if finalized { "finalized" } else { "confirmed" },
        wallet.bytes.saturating_sub(header_bytes),
    );
    let (slot, depth, hash, percent) = (block.voted.0, block.depth, block.header.hash(), block.percent);
    let place = if depth == 0 {
        format!("of slot {slot}")
    } else {
        format!("that is {} before slot {slot}", counted(depth, "block"))
    };
    let mut lines = vec![format!(
        "proven: the transaction is in the {level} block {place}, bank hash {hash}"
    )];
    lines.extend(
        transfers
            .iter()
            .map(|(from, to, lamports)| format!("  it requests a transfer of {lamports} lamports from {from} to {to}")),
    );
    let (proof_size, header_size) = (kilobytes(proof_bytes), kilobytes(header_bytes));
    lines.push(format!(
        "  {percent} % of the stake voted; the proof is {proof_size}, plus {header_size} of headers"
    ));
    lines.push("not proven: that it succeeded; `sundog light balance` shows the effect of its block".to_owned());
    let transfers: Vec<Value> = transfers
        .iter()
        .map(|(from, to, lamports)| json!({ "from": from.to_string(), "to": to.to_string(), "lamports": lamports }))
        .collect();
    let facts = json!({
        "commitment": level, "bank_hash": hash.to_string(), "voted_slot": slot, "depth": depth, "stake_percent": percent,
        "transfers": transfers, "proof_bytes": proof_bytes, "header_bytes": header_bytes,
    });
    Ok((facts, lines.join("\n")))
}

fn kilobytes(bytes: usize) -> String {
    format!("{:.1} kB", bytes as f64 / 1e3)
}

/// The transfers of SOL between addresses that the message itself holds.
fn transfers(transaction: &VersionedTransaction) -> Vec<(Pubkey, Pubkey, u64)> {
    let key = |index: &u8| {
        transaction
            .message
            .static_account_keys()
            .get(usize::from(*index))
            .copied()
    };
    let instructions = transaction.message.instructions().iter();
    let of_system = instructions.filter(|each| key(&each.program_id_index) == Some(solana_sdk_ids::system_program::ID));
    let transfers = of_system.filter_map(
        |each| match (bincode::deserialize(&each.data).ok()?, &each.accounts[..]) {
            (SystemInstruction::Transfer { lamports }, [from, to, ..]) => Some((key(from)?, key(to)?, lamports)),
            _ => None,
        },
    );
    transfers.collect()
}

fn by_write_set(wallet: &mut Wallet, address: &Pubkey, mut slot: Option<u64>) -> anyhow::Result<Report> {
    const TOO_OLD: &str = "no recent write set includes the account; send it a transaction, or pass --by all-accounts";
    if let Some(number) = &mut slot {
        *number = SlotReader::of_node(&wallet.client)?.read(*number).get();
    } else {
        let newest = json!([address.to_string(), { "limit": 1, "commitment": "confirmed" }]);
        slot = wallet.client.request::<Value>("getSignaturesForAddress", &newest)?[0]["slot"].as_u64();
    }
    let slot = Slot::new(slot.context(TOO_OLD)?);
    let set: WriteSet = wallet.decode(
        &wallet
            .wait_for("write set", "sundog_getWriteSet", &json!([slot]))
            .context(TOO_OLD)?,
    )?;
    let block = wallet.block(slot, &Value::Null)?;
    let written = set.verify(&block).map_err(refused)?;
    ensure!(written.slot == slot, refused(Refusal::OtherBlock));
    let change = written
        .get(address)
        .map(|change| [&change.before, &change.after].map(|state| state.as_ref().map_or(0, |state| state.lamports)));
    let (proven, open) = match change {
        Some([before, after]) => (
            format!("{after} lamports after slot {slot}, and {before} before"),
            "later changes",
        ),
        None => (
            format!("slot {slot} did not change the account"),
            "its balance; use --by all-accounts for that",
        ),
    };
    let facts = json!({
        "by": "write-set", "slot": slot, "bank_hash": block.header.hash().to_string(), "changed": change.is_some(),
        "lamports_before": change.map(|both| both[0]), "lamports": change.map(|both| both[1]), "bytes": wallet.bytes,
    });
    let size = kilobytes(wallet.bytes);
    Ok((
        facts,
        format!("proven: {proven}\n  the proof is the block's write set ({size})\nnot proven: {open}"),
    ))
}

fn by_all_accounts(wallet: &mut Wallet, address: &Pubkey) -> anyhow::Result<Report> {
    let (slot, block, state) = wallet.among_all(address)?;
    let (lamports, bytes, hash) = (
        state.map_or(0, |state| state.lamports),
        wallet.bytes,
        block.header.hash().to_string(),
    );
    let facts = json!({ "by": "all-accounts", "slot": slot, "bank_hash": hash, "lamports": lamports, "bytes": bytes });
    Ok((
        facts,
        format!(
            "proven: {lamports} lamports after slot {slot}\n  the proof is the full account state ({})\nnot proven: later changes",
            kilobytes(bytes)
        ),
    ))
}
