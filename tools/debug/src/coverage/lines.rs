//! Counts the source lines and the branches behind executed instructions.

use super::{
    Decision, FileCoverage,
    branches::{BRANCHES_MAX, BranchId, Branches, Directions},
    decisions::{self, LineId, Role, Site},
};
use crate::{Found, Frame, Symbols, Workspace, elf, project_files};
use indexmap::IndexMap;
use std::collections::{BTreeMap, VecDeque};
use sundog_types::{Pubkey, compact::CompactSort};

/// Builds whose tables are kept. The oldest is evicted, and read again if it runs again.
pub(super) const BUILDS_MAX: usize = 64;
/// Where an ELF file's header has the SBPF version.
const VERSION_BYTES: std::ops::Range<usize> = 48..52;

/// The lines of a workspace that have code.
pub(super) struct Lines {
    pub(super) workspace: Workspace,
    /// The programs that had line tables before the tests ran.
    pub(super) measurable: Vec<String>,
    /// The text of each file, by path.
    sources: IndexMap<String, String>,
    /// By index into `sources` and line. A [`LineId`] is an index into this. Programs that share a file share its lines.
    lines: IndexMap<(usize, u32), Line>,
    branches: Branches,
    pub(super) builds: VecDeque<Build>,
    notes: Vec<String>,
    /// Whether some of the workspace's code is left out.
    pub(super) has_gap: bool,
}

struct Line {
    /// The number of transactions.
    hits: u64,
    role: Role,
}

pub(super) struct Build {
    code: Vec<u8>,
    /// For each program counter, its line and those of the calls that it was inlined into.
    lines: Vec<Vec<LineId>>,
    /// For each program counter.
    directions: Vec<Directions>,
}

/// What one transaction has been counted for, in order.
#[derive(Default)]
pub(super) struct Reached {
    lines: Vec<LineId>,
    branches: Vec<BranchId>,
}

impl Lines {
    pub(crate) fn new(workspace: Workspace) -> Self {
        Self {
            workspace,
            measurable: Vec::new(),
            sources: IndexMap::new(),
            lines: IndexMap::new(),
            branches: Branches::default(),
            builds: VecDeque::new(),
            notes: Vec::new(),
            has_gap: false,
        }
    }

