//! Packs a bank into an archive, and unpacks archives.

pub use super::genesis::{pack_genesis, unpack_genesis};

use super::{
    Name, append,
    root::{self, Root},
};
use crate::disk;
use std::{
    fs::{self, File},
    io::{self, Read, Write as _},
    path::Path,
};
use sundog_runtime::{
    Bank,
    snapshot::{self, Import, PART_BYTES, Parts, SnapshotError, Subtotal, VERSION, VERSION_FILE, files},
};

/// Files in an archive begin at multiples of this, and two empty blocks end it.
const TAR_BLOCK: u64 = 512;

/// An archive that has no name yet.
const UNNAMED: &str = "archive.part";

/// Packs a bank's accounts into the parts of a root, and all of it into an archive in a directory. Others see the
/// archive once it is published.
pub fn pack(bank: &Bank, root: &Root, directory: &Path) -> Result<(Name, Vec<Subtotal>), SnapshotError> {
    root.make()?;
    let mut subtotals = Vec::new();
    let accounts = snapshot::write_parts(bank, PART_BYTES, &mut |subtotal, part| {
        fs::write(root.part(subtotals.len()), root::compress(part)?)?;
        subtotals.push(subtotal);
        Ok(())
    })?;
    let Parts {
        bank: fields,
        statuses,
        hash,
    } = bank.read(|bank| snapshot::parts(bank, &accounts))?;
    let slot = bank.slot().get();
    let [bank_file, status_file, accounts_file] = files(slot);
    let mut tar = tar::Builder::new(Vec::new());
    append(&mut tar, VERSION_FILE, VERSION.as_bytes(), VERSION.len() as u64)?;
    append(&mut tar, &bank_file, &fields[..], fields.len() as u64)?;
    append(&mut tar, &status_file, &statuses[..], statuses.len() as u64)?;
    append(&mut tar, &accounts_file, io::empty(), accounts.bytes)?;
    // Frames of zstd in a row read as one, so the parts need not be compressed again.
    let mut archive = File::create(directory.join(UNNAMED))?;
    archive.write_all(&root::compress(tar.get_ref())?)?;
    for index in 0..subtotals.len() {
        io::copy(&mut File::open(root.part(index))?, &mut archive)?;
    }
    let zeros = accounts.bytes.next_multiple_of(TAR_BLOCK) - accounts.bytes + 2 * TAR_BLOCK;
    archive.write_all(&root::compress(&vec![0; zeros as usize])?)?;
    disk::flush_trees(&Vec::from_iter((0..subtotals.len()).map(|index| root.part(index))))?;
    Ok((Name { slot, hash }, subtotals))
}

/// Gives the archive that was packed last its name.
pub fn publish(name: &Name, directory: &Path) -> io::Result<()> {
    let unnamed = directory.join(UNNAMED);
    disk::flush_trees(&[&unnamed])?;
    disk::rename(&unnamed, &directory.join(name.to_string()))
}

/// Hands the files of a compressed archive to an import.
pub fn unpack(mut archive: impl Read, into: &mut Import) -> Result<(), SnapshotError> {
    unpack_dyn(&mut archive, into)
}

/// A generic function would be compiled in its callers, which are not optimized.
fn unpack_dyn(archive: &mut dyn Read, into: &mut Import) -> Result<(), SnapshotError> {
    let mut tar = tar::Archive::new(zstd::Decoder::new(archive)?);
    for entry in tar.entries()? {
        let mut entry = entry?;
        if !entry.header().entry_type().is_file() {
            continue;
        }
        let (name, length) = (entry.path()?.to_string_lossy().into_owned(), entry.size());
        into.file(&name, &mut entry, length)?;
    }
    Ok(())
}
