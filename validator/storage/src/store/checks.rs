//! The checks that need the database to be open.

use super::error::unread;
use crate::{
    ledger_files::{
        Damage, Found, Problem,
        seal::{self, Row, SpaceProgress},
    },
    segments::{self, OnDamage, Pointer, Survey},
};
use fjall::{AbstractTree as _, Keyspace};
use std::{collections::BTreeSet, path::Path};
use sundog_types::store::Space;

/// The rows whose values are missing or corrupt. The ledger's retention bounds them.
pub(super) type DamagedRows = BTreeSet<(Space, Vec<u8>)>;

/// Follows every pointer of the database.
pub(super) fn check_pointers(
    path: &Path,
    keyspaces: &[Keyspace],
    survey: &mut Survey<'_>,
) -> Result<DamagedRows, Problem> {
    let mut damaged = DamagedRows::new();
    for space in Space::ALL
        .into_iter()
        .filter(|space| segments::threshold(*space).is_some())
    {
        for row in keyspaces[space as usize].iter() {
            let (key, row) = row.into_inner().map_err(|cause| unread(path, cause))?;
            match Pointer::decode(space, &row).map_or(Ok(()), |pointer| survey.check(pointer)) {
                Err(Problem::Damage(_)) if survey.on_damage == OnDamage::List => {
                    damaged.insert((space, key.to_vec()));
                }
                checked => checked?,
            }
        }
    }
    Ok(damaged)
}

/// Where the spaces stand, if they are from the same moment and nothing is lost before or after what the journals hold.
pub(super) fn progress(keyspaces: &[Keyspace], found: &Found) -> fjall::Result<Result<SpaceProgress, Problem>> {
    // This comes first, before the database writes more tables.
    let tables: Vec<u64> = keyspaces
        .iter()
        .map(|k| k.tree.get_highest_persisted_seqno().unwrap_or(0))
        .collect();
    let whole = tables.iter().zip(&found.needed).all(|(table, needed)| table >= needed);
    let ahead = found
        .sequence
        .is_some_and(|sequence| tables.iter().any(|table| *table > sequence));
    let (mut rows, mut reached) = ([None; Space::ALL.len()], seal::Numbers::default());
    for (space, keyspace) in keyspaces.iter().enumerate() {
        rows[space] = keyspace.get(seal::KEY)?.and_then(|row| Row::decode(&row));
        // Only a seal is sure to stay: the marker that deletes a row may go once the row is gone.
        let sealed = rows[space].and_then(|_| keyspace.tree.get_highest_seqno());
        reached[space] = sealed.unwrap_or(0);
    }
    let Some(batches) = seal::agreed(&rows).filter(|_| whole && !ahead) else {
        return Ok(Err(Damage::Mixed.into()));
    };
    let progress = SpaceProgress {
        batches,
        reached,
        journal: found.journal,
    };
    Ok(match found.synced.batch.checked_sub(progress.newest()) {
        None | Some(0) => Ok(progress),
        Some(lost) => Err(Damage::Older(lost).into()),
    })
}
