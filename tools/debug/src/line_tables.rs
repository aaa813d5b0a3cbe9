//! Reads a build's debug information, without the parts that its linker has made wrong.

use crate::elf::ElfError;
use gimli::{Dwarf, EndianRcSlice, LittleEndian, Relocate, RelocateReader, SectionId};
use std::{ops::Range, rc::Rc};

/// How many sequences of rows are compared with the code. A faulty linker damages all of them.
const SAMPLED_MAX: usize = 64;
/// DWARF's address for code that does not exist.
const TOMBSTONE: u64 = u64::MAX;

type Bytes = EndianRcSlice<LittleEndian>;
type Reader = RelocateReader<Bytes, Discarded>;

/// What a build says about its source lines.
pub(crate) enum LineTables {
    Absent,
    /// They do not describe the code. Platform tools before v1.51 relocate each address as if it were an instruction,
    /// which also overwrites the data behind it, so the damage cannot be undone.
    Corrupt,
    Sound(addr2line::Context<Reader>),
}

/// Hides the functions that the linker discarded. It leaves them at address 0, where they overlap the code before v3.
#[derive(Clone, Debug)]
pub(crate) enum Discarded {
    Nowhere,
    /// Everywhere in a section but in these ranges of it, which are in order.
    Outside(Rc<[Range<usize>]>),
}

impl Relocate for Discarded {
    fn relocate_address(&self, offset: usize, address: u64) -> gimli::Result<u64> {
        let (Self::Outside(ranges), 0) = (self, address) else {
            return Ok(address);
        };
        let nearest = ranges.get(ranges.partition_point(|range| range.end <= offset));
        Ok(if nearest.is_some_and(|range| range.contains(&offset)) {
            0
        } else {
            TOMBSTONE
        })
    }

    fn relocate_offset(&self, _: usize, value: usize) -> gimli::Result<usize> {
        Ok(value)
    }
}

impl LineTables {
    /// `section` gives the bytes under a name, which are empty if there is no such section. `code` has the code's addresses.
    pub(crate) fn read<'a>(
        section: &dyn Fn(&str) -> Result<&'a [u8], ElfError>,
        code: &Range<u64>,
    ) -> Result<Self, ElfError> {
        if section(SectionId::DebugLine.name())?.is_empty() {
            return Ok(Self::Absent);
        }
        let load = |id: SectionId| section(id.name()).map(|data| Bytes::new(data.into(), LittleEndian));
        let reader = |id, discarded| load(id).map(|bytes| Reader::new(bytes, discarded));
        let mut dwarf = Dwarf::load(|id| reader(id, Discarded::Nowhere))?;

        if code.start > 0 {
            let Ok(roots) = unit_roots(&dwarf) else {
                return Ok(Self::Corrupt);
            };
            dwarf.debug_info = reader(SectionId::DebugInfo, Discarded::Outside(roots.into()))?.into();
            dwarf.debug_line = reader(SectionId::DebugLine, Discarded::Outside(Rc::default()))?.into();
            dwarf.debug_addr = reader(SectionId::DebugAddr, Discarded::Outside(Rc::default()))?.into();
        }

        let sample = Sample::of(&dwarf, code);
        if sample.inside + sample.stray == 0 {
            return Ok(Self::Absent);
        }
        if sample.inside <= sample.stray {
            return Ok(Self::Corrupt);
        }
        Ok(addr2line::Context::from_dwarf(dwarf).map_or(Self::Corrupt, Self::Sound))
    }
}

/// Where each unit describes itself. An address of 0 is valid there, as the base of the unit's lists of ranges.
fn unit_roots(dwarf: &Dwarf<Reader>) -> gimli::Result<Vec<Range<usize>>> {
    let mut roots = Vec::new();
    let mut headers = dwarf.units();
    while let Some(header) = headers.next()? {
        let Some(start) = header.debug_info_offset() else {
            continue;
        };
        let abbreviations = dwarf.abbreviations(&header)?;
        let mut entries = header.entries_raw(&abbreviations, None)?;
        if let Some(root) = entries.read_abbreviation()? {
            entries.skip_attributes(root.attributes())?;
        }
        roots.push(start.0..start.0 + entries.next_offset().0);
    }
    Ok(roots)
}

/// How many of the first sequences of rows start in the code, and how many start elsewhere or cannot be read.
#[derive(Default)]
struct Sample {
    inside: usize,
    stray: usize,
}

