//! The runs of the user's command that a scenario has started.

use crate::process_group::ProcessGroup;
use anyhow::Context as _;
use std::{
    collections::BTreeMap,
    io::{BufRead as _, BufReader, PipeReader, Read as _},
    process::{Child, Command},
    sync::mpsc::{Receiver, SyncSender, TryRecvError, sync_channel},
    time::{Duration, Instant},
};
use sundog_scenario::CommandEvent;

/// Lines that can wait for the scenario. When they are full, the command's writes block.
const WAITING_LINES_MAX: usize = 4_096;
/// A longer line is reported in parts.
const LINE_BYTES_MAX: u64 = 4_096;
/// How long a run may take to exit once it is asked to, before it is killed.
const STOP_WAIT: Duration = Duration::from_secs(5);
/// How long output is awaited after an exit. A process that has escaped the group may keep the pipe open.
const OUTPUT_WAIT: Duration = Duration::from_secs(2);

/// The user's command, and its runs by name. Dropping this kills them.
#[derive(Default)]
pub(super) struct Commands {
    /// The program and its first arguments. Empty if the user gave none.
    pub words: Vec<String>,
    runs: BTreeMap<String, Run>,
}

struct Run {
    /// `None` once the command has exited, and its other processes were killed.
    group: Option<ProcessGroup>,
    child: Child,
    lines: Receiver<CommandEvent>,
    /// When it is killed, or, once it has exited, when its output is given up.
    deadline: Option<Instant>,
}

impl Commands {
    pub(crate) fn start(
        &mut self,
        name: &str,
        arguments: &[String],
        environment: &[(&str, String)],
    ) -> anyhow::Result<()> {
        let (program, first) = self
            .words
            .split_first()
            .context("there is no command; add it after `--`")?;
        let (reader, writer) = std::io::pipe()?;
        let mut command = Command::new(program);
        command.args(first).args(arguments).envs(environment.iter().cloned());
        // Python holds its output back when that goes to a pipe, and a rule may be waiting for it.
        command
            .env("PYTHONUNBUFFERED", "1")
            .stdout(writer.try_clone()?)
            .stderr(writer);
        let (group, child) = ProcessGroup::spawn(&mut command)?;

        let (sender, lines) = sync_channel(WAITING_LINES_MAX);
        let run = Run {
            group: Some(group),
            child,
            lines,
            deadline: None,
        };
        assert!(self.runs.insert(name.to_owned(), run).is_none(), "{name} runs twice");
        std::thread::Builder::new()
            .name("output".into())
            .spawn(move || read_lines(reader, &sender))?;
        Ok(())
    }

    /// Returns false if the run has already exited.
    pub(crate) fn stop(&mut self, name: &str) -> bool {
        let Some(Run {
            group: Some(group),
            child,
            deadline,
            ..
        }) = self.runs.get_mut(name)
        else {
            return false;
        };
        if let Ok(Some(_)) = child.try_wait() {
            return false;
        }

        group.terminate();
        deadline.get_or_insert(Instant::now() + STOP_WAIT);
        true
    }

    pub(crate) fn events(&mut self) -> Vec<(String, CommandEvent)> {
        let mut events = Vec::new();
        self.runs.retain(|name, run| {
            let new = run.poll();
            let has_exited = matches!(new.last(), Some(CommandEvent::Exited(_)));
            events.extend(new.into_iter().map(|event| (name.clone(), event)));
            !has_exited
        });
        events
    }
}

impl Run {
    fn poll(&mut self) -> Vec<CommandEvent> {
        let is_due = self.deadline.is_some_and(|deadline| Instant::now() > deadline);
        let status = self.child.try_wait().ok().flatten();
        if self.group.is_some() && (status.is_some() || is_due) {
            self.kill();
            self.deadline = Some(Instant::now() + OUTPUT_WAIT);
            return Vec::new();
        }

        let mut events = Vec::new();
        while events.len() < WAITING_LINES_MAX {
            match self.lines.try_recv() {
                Ok(printed) => events.push(printed),
                Err(TryRecvError::Empty) if !is_due => break,
                Err(_) => {
                    events.extend(status.map(|status| CommandEvent::Exited(status.code())));
                    break;
                }
            }
        }
        events
    }

