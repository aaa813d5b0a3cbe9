//! Whether the SVM can load a compiled program.

use super::Features;
use crate::rules::Rules;
use solana_account::ReadableAccount;
use solana_sdk_ids::{bpf_loader, bpf_loader_deprecated, bpf_loader_upgradeable, loader_v4};
use std::ops::Range;
use sundog_types::Pubkey;

/// The upgradeable loader's state, which precedes the ELF file.
const HEADER_BYTES: usize = 45;

/// Where an ELF header names the machine, and where its flags hold the SBPF version.
const MACHINE: Range<usize> = 18..20;
const FLAGS: Range<usize> = 48..52;
/// `EM_BPF`. The final SBPF v3 uses it; the draft in Agave 3.1 uses `EM_SBPF`.
const BPF: [u8; 2] = 247_u16.to_le_bytes();

/// Why a program cannot be loaded.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum LoadError {
    /// It is in the default format of current toolchains, which Agave 3.1 predates.
    #[error(
        "it is an SBPF v3 program, which the 3.1 rules cannot run; omit `--rules 3.1`, or rebuild it with \
         `cargo build-sbf --arch v0`"
    )]
    SbpfV3,
    /// The ELF loader or the bytecode verifier rejects it.
    #[error("the SVM rejects it ({0}); rebuild it with `cargo build-sbf`")]
    Rejected(String),
}

/// Loads and verifies a program as its first call would, on a chain whose genesis activates these gates.
///
/// # Errors
/// If calls to the program would fail with "Program is not deployed".
pub fn check_program(elf: &[u8], is_active: &dyn Fn(&Pubkey) -> bool) -> Result<(), LoadError> {
    let features = Features::read(&|id| is_active(id).then_some(0));
    let is_v3 = elf.get(MACHINE) == Some(&BPF) && elf.get(FLAGS) == Some(&3_u32.to_le_bytes());
    let is_too_new = is_v3 && features.rules == Rules::V3_1;
    features.engine.load(elf).map_err(|why| {
        if is_too_new {
            LoadError::SbpfV3
        } else {
            LoadError::Rejected(why)
        }
    })
}

/// Whether the SVM tries to load this owner's accounts as programs.
pub(super) fn is_loader(owner: &Pubkey) -> bool {
    [
        bpf_loader_upgradeable::ID,
        bpf_loader::ID,
        bpf_loader_deprecated::ID,
        loader_v4::ID,
    ]
    .contains(owner)
}

/// The ELF file in a loader's account.
pub(crate) fn elf_in(account: &impl ReadableAccount) -> Option<&[u8]> {
    match *account.owner() {
        bpf_loader_upgradeable::ID => account.data().get(HEADER_BYTES..),
        bpf_loader::ID | bpf_loader_deprecated::ID => Some(account.data()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use solana_rent::Rent;

    /// The SPL programs that every genesis has.
    fn bundled() -> Vec<Vec<u8>> {
        let accounts = solana_program_binaries::spl_programs(&Rent::default());
        let elf = |data: &[u8]| Some(data[data.windows(4).position(|bytes| bytes == b"\x7fELF")?..].to_vec());
        accounts
            .iter()
            .filter_map(|(_, account)| elf(solana_account::ReadableAccount::data(account)))
            .collect()
    }

    fn is_default(id: &Pubkey) -> bool {
        Rules::V4_4.gate(id).is_some_and(|gate| gate.is_default)
    }

    fn smallest() -> Vec<u8> {
        bundled().into_iter().min_by_key(Vec::len).expect("a program")
    }

    /// Every gate of a chain with the 3.1 rules.
    fn is_v3_1(gate: &Pubkey) -> bool {
        *gate != Rules::MARKER
    }

    #[test]
    fn the_bundled_programs_load() {
        let programs = bundled();
        assert!(programs.len() >= 4);
        for elf in programs {
            assert_eq!(check_program(&elf, &is_v3_1), Ok(()));
            assert_eq!(check_program(&elf, &is_default), Ok(()));
        }
    }

    #[test]
    fn an_sbpf_v3_program_is_told_from_a_truncated_one() {
        let mut elf = smallest();
        assert!(matches!(
            check_program(&elf[..elf.len() / 2], &is_v3_1),
            Err(LoadError::Rejected(_))
        ));
        elf[MACHINE].copy_from_slice(&BPF);
        elf[FLAGS].copy_from_slice(&3_u32.to_le_bytes());
        assert_eq!(check_program(&elf, &is_v3_1), Err(LoadError::SbpfV3));
    }

    #[test]
    fn a_program_with_an_invalid_instruction_is_rejected() {
        let mut elf = smallest();
        let entry = u64::from_le_bytes(*elf[24..].first_chunk().expect("a header"));
        elf[usize::try_from(entry).expect("a small file")] = 0xff;
        assert!(matches!(check_program(&elf, &is_v3_1), Err(LoadError::Rejected(why)) if why.contains("opcode")));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn a_header_without_a_body_is_rejected(rest in proptest::collection::vec(any::<u8>(), 0..200)) {
            let elf = [b"\x7fELF\x02\x01\x01".as_slice(), &rest].concat();
            prop_assert!(check_program(&elf, &is_v3_1).is_err() && check_program(&elf, &is_default).is_err());
        }
    }
}
