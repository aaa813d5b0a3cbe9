//! What the table keeps, for how long, and how much memory it takes.

use super::*;
use crate::wire::{
    contact::ContactInfo,
    duplicate::DuplicateShred,
    kinds::{LowestSlot, SnapshotHashes, Vote},
    slots::EpochSlots,
};
use proptest::prelude::*;
use solana_transaction::Transaction;
use sundog_types::{
    Signature,
    peer::Addresses,
    sign::{Sign, SignRole},
};

/// The time at which every test starts.
pub(crate) const START: Now = Now {
    mono_us: 1_000_000_000_000,
    unix_ms: 1_760_000_000_000,
};

/// A signer that is fast because it does not sign: the table does not check signatures.
struct Unsigned(Pubkey);

impl Sign for Unsigned {
    fn identity(&self) -> Pubkey {
        self.0
    }

    fn sign(&self, _: SignRole, _: &[u8]) -> Signature {
        Signature::from([7; 64])
    }
}

/// The key of node `number`.
pub(crate) fn node(number: u32) -> Pubkey {
    let mut bytes = [1; 32];
    bytes[..4].copy_from_slice(&number.wrapping_mul(0x9e37_79b9).to_be_bytes());
    bytes[4..8].copy_from_slice(&number.to_be_bytes());
    Pubkey::new_from_array(bytes)
}

fn vote(instructions: usize) -> Vote {
    let data = sundog_types::vote::VoteInstruction {
        kind: sundog_types::vote::VoteKind::TowerSync,
        slots: (100..131).map(|slot| (slot, (131 - slot) as u32)).collect(),
        root: Some(99),
        hash: Hash::default(),
        timestamp: Some(1),
        block_id: Hash::default(),
        switch_proof: None,
    };
    let mut transaction = Transaction::default();
    let mut first = solana_transaction::CompiledInstruction::new_from_raw_parts(1, Vec::new(), vec![0]);
    first.data = data.encode().expect("a vote");
    transaction.signatures = vec![Signature::default()];
    transaction.message.account_keys = vec![node(1), solana_vote_interface::program::ID];
    transaction.message.instructions = vec![first; 1];
    let empty = solana_transaction::CompiledInstruction::new_from_raw_parts(1, Vec::new(), Vec::new());
    transaction.message.instructions.extend(vec![empty; instructions - 1]);
    Vote::new(node(1), transaction, 0).expect("a vote")
}

/// A value of node `number` under the label with this kind and index.
pub(crate) fn value(number: u32, (kind, index): (Kind, u32), wallclock: u64) -> CrdsValue {
    let index = u16::try_from(index).expect("small");
    let short = u8::try_from(index % 256).expect("small");
    let from = node(number);
    let mut data = match kind {
        Kind::ContactInfo => CrdsData::ContactInfo(Box::new(ContactInfo::new(from, 1, 1, &Addresses::default(), None))),
        Kind::Vote => CrdsData::Vote(short, vote(1)),
        Kind::LowestSlot => CrdsData::LowestSlot(0, LowestSlot::new(from, 5, 0)),
        Kind::EpochSlots => CrdsData::EpochSlots(
            short,
            EpochSlots {
                from,
                parts: Vec::new(),
                wallclock,
            },
        ),
        Kind::DuplicateShred => CrdsData::DuplicateShred(
            index,
            DuplicateShred {
                from,
                wallclock,
                slot: 1,
                unused_index: 0,
                unused_type: 0,
                num_chunks: 3,
                chunk_index: 0,
                chunk: vec![0; 1_000],
            },
        ),
        _ => CrdsData::SnapshotHashes(SnapshotHashes {
            from,
            full: (1, Hash::default()),
            incremental: Vec::new(),
            wallclock,
        }),
    };
    data.restamp(from, wallclock);
    CrdsValue::sign(data, &Unsigned(from))
}

fn limits(origins: usize, values: usize) -> Limits {
    Limits {
        origins,
        values,
        ..Limits::default()
    }
}

fn stakes(of: &[(u32, u64)]) -> Stakes {
    Arc::new(of.iter().map(|(number, stake)| (node(*number), *stake)).collect())
}

const CONTACT: (Kind, u32) = (Kind::ContactInfo, 0);

