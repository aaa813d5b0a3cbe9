//! Small files: keypairs, genesis, facts for other programs. Each write is on disk when it returns.

use crate::{
    disk::{self, FileWriter},
    keypair::{self, NoKeypair},
    snapshots::unpack_genesis,
    text::Text,
};
use serde::Serialize;
use solana_keypair::Keypair;
use std::{
    fs,
    io::{self, ErrorKind, Read as _, Write as _},
    path::{Path, PathBuf},
};
use sundog_runtime::genesis::{GenesisConfig, MAX_GENESIS_BYTES};

/// The largest text file, such as a keypair or a configuration, in bytes.
const TEXT_BYTES_MAX: u64 = 1 << 20;
const HEAD_BYTES: u64 = 4_096;

/// A file that cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// The system refuses access.
    #[error("{path} {}", refused(.source.kind()))]
    Io {
        /// The file.
        path: PathBuf,
        /// Why.
        source: io::Error,
    },
    /// It already exists and must not be overwritten.
    #[error("{0} already exists; remove it first, or choose another name")]
    Exists(PathBuf),
    /// Something else has the name that a command would write.
    #[error("{0} was not created by this command, which would replace it; move it away, or use another directory")]
    Foreign(PathBuf),
    /// It is too large to be what it should be.
    #[error("{path} is larger than {}, too large for this kind of file; check the path", size(*.max))]
    Large {
        /// The file.
        path: PathBuf,
        /// The most bytes that it may have.
        max: u64,
    },
    /// It is not a keypair.
    #[error("{path} does not contain a keypair: {cause}")]
    Keypair {
        /// The file.
        path: PathBuf,
        /// What it is instead, and what to do.
        cause: NoKeypair,
    },
    /// It is not a genesis.
    #[error("{path} is not a genesis file: {message}")]
    Genesis {
        /// The file.
        path: PathBuf,
        /// What it is instead, and what to do.
        message: String,
    },
}

fn size(bytes: u64) -> String {
    if bytes.is_multiple_of(1 << 20) {
        format!("{} MiB", bytes >> 20)
    } else {
        format!("{bytes} bytes")
    }
}

/// What the system's error means, and what to do about it.
const fn refused(kind: ErrorKind) -> &'static str {
    match kind {
        ErrorKind::NotFound => "does not exist; check the name, and the directory it is relative to",
        ErrorKind::PermissionDenied => {
            "cannot be accessed by this user; change its permissions or owner, or run as another user"
        }
        ErrorKind::IsADirectory => "is a directory; specify a file in it",
        ErrorKind::NotADirectory | ErrorKind::AlreadyExists => {
            "has a file where a directory is needed; choose another path, or move the file"
        }
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
            "is on a full disk; free some space, or choose another path"
        }
        ErrorKind::ReadOnlyFilesystem => "is on a read-only disk; choose another path",
        _ => "cannot be used; check its disk",
    }
}

fn io_error(path: &Path) -> impl FnOnce(io::Error) -> FileError + '_ {
    move |source| FileError::Io {
        path: path.into(),
        source,
    }
}

fn read(path: &Path, max: u64) -> Result<Vec<u8>, FileError> {
    let mut bytes = Vec::new();
    let file = fs::File::open(path).map_err(io_error(path))?;
    let is_large = file.metadata().map_err(io_error(path))?.len() > max;
    // A pipe or a device has no length.
    if is_large || file.take(max + 1).read_to_end(&mut bytes).map_err(io_error(path))? as u64 > max {
        return Err(FileError::Large { path: path.into(), max });
    }
    Ok(bytes)
}

/// Reads a file of at most `max` bytes, if it exists.
///
/// # Errors
/// If it cannot be read, or is larger.
pub fn read_if_there(path: &Path, max: u64) -> Result<Option<Vec<u8>>, FileError> {
    match read(path, max) {
        Err(FileError::Io { source, .. }) if source.kind() == ErrorKind::NotFound => Ok(None),
        read => read.map(Some),
    }
}

