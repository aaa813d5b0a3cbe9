//! The tower's file. It is replaced as a whole, and is on disk before the vote that it promises is sent.

use crate::{
    disk::{self, Access, FileWriter},
    durability::Durability,
};
use std::{
    fs::{self, File},
    io::{self, Write as _},
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};
use sundog_os::kernel::flush::send_to_drive;
use sundog_types::Pubkey;

/// A tower has a few kilobytes. Alpenglow's vote history grows while nothing is finalized, but never to this size.
pub const BYTES_MAX: u64 = 32 << 20;
/// A write within one page is not cut short when the process dies.
const PAGE_BYTES: usize = 4_096;

/// Where a node's tower is kept: `tower-1_9-<identity>.bin` in the ledger directory (protocol/tower.md#casting).
#[derive(Clone, Debug)]
pub struct TowerFile {
    path: PathBuf,
    durability: Durability,
}

impl TowerFile {
    /// The file of an identity in a directory.
    pub fn new(directory: &Path, identity: &Pubkey) -> Self {
        Self {
            path: directory.join(format!("tower-1_9-{identity}.bin")),
            durability: Durability::PowerCut,
        }
    }

    /// The same file, saved with another level of durability.
    #[must_use]
    pub fn with_durability(self, durability: Durability) -> Self {
        Self { durability, ..self }
    }

    /// The tower files in a directory, with the identities in their names.
    pub fn in_directory(directory: &Path) -> io::Result<Vec<(String, PathBuf)>> {
        let identity = |name: &str| Some(name.strip_prefix("tower-1_9-")?.strip_suffix(".bin")?.to_owned());
        let named = |path: PathBuf| Some((identity(path.file_name()?.to_str()?)?, path));
        let paths = fs::read_dir(directory)?
            .map(|entry| Ok(entry?.path()))
            .collect::<io::Result<Vec<_>>>()?;
        Ok(paths.into_iter().filter_map(named).collect())
    }

    /// The identities of the other tower files in the same directory.
    pub fn neighbours(&self) -> Vec<String> {
        let files = self
            .path
            .parent()
            .and_then(|directory| Self::in_directory(directory).ok());
        let others = files.into_iter().flatten().filter(|(_, path)| *path != self.path);
        others.map(|(identity, _)| identity).collect()
    }

    /// The file's content, if it exists.
    ///
    /// # Errors
    /// If the file is there but cannot be read.
    pub fn load(&self) -> io::Result<Option<Vec<u8>>> {
        let path = self.path.display();
        let named = |error: io::Error| {
            let advice = match error.kind() {
                io::ErrorKind::PermissionDenied => "give the current user read access",
                _ => "check its disk, or restore the newest copy",
            };
            io::Error::new(
                error.kind(),
                format!("the tower file {path} cannot be read ({error}); {advice}"),
            )
        };
        match fs::metadata(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(named(error)),
            Ok(meta) if meta.len() > BYTES_MAX => {
                let bytes = meta.len();
                Err(io::Error::other(format!(
                    "{path} is not a tower: it has {bytes} bytes; restore the newest copy"
                )))
            }
            Ok(_) => fs::read(&self.path).map(Some).map_err(named),
        }
    }

    /// Replaces the file durably: writes a new one beside it, syncs that, renames it over the old one, and syncs the
    /// directory. With [`Durability::ProcessCrash`], a small file that keeps its length is overwritten instead.
    ///
    /// # Errors
    /// If any of these steps fails. The file then holds either the old content or the new one, whole.
    pub fn save(&self, bytes: &[u8]) -> io::Result<()> {
        let named =
            |error: io::Error| io::Error::new(error.kind(), format!("the tower file {}: {error}", self.path.display()));
        self.replace(bytes).map_err(named)
    }

    /// Renames the file, if it exists, so that the node does not find it.
    ///
    /// # Errors
    /// If the system refuses.
    pub fn move_aside(&self) -> io::Result<()> {
        if self.path.exists() {
            disk::rename(&self.path, &self.path.with_extension("lost"))
        } else {
            Ok(())
        }
    }

    /// Waits until the file, if it exists, is on disk, even if saving does not wait for that.
    ///
    /// # Errors
    /// If the disk fails.
    pub fn sync(&self) -> io::Result<()> {
        match File::open(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            file => send_to_drive(&file?).and_then(|()| disk::flush_name(&self.path)),
        }
    }

