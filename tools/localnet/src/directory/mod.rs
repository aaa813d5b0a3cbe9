//! Prepares a localnet's directory for a start, whatever an earlier start has left in it.

pub(crate) mod earlier_chains;
pub mod gateway;
pub(crate) mod node_files;
pub mod ownership;
pub mod roster;
pub mod saves;
pub mod search;
pub mod setups;

use crate::{
    flags::test_validator,
    genesis::{
        accounts::Brought,
        plan::{Plan, make_genesis},
    },
};
use anyhow::{Context as _, bail};
use std::fs;
use sundog_console::{
    Interrupt, Layout,
    claim::{self, Claim},
};
use sundog_storage::{disk, files, ledger_files::blank};

/// Takes the right to run a localnet in a directory.
pub(crate) fn claim<'a>(layout: &'a Layout, interrupt: &Interrupt) -> anyhow::Result<Claim<'a>> {
    Claim::take(layout, interrupt, ownership::is_localnet)
}

/// Removes the files that say that a localnet runs in this directory.
pub fn forget(layout: &Layout) {
    claim::forget(layout, ownership::is_localnet);
}

/// What a directory holds.
pub(crate) enum Found {
    /// No localnet.
    Nothing,
    /// The remains of a start that confirmed no block, or of a reset that was cut short.
    Untried,
    /// A localnet.
    Localnet(Box<Plan>),
    /// A localnet whose plan is missing or cannot be read.
    Unreadable,
}

impl Found {
    pub(crate) fn look(layout: &Layout) -> Self {
        match Plan::read(layout) {
            Some(plan) if plan.untried => Self::Untried,
            Some(plan) => Self::Localnet(Box::new(plan)),
            None if ownership::is_localnet(layout) => Self::Unreadable,
            None => Self::Nothing,
        }
    }

    pub(crate) fn plan(&self) -> Option<&Plan> {
        if let Self::Localnet(plan) = self {
            Some(plan)
        } else {
            None
        }
    }
}

/// Whether the directory has a localnet that the next start would continue.
pub fn continues(layout: &Layout) -> bool {
    Found::look(layout).plan().is_some()
}

/// What a user needs to know once a localnet has stopped. `None` if it never confirmed a block, so nothing is kept.
pub fn ledger_notice(layout: &Layout) -> Option<String> {
    continues(layout).then(|| {
        format!(
            "the ledger is kept in {}; `sundog localnet start` resumes it, and `sundog localnet start --reset` erases it",
            layout.dir.display()
        )
    })
}

/// The plan of the localnet that the next start would continue.
pub fn kept_plan(layout: &Layout) -> Option<Plan> {
    Found::look(layout).plan().cloned()
}

/// The chain that a start creates or resumes.
pub(crate) struct ChainSpec {
    pub plan: Plan,
    /// What the genesis of a new chain holds beside the usual accounts. `None` for a resume.
    pub genesis: Option<Brought>,
    /// Whether it replaces the directory's chain.
    pub starts_over: bool,
    /// Whether the user passed `--reset`. Nothing else deletes saves.
    pub erases_saves: bool,
    /// Whether it stands in for Agave's test validator, which would replace the ledger in this directory.
    pub replaces_agave: bool,
}

/// Gives a claimed directory its chain, and returns the plan that it now holds.
pub(crate) fn prepare(claim: &Claim<'_>, chain: ChainSpec, notify: &dyn Fn(&str)) -> anyhow::Result<Plan> {
    let ChainSpec {
        mut plan,
        genesis,
        starts_over,
        erases_saves,
        replaces_agave,
    } = chain;
    let layout = claim.layout;
    if genesis.is_some() {
        ownership::check_new_chain(layout, plan.stakes.len(), replaces_agave)?;
    }
    if ownership::is_localnet(layout) {
        ownership::mark_unmarked_nodes(layout)?;
        saves::Store::new(layout).recover()?;
    }

    // The options were resolved before the claim, so the directory may have changed since.
    let found = if starts_over {
        Found::Untried
    } else {
        Found::look(layout)
    };
    match (found, genesis) {
        (Found::Localnet(kept), None) if kept.has_genesis_of(&plan) => {
            // Finishing an interrupted restore changes these.
            plan.hard_forks = kept.hard_forks;
            files::write_json(&layout.plan(), &plan)?;
        }
        (Found::Untried, Some(genesis)) => {
            if erases_saves {
                reset(layout)?;
            } else {
                discard_chain(layout, notify)?;
            }
            if replaces_agave {
                test_validator::remove_agave_files(layout);
            }
            create(layout, &plan, genesis)?;
        }
        (Found::Nothing, Some(genesis)) => create(layout, &plan, genesis)?,
        _ => bail!(
            "another command changed {} during this start; run it again",
            layout.shown()
        ),
    }

    test_validator::link_files(layout, notify);
    Ok(plan)
}

