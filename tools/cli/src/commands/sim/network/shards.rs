//! Saves a sweep's reports, and merges those of its shards.

use super::{page, report::Report, stage::Stage};
use anyhow::{Context as _, anyhow, bail, ensure};
use std::{
    collections::BTreeMap,
    fs::File,
    io::Read as _,
    path::{Path, PathBuf},
};
use sundog_runner::Shard;
use sundog_storage::{
    files::{self, ChosenFile},
    text::Text,
};
use sundog_terminal::{say, screen::Screen, tell};

/// The largest sweep has 4,096 runs of about 50 kB each.
const FILE_BYTES_MAX: u64 = 256 << 20;
/// Enough for the first key of a report, in any indentation and encoding.
const OPENING_BYTES: u64 = 128;

/// Writes a report as JSON, CSV and a page.
pub(super) fn save(report: &Report, directory: &Path) -> anyhow::Result<()> {
    let path = directory.join(match &report.shard {
        Some(shard) => format!("shard-{}.html", shard.replace('/', "-of-")),
        None => "report.html".to_owned(),
    });
    let page = ChosenFile::new(path.clone(), |head| head.contains("<title>sundog sim network: "));
    let json = ChosenFile::new(path.with_extension("json"), begins_like_sweep);
    let csv = ChosenFile::new(path.with_extension("csv"), |head| {
        head.starts_with("label,protocol,nodes,slots,")
    });

    // One file in the way does not cost the others.
    let written = [
        page.write(page::render(report).as_bytes()),
        json.write_json(report),
        csv.write(report.csv()?.as_bytes()),
    ];
    written.into_iter().collect::<Result<(), _>>()?;
    tell(format_args!("wrote {}, with JSON and CSV beside it", path.display()));
    Ok(())
}

/// Whether a file begins like a sweep's JSON. Redirected output can have any name.
pub(crate) fn is_sweep(path: &Path) -> bool {
    let mut opening = Vec::new();
    let read = File::open(path).and_then(|file| file.take(OPENING_BYTES).read_to_end(&mut opening));
    read.is_ok() && begins_like_sweep(&Text::decode(&opening).text)
}

fn begins_like_sweep(head: &str) -> bool {
    String::from_iter(head.split_whitespace()).starts_with(r#"{"model":{"#)
}

/// Prints and saves one report of all the shards. If some are missing, it says so in the report and fails.
pub(crate) fn merge(paths: &[PathBuf], directory: &Path) -> anyhow::Result<()> {
    let mut shards = BTreeMap::new();
    for path in paths {
        let name = path.display();
        let report = read(path)
            .with_context(|| format!("{name} is damaged or from another version; remove it, or run it again"))?;
        let is_output = *path == directory.join("report.json");
        if let Some(shard) = report.shard.clone() {
            ensure!(
                !is_output,
                "the merged report would overwrite the shard in {name}; rename it"
            );
            ensure!(
                !shards.contains_key(&shard),
                "shard {shard} is there twice; remove {name} or the other copy"
            );
            shards.insert(shard, report);
        } else if !is_output {
            tell(format_args!("ignoring {name}, which is not a shard"));
        }
    }

    let report = join(shards).with_context(|| format!("cannot merge {}", directory.display()))?;
    say(report.text(Screen::now().columns()));
    save(&report, directory)?;
    let missing = report.missing_shards.join(", ");
    ensure!(
        missing.is_empty(),
        "these shards are missing or did not finish: {missing}; run them again"
    );
    Ok(())
}

fn read(path: &Path) -> anyhow::Result<Report> {
    let report: Report = serde_json::from_str(&Text::decode(&files::read_bytes(path, FILE_BYTES_MAX)?).text)?;
    for run in &report.runs {
        let is_whole = |stage: &Stage| {
            stage
                .latencies(&run.outcome)
                .iter()
                .map(|each| each.stake_percent)
                .eq(1..=100)
        };
        let is_sound = Stage::ALL.iter().all(is_whole) && run.outcome.undecided_slots <= run.plan.slots;
        ensure!(is_sound, "the results of {} are inconsistent", run.label);
    }
    Ok(report)
}

fn join(mut shards: BTreeMap<String, Report>) -> anyhow::Result<Report> {
    let Some((name, first)) = shards.first_key_value() else {
        bail!("it has no shard reports; pass the directory of `--shard I/N --report DIR`");
    };
    let split: Shard = name.parse().map_err(|cause: String| anyhow!(cause))?;
    let mut merged = Report {
        model: first.model.clone(),
        runs: Vec::new(),
        shard: None,
        missing_shards: Vec::new(),
    };
    merged.model.title = merged.model.title.replace(&format!(", shard {split}"), "");

    for shard in split.siblings() {
        let Some(Report { model, runs, .. }) = shards.remove(&shard.to_string()) else {
            merged.missing_shards.push(shard.to_string());
            continue;
        };
        ensure!(
            model.version == merged.model.version,
            "shards {split} and {shard} come from different versions; run them with the same one"
        );
        ensure!(
            model.fingerprint == merged.model.fingerprint,
            "shards {split} and {shard} have different options or input files; remove the old one"
        );
        merged.runs.extend(runs);
    }
    ensure!(
        shards.is_empty(),
        "its reports have different shard counts; remove the old ones"
    );
    Ok(merged)
}
