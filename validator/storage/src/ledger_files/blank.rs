//! An empty ledger, unpacked from an archive.
//!
//! The database flushes the disk 150 times while it creates a ledger, which would be nearly half of a localnet's start.
//! After changing the database's version or options, run this module's tests with `SUNDOG_WRITE_BLANK=1`.

use std::{fs, io, path::Path};

const ARCHIVE: &[u8] = include_bytes!("blank.tar.zst");

/// Creates an empty ledger, whole or not at all, and leaves flushing to the caller.
///
/// # Errors
/// If the directory already has files, or cannot be written.
pub fn install(ledger: &Path) -> io::Result<()> {
    let draft = ledger.with_extension("blank");
    let installed = unpack(&draft).and_then(|()| fs::rename(&draft, ledger));
    installed.inspect_err(|_| drop(fs::remove_dir_all(&draft)))
}

/// Unlike `Archive::unpack`, this gives the files the user's default permissions.
fn unpack(to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    for entry in tar::Archive::new(zstd::Decoder::new(ARCHIVE)?).entries()? {
        let mut entry = entry?;
        let path = to.join(entry.path()?);
        if entry.header().entry_type().is_dir() {
            fs::create_dir_all(path)?;
        } else {
            io::copy(&mut entry, &mut fs::File::create(path)?)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::FjallStore;
    use lsm_tree::{AbstractTree as _, Guard as _};
    use sundog_types::store::{Batch, Space, Store as _};

    /// The format version, and the names and options of all keyspaces.
    fn settings(ledger: &Path) -> (Vec<u8>, Vec<lsm_tree::KvPair>) {
        let config = lsm_tree::Config::new(ledger.join("keyspaces/0"), Default::default(), Default::default());
        let rows = config
            .open()
            .unwrap()
            .iter(u64::MAX, None)
            .map(|row| row.into_inner().unwrap())
            .collect();
        (fs::read(ledger.join("version")).unwrap(), rows)
    }

    #[test]
    fn the_archive_has_the_settings_of_a_new_ledger() {
        let directory = tempfile::tempdir().unwrap();
        let [created, unpacked] = ["created", "unpacked"].map(|name| directory.path().join(name));
        // The second open truncates the preallocated journal, and removes old manifests.
        (0..2).for_each(|_| drop(FjallStore::open(&created).unwrap()));
        if std::env::var_os("SUNDOG_WRITE_BLANK").is_some() {
            let mut tar = tar::Builder::new(Vec::new());
            tar.mode(tar::HeaderMode::Deterministic);
            tar.append_dir_all("", &created).unwrap();
            let archive = zstd::bulk::compress(&tar.into_inner().unwrap(), 19).unwrap();
            return fs::write(
                concat!(env!("CARGO_MANIFEST_DIR"), "/src/ledger_files/blank.tar.zst"),
                archive,
            )
            .unwrap();
        }

        install(&unpacked).unwrap();
        assert!(settings(&created).1.len() > Space::COUNT);
        assert!(
            settings(&unpacked) == settings(&created),
            "run this test with SUNDOG_WRITE_BLANK=1"
        );
    }

    #[test]
    fn an_unpacked_ledger_keeps_what_is_written_and_is_never_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let ledger = directory.path().join("ledger");
        install(&ledger).unwrap();
        let mut batch = Batch::default();
        batch.put(Space::Singles, &b"key"[..], &b"value"[..]);
        FjallStore::open(&ledger).unwrap().commit(&batch, true).unwrap();

        assert!(install(&ledger).is_err());
        assert!(!ledger.with_extension("blank").exists());
        let kept = FjallStore::open(&ledger).unwrap().get(Space::Singles, b"key").unwrap();
        assert_eq!(kept.as_deref(), Some(&b"value"[..]));
    }
}
