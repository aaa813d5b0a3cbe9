//! Address lookup tables that are created, extended, deactivated and closed.

use super::{
    cast::Kind,
    scene::{Action, Instructions, Scene},
};
use solana_account::ReadableAccount as _;
use solana_address_lookup_table_interface::{instruction as table, state::AddressLookupTable};
use solana_message::AddressLookupTableAccount;
use solana_sdk_ids::address_lookup_table::ID as PROGRAM;

pub(super) const ACTIONS: &[Action] = &[
    ("table created", 1, create),
    ("table extended", 4, extend),
    ("table deactivated", 1, deactivate),
    ("table closed", 2, close),
];

/// A table with all its entries, including those that cannot be used yet.
pub(super) fn find(scene: &mut Scene<'_>) -> Option<AddressLookupTableAccount> {
    let (key, account) = scene.owned_by(Kind::Table, &PROGRAM)?;
    let addresses = AddressLookupTable::deserialize(account.data()).ok()?.addresses.to_vec();
    Some(AddressLookupTableAccount { key, addresses })
}

fn create(scene: &mut Scene<'_>) -> Instructions {
    let (slot, _) = scene.parent()?;
    let (instruction, key) = table::create_lookup_table(scene.authority, scene.payer, slot);
    scene.cast.add(Kind::Table, key);
    Some(vec![instruction])
}

fn extend(scene: &mut Scene<'_>) -> Instructions {
    let key = find(scene)?.key;
    let addresses = Vec::from_iter((0..6).map(|_| scene.any()));
    Some(vec![table::extend_lookup_table(
        key,
        scene.authority,
        Some(scene.payer),
        addresses,
    )])
}

fn deactivate(scene: &mut Scene<'_>) -> Instructions {
    Some(vec![table::deactivate_lookup_table(find(scene)?.key, scene.authority)])
}

fn close(scene: &mut Scene<'_>) -> Instructions {
    let key = find(scene)?.key;
    Some(vec![table::close_lookup_table(key, scene.authority, scene.recipient())])
}
