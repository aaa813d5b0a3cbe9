//! File operations that survive a power cut once they return. Every file replacement goes through this module.

use crate::durability::Durability;
use std::{
    ffi::OsString,
    fs::{self, File},
    io::{self, ErrorKind},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
};
use sundog_os::kernel::flush::send_to_drive;

/// Concurrent flushes share the file system's journal commits.
const FLUSH_THREADS: usize = 8;

/// Who may read a file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Access {
    /// Only its owner.
    Private,
    /// Whoever could read the file that it replaces.
    Unchanged,
}

/// Writes the content of a new file.
type Fill<'a> = &'a dyn Fn(&mut File) -> io::Result<()>;

/// Writes whole files.
#[derive(Clone, Copy)]
pub(crate) struct FileWriter {
    pub(crate) access: Access,
    pub(crate) durability: Durability,
}

impl FileWriter {
    pub(crate) const DURABLE: Self = Self {
        access: Access::Unchanged,
        durability: Durability::PowerCut,
    };
    pub(crate) const UNFLUSHED: Self = Self {
        access: Access::Unchanged,
        durability: Durability::ProcessCrash,
    };

    pub(crate) const fn private(self) -> Self {
        Self {
            access: Access::Private,
            ..self
        }
    }

    /// Writes a file that must not exist yet, and removes it if the write fails. The directory is not flushed.
    pub(crate) fn create(self, path: &Path, fill: Fill<'_>) -> io::Result<()> {
        let mode = if self.access == Access::Private { 0o600 } else { 0o666 };
        let mut file = File::options().write(true).create_new(true).mode(mode).open(path)?;
        let mut written = fill(&mut file);
        if self.durability == Durability::PowerCut {
            written = written.and_then(|()| flush_open(&file));
        }
        written.inspect_err(|_| drop(fs::remove_file(path)))
    }

    /// Replaces a file atomically, so a kill or a full disk leaves the old content.
    pub(crate) fn replace(self, path: &Path, fill: Fill<'_>) -> io::Result<()> {
        let old = fs::metadata(path).ok();
        // A rename would destroy a device or a pipe.
        if old.as_ref().is_some_and(|old| !old.is_file()) {
            return fill(&mut File::create(path)?);
        }

        // A symbolic link keeps pointing to its file.
        let target = fs::canonicalize(path).unwrap_or_else(|_| path.into());
        self.replace_via(&draft_of(&target), &target, &|file| {
            if let Some(old) = old.as_ref().filter(|_| self.access == Access::Unchanged) {
                // Some file systems have no permissions.
                let _ = file.set_permissions(old.permissions());
            }
            fill(file)
        })
    }

    /// Writes `draft` and renames it to `target`. The content must reach the disk before the name does, or a power cut
    /// could leave an empty file.
    pub(crate) fn replace_via(self, draft: &Path, target: &Path, fill: Fill<'_>) -> io::Result<()> {
        let _ = fs::remove_file(draft);
        self.create(draft, fill)?;
        let renamed = match self.durability {
            Durability::PowerCut => rename(draft, target),
            Durability::ProcessCrash => fs::rename(draft, target),
        };
        renamed.inspect_err(|_| drop(fs::remove_file(draft)))
    }
}

/// The hidden file that becomes `path`. The next write removes one that a kill left behind.
#[must_use]
pub fn draft_of(path: &Path) -> PathBuf {
    let mut name = OsString::from(".");
    name.push(path.file_name().unwrap_or_default());
    name.push(".draft");
    path.with_file_name(name)
}

/// The name of the file that a draft becomes. Any other name is returned as it is.
#[must_use]
pub(crate) fn undrafted(name: &str) -> &str {
    name.strip_prefix('.')
        .and_then(|name| name.strip_suffix(".draft"))
        .unwrap_or(name)
}

/// Replaces a file with what `fill` writes. A kill, a power cut or a full disk leaves the old content or the new.
pub fn replace(path: &Path, fill: Fill<'_>) -> io::Result<()> {
    FileWriter::DURABLE.replace(path, fill)
}

/// Renames a file or directory whose content is already on disk.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    flush_name(to)?;
    if from.parent() == to.parent() {
        Ok(())
    } else {
        flush_name(from)
    }
}

/// Removes a file.
pub fn remove_file(path: &Path) -> io::Result<()> {
    fs::remove_file(path)?;
    flush_name(path)
}

/// Removes a file or a whole directory, if it exists. It follows no symbolic link, and flushes nothing.
pub fn remove_tree(path: &Path) -> io::Result<()> {
    let is_directory = path.symlink_metadata().is_ok_and(|metadata| metadata.is_dir());
    unless_gone(if is_directory {
        fs::remove_dir_all(path)
    } else {
        fs::remove_file(path)
    })
}

/// Creates a directory and its missing parents.
pub fn create_dir_all(path: &Path) -> io::Result<()> {
    let is_missing = |directory: &&Path| !directory.as_os_str().is_empty() && !directory.exists();
    let created: Vec<&Path> = path.ancestors().take_while(is_missing).collect();
    fs::create_dir_all(path)?;
    created.into_iter().try_for_each(flush_name)
}

