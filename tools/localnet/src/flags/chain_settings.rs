//! The flags that change how every node executes. They are stored in the genesis.

use crate::genesis::accounts::Brought;
use anyhow::ensure;
use clap::{Args, ValueEnum};
use sundog_console::events::{self, Code, Problem};
use sundog_runtime::{Rules, genesis::ChainSettings};

/// How the Clock sysvar behaves after a pause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ClockRule {
    /// Catch up with the wall clock within a few slots.
    Wall,
    /// Follow Solana's drift bound, which Agave nodes require.
    Solana,
}

/// What RPC serves at `finalized`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Reads {
    /// Confirmed state, as tests for Surfpool expect. Preflight runs on the newest bank, and an airdrop returns once it
    /// is confirmed.
    Latest,
    /// Finalized state, as Agave does.
    Strict,
}

/// Execution settings of a new chain.
#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Execution (all nodes)")]
pub struct SettingsArgs {
    /// How the Clock sysvar behaves after the localnet is stopped or the machine sleeps. Default: wall, or solana with
    /// --agave.
    #[arg(long, value_enum, value_name = "RULE")]
    clock: Option<ClockRule>,
    /// Give every transaction this many compute units, regardless of what it requests.
    #[arg(long, alias = "max-compute-units", value_name = "UNITS", value_parser = limit)]
    #[arg(overrides_with = "compute_unit_limit")]
    compute_unit_limit: Option<u32>,
    /// Truncate a transaction's logs at this size. Default: 10,000.
    #[arg(long, value_name = "BYTES", value_parser = limit, overrides_with = "log_messages_bytes_limit")]
    log_messages_bytes_limit: Option<u32>,
    /// For how many blocks a blockhash is valid, so that short slots do not expire it early. Default: 150.
    #[arg(long, value_name = "BLOCKS", value_parser = clap::value_parser!(u16).range(150..=16_384))]
    blockhash_blocks: Option<u16>,
    /// Confirm transactions within milliseconds. Leaders end their blocks early until every transaction is finalized.
    /// An idle chain keeps its usual pace.
    #[arg(long, conflicts_with = "clock")]
    pub(crate) instant: bool,
    /// Let tests set accounts and move the clock. This enables Surfpool's `surfnet_*` methods, and the faucet's key
    /// becomes the authority that signs these changes.
    #[arg(long)]
    pub cheatcodes: bool,
    /// What RPC serves at `finalized`. Signature statuses always report real finality. Default: latest with --cheatcodes
    /// and --instant, else strict.
    #[arg(long, value_enum, value_name = "RULE")]
    reads: Option<Reads>,
    /// Respond to `sendTransaction` once the transaction is confirmed, as Surfpool does. It needs --reads latest.
    #[arg(long)]
    confirm_sends: bool,
    /// Report a transaction as confirmed only at the end of a slot time, as Surfpool's clock mode does, so that the Clock
    /// advances between transactions. It needs --instant and --reads latest.
    #[arg(long)]
    pace_confirmations: bool,
    /// Make `skipSigVerify` the default of `sendTransaction`. It needs --cheatcodes.
    #[arg(long)]
    skip_signature_verification: bool,
    /// Profile whole transactions only, which saves a simulation for each instruction. It needs --cheatcodes.
    #[arg(long)]
    disable_instruction_profiling: bool,
}

/// Parses a limit. Scripts pass huge numbers to mean "unlimited", so those saturate.
fn limit(text: &str) -> Result<u32, &'static str> {
    let number: u64 = text
        .trim()
        .replace('_', "")
        .parse()
        .map_err(|_| "expected an integer, such as 1400000")?;
    Ok(u32::try_from(number).unwrap_or(u32::MAX))
}

impl SettingsArgs {
    /// The settings that the flags ask for.
    pub fn settings(&self, default_clock: ClockRule) -> ChainSettings {
        ChainSettings {
            clock_catches_up: self.clock.unwrap_or(default_clock) == ClockRule::Wall || self.instant,
            instant: self.instant,
            blockhash_blocks: self.blockhash_blocks,
            compute_unit_limit: self.compute_unit_limit,
            log_messages_bytes_limit: self.log_messages_bytes_limit,
            ..ChainSettings::default()
        }
    }

    /// Adds what the flags ask of RPC, which depends on whether the chain has cheatcodes.
    pub fn with_reads(&self, mut settings: ChainSettings, has_cheatcodes: bool) -> ChainSettings {
        settings.reads_latest = self.reads_latest(has_cheatcodes);
        settings.confirms_sends = self.confirm_sends;
        settings.skips_signatures = self.skip_signature_verification;
        settings.paces_confirmations = self.pace_confirmations;
        settings.skips_instruction_profiles = self.disable_instruction_profiling;
        settings
    }

    fn reads_latest(&self, has_cheatcodes: bool) -> bool {
        self.reads
            .map_or(has_cheatcodes && self.instant, |reads| reads == Reads::Latest)
    }

    /// Refuses flags that a new chain cannot honor.
    pub fn check_reads(&self, has_cheatcodes: bool) -> anyhow::Result<()> {
        let reads_latest = self.reads_latest(has_cheatcodes);
        let needs_cheatcodes = |flag, text| Problem::invalid(flag, text).flag("--cheatcodes").fixes_it();
        ensure!(
            has_cheatcodes || !reads_latest,
            needs_cheatcodes("--reads", " latest needs a chain with cheatcodes; add ")
        );
        ensure!(
            has_cheatcodes || !self.skip_signature_verification,
            needs_cheatcodes("--skip-signature-verification", " needs ")
        );
        ensure!(
            reads_latest || !self.confirm_sends,
            Problem::invalid("--confirm-sends", " needs ")
                .flag("--cheatcodes")
                .text(" and --reads latest")
        );
        ensure!(
            (reads_latest && self.instant) || !self.pace_confirmations,
            Problem::invalid("--pace-confirmations", " needs ")
                .flags(&["--cheatcodes", "--instant"])
                .text(" and --reads latest")
        );
        ensure!(
            has_cheatcodes || !self.disable_instruction_profiling,
            needs_cheatcodes("--disable-instruction-profiling", " needs ")
        );
        Ok(())
    }

