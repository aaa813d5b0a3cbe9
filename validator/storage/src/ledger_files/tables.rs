//! The tables of a keyspace: sorted files that never change. A manifest lists them with their checksums, and the file
//! `current` holds the manifest's own checksum. The database checks blocks of tables when it reads them. It does not
//! check the manifest, or whether a file is the one that is listed, and it removes tables that the manifest does not
//! list.

use super::{Damage, Problem, entries};
use std::{
    fs::{self, File},
    io::{Cursor, Read as _},
    path::Path,
};
use sundog_types::read::{ReadError, Reader};
use xxhash_rust::xxh3::{Xxh3Default, xxh3_128};

/// The file that names the current manifest.
pub(crate) const CURRENT: &str = "current";
/// The directory of the tables.
const TABLES: &str = "tables";
/// Bytes that are read at once.
const PIECE_BYTES: usize = 1 << 18;

/// Whether a keyspace has tables, listed or not.
pub(crate) fn has_some(keyspace: &Path) -> Result<bool, Problem> {
    Ok(!entries(&keyspace.join(TABLES))?.is_empty())
}

/// Checks the manifest, that all tables are there, and the content of as many of them as `room` bytes allow.
///
/// # Errors
/// If something is missing or changed.
pub(crate) fn check(keyspace: &Path, room: &mut u64) -> Result<(), Problem> {
    let current = super::read(&keyspace.join(CURRENT))?;
    let changed = |path: &Path| Problem::from(Damage::Changed(path.into()));
    let (number, sum) = named(&current).ok_or_else(|| changed(&keyspace.join(CURRENT)))?;
    let path = keyspace.join(format!("v{number}"));
    let manifest = super::read(&path)?;
    if xxh3_128(&manifest) != sum {
        return Err(changed(&path));
    }
    let tables = listed(&manifest).ok_or_else(|| changed(&path))?;
    let directory = keyspace.join(TABLES);
    for entry in entries(&directory)? {
        // The database would end the program if it found a directory here.
        if entry.parse::<u64>().is_err() || directory.join(&entry).is_dir() {
            return Err(Problem::Stranger(directory.join(entry)));
        }
    }
    for (number, sum) in tables {
        let path = directory.join(number.to_string());
        let bytes = fs::metadata(&path).map_err(Problem::at(&path))?.len();
        if let Some(left) = room.checked_sub(bytes) {
            *room = left;
            if checksum(&path).map_err(Problem::at(&path))? != sum {
                return Err(changed(&path));
            }
        }
    }
    Ok(())
}

/// The number of the current manifest, and its checksum.
fn named(current: &[u8]) -> Option<(u64, u128)> {
    let mut bytes = Reader::new(current);
    let named = (bytes.u64().ok()?, u128::from_le_bytes(bytes.array().ok()?));
    (bytes.rest() == [0]).then_some(named)
}

/// The tables in a manifest: levels of runs of tables.
fn listed(manifest: &[u8]) -> Option<Vec<(u64, u128)>> {
    let archive = sfa::Reader::from_reader(&mut Cursor::new(manifest)).ok()?;
    let section = archive.toc().section(b"tables")?;
    read_tables(manifest.get(usize::try_from(section.pos()).ok()?..)?).ok()
}

fn read_tables(section: &[u8]) -> Result<Vec<(u64, u128)>, ReadError> {
    let mut bytes = Reader::new(section);
    let mut tables = Vec::new();
    for _ in 0..bytes.u8()? {
        for _ in 0..bytes.u8()? {
            for _ in 0..bytes.u32()? {
                let (number, _kind) = (bytes.u64()?, bytes.u8()?);
                tables.push((number, u128::from_le_bytes(bytes.array()?)));
                let _sequence = bytes.u64()?;
            }
        }
    }
    Ok(tables)
}

fn checksum(path: &Path) -> std::io::Result<u128> {
    let (mut file, mut sum) = (File::open(path)?, Xxh3Default::new());
    let mut piece = vec![0; PIECE_BYTES];
    loop {
        match file.read(&mut piece)? {
            0 => return Ok(sum.digest128()),
            length => sum.update(&piece[..length]),
        }
    }
}
