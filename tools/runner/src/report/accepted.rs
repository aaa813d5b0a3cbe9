//! The file of findings that a team has accepted. Sundog only appends to it, so reasons and comments stay as written.

use super::{
    checks::Check,
    coverage::Site,
    findings::Verdict,
    source_location::{SourceLocation, caller_names, file_and_line},
};
use crate::clusters::Difference;
use anyhow::{Context as _, ensure};
use clap::Args;
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};
use sundog_gateway::fault::Kind;
use sundog_storage::{files, text::Text};
use sundog_terminal::invocation::meant;

const DEFAULT_FILE: &str = "sundog-accepted.toml";
/// Room for several thousand entries. A larger file is refused.
const FILE_BYTES_MAX: u64 = 1 << 20;
const HEADER: &str = "\
# Findings that `sundog test` accepts. Each covers one verdict at one line of code, for the listed faults and callers.
# Say why in `reason`. Delete an entry to make its finding fail again.
";

/// The flags that `sundog test` and `sundog merge` share.
#[derive(Args, Default)]
pub(crate) struct AcceptArgs {
    /// Add a suite's confirmed findings to the file of accepted ones, and fail unless every planned fault was run. Later
    /// searches fail only for new findings.
    #[arg(long)]
    pub accept: bool,
    /// The file of accepted findings. Default: sundog-accepted.toml, if it exists.
    #[arg(long, value_name = "FILE")]
    pub accepted: Option<PathBuf>,
}

impl AcceptArgs {
    /// Refuses both flags, for a command that cannot have findings.
    pub(crate) fn refuse(&self) -> anyhow::Result<()> {
        let flag = if self.accept { "--accept" } else { "--accepted" };
        ensure!(
            !self.accept && self.accepted.is_none(),
            "only a suite's findings can be accepted; remove {flag}"
        );
        Ok(())
    }
}

/// One `[[finding]]` of the file. It covers one verdict at one line of code, for the listed faults and callers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Entry {
    pub verdict: Verdict,
    pub faults: Vec<String>,
    file: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    function: String,
    code: String,
    /// Which of several equal lines it is, counted from 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    occurrence: Option<usize>,
    method: String,
    /// The functions that the test called. An entry without them covers every caller.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub callers: BTreeSet<String>,
    #[serde(default)]
    pub reason: String,
}

impl Entry {
    pub(crate) fn new(verdict: Verdict, fault: &str, place: SourceLocation) -> Self {
        let SourceLocation {
            file,
            function,
            code,
            twins_before,
            method,
        } = place;
        let occurrence = if twins_before > 0 { Some(twins_before + 1) } else { None };
        Self {
            verdict,
            faults: vec![fault.to_owned()],
            file,
            function,
            code,
            occurrence,
            method,
            callers: BTreeSet::new(),
            reason: String::new(),
        }
    }

    pub(crate) fn place(&self) -> SourceLocation {
        let Self {
            file,
            function,
            code,
            occurrence,
            method,
            ..
        } = self.clone();
        SourceLocation {
            file,
            function,
            code,
            twins_before: occurrence.unwrap_or(1).saturating_sub(1),
            method,
        }
    }

    fn has_fault(&self, fault: &str) -> bool {
        self.faults.iter().any(|listed| listed == fault)
    }

