//! The verdict for each combination of what a call claimed and what really happened.

use crate::report::findings::Verdict;
use sundog_gateway::journal::Event;

/// What a call told its caller.
#[derive(Clone, Copy, Debug)]
pub(super) enum Claim {
    /// It had not returned when the test ran out of time.
    Pending,
    /// It returned what it returns on success, and its caller relies on that.
    Success,
    /// It threw or returned an error, or its result no longer states success.
    Failure,
    /// Its error leaves the outcome open or is a dependency's, and the caller has the signature to check.
    InDoubt,
    /// Only a person can tell what its result or error means.
    Ambiguous,
    /// It said nothing that the chain could contradict.
    Nothing,
}

/// What really happened to a call.
#[derive(Clone, Copy, Debug)]
pub(super) enum Reality<'a> {
    /// The call failed, but the transaction of this send succeeded on the chain.
    Landed(&'a Event),
    /// The caller relies on the effect with this name, and the chain does not have it.
    Missing(&'static str),
    /// A `hang` fault withheld a response, and the call did not time out.
    NoResponse,
    /// The call or its test failed on something that a healthy cluster also does, such as a skipped slot.
    ValidData,
    /// The call or its test did not succeed, for none of the reasons above.
    Disrupted,
    /// The test passed, or the call met no fault of its own.
    Unharmed,
}

/// Returns `None` if there is nothing to report.
pub(super) const fn verdict(claim: Claim, reality: Reality<'_>) -> Option<Verdict> {
    use {Claim::*, Reality::*};

    match (claim, reality) {
        (Pending, NoResponse) => Some(Verdict::NoTimeout),
        (Pending, _) => Some(Verdict::Hung),

        (Failure, Landed(_)) => Some(Verdict::FalseFailure),
        (Failure, ValidData) => Some(Verdict::FailedOnValidData),
        (Failure | InDoubt, _) => Some(Verdict::TruthfulError),

        (Ambiguous, _) => Some(Verdict::Unclear),

        (Success, Missing(_)) => Some(Verdict::FalseSuccess),
        (Success | Nothing, NoResponse) => Some(Verdict::NoTimeout),
        (Success | Nothing, ValidData) => Some(Verdict::FailedOnValidData),
        (Success | Nothing, Disrupted) => Some(Verdict::TestFailed),
        (Success | Nothing, Landed(_) | Unharmed) | (Nothing, Missing(_)) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Verdict::*;

    #[test]
    fn every_pair_of_claim_and_reality_has_its_verdict() {
        use Claim::*;

        let send = Event::default();
        let claims = [Pending, Success, Failure, InDoubt, Ambiguous, Nothing];
        let [hung, slow, unclear] = [Hung, NoTimeout, Unclear].map(Some);
        let [false_success, false_failure] = [FalseSuccess, FalseFailure].map(Some);
        let [truthful, valid_data, test_failed] = [TruthfulError, FailedOnValidData, TestFailed].map(Some);

        // Each row has one verdict for each of `claims`.
        let table = [
            (
                Reality::Landed(&send),
                [hung, None, false_failure, truthful, unclear, None],
            ),
            (
                Reality::Missing("SOL transfer"),
                [hung, false_success, truthful, truthful, unclear, None],
            ),
            (Reality::NoResponse, [slow, slow, truthful, truthful, unclear, slow]),
            (
                Reality::ValidData,
                [hung, valid_data, valid_data, truthful, unclear, valid_data],
            ),
            (
                Reality::Disrupted,
                [hung, test_failed, truthful, truthful, unclear, test_failed],
            ),
            (Reality::Unharmed, [hung, None, truthful, truthful, unclear, None]),
        ];
        for (reality, expected) in table {
            assert_eq!(claims.map(|claim| verdict(claim, reality)), expected, "{reality:?}");
        }
    }
}
