//! Packs a bank into an archive, and unpacks archives.

use super::Name;
use bzip2::{Compression, bufread::BzDecoder, write::BzEncoder};
use std::{
    fs::{self, File},
    io::{self, BufReader, BufWriter, Read, Seek as _, Write as _},
    path::Path,
};
use sundog_runtime::{
    Bank,
    genesis::MAX_GENESIS_BYTES,
    snapshot::{Import, Parts, SnapshotError, VERSION, VERSION_FILE, files},
};

/// The name of the genesis in its archive.
const GENESIS: &str = "genesis.bin";
/// The fastest of the usual levels: an archive lives for a minute.
const ZSTD_LEVEL: i32 = 1;

/// An archive that has no name yet.
const UNNAMED: &str = "archive.part";

/// Packs a bank into a directory. Others see the archive once it is published.
pub fn pack(bank: &Bank, directory: &Path) -> Result<Name, SnapshotError> {
    fs::create_dir_all(directory)?;
    let accounts = directory.join("accounts.part");
    let packed = pack_into(bank, &accounts, &directory.join(UNNAMED));
    let _ = fs::remove_file(&accounts);
    packed
}

/// Gives the archive that was packed last its name.
pub fn publish(name: &Name, directory: &Path) -> io::Result<()> {
    fs::rename(directory.join(UNNAMED), directory.join(name.to_string()))
}

fn pack_into(bank: &Bank, accounts: &Path, archive: &Path) -> Result<Name, SnapshotError> {
    let mut file = File::options().create(true).truncate(true).read(true).write(true).open(accounts)?;
    let mut buffered = BufWriter::new(&mut file);
    let part = bank.write_accounts(&mut buffered)?;
    buffered.flush()?;
    drop(buffered);
    file.rewind()?;
    let Parts { bank: fields, statuses, hash } = bank.snapshot_parts(&part);
    let slot = bank.slot().get();
    let [bank_file, status_file, accounts_file] = files(slot);
    let mut tar = tar::Builder::new(zstd::Encoder::new(File::create(archive)?, ZSTD_LEVEL)?);
    append(&mut tar, VERSION_FILE, VERSION.as_bytes(), VERSION.len() as u64)?;
    append(&mut tar, &bank_file, &fields[..], fields.len() as u64)?;
    append(&mut tar, &status_file, &statuses[..], statuses.len() as u64)?;
    append(&mut tar, &accounts_file, BufReader::new(file), part.bytes)?;
    tar.into_inner()?.finish()?;
    Ok(Name { slot, hash })
}

fn append(tar: &mut tar::Builder<impl io::Write>, name: &str, content: impl Read, length: u64) -> io::Result<()> {
    let mut header = tar::Header::new_gnu();
    header.set_size(length);
    header.set_mode(0o644);
    tar.append_data(&mut header, name, content)
}

/// Hands the files of a compressed archive to an import.
pub fn unpack(archive: impl Read, into: &mut Import) -> Result<(), SnapshotError> {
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

/// A genesis as the archive that nodes fetch.
pub fn pack_genesis(genesis: &[u8]) -> io::Result<Vec<u8>> {
    let mut tar = tar::Builder::new(BzEncoder::new(Vec::new(), Compression::fast()));
    append(&mut tar, GENESIS, genesis, genesis.len() as u64)?;
    tar.into_inner()?.finish()
}

/// The genesis in such an archive.
pub fn unpack_genesis(archive: &[u8]) -> io::Result<Vec<u8>> {
    let mut tar = tar::Archive::new(BzDecoder::new(archive));
    for entry in tar.entries()? {
        let entry = entry?;
        if *entry.path()? == *Path::new(GENESIS) {
            let mut genesis = Vec::new();
            entry.take(MAX_GENESIS_BYTES as u64 + 1).read_to_end(&mut genesis)?;
            return Ok(genesis);
        }
    }
    Err(io::Error::new(io::ErrorKind::InvalidData, "there is no genesis.bin in it"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_genesis_comes_out_of_its_archive_as_it_went_in() {
        let genesis: Vec<u8> = (0..100_000_u32).flat_map(u32::to_le_bytes).collect();
        let packed = pack_genesis(&genesis).expect("memory");
        assert_eq!(unpack_genesis(&packed).expect("it is whole"), genesis);
        assert!(unpack_genesis(&packed[..packed.len() / 2]).is_err());
        let mut other = tar::Builder::new(BzEncoder::new(Vec::new(), Compression::fast()));
        append(&mut other, "rocksdb/CURRENT", &b"x"[..], 1).expect("memory");
        let other = other.into_inner().and_then(BzEncoder::finish).expect("memory");
        assert!(unpack_genesis(&other).is_err_and(|error| error.to_string().contains("no genesis.bin")));
    }
}