/// Reads a file of at most `max` bytes.
///
/// # Errors
/// If it does not exist, cannot be read, or is larger.
pub fn read_bytes(path: &Path, max: u64) -> Result<Vec<u8>, FileError> {
    read(path, max)
}

/// Reads a text file.
///
/// # Errors
/// If the file cannot be read, or is too large for a text that a person wrote.
pub fn read_text(path: &Path) -> Result<Text, FileError> {
    Ok(Text::decode(&read(path, TEXT_BYTES_MAX)?))
}

/// Reads a keypair: in Solana's JSON format, as a seed, or in the base58 of wallets.
///
/// # Errors
/// If the file cannot be read, or holds something else.
pub fn read_keypair(path: &Path) -> Result<Keypair, FileError> {
    let bytes = read(path, TEXT_BYTES_MAX)?;
    keypair::parse(&bytes).map_err(|cause| FileError::Keypair {
        path: path.into(),
        cause,
    })
}

/// Writes a keypair that only its owner may read.
///
/// # Errors
/// If the file exists and `overwrite` is not set, or cannot be written.
pub fn write_keypair(path: &Path, keypair: &Keypair, overwrite: bool) -> Result<(), FileError> {
    let (text, writer) = (keypair_json(keypair), FileWriter::DURABLE.private());
    if overwrite {
        return replace(path, &text, writer);
    }
    let created = writer
        .create(path, &|file| file.write_all(&text))
        .and_then(|()| disk::flush_name(path));
    created.map_err(|source| match source.kind() {
        ErrorKind::AlreadyExists => FileError::Exists(path.into()),
        _ => FileError::Io {
            path: path.into(),
            source,
        },
    })
}

/// Writes facts as JSON, to a file that only its owner can read and that is complete as soon as it appears.
///
/// # Errors
/// If it cannot be written.
pub fn write_secret(path: &Path, facts: &impl Serialize) -> Result<(), FileError> {
    replace(path, &pretty_json(facts), FileWriter::DURABLE.private())
}

pub(crate) fn replace(path: &Path, bytes: &[u8], writer: FileWriter) -> Result<(), FileError> {
    writer
        .replace(path, &|file| file.write_all(bytes))
        .map_err(io_error(path))
}

pub(crate) fn keypair_json(keypair: &Keypair) -> Vec<u8> {
    serde_json::to_vec(&keypair.to_bytes().to_vec()).expect("numbers serialize")
}

pub(crate) fn pretty_json(facts: &impl Serialize) -> Vec<u8> {
    let mut text = serde_json::to_vec_pretty(facts).expect("facts serialize");
    text.push(b'\n');
    text
}

/// Whether this is a `.DS_Store` or an AppleDouble file (`._NAME`). macOS leaves them in folders, archives and shares.
#[must_use]
pub fn is_mac_metadata(path: &Path) -> bool {
    path.file_name()
        .is_some_and(|name| name == ".DS_Store" || name.as_encoded_bytes().starts_with(b"._"))
}

/// Reads a genesis, also from the archive in which clusters publish theirs.
///
/// # Errors
/// If the file cannot be read or is not a genesis.
pub fn read_genesis(path: &Path) -> Result<GenesisConfig, FileError> {
    let mut bytes = read(path, MAX_GENESIS_BYTES as u64)?;
    if bytes.starts_with(b"BZh") {
        let broken = |error| FileError::Genesis {
            path: path.into(),
            message: format!("it is an archive that cannot be unpacked ({error}); download it again"),
        };
        bytes = unpack_genesis(&bytes).map_err(broken)?;
    }
    GenesisConfig::decode(&bytes).map_err(|error| {
        let message = match bytes.as_slice() {
            [] => "it is empty; create one with `sundog genesis`".to_owned(),
            [0x1F, 0x8B, ..] => "it is compressed; unpack it, and use the genesis.bin inside".to_owned(),
            text if text.is_ascii() => "it is a text file, but a genesis is binary; use genesis.bin".to_owned(),
            _ => error.to_string(),
        };
        FileError::Genesis {
            path: path.into(),
            message,
        }
    })
}

