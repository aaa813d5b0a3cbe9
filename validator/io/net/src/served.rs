//! The files that other nodes fetch over HTTP, under the names that every client asks for.

use crate::faults::Faults;
use axum::body::{Body, Bytes};
use futures_util::stream;
use std::{
    fs::File,
    io::{self, Read as _},
    path::{Path, PathBuf},
    sync::OnceLock,
};
use sundog_faults::Fault;
use sundog_storage::snapshots::{
    Name, archive,
    root::{self, Root},
};
use sundog_types::Slot;

/// Bytes that are read at once for a download.
const CHUNK_BYTES: usize = 64 << 10;

/// Where the first account of a part has the sixth byte of its lamports.
const FORGED_BYTE: usize = 53;

/// What is at an address.
pub enum Found {
    /// A file of this length.
    File(u64, Body),
    /// Another address.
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

    /// What is at a path. May read the disk, and compresses the genesis when it is asked for first.
    pub fn at(&self, path: &str) -> Option<Found> {
        match path {
            "/genesis.tar.bz2" => {
                let pack = || archive::pack_genesis(&self.genesis).ok().map(Bytes::from);
                self.archive.get_or_init(pack).clone().map(whole)
            }
            "/snapshot.tar.bz2" => Name::all_in(&self.directory)
                .last()
                .map(|newest| Found::At(format!("/{newest}"))),
            "/roots" => {
                let slots: Vec<Slot> = Root::served_in(&self.directory).iter().map(|root| root.slot).collect();
                serde_json::to_vec(&slots).ok().map(whole)
            }
            _ => match path.strip_prefix("/roots/") {
                Some(rest) => self.of_root(rest),
                None => file(&self.directory.join(Name::parse(path.strip_prefix('/')?)?.to_string())),
            },
        }
    }

    /// An offer, or one of its parts.
    fn of_root(&self, path: &str) -> Option<Found> {
        let (slot, part) = path
            .split_once('/')
            .map_or((path, None), |(slot, part)| (slot, Some(part)));
        let root = Root::new(&self.directory, Slot::new(slot.parse().ok()?));
        root.touch();
        let Some(part) = part else { return file(&root.offer()) };
        let part = root.part(part.parse().ok()?);
        if !self.faults.conduct().is_some_and(|conduct| conduct.has(&Fault::Forge)) {
            return file(&part);
        }
        let mut forged = root::decompress(&std::fs::read(part).ok()?).ok()?;
        *forged.get_mut(FORGED_BYTE)? ^= 1;
        root::compress(&forged).ok().map(whole)
    }
}

fn whole(bytes: impl Into<Bytes>) -> Found {
    let bytes: Bytes = bytes.into();
    Found::File(bytes.len() as u64, Body::from(bytes))
}

fn file(path: &Path) -> Option<Found> {
    let file = File::open(path).ok()?;
    Some(Found::File(file.metadata().ok()?.len(), streamed(file)))
}

/// The content of a file, read as the client takes it.
fn streamed(file: File) -> Body {
    let chunk = |mut file: File| {
        let mut bytes = vec![0; CHUNK_BYTES];
        let read = file.read(&mut bytes)?;
        bytes.truncate(read);
        Ok::<_, io::Error>((!bytes.is_empty()).then_some((Bytes::from(bytes), file)))
    };
    let next = move |file| async move {
        tokio::task::spawn_blocking(move || chunk(file))
            .await
            .map_err(io::Error::other)?
    };
    Body::from_stream(stream::try_unfold(file, next))
}
