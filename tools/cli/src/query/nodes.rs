//! Finds the nodes that a view asks, and tells the user which of them were silent.

use crate::query::{member, servers};
use anyhow::bail;
use clap::Args;
use std::path::PathBuf;
use sundog_console::{Layout, nodes::Nodes};
use sundog_reports::queries::{Silence, Unanswered};
use sundog_terminal::tell;
use sundog_types::quote::printable;

/// The options that all these commands share.
#[derive(Args)]
pub(crate) struct Target {
    /// The localnet's directory. Default: the nearest localnet, here or above.
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,
    /// Ask the node with this JSON-RPC or metrics URL, or a dashboard, instead of a localnet.
    #[arg(long, value_name = "URL", conflicts_with = "dir")]
    pub url: Option<String>,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
}

impl Target {
    pub(crate) fn layout(&self) -> Layout {
        Layout::new(&member::directory(self.dir.as_deref()))
    }

    /// A `sundog` command for the same cluster. A URL is not repeated, because it may hold a token.
    pub(crate) fn command(&self, words: &str) -> String {
        let dir = self.dir.as_deref().map(member::dir_flag).unwrap_or_default();
        format!(
            "`sundog {words}{dir}{}`",
            if self.url.is_some() { " --url URL" } else { "" }
        )
    }

    /// Shows a view of the nodes behind the URL, or else of the localnet.
    pub(crate) fn show(&self, view: impl FnOnce(&Nodes) -> anyhow::Result<()>) -> anyhow::Result<()> {
        let nodes = match &self.url {
            Some(url) => servers::behind(url)?,
            None => Nodes::read(&self.layout())?,
        };
        let shown = if nodes.servers.is_empty() {
            Err(Unanswered(nodes.silent()).into())
        } else {
            view(&nodes)
        };

        if let Some(silence) = shown
            .as_ref()
            .err()
            .and_then(|error| error.downcast_ref::<Unanswered>())
        {
            let remedy = if self.url.is_some() {
                "check --url".to_owned()
            } else {
                format!("{} shows what to do", self.command("status"))
            };
            bail!("no node answered: {}; {remedy}", printable(&silence.to_string()));
        }
        // Even an error, such as an unknown transaction, may only be true of the nodes that responded.
        warn_of(&nodes.silent());
        shown
    }
}

/// Says which nodes a view leaves out. It goes to standard error, so JSON stays valid.
pub(crate) fn warn_of(silent: &[Silence]) {
    for Silence { name, why } in silent {
        tell(printable(&format!("warning: this leaves out {name}, which {why}")));
    }
}
