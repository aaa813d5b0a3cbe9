//! What `sundog tower` and `sundog forks` share.
//!
//! A running node keeps its ledger directory locked and is asked by JSON-RPC; that of a stopped node is read directly.

pub(crate) mod running;
pub(crate) mod stopped;

use crate::query::member::Member;
use anyhow::anyhow;
use clap::Args;
use serde::Serialize;
use std::{
    io::{self, Write as _},
    path::Path,
    thread,
    time::Duration,
};
use sundog_client::{CallError, Client, RequestError};
use sundog_console::cluster::Cluster;
use sundog_terminal::{
    json, say, say_json,
    screen::{Room, Screen},
};

/// How often a live view is redrawn.
const DRAW_EVERY: Duration = Duration::from_millis(400);

/// Options shared by both commands.
#[derive(Args)]
pub(crate) struct View {
    #[command(flatten)]
    pub member: Member,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
    /// Redraw whenever something changes; with --json, print one object per line.
    #[arg(long, conflicts_with = "ledger")]
    pub watch: bool,
}

impl View {
    /// Asks the running node, or reads the ledger directory of a stopped one.
    pub(crate) fn facts<T>(
        &self,
        running: fn(&Client) -> Result<T, RequestError>,
        stopped: fn(&Path) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        const REMEDY: &str = "--url must be a Sundog node's JSON-RPC URL";
        if let Some(ledger) = &self.member.ledger {
            return stopped(ledger);
        }

        running(&Client::new(&self.member.url(|node| &node.rpc)?)).map_err(|error| match error {
            RequestError::Unreachable(CallError::Unreachable { url, message })
            | RequestError::Invalid {
                url, cause: message, ..
            } => anyhow!(
                "no JSON-RPC at {url} ({message}); {REMEDY}, http://127.0.0.1:8899 by default; for a stopped node, \
                 pass --ledger DIR"
            ),
            RequestError::Refused { method, error } => {
                anyhow!("the server does not support {method} ({}); {REMEDY}", error.reason())
            }
            error => anyhow!("{error}; {REMEDY}"),
        })
    }

    /// Prints the facts once, or whenever they change.
    pub(crate) fn show<T: Serialize>(
        &self,
        facts: impl Fn() -> anyhow::Result<T>,
        page: impl Fn(&T, Room) -> String,
    ) -> anyhow::Result<()> {
        if self.watch {
            return watch(self.json, facts, page);
        }
        let facts = facts()?;
        if self.json {
            say_json(&json::renamed(&facts));
        } else {
            say(Screen::now().once(|room| page(&facts, room)));
        }
        Ok(())
    }
}

/// Names of identities and vote accounts, if a localnet knows them; other addresses are shortened.
pub(crate) struct Names<'a>(pub Option<&'a Cluster>);

impl Names<'_> {
    pub(crate) fn of(&self, address: &str) -> String {
        let mut nodes = self.0.into_iter().flat_map(|cluster| &cluster.nodes);
        let known = nodes.find(|node| node.identity == address || node.vote_account.as_deref() == Some(address));
        known.map_or_else(|| address.chars().take(8).collect(), |node| node.name.clone())
    }

    /// The name, if there is one, followed by the whole address.
    pub(crate) fn full(&self, address: &str) -> String {
        let mut nodes = self.0.into_iter().flat_map(|cluster| &cluster.nodes);
        let known = nodes.find(|node| node.identity == address);
        known.map_or_else(|| address.to_owned(), |node| format!("{} {address}", node.name))
    }
}

/// Shows the answer whenever it changes, until the reader goes: as pages that fit, or as one line of JSON each. A node
/// that answered before and is silent may come back, so it is asked again.
fn watch<T: Serialize>(
    json: bool,
    ask: impl Fn() -> anyhow::Result<T>,
    page: impl Fn(&T, Room) -> String,
) -> anyhow::Result<()> {
    let mut shown = String::new();
    loop {
        let screen = Screen::now();
        let answer = ask();
        let silent = answer.is_err();
        let page = match answer {
            Err(error) if shown.is_empty() => return Err(error),
            Err(error) => format!("{error:#}; retrying until the node responds"),
            Ok(facts) if json => json::line(&json::renamed(&facts)),
            Ok(facts) => screen.fit(|room| page(&facts, room)),
        };
        if page != shown {
            let drawn = match (json, silent) {
                (true, true) => writeln!(io::stderr().lock(), "note: {page}"),
                (true, false) => writeln!(io::stdout().lock(), "{page}"),
                (false, _) => screen.draw(&page, &mut io::stdout().lock()),
            };
            if drawn.is_err() {
                return Ok(());
            }
            shown = page;
        }
        thread::sleep(DRAW_EVERY);
    }
}
