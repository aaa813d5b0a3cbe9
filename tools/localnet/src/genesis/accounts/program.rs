//! Programs from compiled files.

use super::named;
use anyhow::{anyhow, bail};
use solana_account::Account;
use solana_address::Address;
use std::path::Path;
use sundog_console::address;
use sundog_runtime::genesis::{check_program, program_accounts};
use sundog_storage::files::read_bytes;

/// What a program's data account holds about its deployment, before the code.
pub(crate) const HEADER_BYTES: usize = 45;
const PROGRAM_BYTES_MAX: u64 = (10 << 20) - HEADER_BYTES as u64;
/// Where the header of an ELF file names the processor.
const MACHINE: std::ops::Range<usize> = 18..20;
/// Where it has the position and the length of the section table.
const SECTION_TABLE_OFFSET: usize = 40;
const SECTION_COUNT: usize = 60;
const SECTION_HEADER_BYTES: u64 = 64;
/// The processors for which Solana's programs are compiled: BPF, and Solana's own kind of it.
const MACHINES: [u16; 2] = [247, 263];

/// The accounts of a program from its file, at an address; `none` can upgrade it, or an authority.
pub fn read(at: &str, file: &str, authority: &str) -> anyhow::Result<[(Address, Account); 2]> {
    let authority = upgrade_authority(authority)?;
    let elf = read_elf(&named(file))?;
    Ok(program_accounts(address(at)?, &elf, authority))
}

pub(super) fn upgrade_authority(given: &str) -> anyhow::Result<Option<Address>> {
    if given.trim() == "none" {
        Ok(None)
    } else {
        address(given).map(Some)
    }
}

fn read_elf(path: &Path) -> anyhow::Result<Vec<u8>> {
    let elf = read_bytes(path, PROGRAM_BYTES_MAX)?;
    if let Err(why) = check(&elf) {
        bail!("{} is not a compiled Solana program: {why}", path.display());
    }
    Ok(elf)
}

/// Reads a file that a build may still be writing. Fails unless it is complete and the SVM loads it.
pub(crate) fn read_finished(path: &Path, is_active: &dyn Fn(&Address) -> bool) -> anyhow::Result<Vec<u8>> {
    let elf = read_elf(path)?;
    if section_table_end(&elf).is_none_or(|end| end > elf.len() as u64) {
        bail!("{} is incomplete; rebuild it", path.display());
    }
    check_program(&elf, is_active).map_err(|why| anyhow!("{} cannot be loaded: {why}", path.display()))?;
    Ok(elf)
}

/// Linkers put this table last. The loader of SBPF v3 ignores it, and so accepts a truncated file.
fn section_table_end(elf: &[u8]) -> Option<u64> {
    let offset = u64::from_le_bytes(*elf.get(SECTION_TABLE_OFFSET..)?.first_chunk()?);
    let count = u16::from_le_bytes(*elf.get(SECTION_COUNT..)?.first_chunk()?);
    offset.checked_add(u64::from(count) * SECTION_HEADER_BYTES)
}

/// Fails if the SVM cannot load the program in a file, so that every call to it would fail.
pub(crate) fn check_loads(file: &str, is_active: &dyn Fn(&Address) -> bool) -> anyhow::Result<()> {
    let path = named(file);
    let elf = read_bytes(&path, PROGRAM_BYTES_MAX)?;
    check_program(&elf, is_active).map_err(|why| anyhow!("{} cannot be loaded: {why}", path.display()))
}

/// Whether a file is a program for Solana's machine.
pub fn check(elf: &[u8]) -> Result<(), &'static str> {
    const BUILD: &str = "pass the .so file that `cargo build-sbf` or `anchor build` writes to target/deploy";
    const BUILD_HERE: &str = "it is a native library; pass the .so file that `cargo build-sbf` writes to target/deploy";
    match elf {
        [] => Err("it is empty; rebuild it"),
        [0x7F, b'E', b'L', b'F', 2, 1, ..] if elf.len() > MACHINE.end => {
            let machine = u16::from_le_bytes([elf[MACHINE.start], elf[MACHINE.start + 1]]);
            if MACHINES.contains(&machine) {
                Ok(())
            } else {
                Err(BUILD_HERE)
            }
        }
        _ => Err(BUILD),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_is_no_program_is_refused_with_where_to_find_one() {
        let header = |machine: u16| {
            let mut elf = vec![0x7F, b'E', b'L', b'F', 2, 1, 1];
            elf.resize(64, 0);
            elf[MACHINE].copy_from_slice(&machine.to_le_bytes());
            elf
        };
        assert!(MACHINES.iter().all(|machine| check(&header(*machine)).is_ok()));
        for (file, says) in [
            (Vec::new(), "empty"),
            (header(62), "a native library"),
            (b"version https://git-lfs".to_vec(), "target/deploy"),
            (header(247)[..19].to_vec(), "target/deploy"),
        ] {
            assert!(check(&file).is_err_and(|why| why.contains(says)), "{says}");
        }
    }
}
