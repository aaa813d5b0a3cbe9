//! Names the programs that a suite ran, and decides which of them another build stands for.

use super::{execution::Execution, report::Program};
use crate::{Workspace, elf, fields::Idls, project_files, traced::stock_name};
use std::{collections::BTreeMap, path::PathBuf};
use sundog_rpc::idl::stock;
use sundog_runtime::{Rules, bank::retained::Invocation, genesis::check_program};
use sundog_types::Pubkey;

/// The programs whose library is remembered. When full, all are forgotten.
const LIBRARIES_MAX: usize = 256;
/// The most programs that an error offers as a choice. Further ones are left out.
const CHOICES_MAX: usize = 8;

pub(super) struct Programs {
    pub(super) idls: Idls,
    workspace: Workspace,
    libraries: BTreeMap<Pubkey, Option<String>>,
}

impl Programs {
    pub(super) fn new(workspace: &Workspace) -> Self {
        Self {
            idls: Idls::new(workspace),
            workspace: workspace.clone(),
            libraries: BTreeMap::new(),
        }
    }

    /// The program's name and the instruction's. Without an IDL, the first byte usually tells instructions apart.
    pub(super) fn label(&mut self, execution: &Execution, invocation: &Invocation) -> String {
        let program = self.name(execution, &invocation.program);
        let data = &execution.trace.instruction_data[invocation.instruction];
        let described = self
            .idls
            .get(&invocation.program)
            .and_then(|idl| idl.describe_instruction(data));
        let name = described.and_then(|described| described["name"].as_str().map(str::to_owned));
        match (
            name.or_else(|| stock::name_instruction(&invocation.program, data)?.instruction),
            data.first(),
        ) {
            (Some(name), _) => format!("{program} {name}"),
            (None, Some(tag)) => format!("{program} {tag:#04x}"),
            (None, None) => program,
        }
    }

    fn name(&mut self, execution: &Execution, program: &Pubkey) -> String {
        let own = self
            .idls
            .get(program)
            .map(|idl| idl.name().to_owned())
            .or_else(|| self.library(execution, program));
        own.or_else(|| stock_name(program).map(str::to_owned))
            .unwrap_or_else(|| program.to_string())
    }

    /// The name of the build in `target/deploy` that has a program's code.
    fn library(&mut self, execution: &Execution, program: &Pubkey) -> Option<String> {
        if let Some(known) = self.libraries.get(program) {
            return known.clone();
        }
        let (_, code) = elf::code(execution.recording.elf(program)?).ok()?;
        let has_code = |file| elf::code(&project_files::read(file)).is_ok_and(|(_, built)| built == code);
        let library = self
            .built()
            .into_iter()
            .find_map(|(name, file)| has_code(file).then_some(name));

        if self.libraries.len() == LIBRARIES_MAX {
            self.libraries.clear();
        }
        self.libraries.insert(*program, library.clone());
        library
    }

    /// The libraries in `target/deploy`, shortest name first, so that a copy such as `vault-old` follows its original.
    fn built(&self) -> Vec<(String, PathBuf)> {
        let mut built = Vec::new();
        for file in self.workspace.deployed() {
            let name = file
                .file_name()
                .and_then(|name| name.to_str()?.strip_suffix(".so"))
                .map(str::to_owned);
            built.extend(name.map(|name| (name, file)));
        }
        built.sort_by_key(|(name, _)| (name.len(), name.clone()));
        built
    }
}

/// Another build of a program.
#[derive(Clone)]
pub struct Build {
    pub(super) elf: Vec<u8>,
    /// The file's name without its extension.
    stem: String,
    address: Option<Pubkey>,
    /// The programs that fit best so far, and how well.
    best: Vec<(Pubkey, Program)>,
    fit: Fit,
    /// The programs that ran, for the error if none fits.
    seen: Vec<String>,
}

/// How likely a build is to be one of a program.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fit {
    None,
    NotStock,
    BuiltHere,
    Named,
}

