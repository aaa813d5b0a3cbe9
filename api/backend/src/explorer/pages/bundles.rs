//! Adds the bundles that this node accepted to its answers. The transactions of a failed bundle are in no block.

use crate::{NodeChain, explorer::trace::steps::BLAME_CERTAIN};
use std::time::Duration;
use sundog_os::clock::unix_ms;
use sundog_reports::queries::{
    failures::{FailureKind, FailureReport},
    transaction::{Bundle, BundleStatus, Mark, MarkKind, TransactionReport},
};
use sundog_rpc::{
    Chain as _,
    block_engine::{BlockEngine as _, Progress, Receipt},
};
use sundog_types::{Signature, compact::CompactSort};

/// The newest bundles that are searched for failures.
const SEARCHED_MAX: usize = 128;

/// Adds a transaction's bundle to its trace, and a step if that bundle failed.
pub(super) fn add_to_trace(chain: &NodeChain, signature: &Signature, report: &mut TransactionReport) {
    let Some((receipt, progress, age)) = chain.find_bundle(&|receipt| receipt.signatures.contains(signature)) else {
        return;
    };

    let (status, why) = match outcome(chain, &receipt, progress) {
        Progress::Pending(why) => (BundleStatus::Pending, Some(why)),
        Progress::Failed(why) => {
            let words = format!("gave up on its bundle: {why}");
            let at = arrival_ms(age);
            report.steps.push(Mark {
                at,
                kind: MarkKind::BundleFailed,
                words,
                blame: BLAME_CERTAIN,
                ..Mark::default()
            });
            (BundleStatus::Failed, Some(why))
        }
        _ => (BundleStatus::Landed, None),
    };
    report.bundle = Some(Bundle {
        id: receipt.id,
        status,
        why,
    });
}

/// Adds the transactions of failed bundles, except those that have landed in another way.
pub(super) fn add_to_failures(chain: &NodeChain, failures: &mut Vec<FailureReport>) {
    for (receipt, progress, age) in chain.newest_bundles(SEARCHED_MAX) {
        let Progress::Failed(why) = outcome(chain, &receipt, progress) else {
            continue;
        };
        for &signature in receipt
            .signatures
            .iter()
            .filter(|each| chain.signature_status(each, true).is_none())
        {
            let at = arrival_ms(age);
            let why = format!("its bundle failed: {why}");
            let signature = signature.to_string();
            failures.push(FailureReport {
                at,
                kind: FailureKind::Dropped,
                signature,
                slot: None,
                why,
                is_expiry: false,
            });
        }
    }
    failures.compact_sort_by_key(|failure| failure.at);
}

/// Checks the progress that the node reports against the chain.
///
/// The two can differ: a rejection may come from a fork that lost, and a transaction may have landed alone.
fn outcome(chain: &NodeChain, receipt: &Receipt, progress: Progress) -> Progress {
    // A bundle has landed if all its transactions succeeded in the same block.
    let statuses = Vec::from_iter(receipt.signatures.iter().map(|each| chain.signature_status(each, true)));
    let slot = statuses.iter().flatten().next().map(|first| first.slot);
    let has_landed = statuses.iter().all(|each| {
        each.as_ref()
            .is_some_and(|each| each.status.is_ok() && Some(each.slot) == slot)
    });
    let clause = |why: &str| why.trim_end_matches('.').to_owned();

    match (progress, statuses.iter().position(Option::is_some)) {
        (Progress::Pending(why), _) => Progress::Pending(clause(&why)),
        (Progress::Failed(why), _) if !has_landed => Progress::Failed(clause(&why)),
        (_, Some(alone)) if !has_landed => {
            Progress::Failed(format!("transaction {} landed outside the bundle", alone + 1))
        }
        _ => Progress::Confirmed,
    }
}

fn arrival_ms(age: Duration) -> u64 {
    unix_ms().saturating_sub(age.as_millis() as u64)
}
