//! `sundog ledger list`, `block` and `accounts`.

use super::stopped::{self, Stopped};
use crate::query::slots::SlotReader;
use anyhow::Context as _;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use clap::Args;
use serde_json::{Value, json};
use solana_account::{AccountSharedData, ReadableAccount as _};
use sundog_ledger::{Ledger, SlotMeta};
use sundog_terminal::{say, say_json};
use sundog_types::{Pubkey, Slot, executed::ExecutedTransaction, vote::is_simple_vote};

/// Arguments of `sundog ledger list`.
#[derive(Args)]
pub(crate) struct ListArgs {
    #[command(flatten)]
    stopped: Stopped,
    /// The first slot. Default: the oldest in the ledger.
    #[arg(long, value_name = "SLOT")]
    from: Option<u64>,
    /// The last slot. Default: the latest in the ledger.
    #[arg(long, value_name = "SLOT")]
    to: Option<u64>,
}

/// Arguments of `sundog ledger block`.
#[derive(Args)]
pub(crate) struct BlockArgs {
    #[command(flatten)]
    stopped: Stopped,
    /// The slot of the block.
    slot: u64,
}

/// Arguments of `sundog ledger accounts`.
#[derive(Args)]
pub(crate) struct AccountsArgs {
    #[command(flatten)]
    stopped: Stopped,
    /// Only these accounts.
    addresses: Vec<Pubkey>,
    /// Only accounts owned by this program.
    #[arg(long, value_name = "ADDRESS")]
    owner: Option<Pubkey>,
}

const fn state(meta: &SlotMeta) -> &'static str {
    match (meta.dead, meta.rooted) {
        (true, _) => "dead",
        (_, true) => "rooted",
        _ => "unrooted",
    }
}

fn block_facts(slot: Slot, meta: &SlotMeta) -> Value {
    json!({
        "slot": slot, "parent": meta.parent, "state": state(meta), "block_height": meta.block_height, "block_time": meta.block_time,
        "blockhash": meta.blockhash.to_string(), "bank_hash": meta.bank_hash.to_string(),
    })
}

/// Lists may be long, so each line is printed as it is read, also as JSON.
pub(crate) fn list(args: &ListArgs) -> anyhow::Result<()> {
    let store = args.stopped.store()?;
    let reader = SlotReader::of_store(&store)?;
    let ledger = Ledger::new(store);
    let mut from = reader.read(args.from.unwrap_or(0));
    let to = reader.read(args.to.unwrap_or(u64::MAX));
    anyhow::ensure!(from <= to, "--to is before --from; swap them");
    if !args.stopped.json {
        say("      slot     parent  state     transactions  bank hash");
    }
    while let Some((slot, meta)) = ledger.slots(from, to, 1)?.pop() {
        let block = ledger.block(slot)?;
        // A kill can come between a block's metadata and its results. The node replays that block at its next start.
        if block.is_none() && !meta.dead {
            from = slot.next();
            continue;
        }
        let transactions = block.map_or(0, |block| block.transactions.len());
        let mut facts = block_facts(slot, &meta);
        facts["transactions"] = transactions.into();
        if args.stopped.json {
            say(facts);
        } else {
            say(format_args!(
                "{:10} {:10}  {:8}  {transactions:12}  {}",
                slot.get(),
                meta.parent.get(),
                state(&meta),
                meta.bank_hash
            ));
        }
        from = slot.next();
    }
    Ok(())
}

pub(crate) fn block(args: &BlockArgs) -> anyhow::Result<()> {
    let store = args.stopped.store()?;
    let slot = SlotReader::of_store(&store)?.read(args.slot);
    let missing = || format!("the ledger has no complete block in slot {slot}; `sundog ledger list` shows its blocks");
    let (block, details) = Ledger::new(store).whole_block(slot)?.with_context(missing)?;
    if args.stopped.json {
        let mut facts = block_facts(slot, &block.meta);
        facts["entries"] = details.entries.len().into();
        facts["transactions"] = block.transactions.iter().map(transaction_facts).collect();
        facts["account_writes"] = details
            .writes
            .iter()
            .map(|write| account_facts(&write.address, &write.account))
            .collect();
        say_json(&facts);
        return Ok(());
    }
    let (
        SlotMeta {
            parent,
            block_height,
            blockhash,
            bank_hash,
            ..
        },
        entries,
    ) = (&block.meta, details.entries.len());
    say(format_args!(
        "slot {slot}, {}, parent {parent}, height {block_height}, {entries} entries",
        state(&block.meta)
    ));
    say(format_args!(
        "blockhash  {blockhash}\nbank hash  {bank_hash}\n\n{} transactions",
        block.transactions.len()
    ));
    for executed in &block.transactions {
        let kind = if is_simple_vote(&executed.transaction) {
            "vote, "
        } else {
            ""
        };
        let outcome = executed
            .meta
            .status
            .as_ref()
            .map_or_else(|error| format!("failed: {error}"), |()| "ok".to_owned());
        say(format_args!("{:88}  {kind}{outcome}", executed.signature().to_string()));
    }
    say(format_args!(
        "\n{} account writes\n{}",
        details.writes.len(),
        account_line(HEAD.map(str::to_owned))
    ));
    details
        .writes
        .iter()
        .for_each(|write| say(account_line(account_cells(&write.address, &write.account))));
    Ok(())
}

fn transaction_facts(executed: &ExecutedTransaction) -> Value {
    let (meta, accounts) = (
        &executed.meta,
        executed.addresses().map(Pubkey::to_string).collect::<Vec<_>>(),
    );
    json!({
        "signature": executed.signature().to_string(), "is_vote": is_simple_vote(&executed.transaction),
        "error": meta.status.as_ref().err(), "fee": meta.fee, "accounts": accounts, "logs": meta.logs,
    })
}

pub(crate) fn accounts(args: &AccountsArgs) -> anyhow::Result<()> {
    let (bank, json) = (stopped::bank(&args.stopped.store()?)?, args.stopped.json);
    if !json {
        say(account_line(HEAD.map(str::to_owned)));
    }
    let (mut count, mut lamports) = (0_u64, 0_u128);
    bank.visit(&mut |address, account| {
        let is_named = args.addresses.is_empty() || args.addresses.contains(address);
        if is_named && args.owner.is_none_or(|owner| owner == *account.owner()) {
            (count, lamports) = (count + 1, lamports + u128::from(account.lamports()));
            if json {
                say(account_facts(address, account))
            } else {
                say(account_line(account_cells(address, account)))
            }
        }
        true
    });
    if !json {
        let accounts = if count == 1 { "account" } else { "accounts" };
        say(format_args!(
            "{count} {accounts} with {lamports} lamports, as of slot {}",
            bank.slot()
        ));
    }
    Ok(())
}

const HEAD: [&str; 4] = ["address", "lamports", "bytes", "owner"];

fn account_line([address, lamports, bytes, owner]: [String; 4]) -> String {
    format!("{address:44} {lamports:>20} {bytes:>8}  {owner}")
}

fn account_cells(address: &Pubkey, account: &AccountSharedData) -> [String; 4] {
    [
        address.to_string(),
        account.lamports().to_string(),
        account.data().len().to_string(),
        account.owner().to_string(),
    ]
}

fn account_facts(address: &Pubkey, account: &AccountSharedData) -> Value {
    json!({
        "address": address.to_string(), "lamports": account.lamports(), "owner": account.owner().to_string(),
        "executable": account.executable(), "data": BASE64_STANDARD.encode(account.data()),
    })
}