    fn kill(&mut self) {
        self.group = None;
        // It may have left the group.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Drop for Run {
    fn drop(&mut self) {
        self.kill();
    }
}

/// Ends when the last writer has closed the pipe, or nobody listens any more.
fn read_lines(pipe: PipeReader, lines: &SyncSender<CommandEvent>) {
    let mut reader = BufReader::new(pipe);
    let mut bytes = Vec::new();
    loop {
        let read = reader.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut bytes);
        if bytes.is_empty() {
            return;
        }

        let goes_on = read.is_ok_and(|count| count as u64 == LINE_BYTES_MAX) && !bytes.ends_with(b"\n");
        let printed = if goes_on {
            // The limit may have split a character, which then goes into the next part.
            let split_bytes = bytes.utf8_chunks().last().map_or(0, |chunk| chunk.invalid().len());
            let rest = bytes.split_off(bytes.len() - split_bytes);
            CommandEvent::PrintedPart(String::from_utf8_lossy(&std::mem::replace(&mut bytes, rest)).into_owned())
        } else {
            let line = String::from_utf8_lossy(&bytes)
                .trim_end_matches(['\n', '\r'])
                .to_owned();
            bytes.clear();
            CommandEvent::Printed(line)
        };
        if lines.send(printed).is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str, arguments: &[&str]) -> Commands {
        let words = ["/bin/sh", "-c", script, "sh"].map(str::to_owned).to_vec();
        let mut commands = Commands {
            words,
            ..Commands::default()
        };
        let arguments = Vec::from_iter(arguments.iter().map(|word| (*word).to_owned()));
        commands
            .start("app", &arguments, &[("SOLANA_RPC_URL", "url".to_owned())])
            .unwrap();
        commands
    }

    /// Collects the lines until the run has exited or has printed `last`.
    fn follow(commands: &mut Commands, last: &str) -> (Vec<String>, Option<Option<i32>>) {
        let mut lines = Vec::new();
        while lines.last().is_none_or(|line| line != last) {
            for (_, event) in commands.events() {
                match event {
                    CommandEvent::Printed(line) | CommandEvent::PrintedPart(line) => lines.push(line),
                    CommandEvent::Exited(status) => return (lines, Some(status)),
                }
            }
            std::thread::yield_now();
        }
        (lines, None)
    }

    #[test]
    fn all_output_comes_before_the_exit_and_a_child_that_stays_is_killed() {
        let mut commands = shell(
            r#"sleep 600 & echo "$SOLANA_RPC_URL $1"; printf 'no\377end' >&2; exit 3"#,
            &["$HOME *"],
        );
        assert_eq!(
            follow(&mut commands, ""),
            (
                vec!["url $HOME *".to_owned(), "no\u{fffd}end".to_owned()],
                Some(Some(3))
            )
        );
        assert!(commands.runs.is_empty());
    }

    #[test]
    fn output_beyond_the_queue_waits_and_a_long_line_is_split() {
        let count = 3 * WAITING_LINES_MAX;
        let mut commands = shell(
            &format!("seq {count}; head -c {} /dev/zero | tr '\\0' x", LINE_BYTES_MAX + 1),
            &[],
        );
        let (lines, status) = follow(&mut commands, "");
        assert_eq!((lines.len(), status), (count + 2, Some(Some(0))));
        assert_eq!((lines[count].len() as u64, &*lines[count + 1]), (LINE_BYTES_MAX, "x"));
    }

    #[test]
    fn a_long_line_is_split_between_characters() {
        let first = "x".repeat(LINE_BYTES_MAX as usize - 1);
        let mut commands = shell(r#"echo "$1""#, &[&format!("{first}é!")]);
        assert_eq!(follow(&mut commands, "").0, [&first, "é!"]);
    }

    #[test]
    fn a_stopped_run_may_clean_up_and_is_killed_if_it_does_not_exit() {
        let mut polite = shell(
            "trap 'echo bye; exit 0' TERM; echo up; while :; do sleep 600 & wait; done",
            &[],
        );
        follow(&mut polite, "up");
        assert!(polite.stop("app"));
        assert_eq!(follow(&mut polite, ""), (vec!["bye".to_owned()], Some(Some(0))));

        let mut stubborn = shell("trap '' TERM; echo up; sleep 600", &[]);
        follow(&mut stubborn, "up");
        stubborn.stop("app");
        stubborn.runs.get_mut("app").unwrap().deadline = Some(Instant::now());
        assert_eq!(follow(&mut stubborn, ""), (Vec::new(), Some(None)));
    }

    #[test]
    fn a_run_that_has_exited_unnoticed_cannot_be_stopped() {
        let mut commands = shell("exit 3", &[]);
        commands.runs.get_mut("app").unwrap().child.wait().unwrap();
        assert!(!commands.stop("app"));
        assert_eq!(follow(&mut commands, ""), (Vec::new(), Some(Some(3))));
    }
}
