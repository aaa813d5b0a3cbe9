//! Compares two executions of one transaction: where their paths part, and which accounts they saw differently.

use crate::{
    fields::{Changes, Idls},
    report::{AccountChange, Place},
    steps::{Effect, effect},
    traced::{Call, Traced},
};
use solana_account::Account;
use solana_sdk_ids::sysvar;
use std::collections::BTreeSet;
use sundog_runtime::{
    bank::retained::{Invocation, Recording},
    genesis::code_address,
};
use sundog_types::{
    Pubkey,
    compact::{CompactCollect, CompactSort},
};

/// Where the loader puts an account's owner, lamports, length and data, from the account's start.
pub(crate) const OWNER_OFFSET: usize = 40;
pub(crate) const LAMPORTS_OFFSET: usize = 72;
pub(crate) const DATA_OFFSET: usize = 88;

/// An invocation and its last step that both executions share, if it has one.
type Parting<'a> = (Call<'a>, Option<usize>);

/// Where `traced` leaves the path of the other execution, and the accounts that differ, without their writers.
pub(crate) fn compare(
    traced: &Traced,
    other: &Recording,
    others: &[Invocation],
    idls: &mut Idls,
) -> (Place, Vec<AccountChange>) {
    let parting = traced.callees(None).find_map(|call| parting(call, others));
    let causes = parting.map(|parting| causes(parting, other)).unwrap_or_default();

    let own = &traced.recording;
    let mut changes = Vec::new();
    for address in own
        .accounts
        .keys()
        .chain(other.accounts.keys())
        .chain(&causes)
        .collect_set()
    {
        let change = match *address {
            sysvar::clock::ID if clock(other) == clock(own) => None,
            sysvar::clock::ID => Some(format!("{} -> {}", clock(other), clock(own))),
            _ => Changes::between(account(other, address), account(own, address), idls).text(),
        };
        if let Some(change) = change {
            let is_cause = causes.contains(address);
            changes.push(AccountChange {
                address: address.to_string(),
                is_cause,
                change,
                writer: None,
                other_writer: None,
            });
        }
    }
    changes.compact_sort_by_key(|change| !change.is_cause);
    (
        parting.map(|(call, step)| call.place(step)).unwrap_or_default(),
        changes,
    )
}

/// Where `traced` leaves the path of another execution. There is no step if a program had other code.
pub(crate) fn last_shared_step(traced: &Traced, others: &[Invocation]) -> Option<Place> {
    let (call, step) = traced.callees(None).find_map(|call| parting(call, others))?;
    Some(call.place(Some(step?)))
}

/// Until two executions part, their invocations have the same indexes.
fn parting<'a>(call: Call<'a>, others: &[Invocation]) -> Option<Parting<'a>> {
    let own = call.invocation;
    let is_same =
        |other: &&Invocation| (other.program, other.caller) == (own.program, own.caller) && other.code == own.code;
    let Some(other) = others.get(call.index).filter(is_same) else {
        return Some((call, None));
    };

    let shared = own
        .counters
        .iter()
        .zip(&other.counters)
        .take_while(|(own, other)| own == other)
        .count();
    let mut callees = own
        .syscalls
        .iter()
        .filter(|syscall| syscall.step < shared)
        .filter_map(|syscall| syscall.callee);
    let inner = callees.find_map(|callee| parting(call.traced.call(callee), others));
    let differs = own.counters != other.counters || own.error != other.error;
    inner.or(differs.then_some((call, shared.checked_sub(1))))
}

/// The accounts from which a different byte reached the branch.
fn causes((call, step): Parting<'_>, other: &Recording) -> BTreeSet<Pubkey> {
    let own = &call.traced.recording;
    let Some(step) = step else {
        let program = call.invocation.program;
        return account(own, &program)
            .and_then(code_address)
            .into_iter()
            .chain([program])
            .collect_set();
    };
    let flow = match effect(call.invocation, step) {
        Effect::Branch { left, right } => call.flow(step, &[left, right.unwrap_or(left)], u8::MAX),
        Effect::Exit => call.flow(step, &[0], u8::MAX),
        _ => return BTreeSet::new(),
    };

    let mut causes = flow.reads_clock.then_some(sysvar::clock::ID).into_iter().collect_set();
    for (address, start) in &call.invocation.accounts {
        let missing = Account::default();
        let [own, other] = [own, other].map(|recording| account(recording, address).unwrap_or(&missing));
        let read = flow
            .memory
            .range(start + OWNER_OFFSET as u64..start + (DATA_OFFSET + own.data.len()) as u64);
        if read
            .map(|at| (at - start) as usize)
            .any(|offset| input_byte(own, offset) != input_byte(other, offset))
        {
            causes.insert(*address);
        }
    }
    causes
}

fn input_byte(account: &Account, offset: usize) -> Option<u8> {
    let (lamports, length) = (
        account.lamports.to_le_bytes(),
        (account.data.len() as u64).to_le_bytes(),
    );
    account
        .owner
        .as_array()
        .iter()
        .chain(&lamports)
        .chain(&length)
        .chain(&account.data)
        .nth(offset - OWNER_OFFSET)
        .copied()
}

fn account<'a>(recording: &'a Recording, address: &Pubkey) -> Option<&'a Account> {
    recording.accounts.get(address).map(|(account, _)| account)
}

fn clock(recording: &Recording) -> String {
    match recording.sysvars.get(&sysvar::clock::ID).map(|data| data.as_chunks().0) {
        Some([slot, .., time]) => {
            format!(
                "slot {} at Unix time {}",
                u64::from_le_bytes(*slot),
                i64::from_le_bytes(*time)
            )
        }
        _ => "no clock".to_owned(),
    }
}
