//! `--fork`: fetches accounts for the nodes of a running localnet, each once, and keeps them in a cache file.

use super::{
    clone::located,
    download::Download,
    remote::{Progress, Remote},
};
use crate::{Layout, control};
use anyhow::{Context as _, anyhow};
use clap::Args;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use solana_address::Address;
use std::{
    collections::BTreeMap,
    fs::File,
    io::{self, BufRead as _, BufReader, Read as _, Seek as _, Write as _},
    net::{Ipv4Addr, TcpListener},
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use sundog_net::fork::{self, Forked};
use sundog_platform::lock;
use sundog_terminal::invocation::meant;

/// How long one response of the source may take, and after how long a request is no longer retried.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(15);
const RETRY_TIMEOUT: Duration = Duration::from_secs(15);
/// The most account data in one request.
const REQUEST_BYTES_MAX: usize = 128 << 20;
/// The longest line of a cache: the largest account in base64.
const LINE_BYTES_MAX: u64 = 16 << 20;
/// Addresses in a cache, about 100 MB of index. Further ones are fetched each time that a node asks.
const ENTRIES_MAX: usize = 1 << 20;

/// The flags of a fork.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Forking another cluster")]
pub struct ForkArgs {
    /// Fetch accounts from this cluster when a transaction or a read first needs them: a URL, or a name as for --url.
    /// Implies --cheatcodes.
    #[arg(long, value_name = "URL")]
    pub(crate) fork: Option<String>,
    /// Keep fetched accounts in this file, so that later runs work offline. Default: a file in DIR that --reset keeps.
    #[arg(long, value_name = "FILE", requires = "fork")]
    fork_cache: Option<PathBuf>,
}

impl ForkArgs {
    /// Fails if the URL is malformed.
    pub fn check(&self) -> anyhow::Result<()> {
        let patience = Patience(Instant::now());
        self.fork
            .iter()
            .try_for_each(|url| Remote::new(&located(url), &patience).map(drop).map_err(|why| anyhow!(reworded(&why))))
    }

    /// Serves the fork until the process ends. Returns the URL for the nodes.
    pub fn serve(&self, layout: &Layout) -> anyhow::Result<Option<String>> {
        let Some(url) = self.fork.as_deref().map(located) else { return Ok(None) };
        // Each source has its own cache. Four bytes of a hash reveal nothing of a key in the URL.
        let default = || layout.dir.join(format!("fork-{}.jsonl", sundog_cheats::to_hex(&Sha256::digest(&url)[..4])));
        let path = self.fork_cache.as_deref().map_or_else(default, meant);
        let source = Source { cache: Mutex::new(Cache::open(&path, ENTRIES_MAX)?), fetching: Mutex::new(()), url };
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).context("no free port for --fork")?;
        let token = control::token();
        let address = format!("http://{}/{token}", listener.local_addr()?);
        fork::serve(
            listener,
            &token,
            Arc::new(move |addresses| source.accounts(addresses).map_err(|why| reworded(&why))),
        )?;
        Ok(Some(address))
    }
}

/// A message of the cloning code, in the words of a fork.
fn reworded(error: &anyhow::Error) -> String {
    format!("{error:#}").replace("--url", "--fork").replace("cloning was interrupted", "it kept failing or is too slow")
}

/// Retries silently until a deadline.
struct Patience(Instant);

impl Progress for Patience {
    fn step(&self, _: &str) {}

    fn back_off(&self, _: &str, delay: Duration) {
        std::thread::sleep(delay.min(self.0.saturating_duration_since(Instant::now())));
    }

    fn is_interrupted(&self) -> bool {
        Instant::now() >= self.0
    }
}

struct Source {
    url: String,
    cache: Mutex<Cache>,
    /// Held while the source is asked, so that nodes that need the same account cause one call. Cached accounts do not
    /// wait for it.
    fetching: Mutex<()>,
}

impl Source {
    fn accounts(&self, addresses: &[Address]) -> anyhow::Result<Vec<Option<Forked>>> {
        let patience = Patience(Instant::now() + RETRY_TIMEOUT);
        let uncached = || {
            let cache = lock(&self.cache);
            addresses.iter().copied().filter(|address| !cache.index.contains_key(address)).collect::<Vec<_>>()
        };
        let mut fetched = BTreeMap::new();
        if !uncached().is_empty() {
            let _alone = lock(&self.fetching);
            let wanted = uncached();
            let mut download = Download::new(Remote::within(&self.url, &patience, ATTEMPT_TIMEOUT)?, REQUEST_BYTES_MAX);
            download.fetch(&wanted)?;
            for address in wanted {
                let account = download.accounts.get(&address);
                let account =
                    account.map(|found| Forked::new(found.lamports, &found.owner, found.executable, &found.data));
                lock(&self.cache).add(address, account.clone()).context("the fork's cache cannot be written")?;
                fetched.insert(address, account);
            }
        }
        let get = |address| fetched.get(address).cloned().map_or_else(|| lock(&self.cache).get(address), Ok);
        addresses.iter().map(get).collect::<io::Result<_>>().context("the fork's cache cannot be read; delete it")
    }
}

