//! Finds scenarios: in files, or among those that come with the program.

use crate::node_settings::{self, Origin};
use anyhow::{Context as _, anyhow, bail, ensure};
use std::path::Path;
use sundog_scenario::Scenario;
use sundog_storage::files;
use sundog_terminal::invocation::meant;

/// The names and texts of the files in the scenario library.
const LIBRARY: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/library.rs"));

/// A scenario that was read.
pub(crate) struct Found {
    pub name: String,
    pub text: String,
    pub scenario: Scenario,
}

fn read(name: &str, text: &str) -> anyhow::Result<Found> {
    let scenario = text.parse().map_err(|error| anyhow!("{name}: {error}"))?;
    Ok(Found {
        name: name.to_owned(),
        text: text.to_owned(),
        scenario,
    })
}

/// The scenarios that these words name.
pub(crate) fn find(words: &[String]) -> anyhow::Result<Vec<Found>> {
    let mut found = Vec::new();
    for word in words {
        let (path, plain) = (meant(Path::new(word)), |name: &str| {
            name.trim().to_lowercase().replace('_', "-")
        });
        let wanted = plain(word);
        let is_meant = |name: &str| wanted == "all" || name.split('/').chain([name]).any(|part| plain(part) == wanted);
        let known: Vec<_> = LIBRARY.iter().filter(|(name, _)| is_meant(name)).collect();
        // Many projects have a directory `apps`. That one is named as `./apps`.
        if path.is_file() || path.exists() && known.is_empty() {
            let before = found.len();
            in_files(&path, &mut found)?;
            ensure!(
                found.len() > before,
                "{word} contains no .toml file; pass a scenario file"
            );
        } else if known.is_empty() {
            let distance =
                |name: &&str| strsim::levenshtein(word, name).saturating_sub(name.len().saturating_sub(word.len()));
            let nearest = LIBRARY
                .iter()
                .map(|(name, _)| *name)
                .min_by_key(distance)
                .unwrap_or_default();
            bail!(
                "{word} is neither a file nor a built-in scenario; the closest match is {nearest}, and `sundog \
                 scenario list` shows them all"
            );
        } else {
            known
                .into_iter()
                .try_for_each(|(name, text)| read(name, text).map(|one| found.push(one)))?;
        }
    }
    Ok(found)
}

fn in_files(path: &Path, found: &mut Vec<Found>) -> anyhow::Result<()> {
    if path.is_dir() {
        let mut paths = std::fs::read_dir(path)?
            .map(|entry| Ok(entry?.path()))
            .collect::<std::io::Result<Vec<_>>>()?;
        paths.retain(|path| path.is_dir() && !path.is_symlink() || path.extension().is_some_and(|end| end == "toml"));
        paths.retain(|path| !files::is_mac_metadata(path));
        paths.sort();
        return paths.iter().try_for_each(|path| in_files(path, found));
    }
    let text = files::read_text(path)?;
    if let Some(at) = text.undecoded().next() {
        bail!(
            "{}: line {} is not UTF-8; save the file as UTF-8",
            path.display(),
            text.place(at).line
        );
    }
    found.push(read(&path.to_string_lossy(), &text.text)?);
    Ok(())
}

/// Checks the settings that the file and its steps give to single nodes, and gives the file's the names of their flags.
pub(crate) fn resolve_settings(scenario: &mut Scenario) -> anyhow::Result<()> {
    for (node, settings) in &mut scenario.cluster.settings {
        let given = settings.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        let resolved = node_settings::resolve(given, Origin::Scenario);
        *settings = resolved.map_err(|error| error.context(format!("[cluster.settings.node-{node}]")))?;
    }

    for operation in scenario.operations() {
        let Some(setup) = operation.setup() else { continue };
        let given = setup.settings.iter().map(|(key, value)| (key.as_str(), value.as_str()));
        node_settings::resolve(given, Origin::Scenario).with_context(|| format!("`{operation}`"))?;
    }
    Ok(())
}
