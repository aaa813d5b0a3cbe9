//! Records a localnet's dashboard as one HTML file.

use crate::{Interrupt, nodes::Nodes};
use anyhow::Context as _;
use std::{
    path::Path,
    time::{Duration, Instant},
};
use sundog_client::dashboard::Remote;
use sundog_os::clock::unix_ms;
use sundog_reports::{
    queries::{Gathered, NodeId, Silence, Source as _},
    telemetry::{Journal, Note, NoteKind, Recording},
};
use sundog_storage::files;
use sundog_terminal::{invocation::meant, progress::Spinner, tell};

/// Notes of a recording: hours of three nodes. Of a longer one the end is kept.
const NOTES_MAX: usize = 1 << 20;
/// How often a recording asks for notes. Within this time a localnet has also fetched the newest from its nodes.
pub const ASK_EVERY: Duration = Duration::from_millis(500);

/// How long an interrupted recording still collects details, failed transactions first.
const LAST_DETAILS: Duration = Duration::from_secs(2);

/// What a localnet remembers and what happens for this time, with the rule that was broken just now if one was.
pub fn gather(
    mut remote: Remote,
    time: Duration,
    interrupt: &Interrupt,
    broken: Option<String>,
    named: &[sundog_types::Signature],
) -> anyhow::Result<Recording> {
    let (end, at) = (Instant::now() + time.max(ASK_EVERY), unix_ms());
    let spinner = Spinner::start("recording the localnet");
    let mut batch = remote.notes()?;
    let mut journal = Journal::new(batch.about.clone(), NOTES_MAX);
    while batch.about.began == journal.about.began {
        journal.about = batch.about;
        batch.notes.into_iter().for_each(|note| journal.push(note));
        if !batch.more {
            if Instant::now() >= end || interrupt.is_asked() {
                break;
            }
            std::thread::sleep(ASK_EVERY);
        }
        batch = remote
            .notes()
            .inspect_err(|error| spinner.tell(format_args!("the recording stopped early: {error}")))
            .unwrap_or_default();
    }
    journal.about.title = format!("recording of the {}", journal.about.title);
    broken.into_iter().for_each(|rule| {
        journal.push(Note {
            at,
            node: NodeId::ALL,
            what: NoteKind::Broken(rule),
        })
    });

    let mut details = Details::new(interrupt, LAST_DETAILS);
    let remote = remote.relaying();
    let missing = Nodes::default();
    let mut ask = |path: &str| {
        if !details.admit() {
            return Vec::new();
        }
        spinner.step(format!("collecting transactions and shreds: {}", details.asked));
        let gathered = remote.gather(path).map_err(|why| {
            missing.miss(Silence {
                name: "the localnet".to_owned(),
                why,
            })
        });
        let Gathered { answers, silent } = gathered.unwrap_or_default();
        silent.into_iter().for_each(|silence| missing.miss(silence));
        answers
    };
    let numbering = remote.numbering().clone();
    let mut recording = Recording::new(journal.into_batch(), numbering, named, |question| {
        ask(&question.to_string())
    });
    recording.add_mechanisms(|path| ask(&format!("explore/{path}")));

    recording.silent = missing.silent();
    for silence in &recording.silent {
        spinner.tell(format_args!("the recording lacks some details, because {silence}"));
    }
    if details.skipped > 0 {
        spinner.tell(format_args!(
            "interrupted, so {} transactions and blocks have no details",
            details.skipped
        ));
    }
    Ok(recording)
}

/// Limits the requests for details after an interrupt. There are thousands, and on a busy machine they take minutes.
struct Details<'a> {
    interrupt: &'a Interrupt,
    grace: Duration,
    deadline: Option<Instant>,
    asked: usize,
    skipped: usize,
}

impl<'a> Details<'a> {
    const fn new(interrupt: &'a Interrupt, grace: Duration) -> Self {
        Self {
            interrupt,
            grace,
            deadline: None,
            asked: 0,
            skipped: 0,
        }
    }

    /// Whether one more request may be made.
    fn admit(&mut self) -> bool {
        if self.interrupt.is_asked() && self.deadline.is_none() {
            self.deadline = Some(Instant::now() + self.grace);
        }
        if self.deadline.is_some_and(|deadline| Instant::now() >= deadline) {
            self.skipped += 1;
            return false;
        }
        self.asked += 1;
        true
    }
}

/// Checks a file whose name a command chose for [`write_replay`]. Only an earlier recording may be replaced. Call it
/// again once the recording is made.
pub fn check_replay_file(file: &Path) -> anyhow::Result<()> {
    Ok(files::ChosenFile::new(meant(file), |head| head.contains("<title>Sundog</title>")).check()?)
}

/// Writes a recording as a page, and says so.
pub fn write_replay(file: &Path, recording: &Recording) -> anyhow::Result<()> {
    let page = sundog_server::dashboard::page::replay(recording);
    files::write_whole(&meant(file), page.as_bytes()).with_context(|| unwritable(file))?;
    tell(format_args!(
        "wrote {} ({} KB); open it in a browser",
        file.display(),
        page.len() / 1_000
    ));
    Ok(())
}

/// The error for a recording that cannot be written.
pub fn unwritable(file: &Path) -> String {
    format!("cannot write {}; choose a file in a writable directory", file.display())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interrupted_recording_asks_for_details_only_during_its_grace_period() {
        for (grace, is_admitted) in [(Duration::ZERO, false), (Duration::from_secs(3_600), true)] {
            let interrupt = Interrupt::default();
            let mut details = Details::new(&interrupt, grace);
            assert!(details.admit());
            interrupt.ask();
            assert_eq!([details.admit(), details.admit()], [is_admitted; 2]);
            assert_eq!(details.skipped, if is_admitted { 0 } else { 2 });
        }
    }
}
