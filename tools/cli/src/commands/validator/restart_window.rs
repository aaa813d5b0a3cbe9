//! `sundog validator wait-for-restart-window`, with Agave's flags.

use anyhow::ensure;
use clap::Args;
use serde_json::{Value, json};
use solana_signer::Signer as _;
use std::{collections::BTreeMap, path::Path, time::Duration};
use sundog_client::{Client, Health, VoteAccount, VoteAccounts, admin::RpcService};
use sundog_rpc::{Commitment, error::NO_SNAPSHOT};
use sundog_runtime::rules::slot_time_gates;
use sundog_storage::files;
use sundog_terminal::{invocation::meant, progress::Spinner};
use sundog_types::Pubkey;

const POLL_EVERY: Duration = Duration::from_millis(400);

#[derive(Args)]
pub(super) struct RestartWindowArgs {
    /// The least time until the validator's next leader slot.
    #[arg(long, value_name = "MINUTES", default_value_t = 10)]
    min_idle_time: u32,
    /// The validator to watch, as an address or a keypair file. Default: the running one.
    #[arg(long, value_name = "ADDRESS", value_parser = address)]
    identity: Option<Pubkey>,
    /// Wait while this much of the stake is delinquent.
    #[arg(long, value_name = "PERCENT", default_value_t = 5, value_parser = clap::value_parser!(u8).range(..=100))]
    max_delinquent_stake: u8,
    /// Do not wait for a new snapshot. As in Agave, this also ignores delinquent stake.
    #[arg(long)]
    skip_new_snapshot_check: bool,
    /// Do not wait until the validator is healthy.
    #[arg(long)]
    skip_health_check: bool,
}

fn address(text: &str) -> anyhow::Result<Pubkey> {
    text.parse()
        .or_else(|_| Ok(files::read_keypair(&meant(Path::new(text)))?.pubkey()))
}

/// The slot time once the feature gates that are active or pending have shortened it.
fn shortest_slot_time(client: &Client, service: RpcService) -> anyhow::Result<Duration> {
    let (gates, slot_times): (Vec<Pubkey>, Vec<Duration>) = slot_time_gates().unzip();
    let accounts = client.accounts(&gates, Commitment::Confirmed)?;

    let mut shortest = service.slot_time;
    for (account, slot_time) in accounts.iter().zip(slot_times) {
        if account
            .as_ref()
            .is_some_and(|account| account.owner == solana_sdk_ids::feature::ID)
        {
            shortest = shortest.min(slot_time);
        }
    }
    Ok(shortest)
}

impl RestartWindowArgs {
    pub(super) fn wait(self, service: RpcService) -> anyhow::Result<()> {
        let client = Client::new(&format!("http://{}", service.address));
        let running = client.identity()?.to_string();
        let identity = self
            .identity
            .map_or_else(|| running.to_owned(), |identity| identity.to_string());
        let idle_time = Duration::from_secs(60) * self.min_idle_time;
        let idle_slots = u64::try_from(idle_time.as_nanos() / shortest_slot_time(&client, service)?.as_nanos().max(1))?;

        let spinner = Spinner::start("waiting for a restart window");
        spinner.say(format_args!("waiting until {identity} is idle for {idle_slots} slots"));
        let awaits_snapshot = identity == running && !service.has_no_snapshots;
        let mut watch = Watch {
            args: self,
            client,
            identity,
            awaits_snapshot,
            idle_slots,
            epoch: None,
            leader_slots: Vec::new(),
            old_snapshot: None,
        };
        let mut said = String::new();
        while let Some(obstacle) = watch.obstacle()? {
            if obstacle != said {
                spinner.say(&obstacle);
                said = obstacle;
            }
            std::thread::sleep(POLL_EVERY);
        }
        spinner.say("Ready to restart");
        Ok(())
    }
}

struct Watch {
    args: RestartWindowArgs,
    client: Client,
    identity: String,
    /// Whether the identity is the polled node's, and that node takes snapshots.
    awaits_snapshot: bool,
    idle_slots: u64,
    epoch: Option<u64>,
    /// The identity's slots in that epoch, as ascending indexes.
    leader_slots: Vec<u64>,
    /// The newest snapshot when the first idle window began.
    old_snapshot: Option<Value>,
}

