//! The limit on open files.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// Enough for every server's connections, the sockets and the ledger's files. macOS refuses more than 10,240.
const WANTED: u64 = 8_192;

/// Raises the limit on open files to what a validator needs, or as far as allowed, and returns it. The default is 1,024
/// on Linux and 256 on macOS.
pub fn raise() -> usize {
    let limit = getrlimit(Resource::Nofile);
    let before = limit.current.unwrap_or(u64::MAX);
    let wanted = WANTED.min(limit.maximum.unwrap_or(u64::MAX));
    let raised = wanted > before
        && setrlimit(
            Resource::Nofile,
            Rlimit {
                current: Some(wanted),
                ..limit
            },
        )
        .is_ok();
    usize::try_from(if raised { wanted } else { before }).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_rises_once_and_the_process_can_use_it() {
        let limit = raise();
        assert_eq!(raise(), limit);
        let open = || std::fs::File::open("/dev/null").expect("there are handles");
        let many: Vec<_> = (0..limit.min(WANTED as usize) - 200).map(|_| open()).collect();
        assert!(many.len() > 800);
    }
}
