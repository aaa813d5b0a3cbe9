//! The file operations of `save` and `restore`. Each change passes a fault point, where tests inject failures.

use serde::{Deserialize, Serialize};
use std::{
    fs::{self, File},
    io::{self, Read as _, Seek as _, Write as _},
    path::{Path, PathBuf},
};
use sundog_storage::disk;
use xxhash_rust::xxh3::Xxh3;

/// Blocks of zeros of this size are not written, because the database preallocates its journals.
pub(crate) const BLOCK_BYTES: usize = 64 << 10;

/// One change to the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    /// Creates a file or a directory, or writes to a file. Only this step needs free space.
    Write,
    Rename,
    Remove,
}

/// A file's length and XXH3 hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checksum {
    pub bytes: u64,
    pub xxh3: u64,
}

/// The disk. Renames are durable at once, and everything else after [`Disk::flush`].
#[derive(Clone, Copy)]
pub struct Disk<'a> {
    /// Runs before each step. An error fails the step.
    pub fault_point: &'a dyn Fn(Step) -> io::Result<()>,
}

impl Disk<'_> {
    pub(crate) const REAL: Disk<'static> = Disk {
        fault_point: &|_| Ok(()),
    };

    pub fn create_dir(self, path: &Path) -> io::Result<()> {
        (self.fault_point)(Step::Write)?;
        fs::create_dir_all(path)
    }

    pub fn write_json(self, path: &Path, value: &impl Serialize) -> io::Result<()> {
        (self.fault_point)(Step::Write)?;
        let mut file = File::create(path)?;
        (self.fault_point)(Step::Write)?;
        file.write_all(&serde_json::to_vec_pretty(value)?)
    }

    pub fn rename(self, from: &Path, to: &Path) -> io::Result<()> {
        (self.fault_point)(Step::Rename)?;
        disk::rename(from, to)
    }

    /// Flushes drafts before the rename that commits them. Some file systems report a full disk only now.
    pub fn flush(self, drafts: &[PathBuf]) -> io::Result<()> {
        (self.fault_point)(Step::Write)?;
        disk::flush_trees(drafts)
    }

    /// Removes a file or a whole directory, if it exists. Symbolic links are not followed.
    pub fn remove(self, path: &Path) -> io::Result<()> {
        let metadata = match fs::symlink_metadata(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            metadata => metadata?,
        };
        if metadata.is_dir() {
            for entry in fs::read_dir(path)? {
                self.remove(&entry?.path())?;
            }
        }
        (self.fault_point)(Step::Remove)?;
        if metadata.is_dir() {
            fs::remove_dir(path)
        } else {
            fs::remove_file(path)
        }
    }

    /// Copies a file, and returns the checksum of what it read.
    pub fn copy(self, from: &Path, to: &Path) -> io::Result<Checksum> {
        static ZEROS: [u8; BLOCK_BYTES] = [0; BLOCK_BYTES];
        let mut source = File::open(from)?;
        (self.fault_point)(Step::Write)?;
        let mut target = File::create(to)?;
        // Recordings hold private keys.
        target.set_permissions(source.metadata()?.permissions())?;
        let mut hasher = Xxh3::new();
        let mut buffer = vec![0; BLOCK_BYTES];
        loop {
            let length = source.read(&mut buffer)?;
            let block = &buffer[..length];
            if block.is_empty() {
                break;
            }
            hasher.update(block);
            if *block == ZEROS[..length] {
                target.seek_relative(length as i64)?;
            } else {
                (self.fault_point)(Step::Write)?;
                target.write_all(block)?;
            }
        }
        let bytes = source.stream_position()?;
        target.set_len(bytes)?;
        Ok(Checksum {
            bytes,
            xxh3: hasher.digest(),
        })
    }
}