impl Sample {
    fn of(dwarf: &Dwarf<Reader>, code: &Range<u64>) -> Self {
        let mut sample = Self::default();
        let mut headers = dwarf.units();
        while !sample.is_full()
            && let Some(header) = headers.next().transpose()
        {
            let added = header.and_then(|header| sample.add(dwarf.unit(header)?, code));
            sample.stray += usize::from(added.is_err());
        }
        sample
    }

    fn add(&mut self, unit: gimli::Unit<Reader>, code: &Range<u64>) -> gimli::Result<()> {
        let Some(program) = unit.line_program else {
            return Ok(());
        };
        let mut rows = program.rows();
        let mut is_first = true;
        while !self.is_full()
            && let Some((_, row)) = rows.next_row()?
        {
            if is_first && code.contains(&row.address()) {
                self.inside += 1;
            } else if is_first {
                self.stray += 1;
            }
            is_first = row.end_sequence();
        }
        Ok(())
    }

    const fn is_full(&self) -> bool {
        self.inside + self.stray >= SAMPLED_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CODE: Range<u64> = 0x120..0x1000;

    /// A unit with a base address, a list of ranges and a line table; and a function with a name, an address and a size.
    const ABBREVIATIONS: &[u8] = &[
        1, 0x11, 1, 0x11, 0x01, 0x55, 0x17, 0x10, 0x17, 0, 0, 2, 0x2e, 0, 0x03, 0x08, 0x11, 0x01, 0x12, 0x06, 0, 0, 0,
    ];

    fn with_length(body: &[u8]) -> Vec<u8> {
        [&(body.len() as u32).to_le_bytes(), body].concat()
    }

    /// Reads DWARF 4 for functions of one line each, given by their name, address, size and line.
    fn tables(functions: &[(&str, u64, u16, u8)]) -> LineTables {
        let mut info = [&[4, 0, 0, 0, 0, 0, 8, 1][..], &[0; 16]].concat();
        let header = b"\x01\x01\x01\xfb\x0e\x0d\0\x01\x01\x01\x01\0\0\0\x01\0\0\x01\0lib.rs\0\0\0\0\0";
        let mut lines = [&[4, 0][..], &with_length(header)].concat();
        for (name, address, size, line) in functions {
            let (address, size) = (address.to_le_bytes(), size.to_le_bytes());
            info.extend([&[2][..], name.as_bytes(), &[0], &address, &size, &[0, 0]].concat());
            lines.extend([&[0, 9, 2][..], &address, &[3, line - 1, 1, 9], &size, &[0, 1, 1]].concat());
        }
        info.push(0);

        let (info, lines) = (with_length(&info), with_length(&lines));
        let ranges = [CODE.start, CODE.end, 0, 0].map(u64::to_le_bytes).concat();
        let section = |name: &str| {
            Ok(match name {
                ".debug_abbrev" => ABBREVIATIONS,
                ".debug_info" => &info[..],
                ".debug_line" => &lines[..],
                ".debug_ranges" => &ranges[..],
                _ => &[],
            })
        };
        LineTables::read(&section, &CODE).unwrap()
    }

    fn place(tables: &LineTables, address: u64) -> Option<(String, u32)> {
        let LineTables::Sound(context) = tables else {
            panic!("the tables are not used")
        };
        let frame = context.find_frames(address).skip_all_loads().unwrap().next().unwrap()?;
        Some((frame.function?.raw_name().unwrap().into_owned(), frame.location?.line?))
    }

    #[test]
    fn discarded_functions_do_not_hide_the_code_that_they_overlap() {
        let tables = tables(&[("gone", 0, 0x400, 7), ("lost", 0, 0x300, 8), ("kept", 0x120, 0x80, 42)]);
        assert_eq!(
            [0x160, 0x200].map(|address| place(&tables, address)),
            [Some(("kept".to_owned(), 42)), None]
        );
    }

    #[test]
    fn tables_are_corrupt_unless_most_of_them_describe_the_code() {
        let (sound, shifted) = (("a", 0x120, 8, 1), ("b", 0x128 << 32, 8, 2));
        assert!(matches!(tables(&[shifted]), LineTables::Corrupt));
        assert!(matches!(tables(&[shifted, sound, shifted]), LineTables::Corrupt));
        assert!(matches!(tables(&[("gone", 0, 0x400, 7)]), LineTables::Absent));
    }

    #[test]
    fn only_the_first_sequences_are_compared_with_the_code() {
        let mut functions = Vec::from_iter((0..SAMPLED_MAX as u64).map(|index| ("a", 0x120 + 8 * index, 8, 1)));
        functions.resize(3 * SAMPLED_MAX, ("b", 1 << 40, 8, 2));
        assert_eq!(place(&tables(&functions), 0x120), Some(("a".to_owned(), 1)));
    }
}