impl Watch {
    /// Why this is no time for a restart.
    fn obstacle(&mut self) -> anyhow::Result<Option<String>> {
        if !self.args.skip_health_check && self.client.health()? != Health::Ok {
            return Ok(Some("the validator is unhealthy".to_owned()));
        }
        let obstacle = self.schedule_obstacle()?;
        if obstacle.is_some() || self.args.skip_new_snapshot_check {
            return Ok(obstacle);
        }

        let snapshot = match self.client.request("getHighestSnapshotSlot", &json!([])) {
            Err(error) if error.code() == Some(NO_SNAPSHOT) => Value::Null,
            result => result?,
        };
        if self.awaits_snapshot && *self.old_snapshot.get_or_insert_with(|| snapshot.clone()) == snapshot {
            return Ok(Some(
                "there is no new snapshot yet; --skip-new-snapshot-check does without one".to_owned(),
            ));
        }

        let percent = delinquent_percent(&self.client.vote_accounts(Commitment::Finalized, false)?);
        let is_too_high = percent >= u128::from(self.args.max_delinquent_stake);
        Ok(is_too_high.then(|| format!("{percent} % of the stake is delinquent; --max-delinquent-stake allows more")))
    }

    fn schedule_obstacle(&mut self) -> anyhow::Result<Option<String>> {
        let now = self.client.epoch_info(Commitment::Processed)?;
        if self.epoch.replace(now.epoch) != Some(now.epoch) {
            let params = json!([now.absolute_slot, {"commitment": "processed"}]);
            let mut schedule: BTreeMap<String, Vec<u64>> = self.client.request("getLeaderSchedule", &params)?;
            self.leader_slots = schedule.remove(&self.identity).unwrap_or_default();
        }

        // If a whole epoch has no such window, the next ones are unlikely to have one.
        let window_from = |index| next_window(&self.leader_slots, index..now.slots_in_epoch, self.idle_slots);
        ensure!(
            window_from(0).is_some(),
            "the validator has no idle window of {} slots in epoch {}; lower --min-idle-time, to 0 in a small cluster",
            self.idle_slots,
            now.epoch
        );
        Ok(match window_from(now.slot_index).map(|start| start - now.slot_index) {
            Some(0) => None,
            Some(slots) => Some(format!(
                "the next idle window begins in slot {}",
                now.absolute_slot + slots
            )),
            None => Some(format!("epoch {} has no idle window left", now.epoch)),
        })
    }
}

/// The start of the first run of `length` slots in a range that has none of the leader slots.
fn next_window(leader_slots: &[u64], range: std::ops::Range<u64>, length: u64) -> Option<u64> {
    let mut start = range.start;
    for slot in leader_slots
        .iter()
        .filter(|slot| range.contains(slot))
        .chain([&range.end])
    {
        if slot - start >= length {
            return Some(start);
        }
        start = slot + 1;
    }
    None
}

/// The delinquent share of the stake, rounded down.
fn delinquent_percent(
    VoteAccounts {
        current, delinquent, ..
    }: &VoteAccounts,
) -> u128 {
    let stake = |list: &[VoteAccount]| {
        list.iter()
            .map(|account| u128::from(account.activated_stake))
            .sum::<u128>()
    };
    stake(delinquent) * 100 / (stake(current) + stake(delinquent)).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_window_holds_no_leader_slot_and_ends_within_the_epoch() {
        let window = |from, length| next_window(&[4, 5, 6, 7, 16, 17, 18, 19], from..32, length);
        assert_eq!(
            [0, 1, 5, 12, 13, 28].map(|from| window(from, 4)),
            [0, 8, 8, 12, 20, 28].map(Some)
        );
        assert_eq!([window(29, 4), window(0, 13), window(5, 0)], [None, None, Some(5)]);
    }

    #[test]
    fn delinquency_is_weighted_by_stake() {
        let accounts = json!({"current": [{"activatedStake": 951}], "delinquent": [{"activatedStake": 49}]});
        assert_eq!(delinquent_percent(&serde_json::from_value(accounts).unwrap()), 4);
    }
}