    fn replace(&self, bytes: &[u8]) -> io::Result<()> {
        // A rename over a file makes ext4 write the new one to disk at once, which is most of the cost of a vote.
        if self.durability == Durability::ProcessCrash
            && bytes.len() <= PAGE_BYTES
            && let Ok(file) = File::options().write(true).open(&self.path)
            && file.metadata()?.len() == bytes.len() as u64
        {
            return file.write_all_at(bytes, 0);
        }
        let writer = FileWriter {
            access: Access::Unchanged,
            durability: self.durability,
        };
        writer.replace_via(&self.path.with_extension("bin.new"), &self.path, &|file| {
            file.write_all(bytes)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_saved_is_loaded_and_replaced_whole() {
        let directory = tempfile::tempdir().expect("a directory");
        let file = TowerFile::new(directory.path(), &Pubkey::new_from_array([1; 32]));
        assert_eq!(file.load().expect("no file is no error"), None);
        file.save(b"first, and longer").expect("saved");
        file.save(b"second").expect("saved");
        assert_eq!(file.load().expect("loaded"), Some(b"second".to_vec()));
    }

    #[test]
    fn a_tower_is_overwritten_only_if_that_is_as_safe_as_its_durability_asks() {
        use std::os::unix::fs::MetadataExt as _;
        let directory = tempfile::tempdir().expect("a directory");
        let file = TowerFile::new(directory.path(), &Pubkey::new_from_array([1; 32]));
        let inode = || file.path.metadata().expect("it exists").ino();
        for (durability, before, after, in_place) in [
            (Durability::ProcessCrash, 2_319, 2_319, true),
            (Durability::ProcessCrash, 2_319, 2_307, false),
            (Durability::ProcessCrash, PAGE_BYTES + 1, PAGE_BYTES + 1, false),
            (Durability::PowerCut, 2_319, 2_319, false),
        ] {
            let file = file.clone().with_durability(durability);
            file.save(&vec![1; before]).expect("saved");
            let first = inode();
            file.save(&vec![2; after]).expect("saved");
            assert_eq!(
                (file.load().expect("loaded"), inode() == first),
                (Some(vec![2; after]), in_place)
            );
        }
    }

    #[test]
    fn what_a_crash_left_beside_it_is_never_read_and_gives_way() {
        let directory = tempfile::tempdir().expect("a directory");
        let file = TowerFile::new(directory.path(), &Pubkey::new_from_array([1; 32]));
        let beside = file.path.with_extension("bin.new");
        fs::write(&beside, b"half a tow").expect("written");
        assert_eq!(file.load().expect("no file is no error"), None);
        file.save(b"whole").expect("saved");
        assert_eq!(file.load().expect("loaded"), Some(b"whole".to_vec()));
        assert!(!beside.exists());
    }

    #[test]
    fn a_write_that_fails_names_the_file_and_leaves_the_old_one() {
        let directory = tempfile::tempdir().expect("a directory");
        let file = TowerFile::new(directory.path(), &Pubkey::new_from_array([1; 32]));
        file.save(b"old").expect("saved");
        // A directory in the way of the new file stands in for a full disk.
        fs::create_dir(file.path.with_extension("bin.new")).expect("made");
        let error = file.save(b"new").unwrap_err().to_string();
        assert!(error.contains("tower-1_9-"), "{error}");
        assert_eq!(file.load().expect("loaded"), Some(b"old".to_vec()));
    }

    #[test]
    fn files_of_other_identities_beside_it_are_named() {
        let directory = tempfile::tempdir().expect("a directory");
        let [own, other] = [1, 2].map(|byte| Pubkey::new_from_array([byte; 32]));
        let file = TowerFile::new(directory.path(), &own);
        file.save(b"own").expect("saved");
        assert_eq!(file.neighbours(), [""; 0]);
        TowerFile::new(directory.path(), &other).save(b"other").expect("saved");
        assert_eq!(file.neighbours(), [other.to_string()]);
    }

    #[test]
    fn a_file_that_is_no_tower_is_refused() {
        let directory = tempfile::tempdir().expect("a directory");
        let file = TowerFile::new(directory.path(), &Pubkey::new_from_array([1; 32]));
        file.save(&vec![0; BYTES_MAX as usize + 1]).expect("saved");
        assert!(file.load().is_err());
    }
}
