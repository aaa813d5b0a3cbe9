//! Finds the code in a program's ELF file.

use object::{LittleEndian, Object as _, ObjectSection as _, read::elf::ElfFile64};

/// The first SBPF version whose loader reads segments instead of sections.
const SEGMENTS_VERSION: u32 = 3;
const FLAGS_OFFSET: usize = 48;
const CODE_ADDRESS: u64 = 1 << 32;

pub(crate) type Elf<'a> = ElfFile64<'a, LittleEndian>;

/// Why a file gives no symbols. The text follows the file's name.
#[derive(Debug, thiserror::Error)]
pub enum ElfError {
    #[error("is not a valid ELF file ({0})")]
    Malformed(object::Error),
    #[error("has no code to compare")]
    NoCode,
}

pub(crate) fn parse(bytes: &[u8]) -> Result<Elf<'_>, ElfError> {
    Elf::parse(bytes).map_err(ElfError::Malformed)
}

/// The address of the code as symbols count it, and the code before relocation.
pub(crate) fn code(bytes: &[u8]) -> Result<(u64, &[u8]), ElfError> {
    if let Some(code) = code_segment(bytes).filter(|code| !code.is_empty()) {
        return Ok((CODE_ADDRESS, code));
    }
    let file = parse(bytes)?;
    let text = file.section_by_name(".text").ok_or(ElfError::NoCode)?;
    match text.data().map_err(ElfError::Malformed)? {
        // `objcopy --only-keep-debug` leaves this, and then nothing shows which build the file belongs to.
        [] => Err(ElfError::NoCode),
        code => Ok((text.address(), code)),
    }
}

/// A deployed v3 program need not have valid section headers, so this does not read them.
fn code_segment(bytes: &[u8]) -> Option<&[u8]> {
    use object::read::elf::{FileHeader as _, ProgramHeader as _};

    if u32::from_le_bytes(*bytes.get(FLAGS_OFFSET..)?.first_chunk()?) < SEGMENTS_VERSION {
        return None;
    }
    let header = object::elf::FileHeader64::<LittleEndian>::parse(bytes).ok()?;
    let mut segments = header.program_headers(LittleEndian, bytes).ok()?.iter();
    segments
        .find(|segment| segment.p_vaddr(LittleEndian) == CODE_ADDRESS)?
        .data(LittleEndian, bytes)
        .ok()
}
