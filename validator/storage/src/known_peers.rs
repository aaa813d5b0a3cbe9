//! A file of known peers in the ledger directory, so that a node finds its cluster again when no entrypoint leads to it.
//!
//! The file also holds when this node last started, for [`outset_after`].

use crate::files::{self, FileError};
use anyhow::Context as _;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeSet,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use sundog_gossip::KnownPeer;
use sundog_types::{
    Pubkey,
    compact::{CompactCollect, CompactSort},
    peer::{Peer, outset_after},
};

/// How many peers are kept. Beyond that, those with the least stake are left out, and among equals those not seen for
/// longest.
pub(crate) const KNOWN_MAX: usize = sundog_gossip::pull::entrypoints::KNOWN_MAX;

/// The file is written at most this often while the node runs, and once more when it ends.
const WRITE_EVERY: Duration = Duration::from_secs(30);

/// Far more bytes than [`KNOWN_MAX`] peers take; a larger file was not written by this program.
const BYTES_MAX: u64 = 1 << 20;

/// The file's content.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
struct Content {
    /// When the node last started, in microseconds since the Unix epoch.
    outset_us: u64,
    /// Best first.
    peers: Vec<Entry>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Entry {
    identity: String,
    gossip: SocketAddr,
}

/// The known peers of a node, and their file.
#[derive(Debug)]
pub struct KnownPeers {
    path: PathBuf,
    outset_us: u64,
    /// Best first.
    peers: Vec<KnownPeer>,
    written: BTreeSet<KnownPeer>,
    written_at: Option<Instant>,
    /// Whether peers are remembered at all.
    remember: bool,
}

impl KnownPeers {
    /// Reads the file in a ledger directory, picks a start time that is later than the last one, and writes it to the
    /// file. A broken file is replaced, with a warning. If `remember` is false, no peers are read or kept.
    pub fn open(directory: &Path, unix_ms: u64, remember: bool) -> Result<Self, FileError> {
        let path = directory.join("known-peers.json");
        let content = read(&path).unwrap_or_else(|error| {
            tracing::warn!("{error:#}; ignoring and overwriting it");
            Content::default()
        });
        let outset_us = outset_after(content.outset_us, unix_ms);
        let known = content.peers.iter().filter_map(|entry| {
            let identity = entry.identity.parse().ok()?;
            Some(KnownPeer {
                identity,
                gossip: entry.gossip,
            })
        });
        let peers: Vec<KnownPeer> = known.filter(|_| remember).take(KNOWN_MAX).collect();
        let mut opened = Self {
            path,
            outset_us,
            peers,
            written: BTreeSet::new(),
            written_at: None,
            remember,
        };
        opened.write()?;
        // The first change is worth writing at once.
        opened.written_at = None;
        Ok(opened)
    }

    /// When this instance started, in microseconds since the Unix epoch; later than any before it.
    pub const fn outset_us(&self) -> u64 {
        self.outset_us
    }

    /// The peers, best first.
    pub fn peers(&self) -> &[KnownPeer] {
        &self.peers
    }

    /// Takes in the peers that are there at the moment, ordered by stake, then by when they were last seen. Earlier
    /// peers stay behind them while there is room, so that a node that was cut off does not forget everybody.
    pub fn meet(&mut self, me: &Pubkey, now: &[Peer]) {
        if !self.remember {
            return;
        }
        let others = now.iter().filter(|peer| peer.identity != *me);
        let mut here: Vec<_> = others.filter_map(|peer| Some((peer, peer.addresses.gossip?))).collect();
        here.compact_sort_by_key(|(peer, _)| std::cmp::Reverse((peer.stake, peer.last_seen)));
        let here = here.into_iter().map(|(peer, gossip)| KnownPeer {
            identity: peer.identity,
            gossip,
        });
        let mut peers: Vec<KnownPeer> = here.take(KNOWN_MAX).collect();
        let named = peers.iter().map(|peer| peer.identity).collect_set();
        let places = peers.iter().map(|peer| peer.gossip).collect_set();
        let room = KNOWN_MAX - peers.len();
        let gone = |peer: &&KnownPeer| !named.contains(&peer.identity) && !places.contains(&peer.gossip);
        let before: Vec<KnownPeer> = self.peers.iter().filter(gone).copied().take(room).collect();
        peers.extend(before);
        self.peers = peers;
    }

    /// Writes the file if something changed and the last write was not too recent.
    pub fn write_if_due(&mut self) -> Result<(), FileError> {
        let waits = self.written_at.is_some_and(|at| at.elapsed() < WRITE_EVERY);
        if waits { Ok(()) } else { self.write_if_changed() }
    }

    /// Writes the file if the known peers differ from those last written.
    pub fn write_if_changed(&mut self) -> Result<(), FileError> {
        let changed = self.written.len() != self.peers.len() || self.peers.iter().any(|p| !self.written.contains(p));
        if changed { self.write() } else { Ok(()) }
    }