impl Build {
    /// Without an address, it stands for the workspace's program whose name is part of `stem`, or else for the only
    /// program that the suite runs.
    ///
    /// # Errors
    /// If the SVM cannot load it. The text follows the file's name.
    pub fn new(elf: Vec<u8>, stem: &str, address: Option<Pubkey>) -> Result<Self, String> {
        let is_active = |id: &Pubkey| Rules::V4_4.gate(id).is_some_and(|gate| gate.is_default);
        check_program(&elf, &is_active).map_err(|error| format!("is not a usable program: {error}"))?;
        Ok(Self {
            elf,
            stem: stem.replace('-', "_"),
            address,
            best: Vec::new(),
            fit: Fit::None,
            seen: Vec::new(),
        })
    }

    /// The program to replace, by what has run so far.
    pub(super) fn target(&self) -> Option<Pubkey> {
        self.best.first().map(|(address, _)| *address)
    }

    /// Learns which programs a transaction ran.
    pub(super) fn observe(&mut self, execution: &Execution, programs: &mut Programs) {
        for Invocation { program, .. } in &execution.trace.invocations {
            if execution.recording.elf(program).is_none() || self.best.iter().any(|(known, _)| known == program) {
                continue;
            }
            let found = Program {
                address: program.to_string(),
                name: programs.name(execution, program),
            };
            let fit = self.fit_of(execution, program, programs);
            self.consider(*program, found, fit);
        }
    }

    fn consider(&mut self, address: Pubkey, program: Program, fit: Fit) {
        if self.seen.len() < CHOICES_MAX && !self.seen.contains(&shown(&program)) {
            self.seen.push(shown(&program));
        }
        if fit > self.fit {
            self.fit = fit;
            self.best.clear();
        }
        if fit == self.fit && fit != Fit::None && self.best.len() < CHOICES_MAX {
            self.best.push((address, program));
        }
    }

    fn fit_of(&self, execution: &Execution, program: &Pubkey, programs: &mut Programs) -> Fit {
        if let Some(address) = self.address {
            return if address == *program { Fit::Named } else { Fit::None };
        }
        // The longest name comes first, since `vault_router` also contains `vault`. Only a build with a keypair is a
        // program of its own, and not a copy that was put beside one.
        let mut named = programs.built();
        named.retain(|(name, _)| self.stem.contains(&name.replace('-', "_")));
        let has_keypair =
            |(name, file): &&(String, PathBuf)| file.with_file_name(format!("{name}-keypair.json")).exists();
        let wanted = named
            .iter()
            .rfind(has_keypair)
            .or(named.last())
            .map(|(name, _)| name.clone());

        match (programs.library(execution, program), wanted) {
            (Some(library), Some(wanted)) if library == wanted => Fit::Named,
            (_, Some(_)) => Fit::None,
            (Some(_), None) => Fit::BuiltHere,
            (None, None) if stock_name(program).is_some() => Fit::None,
            (None, None) => Fit::NotStock,
        }
    }

    /// The program that was replaced, or why the results mean nothing.
    pub(super) fn chosen(&self) -> Result<Program, String> {
        let remedy = "name the program with --program-id ADDRESS";
        match (&self.best[..], self.address) {
            ([(_, program)], _) => Ok(program.clone()),
            ([], Some(address)) => Err(format!(
                "the suite never ran {address}; it ran {}",
                self.seen.join(", ")
            )),
            ([], None) => Err(format!(
                "the file is not a build of what the suite ran: {}; {remedy}",
                self.seen.join(", ")
            )),
            (choices, _) => {
                let choices = Vec::from_iter(choices.iter().map(|(_, program)| shown(program)));
                Err(format!(
                    "the file could be a build of {}; {remedy}",
                    choices.join(" or ")
                ))
            }
        }
    }
}

fn shown(Program { address, name }: &Program) -> String {
    if name == address {
        address.clone()
    } else {
        format!("{name} ({address})")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_types::sbpf;

    #[test]
    fn an_error_offers_only_the_first_programs_that_fit_best() {
        let mut build = Build::new(sbpf::elf(&[sbpf::EXIT]), "old", None).unwrap();
        for number in 0..3 * CHOICES_MAX {
            let program = Program {
                address: number.to_string(),
                name: number.to_string(),
            };
            build.consider(
                Pubkey::new_unique(),
                program,
                if number % 2 == 0 { Fit::NotStock } else { Fit::BuiltHere },
            );
        }
        assert!(
            build
                .chosen()
                .unwrap_err()
                .contains("of 1 or 3 or 5 or 7 or 9 or 11 or 13 or 15; name")
        );
        assert_eq!(build.seen.len(), CHOICES_MAX);
    }
}