    /// Counts the lines and branches of one invocation, except those in `reached`, to which it adds them.
    pub(crate) fn count(&mut self, elf: &[u8], program: &Pubkey, counters: &[u32], reached: &mut Reached) {
        let Some(index) = self.build_of(elf, program) else {
            return;
        };
        let build = &self.builds[index];

        // For each instruction, whether it has been followed by the next one, and by another.
        let mut has_run = vec![[false; 2]; build.lines.len()];
        for (step, &counter) in counters.iter().enumerate() {
            let (counter, next) = (counter as usize, counters.get(step + 1));
            let direction = usize::from(next.is_some_and(|next| *next as usize != counter + 1));
            if has_run.get(counter).is_none_or(|directions| directions[direction]) {
                continue;
            }
            has_run[counter][direction] = true;

            for &line in &build.lines[counter] {
                self.lines[line as usize].hits += u64::from(insert(&mut reached.lines, line));
            }
            // A jump that used the last compute unit went nowhere.
            if let Some(branch) = build.directions[counter][direction].filter(|_| next.is_some()) {
                self.branches.hits[branch as usize] += u64::from(insert(&mut reached.branches, branch));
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
        let (mut sites, mut forks) = (Vec::new(), Vec::new());
        if let Some(symbols) = found.symbols.as_deref().filter(|symbols| symbols.has_lines()) {
            sites.extend((0..symbols.instructions()).map(|counter| self.site_at(counter, symbols, &found)));
            forks = decisions::find(code, elf.get(VERSION_BYTES) == Some(&2u32.to_le_bytes()[..]), &sites);
        }
        // A program without a name, such as SPL Token, is not the workspace's.
        if let Some(name) = found
            .name
            .as_ref()
            .filter(|_| sites.iter().all(|site| site.lines.is_empty()))
        {
            self.leave_out(name, code, &found);
        }

        let mut directions = vec![Directions::default(); sites.len()];
        if !self.branches.add(code, &forks, &mut directions) {
            self.notes.push(format!(
                "only the first {BRANCHES_MAX} branches are measured; test fewer builds at once"
            ));
            self.has_gap = true;
        }
        let lines = sites.into_iter().map(|site| site.lines).collect();
        self.builds.truncate(BUILDS_MAX - 1);
        self.builds.push_front(Build {
            code: code.to_vec(),
            lines,
            directions,
        });
        Some(0)
    }

    /// Says why a program has no lines.
    fn leave_out(&mut self, name: &str, code: &[u8], found: &Found) {
        let mut own_builds = self.workspace.deployed();
        own_builds.retain(|file| file.file_stem().is_some_and(|stem| stem == name));
        // A fixture, such as a program dumped from mainnet, has no place in the total.
        self.has_gap |= !own_builds.is_empty();

        let has_this_code = |file| elf::code(&project_files::read(file)).is_ok_and(|(_, own)| own == code);
        let is_rebuilt = self.measurable.iter().any(|known| known == name) && own_builds.iter().any(has_this_code);
        let why = if found.has_lines() {
            "its sources are not in this workspace".to_owned()
        } else if is_rebuilt && !found.has_corrupt_lines() {
            "the tests built it again, without line tables; set CARGO_PROFILE_RELEASE_DEBUG=2 for the tests too".into()
        } else {
            found.notes_for_build().join("; ")
        };
        self.notes.push(format!("{name} is not measured: {why}"));
    }

    fn site_at(&mut self, counter: u32, symbols: &Symbols, found: &Found) -> Site {
        let mut frames = symbols.frames(counter);
        let mut site = Site::default();
        for frame in &frames {
            site.outer_line = self.line_of(frame, symbols, found);
            site.lines.extend(site.outer_line);
        }
        site.role = site
            .lines
            .first()
            .map(|line| self.lines[*line as usize].role)
            .unwrap_or_default();

        // Without a line, even the file of the outermost frame says nothing about its function.
        let inlined = frames
            .iter()
            .position(|frame| frame.is_own)
            .unwrap_or(frames.len().saturating_sub(1));
        site.dependency = inlined
            .checked_sub(1)
            .map(|index| frames[index].function.clone().unwrap_or_default());
        site.function = frames.pop().and_then(|frame| frame.function);
        site
    }

    /// The line of a frame, if it is in the workspace.
    fn line_of(&mut self, frame: &Frame, symbols: &Symbols, found: &Found) -> Option<LineId> {
        // LCOV has no way to quote a line break in a path.
        let path = frame
            .file
            .as_ref()
            .filter(|path| frame.is_own && !path.contains(char::is_control))?;
        let line = frame.line?;
        let file = self.sources.get_index_of(path).unwrap_or_else(|| {
            if found.is_edited(frame) {
                self.notes.push(format!(
                    "{path} was edited after the build, so its lines may be off; rebuild it"
                ));
            }
            self.sources
                .insert_full(path.clone(), symbols.source(frame).unwrap_or_default())
                .0
        });

        let entry = self.lines.entry((file, line));
        let id = entry.index() as LineId;
        let text = || {
            self.sources[file]
                .lines()
                .nth(line.saturating_sub(1) as usize)
                .unwrap_or_default()
        };
        entry.or_insert_with(|| Line {
            hits: 0,
            role: Role::of(text()),
        });
        Some(id)
    }

    /// What went wrong since the last call.
    pub(crate) fn take_notes(&mut self) -> Vec<String> {
        std::mem::take(&mut self.notes)
    }

    /// Every file with code, in order of path.
    pub(crate) fn files(&mut self) -> Vec<FileCoverage> {
        for file in self.workspace.deployed() {
            let elf = project_files::read(&file);
            if self.build_of(&elf, &Pubkey::default()).is_none() {
                self.notes.push(format!(
                    "{} is not a valid program, so it is not measured",
                    file.display()
                ));
                self.has_gap = true;
            }
        }

        let mut files = Vec::new();
        for (path, text) in &self.sources {
            let (path, text) = (path.clone(), text.clone());
            files.push(FileCoverage {
                path,
                text,
                hits: BTreeMap::new(),
                decisions: BTreeMap::new(),
            });
        }
        for (&(file, number), line) in &self.lines {
            files[file].hits.insert(number, line.hits);
        }

        let place = |line: LineId| self.lines.keys()[line as usize];
        for (line, caller, hits) in self.branches.decisions() {
            let (file, number) = place(line);
            let caller = caller
                .map(place)
                .map(|(file, number)| (files[file].path.clone(), number));
            files[file].decisions.entry(number).or_default().push(Decision {
                hits: hits.to_vec(),
                caller,
            });
        }
        files.compact_sort_by(|a, b| a.path.cmp(&b.path));
        files
    }
}

/// Adds to a sorted list, and returns whether the value was new.
fn insert(list: &mut Vec<u32>, value: u32) -> bool {
    let Err(position) = list.binary_search(&value) else {
        return false;
    };
    list.insert(position, value);
    true
}