proptest! {
    /// Compares the table with the simplest model of it: a map of values by label.
    #[test]
    fn every_index_agrees_with_a_plain_map(
        steps in prop::collection::vec((0..6u32, 0..5u32, 0..6u64, 0..20u64), 1..300),
    ) {
        let kinds = [CONTACT, (Kind::Vote, 0), (Kind::Vote, 31), (Kind::LowestSlot, 0), (Kind::EpochSlots, 9)];
        let mut table = Table::new(node(0), Limits::default());
        table.set_stakes(stakes(&[(1, 5)]));
        let mut model: BTreeMap<Label, (CrdsValue, Now)> = BTreeMap::new();
        let mut seen = BTreeMap::new();
        let mut now = START;
        let mut history = Vec::new();
        for (number, kind, wallclock, wait) in steps {
            now = now.after(Duration::from_millis(wait * 100));
            let value = value(number, kinds[kind as usize], wallclock);
            let label = value.label();
            let newer = model.get(&label).is_none_or(|(old, _)| {
                (old.wallclock(), old.hash()) < (value.wallclock(), value.hash())
            });
            prop_assert_eq!(table.insert(now, value.clone()).is_inserted(), newer);
            if newer {
                seen.entry(label.origin).or_insert(now);
                if label.kind == Kind::ContactInfo {
                    seen.insert(label.origin, now);
                }
                history.retain(|old: &CrdsValue| old.label() != label);
                history.push(value.clone());
                model.insert(label, (value, now));
            }
            let silent = |label: &Label, at: Now| {
                let unstaked = label.origin != node(0) && label.origin != node(1);
                unstaked && now.since(seen[&label.origin]).min(now.since(at)) >= UNSTAKED_TIMEOUT
            };
            model.retain(|label, (_, at)| !silent(label, *at));
            table.expire(now);
            history.retain(|value| model.contains_key(&value.label()));
            seen.retain(|node, _| model.keys().any(|label| label.origin == *node));
            prop_assert_eq!(table.since(0).map(|(_, value)| value.clone()).collect::<Vec<_>>(), history.clone());
        }
        prop_assert_eq!(table.len(), model.len());
        let all: Vec<_> = table.origins().flat_map(|node| table.values_of(node)).collect();
        prop_assert!(all.iter().map(|(label, stored)| (*label, stored.value.clone())).eq(
            model.iter().map(|(label, (value, _))| (*label, value.clone()))
        ));
        for (label, (value, at)) in &model {
            let stored = table.get(label).expect("there");
            prop_assert_eq!((&stored.value, stored.received), (value, *at));
        }
        let mut prefixes: Vec<u64> = model.values().map(|(value, _)| hash_prefix(value.hash())).collect();
        prefixes.sort_unstable();
        let found = |range| table.by_prefix(range).map(|value| hash_prefix(value.hash())).collect::<Vec<_>>();
        prop_assert_eq!(&found(0..=u64::MAX), &prefixes);
        if let (Some(low), Some(high)) = (prefixes.get(1), prefixes.get(prefixes.len() / 2)) {
            let within: Vec<u64> = prefixes.iter().copied().filter(|prefix| (low..=high).contains(&prefix)).collect();
            prop_assert_eq!(found(*low..=*high), within);
        }
        prop_assert!(table.held_bytes() <= table.limits.held_bytes_max());
    }

    #[test]
    fn an_origin_is_evicted_only_for_one_with_more_stake(
        steps in prop::collection::vec((0..12u32, 0..4u32), 1..200),
        stake in prop::collection::vec(0..4u64, 12),
        bytes in 1_500..20_000usize,
    ) {
        let kinds = [CONTACT, (Kind::Vote, 0), (Kind::LowestSlot, 0), (Kind::DuplicateShred, 9)];
        let limits = Limits { bytes, ..limits(4, 9) };
        let mut table = Table::new(node(0), limits);
        let staked: Vec<(u32, u64)> = (0..).zip(stake).collect();
        table.set_stakes(stakes(&staked));
        let mut before = Vec::new();
        for (wallclock, (number, kind)) in (1..).zip(steps) {
            let outcome = table.insert(START, value(number, kinds[kind as usize], wallclock));
            let own: usize = table.values_of(&node(0)).map(|(_, stored)| stored.value.held_bytes()).sum();
            prop_assert!(table.bytes - own <= bytes && table.len() <= 9 + 4 && table.origins.len() <= 5);
            let gone = |node: &Pubkey| !table.origins.contains_key(node);
            let stake = table.stake(&node(number));
            prop_assert!(before.iter().filter(|node| gone(node)).all(|node| table.stake(node) < stake));
            if outcome == InsertOutcome::Full {
                prop_assert!(number != 0 && table.by_stake.first().is_none_or(|(least, _)| *least >= stake));
            }
            before = table.origins().copied().collect();
        }
        prop_assert_eq!(table.bytes, table.since(0).map(|(_, value)| value.held_bytes()).sum::<usize>());
    }
}