/// Flushes the directory entry of a path that was created, renamed or removed.
pub fn flush_name(path: &Path) -> io::Result<()> {
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty());
    match File::open(parent.unwrap_or(Path::new("."))) {
        // A directory can be writable without being readable.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Ok(()),
        directory => flush_open(&directory?),
    }
}

/// Flushes these files and directories, their names, and everything below them. Skips what does not exist, because a
/// running node may remove files meanwhile.
pub fn flush_trees(tops: &[impl AsRef<Path>]) -> io::Result<()> {
    let mut tops: Vec<&Path> = tops.iter().map(AsRef::as_ref).filter(|top| top.exists()).collect();
    let mut paths = Vec::new();
    for top in &tops {
        list_tree(top, &mut paths)?;
    }

    let send = |path: &PathBuf| unless_gone(File::open(path).and_then(|file| if_supported(send_to_drive(&file))));
    std::thread::scope(|scope| {
        let mut threads = Vec::new();
        for share in paths.chunks(paths.len().div_ceil(FLUSH_THREADS).max(1)) {
            threads.push(std::thread::Builder::new().spawn_scoped(scope, || share.iter().try_for_each(send))?);
        }
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().expect("a flush does not panic"))
    })?;

    // This also empties the drive's cache.
    tops.dedup_by_key(|top| top.parent());
    tops.into_iter().try_for_each(flush_name)
}

fn list_tree(path: &Path, found: &mut Vec<PathBuf>) -> io::Result<()> {
    let metadata = fs::metadata(path)?;
    if metadata.is_dir() {
        for entry in fs::read_dir(path)? {
            unless_gone(list_tree(&entry?.path(), found))?;
        }
    }
    // Opening a pipe would block.
    if metadata.is_dir() || metadata.is_file() {
        found.push(path.to_owned());
    }
    Ok(())
}

fn flush_open(file: &File) -> io::Result<()> {
    #[cfg(test)]
    tests::note_flush(file)?;
    if_supported(file.sync_all())
}

/// Some shared folders of virtual machines cannot flush. They must remain usable.
fn if_supported(flushed: io::Result<()>) -> io::Result<()> {
    match flushed {
        Err(error) if matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) => Ok(()),
        flushed => flushed,
    }
}

fn unless_gone(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::{files, unflushed};
    use std::{cell::RefCell, os::unix::fs::MetadataExt as _};

    thread_local! {
        /// The inodes that this thread has flushed, and how many flushes succeed.
        static FLUSHES: RefCell<Option<(Vec<u64>, usize)>> = const { RefCell::new(None) };
    }

    pub(super) fn note_flush(file: &File) -> io::Result<()> {
        FLUSHES.with_borrow_mut(|flushes| {
            let Some((inodes, allowed)) = flushes else {
                return Ok(());
            };
            inodes.push(file.metadata()?.ino());
            if inodes.len() > *allowed {
                Err(io::Error::other("the power is off"))
            } else {
                Ok(())
            }
        })
    }

    /// Runs `work` on a disk that fails after `allowed` flushes. Also returns the inodes that it tried to flush.
    pub(crate) fn with_flushes<T>(allowed: usize, work: impl FnOnce() -> T) -> (T, Vec<u64>) {
        FLUSHES.set(Some((Vec::new(), allowed)));
        (work(), FLUSHES.take().unwrap().0)
    }

    fn inode(path: &Path) -> u64 {
        path.metadata().unwrap().ino()
    }

    #[test]
    fn content_is_flushed_before_the_rename_and_the_directory_after_it() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("genesis.bin");
        for (allowed, is_ok, content) in [(0, false, "old"), (1, false, "new"), (2, true, "new")] {
            fs::write(&path, "old").unwrap();
            let (written, flushed) = with_flushes(allowed, || files::write_whole(&path, b"new"));
            assert_eq!(
                (written.is_ok(), &fs::read_to_string(&path).unwrap()[..]),
                (is_ok, content)
            );
            assert!(!is_ok || flushed == [inode(&path), inode(directory.path())]);
            assert!(!draft_of(&path).exists());
        }
        assert!(with_flushes(0, || unflushed::write_whole(&path, b"fast")).0.is_ok());
    }

    #[test]
    fn a_new_key_and_each_new_directory_above_it_are_flushed() {
        let directory = tempfile::tempdir().unwrap();
        let [top, outer, inner, key] = ["", "a", "a/b", "a/b/id.json"].map(|name| directory.path().join(name));
        let ((), flushed) = with_flushes(usize::MAX, || {
            files::make_directory(&inner).unwrap();
            files::write_keypair(&key, &solana_keypair::Keypair::new(), false).unwrap();
        });
        assert_eq!(flushed, [outer, top, key, inner].map(|path| inode(&path)));
    }

    #[test]
    fn a_tree_takes_one_full_flush_and_skips_what_is_gone() {
        let directory = tempfile::tempdir().unwrap();
        let [top, inner, file, link, gone] = ["a", "a/b", "a/b/c", "a/d", "e"].map(|name| directory.path().join(name));
        fs::create_dir_all(&inner).and_then(|()| fs::write(&file, "")).unwrap();
        std::os::unix::fs::symlink(&gone, link).unwrap();
        with_flushes(1, || flush_trees(&[&top, &gone])).0.unwrap();

        let mut found = Vec::new();
        list_tree(&top, &mut found).unwrap();
        assert_eq!(found, [file, inner, top]);
    }
}
