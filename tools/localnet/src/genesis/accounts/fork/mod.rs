//! `--fork`: finds out where the source stands, and serves its accounts to the nodes of a running localnet.
//!
//! `--warp-slot` and `--slots-per-epoch` override the source's slot and epoch schedule. Each run fetches an address once,
//! and each import raises the Clock to the source's slot and the present time. The default cache is `fork-*.jsonl` in the
//! localnet's directory. A pinned cache and a resumed chain refuse a source with another genesis hash. A source that fails or is slow fails
//! that call within 40 seconds, and never delays consensus.

mod cache;
pub(super) mod gates;
mod origin;
mod provider;
mod source;
mod survey;

pub(crate) use gates::GateDoubt;
pub(crate) use origin::{CACHE_ONLY, Origin};
pub(crate) use source::Source;
pub(crate) use survey::SourceFacts;

use super::remote::{Connection, Progress, is_unreachable};
use anyhow::{Context as _, anyhow, bail, ensure};
use cache::Cache;
use clap::Args;
use provider::Provider;
use sha2::{Digest as _, Sha256};
use std::{
    net::{Ipv4Addr, TcpListener},
    path::PathBuf,
    time::{Duration, Instant},
};
use sundog_console::{
    Layout, control,
    events::{Code, Problem},
};
use sundog_terminal::invocation::meant;

/// How long one response of the source may take, and after how long a request is no longer retried.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(15);
const RETRY_TIMEOUT: Duration = Duration::from_secs(15);

/// The flags of a fork.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Forking another cluster")]
pub(crate) struct ForkArgs {
    /// Fetch another cluster's accounts on demand. The chain continues from that cluster's current slot, with its feature
    /// gates. Takes a URL, or a name as for --url. With `cache`, only the accounts in --fork-cache exist. Implies
    /// --cheatcodes.
    #[arg(long, value_name = "URL")]
    pub(crate) fork: Option<String>,
    /// Pin the fetched accounts and feature gates in this file, so that later runs get the same data. Default: each run
    /// fetches again, and keeps a copy in DIR for offline runs.
    #[arg(long, value_name = "FILE", requires = "fork")]
    pub(crate) fork_cache: Option<PathBuf>,
}

impl ForkArgs {
    /// Reads the cache and contacts the source. It changes no file.
    pub(crate) fn open(&self, layout: &Layout, notify: &dyn Fn(&str)) -> anyhow::Result<Option<Fork>> {
        let Some(given) = &self.fork else { return Ok(None) };
        let in_our_words = |why| anyhow!(reworded(&why));
        let url = match Origin::of(given).map_err(in_our_words)? {
            Origin::Cache => return self.open_cache(notify).map(Some),
            Origin::Cluster(url) => url,
        };

        let connection = Connection::new(&url, ATTEMPT_TIMEOUT).map_err(in_our_words)?;
        // Each source has its own cache. Four bytes of a hash reveal nothing of a key in the URL.
        let default = || {
            layout.dir.join(format!(
                "fork-{}.jsonl",
                sundog_cheats::to_hex(&Sha256::digest(&url)[..4])
            ))
        };
        let path = self.fork_cache.as_deref().map_or_else(default, meant);
        let cache = Cache::read(&path, self.fork_cache.is_some())?;
        cache.damage().inspect(|damage| notify(damage));
        Fork::new(connection, cache, notify).map(Some)
    }

    fn open_cache(&self, notify: &dyn Fn(&str)) -> anyhow::Result<Fork> {
        let cache = self
            .fork_cache
            .as_deref()
            .map(|path| Cache::read(&meant(path), true))
            .transpose()?;
        let Some(cache) = cache.filter(|cache| !cache.is_empty()) else {
            let cause = "--fork cache needs the cache of an earlier run; name it with ";
            bail!(
                Problem::new(Code::InvalidArgument)
                    .text(cause)
                    .flag("--fork-cache")
                    .fixes_it()
            );
        };
        cache.damage().inspect(|damage| notify(damage));
        let start = cache.source();
        Ok(Fork {
            connection: None,
            outage: None,
            genesis_hash: start.genesis_hash.clone(),
            cached_genesis_hash: start.genesis_hash.clone(),
            cache,
            start,
            verified: None,
        })
    }
}

