//! Packs and unpacks `genesis.tar.bz2`, the form in which nodes fetch a genesis.

use super::append;
use bzip2::{Compression, bufread::BzDecoder, write::BzEncoder};
use std::{
    io::{self, Read as _},
    path::Path,
};
use sundog_runtime::genesis::MAX_GENESIS_BYTES;

/// The name of the genesis in its archive.
const GENESIS: &str = "genesis.bin";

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
    Err(io::Error::new(
        io::ErrorKind::InvalidData,
        "there is no genesis.bin in it",
    ))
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