/// Writes a file so that it is complete as soon as it appears.
///
/// # Errors
/// If it cannot be written.
pub fn write_whole(path: &Path, bytes: &[u8]) -> Result<(), FileError> {
    replace(path, bytes, FileWriter::DURABLE)
}

/// Writes facts as JSON, to a file that is complete as soon as it appears.
///
/// # Errors
/// If it cannot be written.
pub fn write_json(path: &Path, facts: &impl Serialize) -> Result<(), FileError> {
    write_whole(path, &pretty_json(facts))
}

/// Whether writing or removing a path would lose anything.
#[must_use]
pub fn has_content(path: &Path) -> bool {
    path.symlink_metadata()
        .is_ok_and(|metadata| !metadata.is_file() || metadata.len() > 0)
}

/// A file whose name a command chose, and not its user. It replaces only an earlier file of its own kind.
pub struct ChosenFile {
    path: PathBuf,
    is_own: fn(&str) -> bool,
}

impl ChosenFile {
    /// `is_own` recognizes the kind by the start of a file.
    #[must_use]
    pub const fn new(path: PathBuf, is_own: fn(&str) -> bool) -> Self {
        Self { path, is_own }
    }

    /// Lets a command fail before its work instead of after it. Writing checks again.
    ///
    /// # Errors
    /// If somebody else's file has the name.
    pub fn check(&self) -> Result<(), FileError> {
        if has_content(&self.path) && !(self.is_own)(&String::from_utf8_lossy(&read_head(&self.path))) {
            return Err(FileError::Foreign(self.path.clone()));
        }
        Ok(())
    }

    /// Like [`write_whole`].
    ///
    /// # Errors
    /// If somebody else's file has the name, or it cannot be written.
    pub fn write(&self, bytes: &[u8]) -> Result<(), FileError> {
        self.check()?;
        write_whole(&self.path, bytes)
    }

    /// Like [`write_json`].
    ///
    /// # Errors
    /// If somebody else's file has the name, or it cannot be written.
    pub fn write_json(&self, facts: &impl Serialize) -> Result<(), FileError> {
        self.write(&pretty_json(facts))
    }
}

/// The start of a file, which is enough to recognize it. Empty unless it is a regular file that can be read.
pub(crate) fn read_head(path: &Path) -> Vec<u8> {
    let mut head = Vec::new();
    if path.is_file() {
        let _ = fs::File::open(path).and_then(|file| file.take(HEAD_BYTES).read_to_end(&mut head));
    }
    head
}

