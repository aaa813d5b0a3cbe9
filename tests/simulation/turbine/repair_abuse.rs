//! Nodes that abuse repair.

use crate::support::turbine::{Acts, SMALL, Trial, config, with_loss};
use bytes::Bytes;
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
};
use sundog_sim::{
    Port,
    spread::{Datagram, Sending, SpreadConfig},
};
use sundog_turbine::{
    DropReason,
    repair::wire::{Packet, RepairType, Request, decode_ping, encode_pong, encode_shred_response},
    serve_repair::SERVED_BYTES_EACH,
};
use sundog_types::{
    Now, Slot,
    ping::Pong,
    shred::{Kind, Shred},
    sign::Sign as _,
};

#[test]
fn a_node_that_floods_repair_gets_only_its_share_of_responses() {
    let mut trial = Trial::new(SpreadConfig {
        fanout: 2,
        ..with_loss(config(40, 12), 20)
    });
    let node = 5;
    let me = Arc::clone(&trial.world.hosts[node].identity);
    let servers: Vec<_> = trial
        .others(node)
        .into_iter()
        .map(|to| (to, trial.world.hosts[to].key()))
        .collect();
    let got: Arc<Mutex<BTreeMap<usize, u64>>> = Arc::default();
    let (gets, signer) = (Arc::clone(&got), Arc::clone(&me));
    let hear = Box::new(move |_, datagram: &Datagram| {
        if datagram.port != Port::Repair {
            return Vec::new();
        }
        *gets.lock().unwrap().entry(datagram.from).or_default() += datagram.bytes.len() as u64;
        let pong = decode_ping(&datagram.bytes).map(|ping| encode_pong(&Pong::answer(&ping.token, &*signer)));
        pong.map(|bytes| Sending {
            to: datagram.from,
            port: Port::ServeRepair,
            bytes,
        })
        .into_iter()
        .collect()
    });
    let mut nonce = 0;
    let tick = Box::new(move |now: Now| {
        let mut sendings = Vec::new();
        let highest = Slot::new(now.mono_us / 400_000);
        for (to, recipient) in &servers {
            for number in 0..24_u64 {
                nonce += 1;
                let repair_type = match number {
                    0..20 => RepairType::Orphan {
                        slot: highest.saturating_sub(number % 4),
                    },
                    _ => RepairType::Window {
                        slot: highest.saturating_sub(2),
                        index: u64::from(nonce) % 128,
                    },
                };
                let sender = me.identity();
                let request = Request {
                    sender,
                    recipient: *recipient,
                    timestamp_ms: now.unix_ms,
                    nonce,
                    repair_type,
                };
                sendings.push(Sending {
                    to: *to,
                    port: Port::ServeRepair,
                    bytes: request.sign(&*me),
                });
            }
        }
        sendings
    });
    trial.replace(
        node,
        Acts {
            honest: false,
            hear,
            tick,
        },
    );
    trial.lead(6, 4);
    trial.finish();
    trial.check("asks for everything", SMALL);
    let seconds = trial.world.engine.now().mono_us / 1_000_000;
    for (server, bytes) in got.lock().unwrap().iter() {
        assert!(
            *bytes < u64::from(SERVED_BYTES_EACH) * (seconds + 1),
            "node {server} served {bytes} bytes in {seconds} s"
        );
    }
    for why in [DropReason::RequestBudget, DropReason::AnswerBudget] {
        assert!(
            trial.dropped(why) > 100,
            "it asks for more than its share: {why} {}",
            trial.dropped(why)
        );
    }
    let repaired: u64 = trial.honest().map(|(_, host)| host.turbine.metrics().repaired).sum();
    assert!(repaired > 0, "others were served meanwhile");
}

/// How a repair server lies.
#[derive(Clone, Copy)]
enum Lie {
    /// It sends noise.
    Noise,
    /// It sends a shred of another slot.
    OtherShred,
    /// It sends the requested shred with one byte changed.
    Damaged,
    /// It sends the damaged shred twenty times.
    Many,
}

/// A server that answers every request with the right nonce and wrong content.
fn liar(lie: Lie) -> Acts {
    let mut known: BTreeMap<(Slot, u32), Bytes> = BTreeMap::new();
    let hear = Box::new(move |_, datagram: &Datagram| {
        if datagram.port == Port::TvuQuic {
            if let Ok(shred) = Shred::raw(datagram.bytes.clone())
                .parse()
                .and_then(Shred::trust_own_ledger)
                && shred.kind() == Kind::Data
            {
                known.insert((shred.slot(), shred.index().get()), datagram.bytes.clone());
            }
            return Vec::new();
        }
        let Ok(Packet::Request(request, _)) = Packet::decode(&datagram.bytes) else {
            return Vec::new();
        };
        let asked = match request.repair_type {
            RepairType::Window { slot, index } => known.get(&(slot, index as u32)),
            repair_type => known
                .range(..(repair_type.slot().next(), 0))
                .next_back()
                .map(|(_, shred)| shred),
        };
        let other = known
            .iter()
            .find(|((slot, _), _)| *slot != request.repair_type.slot())
            .map(|(_, shred)| shred);
        let noise = Bytes::from(vec![7; 1_203]);
        let (shred, times) = match lie {
            Lie::Noise => (noise, 1),
            Lie::OtherShred => (other.unwrap_or(&noise).clone(), 1),
            Lie::Damaged | Lie::Many => {
                let mut bytes = asked.unwrap_or(&noise).to_vec();
                bytes[300] ^= 1;
                (bytes.into(), if matches!(lie, Lie::Many) { 20 } else { 1 })
            }
        };
        let bytes = encode_shred_response(&shred, request.nonce);
        vec![
            Sending {
                to: datagram.from,
                port: Port::Repair,
                bytes
            };
            times
        ]
    });
    Acts {
        hear,
        ..Acts::idle(false)
    }
}

#[test]
fn false_repair_responses_are_refused_and_other_peers_are_asked() {
    let mut trial = Trial::new(SpreadConfig {
        fanout: 4,
        ..with_loss(config(41, 16), 10)
    });
    for (node, lie) in [
        (4, Lie::Noise),
        (7, Lie::OtherShred),
        (9, Lie::Damaged),
        (11, Lie::Many),
    ] {
        trial.replace(node, liar(lie));
    }
    trial.lead(8, 4);
    trial.finish();
    trial.check("lying repair servers", SMALL);
    let proofs = sundog_types::shred::DropReason::BadProof;
    let metrics: Vec<_> = trial.honest().map(|(_, host)| host.turbine.metrics()).collect();
    let damaged: u64 = metrics.iter().map(|metrics| metrics.refused[proofs]).sum();
    assert!(damaged > 0, "a damaged shred is refused by its Merkle path");
    for why in [DropReason::WrongAnswer, DropReason::UnknownNonce] {
        assert!(trial.dropped(why) > 0, "{why}");
    }
    assert!(metrics.iter().map(|metrics| metrics.repaired).sum::<u64>() > 100);
}