fn create(layout: &Layout, plan: &Plan, genesis: Brought) -> anyhow::Result<()> {
    make_genesis(layout, plan, genesis)?;
    if plan.agave.is_none() {
        for node in 0..plan.stakes.len() {
            // A node that finds no ledger creates one itself, and reports what is wrong with the disk.
            let _ = blank::install(&layout.of_node(node, "ledger"));
        }
    }
    Ok(())
}

/// Makes room for a new chain although the user did not pass `--reset`. The old one is set aside if it has saves.
pub fn discard_chain(layout: &Layout, notify: &dyn Fn(&str)) -> anyhow::Result<()> {
    if ownership::is_localnet(layout) {
        earlier_chains::set_aside(layout, notify)?;
    }
    reset(layout)
}

/// Removes what a localnet has created, and nothing else. If this is cut short, the next start finishes it.
pub fn reset(layout: &Layout) -> anyhow::Result<()> {
    if !ownership::is_localnet(layout) {
        return Ok(());
    }
    abandon(layout)?;

    // The saves go first, because they are of no use without the genesis.
    saves::Store::new(layout).erase()?;
    for path in ownership::chain_files(layout) {
        let _ = fs::remove_file(path);
    }
    for node in node_files::own_nodes(layout) {
        node_files::erase_node(layout, node)?;
    }

    // The plan goes last: until then it says what the other files belong to.
    disk::remove_tree(&layout.plan()).with_context(|| format!("{} cannot be removed", layout.plan().display()))
}