    /// Whether it is about a run with this fault, place and callers, whatever that run's verdict.
    pub(crate) fn is_about(&self, check: &Check) -> bool {
        let has_callers = self.callers.is_empty() || check.callers.is_subset(&self.callers);
        self.has_fault(&check.fault) && has_callers && self.place() == check.place
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Contents {
    #[serde(default)]
    finding: Vec<Entry>,
}

/// The file's path and its entries.
#[derive(Default)]
pub(crate) struct Accepted {
    /// As the user would type it.
    pub path: PathBuf,
    pub entries: Vec<Entry>,
}

impl Accepted {
    /// Reads the file. It may be missing, unless `--accepted` names it without `--accept`.
    pub(crate) fn load(args: &AcceptArgs) -> anyhow::Result<Self> {
        let path = args.accepted.clone().unwrap_or_else(|| DEFAULT_FILE.into());
        ensure!(
            args.accepted.is_none() || args.accept || meant(&path).exists(),
            "{} does not exist; create it with --accept, or remove --accepted",
            path.display()
        );
        Ok(Self {
            entries: parse(&path, &read(&path)?)?,
            path,
        })
    }

    /// The entry that accepts a check's finding. Any other verdict, fault or caller is another bug.
    pub(crate) fn covering(&self, check: &Check) -> Option<&Entry> {
        let (verdict, _) = check.verdict.as_ref()?;
        self.entries
            .iter()
            .find(|entry| entry.verdict == *verdict && entry.is_about(check))
    }

    /// The site's location, if an entry is about this fault there. `lines` are where the test enters the product.
    pub(crate) fn location_of(&self, fault: &str, site: &Site, lines: &[String]) -> Option<SourceLocation> {
        let file = file_and_line(site).0;
        let candidates: Vec<&Entry> = self
            .entries
            .iter()
            .filter(|entry| entry.file == file && entry.has_fault(fault))
            .collect();
        // Locating the site reads its source file, so that waits until an entry might match.
        if candidates.is_empty() {
            return None;
        }

        let place = SourceLocation::of(site);
        let callers = caller_names(lines.iter().map(String::as_str));
        // Either set may be the larger: an entry names the function that awaits a transaction only if that was to
        // blame.
        let is_related = |entry: &Entry| entry.callers.is_subset(&callers) || callers.is_subset(&entry.callers);
        if candidates
            .into_iter()
            .any(|entry| is_related(entry) && entry.place() == place)
        {
            Some(place)
        } else {
            None
        }
    }

    /// Appends the findings that the file lacks, replaces it atomically, and returns the number of new entries.
    pub(crate) fn append(&mut self, found: &[&Check]) -> anyhow::Result<usize> {
        // The user may have edited the file during the search.
        let saved = read(&self.path)?;
        self.entries = parse(&self.path, &saved)?;

        let mut new: Vec<Entry> = Vec::new();
        for check in found {
            let Check {
                fault, place, callers, ..
            } = check;
            let Some((verdict, _)) = &check.verdict else { continue };
            if self.covering(check).is_some() {
                continue;
            }

            let is_same =
                |entry: &Entry| entry.verdict == *verdict && entry.callers == *callers && entry.place() == *place;
            match new.iter_mut().find(|entry| is_same(entry)) {
                Some(entry) if entry.has_fault(fault) => {}
                Some(entry) => entry.faults.push(fault.clone()),
                None => new.push(Entry {
                    callers: callers.clone(),
                    ..Entry::new(*verdict, fault, place.clone())
                }),
            }
        }
        let count = new.len();
        if count == 0 {
            return Ok(0);
        }

        // The file is written back as UTF-8, which must not damage the user's reasons and comments.
        let Text { text, is_lossy } = Text::decode(&saved);
        ensure!(
            !is_lossy,
            "{} is not UTF-8; save it as UTF-8 in your editor",
            self.path.display()
        );
        let kept = if text.is_empty() { HEADER } else { &text };
        let text = format!("{kept}\n{}", toml::to_string(&Contents { finding: new })?);
        let ending = if saved.contains(&b'\r') { "\r\n" } else { "\n" };
        let bytes = text.replace('\n', ending).into_bytes();
        ensure!(
            bytes.len() as u64 <= FILE_BYTES_MAX,
            "{} is full; remove its fixed entries",
            self.path.display()
        );
        self.entries = parse(&self.path, &bytes)?;

        let target = meant(&self.path);
        if let Some(directory) = target.parent() {
            files::make_directory(directory)?;
        }
        files::write_whole(&target.canonicalize().unwrap_or(target), &bytes)?;
        Ok(count)
    }
}

/// Whether a fault's name is really one of mainnet's differences, such as its rent. An entry lists those among its
/// faults.
pub(super) fn is_mainnet_difference(fault: &str) -> bool {
    Difference::ALL.iter().any(|difference| difference.label() == fault)
}

fn read(path: &Path) -> anyhow::Result<Vec<u8>> {
    let path = meant(path);
    Ok(if path.exists() {
        files::read_bytes(&path, FILE_BYTES_MAX)?
    } else {
        Vec::new()
    })
}

fn parse(path: &Path, bytes: &[u8]) -> anyhow::Result<Vec<Entry>> {
    let contents: Contents = Text::decode(bytes)
        .toml()
        .map_err(anyhow::Error::msg)
        .with_context(|| {
            format!(
                "{} is not a valid list of accepted findings; correct it, or delete it and use --accept",
                path.display()
            )
        })?;
    for label in contents.finding.iter().flat_map(|entry| &entry.faults) {
        for name in label.split('+') {
            let is_kind = serde_json::from_value::<Kind>(name.trim_end_matches("/member").into()).is_ok();
            ensure!(
                is_kind || is_mainnet_difference(name),
                "{} names the unknown fault `{name}`; correct it",
                path.display()
            );
        }
    }
    Ok(contents.finding)
}
