//! The nodes that a command asks, and their names.

use crate::query::{member, servers};
use anyhow::{Context as _, ensure};
use clap::Args;
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::Value;
use std::{path::PathBuf, thread};
use sundog_localnet::{Cluster, Layout};
use sundog_net::page::{Lookup, Remote};
use sundog_watch::{
    Answer, Member, Numbering, Who,
    trace::{Names, rank_poh_answers},
};

/// How many slots are searched for the newest block.
const SEARCHED_SLOTS: u64 = 64;

/// The options that all these commands share.
#[derive(Args)]
pub struct Target {
    /// The localnet's directory. Default: the nearest localnet, here or above.
    #[arg(long, value_name = "DIR")]
    dir: Option<PathBuf>,
    /// Ask the node with this JSON-RPC or metrics URL, or a dashboard, instead of a localnet.
    #[arg(long, value_name = "URL", conflicts_with = "dir")]
    url: Option<String>,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
}

impl Target {
    pub fn layout(&self) -> Layout {
        Layout::new(&member::directory(self.dir.as_deref()))
    }

    pub fn nodes(&self) -> anyhow::Result<Nodes> {
        let nodes = Nodes::find(&self.layout(), self.url.as_deref())?;
        ensure!(!nodes.servers.is_empty(), "no Sundog node is running; `sundog status` shows how to start one");
        Ok(nodes)
    }

    /// A `sundog` command for the same cluster. A URL is not repeated, because it may hold a token.
    pub fn command(&self, words: &str) -> String {
        let dir = self.dir.as_deref().map(member::dir_flag).unwrap_or_default();
        format!("`sundog {words}{dir}{}`", if self.url.is_some() { " --url URL" } else { "" })
    }
}

/// The slot that a node is in.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Clock {
    slot: u64,
    /// Older nodes report the ledger's slot as `slot`.
    ledger_slot: Option<u64>,
    confirmed_height: u64,
    numbering: Numbering,
}

pub(crate) struct Nodes {
    /// Each with its name. A dashboard answers for all its nodes.
    pub servers: Vec<(String, Remote)>,
    pub members: Vec<Member>,
}

impl Nodes {
    /// The nodes behind a URL, or else those of the localnet.
    pub(crate) fn find(layout: &Layout, url: Option<&str>) -> anyhow::Result<Self> {
        if let Some(url) = url {
            let mut servers = servers::behind(url)?;
            let members = servers[0].1.notes()?.about.members;
            return Ok(Self { servers, members });
        }

        let cluster = Cluster::read(&layout.cluster())?;
        let mut members = Vec::new();
        for (number, node) in cluster.nodes.iter().enumerate() {
            let identity = node.identity.parse().context("cluster.json is damaged; restart the localnet")?;
            members.push(Member::new(&identity, node.stake).numbered(number));
        }
        let servers = cluster.own_awake().map(|node| (node.name.clone(), Remote::new(&node.metrics))).collect();
        Ok(Self { servers, members })
    }

    pub fn names(&self) -> Names<'_> {
        Names::new(&self.members)
    }

    /// Asks all servers at once, so that their answers are of the same moment.
    pub fn ask(&self, ask: impl Fn(&Remote) -> Vec<Answer> + Sync) -> Vec<Answer> {
        thread::scope(|scope| {
            let asking: Vec<_> = self.servers.iter().map(|(_, remote)| scope.spawn(|| ask(remote))).collect();
            asking.into_iter().flat_map(|thread| thread.join().unwrap_or_default()).collect()
        })
    }

    pub fn explore<T: DeserializeOwned>(&self, path: &str) -> Vec<(Who, T)> {
        let lookup: Lookup = path.parse().expect("the commands build valid paths");
        decoded(self.ask(|remote| remote.explore(&lookup)))
    }

    /// The best-informed node's report on the entries of a block, and on whether it is valid.
    pub fn poh<T: DeserializeOwned>(&self, slot: u64) -> Option<T> {
        let reports = self.explore(&format!("poh/{slot}"));
        let mut answers = Vec::from_iter(reports.into_iter().map(|(node, facts)| Answer { node, facts }));
        rank_poh_answers(&mut answers);
        decoded(answers).into_iter().next().map(|(_, block)| block)
    }

    /// Every running node's report on Gulf Stream, which includes its current slot.
    pub fn gulfstream<T: DeserializeOwned>(&self) -> anyhow::Result<Vec<(Who, T)>> {
        let reports = self.explore("gulfstream");
        ensure!(
            !reports.is_empty(),
            "no node responded; check `sundog status`, and restart the localnet after an upgrade"
        );
        Ok(reports)
    }

    /// What `read` finds about the block of a slot. Without a slot, it reads the newest block that has had time to spread.
    pub fn block<T>(&self, slot: Option<u64>, read: impl Fn(u64) -> Option<T>) -> anyhow::Result<T> {
        // A node that is cut off keeps time, but may have missed a time travel.
        let clocks = self.gulfstream::<Clock>()?.into_iter().map(|(_, clock)| clock);
        let clock = clocks.max_by_key(|clock| (clock.confirmed_height, clock.slot)).unwrap_or_default();
        let now = clock.slot;
        let Some(slot) = slot else {
            let last = clock.ledger_slot.unwrap_or(now).saturating_sub(1);
            let recent = (last.saturating_sub(SEARCHED_SLOTS)..last).rev().chain([last]);
            let found = recent.filter_map(|slot| clock.numbering.reachable(slot)).find_map(read);
            return found.context("there is no recent block; name a slot, or check `sundog status`");
        };

        read(slot).with_context(|| match slot {
            0 => "slot 0 is the genesis, which no leader produced; try a later slot".to_owned(),
            _ if slot >= now => format!("slot {slot} has not ended yet; the cluster is in slot {now}"),
            _ if let Some(number) = self.number_of_ledger_slot(slot) => {
                format!("slot {slot} was skipped; after time travel, what the logs call slot {slot} is slot {number}")
            }
            _ => format!("slot {slot} was skipped or has been purged; omit the slot to see the newest block"),
        })
    }

    fn number_of_ledger_slot(&self, slot: u64) -> Option<u64> {
        self.explore::<Value>(&format!("block/{slot}")).iter().find_map(|(_, facts)| facts["namesake_slot"].as_u64())
    }
}

/// The answers that have the expected form.
pub fn decoded<T: DeserializeOwned>(answers: Vec<Answer>) -> Vec<(Who, T)> {
    answers.into_iter().filter_map(|answer| Some((answer.node, serde_json::from_value(answer.facts).ok()?))).collect()
}
