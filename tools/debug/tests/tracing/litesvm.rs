//! Every register at every step equals LiteSVM's. `litesvm/record.mjs` recorded the hashes.

use crate::chain::*;
use serde::Deserialize;
use sha2::{Digest as _, Sha256};
use solana_instruction::{AccountMeta, Instruction};
use std::{cell::RefCell, collections::BTreeSet, rc::Rc};
use sundog_runtime::bank::retained;

#[derive(Deserialize)]
struct Recorded {
    accounts: Vec<(String, String, usize)>,
    transactions: Vec<(String, Vec<String>, String, BTreeSet<String>)>,
}

/// The chain that the recording starts from, and each instruction with the hashes of its traces.
pub(crate) fn recorded(has_recent_gates: bool) -> (Chain, Vec<(Instruction, BTreeSet<String>)>) {
    let Recorded { accounts, transactions } = serde_json::from_str(include_str!("../litesvm/traces.json")).unwrap();
    let accounts = accounts
        .iter()
        .map(|(at, owner, size)| (at.parse().unwrap(), owner.parse().unwrap(), *size));
    let meta = |pubkey| AccountMeta {
        pubkey,
        is_signer: pubkey == address(9),
        is_writable: pubkey != VAULT,
    };
    let mut instructions = Vec::new();
    for (program, keys, data, hashes) in transactions {
        let metas = keys.iter().map(|key| meta(key.parse().unwrap())).collect();
        instructions.push((
            Instruction::new_with_bytes(program.parse().unwrap(), &hex::decode(data).unwrap(), metas),
            hashes,
        ));
    }
    (
        Chain::under(has_recent_gates, ELF, &Vec::from_iter(accounts)),
        instructions,
    )
}

#[test]
fn register_traces_equal_those_of_litesvm() {
    // The recorded release of LiteSVM has mainnet's gates from before direct mapping, which moves addresses.
    let (mut chain, instructions) = recorded(false);
    assert_eq!(instructions.len(), 23);
    let mut different = Vec::new();
    for (id, (instruction, expected)) in (0..).zip(instructions) {
        chain.land(&[chain.transaction(&[instruction])]);
        let hashes = Rc::<RefCell<BTreeSet<String>>>::default();
        let sink = Rc::clone(&hashes);
        let trace = retained::of(&chain.bank)
            .get(id)
            .unwrap()
            .recording()
            .trace(move |_, _, steps| {
                let bytes: Vec<u8> = steps
                    .iter()
                    .flatten()
                    .flat_map(|register| register.to_le_bytes())
                    .collect();
                sink.borrow_mut().insert(hex::encode(Sha256::digest(bytes)));
            });
        assert_eq!(trace.unwrap().invocations.len(), expected.len());
        different.extend((hashes.take() != expected).then_some(id));
    }
    assert_eq!(different, [0_u64; 0]);
}
