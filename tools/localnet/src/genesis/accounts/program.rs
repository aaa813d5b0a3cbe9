//! Programs from compiled files.

use super::{address, named};
use anyhow::{anyhow, bail};
use solana_account::Account;
use solana_address::Address;
use sundog_runtime::genesis::{check_program_for, program_accounts};
use sundog_storage::files::read_bytes;

/// The largest program: its account also holds 45 bytes about its deployment.
const PROGRAM_BYTES_MAX: u64 = (10 << 20) - 45;
/// Where the header of an ELF file names the processor.
const MACHINE: std::ops::Range<usize> = 18..20;
/// The processors for which Solana's programs are compiled: BPF, and Solana's own kind of it.
const MACHINES: [u16; 2] = [247, 263];

/// The accounts of a program from its file, at an address; `none` can upgrade it, or an authority.
pub fn read(at: &str, file: &str, authority: &str) -> anyhow::Result<[(Address, Account); 2]> {
    let authority = if authority.trim() == "none" { None } else { Some(address(authority)?) };
    let path = named(file);
    let elf = read_bytes(&path, PROGRAM_BYTES_MAX)?;
    if let Err(why) = check(&elf) {
        bail!("{} is not a compiled Solana program: {why}", path.display());
    }
    Ok(program_accounts(address(at)?, &elf, authority))
}

/// Fails if the SVM cannot load the program in a file, so that every call to it would fail.
pub fn check_loads(file: &str, is_active: &dyn Fn(&Address) -> bool) -> anyhow::Result<()> {
    let path = named(file);
    let elf = read_bytes(&path, PROGRAM_BYTES_MAX)?;
    check_program_for(&elf, is_active).map_err(|why| anyhow!("{} cannot be loaded: {why}", path.display()))
}

/// Whether a file is a program for Solana's machine.
pub fn check(elf: &[u8]) -> Result<(), &'static str> {
    const BUILD: &str = "pass the .so file that `cargo build-sbf` or `anchor build` writes to target/deploy";
    const BUILD_HERE: &str = "it is a native library; pass the .so file that `cargo build-sbf` writes to target/deploy";
    match elf {
        [] => Err("it is empty; rebuild it"),
        [0x7F, b'E', b'L', b'F', 2, 1, ..] if elf.len() > MACHINE.end => {
            let machine = u16::from_le_bytes([elf[MACHINE.start], elf[MACHINE.start + 1]]);
            if MACHINES.contains(&machine) { Ok(()) } else { Err(BUILD_HERE) }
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
