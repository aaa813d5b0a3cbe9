//! Describes the inputs of a recording without running a node.

use super::{
    format::{
        Record,
        inputs::{Input, PohOutput, Sender, Source},
        start::Start,
    },
    header::Build,
    reader::Reader,
};
use anyhow::bail;
use bytes::Bytes;
use std::{path::Path, time::Duration};
use sundog_faults::{Diversion, NodeFaults};
use sundog_gulfstream::bundles::Submission;

/// One input of a node, or one change of its surroundings.
#[derive(Debug)]
pub struct Listed {
    /// The time since the node started.
    pub elapsed: Duration,
    pub kind: &'static str,
    pub details: String,
    /// The bytes that arrived, if any did.
    pub packets: Vec<Bytes>,
}

/// A [`Listed`] without its time: the kind, the details and the packets.
struct Description(&'static str, String, Vec<Bytes>);

/// Calls `show` with everything that happened to the recorded node, in order.
///
/// # Errors
/// If the file is not a recording, or is damaged.
pub fn list(path: &Path, mut show: impl FnMut(Listed)) -> anyhow::Result<()> {
    let mut reader = Reader::open(path)?;
    let Some(start) = reader.read_start(|_| Ok(()))? else {
        return Ok(());
    };
    let mut show = |elapsed, Description(kind, details, packets)| {
        show(Listed {
            elapsed,
            kind,
            details,
            packets,
        })
    };

    let mut elapsed = Duration::ZERO;
    show(elapsed, describe_start(&start, &reader.build));
    while let Some(record) = reader.read()? {
        match record {
            Record::Round { now, faults, inputs } => {
                elapsed = Duration::from_micros(now.mono_us.saturating_sub(start.now.mono_us));
                if let Some(faults) = faults {
                    let details = serde_json::to_string(&NodeFaults::from(faults).faults)?;
                    show(elapsed, plain("faults", details));
                }
                for input in inputs {
                    show(elapsed, describe(input));
                }
            }
            Record::Diversion(diversion) => {
                let Diversion { signature, step } = diversion.into();
                let step = serde_json::to_string(&step)?;
                show(elapsed, plain("diversion", format!("{step} {signature}")));
            }
            Record::Pause => show(elapsed, plain("pause", "the user paused the node".to_owned())),
            Record::ClockStopped(time) => {
                let millis = time.as_secs_f64() * 1_000.0;
                show(elapsed, plain("clock", format!("stopped for {millis:.3} ms")));
            }
            Record::Entrypoints(addresses) => show(elapsed, plain("entrypoints", format!("{addresses:?}"))),
            Record::Timing(timing) => {
                let machine = if timing.shares_machine {
                    "a shared machine"
                } else {
                    "its own machine"
                };
                let details = match timing.hashes_per_second {
                    Some(rate) => format!("{machine}, {rate} hashes per second"),
                    None => machine.to_owned(),
                };
                show(elapsed, plain("timing", details));
            }
            Record::LeadWithoutVote => show(elapsed, plain("setting", "the node leads without a vote".to_owned())),
            Record::TpuPeers { .. } => show(elapsed, plain("setting", "RPC sends to fixed TPUs".to_owned())),
            Record::AgaveTpu { .. } => show(elapsed, plain("setting", "the TPU follows Agave's rules".to_owned())),
            Record::Full => show(elapsed, plain("full", "the recording reached its limit".to_owned())),
            Record::Outcome { .. } => {}
            Record::Row(..) | Record::Start(_) => bail!("it is damaged"),
        }
    }
    Ok(())
}

/// A description without packets.
const fn plain(kind: &'static str, details: String) -> Description {
    Description(kind, details, Vec::new())
}

fn describe_start(start: &Start, build: &Build) -> Description {
    plain(
        "start",
        format!(
            "{}, recorded by Sundog {build} at Unix time {} ms",
            start.identity(),
            start.now.unix_ms
        ),
    )
}

fn describe(input: Input) -> Description {
    match input {
        Input::Done(job) => plain("job", format!("result of job {job}")),
        Input::Poh(output) => plain("poh", describe_poh(&output)),
        Input::Durable { id } => plain("durable", format!("write {id}")),
        Input::Snapshot { slot, hash } => plain("snapshot", format!("slot {slot}, {hash}")),
        Input::Serves { oldest } => plain("serves", format!("from slot {oldest}")),

        Input::Gossip { from, bytes } => Description("gossip", format!("from {from}"), vec![bytes]),
        Input::Shred {
            from: Sender::Peer(from),
            bytes,
        } => Description("shred", format!("from {from}"), vec![bytes]),
        Input::Shred {
            from: Sender::Address(from),
            bytes,
        } => Description("shred", format!("from {from}"), vec![bytes]),
        Input::RepairResponse { from, bytes } => Description("repair-response", format!("from {from}"), vec![bytes]),
        Input::RepairRequest { from, bytes } => Description("repair-request", format!("from {from}"), vec![bytes]),
        Input::Vote { from, bytes } => Description("vote", format!("from {from}"), vec![bytes]),
        Input::Stored { shreds } => Description("stored", "shreds from the ledger".to_owned(), shreds),
        Input::Transactions { source, packets } => Description("transactions", describe_source(source), packets),
        Input::Submit {
            packet,
            last_valid_block_height,
            retries_max,
        } => describe_submission(packet, last_valid_block_height, retries_max),

        // Bundles are listed in the same way whichever release recorded them, and older ones store them like this.
        Input::BundleMessages { source, messages } => Description("transactions", describe_source(source), messages),
        Input::SubmitBundle(stored) => {
            let bundle = Submission::from(stored);
            describe_submission(bundle.to_offer().encode(), bundle.last_valid_block_height, None)
        }

        Input::Opened {
            link,
            peer,
            address,
            dialed,
        } => {
            let direction = if dialed { "to" } else { "from" };
            plain("sync-opened", format!("link {link} {direction} {peer} at {address}"))
        }
        Input::DialFailed { peer, address } => plain("sync-dial-failed", format!("{peer} at {address}")),
        Input::Frame { link, bytes } => Description("sync-frame", format!("link {link}"), vec![bytes]),
        Input::Oversized { link, bytes } => plain("sync-oversized", format!("link {link}, {bytes} bytes")),
        Input::Closed { link } => plain("sync-closed", format!("link {link}")),
    }
}

fn describe_submission(packet: Bytes, last_valid_block_height: Option<u64>, retries_max: Option<u64>) -> Description {
    let height = last_valid_block_height.map(|height| format!(", valid through height {height}"));
    let retries = retries_max.map(|retries| format!(", at most {retries} retries"));
    let details = format!("from RPC{}{}", height.unwrap_or_default(), retries.unwrap_or_default());
    Description("submit", details, vec![packet])
}

fn describe_poh(output: &PohOutput) -> String {
    match output {
        PohOutput::Tick { height, hash, .. } => format!("tick {height}, {hash}"),
        PohOutput::Recorded { id, entries, .. } => format!("record {id} made {} entries", entries.len()),
        PohOutput::Refused { id, why, .. } => {
            format!("record {id} was refused: {}", sundog_poh::Refusal::from(*why).name())
        }
    }
}

fn describe_source(source: Source) -> String {
    match source {
        Source::Client(None) => "from a client".to_owned(),
        Source::Client(Some(client)) => format!("from client {client}"),
        Source::Staked { identity, .. } => format!("from staked client {identity}"),
        Source::Forwarded(peer) => format!("forwarded by {peer}"),
        Source::Vote => "on the vote port".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recording::format::codec;
    use bincode::Options as _;

    #[test]
    fn a_bundle_is_stored_whole_and_listed_as_in_older_recordings() {
        let bundle = Submission {
            ticket: 7,
            tip_lamports: 1_000,
            packets: vec![Bytes::from("first"), Bytes::from("second")],
            last_valid_block_height: Some(150),
        };
        let stored = Input::of(&sundog_node::Input::SubmitBundle(bundle.clone())).unwrap();
        let bytes = codec().serialize(&stored).unwrap();
        let read = || codec().deserialize::<Input>(&bytes).unwrap();

        let live = read().into_live(|_| None);
        assert!(matches!(live, Some(sundog_node::Input::SubmitBundle(replayed)) if replayed == bundle));

        let older = Input::Submit {
            packet: bundle.to_offer().encode(),
            last_valid_block_height: Some(150),
            retries_max: None,
        };
        let listed = |input| {
            let Description(kind, details, packets) = describe(input);
            (kind, details, packets)
        };
        assert_eq!(listed(read()), listed(older));
    }
}
