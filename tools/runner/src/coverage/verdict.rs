//! Decides whether a run measured anything, and whether it meets its thresholds.

use crate::session::BROKEN;
use clap::Args;
use sundog_debug::coverage::Coverage;

pub(crate) const FAILED: u8 = 1;

#[derive(Args)]
pub(crate) struct Thresholds {
    /// Fail if less than this share of the lines ran.
    #[arg(long, value_name = "PERCENT", value_parser = percent)]
    fail_under: Option<f64>,
    /// Fail if less than this share of the branches was taken.
    #[arg(long, value_name = "PERCENT", value_parser = percent)]
    fail_under_branches: Option<f64>,
}

/// An exit code, and the error that explains it.
pub(crate) type CheckFailure = (u8, String);

fn percent(text: &str) -> Result<f64, &'static str> {
    let number = text.strip_suffix('%').unwrap_or(text).parse().ok();
    number
        .filter(|number| (0.0..=100.0).contains(number))
        .ok_or("pass a number from 0 to 100")
}

/// Why a run has no result at all. `build_command` builds the workspace with line tables.
pub(crate) fn missing_result(coverage: &Coverage, build_command: &str) -> Option<CheckFailure> {
    let share = coverage.share();
    let why = if share.lines == 0 && !coverage.warnings.is_empty() {
        // Each program's warning has its own remedy, which need not be another build.
        "no program could be measured; the warnings above say why".to_owned()
    } else if share.lines == 0 {
        format!("this workspace has no built program; run this command in one, or build with `{build_command}`")
    } else if share.covered == 0 {
        "no transaction ran the workspace's current build; load it with --bpf-program or Anchor.toml, and make the \
         tests use SOLANA_RPC_URL, or pass --traces if they use LiteSVM"
            .to_owned()
    } else {
        return None;
    };
    Some((BROKEN, why))
}

impl Thresholds {
    /// An error for each threshold that is missed or cannot be checked.
    pub(crate) fn objections(&self, coverage: &Coverage) -> Vec<CheckFailure> {
        let lines = coverage.share();
        let branches = coverage.branch_share();
        let incomplete = |flag| {
            (
                BROKEN,
                format!("{flag} cannot be checked, because the result is incomplete; the warnings above say why"),
            )
        };

        let mut objections = Vec::new();
        if let Some(minimum) = self.fail_under {
            if !coverage.is_complete {
                objections.push(incomplete("--fail-under"));
            } else if lines.percent() < minimum {
                objections.push((
                    FAILED,
                    format!("{lines} of the lines ran, which is below --fail-under {minimum}"),
                ));
            }
        }
        if let Some(minimum) = self.fail_under_branches {
            if !coverage.is_complete {
                objections.push(incomplete("--fail-under-branches"));
            } else if branches.branches == 0 {
                objections.push((
                    BROKEN,
                    "these programs have no branches; remove --fail-under-branches".to_owned(),
                ));
            } else if branches.percent() < minimum {
                let why = format!("{branches} of the branches were taken, which is below --fail-under-branches");
                objections.push((FAILED, format!("{why} {minimum}")));
            }
        }
        objections
    }
}
