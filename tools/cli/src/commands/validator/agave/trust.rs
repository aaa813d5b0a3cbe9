//! What a node with Agave's flags may take from others when it joins.
//!
//! Agave can take a snapshot on the word of its known validators. Sundog has no such list, so we keep the restriction
//! by a stricter one: nothing is fetched unless the operator has given a hash that proves it.

use super::{Translation, line::Line, table::Choice};
use anyhow::{bail, ensure};

impl Translation {
    /// Call this once the settings name the genesis, if there is one on this machine.
    pub(super) fn limit_trust(&mut self, line: &Line<'_>) -> anyhow::Result<()> {
        let settings = &mut self.settings;
        let fetches_genesis = settings.genesis.is_none();
        if let Some(flag) = line.get(Choice::NoGenesisFetch).filter(|_| fetches_genesis) {
            bail!("{flag} is set, but the ledger directory has no genesis.bin; copy it there, or pass --genesis");
        }

        if let Some(flag) = line.get(Choice::OnlyKnownRpc).filter(|_| fetches_genesis) {
            ensure!(
                settings.expected_genesis_hash.is_some(),
                "{flag}: Sundog cannot choose the node that it fetches the genesis from; pass \
                 --expected-genesis-hash, or copy genesis.bin into the ledger directory"
            );
            self.notices.push(format!(
                "{flag}: any node may serve the genesis, but it must have the expected hash"
            ));
        }

        let Some(flag) = line.get(Choice::KnownValidator).or(line.get(Choice::OnlyKnownRpc)) else {
            return Ok(());
        };
        if !settings.checkpoints().is_empty() {
            self.notices.push(format!(
                "{flag}: any node may serve a snapshot, but --checkpoint must prove it"
            ));
            return Ok(());
        }

        ensure!(
            settings.fetch_snapshot != Some(true),
            "{flag}: Sundog cannot choose the node that it fetches a snapshot from; omit --fetch-snapshot, or pass the \
             --checkpoint that `sundog light checkpoint` prints for a node that you trust"
        );
        settings.fetch_snapshot = Some(false);
        self.notices.push(format!(
            "{flag}: this node fetches no snapshot, and replays every block; to start from a recent state, pass the \
             --checkpoint that `sundog light checkpoint` prints for a node that you trust"
        ));
        Ok(())
    }
}
