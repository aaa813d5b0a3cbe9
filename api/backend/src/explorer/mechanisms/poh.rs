//! Reads a block's Proof of History entries from its shreds, and finds the faulty entry of an invalid block.

use crate::explorer::forks::Forks;
use sundog_ledger::{Ledger, LedgerError};
use sundog_reports::queries::{
    entries::{PohPosition, PohSlot},
    poh::{Invalid, PohBlock, PohReport},
};
use sundog_types::{
    Hash, RpcSlot, ShredIndex, Signature, Slot,
    entry::{Entry, decode_batch},
    shred::Shred,
};

/// The most hashes that a request recomputes to find the flaw of a dead block: two of mainnet's slots.
const DEAD_HASHES_MAX: u64 = 8_000_000;
/// The limit for executed blocks, which are requested far more often. A leader does not report a flaw beyond it in its
/// own block, but the nodes that rejected the block do.
const HASHES_MAX: u64 = 500_000;
/// How many unreplayed ancestors are searched for a dead one.
const ANCESTORS_MAX: usize = 64;

/// The entries of a block that this node has executed or rejected.
struct HashChain {
    parent: Slot,
    /// The parent's blockhash, if the parent was executed.
    start: Option<Hash>,
    entries: Vec<Entry>,
    is_dead: bool,
    invalid: Option<Invalid>,
}

impl HashChain {
    /// `None` while the node has no verdict on the block, or has not stored all of a valid one.
    fn read(forks: &Forks<'_>, slot: Slot) -> Result<Option<Self>, LedgerError> {
        let Some(meta) = forks
            .ledger
            .slot_meta(slot)?
            .filter(|meta| meta.executed() && !meta.dead)
        else {
            return Self::read_dead(forks, slot);
        };

        // A leader does not replay its block, and may have signed other entries than it executed.
        let entries = decodable_entries(forks.ledger, slot)?;
        let invalid = broken_link(meta.previous_blockhash, &entries, HASHES_MAX);
        if invalid.is_none() && entries.last().is_none_or(|last| last.hash != meta.blockhash) {
            return Ok(None);
        }
        Ok(Some(Self {
            parent: meta.parent,
            start: Some(meta.previous_blockhash),
            entries,
            is_dead: false,
            invalid,
        }))
    }

    /// A block that replay rejected, or one that descends from such a block.
    fn read_dead(forks: &Forks<'_>, slot: Slot) -> Result<Option<Self>, LedgerError> {
        let Forks { ledger, view, .. } = forks;
        let Some(dead) = dead_ancestor(ledger, slot)? else {
            return Ok(None);
        };
        let Some(parent) = parent_of(ledger, slot)? else {
            return Ok(None);
        };
        let start = ledger
            .slot_meta(parent)?
            .and_then(|meta| meta.executed().then_some(meta.blockhash));
        let entries = decodable_entries(ledger, slot)?;

        let invalid = if dead == slot {
            start
                .and_then(|start| broken_link(start, &entries, DEAD_HASHES_MAX))
                .or_else(|| wrong_tick(&entries, view.processed.hashes_per_tick()))
                .unwrap_or_else(|| replay_error(view.activity.dead_slots().get(&slot), &entries))
        } else {
            Invalid::new(
                format!("it builds on the invalid block of slot {}", forks.number(dead)),
                None,
            )
        };
        Ok(Some(Self {
            parent,
            start,
            entries,
            is_dead: true,
            invalid: Some(invalid),
        }))
    }
}

/// The entries of the block with this number.
pub(super) fn describe(forks: &Forks<'_>, number: RpcSlot) -> Result<Option<PohReport>, LedgerError> {
    let Some(slot) = forks.timeline.slot_of(number) else {
        return Ok(None);
    };
    let Some(HashChain {
        parent,
        start,
        entries,
        is_dead,
        invalid,
    }) = HashChain::read(forks, slot)?
    else {
        return Ok(None);
    };

    let culprit = invalid.as_ref().and_then(|invalid| invalid.entry);
    let mut chain = PohSlot::around(start.unwrap_or_default(), &entries, culprit);
    if start.is_none() {
        chain.start_hash.clear();
    }

    let block = PohBlock {
        slot: number,
        parent: forks.number(parent),
        leader: forks.view.leaders.leader(slot).map(|leader| leader.to_string()),
        keeps_time: !forks.view.processed.consensus().has_certificates(),
        ledger_slot: Some(slot),
        skipped_slots: Some(slot.get().saturating_sub(parent.next().get())),
        standing: if is_dead { None } else { Some(forks.standing(slot)?) },
        is_partial: invalid.is_some() && !has_all_shreds(forks.ledger, slot)?,
        invalid,
        rejected_by: Vec::new(),
        chain,
    };
    Ok(Some(PohReport { is_dead, block }))
}

