//! Says before the tests run which of a workspace's programs can be measured.

use crate::Workspace;
use crate::project_files;
use sundog_types::Pubkey;

/// The state of the builds in `target/deploy`. Each list has at most one entry for each of them.
#[derive(Clone, Debug, Default)]
pub struct Survey {
    /// The names of the programs that have line tables.
    pub measurable: Vec<String>,
    /// The name of each other program, with the cause and the remedy.
    pub unmeasurable: Vec<(String, String)>,
}

impl Survey {
    /// Reads the workspace's current builds.
    #[must_use]
    pub fn of(workspace: &Workspace) -> Self {
        let mut survey = Self::default();
        for file in workspace.deployed() {
            let mut found = workspace.symbols(&project_files::read(&file), &Pubkey::default());
            // A file without a name is no program, which the run itself reports.
            let Some(name) = found.name.take() else { continue };
            if found.has_lines() {
                survey.measurable.push(name);
            } else {
                let mut notes = found.notes_for_build();
                // Every build writes a keypair, so this may be a dump or a copy.
                if !file.with_file_name(format!("{name}-keypair.json")).exists() {
                    notes.push("if it is not built here, move it to tests/fixtures".to_owned());
                }
                survey.unmeasurable.push((name, notes.join("; ")));
            }
        }
        survey.unmeasurable.dedup();
        survey
    }
}