/// A fork that is about to start.
pub struct Fork {
    /// `None` if the cache is the whole source.
    connection: Option<Connection>,
    /// The failure of a source that did not respond during this start.
    outage: Option<anyhow::Error>,
    /// The cluster that the source is expected to serve.
    genesis_hash: Option<String>,
    /// The cluster that the last run with this cache forked.
    pub(crate) cached_genesis_hash: Option<String>,
    cache: Cache,
    /// Where a new chain starts.
    pub start: SourceFacts,
    /// What the source said, if that may be stored with the cache's data.
    verified: Option<SourceFacts>,
}

impl Fork {
    fn new(connection: Connection, mut cache: Cache, notify: &dyn Fn(&str)) -> anyhow::Result<Self> {
        let (live, failure) = survey::ask(&connection);
        let connection = Some(connection);
        let recorded = cache.source();
        let cached_genesis_hash = recorded.genesis_hash.clone();
        let is_reachable = !failure.as_ref().is_some_and(is_unreachable);
        if let Some(why) = failure.as_ref().filter(|_| !is_reachable && !cache.is_empty()) {
            notify(&format!(
                "{}; running offline from {} until the source responds",
                reworded(why),
                cache.path().display()
            ));
            let genesis_hash = recorded.genesis_hash.clone();
            return Ok(Self {
                connection,
                outage: failure,
                genesis_hash,
                cached_genesis_hash,
                cache,
                start: recorded,
                verified: None,
            });
        }
        if let Some((cached, found)) = recorded.genesis_hash.as_ref().zip(live.genesis_hash.as_ref())
            && cached != found
        {
            ensure!(
                !cache.is_pinned(),
                Problem::new(Code::InvalidArgument)
                    .text(format!(
                        "the cache {} belongs to the cluster with ",
                        cache.path().display()
                    ))
                    .text(format!(
                        "genesis hash {cached}, but the source has {found}; pass another "
                    ))
                    .flag("--fork-cache")
                    .fixes_it()
                    .text(", or delete the file")
            );
            cache.discard();
        }
        let recorded = cache.source();
        let live = live.completed_by(&recorded);
        let takes_recorded = recorded.first_slot().is_some() && (cache.is_pinned() || live.first_slot().is_none());
        if let Some(why) = failure
            .as_ref()
            .filter(|_| live.first_slot().is_none() && !takes_recorded)
        {
            notify(&format!(
                "the source's slot is unknown, so a new fork starts at slot 0: {}",
                reworded(why)
            ));
        }
        live.clock_notice().inspect(|line| notify(line));
        // A source that does not name its cluster must not add to the cache of a known one.
        let verified = (live.genesis_hash.is_some() || recorded.genesis_hash.is_none()).then(|| live.clone());
        let genesis_hash = live.genesis_hash.clone();
        let outage = failure.filter(is_unreachable);
        let start = if takes_recorded {
            recorded.completed_by(&live)
        } else {
            live
        };
        Ok(Self {
            connection,
            outage,
            genesis_hash,
            cached_genesis_hash,
            cache,
            start,
            verified,
        })
    }

    /// The genesis hash of the source, if it is known.
    pub(crate) fn genesis_hash(&self) -> Option<&str> {
        self.genesis_hash.as_deref()
    }