/// Why the block of a ledger slot is invalid, if this node knows that it is.
pub(crate) fn flaw(forks: &Forks<'_>, slot: Slot) -> Result<Option<Invalid>, LedgerError> {
    Ok(HashChain::read(forks, slot)?.and_then(|chain| chain.invalid))
}

/// The entry of the block's transaction with this index. `None` until all the block's shreds are stored.
pub(crate) fn position(ledger: &Ledger, slot: Slot, index: u32) -> Result<Option<PohPosition>, LedgerError> {
    let Some(meta) = ledger.slot_meta(slot)?.filter(|meta| !meta.dead) else {
        return Ok(None);
    };
    let entries = decodable_entries(ledger, slot)?;
    let is_whole = entries.last().is_some_and(|last| last.hash == meta.blockhash);
    Ok(PohPosition::find(meta.previous_blockhash, &entries, index as usize).filter(|_| is_whole))
}

/// The entries up to the first batch that cannot be decoded.
/// A batch that does not decode is the leader's fault, and no sign of a damaged ledger.
fn decodable_entries(ledger: &Ledger, slot: Slot) -> Result<Vec<Entry>, LedgerError> {
    Ok(ledger
        .batches(slot)?
        .iter()
        .map_while(|batch| decode_batch(batch).ok())
        .flatten()
        .collect())
}

fn has_all_shreds(ledger: &Ledger, slot: Slot) -> Result<bool, LedgerError> {
    let mut shreds = ledger.data_shreds(slot)?;
    let last = shreds.pop().and_then(|payload| Shred::raw(payload).parse().ok());
    Ok(last.is_some_and(|last| last.last_in_slot() && last.index().get() as usize == shreds.len()))
}

/// Reads the parent from a shred, because the slot's metadata has it only once the block is executed.
fn parent_of(ledger: &Ledger, slot: Slot) -> Result<Option<Slot>, LedgerError> {
    let shred = match ledger.data_shred(slot, ShredIndex::new(0))? {
        Some(first) => Some(first),
        None => ledger.data_shreds(slot)?.pop(),
    };
    Ok(shred.and_then(|payload| Shred::raw(payload).parse().ok()?.parent()))
}

/// The slot itself if it is dead, or else the dead ancestor that keeps it from being replayed.
fn dead_ancestor(ledger: &Ledger, mut slot: Slot) -> Result<Option<Slot>, LedgerError> {
    for _ in 0..ANCESTORS_MAX {
        let meta = ledger.slot_meta(slot)?.unwrap_or_default();
        if meta.dead || meta.executed() {
            return Ok(meta.dead.then_some(slot));
        }
        let Some(parent) = parent_of(ledger, slot)? else { break };
        slot = parent;
    }
    Ok(None)
}

/// The first entry with a wrong hash, among those that `budget` hashes reach.
fn broken_link(start: Hash, entries: &[Entry], mut budget: u64) -> Option<Invalid> {
    let mut hash = start;
    for (index, entry) in entries.iter().enumerate() {
        budget = budget.checked_sub(entry.num_hashes)?;
        hash = sundog_poh::next_hash(hash, entry);
        if hash != entry.hash {
            let why = format!("the hash of entry {index} does not follow from the one before it");
            return Some(Invalid::new(why, Some(index)));
        }
    }
    None
}

/// The first entry that gives a tick the wrong number of hashes.
fn wrong_tick(entries: &[Entry], hashes_per_tick: Option<u64>) -> Option<Invalid> {
    let mut hashes = 0;
    let index = entries
        .chunks(1)
        .position(|entry| !sundog_poh::verify_tick_hash_count(entry, hashes_per_tick, &mut hashes))?;
    let why = format!(
        "a tick takes {} hashes, but entry {index} brings one to {hashes}",
        hashes_per_tick?
    );
    Some(Invalid::new(why, Some(index)))
}

/// Replay's own reason, with the entry of any transaction that it names. Of two copies, the later one is at fault.
fn replay_error(why: Option<&String>, entries: &[Entry]) -> Invalid {
    let why = why.map_or("replay rejected it, and the node's log has the reason", String::as_str);
    let named: Option<Signature> = why.split(['(', ')']).find_map(|word| word.parse().ok());
    let entry = named.and_then(|named| {
        entries.iter().rposition(|entry| {
            entry
                .transactions
                .iter()
                .any(|each| each.signatures.first() == Some(&named))
        })
    });
    Invalid::new(
        why.trim_end_matches("; the block is invalid")
            .trim_end_matches('.')
            .to_owned(),
        entry,
    )
}
