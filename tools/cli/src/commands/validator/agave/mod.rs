//! Runs the start script of a private cluster, under the name `agave-validator`.
//!
//! The table gives each of Agave's flags its effect. A flag that restricts access or trust takes effect or is refused,
//! and any other flag without an effect gets a notice. Agave's defaults come with the name, whichever flags are
//! given, except that we listen beyond loopback only if a flag says so.

mod commands;
mod genesis;
mod line;
mod network;
mod table;
#[cfg(test)]
mod tests;
mod trust;
mod words;

use super::{ValidatorArgs, log::Destination};
use anyhow::ensure;
use clap::{Args as _, Command};
use line::Line;
use std::{
    ffi::OsString,
    path::{Path, PathBuf},
};
use sundog_shell::logging;
use sundog_startup::config::{Settings, TpuMode};
use sundog_storage::log_file;
use sundog_storage::{files, tower_file::TowerFile};
use sundog_terminal::{invocation::Invocation, tell};
use table::Choice;
use tracing::Level;

/// The name under which scripts look for it.
pub(crate) const NAME: &str = "agave-validator";

/// Agave's ledger directory, unless a flag names another.
const DEFAULT_LEDGER: &str = "ledger";

/// The data shreds that Agave keeps if a flag asks for a limit without giving one.
const DEFAULT_DATA_SHREDS: u64 = 200_000_000;

/// How many slots behind Agave may be and still report `ok`.
const DEFAULT_HEALTH_DISTANCE: u64 = 128;

/// Whether this process has Agave's name and its command line. A localnet may start its nodes under that name too, but
/// with the subcommand `validator`.
pub(super) fn is_standing_in() -> bool {
    sundog_localnet::is_called_as(NAME) && std::env::args_os().nth(1).is_none_or(|first| first != "validator")
}

/// The ledger directory that a command means if it names none.
pub(super) fn default_ledger() -> Option<PathBuf> {
    is_standing_in().then(|| DEFAULT_LEDGER.into())
}

/// Rewrites the arguments that follow the program's name into those of `sundog validator`.
pub(crate) fn rewritten(arguments: Vec<OsString>) -> Vec<OsString> {
    let mut validator = ValidatorArgs::augment_args(Command::new(NAME));
    validator.build();
    words::rewritten(arguments, &validator)
}

/// The error for a command that [`rewritten`] has set aside.
pub(super) fn missing_command(name: &str) -> anyhow::Error {
    let advice = commands::advice(name).unwrap_or("see --help for its commands");
    anyhow::anyhow!("Sundog does not have Agave's command `{name}`; {advice}")
}

/// Lets the node start from a genesis that `solana-genesis` made, if it was called by Agave's name.
pub(super) fn accept_genesis(settings: &mut Settings) -> anyhow::Result<()> {
    if !sundog_localnet::is_called_as(NAME) {
        return Ok(());
    }

    genesis::fetch_original(settings)?;
    if let Some(notice) = genesis::drop_unsupported_gates(settings)? {
        warn(&notice);
    }
    Ok(())
}

/// Prints a notice, with its commands spelled as the user can run them.
pub(super) fn warn(notice: &str) {
    tell(logging::line(
        Level::WARN,
        &Invocation::of_this_process().reworded(notice),
    ));
}

/// How a validator runs, once Agave's flags are applied.
pub(super) struct Translation {
    pub(super) settings: Settings,
    /// Where the log goes without `--log FILE`.
    pub(super) log: Destination,
    /// The default size at which a log file is rotated.
    pub(super) log_mib: u32,
    /// What the operator must be told, because it differs from Agave.
    pub(super) notices: Vec<String>,
}

impl Translation {
    /// For `sundog validator`, which has none of Agave's flags or defaults.
    pub(super) fn unchanged(settings: Settings) -> Self {
        let notices = Vec::from_iter(network::loopback_notice(&settings, None));
        Self {
            settings,
            log: Destination::Stderr,
            log_mib: log_file::DEFAULT_MIB,
            notices,
        }
    }

