//! Whether the SVM can load a compiled program.

use super::Features;
use solana_program_runtime::solana_sbpf::{elf::Executable, verifier::RequisiteVerifier};
use std::ops::Range;

/// Where an ELF header names the machine, and where its flags hold the SBPF version.
const MACHINE: Range<usize> = 18..20;
const FLAGS: Range<usize> = 48..52;
/// `EM_BPF`. The final SBPF v3 uses it; the draft that this SVM implements uses `EM_SBPF`.
const BPF: [u8; 2] = 247_u16.to_le_bytes();

/// Why a program cannot be loaded.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum LoadError {
    /// It is in the default format of current toolchains, which Agave 3.1 predates.
    #[error(
        "it is an SBPF v3 program, which needs Agave 4; rebuild it with `cargo build-sbf --arch v0`, or with \
         ANCHOR_BUILD_SBF_ARCH=v0 for Anchor"
    )]
    SbpfV3,
    /// The ELF loader or the bytecode verifier rejects it.
    #[error("the SVM rejects it ({0}); rebuild it with `cargo build-sbf --arch v0`")]
    Rejected(String),
}

/// Loads and verifies a program as its first call would, with every feature gate active.
///
/// # Errors
/// If calls to the program would fail with "Program is not deployed".
pub fn check_program(elf: &[u8]) -> Result<(), LoadError> {
    let environment = Features::read(&|_| Some(0)).environments.program_runtime_v1;
    let loaded = Executable::load(elf, environment).map_err(|error| error.to_string());
    let verified = loaded.and_then(|program| program.verify::<RequisiteVerifier>().map_err(|error| error.to_string()));
    let is_v3 = elf.get(MACHINE) == Some(&BPF) && elf.get(FLAGS) == Some(&3_u32.to_le_bytes());
    verified.map_err(|why| if is_v3 { LoadError::SbpfV3 } else { LoadError::Rejected(why) })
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
        accounts.iter().filter_map(|(_, account)| elf(solana_account::ReadableAccount::data(account))).collect()
    }

    fn smallest() -> Vec<u8> {
        bundled().into_iter().min_by_key(Vec::len).expect("a program")
    }

    #[test]
    fn the_bundled_programs_load() {
        let programs = bundled();
        assert!(programs.len() >= 4);
        for elf in programs {
            assert_eq!(check_program(&elf), Ok(()));
        }
    }

    #[test]
    fn an_sbpf_v3_program_is_told_from_a_truncated_one() {
        let mut elf = smallest();
        assert!(matches!(check_program(&elf[..elf.len() / 2]), Err(LoadError::Rejected(_))));
        elf[MACHINE].copy_from_slice(&BPF);
        elf[FLAGS].copy_from_slice(&3_u32.to_le_bytes());
        assert_eq!(check_program(&elf), Err(LoadError::SbpfV3));
    }

    #[test]
    fn a_program_with_an_invalid_instruction_is_rejected() {
        let mut elf = smallest();
        let entry = u64::from_le_bytes(*elf[24..].first_chunk().expect("a header"));
        elf[usize::try_from(entry).expect("a small file")] = 0xff;
        assert!(matches!(check_program(&elf), Err(LoadError::Rejected(why)) if why.contains("opcode")));
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]

        #[test]
        fn a_header_without_a_body_is_rejected(rest in proptest::collection::vec(any::<u8>(), 0..200)) {
            let elf = [b"\x7fELF\x02\x01\x01".as_slice(), &rest].concat();
            prop_assert!(check_program(&elf).is_err());
        }
    }
}
