//! `sundog ledger verify` and `repair`.

use super::stopped::{self, Stopped};
use anyhow::{Context as _, anyhow, bail, ensure};
use serde::Serialize;
use std::sync::Arc;
use sundog_ledger::{Block, Ledger, LedgerError, SlotMeta};
use sundog_storage::{
    ledger_files::renew::renew,
    store::{
        OpenError,
        salvage::{Salvage, back_up_intact_blocks},
    },
};
use sundog_terminal::{invocation::quoted, progress::Spinner, say, say_json};
use sundog_types::{Hash, Slot, sign::Verifier, store::Store};

/// What was found.
#[derive(Default, Serialize)]
struct Report {
    root: Option<Slot>,
    accounts: u64,
    /// The sound blocks from the root down, and their transactions.
    blocks: u64,
    transactions: usize,
    problem: Option<String>,
    /// The newest damaged block, if only blocks are damaged.
    damaged_slot: Option<Slot>,
    /// The newest damaged block at or below the root.
    #[serde(skip)]
    damaged_root: Option<Slot>,
    /// What `repair` has done.
    repair: Option<String>,
}

pub(crate) fn verify(args: &Stopped) -> anyhow::Result<()> {
    let report = examine(args)?;
    tell(&report, args.json);
    let place = quoted(&args.ledger.to_string_lossy()).to_string();
    ensure!(
        report.problem.is_none(),
        "the ledger is damaged; run `sundog ledger repair {place}` to fix it"
    );
    Ok(())
}

pub(crate) fn repair(args: &Stopped) -> anyhow::Result<()> {
    let mut report = examine(args)?;
    report.repair = match (&report.problem, report.damaged_slot) {
        (None, _) => None,
        (Some(_), Some(_)) => Some(remove_blocks(args, report.damaged_root)?),
        (Some(_), None) => {
            let aside = renew(&args.ledger, None)?;
            Some(format!(
                "moved the files to {}; when restarted, the node keeps its tower and fetches everything from its peers",
                aside.display()
            ))
        }
    };
    tell(&report, args.json);
    Ok(())
}

fn remove_blocks(args: &Stopped, through: Option<Slot>) -> anyhow::Result<String> {
    let _spinner = Spinner::start("removing the damaged blocks");
    let mut done = Vec::new();
    if let Some(slot) = through {
        let backup = back_up_intact_blocks(&args.ledger)?;
        done.push(format!(
            "moved the blocks up to slot {slot} to {}, where `sundog ledger block` reads the intact ones",
            backup.display()
        ));
    }

    let unrooted = Salvage::open(&args.ledger)?.repair(through)?;
    done.push(match (through, unrooted.first()) {
        (None, None) => "removed damaged data that replay restores; the accounts and all blocks are kept".to_owned(),
        (Some(_), None) => "the accounts and later blocks are kept".to_owned(),
        (_, Some(first)) => format!(
            "removed the damaged blocks above the root; the rooted accounts are kept, but transactions from slot \
             {first} on are lost unless another node has them"
        ),
    });
    Ok(done.join("; "))
}

fn tell(report: &Report, json: bool) {
    let Report {
        root,
        accounts,
        blocks,
        transactions,
        problem,
        repair,
        ..
    } = report;
    if json {
        return say_json(report);
    }
    root.inspect(|root| {
        say(format_args!(
            "intact: {accounts} accounts at root {root}, and {blocks} blocks with {transactions} transactions"
        ))
    });
    problem
        .iter()
        .for_each(|problem| say(format_args!("damaged: {problem}")));
    repair.iter().for_each(|repair| say(format_args!("repaired: {repair}")));
}

/// A ledger that is in use, or that this user may not read, is an error and no damage.
fn examine(args: &Stopped) -> anyhow::Result<Report> {
    let mut report = Report::default();
    let problem = match args.store() {
        Ok(store) => check(&store, &mut report).err(),
        Err(error) => match error.downcast()? {
            OpenError::Damaged { damage, .. } => Some(damage.into()),
            other => bail!(other),
        },
    };
    if problem.is_some() {
        report = locate_damage(args)?.unwrap_or(report);
    }
    // What follows the semicolon is advice for a node that starts.
    report.problem = problem.and_then(|problem| format!("{problem:#}").split(';').next().map(str::to_owned));
    Ok(report)
}

/// Finds the blocks that damaged segments affect. `None` if the segments are intact, or more than blocks is damaged.
fn locate_damage(args: &Stopped) -> anyhow::Result<Option<Report>> {
    let salvage = match Salvage::open(&args.ledger) {
        Err(OpenError::Damaged { .. }) => return Ok(None),
        salvage => salvage?,
    };
    let (slots, mut report) = (salvage.damaged_slots(), Report::default());
    if slots.is_empty() || (check(&salvage.store(), &mut report).is_err() && report.damaged_slot.is_none()) {
        return Ok(None);
    }
    let rooted = slots.range(..=report.root.unwrap_or_default()).next_back();
    report.damaged_root = report.damaged_root.max(rooted.copied());
    report.damaged_slot = report.damaged_slot.max(slots.last().copied());
    Ok(Some(report))
}