#[test]
fn a_full_table_is_within_the_stated_memory_bound() {
    let mut table = Table::new(node(0), Limits::default());
    let number_of = |count: usize| u32::try_from(count).expect("small");
    let per_node = number_of(VALUES_MAX / ORIGINS_MAX);
    for number in 1..=number_of(ORIGINS_MAX) + 100 {
        for index in 0..per_node {
            let outcome = table.insert(START, value(number, (Kind::EpochSlots, index), 1));
            assert_eq!(
                outcome == InsertOutcome::Full,
                number > number_of(ORIGINS_MAX),
                "node {number}"
            );
        }
    }
    for index in 0..255 {
        assert_eq!(
            table.insert(START, value(0, (Kind::EpochSlots, index), 1)),
            InsertOutcome::New,
            "our own always fit"
        );
    }
    assert_eq!(
        (table.len(), table.origins().count()),
        (VALUES_MAX + 255, ORIGINS_MAX + 1)
    );
    // Replacing values fills the list of purged hashes, and compacts the history.
    for number in 1..=number_of(ORIGINS_MAX) / 2 {
        for index in 0..per_node {
            assert_eq!(
                table.insert(START, value(number, (Kind::EpochSlots, index), 2)),
                InsertOutcome::Newer
            );
        }
    }
    for number in 0..number_of(REFUSED_MAX) + 10 {
        table.refuse(START, Hash::new_from_array(node(number).to_bytes()));
    }
    assert_eq!(table.hashes_len(), VALUES_MAX + 255 + PURGED_MAX + REFUSED_MAX);
    assert!(
        table.held_bytes() <= HELD_BYTES_MAX,
        "{} of {HELD_BYTES_MAX}",
        table.held_bytes()
    );
    const { assert!(HELD_BYTES_MAX < 600_000_000) };
    let after = START.after(Limits::default().staked_lasts);
    assert_eq!(table.expire(after), VALUES_MAX);
    table.expire(after.after(PURGED_TIMEOUT + Duration::from_secs(1)));
    assert_eq!((table.len(), table.hashes_len()), (255, 255));
}

#[test]
fn values_crafted_to_be_large_in_memory_hit_the_byte_limit() {
    let large = |number: u32, index| {
        let mut data = CrdsData::Vote(index, vote(220));
        data.restamp(node(number), 1);
        CrdsValue::sign(data, &Unsigned(node(number)))
    };
    let value = large(1, 0);
    assert!(
        value.bytes().len() < 1_188 && value.held_bytes() > 13_000,
        "{} bytes",
        value.held_bytes()
    );
    let mut table = Table::new(
        node(0),
        Limits {
            bytes: 1_000_000,
            ..Limits::default()
        },
    );
    let taken = (0..100).filter(|number| {
        table
            .insert(START, large(number % 50 + 1, (number / 50) as u8))
            .is_inserted()
    });
    let taken = taken.count();
    assert!((60..80).contains(&taken), "{taken}");
    assert!(table.held_bytes() <= table.limits.held_bytes_max());
    // A small value cannot grow past the limit either.
    let mut table = Table::new(
        node(0),
        Limits {
            bytes: 14_500,
            ..Limits::default()
        },
    );
    for number in 1..=5 {
        assert_eq!(
            table.insert(START, self::value(number, (Kind::Vote, 0), 0)),
            InsertOutcome::New
        );
    }
    assert_eq!(table.insert(START, large(1, 0)), InsertOutcome::Full);
    table.set_stakes(stakes(&[(1, 9), (2, 9)]));
    assert_eq!(
        table.insert(START, large(1, 0)),
        InsertOutcome::Full,
        "an origin with equal stake is not evicted"
    );
    assert_eq!(table.origins().count(), 2, "the unstaked origins were evicted anyway");
    assert_eq!(
        table.insert(START, self::value(1, (Kind::Vote, 0), 0)),
        InsertOutcome::Duplicate
    );
}