    fn write(&mut self) -> Result<(), FileError> {
        let entry = |peer: &KnownPeer| Entry {
            identity: peer.identity.to_string(),
            gossip: peer.gossip,
        };
        let content = Content {
            outset_us: self.outset_us,
            peers: self.peers.iter().map(entry).collect(),
        };
        crate::unflushed::write_json(&self.path, &content)?;
        self.written = self.peers.iter().copied().collect_set();
        self.written_at = Some(Instant::now());
        Ok(())
    }
}

fn read(path: &Path) -> anyhow::Result<Content> {
    let Some(bytes) = files::read_if_there(path, BYTES_MAX)? else {
        return Ok(Content::default());
    };
    serde_json::from_slice(&bytes).with_context(|| format!("{} is not a list of known peers", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use sundog_types::{
        Now, Slot,
        peer::{Addresses, Version},
    };

    const START_MS: u64 = 1_760_000_000_000;

    fn peer(number: u64, stake: u64, seen: u64) -> Peer {
        let mut identity = [7; 32];
        identity[..8].copy_from_slice(&number.to_le_bytes());
        let port = u16::try_from(1_000 + number).expect("few");
        Peer {
            identity: Pubkey::new_from_array(identity),
            addresses: Addresses {
                gossip: Some(([127, 0, 0, 1], port).into()),
                ..Addresses::default()
            },
            stake,
            last_seen: Now {
                mono_us: seen,
                unix_ms: START_MS,
            },
            shred_version: 1,
            version: Version::default(),
            outset_us: 0,
            lowest_slot: Slot::ZERO,
        }
    }

    fn open(directory: &Path) -> KnownPeers {
        KnownPeers::open(directory, START_MS, true).expect("it can be written")
    }

    fn numbers(known: &KnownPeers) -> Vec<u16> {
        known.peers().iter().map(|peer| peer.gossip.port() - 1_000).collect()
    }

    const ME: Pubkey = Pubkey::new_from_array([1; 32]);

    #[test]
    fn peers_are_kept_by_stake_and_then_by_who_was_seen_last_and_come_back() {
        let directory = tempfile::tempdir().expect("a directory");
        let mut known = open(directory.path());
        assert_eq!(known.peers(), []);
        let me = Peer {
            identity: ME,
            ..peer(9, 9, 9)
        };
        known.meet(&ME, &[peer(1, 0, 5), peer(2, 10, 1), peer(3, 0, 6), me]);
        known.write_if_due().expect("written");
        assert_eq!(numbers(&open(directory.path())), [2, 3, 1]);
    }

    #[test]
    fn who_is_gone_is_kept_behind_those_who_are_there_until_there_is_no_room() {
        let directory = tempfile::tempdir().expect("a directory");
        let mut known = open(directory.path());
        known.meet(&ME, &[peer(1, 5, 0), peer(2, 4, 0)]);
        known.meet(&ME, &[]);
        assert_eq!(numbers(&known), [1, 2], "cut off is not a reason to forget");
        known.meet(&ME, &[peer(3, 0, 0)]);
        assert_eq!(numbers(&known), [3, 1, 2]);
        let many: Vec<Peer> = (10..2_000).map(|number| peer(number, number, 0)).collect();
        known.meet(&ME, &many);
        assert_eq!((known.peers().len(), numbers(&known)[0]), (KNOWN_MAX, 1_999));
        known.write_if_changed().expect("written");
        assert_eq!(open(directory.path()).peers().len(), KNOWN_MAX);
    }

    #[test]
    fn the_file_is_written_when_something_changed_and_not_too_often() {
        let directory = tempfile::tempdir().expect("a directory");
        let mut known = open(directory.path());
        known.meet(&ME, &[peer(1, 0, 0)]);
        known.write_if_due().expect("written");
        known.meet(&ME, &[peer(2, 0, 0)]);
        known.write_if_due().expect("not due");
        assert_eq!(numbers(&open(directory.path())), [1]);
        known.write_if_changed().expect("written");
        assert_eq!(numbers(&open(directory.path())), [2, 1]);
    }

    #[test]
    fn a_start_is_later_than_the_one_before_even_if_the_clock_was_set_back() {
        let directory = tempfile::tempdir().expect("a directory");
        let starts = [START_MS, START_MS, START_MS - 60_000, START_MS + 60_000];
        let outsets = starts.map(|ms| {
            KnownPeers::open(directory.path(), ms, false)
                .expect("written")
                .outset_us()
        });
        assert!(outsets.is_sorted_by(|a, b| a < b), "{outsets:?}");
    }

    #[test]
    fn a_broken_file_is_ignored_and_replaced() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("known-peers.json");
        for broken in ["", "[1, 2", r#"{"peers": 7}"#, r#"{"peers": [{"identity": 1}]}"#] {
            fs::write(&path, broken).expect("written");
            assert!(read(&path).is_err(), "{broken}");
            assert_eq!(open(directory.path()).peers(), []);
            assert!(read(&path).is_ok());
        }
        fs::write(&path, vec![b' '; 2 << 20]).expect("written");
        assert!(read(&path).is_err());
        fs::write(
            &path,
            r#"{"peers": [{"identity": "nobody", "gossip": "127.0.0.1:1"}], "more": 1}"#,
        )
        .expect("written");
        assert_eq!(open(directory.path()).peers(), [], "a peer without an identity is none");
    }
}
