//! The ways in which today's mainnet differs from the test validator. The facts are those of `--like mainnet`.

use super::{Lifetime, flags::BLOCKHASH_BLOCKS};
use std::time::Duration;
use sundog_localnet::{FlagLine, flags::feature_choice::Like};

/// One property of mainnet that a run's clusters can take on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Difference {
    Rent,
    Consensus,
    BlockhashLifetime,
}

impl Difference {
    /// Those that most often break a test come first.
    pub(crate) const ALL: [Self; 3] = [Self::Rent, Self::Consensus, Self::BlockhashLifetime];

    /// Its name among the faults of a finding.
    pub(crate) const fn label(self) -> &'static str {
        match self {
            Self::Rent => "mainnet-rent",
            Self::Consensus => "mainnet-consensus",
            Self::BlockhashLifetime => "mainnet-blockhash",
        }
    }

    pub(crate) fn describe(self) -> anyhow::Result<String> {
        let (rent, date) = Like::Mainnet.dated_rent();
        Ok(match self {
            Self::Rent => format!("mainnet's rent of {rent} lamports per byte (as of {date})"),
            Self::Consensus => "mainnet's consensus, Alpenglow".to_owned(),
            Self::BlockhashLifetime => format!("mainnet's blockhash lifetime of {} s", blockhash_time()?.as_secs()),
        })
    }

    /// The flags that give a cluster only this difference. `users_slot_time` is the slot time if the user chose one.
    pub(crate) fn flags(self, users_slot_time: Option<Duration>) -> anyhow::Result<Vec<String>> {
        Ok(match self {
            Self::Rent => vec![format!("--lamports-per-byte={}", Like::Mainnet.dated_rent().0)],
            Self::Consensus if Like::Mainnet.runs_alpenglow() => vec!["--alpenglow".to_owned()],
            Self::Consensus => Vec::new(),
            Self::BlockhashLifetime if let Some(slot) = users_slot_time => {
                vec![format!(
                    "--blockhash-blocks={}",
                    blockhash_time()?.as_millis().div_ceil(slot.as_millis())
                )]
            }
            Self::BlockhashLifetime => {
                vec![
                    format!("--slot-ms={}", slot_time()?.as_millis()),
                    format!("--blockhash-blocks={BLOCKHASH_BLOCKS}"),
                ]
            }
        })
    }
}

/// Mainnet's slot time.
pub(super) fn slot_time() -> anyhow::Result<Duration> {
    FlagLine::parse(&["--like=mainnet".to_owned()])?.slot_time()
}

/// How long a blockhash lasts on mainnet.
pub(crate) fn blockhash_time() -> anyhow::Result<Duration> {
    Ok(slot_time()? * BLOCKHASH_BLOCKS as u32)
}

/// Mainnet's blockhash lifetime, if that is one of the differences. It is given as a time, because the runner's slots
/// are shorter than mainnet's.
pub(super) fn lifetime(differences: &[Difference]) -> anyhow::Result<Option<Lifetime>> {
    if !differences.contains(&Difference::BlockhashLifetime) {
        return Ok(None);
    }
    Ok(Some(Lifetime {
        blocks: 0,
        time: blockhash_time()?,
    }))
}

/// Adds the differences to the flags of a new genesis, unless they conflict with what the user or the suite chose.
///
/// `instant_slot_time` is the time that a block stands for, if the cluster is an instant chain.
pub(super) fn add_flags(
    flags: &mut FlagLine,
    differences: &[Difference],
    instant_slot_time: Option<Duration>,
) -> anyhow::Result<()> {
    for difference in differences {
        match difference {
            // With `--fork`, accounts come from another cluster, and were funded for that cluster's rent.
            Difference::Rent if flags.has("fork") => {}
            Difference::Rent | Difference::Consensus => {
                flags.merge(&FlagLine::parse(&difference.flags(None)?)?);
            }
            Difference::BlockhashLifetime => {
                // An instant chain gets longer slots to save CPU. Undo that, or its blockhashes would last too long.
                if let Some(slot_time) = instant_slot_time
                    && flags.has("slot-ms")
                {
                    flags.set("slot-ms", slot_time.as_millis() as u64);
                }
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clusters::flags;

    fn like_mainnet(given: &str) -> String {
        let words: Vec<_> = given.split_whitespace().map(str::to_owned).collect();
        let mut line = FlagLine::parse(&words).expect("valid");
        let lifetime = lifetime(&Difference::ALL).expect("valid").expect("mainnet's");
        flags::set_timing(&mut line, Some(50), lifetime).expect("valid");
        add_flags(&mut line, &Difference::ALL, None).expect("valid");
        line.words().join(" ")
    }

    #[test]
    fn a_cluster_gets_mainnets_rent_consensus_and_thirty_seconds_unless_the_user_chose_otherwise() {
        assert_eq!(
            like_mainnet(""),
            "--slot-ms=50 --blockhash-blocks=600 --lamports-per-byte=2575 --alpenglow"
        );
        let chosen = like_mainnet("--rules=3.1 --lamports-per-byte=5080 --blockhash-blocks=900");
        assert!(
            !chosen.contains("alpenglow") && !chosen.contains("2575") && !chosen.contains("600"),
            "{chosen}"
        );
    }

    #[test]
    fn the_flags_that_repeat_a_blockhash_lifetime_fit_the_users_slots() {
        let flags = |users_slot_time| {
            Difference::BlockhashLifetime
                .flags(users_slot_time)
                .expect("valid")
                .join(" ")
        };
        assert_eq!(flags(None), "--slot-ms=200 --blockhash-blocks=150");
        assert_eq!(flags(Some(Duration::from_millis(100))), "--blockhash-blocks=300");
    }
}
