//! The files that other nodes fetch over HTTP, under the names that every client asks for.

use super::{Name, archive};
use axum::body::{Body, Bytes};
use futures_util::stream;
use std::{
    fs::File,
    io::{self, Read as _},
    path::PathBuf,
    sync::OnceLock,
};

/// Bytes that are read at once for a download.
const CHUNK_BYTES: usize = 64 << 10;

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
}

impl Served {
    /// Serves this encoded genesis, and the snapshots in a directory.
    pub fn new(genesis: Vec<u8>, directory: PathBuf) -> Self {
        Self { genesis, archive: OnceLock::new(), directory }
    }

    /// What is at a path. May read the disk, and compresses the genesis when it is asked for first.
    pub fn at(&self, path: &str) -> Option<Found> {
        match path {
            "/genesis.tar.bz2" => {
                let pack = || archive::pack_genesis(&self.genesis).ok().map(Bytes::from);
                let packed = self.archive.get_or_init(pack).clone()?;
                Some(Found::File(packed.len() as u64, Body::from(packed)))
            }
            "/snapshot.tar.bz2" => Name::all_in(&self.directory).last().map(|newest| Found::At(format!("/{newest}"))),
            _ => {
                let name = Name::parse(path.strip_prefix('/')?)?;
                let file = File::open(self.directory.join(name.to_string())).ok()?;
                Some(Found::File(file.metadata().ok()?.len(), streamed(file)))
            }
        }
    }
}

/// The content of a file, read as the client takes it.
fn streamed(file: File) -> Body {
    let chunk = |mut file: File| {
        let mut bytes = vec![0; CHUNK_BYTES];
        let read = file.read(&mut bytes)?;
        bytes.truncate(read);
        Ok::<_, io::Error>((!bytes.is_empty()).then_some((Bytes::from(bytes), file)))
    };
    let next =
        move |file| async move { tokio::task::spawn_blocking(move || chunk(file)).await.map_err(io::Error::other)? };
    Body::from_stream(stream::try_unfold(file, next))
}
