//! `sundog features --update-table`: writes a cluster's activation slots into the table of feature gates.

use anyhow::{Context as _, bail, ensure};
use std::{collections::BTreeMap, path::Path};
use sundog_os::clock::unix_ms;
use sundog_runtime::{Rules, rules::TABLE_TITLE};
use sundog_storage::files;
use sundog_terminal::{invocation::meant, say};
use sundog_types::Pubkey;

/// The widths of the table's first two columns.
const ADDRESS_WIDTH: usize = 44;
const SLOT_WIDTH: usize = 9;
const TABLE_BYTES_MAX: u64 = 1 << 20;

#[derive(Debug)]
struct Update {
    table: String,
    /// A line for each row that changed.
    changes: Vec<String>,
}

pub(super) fn run(file: &Path, url: &str) -> anyhow::Result<()> {
    let file = meant(file);
    let table = String::from_utf8(files::read_bytes(&file, TABLE_BYTES_MAX)?).unwrap_or_default();
    ensure!(
        table.starts_with(TABLE_TITLE),
        "{} is not the table of feature gates; pass chain/runtime/src/rules/gates.txt",
        file.display()
    );

    let slots = sundog_localnet::genesis::accounts::activation_slots(url)?;
    let today = time::UtcDateTime::from_unix_timestamp((unix_ms() / 1_000).cast_signed())?;
    let update = updated(&table, slots, &today.date().to_string())?;
    files::write_whole(&file, update.table.as_bytes())?;

    if update.changes.is_empty() {
        say("no feature gate is new");
    }
    update.changes.iter().for_each(say);
    Ok(())
}

fn updated(table: &str, mut slots: BTreeMap<Pubkey, u64>, date: &str) -> anyhow::Result<Update> {
    let mut lines = vec![format!("{TABLE_TITLE}{date}")];
    let mut changes = Vec::new();
    for line in table.lines().skip(1) {
        let [address, old_slot, support, name, ..] = line.split_whitespace().collect::<Vec<_>>()[..] else {
            lines.push(line.to_owned());
            continue;
        };
        let Ok(id) = address.parse::<Pubkey>() else {
            lines.push(line.to_owned());
            continue;
        };

        match (slots.remove(&id), old_slot) {
            (Some(slot), "-") => {
                let (_, rest) = line.split_once(" - ").context("a row has no slot")?;
                lines.push(format!("{address:ADDRESS_WIDTH$} {slot:SLOT_WIDTH$} {rest}"));
                changes.push(format!("{name} is active since slot {slot} ({support})"));
            }
            // A gate is never deactivated, and its slot never changes.
            (slot, old_slot) if old_slot != "-" && slot != old_slot.parse().ok() => {
                bail!("this cluster did not activate {name} in slot {old_slot}, so it is not mainnet; check --url")
            }
            _ => lines.push(line.to_owned()),
        }
    }

    // Agave had retired the gates that only the 3.1 rules know.
    slots.retain(|id, _| Rules::V3_1.gate(id).is_none());
    for (id, slot) in slots {
        let address = id.to_string();
        lines.push(format!(
            "{address:ADDRESS_WIDTH$} {slot:SLOT_WIDTH$} newer       unnamed its effect is unknown"
        ));
        changes.push(format!(
            "{id} is active since slot {slot} (unknown); write its name and effect into the table"
        ));
    }

    Ok(Update {
        table: lines.join("\n") + "\n",
        changes,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_activations_are_written_and_listed_and_another_cluster_is_refused() {
        let [old, due, waiting, unknown] = [251, 252, 253, 254].map(|byte| Pubkey::new_from_array([byte; 32]));
        let table = format!(
            "{TABLE_TITLE}2026-01-01\n# A comment of five words\n{old}         5 gated       old\n\
             {due}         - unsupported due a - b\n{waiting}         - gated       waiting\n"
        );

        let update = updated(&table, [(old, 5), (due, 70), (unknown, 80)].into(), "2027-02-03").unwrap();
        let expected = table
            .replace("2026-01-01", "2027-02-03")
            .replace(" - unsupported", "70 unsupported");
        assert_eq!(
            update.table,
            format!("{expected}{unknown}        80 newer       unnamed its effect is unknown\n")
        );
        assert_eq!(update.changes[0], "due is active since slot 70 (unsupported)");
        assert!(update.changes.len() == 2 && update.changes[1].starts_with(&unknown.to_string()));

        for slots in [BTreeMap::new(), [(old, 0)].into()] {
            let error = updated(&table, slots, "2027-02-03").unwrap_err();
            assert!(error.to_string().contains("not mainnet"));
        }
    }
}
