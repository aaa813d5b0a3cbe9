//! The files that other nodes fetch over HTTP, at the paths that every validator client uses.

use axum::body::{Body, Bytes};
use futures_util::stream;
use std::{
    fs::File,
    io::{self, Read as _},
    path::{Path, PathBuf},
    sync::OnceLock,
};
use sundog_faults::Fault;
use sundog_net::faults::Faults;
use sundog_storage::snapshots::{
    Name, archive,
    root::{self, Root},
};
use sundog_types::Slot;

/// Bytes that are read at once for a download.
const CHUNK_BYTES: usize = 64 << 10;

/// The byte that [`Fault::Forge`] corrupts in a snapshot part: the sixth byte of the first account's lamports.
const FORGED_BYTE: usize = 53;

/// The response for a path.
pub enum Found {
    /// A file of this length.
    File(u64, Body),
    /// A redirect to another path.
    At(String),
}

/// The genesis and the snapshots of a node.
pub struct Served {
    genesis: Vec<u8>,
    archive: OnceLock<Option<Bytes>>,
    directory: PathBuf,
    faults: Faults,
}

impl Served {
    /// Serves this encoded genesis, and the snapshots in a directory.
    pub fn new(genesis: Vec<u8>, directory: PathBuf, faults: Faults) -> Self {
        Self {
            genesis,
            archive: OnceLock::new(),
            directory,
            faults,
        }
    }

    /// Looks up a path. It may block: it reads the disk, and compresses the genesis on the first request for it.
    pub fn at(&self, path: &str) -> Option<Found> {
        match path {
            "/genesis.tar.bz2" => {
                let pack = || archive::pack_genesis(&self.genesis).ok().map(Bytes::from);
                self.archive.get_or_init(pack).clone().map(from_memory)
            }
            "/snapshot.tar.bz2" => Name::all_in(&self.directory)
                .last()
                .map(|newest| Found::At(format!("/{newest}"))),
            "/roots" => {
                let slots: Vec<Slot> = Root::served_in(&self.directory).iter().map(|root| root.slot).collect();
                serde_json::to_vec(&slots).ok().map(from_memory)
            }
            _ if let Some(rest) = path.strip_prefix("/roots/") => self.root_file(rest),
            _ => {
                // Only a valid snapshot name reaches the file system, so a request cannot leave the directory.
                let name = Name::parse(path.strip_prefix('/')?)?;
                from_file(&self.directory.join(name.to_string()))
            }
        }
    }

    /// A root's offer for the path `SLOT`, or one of its parts for `SLOT/INDEX`.
    fn root_file(&self, path: &str) -> Option<Found> {
        let (slot, part) = match path.split_once('/') {
            Some((slot, part)) => (slot, Some(part)),
            None => (path, None),
        };
        let root = Root::new(&self.directory, Slot::new(slot.parse().ok()?));
        root.touch();

        let Some(part) = part else {
            return from_file(&root.offer());
        };
        let part = root.part(part.parse().ok()?);
        if !self
            .faults
            .node_faults()
            .is_some_and(|node_faults| node_faults.has(&Fault::Forge))
        {
            return from_file(&part);
        }

        let mut forged = root::decompress(&std::fs::read(part).ok()?).ok()?;
        *forged.get_mut(FORGED_BYTE)? ^= 1;
        root::compress(&forged).ok().map(from_memory)
    }
}

fn from_memory(bytes: impl Into<Bytes>) -> Found {
    let bytes: Bytes = bytes.into();
    Found::File(bytes.len() as u64, Body::from(bytes))
}

fn from_file(path: &Path) -> Option<Found> {
    let file = File::open(path).ok()?;
    Some(Found::File(file.metadata().ok()?.len(), streamed(file)))
}

/// The content of a file, read only as fast as the client downloads it.
fn streamed(file: File) -> Body {
    let read_chunk = |mut file: File| {
        let mut bytes = vec![0; CHUNK_BYTES];
        let read = file.read(&mut bytes)?;
        if read == 0 {
            return Ok(None);
        }
        bytes.truncate(read);
        Ok::<_, io::Error>(Some((Bytes::from(bytes), file)))
    };
    let next = move |file| async move {
        tokio::task::spawn_blocking(move || read_chunk(file))
            .await
            .map_err(io::Error::other)?
    };
    Body::from_stream(stream::try_unfold(file, next))
}