    /// The settings of a localnet without Agave nodes.
    pub(crate) fn for_localnet(&self) -> ChainSettings {
        let mut settings = self.settings(ClockRule::Wall);
        // Tests begin before the first root, and expect an underfunded payer to fail.
        settings.fees_from_genesis = true;
        settings
    }

    /// The settings of a chain shared with Agave, which would compute other bank hashes under some of them.
    pub(crate) fn shared_with_agave(&self, notify: &dyn Fn(&str)) -> ChainSettings {
        let mut settings = self.settings(ClockRule::Solana);
        settings.clock_catches_up = false;
        notify("with --agave the Clock sysvar follows Solana's drift rule, so it lags after a stop or a sleep");
        let why = " has no effect with --agave: agave-validator has no such setting";
        if settings.compute_unit_limit.take().is_some() {
            notify(&events::warning(&Problem::ignored("--compute-unit-limit", why)));
        }
        if settings.blockhash_blocks.take().is_some() {
            notify(&events::warning(&Problem::ignored("--blockhash-blocks", why)));
        }
        settings
    }

    /// The flags that differ from the settings of an existing chain.
    pub fn unmet(&self, kept: ChainSettings) -> impl Iterator<Item = String> {
        let differs = |asked: Option<u32>, kept| asked.is_some() && asked != kept;
        let flags = [
            (
                "--clock",
                self.clock
                    .is_some_and(|rule| (rule == ClockRule::Wall) != kept.clock_catches_up),
            ),
            (
                "--blockhash-blocks",
                self.blockhash_blocks.is_some() && self.blockhash_blocks != kept.blockhash_blocks,
            ),
            ("--instant", self.instant && !kept.instant),
            (
                "--reads",
                self.reads
                    .is_some_and(|reads| (reads == Reads::Latest) != kept.reads_latest),
            ),
            ("--confirm-sends", self.confirm_sends && !kept.confirms_sends),
            (
                "--skip-signature-verification",
                self.skip_signature_verification && !kept.skips_signatures,
            ),
            (
                "--pace-confirmations",
                self.pace_confirmations && !kept.paces_confirmations,
            ),
            (
                "--disable-instruction-profiling",
                self.disable_instruction_profiling && !kept.skips_instruction_profiles,
            ),
            (
                "--compute-unit-limit",
                differs(self.compute_unit_limit, kept.compute_unit_limit),
            ),
            (
                "--log-messages-bytes-limit",
                differs(self.log_messages_bytes_limit, kept.log_messages_bytes_limit),
            ),
        ];
        flags
            .into_iter()
            .filter(|(_, is_unmet)| *is_unmet)
            .map(|(flag, _)| flag.to_owned())
    }
}

/// Adds the settings to the accounts of a new genesis.
pub fn store(settings: ChainSettings, brought: &mut Brought) {
    brought
        .accounts
        .extend(settings.to_account().map(|account| (ChainSettings::ADDRESS, account)));
}

/// The hashes per tick of a chain whose leaders make a slot's ticks at once. `None` for other chains.
pub fn instant_hashes_per_tick(brought: &Brought) -> Option<u64> {
    const HASHES_PER_TICK: u64 = 32;
    let settings = ChainSettings::decode(brought.accounts.get(&ChainSettings::ADDRESS))?;
    settings.instant.then_some(HASHES_PER_TICK)
}

/// The ticks per slot of such a chain. The usual 64 would be two thirds of a block with one transaction.
pub(crate) fn instant_ticks_per_slot(brought: &Brought) -> Option<u64> {
    const TICKS_PER_SLOT: u64 = 8;
    instant_hashes_per_tick(brought).and(Some(TICKS_PER_SLOT))
}

/// Refuses cheatcodes on a chain that cannot have them.
pub fn check_cheatcodes(rules: Rules, has_agave: bool) -> anyhow::Result<()> {
    ensure!(
        !has_agave,
        Problem::new(Code::InvalidArgument)
            .text("Agave would not apply cheats, and would diverge; use --agave without ")
            .flag("--cheatcodes")
            .text(" and ")
            .flag("--fork")
    );
    ensure!(
        rules != Rules::V3_1,
        Problem::new(Code::InvalidArgument)
            .text("cheatcodes and ")
            .flag("--fork")
            .text(" need a chain with the 4.4 rules; omit --rules 3.1, and pass ")
            .flag("--reset")
    );
    Ok(())
}

/// Refuses to add Agave nodes to an existing chain that they would diverge from.
pub(crate) fn check_agave_can_join(settings: ChainSettings) -> anyhow::Result<()> {
    ensure!(
        !settings.clock_catches_up && settings.compute_unit_limit.is_none(),
        Problem::new(Code::CannotResume)
            .text("Agave cannot replay this localnet, which was created with --clock wall (the default) or ")
            .text("--compute-unit-limit; add ")
            .flag("--reset")
            .fixes_it()
            .text(" to start over with --agave")
    );
    Ok(())
}
