//! `sundog ledger destake`.

use super::{restart::NodeLedgers, stopped::Stopped};
use clap::Args;
use serde::Serialize;
use sundog_ledger::Ledger;
use sundog_localnet::Ledgers as _;
use sundog_node::{Gone, destake};
use sundog_terminal::{progress, say, say_json};
use sundog_types::{Pubkey, Slot, alpenglow::Scheme};

/// Arguments of `sundog ledger destake`.
#[derive(Args)]
#[command(
    after_help = "Use this if validators with over a fifth of the stake will never come back. Every other operator stops
their node, runs this with the same slot and vote accounts, and starts the node with the flags that it prints. Blocks after
the slot are removed, and the cluster goes on in the first slot of the next epoch. See docs/guides/restart.md.

On a localnet, run `sundog localnet restart --hard-fork --destake` instead.

Example:
  sundog ledger destake ledger --slot 1200 --vote-account ADDRESS --vote-account ADDRESS"
)]
pub(crate) struct DestakeArgs {
    #[command(flatten)]
    stopped: Stopped,
    /// The last block to keep: the latest confirmed one, as `sundog forks --ledger` shows it.
    #[arg(long)]
    slot: u64,
    /// A vote account whose stake is undelegated. Repeat for each.
    #[arg(long, visible_alias = "destake-vote-account", value_name = "ADDRESS", required = true, num_args = 1..)]
    vote_account: Vec<Pubkey>,
}

#[derive(Serialize)]
struct Restart {
    slot: Slot,
    bank_hash: String,
}

pub(crate) fn run(args: &DestakeArgs) -> anyhow::Result<()> {
    let store = args.stopped.store()?;
    let gone = Gone::VoteAccounts(&args.vote_account);
    let destaked = progress::during("removing the stake", || {
        destake(Scheme::Bls, &store, Slot::new(args.slot), gone)
    })?;

    let slot = destaked.slot;
    let mut forks = Ledger::new(store).restarts()?.forks;
    forks.add(slot);
    let bank_hash = NodeLedgers.bank_hash(&args.stopped.ledger, &forks, slot)?.to_string();

    if args.stopped.json {
        say_json(&Restart { slot, bank_hash });
        return Ok(());
    }
    say(format_args!(
        "the block of slot {slot} removes the stake, and is now the root; start `sundog validator` with\n  \
         --hard-fork {slot} --wait-for-supermajority {slot} --expected-bank-hash {bank_hash}"
    ));
    Ok(())
}