    /// Refuses any source but the cluster that a chain has forked so far, so that it never mixes two clusters' accounts. A
    /// source that is down is checked once it responds.
    pub(crate) fn require_cluster(&mut self, forked: &str) -> Result<(), Problem> {
        let is_responding = self.connection.is_some() && self.outage.is_none();
        let difference = match self.genesis_hash() {
            Some(found) if found != forked => format!("has {found}"),
            None if is_responding => "does not answer getGenesisHash".to_owned(),
            _ => {
                self.genesis_hash = Some(forked.to_owned());
                return Ok(());
            }
        };

        let cause = format!("this localnet forks the cluster with genesis hash {forked}, but its source {difference}");
        let problem = Problem::new(Code::CannotResume).text(cause + "; name that cluster with ");
        Err(problem.flag("--fork").text(", or ").advise_reset())
    }

    /// Adds the source's feature gates to `start`, if a new chain or a new cache needs them. Returns what is in doubt.
    pub(crate) fn survey_gates(&mut self, is_new_chain: bool) -> Option<GateDoubt> {
        // Even a cache without gates keeps what it began with, so that a test's result never depends on the day.
        if self.cache.is_pinned() && !self.cache.is_empty() {
            return self
                .start
                .active_gates()
                .is_none()
                .then(|| GateDoubt::NotPinned(self.cache_path()));
        }
        let is_needed = is_new_chain || self.cache.is_empty();
        let connection = self
            .connection
            .as_ref()
            .filter(|_| self.outage.is_none() && is_needed)?;

        let (active, doubt) = gates::ask(connection);
        if let Some(active) = active {
            self.start.set_active_gates(&active);
            if let Some(verified) = &mut self.verified {
                verified.set_active_gates(&active);
            }
        }
        doubt
    }

    /// The file of the cache.
    pub(crate) fn cache_path(&self) -> PathBuf {
        self.cache.path().to_owned()
    }

    /// Opens the cache for writing. The localnet's directory must be claimed.
    pub(crate) fn into_source(mut self) -> anyhow::Result<Source> {
        let awaits_source = self.outage.is_some() && self.verified.is_none();
        if let Some(live) = self.verified {
            self.cache.start_writing(live)?;
        }

        let provider = self
            .connection
            .map(|connection| Provider::new(connection, self.genesis_hash));
        if let (Some(provider), Some(error)) = (&provider, &self.outage) {
            provider.note_outage(error);
        }
        Ok(Source::new(provider, self.cache, awaits_source))
    }

    /// Serves the fork until the process ends. Returns the URL for the nodes.
    pub fn serve(self) -> anyhow::Result<String> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).context("no free port for --fork")?;
        let token = control::token();
        let address = format!("http://{}/{token}", listener.local_addr()?);
        sundog_server::fork::serve_upstream(listener, &token, self.into_source()?)?;
        Ok(address)
    }
}

/// A message of the cloning code, in the words of a fork.
fn reworded(error: &anyhow::Error) -> String {
    format!("{error:#}").replace("--url", "--fork")
}

/// Retries silently until a deadline.
struct Deadline(Instant);

impl Deadline {
    fn from_now() -> Self {
        Self(Instant::now() + RETRY_TIMEOUT)
    }
}

impl Progress for Deadline {
    fn step(&self, _: &str) {}

    fn back_off(&self, _: &str, delay: Duration) {
        std::thread::sleep(delay.min(self.0.saturating_duration_since(Instant::now())));
    }

    fn is_interrupted(&self) -> bool {
        Instant::now() >= self.0
    }

    fn interruption(&self) -> &'static str {
        "it kept failing or is too slow"
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::genesis::accounts::remote::Remote;

    #[test]
    fn a_call_after_the_deadline_blames_the_source_and_not_the_user() {
        let source = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let connection = Connection::new(&format!("http://{}", source.local_addr().unwrap()), ATTEMPT_TIMEOUT).unwrap();
        let result = Remote::over(&connection, &Deadline(Instant::now())).call("getSlot", &serde_json::json!([]));
        assert_eq!(reworded(&result.unwrap_err()), "it kept failing or is too slow");
    }
}