/// Makes a directory and its parents.
///
/// # Errors
/// If the system refuses.
pub fn make_directory(path: &Path) -> Result<(), FileError> {
    disk::create_dir_all(path).map_err(io_error(path))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::draft_of;
    use solana_signer::Signer as _;

    #[test]
    fn a_chosen_file_replaces_its_own_kind_but_not_a_file_that_appeared_after_the_check() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("report.txt");
        let file = ChosenFile::new(path.clone(), |head| head.starts_with("ours"));
        for text in ["ours, first", "ours, second"] {
            file.write(text.as_bytes()).expect("written");
            assert_eq!(fs::read_to_string(&path).expect("read"), text);
        }

        file.check().expect("it is ours");
        fs::write(&path, "theirs").expect("written");
        assert!(matches!(file.write(b"ours"), Err(FileError::Foreign(_))));
        assert_eq!(fs::read(&path).expect("read"), b"theirs");
    }

    #[test]
    fn a_keypair_is_read_as_it_was_written_and_not_overwritten() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("id.json");
        let keypair = Keypair::new_from_array([5; 32]);
        write_keypair(&path, &keypair, false).expect("written");
        assert_eq!(read_keypair(&path).expect("read").pubkey(), keypair.pubkey());
        assert!(matches!(
            write_keypair(&path, &keypair, false),
            Err(FileError::Exists(_))
        ));
    }

    #[test]
    fn a_write_that_fails_leaves_the_old_file_and_the_next_one_removes_its_draft() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("id.json");
        write_whole(&path, b"old").expect("written");
        // A directory in the way of the draft stands in for a full disk.
        fs::create_dir(draft_of(&path)).expect("made");
        assert!(write_whole(&path, b"new").is_err() && write_keypair(&path, &Keypair::new(), true).is_err());
        assert_eq!(fs::read(&path).expect("read"), b"old");
        fs::remove_dir(draft_of(&path))
            .and_then(|()| fs::write(draft_of(&path), b"half"))
            .expect("a draft");
        write_whole(&path, b"new").expect("written");
        assert_eq!(fs::read(&path).expect("read"), b"new");
        assert_eq!(fs::read_dir(directory.path()).expect("listed").count(), 1);
    }

    #[test]
    fn a_replaced_file_keeps_its_links_permissions_and_neighbors_and_a_key_becomes_private() {
        use std::os::unix::fs::{PermissionsExt as _, symlink};
        let directory = tempfile::tempdir().expect("a directory");
        let [path, link, neighbor] = ["a.json", "link.json", "a.new"].map(|name| directory.path().join(name));
        let mode = || fs::metadata(&path).expect("it is there").permissions().mode() & 0o777;
        fs::write(&path, b"old")
            .and_then(|()| fs::write(&neighbor, b"mine"))
            .expect("written");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).expect("changed");
        symlink(&path, &link).expect("linked");
        write_whole(&link, b"new").expect("written");
        assert_eq!((fs::read(&path).expect("read"), mode()), (b"new".to_vec(), 0o640));
        write_keypair(&path, &Keypair::new(), true).expect("written");
        assert_eq!((fs::read(&neighbor).expect("read"), mode()), (b"mine".to_vec(), 0o600));
    }

    #[test]
    fn a_file_that_cannot_be_used_is_named_with_the_cause_and_what_to_do() {
        let directory = tempfile::tempdir().expect("a directory");
        let write = |name: &str, bytes: &[u8]| {
            let path = directory.path().join(name);
            fs::write(&path, bytes).expect("written");
            path
        };
        let said = |error: FileError, parts: [&str; 2]| {
            let text = error.to_string();
            assert!(parts.iter().all(|part| text.contains(part)), "{text}");
        };
        let key = |path: &Path| read_keypair(path).map(|_| ()).expect_err("no keypair");
        said(
            key(&directory.path().join("absent.json")),
            ["absent.json does not exist", "check the name"],
        );
        said(key(directory.path()), ["is a directory", "specify a file in it"]);
        said(
            key(&write("short.json", b"[1, 2, 3]")),
            ["short.json does not contain a keypair: it has 3 numbers", "copy"],
        );
        said(
            key(&write("long.json", &vec![b'1'; (1 << 20) + 1])),
            ["larger than 1 MiB", "check the path"],
        );
        let below = write("file", b"").join("below");
        said(
            make_directory(&below).expect_err("a file is there"),
            ["has a file where a directory is needed", "move"],
        );
        let genesis = |bytes: &[u8]| {
            read_genesis(&write("genesis.bin", bytes))
                .map(|_| ())
                .expect_err("no genesis")
        };
        said(genesis(b""), ["it is empty", "sundog genesis"]);
        said(genesis(b"BZh91AY&SY"), ["cannot be unpacked", "download it again"]);
        said(genesis(&[0x1F, 0x8B, 8]), ["it is compressed", "genesis.bin inside"]);
        said(genesis(b"[1, 2, 3]"), ["it is a text file", "use genesis.bin"]);
        said(genesis(&[0xFF; 99]), ["is not a genesis", "fetch genesis.bin again"]);
    }
}