fn check(store: &Arc<dyn Store>, report: &mut Report) -> anyhow::Result<()> {
    let (ledger, mut bank, mut lamports) = (Ledger::new(Arc::clone(store)), stopped::bank(store)?, 0);
    let spinner = Spinner::start("adding up the balances");
    let stated = bank.hash();
    Arc::get_mut(&mut bank)
        .expect("nobody else has it")
        .set_hard_forks(ledger.restarts()?.forks);
    ensure!(
        bank.hash() == stated && ledger.root()? == Some(bank.slot()),
        "the rooted bank does not match the root slot"
    );
    bank.visit(&mut |_, account| {
        report.accounts += 1;
        lamports += u128::from(solana_account::ReadableAccount::lamports(account));
        true
    });
    ensure!(
        lamports == bank.capitalization().into(),
        "the accounts' total lamports do not match the bank's capitalization"
    );
    report.root = Some(bank.slot());
    let lowest = ledger.lowest_slot()?.unwrap_or(Slot::new(u64::MAX));
    let mut next = Some(Expected {
        slot: bank.slot(),
        blockhash: bank.last_blockhash(),
        bank_hash: Some(stated),
    });
    // Earlier releases removed old shreds before they marked anything, so blocks below the first shred were on their way out.
    let first_shred = ledger.shred_slots(Slot::ZERO, 1)?.pop().unwrap_or(Slot::new(u64::MAX));
    let is_cut = ledger
        .data_shred(first_shred, sundog_types::ShredIndex::ZERO)
        .is_ok_and(|shred| shred.is_none());
    let (lowest, verifier) = (
        lowest.max(first_shred.saturating_add(is_cut.into())),
        Verifier::of_keys(),
    );
    let authority = bank.cheat_authority();
    while let Some(expected) = next.filter(|expected| expected.slot >= lowest) {
        spinner.step(format!("verifying slot {}, down to slot {lowest}", expected.slot));
        let (parent, transactions) = expected.check(&ledger, &verifier, authority).map_err(|error| {
            // Rows cannot be removed from a file that cannot be read.
            let is_unreadable = matches!(error.downcast_ref(), Some(LedgerError::Store(_)));
            report.damaged_slot = if is_unreadable { None } else { Some(expected.slot) };
            report.damaged_root = report.damaged_slot;
            error.context(format!("slot {}", expected.slot))
        })?;
        report.blocks += 1;
        report.transactions += transactions;
        next = Some(parent).filter(|parent| parent.slot < expected.slot);
    }
    Ok(())
}

/// What its child says of a block.
#[derive(Clone, Copy)]
struct Expected {
    slot: Slot,
    blockhash: Hash,
    bank_hash: Option<Hash>,
}

impl Expected {
    /// Returns what the block says of its parent, and how many transactions it has.
    fn check(
        &self,
        ledger: &Ledger,
        verifier: &Verifier,
        authority: Option<sundog_types::Pubkey>,
    ) -> anyhow::Result<(Self, usize)> {
        let (Block { meta, transactions, .. }, details) =
            ledger.whole_block(self.slot)?.context("part of the block is missing")?;
        let SlotMeta {
            parent,
            blockhash,
            previous_blockhash,
            bank_hash,
            rooted,
            ..
        } = meta;
        let is_linked = rooted && blockhash == self.blockhash && self.bank_hash.is_none_or(|hash| hash == bank_hash);
        ensure!(is_linked, "it is not the parent of the next block");
        ensure!(
            details.header.as_ref().is_none_or(|header| header.hash() == bank_hash),
            "its header belongs to another block"
        );
        let entries = ledger.entries(self.slot)?;
        sundog_poh::verify_entries(previous_blockhash, &entries, u64::MAX)
            .context("its Proof of History is invalid")?;
        // No leader has made the block that removes stake, so it has no shreds.
        let is_computed = entries.is_empty() && blockhash == sundog_runtime::destaking_blockhash(&previous_blockhash);
        ensure!(
            is_computed || entries.last().is_some_and(|last| last.hash == blockhash),
            "its entries do not end in its blockhash"
        );
        let recorded: Vec<_> = entries.into_iter().flat_map(|entry| entry.transactions).collect();
        ensure!(
            recorded.iter().eq(transactions.iter().map(|each| &each.transaction)),
            "its results do not match its transactions"
        );
        sundog_runtime::verify_signatures(authority, &recorded, verifier)
            .map_err(|index| anyhow!("transaction {index} is not signed"))?;
        let bank_hash = details.header.map(|header| header.parent_hash);
        Ok((
            Self {
                slot: parent,
                blockhash: previous_blockhash,
                bank_hash,
            },
            recorded.len(),
        ))
    }
}