/// Marks a localnet so that no start continues it.
fn abandon(layout: &Layout) -> anyhow::Result<()> {
    if let Some(plan) = Plan::read(layout).filter(|plan| !plan.untried) {
        // A full disk must not prevent the reset that would free it.
        let _ = files::write_json(&layout.plan(), &Plan { untried: true, ..plan });
    }
    ownership::mark_unmarked_nodes(layout)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::in_directory;
    use std::path::Path;
    use sundog_console::control;

    /// The result of a start with these arguments: its stakes, or why it failed.
    fn start(directory: &Path, line: &[&str]) -> Result<Vec<u64>, String> {
        let prepared = crate::tests::prepare(in_directory(directory, line)?, &|_| ());
        prepared
            .map(|(plan, _)| plan.stakes)
            .map_err(|error| format!("{error:#}"))
    }

    /// Marks the plan as if a block had been confirmed.
    fn tried(directory: &Path) {
        let layout = Layout::new(directory);
        let plan: Plan = serde_json::from_slice(&fs::read(layout.plan()).expect("a plan")).expect("a plan");
        assert!(plan.untried);
        files::write_json(&layout.plan(), &Plan { untried: false, ..plan }).expect("written");
    }

    #[test]
    fn a_start_that_came_to_nothing_hinders_no_other() {
        let directory = tempfile::tempdir().expect("a directory");
        let at = directory.path().join("a new/net");
        assert!(start(&at, &["--stakes", "5,much"]).is_err());
        assert!(!at.exists(), "a typo leaves nothing");
        assert_eq!(start(&at, &["--stakes", "5,6"]), Ok(vec![5, 6]));
        fs::create_dir(at.join("node-0/ledger/segments")).expect("a directory");
        assert_eq!(start(&at, &[]), Ok(vec![1_000, 600, 400]), "nothing is kept of it");
        fs::remove_file(at.join("genesis.bin")).expect("it was there");
        assert_eq!(
            start(&at, &["--validators", "1"]),
            Ok(vec![1_000]),
            "ended while it made its genesis"
        );
    }

    #[test]
    fn a_localnet_that_ran_is_kept_until_it_is_reset() {
        let directory = tempfile::tempdir().expect("a directory");
        let at = directory.path();
        start(at, &["--stakes", "5, 6"]).expect("a start");
        let genesis = || fs::read(at.join("genesis.bin")).expect("a genesis");
        let first = genesis();
        tried(at);
        assert_eq!((start(at, &[]), genesis() == first), (Ok(vec![5, 6]), true));
        let refused = start(at, &["--fast"]).expect_err("another genesis");
        assert!(
            refused.contains("stakes 5,6, slots of 400 ms") && refused.contains("--reset"),
            "{refused}"
        );
        for broken in ["", "{"] {
            fs::write(at.join("plan.json"), broken).expect("written");
            assert!(start(at, &[]).is_err_and(|why| why.contains("plan.json cannot be read")));
        }
        fs::remove_file(at.join("plan.json")).expect("it was there");
        assert!(
            start(at, &[]).is_err_and(|why| why.contains("plan.json cannot be read")),
            "it is gone"
        );
        assert_eq!(start(at, &["--reset", "--stakes", "7"]), Ok(vec![7]));
        assert_ne!(genesis(), first);
    }

    /// Makes a localnet of two founders and two added nodes, each with a ledger.
    fn with_ledgers(directory: &Path) -> Layout {
        start(directory, &["--stakes", "5,6"]).expect("a start");
        let layout = Layout::new(directory);
        for node in 0..4 {
            node_files::claim_node(&layout, node).expect("a directory");
            fs::create_dir_all(layout.of_node(node, "ledger/segments")).expect("a directory");
        }
        layout
    }

    fn has_a_ledger(layout: &Layout) -> bool {
        (0..4).any(|node| layout.of_node(node, "ledger/segments").exists())
    }

    #[test]
    fn a_reset_cut_short_at_any_node_is_finished_by_the_next_start() {
        for (ran, removed) in [false, true]
            .into_iter()
            .flat_map(|ran| (0..=4).map(move |removed| (ran, removed)))
        {
            let directory = tempfile::tempdir().expect("a directory");
            let layout = with_ledgers(directory.path());
            if ran {
                tried(&layout.dir);
            }
            abandon(&layout).expect("it is marked");
            for node in 0..removed {
                node_files::erase_node(&layout, node).expect("it is removed");
            }
            assert_eq!(
                start(&layout.dir, &[]),
                Ok(vec![1_000, 600, 400]),
                "ran: {ran}, removed: {removed}"
            );
            assert!(!has_a_ledger(&layout), "ran: {ran}, removed: {removed}");
        }
    }

    #[test]
    fn a_reset_goes_past_a_missing_founder_and_leaves_what_is_not_a_node() {
        let directory = tempfile::tempdir().expect("a directory");
        let layout = with_ledgers(directory.path());
        tried(&layout.dir);
        fs::remove_dir_all(layout.node(0)).expect("it was there");
        let foreign = layout.dir.join("node-22");
        fs::create_dir(&foreign).expect("a directory");
        start(&layout.dir, &["--reset"]).expect("a start");
        assert!(!has_a_ledger(&layout) && foreign.exists());
    }

    #[test]
    fn the_nodes_of_a_release_without_markers_are_resumed_and_reset_like_any_others() {
        for flags in [&[][..], &["--reset"]] {
            let directory = tempfile::tempdir().expect("a directory");
            let layout = with_ledgers(directory.path());
            tried(&layout.dir);
            for node in 0..4 {
                fs::remove_file(layout.of_node(node, ".localnet-node")).expect("a marker");
                fs::File::options()
                    .append(true)
                    .create(true)
                    .open(layout.of_node(node, "identity.json"))
                    .expect("a key");
            }

            start(&layout.dir, flags).expect("a start");
            assert_eq!(
                [node_files::owns_node(&layout, 3), has_a_ledger(&layout)],
                [flags.is_empty(); 2]
            );
        }
    }

    #[test]
    fn a_faucet_that_is_there_already_stays_the_faucet() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("faucet.json");
        files::write_keypair(&path, &solana_keypair::Keypair::new(), false).expect("written");
        let faucet = fs::read(&path).expect("read");
        for _ in 0..2 {
            start(directory.path(), &[]).expect("a start that comes to nothing");
            assert!(
                fs::read(&path).expect("read") == faucet,
                "somebody's key is not replaced"
            );
        }
        start(directory.path(), &["--reset"]).expect("a start");
        assert!(fs::read(&path).expect("read") == faucet, "not even by a reset");
    }

    #[test]
    fn stale_files_do_not_block_a_start_even_if_another_localnet_has_their_port() {
        let directories = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
        let [ours, other] = directories.each_ref().map(|directory| Layout::new(directory.path()));
        let _requests = control::listen(&other, "their-token".into(), Default::default()).expect("a port");
        let stale = fs::read_to_string(other.control())
            .expect("read")
            .replace("their-token", "our-token");
        fs::write(ours.control(), stale)
            .and_then(|()| fs::write(ours.cluster(), ""))
            .expect("written");

        let _claim = claim(&ours, &Interrupt::default()).expect("nothing runs there");
        assert!(control::answers(&other) && !ours.cluster().exists());
    }

    #[test]
    fn files_that_macos_leaves_among_account_dumps_are_skipped() {
        let directory = tempfile::tempdir().expect("a directory");
        fs::write(directory.path().join("._mint.json"), b"\0\x05\x16\x07").expect("written");
        let flags = ["--account-dir", directory.path().to_str().expect("UTF-8")];
        start(&directory.path().join("net"), &flags).expect("a start");
    }

    #[test]
    fn one_localnet_runs_in_a_directory() {
        let directory = tempfile::tempdir().expect("a directory");
        let layout = Layout::new(directory.path());
        let take = || claim(&layout, &Interrupt::default());
        let first = take().expect("nobody runs there");
        let requests = control::listen(&layout, control::token(), Default::default()).expect("a port");
        assert!(take().is_err_and(|why| why.to_string().contains("running in")));
        // The localnet was killed: nobody answers, but one of its nodes still runs for a moment.
        drop(requests);
        let node = first.share().expect("a handle");
        drop(first);
        std::thread::scope(|scope| {
            let next = scope.spawn(|| take().map(drop));
            std::thread::yield_now();
            assert!(!next.is_finished(), "it waits for the node");
            drop(node);
            next.join().expect("no panic").expect("the node has ended");
        });
    }
}
