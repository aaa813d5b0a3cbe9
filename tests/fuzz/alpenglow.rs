//! Alpenglow's votes, certificates, block markers and repair answers.

use super::{PerByte, survives};
use sundog_tests::run::Run;
use sundog_turbine::repair::wire::BlockIdResponse;
use sundog_types::{
    Hash, Slot,
    alpenglow::{BlockRef, Certificate, Claim, Marker, Message, Signature, Signers, Vote},
};

const BLOCK: BlockRef = BlockRef {
    slot: Slot::new(9),
    id: Hash::new_from_array([4; 32]),
};
/// A byte of a bitmap stands for eight ranks of two bytes, in a list that grows.
const BITMAP: PerByte = PerByte(64);

fn messages() -> Vec<Vec<u8>> {
    let signature = Signature([7; 192]);
    let votes = [
        Vote::Notarize(BLOCK),
        Vote::Finalize(BLOCK.slot),
        Vote::SkipFallback(BLOCK.slot),
    ];
    let claims = [
        (Claim::FastFinalize(BLOCK), vec![]),
        (Claim::Skip(BLOCK.slot), vec![1, 300]),
    ];
    let certificates = claims.map(|(claim, fallback)| {
        Message::Certificate(Certificate {
            claim,
            signature,
            signers: Signers::new(vec![0, 2, 77], fallback),
        })
    });
    votes
        .map(|vote| Message::Vote(vote, signature))
        .iter()
        .chain(&certificates)
        .map(|each| each.encode(7))
        .collect()
}

fn markers() -> Vec<Vec<u8>> {
    let file = std::fs::read(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/fixtures/vectors/runs/agave-4.4.0-alpenglow.zst"
    ));
    let run = Run::decode(&file.expect("it is there")).expect("a run");
    run.blocks
        .into_iter()
        .step_by(20)
        .flat_map(|block| block.markers)
        .collect()
}

fn answers() -> Vec<Vec<u8>> {
    let parent = BlockIdResponse::Parent {
        sets: 3,
        parent: BLOCK,
        proof: vec![5; 40],
    };
    let root = BlockIdResponse::SetRoot {
        root: [6; 20],
        proof: vec![5; 60],
    };
    [parent, root]
        .iter()
        .map(|answer| answer.encode(1).split_last_chunk::<4>().expect("a nonce").0.to_vec())
        .collect()
}

#[test]
fn mutated_votes_and_certificates_are_survived() {
    survives(messages, BITMAP, |bytes| Message::decode(bytes, 7).is_ok());
}

#[test]
fn mutated_block_markers_are_survived() {
    survives(markers, BITMAP, |bytes| {
        Marker::decode(bytes).is_ok_and(|marker| marker.is_some())
    });
}

#[test]
fn mutated_answers_to_repair_by_id_are_survived() {
    survives(answers, PerByte(1), |bytes| BlockIdResponse::decode(bytes).is_some());
}
