//! Maps a program counter to its functions and source lines.

use crate::{
    elf::{self, Elf, ElfError},
    line_tables::LineTables,
    sources::Sources,
    steps::INSTRUCTION_BYTES,
};
use object::{Object as _, ObjectSection as _, ObjectSymbol as _, SymbolKind};
use serde::Serialize;
use std::{
    cell::RefCell,
    collections::{BTreeMap, HashMap},
    fs,
    ops::Range,
    path::{Path, PathBuf},
};

/// The longest function name, in bytes. The rest is cut off.
const NAME_BYTES_MAX: usize = 300;
/// The same before demangling, when it still has its type arguments.
const SYMBOL_BYTES_MAX: usize = 4_096;

/// A function, and a place in it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Frame {
    pub function: Option<String>,
    /// Relative to the workspace if `is_own`, and otherwise as the compiler recorded it.
    pub file: Option<String>,
    /// `None` also for code that the compiler merged from several lines.
    pub line: Option<u32>,
    /// Whether the file is one of the workspace's sources.
    pub is_own: bool,
}

/// The symbol table and the line tables of one build of a program.
pub struct Symbols {
    address: u64,
    code: Vec<u8>,
    /// By start address.
    functions: BTreeMap<u64, Function>,
    lines: LineTables,
    sources: Option<Sources>,
    /// At most one entry for each name in the file.
    demangled: RefCell<HashMap<String, String>>,
}

#[derive(Default)]
struct Function {
    /// Zero for an assembler's label, which ends at the next.
    size: u64,
    /// Mangled. The compiler merges identical functions, so there may be several.
    names: Vec<String>,
}

impl Symbols {
    /// Reads an ELF file that was built in the workspace at `root`. Its sources are named relative to `base`.
    ///
    /// # Errors
    /// If the file is malformed.
    pub fn parse(bytes: &[u8], base: &Path, root: &Path) -> Result<Self, ElfError> {
        Ok(Self {
            sources: Sources::new(base, root),
            ..Self::parse_foreign(bytes)?
        })
    }

    /// Reads an ELF file that anyone may have deployed, so none of its paths is opened.
    pub(crate) fn parse_foreign(bytes: &[u8]) -> Result<Self, ElfError> {
        let file = elf::parse(bytes)?;
        let (address, code) = elf::code(bytes)?;
        let mut functions = BTreeMap::<u64, Function>::new();
        for symbol in file
            .symbols()
            .filter(|symbol| symbol.kind() == SymbolKind::Text && !symbol.is_undefined())
        {
            let name = symbol.name().map_err(ElfError::Malformed)?;
            let function = functions.entry(symbol.address()).or_default();
            function.size = function.size.max(symbol.size());
            function
                .names
                .push(name[..name.floor_char_boundary(SYMBOL_BYTES_MAX)].to_owned());
        }
        Ok(Self {
            address,
            code: code.to_vec(),
            functions,
            lines: line_tables(&file, &(address..address.saturating_add(code.len() as u64)))?,
            sources: None,
            demangled: RefCell::default(),
        })
    }

    /// Whether it has line tables, not only function names.
    #[must_use]
    pub(crate) const fn has_lines(&self) -> bool {
        matches!(self.lines, LineTables::Sound(_))
    }

    /// Whether it has line tables that do not describe its code, as older platform tools write them. They are not used.
    #[must_use]
    pub(crate) const fn has_corrupt_lines(&self) -> bool {
        matches!(self.lines, LineTables::Corrupt)
    }

    pub(crate) fn is_stripped(&self) -> bool {
        self.functions.is_empty() && matches!(self.lines, LineTables::Absent)
    }

    /// The number of program counters.
    #[must_use]
    pub const fn instructions(&self) -> u32 {
        (self.code.len() / INSTRUCTION_BYTES) as u32
    }

    /// Whether a deployed program has exactly this code.
    #[must_use]
    pub fn matches(&self, deployed: &[u8]) -> bool {
        elf::code(deployed).is_ok_and(|(_, code)| code == self.code)
    }

