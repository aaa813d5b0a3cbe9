//! `set-identity`, for a standalone validator and for a localnet's nodes.

use anyhow::{Context as _, ensure};
use clap::Args;
use solana_keypair::Keypair;
use std::{
    io::{self, IsTerminal as _, Read as _},
    path::{Path, PathBuf},
};
use sundog_client::admin::{AdminClient, Scope, SecretKey, SetIdentity};
use sundog_console::{
    Layout,
    cluster::Cluster,
    control::{self, Request},
    events::node_down,
};
use sundog_storage::{files, keypair};
use sundog_terminal::{invocation::meant, progress};

/// Far more than a keypair takes in any format.
const STDIN_BYTES_MAX: u64 = 64 << 10;

/// Arguments of `set-identity`.
#[derive(Args)]
pub(crate) struct SetIdentityArgs {
    /// The identity's keypair file. Default: read the keypair from standard input.
    keypair: Option<PathBuf>,
    /// Refuse unless the node's ledger directory has the identity's latest tower file.
    #[arg(long)]
    require_tower: bool,
    /// Under Alpenglow, accept an identity whose vote history is missing or stale.
    #[arg(long)]
    do_not_require_vote_history: bool,
}

impl SetIdentityArgs {
    /// Changes the identity of the validator that runs in a ledger directory, and returns its report.
    pub(crate) fn apply_to_ledger(&self, ledger: &Path) -> anyhow::Result<String> {
        let request = self.request()?;
        let client = AdminClient::connect(ledger)?;
        if let Some((layout, node)) = supervisor_of(ledger, client.pid) {
            return ask_supervisor(&layout, node, request);
        }
        let report = progress::during("changing the identity", || client.set_identity(&request))?;
        Ok(
            report.map_err(anyhow::Error::msg)?
                + "\nthis lasts until the validator exits, so update its --identity too",
        )
    }

    pub(super) fn apply_to_node(&self, layout: &Layout, node: usize) -> anyhow::Result<String> {
        let cluster = Cluster::read(&layout.cluster())?;
        let listed = cluster.nodes.get(node);
        let listed =
            listed.with_context(|| format!("there is no node {node}; `sundog localnet status` lists the nodes"))?;
        ensure!(listed.client.is_none(), "node-{node} runs Agave; choose another node");
        ensure!(listed.pid.is_some(), node_down(node));
        ensure!(
            cluster.awake(node).is_some(),
            "node-{node} is paused; `sundog localnet resume {node}` resumes it"
        );

        let request = self.request()?;
        // Nodes end with their supervisor, so this proves that the key does not go to a stale control port.
        AdminClient::connect(&layout.dir.join(&listed.ledger))?;
        ask_supervisor(layout, node, request)
    }

    fn request(&self) -> anyhow::Result<SetIdentity> {
        Ok(SetIdentity {
            identity: SecretKey::of(&self.read_keypair()?),
            require_tower: self.require_tower,
            require_vote_history: !self.do_not_require_vote_history,
            scope: Scope::Process,
        })
    }

    fn read_keypair(&self) -> anyhow::Result<Keypair> {
        if let Some(path) = self.keypair.as_deref().filter(|path| *path != Path::new("-")) {
            // The argument is not quoted, because it may be the key itself.
            let path = meant(path);
            ensure!(
                path.exists(),
                "the keypair file does not exist; check its path, or pipe the keypair to standard input"
            );
            return Ok(files::read_keypair(&path)?);
        }
        ensure!(
            !io::stdin().is_terminal(),
            "no keypair was given; pass its file, or pipe it to standard input"
        );
        let mut bytes = Vec::new();
        io::stdin()
            .take(STDIN_BYTES_MAX)
            .read_to_end(&mut bytes)
            .context("cannot read standard input")?;
        keypair::parse(&bytes).context("standard input does not contain a keypair")
    }
}

/// The localnet that runs this process, and the node's number. Its supervisor must know of every change.
fn supervisor_of(ledger: &Path, pid: u32) -> Option<(Layout, usize)> {
    let layout = Layout::new(ledger.canonicalize().ok()?.ancestors().nth(2)?);
    let node = Cluster::read(&layout.cluster())
        .ok()?
        .nodes
        .iter()
        .position(|node| node.pid == Some(pid))?;
    Some((layout, node))
}

fn ask_supervisor(layout: &Layout, node: usize, request: SetIdentity) -> anyhow::Result<String> {
    let report = progress::during("changing the identity", || {
        control::ask(layout, &Request::SetIdentity { node, request })
    })?;
    // The node does not know its number.
    Ok(report.replace("restart NODE", &format!("restart {node}")))
}