/// A line of the cache. An address that the source lacks has no account.
#[derive(Serialize, Deserialize)]
struct Line {
    address: String,
    account: Option<Forked>,
}

/// A file of JSON lines. Several localnets may append to it at once.
struct Cache {
    file: File,
    /// The offset and length of each address's line.
    index: BTreeMap<Address, (u64, usize)>,
    capacity: usize,
}

impl Cache {
    fn open(path: &Path, capacity: usize) -> anyhow::Result<Self> {
        let unusable = || format!("{} cannot be used as a fork's cache; pass another --fork-cache", path.display());
        path.parent().map(std::fs::create_dir_all).transpose().with_context(unusable)?;
        let file = File::options().read(true).append(true).create(true).open(path).with_context(unusable)?;
        let mut cache = Self { file, index: BTreeMap::new(), capacity };
        cache.scan().with_context(unusable)?;
        Ok(cache)
    }

    fn scan(&mut self) -> anyhow::Result<()> {
        const BYTE_ORDER_MARK: &[u8] = "\u{feff}".as_bytes();
        let mut reader = BufReader::new(&self.file);
        let mut line = Vec::new();
        let mut end = 0;
        let mut is_terminated = true;
        while (&mut reader).take(LINE_BYTES_MAX).read_until(b'\n', &mut line)? > 0 {
            end += line.len() as u64;
            is_terminated = line.ends_with(b"\n");
            let text = line.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&line);
            match serde_json::from_slice::<Line>(text).ok().and_then(|line| line.address.parse().ok()) {
                Some(address) if self.index.len() < self.capacity => {
                    self.index.entry(address).or_insert((end - text.len() as u64, text.len()));
                }
                // A line that a crash cut short is fetched again, but another file must not be appended to.
                None if !text.trim_ascii().is_empty() && !is_torn(text) => {
                    anyhow::bail!("it holds other data, or is not UTF-8")
                }
                _ => {}
            }
            line.clear();
        }
        if !is_terminated {
            self.file.write_all(b"\n")?;
        }
        Ok(())
    }

    fn add(&mut self, address: Address, account: Option<Forked>) -> io::Result<()> {
        if self.index.len() < self.capacity {
            let mut line = serde_json::to_vec(&Line { address: address.to_string(), account })?;
            line.push(b'\n');
            self.file.write_all(&line)?;
            self.index.insert(address, (self.file.stream_position()? - line.len() as u64, line.len()));
        }
        Ok(())
    }

    fn get(&self, address: &Address) -> io::Result<Option<Forked>> {
        let (offset, length) = *self.index.get(address).ok_or(io::ErrorKind::NotFound)?;
        let mut line = vec![0; length];
        self.file.read_exact_at(&mut line, offset)?;
        Ok(serde_json::from_slice::<Line>(&line)?.account)
    }
}

/// Whether a line that does not parse begins as ours do.
fn is_torn(line: &[u8]) -> bool {
    line.trim_ascii_end().iter().zip(br#"{"address":""#).all(|(a, b)| a == b)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn address(number: u8) -> Address {
        Address::new_from_array([number; 32])
    }

    #[test]
    fn a_cache_survives_a_torn_line_and_an_editor_stops_growing_when_full_and_refuses_other_files() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("new/cache.jsonl");
        let account = Some(Forked::new(5, &address(9), false, b"data"));
        let mut cache = Cache::open(&path, 3).expect("a new cache");
        cache.add(address(1), account.clone()).and_then(|()| cache.add(address(2), None)).expect("room");
        let text = std::fs::read_to_string(&path).expect("text");
        std::fs::write(&path, format!("\u{feff}{}{}", text.replace('\n', "\r\n"), &text[..20])).expect("a file");

        let mut cache = Cache::open(&path, 3).expect("the same cache");
        [3, 4].into_iter().try_for_each(|number| cache.add(address(number), account.clone())).expect("room");
        let cache = Cache::open(&path, 9).expect("the same cache");
        let found = [1, 2, 3, 4].map(|number| cache.get(&address(number)).ok());
        assert_eq!(found, [Some(account.clone()), Some(None), Some(account), None]);

        std::fs::write(&path, "[1, 2, 3]").expect("a file");
        assert!(Cache::open(&path, 3).is_err_and(|why| why.to_string().contains("--fork-cache")));
        assert_eq!(std::fs::read(&path).expect("it stays"), b"[1, 2, 3]");
    }
}