    /// Applies Agave's defaults, and the flags that [`rewritten`] set aside. The settings must not have ours yet.
    pub(super) fn new(flags: &[String], settings: Settings) -> anyhow::Result<Self> {
        let line = Line::parse(flags)?;
        let log = if line.get(Choice::LogToStderr).is_some() {
            Destination::Stderr
        } else {
            Destination::AgaveDefault
        };
        // Agave never rotates its log, so its operators have set up logrotate.
        let mut translation = Self {
            settings,
            log,
            log_mib: 0,
            notices: line.notices(),
        };

        translation.locate_files(&line)?;
        translation.limit_storage(&line)?;
        translation.limit_trust(&line)?;
        translation.place_peer_sockets(&line)?;
        translation.place_client_sockets(&line)?;
        translation.place_grpc(&line)?;
        translation.choose_faucet(&line)?;
        translation.limit_senders(&line)?;

        translation
            .settings
            .health_distance_slots
            .get_or_insert(DEFAULT_HEALTH_DISTANCE);
        translation.settings.requires_tower_once_voted = Some(line.get(Choice::RequireTower).is_some());
        // Sundog keeps Alpenglow's vote history in the tower file.
        if line.get(Choice::NoVoteHistory).is_some() {
            translation.settings.vote_without_tower.get_or_insert(true);
        }
        if line.get(Choice::NoVoting).is_some() {
            translation.settings.vote_account = None;
        }
        Ok(translation)
    }

    fn locate_files(&mut self, line: &Line<'_>) -> anyhow::Result<()> {
        let ledger = self
            .settings
            .ledger
            .get_or_insert_with(|| DEFAULT_LEDGER.into())
            .clone();

        // A node that is given its genesis does not wait for the others, which may be starting too.
        if self.settings.genesis.is_none() {
            self.settings.genesis = genesis::find(&ledger);
        }

        let directories = [Choice::FullArchives, Choice::Snapshots, Choice::IncrementalArchives];
        let directories = directories.into_iter().flat_map(|choice| line.all(choice));
        self.settings.archive_directories = Some(directories.map(|flag| flag.text().into()).collect());
        let full_archives = line.get(Choice::FullArchives).or_else(|| line.get(Choice::Snapshots));
        self.settings.exported_archives = Some(full_archives.map_or_else(|| ledger.clone(), |flag| flag.text().into()));

        if let Some(flag) = line.get(Choice::StartedFile) {
            let file = PathBuf::from(flag.text());
            files::make_directory(file.parent().unwrap_or(&ledger))?;
            self.settings.started_file = Some(file);
        }

        let Some(flag) = line.get(Choice::TowerDirectory) else {
            return Ok(());
        };
        let directory = Path::new(flag.text());
        if directory
            .canonicalize()
            .is_ok_and(|directory| ledger.canonicalize().is_ok_and(|own| own == directory))
        {
            return Ok(());
        }

        // To overlook a tower would be to forget its lockouts.
        ensure!(
            TowerFile::in_directory(directory).unwrap_or_default().is_empty(),
            "{flag}: Sundog keeps its tower in the ledger directory; move the tower files from {} to {}",
            directory.display(),
            ledger.display()
        );
        self.notices.push(format!(
            "{flag} has no effect here: Sundog keeps its tower in the ledger directory"
        ));
        Ok(())
    }

    fn limit_senders(&mut self, line: &Line<'_>) -> anyhow::Result<()> {
        let settings = &mut self.settings;
        settings.tpu_rules.get_or_insert(TpuMode::Agave);
        if let Some(flag) = line.get(Choice::ConnectionsPerPeer) {
            let connections = usize::try_from(flag.number()?)?;
            settings.tpu_max_connections_per_staked_peer = Some(connections);
            settings.tpu_max_connections_per_unstaked_peer = Some(connections);
        }
        Ok(())
    }

    fn limit_storage(&mut self, line: &Line<'_>) -> anyhow::Result<()> {
        let settings = &mut self.settings;
        if line.get(Choice::LedgerSize).is_some() {
            settings.limit_ledger_size = Some(DEFAULT_DATA_SHREDS);
        }

        // This flag also counts coding shreds, of which Agave has one for each data shred.
        if let Some(flag) = line.get(Choice::BlockstoreSize) {
            let data_shreds = if flag.value.is_some() {
                flag.number()? / 2
            } else {
                DEFAULT_DATA_SHREDS
            };
            settings.limit_ledger_size = Some(data_shreds);
        }

        // Without a limit, Agave keeps every block.
        if settings.limit_ledger_size.is_none() && settings.ledger_slots.is_none() && settings.ledger_mib.is_none() {
            settings.ledger_mib = Some(u32::MAX);
        }

        // Agave's other interval says how recent the newest snapshot is, and that matters more to a joining node.
        if let Some(flag) = line.get(Choice::FullSnapshotInterval) {
            let slots = flag.number()?;
            let chosen = *settings.snapshot_interval_slots.get_or_insert(slots);
            if chosen != slots {
                self.notices.push(format!(
                    "{flag} has no effect here: every snapshot is a full one, and --snapshot-interval-slots is {chosen}"
                ));
            }
        }
        Ok(())
    }
}
