//! Flags of `surfpool start` that have no counterpart, including those of releases that we have never seen.

use clap::Args;

/// Surfpool's flags that a user may miss: the name, and what to do instead.
const ADVICE: [(&str, &str); 2] = [
    ("--log-path", "see `sundog localnet logs 0`"),
    ("--skip-blockhash-check", "blockhashes expire"),
];

/// Flags that Anchor and scripts pass for parts of Surfpool that a localnet does not have.
#[derive(Args)]
pub(crate) struct Ignored {
    /// These three ask for what a localnet does anyway.
    #[arg(long = "no-studio", hide = true)]
    _no_studio: bool,
    #[arg(long = "legacy-anchor-compatibility", hide = true)]
    _legacy: bool,
    #[arg(long = "yes", short = 'y', hide = true)]
    _yes: bool,
    #[arg(long, short = 'c', hide = true)]
    max_profiles: Option<String>,
    #[arg(long, short, hide = true)]
    manifest_file_path: Option<String>,
    #[arg(long, short, hide = true)]
    runbook: Vec<String>,
    /// The name of a flag that [`super::set_aside_unknown_flags`] removed.
    #[arg(long, hide = true, allow_hyphen_values = true)]
    unknown_flag: Vec<String>,
}

impl Ignored {
    /// Each given flag that has no effect, with advice if there is any.
    pub(crate) fn without_effect(&self, disables_profiling: bool) -> Vec<String> {
        let known = [
            (
                "--runbook (the workspace's programs are loaded at genesis)",
                !self.runbook.is_empty(),
            ),
            ("--manifest-file-path", self.manifest_file_path.is_some()),
            // Anchor passes both to turn profiles off.
            ("--max-profiles", self.max_profiles.is_some() && !disables_profiling),
        ];
        let mut flags = Vec::from_iter(
            known
                .iter()
                .filter(|(_, is_given)| *is_given)
                .map(|(flag, _)| flag.to_string()),
        );
        for name in &self.unknown_flag {
            let flag = match ADVICE.iter().find(|(flag, _)| name == flag) {
                Some((_, advice)) => format!("{name} ({advice})"),
                None => name.clone(),
            };
            if !flags.contains(&flag) {
                flags.push(flag);
            }
        }
        flags
    }
}
