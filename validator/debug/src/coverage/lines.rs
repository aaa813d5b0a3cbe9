//! Counts the source lines behind executed instructions.

use super::FileCoverage;
use crate::{Found, Symbols, Workspace, elf};
use indexmap::IndexMap;
use std::{
    collections::{BTreeMap, VecDeque},
    fs,
};
use sundog_runtime::bank::retained::Invocation;
use sundog_types::{Pubkey, compact::CompactSort};

/// Builds whose tables are kept. The oldest is evicted, and read again if it runs again.
pub(super) const BUILDS_MAX: usize = 64;

/// An index into [`Lines::hits`].
pub(super) type LineId = u32;

/// The lines of a workspace that have code.
pub(super) struct Lines {
    workspace: Workspace,
    /// The text of each file, by path.
    sources: IndexMap<String, String>,
    /// The number of transactions, by index into `sources` and line. Programs that share a file share its lines.
    hits: IndexMap<(usize, u32), u64>,
    pub(super) builds: VecDeque<Build>,
    notes: Vec<String>,
}

pub(super) struct Build {
    code: Vec<u8>,
    /// For each program counter, its line and those of the calls that it was inlined into.
    lines: Vec<Vec<LineId>>,
}

impl Lines {
    pub fn new(workspace: Workspace) -> Self {
        Self { workspace, sources: IndexMap::new(), hits: IndexMap::new(), builds: VecDeque::new(), notes: Vec::new() }
    }

    /// Counts an invocation's lines, except those in the sorted list `counted`, to which it adds them.
    pub fn count(&mut self, elf: &[u8], invocation: &Invocation, counted: &mut Vec<LineId>) {
        let Some(index) = self.build_of(elf, &invocation.program) else { return };
        let lines = &self.builds[index].lines;

        let mut has_run = vec![false; lines.len()];
        for &counter in &invocation.counters {
            let counter = counter as usize;
            if has_run.get(counter) != Some(&false) {
                continue;
            }
            has_run[counter] = true;
            for &line in &lines[counter] {
                if let Err(position) = counted.binary_search(&line) {
                    counted.insert(position, line);
                    self.hits[line as usize] += 1;
                }
            }
        }
    }

    /// The index of a program's build. It is read on first use, since the test command may be what builds it.
    fn build_of(&mut self, elf: &[u8], program: &Pubkey) -> Option<usize> {
        let (_, code) = elf::code(elf).ok()?;
        if let Some(index) = self.builds.iter().position(|build| build.code == code) {
            return Some(index);
        }

        let found = self.workspace.symbols(elf, program);
        let mut lines = Vec::new();
        if let Some(symbols) = found.symbols.as_deref().filter(|symbols| symbols.has_lines()) {
            lines.extend((0..symbols.instructions()).map(|counter| self.lines_at(counter, symbols, &found)));
        }
        // A program without a name, such as SPL Token, is not the workspace's.
        if let Some(name) = found.name.as_ref().filter(|_| lines.iter().all(Vec::is_empty)) {
            let why = if found.has_lines() { "its sources are not in this workspace" } else { &found.notes.join("; ") };
            self.notes.push(format!("{name} is not measured: {why}"));
        }

        self.builds.truncate(BUILDS_MAX - 1);
        self.builds.push_front(Build { code: code.to_vec(), lines });
        Some(0)
    }

    fn lines_at(&mut self, counter: u32, symbols: &Symbols, found: &Found) -> Vec<LineId> {
        let mut lines = Vec::new();
        for frame in symbols.frames(counter).iter().filter(|frame| frame.is_own) {
            // LCOV has no way to quote a line break in a path.
            let path = frame.file.as_ref().filter(|path| !path.contains(char::is_control));
            let (Some(path), Some(line)) = (path, frame.line) else { continue };
            let file = self.sources.get_index_of(path).unwrap_or_else(|| {
                if found.is_edited(frame) {
                    self.notes.push(format!("{path} was edited after the build, so its lines may be off; rebuild it"));
                }
                self.sources.insert_full(path.clone(), symbols.source(frame).unwrap_or_default()).0
            });

            let entry = self.hits.entry((file, line));
            lines.push(entry.index() as LineId);
            entry.or_default();
        }
        lines
    }

    /// What went wrong since the last call.
    pub fn take_notes(&mut self) -> Vec<String> {
        std::mem::take(&mut self.notes)
    }

    /// Every file with code, in order of path.
    pub fn files(&mut self) -> Vec<FileCoverage> {
        // Only the deploy directory says which builds are current.
        for file in self.workspace.candidates() {
            if file.parent() == Some(&self.workspace.target().join("deploy")) {
                let elf = fs::read(&file).unwrap_or_default();
                if self.build_of(&elf, &Pubkey::default()).is_none() {
                    self.notes.push(format!("{} is not a valid program, so it is not measured", file.display()));
                }
            }
        }

        let mut files = Vec::new();
        for (path, text) in &self.sources {
            files.push(FileCoverage { path: path.clone(), text: text.clone(), hits: BTreeMap::new() });
        }
        for (&(file, line), &hits) in &self.hits {
            files[file].hits.insert(line, hits);
        }
        files.compact_sort_by(|a, b| a.path.cmp(&b.path));
        files
    }
}