#[test]
fn silent_origins_expire_by_stake_and_our_values_never_do() {
    let seconds = |count| START.after(Duration::from_secs(count));
    let filled = |stake: &[(u32, u64)]| {
        let limits = Limits {
            staked_lasts: Duration::from_secs(100),
            ..Limits::default()
        };
        let mut table = Table::new(node(0), limits);
        table.set_stakes(stakes(stake));
        for number in 0..3 {
            table.insert(START, value(number, CONTACT, 1));
            table.insert(START, value(number, (Kind::Vote, 0), 1));
        }
        table
    };
    let mut table = filled(&[(1, 1)]);
    assert_eq!(table.expire(seconds(14)), 0);
    assert_eq!(table.expire(seconds(15)), 2, "node 2 has no stake");
    assert_eq!(table.expire(seconds(99)), 0);
    assert_eq!(table.expire(seconds(100)), 2, "node 1 has some");
    assert_eq!(table.expire(seconds(1_000_000)), 0, "we ourselves stay");
    let mut table = filled(&[]);
    assert_eq!(
        (table.expire(seconds(99)), table.expire(seconds(100))),
        (0, 4),
        "without stakes, every node counts as staked"
    );
    let limits = Limits {
        staked_lasts: Duration::from_secs(1),
        ..Limits::default()
    };
    assert_eq!(
        Table::new(node(0), limits).timeout_for(&node(1)),
        UNSTAKED_TIMEOUT,
        "a short epoch does not shorten the timeout"
    );
}

#[test]
fn a_new_contact_info_keeps_its_origins_other_values_alive_but_a_vote_does_not() {
    let seconds = |count| START.after(Duration::from_secs(count));
    let mut table = Table::new(node(0), Limits::default());
    table.set_stakes(stakes(&[(9, 1)]));
    for kind in [CONTACT, (Kind::Vote, 0), (Kind::LowestSlot, 0)] {
        table.insert(START, value(1, kind, 1));
    }
    table.insert(seconds(10), value(1, CONTACT, 2));
    assert_eq!(table.expire(seconds(24)), 0);
    table.insert(seconds(24), value(1, (Kind::Vote, 1), 2));
    assert_eq!(table.expire(seconds(25)), 3, "contact info, old vote and lowest slot");
    assert!(table.contact(&node(1)).is_none());
    assert_eq!(table.expire(seconds(39)), 1, "the later vote");
    assert_eq!(table.origins().count(), 0);
}

#[test]
fn purged_hashes_are_kept_longer_than_refused_ones() {
    let seconds = |count| START.after(Duration::from_secs(count));
    let mut table = Table::new(node(0), Limits::default());
    table.insert(START, value(1, CONTACT, 1));
    table.insert(START, value(1, CONTACT, 2));
    table.refuse(START, Hash::default());
    let mut lengths = Vec::new();
    for second in [0, 20, 21, 75, 76] {
        table.expire(seconds(second));
        lengths.push(table.hashes_len());
    }
    assert_eq!(lengths, [3, 3, 2, 2, 1]);
}

#[test]
fn retired_kinds_are_not_kept_and_each_refusal_has_its_reason() {
    let from = node(1);
    let retired = crate::wire::retired::Retired {
        tag: 8,
        from,
        wallclock: 1,
        highest_slot: 0,
        bytes: vec![0; 56],
    };
    let value = CrdsValue::sign(CrdsData::Retired(retired), &Unsigned(from));
    assert_eq!(
        Table::new(node(0), Limits::default()).insert(START, value),
        InsertOutcome::Retired
    );
    let reasons = [
        InsertOutcome::Duplicate,
        InsertOutcome::Stale,
        InsertOutcome::Full,
        InsertOutcome::Retired,
    ]
    .map(InsertOutcome::into_result);
    assert!(reasons.iter().all(Result::is_err));
    assert_eq!(
        (InsertOutcome::New.into_result(), InsertOutcome::Newer.into_result()),
        (Ok(()), Ok(()))
    );
}

#[test]
fn a_missed_index_update_violates_an_invariant() {
    let corruptions: [fn(&mut Table); 4] = [
        |table| {
            table.prefixes.pop_first();
        },
        |table| table.ascending.clear(),
        |table| table.by_stake.clear(),
        |table| table.bytes = 0,
    ];
    for (number, corrupt) in corruptions.into_iter().enumerate() {
        let mut table = Table::new(node(0), Limits::default());
        for origin in 0..3 {
            assert!(
                table
                    .insert(START, value(origin, (Kind::ContactInfo, 0), START.unix_ms))
                    .is_inserted()
            );
            table.check_invariants();
        }
        corrupt(&mut table);
        let checked = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| table.check_invariants()));
        assert!(checked.is_err(), "corruption {number}");
    }
}