    /// The functions that an instruction is part of, innermost first. All but the last were inlined.
    #[must_use]
    pub fn frames(&self, counter: u32) -> Vec<Frame> {
        let address = self
            .address
            .saturating_add(u64::from(counter) * INSTRUCTION_BYTES as u64);
        let names: Vec<String> = match self.functions.range(..=address).next_back() {
            Some((start, function)) if function.size == 0 || address - start < function.size => {
                function.names.iter().map(|name| self.name(name)).collect()
            }
            _ => Vec::new(),
        };

        let mut frames = self.inline_chain(address).unwrap_or_default();
        // Discarded functions overlap the code before v3. If the line tables could not hide one, its name gives it away.
        let is_another = |name: &String| name.contains("::") && !names.is_empty() && !names.contains(name);
        if self.address <= u32::MAX.into()
            && frames
                .last()
                .is_some_and(|outer| outer.function.as_ref().is_some_and(is_another))
        {
            frames.clear();
        }
        match (frames.last_mut(), names.into_iter().next()) {
            (Some(outer), name) if outer.function.is_none() => outer.function = name,
            (None, function @ Some(_)) => frames.push(Frame {
                function,
                ..Frame::default()
            }),
            _ => {}
        }
        frames
    }

    fn name(&self, symbol: &str) -> String {
        let symbol = &symbol[..symbol.floor_char_boundary(SYMBOL_BYTES_MAX)];
        self.demangled
            .borrow_mut()
            .entry(symbol.to_owned())
            .or_insert_with(|| demangle(symbol))
            .clone()
    }

    fn inline_chain(&self, address: u64) -> Option<Vec<Frame>> {
        let LineTables::Sound(lines) = &self.lines else {
            return None;
        };
        let mut found = lines.find_frames(address).skip_all_loads().ok()?;
        let mut frames = Vec::new();
        while let Some(frame) = found.next().ok()? {
            let function = frame.function.and_then(|name| Some(self.name(&name.raw_name().ok()?)));
            let (path, line) = frame
                .location
                .map_or((None, None), |location| (location.file, location.line));
            let own = path.and_then(|path| self.sources.as_ref()?.own_path(path, function.as_deref()));
            let is_own = own.is_some();
            frames.push(Frame {
                function,
                file: own.or(path.map(str::to_owned)),
                line: line.filter(|line| *line > 0),
                is_own,
            });
        }
        Some(frames)
    }

    /// The text of a frame's file, if it is one of the workspace's sources.
    #[must_use]
    pub fn source(&self, frame: &Frame) -> Option<String> {
        Some(String::from_utf8_lossy(&fs::read(self.source_file(frame)?).ok()?).into_owned())
    }

    fn source_file(&self, frame: &Frame) -> Option<PathBuf> {
        self.sources
            .as_ref()?
            .file(frame.file.as_deref().filter(|_| frame.is_own)?)
    }
}

fn line_tables(file: &Elf<'_>, code: &Range<u64>) -> Result<LineTables, ElfError> {
    let section = |name: &str| match file.section_by_name(name) {
        Some(section) => section.data().map_err(ElfError::Malformed),
        None => Ok(&[][..]),
    };
    LineTables::read(&section, code)
}

/// A function's path without its hash and its type arguments, so that all its instances have one name.
fn demangle(symbol: &str) -> String {
    let full = format!("{:#}", rustc_demangle::demangle(symbol));
    let mut name = String::new();
    let mut depth = 0;
    for (at, character) in full.char_indices() {
        let follows_name =
            || name.ends_with(|c: char| c.is_alphanumeric() || c == ':') && !full[at..].starts_with("<impl ");
        match character {
            '<' if depth > 0 || follows_name() => {
                name.truncate(name.trim_end_matches("::").len());
                depth += 1;
            }
            '>' if depth > 0 && !full[..at].ends_with('-') => depth -= 1,
            _ if depth == 0 && name.len() < NAME_BYTES_MAX => name.push(character),
            _ => {}
        }
    }
    // The newer mangling writes an inherent method as `<Type>::method`.
    match name.strip_prefix('<').and_then(|rest| rest.split_once(">::")) {
        Some((owner, method)) if !owner.contains([' ', '[', '<']) => format!("{owner}::{method}"),
        _ => name,
    }
}

#[cfg(test)]
mod tests {
    use super::demangle;

    #[test]
    fn names_lose_their_hash_and_type_arguments() {
        assert_eq!(
            demangle("_ZN5vault5Vault5debit17h0123456789abcdefE.llvm.12"),
            "vault::Vault::debit"
        );
        assert_eq!(
            demangle("<a::B<c::D<u8>> as e::F>::map::<fn() -> vault::G>"),
            "<a::B as e::F>::map"
        );
        assert_eq!(
            demangle("a::<impl b::From<C> for u64>::from"),
            "a::<impl b::From for u64>::from"
        );
    }
}
