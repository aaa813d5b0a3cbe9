//! What scripts for `solana-test-validator` expect: its name, its defaults, and the files in its ledger directory.

use std::{env, fs, io, path::Path};
use sundog_console::Layout;

pub const NAME: &str = "solana-test-validator";
/// Its default ledger directory.
pub const DIR: &str = "test-ledger";
/// The stake of its one validator.
pub(crate) const STAKE_SOL: u64 = 1_000_000;
/// What its faucet has without `--faucet-sol`.
pub(crate) const FAUCET_SOL: u64 = 1_000_000;
/// The length of its epochs, which is mainnet's.
pub(crate) const SLOTS_PER_EPOCH: u64 = 432_000;
/// Where its faucet listens without `--faucet-port`.
pub(crate) const FAUCET_PORT: u16 = 9_900;

const LOG: &str = "validator.log";
const VOTE_KEYPAIR: &str = "vote-account-keypair.json";
/// Its files, and their counterparts in a localnet. Links stay correct across resets and log rotation.
pub(crate) const LINKS: [(&str, &str); 5] = [
    ("validator-keypair.json", "node-0/identity.json"),
    (VOTE_KEYPAIR, "node-0/vote-account.json"),
    ("stake-account-keypair.json", "node-0/stake-account.json"),
    ("faucet-keypair.json", "faucet.json"),
    (LOG, "node-0/validator.log"),
];

/// Whether this program was started through a link or copy named `solana-test-validator`.
pub fn is_called_as_test_validator() -> bool {
    is_called_as(NAME)
}

/// Whether this program was started through a link or copy with this name.
pub fn is_called_as(name: &str) -> bool {
    env::args_os()
        .next()
        .is_some_and(|program| Path::new(&program).file_stem().is_some_and(|stem| stem == name))
}

/// Whether a directory holds a ledger that Agave's test validator or `solana-genesis` wrote.
pub(crate) fn has_agave_ledger(layout: &Layout) -> bool {
    layout.dir.join("rocksdb").is_dir() && layout.genesis().exists() && !layout.plan().exists()
}

/// Whether Agave's test validator would resume the ledger in a directory. It replaces any other, even without `--reset`.
pub(crate) fn would_resume(layout: &Layout) -> bool {
    layout.dir.join(VOTE_KEYPAIR).exists()
}

/// Removes the genesis, the keys and the log link of Agave's test validator, as its own `--reset` does.
pub(crate) fn remove_agave_files(layout: &Layout) {
    let _ = fs::remove_file(layout.genesis());
    for (name, _) in LINKS {
        // `link_files` reports a file that stays.
        let _ = fs::remove_file(layout.dir.join(name));
    }
}

/// Whether a directory has a link that only a localnet creates, to a key that is still there.
pub(crate) fn has_own_links(layout: &Layout) -> bool {
    let (name, target) = LINKS[0];
    fs::read_link(layout.dir.join(name)).is_ok_and(|found| found == Path::new(target))
        && layout.dir.join(target).exists()
}

/// Creates the missing links. An existing file is never replaced, since it may be somebody's key.
pub(crate) fn link_files(layout: &Layout, notify: &dyn Fn(&str)) {
    for (name, target) in LINKS {
        let path = layout.dir.join(name);
        // Older releases did not keep the stake account's key. The log appears when the node starts.
        let has_target = name == LOG || layout.dir.join(target).exists();
        if !has_target || fs::read_link(&path).is_ok_and(|existing| existing == Path::new(target)) {
            continue;
        }
        if let Err(error) = symlink(target, &path) {
            notify(&format!(
                "{} cannot be linked to {target} ({error}); use that file instead",
                path.display()
            ));
        }
    }
}

fn symlink(target: &str, path: &Path) -> io::Result<()> {
    #[cfg(unix)]
    return std::os::unix::fs::symlink(target, path);
    #[cfg(windows)]
    return std::os::windows::fs::symlink_file(target, path);
}
