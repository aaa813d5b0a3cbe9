//! What a directory shows of its start flags when it has no record of them.

use sundog_console::Layout;

/// Whether a fork has run in the directory. Its default cache is the only trace of `--fork`.
pub(crate) fn has_fork_cache(layout: &Layout) -> bool {
    let mut entries = std::fs::read_dir(&layout.dir).into_iter().flatten().flatten();
    entries.any(|entry| {
        entry
            .file_name()
            .to_str()
            .is_some_and(|name| name.starts_with("fork-") && name.ends_with(".jsonl"))
    })
}
