//! Finds the files of a crate that import each other.
//!
//! A name is followed through re-exports to the file that defines it, so going through `lib.rs` hides nothing.

use super::{
    source,
    tree::{self, File, Kind},
};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The most re-exports that are followed for one name. Globs can form a loop.
const HOPS_MAX: usize = 6;

/// The path of a module below its crate's root.
type Module<'a> = Vec<&'a str>;

/// The modules that each module imports.
type Imports<'a> = BTreeMap<Module<'a>, BTreeSet<Module<'a>>>;

/// No files import each other, directly or through others. A module's imports from those above it do not count.
pub(crate) fn cycles(files: &[File]) -> Vec<String> {
    let mut wrong = Vec::new();
    for (folder, ..) in tree::CRATES {
        let modules = Modules::of(folder, files);
        let imports = modules.imports();
        for first in modules.0.keys() {
            let Some(circle) = shortest_circle(first, &imports) else {
                continue;
            };
            let paths: Vec<&str> = circle.iter().map(|module| modules.0[*module].path.as_str()).collect();
            wrong.push(format!(
                "{} import each other; move what they need into another file",
                paths.join(" and ")
            ));
        }
    }
    wrong
}

/// The shortest chain of imports from `first` back to itself. It passes only through modules that sort after `first`, so
/// that a circle is reported once.
fn shortest_circle<'a, 'b>(first: &'b Module<'a>, imports: &'b Imports<'a>) -> Option<Vec<&'b Module<'a>>> {
    let mut seen = BTreeSet::new();
    let mut chains = VecDeque::from([vec![first]]);
    while let Some(chain) = chains.pop_front() {
        for next in &imports[chain[chain.len() - 1]] {
            if next == first {
                return Some(chain);
            }
            if next > first && seen.insert(next) {
                chains.push_back([chain.as_slice(), &[next]].concat());
            }
        }
    }
    None
}

/// The code before a semicolon, without the `use` that it may end in.
fn without_use(code: &str) -> &str {
    &code[..source::find_words(code, "use ").next().unwrap_or(code.len())]
}

/// The files of one crate, without its tests.
struct Modules<'a>(BTreeMap<Module<'a>, &'a File>);

impl<'a> Modules<'a> {
    fn of(folder: &str, files: &'a [File]) -> Self {
        let mut modules = BTreeMap::new();
        for file in files
            .iter()
            .filter(|file| file.kind != Kind::Test && tree::owner(&file.path) == Some(folder))
        {
            let below_src = file.path[folder.len() + "/src/".len()..]
                .trim_end_matches(".rs")
                .split('/');
            modules.insert(below_src.filter(|name| !matches!(*name, "lib" | "mod")).collect(), file);
        }
        Self(modules)
    }

    /// The modules that each one names, in a `use` or in its code, apart from itself and those above it.
    fn imports(&self) -> Imports<'a> {
        let mut imports = Imports::new();
        for (module, file) in &self.0 {
            let code = file.production().unwrap_or_default();
            let statements = code.split(';').map(without_use);
            let words = statements.flat_map(|text| text.split(|c: char| !c.is_alphanumeric() && !"_:".contains(c)));
            // A lone lowercase word is usually a field or a variable.
            let in_code = words.filter(|word| word.contains("::") || word.starts_with(char::is_uppercase));
            let used = file.outline.uses.iter().map(|import| import.path.as_str());

            let mut targets = BTreeSet::new();
            for path in BTreeSet::from_iter(used.chain(in_code)) {
                targets.extend(
                    self.resolve(module, path, HOPS_MAX)
                        .filter(|target| !module.starts_with(target)),
                );
            }
            imports.insert(module.clone(), targets);
        }
        imports
    }

    /// The module that `path` names or leads into. `None` for a name from outside the crate.
    fn resolve(&self, from: &Module<'a>, path: &str, hops: usize) -> Option<Module<'a>> {
        let mut reached = None;
        for name in path.split("::") {
            let Some(next) = self.look_up(reached.as_ref().unwrap_or(from), name, hops) else {
                break;
            };
            reached = Some(next);
            // What follows a type is its member.
            if name.starts_with(char::is_uppercase) {
                break;
            }
        }
        reached
    }

    /// The module that `name` stands for inside `module`, or the one that defines it.
    fn look_up(&self, module: &Module<'a>, name: &str, hops: usize) -> Option<Module<'a>> {
        match name {
            "crate" => return Some(Vec::new()),
            "super" => return Some(module.split_last()?.1.to_vec()),
            "self" => return Some(module.clone()),
            _ => {}
        }
        if let Some(child) = self.0.keys().find(|other| other.split_last() == Some((&name, module))) {
            return Some(child.clone());
        }
        let outline = &self.0.get(module)?.outline;
        if outline.types.contains(name) {
            return Some(module.clone());
        }

        let hops = hops.checked_sub(1)?;
        if let Some(import) = outline.uses.iter().find(|import| import.name == name) {
            return self.resolve(module, &import.path, hops);
        }
        let mut globs = outline.uses.iter().filter(|import| import.name == "*");
        globs.find_map(|glob| self.look_up(&self.resolve(module, &glob.path, hops)?, name, hops))
    }
}
